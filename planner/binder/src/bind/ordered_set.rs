//! Ordered-set aggregates: `f(direct arguments) WITHIN GROUP (ORDER BY aggregated arguments)`.
//!
//! A direct argument has one value for a group, so it may read grouped columns only. The executor evaluates it with the
//! aggregated arguments, over the input rows. That differs where a grouping set leaves out a column that it reads, which is NULL
//! then. Such a call becomes one call for each combination of missing columns, and GROUPING chooses among their results.

use storage::Datum;

use crate::bound::{AggregateCall, ColumnId, Expr, ExprKind, OutputColumn, visit};
use crate::functions::Function;
use crate::{SqlError, SqlResult, SqlState, Type};

use super::coerce::literal;
use super::subst::Grouping;
use super::{Binder, expr_column};

/// Whether an aggregate of this name ranks a hypothetical row.
pub(super) fn is_hypothetical(name: &str) -> bool {
    matches!(name, "rank" | "dense_rank" | "percent_rank" | "cume_dist")
}

/// Whether an aggregate of this name needs WITHIN GROUP.
pub(super) fn is_ordered_set(name: &str) -> bool {
    is_hypothetical(name) || matches!(name, "mode" | "percentile_cont" | "percentile_disc")
}

/// The number of direct arguments of a call; they come first.
pub(super) fn direct_count(call: &AggregateCall) -> usize {
    match is_ordered_set(call.function.name) {
        true => call.args.len().saturating_sub(call.order.len()),
        false => 0,
    }
}

/// What an aggregation computes besides its groups.
pub(super) struct Calls {
    pub aggregates: Vec<(OutputColumn, AggregateCall)>,
    /// GROUPING masks, each with the positions of its groups.
    pub groupings: Vec<(OutputColumn, Vec<usize>)>,
}

impl Binder<'_> {
    /// Checks that WITHIN GROUP, with `aggregated` keys, suits a function.
    pub(super) fn check_within_group(
        &mut self,
        function: &Function,
        args: &[Expr],
        aggregated: usize,
        position: Option<u32>,
    ) -> SqlResult<()> {
        let name = function.name;
        let wrong_kind = |message: String| Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).at(position));
        match (is_ordered_set(name), aggregated > 0) {
            (false, false) => return Ok(()),
            (true, false) => return wrong_kind(format!("WITHIN GROUP is required for ordered-set aggregate {name}")),
            (false, true) => {
                return wrong_kind(format!(
                    "{name} is not an ordered-set aggregate, so it cannot have WITHIN GROUP"
                ));
            }
            (true, true) => {}
        }
        let direct = args.len() - aggregated;
        if aggregated != if is_hypothetical(name) { direct } else { 1 } {
            let types: Vec<String> = args.iter().map(|arg| self.type_name(arg.ty)).collect();
            let message = format!("function {name}({}) does not exist", types.join(", "));
            return Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, message).at(position));
        }
        Ok(())
    }

    /// Converts each hypothetical value and its key to their common type.
    pub(super) fn unify_hypothetical(&mut self, args: &mut [Expr]) -> SqlResult<()> {
        let (values, keys) = args.split_at_mut(args.len() / 2);
        for (value, key) in values.iter_mut().zip(keys) {
            let ty = self.common_type(&[(key.ty, key.position), (value.ty, value.position)], "WITHIN GROUP")?;
            *value = self.coerce_common(value.clone(), ty, "WITHIN GROUP")?;
            *key = self.coerce_common(key.clone(), ty, "WITHIN GROUP")?;
        }
        Ok(())
    }

    /// Checks that direct arguments are grouped, and splits the calls that grouping sets affect. Returns the columns of those
    /// calls, each with the expression that takes its place.
    pub(super) fn group_direct_arguments(
        &mut self,
        calls: &mut Calls,
        grouping: &mut Grouping,
        sets: &[Vec<usize>],
    ) -> SqlResult<Vec<(ColumnId, Expr)>> {
        let mut replaced = Vec::new();
        for (column, call) in std::mem::take(&mut calls.aggregates) {
            let mut direct = call.args[..direct_count(&call)].to_vec();
            for arg in &mut direct {
                self.substitute(arg, grouping).map_err(|error| {
                    error.detail("Direct arguments of an ordered-set aggregate must use only grouped columns.")
                })?;
            }
            let is_read = |at: usize| {
                direct
                    .iter()
                    .any(|arg| arg.columns().contains(&grouping.groups[at].0.id))
            };
            let is_optional = |at: &usize| is_read(*at) && sets.iter().any(|set| !set.contains(at));
            let optional: Vec<usize> = (0..grouping.groups.len()).filter(is_optional).collect();
            if optional.is_empty() {
                calls.aggregates.push((column, call));
                continue;
            }
            let mut branches = Vec::new();
            let mut seen: Vec<Vec<usize>> = Vec::new();
            for set in sets {
                let missing: Vec<usize> = optional.iter().copied().filter(|at| !set.contains(at)).collect();
                if seen.contains(&missing) {
                    continue;
                }
                let mut variant = call.clone();
                for (arg, grouped) in variant.args.iter_mut().zip(&direct) {
                    *arg = over_input(grouped.clone(), grouping, &missing);
                }
                let result = self.new_column(&column.name, column.ty);
                branches.push((self.lacks_just(&missing, &optional, calls)?, expr_column(&result)));
                calls.aggregates.push((result, variant));
                seen.push(missing);
            }
            let kind = ExprKind::Case {
                branches,
                otherwise: None,
            };
            replaced.push((
                column.id,
                Expr {
                    kind,
                    ty: column.ty,
                    position: None,
                },
            ));
        }
        Ok(replaced)
    }

    /// The condition that a row's grouping set has all of the `optional` groups but the `missing` ones.
    fn lacks_just(&mut self, missing: &[usize], optional: &[usize], calls: &mut Calls) -> SqlResult<Expr> {
        let mut tests = Vec::with_capacity(optional.len());
        for at in optional {
            let mask = self.new_column("grouping", Type::INT4);
            let wanted = literal(Datum::Int4(i32::from(missing.contains(at))), Type::INT4);
            tests.push(self.binary_operator("=", expr_column(&mask), wanted, |_| None)?);
            calls.groupings.push((mask, vec![*at]));
        }
        Ok(Expr {
            kind: ExprKind::And(tests),
            ty: Type::BOOL,
            position: None,
        })
    }
}

/// Turns an expression over group columns into one over the input rows, with NULL for the groups at `missing`.
fn over_input(mut expr: Expr, grouping: &Grouping, missing: &[usize]) -> Expr {
    visit::walk_expr_mut(&mut expr, &mut |part| {
        let ExprKind::Column(id) = part.kind else { return };
        let mut groups = grouping.groups.iter().chain(&grouping.determined).enumerate();
        match groups.find(|(_, (column, _))| column.id == id) {
            Some((at, _)) if missing.contains(&at) => part.kind = ExprKind::Literal(Datum::Null),
            Some((_, (_, value))) => *part = value.clone().relabelled(part.ty),
            None => {}
        }
    });
    expr
}
