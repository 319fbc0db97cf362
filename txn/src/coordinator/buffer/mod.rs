//! Buffer: the writes of a running transaction, and what its own reads see of them.
//!
//! ```text
//!   row (orders, 7):  [command 1: Put] [command 3: Change doc/a] [command 3: Change doc/b]
//!                      └ a statement with command 3 sees this ┘    └ and not yet these ┘
//!   journal:          row 7 · entry (qty=5, 7) · row 7 · row 7        savepoint = length of the journal
//! ```
//!
//! Nothing here is durable or visible to others; at COMMIT each row's writes become one version. Whole rows are kept as the
//! bytes they will be stored as: that takes a third of the memory of their values, and COMMIT copies nothing. Past
//! [`SPILL_BYTES`] everything held so far is set aside on disk ([`spill`]); reads look at both.

mod additions;
mod drain;
mod loads;
mod merge;
mod recent;
mod spill;
mod squash;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use ahash::AHashMap;
use bytes::Bytes;
use smallvec::SmallVec;
use storage::engine::Engine;
use storage::memory::{Grant, Purpose};
use storage::version::Version;
use storage::{Action, Datum, PathOp, Row, StorageError};

use crate::bulk::Sorted;
use crate::replica::command::TransactionId;
use crate::routing::placement::{Placement, ShardId};
use crate::{IndexId, Key, RowWrite, TableId, TxnError};
use additions::is_addition;
use merge::Merge;
use spill::{Spill, Spilled, Writes, prefix_end};

/// Bytes of writes held in memory; beyond it they are set aside.
const SPILL_BYTES: usize = 64 << 20;
/// What a write costs in memory beside its key and version.
const WRITE_OVERHEAD: usize = 200;

/// Number of a command in its transaction: a statement sees the writes of smaller ones.
pub(crate) type CommandNumber = u32;

/// The writes of a running transaction.
#[derive(Default)]
pub(crate) struct Buffer {
    rows: BTreeMap<(TableId, Key), SmallVec<[Buffered<Stored>; 1]>>,
    entries: BTreeMap<EntryKey, SmallVec<[Buffered<bool>; 1]>>,
    entry_places: BTreeMap<IndexId, (TableId, bool)>,
    clears: Vec<Buffered<Clear>>,
    loads: Vec<Buffered<Sorted>>,
    journal: Vec<Undo>,
    /// How often writes were undone.
    undo_count: u64,
    /// Of rows in `rows` with many writes.
    summaries: BTreeMap<(TableId, Key), squash::Summary>,
    /// Tables with a number that was added to, undone or not.
    added_to: SmallVec<[TableId; 1]>,
    /// Rows that went to another key, undone or not.
    moves: Vec<(TableId, Key)>,
    /// Bytes held in memory, roughly.
    bytes: usize,
    /// The largest write among them.
    largest: usize,
    /// Their share of the node's memory.
    grant: Option<Grant>,
    /// What was set aside, and how much of the journal went with it.
    spill: Option<Spill>,
    spilled: u64,
    /// Tables it has writes to.
    spilled_tables: BTreeSet<TableId>,
}

/// (index, value, key of the row)
type EntryKey = (IndexId, Key, Key);

#[derive(Clone, Debug)]
struct Buffered<T> {
    command: CommandNumber,
    /// Position in the journal.
    order: u64,
    write: T,
}

/// A write to a row as it is kept.
#[derive(Clone, Debug)]
enum Stored {
    /// An encoded version of the whole row.
    Put(Bytes),
    Change(Vec<PathOp>),
    Delete,
    /// Gone to another key.
    Move(Key),
}

impl Stored {
    /// Bytes it takes, roughly.
    fn size(&self) -> usize {
        match self {
            Stored::Put(version) => version.len(),
            Stored::Change(operations) => operations.iter().map(operation_size).sum(),
            Stored::Delete => 0,
            Stored::Move(key) => key.len(),
        }
    }
}

/// Bytes an operation takes, roughly.
pub(super) fn operation_size(operation: &PathOp) -> usize {
    let argument = match &operation.action {
        Action::Set { value, .. } | Action::Insert(value) | Action::Append(value) => value.as_bytes().len(),
        Action::SetColumn(value) | Action::Backfill(value) => match value {
            Datum::Jsonb(value) => value.as_bytes().len(),
            Datum::Text(text) | Datum::Json(text) => text.len(),
            Datum::Bytea(bytes) => bytes.len(),
            Datum::Array(_) | Datum::Record(_) => value.size(),
            _ => 32,
        },
        Action::Remove | Action::Add(_) => 32,
    };
    argument + 32 * (1 + operation.path.steps.len())
}

enum Undo {
    Row(TableId, Key),
    Entry(EntryKey),
    Clear,
    Load,
}

/// A table or index emptied at commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clear {
    /// Rows, and entries of all its indexes.
    Table(TableId),
    /// Entries of one index of a table.
    Index(TableId, IndexId),
}

/// What a transaction wrote to one row or did to it by emptying its table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Overlay {
    /// Whether what was committed before is out of sight (a whole row was put, the row deleted, the table emptied).
    pub(crate) hides_base: bool,
    /// What the overlay starts from if the base is out of sight: an encoded version.
    put: Option<Bytes>,
    /// Where the row went on, if it did.
    moved_to: Option<Key>,
    /// Changes on top, in order.
    operations: Vec<PathOp>,
}

impl Overlay {
    /// The row as its transaction sees it.
    pub(crate) fn over(self, base: Option<Row>) -> Result<Option<Row>, TxnError> {
        let start = match (self.hides_base, self.put) {
            (false, _) => base,
            (true, None) => None,
            (true, Some(put)) => match Version::decode(&put)? {
                Version::Full(row) => Some(row),
                Version::Delta(_) | Version::Tombstone => {
                    return Err(StorageError::corrupted("row of a transaction's own").into());
                }
            },
        };
        let Some(mut row) = start else { return Ok(None) };
        storage::path::apply_all(&mut row, &self.operations)?;
        Ok(Some(row))
    }

    /// These columns as the transaction has set them, others NULL; `None` unless it has set all of them.
    pub(crate) fn columns(&self, columns: &[usize]) -> Result<Option<Row>, TxnError> {
        let mut row = vec![Datum::Null; columns.iter().max().map_or(0, |last| last + 1)];
        for column in columns {
            let is_of = |operation: &&PathOp| usize::from(operation.path.column) == *column;
            let is_set = |operation: &PathOp| matches!(operation.action, Action::SetColumn(_));
            let Some(set) = self
                .operations
                .iter()
                .rposition(|operation| is_of(&operation) && is_set(operation))
            else {
                return Ok(None);
            };
            let since: Vec<PathOp> = self.operations[set..].iter().filter(is_of).cloned().collect();
            storage::path::apply_all(&mut row, &since)?;
        }
        Ok((!self.hides_base).then_some(row))
    }

    /// What was done to the committed row.
    pub(crate) fn into_operations(self) -> Vec<PathOp> {
        self.operations
    }

    fn push(&mut self, write: &Stored, squashes: bool) {
        match write {
            Stored::Put(put) => {
                *self = Overlay {
                    hides_base: true,
                    put: Some(put.clone()),
                    ..Overlay::default()
                }
            }
            Stored::Change(operations) if squashes => {
                for operation in operations {
                    squash::push(&mut self.operations, operation.clone());
                }
            }
            Stored::Change(operations) => self.operations.extend(operations.iter().cloned()),
            Stored::Delete => {
                *self = Overlay {
                    hides_base: true,
                    ..Overlay::default()
                }
            }
            Stored::Move(key) => {
                *self = Overlay {
                    hides_base: true,
                    moved_to: Some(key.clone()),
                    ..Overlay::default()
                }
            }
        }
    }
}

/// A row's writes, squashed to the version that COMMIT sends.
pub(crate) struct FinalRow {
    pub(crate) table: TableId,
    pub(crate) key: Key,
    pub(crate) version: Bytes,
    /// Whether it is a delta, which a consolidation may follow.
    pub(crate) is_delta: bool,
}

/// An index entry's last state, as COMMIT sends it.
pub(crate) struct FinalEntry {
    pub(crate) table: TableId,
    pub(crate) index: IndexId,
    pub(crate) global: bool,
    pub(crate) value: Key,
    pub(crate) row: Key,
    pub(crate) present: bool,
}

impl Buffer {
    pub(crate) fn is_empty(&self) -> bool {
        self.journal.is_empty() && self.spilled == 0
    }

    /// Position to roll back to.
    pub(crate) fn mark(&self) -> u64 {
        self.spilled + self.journal.len() as u64
    }

    /// Whether so much is held in memory that it should be set aside, by itself or for the node's budget.
    /// One large row alone is not: on its way to the disk and back it would take several times its size.
    pub(crate) fn must_spill(&mut self) -> bool {
        let grant = self.grant.get_or_insert_with(|| Grant::new(Purpose::Writes));
        let bytes = self.bytes - self.largest;
        bytes > SPILL_BYTES || !grant.try_resize_fairly(bytes)
    }

    /// Sets everything held in memory aside.
    ///
    /// # Errors
    /// The disk is full or broken; nothing is lost.
    pub(crate) fn set_aside(&mut self, engine: &Arc<Engine>, transaction: TransactionId) -> Result<(), TxnError> {
        let mut spill = match self.spill.take() {
            Some(spill) => spill,
            None => Spill::new(engine, transaction)?,
        };
        let written = self.write_out(&mut spill);
        self.spill = Some(spill);
        written?;
        self.spilled_tables.extend(self.rows.keys().map(|(table, _)| *table));
        self.spilled = self.mark();
        self.journal = Vec::new();
        self.summaries.clear();
        (self.rows, self.entries, self.bytes, self.largest, self.grant) = Default::default();
        Ok(())
    }

    fn write_out(&self, spill: &mut Spill) -> Result<(), TxnError> {
        for (key, writes) in &self.rows {
            writes.iter().try_for_each(|write| spill.put(key, write))?;
        }
        for (key, writes) in &self.entries {
            writes.iter().try_for_each(|write| spill.put(key, write))?;
        }
        spill.flush()
    }

    pub(crate) fn write_row(&mut self, command: CommandNumber, table: TableId, key: &Key, write: RowWrite) {
        let order = self.mark();
        let write = match write {
            RowWrite::Put(row) => Stored::Put(Version::encode_full(&row).into()),
            RowWrite::Change(operations) => {
                if operations.iter().any(is_addition) && !self.added_to.contains(&table) {
                    self.added_to.push(table);
                }
                Stored::Change(operations)
            }
            RowWrite::Delete => Stored::Delete,
            RowWrite::Move(to) => {
                self.moves.push((table, key.clone()));
                Stored::Move(to)
            }
        };
        let bytes = WRITE_OVERHEAD + key.len() + write.size();
        self.bytes += bytes;
        self.largest = self.largest.max(bytes);
        let writes = self.rows.entry((table, key.clone())).or_default();
        writes.push(Buffered { command, order, write });
        // At powers of two only, if the last attempt has left none.
        let count = writes.len();
        if count.is_multiple_of(squash::WRITE_COUNT_MIN) {
            let key = (table, key.clone());
            if count.is_power_of_two() || self.summaries.contains_key(&key) {
                self.summarize(key);
            }
        }
        self.journal.push(Undo::Row(table, key.clone()));
    }

    pub(crate) fn write_entry(&mut self, command: CommandNumber, entry: FinalEntry) {
        let order = self.mark();
        let key = (entry.index, entry.value, entry.row);
        self.bytes += WRITE_OVERHEAD + 2 * (key.1.len() + key.2.len());
        self.entry_places.insert(entry.index, (entry.table, entry.global));
        self.entries.entry(key.clone()).or_default().push(Buffered {
            command,
            order,
            write: entry.present,
        });
        self.journal.push(Undo::Entry(key));
    }

    pub(crate) fn clear(&mut self, command: CommandNumber, clear: Clear) {
        let order = self.mark();
        self.clears.push(Buffered {
            command,
            order,
            write: clear,
        });
        self.journal.push(Undo::Clear);
    }

    /// Undoes everything since the mark.
    pub(crate) fn roll_back_to(&mut self, mark: u64) -> Result<(), TxnError> {
        self.undo_count += u64::from(self.mark() > mark);
        while self.mark() > mark {
            match self.journal.pop() {
                Some(Undo::Row(table, key)) => {
                    let key = (table, key);
                    self.summaries.remove(&key);
                    pop_last(&mut self.rows, key);
                }
                Some(Undo::Entry(key)) => pop_last(&mut self.entries, key),
                Some(Undo::Clear) => drop(self.clears.pop()),
                Some(Undo::Load) => drop(self.loads.pop()),
                None => break,
            }
        }
        if self.spilled > mark {
            if let Some(spill) = &mut self.spill {
                spill.undo(mark, self.spilled)?;
            }
            self.clears.retain(|clear| clear.order < mark);
            self.loads.retain(|load| load.order < mark);
            self.spilled = mark;
        }
        Ok(())
    }

    /// What a statement of this command sees of the transaction's own writes to a row; `None` if there are none.
    pub(crate) fn row(&self, command: CommandNumber, table: TableId, key: &Key) -> Result<Option<Overlay>, TxnError> {
        if self.is_empty() {
            return Ok(None);
        }
        let cleared = self.cleared_rows(command, table);
        let key = (table, key.clone());
        if !self.is_in_memory(table) {
            return Ok(overlay(&self.writes(&key)?, command, cleared));
        }
        let writes = self.rows.get(&key).map(SmallVec::as_slice).unwrap_or_default();
        let summarized = self.summarized(&key, writes, command).filter(|_| cleared.is_none());
        Ok(summarized.or_else(|| overlay(writes, command, cleared)))
    }

    /// Overlays of a range of rows, in key order (reversed if asked), at most `count_max`.
    pub(crate) fn rows_between(
        &self,
        command: CommandNumber,
        table: TableId,
        from: Bound<&Key>,
        to: Bound<&Key>,
        reverse: bool,
        count_max: usize,
    ) -> Result<Vec<(Key, Overlay)>, TxnError> {
        let cleared = self.cleared_rows(command, table);
        let from = match from {
            Bound::Unbounded => Bound::Included((table, Key::new())),
            other => other.map(|key| (table, key.clone())),
        };
        let to = match to {
            Bound::Unbounded => Bound::Excluded((table + 1, Key::new())),
            other => other.map(|key| (table, key.clone())),
        };
        self.between(&self.rows, (from, to), reverse, count_max, |(_, key), writes| {
            overlay(writes, command, cleared).map(|overlay| (key.clone(), overlay))
        })
    }

    /// Index entries of a range of values written by this transaction: (value, row, present), in order.
    pub(crate) fn entries_between(
        &self,
        command: CommandNumber,
        index: IndexId,
        from: Bound<&(Key, Key)>,
        to: Bound<&(Key, Key)>,
        reverse: bool,
        count_max: usize,
    ) -> Result<Vec<(Key, Key, bool)>, TxnError> {
        let cleared = self.cleared_entries(command, index);
        let from = match from {
            Bound::Unbounded => Bound::Included((index, Key::new(), Key::new())),
            other => other.map(|(value, row)| (index, value.clone(), row.clone())),
        };
        let to = match to {
            Bound::Unbounded => Bound::Excluded((index + 1, Key::new(), Key::new())),
            other => other.map(|(value, row)| (index, value.clone(), row.clone())),
        };
        self.between(
            &self.entries,
            (from, to),
            reverse,
            count_max,
            |(_, value, row), writes| {
                let newest = writes.iter().rev().find(|buffered| buffered.command < command)?;
                let present = newest.write && cleared.is_none_or(|order| newest.order > order);
                Some((value.clone(), row.clone(), present))
            },
        )
    }

    /// Index entries of one value written by this transaction: (row, present).
    pub(crate) fn entries_of(
        &self,
        command: CommandNumber,
        index: IndexId,
        value: &Key,
    ) -> Result<Vec<(Key, bool)>, TxnError> {
        // Values are encoded so that none is the beginning of another: the next one differs within its length.
        let (from, to) = ((value.clone(), Key::new()), (Key::from(prefix_end(value)), Key::new()));
        let to = if to.0.is_empty() {
            Bound::Unbounded
        } else {
            Bound::Excluded(&to)
        };
        let found = self.entries_between(command, index, Bound::Included(&from), to, false, usize::MAX)?;
        Ok(found.into_iter().map(|(_, row, present)| (row, present)).collect())
    }

    /// What `visible` makes of the writes to the keys of a range, in order.
    fn between<W: Spilled, T>(
        &self,
        map: &BTreeMap<W::Key, Writes<W>>,
        (from, to): (Bound<W::Key>, Bound<W::Key>),
        reverse: bool,
        count_max: usize,
        visible: impl Fn(&W::Key, &[Buffered<W>]) -> Option<T>,
    ) -> Result<Vec<T>, TxnError> {
        let has_sources = self.spill.is_some() || !self.loads.is_empty();
        if is_empty_range(&from, &to) || (map.is_empty() && !has_sources) {
            return Ok(Vec::new());
        }
        let edge = |bound: &Bound<W::Key>, is_start: bool| match bound {
            Bound::Included(key) if is_start => W::encode_bound(key),
            Bound::Included(key) => prefix_end(&W::encode_key(key)),
            Bound::Excluded(key) if is_start => prefix_end(&W::encode_key(key)),
            Bound::Excluded(key) => W::encode_bound(key),
            Bound::Unbounded => unreachable!("a range lies within one table or index"),
        };
        let sources = match has_sources {
            true => self.sources(&edge(&from, true), &edge(&to, false), reverse),
            false => Vec::new(),
        };
        let range = map.range((from, to)).map(|(key, writes)| (key.clone(), writes.clone()));
        let mut found = Vec::new();
        let mut take = |(key, writes): (W::Key, Writes<W>)| {
            found.extend(visible(&key, &writes));
            found.len() < count_max
        };
        if reverse {
            let mut merge = Merge::new(sources, range.rev(), true)?;
            while merge.next()?.is_some_and(&mut take) {}
        } else {
            let mut merge = Merge::new(sources, range, false)?;
            while merge.next()?.is_some_and(&mut take) {}
        }
        Ok(found)
    }

    /// Whether this statement sees the table's committed rows at all, or its own transaction emptied it.
    pub(crate) fn hides_rows(&self, command: CommandNumber, table: TableId) -> bool {
        self.cleared_rows(command, table).is_some()
    }

    /// As [`Self::hides_rows`], for the entries of an index.
    pub(crate) fn hides_entries(&self, command: CommandNumber, table: TableId, index: IndexId) -> bool {
        self.clears.iter().any(|clear| {
            clear.command < command
                && match clear.write {
                    Clear::Table(cleared) => cleared == table,
                    Clear::Index(_, cleared) => cleared == index,
                }
        })
    }

    /// Shards with something to write, in no order, repeated.
    pub(crate) fn shards(&self, placement: &Placement) -> Vec<ShardId> {
        // What was set aside or loaded is so much that it is everywhere.
        let loaded = self.loads.iter().map(|load| load.write.target.table());
        let tables = self.spilled_tables.iter().copied().chain(loaded);
        let mut shards: Vec<ShardId> = tables.flat_map(|table| placement.table(table)).collect();
        shards.extend(self.rows.keys().map(|(table, key)| placement.row(*table, key)));
        for (index, value, row) in self.entries.keys() {
            let (table, global) = self.entry_places[index];
            shards.push(placement.entry(table, *index, global, value, row));
        }
        for clear in &self.clears {
            let (Clear::Table(table) | Clear::Index(table, _)) = clear.write;
            shards.extend(placement.table(table));
        }
        shards
    }

    /// The newest command that has written a row, or 0.
    pub(crate) fn last_command(&self, table: TableId, key: &Key) -> Result<CommandNumber, TxnError> {
        let writes = self.writes(&(table, key.clone()))?;
        Ok(writes.iter().map(|write| write.command).max().unwrap_or(0))
    }

    /// Whether it wrote anything to the row, visible or not.
    pub(crate) fn has_row(&self, table: TableId, key: &Key) -> Result<bool, TxnError> {
        let key = (table, key.clone());
        Ok(self.rows.contains_key(&key) || (!self.is_in_memory(table) && !self.writes(&key)?.is_empty()))
    }

    /// Where rows that moved are in the end, if that is not where their last move took them: at another key, or nowhere. Who
    /// waits for such a row follows it there, and would take another row for it that was put in its place.
    fn displaced(&self) -> Result<AHashMap<(TableId, Key), Option<Key>>, TxnError> {
        let mut displaced = AHashMap::new();
        for from in &self.moves {
            let writes = self.writes(from)?;
            let Some(Buffered {
                order,
                write: Stored::Move(first),
                ..
            }) = writes.last()
            else {
                continue;
            };
            let (mut at, mut order) = (Some(first.clone()), *order);
            while let Some(key) = &at {
                let later = self.writes(&(from.0, key.clone()))?;
                let left = later.iter().find_map(|later| match &later.write {
                    _ if later.order <= order => None,
                    Stored::Delete => Some((None, later.order)),
                    Stored::Move(next) => Some((Some(next.clone()), later.order)),
                    Stored::Put(_) | Stored::Change(_) => None,
                });
                let Some(next) = left else { break };
                (at, order) = next;
            }
            if at.as_ref() != Some(first) {
                displaced.insert(from.clone(), at);
            }
        }
        Ok(displaced)
    }

    /// Order of the newest visible emptying of the table's rows.
    fn cleared_rows(&self, command: CommandNumber, table: TableId) -> Option<u64> {
        let of_table = |clear: &&Buffered<Clear>| clear.command < command && clear.write == Clear::Table(table);
        self.clears.iter().rev().find(of_table).map(|clear| clear.order)
    }

    fn cleared_entries(&self, command: CommandNumber, index: IndexId) -> Option<u64> {
        let table = self.entry_places.get(&index).map(|(table, _)| *table);
        let of_index = |clear: &&Buffered<Clear>| {
            clear.command < command
                && match clear.write {
                    Clear::Table(cleared) => Some(cleared) == table,
                    Clear::Index(_, cleared) => cleared == index,
                }
        };
        self.clears.iter().rev().find(of_index).map(|clear| clear.order)
    }
}

fn overlay(writes: &[Buffered<Stored>], command: CommandNumber, cleared: Option<u64>) -> Option<Overlay> {
    let seen = |write: &&Buffered<Stored>| write.command < command && cleared.is_none_or(|order| write.order > order);
    let mut overlay = Overlay {
        hides_base: cleared.is_some(),
        ..Overlay::default()
    };
    let mut any = cleared.is_some();
    for write in writes.iter().filter(seen) {
        overlay.push(&write.write, writes.len() >= squash::WRITE_COUNT_MIN);
        any = true;
    }
    any.then_some(overlay)
}

fn pop_last<K: Ord, T>(map: &mut BTreeMap<K, SmallVec<[T; 1]>>, key: K) {
    if let Some(writes) = map.get_mut(&key) {
        writes.pop();
        if writes.is_empty() {
            map.remove(&key);
        }
    }
}

/// `BTreeMap::range` panics on a range that ends before it starts; a planner may well ask for one (`BETWEEN 5 AND 3`).
fn is_empty_range<K: Ord>(from: &Bound<K>, to: &Bound<K>) -> bool {
    match (from, to) {
        (Bound::Included(from), Bound::Included(to)) => from > to,
        (Bound::Included(from) | Bound::Excluded(from), Bound::Included(to) | Bound::Excluded(to)) => from >= to,
        (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
    }
}
