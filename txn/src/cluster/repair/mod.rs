//! Repair: a node whose data is damaged or rolled back leaves its Raft groups and is copied anew (PROTOCOL.md R1 to R3).
//!
//! ```text
//!   the directory does not open ─────────────────────────────┐
//!   a peer knows a later state of it [witness] ──► restart ──┤
//!   a read or the scrub finds corruption [monitor] ► restart ┤
//!                                                            ▼
//!     no group is open ─► every group removes the node [eviction] ─► the data is set aside [rebuild] ─► restart, empty
//!                                                                          the reconciler adds it as a learner, then a voter
//! ```
//!
//! The node keeps its id, so its certificate stays valid. To Raft it is a replica that was moved away and comes back.
//!
//! # Why this way
//!
//! Rejoining under a new id would need a new certificate, and so an operator. Letting the leader refill a voter in place
//! (openraft's `allow_log_reversion`) would count a vote that has forgotten entries. Repairing one shard would be cheaper, but
//! all shards share one write-ahead log, and RocksDB stops all writes once a compaction has met corruption.
//!
//! The process restarts instead of reopening its directory, because sessions and background work hold the engine.

mod eviction;
mod member_file;
mod monitor;
mod rebuild;
mod witness;

use std::sync::Arc;

use parking_lot::Mutex;

pub(super) use eviction::{evict_self, serve};
pub(super) use member_file::{Fault, MemberFile};
pub(super) use monitor::Monitor;
pub(super) use rebuild::{rebuild, replace_data};
pub(super) use witness::{Witness, forget_peers};

/// What health checks and metrics show of a node's repairs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RepairStatus {
    /// The damage that the node has not got rid of yet.
    pub damage: Option<String>,
    /// Why it cannot be rebuilt now.
    pub waiting_for: Option<String>,
    /// How often its data was replaced.
    pub rebuild_count: u64,
    /// The damage that caused the last rebuild.
    pub last_damage: Option<String>,
}

/// A node's [`RepairStatus`], which can be read before the node is open.
#[derive(Clone, Debug, Default)]
pub struct Repairs(Arc<Mutex<RepairStatus>>);

impl Repairs {
    /// Returns the current status.
    pub fn status(&self) -> RepairStatus {
        self.0.lock().clone()
    }

    /// Shows the rebuilds that a member file counts.
    pub(super) fn load(&self, file: &MemberFile) {
        let mut status = self.0.lock();
        status.rebuild_count = file.rebuild_count;
        status.last_damage.clone_from(&file.last_damage);
    }

    fn set_damage(&self, damage: Option<String>) {
        let mut status = self.0.lock();
        status.waiting_for.take_if(|_| damage.is_none());
        status.damage = damage;
    }

    /// Shows an obstacle, and logs it if it is new.
    fn set_waiting(&self, reason: String) {
        let before = self.0.lock().waiting_for.replace(reason.clone());
        if before.as_ref() != Some(&reason) {
            tracing::warn!(reason, "this node cannot be rebuilt yet");
        }
    }
}
