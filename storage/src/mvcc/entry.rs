//! Index entries: put and removed with timestamps like rows, but without contents.
//!
//! Everything else is in an entry's key, which also says where the value ends and the row's key begins.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};

use super::cache::Trail;
use super::chain::Unapplied;
use super::layout::split_entry;
use super::scan::{Chunk, Direction, bound_behind, copy};
use super::split_version_key;
use crate::StorageError;
use crate::engine::View;

/// Entries between two encoded keys (half-open) at a timestamp: (value, key of the row), at most `count_max`.
pub fn scan_entries(
    view: &View,
    range: (&[u8], &[u8]),
    direction: Direction,
    at: u64,
    hidden_below: u64,
    count_max: usize,
) -> Result<Chunk<(Bytes, Bytes)>, StorageError> {
    let mut found = Found::new(count_max);
    let next = found.scan(view, range, direction, (at, hidden_below), &mut Trail::default())?;
    let items = found.items;
    Ok(Chunk { items, next })
}

/// The entries of a chunk so far.
pub(super) struct Found {
    pub(super) items: Vec<(Bytes, Bytes)>,
    count_max: usize,
    block: BytesMut,
}

impl Found {
    pub(super) fn new(count_max: usize) -> Found {
        Found {
            items: Vec::new(),
            count_max,
            block: BytesMut::new(),
        }
    }

    /// Adds the entries of a range until the chunk is full. Returns the bound to go on from.
    pub(super) fn scan(
        &mut self,
        view: &View,
        (from, to): (&[u8], &[u8]),
        direction: Direction,
        (at, hidden_below): (u64, u64),
        trail: &mut Trail,
    ) -> Result<Option<Bytes>, StorageError> {
        if from >= to {
            return Ok(None);
        }
        let mut cursor = view.cursor(Some(from), Some(to))?;
        match direction {
            Direction::Forward => cursor.seek_to_first(),
            Direction::Reverse => cursor.seek_to_last(),
        }
        let mut key = Vec::new();
        while let Some((first, _)) = cursor.key().and_then(split_version_key) {
            first.clone_into(&mut key);
            let (mut is_present, mut has_newer, mut count) = (None, false, 0);
            while let Some((versioned, version)) = cursor.item() {
                let Some((_, timestamp)) = split_version_key(versioned).filter(|(entry, _)| *entry == key) else {
                    break;
                };
                (has_newer, count) = (has_newer || timestamp > at, count + 1);
                // Forward the first one seen is the newest, backward the last one.
                if (hidden_below..=at).contains(&timestamp) && (direction == Direction::Reverse || is_present.is_none())
                {
                    is_present = Some(decode_entry(version)?);
                }
                match direction {
                    Direction::Forward => cursor.next(),
                    Direction::Reverse => cursor.prev(),
                }
            }
            if !cursor.valid() {
                cursor.status()?;
            }
            match (has_newer, is_present) {
                (true, _) => trail.newer(),
                (false, Some(true)) => trail.live(),
                (false, _) => trail.dead(&key, count),
            }
            if is_present == Some(true) {
                let (value, row) = split(&key)?;
                self.items
                    .push((copy(&mut self.block, value), copy(&mut self.block, row)));
                if self.items.len() >= self.count_max {
                    return Ok(Some(bound_behind(&key, direction)));
                }
            }
        }
        cursor.status()?;
        Ok(None)
    }
}

fn split(entry: &[u8]) -> Result<(&[u8], &[u8]), StorageError> {
    split_entry(entry).ok_or_else(|| StorageError::Corrupted("an index entry is shorter than its value".into()))
}

/// Row keys of one index value in the newest state, with commits that are not in the family yet.
///
/// `range` holds the encoded keys of the value's entries.
pub fn newest_entries(
    view: &View,
    range: (&[u8], &[u8]),
    hidden_below: u64,
    unapplied: &[(Bytes, Vec<Unapplied>)],
) -> Result<Vec<Bytes>, StorageError> {
    let mut found = BTreeMap::new();
    let mut cursor = view.cursor(Some(range.0), Some(range.1))?;
    cursor.seek_to_first();
    while let Some((versioned, version)) = cursor.item() {
        let Some((entry, timestamp)) = split_version_key(versioned) else {
            break;
        };
        if timestamp >= hidden_below && !found.contains_key(entry) {
            found.insert(entry.to_vec(), (timestamp, decode_entry(version)?));
        }
        cursor.next();
    }
    cursor.status()?;
    for (entry, writes) in unapplied {
        for write in writes {
            let known = found.get(entry.as_ref()).map_or(0, |(timestamp, _)| *timestamp);
            if write.timestamp > known {
                found.insert(entry.to_vec(), (write.timestamp, decode_entry(&write.version)?));
            }
        }
    }
    let present = found.iter().filter(|(_, (_, present))| *present);
    present
        .map(|(entry, _)| Ok(Bytes::copy_from_slice(split(entry)?.1)))
        .collect()
}

/// The version of an entry that is there. Rows' versions begin with other bytes, so that garbage collection can tell them
/// apart.
const PRESENT: u8 = b'+';
/// The version of an entry that was removed.
const ABSENT: u8 = b'-';

/// The version of an entry: whether it is there.
pub fn encode_entry(present: bool) -> &'static [u8] {
    if present { &[PRESENT] } else { &[ABSENT] }
}

/// Whether an entry is there.
///
/// # Errors
/// [`StorageError::Corrupted`] if these are not the bytes of an entry's version.
pub fn decode_entry(version: &[u8]) -> Result<bool, StorageError> {
    match version {
        [PRESENT] => Ok(true),
        [ABSENT] => Ok(false),
        _ => Err(StorageError::Corrupted(
            "the version of an index entry is damaged".into(),
        )),
    }
}

/// Whether a version is that of an entry.
pub(crate) fn is_entry(version: &[u8]) -> bool {
    matches!(version, [PRESENT | ABSENT])
}
