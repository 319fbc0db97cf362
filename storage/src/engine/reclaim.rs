//! Reclaiming space: gives deleted keys back to the file system now, instead of at some later compaction.
//!
//! A compaction needs room for its output before it frees its input. So only ranges with deletions are compacted, and a long
//! range is compacted one table file at a time.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use super::{Engine, EngineError, Family};
use crate::mvcc::HEADER_SIZE;

/// The part of the reserve that nothing may use, at most: commits that are decided must still be logged.
const LAST_RESERVE_BYTES_MAX: u64 = 16 << 20;

/// Size of a memtable while space is short.
const SMALL_MEMTABLE_BYTES: usize = 4 << 20;

/// The first and last deleted key of each table and index of a family, since it was last reclaimed.
#[derive(Default)]
pub(super) struct Deleted(Mutex<BTreeMap<Vec<u8>, Span>>);

/// A first and a last key.
type Span = (Vec<u8>, Vec<u8>);

impl Family {
    /// Notes that a key is deleted, for [`Engine::reclaim`].
    pub fn note_deleted(&self, key: &[u8]) {
        let header = &key[..key.len().min(HEADER_SIZE)];
        let mut spans = self.deleted().0.lock();
        match spans.get_mut(header) {
            Some((first, _)) if key < first.as_slice() => key.clone_into(first),
            Some((_, last)) if key > last.as_slice() => key.clone_into(last),
            Some(_) => {}
            None => drop(spans.insert(header.to_vec(), (key.to_vec(), key.to_vec()))),
        }
    }

    /// Whether keys were noted as deleted since the last [`Engine::reclaim`].
    pub fn has_deleted(&self) -> bool {
        !self.deleted().0.lock().is_empty()
    }
}

impl Engine {
    /// Whether so little of the reserve is left that even writes which make room are refused.
    pub fn is_reserve_exhausted(&self) -> bool {
        let last = (self.options.free_space_reserve_bytes / 8).min(LAST_RESERVE_BYTES_MAX);
        self.free_bytes().is_ok_and(|free| free < last)
    }

    /// Makes memtables small. Each flush begins a write-ahead log, for which RocksDB allocates the size of a memtable ahead: that
    /// could take all the space which the flush itself needs.
    ///
    /// # Errors
    /// What RocksDB says.
    pub fn shrink_memtables(&self) -> Result<(), EngineError> {
        self.resize_memtables(self.options.memtable_bytes().min(SMALL_MEMTABLE_BYTES))
    }

    /// Undoes [`Self::shrink_memtables`].
    ///
    /// # Errors
    /// What RocksDB says.
    pub fn restore_memtables(&self) -> Result<(), EngineError> {
        self.resize_memtables(self.options.memtable_bytes())
    }

    fn resize_memtables(&self, bytes: usize) -> Result<(), EngineError> {
        let mut families: Vec<Family> = self.families.lock().values().cloned().collect();
        families.extend(self.scratch.lock().clone());
        let size = bytes.to_string();
        // A family that was dropped meanwhile must not keep the others as they are.
        let resize = |family: &Family| self.db.set_options_cf(family.handle(), &[("write_buffer_size", &size)]);
        let results: Vec<_> = families.iter().chain([&self.log]).map(resize).collect();
        Ok(results.into_iter().collect::<Result<(), _>>()?)
    }

    /// Frees the write-ahead log, purged Raft entries, and the keys noted by [`Family::note_deleted`]. Slow.
    ///
    /// # Errors
    /// A flush failed.
    pub fn reclaim(&self) -> Result<(), EngineError> {
        let shards: Vec<Family> = self.families.lock().values().cloned().collect();
        // Taken early: a key is noted just before its deletion is written.
        let take = |family: &Family| std::mem::take(&mut *family.deleted().0.lock());
        let deleted: Vec<_> = shards.iter().map(take).collect();
        // A file of the write-ahead log goes when both families that use it are flushed.
        self.flush(&self.local)?;
        self.flush(&self.log)?;
        let scratch = self.scratch.lock().clone();
        for family in scratch.iter().chain([&self.log]) {
            self.compact_by_files(family, None)?;
        }
        for (family, spans) in shards.iter().zip(&deleted) {
            for span in spans.values() {
                self.compact_by_files(family, Some(span))?;
            }
        }
        Ok(())
    }

    fn compact_by_files(&self, family: &Family, span: Option<&Span>) -> Result<(), EngineError> {
        let files = self.db.live_files()?.into_iter();
        let files = files.filter(|file| file.column_family_name == family.name() && file.level > 0);
        let mut cuts: Vec<Vec<u8>> = files.filter_map(|file| file.end_key).collect();
        cuts.retain(|cut| span.is_none_or(|(first, last)| first < cut && cut < last));
        cuts.sort_unstable();
        let mut from = span.map(|(first, _)| first.clone());
        for mut cut in cuts {
            self.compact(family, from.as_deref(), Some(&cut));
            // Both bounds are inclusive: this is the next key.
            cut.push(0);
            from = Some(cut);
        }
        self.compact(family, from.as_deref(), span.map(|(_, last)| last.as_slice()));
        Ok(())
    }
}
