//! Read cache: what lets reads of the present skip RocksDB's iterators and the versions of the past.
//!
//! ```text
//!   point read   rows      key ─► its newest versions down to their base        apply adds its versions
//!   scan         gaps      key ranges that hold only removed keys               apply splits the gap that it writes into
//!   table scan   segments  key ranges whose columns were decoded into arrays    apply drops the segment that it writes into
//! ```
//! Readers fill all three, and nothing of them is stored. A read that is older than an entry goes to RocksDB.
//!
//! Invariants
//!  RC1  The state machine reports each write after it is in the family, and before any reader that must see it may proceed.
//!  RC2  A reader takes a ticket before it takes its view of the family. What it has read is cached only if no write that was
//!       reported since then concerns it.
//!
//! Keeping current versions under keys of their own would not replace the gaps: a removed key becomes a RocksDB tombstone, which
//! an iterator steps over too. It would also write each version twice.

mod columns;
mod gaps;
mod rows;
mod segments;
#[cfg(test)]
mod tests;
mod walk;
mod watch;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};

pub use columns::Column;
pub use segments::{Segment, Stretch};
pub(super) use walk::Trail;
pub use walk::Walked;
pub use watch::Watch;

use super::{TIMESTAMP_SIZE, id_of, is_removal};
use crate::key::SPACE_ROW;
use crate::memory::caches::{self, Caches};
use gaps::Gaps;
use rows::Rows;
use segments::Segments;

/// Written keys that are remembered for RC2. A reader that is overtaken by more caches nothing.
const RECENT_COUNT_MAX: usize = 4096;

/// The cache of one replica.
pub struct ReadCache {
    rows: Rows,
    ranges: Mutex<Ranges>,
    /// Writes reported so far. It changes only under the lock of `ranges`.
    write_count: AtomicU64,
}

#[derive(Default)]
struct Ranges {
    gaps: Gaps,
    segments: Segments,
    /// The keys of the last writes, oldest first.
    recent: VecDeque<Bytes>,
    watches: Vec<Weak<Watch>>,
}

/// The moment at which a reader began (RC2).
#[derive(Clone, Copy, Debug)]
pub struct Ticket(u64);

/// A version that is in the family now.
pub struct Written {
    /// Its row or index entry.
    pub key: Bytes,
    /// Its timestamp.
    pub timestamp: u64,
    /// The encoded version.
    pub version: Bytes,
}

impl Default for ReadCache {
    fn default() -> Self {
        caches::register(Caches {
            size: || rows::size() + columns::size(),
            clear: || {
                rows::clear();
                columns::clear();
            },
        });
        ReadCache {
            rows: Rows::default(),
            ranges: Mutex::default(),
            write_count: AtomicU64::new(0),
        }
    }
}

impl ReadCache {
    /// Reports versions (RC1).
    pub fn note_written(&self, writes: Vec<Written>) {
        for write in writes.iter().filter(|write| write.key.first() == Some(&SPACE_ROW)) {
            self.rows.add(write);
        }
        let mut ranges = self.ranges.lock();
        self.write_count.fetch_add(writes.len() as u64, Ordering::AcqRel);
        ranges.watches.retain(|watch| watch.strong_count() > 0);
        for watch in ranges.watches.iter().filter_map(Weak::upgrade) {
            let is_watched =
                |write: &&Written| write.key.first() == Some(&SPACE_ROW) && id_of(&write.key) == Some(watch.table);
            writes
                .iter()
                .filter(is_watched)
                .for_each(|write| watch.note(&write.key, write.timestamp));
        }
        for write in writes {
            if !is_removal(&write.version) {
                ranges.gaps.split_at(&write.key);
            }
            ranges.segments.remove_at(&write.key);
            if ranges.recent.len() == RECENT_COUNT_MAX {
                ranges.recent.pop_front();
            }
            ranges.recent.push_back(write.key);
        }
    }

    /// Reports that garbage collection has removed versions of a key. A clear that hid them may be forgotten next.
    pub fn note_collected(&self, key: &[u8]) {
        self.rows.remove(key);
    }

    /// Reports that tables or indexes were emptied or altered.
    pub fn note_changed(&self, ids: &[u32]) {
        self.miss(|table| ids.contains(&table));
        self.forget_ranges(|key| id_of(key).is_none_or(|id| ids.contains(&id)));
    }

    /// Reports that tables or indexes got too many versions to name them.
    pub fn note_loaded(&self, ids: &[u32]) {
        self.rows.forget();
        self.note_changed(ids);
    }

    /// Reports that the replica has another family.
    pub fn note_replaced(&self) {
        self.rows.forget();
        self.miss(|_| true);
        self.forget_ranges(|_| true);
    }

    /// Reports the writes to a table for as long as the result lives.
    pub fn watch(&self, table: u32) -> Arc<Watch> {
        let watch = Arc::new(Watch::new(table));
        self.ranges.lock().watches.push(Arc::downgrade(&watch));
        watch
    }

    fn miss(&self, is_changed: impl Fn(u32) -> bool) {
        let ranges = self.ranges.lock();
        let watches = ranges.watches.iter().filter_map(Weak::upgrade);
        watches
            .filter(|watch| is_changed(watch.table))
            .for_each(|watch| watch.miss());
    }

    fn forget_ranges(&self, is_forgotten: impl Fn(&[u8]) -> bool) {
        let mut ranges = self.ranges.lock();
        ranges.gaps.remove_where(&is_forgotten);
        ranges.segments.remove_where(&is_forgotten);
        // Every ticket is older than the recent keys from here on.
        ranges.recent.clear();
        self.write_count.fetch_add(1, Ordering::AcqRel);
    }

    /// To be called before the view is taken whose content is to be cached (RC2).
    pub fn ticket(&self) -> Ticket {
        Ticket(self.write_count.load(Ordering::Acquire))
    }

    /// The ranges, unless something may have been written between two bounds since a ticket (RC2).
    fn lock_unchanged(&self, ticket: Ticket, (from, to): (&[u8], &[u8])) -> Option<MutexGuard<'_, Ranges>> {
        let ranges = self.ranges.lock();
        let missed = usize::try_from(self.ticket().0 - ticket.0).ok()?;
        let mut since = ranges.recent.range(ranges.recent.len().checked_sub(missed)?..);
        let is_changed = since.any(|key| &key[..] < to && reaches(key, from));
        (!is_changed).then_some(ranges)
    }
}

/// Whether a key may have versions at or above a bound.
fn reaches(key: &[u8], bound: &[u8]) -> bool {
    bound <= key || (bound.starts_with(key) && bound.len() <= key.len() + TIMESTAMP_SIZE)
}

/// A number that no other part of a cache in this process has.
fn next_id() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}
