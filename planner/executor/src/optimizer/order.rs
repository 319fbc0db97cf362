//! Join order: inner joins become a graph of relations and conditions, and are joined along the conditions.
//!
//! With statistics the order is [searched](super::search) by cost. Otherwise, and for many relations, small ones go first.

use ahash::AHashSet;

use crate::bound::{ColumnId, Comparison, Expr, ExprKind, JoinKind, Rel};
use crate::eval::compile::plain_comparison;
use crate::optimizer::estimator::Estimator;
use crate::optimizer::fold::{filtered, ordered_conjunction};
use crate::optimizer::inline::outer_columns;
use crate::optimizer::normalize::{implied_for, normalized_conjuncts};
use crate::optimizer::push::{existence_joins, produced_by, push};
use crate::optimizer::search::best_order;
use crate::optimizer::semi::drive;
use crate::optimizer::unnest::{Unnested, unnest};

pub(super) struct Leaf {
    pub(super) rel: Rel,
    pub(super) columns: AHashSet<ColumnId>,
    /// Columns of other leaves that it uses (LATERAL).
    pub(super) requires: AHashSet<ColumnId>,
    pub(super) rows: f64,
}

pub(super) struct Edge {
    pub(super) condition: Expr,
    /// Columns of the graph that it names.
    pub(super) columns: AHashSet<ColumnId>,
    pub(super) is_equality: bool,
}

/// Rewrites a tree of inner joins under conditions.
pub(crate) fn join_graph(estimator: &Estimator<'_>, rel: Rel, conjuncts: Vec<Expr>) -> Rel {
    let (mut inputs, mut conditions) = (Vec::new(), Vec::new());
    flatten(rel, &mut inputs, &mut conditions);
    conditions.extend(conjuncts);
    let produced: Vec<AHashSet<ColumnId>> = inputs.iter().map(produced_by).collect();
    let mut inputs: Vec<(Rel, Vec<Expr>)> = inputs.into_iter().map(|rel| (rel, Vec::new())).collect();
    let all: AHashSet<ColumnId> = produced.iter().flatten().copied().collect();
    let (mut between, mut above, mut joins) = (Vec::new(), Vec::new(), Vec::new());
    for condition in conditions {
        let condition = match unnest(condition) {
            Ok(join) => {
                joins.push(join);
                continue;
            }
            Err(condition) => condition,
        };
        let columns: AHashSet<ColumnId> = condition.columns().intersection(&all).copied().collect();
        let has_subquery = condition.has_subquery();
        match produced.iter().position(|produced| columns.is_subset(produced)) {
            // A subquery is run for as few rows as possible: after the joins, unless one input has all it needs.
            Some(input) if !has_subquery || !columns.is_empty() => inputs[input].1.push(condition),
            _ if has_subquery => above.push(condition),
            _ => {
                for ((_, own), produced) in inputs.iter_mut().zip(&produced) {
                    own.extend(implied_for(&condition, produced));
                }
                between.push(condition);
            }
        }
    }
    filtered(estimator, join_inputs(estimator, inputs, between, joins), above)
}

/// Joins relations, each under its own conditions, by the conditions `between` them. Semi and anti joins restrict the result.
pub(super) fn join_inputs(
    estimator: &Estimator<'_>,
    inputs: Vec<(Rel, Vec<Expr>)>,
    mut between: Vec<Expr>,
    mut joins: Vec<Unnested>,
) -> Rel {
    let mut inputs: Vec<Rel> = inputs.into_iter().map(|(rel, own)| push(estimator, rel, own)).collect();
    let mut all: AHashSet<ColumnId> = inputs.iter().flat_map(Rel::output_columns).collect();
    joins.retain(|join| {
        let Some(keys) = drive(estimator, join, inputs.iter(), &all) else {
            return true;
        };
        all.extend(keys.rel.output_columns());
        inputs.push(keys.rel);
        between.extend(keys.on);
        false
    });
    if inputs.len() == 1 && between.is_empty() {
        return existence_joins(estimator, inputs.remove(0), joins);
    }
    let leaf = |rel: Rel| Leaf {
        rows: estimator.rows(&rel),
        columns: produced_by(&rel),
        requires: outer_columns(&rel)
            .into_iter()
            .filter(|column| all.contains(column))
            .collect(),
        rel,
    };
    let edge = |condition: Expr| Edge {
        is_equality: is_equality(&condition),
        columns: condition.columns().intersection(&all).copied().collect(),
        condition,
    };
    let (leaves, edges) = (inputs.into_iter().map(leaf), between.into_iter().map(edge));
    existence_joins(estimator, arrange(estimator, leaves.collect(), edges.collect()), joins)
}

/// Takes a tree of inner joins apart.
pub(crate) fn flatten(rel: Rel, inputs: &mut Vec<Rel>, conditions: &mut Vec<Expr>) {
    match rel {
        Rel::Join {
            kind: JoinKind::Inner | JoinKind::Cross,
            left,
            right,
            on,
            ..
        } => {
            flatten(*left, inputs, conditions);
            flatten(*right, inputs, conditions);
            conditions.extend(on.into_iter().flat_map(normalized_conjuncts));
        }
        Rel::Filter { input, predicate }
            if matches!(
                *input,
                Rel::Join {
                    kind: JoinKind::Inner | JoinKind::Cross,
                    ..
                }
            ) =>
        {
            flatten(*input, inputs, conditions);
            conditions.extend(normalized_conjuncts(predicate));
        }
        leaf => inputs.push(leaf),
    }
}

pub(crate) fn is_equality(condition: &Expr) -> bool {
    match &condition.kind {
        ExprKind::Call { function, args } => args.len() == 2 && plain_comparison(function) == Some(Comparison::Equal),
        _ => false,
    }
}

/// Joins everything: each component of the graph along its conditions, and the components with each other.
fn arrange(estimator: &Estimator<'_>, leaves: Vec<Leaf>, mut edges: Vec<Edge>) -> Rel {
    let mut parts: Vec<(Rel, f64)> = components(leaves, &edges)
        .into_iter()
        .map(|members| join_component(estimator, members, &mut edges))
        .collect();
    // The larger part stands on the left, where rows stream; the smaller ones are kept in memory.
    parts.sort_by(|left, right| right.1.total_cmp(&left.1));
    let joined = parts.into_iter().map(|(rel, _)| rel).reduce(|left, right| Rel::Join {
        kind: JoinKind::Cross,
        left: Box::new(left),
        right: Box::new(right),
        on: None,
        lateral: false,
    });
    let rest = edges.into_iter().map(|edge| edge.condition).collect();
    filtered(estimator, joined.unwrap_or(Rel::OneRow), rest)
}

/// The connected parts of the graph.
fn components(leaves: Vec<Leaf>, edges: &[Edge]) -> Vec<Vec<Leaf>> {
    let mut component: Vec<usize> = (0..leaves.len()).collect();
    let mut connect = |members: &[usize]| {
        let Some((first, rest)) = members.split_first() else {
            return;
        };
        for other in rest {
            let (from, to) = (component[*other], component[*first]);
            component
                .iter_mut()
                .filter(|number| **number == from)
                .for_each(|number| *number = to);
        }
    };
    let touched = |columns: &AHashSet<ColumnId>| -> Vec<usize> {
        (0..leaves.len())
            .filter(|leaf| !leaves[*leaf].columns.is_disjoint(columns))
            .collect()
    };
    for edge in edges {
        connect(&touched(&edge.columns));
    }
    for (number, leaf) in leaves.iter().enumerate() {
        let mut members = touched(&leaf.requires);
        members.push(number);
        connect(&members);
    }
    let mut groups: Vec<(usize, Vec<Leaf>)> = Vec::new();
    for (leaf, number) in leaves.into_iter().zip(component) {
        match groups.iter_mut().find(|(known, _)| *known == number) {
            Some((_, members)) => members.push(leaf),
            None => groups.push((number, vec![leaf])),
        }
    }
    groups.into_iter().map(|(_, members)| members).collect()
}

/// Joins the relations of one component, and takes the conditions between them. Returns the rows expected too.
fn join_component(estimator: &Estimator<'_>, leaves: Vec<Leaf>, edges: &mut Vec<Edge>) -> (Rel, f64) {
    let searched = estimator
        .has_large_table()
        .then(|| best_order(estimator, &leaves, edges));
    let Some(order) = searched.flatten() else {
        return small_first(leaves, edges);
    };
    let mut leaves: Vec<Option<Leaf>> = leaves.into_iter().map(Some).collect();
    let mut take = |leaf: usize| leaves[leaf].take().expect("an order has each leaf once");
    let mut joined = take(order[0].leaf);
    for step in &order[1..] {
        joined = join(joined, take(step.leaf), edges, step.rows);
        if let (Rel::Join { left, right, .. }, true) = (&mut joined.rel, step.streams) {
            std::mem::swap(left, right);
        }
    }
    (joined.rel, joined.rows)
}

/// Begins with the smallest relation, then always takes the one that keeps the result smallest.
fn small_first(mut leaves: Vec<Leaf>, edges: &mut Vec<Edge>) -> (Rel, f64) {
    let smallest = (0..leaves.len())
        .filter(|leaf| leaves[*leaf].requires.is_empty())
        .min_by(|left, right| leaves[*left].rows.total_cmp(&leaves[*right].rows))
        .unwrap_or(0);
    let mut joined = leaves.remove(smallest);
    while !leaves.is_empty() {
        let next = (0..leaves.len())
            .filter(|leaf| leaves[*leaf].requires.is_subset(&joined.columns))
            .map(|leaf| (leaf, cost(&leaves[leaf], &joined.columns, joined.rows, edges)))
            .min_by(|(_, left), (_, right)| left.0.cmp(&right.0).then(left.1.total_cmp(&right.1)));
        // Requirements form no cycle: LATERAL sees only what stands before it.
        let (next, (_, rows)) = next.unwrap_or((0, (2, joined.rows)));
        joined = join(joined, leaves.remove(next), edges, rows.max(1.0));
    }
    (joined.rel, joined.rows)
}

/// Joins two relations by the conditions that need no others.
fn join(mut left: Leaf, right: Leaf, edges: &mut Vec<Edge>, rows: f64) -> Leaf {
    left.columns.extend(&right.columns);
    let on = edges.extract_if(.., |edge| edge.columns.is_subset(&left.columns));
    let on = ordered_conjunction(on.map(|edge| edge.condition).collect());
    let rel = Rel::Join {
        kind: if on.is_none() { JoinKind::Cross } else { JoinKind::Inner },
        left: Box::new(left.rel),
        right: Box::new(right.rel),
        on,
        lateral: !right.requires.is_empty(),
    };
    Leaf { rel, rows, ..left }
}

/// How bad a next relation is: joined by an equality, by another condition, or by none; then the rows expected.
fn cost(leaf: &Leaf, joined: &AHashSet<ColumnId>, rows: f64, edges: &[Edge]) -> (u8, f64) {
    let mut class = if leaf.requires.is_empty() { 2 } else { 1 };
    let mut expected = rows * leaf.rows;
    for edge in edges {
        let connects = !edge.columns.is_disjoint(&leaf.columns)
            && edge
                .columns
                .iter()
                .all(|column| joined.contains(column) || leaf.columns.contains(column));
        if connects && edge.is_equality {
            class = 0;
            expected /= rows.max(leaf.rows).max(1.0);
        } else if connects {
            class = class.min(1);
            expected /= 3.0;
        }
    }
    (class, expected)
}
