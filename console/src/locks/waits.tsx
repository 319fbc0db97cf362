/** Who waits for whom, with the means to end a wait. */
import { duration } from "../ui/format";
import { useSession } from "./chip";
import type { Sample } from "./load";
import type { WaitNode } from "./model";

export type Signal = "cancel" | "terminate";

interface Props {
  node: WaitNode;
  sample: Sample;
  /** The session that this one is listed under. */
  parent?: number;
  onSignal: (signal: Signal, pid: number) => void;
}

const OTHERS_MAX = 3;

function Name({ pid }: { pid: number }) {
  const { name, classes } = useSession(pid);
  return (
    <span class={`other ${classes}`} title={`session ${pid}`}>
      {name}
    </span>
  );
}

export function WaitTree({ node, sample, parent, onSignal }: Props) {
  const { pid } = node;
  const { activity, name, classes, events } = useSession(pid);
  const wanted = sample.locks.find((lock) => lock.pid === pid && !lock.granted);
  const others = sample.blockers.get(pid)?.filter((blocker) => blocker !== parent) ?? [];
  const age = wanted ? activity?.query_ms : activity?.transaction_ms;
  return (
    <li>
      <article class={`session ${classes}`} aria-label={`Session ${pid}`} {...events}>
        <header>
          <b>{name}</b>
          <small>
            {activity?.role} · {pid}
          </small>
          <span class="actions">
            {wanted && <button onClick={() => onSignal("cancel", pid)}>Cancel</button>}
            {!wanted && <button onClick={() => onSignal("terminate", pid)}>Terminate</button>}
          </span>
        </header>
        <p>
          {wanted ? (
            <span class="wants">
              waits for <b>{wanted.mode}</b> on <code>{wanted.path}</code>
            </span>
          ) : (
            <span>{activity?.state ?? "holds locks"}</span>
          )}
          {typeof age === "number" && <time title={wanted ? "statement" : "transaction"}>{duration(age)}</time>}
        </p>
        {others.length > 0 && (
          <small>
            also behind{" "}
            {others.slice(0, OTHERS_MAX).map((other) => (
              <Name key={other} pid={other} />
            ))}
            {others.length > OTHERS_MAX && `and ${others.length - OTHERS_MAX} more`}
          </small>
        )}
        <code class="query" title={activity?.query}>
          {activity?.query}
        </code>
      </article>
      {node.waiters.length > 0 && (
        <ul aria-label={`Waiting for ${pid}`}>
          {node.waiters.map((waiter) => (
            <WaitTree key={waiter.pid} node={waiter} sample={sample} parent={pid} onSignal={onSignal} />
          ))}
        </ul>
      )}
    </li>
  );
}
