/** Line icons on a grid of 16 by 16. */

const PATHS = {
  overview: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
  locks: "M3.5 7.5h9v6h-9zM5.5 7.5v-2.5a2.5 2.5 0 0 1 5 0v2.5",
  sql: "M2.5 4l4 4-4 4M8.5 12.5h5",
  tables: "M2 3h12v10h-12zM2 6.5h12M6.5 6.5v6.5",
  statements: "M2.5 3.5h11M2.5 8h7.5M2.5 12.5h4",
  cluster: "M2.5 2.5h11v4.5h-11zM2.5 9h11v4.5h-11zM5 4.75h.1M5 11.25h.1",
  run: "M4.5 3l8 5-8 5z",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  stop: "M4 4h8v8h-8z",
  add: "M8 3.5v9M3.5 8h9",
  close: "M4.5 4.5l7 7M11.5 4.5l-7 7",
  open: "M4.5 6.5l3.5 3.5 3.5-3.5",
  closed: "M6.5 4.5l3.5 3.5-3.5 3.5",
  wait: "M8 2a6 6 0 1 0 0 12a6 6 0 0 0 0-12M8 5v3l2 1.5",
  leave: "M6.5 2.5h-4v11h4M6.5 8h7M11 5.5l2.5 2.5-2.5 2.5",
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
