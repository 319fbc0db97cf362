/** The statements that cost most, from `pg_stat_statements`. */
import { useCallback, useState } from "preact/hooks";
import { MARKER } from "../api/monitor";
import type { Live } from "../app/live";
import { count, duration } from "../ui/format";
import { Bar, Choice, Empty, Panel } from "../ui/panel";
import { usePoll } from "../ui/poll";

const ORDERS = {
  "Total time": "total_exec_time",
  "Mean time": "mean_exec_time",
  Calls: "calls",
  Rows: "rows",
} as const;

type Order = keyof typeof ORDERS;
type Statement = { query: string } & Record<(typeof ORDERS)[Order], number>;

export function StatementsPage({ live }: { live: Live }) {
  return <TopStatements live={live} limit={100} />;
}

export function TopStatements({ live: { monitor, isLive }, limit }: { live: Live; limit: number }) {
  const [order, setOrder] = useState<Order>("Total time");
  const column = ORDERS[order];
  const load = useCallback(
    () =>
      monitor.rows<Statement>(`SELECT left(query, 2000) AS query, calls, total_exec_time, mean_exec_time, rows
        FROM pg_stat_statements WHERE strpos(query, '${MARKER}') = 0 ORDER BY ${column} DESC LIMIT ${limit}`),
    [monitor, column, limit],
  );
  const { value: statements, error } = usePoll(load, isLive ? 3000 : 3_600_000);
  const choice = <Choice options={Object.keys(ORDERS) as Order[]} value={order} onChange={setOrder} />;
  return (
    <Panel title="Top statements" note="on this node" actions={choice} error={error}>
      {statements?.length === 0 && <Empty title="No statement has run yet" />}
      {!!statements?.length && (
        <table class="statements">
          <thead>
            <tr>
              <th>Statement</th>
              {Object.keys(ORDERS).map((name) => (
                <th key={name} class="number">
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {statements.map((statement, index) => (
              <tr key={index}>
                <td>
                  <code title={statement.query}>{statement.query}</code>
                  <Bar share={statement[column] / (statements[0]?.[column] ?? 0)} />
                </td>
                <td class="number">{duration(statement.total_exec_time)}</td>
                <td class="number">{duration(statement.mean_exec_time)}</td>
                <td class="number">{count(statement.calls)}</td>
                <td class="number">{count(statement.rows)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Panel>
  );
}
