/** Waiting time by lock, estimated from samples: a wait that a sample sees counts for the time since the last one. */
import type { Table } from "../tables/schema";
import type { Lock } from "./load";
import { steps } from "./model";

export interface Contended {
  /** One of the requests that waited. */
  lock: Lock;
  waitMs: number;
  /** Sessions that waited in the latest sample. */
  waiting: number;
}

export type Contention = ReadonlyMap<string, Contended>;

const PATHS_MAX = 1000;

export function addSample(before: Contention, locks: Lock[], elapsedMs: number): Contention {
  const after = new Map([...before].map(([key, entry]) => [key, { ...entry, waiting: 0 }]));
  for (const lock of locks.filter((lock) => !lock.granted)) {
    const key = `${lock.relation}/${lock.path}`;
    const { waitMs, waiting } = after.get(key) ?? { waitMs: 0, waiting: 0 };
    after.set(key, { lock, waitMs: waitMs + elapsedMs, waiting: waiting + 1 });
  }
  // A path that is contended now stays, or a new one could never overtake the old.
  const ranked = [...after].sort(([, a], [, b]) => b.waiting - a.waiting || b.waitMs - a.waitMs);
  return new Map(ranked.slice(0, PATHS_MAX));
}

export interface Ranked {
  path: string;
  waitMs: number;
  waiting: number;
}

/** The paths by waiting time. With `acrossRows`, one path in all rows of a table counts as one. */
export function rank(contention: Contention, tables: Map<number, Table>, { acrossRows }: { acrossRows: boolean }) {
  const sums = new Map<string, Ranked>();
  for (const { lock, waitMs, waiting } of contention.values()) {
    const { names, isRow } = steps(lock, tables);
    const path = names.map((name, index) => (acrossRows && isRow && index === 1 ? "*" : name)).join("/");
    const key = `${lock.relation}/${path}`;
    const sum = sums.get(key) ?? { path, waitMs: 0, waiting: 0 };
    sums.set(key, { path, waitMs: sum.waitMs + waitMs, waiting: sum.waiting + waiting });
  }
  return [...sums.values()].sort((a, b) => b.waitMs - a.waitMs);
}
