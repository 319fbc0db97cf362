//! Commit in one phase: mark, draw, propose (T2); and commands that belong to no transaction.
//!
//! ```text
//!   [mark · draw the timestamp · propose · pass locks on] ─► applied: committed
//!   [mark] ── another node's oracle is asked ──► [propose · pass locks on] ─► applied: committed
//! ```
//! What stands in brackets happens under the shard's mutex. Where timestamps have to be asked for, commits may be proposed in
//! another order than that of their timestamps: those that do not overlap, since the others wait for each other's locks. Readers
//! find all of them marked, and no row is consolidated while one of them is undecided.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use parking_lot::MutexGuard;

use super::{Awaited, Core, Shard};
use crate::TxnError;
use crate::node::NodeInner;
use crate::node::outcome::began_ms;
use crate::replica::command::{Body, Epoch, Timestamp, TransactionId, Write, Writes};
use crate::timestamp::oracle::clock_ms;

/// A proposed commit: its timestamp, and when it is applied.
pub(crate) struct Proposed {
    pub(crate) timestamp: Timestamp,
    pub(crate) awaited: Awaited,
}

/// A commit that is marked (T2) and has no timestamp yet.
struct Marked {
    transaction: TransactionId,
    /// The mark goes with it.
    epoch: Epoch,
    started_ms: u64,
    writes: Writes,
}

/// Takes a mark back if its commit is given up while it waits for a timestamp.
struct Unmark<'a> {
    shard: &'a Shard,
    epoch: Epoch,
    transaction: Option<TransactionId>,
}

impl Drop for Unmark<'_> {
    fn drop(&mut self) {
        if let Some(transaction) = self.transaction {
            let mut core = self.shard.core();
            if core.epoch == self.epoch {
                core.pending.remove(transaction);
            }
        }
    }
}

impl Shard {
    /// Commits a transaction whose writes are all on this shard. `epoch` is that of its locks here, if it has any;
    /// `others_stand` tells whether its locks elsewhere stand, and is asked after the timestamp was drawn.
    pub(crate) async fn commit_one_phase(
        self: &Arc<Self>,
        node: &Arc<NodeInner>,
        (transaction, epoch): (TransactionId, Option<Epoch>),
        writes: Writes,
        others_stand: impl FnOnce() -> Result<(), TxnError>,
    ) -> Result<Proposed, TxnError> {
        self.await_lease().await;
        self.facts.load.note(&writes);
        let marked = {
            let mut core = self.core();
            let marked = self.mark(&mut core, (transaction, epoch), writes)?;
            if let Some(timestamp) = self.timestamps.draw_at_once() {
                return self.propose_marked(core, marked, timestamp, others_stand);
            }
            // From here on neither a policy nor the silence of its coordinator may take its locks away.
            if let Err(error) = core.locks.seal(transaction) {
                core.pending.remove(transaction);
                return Err(error);
            }
            marked
        };
        let mut unmark = Unmark {
            shard: self,
            epoch: marked.epoch,
            transaction: Some(transaction),
        };
        // Boxed: asking another node makes neither the future of a commit here larger nor its type deeper.
        let timestamp = node.draw().boxed().await?;
        self.await_lease().await;
        unmark.transaction = None;
        self.propose_marked(self.core(), marked, timestamp, others_stand)
    }

    fn mark(
        &self,
        core: &mut Core,
        (transaction, epoch): (TransactionId, Option<Epoch>),
        writes: Writes,
    ) -> Result<Marked, TxnError> {
        if core.locks.ended.contains(transaction) {
            // This very commit may have come before: whoever asks has to find out.
            return Err(TxnError::OutcomeUnknown);
        }
        core.check_epoch(epoch)?;
        if core.is_settling {
            return Err(TxnError::locks_lost());
        }
        let started_ms = clock_ms().max(began_ms(transaction));
        core.newest_step_ms = core.newest_step_ms.max(started_ms);
        if self.is_outdated(core, &writes) {
            return Err(table_changed());
        }
        self.check_staged(&writes)?;
        // Drawn before the mark by somebody, hence below what this transaction will draw (P2 of `pending`).
        let above = self.timestamps.newest();
        core.pending.mark(transaction, above, &writes);
        if self.live.remote.is_elsewhere(transaction) {
            // A coordinator on another node asks once. If that comes a second time, nothing is done.
            core.locks.ended.insert(transaction);
        }
        Ok(Marked {
            transaction,
            epoch: core.epoch,
            started_ms,
            writes,
        })
    }

    /// Proposes a commit whose timestamp was drawn after it was marked.
    fn propose_marked(
        self: &Arc<Self>,
        mut core: MutexGuard<'_, Core>,
        marked: Marked,
        timestamp: Timestamp,
        others_stand: impl FnOnce() -> Result<(), TxnError>,
    ) -> Result<Proposed, TxnError> {
        let Marked {
            transaction,
            epoch,
            started_ms,
            mut writes,
        } = marked;
        core.check_epoch(Some(epoch))?;
        assert!(
            core.pending.contains(transaction),
            "T2: a transaction is marked before its timestamp is drawn"
        );
        core.pending.settle_folds(transaction, &mut writes);
        let proposed = others_stand().and_then(|()| {
            let body = Body::OnePhase {
                transaction,
                started_ms,
                timestamp,
                writes,
            };
            self.propose(&mut core, body, Some(transaction))
        });
        match proposed {
            Ok((sequence, awaited)) => {
                tracing::debug!(shard = self.id, txn = transaction, timestamp, "commits in one phase");
                // From here on locked reads see the writes, and the locks pass on (T4).
                core.pending.propose(transaction, timestamp, sequence);
                if core.pending.is_staged(transaction) {
                    // Locked reads could not see what was staged: its locks stay until it is applied (`pending` P3).
                    return Ok(Proposed { timestamp, awaited });
                }
                let wakeups = self.release_locks(&mut core, transaction);
                drop(core);
                wakeups.wake(&self.live);
                Ok(Proposed { timestamp, awaited })
            }
            Err(error) => {
                core.pending.remove(transaction);
                Err(error)
            }
        }
    }

    /// Consolidates a row, unless somebody has a write to it on its way.
    pub(crate) async fn fold(self: &Arc<Self>, key: Bytes) -> Result<(), TxnError> {
        let awaited = {
            let mut core = self.core();
            if core.pending.is_undecided(&key, 0) {
                return Ok(());
            }
            self.propose(&mut core, Body::Fold { keys: vec![key] }, None)?.1
        };
        awaited.applied().await
    }

    /// Proposes a part of a transaction's writes ahead of its commit, if its locks here stand.
    pub(crate) fn stage(
        self: &Arc<Self>,
        (transaction, started_ms, part): (TransactionId, u64, u32),
        epoch: Option<Epoch>,
        versions: Vec<Write>,
    ) -> Result<Awaited, TxnError> {
        let mut core = self.core();
        core.check_epoch(epoch)?;
        self.check_stage(&core, transaction, started_ms)?;
        let body = Body::Stage {
            transaction,
            started_ms,
            part,
            versions,
        };
        Ok(self.propose(&mut core, body, None)?.1)
    }

    /// What a transaction staged here is not going to be committed.
    pub(crate) fn unstage(self: &Arc<Self>, transaction: TransactionId) {
        let mut core = self.core();
        if core.pending.contains(transaction) {
            // It is on its way to be committed, though nobody waits for it any more.
            return;
        }
        if let Err(error) = self.propose_later(&mut core, Body::Unstage { transaction }, None) {
            tracing::warn!(shard = self.id, transaction, %error, "staged writes wait to be forgotten");
        }
    }

    /// Proposes a command that belongs to no transaction.
    pub(crate) fn keep_house(self: &Arc<Self>, body: Body) -> Result<Awaited, TxnError> {
        Ok(self.propose(&mut self.core(), body, None)?.1)
    }

    /// Gives back all locks of a transaction that wrote nothing here, or was rolled back. Those of a commit on its way go with it,
    /// also if nobody waits for it any more.
    pub(crate) fn release(&self, transaction: TransactionId) {
        let mut core = self.core();
        if core.pending.contains(transaction) {
            return;
        }
        let wakeups = self.release_locks(&mut core, transaction);
        drop(core);
        wakeups.wake(&self.live);
    }
}

/// The writes are for a table as it was (C8).
pub(crate) fn table_changed() -> TxnError {
    TxnError::serialization("a table of a statement was changed after the statement was planned")
}

impl Shard {
    /// Whether writes are for an older version of a table than the one here, or one on its way here (C8). Votes are given
    /// before apply could refuse them.
    pub(crate) fn is_outdated(&self, core: &Core, writes: &Writes) -> bool {
        !writes.expects.is_empty() && self.has_newer(core, &writes.expects)
    }

    /// Whether one of these tables has a newer version here, or gets one that is on its way here.
    pub(crate) fn has_newer(&self, core: &Core, tables: &[(u32, u64)]) -> bool {
        // On its way first: what is applied meanwhile is known by its version before it is forgotten here.
        if core.pending.outdates(tables) {
            return true;
        }
        self.has_newer_version(tables)
    }
}

impl Core {
    /// The generation whose locks stand, for those who cannot wait for the mutex.
    pub(super) fn standing(&self) -> u64 {
        match self.check_epoch(Some(self.epoch)) {
            Ok(()) => self.epoch.generation,
            Err(_) => super::NONE_STANDS,
        }
    }

    /// Whether this leader still leads: what it knows of transactions can be asked and logged.
    pub(crate) fn check_leads(&self) -> Result<(), TxnError> {
        self.over.clone().map_or(Ok(()), Err)
    }

    /// Whether rows can be read, locked and written here, by a transaction whose locks were granted in an epoch if it has any.
    pub(crate) fn check_epoch(&self, epoch: Option<Epoch>) -> Result<(), TxnError> {
        self.check_leads()?;
        match (self.moved, epoch) {
            (Some(_), Some(_)) => Err(TxnError::locks_lost()),
            (Some(shard), None) => Err(TxnError::Moved { shard }),
            (None, Some(epoch)) if epoch != self.epoch => Err(TxnError::locks_lost()),
            (None, Some(_) | None) => Ok(()),
        }
    }
}
