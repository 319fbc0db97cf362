//! What a plan is expected to cost in each engine, in nanoseconds.

use super::Builder;
use crate::bound::visit::for_each_own_expr;
use crate::bound::{Expr, Rel};
use crate::optimizer::estimate::{FETCH_COST, filtered_scan, rows_of_table};
use crate::optimizer::order::is_equality;
use crate::optimizer::selectivity::conjuncts_of;
use crate::relational::adaptive::{COLUMNAR_ROWS_MIN, EngineCosts};

/// The cost of something for one row: in the row engine, and in the columnar engine.
struct PerRow(f64, f64);

/// A row of a table scan that the column cache has.
const SCANNED: PerRow = PerRow(5.0, 5.0);
/// A row that a scan returns.
const RETURNED: PerRow = PerRow(80.0, 5.0);
const FETCHED: PerRow = PerRow(1000.0, 1050.0);
/// Rows of a table from which on most look-ups miss the caches, and what they cost then, as a multiple.
const UNCACHED_ROWS_MIN: f64 = 1e6;
const UNCACHED_FACTOR: f64 = 10.0;
const LOOKED_UP: PerRow = PerRow(2000.0, 0.0);
const HASHED: PerRow = PerRow(200.0, 25.0);
const PROBED: PerRow = PerRow(80.0, 8.0);
const JOINED: PerRow = PerRow(60.0, 15.0);
/// A row that is sorted or aggregated.
const REDUCED: PerRow = PerRow(120.0, 25.0);

impl EngineCosts {
    fn add(&mut self, rows: f64, PerRow(by_rows, by_columns): PerRow) {
        self.rows += rows * by_rows;
        self.columns += rows * by_columns;
    }
}

impl Builder<'_> {
    /// The costs of sorting or aggregating a relation; `None` unless statistics show a table scan that is worth columns.
    pub(super) fn engine_costs(&self, input: &Rel) -> Option<EngineCosts> {
        if !self.estimator.has_large_table() || self.depth > 0 {
            return None;
        }
        let mut costs = EngineCosts::default();
        self.add_costs(input, &mut costs)?;
        costs.add(self.estimator.rows(input), REDUCED);
        (costs.largest_scan >= COLUMNAR_ROWS_MIN as f64).then_some(costs)
    }

    /// `None` if a table has no statistics.
    fn add_costs(&self, rel: &Rel, costs: &mut EngineCosts) -> Option<()> {
        let mut has_subquery = false;
        for_each_own_expr(rel, &mut |expr| has_subquery |= expr.has_subquery());
        if let Some((scan, _)) = filtered_scan(rel) {
            scan.table.analyzed_row_count()?;
            let (read, all) = (self.estimator.read_cost(rel), rows_of_table(&scan.table));
            if read < all {
                costs.add(read / FETCH_COST, FETCHED);
                return Some(());
            }
            costs.add(all, SCANNED);
            let returned = if has_subquery {
                PerRow(RETURNED.0, 2.0 * RETURNED.0)
            } else {
                RETURNED
            };
            costs.add(self.estimator.rows(rel), returned);
            costs.largest_scan = costs.largest_scan.max(all);
            return Some(());
        }
        planner_binder::depth::grow(|| match rel {
            // The row engine computes it in both cases.
            _ if has_subquery => Some(()),
            Rel::Filter { input, .. } | Rel::Project { input, .. } => self.add_costs(input, costs),
            Rel::Aggregate { input, .. } | Rel::Sort { input, .. } => {
                costs.add(self.estimator.rows(input), REDUCED);
                self.add_costs(input, costs)
            }
            Rel::Join {
                left,
                right,
                on,
                lateral: false,
                ..
            } => self.add_join(rel, (left, right), on.as_ref(), costs),
            _ => Some(()),
        })
    }

    fn add_join(
        &self,
        join: &Rel,
        (left, right): (&Rel, &Rel),
        on: Option<&Expr>,
        costs: &mut EngineCosts,
    ) -> Option<()> {
        let [left_rows, right_rows, rows] = [left, right, join].map(|rel| self.estimator.rows(rel));
        self.add_costs(left, costs)?;
        let before = costs.rows;
        self.add_costs(right, costs)?;
        costs.rows += right_rows * HASHED.0 + left_rows * PROBED.0;
        costs.columns += left_rows.min(right_rows) * HASHED.1 + left_rows.max(right_rows) * PROBED.1;
        if left_rows <= self.estimator.lookup_rows_max(right) && self.can_look_up(left, right, on) {
            costs.rows = before + self.lookup_cost(left_rows, right, on, rows);
            costs.avoided_rows += self.estimator.read_cost(right);
        }
        costs.add(rows, JOINED);
        Some(())
    }

    /// The cost of looking up partners. Every row with the key is fetched, also those that other conditions then reject.
    fn lookup_cost(&self, left_rows: f64, right: &Rel, on: Option<&Expr>, joined_rows: f64) -> f64 {
        let table_rows = filtered_scan(right).map_or(0.0, |(scan, _)| rows_of_table(&scan.table));
        let conjuncts = on.map(conjuncts_of).unwrap_or_default().iter();
        let keys: Vec<Expr> = conjuncts.filter(|conjunct| is_equality(conjunct)).cloned().collect();
        let fetched = match self.estimator.knows_join(&keys) {
            true => joined_rows.max(left_rows * table_rows * self.estimator.selectivity(&keys)),
            false => joined_rows,
        };
        let factor = if table_rows < UNCACHED_ROWS_MIN {
            1.0
        } else {
            UNCACHED_FACTOR
        };
        (left_rows * LOOKED_UP.0 + fetched * FETCHED.0 / 2.0) * factor
    }
}
