//! The operands and the RETURNING clause of an SQL/JSON construct.

use storage::Datum;

use super::Written;
use crate::bind::Binder;
use crate::bind::coerce::literal;
use crate::bound::Expr;
use crate::types::sql_json::{Format, Output};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

pub(super) fn is_json(ty: Type) -> bool {
    matches!(ty.oid, oid::JSON | oid::JSONB)
}

pub(super) fn is_string(ty: Type) -> bool {
    ty.oid == oid::UNKNOWN || types::category(ty.oid) == b'S'
}

pub(super) fn mismatch(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::DATATYPE_MISMATCH, message)
}

fn unsupported(message: &str) -> SqlError {
    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

impl Binder<'_> {
    /// Decodes an operand of type bytea. Another operand is returned as it is.
    pub(super) fn json_text(&mut self, operand: Expr, format: Option<&Format>) -> SqlResult<Expr> {
        let (encoding, position) = (format.and_then(|format| format.encoding.as_deref()), operand.position);
        match (operand.ty.oid, encoding) {
            (oid::BYTEA, _) => {
                let name = literal(Datum::Text(encoding.unwrap_or("UTF8").into()), Type::NAME);
                self.call_function("convert_from", vec![operand, name], position)
            }
            (_, Some(_)) => Err(mismatch("JSON ENCODING clause is only allowed for bytea input type").at(position)),
            (_, None) => Ok(operand),
        }
    }

    /// A value that is put into a document, or passed to a path. With FORMAT JSON it is JSON text.
    pub(super) fn json_value(&mut self, operand: Expr, format: Option<&Format>) -> SqlResult<Expr> {
        if format.is_none() {
            return self.unknown_to_text(operand);
        }
        let operand = self.json_text(operand, format)?;
        match operand.ty {
            ty if is_json(ty) => Ok(operand),
            ty if is_string(ty) => self.cast_to(operand, Type::JSON, |_| None),
            _ => Err(mismatch("cannot use non-string types with explicit FORMAT JSON clause").at(operand.position)),
        }
    }

    /// Binds the type of an output; without one it gets `default`.
    pub(super) fn bind_json_output(
        &self,
        written: &Written<'_>,
        output: &mut Output,
        default: Type,
    ) -> SqlResult<Type> {
        let name = output.written_type.and_then(|at| written.types.get(at));
        let ty = name.map_or(Ok(default), |name| self.type_of(name))?;
        if types::category(ty.oid) == b'P' {
            return Err(unsupported(
                "returning pseudo-types is not supported in SQL/JSON functions",
            ));
        }
        match output.format.as_ref().and_then(|format| format.encoding.as_deref()) {
            Some(_) if ty.oid != oid::BYTEA => {
                return Err(unsupported("cannot set JSON encoding for non-bytea output types"));
            }
            None | Some("UTF8") => {}
            Some(_) => {
                return Err(unsupported("unsupported JSON encoding").hint("Only UTF8 JSON encoding is supported."));
            }
        }
        output.domain = name.and_then(|name| self.domain_of(name));
        output.ty = Some(ty);
        Ok(ty)
    }
}

/// 0A000 for FORMAT JSON on the result of a query function that cannot hold JSON text.
pub(super) fn check_format(output: &Output, ty: Type) -> SqlResult<()> {
    match output.format.is_none() || is_json(ty) || is_string(ty) || ty.oid == oid::BYTEA {
        true => Ok(()),
        false => Err(unsupported("cannot use JSON format with non-string output types")),
    }
}
