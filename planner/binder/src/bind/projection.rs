//! The top of a SELECT: the select list, DISTINCT and ORDER BY, in PostgreSQL's order of evaluation.
//!
//! Entries that are volatile or return sets are computed after the sort, so that their effects come in the order of the result
//! and LIMIT ends them. So are expensive entries if there is a LIMIT.
//!
//! ```text
//!   Project     the entries computed late
//!     ProjectSet    unless a key needs a set-returning function
//!       Distinct    DISTINCT ON
//!         Sort
//!           Project     the keys, the other entries, and the inputs of the late ones
//! ```

use ahash::AHashSet;

use crate::Type;
use crate::bound::{ColumnId, Expr, ExprKind, OutputColumn, Query, Rel, RowLock, SortKey, visit};
use crate::types::oid;

use super::select::{Distinct, Limits, sorted};
use super::srf::project_sets;
use super::target::Target;
use super::{Binder, expr_column};

/// The bound clauses that shape the result of a SELECT.
pub(super) struct Output {
    pub targets: Vec<Target>,
    /// The keys of ORDER BY, each with its position in `targets`.
    pub order: Vec<(usize, SortKey)>,
    pub distinct: Distinct,
    pub limits: Limits,
    pub locks: Vec<RowLock>,
}

impl Output {
    fn is_key(&self, index: usize) -> bool {
        self.order.iter().any(|(key, _)| *key == index)
            || match &self.distinct {
                Distinct::No => false,
                Distinct::All => !self.targets[index].hidden,
                Distinct::On(on) => on.contains(&index),
            }
    }

    /// For each entry, whether it is computed after the sort; and whether the set-returning calls are.
    fn late_entries(&self, set_columns: &AHashSet<ColumnId>) -> (Vec<bool>, bool) {
        if self.order.is_empty() {
            return (vec![false; self.targets.len()], false);
        }
        let has_set = |target: &Target| !set_columns.is_empty() && !target.expr.columns().is_disjoint(set_columns);
        let entries = || self.targets.iter().enumerate();
        let are_sets_late =
            !set_columns.is_empty() && !entries().any(|(index, target)| self.is_key(index) && has_set(target));
        let is_late = |(index, target): (usize, &Target)| {
            !self.is_key(index)
                && !target.hidden
                && (target.expr.is_volatile()
                    || (are_sets_late && has_set(target))
                    || (self.limits.limit.is_some() && target.expr.cost().is_high()))
        };
        let mut late: Vec<bool> = entries().map(is_late).collect();
        // A literal without a type gets one later, in the topmost projection.
        if are_sets_late || late.contains(&true) {
            entries().for_each(|(index, target)| late[index] |= target.expr.ty.oid == oid::UNKNOWN);
        }
        (late, are_sets_late)
    }
}

impl Binder<'_> {
    /// Puts the select list and the clauses after it over the rows of the current query level.
    pub(super) fn finish_select(&mut self, mut input: Rel, mut output: Output) -> Query {
        let mut sets = std::mem::take(&mut self.scope().sets);
        let (is_late, are_sets_late) = output.late_entries(&sets.iter().map(|(_, _, column)| column.id).collect());
        if !are_sets_late {
            input = project_sets(input, std::mem::take(&mut sets));
        }
        let is_key: Vec<bool> = (0..output.targets.len()).map(|index| output.is_key(index)).collect();
        let (mut early, mut late, mut ids, mut columns) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (index, target) in std::mem::take(&mut output.targets).into_iter().enumerate() {
            let column = self.column_for(&target.name, &target.expr);
            ids.push(expr_column(&column));
            if !target.hidden {
                columns.push(column.clone());
            }
            // An entry that was made for GROUP BY only is not needed any more.
            if is_late[index] {
                late.push((column, target.expr));
            } else if !target.hidden || is_key[index] {
                early.push((column, target.expr));
            }
        }
        carry_row_keys(&output.locks, &mut early);
        let has_late = are_sets_late || !late.is_empty();
        if has_late {
            let finished: Vec<_> = early.iter().map(|(column, _)| passed_through(column.clone())).collect();
            let arguments = sets.iter().flat_map(|(_, call, _)| &call.args);
            self.carry_inputs(&input, late.iter().map(|(_, value)| value).chain(arguments), &mut early);
            late.extend(finished);
        }
        let mut rel = project(input, early);
        let key = |(index, key): (usize, SortKey)| SortKey {
            expr: ids[index].clone(),
            ..key
        };
        let keys = output.order.into_iter().map(key).collect();
        rel = match output.distinct {
            Distinct::No => sorted(rel, keys),
            Distinct::All => sorted(distinct(rel, None), keys),
            // The first row of each group is the first in this order.
            Distinct::On(on) => distinct(
                sorted(rel, keys),
                Some(on.iter().map(|index| ids[*index].clone()).collect()),
            ),
        };
        if has_late {
            rel = project(project_sets(rel, sets), late);
        }
        if !output.locks.is_empty() {
            rel = Rel::LockRows {
                input: Box::new(rel),
                locks: output.locks,
            };
        }
        Query {
            rel: output.limits.over(rel),
            columns,
        }
    }

    /// A new column for the values of an expression, with the origin and the domain that they have.
    pub(super) fn column_for(&mut self, name: &str, value: &Expr) -> OutputColumn {
        let column = self.new_column(name, value.ty);
        if let ExprKind::Column(id) = value.kind {
            self.set_origin(column.id, self.facts(id).origin);
        }
        self.set_domain(column.id, self.domain_of_value(value));
        column
    }

    /// Adds to a projection over `input` the columns of `input` that expressions above the projection read.
    pub(super) fn carry_inputs<'e>(
        &self,
        input: &Rel,
        above: impl Iterator<Item = &'e Expr>,
        columns: &mut Vec<(OutputColumn, Expr)>,
    ) {
        let mut missing: AHashSet<ColumnId> = input.output_columns().into_iter().collect();
        missing.retain(|id| columns.iter().all(|(column, _)| column.id != *id));
        for expr in above {
            visit::walk_expr(expr, &mut |part| {
                if let ExprKind::Column(id) = part.kind
                    && missing.remove(&id)
                {
                    let facts = self.facts(id);
                    let (name, ty) = (facts.name.to_string(), facts.ty);
                    columns.push(passed_through(OutputColumn { id, name, ty }));
                }
            });
        }
    }
}

fn carry_row_keys(locks: &[RowLock], columns: &mut Vec<(OutputColumn, Expr)>) {
    for lock in locks {
        let hidden = [(lock.row_key, Type::BYTEA)].into_iter();
        for (id, ty) in hidden.chain(lock.table_oid.map(|id| (id, Type::OID))) {
            if columns.iter().all(|(column, _)| column.id != id) {
                let name = format!("row key of {}", lock.table.name);
                columns.push(passed_through(OutputColumn { id, name, ty }));
            }
        }
    }
}

fn passed_through(column: OutputColumn) -> (OutputColumn, Expr) {
    let value = expr_column(&column);
    (column, value)
}

pub(super) fn project(input: Rel, columns: Vec<(OutputColumn, Expr)>) -> Rel {
    Rel::Project {
        input: Box::new(input),
        columns,
    }
}

fn distinct(input: Rel, on: Option<Vec<Expr>>) -> Rel {
    Rel::Distinct {
        input: Box::new(input),
        on,
    }
}
