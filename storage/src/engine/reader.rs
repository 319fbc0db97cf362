//! Reader: a read-only RocksDB beside the engine's, for verifying and salvaging.
//!
//! It writes nothing, not even RocksDB's own log. It has no block cache, so what it returns was read from the files and has
//! passed their checksums.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rocksdb::{BlockBasedOptions, ColumnFamilyDescriptor, DBRecoveryMode, InfoLogger, LogLevel, Options, ReadOptions};

use super::damage::named_file;
use super::files::{self, Kind, Scratch};
use super::{Db, EngineError, LOCAL_FAMILY, LOG_FAMILY, numbering, record_types};

/// The engine keeps its own files open, so a reader takes few.
const OPEN_FILES_MAX: i32 = 64;
/// A scan reports its progress after so many bytes.
const STEP_BYTES: u64 = 256 << 10;

/// Options of a reader. Replay of the write-ahead log stops at the first bad record, as the engine's does.
pub(crate) fn options() -> Options {
    let mut options = Options::default();
    let mut table = BlockBasedOptions::default();
    table.disable_cache();
    options.set_block_based_table_factory(&table);
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    options.set_max_open_files(OPEN_FILES_MAX);
    options.set_max_file_opening_threads(1);
    options.set_skip_stats_update_on_db_open(true);
    // Seeking past the overwritten values of a key would skip their blocks.
    options.set_max_sequential_skip_in_iterations(u64::MAX);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options.set_info_logger(InfoLogger::new_callback_logger(LogLevel::Fatal, |_, _| ()));
    options
}

/// Returns where a reader with these options notes the first write-ahead log that it cannot replay to the end.
pub(crate) fn watch_replay(options: &mut Options) -> Arc<Mutex<Option<u64>>> {
    let first = Arc::new(Mutex::new(None));
    let noted = first.clone();
    options.set_info_logger(InfoLogger::new_callback_logger(LogLevel::Warn, move |_, message| {
        if message.contains(": dropping ") {
            let mut noted = noted.lock();
            *noted = noted.or_else(|| Kind::Wal.number(named_file(message)?));
        }
    }));
    first
}

/// Opens some families of a database, and always that of local metadata.
pub(crate) fn open(options: &Options, db_path: &Path, families: &[impl AsRef<str>]) -> Result<Db, rocksdb::Error> {
    let others = families.iter().map(AsRef::as_ref).filter(|name| *name != LOCAL_FAMILY);
    let descriptors = (others.chain([LOCAL_FAMILY])).map(|name| ColumnFamilyDescriptor::new(name, options.clone()));
    Db::open_cf_descriptors_read_only(options, db_path, descriptors, false)
}

/// Reads every data block of a family from the key `position` on. `step` is told the bytes read since its last call, and may
/// end the scan. `position` follows the scan, so that it can be resumed after an error.
pub(crate) fn scan(
    db: &Db,
    family: &str,
    position: &mut Vec<u8>,
    mut step: impl FnMut(u64) -> ControlFlow<()>,
) -> Result<ControlFlow<()>, rocksdb::Error> {
    let handle = db.cf_handle(family).expect("the family was opened by the caller");
    let mut options = ReadOptions::default();
    options.set_readahead_size(STEP_BYTES as usize);
    // Deleted ranges are read too, since a compaction will read them.
    #[allow(
        deprecated,
        reason = "nothing else makes an iterator read what a range tombstone covers"
    )]
    options.set_ignore_range_deletions(true);
    let mut entries = db.raw_iterator_cf_opt(&handle, options);
    entries.seek(&position);
    let mut bytes = 0;
    while let Some((key, value)) = entries.item() {
        bytes += (key.len() + value.len()) as u64;
        if bytes >= STEP_BYTES {
            key.clone_into(position);
            if step(std::mem::take(&mut bytes)).is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        entries.next();
    }
    entries.status()?;
    Ok(step(bytes))
}

/// Reads every data block of a family.
pub(crate) fn scan_all(db: &Db, family: &str) -> Result<(), rocksdb::Error> {
    scan(db, family, &mut Vec::new(), |_| ControlFlow::Continue(())).map(drop)
}

/// The two logged families, replayed up to the first missing batch.
pub(crate) struct Prefix {
    pub(crate) db: Db,
    pub(crate) numbers: numbering::Numbers,
    /// The write-ahead logs behind the gap, oldest first.
    pub(crate) left_out: Vec<u64>,
}

/// Replays as many of the write-ahead logs in `wal_path` as leave no gap. `None` if the database does not open with any number
/// of them.
pub(crate) fn replay_prefix(db_path: &Path, wal_path: &Path, scratch: &Path) -> Result<Option<Prefix>, EngineError> {
    let scratch = Scratch::create(scratch.to_path_buf())?;
    let mut wals = Kind::Wal.list(wal_path)?;
    for number in &wals {
        record_types::link(wal_path, &scratch.0, Kind::Wal, *number)?;
    }
    let mut options = options();
    options.set_wal_dir(&scratch.0);
    let mut left_out = Vec::new();
    loop {
        if let Ok(db) = open(&options, db_path, &[LOG_FAMILY])
            && let Ok(found) = numbering::read(&db)
            && !found.has_gap
        {
            let numbers = found.complete;
            return Ok(Some(Prefix { db, numbers, left_out }));
        }
        let Some(newest) = wals.pop() else {
            return Ok(None);
        };
        files::remove_file(&Kind::Wal.path(&scratch.0, newest))?;
        left_out.insert(0, newest);
    }
}
