/** The databases and tables that the role can read. */
import type { Monitor } from "../api/monitor";

export interface Column {
  number: number;
  name: string;
  type: string;
  is_required: boolean;
}

export interface Table {
  oid: number;
  schema: string;
  name: string;
  /** `pg_class.relkind` */
  kind: string;
  columns: Column[];
  /** The columns of the primary key, in its order. */
  key: string[];
}

export async function loadDatabases(monitor: Monitor): Promise<string[]> {
  const rows = await monitor.rows<{ datname: string }>(
    "SELECT datname FROM pg_database WHERE datallowconn AND has_database_privilege(oid, 'connect') ORDER BY 1",
  );
  return rows.map((row) => row.datname);
}

export async function loadTables(monitor: Monitor): Promise<Table[]> {
  const rows = await monitor.rows<Omit<Table, "key"> & { key: string | null }>(`
    SELECT c.oid::bigint AS oid, n.nspname AS schema, c.relname AS name, c.relkind::text AS kind, i.indkey::text AS key,
      jsonb_agg(jsonb_build_object('number', a.attnum, 'name', a.attname, 'is_required', a.attnotnull,
        'type', format_type(a.atttypid, a.atttypmod)) ORDER BY a.attnum) AS columns
    FROM pg_class c
    JOIN pg_namespace n ON n.oid = c.relnamespace
    JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
    LEFT JOIN pg_index i ON i.indrelid = c.oid AND i.indisprimary
    WHERE c.relkind IN ('r', 'p', 'v', 'm') AND n.nspname !~ '^(pg_|information_schema$|cambium$)'
      AND has_table_privilege(c.oid, 'select')
    GROUP BY 1, 2, 3, 4, 5 ORDER BY 2, 3`);
  return rows.map((row) => {
    const name = (number: string) => row.columns.find((column) => column.number === Number(number))?.name ?? [];
    return { ...row, key: row.key?.split(" ").flatMap(name) ?? [] };
  });
}
