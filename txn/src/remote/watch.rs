//! Watch: whose transactions of other nodes hold something here, and whether those nodes still know them (L9).
//!
//! ```text
//!   this node leads shards where transactions of node 2 hold locks ── Alive [t7, t9] ──► node 2
//!                                                                  ◄── gone [t9], coming [t7] ──
//!   t9 ended, or was of an earlier start: its unprepared locks fall; the anchor of what it prepared is asked
//!   and: the oldest commit of node 2 began at 12:00 ── the horizon of shards led here stays behind that
//!   node 2 cannot be reached for GONE_AFTER, or is silent for LOST_AFTER: all its unprepared locks fall, and its
//!   transactions are refused from then on
//! ```
//! Nodes without transactions here are asked too: whoever is elected after a node has died must know that it is dead, and not
//! begin to find out while its locks stand in the way. And where nobody is found, the groups that were led there look for
//! another leader at once.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::{HashMap, HashSet};
use consensus::NodeId;
use tokio::time::Instant;

use super::message::{Answer, NodeAsk};
use super::tell::{Coordinators, coordinator_of};
use crate::locks::TxnId;
use crate::node::NodeInner;
use crate::replica::command::TransactionId;

/// How often coordinators are asked.
const EVERY: Duration = Duration::from_millis(250);
/// After this time a coordinator counts as dead whose node cannot be reached: its process has ended, or the network is cut.
const GONE_AFTER: Duration = Duration::from_millis(750);
/// A question that fails within this time found nobody to ask.
const AT_ONCE: Duration = Duration::from_millis(500);
/// After this time without an answer a coordinator counts as dead, though something takes questions: it may be very busy.
pub(crate) const LOST_AFTER: Duration = Duration::from_secs(5);

/// Starts the node's task.
pub(super) fn start(node: &Arc<NodeInner>) {
    let node = Arc::downgrade(node);
    tokio::spawn(async move {
        let mut silent: HashMap<NodeId, Instant> = HashMap::default();
        loop {
            tokio::time::sleep(EVERY).await;
            let Some(node) = Weak::upgrade(&node) else { return };
            if node.is_stopping.load(Ordering::Acquire) {
                return;
            }
            round(&node, &mut silent).await;
            node.remote.orders.sweep();
        }
    });
}

/// Asks the coordinators of whatever is held here, once.
pub(crate) async fn round(node: &Arc<NodeInner>, silent: &mut HashMap<NodeId, Instant>) {
    let mut of_node: HashMap<NodeId, HashSet<TransactionId>> = node
        .peers()
        .into_iter()
        .map(|peer| (peer, HashSet::default()))
        .collect();
    for shard in node.local_leaders() {
        for id in shard.transactions() {
            if node.remote.is_elsewhere(id) {
                of_node.entry(coordinator_of(id)).or_default().insert(id);
            }
        }
    }
    silent.retain(|node, _| of_node.contains_key(node));
    let asked = of_node.into_iter().map(|(coordinator, ids)| async move {
        let asked = NodeAsk::Alive(ids.iter().copied().collect());
        let began = Instant::now();
        let answer = node.ask_node(coordinator, asked).await;
        let patience = match began.elapsed() < AT_ONCE {
            true => GONE_AFTER,
            false => LOST_AFTER,
        };
        (coordinator, answer, patience, ids)
    });
    for (coordinator, answer, patience, ids) in futures::future::join_all(asked).await {
        match answer {
            Ok(Answer::Alive {
                gone,
                coming,
                oldest_attempt_ms,
            }) => {
                silent.remove(&coordinator);
                node.remote
                    .note_coordinators(coordinator, Coordinators::Live(oldest_attempt_ms));
                coming.into_iter().for_each(|id| node.remote.note_coming(TxnId(id)));
                end(node, &gone.into_iter().collect());
            }
            Ok(_) | Err(_) => {
                let since = *silent.entry(coordinator).or_insert_with(Instant::now);
                if patience == GONE_AFTER {
                    succeed(node, coordinator).await;
                }
                if since.elapsed() < patience {
                    continue;
                }
                node.remote.note_coordinators(coordinator, Coordinators::Dead);
                if !ids.is_empty() {
                    tracing::warn!(
                        coordinator,
                        count = ids.len(),
                        "a coordinator does not answer: its locks are freed"
                    );
                    end(node, &ids);
                }
            }
        }
    }
}

/// Nobody is there where a node was: the groups it led elect another leader as soon as its leases have ended, without waiting
/// for their election timeouts.
async fn succeed(node: &Arc<NodeInner>, gone: NodeId) {
    for replica in node.replicas.all() {
        if replica.leader_hint() == Some(gone)
            && let Err(error) = replica.group.campaign().await
        {
            tracing::debug!(shard = replica.id, %error, "no other leader is looked for");
        }
    }
}

fn end(node: &Arc<NodeInner>, gone: &HashSet<TransactionId>) {
    if gone.is_empty() {
        return;
    }
    for shard in node.local_leaders() {
        shard.drop_transactions(gone);
        shard.finish_without(gone);
    }
}
