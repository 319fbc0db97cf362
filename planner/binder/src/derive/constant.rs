//! Values that are known before the target row is read, and so can name a path.

use std::sync::LazyLock;

use storage::Datum;

use super::Target;
use crate::bound::{Expr, ExprKind};
use crate::functions::{Body, CallContext, CallTypes, Function, Volatility};
use crate::types::session::FixedSession;
use crate::types::{self, oid};

/// Stands in for the session: nothing that is evaluated here depends on one.
static SESSION: LazyLock<FixedSession> = LazyLock::new(FixedSession::default);

/// The value of an expression that is sure to give it again when the statement evaluates it. `None` for any other expression,
/// and for one that fails: the statement raises that error itself.
pub(super) fn constant(expr: &Expr, target: Target<'_>) -> Option<Datum> {
    let all = |exprs: &[Expr]| -> Option<Vec<Datum>> { exprs.iter().map(|expr| constant(expr, target)).collect() };
    crate::depth::grow(|| match &expr.kind {
        ExprKind::Literal(datum) => Some(datum.clone()),
        ExprKind::Parameter(index) => target.parameters.get(*index).cloned(),
        ExprKind::Column(id) => {
            let (_, value) = target.source.iter().find(|(known, _)| known == id)?;
            Some((*value).clone())
        }
        ExprKind::Call { function, args } if is_repeatable(function, args) => call(function, args, &all(args)?, expr),
        ExprKind::ConvertIo(base) if has_fixed_text(base.ty.oid) && has_fixed_text(expr.ty.oid) => {
            let value = constant(base, target).filter(|value| !value.is_null())?;
            let mut text = String::new();
            types::output(base.ty, &value, &*SESSION, &mut text).ok()?;
            types::input(expr.ty, &text, &*SESSION).ok()
        }
        ExprKind::Coalesce(args) => all(args)?.into_iter().find(|value| !value.is_null()),
        ExprKind::Array {
            elements,
            nested: false,
        } => Some(Datum::array(types::element_of(expr.ty.oid)?, all(elements)?)),
        _ => None,
    })
}

/// Whether no setting changes how values of a type are written and read.
fn has_fixed_text(ty: u32) -> bool {
    use oid::{BOOL, INT2, INT4, INT8, JSON, JSONB, NUMERIC, TEXT, TEXT_ARRAY, UUID, VARCHAR};
    matches!(
        ty,
        BOOL | INT2 | INT4 | INT8 | JSON | JSONB | NUMERIC | TEXT | TEXT_ARRAY | UUID | VARCHAR
    )
}

fn is_repeatable(function: &Function, args: &[Expr]) -> bool {
    // These are stable only because they may have to print a value.
    let prints = [
        "concat",
        "format",
        "jsonb_build_array",
        "jsonb_build_object",
        "to_jsonb",
    ]
    .contains(&function.name);
    function.volatility == Volatility::Immutable || (prints && args.iter().all(|arg| has_fixed_text(arg.ty.oid)))
}

fn call(function: &Function, args: &[Expr], values: &[Datum], result: &Expr) -> Option<Datum> {
    let Body::Scalar(body) = function.body else { return None };
    if function.strict && values.iter().any(Datum::is_null) {
        return Some(Datum::Null);
    }
    let types: Vec<_> = args.iter().map(|arg| arg.ty).collect();
    let mut context = CallContext {
        types: CallTypes {
            args: &types,
            result: result.ty,
        },
        session: &*SESSION,
    };
    body(&mut context, values).ok()
}
