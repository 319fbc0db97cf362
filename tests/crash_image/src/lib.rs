//! Crash image: a copy of a data directory that is in use, as a killed process would leave it.
//!
//! The files are append-only or written once, apart from the watermark. Flushes and compactions add and remove files at any
//! time, so the copy starts again if the listing changes.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The file that says how much of the others is synced.
const WATERMARK: &str = "SYNCED";

/// Replaces `to` with a copy of `from`.
///
/// # Panics
/// `from` does not exist, or `to` cannot be written.
pub fn copy(from: &Path, to: &Path) {
    assert!(from.is_dir(), "{} is not a directory", from.display());
    loop {
        match try_copy(from, to) {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => assert!(error.kind() == ErrorKind::NotFound && from.is_dir(), "{error}"),
        }
    }
}

/// Returns whether the listing stayed the same.
fn try_copy(from: &Path, to: &Path) -> io::Result<bool> {
    let before = Listing::read(from)?;
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    for folder in &before.folders {
        fs::create_dir_all(to.join(folder))?;
    }
    // The watermark and the manifests say how long other files are at least, so those must be copied later.
    let mut files: Vec<&PathBuf> = before.files.iter().collect();
    files.sort_by_key(|file| (!file.ends_with(WATERMARK), !is_manifest(file)));
    for file in files {
        match file.ends_with(WATERMARK) {
            true => fs::write(to.join(file), read_untorn(&from.join(file))?)?,
            false => drop(fs::copy(from.join(file), to.join(file))?),
        }
    }
    Ok(Listing::read(from)? == before)
}

fn is_manifest(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default();
    name.to_string_lossy().starts_with("MANIFEST")
}

/// Reads a file that is overwritten in place, until two readings agree.
fn read_untorn(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = fs::read(path)?;
    while std::mem::replace(&mut bytes, fs::read(path)?) != bytes {}
    Ok(bytes)
}

/// Everything below a directory, by relative path.
#[derive(Default, PartialEq, Eq)]
struct Listing {
    folders: BTreeSet<PathBuf>,
    files: BTreeSet<PathBuf>,
}

impl Listing {
    fn read(directory: &Path) -> io::Result<Listing> {
        let mut listing = Listing::default();
        let mut unread = vec![PathBuf::new()];
        while let Some(folder) = unread.pop() {
            for entry in fs::read_dir(directory.join(&folder))? {
                let entry = entry?;
                let name = folder.join(entry.file_name());
                match entry.file_type()?.is_dir() {
                    true => unread.push(name),
                    false => drop(listing.files.insert(name)),
                }
            }
            listing.folders.insert(folder);
        }
        Ok(listing)
    }
}
