//! Column cache: the decoded columns of all segments of the process, within one limit.

use std::any::Any;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use crate::memory::{self, caches};

/// Bytes of a typical column, from which the cache derives its number of shards.
const COLUMN_BYTES: usize = 256 << 10;
/// What an entry costs beside its values.
const ENTRY_BYTES: usize = 512;

/// The values of one column in a segment, in the form that the query engine gives them.
pub type Column = Arc<dyn Any + Send + Sync>;

#[derive(Clone)]
struct Size;

impl Weighter<(u64, Bytes), (Column, usize)> for Size {
    fn weight(&self, (_, name): &(u64, Bytes), (_, size): &(Column, usize)) -> u64 {
        (name.len() + size + ENTRY_BYTES) as u64
    }
}

static COLUMNS: LazyLock<Cache<(u64, Bytes), (Column, usize), Size>> = LazyLock::new(|| {
    let capacity = memory::limits().column_cache;
    Cache::with_weighter(capacity / COLUMN_BYTES, capacity as u64, Size)
});

pub(super) fn get(segment: u64, name: &Bytes) -> Option<Column> {
    COLUMNS.get(&(segment, name.clone())).map(|(column, _)| column)
}

pub(super) fn insert(segment: u64, name: &Bytes, column: Column, size: usize) {
    if caches::may_grow() {
        COLUMNS.insert((segment, name.clone()), (column, size));
    }
}

pub(super) fn remove(segment: u64, name: &Bytes) {
    COLUMNS.remove(&(segment, name.clone()));
}

pub(super) fn size() -> usize {
    COLUMNS.weight() as usize
}

pub(super) fn clear() {
    COLUMNS.clear();
}
