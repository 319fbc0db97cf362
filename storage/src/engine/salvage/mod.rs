//! Salvage: a new database from what can be read of a damaged one.
//!
//! ```text
//!   DIR/db ── copy ──► DIR/salvage.tmp/new ── the caller mends it ── rename ──► DIR/salvage.done ──► DIR/db
//!   DIR/db, SYNCED, VERSION ────────────────────────────────────────────────────────────────────► DIR/damaged-1
//! ```
//!
//! No damaged file is changed. Before the rename, a crash or an error leaves the directory as it was; after it, whoever locks
//! the directory next finishes the exchange. The price is room for a second copy of the data.

mod copy;
mod preview;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::directory::{self, DirectoryLock};
use super::files::{self, At, Scratch, if_found};
use super::watermark::{self, Mark};
use super::{Engine, EngineError, EngineOptions};

/// Where a salvage is built.
pub(crate) const WORK: &str = "salvage.tmp";
/// Where it waits to replace the damaged database.
pub(crate) const DONE: &str = "salvage.done";

/// A new database that has not replaced the old one yet. Dropping it leaves the directory as it was.
pub struct Salvage {
    /// Fields are dropped in order: the engine before its directory, and that before the lock.
    engine: Arc<Engine>,
    losses: Losses,
    _work: Scratch,
    path: PathBuf,
    _lock: DirectoryLock,
}

/// What a salvage could not copy.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    /// Sentences for the operator.
    pub notes: Vec<String>,
    /// Shards that may have lost table files, and with them any of their keys. The others hold an earlier state at worst.
    pub shards: BTreeSet<u64>,
}

impl Salvage {
    /// Copies what can be read of a directory that is not open.
    ///
    /// # Errors
    /// The directory is in use or of a newer format, or the copy cannot be written.
    pub fn begin(path: &Path, options: EngineOptions) -> Result<Salvage, EngineError> {
        let lock = DirectoryLock::acquire_existing(path)?;
        let format = match directory::state(path) {
            Ok(directory::State::Initialised { format }) => format,
            Ok(directory::State::New) | Err(EngineError::Damaged { .. }) => directory::FORMAT_NEWEST,
            Err(error) => return Err(error),
        };
        let work = Scratch::create(path.join(WORK))?;
        let engine = Engine::open(work.0.join("new"), options)?;
        engine.raise_format(format)?;
        let mark = Mark::read(path).ok().flatten();
        Ok(Salvage {
            losses: copy::copy(&path.join("db"), mark.as_ref(), &work.0, &engine)?,
            engine,
            _work: work,
            path: path.to_path_buf(),
            _lock: lock,
        })
    }

    /// Whether a directory that is not open is known to belong to a cluster of several nodes; see [`Engine::record_peers`].
    pub fn has_peers(path: &Path) -> bool {
        Mark::read(path).is_ok_and(|mark| mark.is_some_and(|mark| mark.has_peers))
    }

    /// The new database. No clone of it and none of its families may outlive the salvage.
    pub fn engine(&self) -> &Arc<Engine> {
        &self.engine
    }

    /// What could not be copied.
    pub fn losses(&self) -> &Losses {
        &self.losses
    }

    /// Replaces the old database with the new one. Returns the directory that keeps the old files.
    ///
    /// # Errors
    /// The file system failed.
    pub fn finish(self) -> Result<PathBuf, EngineError> {
        self.engine.flush_all()?;
        let (new, done) = (self.engine.path().to_path_buf(), self.path.join(DONE));
        drop(self.engine);
        // Fails if somebody still has it open.
        drop(DirectoryLock::acquire(&new)?);
        fs::rename(&new, &done).at(&done)?;
        files::sync_directory(&self.path)?;
        exchange(&self.path)
    }
}

/// Moves the old database aside and the one in [`DONE`] into its place. Can be repeated after a crash at any point.
pub(crate) fn exchange(path: &Path) -> Result<PathBuf, EngineError> {
    let done = path.join(DONE);
    let old = done.join("old");
    for name in ["db", watermark::FILE_NAME, "VERSION"] {
        let (new, place) = (done.join(name), path.join(name));
        if files::size(&new)?.is_some() {
            fs::create_dir_all(&old).at(&old)?;
            if_found(fs::rename(&place, old.join(name)), &place)?;
            files::sync_directory(&old)?;
            fs::rename(&new, &place).at(&place)?;
        }
    }
    let mut names = (1..).map(|number: u64| path.join(format!("damaged-{number}")));
    let aside = names.find(|aside| !aside.exists()).expect("the numbers do not end");
    if_found(fs::rename(&old, &aside), &old)?;
    files::sync_directory(path)?;
    files::remove_tree(&done)?;
    Ok(aside)
}
