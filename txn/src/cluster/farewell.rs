//! Graceful shutdown: a node that stops gives its leadership away first, so that nobody has to notice that it is gone.

use std::sync::Arc;
use std::time::Duration;

use consensus::NodeId;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::Node;
use crate::node::NodeInner;
use crate::replica::shard::Shard;
use crate::replica::shard::backoff::Urgency;
use crate::replica::shard::drain::{Drained, NotChanged};

/// How long a node that stops waits for its successors.
const TIMEOUT: Duration = Duration::from_millis(500);
/// How long transactions of other nodes may go on using the shards that it leads.
const GRACE: Duration = Duration::from_secs(3);
/// Time between two attempts to drain a shard.
const PAUSE: Duration = Duration::from_millis(20);

impl Node {
    /// Hands every group this node leads over to the voter that lacks least. To be called when its sessions have ended, before
    /// [`shutdown`](Self::shutdown); a group that nobody takes over elects a leader by itself. Transactions that still use
    /// a shard after three seconds lose their locks.
    pub fn hand_over(&self) -> BoxFuture<'_, ()> {
        let handed = async {
            let (deadline, turn) = (Instant::now() + GRACE, Mutex::new(()));
            let leaders = self.inner.local_leaders();
            let transfers = leaders
                .iter()
                .map(|shard| transfer(&self.inner, shard, &turn, deadline));
            join_all(transfers).await;
        };
        handed.boxed()
    }
}

async fn transfer(node: &Arc<NodeInner>, shard: &Shard, turn: &Mutex<()>, deadline: Instant) {
    let own = node.groups.node();
    if successor(shard, own).is_none() {
        return;
    }
    let drained = drain_until(node, shard, turn, deadline).await;
    let Some(successor) = successor(shard, own) else { return };
    let transfer = shard.group.transfer_leader(successor, TIMEOUT);
    let transferred = match drained {
        Some(drained) => drained.leave(transfer).await,
        None => transfer.await,
    };
    if let Err(error) = transferred {
        tracing::info!(shard = shard.id, successor, %error, "nobody takes over before this node stops");
    }
}

fn successor(shard: &Shard, own: NodeId) -> Option<NodeId> {
    let known = shard.group.membership();
    let others = known.voters.iter().copied().filter(|node| *node != own);
    others.min_by_key(|node| known.lags.get(node).copied().unwrap_or(u64::MAX))
}

/// Drains a shard while no other one of this node is being drained.
async fn drain_until<'a>(
    node: &Arc<NodeInner>,
    shard: &'a Shard,
    turn: &Mutex<()>,
    deadline: Instant,
) -> Option<Drained<'a>> {
    loop {
        let attempt = {
            let _one_at_a_time = turn.lock().await;
            tokio::time::timeout_at(deadline, shard.drain(node, Urgency::High)).await
        };
        match attempt {
            Ok(Ok(drained)) => return Some(drained),
            Ok(Err(NotChanged::Failed(_))) => return None,
            Ok(Err(NotChanged::Postponed(_))) if Instant::now() < deadline => {}
            Ok(Err(NotChanged::Postponed(_))) | Err(_) => {
                tracing::warn!(shard = shard.id, "open transactions lose their locks: this node stops");
                return None;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}
