//! What runs: pg_locks and pg_stat_activity (of all nodes), cambium.plan_cache and cambium.memory.

use std::collections::HashSet;
use std::fmt::Write as _;

use storage::key::decode_columns;
use storage::{Datum, Path, Step};
use txn::{LockName, Mode, RowPart};

use super::SystemContext;
use super::builder::{Builder, id, maybe, text};
use crate::catalog::registry::REGISTRY;
use crate::catalog::{Catalog, Relation, claimed};
use crate::eval::SessionView;
use crate::{Severity, SqlError, SqlState, types};

/// Fills one of these relations; `false` if it is not one of them.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> bool {
    match name {
        "pg_settings" => rows.extend(super::settings::rows(context.session)),
        "memory" => memory(rows, context),
        "pg_prepared_statements" => super::prepared::statements(rows, context),
        "pg_cursors" => super::prepared::cursors(rows, context),
        "plan_cache" => plan_cache(rows, context),
        _ => return false,
    }
    true
}

fn memory(rows: &mut Builder, context: &SystemContext<'_>) {
    for part in context.transaction.engine().memory_use() {
        rows.row([
            ("part", text(part.part)),
            ("used_bytes", Datum::Int8(part.used_bytes as i64)),
            ("limit_bytes", Datum::Int8(part.limit_bytes as i64)),
        ]);
    }
}

fn plan_cache(rows: &mut Builder, context: &SystemContext<'_>) {
    if let Some(counts) = context.session.plan_cache() {
        let number = |count: u64| Datum::Int8(count as i64);
        rows.row([
            ("hits", number(counts.hits)),
            ("misses", number(counts.misses)),
            ("entries", number(counts.entries)),
        ]);
    }
}

/// Says that something is missing.
fn warn_of(silent: &[u64], what: &str, context: &SystemContext<'_>) {
    for node in silent {
        let text = format!("node {node} does not answer: {what}");
        let warning = SqlError::new(SqlState::WARNING, text);
        context.session.notice(Severity::Warning, warning);
    }
}

/// pg_locks
pub(super) async fn locks(rows: &mut Builder, context: &SystemContext<'_>) {
    let database = context.catalog.session_database(context.session);
    let locks = context.transaction.all_locks().await;
    warn_of(&locks.silent, "locks on its shards are not shown", context);
    for lock in locks.found {
        let kind = match &lock.name {
            LockName::Table(_) | LockName::RowSet { .. } => "relation",
            LockName::Row {
                part: RowPart::Row | RowPart::Identity | RowPart::Data,
                ..
            } => "tuple",
            LockName::Row {
                part: RowPart::Path(_), ..
            }
            | LockName::PathClass { .. } => "path",
            LockName::IndexValue { .. } | LockName::IndexInterval { .. } => "index",
        };
        rows.row([
            ("locktype", text(kind)),
            ("database", id(database)),
            ("relation", id(table_of(&lock.name))),
            (
                "path",
                text(visible_lock_name(context.catalog, context.session, &lock.name)),
            ),
            ("shard", Datum::Int4(lock.shard as i32)),
            (
                "virtualtransaction",
                text(format!("{}/{}", lock.session, lock.transaction)),
            ),
            ("pid", Datum::Int4(lock.session as i32)),
            ("mode", text(mode_name(lock.mode))),
            ("granted", Datum::Bool(lock.granted)),
            ("fastpath", Datum::Bool(false)),
        ]);
    }
    advisory_locks(rows, context).await;
}

async fn advisory_locks(rows: &mut Builder, context: &SystemContext<'_>) {
    for lock in context.session.advisory_locks().await {
        let database = context
            .catalog
            .database(&lock.database)
            .map_or(0, |database| database.id);
        let mode = if lock.is_shared { "ShareLock" } else { "ExclusiveLock" };
        rows.row([
            ("locktype", text("advisory")),
            ("database", id(database)),
            ("classid", id(lock.class)),
            ("objid", id(lock.object)),
            ("objsubid", Datum::Int2(lock.parts)),
            ("virtualtransaction", text(format!("{}/0", lock.session))),
            ("pid", Datum::Int4(lock.session as i32)),
            ("mode", text(mode)),
            ("granted", Datum::Bool(lock.granted)),
            ("fastpath", Datum::Bool(false)),
        ]);
    }
}

fn table_of(name: &LockName) -> u32 {
    match name {
        LockName::Table(table)
        | LockName::Row { table, .. }
        | LockName::IndexValue { table, .. }
        | LockName::IndexInterval { table, .. }
        | LockName::PathClass { table, .. }
        | LockName::RowSet { table, .. } => *table,
    }
}

/// A mode as `pg_locks` shows it: PostgreSQL's names for table modes, the textbook's for the rest.
pub fn mode_name(mode: Mode) -> &'static str {
    match mode {
        Mode::IntentionShared => "IS",
        Mode::IntentionExclusive => "IX",
        Mode::Shared => "S",
        Mode::SharedIntentionExclusive => "SIX",
        Mode::Exclusive => "X",
        Mode::Add => "A",
        Mode::AccessShare => "AccessShareLock",
        Mode::RowShare => "RowShareLock",
        Mode::RowExclusive => "RowExclusiveLock",
        Mode::ShareUpdateExclusive => "ShareUpdateExclusiveLock",
        Mode::TableShare => "ShareLock",
        Mode::ShareRowExclusive => "ShareRowExclusiveLock",
        Mode::TableExclusive => "ExclusiveLock",
        Mode::AccessExclusive => "AccessExclusiveLock",
    }
}

/// As [`lock_name`], but only the table if the current role cannot select from it: keys and member names are data.
pub fn visible_lock_name(catalog: &Catalog, session: &dyn SessionView, name: &LockName) -> String {
    let (table, role) = (table_of(name), session.current_user_oid());
    let is_visible = match catalog.relations.get(&table) {
        Some(relation) => catalog.may_read(role, relation),
        // A table that another transaction is creating has no privileges yet.
        None => table == REGISTRY || catalog.is_superuser(role),
    };
    match is_visible {
        true => lock_name(catalog, session, name),
        false => lock_name(catalog, session, &LockName::Table(table)),
    }
}

/// A lock's name in words a user knows: `orders/42/doc/items/3/qty`.
pub fn lock_name(catalog: &Catalog, session: &dyn SessionView, name: &LockName) -> String {
    if let LockName::Row {
        table: REGISTRY, key, ..
    } = name
    {
        return claimed(catalog, key);
    }
    let relation = catalog.relations.get(&table_of(name)).map(AsRef::as_ref);
    let mut path = relation.map_or_else(
        || table_of(name).to_string(),
        |relation: &Relation| relation.name.clone(),
    );
    let index_name = |index: u32| {
        let found = relation.and_then(|relation| relation.indexes.iter().find(|known| known.id == index));
        found.map_or_else(|| index.to_string(), |found| found.name.clone())
    };
    match name {
        LockName::Table(_) => {}
        LockName::Row { key, part, .. } => {
            let _ = write!(path, "/{}", key_text(session, relation, key));
            match part {
                RowPart::Row => {}
                RowPart::Identity => path.push_str("/#key"),
                RowPart::Data => path.push_str("/#data"),
                RowPart::Path(inner) => push_path(&mut path, relation, inner),
            }
        }
        LockName::IndexValue { index, value, row, .. } => {
            let _ = write!(path, "/{}/{}", index_name(*index), key_text(session, None, value));
            if let Some(row) = row {
                let _ = write!(path, "/{}", key_text(session, relation, row));
            }
        }
        LockName::IndexInterval { index, from, to, .. } => {
            let to = to.as_ref().map_or_else(String::new, |to| key_text(session, None, to));
            let _ = write!(
                path,
                "/{}/[{}, {to})",
                index_name(*index),
                key_text(session, None, from)
            );
        }
        LockName::PathClass { path: inner, .. } => {
            path.push_str("/*");
            push_path(&mut path, relation, inner);
        }
        LockName::RowSet { row, .. } => {
            path.push_str("/#rows");
            if let Some(row) = row {
                let _ = write!(path, "/{}", key_text(session, relation, row));
            }
        }
    }
    path
}

fn push_path(text: &mut String, relation: Option<&Relation>, path: &Path) {
    match relation.and_then(|relation| relation.columns.get(path.column as usize)) {
        Some(column) => {
            let _ = write!(text, "/{}", column.name);
        }
        None => {
            let _ = write!(text, "/{}", path.column);
        }
    }
    for step in &path.steps {
        let _ = match step {
            Step::Member(name) if &**name == planner_binder::derive::TYPE_STEP => write!(text, "/#type"),
            Step::Member(name) => write!(text, "/{name}"),
            Step::Element(position) => write!(text, "/{position}"),
        };
    }
}

/// An encoded key as its values; an undecodable one (an interval's bound) in hexadecimal.
fn key_text(session: &dyn SessionView, relation: Option<&Relation>, key: &[u8]) -> String {
    let Ok(values) = decode_columns(key) else {
        return key.iter().fold(String::from("0x"), |mut text, byte| {
            let _ = write!(text, "{byte:02x}");
            text
        });
    };
    let key_types: Vec<crate::Type> = relation
        .and_then(Relation::primary_key)
        .map(|index| index.keys.iter().map(|key| key.ty).collect())
        .unwrap_or_default();
    let mut out = String::new();
    for (i, value) in values.iter().enumerate() {
        if i > 0 {
            out.push(',');
        }
        let ty = key_types.get(i).copied().unwrap_or_else(|| value_type(value));
        if types::output(ty, value, session, &mut out).is_err() || value.is_null() {
            out.push_str("null");
        }
    }
    out
}

/// A type that prints a value whose SQL type is not at hand.
fn value_type(value: &Datum) -> crate::Type {
    use crate::Type;
    match value {
        Datum::Bool(_) => Type::BOOL,
        Datum::Int2(_) => Type::INT2,
        Datum::Int4(_) => Type::INT4,
        Datum::Int8(_) => Type::INT8,
        Datum::Float4(_) => Type::FLOAT4,
        Datum::Float8(_) => Type::FLOAT8,
        Datum::Numeric(_) => Type::NUMERIC,
        Datum::Bytea(_) => Type::BYTEA,
        Datum::Date(_) => Type::DATE,
        Datum::Time(_) => Type::TIME,
        Datum::TimeTz(..) => Type::TIMETZ,
        Datum::Timestamp(_) => Type::TIMESTAMP,
        Datum::TimestampTz(_) => Type::TIMESTAMPTZ,
        Datum::Interval(_) => Type::INTERVAL,
        Datum::Uuid(_) => Type::UUID,
        Datum::Oid(_) => Type::OID,
        Datum::Jsonb(_) => Type::JSONB,
        _ => Type::TEXT,
    }
}

/// pg_stat_activity
pub(super) async fn sessions(rows: &mut Builder, context: &SystemContext<'_>) {
    let (waits, advisory, activities) = futures::join!(
        context.transaction.all_waits(),
        context.session.advisory_locks(),
        context.session.activities()
    );
    let mut waiting: HashSet<u32> = waits.found.iter().map(|wait| wait.waiter).collect();
    waiting.extend(advisory.iter().filter(|lock| !lock.granted).map(|lock| lock.session));
    // Those of its sessions are missing too.
    warn_of(&waits.silent, "its sessions are not shown", context);
    for one in activities {
        let database = context
            .catalog
            .database(&one.database)
            .map_or(0, |database| database.id);
        let user = super::schema::role_name(context, one.role);
        let identity = [
            ("datid", id(database)),
            ("datname", text(&one.database)),
            ("pid", Datum::Int4(one.pid)),
            ("leader_pid", Datum::Null),
            ("usesysid", id(one.role)),
            ("usename", user),
            ("application_name", text(&one.application)),
            ("backend_xid", Datum::Null),
            ("backend_xmin", Datum::Null),
        ];
        // What another role's session does can tell its data, and passwords.
        if !super::visibility::may_watch(context, one.role) {
            let hidden = [
                ("client_port", Datum::Null),
                ("query", text("<insufficient privilege>")),
            ];
            rows.row(identity.into_iter().chain(hidden));
            continue;
        }
        rows.row(
            identity.into_iter().chain([
                ("client_addr", maybe(one.client.as_ref().map(|(address, _)| address))),
                (
                    "client_port",
                    one.client
                        .as_ref()
                        .map_or(Datum::Null, |(_, port)| Datum::Int4(i32::from(*port))),
                ),
                ("backend_start", Datum::TimestampTz(one.backend_start)),
                (
                    "xact_start",
                    one.transaction_start.map_or(Datum::Null, Datum::TimestampTz),
                ),
                ("query_start", one.query_start.map_or(Datum::Null, Datum::TimestampTz)),
                ("state_change", Datum::TimestampTz(one.state_change)),
                (
                    "wait_event_type",
                    if waiting.contains(&(one.pid as u32)) {
                        text("Lock")
                    } else {
                        Datum::Null
                    },
                ),
                ("query_id", Datum::Null),
                ("state", text(&*one.state)),
                ("query", text(&one.query)),
                ("backend_type", text("client backend")),
            ]),
        );
    }
}
