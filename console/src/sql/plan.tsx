/** The output of EXPLAIN (FORMAT JSON): a plan as a tree, or the locks of a statement. */
import { count, duration, plural } from "../ui/format";
import { Badge, Bar, Empty } from "../ui/panel";

interface Step {
  "Node Type": string;
  "Relation Name"?: string;
  "Index Name"?: string;
  "Total Cost"?: number;
  "Plan Rows"?: number;
  "Actual Total Time"?: number;
  "Actual Rows"?: number;
  "Actual Loops"?: number;
  Plans?: Step[];
}

interface Explained {
  Plan?: Step;
  "Execution Time"?: number;
  Locks?: { Mode: string; Path: string; Shards: number[] }[];
  "Commit Phases"?: number;
  "Commit Shards"?: number[];
}

/** Properties that are in a step's heading, or that say nothing about this query. */
const NOT_LISTED =
  /^(Node Type|(Relation|Index) Name|Alias|Plans|Plan .*|Actual .*|.* Cost|Parent Relationship|Partial Mode|Scan Direction)$/;

/** Time if it was measured, and else cost; both include the steps below. */
function weight(step: Step): number {
  const time = step["Actual Total Time"];
  return time === undefined ? (step["Total Cost"] ?? 0) : time * (step["Actual Loops"] ?? 1);
}

export function Plan({ json }: { json: string }) {
  const [explained = {}] = JSON.parse(json) as Explained[];
  if (!explained.Plan) return <Locks explained={explained} />;
  return (
    <ul class="plan" aria-label="Plan">
      <PlanStep step={explained.Plan} total={weight(explained.Plan)} />
    </ul>
  );
}

function PlanStep({ step, total }: { step: Step; total: number }) {
  const children = step.Plans ?? [];
  const own = Math.max(weight(step) - children.reduce((sum, child) => sum + weight(child), 0), 0);
  const facts = Object.entries(step).filter(([name, value]) => !NOT_LISTED.test(name) && value !== false);
  const isMeasured = step["Actual Rows"] !== undefined;
  return (
    <li>
      <div class="step">
        <div>
          <b>{step["Node Type"]}</b>
          {step["Relation Name"] && ` on ${step["Relation Name"]}`}
          {step["Index Name"] && ` using ${step["Index Name"]}`}
          {facts.map(([name, value]) => (
            <small key={name}>
              {name}:{" "}
              <code>
                {typeof value === "object" && !Array.isArray(value) ? JSON.stringify(value) : [value].flat().join(", ")}
              </code>
            </small>
          ))}
        </div>
        <div class="figures" title="The bar is this step's share, without the steps below it">
          {isMeasured
            ? `${plural(step["Actual Rows"] ?? 0, "row")} (${count(step["Plan Rows"])} planned) · ${duration(weight(step))}`
            : `${plural(step["Plan Rows"] ?? 0, "row")} · cost ${count(step["Total Cost"])}`}
          <Bar share={own / total} tone={own / total > 0.5 ? "warn" : "good"} />
        </div>
      </div>
      {children.length > 0 && (
        <ul>
          {children.map((child, index) => (
            <PlanStep key={index} step={child} total={total} />
          ))}
        </ul>
      )}
    </li>
  );
}

function Locks({ explained }: { explained: Explained }) {
  const { Locks: locks = [], "Commit Phases": phases, "Commit Shards": shards = [] } = explained;
  if (locks.length === 0) return <Empty title="The statement takes no row or path locks" />;
  return (
    <>
      <div class="content">
        <table>
          <thead>
            <tr>
              <th>Path</th>
              <th>Mode</th>
              <th>Shards</th>
            </tr>
          </thead>
          <tbody>
            {locks.map((lock, index) => (
              <tr key={index}>
                <td>
                  <code>{lock.Path}</code>
                </td>
                <td>
                  <Badge tone="good">{lock.Mode}</Badge>
                </td>
                <td>{lock.Shards.join(", ")}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {!!phases && (
        <footer class="note">
          Commits in {plural(phases, "phase")} on {plural(shards.length, "shard")}
        </footer>
      )}
    </>
  );
}
