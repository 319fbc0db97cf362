//! Sorter: a stable sort of any number of rows, each of which begins with its sort keys.
//!
//! Rows beyond `work_mem` are written out in sorted runs. Those are merged in several passes if there are too many for one.

use std::sync::Arc;

use storage::{Datum, Row};

use super::run::BLOCK_BYTES;
use super::{Run, RunReader, RunWriter, SpillFile};
use crate::SqlResult;
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::memory::{Allowance, Reservation};
use crate::relational::operators::sort::{KeyProgram, compare_keys};
use crate::relational::runtime::Runtime;

/// Most rows sorted without looking up whether the statement was cancelled.
const STEP_ROWS_MAX: usize = 16 * 1024;

/// Bytes of blocks and rows that a merge holds, and the bounds on the number of runs that follows from it.
const MERGE_BYTES: usize = 4 << 20;
const MERGE_RUNS_MIN: usize = 4;

/// What a row costs beside its values: its vector, in the list and in the sort's scratch space.
const ROW_BYTES: usize = 2 * size_of::<Row>();

/// Collects rows to sort.
pub(crate) struct Sorter {
    runtime: Arc<Runtime>,
    /// How many of the first rows are wanted.
    keep: usize,
    rows: Vec<Row>,
    memory: Reservation,
    file: Option<Arc<SpillFile>>,
    runs: Vec<Run>,
    /// Bytes of the widest row that was written.
    row_bytes_max: usize,
}

impl Sorter {
    /// A sorter of whose rows only the first `keep` will be read, if that is given.
    pub(crate) fn new(runtime: &Arc<Runtime>, keep: Option<usize>) -> Sorter {
        Sorter {
            runtime: runtime.clone(),
            keep: keep.unwrap_or(usize::MAX),
            rows: Vec::new(),
            memory: Reservation::new(runtime),
            file: None,
            runs: Vec::new(),
            row_bytes_max: 0,
        }
    }

    /// Adds a row.
    pub(crate) async fn push(&mut self, row: Row, keys: &[KeyProgram]) -> SqlResult<()> {
        self.memory.count(ROW_BYTES);
        self.memory.count_values(&row);
        self.rows.push(row);
        let mut fits = self.memory.fits(Allowance::Rows);
        // Cutting only when the buffer has doubled costs one more comparison per row.
        if self.rows.len() / 2 >= self.keep && (!fits || self.rows.len() >= BATCH_ROWS) {
            self.sort(keys).await?;
            self.memory.release();
            self.memory.count(self.rows.len() * ROW_BYTES);
            self.rows.iter().for_each(|row| self.memory.count_values(row));
            fits = self.memory.fits(Allowance::Rows);
        }
        if !fits {
            self.write_run(keys).await?;
        }
        Ok(())
    }

    /// The rows in order.
    pub(crate) async fn finish(mut self, keys: &[KeyProgram]) -> SqlResult<Sorted> {
        if self.runs.is_empty() {
            self.sort(keys).await?;
            return Ok(Sorted {
                rows: self.rows.into_iter(),
                merge: None,
                memory: self.memory,
                disk_bytes: 0,
            });
        }
        self.write_run(keys).await?;
        let disk_bytes = self.file.take().map_or(0, |file| file.size());
        let width = (MERGE_BYTES / (BLOCK_BYTES + self.row_bytes_max)).max(MERGE_RUNS_MIN);
        while self.runs.len() > width {
            self.merge_pass(width, keys).await?;
        }
        Ok(Sorted {
            rows: Vec::new().into_iter(),
            merge: Some(Merge::new(self.runs, keys)?),
            memory: self.memory,
            disk_bytes,
        })
    }

    async fn sort(&mut self, keys: &[KeyProgram]) -> SqlResult<()> {
        self.rows = sort_rows(std::mem::take(&mut self.rows), keys, &self.runtime).await?;
        self.rows.truncate(self.keep);
        Ok(())
    }

    async fn write_run(&mut self, keys: &[KeyProgram]) -> SqlResult<()> {
        self.sort(keys).await?;
        let file = match self.file.take() {
            Some(file) => file,
            None => SpillFile::create(self.memory.budget())?,
        };
        let mut run = RunWriter::new(self.file.insert(file));
        for (index, row) in std::mem::take(&mut self.rows).into_iter().enumerate() {
            self.row_bytes_max = self.row_bytes_max.max(row.iter().map(Datum::estimated_size).sum());
            run.push(&row)?;
            if index % BATCH_ROWS == 0 {
                self.runtime.breathe().await?;
            }
        }
        self.runs.push(run.finish()?);
        self.memory.release();
        Ok(())
    }

    /// Merges each `width` neighbouring runs into one.
    async fn merge_pass(&mut self, width: usize, keys: &[KeyProgram]) -> SqlResult<()> {
        let file = SpillFile::create(self.memory.budget())?;
        let mut runs = std::mem::take(&mut self.runs).into_iter();
        while runs.len() > 0 {
            let mut merge = Merge::new(runs.by_ref().take(width).collect(), keys)?;
            let mut run = RunWriter::new(&file);
            for index in 0..self.keep {
                let Some(row) = merge.next(keys)? else { break };
                run.push(&row)?;
                if index % 64 == 0 {
                    self.runtime.breathe().await?;
                }
            }
            self.runs.push(run.finish()?);
        }
        Ok(())
    }
}

/// The rows of a sorter, in order.
pub(crate) struct Sorted {
    rows: std::vec::IntoIter<Row>,
    merge: Option<Merge>,
    memory: Reservation,
    disk_bytes: u64,
}

impl Sorted {
    /// Bytes held in memory and on disk.
    pub(crate) fn sizes(&self) -> (usize, u64) {
        (self.memory.bytes(), self.disk_bytes)
    }

    /// The row that [`next_row`](Self::next_row) would return.
    pub(crate) fn peek(&self) -> Option<&Row> {
        match &self.merge {
            Some(merge) => merge.heads.last().map(|(row, _)| row),
            None => self.rows.as_slice().first(),
        }
    }

    /// The next row, with its keys.
    pub(crate) fn next_row(&mut self, keys: &[KeyProgram]) -> SqlResult<Option<Row>> {
        match &mut self.merge {
            Some(merge) => merge.next(keys),
            None => Ok(self.rows.next()),
        }
    }

    /// The next rows, without their keys.
    pub(crate) fn next(&mut self, rows_max: usize, keys: &[KeyProgram]) -> SqlResult<Option<Batch>> {
        let mut batch: Option<Batch> = None;
        while !batch.as_mut().is_some_and(|batch| batch.is_full(rows_max)) {
            let Some(row) = self.next_row(keys)? else { break };
            let batch = batch.get_or_insert_with(|| Batch::new(row.len() - keys.len()));
            batch.push(row.into_iter().skip(keys.len()));
        }
        Ok(batch)
    }
}

/// Merges sorted runs. Of equal rows those of the earlier run come first.
struct Merge {
    readers: Vec<RunReader>,
    /// The next row of each run that has one, with the run's position; the least is last.
    heads: Vec<(Row, usize)>,
}

impl Merge {
    fn new(runs: Vec<Run>, keys: &[KeyProgram]) -> SqlResult<Merge> {
        let mut merge = Merge {
            readers: runs.into_iter().map(Run::into_reader).collect(),
            heads: Vec::new(),
        };
        for run in 0..merge.readers.len() {
            merge.advance(run, keys)?;
        }
        Ok(merge)
    }

    fn next(&mut self, keys: &[KeyProgram]) -> SqlResult<Option<Row>> {
        let Some((row, run)) = self.heads.pop() else {
            return Ok(None);
        };
        self.advance(run, keys)?;
        Ok(Some(row))
    }

    fn advance(&mut self, run: usize, keys: &[KeyProgram]) -> SqlResult<()> {
        if let Some(row) = self.readers[run].next_row()? {
            let is_later = |(head, other): &(Row, usize)| compare_keys(head, &row, keys).then(other.cmp(&run)).is_gt();
            let position = self.heads.partition_point(is_later);
            self.heads.insert(position, (row, run));
        }
        Ok(())
    }
}

/// Sorts rows in memory: short pieces at once, and then merges them two by two, so that the statement can be stopped between
/// the steps.
async fn sort_rows(mut rows: Vec<Row>, keys: &[KeyProgram], runtime: &Runtime) -> SqlResult<Vec<Row>> {
    let compare = |left: &Row, right: &Row| compare_keys(left, right, keys);
    if rows.len() <= STEP_ROWS_MAX {
        rows.sort_by(compare);
        return Ok(rows);
    }
    let mut pieces = Vec::with_capacity(rows.len() / STEP_ROWS_MAX + 1);
    let mut rest = rows.into_iter();
    while rest.len() > 0 {
        let mut piece: Vec<Row> = rest.by_ref().take(STEP_ROWS_MAX).collect();
        piece.sort_by(compare);
        pieces.push(piece);
        runtime.breathe().await?;
    }
    drop(rest);
    while pieces.len() > 1 {
        let mut merged = Vec::with_capacity(pieces.len().div_ceil(2));
        let mut pairs = pieces.into_iter();
        while let Some(left) = pairs.next() {
            merged.push(match pairs.next() {
                Some(right) => merge_rows(left, right, keys, runtime).await?,
                None => left,
            });
        }
        pieces = merged;
    }
    Ok(pieces.pop().unwrap_or_default())
}

/// Merges two sorted lists; of equal rows those of the left one come first.
async fn merge_rows(left: Vec<Row>, right: Vec<Row>, keys: &[KeyProgram], runtime: &Runtime) -> SqlResult<Vec<Row>> {
    let mut merged = Vec::with_capacity(left.len() + right.len());
    let (mut left, mut right) = (left.into_iter().peekable(), right.into_iter().peekable());
    while let (Some(first), Some(second)) = (left.peek(), right.peek()) {
        let is_left = compare_keys(first, second, keys).is_le();
        merged.extend(if is_left { left.next() } else { right.next() });
        if merged.len().is_multiple_of(STEP_ROWS_MAX) {
            runtime.breathe().await?;
        }
    }
    merged.extend(left);
    merged.extend(right);
    Ok(merged)
}
