//! EngineError: why the data directory could not be read or written.

use std::path::PathBuf;

use crate::StorageError;

/// Why the data directory could not be read or written.
#[derive(Clone, Debug, thiserror::Error)]
pub enum EngineError {
    /// Another process has the directory open. Stop it, or choose another directory.
    #[error("data directory {path:?} is in use by another process{}", .pid.map(|pid| format!(" (pid {pid})")).unwrap_or_default())]
    InUse {
        /// The directory.
        path: PathBuf,
        /// The other process, if it left its number.
        pid: Option<u32>,
    },
    /// The directory was written by a newer version. Run that version.
    #[error("data directory {path:?} has format {found} of a newer version; this one reads up to format {supported}")]
    NewerFormat {
        /// The directory.
        path: PathBuf,
        /// Format of the directory.
        found: u32,
        /// Newest format this version reads.
        supported: u32,
    },
    /// The directory holds something else. Choose another directory.
    #[error("{path:?} is not empty and not a data directory")]
    NotADataDirectory {
        /// The directory.
        path: PathBuf,
    },
    /// The directory lacks data that was acknowledged, or cannot be read. Opening it has changed nothing. Restore it, copy
    /// it anew from other nodes, or accept the loss.
    #[error("the data directory is damaged: {}: {reason}", .file.display())]
    Damaged {
        /// The file that is damaged or missing.
        file: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// The device is full. Retry after space was freed; nothing was lost.
    #[error("no space left on device: {0}")]
    NoSpace(String),
    /// The device or the file system failed. Nothing written since the last successful sync may be relied on.
    #[error("{0}")]
    Io(String),
    /// What was read is not what was written.
    #[error("{0}")]
    Corrupted(String),
}

impl EngineError {
    /// Whether trying again can succeed without anybody repairing anything but freeing space.
    pub fn is_retryable(&self) -> bool {
        match self {
            EngineError::NoSpace(_) => true,
            EngineError::InUse { .. }
            | EngineError::NewerFormat { .. }
            | EngineError::NotADataDirectory { .. }
            | EngineError::Damaged { .. }
            | EngineError::Io(_)
            | EngineError::Corrupted(_) => false,
        }
    }
}

impl From<rocksdb::Error> for EngineError {
    fn from(error: rocksdb::Error) -> Self {
        let kind = error.kind();
        let text = error.into_string();
        // RocksDB's status has a sub-code for a full device, but its C interface hands out only the text.
        if text.contains("No space left on device") || text.contains("NoSpace") || text.contains("Max allowed space") {
            return EngineError::NoSpace(text);
        }
        match kind {
            rocksdb::ErrorKind::Corruption => EngineError::Corrupted(text),
            _ => EngineError::Io(text),
        }
    }
}

impl EngineError {
    pub(crate) fn damaged(file: impl Into<PathBuf>, reason: impl Into<String>) -> Self {
        EngineError::Damaged {
            file: file.into(),
            reason: reason.into(),
        }
    }

    /// Wraps an error of the file system with the path it concerns.
    pub(crate) fn file(path: &std::path::Path, error: std::io::Error) -> Self {
        let text = format!("{}: {error}", path.display());
        if error.kind() == std::io::ErrorKind::StorageFull {
            EngineError::NoSpace(text)
        } else {
            EngineError::Io(text)
        }
    }
}

impl From<EngineError> for StorageError {
    fn from(error: EngineError) -> Self {
        match error {
            EngineError::NoSpace(_) => StorageError::DiskFull,
            EngineError::Corrupted(text) => StorageError::Corrupted(text),
            error @ EngineError::Damaged { .. } => StorageError::Corrupted(error.to_string()),
            EngineError::Io(text) => StorageError::Io(text),
            error @ (EngineError::InUse { .. }
            | EngineError::NewerFormat { .. }
            | EngineError::NotADataDirectory { .. }) => StorageError::Io(error.to_string()),
        }
    }
}
