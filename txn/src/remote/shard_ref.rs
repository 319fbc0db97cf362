//! ShardRef: a shard's leader, to be asked without knowing where it is.
//!
//! Where this node leads, a call is a call: nothing is allocated, no other task is woken. What goes to another node is boxed,
//! so that it makes the future of a local call neither larger nor its type deeper. A read that fails here because
//! leadership is changing is sent to the next leader.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use storage::Row;
use storage::mvcc::Wanted;

use super::RemoteShard;
use super::message::Reach;
use crate::commit::Message;
use crate::node::NodeInner;
use crate::replica::command::{Epoch, Timestamp, TransactionId, Write};
use crate::replica::shard::Shard;
use crate::replica::shard::asker::Asker;
use crate::replica::shard::read::{Newest, Question};
use crate::replica::shard::steps::Payload;
use crate::replica::shard::stored::Stored;
use crate::routing::placement::ShardId;
use crate::{IndexId, Key, TableId, TransactionOutcome, TxnError};

/// A shard's leader.
#[derive(Clone)]
pub(crate) enum ShardRef {
    /// This node leads.
    Local(Arc<Shard>),
    /// Another node leads, or nobody at the moment.
    Remote(RemoteShard),
}

impl NodeInner {
    /// A shard's leader, wherever it is.
    pub(crate) fn leader(self: &Arc<Self>, id: ShardId) -> ShardRef {
        match self.local_leader(id) {
            Some(shard) => ShardRef::Local(shard),
            None => ShardRef::Remote(RemoteShard::new(self, id)),
        }
    }
}

impl ShardRef {
    /// Gives back the locks a transaction took after a step. `order` is the newest number it has used.
    pub(crate) async fn roll_back_locks(&self, id: TransactionId, order: u64, step: u64) {
        match self {
            ShardRef::Local(shard) => shard.roll_back_locks(id, step),
            ShardRef::Remote(shard) => shard.roll_back_locks(id, order, step).boxed().await,
        }
    }

    /// Gives back all locks of a transaction that wrote nothing there, or was rolled back.
    pub(crate) fn release(&self, id: TransactionId) {
        match self {
            ShardRef::Local(shard) => shard.release(id),
            ShardRef::Remote(shard) => shard.release(id),
        }
    }

    /// Reads a row at a snapshot; see [`Shard::read_row`].
    pub(crate) async fn read_row(
        &self,
        asker: Asker<'_>,
        row: (TableId, Option<u64>, &Key),
        at: Timestamp,
        wanted: Wanted<'_>,
    ) -> Result<Option<Row>, TxnError> {
        match self {
            ShardRef::Local(shard) => {
                let mark = shard.transfer_mark();
                let read = shard.read_row(asker, row, at, wanted).await;
                let Some(next) = shard.redirect(mark, &read) else {
                    return read;
                };
                next.read_row(asker, row, at, wanted).boxed().await
            }
            ShardRef::Remote(shard) => shard.read_row(asker, row, at, wanted).boxed().await,
        }
    }

    /// The replica of this node, once it has all there is of a range at a snapshot. `None`: this node has none, or it lags.
    pub(crate) async fn stored_at(
        &self,
        asker: Asker<'_>,
        reach: Reach,
        lag_max: Duration,
    ) -> Result<Option<Stored>, TxnError> {
        match self {
            ShardRef::Local(shard) => {
                let mark = shard.transfer_mark();
                let reached = shard.reach(asker, &reach).await;
                match shard.redirect(mark, &reached) {
                    None => reached.map(|()| Some(Stored::clone(shard))),
                    Some(next) => next.stored_at(asker, reach, lag_max).boxed().await,
                }
            }
            ShardRef::Remote(shard) => shard.stored_at(asker, reach, lag_max).boxed().await,
        }
    }

    /// The newest state of a row; see [`Shard::newest`].
    pub(crate) async fn newest(&self, asker: Asker<'_>, question: Question<'_>) -> Result<Newest, TxnError> {
        match self {
            ShardRef::Local(shard) => {
                let mark = shard.transfer_mark();
                let read = shard.surely(|shard| shard.newest(question)).await;
                let Some(next) = shard.redirect(mark, &read) else {
                    return read;
                };
                next.newest(asker, question).boxed().await
            }
            ShardRef::Remote(shard) => shard.newest(asker, question).boxed().await,
        }
    }

    /// Rows of an index value; see [`Shard::newest_entries`].
    pub(crate) async fn newest_entries(
        &self,
        asker: Asker<'_>,
        held: Option<Epoch>,
        index: (TableId, IndexId),
        value: &Key,
    ) -> Result<(Vec<Key>, (Epoch, u64)), TxnError> {
        match self {
            ShardRef::Local(shard) => {
                let mark = shard.transfer_mark();
                let read = shard.surely(|shard| shard.newest_entries(held, index, value)).await;
                let Some(next) = shard.redirect(mark, &read) else {
                    return read;
                };
                next.newest_entries(asker, held, index, value).boxed().await
            }
            ShardRef::Remote(shard) => shard.newest_entries(asker, held, index, value).boxed().await,
        }
    }

    /// Waits until a proposal of an epoch is applied.
    pub(crate) async fn wait_applied(&self, epoch: Epoch, sequence: u64) -> Result<(), TxnError> {
        match self {
            ShardRef::Local(shard) => shard.wait_applied(epoch, sequence).await,
            ShardRef::Remote(shard) => shard.wait_applied(epoch, sequence).boxed().await,
        }
    }

    /// See [`Shard::wait_queued`]: what this node logs next says nothing about another node's disk.
    pub(crate) async fn wait_queued(&self, epoch: Epoch, sequence: u64) -> Result<(), TxnError> {
        match self {
            ShardRef::Local(shard) => shard.wait_queued(epoch, sequence).await,
            ShardRef::Remote(shard) => shard.wait_applied(epoch, sequence).boxed().await,
        }
    }

    /// Whether a transaction's locks of an epoch have stood.
    pub(crate) async fn confirm(&self, id: TransactionId, epoch: Epoch) -> Result<(), TxnError> {
        match self {
            ShardRef::Local(shard) => shard.confirm(id, epoch).await,
            ShardRef::Remote(shard) => shard.confirm(id, epoch).boxed().await,
        }
    }

    /// See [`Shard::await_lease`]; another node does that itself.
    pub(crate) async fn await_lease(&self) {
        if let ShardRef::Local(shard) = self {
            shard.await_lease().await;
        }
    }

    /// See [`Shard::last_outcome`].
    pub(crate) async fn last_outcome(&self, id: TransactionId) -> Result<(Option<TransactionOutcome>, u64), TxnError> {
        match self {
            ShardRef::Local(shard) => {
                let mark = shard.transfer_mark();
                let found = shard.last_outcome(id).await;
                let Some(next) = shard.redirect(mark, &found) else {
                    return found;
                };
                next.outcome(id).boxed().await
            }
            ShardRef::Remote(shard) => shard.outcome(id).boxed().await,
        }
    }

    /// Takes a message of a coordinator; see [`Shard::deliver`]. Another node's refusal is heard as the answers are.
    pub(crate) fn deliver(&self, message: Message, payload: Payload) -> Result<(), TxnError> {
        match self {
            ShardRef::Local(shard) => shard.deliver(message, payload),
            ShardRef::Remote(shard) => {
                shard.deliver(message, payload);
                Ok(())
            }
        }
    }

    /// Tells readers the timestamp a prepared transaction will have if it commits. Readers on other nodes wait for the
    /// decision, which is as near as this would be.
    pub(crate) fn date(&self, id: TransactionId, timestamp: Timestamp) {
        match self {
            ShardRef::Local(shard) => shard.date(id, timestamp),
            ShardRef::Remote(_) => {}
        }
    }

    /// Stages part of a transaction's writes; the future ends when they are applied.
    pub(crate) fn stage(
        &self,
        part: (TransactionId, u64, u32),
        epoch: Option<Epoch>,
        versions: Vec<Write>,
    ) -> Result<BoxFuture<'static, Result<(), TxnError>>, TxnError> {
        match self {
            ShardRef::Local(shard) => Ok(shard.stage(part, epoch, versions)?.applied().boxed()),
            ShardRef::Remote(shard) => {
                let shard = shard.clone();
                let staged = tokio::spawn(async move { shard.stage(part, epoch, versions).await });
                Ok(async move { staged.await.unwrap_or(Err(TxnError::Unavailable)) }.boxed())
            }
        }
    }

    /// What a transaction staged there is not going to be committed.
    pub(crate) fn unstage(&self, id: TransactionId) {
        match self {
            ShardRef::Local(shard) => shard.unstage(id),
            ShardRef::Remote(shard) => shard.unstage(id),
        }
    }

    /// How many wait for locks there, as far as is known here.
    pub(crate) fn waiter_count(&self) -> usize {
        match self {
            ShardRef::Local(shard) => shard.waiter_count(),
            ShardRef::Remote(_) => 0,
        }
    }
}
