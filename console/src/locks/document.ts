/** The committed content of a locked row, for the tree to show around its locks. */
import { useCallback } from "preact/hooks";
import { type Monitor, quoteLiteral, quoteName } from "../api/monitor";
import type { Table } from "../tables/schema";
import { type Json, parseJson } from "../ui/json";
import { usePoll } from "../ui/poll";

const BYTES_MAX = 64 * 1024;
/** The server has to read a row to find it too large, so that is asked only once. */
const oversized = new Set<string>();

function rowQuery(table: Table, key: string): string | undefined {
  const values = table.key.length === 1 ? [key] : key.split(",");
  if (values.length !== table.key.length || key === "*") return undefined;
  const conditions = table.key.map((column, index) => `${quoteName(column)} = ${quoteLiteral(values[index] ?? "")}`);
  const name = `${quoteName(table.schema)}.${quoteName(table.name)}`;
  return `SELECT CASE WHEN octet_length(json) <= ${BYTES_MAX} THEN json END AS json
    FROM (SELECT to_jsonb(t.*)::text AS json FROM ${name} t WHERE ${conditions.join(" AND ")}) found`;
}

/** The row as an object of its columns, or why it cannot be shown. */
export function useDocument(monitor: Monitor, table: Table | undefined, key: string, isLive: boolean) {
  const sql = table && rowQuery(table, key);
  const load = useCallback(async (): Promise<{ json?: Json; note?: string }> => {
    if (!sql) return {};
    const [row] = oversized.has(sql) ? [{ json: null }] : await monitor.rows<{ json: string | null }>(sql);
    if (!row) return { note: "no committed row" };
    if (row.json !== null) return { json: parseJson(row.json) };
    oversized.add(sql);
    return { note: "too large to show its values" };
  }, [monitor, sql]);
  const { value, error } = usePoll(load, 2000, isLive && sql !== undefined);
  return error ? { note: `values not shown: ${error.message}` } : (value ?? {});
}
