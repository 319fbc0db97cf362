//! What an operator is shown before accepting a loss: damage that the first fault hides, and a code for the directory's state.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;

use super::Salvage;
use crate::engine::directory::DirectoryLock;
use crate::engine::files::{self, At, Kind, if_found};
use crate::engine::watermark::{self, Mark};
use crate::engine::{EngineError, verify};

impl Salvage {
    /// A short text that stands for the present state of a directory. An operator's consent that quotes it cannot apply to
    /// other damage. Table files count by size and time of change, all others also by content.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn code(path: &Path) -> Result<String, EngineError> {
        let (mut code, db_path) = (crc32fast::Hasher::new(), path.join("db"));
        for name in ["VERSION", watermark::FILE_NAME, "db/CURRENT", "db/IDENTITY"] {
            hash_file(&mut code, &path.join(name), u64::MAX)?;
        }
        for (kind, bytes_max) in [(Kind::Manifest, u64::MAX), (Kind::Table, 0), (Kind::Wal, u64::MAX)] {
            for number in kind.list(&db_path)? {
                code.update(kind.name(number).as_bytes());
                hash_file(&mut code, &kind.path(&db_path, number), bytes_max)?;
            }
        }
        Ok(format!("{:08x}", code.finalize()))
    }

    /// Verifies the manifest, logs and table files of a directory that is not open, whatever has become of the small files that
    /// hold no data. Changes nothing there, and reads about `table_bytes_max` of the table files at most.
    ///
    /// # Errors
    /// [`EngineError::Damaged`] for the first fault that costs data; any other if the files cannot be examined.
    pub fn verify_data(path: &Path, table_bytes_max: u64) -> Result<(), EngineError> {
        let _lock = DirectoryLock::acquire_existing(path)?;
        let db_path = path.join("db");
        let db_path = if_found(db_path.canonicalize(), &db_path)?.unwrap_or(db_path);
        let mark = Mark::read(path).ok().flatten();
        let Some(manifest) = newest_manifest(&db_path, mark.as_ref())? else {
            return Ok(());
        };
        let linked = tempfile::tempdir().at(&std::env::temp_dir())?;
        for kind in [Kind::Manifest, Kind::Table, Kind::Wal] {
            for number in kind.list(&db_path)? {
                symlink(kind.path(&db_path, number), kind.path(linked.path(), number)).at(linked.path())?;
            }
        }
        fs::write(linked.path().join("CURRENT"), Kind::Manifest.name(manifest) + "\n").at(linked.path())?;
        verify::verify_data(linked.path(), mark.as_ref(), table_bytes_max).map_err(|error| match error {
            EngineError::Damaged { file, reason } => {
                let (name, db_path) = (file.strip_prefix(linked.path()).unwrap_or(&file), path.join("db"));
                let reason = reason.replace(&*linked.path().to_string_lossy(), &db_path.to_string_lossy());
                EngineError::damaged(db_path.join(name), reason)
            }
            other => other,
        })
    }
}

/// The manifest that a salvage reads.
pub(super) fn newest_manifest(db_path: &Path, mark: Option<&Mark>) -> Result<Option<u64>, EngineError> {
    let manifests = Kind::Manifest.list(db_path)?;
    let named = [files::current_manifest(db_path)?, mark.map(|mark| mark.manifest.number)];
    let named = named.into_iter().flatten().filter(|number| manifests.contains(number));
    Ok(named.max().or(manifests.last().copied()))
}

fn hash_file(code: &mut crc32fast::Hasher, path: &Path, bytes_max: u64) -> Result<(), EngineError> {
    let Some(file) = if_found(File::open(path), path)? else {
        code.update(b"missing");
        return Ok(());
    };
    let metadata = file.metadata().at(path)?;
    code.update(format!("{} {} {}", metadata.len(), metadata.mtime(), metadata.mtime_nsec()).as_bytes());
    let (mut content, mut buffer) = (file.take(bytes_max), vec![0; 1 << 16]);
    loop {
        match content.read(&mut buffer).at(path)? {
            0 => return Ok(()),
            count => code.update(&buffer[..count]),
        }
    }
}
