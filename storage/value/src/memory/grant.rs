//! Grant: a share of the memory pool, returned when it is dropped.
//!
//! ```text
//!   pool in use   0 ──────── 1/3 ──────── 2/3 ─────── 7/8 ─── 1
//!   can spill     any size   │ equal shares │ refused
//!   cannot spill  any size                            │ refused
//!   locks         any size                                    │
//! ```
//! So those that can spill never starve those that cannot, and queries never starve locks.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::{heap, limits};

/// Grants are multiples of this, rounded down, so that small statements never touch the shared counters.
const STEP_BYTES: usize = 128 << 10;

/// What a holder that can spill always gets: with less it would write more than it works.
const SPILLING_BYTES_MIN: usize = 1 << 20;

static GRANTED: [AtomicUsize; 4] = [const { AtomicUsize::new(0) }; 4];
/// Grants of holders that can spill.
static SPILLING_COUNT: AtomicUsize = AtomicUsize::new(0);

/// What memory is granted for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Operators of either engine.
    Queries,
    /// Uncommitted writes of transactions.
    Writes,
    /// Lock tables.
    Locks,
    /// Indexes that are kept in memory.
    Indexes,
}

/// Bytes that are granted for a purpose.
pub fn granted(purpose: Purpose) -> usize {
    GRANTED[purpose as usize].load(Ordering::Relaxed)
}

/// Two threads may both see the last of the pool as free; the headroom of the budget covers that.
fn granted_in_all() -> usize {
    GRANTED.iter().map(|bytes| bytes.load(Ordering::Relaxed)).sum()
}

/// A share of the memory pool.
#[derive(Debug)]
pub struct Grant {
    purpose: Purpose,
    bytes: usize,
    /// Whether it is counted in [`SPILLING_COUNT`].
    is_spilling: bool,
}

impl Grant {
    /// An empty grant.
    pub const fn new(purpose: Purpose) -> Grant {
        Grant {
            purpose,
            bytes: 0,
            is_spilling: false,
        }
    }

    /// Records what the holder has, whether or not the pool has room.
    pub fn resize(&mut self, bytes: usize) {
        let bytes = bytes - bytes % STEP_BYTES;
        let granted = &GRANTED[self.purpose as usize];
        if bytes > self.bytes {
            granted.fetch_add(bytes - self.bytes, Ordering::Relaxed);
        } else if bytes < self.bytes {
            granted.fetch_sub(self.bytes - bytes, Ordering::Relaxed);
        }
        self.bytes = bytes;
        if bytes == 0 && std::mem::take(&mut self.is_spilling) {
            SPILLING_COUNT.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Resizes the grant of a holder that cannot spill, if there is room.
    #[must_use]
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        let fits = !self.grows_to(bytes) || (self.pool_after(bytes) <= limits().pool / 8 * 7 && can_double(bytes));
        if fits {
            self.resize(bytes);
        }
        fits
    }

    /// Resizes the grant of a holder that can spill, if that is within its fair share.
    #[must_use]
    pub fn try_resize_fairly(&mut self, bytes: usize) -> bool {
        if self.grows_to(bytes) {
            if !std::mem::replace(&mut self.is_spilling, true) {
                SPILLING_COUNT.fetch_add(1, Ordering::Relaxed);
            }
            if bytes > SPILLING_BYTES_MIN && !self.is_fair(bytes) {
                return false;
            }
        }
        self.resize(bytes);
        true
    }

    /// The size that a lock table may grow to now.
    pub fn ceiling(&self) -> usize {
        self.bytes + STEP_BYTES + limits().pool.saturating_sub(granted_in_all())
    }

    fn grows_to(&self, bytes: usize) -> bool {
        bytes >= self.bytes + STEP_BYTES
    }

    fn pool_after(&self, bytes: usize) -> usize {
        (granted_in_all() - self.bytes).saturating_add(bytes)
    }

    fn is_fair(&self, bytes: usize) -> bool {
        let limits = limits();
        let (third, used) = (limits.pool / 3, self.pool_after(bytes));
        let share = 2 * third / SPILLING_COUNT.load(Ordering::Relaxed).max(1);
        let is_within_share = used <= third || (used <= 2 * third && bytes <= share);
        is_within_share && heap::has_room(limits.heap / 4) && can_double(bytes)
    }
}

/// Whether the heap has room for a vector or hash table of this size to move into one of twice the size.
fn can_double(bytes: usize) -> bool {
    heap::has_room(bytes.saturating_mul(2))
}

impl Drop for Grant {
    fn drop(&mut self) {
        self.resize(0);
    }
}
