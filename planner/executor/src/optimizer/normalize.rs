//! Conditions in the form that joins and indexes can use: row equalities column by column, and what all arms of an OR have in
//! common outside of it.

use ahash::AHashSet;

use super::fold::{conjunction, split_conjuncts};
use super::selectivity::conjuncts_of;
use crate::Type;
use crate::bind::same::same;
use crate::bound::{ColumnId, Comparison, Expr, ExprKind, RowPair};

/// The conjuncts of a condition, normalized.
pub(crate) fn normalized_conjuncts(condition: Expr) -> Vec<Expr> {
    let mut conjuncts = Vec::new();
    for conjunct in split_conjuncts(condition) {
        let Expr { kind, ty, position } = conjunct;
        match kind {
            ExprKind::RowCompare {
                comparison: Comparison::Equal,
                pairs,
            } if is_splittable(&pairs) => {
                let equality = |pair: RowPair| ExprKind::Call {
                    function: pair.equal,
                    args: vec![pair.left, pair.right],
                };
                conjuncts.extend(pairs.into_iter().map(equality).map(|kind| Expr { kind, ty, position }));
            }
            ExprKind::Or(arms) => planner_binder::depth::grow(|| factor(arms, position, &mut conjuncts)),
            kind => conjuncts.push(Expr { kind, ty, position }),
        }
    }
    conjuncts
}

/// Other equality functions may treat NULL fields or their operands' types specially.
fn is_splittable(pairs: &[RowPair]) -> bool {
    let is_plain = |pair: &RowPair| super::comparisons::key_comparison(pair.equal) == Some(Comparison::Equal);
    !pairs.is_empty() && pairs.iter().all(is_plain)
}

/// `(a AND b) OR (a AND c)` becomes `a` and `b OR c`.
fn factor(arms: Vec<Expr>, position: Option<u32>, conjuncts: &mut Vec<Expr>) {
    let mut arms: Vec<Vec<Expr>> = arms.into_iter().map(normalized_conjuncts).collect();
    let is_in = |arm: &[Expr], condition: &Expr| arm.iter().any(|other| same(other, condition));
    let first = arms.first().into_iter().flatten();
    let common = first.filter(|condition| is_harmless(condition) && arms[1..].iter().all(|arm| is_in(arm, condition)));
    let common: Vec<Expr> = common.cloned().collect();
    for arm in &mut arms {
        arm.retain(|condition| !is_in(&common, condition));
    }
    conjuncts.extend(common);
    // An arm that has nothing left is true.
    let rest: Option<Vec<Expr>> = arms.into_iter().map(conjunction).collect();
    conjuncts.extend(rest.map(|arms| disjunction(arms, position)));
}

/// What an OR over several tables implies for one of them, which has these columns.
pub(crate) fn implied_for(condition: &Expr, own: &AHashSet<ColumnId>) -> Option<Expr> {
    let ExprKind::Or(arms) = &condition.kind else {
        return None;
    };
    let is_own = |conjunct: &&Expr| {
        let columns = conjunct.columns();
        !columns.is_empty() && columns.is_subset(own) && is_harmless(conjunct)
    };
    let of_arm = |arm: &Expr| conjunction(conjuncts_of(arm).iter().filter(is_own).cloned().collect());
    let arms: Option<Vec<Expr>> = arms.iter().map(of_arm).collect();
    Some(disjunction(arms?, condition.position))
}

/// Whether a condition may be tested more often, or earlier, than it was written.
fn is_harmless(condition: &Expr) -> bool {
    !condition.has_subquery() && !condition.is_volatile() && !condition.may_raise()
}

fn disjunction(arms: Vec<Expr>, position: Option<u32>) -> Expr {
    Expr {
        kind: ExprKind::Or(arms),
        ty: Type::BOOL,
        position,
    }
}
