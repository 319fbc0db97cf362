//! Inline: calls of functions whose body is one expression become that expression.
//!
//! Inlining keeps the promises of volatility and strictness (PostgreSQL manual, section 38.7, and CREATE FUNCTION).

use crate::SqlResult;
use crate::bind::{Binder, give};
use crate::bound::visit::{
    for_each_child, for_each_child_mut, for_each_expr, for_each_input_mut, for_each_own_expr_mut,
};
use crate::bound::{Expr, ExprKind, Rel};
use crate::catalog::Catalog;
use crate::eval::SessionView;
use crate::functions::{Function, Volatility};

/// Inlines the calls in a relation and below it, where that changes nothing but the plan.
///
/// # Errors
/// What binding a body reports.
pub fn inline_rel(rel: &mut Rel, session: &dyn SessionView) -> SqlResult<()> {
    match session.catalog() {
        Some(catalog) if !catalog.routines.is_empty() => Inliner::new(&catalog, session, false).rel(rel),
        _ => Ok(()),
    }
}

/// As [`inline_rel`], in an expression.
pub fn inline_expr(expr: &mut Expr, session: &dyn SessionView) -> SqlResult<()> {
    match session.catalog() {
        Some(catalog) if !catalog.routines.is_empty() => Inliner::new(&catalog, session, false).expr(expr),
        _ => Ok(()),
    }
}

/// Inlines the calls in an expression over one row, such as a check or an index key, whatever the functions are declared to be:
/// any other call blocks its thread there.
pub fn inline_fully(expr: &mut Expr, catalog: &Catalog, session: &dyn SessionView) -> SqlResult<()> {
    if catalog.routines.is_empty() {
        return Ok(());
    }
    Inliner::new(catalog, session, true).expr(expr)
}

struct Inliner<'a> {
    catalog: &'a Catalog,
    session: &'a dyn SessionView,
    is_needed: bool,
    /// Functions whose bodies are looked at: one that calls itself has to be run.
    active: Vec<u32>,
}

impl<'a> Inliner<'a> {
    fn new(catalog: &'a Catalog, session: &'a dyn SessionView, is_needed: bool) -> Self {
        Self {
            catalog,
            session,
            is_needed,
            active: Vec::new(),
        }
    }

    fn rel(&mut self, rel: &mut Rel) -> SqlResult<()> {
        let mut result = Ok(());
        for_each_own_expr_mut(rel, &mut |expr| {
            if result.is_ok() {
                result = self.expr(expr);
            }
        });
        for_each_input_mut(rel, &mut |input| {
            if result.is_ok() {
                result = self.rel(input);
            }
        });
        result
    }

    fn expr(&mut self, expr: &mut Expr) -> SqlResult<()> {
        if let ExprKind::Subquery(subquery) = &mut expr.kind {
            self.rel(&mut subquery.rel)?;
        }
        let mut result = Ok(());
        for_each_child_mut(expr, &mut |child| {
            if result.is_ok() {
                result = self.expr(child);
            }
        });
        result?;
        let ExprKind::Call { function, args } = &expr.kind else {
            return Ok(());
        };
        if !function.is_routine() || function.gives_rows() || self.active.contains(&function.oid) {
            return Ok(());
        }
        if let Some(value) = self.value(function, args, expr)? {
            expr.kind = value.relabelled(expr.ty).kind;
        }
        Ok(())
    }

    /// What a call comes to, if it may be put in its place.
    fn value(&mut self, function: &Function, args: &[Expr], call: &Expr) -> SqlResult<Option<Expr>> {
        let Some(routine) = self
            .catalog
            .routines
            .get(&function.oid)
            .filter(|routine| routine.can_be_inlined())
        else {
            return Ok(None);
        };
        let types: Vec<u32> = args.iter().map(|arg| arg.ty.oid).collect();
        let bound = Binder::new(self.catalog, self.session, &types).bind_expression_body(routine, call.ty);
        let context = || format!("SQL function \"{}\" during inlining", routine.name);
        let Some(mut value) = bound.map_err(|error| error.context(context))? else {
            return Ok(None);
        };
        let is_same = keeps_volatility(function, &value) && keeps_arguments(function, args, &value);
        if !is_same && !self.is_needed {
            return Ok(None);
        }
        self.active.push(function.oid);
        let result = self.expr(&mut value);
        self.active.pop();
        result?;
        if self.is_needed && function.strict {
            value = unless_null(value, args.len());
        }
        give(&mut value, args);
        Ok(Some(value))
    }
}

/// Whether a body is no more volatile than its function says: planning would take it for more than it is.
fn keeps_volatility(function: &Function, value: &Expr) -> bool {
    let mut is_stable = false;
    for_each_expr(value, &mut |part| {
        is_stable |= matches!(part.kind, ExprKind::Call { function, .. } if function.volatility == Volatility::Stable);
    });
    match function.volatility {
        Volatility::Volatile => true,
        Volatility::Stable => !value.is_volatile(),
        Volatility::Immutable => !value.is_volatile() && !is_stable,
    }
}

/// Whether a body looks at its arguments as often as a call does: once at what may differ or costs much, and at all of them
/// if one that is NULL must make the result NULL.
fn keeps_arguments(function: &Function, args: &[Expr], value: &Expr) -> bool {
    let mut uses = vec![0; args.len()];
    for_each_expr(value, &mut |part| {
        if let ExprKind::Parameter(index) = part.kind
            && let Some(count) = uses.get_mut(index)
        {
            *count += 1;
        }
    });
    let is_kept =
        |(arg, uses): (&Expr, &i32)| *uses == 1 || (!arg.is_volatile() && !arg.has_subquery() && is_small(arg));
    args.iter().zip(&uses).all(is_kept) && (!function.strict || (is_strict(value) && !uses.contains(&0)))
}

/// Whether an argument may be copied. Nested calls would otherwise grow exponentially.
fn is_small(arg: &Expr) -> bool {
    const NODES_MAX: usize = 32;
    let mut count = 0;
    for_each_expr(arg, &mut |_| count += 1);
    count <= NODES_MAX
}

/// Whether a NULL anywhere in an expression makes all of it NULL.
fn is_strict(expr: &Expr) -> bool {
    let mut are_strict = match &expr.kind {
        ExprKind::Call { function, .. } => function.strict,
        ExprKind::Literal(_)
        | ExprKind::Parameter(_)
        | ExprKind::Not(_)
        | ExprKind::ConvertIo(_)
        | ExprKind::Coerce { .. } => true,
        _ => false,
    };
    for_each_child(expr, &mut |child| are_strict = are_strict && is_strict(child));
    are_strict
}

/// `CASE WHEN $1 IS NULL OR … THEN NULL ELSE value END`
fn unless_null(value: Expr, count: usize) -> Expr {
    let boolean = |kind| Expr {
        kind,
        ty: crate::Type::BOOL,
        position: None,
    };
    let is_null = |index| {
        let argument = Expr {
            kind: ExprKind::Parameter(index),
            ty: crate::Type::UNKNOWN,
            position: None,
        };
        boolean(ExprKind::IsNull(Box::new(argument)))
    };
    let ty = value.ty;
    let null = Expr {
        kind: ExprKind::Literal(storage::Datum::Null),
        ty,
        position: None,
    };
    let any = boolean(ExprKind::Or((0..count).map(is_null).collect()));
    Expr {
        kind: ExprKind::Case {
            branches: vec![(any, null)],
            otherwise: Some(Box::new(value)),
        },
        ty,
        position: None,
    }
}
