//! Sorter: an external merge sort of the records of a load, within the memory budget.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use bytes::Bytes;
use storage::memory::{Grant, Purpose};
use storage::version::Version;
use storage::{Datum, mvcc};

use super::file::{BLOCK_BYTES, Block, BlockFile, Place};
use super::sorted::{DISTINCT, HEADER_BYTES, Layout, Records, Sorted};
use super::{LoadTarget, RowNumber};
use crate::coordinator::staging::{VERSION_BYTES_MAX, too_big};
use crate::coordinator::transaction::Inner;
use crate::{Transaction, TxnError};

/// Bytes that are sorted in memory at once.
const RUN_BYTES_MAX: usize = 64 << 20;
/// Runs that are merged at once.
const MERGE_COUNT_MAX: usize = 64;

/// A record in memory.
struct Slot {
    /// The first bytes of its key behind the header, which decide most comparisons.
    prefix: [u64; 2],
    start: u32,
}

/// Collects the rows or entries of a load.
pub struct Sorter {
    inner: Arc<Inner>,
    target: LoadTarget,
    records: Vec<u8>,
    slots: Vec<Slot>,
    run_bytes_max: usize,
    /// Whether all records so far came in key order, and the last key if so.
    is_ascending: bool,
    last_key: Vec<u8>,
    grant: Grant,
    file: Option<BlockFile>,
    runs: Vec<Vec<Block>>,
}

impl Transaction {
    /// Begins a load.
    pub fn sorter(&self, target: LoadTarget) -> Sorter {
        Sorter {
            inner: self.inner.clone(),
            target,
            records: Vec::new(),
            slots: Vec::new(),
            run_bytes_max: RUN_BYTES_MAX,
            is_ascending: true,
            last_key: Vec::new(),
            grant: Grant::new(Purpose::Writes),
            file: None,
            runs: Vec::new(),
        }
    }
}

impl Sorter {
    #[cfg(test)]
    pub(crate) fn with_runs_of(self, run_bytes_max: usize) -> Sorter {
        Sorter { run_bytes_max, ..self }
    }

    /// Adds a row.
    ///
    /// # Errors
    /// The row is too big, or the disk is full.
    pub fn push_row(&mut self, key: &[u8], row: &[Datum], number: RowNumber) -> Result<(), TxnError> {
        let LoadTarget::Rows(table) = self.target else {
            unreachable!("a load of entries was given a row");
        };
        crate::coordinator::staging::check_encodable_size(row.iter().map(Datum::size).sum())?;
        let key = |out: &mut Vec<u8>| mvcc::write_row_key(out, table, key);
        self.push(number.0, key, |out| Version::write_full(out, row))
    }

    /// Adds an index entry. One without a number conflicts with no other.
    ///
    /// # Errors
    /// The disk is full.
    pub fn push_entry(&mut self, value: &[u8], row: &[u8], number: Option<RowNumber>) -> Result<(), TxnError> {
        let LoadTarget::Entries { index, .. } = self.target else {
            unreachable!("a load of rows was given an entry");
        };
        let key = |out: &mut Vec<u8>| mvcc::write_entry_key(out, index, value, row);
        let number = number.map_or(DISTINCT, |number| number.0);
        self.push(number, key, |out| out.extend_from_slice(mvcc::encode_entry(true)))
    }

    fn push(
        &mut self,
        number: u64,
        write_key: impl FnOnce(&mut Vec<u8>),
        write_version: impl FnOnce(&mut Vec<u8>),
    ) -> Result<(), TxnError> {
        let start = self.records.len();
        self.records.extend_from_slice(&[0; HEADER_BYTES]);
        write_key(&mut self.records);
        let key = start + HEADER_BYTES..self.records.len();
        write_version(&mut self.records);
        let version_size = self.records.len() - key.end;
        if version_size > VERSION_BYTES_MAX {
            self.records.truncate(start);
            return Err(too_big(version_size));
        }
        self.records[start..key.start].copy_from_slice(&Layout::header(key.len(), version_size, number));
        let key = &self.records[key];
        self.is_ascending &= key >= &self.last_key[..];
        if self.is_ascending {
            key.clone_into(&mut self.last_key);
        }
        let (prefix, start) = (prefix_of(&key[mvcc::HEADER_SIZE..]), start as u32);
        self.slots.push(Slot { prefix, start });
        let bytes = self.records.len() + size_of_val(&self.slots[..]);
        if bytes >= self.run_bytes_max || !self.grant.try_resize_fairly(bytes) {
            self.spill()?;
        }
        Ok(())
    }

    /// Sorts what is in memory, and has each block of it placed.
    fn take_run(&mut self, place: impl FnMut(&[u8]) -> Result<Place, TxnError>) -> Result<Vec<Block>, TxnError> {
        let records = &self.records;
        let key = |slot: &Slot| &records[Layout::at(records, slot.start as usize).key];
        if !self.is_ascending {
            let order = |a: &Slot, b: &Slot| a.prefix.cmp(&b.prefix).then_with(|| key(a).cmp(key(b)));
            self.slots.sort_unstable_by(order);
        }
        let mut blocks = Blocks::new(place);
        for slot in &self.slots {
            let start = slot.start as usize;
            blocks.push(&[&records[start..Layout::at(records, start).end]])?;
        }
        self.records.clear();
        self.slots.clear();
        blocks.finish()
    }

    fn spill(&mut self) -> Result<(), TxnError> {
        let inner = self.inner.clone();
        let mut file = match self.file.take() {
            Some(file) => file,
            None => BlockFile::create(&inner, self.target.table())?,
        };
        let run = self.take_run(|bytes| file.append(&inner, bytes))?;
        self.runs.push(run);
        self.file = Some(file);
        Ok(())
    }

    /// Ends the load.
    ///
    /// # Errors
    /// The disk is full, or the statement was interrupted.
    pub async fn finish(mut self) -> Result<Sorted, TxnError> {
        let blocks = match self.runs.is_empty() {
            true => self.take_run(|bytes| Ok(Place::Memory(Bytes::copy_from_slice(bytes))))?,
            false => self.finish_runs().await?,
        };
        Ok(Sorted {
            target: self.target,
            blocks: blocks.into(),
            _grant: self.grant,
        })
    }

    async fn finish_runs(&mut self) -> Result<Vec<Block>, TxnError> {
        self.spill()?;
        (self.records, self.slots, self.file) = Default::default();
        self.grant.resize(0);
        let mut runs = std::mem::take(&mut self.runs);
        while runs.len() > 1 && !self.is_ascending {
            let (mut file, mut merged) = (BlockFile::create(&self.inner, self.target.table())?, Vec::new());
            while !runs.is_empty() {
                let group = runs.split_off(runs.len().saturating_sub(MERGE_COUNT_MAX));
                merged.push(merge(&self.inner, group, &mut file).await?);
            }
            runs = merged;
        }
        Ok(runs.into_iter().flatten().collect())
    }
}

fn prefix_of(key: &[u8]) -> [u64; 2] {
    let (mut bytes, size) = ([0; 16], key.len().min(16));
    bytes[..size].copy_from_slice(&key[..size]);
    let prefix = u128::from_be_bytes(bytes);
    [(prefix >> 64) as u64, prefix as u64]
}

async fn merge(inner: &Inner, runs: Vec<Vec<Block>>, file: &mut BlockFile) -> Result<Vec<Block>, TxnError> {
    let mut runs: Vec<Records> = runs.into_iter().map(|run| Records::of(run.into())).collect();
    let (run_count, mut heads) = (runs.len(), BinaryHeap::new());
    let mut head_of = |run: usize| {
        let record = runs[run].next()?;
        Ok::<_, TxnError>(record.map(|record| Reverse((record.key, run, record.number, record.version))))
    };
    let mut blocks = Blocks::new(|bytes: &[u8]| file.append(inner, bytes));
    for run in 0..run_count {
        heads.extend(head_of(run)?);
    }
    while let Some(Reverse((key, run, number, version))) = heads.pop() {
        if blocks.push(&[&Layout::header(key.len(), version.len(), number), &key, &version])? {
            inner.interrupt.check()?;
            tokio::task::consume_budget().await;
        }
        heads.extend(head_of(run)?);
    }
    blocks.finish()
}

/// Cuts records into blocks.
struct Blocks<P> {
    place: P,
    open: Vec<u8>,
    done: Vec<Block>,
}

impl<P: FnMut(&[u8]) -> Result<Place, TxnError>> Blocks<P> {
    fn new(place: P) -> Self {
        let (open, done) = Default::default();
        Blocks { place, open, done }
    }

    /// Adds the parts of one record; says whether that has ended a block.
    fn push(&mut self, parts: &[&[u8]]) -> Result<bool, TxnError> {
        parts.iter().for_each(|part| self.open.extend_from_slice(part));
        let is_full = self.open.len() >= BLOCK_BYTES;
        if is_full {
            self.end_block()?;
        }
        Ok(is_full)
    }

    fn end_block(&mut self) -> Result<(), TxnError> {
        self.done.push(Block {
            first_key: Bytes::copy_from_slice(&self.open[Layout::at(&self.open, 0).key]),
            place: (self.place)(&self.open)?,
        });
        self.open.clear();
        Ok(())
    }

    fn finish(mut self) -> Result<Vec<Block>, TxnError> {
        if !self.open.is_empty() {
            self.end_block()?;
        }
        Ok(self.done)
    }
}
