//! Past: statements that only read, and are content with a state that is some seconds old.
//!
//! They read at a timestamp that all shards are closed at ([`crate::timestamp::closed`]): from this node's replicas, from the nearest
//! ones of shards it has none of, and without waiting for anybody's lock or commit.

use std::sync::Arc;
use std::time::Duration;

use crate::timestamp::clock::now_ms;
use crate::{Isolation, TableId, Transaction, TxnError};

impl Transaction {
    /// Starts a statement that only reads, at most `age_max` behind the newest state: as
    /// [`await_tables`](Self::await_tables) and [`begin_statement`](Self::begin_statement) do it for others. What was
    /// committed up to `not_before` is seen: the definitions it was planned by (`planned`), and what its reader has written.
    ///
    /// Returns the moment it reads the state of, in milliseconds since 1970: whatever was committed by then is there. `None` if
    /// no such state is at hand, or if the transaction has written or locked something: the statement has to begin as others do.
    ///
    /// # Errors
    /// What ended the transaction.
    pub fn begin_in_past(
        &self,
        planned: &Arc<[(TableId, u64)]>,
        age_max: Duration,
        not_before: u64,
    ) -> Result<Option<u64>, TxnError> {
        let inner = &self.inner;
        inner.interrupt.begin_statement();
        let mut state = inner.usable()?;
        if inner.options.isolation != Isolation::ReadCommitted && state.snapshot.is_some() {
            // All its statements read at the snapshot of the first.
            if state.past_ms.is_some() {
                state.next_command();
                state.planned = planned.clone();
            }
            return Ok(state.past_ms);
        }
        if !state.buffer.is_empty() || !state.all_shards().is_empty() || inner.reads_under_locks() {
            return Ok(None);
        }
        let Some((at, moment)) = inner.node.readable(planned) else {
            return Ok(None);
        };
        let age = moment.elapsed();
        if age > age_max || at < not_before {
            return Ok(None);
        }
        // Reads look whether garbage collection was faster.
        inner.hold_back_garbage(&state, at);
        state.next_command();
        state.planned = planned.clone();
        state.snapshot = Some(at);
        state.snapshot_is_stale = false;
        state.past_ms = Some(now_ms().saturating_sub(age.as_millis() as u64));
        Ok(state.past_ms)
    }

    /// If the running statement reads a state that is over: that of which moment, in milliseconds since 1970.
    pub fn reads_past_of(&self) -> Option<u64> {
        self.inner.state.lock().past_ms
    }
}
