//! Overview: the cluster as people see it.

use std::collections::{BTreeMap, BTreeSet};

use consensus::reconcile::{self, Cluster, NodeState, Phase};
use consensus::ring::WEIGHT;
use consensus::{Copied, GroupId, NodeId};
use serde::{Deserialize, Serialize};

use super::hearsay::Hearsay;
use super::message::{ReplicaReport, Report, Stage};
use super::records::{NodeAddresses, Recorded, Settings, ShardsRecord};
use super::upgrade::NodeVersions;
use crate::routing::placement::{NOWHERE, ShardId};

/// The cluster as its meta group's leader sees it; from a node that cannot reach it, what that node knows by itself and by hearsay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overview {
    /// Its uuid; none while a node is alone.
    pub cluster: Option<[u8; 16]>,
    /// Who answered.
    pub by: NodeId,
    /// Whether that is the leader of the meta group; otherwise only its own replicas are known, and of other nodes what they said.
    pub is_complete: bool,
    /// All nodes ever registered.
    pub nodes: Vec<NodeStatus>,
    /// All groups; the meta group is 0.
    pub shards: Vec<ShardStatus>,
    /// All replicas.
    pub replicas: Vec<ReplicaStatus>,
    /// Moves in progress.
    pub moves: Vec<MoveStatus>,
    /// Settings of the cluster.
    pub settings: Settings,
    /// Bytes from which on a shard is split.
    pub shard_bytes_max: u64,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// Its number.
    pub id: NodeId,
    /// What it was told to be.
    pub state: NodeState,
    /// Whether it answers; where the leader of the meta group is not reached, whether any node has heard of it lately.
    pub is_alive: bool,
    /// Whether it said last that it can serve linearizable reads, if that is known.
    pub is_ready: Option<bool>,
    /// Since when it has not, in milliseconds.
    pub down_ms: Option<u64>,
    /// Where it is reached.
    pub addresses: NodeAddresses,
    /// Version of its program.
    pub version: String,
    /// Number of its start, growing.
    pub start: u64,
    /// Its failure domain.
    pub domain: Option<String>,
    /// Its share beside others.
    pub weight: u32,
    /// Replicas it holds.
    pub replica_count: u64,
    /// Groups it leads.
    pub leader_count: u64,
    /// Bytes of its replicas, roughly.
    pub bytes: u64,
    /// Its protocols and cluster version, if the node that was asked has heard of it.
    #[serde(skip_deserializing, serialize_with = "in_json_only")]
    pub versions: Option<NodeVersions>,
}

/// Keeps a field out of the message between nodes, whose layout is fixed: postcard writes a unit as no bytes.
fn in_json_only<S: serde::Serializer>(value: &impl Serialize, serializer: S) -> Result<S::Ok, S::Error> {
    match serializer.is_human_readable() {
        true => value.serialize(serializer),
        false => serializer.serialize_unit(),
    }
}

/// A group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardStatus {
    /// Its number; the meta group is 0.
    pub shard: u64,
    /// Who leads and serves.
    pub leader: Option<NodeId>,
    /// Term of that leader.
    pub term: u64,
    /// Replicas that vote.
    pub voters: Vec<NodeId>,
    /// Replicas that do not.
    pub learners: Vec<NodeId>,
    /// Where replicas should be.
    pub wanted: Vec<NodeId>,
    /// Who should lead.
    pub wanted_leader: Option<NodeId>,
    /// How many voters are up and have caught up.
    pub healthy_count: u64,
    /// `ok`, `degraded` (voters are missing), or `unavailable` (nobody leads).
    pub health: String,
    /// The shards that own by now what it owned, if it was split. Then it only remembers what became of transactions.
    pub split_into: Vec<u64>,
    /// Replicas it should have where there are nodes for them; none for the meta group, which has a number of its own.
    pub replicas: Option<u32>,
    /// Whether that number is the one of the cluster's settings, or that of the databases in it.
    pub is_shared: bool,
    /// The transactions that a split or a change of leader waits for. Must be `None` in messages between nodes, which have no
    /// such field (`postponed::to_wire`).
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub waiting_for: Option<String>,
}

/// A replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaStatus {
    /// Its group.
    pub shard: u64,
    /// Its node.
    pub node: NodeId,
    /// `leader`, `voter`, `learner`, or `left` where it is no member.
    pub role: String,
    /// Index of the entry it applied last.
    pub applied: Option<u64>,
    /// Entries it lacks, if that is known.
    pub lag: Option<u64>,
    /// Its bytes, roughly.
    pub bytes: Option<u64>,
    /// Whether it is up and has caught up.
    pub is_healthy: bool,
}

/// A move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveStatus {
    /// Its group; or a shard that is being split, or founded.
    pub shard: u64,
    /// Nodes that get a replica.
    pub add: Vec<NodeId>,
    /// Nodes that lose theirs.
    pub remove: Vec<NodeId>,
    /// What is being done.
    pub phase: String,
    /// Entries still to be copied, if that is known.
    pub lag: Option<u64>,
    /// How much is copied: of snapshots to the nodes that get a replica, or of a shard to its halves, by all replicas together.
    pub copied: Option<Copied>,
    /// When it began, in milliseconds since 1970.
    pub began_ms: u64,
}

impl Overview {
    /// Puts together what is recorded and what was reported.
    pub(super) fn of(
        (by, is_complete): (NodeId, bool),
        (recorded, shards): (&Recorded, &ShardsRecord),
        cluster: &Cluster,
        (reports, hearsay): (&BTreeMap<NodeId, Report>, &BTreeMap<NodeId, Hearsay>),
    ) -> Overview {
        let mut overview = Overview {
            cluster: recorded.cluster.as_ref().map(|cluster| cluster.id),
            by,
            is_complete,
            settings: recorded.settings(),
            shard_bytes_max: shards.bytes_max,
            ..Overview::default()
        };
        for (id, view) in &cluster.nodes {
            let mut status = node(*id, view, recorded, cluster, (reports.get(id), hearsay.get(id)));
            if is_complete && *id == by {
                // A node that is alone says nothing to anybody.
                status.is_ready = status.is_ready.or(Some(true));
            }
            overview.nodes.push(status);
        }
        let unfounded: BTreeSet<ShardId> = shards.map.unfounded().map(|founding| founding.shard).collect();
        for (id, group) in &cluster.groups {
            let number = ShardId::try_from(id.0).unwrap_or(NOWHERE);
            if unfounded.contains(&number) {
                continue;
            }
            let halves = shards.map.halves(number);
            overview.shards.push(ShardStatus {
                split_into: halves.into_iter().flatten().map(u64::from).collect(),
                ..shard(*id, group, cluster, reports)
            });
            overview.replicas.extend(replicas(*id, group, cluster, reports));
        }
        for record in recorded.moves.values() {
            let phase = reconcile::phase(cluster, &record.moved);
            let lag = match phase {
                Phase::CatchingUp(lag) => lag,
                Phase::Opening | Phase::Switching | Phase::Closing | Phase::Waiting => None,
            };
            let added = record.moved.add.iter();
            let received = added.filter_map(|node| reported(reports, *node, record.moved.group)?.received);
            overview.moves.push(MoveStatus {
                shard: record.moved.group.0,
                add: record.moved.add.iter().copied().collect(),
                remove: record.moved.remove.iter().copied().collect(),
                phase: phase.name().into(),
                lag,
                copied: together(received),
                began_ms: record.began_ms,
            });
        }
        let founded = shards.map.unfounded().map(|founding| MoveStatus {
            shard: u64::from(founding.shard),
            add: founding.founders.clone(),
            remove: Vec::new(),
            phase: "founding".into(),
            lag: None,
            copied: None,
            began_ms: founding.began_ms,
        });
        overview.moves.extend(founded);
        for split in shards.map.in_progress() {
            let group = GroupId(u64::from(split.shard));
            let replicas = || reports.keys().filter_map(|node| reported(reports, *node, group));
            let phase = match replicas().map(|replica| replica.stage).min() {
                None | Some(Stage::Whole | Stage::Copying) => "split: copying",
                Some(Stage::Copied) => "split: copied",
                Some(Stage::Cut) => "split: switching",
            };
            overview.moves.push(MoveStatus {
                shard: u64::from(split.shard),
                add: Vec::new(),
                remove: Vec::new(),
                phase: phase.into(),
                lag: None,
                copied: together(replicas().filter_map(|replica| replica.divided)),
                began_ms: split.began_ms,
            });
        }
        overview
    }
}

/// What a node reported last of a replica.
fn reported(reports: &BTreeMap<NodeId, Report>, node: NodeId, group: GroupId) -> Option<&ReplicaReport> {
    let mut replicas = reports.get(&node)?.replicas.iter();
    replicas.find(|replica| replica.group == group)
}

fn together(parts: impl Iterator<Item = Copied>) -> Option<Copied> {
    parts.reduce(|sum, part| Copied {
        bytes: sum.bytes + part.bytes,
        total_bytes: sum.total_bytes + part.total_bytes,
    })
}

fn node(
    id: NodeId,
    view: &reconcile::NodeView,
    recorded: &Recorded,
    cluster: &Cluster,
    (report, told): (Option<&Report>, Option<&Hearsay>),
) -> NodeStatus {
    let description = recorded.nodes.get(&id).map(|record| &record.description);
    let said = told.and_then(|told| told.said.as_ref());
    // One that was asked and never answered says nothing.
    let report = report.filter(|report| report.start > 0);
    let leads = cluster.groups.values().filter(|group| group.leader == Some(id));
    let (replica_count, leader_count, bytes) = match (report, said) {
        (Some(report), _) => {
            let bytes = report.replicas.iter().map(|replica| replica.bytes).sum();
            (report.replicas.len() as u64, leads.count() as u64, bytes)
        }
        (None, Some(said)) if view.down_ms.is_none() => (said.replica_count, said.leader_count, said.bytes),
        // It keeps what it had, and leads nothing.
        (None, Some(said)) => (said.replica_count, 0, said.bytes),
        (None, None) => (0, 0, 0),
    };
    // What a node says itself is newer than its record.
    let addresses = said.map(|said| &said.addresses).filter(|said| !said.node.is_empty());
    let version = report.map(|report| &report.version).or(said.map(|said| &said.version));
    NodeStatus {
        id,
        state: view.state,
        is_alive: view.down_ms.is_none(),
        is_ready: said.map(|said| said.is_ready && view.down_ms.is_none()),
        down_ms: view.down_ms,
        addresses: addresses
            .or(description.map(|description| &description.addresses))
            .cloned()
            .unwrap_or_default(),
        version: version
            .or(description.map(|description| &description.version))
            .cloned()
            .unwrap_or_default(),
        start: report
            .map(|report| report.start)
            .or(told.map(|told| told.start))
            .unwrap_or(0),
        domain: view
            .domain
            .clone()
            .or_else(|| said.and_then(|said| said.domain.clone())),
        weight: description.map_or(WEIGHT, |description| description.weight),
        replica_count,
        leader_count,
        bytes,
        versions: None,
    }
}

fn shard(
    id: GroupId,
    group: &reconcile::GroupView,
    cluster: &Cluster,
    reports: &BTreeMap<NodeId, Report>,
) -> ShardStatus {
    let wanted = cluster.wanted.get(&id).cloned().unwrap_or_default();
    let healthy = group
        .voters
        .iter()
        .filter(|node| cluster.is_healthy(group, **node))
        .count();
    let of_group = |report: &Report| {
        report
            .replicas
            .iter()
            .filter(|replica| replica.group == id)
            .map(|r| r.term)
            .max()
    };
    let health = match group.leader {
        None => "unavailable",
        Some(_) if healthy < group.voters.len() || group.voters.len() < wanted.replicas.len() => "degraded",
        Some(_) => "ok",
    };
    ShardStatus {
        shard: id.0,
        leader: group.leader,
        term: reports.values().filter_map(of_group).max().unwrap_or(0),
        voters: group.voters.iter().copied().collect(),
        learners: group.learners.iter().copied().collect(),
        wanted: wanted.replicas,
        wanted_leader: wanted.leader,
        healthy_count: healthy as u64,
        health: health.into(),
        split_into: Vec::new(),
        replicas: (id != GroupId::META).then_some(group.replicas.unwrap_or(cluster.limits.replicas) as u32),
        is_shared: group.replicas.is_none(),
        waiting_for: None,
    }
}

fn replicas(
    id: GroupId,
    group: &reconcile::GroupView,
    cluster: &Cluster,
    reports: &BTreeMap<NodeId, Report>,
) -> Vec<ReplicaStatus> {
    let mut nodes: Vec<NodeId> = group
        .voters
        .iter()
        .chain(&group.learners)
        .chain(&group.open)
        .copied()
        .collect();
    nodes.sort_unstable();
    nodes.dedup();
    let status = |node: NodeId| {
        let report = reported(reports, node, id);
        let role = if group.leader == Some(node) {
            "leader"
        } else if group.voters.contains(&node) {
            "voter"
        } else if group.learners.contains(&node) {
            "learner"
        } else {
            "left"
        };
        ReplicaStatus {
            shard: id.0,
            node,
            role: role.into(),
            applied: report.map(|report| report.applied),
            lag: if group.leader == Some(node) {
                Some(0)
            } else {
                group.lags.get(&node).copied()
            },
            bytes: report.map(|report| report.bytes),
            is_healthy: cluster.is_healthy(group, node),
        }
    };
    nodes.into_iter().map(status).collect()
}

#[cfg(test)]
mod tests {
    use consensus::reconcile::Move;

    use super::super::records::MoveRecord;
    use super::*;
    use crate::routing::shard_map::ShardMap;

    fn report(group: u64, received: Option<u64>, divided: Option<u64>) -> Report {
        let copied = |bytes| Copied {
            bytes,
            total_bytes: 100,
        };
        let replica = ReplicaReport {
            group: GroupId(group),
            leader: None,
            term: 1,
            applied: 1,
            bytes: 1,
            membership: None,
            received: received.map(copied),
            stage: Stage::Copying,
            divided: divided.map(copied),
        };
        Report {
            replicas: vec![replica],
            ..Report::default()
        }
    }

    #[test]
    fn moves_and_splits_tell_how_much_is_copied() {
        let mut recorded = Recorded::default();
        let moved = Move {
            group: GroupId(1),
            add: [3, 4].into(),
            remove: [1].into(),
            is_learner: false,
        };
        recorded.moves.insert(GroupId(1), MoveRecord { moved, began_ms: 0 });
        let mut map = ShardMap::new(2);
        map.begin(2, 0).unwrap();
        let shards = ShardsRecord { map, bytes_max: 1 };
        let copied = |reports: [Report; 4]| {
            let reports = (1..).zip(reports).collect();
            let heard = (&reports, &BTreeMap::new());
            let overview = Overview::of((1, true), (&recorded, &shards), &Cluster::default(), heard);
            let copied = overview.moves.iter().map(|moved| moved.copied);
            copied
                .map(|copied| copied.map(|copied| (copied.bytes, copied.total_bytes)))
                .collect::<Vec<_>>()
        };
        // Node 1 was sent a snapshot long ago, and leaves.
        let first = || report(1, Some(100), None);
        let nothing = [first(), Report::default(), report(1, None, None), Report::default()];
        assert_eq!(copied(nothing), [None, None]);
        let moving = [
            first(),
            report(2, None, Some(7)),
            report(1, Some(40), None),
            report(1, Some(5), None),
        ];
        assert_eq!(copied(moving), [Some((45, 200)), Some((7, 100))]);
        let dividing = [
            report(2, None, Some(7)),
            report(2, None, Some(8)),
            first(),
            Report::default(),
        ];
        assert_eq!(copied(dividing), [Some((100, 100)), Some((15, 200))]);
    }
}
