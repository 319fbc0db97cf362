//! Stored: what a replica of this node has applied, read at a timestamp whether or not this node leads.
//!
//! ```text
//!   this node                             the shard's leader
//!   Reach: this range, at t ────────────► waits for whoever may commit there at or below t (T3)
//!   waits until entry n is applied here ◄─ n, the entry applied last
//!   reads its own replica, as long as it likes: what is below t stays as it is
//! ```
//! So one message per shard lets a scan run over local data, instead of the rows travelling.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use consensus::Group;
use storage::engine::View;
use storage::mvcc::{self, Chunk, Direction, RowRef, RowState, Unapplied, Walked, Wanted};
use storage::version::{Consolidation, consolidation};
use storage::{Row, StorageError};

use super::Facts;
use super::commit::table_changed;
use crate::replica::command::Timestamp;
use crate::{IndexId, Key, TableId, TxnError};

/// The applied state of one group on this node.
#[derive(Clone)]
pub(crate) struct Stored {
    pub(crate) group: Arc<Group>,
    pub(crate) facts: Arc<Facts>,
}

impl Stored {
    /// The newest state of the family.
    pub(crate) fn view(&self) -> View {
        self.group.family().newest()
    }

    /// Reads below this timestamp are refused.
    pub(crate) fn safe_point(&self) -> Timestamp {
        self.facts.safe_point.load(Ordering::Acquire)
    }

    /// Whether garbage collection has not overtaken the snapshot. Checked again after reading.
    pub(crate) fn check_snapshot(&self, at: Timestamp) -> Result<(), TxnError> {
        if at < self.safe_point() {
            Err(TxnError::SnapshotTooOld)
        } else {
            Ok(())
        }
    }

    /// Whether one of these tables has a newer version here (C8).
    pub(crate) fn has_newer_version(&self, tables: &[(TableId, u64)]) -> bool {
        let versions = self.facts.table_versions.read();
        let is_newer = |(table, version): &(TableId, u64)| versions.get(table).is_some_and(|newest| newest > version);
        tables.iter().any(is_newer)
    }

    /// Whether a statement was planned for the table as it is here (C8), where no leader says so.
    pub(crate) fn check_version(&self, table: TableId, planned: Option<u64>) -> Result<(), TxnError> {
        match planned {
            Some(version) if self.has_newer_version(&[(table, version)]) => Err(table_changed()),
            Some(_) | None => Ok(()),
        }
    }

    /// Reads a row at a snapshot that the shard is closed at (O2).
    pub(crate) fn read_row(
        &self,
        (table, planned, key): (TableId, Option<u64>, &Key),
        at: Timestamp,
        wanted: Wanted<'_>,
    ) -> Result<Option<Row>, TxnError> {
        self.check_version(table, planned)?;
        self.row_at(table, &mvcc::row_key(table, key), at, wanted)
    }

    /// A row at a snapshot, by its encoded key, once whoever may still write it there below was waited for.
    pub(super) fn row_at(
        &self,
        table: TableId,
        encoded: &[u8],
        at: Timestamp,
        wanted: Wanted<'_>,
    ) -> Result<Option<Row>, TxnError> {
        let hidden_below = self.facts.clears.hidden_below(&[table], at);
        let state = self
            .facts
            .cache
            .row_at(&|| self.view(), encoded, (at, hidden_below), wanted)?;
        if consolidation(state.chain) != Consolidation::Keep {
            self.facts.long_chains.push(encoded);
        }
        self.check_snapshot(at)?;
        Ok(state.row)
    }

    /// The newest state of a row, by its encoded key, with commits that are not applied yet.
    pub(super) fn newest_row(
        &self,
        encoded: &[u8],
        hidden_below: Timestamp,
        unapplied: &[Unapplied],
        wanted: Wanted<'_>,
    ) -> Result<RowState, StorageError> {
        self.facts
            .cache
            .newest_row(&|| self.view(), encoded, hidden_below, unapplied, wanted)
    }

    /// Rows of part of a range at a snapshot, once whoever may still write there below it was waited for.
    pub(crate) fn scan_rows(
        &self,
        table: TableId,
        range: (&[u8], &[u8]),
        direction: Direction,
        (at, columns): (Timestamp, Option<&[u16]>),
        count_max: usize,
    ) -> Result<Chunk<(Key, Row)>, TxnError> {
        let hidden_below = self.facts.clears.hidden_below(&[table], at);
        let snapshot = mvcc::Snapshot {
            at,
            hidden_below,
            columns,
        };
        let chunk = self
            .facts
            .cache
            .scan_rows(&|| self.view(), range, direction, snapshot, count_max)?;
        self.check_snapshot(at)?;
        Ok(chunk)
    }

    /// As [`Self::scan_rows`], of the entries of an index.
    pub(crate) fn scan_entries(
        &self,
        table: TableId,
        index: IndexId,
        range: (&[u8], &[u8]),
        direction: Direction,
        at: Timestamp,
        count_max: usize,
    ) -> Result<Chunk<(Key, Key)>, TxnError> {
        let hidden_below = self.facts.clears.hidden_below(&[table, index], at);
        let chunk = self
            .facts
            .cache
            .scan_entries(&|| self.view(), range, direction, (at, hidden_below), count_max)?;
        self.check_snapshot(at)?;
        Ok(chunk)
    }

    /// As [`Self::scan_rows`], but shows the rows where they lie.
    pub(crate) fn visit_rows<E: From<StorageError>>(
        &self,
        table: TableId,
        range: (&[u8], &[u8]),
        at: Timestamp,
        count_max: usize,
        visit: &mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>,
    ) -> Result<Walked, E> {
        let hidden_below = self.facts.clears.hidden_below(&[table], at);
        self.facts
            .cache
            .visit_rows(&|| self.view(), range, (at, hidden_below), count_max, visit)
    }
}
