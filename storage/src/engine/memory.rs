//! What the node's memory budget is used for, for metrics and `cambium.memory`.

use super::Engine;
use crate::memory::{self, Purpose, heap};

/// One part of the budget.
#[derive(Clone, Copy, Debug)]
pub struct MemoryUse {
    /// Name of the part.
    pub part: &'static str,
    /// Bytes in use.
    pub used_bytes: usize,
    /// Bytes it may use. Queries, writes and locks share theirs, which are part of the heap's.
    pub limit_bytes: usize,
}

impl Engine {
    /// The whole budget, followed by its parts.
    pub fn memory_use(&self) -> [MemoryUse; 8] {
        let limits = memory::limits();
        let (heap, (cache, memtables)) = (heap::allocated(), self.resources.used_bytes());
        let parts = [
            ("total", heap + cache + memtables, limits.total),
            ("block cache", cache, self.options.block_cache_bytes),
            ("memtables", memtables, self.options.write_buffers_bytes),
            ("heap", heap, limits.heap),
            ("queries", memory::granted(Purpose::Queries), limits.pool),
            ("writes", memory::granted(Purpose::Writes), limits.pool),
            ("locks", memory::granted(Purpose::Locks), limits.pool),
            ("vector indexes", memory::granted(Purpose::Indexes), limits.pool),
        ];
        parts.map(|(part, used_bytes, limit_bytes)| MemoryUse {
            part,
            used_bytes,
            limit_bytes,
        })
    }
}
