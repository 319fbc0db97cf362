//! The files of a backup: each is one block of records as an LZ4 frame. They are packed and unpacked on threads of their own.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result, anyhow, ensure};
use bytes::Bytes;
use indicatif::ProgressBar;
use lz4_flex::frame::{FrameDecoder, FrameEncoder};
use txn::TxnError;
use txn::backup::{Blocks, Section};

use super::archive::Chain;
use super::manifest::{FileEntry, Manifest, checksum};
use super::store::Store;

/// Files that are written, or read ahead, at a time.
const IN_FLIGHT_MAX: usize = 4;
/// Bounds of the bytes of records in one file.
const BLOCK_BYTES_MAX: usize = 4 << 20;
const BLOCK_BYTES_MIN: usize = 128 << 10;
/// The longest chain. With [`block_size`], a restore of it holds about 250 MB of records.
pub(super) const CHAIN_MAX: usize = 1000;

/// Bytes of records per file, for a backup with so many ancestors. A restore holds one file of each backup in memory, so files
/// shrink as the chain grows.
pub(super) fn block_size(ancestor_count: usize) -> usize {
    (8 * BLOCK_BYTES_MAX / ancestor_count.max(1)).clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX)
}

fn join<T>(thread: JoinHandle<Result<T>>) -> Result<T> {
    thread.join().unwrap_or_else(|_| Err(anyhow!("a thread has panicked")))
}

/// Carries an error through a stream of blocks.
pub(super) fn stream_error(error: &anyhow::Error) -> TxnError {
    TxnError::Io(format!("{error:#}"))
}

/// Stores each block as a file `PREFIX-N.lz4`. No write is in flight on return, so the caller can clean up after an error.
pub(super) fn write(
    store: &Store,
    (folder, prefix): (&str, &str),
    blocks: Blocks<'_>,
    size: usize,
) -> Result<Vec<FileEntry>> {
    let (mut entries, mut in_flight) = (Vec::new(), VecDeque::new());
    let write_all = || -> Result<()> {
        for (index, block) in txn::backup::regroup(blocks, size)?.enumerate() {
            let (store, folder, block) = (store.clone(), folder.to_owned(), block?);
            let name = format!("{prefix}-{index:06}.lz4");
            in_flight.push_back(thread::Builder::new().spawn(move || pack(&store, &folder, name, &block))?);
            if in_flight.len() == IN_FLIGHT_MAX {
                entries.extend(in_flight.pop_front().map(join).transpose()?);
            }
        }
        Ok(())
    };
    let written = write_all();
    let rest: Vec<Result<FileEntry>> = in_flight.into_iter().map(join).collect();
    written?;
    entries.into_iter().map(Ok).chain(rest).collect()
}

fn pack(store: &Store, folder: &str, name: String, block: &[u8]) -> Result<FileEntry> {
    let mut encoder = FrameEncoder::new(Vec::with_capacity(block.len() / 2));
    encoder.write_all(block)?;
    let bytes = encoder.finish()?;
    let (size, sha256) = (bytes.len() as u64, checksum(&bytes));
    store.write(&format!("{folder}/{name}"), bytes.into())?;
    Ok(FileEntry { name, size, sha256 })
}

/// Reads a file and checks it (A2). The error names it.
pub(super) fn read_checked(store: &Store, folder: &str, entry: &FileEntry) -> Result<Bytes> {
    let name = format!("{folder}/{}", entry.name);
    let shown = store.show(&name);
    let bytes = store.read(&name, entry.size)?;
    check_size(&shown, entry, bytes.as_ref().map(|bytes| bytes.len() as u64))?;
    let bytes = bytes.unwrap_or_default();
    ensure!(
        checksum(&bytes) == entry.sha256,
        "{shown}: the file is damaged: its checksum does not match"
    );
    Ok(bytes)
}

/// Checks that all files of a backup are there and have their size, without reading them.
pub(super) fn check_present(store: &Store, backup: &Manifest) -> Result<()> {
    let sizes = store.sizes(&backup.folder)?;
    backup.catalog.iter().chain(&backup.data).try_for_each(|entry| {
        let shown = store.show(&format!("{}/{}", backup.folder, entry.name));
        check_size(&shown, entry, sizes.get(&entry.name).copied())
    })
}

fn check_size(shown: &str, entry: &FileEntry, size: Option<u64>) -> Result<()> {
    let size = size.with_context(|| format!("{shown}: the file is missing"))?;
    ensure!(
        size == entry.size,
        "{shown}: the file is damaged: it should have {} bytes",
        entry.size
    );
    Ok(())
}

fn unpack(store: &Store, folder: &str, entry: &FileEntry) -> Result<Bytes> {
    let bytes = read_checked(store, folder, entry)?;
    let mut block = Vec::new();
    let unpacked = FrameDecoder::new(&bytes[..]).read_to_end(&mut block);
    unpacked.with_context(|| store.show(&format!("{folder}/{}", entry.name)))?;
    block.shrink_to_fit();
    Ok(block.into())
}

/// The records of one section of a backup. The bar advances by the size of each file.
pub(super) fn read<'a>(store: &'a Store, backup: &'a Manifest, section: Section, bar: &'a ProgressBar) -> Blocks<'a> {
    // Only a full backup reads ahead: there may be a thousand others.
    let in_flight_max = if backup.parent.is_none() { IN_FLIGHT_MAX } else { 1 };
    let mut entries = backup.files(section).iter();
    let mut in_flight = VecDeque::new();
    let mut next = move || -> Result<Option<Bytes>> {
        for entry in entries.by_ref().take(in_flight_max - in_flight.len()) {
            let (size, store, folder, entry) = (entry.size, store.clone(), backup.folder.clone(), entry.clone());
            let thread = thread::Builder::new().spawn(move || unpack(&store, &folder, &entry))?;
            in_flight.push_back((size, thread));
        }
        let Some((size, thread)) = in_flight.pop_front() else {
            return Ok(None);
        };
        bar.inc(size);
        join(thread).map(Some)
    };
    Box::new(std::iter::from_fn(move || {
        next().map_err(|error| stream_error(&error)).transpose()
    }))
}

/// The data sections of a chain.
pub(super) fn read_data<'a>(store: &'a Store, chain: &'a Chain, bar: &'a ProgressBar) -> Vec<Blocks<'a>> {
    let streams = chain.iter().map(|backup| read(store, backup, Section::Data, bar));
    streams.collect()
}
