//! Export and import of a family as files: how a snapshot reaches a follower, and how a family is divided.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use rocksdb::{IngestExternalFileOptions, SstFileWriter};

use super::files::{self, Scratch};
use super::verify::is_unreadable;
use super::{Db, Engine, EngineError, Family, LOCAL_FAMILY, View, options, reader};

impl Engine {
    /// Directory for files on their way in or out; emptied when the data directory is opened. On the same device as the
    /// families, so that files are moved and not copied.
    pub fn tmp(&self) -> PathBuf {
        self.path.join("tmp")
    }

    /// Writes all keys of a view into files of about `file_bytes_max` in `directory`, in key order, and returns them.
    /// An empty view gives no file.
    pub fn export(&self, view: &View, directory: &Path, file_bytes_max: u64) -> Result<Vec<PathBuf>, EngineError> {
        std::fs::create_dir_all(directory).map_err(|error| EngineError::file(directory, error))?;
        let file_options = options::exported_file();
        let mut cursor = view.bulk_cursor(None, None)?;
        cursor.seek_to_first();
        let mut files = Vec::new();
        while cursor.valid() {
            let path = directory.join(format!("{:06}.sst", files.len()));
            let mut writer = SstFileWriter::create(&file_options);
            writer.open(&path)?;
            let mut bytes = 0;
            while let Some((key, value)) = cursor.item() {
                writer.put(key, value)?;
                bytes += (key.len() + value.len()) as u64;
                cursor.next();
                if bytes >= file_bytes_max {
                    break;
                }
            }
            writer.finish()?;
            files.push(path);
        }
        cursor.status()?;
        Ok(files)
    }

    /// Verifies the checksums of files that another node has exported. RocksDB would ingest them unread, and a compaction that
    /// met a bad block later would stop all writes.
    ///
    /// # Errors
    /// [`EngineError::Corrupted`] if one is damaged.
    pub fn verify_files(&self, paths: &[PathBuf]) -> Result<(), EngineError> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        if paths.is_empty() {
            return Ok(());
        }
        // RocksDB's C interface reads a table file only as part of a database.
        let name = format!("verify-{}", NUMBER.fetch_add(1, Ordering::Relaxed));
        let scratch = Scratch::create(self.tmp().join(name))?;
        let mut links = Vec::new();
        for (index, path) in paths.iter().enumerate() {
            links.push(scratch.0.join(format!("received-{index}")));
            files::link(path, &links[index])?;
        }
        let mut options = reader::options();
        options.create_if_missing(true);
        options.set_disable_auto_compactions(true);
        let db = Db::open_cf_with_opts(&options, scratch.0.join("db"), [(LOCAL_FAMILY, options.clone())])?;
        let mut ingest = IngestExternalFileOptions::default();
        ingest.set_move_files(true);
        let ingested = db.ingest_external_file_opts(&ingest, links);
        match ingested.and_then(|()| reader::scan_all(&db, LOCAL_FAMILY)) {
            Err(error) if is_unreadable(&error) => Err(EngineError::Corrupted(error.into_string())),
            read => Ok(read?),
        }
    }

    /// Moves table files into a family. On return their contents are durable.
    pub fn ingest(&self, family: &Family, files: Vec<PathBuf>) -> Result<(), EngineError> {
        if files.is_empty() {
            return Ok(());
        }
        // After a power cut RocksDB refuses a family with files if a log older than the family has a torn end.
        self.db.flush_wal(true)?;
        let mut ingest = IngestExternalFileOptions::default();
        ingest.set_move_files(true);
        self.db.ingest_external_file_cf_opts(family.handle(), &ingest, files)?;
        Ok(())
    }

    /// Copies keys of a view, from `from` up to and without `to`, into families that were staged: each to that at the
    /// position `choose` gives, if any. By files that are moved in when they have `file_bytes_max`: a copy of any size passes
    /// by memtables and level 0, whose limits would hold up whoever else writes.
    ///
    /// # Errors
    /// What RocksDB says, or `choose`: then part of the copy is there.
    pub fn distribute(
        &self,
        view: &View,
        (from, to): (&[u8], &[u8]),
        (families, file_bytes_max): (&[Family], u64),
        choose: &mut dyn FnMut(&[u8]) -> Result<Option<usize>, EngineError>,
    ) -> Result<(), EngineError> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let directory = self
            .tmp()
            .join(format!("copy-{}", NUMBER.fetch_add(1, Ordering::Relaxed)));
        std::fs::create_dir_all(&directory).map_err(|error| EngineError::file(&directory, error))?;
        let copied = self.distribute_by(&directory, view, (from, to), (families, file_bytes_max), choose);
        // What is left is removed when the data directory is opened.
        let _ = std::fs::remove_dir_all(&directory);
        copied
    }

    fn distribute_by(
        &self,
        directory: &Path,
        view: &View,
        (from, to): (&[u8], &[u8]),
        (families, file_bytes_max): (&[Family], u64),
        choose: &mut dyn FnMut(&[u8]) -> Result<Option<usize>, EngineError>,
    ) -> Result<(), EngineError> {
        let options = options::exported_file();
        let mut open: Vec<Option<(SstFileWriter<'_>, PathBuf, u64)>> = families.iter().map(|_| None).collect();
        let mut cursor = view.bulk_cursor(Some(from), Some(to))?;
        let mut file_count = 0;
        cursor.seek_to_first();
        while let Some((key, value)) = cursor.item() {
            if let Some(place) = choose(key)? {
                let (mut writer, path, bytes) = match open[place].take() {
                    Some(file) => file,
                    None => {
                        let path = directory.join(format!("{file_count:06}.sst"));
                        file_count += 1;
                        let writer = SstFileWriter::create(&options);
                        writer.open(&path)?;
                        (writer, path, 0)
                    }
                };
                writer.put(key, value)?;
                let bytes = bytes + (key.len() + value.len()) as u64;
                if bytes >= file_bytes_max {
                    writer.finish()?;
                    self.ingest(&families[place], vec![path])?;
                } else {
                    open[place] = Some((writer, path, bytes));
                }
            }
            cursor.next();
        }
        cursor.status()?;
        for (family, file) in families.iter().zip(open) {
            if let Some((mut writer, path, _)) = file {
                writer.finish()?;
                self.ingest(family, vec![path])?;
            }
        }
        Ok(())
    }
}
