//! Statistics: what this node's sessions have done since it started, for the `pg_stat_*` views and the metrics.
//!
//! ```text
//!   session 1: Tally ─┐  when it is full, when the session ends,
//!   session 2: Tally ─┼─ and whenever somebody reads or resets ──► Totals ──► views, /metrics
//!   session 3: Tally ─┘
//! ```
//! A statement touches only its own session's tally, so sessions that run the same statement share no lock and no cache line.
//! A reader collects all tallies first, so it sees every statement that has been answered. Nothing is stored or sent to other
//! nodes.
//!
//! Invariants
//!  ST1  An event is either in one tally or in the totals: it moves while the totals are locked, which is done first.

mod load;
mod statements;
mod tally;

use std::collections::{HashMap, HashSet};

use parking_lot::{Mutex, MutexGuard};
use planner::catalog::{Catalog, acl};
use planner::counters::{DatabaseStatistics, StatementKey, StatementStatistics};
use planner::{SqlError, SqlResult};
use storage::Datum;

use super::registry::Registry;
use super::shared::{Shared, now};
use statements::StatementTable;

pub use load::{KINDS, Load};
pub use tally::{Progress, Tally};

/// Counters of relations that are kept before those of dropped ones are looked for.
const PURGE_SLACK: usize = 1024;

/// The statistics of a node.
pub struct Statistics(Mutex<Totals>);

/// All that was collected from the sessions.
struct Totals {
    /// When the node started, in microseconds since 2000.
    started: i64,
    databases: HashMap<u32, DatabaseStatistics>,
    statements: StatementTable,
    load: Load,
    /// Rows of each table that were written since this node last analyzed it. Nothing else resets them.
    changed_rows: HashMap<u32, u64>,
    /// Databases and relations that the catalog lacked at the last purge, and that have had no event since.
    missing: HashSet<u32>,
    /// Entries made since the last purge, and entries that it kept.
    new_count: usize,
    kept_count: usize,
}

impl Default for Statistics {
    fn default() -> Self {
        let started = now();
        Statistics(Mutex::new(Totals {
            started,
            databases: HashMap::new(),
            statements: StatementTable::new(started),
            load: Load::default(),
            changed_rows: HashMap::new(),
            missing: HashSet::new(),
            new_count: 0,
            kept_count: 0,
        }))
    }
}

impl Totals {
    fn empty(&self) -> DatabaseStatistics {
        DatabaseStatistics {
            since: self.started,
            ..DatabaseStatistics::default()
        }
    }

    /// Moves a session's tally here.
    fn collect(&mut self, session: &Shared) {
        let mut tally = session.timed_tally();
        let (empty, counts) = (self.empty(), std::mem::take(&mut tally.counts));
        self.missing.remove(&tally.database);
        let database = self.databases.entry(tally.database).or_insert_with(|| {
            self.new_count += 1;
            empty
        });
        database.counts.add(&counts);
        for (relation, events) in tally.relations.drain() {
            self.missing.remove(&relation);
            self.new_count += usize::from(!database.relations.contains_key(&relation));
            database.relations.entry(relation).or_default().add(&events);
            database.counts.relations.add(&events);
        }
        for (table, count) in tally.changed_rows.drain() {
            *self.changed_rows.entry(table).or_default() += count;
        }
        for (key, counts) in tally.statements.drain() {
            self.statements.add(key, counts);
        }
        tally.text_bytes = 0;
        self.load.add(&std::mem::take(&mut tally.load));
    }

    /// Forgets what was dropped. It must be missing twice, because an open transaction may be creating it.
    fn maybe_purge(&mut self, catalog: &Catalog) {
        if self.new_count <= self.kept_count + PURGE_SLACK {
            return;
        }
        let indexes: HashSet<u32> = catalog.index_names.values().map(|(_, index)| *index).collect();
        let before = std::mem::take(&mut self.missing);
        let mut keeps = |id: u32, exists: bool| exists || (!before.contains(&id) && self.missing.insert(id));
        self.databases.retain(|id, database| {
            let relations = &mut database.relations;
            relations.retain(|id, _| {
                let is_kept = keeps(*id, catalog.relations.contains_key(id) || indexes.contains(id));
                if !is_kept {
                    self.changed_rows.remove(id);
                }
                is_kept
            });
            keeps(*id, catalog.databases.contains_key(id))
        });
        (self.new_count, self.kept_count) = (0, catalog.relations.len() + indexes.len());
    }
}

/// The totals, with all that the sessions have counted up to now.
fn totals(registry: &Registry) -> MutexGuard<'_, Totals> {
    let sessions = registry.all();
    let mut totals = registry.statistics.0.lock();
    sessions.iter().for_each(|session| totals.collect(session));
    totals
}

/// Hands a session's tally in.
pub(super) fn flush(session: &Shared) {
    let Some(services) = session.services.upgrade() else {
        return;
    };
    let mut totals = services.registry.statistics.0.lock();
    totals.collect(session);
    if let Some(catalog) = services.planner.last_catalog() {
        totals.maybe_purge(&catalog);
    }
}

/// The counters of a database and its relations.
pub(super) fn of_database(registry: &Registry, database: u32) -> DatabaseStatistics {
    let totals = totals(registry);
    let found = totals.databases.get(&database).cloned();
    found.unwrap_or_else(|| totals.empty())
}

/// How many rows of each table committed transactions have written since this node last analyzed it.
pub(crate) fn changed_rows(registry: &Registry) -> Vec<(u32, u64)> {
    totals(registry)
        .changed_rows
        .iter()
        .map(|(table, count)| (*table, *count))
        .collect()
}

/// Starts the count of a table's changed rows again. The session that analyzes it sees its own too.
pub(super) fn note_analyzed(registry: &Registry, session: &Shared, table: u32) {
    session.tally.lock().uncommitted_rows.remove(&table);
    totals(registry).changed_rows.remove(&table);
}

/// Takes back [`note_analyzed`].
pub(crate) fn restore_changed_rows(registry: &Registry, table: u32, count: u64) {
    let mut totals = registry.statistics.0.lock();
    let known = totals.changed_rows.entry(table).or_default();
    *known = count.max(*known);
}

/// The rows of `pg_stat_statements`.
pub(super) fn of_statements(registry: &Registry) -> StatementStatistics {
    totals(registry).statements.read()
}

/// The counters of the metrics, which nothing resets.
pub fn load(registry: &Registry) -> Load {
    totals(registry).load
}

/// Answers one of the functions that reset counters, on this node.
///
/// # Errors
/// 42501 for anybody but a superuser.
pub(super) fn reset(registry: &Registry, shared: &Shared, function: &str, args: &[Datum]) -> SqlResult<Datum> {
    if !shared.is_superuser() {
        return Err(acl::denied("function", function));
    }
    let database = shared.tally.lock().database;
    let mut totals = totals(registry);
    match (function, args) {
        ("pg_stat_reset", []) => {
            let empty = DatabaseStatistics {
                since: now(),
                ..DatabaseStatistics::default()
            };
            totals.databases.insert(database, empty);
        }
        ("pg_stat_reset_single_table_counters", [Datum::Oid(relation)]) => {
            if let Some(database) = totals.databases.get_mut(&database) {
                database.relations.remove(relation);
            }
        }
        ("pg_stat_statements_reset", [Datum::Oid(0), Datum::Oid(0), Datum::Int8(0)]) => {
            totals.statements = StatementTable::new(now());
        }
        ("pg_stat_statements_reset", [Datum::Oid(role), Datum::Oid(database), Datum::Int8(query)]) => {
            totals.statements.remove(|key: &StatementKey| {
                [0, key.role].contains(role) && [0, key.database].contains(database) && [0, key.query].contains(query)
            });
        }
        _ => return Err(SqlError::unsupported(format_args!("function {function}"))),
    }
    // A function of type void gives an empty value, which is not NULL.
    Ok(Datum::text(""))
}

#[cfg(test)]
mod tests {
    use super::*;
    use planner::counters::RelationEvent;

    #[test]
    fn counters_of_dropped_tables_go_and_those_of_uncommitted_ones_stay() {
        let (session, statistics) = (crate::session::shared::tests::shared(), Statistics::default());
        let mut totals = statistics.0.lock();
        let (uncommitted, count) = (1, PURGE_SLACK as u32 + 1);
        for round in 1..=5 {
            for table in (round * count..(round + 1) * count).chain([uncommitted]) {
                session.count_relation(table, RelationEvent::Insert, 1);
            }
            totals.collect(&session);
            totals.maybe_purge(&Catalog::default());
            let relations = &totals.databases[&0].relations;
            assert_eq!(relations.len(), count as usize + 1);
            assert_eq!(relations[&uncommitted].get(RelationEvent::Insert), u64::from(round));
        }
    }
}
