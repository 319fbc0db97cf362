//! CREATE INDEX CONCURRENTLY: an index is built in several transactions, none of which keeps writers out of its table.
//!
//! ```text
//!   announce   the index enters the catalog, marked as building: new statements maintain it, and no query uses it
//!   wait       for the transactions that wrote to the table before
//!   fence      the shards refuse writes that were planned without the index (PROTOCOL.md C8)
//!   wait       for the commits that were under way
//!   backfill   batch by batch, under shared row locks, the entries of the rows that exist
//!   publish    the mark is taken away, in the statement's own transaction
//! ```
//! The first wait only spares open transactions a serialization failure. A build that fails leaves its index marked, which
//! `pg_index` shows as not valid, as in PostgreSQL.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt;
use parking_lot::Mutex;
use txn::{
    IndexId, Key, KeyRange, LockName, LockWait, Mode, RowPart, Selection, TableId, TransactionOptions, TxnError,
};

use super::Ddl;
use super::draft::attempt_until_settled;
use crate::modify::backfill::Backfilled;
use crate::modify::writer::{Writer, row_lock};
use crate::parse::ddl::CreateIndex;
use crate::statement::{Execution, StatementContext};
use crate::{SqlError, SqlResult, SqlState};

/// The rows of one transaction of the backfill. A writer of one of them waits for that commit.
const BATCH_ROWS: usize = 512;
/// The time between two looks at what the build waits for. Other nodes learn of the index meanwhile.
const PAUSE: Duration = Duration::from_millis(50);

/// Which part of a statement a transaction runs.
#[derive(Clone, Copy)]
pub(super) enum Stage<'a> {
    Whole,
    /// Notes the index, unless it exists.
    Announce(&'a Mutex<Option<Building>>),
    Publish(Building),
}

/// An index that is being built.
#[derive(Clone, Copy)]
pub(super) struct Building {
    pub(super) table: TableId,
    pub(super) index: IndexId,
    /// Whether writers maintain it. The graphs of an HNSW index follow the rows by themselves.
    pub(super) has_entries: bool,
}

impl Ddl<'_> {
    /// Whether the build needs these stages. A temporary table has no other writers, and an older node would use an index
    /// that is being built.
    pub(super) fn is_concurrent(&self, create: &CreateIndex) -> bool {
        let table = self
            .find_table(&create.table)
            .ok()
            .filter(|_| create.concurrently && self.planner.node.allows(txn::Version::V16));
        table.is_some_and(|table| {
            let schema = self.catalog().schemas.get(&table.schema);
            !table.is_partitioned() && schema.is_some_and(|schema| !schema.is_temporary())
        })
    }

    pub(super) async fn create_index_concurrently(&self) -> SqlResult<Execution> {
        let announced = Mutex::new(None);
        let context = self.own_transaction().await?;
        let stage = Stage::Announce(&announced);
        let execution = attempt_until_settled(self.planner, &context, self.statement, self.command, &[], stage).await?;
        context.transaction.commit().await?;
        let Some(building) = announced.into_inner() else {
            return Ok(execution);
        };
        if building.has_entries {
            self.wait_for_writers(building.table).await?;
            self.fence(building.table).await?;
            self.wait_for_writers(building.table).await?;
            self.backfill(building).await?;
        }
        let context = StatementContext {
            catalog: self.planner.newest_catalog().await?,
            ..self.context.clone()
        };
        attempt_until_settled(
            self.planner,
            &context,
            self.statement,
            self.command,
            &[],
            Stage::Publish(building),
        )
        .await
    }

    pub(super) async fn publish_index(&self, building: Building) -> SqlResult<()> {
        let table = self.relation_by_id(building.table)?;
        self.lock_table(table, Mode::ShareUpdateExclusive).await?;
        let mut table = crate::catalog::Relation::clone(table);
        let index = table.indexes.iter_mut().find(|index| index.id == building.index);
        index.ok_or_else(dropped)?.is_building = false;
        self.put_remark(&table)
    }

    /// A new transaction of the session, with the newest catalog.
    async fn own_transaction(&self) -> SqlResult<StatementContext> {
        let transaction = self.planner.node.begin(TransactionOptions {
            session: self.context.session.backend_pid() as u32,
            ..TransactionOptions::default()
        });
        transaction.begin_statement(true).await?;
        Ok(StatementContext {
            transaction: Arc::new(transaction),
            catalog: self.planner.newest_catalog().await?,
            ..self.context.clone()
        })
    }

    /// Waits until the transactions have ended that hold a writer's lock on a table now.
    async fn wait_for_writers(&self, table: TableId) -> SqlResult<()> {
        let deadline = self
            .context
            .session
            .lock_timeout()
            .map(|timeout| Instant::now() + timeout);
        let mut awaited: Option<HashSet<u64>> = None;
        loop {
            tokio::time::sleep(PAUSE).await;
            if let Some(mut writers) = self.context.transaction.writers_of(table).await {
                writers.retain(|writer| awaited.as_ref().is_none_or(|awaited| awaited.contains(writer)));
                if awaited.insert(writers).is_empty() {
                    return Ok(());
                }
            }
            if deadline.is_some_and(|deadline| deadline < Instant::now()) {
                return Err(SqlError::new(
                    SqlState::LOCK_NOT_AVAILABLE,
                    "canceling statement due to lock timeout",
                ));
            }
        }
    }

    async fn fence(&self, table: TableId) -> SqlResult<()> {
        let mut version = self
            .planner
            .newest_catalog()
            .await?
            .relations
            .get(&table)
            .ok_or_else(dropped)?
            .version;
        loop {
            let context = self.own_transaction().await?;
            // A version must not fall: if the table has a newer one, this is refused.
            context.transaction.expect_table(table, version);
            context.transaction.change_table(table, version)?;
            let request = txn::LockRequest::new(LockName::Table(table), Mode::ShareUpdateExclusive);
            context.transaction.lock(vec![request], context.lock_wait()).await?;
            match context.transaction.commit().await {
                Err(TxnError::Serialization { .. }) => {
                    version = context.catalog.relations.get(&table).ok_or_else(dropped)?.version
                }
                committed => return Ok(committed.map(drop)?),
            }
        }
    }

    async fn backfill(&self, building: Building) -> SqlResult<()> {
        let mut from = None;
        loop {
            // A scan is not held open: that would keep old versions for as long as the build takes.
            let context = self.own_transaction().await?;
            let keys_only = Selection {
                columns: Some([].into()),
                conditions: None,
            };
            let mut rows =
                context
                    .transaction
                    .scan_newest_selected(building.table, keys_only, KeyRange { from, to: None });
            let mut keys: Vec<Key> = Vec::new();
            while keys.len() < BATCH_ROWS
                && let Some(batch) = rows.next().await
            {
                keys.extend(batch?.into_iter().map(|(key, _)| key));
            }
            drop(rows);
            context.transaction.rollback().await;
            let Some(last) = keys.last() else { return Ok(()) };
            from = storage::key::prefix_end(last).map(Key::from);
            let is_last = from.is_none();
            let mut batches: Vec<&[Key]> = keys.chunks(BATCH_ROWS).collect();
            while let Some(batch) = batches.pop() {
                match self.backfill_rows(building, batch).await {
                    Ok(true) => {}
                    Err(error) if error.code() != SqlState::SERIALIZATION_FAILURE => return Err(error),
                    Ok(false) if batch.len() > 1 => batches.extend(batch.chunks(batch.len().div_ceil(2))),
                    Ok(false) | Err(_) => {
                        tokio::time::sleep(PAUSE).await;
                        batches.push(batch);
                    }
                }
            }
            if is_last {
                return Ok(());
            }
        }
    }

    /// `false` if others hold locks that it needs. It waits only while it holds none, so it causes no deadlock.
    async fn backfill_rows(&self, building: Building, keys: &[Key]) -> SqlResult<bool> {
        let context = self.own_transaction().await?;
        let program = self.planner.program(&context, building.table)?;
        let index = program
            .table
            .indexes
            .iter()
            .find(|index| index.id == building.index)
            .ok_or_else(dropped)?;
        let requests = keys
            .iter()
            .map(|key| row_lock(building.table, key, RowPart::Row, Mode::Shared));
        let wait = if keys.len() == 1 {
            context.lock_wait()
        } else {
            LockWait::Skip
        };
        let outcome = match context.transaction.lock(requests.collect(), wait).await? {
            true => {
                Writer::new(self.planner, &context)
                    .backfill(&program, index.id, keys)
                    .await?
            }
            false => Backfilled::Busy,
        };
        match outcome {
            Backfilled::Done => Ok(context.transaction.commit().await.map(|_| true)?),
            Backfilled::Duplicate(values) => Err(self.duplicated(&program.table, index, &values)),
            Backfilled::Busy => {
                context.transaction.rollback().await;
                Ok(false)
            }
        }
    }
}

fn dropped() -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, "the index was dropped while it was built")
}
