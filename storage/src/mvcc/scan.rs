//! Scanning rows in key order, a chunk at a time.
//!
//! A chunk opens a cursor of its own, so that nothing in RocksDB is held while the rows of the last one are used. What
//! lies at or below the timestamp does not change between chunks, so no RocksDB snapshot is needed either.

use bytes::{Bytes, BytesMut};

use super::cache::Trail;
use super::chain::Chain;
use super::{HEADER_SIZE, TIMESTAMP_SIZE, split_version_key, version_key};
use crate::Row;
use crate::StorageError;
use crate::engine::{Cursor, View};

/// Which way a scan goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Ascending keys.
    Forward,
    /// Descending keys.
    Reverse,
}

/// Part of a scan.
#[derive(Clone, Debug)]
pub struct Chunk<T> {
    /// What was found, in scan order.
    pub items: Vec<T>,
    /// The bound the next chunk starts from (`from` of a forward scan, `to` of a reverse one); `None` at the end.
    pub next: Option<Bytes>,
}

/// Versions skipped one by one before the cursor seeks instead.
pub(super) const SKIP_COUNT_MAX: usize = 8;

/// Keys and versions of a chunk are copied out of RocksDB into blocks of this size, not one by one. A value that is kept
/// keeps its block.
const BLOCK_BYTES: usize = 32 << 10;

/// Bytes of versions after which a chunk ends, however few its rows: a thousand documents may be a gigabyte.
pub(super) const CHUNK_BYTES_MAX: u64 = 4 << 20;

/// What a scan reads of each row.
#[derive(Clone, Copy, Debug)]
pub struct Snapshot<'a> {
    /// Versions above do not exist yet.
    pub at: u64,
    /// Versions below do not exist any more (see [`Clears`](super::Clears)).
    pub hidden_below: u64,
    /// Positions of the columns wanted, ascending; others may come as NULL. `None` is all.
    pub columns: Option<&'a [u16]>,
}

/// Rows between two encoded keys (half-open) as of a snapshot, at most `count_max`. Keys are those behind the table's header.
pub fn scan_rows(
    view: &View,
    range: (&[u8], &[u8]),
    direction: Direction,
    snapshot: Snapshot<'_>,
    count_max: usize,
) -> Result<Chunk<(Bytes, Row)>, StorageError> {
    let mut found = Found::new(count_max);
    let next = found.scan(view, range, direction, snapshot, &mut Trail::default())?;
    let items = found.items;
    Ok(Chunk { items, next })
}

/// The rows of a chunk so far.
pub(super) struct Found {
    pub(super) items: Vec<(Bytes, Row)>,
    count_max: usize,
    bytes: u64,
    block: BytesMut,
}

impl Found {
    pub(super) fn new(count_max: usize) -> Found {
        Found {
            items: Vec::with_capacity(count_max.min(1024)),
            count_max,
            bytes: 0,
            block: BytesMut::new(),
        }
    }

    /// Adds the rows of a range until the chunk is full. Returns the bound to go on from.
    pub(super) fn scan(
        &mut self,
        view: &View,
        (from, to): (&[u8], &[u8]),
        direction: Direction,
        snapshot: Snapshot<'_>,
        trail: &mut Trail,
    ) -> Result<Option<Bytes>, StorageError> {
        if from >= to {
            return Ok(None);
        }
        let mut cursor = view.cursor(Some(from), Some(to))?;
        let (mut key, visible) = (Vec::new(), (snapshot.at, snapshot.hidden_below));
        match direction {
            Direction::Forward => cursor.seek_to_first(),
            Direction::Reverse => cursor.seek_to_last(),
        }
        loop {
            let found = match direction {
                Direction::Forward => next_chain(&mut cursor, &mut key, &mut self.block, visible)?,
                Direction::Reverse => previous_chain(&mut cursor, &mut key, &mut self.block, visible)?,
            };
            let Some(Versions {
                chain,
                count,
                has_newer,
            }) = found
            else {
                cursor.status()?;
                return Ok(None);
            };
            let (size, row) = (chain.size(), chain.fold_columns(snapshot.columns)?);
            match (has_newer, &row) {
                (true, _) => trail.newer(),
                (false, Some(_)) => trail.live(),
                (false, None) => trail.dead(&key, count),
            }
            if let Some(row) = row {
                let behind_header = key.get(HEADER_SIZE..).unwrap_or_default();
                self.items.push((copy(&mut self.block, behind_header), row));
            }
            self.bytes += size.full_bytes + size.delta_bytes;
            if self.items.len() >= self.count_max || self.bytes >= CHUNK_BYTES_MAX {
                return Ok(Some(bound_behind(&key, direction)));
            }
        }
    }
}

/// Where a scan goes on after a key.
pub(super) fn bound_behind(key: &[u8], direction: Direction) -> Bytes {
    match direction {
        Direction::Forward => after_versions(key).into(),
        Direction::Reverse => Bytes::copy_from_slice(key),
    }
}

/// What a scan has found of one key.
#[derive(Default)]
pub(super) struct Versions {
    pub(super) chain: Chain,
    /// Versions that were stepped over.
    count: u64,
    has_newer: bool,
}

/// Copies bytes into the current block, or a new one.
pub(super) fn copy(block: &mut BytesMut, bytes: &[u8]) -> Bytes {
    if block.capacity() < bytes.len() {
        if bytes.len() > BLOCK_BYTES / 4 {
            return Bytes::copy_from_slice(bytes);
        }
        *block = BytesMut::with_capacity(BLOCK_BYTES);
    }
    block.extend_from_slice(bytes);
    block.split().freeze()
}

/// The smallest key above all versions of `key`.
pub(super) fn after_versions(key: &[u8]) -> Vec<u8> {
    let mut after = version_key(key, 0);
    after.push(0);
    after
}

/// The chain of the key the cursor stands at the start of, and moves behind it; `None` at the end of the range.
pub(super) fn next_chain(
    cursor: &mut Cursor,
    key: &mut Vec<u8>,
    block: &mut BytesMut,
    visible: (u64, u64),
) -> Result<Option<Versions>, StorageError> {
    let Some((found, _)) = cursor.key().map(split).transpose()? else {
        return Ok(None);
    };
    found.clone_into(key);
    read_forward(cursor, key, block, visible).map(Some)
}

fn read_forward(
    cursor: &mut Cursor,
    key: &[u8],
    block: &mut BytesMut,
    (at, hidden_below): (u64, u64),
) -> Result<Versions, StorageError> {
    let (mut versions, mut is_complete, mut skipped) = (Versions::default(), false, 0);
    while let Some((versioned, version)) = cursor.item() {
        let (found, timestamp) = split(versioned)?;
        if found != key {
            return Ok(versions);
        }
        versions.count += 1;
        if timestamp > at || is_complete || timestamp < hidden_below {
            versions.has_newer |= timestamp > at;
            is_complete |= timestamp < hidden_below;
            skipped += 1;
            if skipped > SKIP_COUNT_MAX {
                skipped = 0;
                match timestamp > at {
                    true => cursor.seek(&version_key(key, at)),
                    false => cursor.seek(&after_versions(key)),
                }
                continue;
            }
        } else {
            is_complete = versions.chain.push(timestamp, copy(block, version))?;
        }
        cursor.next();
    }
    cursor.status()?;
    Ok(versions)
}

/// As [`next_chain`], from the end of a key's versions backwards: the oldest comes first. Of many, only the newest are read.
fn previous_chain(
    cursor: &mut Cursor,
    key: &mut Vec<u8>,
    block: &mut BytesMut,
    (at, hidden_below): (u64, u64),
) -> Result<Option<Versions>, StorageError> {
    let Some((found, _)) = cursor.key().map(split).transpose()? else {
        return Ok(None);
    };
    found.clone_into(key);
    let mut versions = Versions::default();
    while let Some((versioned, version)) = cursor.item() {
        let (found, timestamp) = split(versioned)?;
        if found != key.as_slice() {
            return Ok(Some(versions));
        }
        versions.count += 1;
        if versions.count > SKIP_COUNT_MAX as u64 {
            cursor.seek(key);
            let versions = read_forward(cursor, key, block, (at, hidden_below))?;
            cursor.seek_back(key);
            return Ok(Some(versions));
        }
        versions.has_newer |= timestamp > at;
        if timestamp <= at && timestamp >= hidden_below {
            versions.chain.push_newer(timestamp, copy(block, version))?;
        }
        cursor.prev();
    }
    cursor.status()?;
    Ok(Some(versions))
}

pub(super) fn split(versioned: &[u8]) -> Result<(&[u8], u64), StorageError> {
    split_version_key(versioned).ok_or_else(|| {
        StorageError::Corrupted(format!(
            "a key of {} bytes is shorter than its timestamp ({TIMESTAMP_SIZE})",
            versioned.len()
        ))
    })
}
