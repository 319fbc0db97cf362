//! Pin: a transaction becomes a user of a shard without locking anything there (PROTOCOL.md H1).
//!
//! A planned change waits for the users of a shard, and a lock request makes a transaction one. But it may also write to a
//! shard, or read an unapplied commit there, under a lock that it holds on another.

use futures::FutureExt;
use futures::future::BoxFuture;

use crate::coordinator::state::ShardUse;
use crate::coordinator::transaction::Inner;
use crate::remote::RemoteShard;
use crate::replica::command::Epoch;
use crate::replica::shard::lock::Batch;
use crate::routing::placement::ShardId;
use crate::{LockWait, TxnError};

/// Keeps a shard from being split or given another leader until the transaction ends. `None` if it has been split; this node
/// knows its children by then.
pub(crate) fn pin(inner: &Inner, id: ShardId) -> BoxFuture<'_, Result<Option<ShardUse>, TxnError>> {
    let pinned = async move {
        let _one_at_a_time = inner.locking.lock().await;
        let (step, is_first) = {
            let mut state = inner.state.lock();
            if let Some(used) = state.shard_use(id) {
                return Ok(Some(*used));
            }
            state.note_asked(id);
            state.clock += 1;
            (state.clock, state.shards.is_empty())
        };
        match enter(inner, id, step, is_first).await {
            Ok(epoch) => Ok(Some(inner.state.lock().use_shard(id, epoch))),
            Err(TxnError::Moved { shard }) => inner.owners_after(shard).await.map(|_| None),
            Err(error) => Err(error),
        }
    };
    pinned.boxed()
}

async fn enter(inner: &Inner, id: ShardId, step: u64, is_first: bool) -> Result<Epoch, TxnError> {
    if let Some(shard) = inner.node.local_leader(id) {
        let mark = shard.transfer_mark();
        let entered = shard.enter(inner.asker(), is_first, None).await;
        if shard.redirect(mark, &entered).is_none() {
            return entered;
        }
    }
    let nothing = Batch {
        requests: &[],
        step,
        wait: LockWait::Wait(None),
        is_first,
        deadline: None,
        has_written: &|_, _| Ok(false),
        planned: &[],
    };
    let shard = RemoteShard::new(&inner.node, id);
    let locked = shard.lock(inner.asker(), None, nothing, None).await?;
    locked.granted.map(|_| locked.epoch)
}
