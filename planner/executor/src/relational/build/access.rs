//! Choice of the access path of a scan.
//!
//! On a large analyzed table the cheapest path wins, which may be the table scan. On any other, the kind of condition decides,
//! and an index is always preferred: the scan gives it up if it names too many rows.

use std::cmp::Ordering;

use super::Builder;
use super::conditions::{Condition, conditions_of, is_known};
use super::index_use::{IndexUse, Reach, value_program};
use super::inverted;
use super::keys::IndexView;
use crate::SqlResult;
use crate::bound::{Expr, ExprKind, Scan};
use crate::catalog::IndexMethod;
use crate::eval::OuterScope;
use crate::optimizer::estimate::{FETCH_COST, rows_of_table};
use crate::optimizer::estimator::is_large;
use crate::optimizer::selectivity::conjuncts_of;
use crate::relational::access::{Access, Arm};

/// Rows of a table from which on it is scanned in place of an expensive index. Scanning a smaller one saves little, and locks all
/// of it under SERIALIZABLE.
const SCANNED_ROWS_MIN: f64 = 10_000.0;

/// Arms of an OR at most that are looked up one by one.
const ARM_COUNT_MAX: usize = 1000;

/// How good an access path is.
#[derive(Clone, Copy)]
pub(super) struct Merit {
    pub(super) reach: Reach,
    /// Zero unless the table is large.
    pub(super) cost: f64,
    /// More conditions used leave fewer rows.
    unused: usize,
    is_secondary: bool,
}

impl Merit {
    fn compare(&self, other: &Merit) -> Ordering {
        let is_many = |merit: &Merit| merit.reach != Reach::OneRow;
        let rules = |merit: &Merit| (merit.reach, merit.unused, merit.is_secondary);
        (is_many(self).cmp(&is_many(other)))
            .then(self.cost.total_cmp(&other.cost))
            .then(rules(self).cmp(&rules(other)))
    }
}

impl Builder<'_> {
    /// The access path for a scan whose order does not matter.
    pub(super) fn choose_access(&self, scan: &Scan, conjuncts: &[Expr], scope: &mut OuterScope) -> SqlResult<Access> {
        Ok(self
            .best_access(scan, conjuncts, scope)?
            .map_or(Access::Full, |(_, access)| access))
    }

    /// The best path through indexes, if it beats a table scan.
    pub(super) fn best_access(
        &self,
        scan: &Scan,
        conjuncts: &[Expr],
        scope: &mut OuterScope,
    ) -> SqlResult<Option<(Merit, Access)>> {
        if conjuncts.is_empty() {
            return Ok(None);
        }
        let (views, conditions) = (IndexView::all(scan, self.session), conditions_of(conjuncts, scan));
        let single = self.best_index(scan, &views, conjuncts, &conditions);
        let mut union: Option<(Merit, usize)> = None;
        for number in
            (0..conjuncts.len()).filter(|_| single.as_ref().is_none_or(|(merit, _)| merit.reach != Reach::OneRow))
        {
            let Some((merit, _)) = self.union(scan, &views, conjuncts, number, &mut OuterScope::default())? else {
                continue;
            };
            let rival = union
                .map(|(merit, _)| merit)
                .or(single.as_ref().map(|(merit, _)| *merit));
            if rival.is_none_or(|rival| merit.compare(&rival).is_lt()) {
                union = Some((merit, number));
            }
        }
        let rows = rows_of_table(&scan.table);
        let beats_scan = |merit: &Merit| merit.cost <= rows || rows < SCANNED_ROWS_MIN;
        let rival = union
            .map(|(merit, _)| merit)
            .or(single.as_ref().map(|(merit, _)| *merit));
        if let Some((merit, view)) = self
            .best_inverted(scan, conjuncts, rival)?
            .filter(|(merit, _)| beats_scan(merit))
        {
            return Ok(inverted::access(&view, scan, conjuncts, scope)?.map(|access| (merit, Access::Inverted(access))));
        }
        match (union, single) {
            (Some((merit, number)), _) if beats_scan(&merit) => self.union(scan, &views, conjuncts, number, scope),
            (_, Some((merit, used))) if beats_scan(&merit) => Ok(Some((merit, Access::Index(used.compile(scope)?)))),
            _ => Ok(None),
        }
    }

    /// The best inverted index, if it beats a rival.
    fn best_inverted<'s>(
        &self,
        scan: &'s Scan,
        conjuncts: &[Expr],
        mut rival: Option<Merit>,
    ) -> SqlResult<Option<(Merit, IndexView<'s>)>> {
        let mut best = None;
        for view in IndexView::of_method(scan, self.session, |method| *method == IndexMethod::Gin) {
            let access = inverted::access(&view, scan, conjuncts, &mut OuterScope::default())?;
            let Some((access, implied)) = access.zip(view.covers(conjuncts, self.estimator)) else {
                continue;
            };
            let applied =
                (0..conjuncts.len()).filter(|number| access.conditions.contains(number) || implied.contains(number));
            let rows =
                rows_of_table(&scan.table) * self.estimator.selectivity(applied.map(|number| &conjuncts[number]));
            let merit = Merit {
                reach: Reach::Interval,
                cost: if is_large(&scan.table) {
                    rows.max(1.0) * FETCH_COST
                } else {
                    0.0
                },
                unused: conjuncts.len() - access.conditions.len(),
                is_secondary: true,
            };
            if rival.is_none_or(|rival| merit.compare(&rival).is_lt()) {
                (rival, best) = (Some(merit), Some((merit, view)));
            }
        }
        Ok(best)
    }

    fn best_index<'c, 'e>(
        &self,
        scan: &Scan,
        views: &'c [IndexView<'c>],
        conjuncts: &[Expr],
        conditions: &'c [Condition<'e>],
    ) -> Option<(Merit, IndexUse<'c, 'e>)> {
        let candidates = views.iter().filter_map(|view| {
            let (implied, used) = (view.covers(conjuncts, self.estimator)?, IndexUse::of(view, conditions));
            let reach = used.reach()?;
            let cost = match is_large(&scan.table) && reach != Reach::OneRow {
                true => self.index_rows(scan, conjuncts, &used, &implied) * row_cost(&used),
                false => 0.0,
            };
            let merit = Merit {
                reach,
                cost,
                unused: conditions.len().saturating_sub(used.numbers().len()),
                is_secondary: !view.index.primary,
            };
            Some((merit, used))
        });
        candidates.min_by(|(a, _), (b, _)| a.compare(b))
    }

    /// Rows that an index names. The conjuncts at `implied` imply its predicate.
    pub(super) fn index_rows(
        &self,
        scan: &Scan,
        conjuncts: &[Expr],
        used: &IndexUse<'_, '_>,
        implied: &[usize],
    ) -> f64 {
        let numbers = used.numbers();
        let applied = (0..conjuncts.len()).filter(|number| numbers.contains(number) || implied.contains(number));
        let share = self.estimator.selectivity(applied.map(|number| &conjuncts[number]));
        (rows_of_table(&scan.table) * share).max(1.0)
    }

    /// A path that reads each arm of one conjunct, an OR, by its own index.
    fn union(
        &self,
        scan: &Scan,
        views: &[IndexView<'_>],
        conjuncts: &[Expr],
        number: usize,
        scope: &mut OuterScope,
    ) -> SqlResult<Option<(Merit, Access)>> {
        let alternatives = arms_of(&conjuncts[number]);
        if !(2..=ARM_COUNT_MAX).contains(&alternatives.len()) {
            return Ok(None);
        }
        let others = conjuncts
            .iter()
            .enumerate()
            .filter(|(other, conjunct)| *other != number && is_simple(conjunct));
        let (mut arms, mut total) = (Vec::new(), None::<Merit>);
        for alternative in alternatives {
            let own = conjuncts_of(alternative);
            let all: Vec<Expr> = own
                .iter()
                .chain(others.clone().map(|(_, conjunct)| conjunct))
                .cloned()
                .collect();
            let conditions = conditions_of(&all, scan);
            let gates = own
                .iter()
                .filter(|conjunct| is_known(conjunct, scan) && !conjunct.may_raise());
            let gates: Vec<_> = gates.map(|gate| value_program(gate, scope)).collect::<SqlResult<_>>()?;
            let best = self.best_index(scan, views, &all, &conditions);
            match &best {
                None if gates.is_empty() => return Ok(None),
                // An arm such as `$1 IS NULL` is usually false.
                Some((merit, _)) if gates.len() < own.len() => total = Some(add_arm(total, *merit)),
                Some(_) | None => {}
            }
            let access = best.map(|(_, used)| used.compile(scope)).transpose()?;
            arms.push(Arm { gates, access });
        }
        let condition = number;
        Ok(total.map(|merit| (merit, Access::Union { arms, condition })))
    }
}

/// The cost of each row that an index names.
pub(super) fn row_cost(used: &IndexUse<'_, '_>) -> f64 {
    match used.view.index.primary && used.any_of.is_none() {
        true => 1.0,
        false => FETCH_COST,
    }
}

/// A union is as good as its worst arm, and loses a tie.
fn add_arm(total: Option<Merit>, arm: Merit) -> Merit {
    Merit {
        reach: total.map_or(Reach::ListedRows, |total| total.reach).max(arm.reach),
        cost: total.map_or(0.0, |total| total.cost) + arm.cost,
        unused: usize::MAX,
        is_secondary: true,
    }
}

/// Whether a conjunct is worth copying for each arm of another.
fn is_simple(conjunct: &Expr) -> bool {
    !matches!(conjunct.kind, ExprKind::Or(_)) && !conjunct.has_subquery()
}

/// The arms of an OR and of the ORs among them; of any other condition, itself.
fn arms_of(condition: &Expr) -> Vec<&Expr> {
    let (mut arms, mut open) = (Vec::new(), vec![condition]);
    while let Some(next) = open.pop() {
        match &next.kind {
            ExprKind::Or(operands) => open.extend(operands.iter().rev()),
            _ => arms.push(next),
        }
    }
    arms
}
