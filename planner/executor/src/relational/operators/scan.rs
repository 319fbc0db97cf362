//! Scan of a stored table: by range of its key, by single keys, or through an index; filters before it copies.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use ahash::AHashSet;
use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use storage::{Datum, Row};
use txn::transaction::{EntryStream, RowStream};
use txn::{IndexId, Key, KeyRange, LockWait, Selection, TableId, TxnError};

use crate::SqlResult;
use crate::bound::{ColumnId, RelationRef};
use crate::counters::RelationEvent;
use crate::eval::{Layout, Program};
use crate::explain::node::Measure;
use crate::inverted;
use crate::optimizer::estimate::{FETCH_COST, rows_of_table};
use crate::relational::access::{Access, Target};
use crate::relational::adaptive::{COLUMNAR_ROWS_MIN, take_begun};
use crate::relational::batch::{BATCH_BYTES, Batch};
use crate::relational::conditions::ScanConditions;
use crate::relational::covering::Covering;
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::late_index;
use crate::relational::operators::lock_rows::lock_timeout;
use crate::relational::plan::{Operator, Plan};
use crate::relational::read_locks::{ReadLocks, is_bounded};
use crate::relational::read_paths::QueryReads;
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::source::RowSource;
use crate::session::ExecutionSession;
use crate::vector::{Nearest, Next};

/// A compiled scan.
#[derive(Debug)]
pub struct ScanPlan {
    /// The table.
    pub table: RelationRef,
    /// Name in the query, for EXPLAIN.
    pub alias: String,
    /// Output.
    pub layout: Layout,
    /// Where each output column is in the extended stored row: the table's columns, then the row's key, then tableoid.
    pub slots: Vec<usize>,
    /// Positions of the table's columns that the conditions and the output need, ascending; `None` is all.
    pub wanted: Option<Arc<[u16]>>,
    /// Values of columns that rows written before the column existed lack.
    pub missing: Vec<Datum>,
    /// Which rows are read.
    pub access: Access,
    /// How rows are made of the index's entries, if those have all that is wanted.
    pub covering: Option<Covering>,
    /// Conditions over the extended stored row, in order.
    pub filter: Vec<Program>,
    /// Subqueries of the conditions.
    pub subplans: SubPlans,
    /// Column by which row locks name this scan.
    pub row_key: Option<ColumnId>,
    /// Counts the rows that the conditions reject, if EXPLAIN asks.
    pub measure: Option<Arc<Measure>>,
    /// The table's columns as the query names them: position and id.
    pub columns: Vec<(u16, ColumnId)>,
    /// What the query around the scan reads, if it is known.
    pub reads: Option<Arc<QueryReads>>,
}

impl Plan for ScanPlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        if let Some(begun) = take_begun(frame, &*self) {
            return Ok(begun);
        }
        let evaluator = Evaluator::new(runtime, frame, &self.subplans);
        Ok(Box::new(ScanOperator {
            plan: self,
            evaluator,
            state: State::Closed,
            selection: Selection::default(),
            pending: Vec::new().into_iter(),
            unread: Vec::new().into_iter(),
            locks: None,
            passed: 0,
            skipped: None,
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        Vec::new()
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct ScanOperator {
    plan: Arc<ScanPlan>,
    evaluator: Evaluator,
    state: State,
    /// What is wanted of the rows of ranges.
    selection: Selection,
    pending: std::vec::IntoIter<(Key, Row)>,
    /// Keys that were found, and locked if need be, whose rows are still to be read.
    unread: std::vec::IntoIter<Key>,
    /// SERIALIZABLE: locks to take on rows before they are read.
    locks: Option<ReadLocks>,
    /// Rows that passed the conditions since a search for the nearest last gave keys.
    passed: usize,
    /// The rows that such a search gave before it was left for the table.
    skipped: Option<Box<AHashSet<Key>>>,
}

enum State {
    Closed,
    /// A range of rows, and the ranges after it.
    Rows(RowStream, std::vec::IntoIter<KeyRange>),
    /// Rows that are locked one by one: of these only the keys are used.
    Candidates(RowStream, std::vec::IntoIter<KeyRange>),
    /// Single keys, still to be read.
    Keys(std::vec::IntoIter<Key>),
    Entries(Entries),
    Nearest(Box<Nearest>),
    /// The one row that stands for the scan while a locked row is looked at again.
    Replaced(Key, Row),
    /// The same scan through the column cache.
    Columns(Box<dyn Operator>),
    Done,
}

/// Entries of an index.
struct Entries {
    index: IndexId,
    global: bool,
    stream: EntryStream,
    rest: std::vec::IntoIter<KeyRange>,
    /// Whether they are used in place of their rows.
    is_covering: bool,
    /// Whether it was looked at how many there are.
    is_counted: bool,
    /// Entries read while they were counted.
    early: VecDeque<Vec<Key>>,
}

/// Entries that are fetched one by one, however small the table is thought to be.
const ENTRIES_MIN: usize = 4096;
/// Rows wanted up to which nobody counts the entries: few will be read.
const FEW_ROWS: usize = 256;

#[async_trait]
impl Operator for ScanOperator {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if matches!(self.state, State::Closed) && rows_max > FEW_ROWS && self.plan.is_large_table_scan() {
            Box::pin(self.try_columns()).await?;
        }
        if let State::Columns(columns) = &mut self.state {
            return columns.next(rows_max).await;
        }
        let plan = self.plan.clone();
        let mut batch = Batch::with_capacity(plan.layout.width(), rows_max.min(64));
        loop {
            for (key, row) in self.pending.by_ref() {
                let row = plan.extend(key, row);
                let mut passes = true;
                for condition in &plan.filter {
                    if !self.evaluator.is_true(condition, &row).await? {
                        passes = false;
                        break;
                    }
                }
                if passes {
                    self.passed += 1;
                    batch.push(plan.slots.iter().map(|slot| row[*slot].clone()));
                    if batch.is_full(rows_max) {
                        return Ok(Some(batch));
                    }
                } else if let Some(measure) = &plan.measure {
                    measure.remove(1);
                }
            }
            self.evaluator.runtime.breathe().await?;
            match self.fetch(rows_max).await? {
                Some(rows) => self.pending = rows.into_iter(),
                None if batch.is_empty() => return Ok(None),
                None => return Ok(Some(batch)),
            }
            if !batch.is_empty() && self.pending.len() == 0 {
                return Ok(Some(batch));
            }
        }
    }
}

/// Keys read at once when an index names them one by one.
const KEYS_PER_FETCH: usize = 256;

impl ScanOperator {
    /// Reads the table through the column cache, if that gives the same rows in the same order.
    async fn try_columns(&mut self) -> SqlResult<()> {
        let (Evaluator { runtime, frame, .. }, table) = (&self.evaluator, self.plan.table.id);
        let is_plain = frame.replaced.is_none()
            && !runtime.source.has_additions(table)
            && runtime.session.setting("cambium.engine").as_deref() != Some("row");
        if let Some(engine) = runtime.modify.columnar().filter(|_| is_plain)
            && let Some(parts) = runtime.source.ordered_parts(table).await?
        {
            self.plan.count_scan(&*runtime.session);
            self.state = State::Columns(engine.scan(self.plan.clone(), parts, runtime, frame));
        }
        Ok(())
    }

    async fn fetch(&mut self, rows_max: usize) -> SqlResult<Option<Vec<(Key, Row)>>> {
        if self.unread.len() > 0 {
            return self.read_keys(rows_max).await.map(Some);
        }
        if let State::Closed = self.state {
            self.state = self.start().await?;
        }
        self.count_entries(rows_max).await?;
        let table = self.plan.table.id;
        let reverse = self.plan.access.is_reverse();
        let source = self.evaluator.runtime.source.clone();
        let selection = &self.selection;
        let keys = match &mut self.state {
            State::Closed | State::Columns(_) | State::Done => None,
            State::Rows(stream, rest) => loop {
                if let Some(mut rows) = stream.next().await.transpose()? {
                    if let Some(skipped) = &self.skipped {
                        rows.retain(|(key, _)| !skipped.contains(key));
                    }
                    return Ok(Some(rows));
                }
                match rest.next() {
                    Some(range) => *stream = source.scan(table, selection, range, reverse),
                    None => break None,
                }
            },
            State::Candidates(stream, rest) => loop {
                if let Some(rows) = stream.next().await.transpose()? {
                    break Some(rows.into_iter().map(|(key, _)| key).collect());
                }
                match rest.next() {
                    Some(range) => *stream = source.scan(table, selection, range, reverse),
                    None => break None,
                }
            },
            State::Keys(keys) => {
                let next: Vec<Key> = keys.take(rows_max.min(KEYS_PER_FETCH)).collect();
                (!next.is_empty()).then_some(next)
            }
            State::Entries(entries) if entries.is_covering => {
                let covering = self.plan.covering.as_ref().expect("the state was made from it");
                let row = |(value, key): (Key, Key)| covering.row(&value, &key).map(|row| (key, row));
                match entries.next_entries(&*source, &self.plan).await? {
                    Some(found) => return found.into_iter().map(row).collect::<SqlResult<_>>().map(Some),
                    None => None,
                }
            }
            State::Entries(entries) => entries.next(&*source, &self.plan).await?,
            State::Nearest(search) => {
                match Box::pin(search.next(&self.evaluator.runtime, std::mem::take(&mut self.passed))).await? {
                    Next::Fetch(keys) => Some(keys),
                    Next::Stop => None,
                    Next::ReadTable(seen) => {
                        self.skipped = Some(Box::new(seen));
                        self.read_table();
                        Some(Vec::new())
                    }
                }
            }
            State::Replaced(key, row) => {
                let row = (key.clone(), std::mem::take(row));
                self.state = State::Done;
                return Ok(Some(vec![row]));
            }
        };
        let Some(mut keys) = keys else {
            self.state = State::Done;
            return Ok(None);
        };
        if let Some(locks) = &self.locks {
            keys = locks.lock_rows(keys).await?;
        }
        self.unread = keys.into_iter();
        self.read_keys(rows_max).await.map(Some)
    }

    /// Reads the rows of unread keys, until there are as many as are wanted, or they fill the bytes of a batch.
    async fn read_keys(&mut self, rows_max: usize) -> SqlResult<Vec<(Key, Row)>> {
        let (mut rows, mut bytes) = (Vec::with_capacity(self.unread.len().min(rows_max)), 0);
        while bytes < BATCH_BYTES
            && rows.len() < rows_max
            && let Some(key) = self.unread.next()
        {
            if let Some(row) = self.evaluator.runtime.source.get(self.plan.table.id, &key).await? {
                bytes += row.iter().map(Datum::estimated_size).sum::<usize>();
                rows.push((key, row));
            }
        }
        Ok(rows)
    }

    async fn start(&mut self) -> SqlResult<State> {
        let plan = &self.plan.clone();
        if let (Some(replaced), Some(row_key)) = (&self.evaluator.frame.replaced, plan.row_key)
            && let Some(replaced) = replaced.iter().find(|replaced| replaced.row_key == row_key)
        {
            // A scan of a parent reads several tables: the others have no row then.
            return Ok(match replaced.table == plan.table.id {
                true => State::Replaced(replaced.key.clone(), replaced.row.clone()),
                false => State::Done,
            });
        }
        let runtime = self.evaluator.runtime.clone();
        plan.count_scan(&*runtime.session);
        let mut targets = plan
            .access
            .targets(&plan.table, &runtime.eval_context(&self.evaluator.frame))?;
        if runtime.source.has_additions(plan.table.id) {
            self.read_locks().settle_additions(&targets).await?;
        }
        if runtime.source.reads_under_locks() {
            let locks = self.read_locks();
            locks.lock_predicate(plan, &targets).await?;
            self.locks = Some(locks);
        }
        if let (Access::Nearest(access), None) = (&plan.access, &self.locks)
            && let Some(search) = access.start(&runtime.eval_context(&self.evaluator.frame))
        {
            return Ok(State::Nearest(Box::new(search)));
        }
        if matches!(
            targets,
            Target::IndexRanges { .. } | Target::Inverted { .. } | Target::Union(_)
        ) && !runtime.source.has_indexes(&plan.table, &plan.access.indexes()).await?
        {
            targets = match targets {
                Target::IndexRanges { index, ranges, .. } if plan.access.is_ordered() => {
                    Target::Keys(Box::pin(late_index::ordered_keys(&runtime, plan, index, &ranges)).await?)
                }
                _ => Target::all(),
            };
        }
        if let Target::Inverted { index, clauses } = targets {
            let keys = Box::pin(inverted::candidates(
                &runtime,
                (plan.table.id, index),
                clauses,
                plan.entries_max(),
            ))
            .await?;
            targets = keys.map_or_else(Target::all, Target::Keys);
        }
        if let Target::Union(arms) = targets {
            targets = self.union_keys(arms).await?.map_or_else(Target::all, Target::Keys);
            if let Some(locks) = &self.locks {
                locks.lock_predicate(plan, &targets).await?;
            }
        }
        let is_locked = self.locks.is_some();
        Ok(match targets {
            Target::Nothing => State::Done,
            Target::Inverted { .. } | Target::Union(_) => unreachable!("it was just replaced by its keys"),
            Target::Ranges(ranges) => {
                let is_candidates = is_locked && ranges.iter().all(is_bounded);
                let mut rest = ranges.into_iter();
                let reverse = plan.access.is_reverse();
                self.selection = match is_candidates {
                    // Only keys are used.
                    true => Selection {
                        columns: Some([].into()),
                        conditions: None,
                    },
                    false => self.wanted(),
                };
                match rest
                    .next()
                    .map(|range| runtime.source.scan(plan.table.id, &self.selection, range, reverse))
                {
                    Some(stream) if is_candidates => State::Candidates(stream, rest),
                    Some(stream) => State::Rows(stream, rest),
                    None => State::Done,
                }
            }
            Target::Keys(keys) => State::Keys(keys.into_iter()),
            Target::IndexRanges { index, global, ranges } => {
                let mut rest = ranges.into_iter();
                let reverse = plan.access.is_reverse();
                let is_covering = plan.covering.is_some() && !is_locked;
                match rest.next() {
                    Some(range) => State::Entries(Entries {
                        is_covering,
                        index,
                        global,
                        stream: runtime.source.scan_index(plan.table.id, index, global, range, reverse),
                        rest,
                        // Under locks only the rows that the index names are locked, and so only those may be read.
                        is_counted: is_locked || is_covering || plan.access.is_ordered(),
                        early: VecDeque::new(),
                    }),
                    None => State::Done,
                }
            }
        })
    }

    /// The keys that any of some targets names, in order; `None` if reading the table is faster than fetching them.
    async fn union_keys(&mut self, targets: Vec<Target>) -> SqlResult<Option<Vec<Key>>> {
        let (runtime, table) = (&self.evaluator.runtime, self.plan.table.id);
        let only_keys = Selection {
            columns: Some([].into()),
            conditions: None,
        };
        let mut found = BTreeSet::new();
        for target in targets {
            let batches: Vec<BoxStream<'_, Result<Vec<Key>, TxnError>>> = match target {
                Target::Nothing | Target::Inverted { .. } | Target::Union(_) => {
                    unreachable!("an arm has rows of a B-tree")
                }
                Target::Keys(keys) => vec![futures::stream::iter([Ok(keys)]).boxed()],
                Target::Ranges(ranges) => {
                    let rows = ranges
                        .into_iter()
                        .map(|range| runtime.source.scan(table, &only_keys, range, false));
                    rows.map(|rows| {
                        rows.map_ok(|rows| rows.into_iter().map(|(key, _)| key).collect())
                            .boxed()
                    })
                    .collect()
                }
                Target::IndexRanges { index, global, ranges } => {
                    let entries = ranges
                        .into_iter()
                        .map(|range| runtime.source.scan_index(table, index, global, range, false));
                    entries
                        .map(|entries| {
                            entries
                                .map_ok(|entries| entries.into_iter().map(|(_, key)| key).collect())
                                .boxed()
                        })
                        .collect()
                }
            };
            for mut batches in batches {
                while let Some(keys) = batches.next().await.transpose()? {
                    found.extend(keys);
                    if found.len() > self.plan.entries_max() {
                        runtime.session.count(table, RelationEvent::Scan);
                        return Ok(None);
                    }
                }
                runtime.breathe().await?;
            }
        }
        Ok(Some(found.into_iter().collect()))
    }

    /// Where many rows are wanted, looks how many an index names before they are fetched; too many, and the table is read.
    async fn count_entries(&mut self, rows_max: usize) -> SqlResult<()> {
        let State::Entries(entries) = &mut self.state else {
            return Ok(());
        };
        if std::mem::replace(&mut entries.is_counted, true) || rows_max <= FEW_ROWS {
            return Ok(());
        }
        let source = self.evaluator.runtime.source.clone();
        let mut count = 0;
        let mut early = VecDeque::new();
        while let Some(keys) = entries.next(&*source, &self.plan).await? {
            count += keys.len();
            early.push_back(keys);
            if count > self.plan.entries_max() {
                self.read_table();
                return Ok(());
            }
        }
        entries.early = early;
        Ok(())
    }

    /// Leaves an index for the table.
    fn read_table(&mut self) {
        self.selection = self.wanted();
        let (runtime, table) = (&self.evaluator.runtime, self.plan.table.id);
        runtime.session.count(table, RelationEvent::Scan);
        let whole = runtime.source.scan(table, &self.selection, KeyRange::default(), false);
        self.state = State::Rows(whole, Vec::new().into_iter());
    }

    /// What the plan wants of rows.
    fn wanted(&self) -> Selection {
        let Evaluator { runtime, frame, .. } = &self.evaluator;
        Selection {
            columns: self.plan.wanted.clone(),
            conditions: match self.locks {
                None => ScanConditions::of(&self.plan, runtime, frame),
                Some(_) => None,
            },
        }
    }

    fn read_locks(&self) -> ReadLocks {
        let runtime = &self.evaluator.runtime;
        let reads = self.plan.reads.as_ref().map(|query| runtime.column_reads(query));
        let targets = &self.evaluator.frame.targets;
        let target = self
            .plan
            .row_key
            .and_then(|row_key| targets.iter().find(|target| target.row_key == row_key));
        let wait = LockWait::Wait(lock_timeout(runtime));
        ReadLocks::new(runtime.source.clone(), &self.plan, reads.as_deref(), target, wait)
    }
}

impl Entries {
    /// The keys of the next rows.
    async fn next(&mut self, source: &dyn RowSource, plan: &ScanPlan) -> SqlResult<Option<Vec<Key>>> {
        if let Some(keys) = self.early.pop_front() {
            return Ok(Some(keys));
        }
        let entries = self.next_entries(source, plan).await?;
        Ok(entries.map(|entries| entries.into_iter().map(|(_, key)| key).collect()))
    }

    /// The next values, each with the key of its row.
    async fn next_entries(&mut self, source: &dyn RowSource, plan: &ScanPlan) -> SqlResult<Option<Vec<(Key, Key)>>> {
        loop {
            if let Some(entries) = self.stream.next().await.transpose()? {
                return Ok(Some(entries));
            }
            let Some(range) = self.rest.next() else { return Ok(None) };
            let reverse = plan.access.is_reverse();
            self.stream = source.scan_index(plan.table.id, self.index, self.global, range, reverse);
        }
    }
}

impl ScanPlan {
    /// Counts one scan of the table, or of each index that it is read by.
    pub fn count_scan(&self, session: &dyn ExecutionSession) {
        match &self.access {
            Access::Full => session.count(self.table.id, RelationEvent::Scan),
            Access::Index(access) => session.count(access.index, RelationEvent::Scan),
            Access::Inverted(_) | Access::Nearest(_) | Access::Union { .. } => {
                for index in self.access.indexes() {
                    session.count(index, RelationEvent::Scan);
                }
            }
        }
    }

    fn is_large_table_scan(&self) -> bool {
        matches!(self.access, Access::Full) && rows_of_table(&self.table) >= COLUMNAR_ROWS_MIN as f64
    }

    /// Entries beyond which an index is left for the table: fetching so many rows one by one is slower than reading all. Their
    /// keys are held in memory.
    fn entries_max(&self) -> usize {
        ((rows_of_table(&self.table) / FETCH_COST) as usize).clamp(ENTRIES_MIN, 64 * ENTRIES_MIN)
    }

    /// The stored row in full width, with its key and the table's oid behind.
    pub fn extend(&self, key: Key, row: Row) -> Row {
        extend(self.table.id, &self.missing, key, row)
    }
}

/// As [`ScanPlan::extend`], for a table of so many columns.
pub fn extend(table: TableId, missing: &[Datum], key: Key, mut row: Row) -> Row {
    let width = missing.len();
    if row.len() < width {
        row.extend_from_slice(&missing[row.len()..]);
    }
    row.truncate(width);
    row.push(Datum::Bytea(Bytes::clone(&key)));
    row.push(Datum::Oid(table));
    row
}
