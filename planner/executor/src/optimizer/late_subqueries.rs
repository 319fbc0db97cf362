//! A correlated subquery that filters the right side of a semi or anti join moves into the join's condition, if few of those rows
//! have a partner. It is then run for these rows only.

use super::estimator::Estimator;
use super::fold::{conjunction, split_conjuncts};
use super::optimise_subqueries;
use super::push::produced_by;
use super::unnest::unnest;
use crate::bound::visit::for_each_child;
use crate::bound::{Expr, ExprKind, OutputColumn, Rel};
use crate::relational::build::expressions::column_types;

/// The subqueries must be run this many times less often.
const GAIN_MIN: f64 = 4.0;

/// Takes such conditions out of a right side that is not optimized yet, and adds them to `on`.
pub(super) fn postpone(estimator: &Estimator<'_>, left: &Rel, right: &mut Rel, on: &mut Vec<Expr>) {
    let Rel::Project { input, columns } = right else { return };
    let Rel::Filter {
        input: source,
        predicate,
    } = &mut **input
    else {
        return;
    };
    if !estimator.has_large_table() || !predicate.has_subquery() {
        return;
    }
    let mut distinct: f64 = 0.0;
    for equality in on
        .iter()
        .filter(|condition| estimator.knows_join(std::slice::from_ref(*condition)))
    {
        for_each_child(equality, &mut |side| {
            let is_right = |id| columns.iter().any(|(column, _)| column.id == id);
            if matches!(side.kind, ExprKind::Column(id) if is_right(id)) {
                distinct = distinct.max(
                    estimator
                        .origin(side)
                        .and_then(|origin| origin.distinct())
                        .unwrap_or(0.0),
                );
            }
        });
    }
    if estimator.rows(left) * GAIN_MIN > distinct {
        return;
    }
    let (produced, types) = (produced_by(source), column_types(source));
    let is_late = |conjunct: &Expr| {
        let own: Vec<_> = conjunct.columns().intersection(&produced).copied().collect();
        let is_typed = !own.is_empty() && own.iter().all(|id| types.contains_key(id));
        conjunct.has_subquery()
            && !crate::bind::is_policy_filter(conjunct)
            && is_typed
            && unnest(conjunct.clone()).is_err()
    };
    // Only from the end: a condition may guard those behind it, and the select list, against errors.
    let mut kept = split_conjuncts(predicate.clone());
    let count = kept.iter().rev().take_while(|conjunct| is_late(conjunct)).count();
    if count == 0 || columns.iter().any(|(_, value)| value.may_raise()) {
        return;
    }
    for mut conjunct in kept.split_off(kept.len() - count) {
        let mut needed: Vec<_> = conjunct.columns().intersection(&produced).copied().collect();
        needed.retain(|id| columns.iter().all(|(column, _)| column.id != *id));
        needed.sort_unstable();
        for id in needed {
            let (name, ty, kind) = (String::new(), types[&id], ExprKind::Column(id));
            columns.push((
                OutputColumn { id, name, ty },
                Expr {
                    kind,
                    ty,
                    position: None,
                },
            ));
        }
        optimise_subqueries(estimator, &mut conjunct);
        on.push(conjunct);
    }
    match conjunction(kept) {
        Some(rest) => *predicate = rest,
        None => **input = std::mem::replace(&mut **source, Rel::OneRow),
    }
}
