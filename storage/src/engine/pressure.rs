//! Write pressure: whether RocksDB stalls writes, or is about to.
//!
//! A stall holds up every writer of the database, the Raft log included. So bulk writers wait a little before RocksDB would.

use rocksdb::{ErrorKind, WriteBatch, WriteOptions};

use super::{Batch, Db, Durability, Engine, EngineError, Family};

/// Unflushed memtables of a family from which bulk writers wait. RocksDB delays all writes from three.
const IMMUTABLE_MEMTABLES_MAX: u64 = 2;
/// The same for files in level 0. RocksDB delays all writes from twenty.
const LEVEL0_FILES_MAX: u64 = 16;

/// Fails if a full device has stopped RocksDB. To be called before anything that asks for a flush.
///
/// RocksDB resumes only once its flush thread is idle, and that thread sleeps for a second after each flush that it refuses. So a
/// caller who retries a flush would keep the database stopped for ever.
pub(super) fn check_running(db: &Db) -> Result<(), rocksdb::Error> {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    options.set_no_slowdown(true);
    match db.write_opt(WriteBatch::default(), &options) {
        Err(error) if error.kind() != ErrorKind::Incomplete => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

impl Engine {
    /// Writes a batch as [`Durability::Replayed`], unless RocksDB stalls writes. Returns whether it was written.
    ///
    /// # Errors
    /// As [`Engine::write`].
    pub fn try_write_replayed(&self, batch: Batch) -> Result<bool, EngineError> {
        let bytes = batch.bytes();
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        options.set_no_slowdown(true);
        match self.db.write_opt(batch.into_inner(), &options) {
            Ok(()) => {
                self.stats.wrote(Durability::Replayed, bytes);
                Ok(true)
            }
            Err(error) if error.kind() == ErrorKind::Incomplete => Ok(false),
            Err(error) => Err(self.reports.write_failed(&self.db, error)),
        }
    }

    /// Whether flushes or compactions are so far behind that bulk writers should wait.
    pub fn is_congested(&self) -> bool {
        let read = |family: &Family, name: &str| {
            let value = self.db.property_int_value_cf(family.handle(), name);
            value.ok().flatten().unwrap_or(0)
        };
        let has_many_files = |family: &Family| read(family, "rocksdb.num-files-at-level0") >= LEVEL0_FILES_MAX;
        let is_behind = |family: &Family| {
            read(family, "rocksdb.num-immutable-mem-table") >= IMMUTABLE_MEMTABLES_MAX || has_many_files(family)
        };
        // These two locks are held while a family is made or flushed, which is not waited for here.
        let shards = self
            .families
            .try_lock()
            .map(|shards| shards.values().cloned().collect::<Vec<_>>());
        let scratch = self.scratch.try_lock().and_then(|scratch| scratch.clone());
        read(&self.log, "rocksdb.is-write-stopped") > 0
            || read(&self.log, "rocksdb.actual-delayed-write-rate") > 0
            || has_many_files(&self.log)
            || shards.iter().flatten().chain(&scratch).any(is_behind)
    }
}
