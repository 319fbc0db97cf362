//! SpillFile: a temporary file that is appended to and read at any position.
//!
//! The file loses its name as soon as it is open, so it is gone with its last run or with the process.

use std::collections::VecDeque;
use std::fs::{File, OpenOptions};
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use storage::version::{decode_datum, encode_datum};
use storage::{Datum, Engine};

use crate::relational::memory::{Budget, Identity};
use crate::types::size::admit;
use crate::{SqlError, SqlResult, SqlState};

/// Large values that a file remembers, by count and by bytes. The two newest are remembered whatever their size.
const RECENT_COUNT_MAX: usize = 16;
const RECENT_BYTES_MAX: u64 = 2 << 20;

/// A range of bytes in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) offset: u64,
    pub(super) length: u64,
}

/// A temporary file.
pub(crate) struct SpillFile {
    file: File,
    length: AtomicU64,
    budget: Arc<Budget>,
    engine: Option<Arc<Engine>>,
    /// Large values that were written or read last, newest first.
    recent: Mutex<VecDeque<(Datum, Extent)>>,
}

impl SpillFile {
    /// A new file.
    ///
    /// # Errors
    /// 53100 without space, 58030 for what else the system reports.
    pub(crate) fn create(budget: &Arc<Budget>) -> SqlResult<Arc<SpillFile>> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let engine = budget.source.engine();
        let directory = engine
            .as_ref()
            .map_or_else(std::env::temp_dir, |engine| engine.temporary_directory());
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let path = directory.join(format!("spill-{}-{number}", std::process::id()));
        let file = OpenOptions::new().read(true).write(true).create_new(true).open(&path);
        let file = file.map_err(failed)?;
        std::fs::remove_file(&path).map_err(failed)?;
        Ok(Arc::new(SpillFile {
            file,
            length: AtomicU64::new(0),
            budget: budget.clone(),
            engine,
            recent: Mutex::default(),
        }))
    }

    /// Bytes written.
    pub(crate) fn size(&self) -> u64 {
        self.length.load(Ordering::Relaxed)
    }

    pub(super) fn append(&self, bytes: &[u8]) -> SqlResult<Extent> {
        // The reserve is for the log and for compactions: a node that cannot write those stops.
        if self.engine.as_ref().is_some_and(|engine| engine.below_reserve()) {
            return Err(failed(ErrorKind::StorageFull.into()));
        }
        let length = bytes.len() as u64;
        let offset = self.length.fetch_add(length, Ordering::Relaxed);
        self.budget.add_temporary(length)?;
        self.file.write_all_at(bytes, offset).map_err(failed)?;
        Ok(Extent { offset, length })
    }

    pub(super) fn read(&self, extent: Extent) -> SqlResult<Bytes> {
        let _room = admit(2 * extent.length as usize)?;
        let mut bytes = vec![0; extent.length as usize];
        self.file.read_exact_at(&mut bytes, extent.offset).map_err(failed)?;
        Ok(bytes.into())
    }

    /// Writes a large value, unless the same one was written lately.
    pub(super) fn append_value(&self, value: &Datum) -> SqlResult<Extent> {
        let identity = Identity::of(value);
        if let Some((_, extent)) = self.recall(|(known, _)| Identity::of(known) == identity) {
            return Ok(extent);
        }
        let _room = admit(2 * value.size())?;
        let mut bytes = Vec::new();
        encode_datum(&mut bytes, value);
        let extent = self.append(&bytes)?;
        self.remember(value, extent);
        Ok(extent)
    }

    /// Reads a large value. Rows that shared it before they were written share it again.
    pub(super) fn read_value(&self, extent: Extent) -> SqlResult<Datum> {
        if let Some((value, _)) = self.recall(|(_, known)| *known == extent) {
            return Ok(value);
        }
        let value = decode_datum(&self.read(extent)?)?;
        self.remember(&value, extent);
        Ok(value)
    }

    fn recall(&self, is_wanted: impl Fn(&(Datum, Extent)) -> bool) -> Option<(Datum, Extent)> {
        let mut recent = self.recent.lock();
        let position = recent.iter().position(is_wanted)?;
        let entry = recent.remove(position)?;
        recent.push_front(entry.clone());
        Some(entry)
    }

    fn remember(&self, value: &Datum, extent: Extent) {
        let mut recent = self.recent.lock();
        recent.push_front((value.clone(), extent));
        let mut bytes = 0;
        let fitting = recent.iter().take_while(|(_, extent)| {
            bytes += extent.length;
            bytes <= RECENT_BYTES_MAX
        });
        let count = fitting.count().clamp(2, RECENT_COUNT_MAX);
        recent.truncate(count);
    }
}

impl Drop for SpillFile {
    fn drop(&mut self) {
        self.budget.remove_temporary(self.size());
    }
}

fn failed(error: std::io::Error) -> SqlError {
    let code = match error.kind() {
        ErrorKind::StorageFull => SqlState::DISK_FULL,
        _ => SqlState::IO_ERROR,
    };
    SqlError::new(code, format!("could not use a temporary file: {error}"))
}
