//! Outcome: what became of a transaction, for a client whose COMMIT was not answered (PROTOCOL.md §4).
//!
//! Shards remember commits and aborts until their horizon has passed the attempt. A transaction's number says when it began,
//! and it did not try to commit before: so what no shard remembers, though none has a horizon behind its beginning, did not
//! commit. That is said only when it cannot commit any more either: its coordinator has gone, each shard refuses what may still
//! come of it, and no other node can lead that shard and know more.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

use crate::TxnError;
use crate::locks::TxnId;
use crate::node::Node;
use crate::remote::message::{Answer, NodeAsk};
use crate::remote::tell::coordinator_of;
use crate::replica::command::{Decision, DecisionRecord, TransactionId};
use crate::replica::machine::records::{self, Record};
use crate::replica::shard::Shard;
use crate::routing::placement::META;
use crate::timestamp::oracle::{COUNTER_BITS, clock_ms};

/// How long a shard waits for a commit in flight, before it says that the transaction is in progress.
const DECISION_TIMEOUT: Duration = Duration::from_secs(2);
/// How far another node's clock, and so its horizon, is allowed for being ahead.
const CLOCK_SKEW_MS_MAX: u64 = 60_000;

/// What became of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the states of their names")]
pub enum TransactionOutcome {
    InProgress,
    Committed,
    /// Or it wrote nothing.
    Aborted,
}

/// When a transaction began, in milliseconds: before any attempt to commit it.
pub(crate) fn began_ms(id: TransactionId) -> u64 {
    id >> COUNTER_BITS
}

impl Node {
    /// What became of a transaction of any node; `None` if that may be forgotten.
    ///
    /// # Errors
    /// What reading the records raises; [`TxnError::NoLeader`] if a shard cannot be asked.
    pub async fn outcome(&self, id: TransactionId) -> Result<Option<TransactionOutcome>, TxnError> {
        let inner = &self.inner;
        if self.may_run(id).await {
            return Ok(Some(TransactionOutcome::InProgress));
        }
        // An anchor that has forgotten a COMMIT answers a stale question with ABORT, and the asking shard records that. So once a
        // horizon may have passed the transaction, ABORT counts only if none has.
        let is_recent = super::housekeeping::horizon_ms(inner, clock_ms() + CLOCK_SKEW_MS_MAX) <= began_ms(id);
        let mut is_aborted = false;
        let (mut is_remembered, mut is_pending, mut unreached) = (true, false, None);
        let shards = std::iter::once(META).chain(inner.placement.map().all());
        let asked = shards.map(|shard| async move { inner.leader(shard).last_outcome(id).await });
        let mut answers: FuturesUnordered<_> = asked.collect();
        while let Some(answer) = answers.next().await {
            let (found, horizon_ms) = match answer {
                Ok(found) => found,
                // Another one may know: databases with few replicas must not keep others from learning it.
                Err(error) => {
                    unreached = Some(error);
                    continue;
                }
            };
            match found {
                // The anchor may know already what others wait to hear.
                Some(TransactionOutcome::InProgress) => is_pending = true,
                Some(TransactionOutcome::Aborted) if !is_recent => is_aborted = true,
                Some(TransactionOutcome::Committed | TransactionOutcome::Aborted) => return Ok(found),
                None => {}
            }
            is_remembered &= horizon_ms <= began_ms(id);
        }
        if let Some(error) = unreached {
            return Err(error);
        }
        Ok(match (is_pending && !is_aborted, is_remembered) {
            (true, _) => Some(TransactionOutcome::InProgress),
            (false, true) => Some(TransactionOutcome::Aborted),
            (false, false) => None,
        })
    }

    /// Whether a transaction may still go on. One whose node does not answer may, until that counts as dead.
    async fn may_run(&self, id: TransactionId) -> bool {
        let inner = &self.inner;
        if !inner.remote.is_elsewhere(id) {
            return inner.live.get(id).is_some() || inner.live.is_coordinating(TxnId(id));
        }
        let coordinator = coordinator_of(id);
        match inner.ask_node(coordinator, NodeAsk::Alive(vec![id])).await {
            Ok(Answer::Alive { gone, .. }) => !gone.contains(&id),
            Ok(_) | Err(_) => inner.peers().contains(&coordinator) && !inner.remote.is_dead(coordinator),
        }
    }
}

impl Shard {
    /// What this shard remembers of a transaction that is over, and its horizon. Whatever still comes of it is refused.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] if it remembers nothing, and another node may lead by now and know more.
    pub(crate) async fn last_outcome(&self, id: TransactionId) -> Result<(Option<TransactionOutcome>, u64), TxnError> {
        self.end_for_good(id);
        // The client of a parallel commit is answered before the decision is logged.
        let finished = self.core().pending.wait_for(id);
        if let Some(finished) = finished {
            let _ = tokio::time::timeout(DECISION_TIMEOUT, finished).await;
        }
        // Before the horizon: what that takes away meanwhile is not missed.
        let found = self.outcome(id)?;
        let horizon_ms = self.facts.horizon_ms.load(Ordering::Acquire);
        // Who leads no more may lack an entry that was committed.
        if found.is_none() && (self.confirm_lease().await.is_err() || self.core().check_leads().is_err()) {
            return Err(TxnError::NoLeader { shard: self.id });
        }
        Ok((found, horizon_ms))
    }

    /// What this shard remembers of a transaction.
    fn outcome(&self, id: TransactionId) -> Result<Option<TransactionOutcome>, TxnError> {
        if self.core().pending.contains(id) {
            return Ok(Some(TransactionOutcome::InProgress));
        }
        let view = self.view();
        let decided: Option<DecisionRecord> = records::get(&view, &records::by_transaction(Record::Decision, id))?;
        if let Some(record) = decided {
            return Ok(Some(match record.decision {
                Decision::Commit(_) => TransactionOutcome::Committed,
                Decision::Abort => TransactionOutcome::Aborted,
            }));
        }
        if view.get(&records::by_transaction(Record::Tombstone, id))?.is_some() {
            return Ok(Some(TransactionOutcome::Aborted));
        }
        let is_committed = consensus::aside(|| self.has_committed(id))?;
        Ok(is_committed.then_some(TransactionOutcome::Committed))
    }

    /// Looks through all commits since a transaction began.
    fn has_committed(&self, id: TransactionId) -> Result<bool, TxnError> {
        let from = records::committed(began_ms(id), 0);
        let mut cursor = self
            .view()
            .cursor(Some(&from), Some(&records::end(Record::Committed)))?;
        cursor.seek_to_first();
        while let Some((key, _)) = cursor.item() {
            if key.ends_with(&id.to_be_bytes()) {
                return Ok(true);
            }
            cursor.next();
        }
        cursor.status()?;
        Ok(false)
    }
}
