//! The answering side: what other nodes ask about replicas of this node, and of groups it leads.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use consensus::{ConsensusError, Group, GroupId, NodeId, Role, Service, TransportError};

use super::message::{Answer, Ask, Divide, GroupChange, ReplicaReport, Report, Stage};
use super::{api, postponed, transfer};
use crate::TxnError;
use crate::node::NodeInner;
use crate::replica::births;
use crate::replica::command::{decode, encode};
use crate::replica::from_consensus;
use crate::replica::shard::backoff::Urgency;
use crate::replica::{Replica, Replicas};
use crate::routing::placement::ShardId;
use crate::routing::shard_map::{Founding, Split};

/// How long a leader tries to hand over.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// Answers [`Ask`]s of other nodes.
pub(super) struct ClusterService(pub(super) Weak<NodeInner>);

#[async_trait]
impl Service for ClusterService {
    async fn answer(&self, _: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let node = self.0.upgrade();
        let node = node.ok_or_else(|| TransportError::Unreachable("the node has stopped".into()))?;
        let failed = |error: TxnError| TransportError::Failed(error.to_string());
        let ask: Ask = decode(&body).map_err(failed)?;
        encode(&answer(&node, ask).await).map_err(failed)
    }
}

/// Answers an ask, of another node or of this one.
pub(super) async fn answer(node: &Arc<NodeInner>, ask: Ask) -> Answer {
    let result = match ask {
        Ask::Report { safe_point } => {
            node.cluster.safe_point.fetch_max(safe_point, Ordering::AcqRel);
            Ok(Answer::Report(report(node)))
        }
        Ask::Open(group) => open(node, group).await,
        Ask::Close {
            group,
            membership_index,
        } => close(node, group, membership_index).await,
        Ask::Change {
            group,
            membership_index,
            change,
        } => change_group(node, group, membership_index, change).await,
        Ask::Divide(split, step) => divide(node, split, step).await,
        Ask::Found(founding) => found(node, founding).await,
        Ask::Register(..)
        | Ask::SetState(..)
        | Ask::Set(_)
        | Ask::Overview
        | Ask::Split(_)
        | Ask::FoundShards(_)
        | Ask::Relocate(..) => api::answer_as_leader(node, ask).await,
    };
    result.unwrap_or_else(|error| Answer::Refused(error.to_string()))
}

/// How this node is.
pub(super) fn report(node: &NodeInner) -> Report {
    let of_replica = |replica: Arc<Replica>| {
        let group = &replica.group;
        let leadership = group.current_leadership();
        let serves = leadership.role == Role::Serving && group.is_lease_open();
        ReplicaReport {
            group: group.id(),
            leader: leadership.leader,
            term: leadership.term,
            applied: group.applied_index(),
            bytes: group.family().size_bytes(),
            membership: serves.then(|| group.membership()),
            received: group.received(),
            stage: stage(&replica),
            divided: replica.facts.copies.copied(),
        }
    };
    Report {
        start: node.incarnation.start,
        version: env!("CARGO_PKG_VERSION").into(),
        replicas: node.replicas.all().into_iter().map(of_replica).collect(),
        oldest_snapshot: node.live.oldest_snapshot(),
        is_serving: node.cluster.is_serving.load(Ordering::Acquire),
    }
}

fn stage(replica: &Replica) -> Stage {
    let facts = &replica.facts;
    if facts.is_cut.load(Ordering::Acquire) {
        Stage::Cut
    } else if facts.copies.is_ready() {
        Stage::Copied
    } else if facts.copies.is_on() {
        Stage::Copying
    } else {
        Stage::Whole
    }
}

fn shard_id(group: GroupId) -> Result<ShardId, TxnError> {
    ShardId::try_from(group.0).map_err(|_| TxnError::Limit(format!("there is no shard {group}")))
}

async fn open(node: &Arc<NodeInner>, group: GroupId) -> Result<Answer, TxnError> {
    let id = shard_id(group)?;
    let parent = node
        .placement
        .map()
        .parent(id)
        .and_then(|parent| node.replicas.get(parent));
    if let Some(parent) = parent {
        if stage(&parent) != Stage::Cut {
            let text = "the shard is made of another one here, in a moment";
            return Ok(Answer::Refused(text.into()));
        }
        births::settle_parent(node, parent.id).await?;
    }
    Replicas::join(node, id).await?;
    Ok(Answer::Done)
}

async fn found(node: &Arc<NodeInner>, founding: Founding) -> Result<Answer, TxnError> {
    let map = node.placement.map();
    if !map.unfounded().any(|known| *known == founding) {
        return Ok(Answer::Refused(
            "this node knows nothing of founding the shard, or no more".into(),
        ));
    }
    let node = node.clone();
    // A task of its own: whoever asked may give up, and a replica must not be opened by half.
    let founded = tokio::spawn(async move { Replicas::found(&node, founding.shard, &founding.founders).await });
    founded.await.map_err(|_| TxnError::Unavailable)??;
    Ok(Answer::Done)
}

/// Goes on with splitting a shard that this node leads.
async fn divide(node: &Arc<NodeInner>, split: Split, step: Divide) -> Result<Answer, TxnError> {
    let Some(shard) = node.local_leader(split.shard) else {
        return Ok(Answer::NotLeader(node.leader_hint(split.shard)));
    };
    let node = node.clone();
    // A task of its own: whoever asked may give up, and a cut must not stop half way.
    let divided = tokio::spawn(async move {
        match step {
            Divide::Copy => Ok(shard.copy_halves(&node, &split).await?),
            Divide::Cut { is_patient: true } => shard.cut(&node, &split, Urgency::Low).await,
            Divide::Cut { is_patient: false } => shard.cut(&node, &split, Urgency::High).await,
        }
    });
    postponed::answer(divided.await.map_err(|_| TxnError::Unavailable)?)
}

async fn close(node: &Arc<NodeInner>, group: GroupId, membership_index: u64) -> Result<Answer, TxnError> {
    let id = shard_id(group)?;
    let Some(replica) = node.replicas.get(id) else {
        return Ok(Answer::Done);
    };
    let known = replica.group.membership();
    // Whoever asks has seen an older membership than this node: it is a member again, or still.
    if known.index > membership_index && known.contains(node.groups.node()) {
        return Ok(Answer::Refused("a newer membership names this node".into()));
    }
    // A node that has just joined may have one that waited in vain to be a member.
    if known.nodes().next().is_some() {
        tracing::info!(
            shard = id,
            "the replica is no member of its group any more, and is removed"
        );
    }
    Replicas::remove(node, id).await?;
    Ok(Answer::Done)
}

/// The group, if this node leads it.
fn led(node: &NodeInner, group: GroupId) -> Result<Result<Arc<Group>, Option<NodeId>>, TxnError> {
    let Some(replica) = node.replicas.get(shard_id(group)?) else {
        return Ok(Err(None));
    };
    let leadership = replica.group.current_leadership();
    let serves = leadership.role == Role::Serving;
    Ok(if serves {
        Ok(replica.group.clone())
    } else {
        Err(leadership.leader)
    })
}

async fn change_group(
    node: &Arc<NodeInner>,
    id: GroupId,
    membership_index: u64,
    change: GroupChange,
) -> Result<Answer, TxnError> {
    let group = match led(node, id)? {
        Ok(group) => group,
        Err(leader) => return Ok(Answer::NotLeader(leader)),
    };
    check_membership(&group, membership_index)?;
    tracing::debug!(shard = id.0, ?change, "the reconciler changes the group");
    if change.deposes(node.groups.node()) {
        let number = shard_id(id)?;
        if let Some(shard) = node.local_leader(number) {
            return transfer::step_down(node, shard, membership_index, change).await;
        }
        // It is about to serve transactions, unless it cannot: then it has none to wait for.
        if !node.replicas.get(number).is_some_and(|replica| replica.cannot_lead()) {
            return Ok(Answer::NotLeader(None));
        }
    }
    apply_change(&group, change).await.map_err(from_consensus)?;
    Ok(Answer::Done)
}

/// Refuses an order that was planned for other members than those of now (N3).
pub(super) fn check_membership(group: &Group, membership_index: u64) -> Result<(), TxnError> {
    let known = group.membership();
    match known.index == membership_index && known.is_committed {
        true => Ok(()),
        false => Err(TxnError::Limit(
            "the members of the group have changed meanwhile".into(),
        )),
    }
}

pub(super) async fn apply_change(group: &Group, change: GroupChange) -> Result<(), ConsensusError> {
    match change {
        GroupChange::AddLearner(learner) => group.admit_learner(learner).await,
        GroupChange::RemoveLearners(learners) => group.remove_learners(learners).await,
        // A node that is no voter of the meta group any more still needs the registry.
        GroupChange::ChangeVoters(voters) if group.id() == GroupId::META => group.change_voters_keeping(voters).await,
        GroupChange::ChangeVoters(voters) => group.change_voters(voters).await,
        GroupChange::TransferLeader(to) => group.transfer_leader(to, TRANSFER_TIMEOUT).await,
    }
}
