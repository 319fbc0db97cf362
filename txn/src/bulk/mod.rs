//! Bulk loads: many new rows or index entries as one sorted write of a transaction.
//!
//! ```text
//!   Sorter ── sorts runs, merges them ──► Sorted ── one pass finds conflicts ──► the write buffer ── COMMIT ──► Stage commands
//!                                                                                                 apply builds table files ◄─┘
//! ```
//! A load takes no lock and no look-up for each row. Its caller holds a table lock that keeps other writers out.

mod conflict;
mod file;
mod sorted;
mod sorter;

pub(crate) use sorted::Records;
pub use sorted::{LoadedRows, Sorted};
pub use sorter::Sorter;

use crate::coordinator::buffer::CommandNumber;
use crate::{IndexId, TableId, Transaction, TxnError};

/// What a load adds to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadTarget {
    /// The rows of a table.
    Rows(TableId),
    /// The entries of an index.
    Entries {
        /// Its table.
        table: TableId,
        /// The index.
        index: IndexId,
        /// Whether it is sharded by value.
        global: bool,
    },
}

impl LoadTarget {
    pub(crate) fn table(self) -> TableId {
        match self {
            LoadTarget::Rows(table) | LoadTarget::Entries { table, .. } => table,
        }
    }
}

/// Names a row of a load in errors, such as by its line. Later rows have greater ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowNumber(pub u64);

impl Transaction {
    /// Buffers a load, which has no key twice. The caller holds a lock on its table that keeps other writers out.
    ///
    /// # Errors
    /// As [`write`](Self::write).
    pub fn load(&self, load: Sorted) -> Result<(), TxnError> {
        let mut state = self.inner.writable((!load.is_empty()).then(|| load.target.table()))?;
        let command = state.command;
        state.buffer.load(command, load);
        Ok(())
    }

    /// Whether this transaction has emptied a table, and so has it in ACCESS EXCLUSIVE.
    pub fn has_emptied(&self, table: TableId) -> bool {
        self.inner.state.lock().buffer.hides_rows(CommandNumber::MAX, table)
    }
}
