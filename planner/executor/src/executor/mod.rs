//! Executor: the state that all statements of a node share: its catalog, compiled tables, sequences and counters.

mod bulk;
mod run;

pub use bulk::CopyIn;

use std::collections::HashMap;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use async_trait::async_trait;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use storage::{Datum, Row};
use txn::{IndexPlace, Node, Transaction, TransactionOptions, TxnError};

use crate::bind::Purpose;
use crate::catalog::registry::{self, OID_SEQUENCE};
use crate::catalog::system_key::SystemLookup;
use crate::catalog::{Catalog, FIRST_USER_OID, Index, Relation, SystemRows};
use crate::modify::{self, TableProgram};
use crate::relational::adaptive::ColumnarEngine;
use crate::sequence::{Counter, Sequences};
use crate::statement::StatementContext;
use crate::{SqlError, SqlResult, SqlState, types};

/// Sequence id the hidden row ids of tables without primary key are drawn from.
const ROW_ID_SEQUENCE: u32 = 2;

/// Row ids reserved at once.
const ROW_ID_BLOCK: u32 = 1 << 16;

/// Computes the rows of `pg_catalog`, `information_schema` and `cambium`.
#[async_trait]
pub trait SystemRelations: Sync {
    /// The rows of a system relation or of a sequence, in the order of its columns; perhaps only those of a look-up.
    async fn rows(
        &self,
        relation: &Relation,
        lookup: Option<&SystemLookup>,
        context: &StatementContext,
    ) -> SqlResult<SystemRows>;
}

/// What the executor calls in the crates above it.
#[derive(Clone, Copy)]
pub struct Extensions {
    /// The columnar engine.
    pub columnar: &'static dyn ColumnarEngine,
    /// The system relations.
    pub system: &'static dyn SystemRelations,
    /// Runs a definition statement in the body of a function.
    pub define: RunDefinition,
}

/// Runs a definition statement, which is given with its tree and the types of its parameters.
pub type RunDefinition = for<'a> fn(
    &'a Arc<Executor>,
    &'a StatementContext,
    &'a crate::parse::Parsed,
    &'a crate::parse::ddl::Ddl,
    &'a [crate::Type],
) -> futures::future::BoxFuture<'a, SqlResult<crate::statement::Execution>>;

/// The executor of a node.
pub struct Executor {
    /// The node below.
    pub node: Arc<Node>,
    /// Sequences.
    pub sequences: Sequences,
    pub(crate) extensions: Extensions,
    pub(crate) graphs: crate::vector::Graphs,
    catalog: ArcSwapOption<Catalog>,
    programs: Mutex<HashMap<u32, Arc<TableProgram>>>,
    oids: Counter,
    row_ids: Counter,
    me: std::sync::Weak<Executor>,
}

impl Executor {
    /// Opens the executor; creates the registry's first rows (database and role `cambium`, schema `public`) in a new node.
    ///
    /// # Errors
    /// What reading or writing the registry reports.
    pub async fn open(node: Arc<Node>, extensions: Extensions) -> SqlResult<Arc<Executor>> {
        let executor = Arc::new_cyclic(|me| Executor {
            me: me.clone(),
            sequences: Sequences::new(node.clone()),
            extensions,
            graphs: Default::default(),
            catalog: ArcSwapOption::empty(),
            programs: Mutex::default(),
            oids: Counter::new(OID_SEQUENCE, 16),
            row_ids: Counter::new(ROW_ID_SEQUENCE, ROW_ID_BLOCK),
            node,
        });
        let node = &executor.node;
        // Not of this executor: if it fails to open there will be another one, and the node listens to the first.
        let places = Arc::downgrade(node);
        node.place_indexes_with(Box::new(move || match places.upgrade() {
            Some(node) => place_indexes(&node),
            None => Err(TxnError::Unavailable),
        }));
        node.filter_rows_with(crate::relational::conditions::open_filter);
        let transaction = node.begin(TransactionOptions::default());
        transaction.begin_statement(true).await?;
        if registry::load(&transaction, 0, None).await?.databases.is_empty() {
            registry::bootstrap(&transaction)?;
            transaction.commit().await?;
        } else {
            transaction.rollback().await;
            crate::catalog::upgrade::resolve_definitions(node).await?;
        }
        crate::sequence::serve(&executor);
        crate::vector::serve(&executor);
        Ok(executor)
    }

    pub(crate) fn shared(&self) -> Arc<Executor> {
        self.me.upgrade().expect("it is borrowed")
    }

    /// The catalog that was read last, however old it is.
    pub fn last_catalog(&self) -> Option<Arc<Catalog>> {
        self.catalog.load_full()
    }

    /// Forgets the paths of columns that a crash ended before they were forgotten with them.
    pub async fn forget_lost_documents(&self) -> SqlResult<()> {
        let catalog = self.catalog().await?;
        let is_kept = |table, at: u16| {
            let relation = catalog.relations.get(&table);
            let column = relation.and_then(|relation| relation.columns.get(usize::from(at)));
            column.is_some_and(|column| !column.dropped && column.ty.oid == types::oid::JSONB)
        };
        if let Err(error) = self.node.keep_paths_of(is_kept).await {
            tracing::warn!(%error, "paths of documents that are gone are kept until the next start");
        }
        Ok(())
    }

    /// The newest committed catalog.
    ///
    /// # Errors
    /// What reading the registry reports.
    pub async fn catalog(&self) -> SqlResult<Arc<Catalog>> {
        match self.current_catalog() {
            Some(catalog) => Ok(catalog),
            None => self.read_catalog(),
        }
    }

    fn read_catalog(&self) -> SqlResult<Arc<Catalog>> {
        let known = self.catalog.load_full();
        let catalog = Arc::new(registry::read(&self.node, known.as_deref())?);
        self.catalog.rcu(|known| match known {
            Some(known) if known.version >= catalog.version => Some(known.clone()),
            _ => Some(catalog.clone()),
        });
        Ok(catalog)
    }

    /// As [`Self::catalog`], for whoever misses something: what other nodes told their clients a moment ago is in it.
    ///
    /// # Errors
    /// What reading the registry reports; 57P03 while this node is cut off.
    pub fn newest_catalog(&self) -> BoxFuture<'_, SqlResult<Arc<Catalog>>> {
        let newest = async {
            if !self.node.peers().is_empty() {
                self.node.learn_registry().await?;
            }
            self.catalog().await
        };
        newest.boxed()
    }

    /// The newest committed catalog, if it is in memory.
    pub fn current_catalog(&self) -> Option<Arc<Catalog>> {
        let newest = self.node.newest_registry_version();
        let known = self.catalog.load();
        known.as_ref().filter(|catalog| catalog.version >= newest).cloned()
    }

    /// The catalog inside a transaction that ran DDL. What is as in a `known` one is not decoded again.
    ///
    /// # Errors
    /// What reading the registry reports.
    pub fn catalog_within<'a>(
        &'a self,
        transaction: &'a Transaction,
        known: &'a Catalog,
    ) -> BoxFuture<'a, SqlResult<Arc<Catalog>>> {
        let catalog = async move {
            let version = self.node.newest_registry_version();
            transaction.next_command();
            Ok(Arc::new(registry::load_own(transaction, version, known).await?))
        };
        catalog.boxed()
    }

    fn relation(&self, context: &StatementContext, id: u32) -> SqlResult<Arc<Relation>> {
        context.catalog.relations.get(&id).cloned().ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_TABLE,
                format!("relation with OID {id} does not exist"),
            )
        })
    }

    /// The compiled programs of a table.
    pub fn program(&self, context: &StatementContext, table: u32) -> SqlResult<Arc<TableProgram>> {
        let relation = self.relation(context, table)?;
        if relation.kind != crate::catalog::RelationKind::View {
            context.transaction.expect_table(table, relation.version);
        }
        if let Some(program) = self.programs.lock().get(&table)
            && Arc::ptr_eq(&program.table, &relation)
        {
            return Ok(program.clone());
        }
        let program = Arc::new(TableProgram::new(&context.catalog, &*context.session, &relation)?);
        self.programs.lock().insert(table, program.clone());
        Ok(program)
    }

    /// The default of a column, for SET DEFAULT.
    pub fn default_value(&self, context: &StatementContext, table: &Relation, at: u16) -> SqlResult<Datum> {
        let column = &table.columns[at as usize];
        let Some(text) = context.catalog.default_of(column) else {
            return Ok(Datum::Null);
        };
        let program = modify::program::row_program(
            &context.catalog,
            &*context.session,
            table,
            text,
            Purpose::Default,
            Some(column.ty),
        )?;
        let row: Row = vec![Datum::Null; table.columns.len()];
        let eval = crate::eval::EvalContext {
            session: &*context.session,
            parameters: &[],
            outer: &[],
        };
        program.program.eval(&row, &eval)
    }

    /// An OID that no other object has.
    pub async fn allocate_oid(&self) -> SqlResult<u32> {
        let oid = self.oids.next(&self.node, i64::from(FIRST_USER_OID)).await?;
        // What is above says which kind of type it is, or which shards a table lies in.
        let oid = u32::try_from(oid).ok().filter(|oid| *oid < crate::types::user::DOMAIN);
        oid.ok_or_else(|| SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "object identifiers are exhausted"))
    }

    pub(crate) async fn allocate_row_id(&self) -> SqlResult<i64> {
        self.row_ids.next(&self.node, 1).await
    }

    /// Several of them: at least one, and `count_max` at most.
    pub(crate) async fn allocate_row_ids(&self, count_max: u32) -> SqlResult<std::ops::Range<i64>> {
        self.row_ids.take(&self.node, 1, count_max).await
    }
}

/// All indexes that a node knows of by now, for who divides a shard.
fn place_indexes(node: &Node) -> Result<Vec<IndexPlace>, TxnError> {
    let catalog = registry::read(node, None);
    let catalog = catalog.map_err(|error| TxnError::Corrupted(error.to_string()))?;
    let place = |table: u32, index: &Index| IndexPlace {
        index: index.id,
        table,
        is_global: index.unique,
    };
    let tables = catalog.relations.range(FIRST_USER_OID..);
    let places = tables.flat_map(|(id, table)| table.indexes.iter().map(move |index| place(*id, index)));
    Ok(places.collect())
}
