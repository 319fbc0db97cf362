//! Sorted: the records of a load in key order, readable from any key.
//!
//! A record is `key size u16 ‖ version size u32 ‖ row number u64 ‖ key ‖ version`, with key and version as a shard stores them.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use storage::memory::Grant;
use storage::version::Version;
use storage::{Row, StorageError, mvcc};

use super::file::Block;
use super::{LoadTarget, RowNumber};
use crate::{Key, TxnError};

pub(super) const HEADER_BYTES: usize = 14;
/// The row number of an index entry that no other one can conflict with.
pub(super) const DISTINCT: u64 = u64::MAX;

/// Where the parts of a record are.
pub(super) struct Layout {
    pub(super) key: Range<usize>,
    pub(super) end: usize,
    number: u64,
}

impl Layout {
    pub(super) fn header(key_size: usize, version_size: usize, number: u64) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        let key_size = u16::try_from(key_size).expect("keys are limited to KEY_BYTES_MAX");
        let version_size = u32::try_from(version_size).expect("versions are limited to VERSION_BYTES_MAX");
        header[..2].copy_from_slice(&key_size.to_le_bytes());
        header[2..6].copy_from_slice(&version_size.to_le_bytes());
        header[6..].copy_from_slice(&number.to_le_bytes());
        header
    }

    pub(super) fn at(bytes: &[u8], start: usize) -> Layout {
        let header: &[u8; HEADER_BYTES] = bytes[start..].first_chunk().expect("a record begins here");
        let [k0, k1, v0, v1, v2, v3, number @ ..] = *header;
        let key = start + HEADER_BYTES..start + HEADER_BYTES + usize::from(u16::from_le_bytes([k0, k1]));
        Layout {
            end: key.end + u32::from_le_bytes([v0, v1, v2, v3]) as usize,
            key,
            number: u64::from_le_bytes(number),
        }
    }
}

/// A row or an index entry of a load.
pub(crate) struct Record {
    pub(crate) key: Bytes,
    pub(crate) version: Bytes,
    pub(super) number: u64,
}

/// The content of a load.
pub struct Sorted {
    pub(crate) target: LoadTarget,
    pub(super) blocks: Arc<[Block]>,
    pub(super) _grant: Grant,
}

impl Sorted {
    pub(crate) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// The records between two keys (half-open).
    pub(crate) fn between(&self, from: &[u8], to: &[u8], reverse: bool) -> Records {
        let first = self
            .blocks
            .partition_point(|block| block.first_key < from)
            .saturating_sub(1);
        let end = self.blocks.partition_point(|block| block.first_key < to);
        Records {
            unread: first..end,
            bounds: Some((from.to_vec(), to.to_vec())),
            reverse,
            ..Records::of(self.blocks.clone())
        }
    }

    pub(crate) fn records(&self) -> Records {
        Records::of(self.blocks.clone())
    }

    /// The rows of a load of rows.
    pub fn rows(&self) -> LoadedRows {
        assert!(matches!(self.target, LoadTarget::Rows(_)), "entries have no rows");
        LoadedRows(self.records())
    }
}

/// Reads records in key order or against it.
pub(crate) struct Records {
    blocks: Arc<[Block]>,
    unread: Range<usize>,
    bounds: Option<(Vec<u8>, Vec<u8>)>,
    reverse: bool,
    block: Bytes,
    /// The records of `block` that are still to come, the next one last.
    layouts: Vec<Layout>,
}

impl Records {
    pub(super) fn of(blocks: Arc<[Block]>) -> Records {
        Records {
            unread: 0..blocks.len(),
            blocks,
            bounds: None,
            reverse: false,
            block: Bytes::new(),
            layouts: Vec::new(),
        }
    }

    pub(crate) fn next(&mut self) -> Result<Option<Record>, TxnError> {
        loop {
            if let Some(Layout { key, end, number }) = self.layouts.pop() {
                let (version, key) = (self.block.slice(key.end..end), self.block.slice(key));
                return Ok(Some(Record { key, version, number }));
            }
            let next = match self.reverse {
                true => self.unread.next_back(),
                false => self.unread.next(),
            };
            let Some(next) = next else { return Ok(None) };
            self.block = self.blocks[next].read()?;
            self.find_layouts();
        }
    }

    fn find_layouts(&mut self) {
        let mut start = 0;
        while start < self.block.len() {
            let layout = Layout::at(&self.block, start);
            start = layout.end;
            let key = &self.block[layout.key.clone()];
            match &self.bounds {
                Some((_, to)) if key >= &to[..] => break,
                Some((from, _)) if key < &from[..] => {}
                Some(_) | None => self.layouts.push(layout),
            }
        }
        if !self.reverse {
            self.layouts.reverse();
        }
    }
}

/// The rows of a load in key order.
pub struct LoadedRows(Records);

impl Iterator for LoadedRows {
    type Item = Result<(RowNumber, Key, Row), TxnError>;

    fn next(&mut self) -> Option<Self::Item> {
        let decode = |record: Record| match Version::decode(&record.version)? {
            Version::Full(row) => {
                let key = Key::copy_from_slice(&record.key[mvcc::HEADER_SIZE..]);
                Ok((RowNumber(record.number), key, row))
            }
            Version::Delta(_) | Version::Tombstone => Err(StorageError::corrupted("row of a bulk load").into()),
        };
        self.0.next().transpose().map(|record| record.and_then(decode))
    }
}
