//! System relations: tables whose rows the server computes (pg_catalog, information_schema, cambium).
//!
//! ```text
//!   definitions  ─►  Relation (in every catalog)       a scan of one ─►  rows(relation, SystemContext) ─►  Builder rows
//! ```
//!
//! Columns are PostgreSQL's, so that psql, drivers and tools find what they ask for. Nothing is invented: a counter
//! that this server does not keep is NULL, a reference to something it does not have is 0, and a relation with nothing to
//! show is empty.

mod activity;
mod attributes;
mod builder;
pub mod calls;
mod cluster;
mod constraints;
mod definitions;
mod dependencies;
mod information_schema;
mod json_paths;
mod monitoring;
mod objects;
mod operator_classes;
pub mod partition;
mod pg_type;
mod policies;
mod prepared;
mod properties;
mod query;
mod query_form;
mod routines;
mod schema;
pub mod settings;
mod statements;
mod statistics;
mod structure;
mod triggers;
mod visibility;

pub use planner_binder::catalog::system::{relations, sequence_row};
pub use planner_binder::deparse::{expression, objects as deparse, signature};
use planner_binder::{bind, bound, eval, stored};
use planner_executor::session::ExecutionSession;
pub use planner_executor::session::{Activity, AdvisoryLock, Encryption, SettingInfo};
use planner_executor::{SystemRelations, catalog, counters, statement};
use planner_parser as parse;
use planner_types::{self as types, Severity, SqlError, SqlResult, SqlState, Type, function as functions};

use storage::Datum;
use txn::Transaction;

use crate::catalog::system_key::SystemLookup;
use crate::catalog::{CAMBIUM_SCHEMA, Catalog, INFORMATION_SCHEMA, PG_CATALOG, Relation, RelationKind, SystemRows};
use crate::statement::StatementContext;

pub use activity::{lock_name, mode_name, visible_lock_name};
pub use builder::Builder;
pub use dependencies::{EXTENSION_NAME, available_extensions};

/// What rows of system relations are computed from.
pub struct SystemContext<'a> {
    /// Catalog as the statement sees it.
    pub catalog: &'a Catalog,
    /// The session that asks.
    pub session: &'a dyn ExecutionSession,
    /// The transaction, for the node's locks.
    pub transaction: &'a Transaction,
    /// If rows of only some relations are wanted: their OIDs, ascending.
    pub only: Option<Vec<u32>>,
}

/// The system relations of this build.
pub struct System;

#[async_trait::async_trait]
impl SystemRelations for System {
    async fn rows(
        &self,
        relation: &Relation,
        lookup: Option<&SystemLookup>,
        context: &StatementContext,
    ) -> SqlResult<SystemRows> {
        rows(relation, lookup, context).await
    }
}

/// The rows of a system relation, in the order of its columns.
///
/// # Errors
/// What reading the node's state reports.
pub async fn rows(
    relation: &Relation,
    lookup: Option<&SystemLookup>,
    statement: &StatementContext,
) -> SqlResult<SystemRows> {
    if relation.kind == RelationKind::Sequence {
        return statement
            .session
            .catalog_rows("sequence row", &[Datum::Oid(relation.id)]);
    }
    let context = SystemContext {
        catalog: &statement.catalog,
        session: &*statement.session,
        transaction: &statement.transaction,
        only: lookup.and_then(|lookup| lookup.oids(&statement.catalog)),
    };
    let mut builder = Builder::new(relation);
    match (relation.schema, relation.name.as_str()) {
        // Boxed: few statements ask, and all would carry the room for it.
        (PG_CATALOG, "pg_locks") => Box::pin(activity::locks(&mut builder, &context)).await,
        (PG_CATALOG, "pg_stat_activity") => Box::pin(activity::sessions(&mut builder, &context)).await,
        (PG_CATALOG, "pg_stat_database") => Box::pin(monitoring::databases(&mut builder, &context)).await,
        (PG_CATALOG, "pg_stat_gssapi") => Box::pin(monitoring::gssapi(&mut builder, &context)).await,
        (PG_CATALOG, "pg_stat_ssl") => Box::pin(monitoring::ssl(&mut builder, &context)).await,
        (PG_CATALOG, "pg_stat_statements") => statements::entries(&mut builder, &context),
        (PG_CATALOG, "pg_stat_statements_info") => statements::info(&mut builder, &context),
        (PG_CATALOG, "pg_trigger") => triggers::pg_trigger(&mut builder, &context),
        (PG_CATALOG, "pg_policy") => policies::pg_policy(&mut builder, &context),
        (PG_CATALOG, "pg_policies") => policies::pg_policies(&mut builder, &context),
        (INFORMATION_SCHEMA, "triggers") => triggers::standard(&mut builder, &context),
        (INFORMATION_SCHEMA, "triggered_update_columns") => triggers::update_columns(&mut builder, &context),
        (PG_CATALOG, "pg_stats") => statistics::columns(&mut builder, &context)?,
        (PG_CATALOG, "pg_sequences") => schema::sequence_parameters(&mut builder, &context)?,
        (PG_CATALOG, name @ ("pg_timezone_names" | "pg_timezone_abbrevs")) => return rows_of_function(name, &context),
        (PG_CATALOG, name) => {
            let _is_filled = schema::fill(name, &mut builder, &context)
                || dependencies::fill(name, &mut builder, &context)
                || routines::fill(name, &mut builder, &context)
                || operator_classes::fill(name, &mut builder, &context)
                || monitoring::fill(name, &mut builder, &context)
                || objects::fill(name, &mut builder, &context)
                || activity::fill(name, &mut builder, &context);
        }
        (INFORMATION_SCHEMA, name) => information_schema::fill(name, &mut builder, &context),
        (CAMBIUM_SCHEMA, "json_paths") => json_paths::fill(&mut builder, &context).await,
        (CAMBIUM_SCHEMA, name @ ("nodes" | "shards" | "replicas" | "moves" | "databases")) => {
            Box::pin(cluster::fill(name, &mut builder, &context)).await?;
        }
        (_, name) => {
            activity::fill(name, &mut builder, &context);
        }
    }
    Ok(builder.finish())
}

/// The rows of a view that shows what the function of its name returns.
fn rows_of_function(name: &str, context: &SystemContext<'_>) -> SqlResult<SystemRows> {
    let Some(functions::Body::Set(body)) = functions::by_name(name).first().map(|function| function.body) else {
        return Err(SqlError::new(
            SqlState::INTERNAL_ERROR,
            format!("view {name} has no function"),
        ));
    };
    let types = functions::CallTypes {
        args: &[],
        result: Type::RECORD,
    };
    body(
        &mut functions::CallContext {
            types,
            session: context.session,
        },
        &[],
    )
}
