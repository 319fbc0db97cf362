/** Time series, made of the differences between readings of the server's counters. */
import { call } from "../api/http";
import { MARKER, type Monitor } from "../api/monitor";
import type { Point } from "../ui/chart";

const HISTORY_SECONDS = 600;

/** A history with a point for this moment, and without what has become too old. */
export function append(points: Point[], values: Point["values"]): Point[] {
  const time = Date.now() / 1000;
  return [...points.filter((point) => point.time > time - HISTORY_SECONDS && point.time < time), { time, values }];
}

type Counters = Record<string, number>;
type Derive = (increase: Counters, seconds: number) => Point["values"];

/** Returns a function that reads the counters, and extends the history. A counter that was reset leaves a gap. */
function series(read: () => Promise<Counters | undefined>, derive: Derive): () => Promise<Point[]> {
  let points: Point[] = [];
  let last: { counters: Counters; time: number } | undefined;
  return async () => {
    const [counters, time, before] = [(await read()) ?? {}, performance.now() / 1000, last];
    last = { counters, time };
    if (!before) return points;
    const increase = Object.entries(counters).map(([name, now]) => [name, now - (before.counters[name] ?? 0)] as const);
    const wasReset = increase.some(([, value]) => value < 0);
    points = append(points, wasReset ? [] : derive(Object.fromEntries(increase), time - before.time));
    return points;
  };
}

/** Commits and rollbacks per second. */
export function throughputLoader(monitor: Monitor) {
  const sql = "SELECT sum(xact_commit) AS commits, sum(xact_rollback) AS rollbacks FROM pg_stat_database";
  return series(
    async () => (await monitor.rows<Counters>(sql))[0],
    ({ commits = 0, rollbacks = 0 }, seconds) => [commits / seconds, rollbacks / seconds],
  );
}

/** The mean duration of statements, in milliseconds. */
export function statementLoader(monitor: Monitor) {
  const sql = `SELECT sum(calls) AS calls, sum(total_exec_time) AS ms FROM pg_stat_statements
    WHERE strpos(query, '${MARKER}') = 0`;
  return series(
    async () => (await monitor.rows<Counters>(sql))[0],
    ({ calls = 0, ms = 0 }) => [calls ? ms / calls : null],
  );
}

/** The median and the 99th percentile of one-phase commits, in milliseconds. */
export function commitLatencyLoader() {
  return series(
    async () => buckets(await (await call("GET", "latencies")).text(), /^cambium_commit_seconds_bucket.*"one_phase"/),
    (increase) => [quantileMs(increase, 0.5), quantileMs(increase, 0.99)],
  );
}

/** Cumulative counts by upper bound, summed over the matching lines of Prometheus's text format. */
export function buckets(text: string, wanted: RegExp): Counters {
  const counts: Counters = {};
  for (const line of text.split("\n").filter((line) => wanted.test(line))) {
    const [, bound, count] = /\ble="([^"]+)".* (\d+)$/.exec(line) ?? [];
    if (bound) counts[bound] = (counts[bound] ?? 0) + Number(count);
  }
  return counts;
}

/** A quantile, interpolated within its bucket. */
export function quantileMs(counts: Counters, quantile: number): number | null {
  const rank = (counts["+Inf"] ?? 0) * quantile;
  if (rank === 0) return null;
  const finite = Object.entries(counts).filter(([bound]) => bound !== "+Inf");
  let [lower, below] = [0, 0];
  for (const [bound, count] of finite.sort(([a], [b]) => Number(a) - Number(b))) {
    if (count >= rank) return 1000 * (lower + ((Number(bound) - lower) * (rank - below)) / (count - below));
    [lower, below] = [Number(bound), count];
  }
  return 1000 * lower;
}
