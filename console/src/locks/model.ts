/** The lock tree (table, row, column, path) and the forest of who waits for whom. */
import type { Table } from "../tables/schema";
import type { Lock } from "./load";

/** The relation whose rows stand for the names and definitions of the catalog. */
const CATALOG = 1;

export interface LockNode {
  name: string;
  isRow: boolean;
  /** The locks on exactly this name. */
  locks: Lock[];
  children: Map<string, LockNode>;
  /** Waiting requests here and below. */
  waiting: number;
  /** Whether a lock here or below is on a column or a path. */
  hasPaths: boolean;
}

export interface LockRoot extends LockNode {
  id: string;
  table?: Table;
}

export function emptyNode(name: string): LockNode {
  return { name, isRow: false, locks: [], children: new Map(), waiting: 0, hasPaths: false };
}

/**
 * Splits a lock's name into steps, and says whether the second is a row's key. `pg_locks` does not escape slashes, so
 * the key is taken to end before the first step that names a column.
 */
export function steps(lock: Lock, tables: Map<number, Table>): { names: string[]; isRow: boolean } {
  if (lock.relation === null) return { names: [lock.locktype, lock.path], isRow: false };
  if (lock.relation === CATALOG) {
    return { names: lock.locktype === "relation" ? ["catalog"] : ["catalog", lock.path], isRow: false };
  }
  const table = tables.get(lock.relation);
  const name = table && `${lock.path}/`.startsWith(`${table.name}/`) ? table.name : (lock.path.split("/")[0] ?? "");
  const rest = lock.path === name ? [] : lock.path.slice(name.length + 1).split("/");
  if (rest.length === 0 || !["tuple", "path"].includes(lock.locktype)) return { names: [name, ...rest], isRow: false };
  const isColumn = (step: string) => table?.columns.some((column) => column.name === step) ?? true;
  const endsKey = (step: string) => (lock.locktype === "path" ? isColumn(step) : ["#key", "#data"].includes(step));
  const found = rest.findIndex((step, index) => index > 0 && endsKey(step));
  const end = found >= 0 ? found : lock.locktype === "path" ? 1 : rest.length;
  return { names: [name, rest.slice(0, end).join("/"), ...rest.slice(end)], isRow: true };
}

/** One tree for each table; those with waits come first. */
export function lockTrees(locks: Lock[], tables: Map<number, Table>): LockRoot[] {
  const roots = new Map<string, LockRoot>();
  for (const lock of locks) {
    const { names, isRow } = steps(lock, tables);
    const id = String(lock.relation ?? lock.locktype);
    const root = roots.get(id) ?? { ...emptyNode(names[0] ?? ""), id, table: tables.get(lock.relation ?? 0) };
    roots.set(id, root);
    let node: LockNode = root;
    for (const [depth, name] of names.entries()) {
      if (depth > 0) {
        const child = node.children.get(name) ?? emptyNode(name);
        node.children.set(name, child);
        node = child;
      }
      node.isRow ||= isRow && depth === 1;
      node.waiting += Number(!lock.granted);
      node.hasPaths ||= lock.locktype === "path";
    }
    node.locks.push(lock);
  }
  return [...roots.values()].sort(byInterest);
}

/** A node's children, where the steps that spell a member with slashes in its name have become one. */
export function childrenAmong(node: LockNode, members: string[]): Map<string, LockNode> {
  const children = new Map(node.children);
  for (const name of members.filter((member) => member.includes("/"))) {
    const [first = "", ...rest] = name.split("/");
    const found = rest.reduce((parent, step) => parent?.children.get(step), node.children.get(first));
    if (found && !members.includes(first)) {
      children.delete(first);
      children.set(name, { ...found, name });
    }
  }
  return children;
}

const COLLATOR = new Intl.Collator("en", { numeric: true });

export function byName(a: LockNode, b: LockNode): number {
  return COLLATOR.compare(a.name, b.name);
}

export function byInterest(a: LockNode, b: LockNode): number {
  return Math.sign(b.waiting) - Math.sign(a.waiting) || Number(b.hasPaths) - Number(a.hasPaths) || byName(a, b);
}

export interface WaitNode {
  pid: number;
  /** The sessions that wait for this one. Each is listed under one of its blockers only. */
  waiters: WaitNode[];
}

/** Trees whose roots wait for nobody. The members of a deadlock have no such root, so one of them stands in. */
export function waitTrees(blockers: Map<number, number[]>): WaitNode[] {
  const placed = new Set<number>();
  const grow = (pid: number): WaitNode => {
    placed.add(pid);
    const direct = [...blockers].filter(([waiter, of]) => of.includes(pid) && !placed.has(waiter));
    // The longer a waiter's list of blockers, the further back it is in the queue.
    direct.sort(([a, ofA], [b, ofB]) => ofA.length - ofB.length || a - b);
    direct.forEach(([waiter]) => placed.add(waiter));
    return { pid, waiters: direct.map(([waiter]) => grow(waiter)) };
  };
  const all = [...new Set([...blockers.values()].flat())].sort((a, b) => a - b);
  const trees = all.filter((pid) => !blockers.has(pid)).map(grow);
  for (const pid of all) if (!placed.has(pid)) trees.push(grow(pid));
  return trees;
}
