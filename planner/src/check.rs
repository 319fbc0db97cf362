//! Check: whether rows satisfy their constraints and agree with index entries, over a whole node at rest, or over the replicas that a node of a cluster has.
//!
//! Every row of every table is turned into the entries it must have, with the programs that modifying statements use; the
//! entries of each index are read back. The two multisets are compared by count and by a sum of hashes, so that the memory
//! it takes does not depend on the data. A row must also lie under its own primary key, satisfy its own `constraints`, and
//! have the parents that its `references` name.

mod constraints;
mod references;
mod session;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use txn::transaction::{EntryStream, RowStream};
use txn::{AtRest, KeyRange, Node, Transaction, TransactionOptions};

use crate::catalog::registry::{self, REGISTRY};
use crate::catalog::{Catalog, Index, Relation, RelationKind};
use crate::eval::EvalContext;
use crate::modify::index;
use crate::modify::program::TableProgram;
use crate::modify::writer::primary_key;
use crate::statement::Planner;
use crate::{SqlError, SqlResult, SqlState};
use constraints::RowConstraints;
use session::CheckSession;

/// What was looked at.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    /// Tables.
    pub tables: u64,
    /// Rows of all tables.
    pub rows: u64,
    /// Index entries of all tables.
    pub entries: u64,
    /// What was not, and why: a sentence each.
    pub left_out: Vec<String>,
}

/// A multiset of index entries: how many, and the sum of their hashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Entries {
    count: u64,
    sum: u64,
}

impl Entries {
    fn add(&mut self, value: &Bytes, row: &Bytes) {
        let mut hasher = DefaultHasher::new();
        (value, row).hash(&mut hasher);
        self.count += 1;
        self.sum = self.sum.wrapping_add(hasher.finish());
    }
}

/// Where rows and entries are read.
enum Source<'a> {
    /// From all shards there are.
    Shards(&'a Transaction),
    /// From those that one node has replicas of.
    Replicas(&'a AtRest),
}

impl Source<'_> {
    fn rows(&self, table: u32) -> RowStream {
        match self {
            Source::Shards(transaction) => transaction.scan(table, KeyRange::default(), false),
            Source::Replicas(replicas) => replicas.rows(table),
        }
    }

    /// Whether all rows of a table are here, in the shape that the catalog says.
    fn is_whole(&self, table: &Relation) -> bool {
        match self {
            Source::Shards(_) => true,
            Source::Replicas(replicas) => {
                replicas.has_all_of(table.id) && !replicas.has_changed(table.id, table.version)
            }
        }
    }

    /// `None` if entries of rows that are here may be elsewhere: those of unique indexes are placed by their value.
    fn entries(&self, table: u32, index: &Index) -> Option<EntryStream> {
        match self {
            Source::Shards(transaction) => {
                Some(transaction.scan_index(table, index.id, index.unique, KeyRange::default(), false))
            }
            Source::Replicas(replicas) if index.unique && !replicas.has_all_of(table) => None,
            Source::Replicas(replicas) => Some(replicas.entries(table, index.id)),
        }
    }
}

/// Compares the rows that one node of a cluster has with the entries of their indexes, as far as it has those. Asks nobody.
///
/// # Errors
/// As [`Planner::check_tables`].
pub fn check_replicas(node: &Node) -> BoxFuture<'_, SqlResult<Checked>> {
    compare_replicas(node).boxed()
}

async fn compare_replicas(node: &Node) -> SqlResult<Checked> {
    // No planner is made for this check.
    planner_functions::install();
    let replicas = node.at_rest()?;
    let catalog = Arc::new(registry::build(replicas.rows(REGISTRY), 0, None).await?);
    let mut checked = Checked {
        left_out: vec!["replicas on other nodes are not looked at".into()],
        ..Checked::default()
    };
    if !replicas.missing().is_empty() {
        let missing: Vec<String> = replicas.missing().iter().map(u32::to_string).collect();
        checked.left_out.push(format!(
            "rows of shards {} are not compared: this node has no replica of them, or did not stop in order",
            missing.join(", ")
        ));
    }
    for table in tables(&catalog) {
        if !replicas.has_part_of(table.id) {
            continue;
        }
        if replicas.has_changed(table.id, table.version) {
            checked.left_out.push(format!(
                "table \"{}\" is not compared: its definition changed just before the node stopped",
                table.name
            ));
            continue;
        }
        check_table(&Source::Replicas(&replicas), &catalog, &table, &mut checked).await?;
    }
    Ok(checked)
}

fn tables(catalog: &Catalog) -> Vec<Arc<Relation>> {
    let relations = catalog.relations.values();
    let tables = relations.filter(|relation| relation.kind == RelationKind::Table);
    tables.cloned().collect()
}

impl Planner {
    /// Compares the rows of all tables with their constraints and the entries of their indexes.
    ///
    /// # Errors
    /// XX001 or XX002 that names the first constraint or index that does not agree with its table, or what reading raises.
    pub fn check_tables(&self) -> BoxFuture<'_, SqlResult<Checked>> {
        self.compare_tables().boxed()
    }

    async fn compare_tables(&self) -> SqlResult<Checked> {
        let catalog = self.catalog().await?;
        let mut checked = Checked::default();
        for table in tables(&catalog) {
            let transaction = self.node.begin(TransactionOptions {
                read_only: true,
                ..TransactionOptions::default()
            });
            transaction.begin_statement(true).await?;
            check_table(&Source::Shards(&transaction), &catalog, &table, &mut checked).await?;
            transaction.rollback().await;
        }
        Ok(checked)
    }
}

async fn check_table(
    source: &Source<'_>,
    catalog: &Arc<Catalog>,
    table: &Arc<Relation>,
    checked: &mut Checked,
) -> SqlResult<()> {
    let session = CheckSession::new(catalog, table);
    let program = &TableProgram::new(catalog, &session, table)?;
    let context = EvalContext {
        session: &session,
        parameters: &[],
        outer: &[],
    };
    let constraints = RowConstraints::new(catalog, &session, program, &mut checked.left_out)?;
    let mut expected = vec![Entries::default(); program.indexes.len() + program.inverted.len()];
    let mut rows = source.rows(table.id);
    while let Some(batch) = rows.next().await {
        for (key, mut row) in batch? {
            program.complete(&mut row);
            checked.rows += 1;
            if !program.primary_key.is_empty() && primary_key(program, &row)? != key {
                return Err(broken(format!(
                    "a row of table \"{}\" is not under its key",
                    table.name
                )));
            }
            constraints.check(&row, &context)?;
            for (entries, index) in expected.iter_mut().zip(&program.indexes) {
                if let Some(entry) = index::entry(index, &row, &context)? {
                    entries.add(&entry.value, &key);
                }
            }
            for (entries, index) in expected[program.indexes.len()..].iter_mut().zip(&program.inverted) {
                planner_executor::inverted::terms::change(index, (None, Some(&row)), &context, &mut |value, _| {
                    entries.add(&value, &key);
                    Ok(())
                })?;
            }
        }
    }
    for (expected, index) in expected
        .into_iter()
        .zip(program.indexes.iter().chain(&program.inverted))
    {
        let index = &index.index;
        if index.is_building {
            checked
                .left_out
                .push(format!("index \"{}\" is not compared: it is not valid", index.name));
            continue;
        }
        let Some(mut entries) = source.entries(table.id, index) else {
            checked.left_out.push(format!(
                "unique index \"{}\" of table \"{}\" is not compared: some of its entries or rows are on such shards",
                index.name, table.name
            ));
            continue;
        };
        let mut found = Entries::default();
        while let Some(batch) = entries.next().await {
            for (value, row) in batch? {
                found.add(&value, &row);
            }
        }
        if found != expected {
            return Err(broken(format!(
                "index \"{}\" of table \"{}\" has {} entries where its rows have {}, or others",
                index.name, table.name, found.count, expected.count
            )));
        }
        checked.entries += found.count;
    }
    references::check(source, catalog, program, &session, &mut checked.left_out).await?;
    checked.tables += 1;
    Ok(())
}

fn broken(text: String) -> SqlError {
    SqlError::new(SqlState::INDEX_CORRUPTED, text)
}
