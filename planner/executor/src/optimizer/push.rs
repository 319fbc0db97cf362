//! Conditions move down to where their columns come from.

use ahash::{AHashMap, AHashSet};

use crate::bound::visit::{for_each_input, for_each_own_expr};
use crate::bound::{ColumnId, Expr, ExprKind, JoinKind, Rel};
use crate::optimizer::estimate::filtered_scan;
use crate::optimizer::estimator::Estimator;
use crate::optimizer::fold::{filtered, ordered_conjunction, substitute};
use crate::optimizer::normalize::normalized_conjuncts;
use crate::optimizer::optimise_subqueries;
use crate::optimizer::order::{join_graph, join_inputs};
use crate::optimizer::unnest::{Unnested, not_in_as_not_exists, unnest};

/// How often the recursive term of a CTE is thought to run.
pub(crate) const RECURSION_ROUNDS: f64 = 10.0;

/// Rewrites a relation so that it gives only the rows for which `conjuncts` hold.
pub(crate) fn push(estimator: &Estimator<'_>, rel: Rel, conjuncts: Vec<Expr>) -> Rel {
    match rel {
        Rel::Filter { input, predicate } => filter(estimator, *input, predicate, conjuncts),
        Rel::Join {
            kind: JoinKind::Inner | JoinKind::Cross,
            ..
        } => join_graph(estimator, rel, conjuncts),
        Rel::Join {
            kind,
            left,
            right,
            on,
            lateral,
        } => outer_join(estimator, kind, *left, *right, on, lateral, conjuncts),
        Rel::Project { input, mut columns } => {
            columns
                .iter_mut()
                .for_each(|(_, value)| optimise_subqueries(estimator, value));
            let is_fixed = |value: &Expr| value.is_volatile() || value.has_subquery();
            let fixed: AHashSet<ColumnId> = columns
                .iter()
                .filter(|(_, value)| is_fixed(value))
                .map(|(column, _)| column.id)
                .collect();
            let map = columns
                .iter()
                .map(|(column, value)| (column.id, value.clone()))
                .collect();
            let (pushed, kept) = conjuncts
                .into_iter()
                .partition(|conjunct| is_movable(conjunct) && conjunct.columns().is_disjoint(&fixed));
            let input = Box::new(push(estimator, *input, substituted(pushed, &map)));
            filtered(estimator, Rel::Project { input, columns }, kept)
        }
        Rel::Aggregate { .. } => aggregate(estimator, rel, conjuncts),
        Rel::Window { input, calls } => {
            // A condition on the partition keys of every window removes whole partitions.
            let (pushed, kept) = conjuncts
                .into_iter()
                .partition(|conjunct| calls.iter().all(|(_, call)| is_over_keys(conjunct, &call.partition)));
            let input = Box::new(push(estimator, *input, pushed));
            filtered(estimator, Rel::Window { input, calls }, kept)
        }
        Rel::ProjectSet { input, mut calls } => {
            calls
                .iter_mut()
                .flat_map(|(call, _)| &mut call.args)
                .for_each(|expr| optimise_subqueries(estimator, expr));
            let added: AHashSet<ColumnId> = calls.iter().map(|(_, column)| column.id).collect();
            let (pushed, kept) = conjuncts
                .into_iter()
                .partition(|conjunct| is_movable(conjunct) && conjunct.columns().is_disjoint(&added));
            let input = Box::new(push(estimator, *input, pushed));
            filtered(estimator, Rel::ProjectSet { input, calls }, kept)
        }
        Rel::Sort { input, mut keys } => {
            keys.iter_mut()
                .for_each(|key| optimise_subqueries(estimator, &mut key.expr));
            let (pushed, kept) = conjuncts.into_iter().partition(is_movable);
            let input = Box::new(push(estimator, *input, pushed));
            filtered(estimator, Rel::Sort { input, keys }, kept)
        }
        Rel::Limit {
            input,
            mut limit,
            mut offset,
            with_ties,
        } => {
            limit
                .iter_mut()
                .chain(&mut offset)
                .for_each(|expr| optimise_subqueries(estimator, expr));
            let input = Box::new(push(estimator, *input, Vec::new()));
            filtered(
                estimator,
                Rel::Limit {
                    input,
                    limit,
                    offset,
                    with_ties,
                },
                conjuncts,
            )
        }
        Rel::Distinct { input, on } => {
            let (pushed, kept) = conjuncts.into_iter().partition(|conjunct| {
                on.as_ref()
                    .map_or(is_movable(conjunct), |keys| is_over_keys(conjunct, keys))
            });
            let input = Box::new(push(estimator, *input, pushed));
            filtered(estimator, Rel::Distinct { input, on }, kept)
        }
        Rel::SetOperation {
            kind,
            all,
            left,
            left_columns,
            right,
            right_columns,
            columns,
        } => {
            let (pushed, kept) = conjuncts.into_iter().partition::<Vec<_>, _>(is_movable);
            // Filtering the right side of EXCEPT, too, changes nothing: what it removes could not be on the left.
            let arm = |rel: Rel, sources: &[ColumnId]| {
                let column = |source: &ColumnId, ty| Expr {
                    kind: ExprKind::Column(*source),
                    ty,
                    position: None,
                };
                let map = columns
                    .iter()
                    .zip(sources)
                    .map(|(output, source)| (output.id, column(source, output.ty)));
                Box::new(push(estimator, rel, substituted(pushed.clone(), &map.collect())))
            };
            let (left, right) = (arm(*left, &left_columns), arm(*right, &right_columns));
            filtered(
                estimator,
                Rel::SetOperation {
                    kind,
                    all,
                    left,
                    left_columns,
                    right,
                    right_columns,
                    columns,
                },
                kept,
            )
        }
        Rel::With { mut ctes, body } => {
            for cte in &mut ctes {
                let rel = std::mem::replace(&mut cte.rel, Rel::OneRow);
                cte.rel = push(estimator, rel, Vec::new());
                let rows = estimator.rows(&cte.rel);
                estimator.cte_rows.borrow_mut().insert(cte.id, rows);
                if let Some(recursive) = &mut cte.recursive {
                    let rel = std::mem::replace(&mut recursive.rel, Rel::OneRow);
                    recursive.rel = push(estimator, rel, Vec::new());
                    estimator.cte_rows.borrow_mut().insert(cte.id, rows * RECURSION_ROUNDS);
                }
            }
            Rel::With {
                ctes,
                body: Box::new(push(estimator, *body, conjuncts)),
            }
        }
        Rel::LockRows { input, locks } => {
            let input = Box::new(push(estimator, *input, Vec::new()));
            filtered(estimator, Rel::LockRows { input, locks }, conjuncts)
        }
        Rel::Values { mut rows, columns } => {
            rows.iter_mut()
                .flatten()
                .for_each(|expr| optimise_subqueries(estimator, expr));
            filtered(estimator, Rel::Values { rows, columns }, conjuncts)
        }
        Rel::FunctionScan { mut calls, ordinality } => {
            calls
                .iter_mut()
                .flat_map(|(call, _)| &mut call.args)
                .for_each(|expr| optimise_subqueries(estimator, expr));
            filtered(estimator, Rel::FunctionScan { calls, ordinality }, conjuncts)
        }
        leaf @ (Rel::OneRow | Rel::Scan(_) | Rel::SystemScan(_) | Rel::CteRef { .. } | Rel::Modify(_)) => {
            filtered(estimator, leaf, conjuncts)
        }
    }
}

/// Whether a condition may move into another query level (R2).
fn is_movable(conjunct: &Expr) -> bool {
    !conjunct.has_subquery() && !conjunct.is_volatile()
}

/// Whether a condition may move, and names only columns that are among some keys.
fn is_over_keys(conjunct: &Expr, keys: &[Expr]) -> bool {
    let is_key = |column: &ColumnId| {
        keys.iter()
            .any(|key| matches!(key.kind, ExprKind::Column(id) if id == *column))
    };
    is_movable(conjunct) && conjunct.columns().iter().all(is_key)
}

fn substituted(mut conjuncts: Vec<Expr>, map: &AHashMap<ColumnId, Expr>) -> Vec<Expr> {
    conjuncts.iter_mut().for_each(|conjunct| substitute(conjunct, map));
    conjuncts
}

/// The columns of a relation as a set.
pub(crate) fn produced_by(rel: &Rel) -> AHashSet<ColumnId> {
    rel.output_columns().into_iter().collect()
}

fn filter(estimator: &Estimator<'_>, input: Rel, predicate: Expr, conjuncts: Vec<Expr>) -> Rel {
    let mut own = normalized_conjuncts(predicate);
    own.iter_mut()
        .for_each(|conjunct| not_in_as_not_exists(conjunct, &input));
    // Inner joins look at all conditions at once, those that become joins included.
    if matches!(
        input,
        Rel::Join {
            kind: JoinKind::Inner | JoinKind::Cross,
            ..
        } | Rel::Filter { .. }
    ) {
        return push(estimator, input, own.into_iter().chain(conjuncts).collect());
    }
    let (mut joins, mut rest) = (Vec::new(), Vec::new());
    for conjunct in own.into_iter().chain(conjuncts) {
        match unnest(conjunct) {
            Ok(join) => joins.push(join),
            Err(conjunct) => rest.push(conjunct),
        }
    }
    match joins.is_empty() {
        true => push(estimator, input, rest),
        false => join_inputs(estimator, vec![(input, rest)], Vec::new(), joins),
    }
}

/// Whether a condition on a column of a relation can move down to its scans, and the relation can be run for each value.
pub(crate) fn can_look_up(rel: &Rel) -> bool {
    if filtered_scan(rel).is_some() {
        return true;
    }
    let mut can = matches!(
        rel,
        Rel::Project { .. }
            | Rel::Filter { .. }
            | Rel::Aggregate { .. }
            | Rel::Window { .. }
            | Rel::Distinct { .. }
            | Rel::SetOperation { .. }
    );
    for_each_own_expr(rel, &mut |expr| can = can && is_movable(expr));
    for_each_input(rel, &mut |input| {
        let conjuncts = filtered_scan(input).map_or(&[][..], |(_, conjuncts)| conjuncts);
        can = can && conjuncts.iter().all(is_movable) && can_look_up(input);
    });
    can
}

/// Semi and anti joins over a relation, each condition spread over the sides.
pub(crate) fn existence_joins(estimator: &Estimator<'_>, mut rel: Rel, joins: Vec<Unnested>) -> Rel {
    for Unnested { kind, mut right, on } in joins {
        let left_columns = produced_by(&rel);
        let (right_only, mut on) = on
            .into_iter()
            .flat_map(normalized_conjuncts)
            .partition::<Vec<_>, _>(|conjunct| {
                !conjunct.has_subquery() && conjunct.columns().is_disjoint(&left_columns)
            });
        if right_only.is_empty() {
            super::late_subqueries::postpone(estimator, &rel, &mut right, &mut on);
        }
        let right = Box::new(push(estimator, right, right_only));
        rel = Rel::Join {
            kind,
            left: Box::new(rel),
            right,
            on: ordered_conjunction(on),
            lateral: false,
        };
    }
    rel
}

fn aggregate(estimator: &Estimator<'_>, rel: Rel, conjuncts: Vec<Expr>) -> Rel {
    let Rel::Aggregate {
        input,
        mut groups,
        sets,
        mut aggregates,
        groupings,
    } = rel
    else {
        return rel;
    };
    groups
        .iter_mut()
        .for_each(|(_, value)| optimise_subqueries(estimator, value));
    for (_, call) in &mut aggregates {
        call.args
            .iter_mut()
            .chain(&mut call.filter)
            .for_each(|expr| optimise_subqueries(estimator, expr));
    }
    // HAVING over group columns alone filters whole groups: it may as well filter their rows.
    let is_plain = sets.len() == 1 && sets[0].len() == groups.len();
    let map: AHashMap<ColumnId, Expr> = groups
        .iter()
        .filter(|(_, value)| is_plain && is_movable(value))
        .map(|(column, value)| (column.id, value.clone()))
        .collect();
    let outputs: AHashSet<ColumnId> = groups
        .iter()
        .map(|(column, _)| column.id)
        .chain(aggregates.iter().map(|(column, _)| column.id))
        .chain(groupings.iter().map(|(column, _)| column.id))
        .collect();
    let (pushed, kept) = conjuncts.into_iter().partition(|conjunct| {
        let columns = conjunct.columns();
        is_movable(conjunct)
            && columns.iter().any(|column| map.contains_key(column))
            && columns
                .iter()
                .all(|column| map.contains_key(column) || !outputs.contains(column))
    });
    let input = Box::new(push(estimator, *input, substituted(pushed, &map)));
    filtered(
        estimator,
        Rel::Aggregate {
            input,
            groups,
            sets,
            aggregates,
            groupings,
        },
        kept,
    )
}

fn outer_join(
    estimator: &Estimator<'_>,
    kind: JoinKind,
    left: Rel,
    right: Rel,
    on: Option<Expr>,
    lateral: bool,
    conjuncts: Vec<Expr>,
) -> Rel {
    // A right join is a left join with its sides exchanged.
    if kind == JoinKind::Right && !lateral {
        return outer_join(estimator, JoinKind::Left, right, left, on, false, conjuncts);
    }
    let (left_columns, right_columns) = (produced_by(&left), produced_by(&right));
    // A condition that no row with NULLs for the right side satisfies makes an inner join of a left join.
    if kind == JoinKind::Left && conjuncts.iter().any(|conjunct| rejects_nulls(conjunct, &right_columns)) {
        let join = Rel::Join {
            kind: JoinKind::Inner,
            left: Box::new(left),
            right: Box::new(right),
            on,
            lateral,
        };
        return push(estimator, join, conjuncts);
    }
    let keeps_left = matches!(kind, JoinKind::Left | JoinKind::Semi | JoinKind::Anti);
    let (to_left, above) = conjuncts.into_iter().partition::<Vec<_>, _>(|conjunct| {
        keeps_left && !conjunct.has_subquery() && conjunct.columns().is_disjoint(&right_columns)
    });
    let (to_right, mut on) = on
        .into_iter()
        .flat_map(normalized_conjuncts)
        .partition::<Vec<_>, _>(|conjunct| {
            keeps_left && !conjunct.has_subquery() && conjunct.columns().is_disjoint(&left_columns)
        });
    on.iter_mut().for_each(|expr| optimise_subqueries(estimator, expr));
    let left = Box::new(push(estimator, left, to_left));
    let right = Box::new(push(estimator, right, to_right));
    let join = Rel::Join {
        kind,
        left,
        right,
        on: ordered_conjunction(on),
        lateral,
    };
    let (mut joins, mut rest) = (Vec::new(), Vec::new());
    for conjunct in above {
        match unnest(conjunct) {
            Ok(join) => joins.push(join),
            Err(conjunct) => rest.push(conjunct),
        }
    }
    existence_joins(estimator, filtered(estimator, join, rest), joins)
}

/// Whether a condition is not true of any row in which all of `columns` are NULL.
fn rejects_nulls(conjunct: &Expr, columns: &AHashSet<ColumnId>) -> bool {
    match &conjunct.kind {
        ExprKind::Call { .. } | ExprKind::Column(_) => is_null_of(conjunct, columns),
        ExprKind::IsNotNull(operand) => is_null_of(operand, columns),
        ExprKind::And(operands) => operands.iter().any(|operand| rejects_nulls(operand, columns)),
        ExprKind::Or(operands) => operands.iter().all(|operand| rejects_nulls(operand, columns)),
        _ => false,
    }
}

/// Whether an expression is NULL of any row in which all of `columns` are NULL.
pub(super) fn is_null_of(expr: &Expr, columns: &AHashSet<ColumnId>) -> bool {
    match &expr.kind {
        ExprKind::Column(column) => columns.contains(column),
        ExprKind::Call { function, args } => function.strict && args.iter().any(|arg| is_null_of(arg, columns)),
        ExprKind::ConvertIo(base) | ExprKind::Coerce { base, .. } => is_null_of(base, columns),
        _ => false,
    }
}
