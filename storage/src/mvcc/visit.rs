//! Visiting rows where they lie: what [`scan_rows`](super::scan_rows) finds, without a copy of what nobody wants.

use bytes::{Bytes, BytesMut};

use super::cache::Trail;
use super::encoded::{self, Kind};
use super::scan::{CHUNK_BYTES_MAX, SKIP_COUNT_MAX, after_versions, next_chain, split};
use super::{HEADER_SIZE, version_key};
use crate::engine::{Cursor, View};
use crate::version::{RowSlice, ValueRef};
use crate::{Row, StorageError, StorageResult};

/// A row that is visited.
pub enum RowRef<'a> {
    /// One version, in RocksDB's memory.
    Stored(RowSlice<'a>),
    /// What several versions add up to.
    Folded(&'a Row),
}

impl RowRef<'_> {
    /// Reads one column; `None` if the row is shorter (the column was added later).
    ///
    /// # Errors
    /// [`StorageError::Corrupted`]
    pub fn column(&self, index: usize) -> StorageResult<Option<ValueRef<'_>>> {
        match self {
            RowRef::Stored(row) => row.column(index),
            RowRef::Folded(row) => Ok(row.get(index).map(ValueRef::from)),
        }
    }
}

/// Calls `visit` with each key (behind the table's header) and row between two encoded keys (half-open) as of `at`, for
/// `count_max` rows at most. Versions below `hidden_below` do not exist any more. Returns the bound to go on from; `None` at
/// the end.
///
/// # Errors
/// What reading or `visit` returns.
pub fn visit_rows<E: From<StorageError>>(
    view: &View,
    range: (&[u8], &[u8]),
    visible: (u64, u64),
    count_max: usize,
    visit: &mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>,
) -> Result<Option<Bytes>, E> {
    Room::new(count_max).visit(view, range, visible, &mut Trail::default(), visit)
}

/// The rows and bytes that a visit may still read.
pub(super) struct Room {
    count: usize,
    bytes: u64,
}

impl Room {
    pub(super) fn new(count_max: usize) -> Room {
        Room {
            count: count_max,
            bytes: CHUNK_BYTES_MAX,
        }
    }

    /// Visits the rows of a range until the room is used up. Returns the bound to go on from.
    pub(super) fn visit<E: From<StorageError>>(
        &mut self,
        view: &View,
        (from, to): (&[u8], &[u8]),
        (at, hidden_below): (u64, u64),
        trail: &mut Trail,
        visit: &mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>,
    ) -> Result<Option<Bytes>, E> {
        if from >= to {
            return Ok(None);
        }
        let mut cursor = view.cursor(Some(from), Some(to)).map_err(StorageError::from)?;
        let (mut key, mut block, mut younger) = (Vec::new(), BytesMut::new(), 0);
        cursor.seek_to_first();
        while let Some((versioned, version)) = cursor.item() {
            let (found, timestamp) = split(versioned)?;
            if timestamp > at {
                trail.newer();
                younger += 1;
                if younger % SKIP_COUNT_MAX == 0 {
                    let seen = version_key(found, at);
                    cursor.seek(&seen);
                } else {
                    cursor.next();
                }
                continue;
            }
            found.clone_into(&mut key);
            let mut is_live = false;
            if timestamp < hidden_below {
                skip_versions(&mut cursor, &key)?;
            } else if encoded::kind(version)? == Kind::Delta {
                let versions = next_chain(&mut cursor, &mut key, &mut block, (at, hidden_below))?;
                let chain = versions.unwrap_or_default().chain;
                self.bytes = self
                    .bytes
                    .saturating_sub(chain.size().full_bytes + chain.size().delta_bytes);
                if let Some(row) = chain.fold()? {
                    visit(key.get(HEADER_SIZE..).unwrap_or_default(), RowRef::Folded(&row))?;
                    is_live = true;
                }
            } else {
                self.bytes = self.bytes.saturating_sub(version.len() as u64);
                if let Some(row) = encoded::open_base(version)? {
                    visit(key.get(HEADER_SIZE..).unwrap_or_default(), RowRef::Stored(row))?;
                    is_live = true;
                }
                skip_versions(&mut cursor, &key)?;
            }
            // The newer versions just before may have been this key's.
            match std::mem::take(&mut younger) > 0 || is_live {
                true => trail.live(),
                false => trail.dead(&key, 1),
            }
            self.count = self.count.saturating_sub(usize::from(is_live));
            if self.count == 0 || self.bytes == 0 {
                return Ok(Some(after_versions(&key).into()));
            }
        }
        cursor.status().map_err(StorageError::from)?;
        Ok(None)
    }
}

/// Moves behind the versions of a key the cursor stands at.
fn skip_versions(cursor: &mut Cursor, key: &[u8]) -> StorageResult<()> {
    for _ in 0..SKIP_COUNT_MAX {
        cursor.next();
        match cursor.key() {
            Some(versioned) if split(versioned)?.0 == key => {}
            Some(_) | None => return Ok(()),
        }
    }
    cursor.seek(&after_versions(key));
    Ok(())
}
