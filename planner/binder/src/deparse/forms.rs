//! What a bound expression was written as, where its node alone does not say: silent casts, keywords, names of fields.

use storage::Datum;

use super::names::Names;
use crate::Type;
use crate::bound::visit::for_each_expr;
use crate::bound::{Expr, ExprKind, Subscript, shape};
use crate::catalog::FIRST_USER_OID;
use crate::eval::SessionView;
use crate::functions::{self, CastMethod, Function};
use crate::types::sql_json::{self, Form};
use crate::types::{self, oid};

/// The type that a node gives by itself, if a cast that converts nothing gave it another one (varchar to text, regclass to oid).
pub(super) fn relabelled_from(expr: &Expr, names: &Names, session: &dyn SessionView) -> Option<Type> {
    let own = match &expr.kind {
        ExprKind::Column(column) => names.type_of(*column)?,
        ExprKind::Call { function, args } if function.is_domain_check() => args.first()?.ty,
        ExprKind::Call { function, .. } => Type::new(function.returns),
        ExprKind::Coalesce(args) | ExprKind::Extreme { args, .. } => args.first()?.ty,
        ExprKind::Case { branches, .. } => branches.first()?.1.ty,
        ExprKind::NullIf { left, .. } => left.ty,
        ExprKind::Field { base, index } => field(base.ty, *index, session)?.1,
        ExprKind::Subscript { base, subscripts } => match subscripts.iter().all(|at| matches!(at, Subscript::Index(_)))
        {
            true => Type::new(types::element_of(base.ty.oid)?),
            false => base.ty,
        },
        _ => return None,
    };
    let element = |ty: Type| types::element_of(ty.oid).unwrap_or(ty.oid);
    let cast = functions::cast(element(own), element(expr.ty))?;
    (element(own) != element(expr.ty) && cast.method == CastMethod::Binary).then_some(own)
}

/// Whether printing would change what an expression means: it has an object's name cast to oid, whose number means nothing in
/// another database, copies of the volatile operand of a simple CASE, or an SQL/JSON construct, whose operands are converted.
pub(super) fn loses_meaning(expr: &Expr) -> bool {
    let mut is_found = false;
    for_each_expr(expr, &mut |part| {
        is_found |= part.position == Expr::CASE_OPERAND;
        is_found |= matches!(part.kind, ExprKind::Call { function, .. } if sql_json::evaluates_form(function));
        let is_written = part.ty.oid == oid::OID && part.position.is_some();
        is_found |= is_written && matches!(part.kind, ExprKind::Literal(Datum::Oid(id)) if id >= FIRST_USER_OID);
    });
    is_found
}

/// Name and type of a field of a row.
pub(super) fn field(row: Type, index: usize, session: &dyn SessionView) -> Option<(String, Type)> {
    let fields = shape::fields(row).or_else(|| session.composite_columns(row.oid))?;
    fields.get(index).cloned()
}

/// The keyword that a function is called by.
pub(super) fn keyword(function: &Function) -> Option<String> {
    let is_keyword = matches!(
        function.name,
        "current_date"
            | "current_time"
            | "current_timestamp"
            | "localtime"
            | "localtimestamp"
            | "current_user"
            | "session_user"
    );
    is_keyword.then(|| function.name.to_ascii_uppercase())
}

/// The SQL around the operands of an SQL/JSON construct, and those operands.
pub(super) fn json_construct<'e>(function: &Function, args: &'e [Expr]) -> Option<(Vec<String>, &'e [Expr])> {
    let (form, operands) = args.split_first().filter(|_| sql_json::evaluates_form(function))?;
    match &form.kind {
        ExprKind::Literal(Datum::Text(form)) => Some((Form::decode(form)?.words, operands)),
        _ => None,
    }
}

/// The field and the source of EXTRACT.
pub(super) fn extract<'e>(function: &Function, args: &'e [Expr]) -> Option<(&'e str, &'e Expr)> {
    let ("extract", [field, source]) = (function.name, args) else {
        return None;
    };
    match &field.kind {
        ExprKind::Literal(Datum::Text(field)) if field.bytes().all(|byte| byte.is_ascii_lowercase()) => {
            Some((field, source))
        }
        _ => None,
    }
}

/// Whether the last argument of a call is an array that stands for several.
pub(super) fn is_variadic_array(function: &Function, last: &Expr) -> bool {
    function.variadic && (function.args.last() != Some(&oid::ANY) || last.ty.is_variadic_list())
}
