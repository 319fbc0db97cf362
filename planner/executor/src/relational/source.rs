//! RowSource: where scans read. The transaction in production, tables in memory in tests.

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use storage::{Engine, Path, Row};
use txn::transaction::{EntryStream, RowStream};
use txn::{IndexId, Isolation, Key, KeyRange, LockRequest, LockWait, LockedRow, Selection, ShardRows, Shares, TableId};

use crate::SqlResult;
use crate::catalog::{Relation, registry};
use crate::statement::StatementContext;

/// What operators read through and lock with.
#[async_trait]
pub trait RowSource: Send + Sync {
    /// Rows of a table in key order, as the statement's snapshot and the transaction's own earlier writes have them.
    fn scan(&self, table: TableId, selection: &Selection, range: KeyRange, reverse: bool) -> RowStream;
    /// Ranges of a table shard by shard, in no common order; `None` if only [`scan`](Self::scan) can give them.
    async fn parts(&self, _: TableId, _: &[KeyRange]) -> SqlResult<Option<Vec<ShardRows>>> {
        Ok(None)
    }
    /// All rows of a table in parts that follow each other in key order; `None` also if it has several shards.
    async fn ordered_parts(&self, _: TableId) -> SqlResult<Option<Vec<ShardRows>>> {
        Ok(None)
    }
    /// As [`parts`](Self::parts), divided among the nodes that lead the shards; `None` also if there are no others.
    async fn shares(&self, _: TableId, _: &[KeyRange]) -> SqlResult<Option<Shares>> {
        Ok(None)
    }
    /// Entries of an index in value order, as of the same snapshot as the rows.
    fn scan_index(&self, table: TableId, index: IndexId, global: bool, range: KeyRange, reverse: bool) -> EntryStream;
    /// Whether these indexes were complete at the snapshot. One that was built later has no entries there.
    async fn has_indexes(&self, _: &Relation, _: &[IndexId]) -> SqlResult<bool> {
        Ok(true)
    }
    /// One row.
    async fn get(&self, table: TableId, key: &Key) -> SqlResult<Option<Row>>;
    /// Takes locks, all or (with [`LockWait::Skip`], answered by `false`) none.
    async fn lock(&self, requests: Vec<LockRequest>, wait: LockWait) -> SqlResult<bool>;
    /// The newest state of a row whose lock is held.
    async fn read_locked(&self, table: TableId, key: &Key, read_paths: &[Path]) -> SqlResult<LockedRow>;
    /// Isolation level of the transaction.
    fn isolation(&self) -> Isolation;
    /// Before these paths are read, of these rows (`None`: of any): numbers this transaction has only added to become known.
    async fn settle_additions(&self, _: TableId, _: Option<&[Key]>, _: &[Path], _: LockWait) -> SqlResult<()> {
        Ok(())
    }
    /// Whether there may be such numbers in a table.
    fn has_additions(&self, _: TableId) -> bool {
        false
    }
    /// Whether what is read is locked first (SERIALIZABLE that may write).
    fn reads_under_locks(&self) -> bool {
        false
    }
    /// The data directory that temporary files go to; without one they go to the system's.
    fn engine(&self) -> Option<Arc<Engine>> {
        None
    }
}

/// The transaction of a statement as a source.
pub struct TransactionSource {
    context: StatementContext,
    /// The complete indexes that tables had at the snapshot, if that is older than the catalog.
    old_indexes: Mutex<HashMap<TableId, Vec<IndexId>>>,
}

impl TransactionSource {
    /// A source over a statement's transaction.
    pub fn new(context: &StatementContext) -> Self {
        Self {
            context: context.clone(),
            old_indexes: Mutex::default(),
        }
    }
}

#[async_trait]
impl RowSource for TransactionSource {
    fn engine(&self) -> Option<Arc<Engine>> {
        Some(self.context.transaction.engine())
    }

    fn scan(&self, table: TableId, selection: &Selection, range: KeyRange, reverse: bool) -> RowStream {
        let transaction = &self.context.transaction;
        transaction.scan_selected(table, selection.clone(), range, reverse)
    }

    async fn parts(&self, table: TableId, ranges: &[KeyRange]) -> SqlResult<Option<Vec<ShardRows>>> {
        Ok(self.context.transaction.parts(table, ranges).await?)
    }

    async fn ordered_parts(&self, table: TableId) -> SqlResult<Option<Vec<ShardRows>>> {
        Ok(self.context.transaction.ordered_parts(table).await?)
    }

    async fn shares(&self, table: TableId, ranges: &[KeyRange]) -> SqlResult<Option<Shares>> {
        // As in PostgreSQL, this setting keeps a query in one process.
        let workers = self.context.session.setting("max_parallel_workers_per_gather");
        match workers.as_deref() {
            Some("0") => Ok(None),
            Some(_) | None => Ok(self.context.transaction.shares(table, ranges).await?),
        }
    }

    fn scan_index(&self, table: TableId, index: IndexId, global: bool, range: KeyRange, reverse: bool) -> EntryStream {
        self.context
            .transaction
            .scan_index(table, index, global, range, reverse)
    }

    async fn has_indexes(&self, table: &Relation, indexes: &[IndexId]) -> SqlResult<bool> {
        let transaction = &self.context.transaction;
        if transaction.sees(self.context.catalog.version).await? {
            return Ok(true);
        }
        if !self.old_indexes.lock().contains_key(&table.id) {
            let complete = registry::complete_indexes(transaction, table.id).await?;
            self.old_indexes.lock().insert(table.id, complete);
        }
        let old = self.old_indexes.lock();
        Ok(indexes.iter().all(|index| old[&table.id].contains(index)))
    }

    async fn get(&self, table: TableId, key: &Key) -> SqlResult<Option<Row>> {
        Ok(self.context.transaction.get(table, key).await?)
    }

    async fn lock(&self, requests: Vec<LockRequest>, wait: LockWait) -> SqlResult<bool> {
        Ok(self.context.transaction.lock(requests, wait).await?)
    }

    async fn read_locked(&self, table: TableId, key: &Key, read_paths: &[Path]) -> SqlResult<LockedRow> {
        Ok(self.context.transaction.read_locked(table, key, read_paths).await?)
    }

    fn isolation(&self) -> Isolation {
        self.context.transaction.isolation()
    }

    async fn settle_additions(
        &self,
        table: TableId,
        keys: Option<&[Key]>,
        paths: &[Path],
        wait: LockWait,
    ) -> SqlResult<()> {
        let transaction = &self.context.transaction;
        Ok(transaction.settle_additions(table, keys, paths, wait).await?)
    }

    fn has_additions(&self, table: TableId) -> bool {
        self.context.transaction.has_additions(table)
    }

    fn reads_under_locks(&self) -> bool {
        self.context.transaction.reads_under_locks()
    }
}
