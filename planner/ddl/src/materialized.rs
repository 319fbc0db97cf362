//! Materialized views: tables that keep what a query gave when they were made, or refreshed.
//!
//! One is a table with the text of its query, so that indexes, scans, locks and storage know of nothing else. Only REFRESH
//! changes its rows.

use planner_executor::session::AsOwner;
use txn::Mode;

use super::Ddl;
use super::names::fold;
use super::storage_parameters::{self, Holder};
use crate::bind::Binder;
use crate::catalog::Relation;
use crate::modify::deferred::check_unused;
use crate::parse::ddl::{CreateMaterializedView, Refresh};
use crate::{SqlError, SqlResult, SqlState, parse};

impl Ddl<'_> {
    /// CREATE MATERIALIZED VIEW. Returns the number of rows if the view was filled.
    pub(super) async fn create_materialized(&self, create: &CreateMaterializedView) -> SqlResult<Option<u64>> {
        storage_parameters::check(Holder::Table, &create.parameters)?;
        let is_empty = !create.with_data;
        let (bound, query) = self.bind_to_store(&create.query)?;
        if bound.rel.modifies() {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "materialized views must not use data-modifying statements in WITH",
            ));
        }
        if self.uses_temporary(&query) {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "materialized views must not use temporary tables or views",
            ));
        }
        let (schema, name) = self.target(&create.name)?;
        if !self.check_free(schema.id, &name, create.if_not_exists)? {
            return Ok(None);
        }
        let names: Vec<String> = create.columns.iter().map(fold).collect();
        let mut table = self.table_of(schema, name, &bound, &names).await?;
        self.keep_read(&query.relations).await?;
        table.view = Some(query.text);
        table.is_unpopulated = is_empty;
        self.put_relation(&table)?;
        if is_empty {
            return Ok(None);
        }
        // Binding a query in order to store it checks no privileges.
        self.bind_query(&create.query)?;
        let ids: Vec<_> = bound.columns.iter().map(|column| column.id).collect();
        let _owner = AsOwner::enter(&*self.context.session, table.owner);
        let count = self.planner.fill_table(self.context, &table, &bound.rel, &ids).await?;
        Ok(Some(count))
    }

    /// REFRESH MATERIALIZED VIEW. CONCURRENTLY asks for what PostgreSQL asks for, and waits for readers none the less: they see
    /// the old rows or the new ones, never both.
    pub(super) async fn refresh(&self, refresh: &Refresh) -> SqlResult<()> {
        let is_empty = !refresh.with_data;
        let found = self.find(&refresh.name)?.clone();
        if !found.is_materialized() {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("\"{}\" is not a materialized view", found.name),
            ));
        }
        self.check_owner(&found)?;
        if refresh.concurrently {
            self.check_concurrent_refresh(&found, is_empty)?;
        }
        self.lock_table(&found, Mode::AccessExclusive).await?;
        check_unused(self.context, &found, "REFRESH MATERIALIZED VIEW")?;
        let transaction = &self.context.transaction;
        transaction.clear_table(found.id)?;
        for index in found.indexes.iter().filter(|index| !index.primary) {
            transaction.clear_index(found.id, index.id)?;
        }
        let mut table = Relation::clone(&found);
        table.is_unpopulated = is_empty;
        self.put_relation(&table)?;
        if !is_empty {
            // The owner wrote the query and can read the result, so it must not gain the privileges of whoever refreshes.
            let _owner = AsOwner::enter(&*self.context.session, found.owner);
            for statement in parse::parse(found.view.as_deref().unwrap_or_default())? {
                let binder = Binder::new(self.catalog(), &*self.context.session, &[]);
                let query = binder.for_owner_of(found.id).bind_statement(&statement)?.query;
                let ids: Vec<_> = query.columns.iter().map(|column| column.id).collect();
                transaction.next_command();
                self.planner.fill_table(self.context, &table, &query.rel, &ids).await?;
            }
        }
        Ok(())
    }

    fn check_concurrent_refresh(&self, view: &Relation, is_empty: bool) -> SqlResult<()> {
        if is_empty {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "REFRESH options CONCURRENTLY and WITH NO DATA cannot be used together",
            ));
        }
        if view.is_unpopulated {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "CONCURRENTLY cannot be used when the materialized view is not populated",
            ));
        }
        let tells_rows_apart = view
            .indexes
            .iter()
            .any(|index| index.unique && index.predicate.is_none());
        if !tells_rows_apart {
            let schema = self
                .catalog()
                .schemas
                .get(&view.schema)
                .map_or("", |schema| &schema.name);
            return Err(SqlError::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!(
                    "cannot refresh materialized view \"{schema}.{}\" concurrently",
                    view.name
                ),
            )
            .hint("Create a unique index with no WHERE clause on one or more columns of the materialized view."));
        }
        Ok(())
    }
}
