//! Back-pressure: bulk writers wait while this node's storage is behind, so that small commits do not meet a write stall.

use std::time::Duration;

use crate::coordinator::transaction::Inner;
use crate::node::NodeInner;
use crate::{Transaction, TxnError};

/// Buffered writes from which a transaction is a bulk writer.
const BULK_WRITES_MIN: u64 = 1000;
/// Time between two looks at RocksDB, which does not announce the end of a stall.
const PAUSE: Duration = Duration::from_millis(10);

impl NodeInner {
    fn is_congested(&self) -> bool {
        // A full disk does not catch up, and refuses the writer instead. A simulation must not depend on RocksDB's threads.
        if self.is_disk_full() || consensus::is_single_threaded() {
            return false;
        }
        self.engine.is_congested() || self.local_leaders().iter().any(|shard| shard.group.is_backlogged())
    }
}

impl Inner {
    /// Waits until storage can take a few more megabytes, or the transaction is interrupted.
    pub(crate) async fn await_capacity(&self) -> Result<(), TxnError> {
        if !self.node.is_congested() {
            return Ok(());
        }
        metrics::counter!("cambium_bulk_write_waits_total").increment(1);
        while self.node.is_congested() {
            if let Ok(error) = tokio::time::timeout(PAUSE, self.interrupt.interrupted()).await {
                return Err(error);
            }
        }
        Ok(())
    }
}

impl Transaction {
    /// Waits while storage is behind, if this transaction has written much. An interruption ends the wait, and is reported by
    /// the transaction's next use.
    pub async fn pace_writes(&self) {
        let is_bulk = self.inner.state.lock().buffer.mark() >= BULK_WRITES_MIN;
        if is_bulk {
            let _ = self.inner.await_capacity().await;
        }
    }
}
