//! Differences: finds the deletions that garbage collection has erased, by comparing keys with the parent backup (B3).
//!
//! A key of the parent that has no version at or below `since` any more was deleted, or overwritten and collected. Either way it
//! gets a removal at `since`, below whatever newer versions it has. That is the truth only from the safe point on, which is where
//! the backup's coverage begins.

use bytes::Bytes;
use storage::key::SPACE_INDEX;
use storage::mvcc;
use storage::version::Version;

use super::block::{Blocks, Merge, push, version_of};
use super::state::State;
use crate::TxnError;

const BLOCK_BYTES: usize = 1 << 20;

/// The records of an incremental backup, made from a scan with [`super::Older::Keys`].
pub struct Differences<'a> {
    scan: Merge<'a>,
    parent: State<'a>,
    /// Whether `parent` is on a key.
    has_key: bool,
    tombstone: Vec<u8>,
}

impl<'a> Differences<'a> {
    /// `parent` is the state at the scan's `since`.
    ///
    /// # Errors
    /// What a stream reports.
    pub fn new(scan: Blocks<'a>, mut parent: State<'a>) -> Result<Differences<'a>, TxnError> {
        Ok(Differences {
            scan: Merge::new(vec![scan])?,
            has_key: parent.advance()?,
            parent,
            tombstone: Version::encode_tombstone(),
        })
    }

    fn next_block(&mut self) -> Result<Option<Bytes>, TxnError> {
        let mut out = Vec::new();
        while out.len() < BLOCK_BYTES && self.step(&mut out)? {}
        Ok((!out.is_empty()).then(|| out.into()))
    }

    /// Handles the lowest key of both sides, and returns whether there was one.
    fn step(&mut self, out: &mut Vec<u8>) -> Result<bool, TxnError> {
        let record = self.scan.peek();
        let key = record.and_then(|record| version_of(record.key())).map(|(key, _)| key);
        let old = self.has_key.then(|| self.parent.key());
        if let Some(old) = old.filter(|old| record.is_none() || key.is_some_and(|key| *old < key)) {
            let removal = match old.first() {
                Some(&SPACE_INDEX) => mvcc::encode_entry(false),
                _ => &self.tombstone[..],
            };
            push(out, &mvcc::version_key(old, self.parent.timestamp()), removal);
            self.has_key = self.parent.advance()?;
            return Ok(true);
        }
        let Some(record) = record else { return Ok(false) };
        if key.is_none() || !record.value().is_empty() {
            push(out, record.key(), record.value());
        } else if old == key {
            self.has_key = self.parent.advance()?;
        }
        self.scan.advance()?;
        Ok(true)
    }
}

impl Iterator for Differences<'_> {
    type Item = Result<Bytes, TxnError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_block().transpose()
    }
}
