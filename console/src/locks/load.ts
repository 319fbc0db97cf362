/** Samples of the cluster's locks and sessions. */
import { MARKER, type Monitor } from "../api/monitor";
import { append } from "../overview/rates";
import type { Point } from "../ui/chart";
import { addSample, type Contention } from "./contention";

export interface Lock {
  locktype: string;
  relation: number | null;
  /** `pg_locks.path`; for an advisory lock, its key. */
  path: string;
  pid: number;
  mode: string;
  granted: boolean;
}

/** A row of `pg_stat_activity`. Of another role's session, most is hidden. */
export interface Activity {
  pid: number;
  role: string;
  application: string;
  state: string | null;
  query: string;
  query_ms: number | null;
  transaction_ms: number | null;
  is_waiting: boolean;
}

export interface Sample {
  locks: Lock[];
  sessions: Activity[];
  /** For each waiting session, those that it waits for. */
  blockers: Map<number, number[]>;
  contention: Contention;
  /** Numbers of active and of waiting sessions. */
  history: Point[];
  warnings: string[];
}

const LOCKS_MAX = 2000;
/** Each call of `pg_blocking_pids` asks every node. */
const WAITERS_MAX = 50;
/** A longer gap between samples means that the page was paused or hidden. */
const SAMPLE_MS_MAX = 3000;

// A table lock is listed once for each shard. If there are too many locks, those of rows with a waiter are kept.
const LOCKS = `SELECT * FROM (
    SELECT DISTINCT locktype, relation::bigint AS relation, pid, mode, granted,
      left(coalesce(path, CASE objsubid WHEN 1 THEN ((classid::bigint << 32) | objid::bigint)::text
        ELSE classid::text || ',' || objid::text END), 1000) AS path
    FROM pg_locks WHERE pid <> pg_backend_pid()) locks
  ORDER BY granted, bool_and(granted) OVER (PARTITION BY relation, split_part(path, '/', 2)),
    locktype NOT IN ('relation', 'advisory'), path, pid LIMIT ${LOCKS_MAX}`;

const SESSIONS = `SELECT pid, usename AS role, application_name AS application, state, query,
    extract(epoch FROM clock_timestamp() - query_start) * 1000 AS query_ms,
    extract(epoch FROM clock_timestamp() - xact_start) * 1000 AS transaction_ms
  FROM pg_stat_activity WHERE NOT (application_name = 'cambium console' AND strpos(query, '${MARKER}') > 0)`;

async function loadBlockers(monitor: Monitor, waiters: number[]): Promise<Map<number, number[]>> {
  if (waiters.length === 0) return new Map();
  const rows = await monitor.rows<{ pid: number; blockers: number[] }>(
    `SELECT pid, pg_blocking_pids(pid) AS blockers FROM unnest(ARRAY[${waiters.join(", ")}]) pid`,
  );
  return new Map(rows.filter((row) => row.blockers.length > 0).map((row) => [row.pid, row.blockers]));
}

/** Returns a function that takes a sample, and adds it to the contention and the history so far. */
export function lockLoader(monitor: Monitor): () => Promise<Sample> {
  let contention: Contention = new Map();
  let history: Point[] = [];
  let sampled = performance.now();
  return async () => {
    const { rows: locks, warnings } = await monitor.read<Lock>(LOCKS);
    const waiters = new Set(locks.filter((lock) => !lock.granted).map((lock) => lock.pid));
    const blockers = await loadBlockers(monitor, [...waiters].slice(0, WAITERS_MAX));
    const rows = await monitor.rows<Activity>(SESSIONS);
    const sessions = rows.map((row) => ({ ...row, is_waiting: waiters.has(row.pid) }));
    if (locks.length === LOCKS_MAX) warnings.push(`only ${LOCKS_MAX} locks are shown, beginning with contended rows`);
    if (waiters.size > WAITERS_MAX) warnings.push(`only ${WAITERS_MAX} of ${waiters.size} waits are followed`);

    const now = performance.now();
    contention = addSample(contention, locks, Math.min(now - sampled, SAMPLE_MS_MAX));
    history = append(history, [sessions.filter((session) => session.state === "active").length, waiters.size]);
    sampled = now;
    return { locks, sessions, blockers, contention, history, warnings };
  };
}
