//! RocksDB's files as the file system shows them.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use super::EngineError;

/// Adds the path to an error of the file system.
pub(crate) trait At<T> {
    fn at(self, path: &Path) -> Result<T, EngineError>;
}

impl<T> At<T> for io::Result<T> {
    fn at(self, path: &Path) -> Result<T, EngineError> {
        self.map_err(|error| EngineError::file(path, error))
    }
}

/// Turns the error of a missing file into `None`.
pub(crate) fn if_found<T>(result: io::Result<T>, path: &Path) -> Result<Option<T>, EngineError> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some).at(path),
    }
}

/// Size of a file, if it exists.
pub(crate) fn size(path: &Path) -> Result<Option<u64>, EngineError> {
    Ok(if_found(fs::metadata(path), path)?.map(|metadata| metadata.len()))
}

/// The kinds of RocksDB's files that have a number.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Manifest,
    Table,
    Wal,
}

impl Kind {
    fn affixes(self) -> (&'static str, &'static str) {
        match self {
            Kind::Manifest => ("MANIFEST-", ""),
            Kind::Table => ("", ".sst"),
            Kind::Wal => ("", ".log"),
        }
    }

    pub(crate) fn name(self, number: u64) -> String {
        let (prefix, suffix) = self.affixes();
        format!("{prefix}{number:06}{suffix}")
    }

    pub(crate) fn path(self, db_path: &Path, number: u64) -> PathBuf {
        db_path.join(self.name(number))
    }

    /// The number in a file's name, if the file is of this kind.
    pub(crate) fn number(self, name: &str) -> Option<u64> {
        let (prefix, suffix) = self.affixes();
        let number = name.strip_prefix(prefix)?.strip_suffix(suffix)?.parse().ok()?;
        (self.name(number) == name).then_some(number)
    }

    /// The numbers of the files of this kind, oldest first. A missing directory has none.
    pub(crate) fn list(self, db_path: &Path) -> Result<Vec<u64>, EngineError> {
        let mut numbers = Vec::new();
        for entry in if_found(fs::read_dir(db_path), db_path)?.into_iter().flatten() {
            let name = entry.at(db_path)?.file_name();
            numbers.extend(name.to_str().and_then(|name| self.number(name)));
        }
        numbers.sort_unstable();
        Ok(numbers)
    }
}

/// The number of the manifest that `CURRENT` names; `None` if that file is missing or holds something else.
pub(crate) fn current_manifest(db_path: &Path) -> Result<Option<u64>, EngineError> {
    let path = db_path.join("CURRENT");
    let bytes = if_found(fs::read(&path), &path)?.unwrap_or_default();
    let name = str::from_utf8(&bytes).ok().and_then(|text| text.strip_suffix('\n'));
    Ok(name.and_then(|name| Kind::Manifest.number(name)))
}

/// Makes the names in a directory durable.
pub(crate) fn sync_directory(path: &Path) -> Result<(), EngineError> {
    File::open(path).and_then(|directory| directory.sync_all()).at(path)
}

/// Writes a file under another name, syncs and renames it: after a crash it is whole, or as it was.
pub(crate) fn replace(directory: &Path, name: &str, bytes: &[u8]) -> Result<(), EngineError> {
    let (new, path) = (directory.join(format!("{name}.new")), directory.join(name));
    let mut file = File::create(&new).at(&new)?;
    file.write_all(bytes).and_then(|()| file.sync_all()).at(&new)?;
    fs::rename(&new, &path).at(&path)?;
    sync_directory(directory)
}

/// Gives a file a second name, or copies it where the file system has no hard links.
pub(crate) fn link(from: &Path, to: &Path) -> Result<(), EngineError> {
    (fs::hard_link(from, to).or_else(|_| fs::copy(from, to).map(drop))).at(from)
}

/// Removes a directory and its content, if it exists.
pub(crate) fn remove_tree(path: &Path) -> Result<(), EngineError> {
    if_found(fs::remove_dir_all(path), path).map(drop)
}

/// An empty directory that is removed with its content when this is dropped.
pub(crate) struct Scratch(pub(crate) PathBuf);

impl Scratch {
    pub(crate) fn create(path: PathBuf) -> Result<Scratch, EngineError> {
        remove_tree(&path)?;
        fs::create_dir_all(&path).at(&path)?;
        Ok(Scratch(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // What is left is removed when the data directory is opened.
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Removes a file, if it exists.
pub(crate) fn remove_file(path: &Path) -> Result<(), EngineError> {
    if_found(fs::remove_file(path), path).map(drop)
}
