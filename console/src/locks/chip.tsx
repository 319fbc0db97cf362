/** How sessions and their locks are labelled. A session has one colour everywhere on the page. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { shorten } from "../ui/format";
import { Icon } from "../ui/icon";
import type { Activity, Lock } from "./load";

export const COLOR_COUNT = 8;

export interface Sessions {
  activities: Map<number, Activity>;
  colors: Map<number, number>;
  /** The session under the pointer. */
  focus?: number;
  setFocus: (pid?: number) => void;
}

export const SessionsContext = createContext<Sessions>({
  activities: new Map(),
  colors: new Map(),
  setFocus: () => undefined,
});

const MODES: Record<string, string> = {
  S: "shared: reads",
  X: "exclusive: writes",
  A: "additive: adds to a number beside other adders",
};

/** A session's name, and the attributes of an element that stands for it. */
export function useSession(pid: number) {
  const { activities, colors, focus, setFocus } = useContext(SessionsContext);
  const activity = activities.get(pid);
  return {
    activity,
    name: shorten(activity?.application || activity?.role || "session", 24),
    classes: `color-${colors.get(pid) ?? 0} ${focus === undefined || focus === pid ? "" : "unfocused"}`,
    events: { onPointerEnter: () => setFocus(pid), onPointerLeave: () => setFocus(undefined) },
  };
}

export function LockChip({ lock }: { lock: Lock }) {
  const { name, classes, events } = useSession(lock.pid);
  const label = `${name} (${lock.pid}) ${lock.granted ? "holds" : "waits for"} ${lock.mode} on ${lock.path}`;
  return (
    <span
      class={`chip ${classes} ${lock.granted ? "held" : "waiting"}`}
      role="img"
      aria-label={label}
      title={[label, MODES[lock.mode]].filter(Boolean).join("\n")}
      {...events}
    >
      <b>{lock.mode.replace(/Lock$/, "")}</b>
      {name}
      {!lock.granted && <Icon name="wait" />}
    </span>
  );
}
