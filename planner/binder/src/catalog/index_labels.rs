//! Names of the keys of an expression index.

use sqlparser::ast::Expr;

use crate::bind::column_name;

/// What an index calls a key that is an expression: as a select list would, or `expr`.
pub fn expression_label(expression: &Expr) -> String {
    column_name(expression).unwrap_or_else(|| "expr".to_owned())
}

/// A key's name with a number behind it if others have it already: `expr`, `expr1`, ….
pub fn distinct_label(taken: &[String], label: String) -> String {
    let (mut name, mut number) = (label.clone(), 0);
    while taken.contains(&name) {
        number += 1;
        name = format!("{label}{number}");
    }
    name
}
