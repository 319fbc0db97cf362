//! Births: the halves of a shard begin to live on the nodes that had it.
//!
//! ```text
//!   Cut applied ─► [the parent's family is flushed] ─► replicas of both halves open ─► where the parent was led: ask for votes
//! ```
//! Flushed first, so that no restart applies the Cut again: by then a half may have left this node, and what would be made
//! anew is a voter that has forgotten its votes. A birth that a crash prevented comes after the next start, when the parent's
//! family is loaded.
//!
//! Invariants
//!  D6  A half that has left a node is not born there again when the parent comes back and replays its Cut. It would have the rows
//!      and the members of that day, and two such replicas could elect a second leader.
//!  D7  A node that learns of the Cut by a snapshot has no halves, and opens empty replicas of them: it may be a voter without
//!      whom they elect nobody, and the reconciler mends only groups that are led. It closes those that are no members.

use std::sync::{Arc, Weak};
use std::time::Duration;

use consensus::{Group, GroupId};
use tokio::sync::mpsc;

use crate::TxnError;
use crate::node::NodeInner;
use crate::replica::Replicas;
use crate::routing::placement::{META, ShardId};

/// How often votes are asked for: the other members open their replicas in the same moment.
const CAMPAIGNS: u32 = 10;
/// Time between two of them.
const PAUSE: Duration = Duration::from_millis(100);

/// A shard that was cut, as its replica on this node has applied it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Birth {
    pub(crate) parent: ShardId,
    pub(crate) halves: [ShardId; 2],
}

/// Opens the replicas of halves from now on.
pub(crate) fn start(node: &Arc<NodeInner>, mut births: mpsc::UnboundedReceiver<Birth>) {
    let node = Arc::downgrade(node);
    tokio::spawn(async move {
        while let Some(birth) = births.recv().await {
            let Some(node) = Weak::upgrade(&node) else { return };
            if let Err(error) = open(&node, birth).await {
                // The reconciler, or the next start, opens what is missing.
                tracing::error!(?birth, %error, "a half of a shard is not open on this node");
            }
        }
    });
}

/// Opens the halves that have not run here yet.
pub(crate) async fn open(node: &Arc<NodeInner>, birth: Birth) -> Result<(), TxnError> {
    let mut new = Vec::new();
    for half in birth.halves {
        let id = u64::from(half);
        if node.replicas.get(half).is_none()
            && (!node.engine.has_family(id)? || consensus::is_new_born(&node.engine.family(id)?)?)
        {
            new.push(half);
        }
    }
    if new.is_empty() {
        return Ok(());
    }
    node.crash_point("split: birth").await;
    settle_parent(node, birth.parent).await?;
    if node.peers().is_empty() && node.replicas.get(META).is_some() {
        // The salvage of a single node's log must not find a shard that is cut, and a meta group that knows of no split.
        settle_parent(node, META).await?;
    }
    for half in new {
        let Some(replica) = Replicas::open_half(node, half).await? else {
            continue;
        };
        tracing::info!(shard = half, parent = birth.parent, "a half of a shard is open");
        let parent = node.groups.group(GroupId(u64::from(birth.parent)));
        // One that votes alone leads already.
        if replica.group.voters().len() > 1
            && parent.is_some_and(|parent| parent.current_leadership().leader == Some(node.groups.node()))
        {
            tokio::spawn(campaign(replica.group.clone()));
        }
    }
    Ok(())
}

/// Makes durable that a shard was cut, before a half of it runs here.
pub(crate) async fn settle_parent(node: &NodeInner, parent: ShardId) -> Result<(), TxnError> {
    let engine = node.engine.clone();
    let flushed = consensus::elsewhere(move || engine.flush(&engine.family(u64::from(parent))?));
    Ok(flushed.await.map_err(|_| TxnError::Unavailable)??)
}

/// Nobody misses a leader yet: without this the first election comes with the first timeout.
async fn campaign(group: Arc<Group>) {
    for _ in 0..CAMPAIGNS {
        if group.current_leadership().leader.is_some() || group.campaign().await.is_err() {
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}
