//! Partitions: rows divided by the hash of a key, so that each part can be processed by itself.

use std::sync::Arc;

use ahash::RandomState;
use storage::Datum;

use super::{Run, RunWriter, SpillFile};
use crate::SqlResult;
use crate::eval::order::KeyValues;
use crate::relational::memory::Budget;

/// Parts that one pass divides its rows into.
const PARTITION_COUNT: usize = 32;

/// Runs that are being written, one for each range of hashes.
pub(crate) struct Partitions {
    hasher: RandomState,
    writers: Vec<RunWriter>,
    /// Where the last row without a key went.
    turn: usize,
}

impl Partitions {
    /// Partitions for rows that were divided `depth` times before. Those of one depth agree on where a key goes.
    pub(crate) fn new(budget: &Arc<Budget>, depth: u32) -> SqlResult<Partitions> {
        let file = SpillFile::create(budget)?;
        let seed = |number: u64| (u64::from(depth) * 4 + number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Ok(Partitions {
            hasher: RandomState::with_seeds(seed(1), seed(2), seed(3), seed(4)),
            writers: (0..PARTITION_COUNT).map(|_| RunWriter::new(&file)).collect(),
            turn: 0,
        })
    }

    /// Adds a row to the partition of its key.
    pub(crate) fn push(&mut self, key: &KeyValues, row: &[Datum]) -> SqlResult<()> {
        let partition = (self.hasher.hash_one(key) >> 32) as usize % PARTITION_COUNT;
        self.writers[partition].push(row)
    }

    /// Adds a row that matches no other, and so may go anywhere.
    pub(crate) fn push_anywhere(&mut self, row: &[Datum]) -> SqlResult<()> {
        self.turn = (self.turn + 1) % PARTITION_COUNT;
        self.writers[self.turn].push(row)
    }

    /// All partitions, the empty ones too. Each has its rows in the order in which they were added.
    pub(crate) fn finish(self) -> SqlResult<Vec<Run>> {
        self.writers.into_iter().map(RunWriter::finish).collect()
    }
}
