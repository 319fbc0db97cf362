//! Planned changes of a group's leader: the order in which the meta leader asks for them, and how a leader carries one out.

use std::sync::Arc;
use std::time::Duration;

use consensus::reconcile::{NodeState, Step};
use consensus::{GroupId, NodeId};
use futures::FutureExt;
use tokio::time::Instant;

use super::manager::{STEP_TIMEOUT, ask};
use super::message::{Answer, Ask, GroupChange};
use super::{api, postponed, service};
use crate::TxnError;
use crate::node::NodeInner;
use crate::replica::from_consensus;
use crate::replica::shard::Shard;
use crate::replica::shard::backoff::Urgency;
use crate::replica::shard::drain::NotChanged;
use crate::timestamp::oracle::clock_ms;

/// After this time a round of the reconciler begins no further drain, so that it keeps watching the nodes.
pub(super) const DRAIN_BUDGET: Duration = Duration::from_secs(1);

impl GroupChange {
    /// Whether a leader leads no more after this change.
    pub(super) fn deposes(&self, leader: NodeId) -> bool {
        match self {
            GroupChange::TransferLeader(_) => true,
            GroupChange::ChangeVoters(voters) => !voters.contains(&leader),
            GroupChange::AddLearner(_) | GroupChange::RemoveLearners(_) => false,
        }
    }
}

/// Gives orders that depose leaders, one at a time: two drains could wait for each other.
pub(super) async fn order_in_turn(node: &Arc<NodeInner>, mut orders: Vec<(Step, NodeId, Ask)>) {
    // Otherwise slow orders at the front would use up every round.
    let first = clock_ms() as usize % orders.len().max(1);
    orders.rotate_left(first);
    let began = Instant::now();
    for (step, leader, order) in orders {
        let Some(group) = step.changes() else { continue };
        let answer = tokio::time::timeout(STEP_TIMEOUT, ask(node, leader, order)).await;
        let answer = answer.ok().and_then(Result::ok);
        let is_done = matches!(answer, Some(Answer::Done));
        if !node
            .cluster
            .postponed
            .note(group, "a change of leader", answer.as_ref())
            && !is_done
        {
            tracing::debug!(%step, ?answer, "a step of the reconciler is not done; it is planned again");
        }
        // The next meta leader gives orders of its own.
        if (is_done && group == GroupId::META) || began.elapsed() >= DRAIN_BUDGET {
            return;
        }
    }
}

/// Carries out a change that deposes this node, once no transaction uses the shard.
pub(super) async fn step_down(
    node: &Arc<NodeInner>,
    shard: Arc<Shard>,
    membership_index: u64,
    change: GroupChange,
) -> Result<Answer, TxnError> {
    let node = node.clone();
    // A task of its own: whoever asked may give up, and the shard must stay closed while the change is on its way.
    let changed = tokio::spawn(async move { drain_and_change(&node, &shard, membership_index, change).await }.boxed());
    postponed::answer(changed.await.map_err(|_| TxnError::Unavailable)?)
}

async fn drain_and_change(
    node: &Arc<NodeInner>,
    shard: &Shard,
    membership_index: u64,
    change: GroupChange,
) -> Result<(), NotChanged> {
    let group = &shard.group;
    if let GroupChange::TransferLeader(to) = &change {
        // A successor that lags is found out before any transaction is delayed.
        group.wait_matched(*to).await.map_err(from_consensus)?;
    }
    let drained = shard.drain(node, urgency(node, group.id())?).await?;
    service::check_membership(group, membership_index)?;
    let changed = drained.leave(service::apply_change(group, change)).await;
    Ok(changed.map_err(from_consensus)?)
}

/// A change is urgent if a replica move, or the drain or decommissioning of this node, waits for it.
fn urgency(node: &NodeInner, group: GroupId) -> Result<Urgency, TxnError> {
    let recorded = api::recorded(node)?;
    let own = recorded.nodes.get(&node.groups.node());
    let is_active = own.is_none_or(|own| own.state == NodeState::Active);
    Ok(match is_active && !recorded.moves.contains_key(&group) {
        true => Urgency::Low,
        false => Urgency::High,
    })
}
