//! Facts about the syntax tree of a view's query that decide how `query` prints it.

use std::ops::ControlFlow;

use sqlparser::ast as sql;

/// Whether a query can be printed so that its columns have these names; VALUES and stars take no aliases.
pub(super) fn can_be_named(query: &sql::Query, columns: &[String]) -> bool {
    match first_branch(&query.body) {
        sql::SetExpr::Select(select) => columns.is_empty() || select.projection.len() == columns.len(),
        other => names_of(other) == columns,
    }
}

/// The branch of a query that names its columns.
fn first_branch(body: &sql::SetExpr) -> &sql::SetExpr {
    match body {
        sql::SetExpr::SetOperation { left, .. } => first_branch(left),
        sql::SetExpr::Query(query) => first_branch(&query.body),
        other => other,
    }
}

/// The names a query gives its columns.
pub(super) fn names_of(body: &sql::SetExpr) -> Vec<String> {
    match first_branch(body) {
        sql::SetExpr::Select(select) => select.projection.iter().map(name_of).collect(),
        sql::SetExpr::Values(values) => {
            let count = values.rows.first().map_or(0, |row| row.content.len());
            (1..=count).map(|number| format!("column{number}")).collect()
        }
        _ => Vec::new(),
    }
}

pub(super) fn name_of(item: &sql::SelectItem) -> String {
    let name = match item {
        sql::SelectItem::ExprWithAlias { alias, .. } => Some(alias.value.clone()),
        sql::SelectItem::UnnamedExpr(expr) => crate::bind::column_name(expr),
        _ => None,
    };
    name.unwrap_or_else(|| "?column?".to_owned())
}

/// Whether a query is its body and nothing else.
pub(super) fn is_plain(query: &sql::Query) -> bool {
    let is_limited = query.limit_clause.is_some() || query.fetch.is_some();
    query.with.is_none() && query.order_by.is_none() && !is_limited && query.locks.is_empty()
}

pub(super) fn without_parentheses(body: &sql::SetExpr) -> &sql::SetExpr {
    match body {
        sql::SetExpr::Query(query) if is_plain(query) => without_parentheses(&query.body),
        other => other,
    }
}

/// Whether an expression has a clause that its bound form does not keep.
pub(super) fn has_unbound_clause(expr: &sql::Expr) -> bool {
    let found = sql::visit_expressions(expr, |part| match part {
        sql::Expr::Collate { .. } => ControlFlow::Break(()),
        sql::Expr::Function(function) if !function.within_group.is_empty() => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    });
    found.is_break()
}
