//! Engine: one RocksDB per data directory, which every layer above ends in.
//!
//! ```text
//!   DIR/VERSION   format of the directory, checked before RocksDB is opened
//!   DIR/SYNCED    how much of the write-ahead log and the manifest has been synced
//!   DIR/LOCK      held (flock) while a process has the directory open
//!   DIR/db        RocksDB:
//!        default         local metadata: identity, current family names      WAL, synced
//!        raft-log        log, votes and committed ids of all groups          WAL, synced by one writer
//!        shard-7.0003    state machine of group 7, third generation          no WAL: replayed from the log
//!   DIR/tmp       snapshot files on their way in or out; emptied on open
//! ```
//!
//! The engine moves bytes; what they mean is said in `storage/FORMAT.md`.
//!
//! # Invariants
//!
//! - **E1** A family is current exactly when local metadata says so. A snapshot is installed into a family of the next
//!   generation, made durable, and becomes current by one synced write ([`Engine::switch_family`]); a family that is not
//!   current when the directory is opened was abandoned and is dropped.
//! - **E2** Writes to one family become durable in the order they were made: a memtable holds whole batches, and memtables
//!   of a family are flushed in order. So a state machine written without WAL is, after a crash, some prefix of its
//!   batches, and says itself which one (consensus C1, C2). Families are independent of each other, hence no atomic flush.
//! - **E3** [`Engine::sync_log`] makes every earlier [`Durability::Logged`] write durable. It does not hold RocksDB's write
//!   queue while the device works, so state machines go on applying during a sync; a write with RocksDB's own `sync`
//!   option would make each of them wait for it.
//! - **E4** A directory opens only if it holds every write that was reported durable, and a refusal changes nothing. Logged
//!   batches are numbered, the watermark in `SYNCED` records the last synced one, and a read-only replay must reach it.
//!
//! # Why one RocksDB
//!
//! One WAL means one flush for the proposals of all groups. A RocksDB per shard would cost a flush per shard and commit,
//! and its own memory budget each.

mod batch;
mod damage;
mod directory;
mod error;
mod family;
mod files;
mod load;
mod memory;
mod numbering;
mod open;
mod options;
mod pressure;
mod properties;
mod reader;
mod reclaim;
mod record_types;
mod salvage;
mod scrub;
mod sst;
mod stats;
mod verify;
mod view;
mod watermark;
mod worker;

#[cfg(test)]
mod damage_tests;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use rocksdb::{AsColumnFamilyRef, DBWithThreadMode, FlushOptions, MultiThreaded, WriteOptions};

pub use batch::Batch;
pub use damage::Damage;
pub use error::EngineError;
pub use family::Family;
pub use load::Loader;
pub use memory::MemoryUse;
pub use options::EngineOptions;
pub use properties::Property;
pub use salvage::{Losses, Salvage};
pub use scrub::{Scrub, ScrubOptions};
pub use stats::EngineStats;
pub use view::{Cursor, Pinned, Snapshot, View};

/// RocksDB with families that may be created and dropped while others are in use.
pub(crate) type Db = DBWithThreadMode<MultiThreaded>;

/// Column family of the Raft log of all groups.
const LOG_FAMILY: &str = "raft-log";
/// Column family of what running transactions set aside; abandoned by definition when the directory is opened.
const SCRATCH_FAMILY: &str = "scratch";
/// Column family of local metadata; RocksDB creates it in any case.
const LOCAL_FAMILY: &str = "default";

/// How long a free-space measurement is good for: `statvfs` is cheap, but not per proposal cheap.
const FREE_SPACE_CHECK_MS: u64 = 500;

/// What a write survives once it has returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Nothing: for state machines, whose log is replayed. Durable after [`Engine::flush`] of its family.
    Replayed,
    /// The process's death; the machine's after the next [`Engine::sync_log`].
    Logged,
    /// The machine's death.
    Synced,
}

/// An open data directory. Cheap to share; closes when the last clone, family, view and cursor is gone.
pub struct Engine {
    db: Arc<Db>,
    options: EngineOptions,
    resources: options::Resources,
    path: PathBuf,
    log: Family,
    local: Family,
    /// Serialises creation, switch and removal of families.
    families: Mutex<HashMap<u64, Family>>,
    scratch: Mutex<Option<Family>>,
    stats: stats::Counters,
    reports: Arc<damage::Reports>,
    /// Whether opening has read all table files.
    is_verified_whole: bool,
    /// The last logged batches. Held while one is written, so that their numbers follow the log's order.
    numbers: Mutex<numbering::Numbers>,
    watermark: Arc<watermark::Watermark>,
    free_space: directory::FreeSpace,
    /// Dropped last: the directory is ours until RocksDB has closed.
    _lock: Arc<directory::DirectoryLock>,
}

impl Engine {
    /// The data directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Where temporary files go. It is emptied when the data directory is opened.
    pub fn temporary_directory(&self) -> PathBuf {
        self.path.join("tmp")
    }

    /// The family of the Raft log of all groups.
    pub fn log(&self) -> &Family {
        &self.log
    }

    // ---- local metadata ----

    /// Reads a value of local metadata. Keys that begin with `family/` are the engine's own.
    pub fn local_get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        Ok(self.local.newest().get(key)?.map(|value| value.to_vec()))
    }

    /// Writes a value of local metadata; on return it is durable.
    pub fn local_put(&self, key: &[u8], value: &[u8]) -> Result<(), EngineError> {
        let mut batch = Batch::new();
        batch.put(&self.local, key, value);
        self.write(batch, Durability::Synced)
    }

    /// Records outside RocksDB whether this node belongs to a cluster of several nodes, so that it is still known when the
    /// database is damaged: see [`Salvage::has_peers`].
    pub fn record_peers(&self, has_peers: bool) -> Result<(), EngineError> {
        self.watermark.set_has_peers(has_peers)
    }

    // ---- families ----

    fn bind(&self, name: &str) -> Result<Family, EngineError> {
        Family::bind(&self.db, &self._lock, &self.reports, name)
    }

    /// Drops a column family, and with it the damage that was found in it.
    fn remove(&self, name: &str) -> Result<(), EngineError> {
        self.db.drop_cf(name)?;
        self.reports.withdraw(name);
        Ok(())
    }

    fn current_generation(&self, shard: u64) -> Result<Option<u32>, EngineError> {
        let key = family::local_key(shard);
        match self.local_get(&key)? {
            None => Ok(None),
            Some(bytes) => match <[u8; 4]>::try_from(bytes.as_slice()) {
                Ok(bytes) => Ok(Some(u32::from_be_bytes(bytes))),
                Err(_) => Err(EngineError::Corrupted(format!(
                    "generation of shard {shard} has {} bytes",
                    bytes.len()
                ))),
            },
        }
    }

    /// The current family of a shard, created if there is none.
    ///
    /// # Errors
    /// What RocksDB says.
    pub fn family(&self, shard: u64) -> Result<Family, EngineError> {
        let mut families = self.families.lock();
        if let Some(family) = families.get(&shard) {
            return Ok(family.clone());
        }
        let family = match self.current_generation(shard)? {
            Some(generation) => self.bind(&family::name(shard, generation))?,
            None => {
                let (family, generation) = self.create_family(shard)?;
                self.local_put(&family::local_key(shard), &generation.to_be_bytes())?;
                family
            }
        };
        families.insert(shard, family.clone());
        Ok(family)
    }

    /// Shards that have a current family here.
    pub fn shards(&self) -> Result<Vec<u64>, EngineError> {
        let mut cursor = self.local.newest().cursor(Some(family::LOCAL_PREFIX), None)?;
        let mut shards = Vec::new();
        cursor.seek(family::LOCAL_PREFIX);
        while let Some((key, _)) = cursor.item() {
            let Some(shard) = family::parse_local_key(key) else {
                break;
            };
            shards.push(shard);
            cursor.next();
        }
        cursor.status()?;
        Ok(shards)
    }

    /// Creates an empty family of a later generation than any there is.
    fn create_family(&self, shard: u64) -> Result<(Family, u32), EngineError> {
        let mut generation = self.current_generation(shard)?.unwrap_or(0) + 1;
        while self.db.cf_handle(&family::name(shard, generation)).is_some() {
            generation += 1;
        }
        let name = family::name(shard, generation);
        self.db
            .create_cf(&name, &options::shard_family(&self.options, &self.resources))?;
        self.watermark.record_manifest()?;
        let family = self.bind(&name)?;
        Ok((family, generation))
    }

    /// Creates an empty family of a later generation, to be filled and then made current by [`switch_family`](Self::switch_family),
    /// or given up by [`abandon_family`](Self::abandon_family). Several may be filled at a time.
    pub fn stage_family(&self, shard: u64) -> Result<Family, EngineError> {
        let _families = self.families.lock();
        Ok(self.create_family(shard)?.0)
    }

    /// Makes a staged family the shard's current one, and drops the one it replaces (E1). What was written to it is made
    /// durable first. Handles to the old family go on reading the old state until they are dropped.
    pub fn switch_family(&self, staged: &Family) -> Result<(), EngineError> {
        let Some((shard, generation)) = staged.shard() else {
            return Err(EngineError::Corrupted("only a shard's family can be switched".into()));
        };
        let mut families = self.families.lock();
        self.flush(staged)?;
        let old = self.current_generation(shard)?;
        self.local_put(&family::local_key(shard), &generation.to_be_bytes())?;
        families.insert(shard, staged.clone());
        if let Some(old) = old.filter(|old| *old != generation) {
            self.remove(&family::name(shard, old))?;
        }
        Ok(())
    }

    /// Whether a shard has a current family here.
    ///
    /// # Errors
    /// Local metadata cannot be read.
    pub fn has_family(&self, shard: u64) -> Result<bool, EngineError> {
        Ok(self.current_generation(shard)?.is_some())
    }

    /// Whether a family is its shard's current one: neither staged, nor replaced, nor dropped.
    ///
    /// # Errors
    /// Local metadata cannot be read.
    pub fn is_current(&self, family: &Family) -> Result<bool, EngineError> {
        let Some((shard, generation)) = family.shard() else {
            return Ok(true);
        };
        Ok(self.current_generation(shard)? == Some(generation))
    }

    /// Drops a staged family that is not going to be current. Without effect on one that is.
    ///
    /// # Errors
    /// What RocksDB says; then it is dropped when the directory is opened again.
    pub fn abandon_family(&self, staged: &Family) -> Result<(), EngineError> {
        let _families = self.families.lock();
        let Some((shard, generation)) = staged.shard() else {
            return Err(EngineError::Corrupted("only a shard's family can be abandoned".into()));
        };
        let name = family::name(shard, generation);
        // Another one may have been staged under its name since.
        let is_there = self
            .db
            .cf_handle(&name)
            .is_some_and(|handle| handle.inner() == staged.handle().inner());
        if is_there && self.current_generation(shard)? != Some(generation) {
            self.remove(&name)?;
        }
        Ok(())
    }

    /// Removes a shard's family and all that is in it.
    pub fn drop_family(&self, shard: u64) -> Result<(), EngineError> {
        let mut families = self.families.lock();
        families.remove(&shard);
        if let Some(generation) = self.current_generation(shard)? {
            let mut batch = Batch::new();
            batch.delete(&self.local, &family::local_key(shard));
            self.write(batch, Durability::Synced)?;
            self.remove(&family::name(shard, generation))?;
        }
        Ok(())
    }

    /// A family for what need not survive the process: what running transactions set aside. Made when it is first asked
    /// for; write to it as [`Durability::Replayed`]. It is dropped when the directory is opened again.
    pub fn scratch(&self) -> Result<Family, EngineError> {
        let mut scratch = self.scratch.lock();
        if let Some(family) = scratch.as_ref() {
            return Ok(family.clone());
        }
        self.db
            .create_cf(SCRATCH_FAMILY, &options::shard_family(&self.options, &self.resources))?;
        let family = self.bind(SCRATCH_FAMILY)?;
        *scratch = Some(family.clone());
        Ok(family)
    }

    // ---- writing ----

    /// Writes a batch atomically; readers see all of it or nothing. A batch belongs to families of one durability.
    pub fn write(&self, mut batch: Batch, durability: Durability) -> Result<(), EngineError> {
        let bytes = batch.bytes();
        if durability == Durability::Replayed {
            self.write_batch(batch, durability)?;
        } else {
            let mut numbers = self.numbers.lock();
            let mut next = *numbers;
            next.log = numbering::stamp(&mut batch, &self.log, next.log);
            if durability == Durability::Synced {
                next.local = numbering::stamp(&mut batch, &self.local, next.local);
            }
            self.write_batch(batch, durability)?;
            *numbers = next;
            if durability == Durability::Synced {
                self.watermark.raise(next)?;
            }
        }
        self.stats.wrote(durability, bytes);
        Ok(())
    }

    fn write_batch(&self, batch: Batch, durability: Durability) -> Result<(), EngineError> {
        let mut options = WriteOptions::default();
        match durability {
            Durability::Replayed => options.disable_wal(true),
            Durability::Logged => {}
            Durability::Synced => options.set_sync(true),
        }
        let written = self.db.write_opt(batch.into_inner(), &options);
        written.map_err(|error| self.reports.write_failed(&self.db, error))
    }

    /// Makes every earlier [`Durability::Logged`] write durable (E3).
    pub fn sync_log(&self) -> Result<(), EngineError> {
        let started = Instant::now();
        let written = *self.numbers.lock();
        self.db.flush_wal(true)?;
        self.watermark.raise(written)?;
        self.stats.synced(started.elapsed());
        Ok(())
    }

    /// Makes everything written to one family durable, and waits for it.
    pub fn flush(&self, family: &Family) -> Result<(), EngineError> {
        let mut options = FlushOptions::default();
        options.set_wait(true);
        let flushed = pressure::check_running(&self.db).and_then(|()| self.db.flush_cf_opt(family.handle(), &options));
        flushed.map_err(|error| self.reports.write_failed(&self.db, error))?;
        self.watermark.record_manifest()
    }

    /// Makes everything durable: the next start has nothing to replay.
    pub fn flush_all(&self) -> Result<(), EngineError> {
        let families: Vec<Family> = self.families.lock().values().cloned().collect();
        for family in &families {
            self.flush(family)?;
        }
        self.sync_log()?;
        self.watermark.sync()
    }

    /// Reclaims the space of deleted and overwritten keys of a family in a range; slow.
    pub fn compact(&self, family: &Family, from: Option<&[u8]>, to: Option<&[u8]>) {
        if pressure::check_running(&self.db).is_ok() {
            self.db.compact_range_cf(family.handle(), from, to);
        }
    }

    // ---- reading ----

    /// A consistent state of all families at this moment.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot::new(&self.db, &self._lock)
    }

    /// Bytes free on the device of the data directory, at most half a second old.
    pub fn free_bytes(&self) -> Result<u64, EngineError> {
        self.free_space.bytes(FREE_SPACE_CHECK_MS)
    }

    /// Whether less than the reserve is free: proposals and bulk statements are refused then (53100), so that what is
    /// already promised can still be written.
    pub fn below_reserve(&self) -> bool {
        // If the device cannot be asked, the write itself will say what is wrong.
        self.free_bytes()
            .is_ok_and(|free| free < self.options.free_space_reserve_bytes)
    }

    /// Counters since the directory was opened.
    pub fn stats(&self) -> EngineStats {
        self.stats.read()
    }
}
