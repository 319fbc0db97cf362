//! A source whose tables are in memory, with the indexes that their relations declare.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use storage::key::encode_columns;
use storage::{Datum, Path, Row};
use tokio_util::sync::CancellationToken;
use txn::transaction::{EntryStream, RowStream};
use txn::{IndexId, Isolation, Key, KeyRange, LockRequest, LockWait, LockedRow, Selection, TableId};

use crate::SqlResult;
use crate::Type;
use crate::bound::Modify;
use crate::catalog::{Column, Index, IndexKey, IndexSource, Relation, RelationKind};
use crate::eval::SessionFacts;
use crate::eval::SessionView;
use crate::relational::RowSource;
use crate::relational::access::{key_orders, key_value};
use crate::relational::adaptive::ColumnarEngine;
use crate::relational::columnar::Columnar;
use crate::relational::{ModifyHook, NoModify, QueryScope, RowBatches, Runtime};
use crate::session::ExecutionSession;

/// Tables in memory.
#[derive(Default)]
pub struct MemorySource {
    tables: Mutex<BTreeMap<TableId, BTreeMap<Key, Row>>>,
    entries: Mutex<BTreeMap<IndexId, BTreeSet<(Key, Key)>>>,
    pub rows_read: AtomicUsize,
}

impl MemorySource {
    /// Adds rows to a table.
    pub fn insert(&self, relation: &Relation, rows: Vec<Row>) {
        let mut tables = self.tables.lock();
        let table = tables.entry(relation.id).or_default();
        for row in rows {
            let key = match relation.primary_key() {
                Some(index) => index_value(index, &row),
                None => Key::from((table.len() as u64).to_be_bytes().to_vec()),
            };
            for index in relation.indexes.iter().filter(|index| !index.primary) {
                let entry = (index_value(index, &row), key.clone());
                self.entries.lock().entry(index.id).or_default().insert(entry);
            }
            table.insert(key, row);
        }
    }
}

fn index_value(index: &Index, row: &Row) -> Key {
    let values: Vec<Datum> = index
        .keys
        .iter()
        .map(|key| match key.source {
            IndexSource::Column(position) => key_value(row[position as usize].clone(), key.ty).unwrap_or(Datum::Null),
            IndexSource::Expression(_) => Datum::Null,
        })
        .collect();
    Key::from(encode_columns(&values, &key_orders(index)).expect("short keys"))
}

fn is_within(key: &Key, range: &KeyRange) -> bool {
    range.from.as_ref().is_none_or(|from| key >= from) && range.to.as_ref().is_none_or(|to| key < to)
}

#[async_trait]
impl RowSource for MemorySource {
    fn scan(&self, table: TableId, _: &Selection, range: KeyRange, reverse: bool) -> RowStream {
        let tables = self.tables.lock();
        let mut rows: Vec<(Key, Row)> = tables
            .get(&table)
            .into_iter()
            .flatten()
            .filter(|(key, _)| is_within(key, &range))
            .map(|(key, row)| (key.clone(), row.clone()))
            .collect();
        if reverse {
            rows.reverse();
        }
        self.rows_read.fetch_add(rows.len(), Ordering::Relaxed);
        let batches: Vec<_> = rows.chunks(1024).map(|rows| Ok(rows.to_vec())).collect();
        stream::iter(batches).boxed()
    }

    fn scan_index(&self, _: TableId, index: IndexId, _: bool, range: KeyRange, reverse: bool) -> EntryStream {
        let entries = self.entries.lock();
        let mut found: Vec<(Key, Key)> = entries
            .get(&index)
            .into_iter()
            .flatten()
            .filter(|(value, _)| is_within(value, &range))
            .cloned()
            .collect();
        if reverse {
            found.reverse();
        }
        stream::iter([Ok(found)]).boxed()
    }

    async fn get(&self, table: TableId, key: &Key) -> SqlResult<Option<Row>> {
        self.rows_read.fetch_add(1, Ordering::Relaxed);
        Ok(self.tables.lock().get(&table).and_then(|rows| rows.get(key).cloned()))
    }

    async fn lock(&self, _: Vec<LockRequest>, _: LockWait) -> SqlResult<bool> {
        Ok(true)
    }

    async fn read_locked(&self, table: TableId, key: &Key, _: &[Path]) -> SqlResult<LockedRow> {
        Ok(LockedRow {
            row: self.get(table, key).await?,
            ..LockedRow::default()
        })
    }

    fn isolation(&self) -> Isolation {
        Isolation::ReadCommitted
    }
}

/// A session with PostgreSQL's defaults.
pub struct TestSession;

impl SessionView for TestSession {}

impl ExecutionSession for TestSession {}

impl SessionFacts for TestSession {
    fn setting(&self, name: &str) -> Option<String> {
        (name.eq_ignore_ascii_case("TimeZone")).then(|| "UTC".to_owned())
    }

    fn current_database(&self) -> String {
        "cambium".to_owned()
    }

    fn current_user(&self) -> String {
        "cambium".to_owned()
    }
}

/// A table whose first column is its primary key and whose second has an index. Every test starts with one, so this is
/// where the built-in functions are installed.
pub fn relation(id: u32, name: &str, columns: &[(&str, Type)]) -> Relation {
    crate::functions::install();
    let column = |(name, ty): &(&str, Type)| Column::new((*name).to_string(), *ty);
    let index = |id: u32, position: u16, primary: bool| Index {
        id,
        name: format!("{name}_{position}"),
        unique: primary,
        primary,
        deferrable: false,
        method: Default::default(),
        is_building: false,
        declared: Default::default(),
        nulls_not_distinct: false,
        keys: vec![IndexKey {
            class: None,
            shard_part: None,
            source: IndexSource::Column(position),
            ty: columns[position as usize].1,
            descending: false,
            nulls_first: false,
        }],
        include: Vec::new(),
        predicate: None,
        comment: None,
        origin: Default::default(),
    };
    Relation {
        id,
        schema: 2200,
        name: name.to_owned(),
        kind: RelationKind::Table,
        owner: 10,
        columns: columns.iter().map(column).collect(),
        constraints: Vec::new(),
        indexes: vec![index(id + 1, 0, true), index(id + 2, 1, false)],
        view: None,
        is_unpopulated: false,
        statistics: None,
        acl: None,
        check_option: None,
        sequence: None,
        comment: None,
        on_commit: Default::default(),
        lock_granularity: None,
        shard_key: Vec::new(),
        family: Default::default(),
        triggers: Default::default(),
        row_security: Default::default(),
        replica_identity: None,
        version: 1,
    }
}

/// A scope over tables in memory, with both engines and nothing that modifies data.
pub fn scope_over(source: Arc<MemorySource>) -> QueryScope {
    let (session, cancel) = (Arc::new(TestSession), CancellationToken::new());
    QueryScope::over(source, session, Arc::new([]), cancel, Arc::new(BothEngines))
}

struct BothEngines;

#[async_trait]
impl ModifyHook for BothEngines {
    async fn execute(&self, modify: &Arc<Modify>, scope: &QueryScope) -> SqlResult<RowBatches> {
        NoModify.execute(modify, scope).await
    }

    async fn finish(&self, _: &Runtime) -> SqlResult<()> {
        Ok(())
    }

    fn columnar(&self) -> Option<&'static dyn ColumnarEngine> {
        Some(&Columnar)
    }
}
