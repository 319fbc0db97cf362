//! A semi join with a small right side becomes an inner join with that side's distinct keys, so that they can come first and
//! find the left rows by an index.

use ahash::AHashSet;

use super::comparisons::column_of;
use super::estimate::{LOOKUP_COST, filtered_scan};
use super::estimator::Estimator;
use super::fold::split_conjuncts;
use super::normalize::normalized_conjuncts;
use super::push::{produced_by, push};
use super::unnest::Unnested;
use crate::bound::{ColumnId, Expr, ExprKind, JoinKind, OutputColumn, Rel};
use crate::eval::compile::is_plain_equality;
use crate::optimizer::estimator::is_large;
use crate::relational::build::expressions::next_planned_column;

/// How many times fewer rows the right side must have than an unanalyzed left one.
const UNANALYZED_FACTOR: f64 = 10.0;

/// The right side with each key once, and the equalities that join it.
pub(super) struct Keys {
    pub(super) rel: Rel,
    pub(super) on: Vec<Expr>,
}

/// Rewrites a semi join, if that is cheaper than reading the one of `inputs` that it restricts. `joined` are all their columns.
pub(super) fn drive<'r>(
    estimator: &Estimator<'_>,
    join: &Unnested,
    mut inputs: impl Iterator<Item = &'r Rel>,
    joined: &AHashSet<ColumnId>,
) -> Option<Keys> {
    let conjuncts = split_conjuncts(join.on.clone().filter(|_| join.kind == JoinKind::Semi)?);
    if conjuncts
        .iter()
        .any(|conjunct| conjunct.has_subquery() || conjunct.is_volatile())
    {
        return None;
    }
    let conjuncts = conjuncts.into_iter().flat_map(normalized_conjuncts);
    let (right_only, on): (Vec<Expr>, Vec<Expr>) =
        conjuncts.partition(|conjunct| conjunct.columns().is_disjoint(joined));
    let right_columns = produced_by(&join.right);
    let (mut groups, mut equalities, mut indexed) = (Vec::new(), Vec::new(), None);
    for mut equality in on {
        let (left, right) = sides(&mut equality, joined, &right_columns)?;
        indexed = indexed.or(column_of(left).filter(|_| estimator.is_indexed(left)));
        let key = OutputColumn {
            id: next_planned_column(),
            name: String::new(),
            ty: right.ty,
        };
        let column = Expr {
            kind: ExprKind::Column(key.id),
            ty: key.ty,
            position: None,
        };
        groups.push((key, std::mem::replace(right, column)));
        equalities.push(equality);
    }
    let indexed = indexed?;
    let left = inputs.find(|input| input.output_columns().contains(&indexed))?;
    let (scan, _) = filtered_scan(left)?;
    // Estimated before it is optimized: doing that twice would double the work with each level of subqueries.
    let key_count = estimator.rows(&join.right) * estimator.selectivity(&right_only);
    let factor = if is_large(&scan.table) {
        LOOKUP_COST
    } else {
        UNANALYZED_FACTOR
    };
    if key_count * factor > estimator.read_cost(left) {
        return None;
    }
    let rel = Rel::Aggregate {
        input: Box::new(push(estimator, join.right.clone(), right_only)),
        sets: vec![(0..groups.len()).collect()],
        groups,
        aggregates: Vec::new(),
        groupings: Vec::new(),
    };
    Some(Keys { rel, on: equalities })
}

/// The left and the right side of an equality between the sides of the join.
fn sides<'e>(
    equality: &'e mut Expr,
    left: &AHashSet<ColumnId>,
    right: &AHashSet<ColumnId>,
) -> Option<(&'e mut Expr, &'e mut Expr)> {
    let ExprKind::Call { function, args } = &mut equality.kind else {
        return None;
    };
    let [first, second] = args.as_mut_slice() else {
        return None;
    };
    let are_apart =
        |of_left: &Expr, of_right: &Expr| of_left.columns().is_disjoint(right) && of_right.columns().is_disjoint(left);
    match is_plain_equality(function) {
        true if are_apart(first, second) => Some((first, second)),
        true if are_apart(second, first) => Some((second, first)),
        _ => None,
    }
}
