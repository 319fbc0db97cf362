//! Temporary objects: ordinary ones, in a schema of their session.
//!
//! The first temporary object makes the schema `pg_temp_N`, N being the session's number. Names find it first, unless
//! `search_path` says where `pg_temp` stands. Temporary tables cost what other tables cost; what is different is who sees
//! them, and that they end with their session: its close drops them, or, after a crash, the node's next start, or another node when it does not come back.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use sqlparser::ast::ObjectName;
use txn::{LockName, LockRequest, LockWait, Mode, Transaction, TransactionOptions};

use super::dependents::Dependent;
use super::known_paths::forget_documents;
use super::names::position;
use super::{Command, Ddl};
use crate::Executor;
use crate::catalog::acl;
use crate::catalog::registry::{self, Object};
use crate::catalog::{Catalog, OnCommit, Relation, RelationKind, Schema, TEMPORARY_PREFIX};
use crate::parse::Statement;
use crate::parse::ddl::{DropClass, DropObjects};
use crate::statement::{Parsed, StatementContext};
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    /// Where a new object of this name goes: as [`Ddl::target`] says, or into the session's temporary schema, which is made
    /// if this is its first object.
    pub(super) async fn target_of(&self, name: &ObjectName, temporary: bool) -> SqlResult<(Schema, String)> {
        let session = &*self.context.session;
        let (written, relation) = self.split(name)?;
        let own = self.catalog().temporary_schema(session);
        let is_temporary = match written.as_deref() {
            Some("pg_temp") => true,
            Some(schema) if own.is_some_and(|own| own.name == schema) => true,
            Some(_) if temporary => {
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    "cannot create temporary relation in non-temporary schema",
                )
                .at(position(name)));
            }
            Some(schema)
                if schema.starts_with(TEMPORARY_PREFIX) && self.catalog().schema_of(session, schema).is_some() =>
            {
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    "cannot create relations in temporary schemas of other sessions",
                )
                .at(position(name)));
            }
            Some(_) => false,
            None => temporary || self.catalog().creates_temporary(session),
        };
        if !is_temporary {
            let (schema, relation) = self.target(name)?;
            return Ok((schema.clone(), relation));
        }
        if let Some(own) = own {
            return Ok((own.clone(), relation));
        }
        self.check_in_database(acl::TEMPORARY)?;
        let schema = Schema {
            id: self.allocate_oid().await?,
            database: self.catalog().session_database(session),
            name: format!("{TEMPORARY_PREFIX}{}", session.backend_pid()),
            owner: self.owner(),
            acl: None,
            comment: None,
            vector_extension: None,
            vector_comment: None,
            extensions: Vec::new(),
        };
        self.put(Object::Schema(schema.clone()))?;
        Ok((schema, relation))
    }

    pub(super) fn is_temporary(&self, relation: &Relation) -> bool {
        // A schema that is not in the catalog yet is the one that this very statement made.
        self.catalog()
            .schemas
            .get(&relation.schema)
            .is_none_or(Schema::is_temporary)
    }

    /// 42P16 for a foreign key between a temporary and a permanent table.
    pub(super) fn check_persistence(&self, table: &Relation, parent: &Relation) -> SqlResult<()> {
        let message = match (self.is_temporary(table), self.is_temporary(parent)) {
            (false, true) => "constraints on permanent tables may reference only permanent tables",
            (true, false) => "constraints on temporary tables may reference only temporary tables",
            _ => return Ok(()),
        };
        Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message))
    }
}

/// What COMMIT does to a session's temporary tables. Says whether it changed the catalog.
///
/// # Errors
/// What the locks and the writes report.
pub fn on_commit_temporary<'a>(
    executor: &'a Arc<Executor>,
    context: &'a StatementContext,
) -> BoxFuture<'a, SqlResult<bool>> {
    on_commit(executor, context).boxed()
}

/// Removes a session's temporary objects inside its transaction (DISCARD TEMP).
///
/// # Errors
/// What the locks and the writes report.
pub fn discard_temporary(context: &StatementContext) -> BoxFuture<'_, SqlResult<()>> {
    match context.catalog.temporary_schema(&*context.session) {
        Some(schema) => discard(&context.transaction, &context.catalog, schema).boxed(),
        None => std::future::ready(Ok(())).boxed(),
    }
}

/// Sessions that have temporary objects, or had and did not remove them.
///
/// # Errors
/// What reading the registry reports.
pub async fn sessions_with_temporary(executor: &Executor) -> SqlResult<Vec<u32>> {
    let catalog = executor.catalog().await?;
    Ok(catalog.temporary.keys().map(|session| *session as u32).collect())
}

/// Removes the temporary objects of sessions that have ended.
///
/// # Errors
/// What the locks, the writes and the commit report.
pub fn drop_temporary<'a>(
    executor: &'a Executor,
    has_ended: &'a (dyn Fn(u32) -> bool + Sync),
) -> BoxFuture<'a, SqlResult<()>> {
    drop_schemas(executor, has_ended).boxed()
}

async fn drop_schemas(executor: &Executor, has_ended: &(dyn Fn(u32) -> bool + Sync)) -> SqlResult<()> {
    let catalog = executor.catalog().await?;
    let ended = catalog
        .temporary
        .iter()
        .filter(|(session, _)| has_ended(**session as u32));
    let schemas: Vec<&Schema> = ended.filter_map(|(_, id)| catalog.schemas.get(id)).collect();
    if schemas.is_empty() {
        return Ok(());
    }
    let transaction = executor.node.begin(TransactionOptions::default());
    transaction.begin_statement(true).await?;
    for schema in schemas {
        discard(&transaction, &catalog, schema).await?;
        registry::remove(&transaction, &Object::Schema(schema.clone()))?;
    }
    transaction.commit().await?;
    Ok(())
}

async fn on_commit(executor: &Arc<Executor>, context: &StatementContext) -> SqlResult<bool> {
    let Some(schema) = context.catalog.temporary_schema(&*context.session) else {
        return Ok(false);
    };
    let catalog = &context.catalog;
    let with = |action: OnCommit| {
        catalog
            .inside(schema.id)
            .filter(move |relation| relation.on_commit == action)
    };
    for table in with(OnCommit::DeleteRows) {
        check_emptied_together(catalog, table)?;
        clear(&context.transaction, table).await?;
    }
    let doomed: Vec<Dependent> = with(OnCommit::Drop).cloned().map(Dependent::Content).collect();
    if doomed.is_empty() {
        return Ok(false);
    }
    // It is DROP TABLE … CASCADE, whatever role the session has by now.
    let command = Arc::new(Command::Drop(DropObjects {
        class: DropClass::Table,
        names: Vec::new(),
        if_exists: false,
        cascade: true,
    }));
    let statement = Parsed {
        ast: Arc::new(Statement::Ddl(command.clone())),
        text: "COMMIT".into(),
        offset: 0,
    };
    let ddl = Ddl::new(executor, context, &statement, &command);
    ddl.drop_all(doomed, true).await?;
    ddl.write_unclaimed().await?;
    Ok(true)
}

/// 0A000 if ON COMMIT DELETE ROWS would take the parents of rows that stay.
fn check_emptied_together(catalog: &Catalog, table: &Relation) -> SqlResult<()> {
    let referred = catalog.ancestors_of(table.id).into_iter().chain([table.id]);
    let children = referred.filter_map(|id| catalog.referencing.get(&id)).flatten();
    let mut children = children.filter_map(|id| catalog.relations.get(id));
    let Some(child) = children.find(|child| !child.is_partitioned() && child.on_commit != OnCommit::DeleteRows) else {
        return Ok(());
    };
    if table.is_partitioned() {
        return Ok(());
    }
    let (child, table) = (&child.name, &table.name);
    Err(SqlError::new(
        SqlState::FEATURE_NOT_SUPPORTED,
        "unsupported ON COMMIT and foreign key combination",
    )
    .detail(format!(
        "Table \"{child}\" references \"{table}\", but they do not have the same ON COMMIT setting."
    )))
}

async fn discard(transaction: &Transaction, catalog: &Catalog, schema: &Schema) -> SqlResult<()> {
    for relation in catalog.inside(schema.id) {
        clear(transaction, relation).await?;
        registry::remove(transaction, &Object::Relation(Box::new(Relation::clone(relation))))?;
    }
    Ok(())
}

async fn clear(transaction: &Transaction, relation: &Relation) -> SqlResult<()> {
    if relation.kind != RelationKind::Table {
        return Ok(());
    }
    let request = LockRequest {
        name: LockName::Table(relation.id),
        mode: Mode::AccessExclusive,
        add: None,
    };
    transaction.lock(vec![request], LockWait::Wait(None)).await?;
    transaction.clear_table(relation.id)?;
    forget_documents(transaction, relation);
    for index in relation.indexes.iter().filter(|index| !index.primary) {
        transaction.clear_index(relation.id, index.id)?;
    }
    Ok(())
}
