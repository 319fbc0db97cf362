/** The data that is kept up to date on every page, so that charts and contention have a history. */
import { useEffect, useMemo } from "preact/hooks";
import { Monitor } from "../api/monitor";
import { loadCluster } from "../cluster/model";
import { lockLoader } from "../locks/load";
import { commitLatencyLoader, statementLoader, throughputLoader } from "../overview/rates";
import { loadDatabases, loadTables } from "../tables/schema";
import { usePoll } from "../ui/poll";

export type Live = ReturnType<typeof useLive>;

function useMonitor(database: string): Monitor {
  const monitor = useMemo(() => new Monitor(database), [database]);
  useEffect(() => {
    const close = () => monitor.close({ forGood: false });
    addEventListener("pagehide", close);
    return () => {
      removeEventListener("pagehide", close);
      monitor.close({ forGood: true });
    };
  }, [monitor]);
  return monitor;
}

export function useLive(database: string, isLive: boolean) {
  const monitor = useMonitor(database);
  const load = useMemo(
    () => ({
      databases: () => loadDatabases(monitor),
      tables: () => loadTables(monitor),
      locks: lockLoader(monitor),
      throughput: throughputLoader(monitor),
      statements: statementLoader(monitor),
      commits: commitLatencyLoader(),
    }),
    [monitor],
  );
  return {
    monitor,
    isLive,
    cluster: usePoll(loadCluster, 2000, isLive),
    databases: usePoll(load.databases, 30_000, isLive),
    tables: usePoll(load.tables, 5000, isLive),
    locks: usePoll(load.locks, 1000, isLive),
    throughput: usePoll(load.throughput, 2000, isLive),
    statements: usePoll(load.statements, 2000, isLive),
    commits: usePoll(load.commits, 2000, isLive),
  };
}
