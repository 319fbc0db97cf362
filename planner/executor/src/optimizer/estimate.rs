//! Row counts and costs of relations. The unit of cost is one row of a table scan.

use super::comparisons::column_of;
use super::estimator::Estimator;
use super::order::is_equality;
use super::selectivity::conjuncts_of;
use crate::bound::visit::{for_each_child, for_each_input};
use crate::bound::{ColumnId, Expr, JoinKind, Rel, Scan};
use crate::catalog::{Index, IndexSource, Relation};
use crate::relational::build::system::{filtered_system_scan, system_condition};

/// Rows of a table that was never analyzed. An analyzed one counts as large from this size on; a smaller one may have grown
/// since, so its indexes are used as if nothing were known.
pub(crate) const LARGE_ROWS_MIN: f64 = 1000.0;

/// The cost of a row that is fetched by its key.
pub(crate) const FETCH_COST: f64 = 10.0;

/// The cost of one look-up of a join. It competes with the columnar engine, whose scans are faster.
pub(crate) const LOOKUP_COST: f64 = 30.0;

/// Left rows for which a join looks up the right ones, whatever the estimates say.
const LOOKUP_ROWS_MIN: f64 = 256.0;

/// Groups are many from this number on, unless each has this many rows.
const MANY_GROUPS_MIN: f64 = 5000.0;
const GROUP_ROWS_MIN: f64 = 20.0;

/// A LIMIT whose value is not known.
const UNKNOWN_LIMIT: f64 = 10.0;

/// Rows that a table is thought to hold.
pub fn rows_of_table(table: &Relation) -> f64 {
    // A table that was analyzed while empty has probably been loaded since.
    let rows = table.analyzed_row_count().filter(|rows| *rows > 0);
    rows.map_or(LARGE_ROWS_MIN, |rows| rows as f64)
}

/// A scan and its conditions, if a relation is no more than that.
pub(crate) fn filtered_scan(rel: &Rel) -> Option<(&Scan, &[Expr])> {
    match rel {
        Rel::Scan(scan) => Some((scan, &[])),
        Rel::Filter { input, predicate } => match &**input {
            Rel::Scan(scan) => Some((scan, conjuncts_of(predicate))),
            _ => None,
        },
        _ => None,
    }
}

/// Whether it reads a system relation's rows of a few relations.
fn is_catalog_lookup(rel: &Rel) -> bool {
    filtered_system_scan(rel).is_some_and(|(scan, conjuncts)| system_condition(scan, conjuncts).is_some())
}

impl Estimator<'_> {
    /// Rows that a relation is thought to give.
    pub(crate) fn rows(&self, rel: &Rel) -> f64 {
        planner_binder::depth::grow(|| self.count_rows(rel)).clamp(1.0, 1e30)
    }

    fn count_rows(&self, rel: &Rel) -> f64 {
        match rel {
            Rel::OneRow => 1.0,
            Rel::Scan(scan) => rows_of_table(&scan.table),
            Rel::SystemScan(_) | Rel::Modify(_) => LARGE_ROWS_MIN,
            Rel::CteRef { cte, .. } => self.cte_rows.borrow().get(cte).copied().unwrap_or(LARGE_ROWS_MIN),
            Rel::Values { rows, .. } => rows.len() as f64,
            Rel::FunctionScan { .. } => 100.0,
            Rel::Filter { .. } if is_catalog_lookup(rel) => 1.0,
            Rel::Filter { input, predicate } => self.rows(input) * self.selectivity(conjuncts_of(predicate)),
            Rel::Join {
                kind, left, right, on, ..
            } => self.join_rows(*kind, self.rows(left), self.rows(right), on.as_ref()),
            Rel::Aggregate { input, groups, .. } if !groups.is_empty() => {
                self.group_count(self.rows(input), groups.iter().map(|(_, value)| value))
            }
            Rel::Aggregate { .. } => 1.0,
            Rel::Limit { input, limit, .. } => self.rows(input).min(self.wanted(limit.as_ref(), None)),
            Rel::SetOperation { left, right, .. } => self.rows(left) + self.rows(right),
            Rel::With { body, .. } => self.rows(body),
            Rel::Project { input, .. }
            | Rel::ProjectSet { input, .. }
            | Rel::Window { input, .. }
            | Rel::Sort { input, .. }
            | Rel::Distinct { input, .. }
            | Rel::LockRows { input, .. } => self.rows(input),
        }
    }

    fn join_rows(&self, kind: JoinKind, left: f64, right: f64, on: Option<&Expr>) -> f64 {
        let Some(conjuncts) = on.map(conjuncts_of) else {
            return match kind {
                JoinKind::Semi | JoinKind::Anti => left / 2.0,
                _ => left * right,
            };
        };
        let partners = self.knows_join(conjuncts).then(|| right * self.selectivity(conjuncts));
        match (kind, partners) {
            (JoinKind::Semi | JoinKind::Anti, None) => left / 2.0,
            (_, None) => left.max(right),
            (JoinKind::Semi, Some(partners)) => left * partners.min(1.0),
            (JoinKind::Anti, Some(partners)) => left * (1.0 - partners).max(0.05),
            (JoinKind::Inner | JoinKind::Cross, Some(partners)) => left * partners,
            (JoinKind::Left, Some(partners)) => left * partners.max(1.0),
            (JoinKind::Right | JoinKind::Full, Some(partners)) => (left * partners).max(left).max(right),
        }
    }

    /// The number of different values of some keys among so many rows.
    pub(crate) fn group_count<'e>(&self, rows: f64, keys: impl Iterator<Item = &'e Expr>) -> f64 {
        let distinct: Option<f64> = keys.map(|key| self.origin(key)?.distinct()).product();
        distinct.unwrap_or(rows / 5.0).min(rows).max(1.0)
    }

    /// Whether the groups of a relation are known to be many, and small.
    pub(crate) fn has_many_groups<'e>(&self, input: &Rel, keys: impl Iterator<Item = &'e Expr>) -> bool {
        let known: f64 = keys.filter_map(|key| self.origin(key)?.distinct()).product();
        known > MANY_GROUPS_MIN && known * GROUP_ROWS_MIN > self.rows(input)
    }

    /// Rows that LIMIT and OFFSET take from their input.
    pub(crate) fn wanted(&self, limit: Option<&Expr>, offset: Option<&Expr>) -> f64 {
        let skipped = offset
            .and_then(|offset| self.count(offset))
            .filter(|rows| rows.is_finite());
        let limit = limit.map_or(f64::INFINITY, |limit| self.count(limit).unwrap_or(UNKNOWN_LIMIT));
        limit + skipped.unwrap_or(0.0)
    }

    /// The cost of reading the tables of a relation, each by the best index that its conditions can use.
    pub(crate) fn read_cost(&self, rel: &Rel) -> f64 {
        let Some((scan, conjuncts)) = filtered_scan(rel) else {
            let mut cost = 0.0;
            for_each_input(rel, &mut |input| cost += self.read_cost(input));
            return if cost > 0.0 { cost } else { self.rows(rel) };
        };
        let through = |column: &ColumnId| {
            let own = conjuncts
                .iter()
                .filter(|conjunct| self.indexed_column(conjunct) == Some(*column));
            self.selectivity(own) * FETCH_COST
        };
        let indexed: Vec<_> = conjuncts
            .iter()
            .filter_map(|conjunct| self.indexed_column(conjunct))
            .collect();
        let by_prefix = (scan.table.indexes.iter())
            .filter(|index| index.is_complete_btree() && index.predicate.is_none() && index.keys.len() > 1)
            .map(|index| self.prefix_share(scan, index, conjuncts) * FETCH_COST);
        rows_of_table(&scan.table) * indexed.iter().map(through).chain(by_prefix).fold(1.0, f64::min)
    }

    /// The share of an index that is left by equalities on its first keys, and by any conditions on the next.
    fn prefix_share(&self, scan: &Scan, index: &Index, conjuncts: &[Expr]) -> f64 {
        let mut used: Vec<&Expr> = Vec::new();
        for key in &index.keys {
            let is_key = |position: u16| matches!(key.source, IndexSource::Column(column) if column == position);
            let Some((column, _)) = scan.columns.iter().find(|(_, position)| is_key(*position)) else {
                break;
            };
            let tests_key = |conjunct: &&Expr| {
                let mut is_tested = false;
                for_each_child(conjunct, &mut |operand| {
                    is_tested |= column_of(operand) == Some(column.id)
                });
                is_tested && conjunct.columns().len() == 1
            };
            let start = used.len();
            used.extend(conjuncts.iter().filter(tests_key));
            if !used[start..].iter().any(|conjunct| is_equality(conjunct)) {
                break;
            }
        }
        match used.is_empty() {
            true => 1.0,
            false => self.selectivity(used),
        }
    }

    /// Left rows up to which looking up their partners is cheaper than reading the right side of a join.
    pub(crate) fn lookup_rows_max(&self, right: &Rel) -> f64 {
        match self.has_large_table() {
            true => (self.read_cost(right) / LOOKUP_COST).max(LOOKUP_ROWS_MIN),
            false => LOOKUP_ROWS_MIN,
        }
    }

    /// Whether an index finds rows by the value of an expression.
    pub(crate) fn is_indexed(&self, value: &Expr) -> bool {
        self.origin(value)
            .is_some_and(|origin| origin.indexes().next().is_some())
    }

    /// The indexed column that a condition tests directly.
    fn indexed_column(&self, conjunct: &Expr) -> Option<ColumnId> {
        let mut found = None;
        for_each_child(conjunct, &mut |operand| {
            if found.is_none() && self.is_indexed(operand) {
                found = column_of(operand);
            }
        });
        found
    }
}
