//! Verification of a data directory before it is opened for writing. Nothing here changes a file.
//!
//! | file | checked against |
//! |---|---|
//! | `SYNCED` | its checksum; it must exist once batches are numbered |
//! | `db/CURRENT`, `db/MANIFEST-*` | the number, size and checksum in the watermark |
//! | `db/IDENTITY` | the manifest and the watermark |
//! | `db/*.log` | the batch numbers in the watermark, after a replay in memory |
//! | `db/*.sst` | the sizes in the manifest, and the checksums of their blocks |

use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use rocksdb::{DBRecoveryMode, ErrorKind};

use super::damage::{is_damage, named_file};
use super::files::{self, Kind, if_found};
use super::numbering::{self, Found};
use super::record_types::Readable;
use super::watermark::{self, Mark};
use super::{Db, EngineError, LOCAL_FAMILY, LOG_FAMILY, family, reader};

/// What is known of a directory that holds all it has acknowledged.
pub(crate) struct Verified {
    /// `None` in a directory of format 7 or older.
    pub(crate) mark: Option<Mark>,
    pub(crate) families: Vec<String>,
    /// Whether a power cut has left a gap among batches that were never synced.
    pub(crate) has_gap: bool,
    /// Whether all table files were read.
    pub(crate) is_complete: bool,
}

/// Verifies a locked directory, reading about `table_bytes_max` of its table files at most.
pub(crate) fn verify(directory: &Path, table_bytes_max: u64) -> Result<Verified, EngineError> {
    let db_path = directory.join("db");
    let mark = Mark::read(directory)?;
    let replayed = replay(&db_path, mark.as_ref())?;
    check_identity(&replayed.db, &db_path, mark.as_ref())?;
    let (is_complete, found) = replayed.check(&db_path, mark.as_ref(), table_bytes_max)?;
    match &mark {
        None if found.family_count > 0 => return Err(missing(directory.join(watermark::FILE_NAME))),
        None if Kind::Wal.list(&db_path)?.is_empty() => return Err(missing(db_path.join("*.log"))),
        None | Some(_) => {}
    }
    check_families(&replayed.db, &replayed.manifest)?;
    Ok(Verified {
        mark,
        families: replayed.families,
        has_gap: found.has_gap,
        is_complete,
    })
}

/// As [`verify`], for the files that hold data only: the manifest, the logs and the table files.
pub(crate) fn verify_data(db_path: &Path, mark: Option<&Mark>, table_bytes_max: u64) -> Result<(), EngineError> {
    replay(db_path, mark)?.check(db_path, mark, table_bytes_max).map(drop)
}

/// A database whose logs were replayed in memory.
struct Replayed {
    db: Db,
    /// Where `db` finds its files.
    _files: Readable,
    manifest: PathBuf,
    families: Vec<String>,
    /// The log in which the replay met a bad record.
    stopped_in: Option<u64>,
}

fn replay(db_path: &Path, mark: Option<&Mark>) -> Result<Replayed, EngineError> {
    let manifest = Kind::Manifest.path(db_path, check_manifest(db_path, mark)?);
    let mut options = reader::options();
    if mark.is_none() {
        // Nothing says which records were synced, so only an incomplete last one may be passed over.
        options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    }
    let stopped_in = reader::watch_replay(&mut options);
    let files = Readable::of(db_path, &[Kind::Manifest, Kind::Wal])?;
    let families = Db::list_cf(&options, files.path()).map_err(|error| refusal(db_path, &manifest, error))?;
    let db = reader::open(&options, files.path(), &families).map_err(|error| {
        let names_table = named_file(error.as_ref()).is_some_and(|name| Kind::Table.number(name).is_some());
        match *stopped_in.lock() {
            Some(wal) => refusal(db_path, &Kind::Wal.path(db_path, wal), error),
            None if names_table || !is_unreadable(&error) => refusal(db_path, &manifest, error),
            None => {
                blame_table(db_path, &files, &families, &error).unwrap_or_else(|| refusal(db_path, &manifest, error))
            }
        }
    })?;
    let stopped_in = *stopped_in.lock();
    Ok(Replayed {
        db,
        _files: files,
        manifest,
        families,
        stopped_in,
    })
}

impl Replayed {
    /// Checks table files and logs. Returns whether all table files were read, and the batches that were replayed.
    fn check(&self, db_path: &Path, mark: Option<&Mark>, table_bytes_max: u64) -> Result<(bool, Found), EngineError> {
        let is_complete = check_tables(&self.db, db_path, table_bytes_max)?;
        let found = numbering::read(&self.db).map_err(|error| refusal(db_path, db_path, error))?;
        if let Some(mark) = mark {
            check_wals(&self.db, db_path, mark, found, self.stopped_in)?;
        }
        Ok((is_complete, found))
    }
}

fn missing(file: PathBuf) -> EngineError {
    EngineError::damaged(file, "it is missing")
}

/// Whether a reader's error is the fault of the files. A damaged footer may also read as an unsupported format.
pub(crate) fn is_unreadable(error: &rocksdb::Error) -> bool {
    error.kind() != ErrorKind::IOError || is_damage(error)
}

/// The refusal for a reader's error: damage of the file that it names, or else of `suspect`.
fn refusal(db_path: &Path, suspect: &Path, error: rocksdb::Error) -> EngineError {
    if !is_unreadable(&error) {
        return error.into();
    }
    let file = named_file(error.as_ref()).map_or_else(|| suspect.to_path_buf(), |name| db_path.join(name));
    match file.exists() {
        true => EngineError::damaged(file, error.into_string()),
        false => missing(file),
    }
}

/// RocksDB blames the manifest for some faults in a table file's metadata. This looks for the table files that fail to open.
fn blame_table(db_path: &Path, files: &Readable, families: &[String], error: &rocksdb::Error) -> Option<EngineError> {
    let mut options = reader::options();
    options.set_paranoid_checks(false);
    let db = reader::open(&options, files.path(), families).ok()?;
    let mut suspects = Vec::new();
    for table in db.live_files().ok()? {
        let mut entries = db.raw_iterator_cf(&db.cf_handle(&table.column_family_name)?);
        entries.seek(table.start_key.unwrap_or_default());
        if entries.status().is_err() {
            suspects.push(table.name.trim_start_matches('/').to_owned());
        }
    }
    let text = error.as_ref().split("The file ").next()?.trim();
    match suspects.as_slice() {
        [] => None,
        [only] => Some(EngineError::damaged(db_path.join(only), text)),
        _ => Some(EngineError::damaged(
            db_path.join("*.sst"),
            format!("{text}, in one of {}", suspects.join(", ")),
        )),
    }
}

/// Returns the number of the current manifest.
fn check_manifest(db_path: &Path, mark: Option<&Mark>) -> Result<u64, EngineError> {
    let current = db_path.join("CURRENT");
    for path in [db_path, &current] {
        files::size(path)?.ok_or_else(|| missing(path.to_path_buf()))?;
    }
    let Some(number) = files::current_manifest(db_path)? else {
        return Err(EngineError::damaged(current, "it does not name a manifest"));
    };
    let path = Kind::Manifest.path(db_path, number);
    let recorded = mark.map_or(number, |mark| mark.manifest.number);
    let exists = files::size(&path)?.is_some();
    if number < recorded || (!exists && Kind::Manifest.path(db_path, recorded).exists()) {
        let (named, recorded) = (Kind::Manifest.name(number), Kind::Manifest.name(recorded));
        let reason = format!("it names {named}, but {recorded} was in use");
        return Err(EngineError::damaged(current, reason));
    }
    check_manifest_content(db_path, number, mark)?;
    Ok(number)
}

/// Checks that a manifest begins with what the watermark has recorded of it.
pub(crate) fn check_manifest_content(db_path: &Path, number: u64, mark: Option<&Mark>) -> Result<(), EngineError> {
    let path = Kind::Manifest.path(db_path, number);
    let bytes = if_found(fs::read(&path), &path)?.ok_or_else(|| missing(path.clone()))?;
    let Some(prefix) = mark.map(|mark| mark.manifest).filter(|prefix| prefix.number >= number) else {
        return Ok(());
    };
    let reason = match bytes.get(..prefix.size as usize) {
        _ if prefix.number > number => format!("{} was in use", Kind::Manifest.name(prefix.number)),
        None => format!("it has {} bytes, but {} were synced", bytes.len(), prefix.size),
        Some(synced) if crc32fast::hash(synced) != prefix.checksum => "its checksum is wrong".to_owned(),
        Some(_) => return Ok(()),
    };
    Err(EngineError::damaged(path, reason))
}

fn check_identity(db: &Db, db_path: &Path, mark: Option<&Mark>) -> Result<(), EngineError> {
    let path = db_path.join("IDENTITY");
    let stored = if_found(fs::read(&path), &path)?.ok_or_else(|| missing(path.clone()))?;
    let identity = db.get_db_identity()?;
    if stored != identity {
        return Err(EngineError::damaged(
            path,
            "it differs from the identity in the manifest",
        ));
    }
    if mark.is_some_and(|mark| mark.database != crc32fast::hash(&identity)) {
        return Err(EngineError::damaged(db_path, "it belongs to another data directory"));
    }
    Ok(())
}

/// Checks the size of every table file, and reads families from the smallest on. Returns whether it has read them all.
fn check_tables(db: &Db, db_path: &Path, mut bytes_left: u64) -> Result<bool, EngineError> {
    let mut families = std::collections::BTreeMap::<String, (u64, Vec<PathBuf>)>::new();
    for table in db.live_files()? {
        let path = db_path.join(table.name.trim_start_matches('/'));
        let size = files::size(&path)?.ok_or_else(|| missing(path.clone()))?;
        if size != table.size as u64 {
            let reason = format!("it has {size} bytes instead of {}", table.size);
            return Err(EngineError::damaged(path, reason));
        }
        let (total, paths) = families.entry(table.column_family_name).or_default();
        *total += size;
        paths.push(path);
    }
    let mut families = Vec::from_iter(families);
    families.sort_by_key(|(_, (size, _))| *size);
    for (name, (_, paths)) in families {
        let step = |bytes| match bytes_left.checked_sub(bytes) {
            Some(left) => {
                bytes_left = left;
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(()),
        };
        let suspect = if paths.len() == 1 { &paths[0] } else { db_path };
        let scanned = reader::scan(db, &name, &mut Vec::new(), step);
        if scanned.map_err(|error| refusal(db_path, suspect, error))?.is_break() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Checks that the replay has reached the watermark. `stopped_in` is the log in which it met a bad record.
fn check_wals(db: &Db, db_path: &Path, mark: &Mark, found: Found, stopped_in: Option<u64>) -> Result<(), EngineError> {
    let lacking = found.complete.short_of(mark.numbers);
    if lacking == 0 {
        return Ok(());
    }
    let refuse = |number, what: &str| {
        let reason = format!("{what}; the last {lacking} synced writes cannot be replayed");
        Err(EngineError::damaged(Kind::Wal.path(db_path, number), reason))
    };
    let oldest_needed = db.property_int_value("rocksdb.min-log-number-to-keep")?.unwrap_or(0);
    for (number, recorded) in mark.wals.iter().filter(|(number, _)| *number >= oldest_needed) {
        match files::size(&Kind::Wal.path(db_path, *number))? {
            None => return refuse(*number, "it is missing"),
            Some(size) if size < *recorded => return refuse(*number, "it ends too early"),
            Some(_) => {}
        }
    }
    match (stopped_in, Kind::Wal.list(db_path)?.last()) {
        (Some(number), _) => refuse(number, "a record is corrupt or incomplete"),
        (None, Some(newest)) if !found.has_gap => refuse(*newest, "it ends too early, or a later log is missing"),
        (None, _) => Err(EngineError::damaged(
            db_path.join("*.log"),
            format!("a log or a part of one is missing; the last {lacking} synced writes cannot be replayed"),
        )),
    }
}

/// Checks that the manifest has every family that local metadata calls current (E1).
fn check_families(db: &Db, manifest: &Path) -> Result<(), EngineError> {
    let lacks = |name: &str| EngineError::damaged(manifest, format!("it lacks the column family {name}"));
    let local = db.cf_handle(LOCAL_FAMILY).ok_or_else(|| lacks(LOCAL_FAMILY))?;
    let mut entries = db.raw_iterator_cf(&local);
    entries.seek(family::LOCAL_PREFIX);
    let mut names = vec![LOG_FAMILY.to_owned()];
    while let Some((shard, generation)) = entries.item().and_then(family::parse_local_entry) {
        names.push(family::name(shard, generation));
        entries.next();
    }
    entries.status()?;
    match names.iter().find(|name| db.cf_handle(name).is_none()) {
        Some(name) => Err(lacks(name)),
        None => Ok(()),
    }
}
