//! What evaluating an expression costs, and whether it can fail. Both decide the order of evaluation.
//!
//! Costs are those that PostgreSQL documents under CREATE FUNCTION and shows in EXPLAIN: one unit (`cpu_operator_cost`) for
//! a built-in function or operator, a hundred for a function written in SQL. A parameter counts as the literal that it stands
//! for, so that a cached plan keeps the order of the statement as written.

use ahash::AHashSet;
use storage::Datum;

use super::columns::for_each_column_of_rel;
use super::visit::{for_each_child, for_each_rel};
use super::{Expr, ExprKind, Rel, SubqueryKind};
use crate::eval::compile::plain_comparison;
use crate::functions::{Function, Volatility};

/// A cost in halves of `cpu_operator_cost`: `= ANY` is expected to compare half of an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cost(usize);

const CALL: usize = 2;
const ROUTINE: usize = 100 * CALL;
const CORRELATED_SUBQUERY: usize = 1000 * CALL;
/// Assumed length of an array that is not a constant.
const ARRAY_LENGTH: usize = 10;
/// From this length on, a constant list is searched by hash.
const HASHED_LENGTH_MIN: usize = 9;

impl Cost {
    /// Whether an entry of a select list is worth computing after ORDER BY and LIMIT.
    pub fn is_high(self) -> bool {
        self.0 > 10 * CALL
    }
}

impl Expr {
    /// The cost of evaluating it for one row.
    pub fn cost(&self) -> Cost {
        Cost(row_cost(self).unwrap_or(0))
    }

    /// Whether some row could make it raise an error. True when in doubt.
    pub fn may_raise(&self) -> bool {
        let mut found = match &self.kind {
            ExprKind::Call { function, args } => !is_total(function, args),
            ExprKind::IsDistinct { equal: test, .. }
            | ExprKind::NullIf { equal: test, .. }
            | ExprKind::ArrayCompare { operator: test, .. } => !is_total(test, &[]),
            ExprKind::Array { nested, .. } => *nested,
            ExprKind::Subquery(_)
            | ExprKind::ConvertIo(_)
            | ExprKind::ConvertArray { .. }
            | ExprKind::Coerce { .. } => true,
            _ => false,
        };
        if found {
            return row_cost(self).is_some();
        }
        for_each_child(self, &mut |child| found = found || child.may_raise());
        found
    }
}

/// The cost of an expression; `None` for a constant, which is computed before any row is read.
fn row_cost(expr: &Expr) -> Option<usize> {
    let mut operands: Option<usize> = None;
    for_each_child(expr, &mut |child| {
        if let Some(cost) = row_cost(child) {
            operands = Some(operands.unwrap_or(0).saturating_add(cost));
        }
    });
    let own = match &expr.kind {
        ExprKind::Column(_) | ExprKind::Placeholder => return Some(0),
        ExprKind::Subquery(subquery) => {
            return Some(match subquery.kind {
                _ if is_correlated(&subquery.rel) => CORRELATED_SUBQUERY,
                // Mostly a join, which comes after the conditions of a scan.
                SubqueryKind::Quantified { .. } => ROUTINE,
                _ => 0,
            });
        }
        ExprKind::Call { function, .. } => {
            let own = if function.is_routine() { ROUTINE } else { CALL };
            if function.volatility != Volatility::Immutable {
                return Some(own + operands.unwrap_or(0));
            }
            own
        }
        ExprKind::IsDistinct { .. } | ExprKind::NullIf { .. } | ExprKind::Extreme { .. } | ExprKind::Coerce { .. } => {
            CALL
        }
        ExprKind::ConvertIo(_) => 2 * CALL,
        ExprKind::ConvertArray { .. } => ARRAY_LENGTH * CALL,
        ExprKind::RowCompare { pairs, .. } => pairs.len() * CALL,
        ExprKind::ArrayCompare { array, .. } => match constant_length(array) {
            Some(length) if length >= HASHED_LENGTH_MIN => 2 * CALL,
            length => length.unwrap_or(ARRAY_LENGTH) * CALL / 2,
        },
        _ => 0,
    };
    operands.map(|operands| operands.saturating_add(own))
}

fn constant_length(array: &Expr) -> Option<usize> {
    match &array.kind {
        ExprKind::Literal(Datum::Array(array)) => Some(array.elements.len()),
        ExprKind::Array { elements, .. } => Some(elements.len()),
        _ => None,
    }
}

fn is_correlated(rel: &Rel) -> bool {
    let mut produced = AHashSet::new();
    for_each_rel(rel, &mut |rel| produced.extend(rel.output_columns()));
    let mut found = false;
    for_each_column_of_rel(rel, &mut |column| found |= !produced.contains(&column));
    found
}

/// Whether a function has a result for all values: comparisons, and what conditions usually test before they cast.
fn is_total(function: &Function, args: &[Expr]) -> bool {
    if function.is_routine() {
        return false;
    }
    match function.name {
        "textlike" | "textnlike" | "texticlike" | "texticnlike" | "textregexeq" | "textregexne" | "texticregexeq"
        | "texticregexne" => args.get(1).is_some_and(|pattern| row_cost(pattern).is_none()),
        "jsonb_object_field"
        | "jsonb_object_field_text"
        | "jsonb_array_element"
        | "jsonb_array_element_text"
        | "jsonb_extract_path"
        | "jsonb_extract_path_text"
        | "jsonb_typeof"
        | "jsonb_exists"
        | "jsonb_exists_any"
        | "jsonb_exists_all"
        | "jsonb_contains"
        | "jsonb_contained"
        | "jsonb_eq"
        | "jsonb_ne"
        | "numeric_ne"
        | "uuid_ne"
        | "bpchareq"
        | "bpcharne"
        | "enum_eq"
        | "enum_ne"
        | "lower"
        | "upper"
        | "btrim"
        | "ltrim"
        | "rtrim"
        | "char_length"
        | "starts_with"
        | "cardinality"
        | "array_length"
        | "now" => true,
        "length" => args.len() == 1,
        _ => plain_comparison(function).is_some(),
    }
}
