//! Statements that run inside of another: those of functions and triggers.
//!
//! ```text
//!   outer: reads at (snapshot 10, command 3) ─ suspend ────────────────────────── resume ─► reads at (10, 3) again
//!   inner:                                       begin_nested: (12, 4), writes at 4
//! ```
//! The outer statement does not find the rows that the inner ones wrote, so it cannot chase its own effects. What it reads
//! under a lock, and what its constraints read, is the newest state and includes them.

use std::sync::Arc;

use super::buffer::CommandNumber;
use super::transaction::Inner;
use crate::replica::command::Timestamp;
use crate::{Isolation, Key, TableId, Transaction, TxnError};

/// Tells whether statements have run in between. Writes become visible to the newest state when it changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommandId(CommandNumber);

/// What a statement reads at. While this lives, its snapshot is kept and its tables count as in use.
pub struct Suspended {
    inner: Arc<Inner>,
    snapshot: (Option<Timestamp>, Option<u64>),
    command: CommandNumber,
    planned: Arc<[(TableId, u64)]>,
    writes_as_planned: bool,
}

impl Transaction {
    /// Remembers the running statement, so that others can run.
    pub fn suspend(&self) -> Suspended {
        let mut state = self.inner.state.lock();
        state.open_scans += 1;
        let planned = state.planned.clone();
        state.suspended.push(planned.clone());
        Suspended {
            inner: self.inner.clone(),
            snapshot: (state.snapshot, state.past_ms),
            command: state.read_command(),
            planned,
            writes_as_planned: state.writes_as_planned,
        }
    }

    /// Begins a statement of a volatile function. It sees all earlier writes, and under READ COMMITTED has a new snapshot.
    ///
    /// # Errors
    /// What ended the transaction.
    pub fn begin_nested(&self) -> Result<(), TxnError> {
        let mut state = self.inner.usable()?;
        state.next_command();
        state.writes_as_planned = false;
        if self.isolation() == Isolation::ReadCommitted && state.past_ms.is_none() {
            state.snapshot = None;
            self.inner.snapshot_at_once(&mut state);
        }
        Ok(())
    }

    /// Whether it can still run statements.
    pub fn is_usable(&self) -> bool {
        self.inner.usable().is_ok()
    }

    /// Whether a suspended statement reads or writes a table.
    pub fn is_in_use(&self, table: TableId) -> bool {
        let state = self.inner.state.lock();
        state
            .suspended
            .iter()
            .any(|tables| tables.iter().any(|(used, _)| *used == table))
    }

    /// The command that writes are made by now.
    pub fn command(&self) -> CommandId {
        CommandId(self.inner.state.lock().command)
    }

    /// Whether a command after this one has written a row.
    ///
    /// # Errors
    /// What ended the transaction.
    pub fn wrote_after(&self, since: CommandId, table: TableId, key: &Key) -> Result<bool, TxnError> {
        let state = self.inner.usable()?;
        Ok(state.command != since.0 && state.buffer.last_command(table, key)? > since.0)
    }
}

impl Suspended {
    /// Makes it the running statement again.
    pub fn resume(&self) {
        let mut state = self.inner.state.lock();
        state.command += 1;
        state.pinned_command = Some(self.command);
        (state.planned, state.writes_as_planned) = (self.planned.clone(), self.writes_as_planned);
        if self.inner.options.isolation == Isolation::ReadCommitted {
            (state.snapshot, state.past_ms) = self.snapshot;
        }
    }
}

impl Drop for Suspended {
    fn drop(&mut self) {
        let mut state = self.inner.state.lock();
        state.open_scans -= 1;
        let place = state
            .suspended
            .iter()
            .rposition(|tables| Arc::ptr_eq(tables, &self.planned));
        state.suspended.remove(place.expect("pushed by suspend"));
    }
}
