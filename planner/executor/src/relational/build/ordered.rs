//! Sorts that an index makes unnecessary.
//!
//! The table that has the sort keys is read in the order of an index. Under a LIMIT it may lead a chain of joins: each finds the
//! partners of one row after the other by an index, which keeps the order.

use ahash::AHashSet;

use super::access::row_cost;
use super::conditions::conditions_of;
use super::index_use::{IndexUse, Reach};
use super::keys::IndexView;
use super::{Builder, Built, Needed, internal, never_holds, project_needs};
use crate::SqlResult;
use crate::bound::{ColumnId, Expr, JoinKind, Rel, Scan, SortKey};
use crate::eval::OuterScope;
use crate::optimizer::estimate::{LOOKUP_COST, filtered_scan, rows_of_table};
use crate::optimizer::estimator::is_large;
use crate::optimizer::fold::{ordered_conjunction, substitute};
use crate::optimizer::inline::outer_columns;
use crate::optimizer::order::flatten;
use crate::optimizer::push::produced_by;
use crate::optimizer::selectivity::conjuncts_of;
use crate::relational::access::Access;

/// Without statistics: the share of rows that other conditions must leave, for a LIMIT to end an index scan early enough.
const PASSING_MIN: f64 = 0.8;

/// By how much an ordered scan is made dearer if it looks for rows that match other conditions: they may all be at its end.
const SEARCH_RISK: f64 = 2.0;

/// Most inputs of inner joins that are arranged to keep an order. The work grows with the cube of their number.
const INPUT_COUNT_MAX: usize = 32;

/// The order that the leftmost scan of a relation is read in.
pub(super) struct Order {
    /// Over the scan's columns.
    keys: Vec<SortKey>,
    /// Rows that are needed of the scan; infinite without a LIMIT.
    wanted: f64,
}

/// A relation that gives its rows in the order of some keys, if it is built with [`Builder::build_in_order`].
pub(super) struct Ordered {
    pub(super) rel: Rel,
    pub(super) order: Order,
}

impl Builder<'_> {
    /// Arranges a relation so that it needs no sort, if that is cheaper for its first `wanted` rows.
    pub(super) fn in_order(&self, rel: &Rel, keys: &[SortKey], wanted: f64) -> Option<Ordered> {
        if let Some((scan, conjuncts)) = filtered_scan(rel) {
            let order = Order {
                keys: keys.to_vec(),
                wanted,
            };
            let is_plain = |key: &SortKey| !key.expr.has_subquery() && !key.expr.is_volatile();
            if !keys.iter().all(is_plain) || conjuncts.iter().any(never_holds) || self.hoist(scan, conjuncts).is_some()
            {
                return None;
            }
            self.ordered_access(scan, conjuncts, &order, &mut OuterScope::default())
                .ok()??;
            return Some(Ordered {
                rel: rel.clone(),
                order,
            });
        }
        let below = |input: &Rel, keys: &[SortKey], wanted: f64| {
            planner_binder::depth::grow(|| self.in_order(input, keys, wanted))
        };
        match rel {
            Rel::Project { input, columns } => {
                let map = columns
                    .iter()
                    .map(|(column, value)| (column.id, value.clone()))
                    .collect();
                let mut keys = keys.to_vec();
                keys.iter_mut().for_each(|key| substitute(&mut key.expr, &map));
                let Ordered { rel, order } = below(input, &keys, wanted)?;
                let (input, columns) = (Box::new(rel), columns.clone());
                Some(Ordered {
                    rel: Rel::Project { input, columns },
                    order,
                })
            }
            _ if wanted.is_infinite() => None,
            Rel::Filter { input, predicate } if !conjuncts_of(predicate).iter().any(never_holds) => {
                let passing = self.estimator.selectivity(conjuncts_of(predicate));
                let Ordered { rel, order } = below(input, keys, self.more_wanted(wanted, passing)?)?;
                let (input, predicate) = (Box::new(rel), predicate.clone());
                Some(Ordered {
                    rel: Rel::Filter { input, predicate },
                    order,
                })
            }
            Rel::Join {
                kind: JoinKind::Inner | JoinKind::Cross,
                ..
            } => self.inner_joins_in_order(rel, keys, wanted),
            Rel::Join {
                kind: kind @ (JoinKind::Left | JoinKind::Semi | JoinKind::Anti),
                left,
                right,
                on,
                lateral,
            } if !names_any(keys, right) && (*lateral || self.can_look_up(left, right, on.as_ref())) => {
                let passing = match kind {
                    JoinKind::Semi => self.passing(right),
                    JoinKind::Anti => self.estimator.rows(rel) / self.estimator.rows(left),
                    _ => 1.0,
                };
                let wanted = self
                    .more_wanted(wanted, passing)
                    .filter(|wanted| self.is_worth_lookups(rel, *wanted))?;
                let Ordered { rel: left, order } = below(left, keys, wanted)?;
                let rel = Rel::Join {
                    kind: *kind,
                    left: Box::new(left),
                    right: right.clone(),
                    on: on.clone(),
                    lateral: *lateral,
                };
                Some(Ordered { rel, order })
            }
            _ => None,
        }
    }

    /// Puts the input with the sort keys first, and the others in an order in which each can be looked up.
    fn inner_joins_in_order(&self, whole: &Rel, keys: &[SortKey], wanted: f64) -> Option<Ordered> {
        let (mut inputs, mut conditions) = (Vec::new(), Vec::new());
        flatten(whole.clone(), &mut inputs, &mut conditions);
        let all: AHashSet<ColumnId> = inputs.iter().flat_map(Rel::output_columns).collect();
        let is_lateral = || {
            inputs
                .iter()
                .flat_map(outer_columns)
                .any(|column| all.contains(&column))
        };
        if inputs.len() > INPUT_COUNT_MAX || is_lateral() {
            return None;
        }
        let key_columns = keys.first()?.expr.columns();
        let first = inputs.remove(
            inputs
                .iter()
                .position(|input| !produced_by(input).is_disjoint(&key_columns))?,
        );
        if inputs.iter().any(|input| names_any(keys, input)) {
            return None;
        }
        let passing: f64 = inputs.iter().map(|input| self.passing(input)).product();
        let wanted = self
            .more_wanted(wanted, passing)
            .filter(|wanted| self.is_worth_lookups(whole, *wanted))?;
        let Ordered { mut rel, order } = self.in_order(&first, keys, wanted)?;
        while !inputs.is_empty() {
            let is_ready = |condition: &Expr, joined: &AHashSet<ColumnId>| {
                condition
                    .columns()
                    .iter()
                    .all(|column| joined.contains(column) || !all.contains(column))
            };
            let (next, joined, on) = inputs.iter().enumerate().find_map(|(next, input)| {
                let joined = &produced_by(&rel) | &produced_by(input);
                let on = conditions.iter().filter(|condition| is_ready(condition, &joined));
                let on = ordered_conjunction(on.cloned().collect());
                self.can_look_up(&rel, input, on.as_ref()).then_some((next, joined, on))
            })?;
            conditions.retain(|condition| !is_ready(condition, &joined));
            rel = Rel::Join {
                kind: JoinKind::Inner,
                left: Box::new(rel),
                right: Box::new(inputs.remove(next)),
                on,
                lateral: false,
            };
        }
        assert!(conditions.is_empty(), "the last join has all columns");
        Some(Ordered { rel, order })
    }

    /// The share of rows that find a partner in the right side of a join, if each would without that side's conditions.
    fn passing(&self, right: &Rel) -> f64 {
        match right {
            Rel::Filter { input, predicate } => {
                self.passing(input) * self.estimator.selectivity(conjuncts_of(predicate))
            }
            Rel::Project { input, .. } | Rel::Aggregate { input, .. } => self.passing(input),
            _ => 1.0,
        }
    }

    /// The rows that are needed for `wanted` to pass; `None` if that is not known well enough.
    fn more_wanted(&self, wanted: f64, passing: f64) -> Option<f64> {
        match passing >= PASSING_MIN {
            true => Some(wanted / passing),
            false => self
                .estimator
                .has_large_table()
                .then(|| wanted * SEARCH_RISK / passing.max(1e-12)),
        }
    }

    fn is_worth_lookups(&self, join: &Rel, wanted: f64) -> bool {
        let cost = self.estimator.read_cost(join);
        wanted
            * if self.estimator.has_large_table() {
                LOOKUP_COST
            } else {
                1.0
            }
            <= cost
    }

    /// Compiles a relation that [`Self::in_order`] has arranged.
    pub(super) fn build_in_order(
        &mut self,
        rel: &Rel,
        order: &Order,
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> Built {
        let around = self.begin_notes();
        let plan = match (filtered_scan(rel), rel) {
            (Some((scan, conjuncts)), _) => {
                let access = self.ordered_access(scan, conjuncts, order, scope)?;
                let access = access.ok_or_else(|| internal("an index has lost its order"))?;
                self.scan_by(scan, conjuncts, access, needed, scope)
            }
            (None, Rel::Project { input, columns }) => {
                let input = self.build_in_order(input, order, &project_needs(columns, needed), scope)?;
                self.project_over(input, columns, needed, scope)
            }
            (None, Rel::Filter { input, predicate }) => {
                let input = self.build_in_order(input, order, &(needed | &predicate.columns()), scope)?;
                self.filter_over(input, conjuncts_of(predicate), scope)
            }
            (None, _) => planner_binder::depth::grow(|| self.join(rel, Some(order), needed, scope)),
        };
        let plan = plan.map(|plan| self.describe(rel, plan));
        self.end_notes(around);
        plan
    }

    /// An index scan in the order of the keys, if that is cheaper than the best other path and a sort.
    fn ordered_access(
        &self,
        scan: &Scan,
        conjuncts: &[Expr],
        order: &Order,
        scope: &mut OuterScope,
    ) -> SqlResult<Option<Access>> {
        if scan.members.is_some() {
            return Ok(None);
        }
        let (views, conditions) = (IndexView::all(scan, self.session), conditions_of(conjuncts, scan));
        let mut candidates = Vec::new();
        for view in &views {
            let used = IndexUse::of(view, &conditions);
            let reverse = order_of(view, used.equal.len(), &order.keys).filter(|_| used.any_of.is_none());
            if let Some((reverse, implied)) =
                reverse.and_then(|reverse| Some((reverse, view.covers(conjuncts, self.estimator)?)))
            {
                candidates.push((
                    self.ordered_cost(scan, conjuncts, (&used, &implied), order.wanted),
                    used,
                    reverse,
                ));
            }
        }
        let best = candidates
            .into_iter()
            .filter_map(|(cost, used, reverse)| Some((cost?, used, reverse)));
        let Some((cost, used, reverse)) = best.min_by(|a, b| a.0.total_cmp(&b.0)) else {
            return Ok(None);
        };
        let other = self
            .best_access(scan, conjuncts, &mut OuterScope::default())?
            .map(|(merit, _)| merit);
        let is_better = match is_large(&scan.table) {
            true => {
                let rows = rows_of_table(&scan.table);
                cost <= other.map_or(rows, |other| other.cost) + rows * self.estimator.selectivity(conjuncts)
            }
            // Another index may leave so few rows that sorting them is nothing.
            false => other.is_none_or(|other| {
                other.reach >= Reach::Interval || used.reach().is_some_and(|own| own <= other.reach)
            }),
        };
        if !is_better {
            return Ok(None);
        }
        let mut access = used.compile(scope)?;
        (access.reverse, access.ordered) = (reverse, true);
        Ok(Some(Access::Index(access)))
    }

    /// The cost of reading an index until enough rows have passed. `None` if nothing says that this will be soon.
    fn ordered_cost(
        &self,
        scan: &Scan,
        conjuncts: &[Expr],
        (used, implied): (&IndexUse<'_, '_>, &[usize]),
        wanted: f64,
    ) -> Option<f64> {
        let numbers = used.numbers();
        let rest = (0..conjuncts.len()).filter(|number| !numbers.contains(number) && !implied.contains(number));
        let passing = self.estimator.selectivity(rest.map(|number| &conjuncts[number]));
        let is_known = is_large(&scan.table) || (wanted.is_finite() && passing >= PASSING_MIN);
        let risk = if passing < PASSING_MIN { SEARCH_RISK } else { 1.0 };
        let read = (wanted * risk / passing.max(1e-12)).min(self.index_rows(scan, conjuncts, used, implied));
        (is_known || used.view.index.primary).then(|| read * row_cost(used))
    }
}

/// Whether sort keys name a column of a relation. A join may give a row several partners, in no order, so even a unique first key
/// does not order the columns of another table.
fn names_any(keys: &[SortKey], rel: &Rel) -> bool {
    let produced = produced_by(rel);
    keys.iter().any(|key| !key.expr.columns().is_disjoint(&produced))
}

/// Whether the index's order, after keys that are fixed by equalities, is that of sort keys; `true` if it is read from the
/// end.
fn order_of(index: &IndexView<'_>, fixed: usize, keys: &[SortKey]) -> Option<bool> {
    let all = index.index.keys.len();
    let is_fixed = |key: &SortKey| (0..fixed).any(|position| index.is_key(position, &key.expr));
    let mut reverse = None;
    for (position, key) in (fixed..).zip(keys.iter().filter(|key| !is_fixed(key))) {
        if position == all {
            // Behind all keys of a unique index no two rows are left to be ordered.
            let is_decided = index.index.unique && index.has_no_nulls();
            return is_decided.then_some(reverse.unwrap_or(false));
        }
        if !index.is_key(position, &key.expr) {
            return None;
        }
        let column = &index.index.keys[position];
        let (same, flipped) = (
            (key.descending, key.nulls_first) == (column.descending, column.nulls_first),
            (key.descending, key.nulls_first) == (!column.descending, !column.nulls_first),
        );
        // Where no NULL can be, it does not matter where NULLs go.
        let no_nulls = index.is_not_null(position);
        let is_reverse = match (same, flipped) {
            (true, _) => false,
            (_, true) => true,
            _ if no_nulls => key.descending != column.descending,
            _ => return None,
        };
        if reverse.is_some_and(|known| known != is_reverse) {
            return None;
        }
        reverse = Some(is_reverse);
    }
    reverse
}
