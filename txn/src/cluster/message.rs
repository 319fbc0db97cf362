//! What nodes ask each other about the cluster.

use std::collections::BTreeSet;

use consensus::reconcile::NodeState;
use consensus::{Copied, GroupId, Membership, NodeId, ServiceId};
use serde::{Deserialize, Serialize};

use super::api::Registered;
use super::overview::Overview;
use super::records::{NewSettings, NodeDescription};
use crate::replica::command::Timestamp;
use crate::routing::placement::ShardId;
use crate::routing::shard_map::{Founding, Split};
use crate::shard_set::ShardSet;

/// The service that answers.
pub(crate) const SERVICE: ServiceId = ServiceId(11);

/// A question or an order. All of them may be repeated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Ask {
    /// To a node: how are you? And: no live node reads below this timestamp any more, 0 if that is not known.
    Report { safe_point: Timestamp },
    /// To a node: open a replica and wait to be added.
    Open(GroupId),
    /// To a node: close and delete a replica, unless you know a newer membership.
    Close { group: GroupId, membership_index: u64 },
    /// To a group's leader: change your members, if they are still those of this place in the log.
    Change {
        group: GroupId,
        membership_index: u64,
        change: GroupChange,
    },
    /// To the leader of the meta group: this node is, or wants to be, of the cluster, with this number.
    Register(NodeDescription, Option<NodeId>),
    /// To the leader of the meta group: a node is to be something else.
    SetState(NodeId, NodeState),
    /// To the leader of the meta group: settings of the cluster are to change.
    Set(NewSettings),
    /// To the leader of the meta group: how is the cluster?
    Overview,
    /// To a shard's leader: go on with splitting it.
    Divide(Split, Divide),
    /// To the leader of the meta group: split a shard.
    Split(ShardId),
    /// To the leader of the meta group: found the shards of a set, if that was not done.
    FoundShards(ShardSet),
    /// To a founder: open a replica, with exactly these voters.
    Found(Founding),
    /// To the leader of the meta group: a replica of a shard is to leave the first node for the second. Who is missing is chosen.
    Relocate(ShardId, Option<NodeId>, Option<NodeId>),
}

/// A step of splitting a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Divide {
    /// All replicas begin to copy the halves.
    Copy,
    /// The halves take over.
    Cut {
        /// Whether that has time: then new transactions are delayed for less long.
        is_patient: bool,
    },
}

/// How far a replica is with the split of its shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Stage {
    #[default]
    Whole,
    /// The halves are being copied.
    Copying,
    /// Little is left to be copied.
    Copied,
    /// The halves took over.
    Cut,
}

/// A change of a group's members or leader.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum GroupChange {
    AddLearner(NodeId),
    RemoveLearners(BTreeSet<NodeId>),
    ChangeVoters(BTreeSet<NodeId>),
    TransferLeader(NodeId),
}

/// An answer to [`Ask`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Answer {
    Done,
    Report(Report),
    Registered(Registered),
    Overview(Overview),
    /// This node is not the one to ask; that one leads, if it is known.
    NotLeader(Option<NodeId>),
    /// It was not done, and why.
    Refused(String),
}

/// How a node is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Number of this start of the node.
    pub(crate) start: u64,
    pub(crate) version: String,
    pub(crate) replicas: Vec<ReplicaReport>,
    /// The oldest snapshot its transactions read at.
    pub(crate) oldest_snapshot: Option<Timestamp>,
    /// Whether it serves clients.
    pub(crate) is_serving: bool,
}

/// How a replica is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplicaReport {
    pub(crate) group: GroupId,
    /// Who leads, as far as the node knows.
    pub(crate) leader: Option<NodeId>,
    pub(crate) term: u64,
    pub(crate) applied: u64,
    /// Bytes on disk and in memory, roughly.
    pub(crate) bytes: u64,
    /// From the leader, while it serves.
    pub(crate) membership: Option<Membership>,
    /// Of the newest snapshot that a leader sent here, if one was.
    pub(crate) received: Option<Copied>,
    pub(crate) stage: Stage,
    /// Of the shard to its halves, while they are made.
    pub(crate) divided: Option<Copied>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_messages() {
        golden::Layouts::default()
            .of::<Ask>()
            .of::<Answer>()
            .of::<super::super::Said>()
            .check("src/golden_bytes/messages/cluster.txt");
    }
}
