//! Watermark: the file `SYNCED`, which says how much RocksDB must have.
//!
//! RocksDB cannot tell a log that was cut short from one that ends there. Every recovery mode accepts a write-ahead log or
//! manifest that ends between two records, `track_and_verify_wals_in_manifest` covers closed logs only, and
//! `track_and_verify_wals` all but the newest. So the end is recorded outside RocksDB.
//!
//! # Invariants
//!
//! - **W1** The watermark names only what is durable: it is written after the sync. A power cut can leave it behind, never
//!   ahead, so no crash makes a directory look damaged.
//! - **W2** It is written before the caller is told that its write is durable. After the death of the process it covers all
//!   that was acknowledged.
//!
//! The file itself is synced once a second, since a sync per commit would double the commit's cost. It is overwritten in place,
//! and fits into one sector, which a device writes whole or not at all.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, BufMut};
use parking_lot::Mutex;

use super::EngineError;
use super::files::{self, At, Kind, if_found};
use super::numbering::Numbers;
use super::worker::Worker;

pub(crate) const FILE_NAME: &str = "SYNCED";

const SYNC_INTERVAL: Duration = Duration::from_secs(1);
/// How many write-ahead logs are listed.
const WAL_COUNT: usize = 24;
const SIZE: usize = 4 + 1 + 16 + 20 + WAL_COUNT * 16 + 4;
const _: () = assert!(SIZE <= 512, "the watermark fits into a sector");

/// The content of the file; `storage/FORMAT.md` has its bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Mark {
    /// CRC-32 of RocksDB's identity.
    pub(crate) database: u32,
    /// Whether the node belongs to a cluster of several nodes.
    pub(crate) has_peers: bool,
    /// The last batches that were synced.
    pub(crate) numbers: Numbers,
    pub(crate) manifest: ManifestPrefix,
    /// Number and size of the newest write-ahead logs when the manifest last changed. They serve only to name a damaged one.
    pub(crate) wals: Vec<(u64, u64)>,
}

/// The durable beginning of a manifest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ManifestPrefix {
    pub(crate) number: u64,
    pub(crate) size: u64,
    pub(crate) checksum: u32,
}

impl Mark {
    /// The watermark of a data directory, if it has the file.
    pub(crate) fn read(directory: &Path) -> Result<Option<Mark>, EngineError> {
        let path = directory.join(FILE_NAME);
        let Some(bytes) = if_found(fs::read(&path), &path)? else {
            return Ok(None);
        };
        match Mark::decode(&bytes) {
            Some(mark) => Ok(Some(mark)),
            None => Err(EngineError::damaged(path, "its size or checksum is wrong")),
        }
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        assert!(self.wals.len() <= WAL_COUNT);
        let mut bytes = Vec::with_capacity(SIZE);
        bytes.put_u32_le(self.database);
        bytes.put_u8(u8::from(self.has_peers));
        bytes.put_u64_le(self.numbers.log);
        bytes.put_u64_le(self.numbers.local);
        bytes.put_u64_le(self.manifest.number);
        bytes.put_u64_le(self.manifest.size);
        bytes.put_u32_le(self.manifest.checksum);
        for (number, size) in &self.wals {
            bytes.put_u64_le(*number);
            bytes.put_u64_le(*size);
        }
        bytes.resize(SIZE - 4, 0);
        bytes.put_u32_le(crc32fast::hash(&bytes));
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Mark> {
        let (mut body, checksum) = bytes.split_last_chunk()?;
        if bytes.len() != SIZE || crc32fast::hash(body) != u32::from_le_bytes(*checksum) {
            return None;
        }
        Some(Mark {
            database: body.get_u32_le(),
            has_peers: body.get_u8() != 0,
            numbers: Numbers {
                log: body.get_u64_le(),
                local: body.get_u64_le(),
            },
            manifest: ManifestPrefix {
                number: body.get_u64_le(),
                size: body.get_u64_le(),
                checksum: body.get_u32_le(),
            },
            wals: (0..WAL_COUNT)
                .map(|_| (body.get_u64_le(), body.get_u64_le()))
                .filter(|(number, _)| *number != 0)
                .collect(),
        })
    }
}

/// The watermark of an open directory.
pub(crate) struct Watermark {
    path: PathBuf,
    db_path: PathBuf,
    file: File,
    mark: Mutex<Mark>,
    is_unsynced: AtomicBool,
    /// Held while the manifest is read and synced, which must not hold up the log.
    manifest: Mutex<ManifestPrefix>,
}

impl Watermark {
    /// Opens the file with this content, which must be durable in RocksDB (W1). The worker syncs it until it is dropped.
    pub(crate) fn open(directory: &Path, mark: Mark) -> Result<(Arc<Watermark>, Worker), EngineError> {
        files::replace(directory, FILE_NAME, &mark.encode())?;
        let path = directory.join(FILE_NAME);
        let watermark = Arc::new(Watermark {
            file: OpenOptions::new().write(true).open(&path).at(&path)?,
            path,
            db_path: directory.join("db"),
            manifest: Mutex::new(mark.manifest),
            mark: Mutex::new(mark),
            is_unsynced: AtomicBool::new(false),
        });
        let synced = watermark.clone();
        let worker = Worker::start("watermark", move |pause| {
            let (mut is_running, mut was_failing) = (true, false);
            while is_running {
                is_running = pause.wait(SYNC_INTERVAL);
                let result = synced.sync();
                if let (Err(error), false) = (&result, was_failing) {
                    tracing::warn!(%error, "the watermark cannot be synced");
                }
                was_failing = result.is_err();
            }
        })?;
        Ok((watermark, worker))
    }

    /// Records that the batches up to these are durable.
    pub(crate) fn raise(&self, numbers: Numbers) -> Result<(), EngineError> {
        self.update(|mark| {
            mark.numbers.log = mark.numbers.log.max(numbers.log);
            mark.numbers.local = mark.numbers.local.max(numbers.local);
        })
    }

    pub(crate) fn set_has_peers(&self, has_peers: bool) -> Result<(), EngineError> {
        self.update(|mark| mark.has_peers = has_peers)
    }

    /// Records the manifest as it is now. Must follow a flush before anything relies on it: were the end of the
    /// manifest lost, RocksDB would forget the new files and delete them.
    pub(crate) fn record_manifest(&self) -> Result<(), EngineError> {
        let mut recorded = self.manifest.lock();
        let Some(prefix) = self.extend(*recorded)? else {
            return Ok(());
        };
        let mut wals = Vec::new();
        for number in Kind::Wal.list(&self.db_path)?.into_iter().rev().take(WAL_COUNT).rev() {
            wals.extend(files::size(&Kind::Wal.path(&self.db_path, number))?.map(|size| (number, size)));
        }
        self.update(|mark| (mark.manifest, mark.wals) = (prefix, wals))?;
        *recorded = prefix;
        Ok(())
    }

    /// The current manifest, made durable, if it has grown beyond `known`.
    fn extend(&self, known: ManifestPrefix) -> Result<Option<ManifestPrefix>, EngineError> {
        let Some(number) = files::current_manifest(&self.db_path)?.filter(|number| *number >= known.number) else {
            return Ok(None);
        };
        let path = Kind::Manifest.path(&self.db_path, number);
        // RocksDB may have begun another one this instant; the next call records that.
        let Some(mut file) = if_found(File::open(&path), &path)? else {
            return Ok(None);
        };
        let is_new = number != known.number;
        let start = if is_new { ManifestPrefix::default() } else { known };
        let mut added = Vec::new();
        file.seek(SeekFrom::Start(start.size)).at(&path)?;
        if file.read_to_end(&mut added).at(&path)? == 0 {
            return Ok(None);
        }
        // W1: what was read may belong to a compaction that has not synced it yet.
        file.sync_data().at(&path)?;
        if is_new {
            files::sync_directory(&self.db_path)?;
        }
        let mut checksum = crc32fast::Hasher::new_with_initial(start.checksum);
        checksum.update(&added);
        Ok(Some(ManifestPrefix {
            number,
            size: start.size + added.len() as u64,
            checksum: checksum.finalize(),
        }))
    }

    /// Brings the watermark up to date, and makes it durable.
    pub(crate) fn sync(&self) -> Result<(), EngineError> {
        self.record_manifest()?;
        if !self.is_unsynced.swap(false, Ordering::AcqRel) {
            return Ok(());
        }
        let synced = self.file.sync_data().at(&self.path);
        synced.inspect_err(|_| self.is_unsynced.store(true, Ordering::Release))
    }

    fn update(&self, change: impl FnOnce(&mut Mark)) -> Result<(), EngineError> {
        let mut mark = self.mark.lock();
        change(&mut mark);
        self.file.write_all_at(&mark.encode(), 0).at(&self.path)?;
        self.is_unsynced.store(true, Ordering::Release);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_watermark() {
        let mark = Mark {
            database: 0x0A0B_0C0D,
            has_peers: true,
            numbers: Numbers { log: 300, local: 7 },
            manifest: ManifestPrefix {
                number: 42,
                size: 2134,
                checksum: 0x0102_0304,
            },
            wals: vec![(41, 10_583), (45, 0)],
        };
        golden::check("src/engine/golden_bytes.txt", |golden| {
            golden.bytes("watermark", mark.encode());
            golden.bytes("batch number key", super::super::numbering::key(300));
        });
        assert_eq!(Mark::decode(&mark.encode()), Some(mark));
    }
}
