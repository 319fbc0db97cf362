//! Backup and restore: the versions of a cluster as one sorted stream of records, and a data directory made from such streams.
//!
//! ```text
//!   shard leaders ──pages──► Scan (on any node) ──batches──► [Differences] ──► files of one backup
//!
//!   files of a full backup ─┬─► State at a timestamp ──► table files of a new directory, with any number of shards
//!   files of incrementals ──┘
//! ```
//!
//! A backup has two timestamps, `since` and `at`. It holds every version between them that the shards still have. A full backup
//! also holds the state at `since`; an incremental one takes that from its parent, whose `at` it is. `docs/backup.md` defines the
//! bytes. The frontend moves and stores them.
//!
//! # Invariants
//!
//! - **B1** A leader reads a page only when everything that will ever commit on its shard at or below `at` is applied.
//! - **B2** Each page reports the shard's safe point, read after the page. A backup restores to any timestamp from the highest
//!   of them and `since`, up to `at`.
//! - **B3** Garbage collection removes a deleted row without a trace. So a backup holds changes alone only if no safe point is
//!   above `since`. Otherwise the shards also list their older keys, and the parent's keys that are not listed were deleted.
//! - **B4** A page ends between two keys, or after a version that needs no older one. A consolidation and a collection between
//!   two pages could otherwise take the row from under deltas that were already sent.
//! - **B5** A split does not copy the entries of dropped indexes. They are read from the parent shard, which keeps them until the
//!   safe point has passed the split.
//!
//! # Why this way
//!
//! The stream is sorted by key and says nothing of shards, so splits between two backups do not matter, and a restore is one
//! merge that writes sorted table files. Copying table files would tie a backup to the shards and to their compactions. Holding
//! garbage collection back between backups would let a forgotten backup job fill the disk.
//!
//! # Limits
//!
//! Versions are not indexed by time, so the shards read all their keys for an incremental backup too.

mod block;
mod changes;
mod meta;
pub(crate) mod page;
mod restore;
mod scan;
mod snapshot;
mod state;

#[cfg(test)]
mod tests;

pub use crate::timestamp::wall::time_us;
pub use block::{Blocks, regroup};
pub use changes::Differences;
pub use meta::{MetaState, timestamp_at};
pub use page::Older;
pub use restore::{Layout, Restored, restore};
pub use scan::{Batch, Scan};
pub use snapshot::{Description, Section, Snapshot};
pub use state::State;

/// The newest data format that changed keys, versions or catalog rows. Backups record it, and a newer one is not restored.
pub const ROW_FORMAT: u32 = 14;
