//! Coerce: conversions between types, by the rules of the PostgreSQL manual (chapter 10, and CREATE CAST).

use storage::Datum;

use crate::bound::{Expr, ExprKind};
use crate::functions::{self, CastContext, CastMethod, Function};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

use super::Binder;
use super::polymorphic;

/// How one type becomes another.
enum Path {
    /// The value as it is, under another type.
    Relabel,
    /// By a function.
    Function(&'static Function),
    /// Element by element.
    Array(u32, u32),
    /// By text output and input.
    Text,
}

/// Whether a type is a table's row type or an anonymous record.
pub(super) fn is_row(type_oid: u32) -> bool {
    types::is_row(type_oid)
}

/// Whether types hold their values the same way, so that a binary-coercible cast changes nothing.
fn same_representation(source: u32, target: u32) -> bool {
    let class = |type_oid: u32| match type_oid {
        oid::INT2 | oid::INT4 | oid::INT8 => type_oid,
        oid::OID
        | oid::REGPROC
        | oid::REGPROCEDURE
        | oid::REGOPER
        | oid::REGOPERATOR
        | oid::REGCLASS
        | oid::REGTYPE
        | oid::REGROLE
        | oid::REGNAMESPACE
        | oid::REGCOLLATION
        | oid::REGCONFIG
        | oid::REGDICTIONARY => oid::OID,
        _ => 0,
    };
    class(source) == class(target)
}

fn find_path(source: u32, target: u32, context: CastContext) -> Option<Path> {
    if source == target {
        return Some(Path::Relabel);
    }
    if let Some(cast) = functions::cast(source, target) {
        if context < cast.context {
            return None;
        }
        return Some(match cast.method {
            CastMethod::Function(_) => match cast.function() {
                // int2 becomes int4 by it, which pg_cast takes for an oid's bits; ours are told apart.
                Some(function) if source == oid::INT2 && function.returns == oid::INT4 && target != oid::INT4 => {
                    Path::Text
                }
                Some(function) => Path::Function(function),
                // Listed, not yet implemented: the text of most values reads back as the other type.
                None => Path::Text,
            },
            CastMethod::Binary if same_representation(source, target) => Path::Relabel,
            CastMethod::Binary | CastMethod::Text => Path::Text,
        });
    }
    let from = types::element_of(source).or_else(|| types::vector_element(source));
    let elements = (from, types::element_of(target));
    if let (Some(from), Some(to)) = elements
        && find_path(from, to, context).is_some()
    {
        return Some(Path::Array(from, to));
    }
    let by_text = (context >= CastContext::Assignment && types::category(target) == b'S')
        || (context >= CastContext::Explicit && types::category(source) == b'S');
    by_text.then_some(Path::Text)
}

/// Whether a value of one type can become another in a context.
pub(super) fn can_coerce(source: u32, target: u32, context: CastContext) -> bool {
    if source == target || source == oid::UNKNOWN {
        return true;
    }
    if target == oid::ANY || polymorphic::is_polymorphic(target) {
        return true;
    }
    if find_path(source, target, context).is_some() {
        return true;
    }
    if is_row(source) && is_row(target) {
        return true;
    }
    target == oid::RECORD_ARRAY && types::element_of(source).is_some_and(is_row)
}

/// [`can_coerce`] for a list of arguments, polymorphic ones checked together.
pub(super) fn can_coerce_all(sources: &[u32], targets: &[u32]) -> bool {
    let each = sources
        .iter()
        .zip(targets)
        .all(|(&source, &target)| can_coerce(source, target, CastContext::Implicit));
    each && (!targets.iter().any(|&target| polymorphic::is_polymorphic(target))
        || polymorphic::is_consistent(sources, targets))
}

impl Binder<'_> {
    /// Converts an expression to a type, modifier included; `None` if there is no conversion in this context.
    pub(super) fn try_coerce(&mut self, expr: Expr, target: Type, context: CastContext) -> SqlResult<Option<Expr>> {
        if !can_coerce(expr.ty.oid, target.oid, context) {
            return Ok(None);
        }
        let converted = self.coerce_type(expr, target, context)?;
        Ok(Some(self.apply_modifier(
            converted,
            target,
            context == CastContext::Explicit,
        )))
    }

    /// Converts implicitly where the caller knows that it is possible.
    pub(super) fn coerce_implicit(&mut self, expr: Expr, target: Type) -> SqlResult<Expr> {
        let (source, position) = (expr.ty, expr.position);
        match self.try_coerce(expr, target, CastContext::Implicit)? {
            Some(expr) => Ok(expr),
            None => Err(self.cannot_cast(source, target, position)),
        }
    }

    /// 42846
    pub(super) fn cannot_cast(&self, source: Type, target: Type, position: Option<u32>) -> SqlError {
        let (source, target) = (self.type_name(source), self.type_name(target));
        SqlError::new(
            SqlState::CANNOT_COERCE,
            format!("cannot cast type {source} to {target}"),
        )
        .at(position)
    }

    /// Applies a modifier to a value that already has the type.
    pub(super) fn apply_modifier(&mut self, expr: Expr, target: Type, explicit: bool) -> Expr {
        if target.modifier < 0 || expr.ty.modifier == target.modifier || is_row(target.oid) {
            return expr;
        }
        if let ExprKind::Literal(datum) = &expr.kind
            && let Ok(fitted) = types::apply_modifier(datum.clone(), target, explicit)
        {
            return Expr {
                kind: ExprKind::Literal(fitted),
                ty: target,
                position: expr.position,
            };
        }
        let position = expr.position;
        Expr {
            kind: ExprKind::Coerce {
                base: Box::new(expr),
                explicit,
            },
            ty: target,
            position,
        }
    }

    /// Converts to the type without its modifier (except where reading a literal needs it).
    pub(super) fn coerce_type(&mut self, expr: Expr, target: Type, context: CastContext) -> SqlResult<Expr> {
        let source = expr.ty.oid;
        if source == target.oid {
            return Ok(expr);
        }
        if target.oid == oid::ANY || polymorphic::is_polymorphic(target.oid) {
            return if source == oid::UNKNOWN {
                self.unknown_to_text(expr)
            } else {
                Ok(expr)
            };
        }
        if source == oid::UNKNOWN {
            let typed = self.coerce_unknown(expr, target)?;
            self.mean_literal(&typed);
            return Ok(typed);
        }
        let position = expr.position;
        let ty = Type::new(target.oid);
        match find_path(source, target.oid, context) {
            Some(Path::Relabel) => {
                // A relabelled varchar(3) is a plain text.
                Ok(expr.relabelled(ty))
            }
            Some(Path::Function(function)) => {
                let mut args = vec![expr];
                if function.args.len() > 1 {
                    args.push(literal(Datum::Int4(target.modifier), Type::INT4));
                }
                if function.args.len() > 2 {
                    args.push(literal(Datum::Bool(context == CastContext::Explicit), Type::BOOL));
                }
                Ok(Expr {
                    kind: ExprKind::Call { function, args },
                    ty,
                    position,
                })
            }
            Some(Path::Array(from, to)) => self.coerce_array(expr, from, to, target, context),
            Some(Path::Text) => Ok(Expr {
                kind: ExprKind::ConvertIo(Box::new(expr)),
                ty,
                position,
            }),
            None if is_row(source) && is_row(target.oid) => self.coerce_row(expr, target, context),
            None => Err(self.cannot_cast(expr.ty, target, position)),
        }
    }

    fn coerce_array(&mut self, expr: Expr, from: u32, to: u32, target: Type, context: CastContext) -> SqlResult<Expr> {
        let position = expr.position;
        let ty = Type::new(target.oid);
        // The elements of a constructor are converted where they stand.
        if let ExprKind::Array { elements, nested } = expr.kind {
            let element_type = if nested { target } else { Type::new(to) };
            let elements = elements
                .into_iter()
                .map(|element| self.coerce_type(element, element_type, context))
                .collect::<SqlResult<Vec<Expr>>>()?;
            return Ok(Expr {
                kind: ExprKind::Array { elements, nested },
                ty,
                position,
            });
        }
        if matches!(find_path(from, to, context), Some(Path::Relabel)) {
            return Ok(expr.relabelled(ty));
        }
        let placeholder = Expr {
            kind: ExprKind::Placeholder,
            ty: Type::new(from),
            position: None,
        };
        let element = self.coerce_type(placeholder, Type::new(to), context)?;
        Ok(Expr {
            kind: ExprKind::ConvertArray {
                base: Box::new(expr),
                element: Box::new(element),
            },
            ty,
            position,
        })
    }

    fn coerce_row(&mut self, mut expr: Expr, target: Type, context: CastContext) -> SqlResult<Expr> {
        if target.oid == oid::RECORD {
            // A table's row is a record as it is, and keeps its type for what prints field names.
            return Ok(expr);
        }
        let position = expr.position;
        let Some(relation) = self.catalog.relations.get(&target.oid).cloned() else {
            return Err(self.cannot_cast(expr.ty, target, position));
        };
        let types: Vec<Type> = relation.live_columns().map(|(_, column)| column.ty).collect();
        let domains = relation.live_columns().map(|(_, column)| column.domain);
        let ExprKind::Row(fields) = expr.kind else {
            // A record that is not written out is not converted, so its fields must have the right types already.
            let fits =
                |((_, field), ty): (&(String, Type), &Type)| field == ty || (field.oid == ty.oid && ty.modifier < 0);
            let has_types = self
                .fields_of(expr.ty)
                .is_some_and(|fields| fields.len() == types.len() && fields.iter().zip(&types).all(fits));
            if expr.ty.oid == oid::RECORD && (has_types || matches!(expr.kind, ExprKind::Literal(Datum::Null))) {
                expr.ty = Type::new(target.oid);
                return Ok(expr);
            }
            return Err(self.cannot_cast(expr.ty, target, position));
        };
        if fields.len() != types.len() {
            let detail = if fields.len() < types.len() {
                "Input has too few columns."
            } else {
                "Input has too many columns."
            };
            return Err(self.cannot_cast(Type::RECORD, target, position).detail(detail));
        }
        let mut converted = Vec::with_capacity(fields.len());
        for (i, ((mut field, ty), domain)) in fields.into_iter().zip(types).zip(domains).enumerate() {
            if let ExprKind::Parameter(index) = field.kind
                && self.row_parameters.remove(&index)
            {
                self.set_parameter(index, ty);
                field.ty = Type::new(ty.oid);
            }
            let source = field.ty;
            match self.try_coerce(field, ty, context)? {
                Some(field) => converted.push(crate::domain::checked(field, domain)),
                None => {
                    let (source, wanted) = (self.type_name(source), self.type_name(ty));
                    return Err(self
                        .cannot_cast(Type::RECORD, target, position)
                        .detail(format!("Cannot cast type {source} to {wanted} in column {}.", i + 1)));
                }
            }
        }
        Ok(Expr {
            kind: ExprKind::Row(converted),
            ty: Type::new(target.oid),
            position,
        })
    }

    /// Gives a literal, a parameter or NULL of unknown type its type.
    fn coerce_unknown(&mut self, expr: Expr, target: Type) -> SqlResult<Expr> {
        let position = expr.position;
        let ty = Type::new(target.oid);
        match expr.kind {
            ExprKind::Literal(Datum::Text(text)) => {
                // Fields of an interval literal are read by its modifier; other modifiers are applied afterwards.
                let reading = if target.oid == oid::INTERVAL { target } else { ty };
                let datum = types::input(reading, &text, self.session).map_err(|error| error.at(position))?;
                Ok(Expr {
                    kind: ExprKind::Literal(datum),
                    ty: reading,
                    position,
                })
            }
            ExprKind::Parameter(index) => {
                let known = match self.parameter(index) {
                    Some(known) => known,
                    None => {
                        self.set_parameter(index, ty);
                        ty
                    }
                };
                let parameter = Expr {
                    kind: ExprKind::Parameter(index),
                    ty: known,
                    position,
                };
                if known.oid == target.oid {
                    return Ok(parameter);
                }
                if !can_coerce(known.oid, target.oid, CastContext::Implicit) {
                    let (first, second) = (self.type_name(known), self.type_name(target));
                    return Err(SqlError::new(
                        SqlState::AMBIGUOUS_PARAMETER,
                        format!("inconsistent types deduced for parameter ${}", index + 1),
                    )
                    .detail(format!("{first} versus {second}"))
                    .at(position));
                }
                self.coerce_type(parameter, target, CastContext::Implicit)
            }
            ExprKind::Literal(Datum::Null) => Ok(Expr {
                kind: ExprKind::Literal(Datum::Null),
                ty,
                position,
            }),
            kind => {
                let base = Expr {
                    kind,
                    ty: Type::TEXT,
                    position,
                };
                Ok(Expr {
                    kind: ExprKind::ConvertIo(Box::new(base)),
                    ty,
                    position,
                })
            }
        }
    }

    /// What stays unknown is text.
    pub(super) fn unknown_to_text(&mut self, expr: Expr) -> SqlResult<Expr> {
        if expr.ty.oid == oid::UNKNOWN {
            self.coerce_unknown(expr, Type::TEXT)
        } else {
            Ok(expr)
        }
    }

    /// Converts a condition to boolean. `what` is `argument of WHERE` and the like.
    pub(super) fn coerce_to_boolean(&mut self, expr: Expr, what: &str) -> SqlResult<Expr> {
        self.coerce_to_named(expr, Type::BOOL, what)
    }

    /// Converts the argument of a construct to the one type it takes.
    pub(super) fn coerce_to_named(&mut self, expr: Expr, target: Type, what: &str) -> SqlResult<Expr> {
        if expr.ty.oid == target.oid {
            return Ok(expr);
        }
        let (source, position) = (expr.ty, expr.position);
        match self.try_coerce(expr, target, CastContext::Assignment)? {
            Some(expr) => Ok(expr),
            None => {
                let (wanted, found) = (self.type_name(target), self.type_name(source));
                Err(SqlError::new(
                    SqlState::DATATYPE_MISMATCH,
                    format!("argument of {what} must be type {wanted}, not type {found}"),
                )
                .at(position))
            }
        }
    }
}

/// A constant made by the binder.
pub(super) fn literal(datum: Datum, ty: Type) -> Expr {
    Expr {
        kind: ExprKind::Literal(datum),
        ty,
        position: None,
    }
}
