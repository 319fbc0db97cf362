//! Split: a leader lets its shard be divided among two new ones (PROTOCOL.md §6).
//!
//! ```text
//!   who comes for his first lock waits ─ others may finish ─ nobody begins to commit ─ nothing is on its way ─► Cut
//!                                        half a second at most    who voted hears the decision
//!   Cut applied: locks that are left fall (40001 at their next use); whoever waited asks the halves instead
//! ```
//!
//! From then on the shard answers for transactions only: what it decided, and ABORT where it decided nothing. Reads of its rows
//! that have begun go on in its family, which is emptied when no snapshot is that old any more.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::{Mutex, Notify, OnceCell};
use tokio::time::Instant;

use super::asker::Asker;
use super::{Awaited, Shard};
use crate::TxnError;
use crate::node::NodeInner;
use crate::node::housekeeping::safe_point;
use crate::node::outcome::began_ms;
use crate::replica::command::{Body, SplitStep, Timestamp, TransactionId};
use crate::routing::division::{DATA, Division};
use crate::routing::shard_map::Split;
use crate::timestamp::oracle::clock_ms;

/// How long transactions that hold locks may go on.
const FINISH_TIMEOUT: Duration = Duration::from_millis(500);
/// How long decisions are waited for: who voted asks after a second.
const DECIDE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time between two looks at who is left.
const PAUSE: Duration = Duration::from_millis(2);
/// A transaction that holds locks for so long will not end in [`FINISH_TIMEOUT`] either.
const LONG_MS: u64 = 1_000;
/// How long the shard is left alone because of such transactions, if it has to be split.
const PATIENCE: Duration = Duration::from_secs(30);

/// What a leader knows of the division of its shard, beside its family.
#[derive(Default)]
pub(super) struct Gate {
    /// Who comes for his first lock waits.
    is_closed: AtomicBool,
    opened: Notify,
    /// One cut at a time: an order may be repeated while it is carried out.
    cutting: Mutex<()>,
    /// When the shard was to be cut first.
    asked: OnceLock<Instant>,
    /// After it was cut: above every snapshot that is read here.
    left_at: OnceCell<Timestamp>,
}

/// Keeps the gate closed.
struct Closed<'a>(&'a Shard);

impl Drop for Closed<'_> {
    fn drop(&mut self) {
        self.0.core().is_settling = false;
        self.0.gate.is_closed.store(false, Ordering::Release);
        self.0.gate.opened.notify_waiters();
    }
}

impl Shard {
    /// Whether others own its rows.
    pub(crate) fn is_cut(&self) -> bool {
        self.facts.is_cut.load(Ordering::Acquire)
    }

    /// Whether some have to wait before they ask for locks.
    pub(super) fn is_closed(&self) -> bool {
        self.gate.is_closed.load(Ordering::Acquire)
    }

    /// Whether a transaction waits while the shard is closed. First only those that hold nothing, here or elsewhere: nobody who
    /// is to finish can wait for them. When nobody begins to commit any more, all that would lose nothing by it.
    pub(super) fn may_wait(&self, id: TransactionId, is_first: bool) -> bool {
        let core = self.core();
        is_first || (core.is_settling && !core.locks.holds(id))
    }

    /// Waits until the shard is open again, or was cut.
    pub(super) async fn await_opening(&self, asker: Asker<'_>, deadline: Option<Instant>) -> Result<(), TxnError> {
        loop {
            let opened = self.gate.opened.notified();
            tokio::pin!(opened);
            opened.as_mut().enable();
            if !self.is_closed() {
                return Ok(());
            }
            tokio::select! {
                () = opened => {}
                error = asker.interrupt.interrupted() => return Err(error),
                // Whoever is asked next says that it took too long.
                () = super::lock::sleep_until(deadline) => return Ok(()),
            }
        }
    }

    /// Makes all replicas begin to copy the halves.
    ///
    /// # Errors
    /// [`TxnError::DiskFull`] if there is no room for them here.
    pub(crate) async fn copy_halves(self: &Arc<Self>, node: &Arc<NodeInner>, split: &Split) -> Result<(), TxnError> {
        let needed = self.group.family().size_bytes() + node.config.free_space_reserve_bytes;
        if node.engine.free_bytes()? < needed {
            return Err(TxnError::DiskFull);
        }
        let division = node.divide(split).await?;
        self.keep_house(Body::Split(SplitStep::Copy(division)))?.applied().await
    }

    /// Cuts the shard; if that is patient, not while transactions hold locks for long. Must not be dropped before it
    /// returns: nothing may begin to commit while the Cut is on its way.
    ///
    /// # Errors
    /// It was not cut: transactions go on for too long, or leadership was lost. Asking again goes on.
    pub(crate) async fn cut(
        self: &Arc<Self>,
        node: &Arc<NodeInner>,
        split: &Split,
        is_patient: bool,
    ) -> Result<(), TxnError> {
        let _one_at_a_time = self.gate.cutting.lock().await;
        if self.is_cut() {
            return Ok(());
        }
        let asked = self.gate.asked.get_or_init(Instant::now);
        if (is_patient || asked.elapsed() < PATIENCE) && self.oldest_holder_ms() > LONG_MS {
            return Err(TxnError::serialization("transactions hold locks of the shard for long"));
        }
        self.gate.is_closed.store(true, Ordering::Release);
        let closed = Closed(self);
        let finished = async {
            while !self.core().locks.transactions().is_empty() {
                tokio::time::sleep(PAUSE).await;
            }
        };
        // Whoever takes longer loses his locks.
        let _ = tokio::time::timeout(FINISH_TIMEOUT, finished).await;
        self.core().is_settling = true;
        let deadline = Instant::now() + DECIDE_TIMEOUT;
        self.await_decisions(deadline).await?;
        // Read now: an index that was made by a commit that this shard took part in is among them.
        let division = node.divide(split).await?;
        let awaited = loop {
            self.settle().await;
            if let Some(awaited) = self.propose_cut(&division)? {
                break awaited;
            }
            if Instant::now() > deadline {
                return Err(TxnError::serialization("a shard is too busy to be split"));
            }
            tokio::time::sleep(PAUSE).await;
        };
        awaited.applied().await?;
        drop(closed);
        match self.is_cut() {
            true => Ok(()),
            false => Err(TxnError::serialization("the shard was not ready to be split")),
        }
    }

    /// Proposes the Cut, unless something is on its way: what goes with it would not be in the halves.
    fn propose_cut(self: &Arc<Self>, division: &Division) -> Result<Option<Awaited>, TxnError> {
        let mut core = self.core();
        core.check_leads()?;
        if !core.pending.is_empty() || core.outbox.newest().is_some() {
            return Ok(None);
        }
        let body = Body::Split(SplitStep::Cut(division.clone()));
        Ok(Some(self.propose(&mut core, body, None)?.1))
    }

    /// For how long the oldest transaction with locks here has been running.
    fn oldest_holder_ms(&self) -> u64 {
        let holders = self.core().locks.transactions();
        let began = holders.into_iter().map(began_ms).min();
        began.map_or(0, |began| clock_ms().saturating_sub(began))
    }

    /// Waits until no commit is on its way.
    async fn await_decisions(self: &Arc<Self>, deadline: Instant) -> Result<(), TxnError> {
        loop {
            let signal = {
                let mut core = self.core();
                core.check_leads()?;
                let Some(id) = core.pending.any() else { return Ok(()) };
                core.pending.wait_for(id)
            };
            let Some(signal) = signal else { continue };
            self.group.hurry();
            if tokio::time::timeout_at(deadline, signal).await.is_err() {
                return Err(TxnError::serialization("a commit on the shard is not decided yet"));
            }
        }
    }

    /// After it was cut: removes its rows once nobody reads them any more.
    pub(crate) async fn empty(self: &Arc<Self>, node: &Arc<NodeInner>) -> Result<(), TxnError> {
        // Drawn after the cut: whoever may still read here has an older snapshot.
        let left_at = *self.gate.left_at.get_or_try_init(|| node.draw()).await?;
        let safe_point = safe_point(node);
        if safe_point <= left_at || !self.has_data()? {
            return Ok(());
        }
        self.keep_house(Body::Split(SplitStep::Empty { safe_point }))?
            .applied()
            .await
    }

    /// Whether it has rows or entries, its own or not.
    pub(crate) fn has_data(&self) -> Result<bool, TxnError> {
        let mut cursor = self.view().cursor(Some(DATA.0), Some(DATA.1))?;
        cursor.seek_to_first();
        let has_data = cursor.valid();
        cursor.status()?;
        Ok(has_data)
    }
}

impl NodeInner {
    /// How a shard is divided: with all indexes that any client was told of.
    async fn divide(self: &Arc<Self>, split: &Split) -> Result<Division, TxnError> {
        self.learn_registry().await?;
        let nobody = || TxnError::Limit("nobody tells which indexes there are".into());
        let place_indexes = self.place_indexes.get().ok_or_else(nobody)?;
        let mut indexes = place_indexes()?;
        indexes.sort_unstable();
        Ok(Division {
            at: split.at,
            into: split.into,
            indexes,
        })
    }
}
