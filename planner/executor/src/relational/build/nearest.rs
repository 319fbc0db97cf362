//! `ORDER BY column <-> vector LIMIT n`, which lets a scan leave out all but the nearest rows of an HNSW index.

use super::Builder;
use super::conditions::{is_known, names_scan};
use super::index_use::value_program;
use super::keys::IndexView;
use crate::SqlResult;
use crate::bound::{Expr, ExprKind, Rel, Scan, SortKey};
use crate::catalog::{IndexMethod, OperatorClass};
use crate::eval::OuterScope;
use crate::optimizer::comparisons::column_of;
use crate::optimizer::estimate::{filtered_scan, rows_of_table};
use crate::optimizer::estimator::is_large;
use crate::optimizer::fold::substitute;
use crate::relational::access::Access;
use crate::vector::{self, Definition, NearestAccess};

/// Up to so many rows that another index names are all measured.
const MEASURED_ROWS_MAX: f64 = 2000.0;

/// What a sort wants of the scan below it.
pub(super) struct Demand {
    class: OperatorClass,
    column: Expr,
    pub(super) query: Expr,
    counts: Vec<Expr>,
}

impl Builder<'_> {
    /// The demand of a sort with a LIMIT and an OFFSET, if nothing between it and a scan drops rows.
    pub(super) fn nearest_demand(
        &self,
        mut input: &Rel,
        key: &SortKey,
        (limit, offset): (&Expr, Option<&Expr>),
    ) -> Option<Demand> {
        let mut distance = key.expr.clone();
        while let Rel::Project { input: below, columns } = input {
            substitute(
                &mut distance,
                &columns
                    .iter()
                    .map(|(column, value)| (column.id, value.clone()))
                    .collect(),
            );
            input = below;
        }
        let ExprKind::Call { function, args } = &distance.kind else {
            return None;
        };
        let (class, [left, right]) = (vector::class_of(function)?, args.as_slice()) else {
            return None;
        };
        let (scan, conjuncts) = filtered_scan(input)?;
        let (column, query) = [(left, right), (right, left)]
            .into_iter()
            .find(|(_, query)| !query.is_volatile() && !names_scan(query, scan))?;
        let counts: Vec<Expr> = [limit].into_iter().chain(offset).cloned().collect();
        let has_index = scan
            .table
            .indexes
            .iter()
            .any(|index| index.keys[0].class == Some(class));
        let is_usable = has_index
            && scan.members.is_none()
            && !key.descending
            && !key.nulls_first
            && counts.iter().all(|count| is_known(count, scan));
        (is_usable && column_of(column).is_some() && self.hoist(scan, conjuncts).is_none()).then(|| Demand {
            class,
            column: column.clone(),
            query: query.clone(),
            counts,
        })
    }

    /// The path through an HNSW index, if the sort above wants one and it beats the path for the conditions alone.
    pub(super) fn nearest_access(
        &mut self,
        scan: &Scan,
        conjuncts: &[Expr],
        rival: &Access,
        scope: &mut OuterScope,
    ) -> SqlResult<Option<Access>> {
        let Some(demand) = self.nearest.take() else {
            return Ok(None);
        };
        let named = || {
            rows_of_table(&scan.table)
                * self
                    .estimator
                    .selectivity(rival.conditions().iter().map(|at| &conjuncts[*at]))
        };
        if !matches!(rival, Access::Full) && (!is_large(&scan.table) || named() <= MEASURED_ROWS_MAX) {
            return Ok(None);
        }
        let views = IndexView::of_method(scan, self.session, |method| matches!(method, IndexMethod::Hnsw { .. }));
        let view = views
            .iter()
            .find(|view| view.index.keys[0].class == Some(demand.class) && view.is_key(0, &demand.column));
        let Some(definition) = view
            .map(|view| Definition::of(&scan.table, view.index, self.session))
            .transpose()?
            .flatten()
        else {
            return Ok(None);
        };
        Ok(Some(Access::Nearest(Box::new(NearestAccess {
            definition,
            query: value_program(&demand.query, scope)?,
            counts: demand
                .counts
                .iter()
                .map(|count| value_program(count, scope))
                .collect::<SqlResult<_>>()?,
        }))))
    }
}
