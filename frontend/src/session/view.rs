//! View: what the functions of a running statement see of its session.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use planner::cached::CacheCounts;
use planner::catalog::{Catalog, PG_CATALOG, Relation, user_type};
use planner::counters::{DatabaseStatistics, RelationEvent, StatementStatistics};
use planner::eval::{SessionFacts, SessionView};
use planner::modify::Deferred;
use planner::session::{CursorInfo, ExecutionSession, StatementInfo};
use planner::system::{Activity, AdvisoryLock, SettingInfo, signature};
use planner::types::quote_ident;
use planner::types::{Style, oid};
use planner::{Severity, SqlError, SqlResult, Type};
use rand::{Rng, SeedableRng};
use storage::Datum;

use super::notify::{Notice, Pending};
use super::settings::{SETTINGS, Scope, table};
use super::shared::Shared;
use super::statistics;

impl SessionView for Shared {
    fn catalog(&self) -> Option<Arc<Catalog>> {
        Some(self.catalog.lock().clone())
    }

    fn see(&self, catalog: &Arc<Catalog>) {
        let mut seen = self.catalog.lock();
        if !Arc::ptr_eq(&seen, catalog) {
            *seen = catalog.clone();
        }
    }
}

impl ExecutionSession for Shared {
    fn deferred(&self) -> Option<&Mutex<Deferred>> {
        Some(&self.deferred)
    }

    fn host(&self) -> Option<&dyn planner::routine::RoutineHost> {
        self.hosted.me.get().map(|_| self as _)
    }

    fn lock_timeout(&self) -> Option<Duration> {
        self.settings.lock().current().timeouts.lock
    }

    fn call_waiting<'a>(&'a self, function: &'a str, args: &'a [Datum]) -> BoxFuture<'a, SqlResult<Datum>> {
        Box::pin(async move { super::advisory::call(&super::calls::services(self)?, self, function, args).await })
    }

    fn count_many(&self, relation: u32, event: RelationEvent, count: u64) {
        self.count_relation(relation, event, count);
    }

    fn note_analyzed(&self, table: u32) {
        if let Some(services) = self.services.upgrade() {
            super::statistics::note_analyzed(&services.registry, self, table);
        }
    }

    fn is_in_block(&self) -> bool {
        self.is_in_block.load(std::sync::atomic::Ordering::Relaxed)
    }

    fn database_statistics(&self, database: u32) -> DatabaseStatistics {
        let services = self.services.upgrade();
        services
            .map(|services| statistics::of_database(&services.registry, database))
            .unwrap_or_default()
    }

    fn statement_statistics(&self) -> StatementStatistics {
        let services = self.services.upgrade();
        services
            .map(|services| statistics::of_statements(&services.registry))
            .unwrap_or_default()
    }

    fn advisory_locks(&self) -> BoxFuture<'_, Vec<AdvisoryLock>> {
        let services = self.services.upgrade();
        Box::pin(async move {
            match services {
                Some(services) => services.registry.advisory.overview(&services).await.locks,
                None => Vec::new(),
            }
        })
    }

    fn activities(&self) -> BoxFuture<'_, Vec<Activity>> {
        let services = self.services.upgrade();
        Box::pin(async move {
            let Some(services) = services else { return Vec::new() };
            crate::peers::activities(&services).await
        })
    }

    fn prepared_statements(&self) -> Vec<StatementInfo> {
        self.statements.list()
    }

    fn cursors(&self) -> Vec<Arc<CursorInfo>> {
        self.cursors.list()
    }

    fn plan_cache(&self) -> Option<CacheCounts> {
        Some(self.services.upgrade()?.planner.plans.counts())
    }

    fn settings(&self) -> Vec<SettingInfo> {
        let mut settings = self.settings.lock().describe();
        // These are the state of the transaction, not stored values.
        let is_state = |name: &str| name.starts_with("transaction_") || name == "cambium.read_timestamp";
        for setting in settings.iter_mut().filter(|setting| is_state(&setting.name)) {
            setting.value = self.show(&setting.name).unwrap_or_default();
        }
        settings
    }

    fn enter_owner(&self, owner: u32) {
        self.settings.lock().enter_owner(owner);
    }

    fn leave_owner(&self) {
        self.settings.lock().leave_owner();
    }
}

impl SessionFacts for Shared {
    fn setting(&self, name: &str) -> Option<String> {
        self.show(name)
    }

    fn notice(&self, severity: Severity, notice: SqlError) {
        self.notices.lock().push(Notice {
            severity,
            report: notice,
        });
    }

    fn notify(&self, channel: &str, payload: &str) -> SqlResult<()> {
        super::notify::check(channel, payload)?;
        self.pending
            .lock()
            .push(Pending::Notify(channel.to_owned(), payload.to_owned()));
        Ok(())
    }

    fn current_database(&self) -> String {
        self.identity.database.clone()
    }

    fn current_user(&self) -> String {
        self.role_name(self.roles().current())
    }

    fn current_user_oid(&self) -> u32 {
        self.roles().current()
    }

    fn session_user(&self) -> String {
        self.role_name(self.roles().session)
    }

    fn style(&self) -> Arc<Style> {
        self.settings.lock().current().style.clone()
    }

    fn set_setting(&self, name: &str, value: Option<&str>, is_local: bool) -> SqlResult<String> {
        let scope = if is_local { Scope::Local } else { Scope::Session };
        match super::variables::transaction_modes(name, value)? {
            Some(modes) => self.change_modes_in_query(&modes)?,
            None => self.assign(name, value, scope)?,
        }
        Ok(self.show(name).unwrap_or_default())
    }

    fn check_setting(&self, name: &str, value: Option<&str>) -> SqlResult<String> {
        let catalog = self.catalog.lock().clone();
        match name.to_ascii_lowercase().as_str() {
            // Membership is checked at each login.
            "role" => {}
            "session_authorization" | "seed" | "transaction_isolation" | "transaction_read_only" if value.is_some() => {
                return Err(SqlError::unsupported(format!(
                    "setting \"{name}\" for sessions to come"
                )));
            }
            _ => {
                let mut tried = self.settings.lock().clone();
                tried.assign(name, value, Scope::Session, &catalog)?;
            }
        }
        let known = table::find(name).map(|position| SETTINGS[position].name.to_owned());
        Ok(known.unwrap_or_else(|| name.to_lowercase()))
    }

    fn transaction_timestamp(&self) -> i64 {
        self.has_read_clock.store(true, Ordering::Relaxed);
        self.transaction_time.load(Ordering::Relaxed)
    }

    fn statement_timestamp(&self) -> i64 {
        self.statement_time.load(Ordering::Relaxed)
    }

    fn current_schemas(&self, include_implicit: bool) -> Vec<String> {
        let catalog = self.catalog.lock().clone();
        let path = self.show("search_path").unwrap_or_default();
        let is_written = path.contains("pg_catalog");
        let temporary = catalog
            .temporary_schema(self)
            .filter(|_| !path.contains("pg_temp"))
            .map(|schema| schema.id);
        catalog
            .search_path(self)
            .into_iter()
            .filter(|schema| include_implicit || is_written || *schema != PG_CATALOG)
            .filter(|schema| include_implicit || Some(*schema) != temporary)
            .filter_map(|schema| catalog.schemas.get(&schema).map(|schema| schema.name.clone()))
            .collect()
    }

    fn backend_pid(&self) -> i32 {
        self.identity.id as i32
    }

    fn client_address(&self) -> Option<(String, u16)> {
        self.identity
            .client
            .map(|address| (address.ip().to_string(), address.port()))
    }

    fn server_address(&self) -> Option<(String, u16)> {
        self.identity
            .server
            .map(|address| (address.ip().to_string(), address.port()))
    }

    fn random(&self) -> f64 {
        match self.seeded.lock().as_mut() {
            Some(generator) => generator.random(),
            None => rand::random(),
        }
    }

    fn set_seed(&self, seed: f64) {
        *self.seeded.lock() = Some(rand::rngs::StdRng::seed_from_u64(seed.to_bits()));
    }

    fn object_oid(&self, kind: u32, name: &str) -> Option<u32> {
        let catalog = self.catalog.lock().clone();
        let (schema, name) = qualified(name)?;
        match kind {
            oid::REGCLASS | oid::REGTYPE => {
                let relation = catalog
                    .relation(self, schema.as_deref(), &name)
                    .map(|relation| relation.id);
                let user = || {
                    let user = catalog.user_type(self, schema.as_deref(), &name)?;
                    (kind == oid::REGTYPE).then_some(user.id)
                };
                let index = || catalog.index(self, schema.as_deref(), &name).map(|(_, index)| index.id);
                let vector = || {
                    catalog
                        .is_vector_type(self, schema.as_deref(), &name)
                        .then_some(oid::VECTOR)
                };
                relation.or_else(|| {
                    if kind == oid::REGCLASS {
                        index()
                    } else {
                        user()
                            .or_else(vector)
                            .or_else(|| Some(catalog.extension_type(self, schema.as_deref(), &name)?.1))
                    }
                })
            }
            oid::REGNAMESPACE => catalog.schema_of(self, &name).map(|schema| schema.id),
            oid::REGROLE => catalog.role(&name).map(|role| role.id),
            planner::types::extension::KIND => {
                let (home, installed) = catalog.extension(self, planner::types::extension::Extension::named(&name)?)?;
                schema.is_none_or(|schema| schema == home.name).then_some(installed.id)
            }
            _ => None,
        }
    }

    fn is_table_or_view(&self, row_type: u32) -> bool {
        let catalog = self.catalog.lock().clone();
        catalog
            .relations
            .get(&row_type)
            .is_some_and(|relation| relation.word() != "type")
    }

    fn object_name(&self, kind: u32, oid: u32) -> Option<String> {
        let catalog = self.catalog.lock().clone();
        let name = match kind {
            oid::REGTYPE if oid == oid::VECTOR => Some(catalog.vector_name(self, "vector")),
            oid::REGTYPE if planner::types::extension::Extension::owning(oid).is_some() => {
                catalog.extension_type_name(self, oid)
            }
            oid::REGTYPE if catalog.types.contains_key(&oid) => self.user_type_name(&catalog, oid),
            oid::REGCLASS | oid::REGTYPE => self.relation_name(&catalog, oid),
            oid::REGNAMESPACE => catalog.schemas.get(&oid).map(|schema| quote_ident(&schema.name)),
            oid::REGROLE => catalog.roles.get(&oid).map(|role| quote_ident(&role.name)),
            oid::REGPROC => Some(signature::name(&catalog, self, catalog.routines.get(&oid)?)),
            oid::REGPROCEDURE => Some(signature::signature(&catalog, self, catalog.routines.get(&oid)?)),
            _ => None,
        };
        name.map(|name| planner::types::as_session_quotes(self, name))
    }

    fn next_value(&self, sequence: u32) -> SqlResult<i64> {
        super::sequences::next_value(self, sequence)
    }

    fn current_value(&self, sequence: u32) -> SqlResult<i64> {
        super::sequences::current_value(self, sequence)
    }

    fn last_value(&self) -> SqlResult<i64> {
        super::sequences::last_value(self)
    }

    fn set_value(&self, sequence: u32, value: i64, is_called: bool) -> SqlResult<i64> {
        super::sequences::set_value(self, sequence, value, is_called)
    }

    fn composite_columns(&self, row_type: u32) -> Option<Arc<[(String, Type)]>> {
        let catalog = self.catalog.lock().clone();
        let relation = catalog.relations.get(&row_type)?;
        Some(
            relation
                .live_columns()
                .map(|(_, column)| (column.name.clone(), column.ty))
                .collect(),
        )
    }

    fn composite_domains(&self, row_type: u32) -> Vec<Option<u32>> {
        let catalog = self.catalog.lock().clone();
        let columns = catalog
            .relations
            .get(&row_type)
            .into_iter()
            .flat_map(|relation| relation.live_columns());
        columns.map(|(_, column)| column.domain).collect()
    }

    fn check_domain(&self, domain: u32, value: &Datum) -> SqlResult<()> {
        planner::domain::check(self, domain, value)
    }

    fn enum_labels(&self, type_oid: u32) -> SqlResult<Vec<(u32, String)>> {
        user_type::labels(type_oid, self)
    }

    fn routine_oid(&self, name: &str, args: Option<&[u32]>) -> SqlResult<Option<u32>> {
        signature::routine_oid(name, args, self)
    }

    fn call_routine(
        &self,
        routine: u32,
        types: planner::types::function::CallTypes<'_>,
        args: &[Datum],
    ) -> SqlResult<Datum> {
        self.call_blocking(routine, types, args)
    }

    fn sleep(&self, duration: Duration) -> SqlResult<()> {
        super::calls::sleep(self, duration)
    }

    fn catalog_call(&self, function: &str, args: &[Datum]) -> SqlResult<Datum> {
        let prints_sql = function.starts_with("pg_get_")
            && (function.ends_with("def") || function.starts_with("pg_get_function_") || function == "pg_get_expr");
        Ok(match super::calls::call(self, function, args)? {
            Datum::Text(sql) if prints_sql => Datum::text(planner::types::as_session_quotes(self, sql.to_string())),
            answer => answer,
        })
    }

    fn catalog_rows(&self, function: &str, args: &[Datum]) -> SqlResult<Vec<Vec<Datum>>> {
        super::calls::rows(self, function, args)
    }
}

impl Shared {
    /// The session as `pg_stat_activity` shows it.
    pub fn as_activity(&self) -> Activity {
        let identity = &self.identity;
        let now = self.activity.lock().clone();
        let is_tracked = self.settings.lock().current().named("track_activities") == "on";
        Activity {
            pid: identity.id as i32,
            database: identity.database.clone(),
            role: self.roles().authenticated,
            application: self.show("application_name").unwrap_or_default(),
            client: self.client_address(),
            backend_start: identity.started,
            transaction_start: now.transaction_start.filter(|_| is_tracked),
            query_start: is_tracked.then_some(now.query_start),
            state_change: now.state_change,
            state: if is_tracked { now.doing.words() } else { "disabled" }.into(),
            query: if is_tracked { &*now.query } else { "" }.to_owned(),
            encryption: now.encryption,
        }
    }

    /// Name of a domain or enum, with its schema unless the search path finds it without.
    fn user_type_name(&self, catalog: &Catalog, oid: u32) -> Option<String> {
        let user = catalog.types.get(&oid)?;
        let name = quote_ident(&user.name);
        if catalog
            .user_type(self, None, &user.name)
            .is_some_and(|found| found.id == oid)
        {
            return Some(name);
        }
        let schema = catalog.schemas.get(&user.schema)?;
        Some(format!("{}.{name}", quote_ident(&schema.name)))
    }

    /// Name of a relation or index, with its schema unless the search path finds it without.
    fn relation_name(&self, catalog: &Catalog, oid: u32) -> Option<String> {
        let of_index = || {
            let has = |relation: &&Arc<Relation>| relation.indexes.iter().any(|index| index.id == oid);
            let relation = catalog.relations.values().find(has)?;
            let index = relation.indexes.iter().find(|index| index.id == oid)?;
            Some((relation.schema, index.name.clone()))
        };
        let of_relation = catalog
            .relations
            .get(&oid)
            .map(|relation| (relation.schema, relation.name.clone()));
        let (schema, name) = of_relation.or_else(of_index)?;
        if self.object_oid(oid::REGCLASS, &quote_ident(&name)) == Some(oid) {
            return Some(quote_ident(&name));
        }
        let schema = catalog.schemas.get(&schema)?;
        Some(format!("{}.{}", quote_ident(&schema.name), quote_ident(&name)))
    }
}

/// Splits a possibly qualified name; a database in front is left out.
fn qualified(text: &str) -> Option<(Option<String>, String)> {
    let mut parts = planner::parse::dotted_name(text)?;
    let name = parts.pop()?;
    Some((parts.pop(), name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_may_be_qualified_and_quoted() {
        assert_eq!(qualified("T"), Some((None, "t".into())));
        assert_eq!(qualified("s.\"T.x\""), Some((Some("s".into()), "T.x".into())));
        assert_eq!(qualified("a b"), None);
        assert_eq!(qualified(""), None);
    }
}
