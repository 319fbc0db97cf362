//! Damage that is found while the engine runs: logged, counted, and published until the damaged family is dropped.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use tokio::sync::watch;

use super::files::Kind;
use super::{Db, Engine, EngineError, family};

/// A file that does not hold what was written to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The file, or RocksDB's directory if the file is not known.
    pub file: PathBuf,
    /// What is wrong with it.
    pub reason: String,
    /// Name of the column family that the file belongs to, if known.
    pub family: Option<String>,
}

impl Damage {
    /// The shard whose replica is damaged. `None` for the Raft log, local metadata and an unknown family.
    pub fn shard(&self) -> Option<u64> {
        Some(family::parse_name(self.family.as_deref()?)?.0)
    }
}

impl Engine {
    /// The oldest damage that a read, a compaction or the scrub has found: `borrow()` reads it, and
    /// `wait_for(Option::is_some)` awaits it. A report is withdrawn when its family is replaced or dropped; the next one, if
    /// any, then takes its place.
    pub fn damage(&self) -> watch::Receiver<Option<Damage>> {
        self.reports.oldest.subscribe()
    }
}

/// The damage reports of an engine, one per file.
pub(crate) struct Reports {
    db_path: PathBuf,
    open: Mutex<Vec<Damage>>,
    oldest: watch::Sender<Option<Damage>>,
}

impl Reports {
    pub(crate) fn new(db_path: &Path) -> Self {
        Self {
            db_path: db_path.to_path_buf(),
            open: Mutex::default(),
            oldest: watch::Sender::new(None),
        }
    }

    /// Converts the error of a read from a family, and reports it if it is damage.
    pub(crate) fn read_failed(&self, db: &Db, family: &str, error: rocksdb::Error) -> EngineError {
        self.inspect(db, Some(family), "read", error)
    }

    /// Converts the error of a write, and reports it if it is damage: RocksDB answers every write with the error of a
    /// compaction that met corruption.
    pub(crate) fn write_failed(&self, db: &Db, error: rocksdb::Error) -> EngineError {
        self.inspect(db, None, "compaction", error)
    }

    fn inspect(&self, db: &Db, family: Option<&str>, found_by: &'static str, error: rocksdb::Error) -> EngineError {
        if is_damage(&error) {
            let file = named_file(error.as_ref());
            let damage = Damage {
                file: file.map_or_else(|| self.db_path.clone(), |file| self.db_path.join(file)),
                reason: error.to_string(),
                family: family.map(str::to_owned).or_else(|| family_of(db, file?)),
            };
            self.report(db, damage, found_by);
        }
        error.into()
    }

    /// Logs, counts and publishes damage, unless its file is reported already or its family was dropped.
    pub(crate) fn report(&self, db: &Db, damage: Damage, found_by: &'static str) {
        let mut open = self.open.lock();
        let is_dropped = damage.family.as_ref().is_some_and(|name| db.cf_handle(name).is_none());
        if is_dropped || open.iter().any(|known| known.file == damage.file) {
            return;
        }
        let (file, family) = (damage.file.display(), damage.family.as_deref());
        tracing::error!(%file, family, found_by, reason = damage.reason, "a stored file is damaged");
        metrics::counter!("cambium_damaged_files_total", "found_by" => found_by).increment(1);
        open.push(damage);
        self.publish(&open);
    }

    /// Withdraws the reports about a family that was dropped.
    pub(crate) fn withdraw(&self, family: &str) {
        let mut open = self.open.lock();
        open.retain(|damage| damage.family.as_deref() != Some(family));
        self.publish(&open);
    }

    fn publish(&self, open: &[Damage]) {
        self.oldest.send_if_modified(|oldest| {
            let is_changed = oldest.as_ref() != open.first();
            *oldest = open.first().cloned();
            is_changed
        });
    }
}

/// Whether an error says that a file is corrupt, missing or unreadable, as opposed to a failed write or a lack of resources.
pub(crate) fn is_damage(error: &rocksdb::Error) -> bool {
    let text: &str = error.as_ref();
    let is_bad_sector = text.contains("pread") && text.contains("Input/output error");
    let is_lost = is_bad_sector || text.contains("No such file or directory");
    error.kind() == rocksdb::ErrorKind::Corruption || (is_lost && named_file(text).is_some())
}

/// The first table file, write-ahead log or manifest that a message of RocksDB names. Its C interface gives only text.
pub(crate) fn named_file(message: &str) -> Option<&str> {
    let words = message.split(|letter: char| !letter.is_ascii_alphanumeric() && !matches!(letter, '.' | '-'));
    words.map(|word| word.trim_end_matches('.')).find(|word| {
        [Kind::Table, Kind::Wal, Kind::Manifest]
            .iter()
            .any(|kind| kind.number(word).is_some())
    })
}

/// The family that a table file belongs to, while RocksDB uses the file.
pub(crate) fn family_of(db: &Db, file: &str) -> Option<String> {
    let mut tables = db.live_files().ok()?.into_iter();
    let table = tables.find(|table| table.name.trim_start_matches('/') == file)?;
    Some(table.column_family_name)
}
