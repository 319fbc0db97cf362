//! Family: a column family that can be read and named in batches without asking the engine.

use std::sync::Arc;

use rocksdb::BoundColumnFamily;

use super::damage::Reports;
use super::directory::DirectoryLock;
use super::reclaim::Deleted;
use super::{Db, EngineError, Snapshot, View};

/// Prefix of the keys in local metadata that say which generation of a shard's family is current.
pub(crate) const LOCAL_PREFIX: &[u8] = b"family/";

/// Ranges up to this size are counted when somebody asks for it.
const COUNTED_BYTES_MAX: u64 = 1 << 20;

/// Key in local metadata of a shard's current generation.
pub(crate) fn local_key(shard: u64) -> Vec<u8> {
    let mut key = LOCAL_PREFIX.to_vec();
    key.extend_from_slice(&shard.to_be_bytes());
    key
}

/// Shard of a key written by [`local_key`].
pub(crate) fn parse_local_key(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(key.strip_prefix(LOCAL_PREFIX)?.try_into().ok()?))
}

/// Shard and generation of an entry of local metadata, if its key was written by [`local_key`].
pub(crate) fn parse_local_entry((key, value): (&[u8], &[u8])) -> Option<(u64, u32)> {
    Some((parse_local_key(key)?, u32::from_be_bytes(value.try_into().ok()?)))
}

/// Name of a shard's family.
pub(crate) fn name(shard: u64, generation: u32) -> String {
    format!("shard-{shard}.{generation:04}")
}

/// Shard and generation of a name written by [`name`].
pub(crate) fn parse_name(name: &str) -> Option<(u64, u32)> {
    let (shard, generation) = name.strip_prefix("shard-")?.split_once('.')?;
    Some((shard.parse().ok()?, generation.parse().ok()?))
}

/// A column family. Clones share it; it stays readable after the engine has dropped or replaced it.
#[derive(Clone)]
pub struct Family {
    inner: Arc<Inner>,
}

/// Fields are dropped in order: the handle before the database, and the database before the directory's lock.
struct Inner {
    handle: Arc<BoundColumnFamily<'static>>,
    db: Arc<Db>,
    name: String,
    shard: Option<(u64, u32)>,
    reports: Arc<Reports>,
    deleted: Deleted,
    _lock: Arc<DirectoryLock>,
}

impl Family {
    pub(crate) fn bind(
        db: &Arc<Db>,
        lock: &Arc<DirectoryLock>,
        reports: &Arc<Reports>,
        name: &str,
    ) -> Result<Self, EngineError> {
        let handle = db
            .cf_handle(name)
            .ok_or_else(|| EngineError::Corrupted(format!("column family {name} is missing")))?;
        // SAFETY: the lifetime only keeps the handle from outliving its database. `Inner` owns both and drops the handle
        // first; no function hands the handle out by value.
        let handle =
            unsafe { std::mem::transmute::<Arc<BoundColumnFamily<'_>>, Arc<BoundColumnFamily<'static>>>(handle) };
        let inner = Inner {
            handle,
            db: db.clone(),
            name: name.to_owned(),
            shard: parse_name(name),
            reports: reports.clone(),
            deleted: Deleted::default(),
            _lock: lock.clone(),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    pub(crate) fn handle(&self) -> &Arc<BoundColumnFamily<'static>> {
        &self.inner.handle
    }

    pub(crate) fn db(&self) -> &Arc<Db> {
        &self.inner.db
    }

    pub(super) fn name(&self) -> &str {
        &self.inner.name
    }

    pub(super) fn deleted(&self) -> &Deleted {
        &self.inner.deleted
    }

    /// Converts the error of a read, and reports it if it is damage.
    pub(crate) fn read_failed(&self, error: rocksdb::Error) -> EngineError {
        self.inner.reports.read_failed(self.db(), &self.inner.name, error)
    }

    /// Shard and generation, if this is a shard's family.
    pub fn shard(&self) -> Option<(u64, u32)> {
        self.inner.shard
    }

    /// The newest state: each read sees what has been written by then.
    pub fn newest(&self) -> View {
        View::new(self.clone(), None)
    }

    /// The state at a snapshot.
    pub fn at(&self, snapshot: &Snapshot) -> View {
        View::new(self.clone(), Some(snapshot.clone()))
    }

    /// Bytes this family takes on disk and in memory, roughly.
    pub fn size_bytes(&self) -> u64 {
        let property = |name: &str| {
            self.db()
                .property_int_value_cf(self.handle(), name)
                .ok()
                .flatten()
                .unwrap_or(0)
        };
        property("rocksdb.total-sst-files-size") + property("rocksdb.cur-size-all-mem-tables")
    }

    /// Keys in this family, as RocksDB estimates them.
    pub fn key_count_estimate(&self) -> u64 {
        self.db()
            .property_int_value_cf(self.handle(), "rocksdb.estimate-num-keys")
            .ok()
            .flatten()
            .unwrap_or(0)
    }

    /// Bytes between two keys, roughly.
    ///
    /// RocksDB tells the sizes of ranges in its files only. A small range is counted instead; a larger one of which the
    /// files do not know yet is worth a file.
    pub fn range_bytes_estimate(&self, from: &[u8], to: &[u8]) -> u64 {
        let counted = match self.count_bytes(from, to) {
            Ok(bytes) => return bytes,
            Err(bytes) => bytes,
        };
        let in_files = || {
            let range = rocksdb::Range::new(from, to);
            let sizes = self.db().get_approximate_sizes_cf(self.handle(), &[range]);
            sizes.first().copied().unwrap_or(0)
        };
        let known = in_files();
        // Files are compressed.
        if known >= counted / 8 {
            return known.max(counted);
        }
        // A family that cannot be flushed now has at least what was counted.
        let _is_flushed =
            super::pressure::check_running(self.db()).is_ok() && self.db().flush_cf(self.handle()).is_ok();
        in_files().max(counted)
    }

    /// Bytes of the keys and values between two keys; as an error those counted before it was too many.
    fn count_bytes(&self, from: &[u8], to: &[u8]) -> Result<u64, u64> {
        let mut options = rocksdb::ReadOptions::default();
        options.set_iterate_upper_bound(to);
        options.fill_cache(false);
        let mut bytes = 0;
        let mut entries = self.db().raw_iterator_cf_opt(self.handle(), options);
        entries.seek(from);
        while let Some((key, value)) = entries.item() {
            bytes += (key.len() + value.len()) as u64;
            if bytes > COUNTED_BYTES_MAX {
                return Err(bytes);
            }
            entries.next();
        }
        Ok(bytes)
    }
}

impl std::fmt::Debug for Family {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.inner.shard {
            Some((shard, generation)) => f.write_str(&name(shard, generation)),
            None => f.write_str("local"),
        }
    }
}
