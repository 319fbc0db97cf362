//! Opening a data directory: it is locked, verified, and only then changed.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rocksdb::ColumnFamilyDescriptor;

use super::directory::{self, DirectoryLock, State};
use super::files::{self, Kind};
use super::verify::{Verified, verify};
use super::watermark::{Mark, Watermark};
use super::{Db, Engine, EngineError, EngineOptions, Family, LOCAL_FAMILY, LOG_FAMILY};
use super::{damage, family, numbering, options, reader, record_types, stats};

impl Engine {
    /// Opens a data directory, or creates one where there has never been one.
    ///
    /// # Errors
    /// [`EngineError::Damaged`], [`EngineError::InUse`], [`EngineError::NewerFormat`] and [`EngineError::NotADataDirectory`]
    /// leave the directory as it was. Otherwise what RocksDB says.
    pub fn open(path: impl AsRef<Path>, options: EngineOptions) -> Result<Arc<Engine>, EngineError> {
        let path = path.as_ref();
        let mut lock = DirectoryLock::acquire(path)?;
        let state = directory::state(path)?;
        let verified = match state {
            State::New => None,
            State::Initialised { .. } => Some(verify(path, options.verify_bytes_max)?),
        };
        record_types::patch(&path.join("db"))?;
        if let Some(verified) = verified.as_ref().filter(|verified| verified.has_gap) {
            drop_wals_behind_gap(path, verified)?;
        }
        directory::take_over(path, &mut lock, state)?;
        let engine = Engine::open_verified(path, Arc::new(lock), options, verified)?;
        directory::finish(path, state)?;
        Ok(Arc::new(engine))
    }

    /// Verifies a data directory that is not open, and changes nothing. Reads about `table_bytes_max` of its table files at most.
    ///
    /// # Errors
    /// As [`open`](Self::open); [`EngineError::NotADataDirectory`] also where `open` would create one.
    pub fn verify(path: &Path, table_bytes_max: u64) -> Result<(), EngineError> {
        let _lock = DirectoryLock::acquire_existing(path)?;
        directory::state(path)?;
        verify(path, table_bytes_max).map(drop)
    }

    /// Whether a directory holds a database, or what is left of one.
    pub fn is_initialised(path: &Path) -> bool {
        directory::is_initialised(path)
    }

    /// Opens RocksDB for writing; without `verified`, creates it.
    fn open_verified(
        path: &Path,
        lock: Arc<DirectoryLock>,
        options: EngineOptions,
        verified: Option<Verified>,
    ) -> Result<Engine, EngineError> {
        let db_path = path.join("db");
        let resources = options::Resources::new(&options);
        let mut db_options = options::database(&options, &resources);
        db_options.create_if_missing(verified.is_none());
        db_options.create_missing_column_families(verified.is_none());
        let is_verified_whole = verified.as_ref().is_none_or(|verified| verified.is_complete);
        let (mark, mut others) = verified.map_or((None, Vec::new()), |verified| (verified.mark, verified.families));
        others.retain(|name| name != LOCAL_FAMILY && name != LOG_FAMILY);
        let mut descriptors = vec![
            ColumnFamilyDescriptor::new(LOCAL_FAMILY, options::local_family(&resources)),
            ColumnFamilyDescriptor::new(LOG_FAMILY, options::log_family(&options, &resources)),
        ];
        let shard_family = |name| ColumnFamilyDescriptor::new(name, options::shard_family(&options, &resources));
        descriptors.extend(others.iter().map(shard_family));
        let db = Arc::new(Db::open_cf_descriptors(&db_options, &db_path, descriptors)?);
        // RocksDB has flushed what it replayed, so all that it holds is durable (W1).
        let found = numbering::read(&db)?;
        let mark = Mark {
            database: crc32fast::hash(&db.get_db_identity()?),
            numbers: found.complete,
            ..mark.unwrap_or_default()
        };
        let (watermark, syncer) = Watermark::open(path, mark)?;
        assert!(lock.syncer.set(syncer).is_ok(), "a lock serves one engine");
        let reports = Arc::new(damage::Reports::new(&db_path));
        let engine = Engine {
            log: Family::bind(&db, &lock, &reports, LOG_FAMILY)?,
            local: Family::bind(&db, &lock, &reports, LOCAL_FAMILY)?,
            db,
            options,
            resources,
            free_space: directory::FreeSpace::new(path),
            path: path.to_path_buf(),
            families: Mutex::new(HashMap::new()),
            scratch: Mutex::new(None),
            stats: stats::Counters::default(),
            reports,
            is_verified_whole,
            numbers: Mutex::new(found.complete),
            watermark,
            _lock: lock,
        };
        if found.family_count < 2 {
            engine.begin_numbering(found.complete)?;
        }
        engine.drop_abandoned(&others)?;
        engine.watermark.sync()?;
        Ok(engine)
    }

    /// Drops families that are not current (E1): a crash came between their creation and their switch, or between a
    /// switch and the removal of what it replaced.
    fn drop_abandoned(&self, names: &[String]) -> Result<(), EngineError> {
        for name in names {
            let current = match family::parse_name(name) {
                Some((shard, generation)) => self.current_generation(shard)? == Some(generation),
                None => false,
            };
            if !current {
                tracing::info!(family = %name, "dropping an abandoned column family");
                self.remove(name)?;
            }
        }
        Ok(())
    }
}

/// A power cut can take the unsynced end of one write-ahead log and leave the start of the next. RocksDB would replay that,
/// and so leave a gap in the Raft log.
fn drop_wals_behind_gap(path: &Path, verified: &Verified) -> Result<(), EngineError> {
    let db_path = path.join("db");
    let synced = verified.mark.as_ref().map(|mark| mark.numbers).unwrap_or_default();
    let prefix = reader::replay_prefix(&db_path, &db_path, &path.join("replay.tmp"))?;
    let Some(prefix) = prefix.filter(|prefix| prefix.numbers.short_of(synced) == 0) else {
        let reason = "records are missing in the middle of a log";
        return Err(EngineError::damaged(db_path.join("*.log"), reason));
    };
    for number in prefix.left_out.iter().rev() {
        files::remove_file(&Kind::Wal.path(&db_path, *number))?;
    }
    files::sync_directory(&db_path)
}
