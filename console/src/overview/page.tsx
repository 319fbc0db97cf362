/** The first page: the main figures, and their last ten minutes. */
import type { Live } from "../app/live";
import { health } from "../cluster/model";
import { TopStatements } from "../statements/page";
import { Chart, type Line, type Point } from "../ui/chart";
import { bytes, compact, count, duration, plural } from "../ui/format";
import { Panel, Tile } from "../ui/panel";
import type { Polled } from "../ui/poll";

const line = (label: string, color: string): Line => ({ label, color });
const THROUGHPUT = [line("commits", "--good"), line("rollbacks", "--bad")];
const STATEMENTS = [line("mean", "--blue")];
const COMMITS = [line("p50", "--blue"), line("p99", "--violet")];
const SESSIONS = [line("active", "--good"), line("waiting for a lock", "--warn")];
const NO_POINTS: Point[] = [];

function latest({ value, error }: Polled<Point[]>): number | null | undefined {
  return error ? undefined : value?.at(-1)?.values[0];
}

export function OverviewPage({ live }: { live: Live }) {
  const { throughput, statements, commits, locks, cluster } = live;
  const nodes = cluster.value?.nodes;
  const waiting = locks.value?.sessions.filter((session) => session.is_waiting).length;
  return (
    <>
      <div class="tiles">
        <Tile label="Commits" value={compact(latest(throughput))} note="per second, this node" />
        <Tile label="Statement time" value={duration(latest(statements))} note="mean, this node" />
        <Tile
          label="Sessions"
          value={count(locks.value?.sessions.length)}
          note={`${count(waiting)} waiting for a lock`}
          tone={waiting ? "warn" : undefined}
        />
        <Tile
          label="Nodes up"
          value={nodes ? `${nodes.filter((node) => node.is_alive).length} of ${nodes.length}` : count(undefined)}
          note={cluster.value && plural(cluster.value.shards.length, "shard")}
          tone={health(cluster).tone === "bad" ? "bad" : undefined}
        />
        <Tile
          label="Stored"
          value={bytes(nodes?.reduce((sum, node) => sum + (node.bytes ?? 0), 0))}
          note="all replicas"
        />
      </div>
      <div class="charts">
        <Panel title="Throughput" note="transactions per second on this node" error={throughput.error}>
          <Chart lines={THROUGHPUT} points={throughput.value ?? NO_POINTS} format={compact} />
        </Panel>
        <Panel title="Statement latency" note="on this node" error={statements.error}>
          <Chart lines={STATEMENTS} points={statements.value ?? NO_POINTS} format={duration} />
        </Panel>
        <Panel title="Commit latency" note="single-shard writes on this node" error={commits.error}>
          <Chart lines={COMMITS} points={commits.value ?? NO_POINTS} format={duration} />
        </Panel>
        <Panel title="Session activity" note="on all nodes" error={locks.error}>
          <Chart lines={SESSIONS} points={locks.value?.history ?? NO_POINTS} format={compact} />
        </Panel>
      </div>
      <TopStatements live={live} limit={5} />
    </>
  );
}
