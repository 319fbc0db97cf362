//! ORDER BY and LIMIT.

use std::sync::Arc;

use super::ordered::Ordered;
use super::{Builder, Built, Needed, internal, project_needs};
use crate::bound::{Expr, Rel, SortKey};
use crate::eval::{Layout, OuterScope};
use crate::explain::node::address;
use crate::relational::operators::limit::LimitPlan;
use crate::relational::operators::sort::SortPlan;

/// Leading sort keys that an index is looked for, at most.
const PRESORTED_KEYS_MAX: usize = 4;

/// LIMIT and OFFSET, if a sort need keep no more rows than their sum; and how many rows are thought to be wanted.
type Demand<'e> = (Option<(&'e Expr, Option<&'e Expr>)>, f64);

impl Builder<'_> {
    pub(super) fn sort(
        &mut self,
        input: &Rel,
        keys: &[SortKey],
        (top, wanted): Demand<'_>,
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> Built {
        if let Some(Ordered { rel, order }) = self.in_order(input, keys, wanted) {
            return self.build_in_order(&rel, &order, needed, scope);
        }
        let mut needed = needed.clone();
        keys.iter().for_each(|key| needed.extend(key.expr.columns()));
        let is_repeatable = Self::is_repeatable(input) && !keys.iter().any(|key| key.expr.is_volatile());
        let presorted = (top.is_some() && is_repeatable).then(|| self.presorted(input, keys, wanted));
        let presorted = presorted.flatten();
        let nearest = top
            .filter(|_| is_repeatable && presorted.is_none())
            .and_then(|top| self.nearest_demand(input, keys.first()?, top));
        let is_repeatable = is_repeatable && nearest.is_none();
        self.nearest = nearest;
        let (source, presorted) = match presorted {
            Some((Ordered { rel, order }, count)) => (self.build_in_order(&rel, &order, &needed, scope)?, count),
            None => (self.build(input, &needed, scope)?, 0),
        };
        self.nearest = None;
        let mut expressions = self.expressions(source.layout(), scope);
        let keys = expressions.sort_keys(keys)?;
        let top = match top {
            Some((limit, offset)) => Some((
                expressions.program(limit)?,
                offset.map(|offset| expressions.program(offset)).transpose()?,
            )),
            None => None,
        };
        let subplans = expressions.finish();
        let measure = self.measure();
        let plan = SortPlan {
            input: source,
            keys,
            top,
            presorted,
            subplans,
            measure: measure.clone(),
        };
        Ok(self.adaptive(Arc::new(plan), input, is_repeatable, measure))
    }

    pub(super) fn limit(
        &mut self,
        input: &Rel,
        limit: Option<&Expr>,
        offset: Option<&Expr>,
        with_ties: bool,
        needed: &Needed,
        scope: &mut OuterScope,
    ) -> Built {
        let keys = sort_keys_below(input).filter(|_| with_ties).unwrap_or(&[]);
        let mut needed = needed.clone();
        keys.iter().for_each(|key| needed.extend(key.expr.columns()));
        let top = limit.filter(|limit| !with_ties && !limit.is_volatile() && !limit.has_subquery());
        let top = top.filter(|_| offset.is_none_or(|offset| !offset.is_volatile() && !offset.has_subquery()));
        let (whole, sort) = (input, streamed_sort(input));
        let wanted = sort.map_or(f64::INFINITY, |_| self.estimator.wanted(limit, offset));
        let plan = match (input, top) {
            (Rel::Sort { input, keys }, Some(limit)) => {
                let sorted = self.sort(input, keys, (Some((limit, offset)), wanted), &needed, scope)?;
                self.describe(whole, sorted)
            }
            (Rel::Project { input, columns }, Some(limit)) if matches!(**input, Rel::Sort { .. }) => {
                let below = &**input;
                let Rel::Sort { input, keys } = below else {
                    return Err(internal("a sort was just seen"));
                };
                let sorted = self.sort(
                    input,
                    keys,
                    (Some((limit, offset)), wanted),
                    &project_needs(columns, &needed),
                    scope,
                )?;
                let sorted = self.describe(below, sorted);
                let projected = self.project_over(sorted, columns, &needed, scope)?;
                self.describe(whole, projected)
            }
            _ => {
                self.limited_sort = sort.map(|sort| (address(sort), wanted));
                self.build(input, &needed, scope)?
            }
        };
        let mut expressions = self.expressions(plan.layout(), scope);
        let ties = match with_ties {
            true => Some(expressions.sort_keys(keys)?.into_iter().map(|key| key.value).collect()),
            false => None,
        };
        let empty = Layout::default();
        let subplans = expressions.pause();
        let mut counts = self.expressions_after(&empty, scope, subplans);
        let limit = limit.map(|limit| counts.program(limit)).transpose()?;
        let offset = offset.map(|offset| counts.program(offset)).transpose()?;
        let subplans = counts.finish();
        Ok(Arc::new(LimitPlan {
            input: plan,
            limit,
            offset,
            ties,
            subplans,
        }))
    }

    /// An input that is ordered by the first keys, and how many those are. Only the rows that tie in them are left to sort.
    fn presorted(&self, input: &Rel, keys: &[SortKey], wanted: f64) -> Option<(Ordered, usize)> {
        let rows = self.estimator.rows(input);
        let mut counts = (1..keys.len().min(PRESORTED_KEYS_MAX + 1)).rev();
        counts.find_map(|count| {
            let ties = rows
                / self
                    .estimator
                    .group_count(rows, keys[..count].iter().map(|key| &key.expr));
            Some((self.in_order(input, &keys[..count], wanted + ties)?, count))
        })
    }
}

/// The sort whose rows reach a LIMIT one by one.
fn streamed_sort(rel: &Rel) -> Option<&Rel> {
    match rel {
        Rel::Sort { .. } => Some(rel),
        Rel::Project { input, .. } | Rel::LockRows { input, .. } => streamed_sort(input),
        _ => None,
    }
}

fn sort_keys_below(rel: &Rel) -> Option<&[SortKey]> {
    match rel {
        Rel::Sort { keys, .. } => Some(keys),
        Rel::Project { input, .. }
        | Rel::ProjectSet { input, .. }
        | Rel::Distinct { input, .. }
        | Rel::LockRows { input, .. } => sort_keys_below(input),
        _ => None,
    }
}
