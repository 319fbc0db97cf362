//! Columns of views and subqueries that may raise an error are computed where they are used.
//!
//! PostgreSQL merges a simple subquery into the query around it, so its columns are never computed for rows that a join, a
//! CASE or a FILTER leaves out. Queries rely on that. Here the subquery stays, and only the part that can fail moves up:
//!
//! ```text
//!   Project  value                            Project  c1::int
//!     Join                             ─►       Join
//!       Project  value = (doc->>'v')::int         Project  c1 = doc->>'v'
//! ```
//!
//! Merging all of it would carry whole documents through joins and between nodes.

use ahash::{AHashMap, AHashSet};

use crate::bound::visit::{for_each_child_mut, for_each_expr, for_each_input_mut, for_each_own_expr_mut};
use crate::bound::{ColumnId, Expr, ExprKind, JoinKind, OutputColumn, Rel};
use crate::optimizer::fold::{substitute, substitute_in_rel};
use crate::optimizer::push::is_null_of;
use crate::relational::build::expressions::{column_types, next_planned_column};

/// Most nodes of an expression that moves. Each use gets a copy, so nested views could otherwise grow exponentially.
const NODES_MAX: usize = 128;

/// Columns that a relation no longer produces, and how to compute them from those that it does.
type Deferred = AHashMap<ColumnId, Expr>;

/// Which columns the relations above are able to compute.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Accepts {
    Nothing,
    /// Those that are NULL in the rows which an outer join adds.
    Strict,
    All,
}

/// Moves the computations. The relation produces the same columns as before (R3).
pub(super) fn defer_columns(mut rel: Rel) -> Rel {
    if !matches!(rel, Rel::Join { .. } | Rel::Filter { .. }) {
        defer(&mut rel, Accepts::Nothing);
        return rel;
    }
    // The source of an UPDATE or a DELETE has no projection of its own.
    let outputs = rel.output_columns();
    let mut deferred = defer(&mut rel, Accepts::All);
    if deferred.is_empty() {
        return rel;
    }
    let types = column_types(&rel);
    let columns = outputs.into_iter().filter_map(|id| {
        let value = deferred.remove(&id).or_else(|| Some(reference(id, *types.get(&id)?)))?;
        Some((unnamed(id, value.ty), value))
    });
    Rel::Project {
        columns: columns.collect(),
        input: Box::new(rel),
    }
}

fn defer(rel: &mut Rel, accepts: Accepts) -> Deferred {
    let deferred = match rel {
        Rel::Project { input, .. } | Rel::Aggregate { input, .. } => defer(input, Accepts::All),
        Rel::Filter { input, .. } | Rel::Window { input, .. } | Rel::ProjectSet { input, .. } => defer(input, accepts),
        Rel::Join { kind, left, right, .. } => {
            let side = |outer: JoinKind| match *kind == outer || *kind == JoinKind::Full {
                true => accepts.min(Accepts::Strict),
                false => accepts,
            };
            let mut deferred = defer(left, side(JoinKind::Right));
            if !deferred.is_empty() {
                substitute_in_rel(right, &deferred);
            }
            deferred.extend(defer(right, side(JoinKind::Left)));
            deferred
        }
        _ => {
            for_each_input_mut(rel, &mut |input| drop(defer(input, Accepts::Nothing)));
            return Deferred::new();
        }
    };
    if !deferred.is_empty() {
        for_each_own_expr_mut(rel, &mut |expr| substitute(expr, &deferred));
    }
    match rel {
        Rel::Project { columns, .. } if accepts != Accepts::Nothing => split_projection(columns, accepts),
        Rel::Project { .. } | Rel::Aggregate { .. } => Deferred::new(),
        _ => deferred,
    }
}

fn split_projection(columns: &mut Vec<(OutputColumn, Expr)>, accepts: Accepts) -> Deferred {
    let mut deferred = Deferred::new();
    for (column, value) in std::mem::take(columns) {
        if is_deferrable(&value) {
            let (mut upper, mut operands) = (value.clone(), Vec::new());
            extract_operands(&mut upper, &mut operands);
            let ids: AHashSet<ColumnId> = operands.iter().map(|(operand, _)| operand.id).collect();
            if accepts == Accepts::All || is_null_of(&upper, &ids) {
                columns.append(&mut operands);
                deferred.insert(column.id, upper);
                continue;
            }
        }
        columns.push((column, value));
    }
    deferred
}

fn is_deferrable(value: &Expr) -> bool {
    let mut nodes = 0;
    for_each_expr(value, &mut |_| nodes += 1);
    nodes <= NODES_MAX && value.may_raise() && !value.has_subquery() && !value.is_volatile()
}

/// Replaces the largest parts that read columns and cannot fail by new columns.
fn extract_operands(expr: &mut Expr, operands: &mut Vec<(OutputColumn, Expr)>) {
    if expr.may_raise() {
        for_each_child_mut(expr, &mut |child| extract_operands(child, operands));
    } else if !expr.columns().is_empty() {
        let column = unnamed(next_planned_column(), expr.ty);
        let value = std::mem::replace(expr, reference(column.id, column.ty));
        operands.push((column, value));
    }
}

fn unnamed(id: ColumnId, ty: crate::Type) -> OutputColumn {
    OutputColumn {
        id,
        name: String::new(),
        ty,
    }
}

fn reference(id: ColumnId, ty: crate::Type) -> Expr {
    Expr {
        kind: ExprKind::Column(id),
        ty,
        position: None,
    }
}
