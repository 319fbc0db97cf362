/** Tables with their columns, and the paths that occur in their documents. */
import { useCallback, useState } from "preact/hooks";
import { type Monitor, quoteLiteral } from "../api/monitor";
import type { Live } from "../app/live";
import { plural } from "../ui/format";
import { Icon } from "../ui/icon";
import { Badge, Empty, Panel, Warnings } from "../ui/panel";
import { usePoll } from "../ui/poll";
import { type KnownPath, type PathNode, pathTrees } from "./paths";
import type { Table } from "./schema";

const KINDS: Record<string, string> = { r: "table", p: "partitioned table", v: "view", m: "materialized view" };
/** Levels of a large tree that are open at first. */
const OPEN_DEPTH = 2;
const SMALL_TREE_PATHS = 200;

export function TablesPage({ live }: { live: Live }) {
  const [filter, setFilter] = useState("");
  const [chosen, setChosen] = useState<number>();
  const { value: all, error } = live.tables;
  const tables = all?.filter((table) => `${table.schema}.${table.name}`.toLowerCase().includes(filter.toLowerCase()));
  const table = all?.find((table) => table.oid === chosen) ?? tables?.[0];
  return (
    <div class="browser">
      <Panel title="Tables" note={all && String(all.length)} error={error}>
        <div class="list">
          <input aria-label="Filter" placeholder="Filter" onInput={(event) => setFilter(event.currentTarget.value)} />
          {tables?.map((one) => (
            <button key={one.oid} aria-pressed={one === table} onClick={() => setChosen(one.oid)}>
              <Icon name="tables" />
              <span>
                {one.schema !== "public" && <small>{one.schema}.</small>}
                {one.name}
              </span>
            </button>
          ))}
        </div>
        {tables?.length === 0 && <Empty title="No tables" />}
      </Panel>
      {table && (
        <div class="stack">
          <Columns table={table} />
          <Paths key={table.oid} monitor={live.monitor} schema={table.schema} name={table.name} />
        </div>
      )}
    </div>
  );
}

function Columns({ table }: { table: Table }) {
  return (
    <Panel title={`${table.schema}.${table.name}`} note={KINDS[table.kind]}>
      <table>
        <tbody>
          {table.columns.map((column) => (
            <tr key={column.number}>
              <th>
                <code>{column.name}</code>
              </th>
              <td>{column.type}</td>
              <td>
                {table.key.includes(column.name) && <Badge tone="good">primary key</Badge>}{" "}
                {column.is_required && <Badge>not null</Badge>}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

function Paths({ monitor, schema, name }: { monitor: Monitor; schema: string; name: string }) {
  const load = useCallback(
    () =>
      monitor.read<KnownPath>(`SELECT column_name, path, types, opaque, closed FROM cambium.json_paths
        WHERE table_schema = ${quoteLiteral(schema)} AND table_name = ${quoteLiteral(name)} ORDER BY 1, 2`),
    [monitor, schema, name],
  );
  const { value, error } = usePoll(load, 10_000);
  const paths = value?.rows ?? [];
  const openDepth = paths.length > SMALL_TREE_PATHS ? OPEN_DEPTH : Infinity;
  return (
    <Panel title="JSON paths" note={value && `${plural(paths.length, "path")} seen`} error={error}>
      <Warnings texts={value?.warnings} />
      {value && paths.length === 0 && <Empty title="No documents">Paths appear once a jsonb value is written.</Empty>}
      <ul class="tree">
        {pathTrees(paths).map((root) => (
          <PathBranch key={root.step} node={root} openDepth={openDepth} />
        ))}
      </ul>
    </Panel>
  );
}

function PathBranch({ node, openDepth }: { node: PathNode; openDepth: number }) {
  const [isOpen, setOpen] = useState(openDepth > 0);
  const { known } = node;
  return (
    <li>
      <div class="line">
        <button
          class="twisty"
          aria-label={`Paths below ${node.step}`}
          aria-expanded={isOpen}
          disabled={node.children.size === 0}
          onClick={() => setOpen(!isOpen)}
        >
          <Icon name={isOpen ? "open" : "closed"} />
        </button>
        <code class="name">{node.step}</code>
        {known?.types.map((type) => (
          <span key={type} class={`type ${type}`}>
            {type}
          </span>
        ))}
        {known?.opaque && <Badge tone="warn">not tracked below</Badge>}
        {known?.closed && known.path === "$" && <Badge tone="good">closed</Badge>}
        <code class="value end">{known?.path}</code>
      </div>
      {isOpen && node.children.size > 0 && (
        <ul>
          {[...node.children.values()].map((child) => (
            <PathBranch key={child.step} node={child} openDepth={openDepth - 1} />
          ))}
        </ul>
      )}
    </li>
  );
}
