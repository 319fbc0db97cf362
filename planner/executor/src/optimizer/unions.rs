//! Long chains of UNION as balanced trees. In a chain every row of the first arm passes through all other operators, so the
//! time would grow with the square of the number of arms.

use crate::bound::visit::{for_each_child_mut, for_each_input_mut, for_each_own_expr_mut};
use crate::bound::{ColumnId, Expr, ExprKind, OutputColumn, Rel, SetKind};

/// Arms from which on a chain is rebuilt.
const ARM_COUNT_MIN: usize = 16;

/// A relation, and the columns that a union takes from it.
type Arm = (Rel, Vec<ColumnId>);

/// Balances the chains in a relation, subqueries included. The order of the arms stays.
pub(crate) fn balance_unions(rel: &mut Rel) {
    if let Rel::SetOperation { all, .. } = *rel {
        let operator_count = std::iter::successors(Some(&*rel), |rel| chained(rel, all)).count();
        if operator_count + 1 >= ARM_COUNT_MIN {
            let (mut arms, mut outputs) = take_apart(std::mem::replace(rel, Rel::OneRow), operator_count);
            arms.iter_mut().for_each(|(arm, _)| balance_unions(arm));
            *rel = put_together(arms, &mut outputs, all).0;
            return;
        }
    }
    for_each_own_expr_mut(rel, &mut balance_subqueries);
    for_each_input_mut(rel, &mut balance_unions);
}

fn balance_subqueries(expr: &mut Expr) {
    if let ExprKind::Subquery(subquery) = &mut expr.kind {
        balance_unions(&mut subquery.rel);
    }
    for_each_child_mut(expr, &mut balance_subqueries);
}

/// The left input of a union, if it is a union of the same kind whose columns are taken as they are.
fn chained(rel: &Rel, is_all: bool) -> Option<&Rel> {
    let is_union = |rel: &Rel| matches!(rel, Rel::SetOperation { kind: SetKind::Union, all, .. } if *all == is_all);
    let Rel::SetOperation { left, left_columns, .. } = rel else {
        return None;
    };
    (is_union(rel) && is_union(left) && left.output_columns() == *left_columns).then_some(left)
}

/// The arms from left to right, and the output columns of the operators, the outermost last.
fn take_apart(chain: Rel, operator_count: usize) -> (Vec<Arm>, Vec<Vec<OutputColumn>>) {
    let (mut arms, mut outputs) = (Vec::new(), Vec::new());
    let mut rest: Arm = (chain, Vec::new());
    for _ in 0..operator_count {
        let Rel::SetOperation {
            left,
            left_columns,
            right,
            right_columns,
            columns,
            ..
        } = rest.0
        else {
            unreachable!("the operators were counted");
        };
        arms.push((*right, right_columns));
        outputs.push(columns);
        rest = (*left, left_columns);
    }
    arms.push(rest);
    arms.reverse();
    outputs.reverse();
    (arms, outputs)
}

fn put_together(mut arms: Vec<Arm>, outputs: &mut Vec<Vec<OutputColumn>>, all: bool) -> Arm {
    if arms.len() == 1 {
        return arms.remove(0);
    }
    let columns = outputs.pop().expect("there is one operator less than arms");
    let (right, right_columns) = put_together(arms.split_off(arms.len() / 2), outputs, all);
    let (left, left_columns) = put_together(arms, outputs, all);
    let ids = columns.iter().map(|column| column.id).collect();
    let union = Rel::SetOperation {
        kind: SetKind::Union,
        all,
        left: Box::new(left),
        left_columns,
        right: Box::new(right),
        right_columns,
        columns,
    };
    (union, ids)
}
