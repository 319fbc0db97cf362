//! GROUP BY and aggregates.

use std::sync::Arc;

use super::expressions::Expressions;
use super::{Builder, Built, Needed, internal};
use storage::Datum;

use crate::bound::visit::aggregate_exprs;
use crate::bound::{AggregateCall, ColumnId, Expr, ExprKind, OutputColumn, Rel, SetKind, SortKey};
use crate::eval::{Layout, OuterScope};
use crate::optimizer::estimate::filtered_scan;
use crate::optimizer::fold::conjunction;
use crate::relational::accumulate::AggregateProgram;
use crate::relational::operators::aggregate::AggregatePlan;
use crate::{SqlResult, Type};

/// Most aggregates of a query that are read from the ends of indexes.
const EXTREME_COUNT_MAX: usize = 32;

impl Builder<'_> {
    pub(super) fn aggregate(
        &mut self,
        input: &Rel,
        groups: &[(OutputColumn, Expr)],
        sets: &[Vec<usize>],
        aggregates: &[(OutputColumn, AggregateCall)],
        groupings: &[(OutputColumn, Vec<usize>)],
        scope: &mut OuterScope,
    ) -> Built {
        let mut needed = Needed::new();
        let mut is_repeatable = Self::is_repeatable(input);
        let mut note = |expr: &Expr| {
            needed.extend(expr.columns());
            is_repeatable &= !expr.is_volatile();
        };
        groups.iter().for_each(|(_, value)| note(value));
        for (_, call) in aggregates {
            aggregate_exprs(call, &mut note);
        }
        let first = match (groups, aggregates, sets) {
            ([], _, [] | [_]) if is_repeatable => self.extreme_rows(input, aggregates, &needed),
            _ => None,
        };
        let source = first.as_ref().unwrap_or(input);
        let input = self.build(source, &needed, scope)?;
        let mut layout = Layout::default();
        let mut expressions = self.expressions(input.layout(), scope);
        let (mut values, mut keys, mut programs) = (Vec::new(), Vec::new(), Vec::new());
        for (column, value) in groups {
            values.push(expressions.program(value)?);
            keys.push(expressions.key(value)?);
            layout.push(column.id);
        }
        for (column, call) in aggregates {
            programs.push(expressions.aggregate(call)?);
            layout.push(column.id);
        }
        for (column, _) in groupings {
            layout.push(column.id);
        }
        let subplans = expressions.finish();
        // An aggregation without GROUP BY has one group, even over no rows.
        let sets = if sets.is_empty() && groups.is_empty() {
            vec![Vec::new()]
        } else {
            sets.to_vec()
        };
        let groupings = groupings.iter().map(|(_, positions)| positions.clone()).collect();
        let plan = AggregatePlan {
            input,
            groups: values,
            keys,
            sets,
            aggregates: programs,
            groupings,
            subplans,
            layout,
            has_many_groups: self
                .estimator
                .has_many_groups(source, groups.iter().map(|(_, value)| value)),
        };
        let measure = self.measure();
        Ok(self.adaptive(Arc::new(plan), source, is_repeatable, measure))
    }
}

impl Builder<'_> {
    /// For aggregates that are all `min` or `max` of indexed values: the row that decides each, one after the other.
    fn extreme_rows(&self, input: &Rel, aggregates: &[(OutputColumn, AggregateCall)], needed: &Needed) -> Option<Rel> {
        let (scan, _) = filtered_scan(input).filter(|_| aggregates.len() <= EXTREME_COUNT_MAX)?;
        let columns = scan.columns.iter().map(|(column, _)| column.clone());
        let columns: Vec<OutputColumn> = columns.filter(|column| needed.contains(&column.id)).collect();
        let ids: Vec<ColumnId> = columns.iter().map(|column| column.id).collect();
        let rows: Option<Vec<Rel>> = aggregates
            .iter()
            .map(|(_, call)| self.extreme_row(input, call))
            .collect();
        rows?.into_iter().reduce(|left, right| Rel::SetOperation {
            kind: SetKind::Union,
            all: true,
            left: Box::new(left),
            left_columns: ids.clone(),
            right: Box::new(right),
            right_columns: ids.clone(),
            columns: columns.clone(),
        })
    }

    /// The one row that decides `min(x)` or `max(x)`, if it is at the end of an index.
    fn extreme_row(&self, input: &Rel, call: &AggregateCall) -> Option<Rel> {
        let descending = match call.function.name {
            "min" => false,
            "max" => true,
            _ => return None,
        };
        let ([value], None, true) = (call.args.as_slice(), &call.filter, call.order.is_empty()) else {
            return None;
        };
        let (scan, conjuncts) = filtered_scan(input)?;
        let mut conjuncts = conjuncts.to_vec();
        let key = |nulls_first| SortKey {
            expr: value.clone(),
            descending,
            nulls_first,
        };
        conjuncts.push(Expr {
            kind: ExprKind::IsNotNull(Box::new(value.clone())),
            ty: Type::BOOL,
            position: None,
        });
        let filtered = Rel::Filter {
            input: Box::new(Rel::Scan(scan.clone())),
            predicate: conjunction(conjuncts)?,
        };
        for nulls_first in [descending, !descending] {
            let keys = vec![key(nulls_first)];
            if self.in_order(&filtered, &keys, 1.0).is_none() {
                continue;
            }
            let sorted = Rel::Sort {
                input: Box::new(filtered),
                keys,
            };
            return Some(Rel::Limit {
                input: Box::new(sorted),
                limit: Some(Expr {
                    kind: ExprKind::Literal(Datum::Int8(1)),
                    ty: Type::INT8,
                    position: None,
                }),
                offset: None,
                with_ties: false,
            });
        }
        None
    }
}

impl Expressions<'_, '_> {
    /// Compiles an aggregate call.
    pub(super) fn aggregate(&mut self, call: &AggregateCall) -> SqlResult<AggregateProgram> {
        let make = AggregateProgram::maker(call.function)
            .ok_or_else(|| internal(&format!("function {} is not an aggregate", call.function.name)))?;
        Ok(AggregateProgram {
            function: call.function,
            make,
            args: self.programs(&call.args)?,
            arg_types: call.args.iter().map(|arg| arg.ty).collect(),
            result: call.ty,
            distinct: call.distinct,
            order: self.sort_keys(&call.order)?,
            filter: call.filter.as_ref().map(|filter| self.program(filter)).transpose()?,
            counts: call.function.name == "count",
        })
    }
}
