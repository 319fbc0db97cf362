//! Bulk loading: sorted keys go into families as table files, without passing through memtables or compactions.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use rocksdb::{Options, SstFileWriter};

use super::{Engine, EngineError, Family, options};

/// Bytes of keys and values in all unfinished files together, if the block cache is as large. Their indexes and filters are built
/// in memory.
const OPEN_BYTES_MAX: u64 = 1 << 30;
const FILE_BYTES_MIN: u64 = 4 << 20;
const FILE_BYTES_MAX: u64 = 128 << 20;

/// Writes keys into several families. A new file begins wherever the keys of a family do not ascend, which should be rare.
pub struct Loader<'a> {
    engine: &'a Engine,
    options: &'a Options,
    families: &'a [Family],
    open: Vec<Option<OpenFile<'a>>>,
    file_bytes_max: u64,
}

struct OpenFile<'a> {
    writer: SstFileWriter<'a>,
    path: PathBuf,
    bytes: u64,
    last_key: Vec<u8>,
}

impl Drop for OpenFile<'_> {
    fn drop(&mut self) {
        // Ingesting has moved it, unless something failed.
        let _ = std::fs::remove_file(&self.path);
    }
}

impl Engine {
    /// Adds keys to families. They become visible and durable file by file.
    ///
    /// # Errors
    /// What RocksDB or `fill` reports; part of the keys is then loaded.
    pub fn load<T, E: From<EngineError>>(
        &self,
        families: &[Family],
        fill: impl FnOnce(&mut Loader<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let options = options::shard_family(&self.options, &self.resources);
        let share = OPEN_BYTES_MAX.min(self.options.block_cache_bytes as u64) / families.len().max(1) as u64;
        let mut loader = Loader {
            engine: self,
            options: &options,
            families,
            open: families.iter().map(|_| None).collect(),
            file_bytes_max: share.clamp(FILE_BYTES_MIN, FILE_BYTES_MAX),
        };
        let filled = fill(&mut loader)?;
        (0..families.len()).try_for_each(|index| loader.finish_file(index))?;
        Ok(filled)
    }
}

impl<'a> Loader<'a> {
    /// Adds a key to the family at `index`.
    ///
    /// # Errors
    /// The device failed, or is full.
    pub fn put(&mut self, index: usize, key: &[u8], value: &[u8]) -> Result<(), EngineError> {
        if self.open[index].as_ref().is_some_and(|file| key <= &file.last_key[..]) {
            self.finish_file(index)?;
        }
        if self.open[index].is_none() {
            self.open[index] = Some(self.create_file()?);
        }
        let file = self.open[index].as_mut().expect("created above");
        file.writer.put(key, value)?;
        key.clone_into(&mut file.last_key);
        file.bytes += (key.len() + value.len()) as u64;
        if file.bytes >= self.file_bytes_max {
            self.finish_file(index)?;
        }
        Ok(())
    }

    fn create_file(&self) -> Result<OpenFile<'a>, EngineError> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let name = format!("load-{}.sst", NUMBER.fetch_add(1, Ordering::Relaxed));
        let path = self.engine.tmp().join(name);
        let writer = SstFileWriter::create(self.options);
        writer.open(&path)?;
        Ok(OpenFile {
            writer,
            path,
            bytes: 0,
            last_key: Vec::new(),
        })
    }

    fn finish_file(&mut self, index: usize) -> Result<(), EngineError> {
        let Some(mut file) = self.open[index].take() else {
            return Ok(());
        };
        file.writer.finish()?;
        self.engine.ingest(&self.families[index], vec![file.path.clone()])
    }
}
