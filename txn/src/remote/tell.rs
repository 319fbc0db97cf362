//! What a node tells others without waiting for it, and what it knows of them.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ahash::HashMap;
use consensus::NodeId;
use parking_lot::{Mutex, RwLock};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::message::{Answer, Ask, NodeAsk, ShardAsk};
use super::orders::Orders;
use crate::TxnError;
use crate::commit::{Message, Reply};
use crate::locks::TxnId;
use crate::node::{NODE_BITS, NodeInner};
use crate::replica::command::{TransactionId, Writes};
use crate::replica::shard::steps::Payload;
use crate::routing::placement::ShardId;

/// How long a coordinator counts as on its way to decide after it has said so.
const COMING: Duration = Duration::from_secs(4);

/// A node's connections to the others, as its transactions and shards see them.
#[derive(Default)]
pub(crate) struct Remote {
    node: OnceLock<(NodeId, Weak<NodeInner>, Handle)>,
    /// Who led a shard when it was asked last.
    pub(super) hints: RwLock<HashMap<ShardId, NodeId>>,
    /// Who waits to take a shard's answer to a coordinator along.
    slots: Mutex<HashMap<TxnId, Vec<mpsc::UnboundedSender<Reply>>>>,
    /// Who waits to take a shard's acknowledgement of a decision along.
    acknowledgements: Mutex<HashMap<(TxnId, ShardId), oneshot::Sender<()>>>,
    pub(super) orders: Arc<Orders>,
    /// Coordinators of other nodes that live and decide.
    coming: Mutex<HashMap<TxnId, Instant>>,
    /// What was heard last of the coordinators of each other node.
    coordinators: RwLock<HashMap<NodeId, Coordinators>>,
    /// How long answers are waited for that have to come in time.
    #[cfg(test)]
    pub(crate) answer_timeout: Mutex<Option<Duration>>,
}

/// The coordinators of another node.
#[derive(Clone, Copy)]
pub(super) enum Coordinators {
    /// The node answers. When the oldest attempt to commit began that it coordinates, if there is one.
    Live(Option<u64>),
    /// It does not, and they count as dead.
    Dead,
}

/// The node that coordinates a transaction, as far as its number tells.
pub(crate) fn coordinator_of(id: TransactionId) -> NodeId {
    id & ((1 << NODE_BITS) - 1)
}

impl Remote {
    /// From now on others can be told.
    pub(super) fn begin(&self, node: &Arc<NodeInner>) {
        // A node is opened once.
        let _ = self
            .node
            .set((node.groups.node(), Arc::downgrade(node), Handle::current()));
    }

    /// Whether a transaction is coordinated by another node, which must be told instead.
    pub(crate) fn is_elsewhere(&self, id: TransactionId) -> bool {
        self.node
            .get()
            .is_some_and(|(me, ..)| coordinator_of(id) != *me & ((1 << NODE_BITS) - 1))
    }

    /// The node, unless it is gone.
    pub(crate) fn node(&self) -> Option<Arc<NodeInner>> {
        self.node.get()?.1.upgrade()
    }

    /// Does something for which the node is needed, behind whoever asks for it.
    pub(crate) fn later<F>(&self, work: impl FnOnce(Arc<NodeInner>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let Some((_, node, runtime)) = self.node.get() else {
            return;
        };
        if let Some(node) = node.upgrade() {
            runtime.spawn(work(node));
        }
    }

    /// Hands a shard's answer to a coordinator on another node: with the answer to its message, if that is still waited for.
    pub(crate) fn reply(&self, txn: TxnId, reply: Reply) {
        if let Some(slots) = self.slots.lock().get(&txn)
            && slots.iter().any(|slot| slot.send(reply).is_ok())
        {
            return;
        }
        self.later(|node| async move {
            // It asks again if this is lost.
            let _ = node.ask_node(coordinator_of(txn.0), NodeAsk::Reply(txn, reply)).await;
        });
    }

    /// Takes answers to a coordinator along, while the guard lives.
    pub(super) fn take_along(self: &Arc<Self>, txn: TxnId) -> (TakeAlong, mpsc::UnboundedReceiver<Reply>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.slots.lock().entry(txn).or_default().push(sender);
        let remote = self.clone();
        (TakeAlong { remote, txn }, receiver)
    }

    /// Takes a shard's acknowledgement of a decision along; of several who want it the last gets it.
    pub(super) fn take_acknowledgement(&self, txn: TxnId, from: ShardId) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.acknowledgements.lock();
        waiting.retain(|_, sender| !sender.is_closed());
        waiting.insert((txn, from), sender);
        receiver
    }

    /// Tells a coordinator on another node that its transaction cannot go on.
    pub(crate) fn doom(&self, id: TransactionId, error: TxnError) {
        self.later(|node| async move {
            // It is told again when it uses its locks.
            let _ = node.ask_node(coordinator_of(id), NodeAsk::Doom(id, error)).await;
        });
    }

    /// Sends a message to a shard that is led elsewhere. If it is lost, time makes the sender repeat it.
    pub(crate) fn send(&self, to: ShardId, message: Message) {
        if let Message::Acknowledge(attempt, from) = &message {
            let waiting = self.acknowledgements.lock().remove(&(attempt.txn, *from));
            if waiting.is_some_and(|waiting| waiting.send(()).is_ok()) {
                return;
            }
        }
        self.later(|node| async move {
            let finished = match &message {
                Message::Finish(attempt, _, anchor) => Some((*attempt, *anchor)),
                _ => None,
            };
            let ask = ShardAsk::Deliver {
                message,
                writes: Writes::default(),
                epoch: None,
            };
            match (node.ask_shard(to, ask).await, finished) {
                (Ok(Answer::Finished), Some((attempt, anchor))) => {
                    if let Some(anchor) = node.local_leader(anchor) {
                        // Otherwise another one leads, which will say it again.
                        let _ = anchor.deliver(Message::Acknowledge(attempt, to), Payload::default());
                    }
                }
                (Ok(_), _) => {}
                (Err(error), _) => tracing::debug!(shard = to, %error, "a message between shards was lost"),
            }
        });
    }

    /// Gives back what a transaction may hold on a shard led elsewhere.
    pub(super) fn release(&self, shard: ShardId, transaction: TransactionId) {
        self.later(|node| async move {
            if let Err(error) = node.ask_shard(shard, ShardAsk::Release { transaction }).await {
                // The leader asks whether the transaction lives.
                tracing::debug!(shard, transaction, %error, "locks are given back later");
            }
        });
    }

    /// What was staged on a shard led elsewhere will not be committed.
    pub(super) fn unstage(&self, shard: ShardId, transaction: TransactionId) {
        self.later(|node| async move {
            if let Err(error) = node.ask_shard(shard, ShardAsk::Unstage { transaction }).await {
                tracing::warn!(shard, transaction, %error, "staged writes wait for the horizon");
            }
        });
    }

    /// A coordinator of another node lives and decides.
    pub(super) fn note_coming(&self, txn: TxnId) {
        let mut coming = self.coming.lock();
        coming.retain(|_, at| at.elapsed() < COMING);
        coming.insert(txn, Instant::now());
    }

    /// Another node was heard of, or has been silent for too long.
    pub(super) fn note_coordinators(&self, node: NodeId, coordinators: Coordinators) {
        self.coordinators.write().insert(node, coordinators);
    }

    /// Whether the coordinators of another node count as dead.
    pub(crate) fn is_dead(&self, node: NodeId) -> bool {
        matches!(self.coordinators.read().get(&node), Some(Coordinators::Dead))
    }

    /// Before this time no attempt to commit began that another node still coordinates.
    pub(crate) fn oldest_attempt_ms(&self, node: NodeId) -> u64 {
        match self.coordinators.read().get(&node) {
            Some(Coordinators::Live(oldest)) => oldest.unwrap_or(u64::MAX),
            Some(Coordinators::Dead) => u64::MAX,
            // It has not said yet.
            None => 0,
        }
    }

    /// Whether a coordinator of another node is known to live and decide.
    pub(crate) fn is_coming(&self, txn: TxnId) -> bool {
        self.coming.lock().get(&txn).is_some_and(|at| at.elapsed() < COMING)
    }
}

/// Somebody who takes answers along.
pub(super) struct TakeAlong {
    remote: Arc<Remote>,
    txn: TxnId,
}

impl Drop for TakeAlong {
    fn drop(&mut self) {
        let mut slots = self.remote.slots.lock();
        if let Some(waiting) = slots.get_mut(&self.txn) {
            waiting.retain(|slot| !slot.is_closed());
            if waiting.is_empty() {
                slots.remove(&self.txn);
            }
        }
    }
}

/// What may be done only once, and is asked about if no answer comes.
pub(super) fn is_once(ask: &Ask) -> bool {
    matches!(ask, Ask::Shard(_, ask) if matches!(**ask, ShardAsk::CommitOnePhase { .. }))
}
