/** Repeated loading of a panel's data. */
import { useEffect, useState } from "preact/hooks";
import { type Report, reportOf } from "../api/http";

/** The newest value, and the error if the latest attempt failed. */
export interface Polled<T> {
  value?: T;
  error?: Report;
}

/**
 * Calls `load` at intervals while the page is visible, and starts again when `load` changes. The pause is at least as
 * long as the last call took, so a slow node is not kept busy.
 */
export function usePoll<T>(load: () => Promise<T>, intervalMs: number, isActive = true): Polled<T> {
  const [state, setState] = useState<Polled<T> & { of?: unknown }>({});
  useEffect(() => {
    if (!isActive) return undefined;
    let isCurrent = true;
    let timer: number | undefined;
    const step = async () => {
      const started = performance.now();
      if (!document.hidden) {
        const next = await load().then(
          (value) => ({ value }),
          (error: unknown) => ({ error: reportOf(error) }),
        );
        if (isCurrent) setState((old) => ({ value: old.of === load ? old.value : undefined, ...next, of: load }));
      }
      const pauseMs = document.hidden ? 500 : Math.max(intervalMs, performance.now() - started);
      if (isCurrent) timer = window.setTimeout(() => void step(), pauseMs);
    };
    void step();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [load, intervalMs, isActive]);
  return state.of === load ? state : {};
}
