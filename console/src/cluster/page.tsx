/** Nodes, the placement of shards on them, and moves in progress. */
import type { Live } from "../app/live";
import { bytes, count, duration } from "../ui/format";
import { Badge, Bar, Empty, Panel, type Tone, Warnings } from "../ui/panel";
import type { Cluster, Move, Node, Replica, Shard } from "./model";

const SHARD_TONES: Record<string, Tone> = { ok: "good", degraded: "warn", unavailable: "bad" };

export function ClusterPage({ live }: { live: Live }) {
  const { value: cluster, error } = live.cluster;
  return (
    <>
      <Panel title="Nodes" error={error}>
        {cluster?.is_complete === false && (
          <Warnings texts={["The meta group has no leader in reach. This is what this node knows by itself."]} />
        )}
        <div class="nodes">
          {cluster?.nodes.map((node) => (
            <NodeCard key={node.id} node={node} />
          ))}
        </div>
      </Panel>
      <Panel title="Shards" note="and the node of each replica" error={error}>
        {cluster && <Shards cluster={cluster} />}
      </Panel>
      <Panel title="Moves" note="replica moves and splits in progress" error={error}>
        {cluster && (cluster.moves.length > 0 ? <Moves moves={cluster.moves} /> : <Empty title="Nothing is moving" />)}
      </Panel>
    </>
  );
}

function NodeState({ node }: { node: Node }) {
  if (!node.is_alive) return <Badge tone="bad">down{node.down_ms ? ` for ${duration(node.down_ms)}` : ""}</Badge>;
  if (node.state !== "active") return <Badge tone="warn">{node.state}</Badge>;
  if (node.is_ready === null) return <Badge>up</Badge>;
  return node.is_ready ? <Badge tone="good">ready</Badge> : <Badge tone="warn">not ready</Badge>;
}

function NodeCard({ node }: { node: Node }) {
  const facts = { replicas: count(node.replica_count), leaders: count(node.leader_count), size: bytes(node.bytes) };
  return (
    <article class={node.is_alive ? "node" : "node down"} aria-label={`Node ${node.id}`}>
      <header>
        <h3>Node {node.id}</h3>
        <NodeState node={node} />
      </header>
      <small>{[node.addresses.sql, node.domain, node.version && `v${node.version}`].filter(Boolean).join(" · ")}</small>
      <dl>
        {Object.entries(facts).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </article>
  );
}

function Shards({ cluster }: { cluster: Cluster }) {
  const replicas = new Map(cluster.replicas.map((replica) => [`${replica.shard}/${replica.node}`, replica]));
  return (
    <table>
      <thead>
        <tr>
          <th>Shard</th>
          <th>Health</th>
          <th class="number">Term</th>
          {cluster.nodes.map((node) => (
            <th key={node.id}>Node {node.id}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {cluster.shards.map((shard) => (
          <tr key={shard.shard}>
            <th>
              {shard.shard} {shard.shard === 0 && <small>meta</small>}
              {shard.split_into.length > 0 && <small>split into {shard.split_into.join(" and ")}</small>}
            </th>
            <td>
              <Badge tone={SHARD_TONES[shard.health]}>{shard.health}</Badge>
            </td>
            <td class="number">{count(shard.term)}</td>
            {cluster.nodes.map((node) => (
              <td key={node.id}>
                <ReplicaCell shard={shard} node={node} replica={replicas.get(`${shard.shard}/${node.id}`)} />
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function ReplicaCell({ shard, node, replica }: { shard: Shard; node: Node; replica?: Replica }) {
  const isMember = [...shard.voters, ...shard.learners].includes(node.id);
  if (isMember && !node.is_alive) return <Badge tone="bad">unreachable</Badge>;
  if (!replica) return isMember ? <Badge>unknown</Badge> : null;
  const tone = !replica.is_healthy ? "warn" : replica.role === "leader" ? "good" : "plain";
  return (
    <>
      <Badge tone={tone}>{replica.role}</Badge>{" "}
      <small>
        {bytes(replica.bytes)}
        {replica.lag ? ` · ${count(replica.lag)} behind` : ""}
      </small>
    </>
  );
}

function Moves({ moves }: { moves: Move[] }) {
  return (
    <table>
      <thead>
        <tr>
          {["Shard", "From node", "To node", "Phase", "Entries behind", "Copied"].map((name) => (
            <th key={name}>{name}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {moves.map((move) => (
          <tr key={move.shard}>
            <th>{move.shard}</th>
            <td>{move.remove.join(", ")}</td>
            <td>{move.add.join(", ")}</td>
            <td>
              <Badge tone="warn">{move.phase}</Badge>
            </td>
            <td>{count(move.lag)}</td>
            <td>
              {move.copied && (
                <>
                  {bytes(move.copied.bytes)} of {bytes(move.copied.total_bytes)}
                  <Bar share={move.copied.bytes / move.copied.total_bytes} />
                </>
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
