//! Caches on the heap. They grow only while half of it is free, and are emptied when anything else needs their room.

use std::sync::OnceLock;

use super::{heap, limits};

/// How the budget reaches the caches, which belong to a higher crate. Neither function may ask for room.
#[derive(Clone, Copy)]
pub struct Caches {
    /// Bytes that they hold.
    pub size: fn() -> usize,
    /// Empties them.
    pub clear: fn(),
}

static CACHES: OnceLock<Caches> = OnceLock::new();

/// Announces the caches of the process. Later calls have no effect.
pub fn register(caches: Caches) {
    CACHES.get_or_init(|| caches);
}

/// Whether a cache may take another entry.
pub fn may_grow() -> bool {
    heap::allocated() <= limits().heap / 2
}

/// Empties the caches if that frees at least so many bytes, and says whether it did.
pub(super) fn give_up(bytes: usize) -> bool {
    let caches = CACHES.get().filter(|caches| (caches.size)() >= bytes);
    caches.inspect(|caches| (caches.clear)()).is_some()
}
