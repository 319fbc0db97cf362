//! Conditions taken apart and put together.

use ahash::AHashMap;

use super::estimator::Estimator;
use crate::Type;
use crate::bound::visit::{for_each_child_mut, for_each_input_mut, for_each_own_expr_mut};
use crate::bound::{ColumnId, Expr, ExprKind, Rel};

/// The conjuncts of a condition, in order.
pub(crate) fn split_conjuncts(expr: Expr) -> Vec<Expr> {
    let mut conjuncts = Vec::new();
    split_into(expr, &mut conjuncts);
    conjuncts
}

fn split_into(expr: Expr, conjuncts: &mut Vec<Expr>) {
    match expr.kind {
        ExprKind::And(operands) => operands.into_iter().for_each(|operand| split_into(operand, conjuncts)),
        kind => conjuncts.push(Expr {
            kind,
            ty: expr.ty,
            position: expr.position,
        }),
    }
}

/// The conjunction of conditions; `None` for none.
pub(crate) fn conjunction(mut conjuncts: Vec<Expr>) -> Option<Expr> {
    match conjuncts.len() {
        0 => None,
        1 => conjuncts.pop(),
        _ => {
            let position = conjuncts[0].position;
            Some(Expr {
                kind: ExprKind::And(conjuncts),
                ty: Type::BOOL,
                position,
            })
        }
    }
}

/// The conjunction of conditions in the order in which they are tested.
///
/// PostgreSQL tests the cheaper condition first, and queries rely on that to guard a cast or a division. Conditions that cannot
/// raise an error go before all others here, whatever they cost: PostgreSQL may have used them for an index scan, and testing
/// them early can only avoid errors. Policies come first among the others (RLS1).
pub(crate) fn ordered_conjunction(mut conjuncts: Vec<Expr>) -> Option<Expr> {
    conjuncts.sort_by_cached_key(|conjunct| {
        (
            conjunct.may_raise(),
            !crate::bind::is_policy_filter(conjunct),
            conjunct.cost(),
        )
    });
    conjunction(conjuncts)
}

/// The relation under conditions.
pub(crate) fn filtered(estimator: &Estimator<'_>, rel: Rel, conjuncts: Vec<Expr>) -> Rel {
    match ordered_conjunction(conjuncts) {
        None => rel,
        Some(mut predicate) => {
            super::optimise_subqueries(estimator, &mut predicate);
            Rel::Filter {
                input: Box::new(rel),
                predicate,
            }
        }
    }
}

/// Replaces columns by expressions, inside of subqueries too. A reference that was relabelled keeps its type.
pub(crate) fn substitute(expr: &mut Expr, map: &AHashMap<ColumnId, Expr>) {
    match &mut expr.kind {
        ExprKind::Column(column) => {
            if let Some(replacement) = map.get(column) {
                let is_relabelled = replacement.ty.oid != expr.ty.oid || expr.ty.is_variadic_list();
                let ty = if is_relabelled { expr.ty } else { replacement.ty };
                *expr = replacement.clone().relabelled(ty);
            }
            return;
        }
        ExprKind::Subquery(subquery) => substitute_in_rel(&mut subquery.rel, map),
        _ => {}
    }
    for_each_child_mut(expr, &mut |child| substitute(child, map));
}

/// Replaces columns in all expressions of a relation and of its inputs.
pub(crate) fn substitute_in_rel(rel: &mut Rel, map: &AHashMap<ColumnId, Expr>) {
    for_each_own_expr_mut(rel, &mut |expr| substitute(expr, map));
    for_each_input_mut(rel, &mut |input| substitute_in_rel(input, map));
}
