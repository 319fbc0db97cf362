//! Records of the meta group about the cluster: nodes, settings, wanted placement, moves in progress.

use std::collections::BTreeMap;

use consensus::reconcile::{Move, NodeState};
use consensus::ring::{Placement, Wanted};
use consensus::{GroupId, NodeId};
use serde::{Deserialize, Serialize};
use storage::engine::View;

use crate::TxnError;
use crate::replica::command::{decode, encode};
use crate::replica::machine::records::{self, Record};
use crate::routing::placement::Placement as Owners;
use crate::routing::shard_map::{ShardMap, SharedMap};

/// Where a node is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAddresses {
    /// By other nodes.
    pub node: String,
    /// By SQL clients.
    pub sql: String,
    /// By HTTP.
    pub http: String,
}

/// What a node says of itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDescription {
    /// Chosen by the node, kept in its directory: who asks twice is the same.
    pub uuid: [u8; 16],
    /// Where it is reached.
    pub addresses: NodeAddresses,
    /// Version of its program.
    pub version: String,
    /// Nodes of one domain fail together.
    pub domain: Option<String>,
    /// Its share beside others; 100 is an ordinary one.
    pub weight: u32,
}

/// A node, by its number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Its number.
    pub id: NodeId,
    /// What it said of itself last.
    pub description: NodeDescription,
    /// What it was told to be.
    pub state: NodeState,
    /// When it was registered, in milliseconds since 1970.
    pub registered_ms: u64,
}

/// What can be set for the whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Replicas of each shard; odd.
    pub replicas: u32,
    /// What a node held that has been down for so many milliseconds is made again elsewhere.
    pub dead_ms: u64,
    /// Moves of replicas at once in the cluster.
    pub moves_max: u32,
    /// Moves of replicas at once to one node.
    pub node_moves_max: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            replicas: 3,
            dead_ms: 300_000,
            moves_max: 4,
            node_moves_max: 2,
        }
    }
}

/// Settings to change; what is missing stays.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewSettings {
    /// [`Settings::replicas`]
    pub replicas: Option<u32>,
    /// [`Settings::dead_ms`]
    pub dead_ms: Option<u64>,
    /// [`Settings::moves_max`]
    pub moves_max: Option<u32>,
    /// [`Settings::node_moves_max`]
    pub node_moves_max: Option<u32>,
    /// Bytes from which on a shard is split.
    pub shard_bytes_max: Option<u64>,
}

impl NewSettings {
    /// The settings after the change.
    pub(crate) fn over(self, now: Settings) -> Settings {
        Settings {
            replicas: self.replicas.unwrap_or(now.replicas),
            dead_ms: self.dead_ms.unwrap_or(now.dead_ms),
            moves_max: self.moves_max.unwrap_or(now.moves_max),
            node_moves_max: self.node_moves_max.unwrap_or(now.node_moves_max),
        }
    }
}

/// The cluster itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterRecord {
    /// Its uuid.
    pub(crate) id: [u8; 16],
    /// Shards of user tables, numbered from 1.
    pub(crate) shard_count: u32,
    pub(crate) settings: Settings,
}

/// Bytes from which on a shard is split, if nothing was said.
const SHARD_BYTES_MAX: u64 = 8 << 30;
/// The same while there are fewer shards than nodes could share well. A transaction is several times as expensive if its rows are
/// on several shards, so small databases stay on one.
const FEW_SHARDS_BYTES_MAX: u64 = 512 << 20;
/// How many that are.
const SHARDS_PER_NODE: usize = 4;
const SHARDS_MIN: usize = 8;

/// Which shard owns what, and how large a shard may be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardsRecord {
    pub(crate) map: ShardMap,
    /// A shard that has more bytes is split.
    pub(crate) bytes_max: u64,
}

/// The same as it was written when there was one set (format 2).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SharedShardsRecord {
    map: SharedMap,
    bytes_max: u64,
}

impl ShardsRecord {
    /// From how many bytes on a shard is split on so many nodes.
    pub(crate) fn split_above(&self, node_count: usize) -> u64 {
        let are_few = self.map.shards().len() < SHARDS_MIN.max(SHARDS_PER_NODE * node_count);
        match are_few {
            true => self.bytes_max.min(FEW_SHARDS_BYTES_MAX),
            false => self.bytes_max,
        }
    }

    /// What the meta group's family says; nothing before the first split or founding.
    pub(crate) fn read(view: &View) -> Result<Option<ShardsRecord>, TxnError> {
        let newest = records::get(view, &records::single(Record::Shards))?;
        if newest.is_some() {
            return Ok(newest);
        }
        let older: Option<SharedShardsRecord> = records::get(view, &records::single(Record::SharedShards))?;
        Ok(older.map(|SharedShardsRecord { map, bytes_max }| ShardsRecord {
            map: map.into(),
            bytes_max,
        }))
    }
}

/// A move in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MoveRecord {
    pub(crate) moved: Move,
    /// When it began, in milliseconds since 1970.
    pub(crate) began_ms: u64,
}

/// A change of these records, as a command carries it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ClusterChange {
    /// The cluster is founded, or its settings change.
    Cluster(ClusterRecord),
    /// A node is registered, or described anew, or told to be something else.
    Node(NodeRecord),
    /// Where replicas of these groups should be from now on.
    Want(Vec<(GroupId, Wanted)>),
    /// A move begins.
    Begin(MoveRecord),
    /// The move of a group has ended.
    End(GroupId),
    /// As [`Shards`](Self::Shards), in logs of format 2.
    SharedShards(SharedShardsRecord),
    /// Shards own something else, or may have another size.
    Shards(ShardsRecord),
}

impl ClusterChange {
    /// Records to write (or, without a value, to remove).
    pub(crate) fn writes(&self) -> Result<Vec<(Vec<u8>, Option<bytes::Bytes>)>, TxnError> {
        let key = |record: Record, id: u64| records::by_transaction(record, id).to_vec();
        Ok(match self {
            ClusterChange::Cluster(record) => vec![(records::single(Record::Cluster).to_vec(), Some(encode(record)?))],
            ClusterChange::Node(record) => vec![(key(Record::Node, record.id), Some(encode(record)?))],
            ClusterChange::Want(wanted) => {
                let write =
                    |(group, wanted): &(GroupId, Wanted)| Ok((key(Record::Wanted, group.0), Some(encode(wanted)?)));
                wanted.iter().map(write).collect::<Result<_, TxnError>>()?
            }
            ClusterChange::Begin(record) => {
                vec![(key(Record::Move, record.moved.group.0), Some(encode(record)?))]
            }
            ClusterChange::End(group) => vec![(key(Record::Move, group.0), None)],
            ClusterChange::SharedShards(record) => {
                vec![(records::single(Record::SharedShards).to_vec(), Some(encode(record)?))]
            }
            ClusterChange::Shards(record) => vec![
                (records::single(Record::Shards).to_vec(), Some(encode(record)?)),
                (records::single(Record::SharedShards).to_vec(), None),
            ],
        })
    }

    /// Which shard owns what from then on, if that changes.
    pub(crate) fn into_map(self) -> Option<ShardMap> {
        match self {
            ClusterChange::SharedShards(record) => Some(record.map.into()),
            ClusterChange::Shards(record) => Some(record.map),
            ClusterChange::Cluster(_)
            | ClusterChange::Node(_)
            | ClusterChange::Want(_)
            | ClusterChange::Begin(_)
            | ClusterChange::End(_) => None,
        }
    }
}

/// All that is recorded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recorded {
    pub(crate) cluster: Option<ClusterRecord>,
    pub(crate) nodes: BTreeMap<NodeId, NodeRecord>,
    pub(crate) wanted: Placement,
    pub(crate) moves: BTreeMap<GroupId, MoveRecord>,
    shards: Option<ShardsRecord>,
}

impl Recorded {
    /// What the meta group's family says.
    pub(crate) fn read(view: &View) -> Result<Recorded, TxnError> {
        let mut recorded = Recorded {
            cluster: records::get(view, &records::single(Record::Cluster))?,
            shards: ShardsRecord::read(view)?,
            ..Recorded::default()
        };
        for (_, value) in records::all(view, Record::Node)? {
            let node: NodeRecord = decode(&value)?;
            recorded.nodes.insert(node.id, node);
        }
        for (rest, value) in records::all(view, Record::Wanted)? {
            recorded
                .wanted
                .insert(GroupId(records::transaction(&rest)?), decode(&value)?);
        }
        for (_, value) in records::all(view, Record::Move)? {
            let record: MoveRecord = decode(&value)?;
            recorded.moves.insert(record.moved.group, record);
        }
        Ok(recorded)
    }

    /// Which shard owns what: as the directory was made, before any was split.
    pub(crate) fn shards(&self, owners: &Owners) -> ShardsRecord {
        let as_made = || ShardsRecord {
            map: ShardMap::new(owners.founded_count()),
            bytes_max: SHARD_BYTES_MAX,
        };
        self.shards.clone().unwrap_or_else(as_made)
    }

    pub(crate) fn settings(&self) -> Settings {
        self.cluster
            .as_ref()
            .map(|cluster| cluster.settings)
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_shards_are_split_sooner() {
        let split_above = |shard_count, node_count| {
            let map = ShardMap::new(shard_count);
            let bytes_max = SHARD_BYTES_MAX;
            ShardsRecord { map, bytes_max }.split_above(node_count)
        };
        assert_eq!(split_above(1, 1), FEW_SHARDS_BYTES_MAX);
        assert_eq!(split_above(8, 1), SHARD_BYTES_MAX);
        assert_eq!(split_above(8, 3), FEW_SHARDS_BYTES_MAX);
        assert_eq!(split_above(12, 3), SHARD_BYTES_MAX);
    }
}
