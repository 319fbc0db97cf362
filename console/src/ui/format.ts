/** Numbers for people. */

const PLAIN = new Intl.NumberFormat("en");
const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const NONE = "–";

type Maybe = number | null | undefined;

export function count(value: Maybe): string {
  return typeof value === "number" ? PLAIN.format(value) : NONE;
}

export function compact(value: Maybe): string {
  return typeof value === "number" ? COMPACT.format(value) : NONE;
}

export function plural(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

export function duration(ms: Maybe): string {
  if (typeof ms !== "number") return NONE;
  if (ms >= 7_200_000) return `${compact(ms / 3_600_000)} h`;
  if (ms >= 120_000) return `${Math.round(ms / 60_000)} min`;
  if (ms >= 1000) return `${(ms / 1000).toFixed(ms < 10_000 ? 1 : 0)} s`;
  return `${Number(Math.max(ms, 0).toPrecision(ms < 10 ? 2 : 3))} ms`;
}

export function bytes(value: Maybe): string {
  if (typeof value !== "number") return NONE;
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), 4);
  return `${Number((value / 1024 ** power).toPrecision(3))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export function shorten(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}…` : text;
}
