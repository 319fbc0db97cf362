/** The lock page: the tree of locks inside documents, who waits for whom, and the most contended paths. */
import { useMemo, useRef, useState } from "preact/hooks";
import { type Report, reportOf } from "../api/http";
import type { Live } from "../app/live";
import type { Table } from "../tables/schema";
import { duration, plural } from "../ui/format";
import { Icon } from "../ui/icon";
import { Badge, Bar, Choice, Empty, Message, Panel, Warnings } from "../ui/panel";
import { COLOR_COUNT, SessionsContext } from "./chip";
import { rank } from "./contention";
import type { Sample } from "./load";
import { lockTrees, waitTrees } from "./model";
import { LockTree } from "./tree";
import { type Signal, WaitTree } from "./waits";

const GROUPINGS = ["By row", "All rows"] as const;
const CONTENDED_SHOWN = 8;

/** Gives each session with a lock the least used colour, which it keeps while it has locks. */
function useColors(sample?: Sample): Map<number, number> {
  const kept = useRef(new Map<number, number>());
  return useMemo(() => {
    const pids = new Set(sample?.locks.map((lock) => lock.pid).sort((a, b) => a - b));
    const colors = new Map([...kept.current].filter(([pid]) => pids.has(pid)));
    for (const pid of [...pids].filter((pid) => !colors.has(pid))) {
      const taken = [...colors.values()];
      const uses = Array.from({ length: COLOR_COUNT }, (_, color) => taken.filter((one) => one === color).length);
      colors.set(pid, uses.indexOf(Math.min(...uses)));
    }
    return (kept.current = colors);
  }, [sample]);
}

export function LocksPage({ live }: { live: Live }) {
  const { value: sample, error } = live.locks;
  const [focus, setFocus] = useState<number>();
  const tables = useMemo(() => new Map(live.tables.value?.map((table) => [table.oid, table])), [live.tables.value]);
  const trees = useMemo(() => lockTrees(sample?.locks ?? [], tables), [sample, tables]);
  const colors = useColors(sample);
  const activities = new Map(sample?.sessions.map((session) => [session.pid, session]));
  // An element that vanishes under the pointer reports no leave.
  const sessions = { activities, colors, focus: colors.has(focus ?? 0) ? focus : undefined, setFocus };
  const note = sample && `${plural(sample.locks.length, "lock")} of ${plural(colors.size, "session")}`;
  return (
    <SessionsContext.Provider value={sessions}>
      <div class="locks" onPointerLeave={() => setFocus(undefined)}>
        <Panel title="Lock tree" note={note} actions={<Legend />} error={error}>
          <Warnings texts={sample?.warnings} />
          {sample && trees.length === 0 && (
            <Empty title="No locks are held">
              Run BEGIN and an UPDATE of a JSON path in the <a href="#sql">SQL editor</a>, and its lock appears here.
            </Empty>
          )}
          <ul class="tree">
            {trees.map((root) => (
              <LockTree key={root.id} root={root} live={live} />
            ))}
          </ul>
        </Panel>
        <div class="stack">
          <Waits live={live} />
          <Contended live={live} tables={tables} />
        </div>
      </div>
    </SessionsContext.Provider>
  );
}

function Legend() {
  return (
    <span class="legend">
      <span>
        <b>X</b> write
      </span>
      <span>
        <b>S</b> read
      </span>
      <span>
        <b>A</b> add
      </span>
      <span>
        <Icon name="wait" /> waiting
      </span>
    </span>
  );
}

function Waits({ live }: { live: Live }) {
  const { value: sample, error } = live.locks;
  const [refusal, setRefusal] = useState<Report>();
  const signal = (kind: Signal, pid: number) => {
    const question = kind === "cancel" ? "Cancel the statement of" : "Roll back and disconnect";
    if (!confirm(`${question} session ${pid}?`)) return;
    live.monitor.rows(`SELECT pg_${kind}_backend(${pid})`).then(
      () => setRefusal(undefined),
      (failure: unknown) => setRefusal(reportOf(failure)),
    );
  };
  const trees = sample ? waitTrees(sample.blockers) : [];
  return (
    <Panel title="Who waits for whom" error={error}>
      {refusal && <Message report={refusal} />}
      {sample && trees.length === 0 && <Empty title="Nobody is waiting" />}
      <ul class="waits">
        {sample && trees.map((node) => <WaitTree key={node.pid} node={node} sample={sample} onSignal={signal} />)}
      </ul>
    </Panel>
  );
}

function Contended({ live, tables }: { live: Live; tables: Map<number, Table> }) {
  const { value: sample, error } = live.locks;
  const [grouping, setGrouping] = useState<(typeof GROUPINGS)[number]>("By row");
  const paths = sample ? rank(sample.contention, tables, { acrossRows: grouping === "All rows" }) : [];
  const choice = <Choice options={GROUPINGS} value={grouping} onChange={setGrouping} />;
  return (
    <Panel title="Most contended paths" actions={choice} error={error}>
      {paths.length === 0 && (
        <Empty title="No waits so far">Waits are sampled every second while the console is open.</Empty>
      )}
      <ol class="contention">
        {paths.slice(0, CONTENDED_SHOWN).map(({ path, waitMs, waiting }, index) => (
          <li key={index}>
            <code title={path}>{path}</code>
            {waiting > 0 && <Badge tone="warn">{waiting} waiting</Badge>}
            <time title="waiting time since this page was opened">{duration(waitMs)}</time>
            <Bar share={waitMs / (paths[0]?.waitMs ?? 0)} tone={waiting > 0 ? "warn" : "plain"} />
          </li>
        ))}
      </ol>
    </Panel>
  );
}
