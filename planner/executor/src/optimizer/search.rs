//! Join order by cost: dynamic programming over the sets of inputs, adding one input at a time.

use ahash::AHashSet;

use super::estimate::{FETCH_COST, LOOKUP_COST};
use super::estimator::Estimator;
use super::order::{Edge, Leaf};
use super::push::can_look_up;
use crate::bound::{ColumnId, ExprKind};

/// Inputs up to which all orders are tried. The work doubles with each.
const LEAF_COUNT_MAX: usize = 10;

/// A set of inputs, one bit for each.
type Set = usize;

/// One join of an order.
#[derive(Clone, Copy)]
pub(super) struct Step {
    /// The input that is added.
    pub(super) leaf: usize,
    /// It is the larger side, so the inputs before it are hashed.
    pub(super) streams: bool,
    /// Rows of the result.
    pub(super) rows: f64,
    /// The cost of this step and of all before it.
    cost: f64,
}

/// What the search needs to know of an input.
struct Input {
    rows: f64,
    read_cost: f64,
    lookup_rows_max: f64,
    /// The inputs that it refers to (LATERAL).
    requires: Set,
}

/// The conditions over one set of inputs.
struct Link {
    inputs: Set,
    selectivity: f64,
    has_equality: bool,
    /// The inputs whose rows an index finds by one of these equalities.
    indexed: Set,
}

/// The cheapest order of the inputs of a connected graph; `None` if there are too many.
pub(super) fn best_order(estimator: &Estimator<'_>, leaves: &[Leaf], edges: &[Edge]) -> Option<Vec<Step>> {
    if leaves.len() > LEAF_COUNT_MAX {
        return None;
    }
    let input = |leaf: &Leaf| Input {
        rows: leaf.rows,
        read_cost: estimator.read_cost(&leaf.rel),
        lookup_rows_max: estimator.lookup_rows_max(&leaf.rel),
        requires: set_of(leaves, &leaf.requires),
    };
    let (inputs, links): (Vec<Input>, _) = (leaves.iter().map(input).collect(), links(estimator, leaves, edges));
    let all: Set = (1 << inputs.len()) - 1;
    // The last step of the best order of each set.
    let mut best: Vec<Option<Step>> = vec![None; all + 1];
    for set in 1..=all {
        let ending_with = |leaf: usize| {
            let before = set & !(1 << leaf);
            let is_possible = before != set && inputs[leaf].requires & !before == 0;
            match before {
                _ if !is_possible => None,
                0 => Some(first_step(leaf, &inputs[leaf])),
                _ => Some(next_step(best[before]?, set, (leaf, &inputs[leaf]), &links)),
            }
        };
        let steps = (0..inputs.len()).rev().filter_map(ending_with);
        best[set] = steps.min_by(|a, b| a.cost.total_cmp(&b.cost));
    }
    let (mut order, mut set) = (Vec::new(), all);
    while set != 0 {
        let step = best[set]?;
        set &= !(1 << step.leaf);
        order.push(step);
    }
    order.reverse();
    Some(order)
}

fn first_step(leaf: usize, input: &Input) -> Step {
    Step {
        leaf,
        streams: false,
        rows: input.rows,
        cost: input.read_cost,
    }
}

/// Joins an input to the others of `set`.
fn next_step(before: Step, set: Set, (leaf, input): (usize, &Input), links: &[Link]) -> Step {
    let links = || {
        links
            .iter()
            .filter(move |link| link.inputs & !set == 0 && link.inputs & (1 << leaf) != 0)
    };
    let (left, right) = (before.rows, input.rows);
    let rows = (left * right * links().map(|link| link.selectivity).product::<f64>()).max(1.0);
    let is_indexed = links().any(|link| link.indexed & (1 << leaf) != 0);
    let (cost, streams) = if input.requires != 0 {
        (left * (LOOKUP_COST + right), false)
    } else if is_indexed && left <= input.lookup_rows_max {
        (left * LOOKUP_COST + rows * FETCH_COST, false)
    } else if links().any(|link| link.has_equality) {
        // Hashing a row costs twice as much as probing with one.
        (input.read_cost + left + right + left.min(right), left < right)
    } else if links().next().is_some() {
        (input.read_cost + left * right, false)
    } else {
        // A product multiplies the errors of estimates, and only the row engine computes it.
        (input.read_cost + left * right * LOOKUP_COST, false)
    };
    Step {
        leaf,
        streams,
        rows,
        cost: before.cost + cost + rows,
    }
}

fn set_of(leaves: &[Leaf], columns: &AHashSet<ColumnId>) -> Set {
    let touched = leaves
        .iter()
        .enumerate()
        .filter(|(_, leaf)| !leaf.columns.is_disjoint(columns));
    touched.map(|(number, _)| 1 << number).sum()
}

fn links(estimator: &Estimator<'_>, leaves: &[Leaf], edges: &[Edge]) -> Vec<Link> {
    let mut edges: Vec<(Set, &Edge)> = edges.iter().map(|edge| (set_of(leaves, &edge.columns), edge)).collect();
    edges.sort_by_key(|(set, _)| *set);
    let link = |edges: &[(Set, &Edge)]| {
        let inputs = edges[0].0;
        let conditions: Vec<_> = edges.iter().map(|(_, edge)| edge.condition.clone()).collect();
        let equalities = || edges.iter().filter(|(_, edge)| edge.is_equality);
        let has_equality = equalities().next().is_some();
        let members = || {
            leaves
                .iter()
                .enumerate()
                .filter(|(number, _)| inputs & (1 << number) != 0)
        };
        let selectivity = match has_equality && !estimator.knows_join(&conditions) {
            true => 1.0 / members().map(|(_, leaf)| leaf.rows).fold(1.0, f64::max),
            false => estimator.selectivity(&conditions),
        };
        let sides = equalities().flat_map(|(_, edge)| match &edge.condition.kind {
            ExprKind::Call { args, .. } => args.as_slice(),
            _ => &[],
        });
        let keys: AHashSet<ColumnId> = sides
            .filter(|side| estimator.is_indexed(side))
            .flat_map(|side| side.columns())
            .collect();
        let indexed = members().filter(|(_, leaf)| !leaf.columns.is_disjoint(&keys) && can_look_up(&leaf.rel));
        Link {
            inputs,
            selectivity,
            has_equality,
            indexed: indexed.map(|(number, _)| 1 << number).sum(),
        }
    };
    let linked = edges.chunk_by(|a, b| a.0 == b.0).filter(|edges| edges[0].0 != 0);
    linked.map(link).collect()
}
