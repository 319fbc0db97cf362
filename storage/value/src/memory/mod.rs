//! The memory budget of the process, which every layer draws on.
//!
//! ```text
//!   total ─┬─ block cache  1/8                  RocksDB's, outside Rust's allocator
//!          ├─ memtables    1/16, twice          those being flushed count on top
//!          ├─ headroom     1/4                  stacks, fragmentation, overshoot between two checks
//!          └─ heap         the rest ─┬─ pool  3/4   grants: operators, write buffers, locks
//!                                    └─ values, batches, plans, sessions, messages;
//!                                       [`caches`] in what is free
//! ```
//! Whoever holds memory in proportion to its input asks for a [`Grant`] from the pool, and spills or fails when it is
//! refused. Grants are estimates, so the allocator also [counts](heap) the real heap: statements stop when that is
//! exhausted, and a large value is [admitted](heap::admit) before it is allocated.
//!
//! Invariants
//!  M1  An allocation never fails for the budget's sake, since Rust would abort. Work is refused before it allocates.
//!  M2  A replica's state machine never consults the budget: its results must be the same on every node.
//!
//! The budget is global because the allocator is. Nodes that share a process, as in tests, share it too.

pub mod caches;
mod grant;
pub mod heap;

use std::sync::atomic::{AtomicUsize, Ordering};

pub use grant::{Grant, Purpose, granted};

const MIB: usize = 1 << 20;

/// The smallest budget that a node starts with.
pub const TOTAL_BYTES_MIN: usize = 128 * MIB;

/// Larger memtables make nothing faster, and a restart slower.
const MEMTABLES_BYTES_MAX: usize = 256 * MIB;

static TOTAL: AtomicUsize = AtomicUsize::new(4096 * MIB);

/// The parts of a budget, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The whole budget.
    pub total: usize,
    /// RocksDB's block cache.
    pub block_cache: usize,
    /// RocksDB's memtables.
    pub memtables: usize,
    /// Everything that Rust code allocates.
    pub heap: usize,
    /// The part of the heap that is given out in grants.
    pub pool: usize,
    /// The most that cached rows take of the heap.
    pub row_cache: usize,
    /// The same for cached columns.
    pub column_cache: usize,
}

impl Limits {
    fn of(total: usize) -> Limits {
        let block_cache = total / 8;
        let memtables = (total / 16).min(MEMTABLES_BYTES_MAX);
        let heap = total - total / 4 - block_cache - 2 * memtables;
        Limits {
            total,
            block_cache,
            memtables,
            heap,
            pool: heap / 4 * 3,
            row_cache: heap / 16,
            column_cache: heap / 4,
        }
    }
}

/// Sets the budget, before the data directory is opened.
pub fn set_total(bytes: usize) {
    assert!(bytes >= TOTAL_BYTES_MIN, "the budget was checked where it was parsed");
    TOTAL.store(bytes, Ordering::Relaxed);
}

/// The current budget.
pub fn limits() -> Limits {
    Limits::of(TOTAL.load(Ordering::Relaxed))
}
