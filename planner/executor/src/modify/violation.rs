//! Constraint violations as PostgreSQL words them. Their details show values only to a role that can select them.

use storage::Datum;

use crate::bound::{Assignment, Modify, ModifyKind};
use crate::catalog::{Column, Relation, acl};
use crate::eval::EvalContext;
use crate::{SqlError, SqlState, Type, types};

pub use planner_binder::key_values::{describe_values, name_table};

/// Longest rendering of one value in a message, as in PostgreSQL.
const VALUE_CHARACTERS_MAX: usize = 64;

/// `(1, null, some text)`: the row for `Failing row contains …`.
pub fn describe_row(table: &Relation, row: &[Datum], context: &EvalContext<'_>) -> String {
    let mut text = String::from("(");
    for (i, (at, column)) in table.live_columns().enumerate() {
        if i > 0 {
            text.push_str(", ");
        }
        text.push_str(&describe_value(column.ty, &row[at as usize], context));
    }
    text.push(')');
    text
}

fn describe_value(ty: Type, datum: &Datum, context: &EvalContext<'_>) -> String {
    let mut value = String::new();
    match datum {
        Datum::Null => value.push_str("null"),
        datum => print(ty, datum, context, &mut value),
    }
    match value.chars().count() > VALUE_CHARACTERS_MAX {
        true => value.chars().take(VALUE_CHARACTERS_MAX).collect::<String>() + "...",
        false => value,
    }
}

/// Shows the values that an INSERT gave, in a violation of the new row that shows none because the role cannot read the table.
pub fn with_inserted(
    error: SqlError,
    modify: &Modify,
    table: &Relation,
    row: &[Datum],
    context: &EvalContext<'_>,
) -> SqlError {
    let ModifyKind::Insert { targets, .. } = &modify.kind else {
        return error;
    };
    // By name, because `table` may be a partition with another order of columns.
    let is_given = |_, column: &Column| {
        let mut names = targets.iter().map(|at| &modify.table.columns[usize::from(*at)].name);
        names.any(|name| *name == column.name)
    };
    with_given(error, table, row, is_given, context)
}

/// As [`with_inserted`], for assignments. Documents, arrays and composites stay hidden: an assignment may keep a part of them.
pub fn with_assigned(
    error: SqlError,
    assignments: &[Assignment],
    table: &Relation,
    row: &[Datum],
    context: &EvalContext<'_>,
) -> SqlError {
    let has_parts = |ty: u32| ty == types::oid::JSONB || types::is_row(ty) || types::element_of(ty).is_some();
    let is_given =
        |at, column: &Column| !has_parts(column.ty.oid) && assignments.iter().any(|given| given.column == at);
    with_given(error, table, row, is_given, context)
}

fn with_given(
    error: SqlError,
    table: &Relation,
    row: &[Datum],
    is_given: impl Fn(u16, &Column) -> bool,
    context: &EvalContext<'_>,
) -> SqlError {
    let is_of_row = matches!(error.code(), SqlState::NOT_NULL_VIOLATION | SqlState::CHECK_VIOLATION)
        && error.fields().object.table.is_some();
    // DEFAULT assigned to a generated column is computed from the others.
    let (names, values): (Vec<&str>, Vec<String>) = table
        .live_columns()
        .filter(|(at, column)| !column.generated && is_given(*at, column))
        .map(|(at, column)| {
            (
                column.name.as_str(),
                describe_value(column.ty, &row[at as usize], context),
            )
        })
        .unzip();
    if !is_of_row || error.fields().detail.is_some() || names.is_empty() {
        return error;
    }
    let (names, values) = (names.join(", "), values.join(", "));
    error.detail(format!("Failing row contains ({names}) = ({values})."))
}

/// Adds the detail `Failing row contains …`.
fn with_row(error: SqlError, table: &Relation, row: &[Datum], context: &EvalContext<'_>) -> SqlError {
    match acl::may_show(context.session, table) {
        true => error.detail(format!("Failing row contains {}.", describe_row(table, row, context))),
        false => error,
    }
}

/// A value that cannot be printed is left out: the violation is what matters.
fn print(ty: Type, datum: &Datum, context: &EvalContext<'_>, text: &mut String) {
    let _ = types::output(ty, datum, context.session, text);
}

/// 23502
pub fn not_null(table: &Relation, at: u16, row: &[Datum], context: &EvalContext<'_>) -> SqlError {
    let column = &table.columns[at as usize].name;
    let error = SqlError::new(
        SqlState::NOT_NULL_VIOLATION,
        format!(
            "null value in column \"{column}\" of relation \"{}\" violates not-null constraint",
            table.name
        ),
    );
    with_row(error, table, row, context).object(|object| {
        name_table(object, table, context.session);
        object.column = Some(column.clone());
    })
}

/// 23514
pub fn check(table: &Relation, name: &str, row: &[Datum], context: &EvalContext<'_>) -> SqlError {
    let error = SqlError::new(
        SqlState::CHECK_VIOLATION,
        format!(
            "new row for relation \"{}\" violates check constraint \"{name}\"",
            table.name
        ),
    );
    with_row(error, table, row, context).object(|object| {
        name_table(object, table, context.session);
        object.constraint = Some(name.to_string());
    })
}

/// 44000 for a row that a view would not show.
pub fn check_option(table: &Relation, view: &str, row: &[Datum], context: &EvalContext<'_>) -> SqlError {
    let error = SqlError::new(
        SqlState::WITH_CHECK_OPTION_VIOLATION,
        format!("new row violates check option for view \"{view}\""),
    );
    with_row(error, table, row, context)
}

/// 23514 for a row that its partition may not hold.
pub fn partition(table: &Relation, row: &[Datum], context: &EvalContext<'_>) -> SqlError {
    let error = SqlError::new(
        SqlState::CHECK_VIOLATION,
        format!("new row for relation \"{}\" violates partition constraint", table.name),
    );
    with_row(error, table, row, context).object(|object| name_table(object, table, context.session))
}

/// 23505. `columns` and `values` describe the key: `(a, b)=(1, x)`.
pub fn unique(table: &Relation, name: &str, columns: &str, values: &str, context: &EvalContext<'_>) -> SqlError {
    let error = SqlError::new(
        SqlState::UNIQUE_VIOLATION,
        format!("duplicate key value violates unique constraint \"{name}\""),
    )
    .object(|object| {
        name_table(object, table, context.session);
        object.constraint = Some(name.to_string());
    });
    match acl::may_show(context.session, table) {
        true => error.detail(format!("Key ({columns})=({values}) already exists.")),
        false => error,
    }
}

/// `Key (a, b)=(1, x)` in the detail of a foreign key violation, or just `Key`.
pub fn key(table: &Relation, columns: &str, values: &str, context: &EvalContext<'_>) -> String {
    match acl::may_show(context.session, table) {
        true => format!("Key ({columns})=({values})"),
        false => "Key".to_owned(),
    }
}
