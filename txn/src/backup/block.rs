//! Blocks: runs of records in key order, and the merge of several streams of them.

use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;

use bytes::Bytes;
use storage::mvcc;
use storage::version::{read_varint, write_varint};

use crate::TxnError;
use crate::replica::command::Timestamp;

/// A sorted stream of records, in blocks that end between two of them.
pub type Blocks<'a> = Box<dyn Iterator<Item = Result<Bytes, TxnError>> + 'a>;

/// Appends a record.
pub(super) fn push(out: &mut Vec<u8>, key: &[u8], value: &[u8]) {
    write_varint(out, key.len() as u64);
    write_varint(out, value.len() as u64);
    out.extend_from_slice(key);
    out.extend_from_slice(value);
}

/// Splits the key of a version of a row or index entry; `None` for other records.
pub(super) fn version_of(key: &[u8]) -> Option<(&[u8], Timestamp)> {
    mvcc::id_of(key)?;
    mvcc::split_version_key(key)
}

pub(super) fn malformed() -> TxnError {
    TxnError::Corrupted("a record of a backup is malformed".into())
}

/// A cursor on one record of a block.
pub(super) struct Block {
    bytes: Bytes,
    key_start: usize,
    value_start: usize,
    end: usize,
}

impl Block {
    /// Returns a cursor on the first record, if there is one.
    pub(super) fn open(bytes: Bytes) -> Result<Option<Block>, TxnError> {
        let mut block = Block {
            bytes,
            key_start: 0,
            value_start: 0,
            end: 0,
        };
        Ok(block.advance()?.then_some(block))
    }

    /// Moves to the next record, and returns whether there is one.
    pub(super) fn advance(&mut self) -> Result<bool, TxnError> {
        if self.end == self.bytes.len() {
            return Ok(false);
        }
        let (key_size, rest) = read_varint(&self.bytes[self.end..]).ok_or_else(malformed)?;
        let (value_size, rest) = read_varint(rest).ok_or_else(malformed)?;
        if key_size.saturating_add(value_size) > rest.len() as u64 {
            return Err(malformed());
        }
        self.key_start = self.bytes.len() - rest.len();
        self.value_start = self.key_start + key_size as usize;
        self.end = self.value_start + value_size as usize;
        Ok(true)
    }

    pub(super) fn key(&self) -> &[u8] {
        &self.bytes[self.key_start..self.value_start]
    }

    pub(super) fn value(&self) -> &[u8] {
        &self.bytes[self.value_start..self.end]
    }

    pub(super) fn shared_value(&self) -> Bytes {
        self.bytes.slice(self.value_start..self.end)
    }
}

/// The records of several streams in key order. It holds one block of each.
pub(super) struct Merge<'a>(BinaryHeap<Input<'a>>);

struct Input<'a> {
    block: Block,
    rest: Blocks<'a>,
}

impl<'a> Merge<'a> {
    pub(super) fn new(streams: Vec<Blocks<'a>>) -> Result<Merge<'a>, TxnError> {
        let mut heap = BinaryHeap::new();
        for mut rest in streams {
            if let Some(block) = next_block(&mut rest)? {
                heap.push(Input { block, rest });
            }
        }
        Ok(Merge(heap))
    }

    /// The record with the lowest key.
    pub(super) fn peek(&self) -> Option<&Block> {
        self.0.peek().map(|input| &input.block)
    }

    /// Moves past that record.
    pub(super) fn advance(&mut self) -> Result<(), TxnError> {
        let Some(mut input) = self.0.peek_mut() else {
            return Ok(());
        };
        if !input.block.advance()? {
            match next_block(&mut input.rest)? {
                Some(block) => input.block = block,
                None => drop(PeekMut::pop(input)),
            }
        }
        Ok(())
    }
}

fn next_block(stream: &mut Blocks<'_>) -> Result<Option<Block>, TxnError> {
    for bytes in stream {
        if let Some(block) = Block::open(bytes?)? {
            return Ok(Some(block));
        }
    }
    Ok(None)
}

/// Reversed, so that the heap yields the lowest key.
impl Ord for Input<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        other.block.key().cmp(self.block.key())
    }
}

impl PartialOrd for Input<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Input<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Input<'_> {}

/// Cuts a stream into blocks that end with the first record which reaches `size`.
///
/// # Errors
/// What the stream reports for its first block.
pub fn regroup<'a>(stream: Blocks<'a>, size: usize) -> Result<Blocks<'a>, TxnError> {
    let mut merge = Merge::new(vec![stream])?;
    let mut next = move || -> Result<Option<Bytes>, TxnError> {
        let mut out = Vec::new();
        while let Some(record) = merge.peek().filter(|_| out.len() < size) {
            push(&mut out, record.key(), record.value());
            merge.advance()?;
        }
        Ok((!out.is_empty()).then(|| out.into()))
    };
    Ok(Box::new(std::iter::from_fn(move || next().transpose())))
}
