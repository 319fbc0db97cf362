//! The views that monitoring tools poll: `pg_stat_*` and `pg_statio_*`.
//!
//! They have a row for each object that PostgreSQL has one for. A counter is NULL unless this server keeps it, and 0 only
//! where the event cannot happen here. Views of replication, prepared transactions and vacuum have no rows.
//! Counters are those of this node; the views of sessions cover all nodes.

use std::collections::HashMap;
use std::time::Duration;

use storage::Datum;

use super::builder::{Builder, id, is_system_view, text};
use super::schema::{schema_name, user, visible};
use super::visibility::may_watch;
use super::{Encryption, SystemContext};
use crate::catalog::{Relation, RelationKind};
use crate::counters::{RelationCounts, RelationEvent};

/// The events of tables and indexes, by OID.
type Events = HashMap<u32, RelationCounts>;

/// Fills one of these relations; `false` if it is not one of them.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> bool {
    let tables = || user(context).filter(|relation| relation.kind == RelationKind::Table);
    let stored = || tables().filter(|table| !table.is_partitioned());
    match name {
        "pg_stat_all_tables" | "pg_stat_user_tables" => {
            let events = events(context);
            for table in tables() {
                rows.row(
                    names(context, table)
                        .into_iter()
                        .chain(used(table, &events))
                        .chain(analyzed(table)),
                );
            }
            if name == "pg_stat_all_tables" {
                catalogs(rows, context);
            }
        }
        "pg_stat_sys_tables" => catalogs(rows, context),
        "pg_statio_all_tables" | "pg_statio_user_tables" => stored().for_each(|table| rows.row(names(context, table))),
        "pg_stat_all_indexes" | "pg_stat_user_indexes" => {
            let events = events(context);
            stored().for_each(|table| indexes(rows, context, table, Some(&events)));
        }
        "pg_statio_all_indexes" | "pg_statio_user_indexes" => {
            stored().for_each(|table| indexes(rows, context, table, None));
        }
        "pg_statio_all_sequences" | "pg_statio_user_sequences" => {
            let sequences = user(context).filter(|relation| relation.kind == RelationKind::Sequence);
            sequences.for_each(|sequence| rows.row(names(context, sequence)));
        }
        "pg_stat_database_conflicts" => conflicts(rows, context),
        "pg_stat_archiver" => rows.row(never(&["archived_count", "failed_count"])),
        "pg_stat_bgwriter" => rows.row([]),
        _ => return false,
    }
    true
}

/// The value of a counter.
pub(super) fn count(value: u64) -> Datum {
    Datum::Int8(value as i64)
}

fn events(context: &SystemContext<'_>) -> Events {
    let database = context.catalog.session_database(context.session);
    context.session.database_statistics(database).relations
}

fn counted(events: &Events, relation: u32, event: RelationEvent) -> u64 {
    events.get(&relation).map_or(0, |counts| counts.get(event))
}

fn used(table: &Relation, events: &Events) -> [(&'static str, Datum); 5] {
    let indexes = table.indexes.iter();
    let index_scans = indexes.map(|index| counted(events, index.id, RelationEvent::Scan));
    let own = |event| count(counted(events, table.id, event));
    [
        ("seq_scan", own(RelationEvent::Scan)),
        (
            "idx_scan",
            index_scans.reduce(|sum, scans| sum + scans).map_or(Datum::Null, count),
        ),
        ("n_tup_ins", own(RelationEvent::Insert)),
        ("n_tup_upd", own(RelationEvent::Update)),
        ("n_tup_del", own(RelationEvent::Delete)),
    ]
}

/// The catalog tables are computed when they are read, and nothing is counted of them.
fn catalogs(rows: &mut Builder, context: &SystemContext<'_>) {
    let is_table = |relation: &&Relation| relation.kind == RelationKind::System && !is_system_view(relation);
    visible(context)
        .filter(is_table)
        .for_each(|table| rows.row(names(context, table)));
}

/// Counters of events that cannot happen here.
fn never(counters: &'static [&'static str]) -> impl Iterator<Item = (&'static str, Datum)> {
    counters.iter().map(|name| (*name, Datum::Int8(0)))
}

fn names(context: &SystemContext<'_>, relation: &Relation) -> [(&'static str, Datum); 3] {
    [
        ("relid", id(relation.id)),
        ("schemaname", schema_name(context, relation.schema)),
        ("relname", text(&relation.name)),
    ]
}

fn analyzed(table: &Relation) -> impl Iterator<Item = (&'static str, Datum)> + use<> {
    let statistics = table.statistics.as_deref();
    let own_rows = if table.is_partitioned() {
        Some(0)
    } else {
        table.analyzed_row_count()
    };
    let values = [
        (
            "n_live_tup",
            own_rows.map_or(Datum::Null, |count| Datum::Int8(count as i64)),
        ),
        (
            "last_analyze",
            statistics.map_or(Datum::Null, |found| Datum::TimestampTz(found.analyzed_at)),
        ),
        (
            "analyze_count",
            Datum::Int8(statistics.map_or(0, |found| found.analyze_count as i64)),
        ),
    ];
    values
        .into_iter()
        .chain(never(&["autovacuum_count", "autoanalyze_count"]))
}

fn indexes(rows: &mut Builder, context: &SystemContext<'_>, table: &Relation, events: Option<&Events>) {
    for index in &table.indexes {
        let own = [("indexrelid", id(index.id)), ("indexrelname", text(&index.name))];
        let scans = events.map(|events| ("idx_scan", count(counted(events, index.id, RelationEvent::Scan))));
        rows.row(names(context, table).into_iter().chain(own).chain(scans));
    }
}

/// Queries are never cancelled for a standby's recovery.
fn conflicts(rows: &mut Builder, context: &SystemContext<'_>) {
    for database in context.catalog.databases.values() {
        let kinds = never(&[
            "confl_tablespace",
            "confl_lock",
            "confl_snapshot",
            "confl_bufferpin",
            "confl_deadlock",
        ]);
        rows.row(kinds.chain([("datid", id(database.id)), ("datname", text(&database.name))]));
    }
}

/// pg_stat_database
pub(super) async fn databases(rows: &mut Builder, context: &SystemContext<'_>) {
    let sessions = context.session.activities().await;
    for database in context.catalog.databases.values() {
        let connected = sessions.iter().filter(|session| session.database == database.name);
        let statistics = context.session.database_statistics(database.id);
        let counts = statistics.counts;
        let time = |time: Duration| Datum::Float8(time.as_micros() as f64 / 1000.0);
        rows.row(never(&["conflicts"]).chain([
            ("datid", id(database.id)),
            ("datname", text(&database.name)),
            ("numbackends", Datum::Int4(connected.count() as i32)),
            ("xact_commit", count(counts.commits)),
            ("xact_rollback", count(counts.rollbacks)),
            ("tup_inserted", count(counts.relations.get(RelationEvent::Insert))),
            ("tup_updated", count(counts.relations.get(RelationEvent::Update))),
            ("tup_deleted", count(counts.relations.get(RelationEvent::Delete))),
            ("deadlocks", count(counts.deadlocks)),
            ("session_time", time(counts.session_time)),
            ("active_time", time(counts.active_time)),
            ("idle_in_transaction_time", time(counts.idle_in_transaction_time)),
            ("sessions", count(counts.sessions)),
            ("sessions_abandoned", count(counts.sessions_abandoned)),
            ("sessions_fatal", count(counts.sessions_fatal)),
            ("sessions_killed", count(counts.sessions_killed)),
            ("stats_reset", Datum::TimestampTz(statistics.since)),
        ]));
    }
}

/// pg_stat_ssl. Clients show no certificates.
pub(super) async fn ssl(rows: &mut Builder, context: &SystemContext<'_>) {
    let sessions = context.session.activities().await;
    for session in sessions.iter().filter(|session| may_watch(context, session.role)) {
        let pid = ("pid", Datum::Int4(session.pid));
        match &session.encryption {
            Encryption::Unknown => rows.row([pid, ("ssl", Datum::Null)]),
            Encryption::Plain => rows.row([pid, ("ssl", Datum::Bool(false))]),
            Encryption::Tls { version, cipher } => rows.row([
                pid,
                ("ssl", Datum::Bool(true)),
                ("version", text(version)),
                ("cipher", text(cipher)),
                // The other suites have AES-256 or ChaCha20.
                ("bits", Datum::Int4(if cipher.contains("AES_128") { 128 } else { 256 })),
            ]),
        }
    }
}

/// pg_stat_gssapi: no session uses it.
pub(super) async fn gssapi(rows: &mut Builder, context: &SystemContext<'_>) {
    for session in context.session.activities().await {
        rows.row([("pid", Datum::Int4(session.pid))]);
    }
}
