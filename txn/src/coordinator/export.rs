//! Exported snapshots: several transactions of one node read at the same timestamp.
//!
//! The exporter holds garbage collection back until it ends; by then each importer holds it back itself.

use crate::{Isolation, Transaction, TxnError};

impl Transaction {
    /// Offers the running statement's snapshot to [`import_snapshot`](Self::import_snapshot), and returns its timestamp.
    ///
    /// # Errors
    /// What ended the transaction, or kept it from drawing a snapshot.
    pub async fn export_snapshot(&self) -> Result<u64, TxnError> {
        let at = self.inner.snapshot().await?;
        let mut state = self.inner.usable()?;
        if !state.exported.contains(&at) {
            state.exported.push(at);
        }
        Ok(at)
    }

    /// Makes all reads of this transaction use a snapshot of `exporter`. Returns `false`, and changes nothing that reads
    /// depend on, if that one has ended or did not export it.
    ///
    /// # Errors
    /// What ended this transaction.
    ///
    /// # Panics
    /// Unless this transaction reads at one snapshot throughout.
    pub fn import_snapshot(&self, exporter: &Transaction, at: u64) -> Result<bool, TxnError> {
        let inner = &self.inner;
        assert!(inner.options.isolation != Isolation::ReadCommitted && !inner.reads_under_locks());
        let is_offered = || exporter.inner.usable().is_ok_and(|state| state.exported.contains(&at));
        if !is_offered() {
            return Ok(false);
        }
        inner.hold_back_garbage(&*inner.usable()?, at);
        // Asked again, because an exporter that ended in between has left the snapshot unprotected for a moment.
        if !is_offered() {
            return Ok(false);
        }
        let mut state = inner.usable()?;
        state.snapshot = Some(at);
        state.snapshot_is_stale = false;
        Ok(true)
    }
}
