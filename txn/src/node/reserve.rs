//! The free-space reserve: which writes may use it.
//!
//! Below the reserve a transaction commits only if it removes something and adds nothing to users' tables. The catalog may
//! change with it, as it does in a DROP. [`super::reclaim`] then frees the space.

use storage::mvcc;

use crate::commit::Logged;
use crate::coordinator::staging::Parts;
use crate::node::NodeInner;
use crate::replica::command::{Body, Write, Writes};
use crate::replica::shard::Shard;
use crate::routing::placement::{FIRST_USER_TABLE, META};
use crate::{TableId, TxnError};

fn is_removal(write: &Write) -> bool {
    mvcc::is_removal(&write.version)
}

impl NodeInner {
    /// Checks that there is space for a write of a statement, which adds something to a table or does not.
    pub(crate) fn check_space(&self, added_to: Option<TableId>) -> Result<(), TxnError> {
        let is_refused = match added_to.is_some_and(|table| table >= FIRST_USER_TABLE) {
            true => self.is_disk_full(),
            false => self.engine.is_reserve_exhausted(),
        };
        if is_refused { Err(TxnError::DiskFull) } else { Ok(()) }
    }

    /// Checks that there is space to commit these writes. What was staged before has been checked by the shards' leaders.
    pub(crate) fn check_space_to_commit(&self, parts: &Parts) -> Result<(), TxnError> {
        if parts.is_empty() || !self.is_disk_full() {
            return Ok(());
        }
        let mut of_users = parts.iter().filter(|(shard, _)| *shard != META);
        let adds = of_users.any(|(_, writes)| !writes.versions.iter().all(is_removal));
        let mut all = parts.iter().map(|(_, writes)| writes);
        let removes = all.any(|writes| !writes.clears.is_empty() || writes.versions.iter().any(is_removal));
        match removes && !adds {
            true => self.check_space(None),
            false => Err(TxnError::DiskFull),
        }
    }
}

impl Shard {
    /// Checks that there is space to log a vote with these writes.
    pub(crate) fn check_space_to_vote(&self, writes: &Writes) -> Result<(), TxnError> {
        let is_full = self.live.remote.node().is_some_and(|node| node.is_disk_full());
        match is_full && !(self.group.is_in_reserve() && writes.versions.iter().all(is_removal)) {
            true => Err(TxnError::DiskFull),
            false => Ok(()),
        }
    }

    /// Whether a command needs the reserve and may use it, because it adds nothing to users' tables.
    pub(crate) fn may_use_reserve(&self, body: &Body) -> bool {
        if !self.group.is_in_reserve() {
            return false;
        }
        let versions = match body {
            Body::OnePhase { writes, .. } => &writes.versions,
            Body::Step(step) if matches!(step.logged, Logged::Prepare(..) | Logged::PrepareAt(..)) => {
                &step.writes.versions
            }
            Body::Stage { versions, .. } => versions,
            // TRUNCATE restarts sequences, and DROP forgets paths.
            Body::Sequence { .. } | Body::Paths { .. } => return true,
            Body::Step(_)
            | Body::Unstage { .. }
            | Body::Horizon { .. }
            | Body::Fold { .. }
            | Body::Collect { .. }
            | Body::Bound { .. }
            | Body::Cluster(_)
            | Body::Split(_) => return false,
        };
        self.id == META || versions.iter().all(is_removal)
    }
}
