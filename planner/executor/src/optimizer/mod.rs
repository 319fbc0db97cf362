//! Rewriting of bound relations before they are compiled: what PostgreSQL's executor does to the shape of a query.
//!
//! ```text
//!   constants are folded as PostgreSQL folds them
//!   inline    CTEs used once become part of their reader          unnest   EXISTS and IN become semi and anti joins
//!   push      conditions move to where their columns come from    order    inner joins are joined along their conditions
//!   defer     a subquery's columns that may raise errors are computed where they are used
//!   semi      a small IN or EXISTS is joined first
//! ```
//!
//! The `Estimator` knows the statistics and, for one execution, the parameters. `selectivity` and `estimate` derive row counts
//! and costs from it.
//!
//! Invariants
//!  - R1 A condition moves only through relations that give the same rows with and without it: never below a LIMIT, an
//!    aggregate it does not group by, or the nullable side of an outer join.
//!  - R2 A volatile condition, and one with a subquery, is never copied and never moves into another query level.
//!  - R3 The set of columns a relation produces stays the same; only more may be computed, never fewer.
//!
//! PostgreSQL itself moves conditions that may raise errors down to scans and through joins; so do we, and just as far.

pub mod comparisons;
pub(crate) mod constants;
mod defer;
pub(crate) mod distribution;
pub mod estimate;
pub(crate) mod estimator;
pub(crate) mod fold;
pub(crate) mod inline;
mod json_path;
mod late_subqueries;
mod normalize;
pub(crate) mod order;
pub(crate) mod probe;
pub(crate) mod push;
mod search;
pub(crate) mod selectivity;
mod semi;
pub(crate) mod unions;
mod unnest;

use self::estimator::Estimator;
use crate::bound::{Expr, ExprKind, Rel, SubqueryKind};

/// Rewrites a relation and, inside of its expressions, every subquery.
pub(crate) fn optimise(estimator: &Estimator<'_>, rel: Rel) -> Rel {
    push::push(estimator, defer::defer_columns(inline::inline_ctes(rel)), Vec::new())
}

/// Rewrites the subqueries of an expression.
pub(crate) fn optimise_subqueries(estimator: &Estimator<'_>, expr: &mut Expr) {
    if let ExprKind::Subquery(subquery) = &mut expr.kind {
        let rel = std::mem::replace(&mut subquery.rel, Rel::OneRow);
        subquery.rel = optimise(estimator, rel);
        // EXISTS reads no column, so its select list is not computed.
        if matches!(subquery.kind, SubqueryKind::Exists) {
            subquery.columns.clear();
        }
    }
    crate::bound::visit::for_each_child_mut(expr, &mut |child| optimise_subqueries(estimator, child));
}
