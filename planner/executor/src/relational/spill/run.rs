//! Run: a sequence of rows in a temporary file.
//!
//! ```text
//!   block   row ‖ row ‖ …
//!   row     count ‖ (column ‖ offset ‖ length) × count ‖ length ‖ the row as in storage       numbers are varints
//! ```
//! The listed columns have large values. Those are NULL in the row and lie elsewhere in the file, so that a document which a
//! join has paired with many rows is written once.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::{Buf, Bytes};
use storage::version::{decode_row, encode_row, read_varint, write_varint};
use storage::{Datum, Row};

use super::file::{Extent, SpillFile};
use crate::relational::batch::Batch;
use crate::relational::memory::Identity;
use crate::relational::plan::Operator;
use crate::{SqlError, SqlResult, SqlState};

/// Bytes that a writer collects before it writes them.
pub(super) const BLOCK_BYTES: usize = 16 << 10;

/// Rows that were written. They can be read any number of times.
#[derive(Clone)]
pub(crate) struct Run {
    file: Arc<SpillFile>,
    blocks: Vec<Extent>,
    count: usize,
}

impl Run {
    /// Number of rows.
    pub(crate) fn len(&self) -> usize {
        self.count
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(crate) fn into_reader(self) -> RunReader {
        RunReader {
            file: self.file,
            blocks: self.blocks.into_iter(),
            block: Bytes::new(),
        }
    }
}

/// A run that is being written.
pub(crate) struct RunWriter {
    run: Run,
    block: Vec<u8>,
    encoded: Vec<u8>,
}

impl RunWriter {
    pub(crate) fn new(file: &Arc<SpillFile>) -> RunWriter {
        RunWriter {
            run: Run {
                file: file.clone(),
                blocks: Vec::new(),
                count: 0,
            },
            block: Vec::new(),
            encoded: Vec::new(),
        }
    }

    /// Adds a row.
    ///
    /// # Errors
    /// 53100 without space, 53400 beyond `temp_file_limit`, 58030 for what else the system reports.
    pub(crate) fn push(&mut self, row: &[Datum]) -> SqlResult<()> {
        let is_large = |value: &Datum| Identity::of(value).is_some();
        let count = row.iter().filter(|value| is_large(value)).count();
        write_varint(&mut self.block, count as u64);
        self.encoded.clear();
        if count == 0 {
            encode_row(&mut self.encoded, row);
        } else {
            let mut rest = row.to_vec();
            for (column, value) in rest.iter_mut().enumerate().filter(|(_, value)| is_large(value)) {
                let extent = self.run.file.append_value(&std::mem::take(value))?;
                for number in [column as u64, extent.offset, extent.length] {
                    write_varint(&mut self.block, number);
                }
            }
            encode_row(&mut self.encoded, &rest);
        }
        write_varint(&mut self.block, self.encoded.len() as u64);
        self.block.extend_from_slice(&self.encoded);
        self.run.count += 1;
        if self.block.len() >= BLOCK_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Ends the run.
    ///
    /// # Errors
    /// As [`push`](Self::push).
    pub(crate) fn finish(mut self) -> SqlResult<Run> {
        self.flush()?;
        Ok(self.run)
    }

    fn flush(&mut self) -> SqlResult<()> {
        if !self.block.is_empty() {
            self.run.blocks.push(self.run.file.append(&self.block)?);
            self.block.clear();
        }
        Ok(())
    }
}

/// A run that is being read.
pub(crate) struct RunReader {
    file: Arc<SpillFile>,
    blocks: std::vec::IntoIter<Extent>,
    /// What is left of the current block.
    block: Bytes,
}

impl RunReader {
    /// The next row.
    ///
    /// # Errors
    /// 58030 for what the system reports, XX001 for a file that is not what was written.
    pub(crate) fn next_row(&mut self) -> SqlResult<Option<Row>> {
        if self.block.is_empty() {
            let Some(extent) = self.blocks.next() else {
                return Ok(None);
            };
            self.block = self.file.read(extent)?;
        }
        let mut large = Vec::new();
        for _ in 0..self.number()? {
            let (column, offset, length) = (self.number()?, self.number()?, self.number()?);
            large.push((column as usize, Extent { offset, length }));
        }
        let length = self.number()? as usize;
        // Copied, or a document that is kept would keep its whole block.
        let encoded = Bytes::copy_from_slice(self.block.get(..length).ok_or_else(damaged)?);
        self.block.advance(length);
        let mut row = decode_row(&encoded)?;
        for (column, extent) in large {
            *row.get_mut(column).ok_or_else(damaged)? = self.file.read_value(extent)?;
        }
        Ok(Some(row))
    }

    fn number(&mut self) -> SqlResult<u64> {
        let (number, rest) = read_varint(&self.block).ok_or_else(damaged)?;
        let length = self.block.len() - rest.len();
        self.block.advance(length);
        Ok(number)
    }
}

#[async_trait]
impl Operator for RunReader {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let Some(first) = self.next_row()? else {
            return Ok(None);
        };
        let mut batch = Batch::from_values(first.len(), 1, first);
        while !batch.is_full(rows_max)
            && let Some(row) = self.next_row()?
        {
            batch.push(row);
        }
        Ok(Some(batch))
    }
}

fn damaged() -> SqlError {
    SqlError::new(SqlState::DATA_CORRUPTED, "a temporary file is damaged")
}
