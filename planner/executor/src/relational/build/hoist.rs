//! Subqueries and SQL functions as values of an index: `id = (SELECT …)`. They are computed once, before the scan, and reach it
//! as outer columns.

use std::sync::Arc;

use super::conditions::{names_scan, runs_query};
use super::expressions::next_planned_column;
use super::{Builder, Built, Needed};
use crate::Type;
use crate::bound::visit::for_each_expr;
use crate::bound::{ColumnId, Comparison, Expr, ExprKind, Rel, Scan, Subquery, SubqueryKind};
use crate::eval::{Layout, OuterScope};
use crate::functions::Volatility;
use crate::optimizer::comparisons::key_comparison;
use crate::optimizer::inline::outer_columns;
use crate::relational::operators::with_values::WithValuesPlan;
use crate::types;

/// The conditions of a scan, with columns in the place of some values.
pub(super) struct Hoisted {
    conjuncts: Vec<Expr>,
    values: Vec<(ColumnId, Expr)>,
}

impl Builder<'_> {
    /// Takes out the subqueries that the best index can use. Others stay, and are run only if a row gets as far as them.
    pub(super) fn hoist(&self, scan: &Scan, conjuncts: &[Expr]) -> Option<Hoisted> {
        let mut found: Vec<_> = conjuncts.iter().map(|conjunct| hoist_value(conjunct, scan)).collect();
        if found.iter().all(Option::is_none) {
            return None;
        }
        let replaced = |found: &[Option<(Expr, (ColumnId, Expr))>]| -> Vec<Expr> {
            let both = found.iter().zip(conjuncts);
            both.map(|(found, written)| found.as_ref().map_or(written, |(conjunct, _)| conjunct).clone())
                .collect()
        };
        let access = self
            .choose_access(scan, &replaced(&found), &mut OuterScope::default())
            .ok()?;
        for (number, found) in found.iter_mut().enumerate() {
            found.take_if(|_| !access.conditions().contains(&number));
        }
        let conjuncts = replaced(&found);
        let values: Vec<_> = found.into_iter().flatten().map(|(_, value)| value).collect();
        (!values.is_empty()).then_some(Hoisted { conjuncts, values })
    }

    /// Takes out a subquery that gives the vector whose neighbours are searched for.
    pub(super) fn hoist_vector(&mut self, conjuncts: &[Expr]) -> Option<Hoisted> {
        let query = &mut self.nearest.as_mut().filter(|demand| runs_query(&demand.query))?.query;
        Some(Hoisted {
            conjuncts: conjuncts.to_vec(),
            values: vec![replace_by_column(query)],
        })
    }

    /// Compiles a scan behind the values that were taken out of it.
    pub(super) fn hoisted_scan(
        &mut self,
        scan: &Scan,
        hoisted: &Hoisted,
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> Built {
        let (nothing, mut inner) = (Layout::default(), OuterScope::default());
        // It is meant for this scan, not for those of the subqueries.
        let nearest = self.nearest.take();
        let mut expressions = self.expressions(&nothing, scope);
        let mut values = Vec::new();
        for (column, value) in &hoisted.values {
            inner.slot(*column);
            values.push(expressions.program(value)?);
        }
        let subplans = expressions.finish();
        self.nearest = nearest;
        for (column, value) in &hoisted.values {
            self.note_lookup_value(*column, value);
        }
        let input = self.scan_as_written(scan, &hoisted.conjuncts, needed, &mut inner)?;
        let passed = inner.columns()[values.len()..].iter();
        Ok(Arc::new(WithValuesPlan {
            input,
            values,
            subplans,
            passed: passed.map(|column| scope.slot(*column)).collect(),
        }))
    }
}

/// A conjunct with a column in the place of its subquery, and that column's value.
fn hoist_value(conjunct: &Expr, scan: &Scan) -> Option<(Expr, (ColumnId, Expr))> {
    if !runs_query(conjunct) {
        return None;
    }
    let mut conjunct = match &conjunct.kind {
        ExprKind::Subquery(subquery) => as_array_compare(subquery)?,
        ExprKind::Call { .. } | ExprKind::ArrayCompare { .. } => conjunct.clone(),
        _ => return None,
    };
    let value = match &mut conjunct.kind {
        ExprKind::Call { args, .. } => args.iter_mut().find(|arg| runs_query(arg) && !names_scan(arg, scan))?,
        ExprKind::ArrayCompare { array, .. } if runs_query(array) => array,
        _ => return None,
    };
    if names_scan(value, scan) || !is_computed_once(value) {
        return None;
    }
    let value = replace_by_column(value);
    Some((conjunct, value))
}

/// Puts a new column in the place of a value, and returns both.
fn replace_by_column(value: &mut Expr) -> (ColumnId, Expr) {
    let id = next_planned_column();
    let column = Expr {
        kind: ExprKind::Column(id),
        ty: value.ty,
        position: value.position,
    };
    (id, std::mem::replace(value, column))
}

/// Whether a value is the same for all rows. A subquery without outer columns runs once, even if it is volatile.
fn is_computed_once(value: &Expr) -> bool {
    let mut is_same = true;
    for_each_expr(value, &mut |expr| match &expr.kind {
        ExprKind::Call { function, .. } => is_same &= function.volatility != Volatility::Volatile,
        ExprKind::Subquery(subquery) => {
            is_same &= !subquery.rel.is_volatile() || outer_columns(&subquery.rel).is_empty()
        }
        _ => {}
    });
    is_same
}

/// `x IN (SELECT … LIMIT n)` as `x = ANY (ARRAY(SELECT … LIMIT n))`. Such a subquery is no join if it locks rows.
fn as_array_compare(subquery: &Subquery) -> Option<Expr> {
    let SubqueryKind::Quantified { all: false, test } = &subquery.kind else {
        return None;
    };
    let ExprKind::Call { function, args } = &test.kind else {
        return None;
    };
    let ([left, right], [column]) = (args.as_slice(), subquery.columns.as_slice()) else {
        return None;
    };
    let is_plain = matches!(right.kind, ExprKind::Column(own) if own == *column) && !left.columns().contains(column);
    if !is_plain || key_comparison(function) != Some(Comparison::Equal) || !has_limit(&subquery.rel) {
        return None;
    }
    let array = Expr {
        ty: Type::new(types::array_of(right.ty.oid)?),
        kind: ExprKind::Subquery(Box::new(Subquery {
            kind: SubqueryKind::Array,
            rel: subquery.rel.clone(),
            columns: vec![*column],
        })),
        position: test.position,
    };
    let kind = ExprKind::ArrayCompare {
        operator: function,
        all: false,
        left: Box::new(left.clone()),
        array: Box::new(array),
    };
    Some(Expr {
        kind,
        ty: Type::BOOL,
        position: test.position,
    })
}

fn has_limit(rel: &Rel) -> bool {
    match rel {
        Rel::Project { input, .. } => has_limit(input),
        other => matches!(other, Rel::Limit { limit: Some(_), .. }),
    }
}
