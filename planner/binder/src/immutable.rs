//! Immutability: whether an expression gives the same value for the same row in every session, as index keys must.

use crate::bound::visit::for_each_expr;
use crate::bound::{Expr, ExprKind};
use crate::functions::{self, CastMethod, Function, Volatility};
use crate::types::{self, oid};

/// Whether an expression calls nothing but immutable functions, operators and casts. Users' functions count as they are
/// declared, so inline them first.
pub fn is_immutable(expr: &Expr) -> bool {
    let mut is_immutable = true;
    for_each_expr(expr, &mut |part| is_immutable &= is_immutable_step(part));
    is_immutable
}

fn is_immutable_step(expr: &Expr) -> bool {
    let is_declared = |function: &Function| function.volatility == Volatility::Immutable;
    match &expr.kind {
        ExprKind::Call { function, .. } if function.is_domain_check() => true,
        // These are declared stable for the sake of some types: they cast their argument to text.
        ExprKind::Call { function, args }
            if matches!(
                function.name,
                "textanycat" | "anytextcat" | "quote_literal" | "quote_nullable"
            ) =>
        {
            args.iter().all(|arg| has_fixed_output(arg.ty.oid))
        }
        ExprKind::Call { function, .. }
        | ExprKind::ArrayCompare { operator: function, .. }
        | ExprKind::IsDistinct { equal: function, .. }
        | ExprKind::NullIf { equal: function, .. } => is_declared(function),
        ExprKind::RowCompare { pairs, .. } => pairs.iter().all(|pair| is_declared(pair.equal)),
        ExprKind::ConvertIo(base) => is_immutable_conversion(base.ty.oid, expr.ty.oid),
        ExprKind::Subquery(_) | ExprKind::Parameter(_) => false,
        _ => true,
    }
}

/// Of a conversion that runs through text here, whether or not `pg_cast` says so.
fn is_immutable_conversion(source: u32, target: u32) -> bool {
    if let (Some(source), Some(target)) = (types::element_of(source), types::element_of(target)) {
        return is_immutable_conversion(source, target);
    }
    match functions::cast(source, target) {
        Some(cast) if cast.method != CastMethod::Text => cast
            .function()
            .is_none_or(|function| function.volatility == Volatility::Immutable),
        _ => has_fixed_output(source) && has_fixed_output(target) && !matches!(target, oid::TIME | oid::TIMETZ),
    }
}

/// Whether a type's text form is independent of settings and of the catalog.
pub(crate) fn has_fixed_output(ty: u32) -> bool {
    let is_formatted = matches!(ty, oid::DATE | oid::TIMESTAMP | oid::TIMESTAMPTZ | oid::INTERVAL);
    let is_container = types::is_row(ty) || types::element_of(ty).is_some();
    !(is_formatted || is_container || types::reg::is_reg(ty) || types::user::is_enum(ty))
}
