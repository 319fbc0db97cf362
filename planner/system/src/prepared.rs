//! What the session holds open: `pg_prepared_statements` and `pg_cursors`.

use storage::{Array, Datum};

use super::SystemContext;
use super::builder::{Builder, id, text};
use crate::types::oid;

/// `pg_prepared_statements`. A plan never depends on the values of its parameters, so every execution counts as generic.
pub(super) fn statements(rows: &mut Builder, context: &SystemContext<'_>) {
    for statement in context.session.prepared_statements() {
        let types = statement.parameter_types.into_iter().map(id).collect();
        rows.row([
            ("name", text(statement.name)),
            ("statement", Datum::Text(statement.text)),
            ("prepare_time", Datum::TimestampTz(statement.prepared_at)),
            ("parameter_types", Array::vector(oid::REGTYPE, types).into()),
            ("from_sql", Datum::Bool(statement.is_from_sql)),
            ("generic_plans", Datum::Int8(statement.execution_count as i64)),
            ("custom_plans", Datum::Int8(0)),
        ]);
    }
}

/// `pg_cursors`
pub(super) fn cursors(rows: &mut Builder, context: &SystemContext<'_>) {
    for cursor in context.session.cursors() {
        rows.row([
            ("name", text(&cursor.name)),
            ("statement", Datum::Text(cursor.text.clone())),
            ("is_holdable", Datum::Bool(cursor.is_held)),
            ("is_binary", Datum::Bool(cursor.is_binary)),
            ("is_scrollable", Datum::Bool(cursor.is_scrollable)),
            ("creation_time", Datum::TimestampTz(cursor.created_at)),
        ]);
    }
}
