//! Selectivity: the share of rows that conditions leave.
//!
//! Conditions count as independent, except for two bounds of one column, and for equalities between the same two tables.

use std::ops::Bound;

use super::comparisons::{Prefix, column_of, key_comparison, mixed_time_comparison};
use super::estimate::rows_of_table;
use super::estimator::{Estimator, Origin};
use super::probe::Test;
use crate::bound::{Comparison, Expr, ExprKind};
use crate::eval::Program;

// Shares of conditions that no statistics describe.
pub(super) const EQUAL: f64 = 0.01;
const LIST: f64 = 0.05;
const BOUND: f64 = 0.33;
const OTHER: f64 = 0.5;

/// A condition `column op value`.
#[derive(Clone, Copy)]
struct Restriction<'e> {
    column: &'e Expr,
    comparison: Comparison,
    value: &'e Expr,
}

impl Restriction<'_> {
    fn is_lower(&self) -> bool {
        matches!(self.comparison, Comparison::Greater | Comparison::GreaterOrEqual)
    }

    fn is_upper(&self) -> bool {
        matches!(self.comparison, Comparison::Less | Comparison::LessOrEqual)
    }

    fn bound(&self, program: Program) -> Bound<Program> {
        match self.comparison {
            Comparison::Less | Comparison::Greater => Bound::Excluded(program),
            _ => Bound::Included(program),
        }
    }
}

/// The conjuncts of a condition.
pub(crate) fn conjuncts_of(condition: &Expr) -> &[Expr] {
    match &condition.kind {
        ExprKind::And(operands) => operands,
        _ => std::slice::from_ref(condition),
    }
}

impl Estimator<'_> {
    /// The share of rows for which all conditions hold.
    pub(crate) fn selectivity<'e>(&self, conjuncts: impl IntoIterator<Item = &'e Expr>) -> f64 {
        let (mut share, mut bounds, mut pairs) = (1.0, Vec::new(), Vec::new());
        for conjunct in conjuncts {
            match (self.equal_columns(conjunct), self.restriction(conjunct)) {
                (Some(pair), _) => pairs.push(pair),
                (None, Some(bound)) if bound.is_lower() || bound.is_upper() => bounds.push(bound),
                (None, Some(equal)) if equal.comparison == Comparison::Equal => share *= self.equal(equal),
                (None, Some(unequal)) => {
                    share *= (1.0 - self.equal(unequal) - self.nulls(unequal.column, 0.0)).max(0.0)
                }
                (None, None) => share *= planner_binder::depth::grow(|| self.other(conjunct)),
            }
        }
        while let Some(first) = bounds.pop() {
            let is_opposite = |other: &Restriction<'_>| {
                let is_same_column = column_of(first.column).is_some_and(|own| column_of(other.column) == Some(own))
                    || (self.origin(first.column).zip(self.origin(other.column))).is_some_and(|(a, b)| a.is_same(&b));
                is_same_column && other.is_lower() != first.is_lower()
            };
            let second = bounds.iter().position(is_opposite).map(|at| bounds.swap_remove(at));
            share *= self.range(first, second);
        }
        share * join_selectivity(pairs)
    }

    /// Whether statistics describe any equality among the conditions of a join.
    pub(crate) fn knows_join(&self, conjuncts: &[Expr]) -> bool {
        let is_analyzed = |restriction: Restriction<'_>| {
            restriction.comparison == Comparison::Equal
                && self
                    .origin(restriction.column)
                    .is_some_and(|origin| origin.distinct().is_some())
        };
        conjuncts
            .iter()
            .filter_map(|conjunct| self.restriction(conjunct))
            .any(is_analyzed)
    }

    /// An equality between analyzed columns of two scans.
    fn equal_columns(&self, conjunct: &Expr) -> Option<[Origin; 2]> {
        let restriction = self.restriction(conjunct)?;
        let mut pair = [self.origin(restriction.column)?, self.origin(restriction.value)?];
        pair.sort_by_key(|origin| origin.scan);
        let is_known = pair.iter().all(|origin| origin.distinct().is_some());
        (restriction.comparison == Comparison::Equal && is_known && pair[0].scan != pair[1].scan).then_some(pair)
    }

    fn restriction<'e>(&self, conjunct: &'e Expr) -> Option<Restriction<'e>> {
        let (comparison, left, right) = match &conjunct.kind {
            ExprKind::Call { function, args } => match args.as_slice() {
                [left, right] => (
                    key_comparison(function).or_else(|| mixed_time_comparison(function))?,
                    left,
                    right,
                ),
                _ => return None,
            },
            // The first pair decides for nearly all rows.
            ExprKind::RowCompare { comparison, pairs } if *comparison != Comparison::NotEqual => {
                (*comparison, &pairs.first()?.left, &pairs.first()?.right)
            }
            _ => return None,
        };
        let knowledge = |side: &Expr| self.origin(side).map(|origin| origin.statistics().is_some());
        let (column, comparison, value) = match knowledge(right) > knowledge(left) {
            true => (right, comparison.commuted(), left),
            false => (left, comparison, right),
        };
        Some(Restriction {
            column,
            comparison,
            value,
        })
    }

    fn equal(&self, restriction: Restriction<'_>) -> f64 {
        let Restriction { column, value, .. } = restriction;
        let Some(origin) = self.origin(column) else {
            return EQUAL;
        };
        if origin.indexes().any(|index| index.unique && index.keys.len() == 1) {
            return 1.0 / rows_of_table(&origin.table);
        }
        let known = self.share(column, &[value], |mut programs| programs.pop().map(Test::Equal));
        let mean = || Some((1.0 - self.nulls(column, 0.0)) / origin.distinct()?);
        known.or_else(mean).unwrap_or(EQUAL)
    }

    fn range(&self, first: Restriction<'_>, second: Option<Restriction<'_>>) -> f64 {
        let bounds: Vec<Restriction<'_>> = [first].into_iter().chain(second).collect();
        let values: Vec<&Expr> = bounds.iter().map(|bound| bound.value).collect();
        let test = |programs: Vec<Program>| {
            let mut ends = [Bound::Unbounded, Bound::Unbounded];
            for (bound, program) in bounds.iter().zip(programs) {
                ends[usize::from(bound.is_upper())] = bound.bound(program);
            }
            let [from, to] = ends;
            Some(Test::Range(from, to))
        };
        let is_analyzed = self
            .origin(first.column)
            .is_some_and(|origin| origin.statistics().is_some());
        self.share(first.column, &values, test).unwrap_or(match second {
            None => BOUND,
            // Applications ask for narrow ranges of large tables.
            Some(_) if is_analyzed => EQUAL,
            Some(_) => BOUND * BOUND,
        })
    }

    fn nulls(&self, column: &Expr, unknown: f64) -> f64 {
        let origin = self.origin(column);
        let statistics = origin.as_ref().and_then(Origin::statistics);
        statistics.map_or(unknown, |statistics| f64::from(statistics.null_fraction))
    }

    fn other(&self, conjunct: &Expr) -> f64 {
        let of = |condition: &Expr| self.selectivity(conjuncts_of(condition));
        match &conjunct.kind {
            ExprKind::And(_) => of(conjunct),
            ExprKind::Or(arms) => 1.0 - arms.iter().map(|arm| 1.0 - of(arm)).product::<f64>(),
            ExprKind::Not(operand) => 1.0 - of(operand),
            ExprKind::IsNull(operand) => self.nulls(operand, LIST),
            ExprKind::IsNotNull(operand) => 1.0 - self.nulls(operand, LIST),
            ExprKind::ArrayCompare {
                operator,
                all,
                left,
                array,
            } => {
                let listed = || self.share(left, &[array], |mut programs| programs.pop().map(Test::AnyOf));
                match (key_comparison(operator), all) {
                    (Some(Comparison::Equal), false) => listed().unwrap_or(LIST),
                    (Some(Comparison::NotEqual), true) => 1.0 - listed().unwrap_or(LIST),
                    _ => OTHER,
                }
            }
            ExprKind::Call { function, args } => match (Prefix::of(function), args.as_slice()) {
                (Some(prefix), [column, pattern]) => self.starting(column, prefix, pattern),
                (None, [column, document]) if function.name == "jsonb_contains" && !function.is_routine() => {
                    self.containing(column, document).unwrap_or(EQUAL)
                }
                (None, _)
                    if crate::inverted::Test::of(function, true)
                        .is_some_and(|test| test != crate::inverted::Test::IsLike)
                        || function.name == "jsonb_contained" =>
                {
                    EQUAL
                }
                (None, [column, pattern]) if function.name == "textnlike" && !function.is_routine() => {
                    (1.0 - self.starting(column, Prefix::Pattern, pattern) - self.nulls(column, 0.0)).max(0.0)
                }
                _ => OTHER,
            },
            _ => OTHER,
        }
    }

    fn starting(&self, column: &Expr, prefix: Prefix, pattern: &Expr) -> f64 {
        let test = |mut programs: Vec<Program>| Some(Test::Prefix(prefix, programs.pop()?));
        self.share(column, &[pattern], test).unwrap_or(LIST)
    }
}

/// Several equalities between two tables are taken for a foreign key: they have no more values than the smaller table has rows.
fn join_selectivity(mut pairs: Vec<[Origin; 2]>) -> f64 {
    let scans = |pair: &[Origin; 2]| pair.each_ref().map(|origin| origin.scan);
    pairs.sort_by_key(scans);
    let of_tables = |pairs: &[[Origin; 2]]| {
        let distinct = |pair: &[Origin; 2]| pair.iter().filter_map(|origin| origin.distinct()).fold(1.0, f64::max);
        let [left, right] = pairs[0].each_ref().map(|origin| rows_of_table(&origin.table));
        let combined = pairs.iter().map(distinct).product::<f64>().min(left.min(right));
        1.0 / pairs.iter().map(distinct).fold(combined, f64::max)
    };
    pairs.chunk_by(|a, b| scans(a) == scans(b)).map(of_tables).product()
}
