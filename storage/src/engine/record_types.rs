//! Keeps RocksDB away from the damaged record headers on which its log reader never returns.
//!
//! Write-ahead logs and manifests are sequences of records. If the type byte of a record says "recycled log" and the file did
//! not begin that way, the reader rejects the record without moving past it, and so reads it for ever. One flipped bit or a
//! torn write is enough. The engine never recycles logs, so such a byte is always damage. It is replaced by a type that does
//! not exist, which RocksDB handles like any other record with a wrong checksum.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::{FileExt, symlink};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::EngineError;
use super::files::{self, At, Kind, if_found};

/// No record crosses the border between two blocks.
const BLOCK_BYTES: u64 = 32 << 10;
const RECYCLED_TYPES: [u8; 6] = [5, 6, 7, 8, 11, 131];
const UNKNOWN_TYPE: u8 = 0x7f;

/// The positions of the type bytes to replace. Checksums are not verified: behind a wrong length this may find bytes that are
/// no types, but RocksDB drops the rest of such a block anyway.
fn find(path: &Path) -> Result<Vec<u64>, EngineError> {
    let Some(file) = if_found(File::open(path), path)? else {
        return Ok(Vec::new());
    };
    let (mut found, mut block, mut start) = (Vec::new(), Vec::new(), 0);
    loop {
        block.clear();
        (&file).take(BLOCK_BYTES).read_to_end(&mut block).at(path)?;
        let mut at = 0;
        // A header is a checksum, the length of the content, and the type.
        while let Some(&[_, _, _, _, low, high, record_type]) = block.get(at..at + 7) {
            if RECYCLED_TYPES.contains(&record_type) {
                found.push(start + at as u64 + 6);
                break;
            }
            at += 7 + usize::from(u16::from_le_bytes([low, high]));
        }
        if (block.len() as u64) < BLOCK_BYTES {
            return Ok(found);
        }
        start += BLOCK_BYTES;
    }
}

fn overwrite(path: &Path, positions: &[u64]) -> Result<(), EngineError> {
    let file = File::options().write(true).open(path).at(path)?;
    for position in positions {
        file.write_all_at(&[UNKNOWN_TYPE], *position).at(path)?;
    }
    file.sync_all().at(path)
}

fn copy_patched(from: &Path, to: &Path, positions: &[u64]) -> Result<(), EngineError> {
    fs::write(to, fs::read(from).at(from)?).at(to)?;
    overwrite(to, positions)
}

/// The names of the logs and manifests that have such bytes, each with their positions.
fn find_all(db_path: &Path, kinds: &[Kind]) -> Result<Vec<(String, Vec<u64>)>, EngineError> {
    let mut found = Vec::new();
    for kind in kinds {
        for number in kind.list(db_path)? {
            found.push((kind.name(number), find(&kind.path(db_path, number))?));
        }
    }
    found.retain(|(_, positions)| !positions.is_empty());
    Ok(found)
}

/// Replaces the bytes in place. For a directory that has passed verification, where they lie behind all that was synced.
pub(crate) fn patch(db_path: &Path) -> Result<(), EngineError> {
    let found = find_all(db_path, &[Kind::Manifest, Kind::Wal])?;
    (found.iter()).try_for_each(|(name, positions)| overwrite(&db_path.join(name), positions))
}

/// Gives a file a second name in the directory `to`, or puts a patched copy there if it needs one.
pub(crate) fn link(from: &Path, to: &Path, kind: Kind, number: u64) -> Result<(), EngineError> {
    let (from, to) = (kind.path(from, number), kind.path(to, number));
    let positions = match kind {
        Kind::Table => Vec::new(),
        Kind::Manifest | Kind::Wal => find(&from)?,
    };
    match positions.is_empty() {
        true => files::link(&from, &to),
        false => copy_patched(&from, &to, &positions),
    }
}

/// A database directory that a reader may open: the directory itself, or a temporary one of links and patched copies.
pub(crate) enum Readable {
    Original(PathBuf),
    Patched(TempDir),
}

impl Readable {
    /// `kinds` are the kinds of files with records that the reader will read. Changes nothing in `db_path`.
    pub(crate) fn of(db_path: &Path, kinds: &[Kind]) -> Result<Readable, EngineError> {
        let found = find_all(db_path, kinds)?;
        if found.is_empty() {
            return Ok(Readable::Original(db_path.to_path_buf()));
        }
        let patched = tempfile::tempdir().at(&std::env::temp_dir())?;
        for entry in db_path.canonicalize().and_then(fs::read_dir).at(db_path)? {
            let entry = entry.at(db_path)?;
            let to = patched.path().join(entry.file_name());
            match found.iter().find(|(name, _)| entry.file_name() == name.as_str()) {
                Some((_, positions)) => copy_patched(&entry.path(), &to, positions)?,
                None => symlink(entry.path(), &to).at(&to)?,
            }
        }
        Ok(Readable::Patched(patched))
    }

    pub(crate) fn path(&self) -> &Path {
        match self {
            Readable::Original(path) => path,
            Readable::Patched(directory) => directory.path(),
        }
    }
}
