/** The lock tree, drawn into the documents that it covers. */
import type { ComponentChildren } from "preact";
import { useContext, useState } from "preact/hooks";
import type { Live } from "../app/live";
import type { Table } from "../tables/schema";
import { count, plural, shorten } from "../ui/format";
import { Icon } from "../ui/icon";
import { type Json, printJson } from "../ui/json";
import { Badge } from "../ui/panel";
import { LockChip, SessionsContext } from "./chip";
import { useDocument } from "./document";
import type { Lock } from "./load";
import { byInterest, byName, childrenAmong, emptyNode, type LockNode, type LockRoot } from "./model";

/** Rows of a table that are open at first. Each open row with path locks costs a query at every refresh. */
const OPEN_ROWS = 3;
/** Children that are listed before "more", of those with locks and of those without. */
const PAGE = 10;
const CHIPS_MAX = 6;
/** The tree stops here, however deeply a stored document nests. */
const DEPTH_MAX = 64;

export function LockTree({ root, live }: { root: LockRoot; live: Live }) {
  const [limit, setLimit] = useState(PAGE);
  const [isOpen, setOpen] = useState(true);
  const children = [...root.children.values()].sort(byInterest);
  // Every writer has a weak lock on the table, which matters only if somebody waits for it.
  const isWeak = (lock: Lock) => lock.granted && /^(AccessShare|RowShare|RowExclusive)Lock$/.test(lock.mode);
  const isRoutine = children.length > 0 && root.locks.length > 0 && root.locks.every(isWeak);
  const schema = root.table && root.table.schema !== "public" ? `${root.table.schema}.` : "";
  return (
    <li class="table">
      <Line
        node={{ ...root, locks: isRoutine ? [] : root.locks }}
        isOpen={children.length > 0 ? isOpen : undefined}
        onToggle={setOpen}
        isLocked
      >
        <Icon name={root.table ? "tables" : "locks"} />
        <b class="name">{schema + root.name}</b>
        {isRoutine && <small>in use by {plural(new Set(root.locks.map((lock) => lock.pid)).size, "session")}</small>}
      </Line>
      {isOpen && (
        <ul>
          {children
            .slice(0, limit)
            .map((child, index) =>
              child.isRow ? (
                <Row key={child.name} node={child} table={root.table} live={live} opens={index < OPEN_ROWS} />
              ) : (
                <Branch key={child.name} node={child} depth={1} />
              ),
            )}
          <More hidden={children.length - limit} onClick={() => setLimit(limit * 4)} />
        </ul>
      )}
    </li>
  );
}

function keyText(columns: string[], values: string): string {
  if (columns.length === 0) return `row ${values}`;
  return columns.length === 1 ? `${columns[0]} = ${values}` : `(${columns.join(", ")}) = (${values})`;
}

function Row({ node, table, live, opens }: { node: LockNode; table?: Table; live: Live; opens: boolean }) {
  const [choice, setOpen] = useState<boolean>();
  const isOpen = choice ?? opens;
  const showsValues = isOpen && node.hasPaths;
  const { json, note } = useDocument(live.monitor, showsValues ? table : undefined, node.name, live.isLive);
  const key = node.name === "*" ? "every row" : keyText(table?.key ?? [], node.name);
  const isKey = (name: string) => table?.key.includes(name);
  const columns = json && Object.fromEntries(Object.entries(json).filter(([name]) => !isKey(name)));
  return (
    <li class={useCover(node)}>
      <Line node={node} isOpen={node.children.size > 0 ? isOpen : undefined} onToggle={setOpen} isLocked>
        <code class="name key">{key}</code>
        {note && <small class="value">{note}</small>}
      </Line>
      {isOpen && <Children node={node} json={columns} depth={2} />}
    </li>
  );
}

/** The classes that tint a subtree in the colour of the session whose lock covers it. */
function useCover(node: LockNode): string {
  const { colors } = useContext(SessionsContext);
  const holder = node.locks.find((lock) => lock.granted && !lock.mode.startsWith("I"));
  return holder ? `covered color-${colors.get(holder.pid) ?? 0}` : "";
}

function Children({ node, json, depth }: { node: LockNode; json?: Json; depth: number }) {
  const [limit, setLimit] = useState(PAGE);
  const members = new Map(typeof json === "object" ? Object.entries(json) : []);
  const children = childrenAmong(node, [...members.keys()]);
  const locked = [...children.values()].sort(byInterest);
  const free = [...members.keys()].filter((name) => !children.has(name));
  const shown = [...locked.slice(0, limit), ...free.slice(0, limit).map(emptyNode)].sort(byName);
  return (
    <ul>
      {shown.map((child) => (
        <Branch
          key={child.name}
          node={child}
          json={members.get(child.name)}
          isElement={Array.isArray(json)}
          depth={depth}
        />
      ))}
      <More hidden={locked.length + free.length - shown.length} onClick={() => setLimit(limit * 4)} />
    </ul>
  );
}

function Branch({ node, json, isElement, depth }: { node: LockNode; json?: Json; isElement?: boolean; depth: number }) {
  const [choice, setOpen] = useState<boolean>();
  const hasChildren = node.children.size > 0 || (typeof json === "object" && Object.keys(json).length > 0);
  const isOpen = hasChildren && depth < DEPTH_MAX ? (choice ?? node.children.size > 0) : undefined;
  const isLocked = node.locks.length + node.children.size > 0;
  const kind = typeof json !== "string" ? "" : json.startsWith('"') ? "string" : "number";
  return (
    <li class={useCover(node)}>
      <Line node={node} isOpen={isOpen} onToggle={setOpen} isLocked={isLocked}>
        <code class="name">{isElement ? `[${node.name}]` : node.name}</code>
        {json !== undefined && !isOpen && <code class={`value ${kind}`}>{shorten(printJson(json), 120)}</code>}
      </Line>
      {isOpen && <Children node={node} json={json} depth={depth + 1} />}
    </li>
  );
}

interface LineProps {
  node: LockNode;
  /** Undefined for a leaf. */
  isOpen?: boolean;
  isLocked: boolean;
  onToggle: (isOpen: boolean) => void;
  children: ComponentChildren;
}

function Line({ node, isOpen, isLocked, onToggle, children }: LineProps) {
  const held = node.locks.filter((lock) => lock.granted).sort((a, b) => a.pid - b.pid);
  const waiting = node.locks.filter((lock) => !lock.granted).sort((a, b) => a.pid - b.pid);
  const chips = [...held.slice(0, CHIPS_MAX), ...waiting.slice(0, CHIPS_MAX)];
  const waitingBelow = node.waiting - waiting.length;
  return (
    <div class={`line ${isLocked ? "" : "free"} ${waiting.length > 0 ? "contended" : ""}`}>
      <button
        class="twisty"
        aria-label={`Below ${node.name}`}
        aria-expanded={isOpen}
        disabled={isOpen === undefined}
        onClick={() => onToggle(!isOpen)}
      >
        <Icon name={isOpen ? "open" : "closed"} />
      </button>
      {children}
      <span class="chips">
        {!isOpen && waitingBelow > 0 && <Badge tone="warn">{waitingBelow} waiting below</Badge>}
        {chips.map((lock) => (
          <LockChip key={`${lock.pid} ${lock.mode} ${lock.granted}`} lock={lock} />
        ))}
        {node.locks.length > chips.length && <Badge>+{node.locks.length - chips.length}</Badge>}
      </span>
    </div>
  );
}

function More({ hidden, onClick }: { hidden: number; onClick: () => void }) {
  if (hidden <= 0) return null;
  return (
    <li>
      <button class="quiet more" onClick={onClick}>
        {count(hidden)} more
      </button>
    </li>
  );
}
