/** What a run produced: messages, and a grid for each result. */
import { useState } from "preact/hooks";
import type { ResultSet } from "../api/session";
import { count, duration, plural, shorten } from "../ui/format";
import { Icon } from "../ui/icon";
import { parseJson, printJson } from "../ui/json";
import { Empty, Message, Warnings } from "../ui/panel";
import { Plan } from "./plan";
import type { Outcome } from "./tabs";

/** OIDs of the integer, floating-point, numeric and oid types, and of json and jsonb. */
const NUMBER_TYPES = [20, 21, 23, 26, 700, 701, 1700];
const JSON_TYPES = [114, 3802];
/** Rows are added to the grid in steps as it is scrolled. */
const ROWS_STEP = 200;
const RESULTS_SHOWN = 20;
const NOTICES_SHOWN = 50;

export function Results({ outcome }: { outcome: Outcome }) {
  const { mode, answer, error } = outcome;
  const [choice, setChoice] = useState<ResultSet>();
  const results = answer?.results ?? [];
  const withRows = results.filter((result) => result.columns.length > 0);
  const result = results.find((one) => one === choice) ?? withRows.at(-1) ?? results.at(-1);
  const listed = (results.length > RESULTS_SHOWN && withRows.length > 0 ? withRows : results).slice(-RESULTS_SHOWN);
  const plan = mode === "run" ? undefined : result?.rows[0]?.[0];
  return (
    <>
      <header>
        <div class="choice">
          {listed.map((one, index) => (
            <button key={index} aria-pressed={one === result} onClick={() => setChoice(one)}>
              {one.tag}
            </button>
          ))}
        </div>
        <span class="note">{results.length > listed.length && `of ${plural(results.length, "statement")}`}</span>
        <small>{duration(answer?.elapsed_ms)}</small>
      </header>
      <div class="messages">
        {error && <Message report={error} />}
        {answer?.notices.slice(0, NOTICES_SHOWN).map((notice, index) => (
          <Message key={index} report={notice} />
        ))}
        {answer?.is_truncated && <Warnings texts={["The answer was cut to 10,000 rows a result and 8 MiB in all."]} />}
      </div>
      {plan && <Plan json={plan} />}
      {!plan && result && result.columns.length > 0 && <Grid key={result} result={result} />}
      {!error && result?.columns.length === 0 && <Empty title={result.tag}>The statement returns no rows.</Empty>}
    </>
  );
}

function toCsv({ columns, rows }: ResultSet): string {
  const field = (value: string | null) => (value === null ? "" : `"${value.replaceAll('"', '""')}"`);
  return [columns.map((column) => column.name), ...rows].map((row) => `${row.map(field).join(",")}\n`).join("");
}

function download(result: ResultSet): void {
  const href = URL.createObjectURL(new Blob([toCsv(result)], { type: "text/csv" }));
  Object.assign(document.createElement("a"), { href, download: "result.csv" }).click();
  URL.revokeObjectURL(href);
}

/** A value in full. JSON is indented, unless it nests too deeply for that or comes from a binary cursor. */
function inFull(value: string | null, type: number): string {
  try {
    return value !== null && JSON_TYPES.includes(type) ? printJson(parseJson(value), "") : (value ?? "NULL");
  } catch {
    return value ?? "NULL";
  }
}

function Grid({ result }: { result: ResultSet }) {
  const { columns, rows, row_count } = result;
  const [limit, setLimit] = useState(ROWS_STEP);
  const [detail, setDetail] = useState<{ name: string; text: string }>();
  const extend = (grid: HTMLElement) => {
    if (limit < rows.length && grid.scrollTop + 2 * grid.clientHeight > grid.scrollHeight) setLimit(limit + ROWS_STEP);
  };
  const classOf = (type: number) => (NUMBER_TYPES.includes(type) ? "number" : "");
  return (
    <>
      <div class="grid">
        <div onScroll={(event) => extend(event.currentTarget)} tabIndex={0}>
          <table>
            <thead>
              <tr>
                <td />
                {columns.map((column, index) => (
                  <th key={index} class={classOf(column.type_oid)}>
                    {column.name}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {rows.slice(0, limit).map((row, number) => (
                <tr key={number}>
                  <th scope="row">{number + 1}</th>
                  {columns.map(({ name, type_oid }, index) => {
                    const value = row[index] ?? null;
                    return (
                      <td
                        key={index}
                        class={value === null ? `null ${classOf(type_oid)}` : classOf(type_oid)}
                        onClick={() => setDetail({ name, text: inFull(value, type_oid) })}
                      >
                        {value === null ? "NULL" : shorten(value, 300)}
                      </td>
                    );
                  })}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
        {detail && (
          <aside aria-label="Value">
            <header>
              <b>{detail.name}</b>
              <button class="quiet" aria-label="Close value" onClick={() => setDetail(undefined)}>
                <Icon name="close" />
              </button>
            </header>
            <pre>{detail.text}</pre>
          </aside>
        )}
      </div>
      <footer>
        <span class="note">
          {rows.length < row_count && `first ${count(rows.length)} of `}
          {plural(row_count, "row")}
        </span>
        <button class="quiet" onClick={() => download(result)}>
          Download CSV
        </button>
      </footer>
    </>
  );
}
