//! What a group does about a disk that is slow or nearly full.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;

use crate::{ConsensusError, Group};

/// Bytes that are proposed and not yet applied from which bulk writers wait: a quarter of what a group refuses.
const BACKLOG_BYTES_MAX: usize = 64 << 20;

/// How long a flush may take, and how long a purge waits for replicas that are being sent the entries.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(30);
const PURGE_TIMEOUT: Duration = Duration::from_secs(1);

impl Group {
    /// Whether so much is proposed and not yet applied that bulk writers should wait.
    pub fn is_backlogged(&self) -> bool {
        self.proposed_bytes.load(Ordering::Relaxed) >= BACKLOG_BYTES_MAX
    }

    /// Whether free space is below the reserve, and some of the reserve is left for commands that make room.
    pub fn is_in_reserve(&self) -> bool {
        self.engine().below_reserve() && !self.engine().is_reserve_exhausted()
    }

    /// Deletes the log up to an entry that is applied here. A replica that lacks any of it will need a snapshot. Returns whether
    /// there was anything to delete.
    ///
    /// # Errors
    /// The group has stopped, or storage does not keep up.
    pub async fn shorten_log(&self, upto: u64) -> Result<bool, ConsensusError> {
        if upto <= self.log.ends().0.map_or(0, |purged| purged.index) {
            return Ok(false);
        }
        let flushed = self.raft.metrics().borrow_watched().snapshot;
        if flushed.is_none_or(|flushed| flushed.index < upto) {
            self.snapshot(SNAPSHOT_TIMEOUT).await?;
        }
        let asked = self.raft.trigger().purge_log(upto).await;
        asked.map_err(|_| ConsensusError::Stopped)?;
        let is_purged = |metrics: &openraft::RaftMetrics<crate::types::TypeConfig>| {
            metrics.purged.is_some_and(|id| id.index >= upto)
        };
        // Otherwise openraft purges them later.
        let _ = self.raft.wait(Some(PURGE_TIMEOUT)).metrics(is_purged, "purged").await;
        self.log.write_queued().await?;
        Ok(true)
    }
}
