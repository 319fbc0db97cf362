//! Writer: one row with its index entries, under their locks.
//!
//! Invariants
//!  - W1 A row, or the paths of it that change, is locked before anything read of it is used (PROTOCOL.md L4).
//!  - W2 A unique value is locked, then looked up in the newest state, then written.
//!  - W3 Foreign keys and deferrable unique values are checked when the statement's rows are all written, because PostgreSQL's
//!    are, or when the transaction ends.
//!  - W4 A statement changes a row once, whichever of the parts it has under WITH comes first: they share what they know
//!    (`StatementWrites`), because none of them reads what another has written.

use std::sync::Arc;

use ahash::AHashMap as HashMap;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use storage::key::{KeyOrder, encode_columns};
use storage::{Action, Datum, Path, PathOp, Row};
use txn::{AddIncrement, CommandId, Key, LockName, LockRequest, Mode, RowNumber, RowPart, RowWrite};

use super::delta::{narrowed, operations};
use super::exclusion;
use super::foreign_key::ForeignKeyQueue;
use super::index::{self, Entry};
use super::program::TableProgram;
use super::violation;
use crate::Executor;
use crate::catalog::{Index, IndexSource, LockGranularity, Relation, TriggerEvent};
use crate::counters::RelationEvent;
use crate::deparse::objects::index_keys;
use crate::eval::EvalContext;
use crate::statement::StatementContext;
use crate::{SqlError, SqlResult, SqlState};

/// What a new row met.
pub enum Inserted {
    /// It was written under this key.
    Written(Key),
    /// Another row has the value of this unique index (the primary key if `None`): its key.
    Conflict {
        /// The other row.
        key: Key,
    },
}

/// How an UPDATE reaches its row.
pub struct Change<'a> {
    /// Paths to write, resolved against the locked row; a path without steps is a whole column.
    pub paths: &'a [Path],
    /// Those of them that are only appended to if they hold an array. `old` and `new` may both lack its earlier elements.
    pub appended: &'a [Path],
    /// Numbers to add to, and what is added.
    pub additions: &'a [(Path, AddIncrement)],
    /// The row before.
    pub old: &'a Row,
    /// Number of columns of `old` that are stored; the others were added to the table since.
    pub stored_width: usize,
    /// The row after, generated columns included.
    pub new: Row,
}

/// A new row on its way.
pub(super) struct NewRow {
    program: Arc<TableProgram>,
    key: Key,
    row: Row,
    /// Its entries, one for each of the program's indexes.
    entries: Vec<Option<Entry>>,
}

impl NewRow {
    fn entries(&self) -> impl Iterator<Item = (&Index, &Entry)> {
        let indexes = self.program.indexes.iter().map(|index| &index.index);
        let entries = indexes.zip(&self.entries);
        entries.filter_map(|(index, entry)| Some((index, entry.as_ref()?)))
    }

    /// The locks of the row and of its index values.
    fn locks(&self) -> Vec<LockRequest> {
        let (table, key) = (self.program.table.id, &self.key);
        let mut requests = vec![
            row_lock(table, key, RowPart::Row, Mode::Exclusive),
            LockRequest {
                name: LockName::RowSet {
                    table,
                    row: Some(key.clone()),
                },
                mode: Mode::IntentionExclusive,
                add: None,
            },
        ];
        requests.extend(
            self.entries()
                .flat_map(|(index, entry)| entry_locks(&self.program.table, index, entry, key)),
        );
        requests.extend(new_key_lock(&self.program, key));
        requests
    }
}

/// What is known of new rows before they are written.
#[derive(Default)]
struct Ahead {
    /// Whether a row of this key is there.
    rows: HashMap<(u32, Key), bool>,
    /// Who has a unique value.
    values: HashMap<(u32, Bytes), Vec<Key>>,
}

/// How many row ids are tried until one is on a shard that the transaction uses anyway.
const ROW_IDS_MAX: usize = 32;

/// Questions about new rows that are asked at a time: those to other nodes share their messages.
const QUESTIONS_MAX: usize = 512;

/// What a statement has written so far, for all its data-modifying parts.
#[derive(Default)]
pub(crate) struct StatementWrites {
    /// Rows it wrote, and whether they still exist: a later row of the statement must see them for uniqueness, and may not
    /// change them again.
    rows: HashMap<(u32, Key), (bool, CommandId)>,
    /// Unique values it took (`Some`) or gave up (`None`). Like `rows`, they are the newest state only during their command: after
    /// that the transaction shows them, and a trigger may have changed them.
    values: HashMap<(u32, Bytes), (Option<Key>, CommandId)>,
    /// The triggers that fire when it ends.
    pub(crate) triggers: super::fire::TriggerQueue,
    /// How many WITH are at work, one inside of the other, whose parts write.
    depth: u32,
    /// What parts have left to the end of the statement.
    queue: ForeignKeyQueue,
    /// Children without a parent, if more rows of the statement come, which may be it: COPY writes them in batches.
    pub(crate) orphans: Option<ForeignKeyQueue>,
}

impl StatementWrites {
    /// Whether the parts under a WITH are being run.
    pub(super) fn is_in_parts(&self) -> bool {
        self.depth > 0
    }

    /// The parts under a WITH are run from now on.
    pub(crate) fn begin_parts(&mut self) {
        self.depth += 1;
    }

    /// They are done.
    pub(crate) fn end_parts(&mut self) {
        self.depth -= 1;
    }
}

/// Writes rows of one statement, or of one of its parts.
pub struct Writer<'a> {
    pub(super) executor: &'a Executor,
    pub(super) context: StatementContext,
    pub(super) writes: Arc<Mutex<StatementWrites>>,
    /// What was read ahead, under locks, of rows that are still to be written.
    ahead: Ahead,
    /// Foreign keys to look at when the statement ends.
    pub(super) queue: ForeignKeyQueue,
    /// Whether nothing may wait for the end of the transaction.
    pub(super) is_immediate: bool,
    pub(super) armed: super::fire::Armed,
}

impl<'a> Writer<'a> {
    /// A writer that fires no trigger.
    pub fn new(executor: &'a Executor, context: &StatementContext) -> Self {
        let mut writer = Self::of_part(executor, context, Arc::default());
        writer.armed.is_on = false;
        writer
    }

    /// A writer for a part of a statement that has written this so far.
    pub(crate) fn of_part(
        executor: &'a Executor,
        context: &StatementContext,
        writes: Arc<Mutex<StatementWrites>>,
    ) -> Self {
        let mut armed = super::fire::Armed::default();
        armed.is_on = true;
        Self {
            armed,
            executor,
            context: context.clone(),
            writes,
            ahead: Ahead::default(),
            queue: ForeignKeyQueue::default(),
            is_immediate: false,
        }
    }

    /// What programs may look at.
    pub fn eval_context(&self) -> EvalContext<'_> {
        EvalContext {
            session: &*self.context.session,
            parameters: &self.context.parameters,
            outer: &[],
        }
    }

    /// Whether this statement already wrote the row (`true` if it still exists).
    pub fn written(&self, table: u32, key: &Key) -> Option<bool> {
        self.writes
            .lock()
            .rows
            .get(&(table, key.clone()))
            .map(|(exists, _)| *exists)
    }

    /// As [`Self::written`]; the inner `None` if only the transaction knows what has become of the row since.
    fn written_now(&self, table: u32, key: &Key) -> Option<Option<bool>> {
        let (exists, command) = self.writes.lock().rows.get(&(table, key.clone())).copied()?;
        Some((command == self.context.transaction.command()).then_some(exists))
    }

    fn note_row(&self, table: u32, key: &Key, exists: bool) {
        self.writes
            .lock()
            .rows
            .insert((table, key.clone()), (exists, self.context.transaction.command()));
    }

    /// Leaves what is queued to the end of the statement if this is a part of it; else takes what parts have left.
    pub(super) fn leaves_queue(&mut self) -> bool {
        let mut writes = self.writes.lock();
        let is_part = writes.depth > 0;
        match is_part {
            true => writes.queue.append(&mut self.queue),
            false => self.queue.append(&mut writes.queue),
        }
        is_part
    }

    /// Queues children that had no parent before all rows of the statement were written.
    pub(crate) fn queue_orphans(&mut self, mut orphans: ForeignKeyQueue) {
        self.queue.append(&mut orphans);
    }

    /// Queues the foreign keys of a row that exists already (ADD CONSTRAINT), which are looked at now even if they are deferred.
    ///
    /// # Errors
    /// What the cast in a foreign key on a path raises.
    pub fn queue_inserted(&mut self, program: &Arc<TableProgram>, row: &Row) -> SqlResult<()> {
        self.is_immediate = true;
        self.queue.inserted(&self.context, program, row)
    }

    pub(super) async fn lock(&self, requests: Vec<LockRequest>) -> SqlResult<()> {
        self.context
            .transaction
            .lock(requests, self.context.lock_wait())
            .await?;
        Ok(())
    }

    /// The key of a row: its primary key, or a new row id.
    ///
    /// # Errors
    /// 54000 for a key that is too long.
    pub async fn row_key(&self, program: &TableProgram, row: &[Datum]) -> SqlResult<Key> {
        if program.primary_key.is_empty() {
            let id = self.executor.allocate_row_id().await?;
            return Ok(Bytes::from(encode_columns([&Datum::Int8(id)], &[KeyOrder::default()])?));
        }
        primary_key(program, row)
    }

    /// Writes a new row unless a unique value of it is taken by another row. `arbiters` are the unique indexes whose
    /// conflicts are reported to the caller; a conflict of another one is an error.
    ///
    /// # Errors
    /// 23505, and what locks and expressions raise.
    pub async fn insert(
        &mut self,
        program: &Arc<TableProgram>,
        row: Row,
        arbiters: Arbiters<'_>,
    ) -> SqlResult<Inserted> {
        let mut key = self.row_key(program, &row).await?;
        if program.primary_key.is_empty() {
            let transaction = &self.context.transaction;
            for _ in 1..ROW_IDS_MAX {
                if transaction.is_at_hand(program.table.id, &key) {
                    break;
                }
                key = self.row_key(program, &row).await?;
            }
        }
        let new = self.new_row(program.clone(), key, row)?;
        self.lock(new.locks()).await?;
        self.insert_locked(new, arbiters).await
    }

    /// Writes many new rows: all are locked together, and what is to be known of them is asked at once. It is another node that
    /// answers for most of them. `failed` is set to the row that an error is about.
    pub(super) async fn insert_together(
        &mut self,
        rows: Vec<(RowNumber, NewRow)>,
        failed: &mut Option<RowNumber>,
    ) -> SqlResult<()> {
        if rows.is_empty() {
            return Ok(());
        }
        self.lock(rows.iter().flat_map(|(_, row)| row.locks()).collect())
            .await?;
        self.ahead = self.look_ahead(&rows).await?;
        for (number, row) in rows {
            *failed = Some(number);
            self.insert_locked(row, Arbiters::None).await?;
        }
        (self.ahead, *failed) = (Ahead::default(), None);
        Ok(())
    }

    pub(super) async fn keyed_row(&self, program: Arc<TableProgram>, row: Row) -> SqlResult<NewRow> {
        let key = self.row_key(&program, &row).await?;
        self.new_row(program, key, row)
    }

    pub(super) fn new_row(&self, program: Arc<TableProgram>, key: Key, row: Row) -> SqlResult<NewRow> {
        let entries = self.entries(&program, &row)?.into_iter().map(|(_, entry)| entry);
        Ok(NewRow {
            key,
            entries: entries.collect(),
            row,
            program,
        })
    }

    async fn look_ahead(&self, rows: &[(RowNumber, NewRow)]) -> SqlResult<Ahead> {
        let (mut keys, mut values) = (Vec::new(), Vec::new());
        for (_, new) in rows {
            let table = new.program.table.id;
            if !new.program.primary_key.is_empty() {
                keys.push((table, new.key.clone()));
            }
            let unique = new
                .entries()
                .filter(|(index, entry)| index.unique && !index.deferrable && !entry.is_distinct);
            values.extend(unique.map(|(index, entry)| (table, index.id, entry.value.clone())));
        }
        let there = keys.into_iter().map(|name| {
            let transaction = self.context.transaction.clone();
            async move {
                let is_there = transaction.exists(name.0, &name.1).await?;
                SqlResult::Ok((name, is_there))
            }
        });
        let holders = values.into_iter().map(|(table, index, value)| {
            let transaction = self.context.transaction.clone();
            async move {
                let holders = transaction.read_index_locked(table, index, true, &value).await?;
                SqlResult::Ok(((index, value), holders))
            }
        });
        Ok(Ahead {
            rows: stream::iter(there)
                .buffer_unordered(QUESTIONS_MAX)
                .try_collect()
                .await?,
            values: stream::iter(holders)
                .buffer_unordered(QUESTIONS_MAX)
                .try_collect()
                .await?,
        })
    }

    async fn insert_locked(&mut self, new: NewRow, arbiters: Arbiters<'_>) -> SqlResult<Inserted> {
        let NewRow {
            program,
            key,
            row,
            entries,
        } = new;
        let program = &program;
        let table = program.table.id;
        let indexes = program.indexes.iter().map(|index| &index.index);
        let entries: Vec<(&Index, Option<Entry>)> = indexes.zip(entries).collect();
        if let Some(other) = self.find_conflict(program, &key, &row, &entries, arbiters).await? {
            return Ok(Inserted::Conflict { key: other });
        }
        for (index, entry) in entries
            .iter()
            .filter_map(|(index, entry)| Some((index, entry.as_ref()?)))
        {
            self.write_entry(table, index, entry, &key, true)?;
        }
        self.write_terms(program, &key, (None, Some(&row)))?;
        self.learn_row(program, &row)?;
        self.after_row(&program.table, TriggerEvent::Insert, None, Some(&row))?;
        self.queue.inserted(&self.context, program, &row)?;
        self.note_row(table, &key, true);
        self.context.transaction.write(table, &key, RowWrite::Put(row))?;
        self.context.session.count(table, RelationEvent::Insert);
        Ok(Inserted::Written(key))
    }

    /// The row that has a unique value of a new one, if an arbiter finds it; it is an error if another index does.
    async fn find_conflict(
        &mut self,
        program: &Arc<TableProgram>,
        key: &Key,
        row: &Row,
        entries: &[(&Index, Option<Entry>)],
        arbiters: Arbiters<'_>,
    ) -> SqlResult<Option<Key>> {
        let table = program.table.id;
        // The row that an arbiter finds may have other values of the new one too, which is no violation then.
        for is_arbiter in [true, false] {
            if !program.primary_key.is_empty()
                && let Some(primary) = program.table.primary_key()
                && arbiters.contains(primary) == is_arbiter
                && self.exists(table, key).await?
            {
                if is_arbiter {
                    return Ok(Some(key.clone()));
                }
                let values: Vec<&Datum> = program.primary_key.iter().map(|at| &row[*at as usize]).collect();
                return Err(self.unique_violation(&program.table, primary, values));
            }
            for (index, entry) in entries.iter().filter(|(index, _)| index.unique || index.is_exclusion()) {
                if arbiters.contains(index) != is_arbiter {
                    continue;
                }
                if index.deferrable && is_arbiter {
                    return Err(self.deferrable_arbiter(&program.table, index));
                }
                let Some(entry) = entry.as_ref().filter(|entry| !entry.is_distinct) else {
                    continue;
                };
                if index.is_exclusion() {
                    if !is_arbiter {
                        self.admit(program, index.id, [key, key], entry).await?;
                    } else if let Some((other, _)) = self
                        .excluded_by(program, exclusion::index_program(program, index.id), (key, entry))
                        .await?
                    {
                        return Ok(Some(other));
                    }
                    continue;
                }
                if index.deferrable {
                    self.queue.took(program, index.id, entry);
                    continue;
                }
                match self.holder(table, index, entry).await? {
                    None => {}
                    Some(other) if is_arbiter => return Ok(Some(other)),
                    Some(_) => return Err(self.unique_violation(&program.table, index, &entry.values)),
                }
            }
        }
        Ok(None)
    }

    fn deferrable_arbiter(&self, table: &Relation, index: &Index) -> SqlError {
        SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters",
        )
        .object(|object| {
            violation::name_table(object, table, &*self.context.session);
            object.constraint = Some(index.name.clone());
        })
    }

    /// Deletes a locked row (X on the row is held), unless a trigger skips it. No trigger may have written it after `since`.
    ///
    /// # Errors
    /// What locks and expressions raise.
    pub async fn delete(
        &mut self,
        program: &Arc<TableProgram>,
        (key, since): (&Key, CommandId),
        old: &Row,
    ) -> SqlResult<bool> {
        if self
            .before_change(&program.table, (key, since), old, None)
            .await?
            .is_none()
        {
            return Ok(false);
        }
        self.delete_row(program, key, old, RowWrite::Delete).await?;
        self.queue.deleted(&self.context, program, key, old);
        Ok(true)
    }

    /// As [`Self::delete`], but for what refers to the row. `write` says what becomes of it.
    pub(super) async fn delete_row(
        &mut self,
        program: &Arc<TableProgram>,
        key: &Key,
        old: &Row,
        write: RowWrite,
    ) -> SqlResult<()> {
        let table = program.table.id;
        let entries = self.entries(program, old)?;
        let mut requests = vec![LockRequest {
            name: LockName::RowSet {
                table,
                row: Some(key.clone()),
            },
            mode: Mode::IntentionExclusive,
            add: None,
        }];
        for (index, entry) in entries
            .iter()
            .filter_map(|(index, entry)| Some((index, entry.as_ref()?)))
        {
            requests.extend(entry_locks(&program.table, index, entry, key));
        }
        self.lock(requests).await?;
        for (index, entry) in entries
            .iter()
            .filter_map(|(index, entry)| Some((index, entry.as_ref()?)))
        {
            self.write_entry(table, index, entry, key, false)?;
        }
        self.write_terms(program, key, (Some(old), None))?;
        self.after_row(&program.table, TriggerEvent::Delete, Some(old), None)?;
        self.note_row(table, key, false);
        self.context.transaction.write(table, key, write)?;
        self.context.session.count(table, RelationEvent::Delete);
        Ok(())
    }

    /// Changes a locked row. A change of the primary key moves the row.
    ///
    /// # Errors
    /// 23505, and what locks and expressions raise.
    pub async fn update(&mut self, program: &Arc<TableProgram>, key: &Key, change: Change<'_>) -> SqlResult<Key> {
        let table = program.table.id;
        let Change {
            paths,
            appended,
            additions,
            old,
            stored_width,
            new,
        } = change;
        let new_key = if program.primary_key.is_empty() {
            key.clone()
        } else {
            primary_key(program, &new)?
        };
        let is_moved = new_key != *key;
        let before = self.entries(program, old)?;
        let after = self.entries(program, &new)?;
        let mut requests = Vec::new();
        if is_moved {
            requests.push(row_lock(table, &new_key, RowPart::Row, Mode::Exclusive));
            requests.extend(new_key_lock(program, &new_key));
            for moved in [key, &new_key] {
                let name = LockName::RowSet {
                    table,
                    row: Some(moved.clone()),
                };
                requests.push(LockRequest {
                    name,
                    mode: Mode::IntentionExclusive,
                    add: None,
                });
            }
        }
        let mut changed = Vec::new();
        for ((index, old_entry), (_, new_entry)) in before.iter().zip(&after) {
            let is_same = match (old_entry, new_entry) {
                (Some(a), Some(b)) => a.value == b.value,
                (None, None) => true,
                _ => false,
            };
            if is_same && !is_moved {
                continue;
            }
            requests.extend(
                old_entry
                    .iter()
                    .flat_map(|entry| entry_locks(&program.table, index, entry, key)),
            );
            requests.extend(
                new_entry
                    .iter()
                    .flat_map(|entry| entry_locks(&program.table, index, entry, &new_key)),
            );
            changed.push((*index, old_entry.as_ref(), new_entry.as_ref(), is_same));
        }
        // As in PostgreSQL, a value that a foreign key could refer to is part of the row's identity.
        let is_key = |index: &Index| {
            let is_plain = index
                .keys
                .iter()
                .all(|key| matches!(key.source, IndexSource::Column(_)));
            index.unique && index.predicate.is_none() && is_plain
        };
        if changed.iter().any(|(index, .., is_same)| !is_same && is_key(index))
            && self.context.catalog.lock_granularity(&program.table) != LockGranularity::Column
        {
            requests.push(row_lock(table, key, RowPart::Identity, Mode::Exclusive));
        }
        if !requests.is_empty() {
            self.lock(requests).await?;
        }
        if is_moved && self.exists(table, &new_key).await? {
            let values: Vec<&Datum> = program.primary_key.iter().map(|at| &new[*at as usize]).collect();
            if let Some(primary) = program.table.primary_key() {
                return Err(self.unique_violation(&program.table, primary, values));
            }
        }
        for (index, _, new_entry, is_same) in &changed {
            if let (true, Some(entry)) = (index.is_exclusion(), new_entry) {
                self.admit(program, index.id, [key, &new_key], entry).await?;
            }
            let (true, false, Some(entry)) = (index.unique, *is_same, new_entry) else {
                continue;
            };
            if index.deferrable && !entry.is_distinct {
                self.queue.took(program, index.id, entry);
                continue;
            }
            if !entry.is_distinct && self.holder(table, index, entry).await?.is_some() {
                return Err(self.unique_violation(&program.table, index, &entry.values));
            }
        }
        for (index, old_entry, new_entry, _) in &changed {
            if let Some(entry) = old_entry {
                self.write_entry(table, index, entry, key, false)?;
            }
            if let Some(entry) = new_entry {
                self.write_entry(table, index, entry, &new_key, true)?;
            }
        }
        self.queue.updated(&self.context, program, key, old, &new)?;
        self.after_row(&program.table, TriggerEvent::Update, Some(old), Some(&new))?;
        self.write_terms(program, key, (Some(old), (!is_moved).then_some(&new)))?;
        if is_moved {
            self.write_terms(program, &new_key, (None, Some(&new)))?;
            self.learn_row(program, &new)?;
            self.note_row(table, key, false);
            let moved = RowWrite::Move(new_key.clone());
            self.context.transaction.write(table, key, moved)?;
            self.context.transaction.write(table, &new_key, RowWrite::Put(new))?;
        } else {
            let mut operations = operations(paths, appended, (old, &new));
            self.learn_operations(program, &operations)?;
            // The old value of a generated column is not read.
            operations = narrowed(operations, old, |at| !program.table.columns[usize::from(at)].generated);
            operations.extend(additions.iter().map(|(path, increment)| PathOp {
                path: path.clone(),
                action: Action::Add(increment.by.clone()),
            }));
            program.backfill(stored_width, &mut operations);
            if !operations.is_empty() {
                self.context
                    .transaction
                    .write(table, key, RowWrite::Change(operations))?;
            }
        }
        self.note_row(table, &new_key, true);
        self.context.session.count(table, RelationEvent::Update);
        Ok(new_key)
    }

    fn entries<'p>(&self, program: &'p TableProgram, row: &[Datum]) -> SqlResult<Vec<(&'p Index, Option<Entry>)>> {
        let context = self.eval_context();
        program
            .indexes
            .iter()
            .map(|index| Ok((&index.index, index::entry(index, row, &context)?)))
            .collect()
    }

    /// Whether a row exists in the newest state, this statement's writes included (its lock is held).
    async fn exists(&self, table: u32, key: &Key) -> SqlResult<bool> {
        match self
            .written_now(table, key)
            .unwrap_or_else(|| self.ahead.rows.get(&(table, key.clone())).copied())
        {
            Some(exists) => Ok(exists),
            None => Ok(self.context.transaction.exists(table, key).await?),
        }
    }

    /// The row that has a unique value in the newest state, this statement's writes included (its lock is held).
    pub(super) async fn holder(&mut self, table: u32, index: &Index, entry: &Entry) -> SqlResult<Option<Key>> {
        let known = self.writes.lock().values.get(&(index.id, entry.value.clone())).cloned();
        if let Some((holder, command)) = &known
            && *command == self.context.transaction.command()
        {
            return Ok(holder.clone());
        }
        let holders = match self
            .ahead
            .values
            .remove(&(index.id, entry.value.clone()))
            .filter(|_| known.is_none())
        {
            Some(holders) => holders,
            None => {
                let transaction = &self.context.transaction;
                transaction
                    .read_index_locked(table, index.id, index.unique, &entry.value)
                    .await?
            }
        };
        Ok(holders
            .into_iter()
            .find(|holder| self.written_now(table, holder) != Some(Some(false))))
    }

    /// 23505 if several rows have a value of the unique index of a deferrable constraint (its lock is held).
    pub(super) async fn check_unique(
        &self,
        program: &TableProgram,
        index: u32,
        value: &Key,
        values: &[Datum],
    ) -> SqlResult<()> {
        let transaction = &self.context.transaction;
        let Some(index) = program.indexes.iter().find(|candidate| candidate.index.id == index) else {
            return Ok(());
        };
        let table = &program.table;
        let holders = transaction
            .read_index_locked(table.id, index.index.id, true, value)
            .await?;
        match holders.len() {
            0 | 1 => Ok(()),
            _ => Err(self.unique_violation(table, &index.index, values)),
        }
    }

    pub(super) fn write_entry(
        &mut self,
        table: u32,
        index: &Index,
        entry: &Entry,
        key: &Key,
        present: bool,
    ) -> SqlResult<()> {
        if index.unique && !index.deferrable && !entry.is_distinct {
            let holder = present.then(|| key.clone());
            self.writes.lock().values.insert(
                (index.id, entry.value.clone()),
                (holder, self.context.transaction.command()),
            );
        }
        Ok(self
            .context
            .transaction
            .write_index(table, index.id, index.unique, &entry.value, key, present)?)
    }

    pub(super) fn unique_violation<'v>(
        &self,
        table: &Relation,
        index: &Index,
        values: impl IntoIterator<Item = &'v Datum>,
    ) -> SqlError {
        let columns = index_keys(&self.context.catalog, &*self.context.session, table, index);
        let types = index.keys.iter().map(|key| key.ty);
        let values = violation::describe_values(values.into_iter().zip(types), &self.eval_context());
        violation::unique(table, &index.name, &columns, &values, &self.eval_context())
    }
}

/// Unique indexes whose conflicts a caller handles itself.
#[derive(Clone, Copy)]
pub enum Arbiters<'a> {
    /// None: a conflict is an error.
    None,
    /// All of the table's (ON CONFLICT DO NOTHING without a target).
    All,
    /// These.
    Indexes(&'a [u32]),
}

impl Arbiters<'_> {
    pub(super) fn contains(self, index: &Index) -> bool {
        match self {
            Arbiters::None => false,
            Arbiters::All => true,
            Arbiters::Indexes(ids) => ids.contains(&index.id),
        }
    }
}

/// The encoded primary key of a row.
///
/// # Errors
/// 54000 for a key that is too long.
pub fn primary_key(program: &TableProgram, row: &[Datum]) -> SqlResult<Key> {
    let mut key = Vec::with_capacity(16 * program.primary_key.len());
    index::write_primary_key(&mut key, program, row)?;
    Ok(key.into())
}

/// The key that a row which went to another partition is said to have moved to: that of NULL, which no row has.
pub(super) const ELSEWHERE: Key = Key::from_static(&[0xff]);

/// Whether a row moved to another partition, so that it cannot be followed by its key.
pub fn is_elsewhere(key: &Key) -> bool {
    *key == ELSEWHERE
}

/// 40001 for a row that another transaction took to another partition: the newest version of its chain is not in this table.
pub fn moved_away() -> SqlError {
    SqlError::new(
        SqlState::SERIALIZATION_FAILURE,
        "tuple to be locked was already moved to another partition due to concurrent update",
    )
}

/// Whether a statement failed on a row that went to another partition. No schema change causes that, so planning again would
/// only hide the error whenever some unrelated DDL happened to commit meanwhile.
pub fn is_moved_away(error: &SqlError) -> bool {
    error.fields().message == moved_away().fields().message
}

/// A lock on a part of a row.
pub fn row_lock(table: u32, key: &Key, part: RowPart, mode: Mode) -> LockRequest {
    LockRequest {
        name: LockName::Row {
            table,
            key: key.clone(),
            part,
        },
        mode,
        add: None,
    }
}

/// The locks that writing or removing an entry needs.
fn entry_locks(table: &Relation, index: &Index, entry: &Entry, key: &Key) -> impl Iterator<Item = LockRequest> + use<> {
    let group = (index.is_exclusion() && !entry.is_distinct).then(|| exclusion::group_lock(table, index, entry));
    std::iter::once(value_lock(table, index, entry, key)).chain(group)
}

pub(super) fn value_lock(table: &Relation, index: &Index, entry: &Entry, key: &Key) -> LockRequest {
    // Rows that are distinct by a NULL do not exclude each other, so only the entry is locked, not the value.
    let is_value = index.unique && !entry.is_distinct;
    let name = LockName::IndexValue {
        table: table.id,
        index: index.id,
        global: index.unique,
        value: entry.value.clone(),
        row: (!is_value).then(|| key.clone()),
    };
    LockRequest {
        name,
        mode: Mode::Exclusive,
        add: None,
    }
}

/// A new key as a value of the primary key's index, where SERIALIZABLE scans lock intervals. A row that goes away needs none:
/// who saw it has locked the row.
fn new_key_lock(program: &TableProgram, key: &Key) -> Option<LockRequest> {
    let index = program.table.primary_key()?;
    let name = LockName::IndexValue {
        table: program.table.id,
        index: index.id,
        global: false,
        value: key.clone(),
        row: Some(key.clone()),
    };
    Some(LockRequest::new(name, Mode::Exclusive))
}
