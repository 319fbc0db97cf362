//! The bulk path of COPY, INSERT and CREATE TABLE AS.
//!
//! After its first rows, a statement sorts the others instead of locking and looking up each. At its end it locks their table, if
//! that needs no wait, and finds conflicts in one pass. Otherwise it writes the sorted rows as it wrote the first ones.
//!
//! The table lock is the one that escalation would take (PROTOCOL.md L8), so a transaction block takes it for as many rows only.

use std::sync::Arc;

use storage::Row;
use storage::key::{KeyOrder, encode_column};
use txn::{LoadTarget, LockName, LockRequest, LockWait, Mode, RowNumber, Sorted, Sorter};

use super::index;
use super::program::TableProgram;
use super::writer::Writer;
use crate::catalog::ConstraintKind;
use crate::counters::RelationEvent;
use crate::relational::batch::BATCH_ROWS;
use crate::{SqlError, SqlResult, SqlState};

/// Rows of a statement that are written one by one.
const FIRST_ROWS: u64 = 2000;
/// Rows from which a statement in a transaction block may lock their table.
const BLOCK_ROWS_MIN: u64 = 50_000;
/// Partitions that one statement sorts rows for.
const TABLE_COUNT_MAX: usize = 64;
/// Row ids that are reserved at a time.
const ROW_ID_COUNT: u32 = 1 << 14;

/// The rows that a statement has sorted so far.
#[derive(Default)]
pub struct Load {
    /// Rows that it has been offered.
    row_count: u64,
    is_unsorted: bool,
    tables: Vec<TableLoad>,
    /// The numbers of the rows that come next, if the caller has its own.
    pub(crate) numbers: std::vec::IntoIter<RowNumber>,
    /// The row that the last error is about, if that is known.
    pub(crate) failed: Option<RowNumber>,
}

struct TableLoad {
    program: Arc<TableProgram>,
    rows: Sorter,
    /// One for each of the program's B-tree indexes, then one for each inverted index.
    entries: Vec<Sorter>,
    row_count: u64,
    row_ids: std::ops::Range<i64>,
    /// Space to encode a key and an index value in.
    key: Vec<u8>,
    value: Vec<u8>,
}

impl Load {
    /// A load that writes all its rows one by one.
    pub(crate) fn unsorted() -> Load {
        Load {
            is_unsorted: true,
            ..Load::default()
        }
    }

    /// Whether further rows are sorted, where their table allows it.
    pub(crate) fn is_sorting(&self) -> bool {
        self.row_count >= FIRST_ROWS && !self.is_unsorted
    }

    /// Counts the next row, and returns its number.
    pub(crate) fn next_number(&mut self) -> RowNumber {
        self.row_count += 1;
        self.numbers.next().unwrap_or(RowNumber(self.row_count))
    }
}

impl Writer<'_> {
    /// Writes or sorts new rows.
    ///
    /// # Errors
    /// As [`Self::insert`].
    pub(crate) async fn load(
        &mut self,
        load: &mut Load,
        rows: Vec<(RowNumber, Arc<TableProgram>, Row)>,
    ) -> SqlResult<()> {
        let mut others = Vec::new();
        let was_sorting = load.is_sorting() && load.row_count - rows.len() as u64 >= FIRST_ROWS;
        for (number, program, row) in rows {
            load.failed = Some(number);
            let place = was_sorting.then(|| self.table_load(&mut load.tables, &program));
            match place.flatten() {
                Some(table) => self.sort_row(table, &row, number).await?,
                None => others.push((number, self.keyed_row(program, row).await?)),
            }
        }
        load.failed = None;
        self.insert_together(others, &mut load.failed).await
    }

    fn table_load<'l>(&self, tables: &'l mut Vec<TableLoad>, program: &Arc<TableProgram>) -> Option<&'l mut TableLoad> {
        let table = program.table.id;
        if let Some(known) = tables.iter().position(|load| load.program.table.id == table) {
            return Some(&mut tables[known]);
        }
        if tables.len() == TABLE_COUNT_MAX || !self.can_sort(program) {
            return None;
        }
        let sorter = |target: LoadTarget| self.context.transaction.sorter(target);
        let entries = program
            .indexes
            .iter()
            .chain(&program.inverted)
            .map(|index| LoadTarget::Entries {
                table,
                index: index.index.id,
                global: index.index.unique,
            });
        tables.push(TableLoad {
            program: program.clone(),
            rows: sorter(LoadTarget::Rows(table)),
            entries: entries.map(sorter).collect(),
            row_count: 0,
            row_ids: 0..0,
            key: Vec::new(),
            value: Vec::new(),
        });
        tables.last_mut()
    }

    /// Sorted rows cannot be read before the statement ends, and their unique values cannot wait for the transaction's end.
    fn can_sort(&self, program: &TableProgram) -> bool {
        let (own, ancestors) = (program.table.id, self.context.catalog.ancestors_of(program.table.id));
        let is_own_parent = program.table.constraints.iter().any(|constraint| {
            matches!(&constraint.kind, ConstraintKind::Foreign { table, .. } if *table == own || ancestors.contains(table))
        });
        !is_own_parent
            && !program
                .table
                .indexes
                .iter()
                .any(|index| index.deferrable || index.is_exclusion())
    }

    async fn sort_row(&mut self, load: &mut TableLoad, row: &Row, number: RowNumber) -> SqlResult<()> {
        let TableLoad {
            program, key, value, ..
        } = load;
        key.clear();
        if program.primary_key.is_empty() {
            if load.row_ids.is_empty() {
                load.row_ids = self.executor.allocate_row_ids(ROW_ID_COUNT).await?;
            }
            let id = load.row_ids.next().expect("at least one was reserved");
            encode_column(key, &storage::Datum::Int8(id), KeyOrder::default());
        } else {
            index::write_primary_key(key, program, row)?;
        }
        for (index, sorter) in program.indexes.iter().zip(&mut load.entries) {
            if let Some(is_distinct) = index::write_entry(value, index, row, &self.eval_context())? {
                sorter.push_entry(value, key, (index.index.unique && !is_distinct).then_some(number))?;
            }
        }
        for (index, sorter) in program.inverted.iter().zip(&mut load.entries[program.indexes.len()..]) {
            let mut push = |value: txn::Key, _| Ok(sorter.push_entry(&value, key, None)?);
            crate::inverted::terms::change(index, (None, Some(row)), &self.eval_context(), &mut push)?;
        }
        self.learn_row(program, row)?;
        self.queue.inserted(&self.context, program, row)?;
        self.after_row(&program.table, crate::catalog::TriggerEvent::Insert, None, Some(row))?;
        load.row_count += 1;
        Ok(load.rows.push_row(key, row, number)?)
    }

    /// Writes the rows that were sorted. The statement must have read all that it reads.
    ///
    /// # Errors
    /// 23505, and what locks raise.
    pub(crate) async fn finish_load(&mut self, load: &mut Load) -> SqlResult<()> {
        for table in std::mem::take(&mut load.tables) {
            // Its first rows count as the table's.
            self.context.transaction.next_command();
            let (program, rows) = (table.program, table.rows.finish().await?);
            if !self
                .try_lock_table(program.table.id, table.row_count + FIRST_ROWS)
                .await?
            {
                self.insert_sorted(&program, &rows, &mut load.failed).await?;
                continue;
            }
            let mut entries = Vec::new();
            for sorter in table.entries {
                entries.push(sorter.finish().await?);
            }
            self.check_conflicts(&program, &rows, &entries, &mut load.failed)
                .await?;
            for sorted in [rows].into_iter().chain(entries) {
                self.context.transaction.load(sorted)?;
            }
            (self.context.session).count_many(program.table.id, RelationEvent::Insert, table.row_count);
        }
        Ok(())
    }

    async fn try_lock_table(&self, table: u32, row_count: u64) -> SqlResult<bool> {
        let transaction = &self.context.transaction;
        if self.context.session.is_in_block() && row_count < BLOCK_ROWS_MIN && !transaction.has_emptied(table) {
            return Ok(false);
        }
        let request = LockRequest::new(LockName::Table(table), Mode::TableExclusive);
        Ok(transaction.lock(vec![request], LockWait::Skip).await?)
    }

    async fn insert_sorted(
        &mut self,
        program: &Arc<TableProgram>,
        rows: &Sorted,
        failed: &mut Option<RowNumber>,
    ) -> SqlResult<()> {
        let mut rows = rows.rows().peekable();
        while rows.peek().is_some() {
            // A writer of its own remembers no more than this batch. Its foreign keys are dropped: they were queued before.
            let (mut writer, mut batch, mut bytes) = (Writer::new(self.executor, &self.context), Vec::new(), 0);
            while batch.len() < BATCH_ROWS
                && bytes < crate::relational::batch::BATCH_BYTES
                && let Some((number, key, row)) = rows.next().transpose()?
            {
                bytes += row.iter().map(storage::Datum::estimated_size).sum::<usize>();
                batch.push((number, writer.new_row(program.clone(), key, row)?));
            }
            writer.insert_together(batch, failed).await?;
            self.context.transaction.next_command();
            self.context.transaction.pace_writes().await;
        }
        Ok(())
    }

    async fn check_conflicts(
        &self,
        program: &TableProgram,
        rows: &Sorted,
        entries: &[Sorted],
        failed: &mut Option<RowNumber>,
    ) -> SqlResult<()> {
        let transaction = &self.context.transaction;
        // The row, and the position of the index among the program's; `None` is the primary key.
        let mut conflicts: Vec<(RowNumber, Option<usize>)> = Vec::new();
        if !program.primary_key.is_empty() {
            conflicts.extend(transaction.first_conflict(rows).await?.map(|number| (number, None)));
        }
        for (at, entries) in entries.iter().enumerate() {
            if program.indexes.get(at).is_some_and(|index| index.index.unique) {
                conflicts.extend(
                    transaction
                        .first_conflict(entries)
                        .await?
                        .map(|number| (number, Some(at))),
                );
            }
        }
        let Some((number, index)) = conflicts.into_iter().min() else {
            return Ok(());
        };
        *failed = Some(number);
        let mut rows = rows.rows();
        let found = rows.find(|found| !matches!(found, Ok((other, ..)) if *other != number));
        let lost = || SqlError::new(SqlState::INTERNAL_ERROR, "the row of a conflict is not in its load");
        let (_, _, row) = found.ok_or_else(lost)??;
        let Some(index) = index.map(|at| &program.indexes[at]) else {
            let values = program.primary_key.iter().map(|at| &row[usize::from(*at)]);
            return Err(self.unique_violation(&program.table, program.table.primary_key().ok_or_else(lost)?, values));
        };
        let entry = index::entry(index, &row, &self.eval_context())?.ok_or_else(lost)?;
        Err(self.unique_violation(&program.table, &index.index, &entry.values))
    }
}
