/** The cluster as its meta leader sees it, or without a quorum as far as this node knows. */
import { callJson } from "../api/http";
import { plural } from "../ui/format";
import type { Tone } from "../ui/panel";
import type { Polled } from "../ui/poll";

export interface Node {
  id: number;
  state: string;
  is_alive: boolean;
  is_ready: boolean | null;
  down_ms: number | null;
  addresses: { sql: string };
  version: string | null;
  domain: string | null;
  replica_count: number;
  leader_count: number;
  bytes: number | null;
}

export interface Shard {
  shard: number;
  leader: number | null;
  term: number | null;
  voters: number[];
  learners: number[];
  health: string;
  split_into: number[];
}

export interface Replica {
  shard: number;
  node: number;
  role: string;
  lag: number | null;
  bytes: number | null;
  is_healthy: boolean;
}

export interface Move {
  shard: number;
  add: number[];
  remove: number[];
  phase: string;
  lag: number | null;
  copied: { bytes: number; total_bytes: number } | null;
}

export interface Cluster {
  /** Whether the meta leader has answered. */
  is_complete: boolean;
  nodes: Node[];
  shards: Shard[];
  replicas: Replica[];
  moves: Move[];
}

export async function loadCluster(): Promise<Cluster> {
  const cluster = await callJson<Cluster>("GET", "cluster");
  return { ...cluster, nodes: cluster.nodes.filter((node) => node.state !== "decommissioned") };
}

/** The cluster's worst problem in a few words. */
export function health({ value, error }: Polled<Cluster>): { tone: Tone; text: string } {
  if (error) return { tone: "bad", text: "State unknown" };
  if (!value) return { tone: "plain", text: "Connecting" };
  if (!value.is_complete) return { tone: "bad", text: "No quorum in reach" };
  const shards = (state: string) => value.shards.filter((shard) => shard.health === state).length;
  const down = value.nodes.filter((node) => !node.is_alive).length;
  if (shards("unavailable")) return { tone: "bad", text: `${plural(shards("unavailable"), "shard")} unavailable` };
  if (down) return { tone: "bad", text: `${plural(down, "node")} down` };
  if (shards("degraded")) return { tone: "warn", text: `${plural(shards("degraded"), "shard")} degraded` };
  return { tone: "good", text: `${plural(value.nodes.length, "node")} healthy` };
}
