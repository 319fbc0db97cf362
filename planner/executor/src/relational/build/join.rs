//! Joins: by hash where there is an equality, by nested loop otherwise, by running the right side again where it is lateral.

use std::sync::Arc;

use super::ordered::Order;
use super::system::{filtered_system_scan, system_condition};
use super::{Builder, Built, Needed, internal};
use crate::bound::visit::for_each_input;
use crate::bound::{ColumnId, Comparison, Expr, ExprKind, FunctionCall, JoinKind, Rel};
use crate::eval::compile::{is_plain_equality, plain_comparison};
use crate::eval::{Layout, OuterScope};
use crate::optimizer::estimate::filtered_scan;
use crate::optimizer::fold::{conjunction, split_conjuncts};
use crate::optimizer::push::{can_look_up, push};
use crate::optimizer::selectivity::conjuncts_of;
use crate::relational::operators::dependent_join::DependentJoinPlan;
use crate::relational::operators::hash_join::HashJoinPlan;
use crate::relational::operators::nested_loop::NestedLoopPlan;
use crate::relational::plan::Plan;
use crate::types::oid;
use crate::{SqlResult, Type};

/// An equality between the sides of a join.
pub(super) struct Pair {
    pub(super) left: Expr,
    pub(super) right: Expr,
    function: &'static crate::functions::Function,
}

impl Builder<'_> {
    /// Compiles a join. With an `order`, its left side is read in that order, and the join keeps it.
    pub(super) fn join(&mut self, join: &Rel, order: Option<&Order>, needed: &Needed, scope: &mut OuterScope) -> Built {
        let Rel::Join {
            kind,
            left,
            right,
            on,
            lateral,
        } = join
        else {
            return Err(internal("a relation that is no join was taken for one"));
        };
        let (kind, on) = (*kind, on.as_ref());
        let mut below = needed.clone();
        on.iter().for_each(|on| below.extend(on.columns()));
        // Unnesting a value of each row needs no operator to be opened for each.
        if let (JoinKind::Inner | JoinKind::Cross, Rel::FunctionScan { calls, ordinality }, None) = (kind, &**right, on)
            && *lateral
            && calls.iter().all(|(call, _)| is_plain_call(call))
        {
            below.extend(calls.iter().flat_map(|(call, _)| &call.args).flat_map(Expr::columns));
            let left = self.left_side(left, order, &below, scope)?;
            return self.function_scan(left, calls, ordinality.as_ref(), scope);
        }
        if *lateral {
            return self.dependent_join(kind, (left, order), right, on, below, scope);
        }
        let left_plan = self.left_side(left, order, &below, scope)?;
        let right_plan = self.build(right, &below, scope)?;
        let (left_layout, right_layout) = (left_plan.layout().clone(), right_plan.layout().clone());
        let (mut pairs, mut rest) = (Vec::new(), Vec::new());
        for conjunct in on.cloned().into_iter().flat_map(split_conjuncts) {
            match equality(&conjunct, &left_layout, &right_layout) {
                Some(pair) => pairs.push(pair),
                None => rest.push(conjunct),
            }
        }
        let both = left_layout.concat(&right_layout);
        let layout = if matches!(kind, JoinKind::Semi | JoinKind::Anti) {
            left_layout.clone()
        } else {
            both.clone()
        };
        if pairs.is_empty() {
            let mut expressions = self.expressions(&both, scope);
            let on = expressions.programs(&rest)?;
            let subplans = expressions.finish();
            return Ok(Arc::new(NestedLoopPlan {
                kind,
                left: left_plan,
                right: right_plan,
                on,
                subplans,
                layout,
            }));
        }
        let lookup = self.lookup(kind, right, &pairs, &right_layout, scope)?;
        let mut expressions = self.expressions(&left_layout, scope);
        let left_keys = pairs
            .iter()
            .map(|pair| expressions.key(&pair.left))
            .collect::<SqlResult<_>>()?;
        let paused = expressions.pause();
        let mut expressions = self.expressions_after(&right_layout, scope, paused);
        let right_keys = pairs
            .iter()
            .map(|pair| expressions.key(&pair.right))
            .collect::<SqlResult<_>>()?;
        let paused = expressions.pause();
        let mut expressions = self.expressions_after(&both, scope, paused);
        let on = expressions.programs(&rest)?;
        let subplans = expressions.finish();
        let (lookup, lookup_outer) = lookup.unzip();
        let lookup_rows_max = match (order, &lookup) {
            (Some(_), Some(_)) => usize::MAX,
            (Some(_), None) => return Err(internal("a join that keeps an order has no index")),
            (None, Some(_)) => (self.estimator.lookup_rows_max(right) as usize).min(usize::MAX - 1),
            (None, None) => 0,
        };
        Ok(Arc::new(HashJoinPlan {
            kind,
            left: left_plan,
            right: right_plan,
            left_keys,
            right_keys,
            on,
            subplans,
            lookup,
            lookup_rows_max,
            is_left_smaller: self.estimator.has_large_table() && self.estimator.rows(left) < self.estimator.rows(right),
            lookup_outer: lookup_outer.unwrap_or_default(),
            layout,
        }))
    }

    /// The right side as a function of the left keys, if an index can find its rows by them. The keys are the first outer
    /// columns of that plan.
    fn lookup(
        &mut self,
        kind: JoinKind,
        right: &Rel,
        pairs: &[Pair],
        layout: &Layout,
        scope: &mut OuterScope,
    ) -> SqlResult<Option<(Arc<dyn Plan>, Vec<usize>)>> {
        let Some(filtered) = self
            .looked_up(right, pairs)
            .or_else(|| looked_up_in_catalog(right, pairs))
            .filter(|_| !matches!(kind, JoinKind::Right | JoinKind::Full))
        else {
            return Ok(None);
        };
        let mut inner = OuterScope::default();
        for (number, pair) in pairs.iter().enumerate() {
            inner.slot(key_column(number));
            self.note_lookup_value(key_column(number), &pair.left);
        }
        // What stands above the scan depends on an outer row, like a correlated subquery.
        let depth = usize::from(filtered_scan(right).or(filtered_system_scan(right)).is_none());
        self.depth += depth;
        let plan = self.build_exactly(&filtered, layout.columns(), &mut inner);
        self.depth -= depth;
        let plan = plan?;
        let outer = inner.columns()[pairs.len()..]
            .iter()
            .map(|column| scope.slot(*column))
            .collect();
        Ok(Some((plan, outer)))
    }

    /// Whether an index finds the right rows of a join by the left ones.
    pub(super) fn can_look_up(&self, left: &Rel, right: &Rel, on: Option<&Expr>) -> bool {
        let (left_layout, right_layout) = (Layout::new(left.output_columns()), Layout::new(right.output_columns()));
        let conjuncts = on.map_or(&[][..], conjuncts_of).iter();
        let pairs: Vec<Pair> = conjuncts
            .filter_map(|conjunct| equality(conjunct, &left_layout, &right_layout))
            .collect();
        self.looked_up(right, &pairs).is_some()
    }

    /// The rows of the right side that have the values of the [key columns](key_column), if every scan in it has an index for them.
    fn looked_up(&self, right: &Rel, pairs: &[Pair]) -> Option<Rel> {
        if pairs.is_empty() || !can_look_up(right) {
            return None;
        }
        let mut conjuncts = key_conditions(pairs);
        let filtered = match filtered_scan(right) {
            Some((scan, own)) => {
                conjuncts.extend_from_slice(own);
                Rel::Filter {
                    input: Box::new(Rel::Scan(scan.clone())),
                    predicate: conjunction(conjuncts)?,
                }
            }
            None => push(self.estimator, right.clone(), conjuncts),
        };
        self.has_index_for_keys(&filtered, pairs.len()).then_some(filtered)
    }

    fn has_index_for_keys(&self, rel: &Rel, key_count: usize) -> bool {
        let Some((scan, conjuncts)) = filtered_scan(rel) else {
            let mut has_index = true;
            for_each_input(rel, &mut |input| {
                has_index = has_index && self.has_index_for_keys(input, key_count)
            });
            return has_index;
        };
        // Children of INHERITS need not have the indexes of their parent.
        let is_inherited = scan.members.is_some() && !scan.table.is_partitioned();
        let names_key = |number: &usize| {
            let columns = conjuncts[*number].columns();
            (0..key_count).any(|key| columns.contains(&key_column(key)))
        };
        let access = self.choose_access(scan, conjuncts, &mut OuterScope::default());
        !is_inherited && access.is_ok_and(|access| access.conditions().iter().any(names_key))
    }

    fn left_side(&mut self, left: &Rel, order: Option<&Order>, needed: &Needed, scope: &mut OuterScope) -> Built {
        match order {
            Some(order) => self.build_in_order(left, order, needed, scope),
            None => self.build(left, needed, scope),
        }
    }

    fn dependent_join(
        &mut self,
        kind: JoinKind,
        (left, order): (&Rel, Option<&Order>),
        right: &Rel,
        on: Option<&Expr>,
        mut below: Needed,
        scope: &mut OuterScope,
    ) -> Built {
        let mut inner = OuterScope::default();
        self.depth += 1;
        let right_plan = self.build(right, &below, &mut inner);
        self.depth -= 1;
        let right_plan = right_plan?;
        below.extend(inner.columns().iter().copied());
        let left_plan = self.left_side(left, order, &below, scope)?;
        let both = left_plan.layout().concat(right_plan.layout());
        let is_existence = matches!(kind, JoinKind::Semi | JoinKind::Anti);
        let layout = if is_existence {
            left_plan.layout().clone()
        } else {
            both.clone()
        };
        let values: Vec<Expr> = inner
            .columns()
            .iter()
            .map(|column| Expr {
                kind: ExprKind::Column(*column),
                ty: Type::UNKNOWN,
                position: None,
            })
            .collect();
        let mut expressions = self.expressions(left_plan.layout(), scope);
        let outer = expressions.programs(&values)?;
        let paused = expressions.pause();
        let mut expressions = self.expressions_after(&both, scope, paused);
        let conjuncts: Vec<Expr> = on.cloned().into_iter().flat_map(split_conjuncts).collect();
        let on = expressions.programs(&conjuncts)?;
        let subplans = expressions.finish();
        let remember = Builder::is_repeatable(right);
        Ok(Arc::new(DependentJoinPlan {
            kind,
            left: left_plan,
            right: right_plan,
            outer,
            on,
            subplans,
            remember,
            layout,
        }))
    }
}

/// Whether a call is so cheap that its rows are not worth remembering for equal arguments.
fn is_plain_call(call: &FunctionCall) -> bool {
    !call.function.is_routine() && !call.args.iter().any(Expr::has_subquery)
}

/// As [`Builder::looked_up`], for a system relation.
fn looked_up_in_catalog(right: &Rel, pairs: &[Pair]) -> Option<Rel> {
    let (scan, own) = filtered_system_scan(right)?;
    let mut conjuncts = key_conditions(pairs);
    if system_condition(scan, &conjuncts).is_none() || own.iter().any(|own| own.has_subquery() || own.is_volatile()) {
        return None;
    }
    conjuncts.extend_from_slice(own);
    Some(Rel::Filter {
        input: Box::new(Rel::SystemScan(scan.clone())),
        predicate: conjunction(conjuncts)?,
    })
}

/// That the right side of each pair has the value of its [key column](key_column).
fn key_conditions(pairs: &[Pair]) -> Vec<Expr> {
    let typed = |kind, ty| Expr {
        kind,
        ty,
        position: None,
    };
    let has_key = |(number, pair): (usize, &Pair)| {
        let key = typed(ExprKind::Column(key_column(number)), pair.left.ty);
        let args = vec![pair.right.clone(), key];
        typed(
            ExprKind::Call {
                function: pair.function,
                args,
            },
            Type::BOOL,
        )
    };
    pairs.iter().enumerate().map(has_key).collect()
}

/// The column that has the value of a left key in a look-up. Its id is from the end of the range: no statement has so many.
fn key_column(number: usize) -> ColumnId {
    ColumnId(u32::MAX - number as u32)
}

/// A conjunct as an equality between the sides.
pub(super) fn equality(conjunct: &Expr, left: &Layout, right: &Layout) -> Option<Pair> {
    let ExprKind::Call { function, args } = &conjunct.kind else {
        return None;
    };
    let [first, second] = args.as_slice() else { return None };
    let is_equal = is_plain_equality(function)
        || function.name == "bpchareq"
        || (function.name == "citext_eq" && !function.is_routine());
    let same_width = first.ty.oid == second.ty.oid || plain_comparison(function) == Some(Comparison::Equal);
    if !is_equal || !same_width || conjunct.has_subquery() || conjunct.is_volatile() {
        return None;
    }
    let is_over = |expr: &Expr, own: &Layout, other: &Layout| {
        let columns = expr.columns();
        columns.iter().any(|column| own.contains(*column)) && !columns.iter().any(|column| other.contains(*column))
    };
    // bpchar keys are compared without trailing blanks, so both sides must be of that type.
    if function.name == "bpchareq" && (first.ty.oid != oid::BPCHAR || second.ty.oid != oid::BPCHAR) {
        return None;
    }
    if is_over(first, left, right) && is_over(second, right, left) {
        return Some(Pair {
            left: first.clone(),
            right: second.clone(),
            function,
        });
    }
    if is_over(first, right, left) && is_over(second, left, right) {
        return Some(Pair {
            left: second.clone(),
            right: first.clone(),
            function,
        });
    }
    None
}
