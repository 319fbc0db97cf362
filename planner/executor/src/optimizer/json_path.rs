//! Expressions that are a value inside a jsonb column, as far as estimates are concerned.

use storage::Datum;

use crate::bound::{ColumnId, Expr, ExprKind, Subscript};
use crate::types::{self, oid};

/// The column and the members that an expression such as `(doc->'a'->>'b')::int` reads.
pub(super) fn path_of(expr: &Expr) -> Option<(ColumnId, Vec<&str>)> {
    let (mut expr, mut steps) = (expr, Vec::new());
    loop {
        expr = match &expr.kind {
            ExprKind::Column(column) if expr.ty.oid == oid::JSONB => {
                steps.reverse();
                return Some((*column, steps));
            }
            ExprKind::ConvertIo(base) | ExprKind::Coerce { base, .. } if steps.is_empty() => base,
            ExprKind::Subscript { base, subscripts } if base.ty.oid == oid::JSONB => {
                for subscript in subscripts.iter().rev() {
                    let Subscript::Index(step) = subscript else { return None };
                    steps.push(literal(step)?.as_str()?);
                }
                base
            }
            ExprKind::Call { function, args } if !function.is_routine() => match (function.name, args.as_slice()) {
                ("jsonb_object_field" | "jsonb_object_field_text", [base, step]) => {
                    steps.push(literal(step)?.as_str()?);
                    base
                }
                ("jsonb_extract_path" | "jsonb_extract_path_text", [base, path]) => {
                    for step in literal(path)?.as_array()?.elements.iter().rev() {
                        steps.push(step.as_str()?);
                    }
                    base
                }
                // A cast has the name of its result.
                (name, [base]) if steps.is_empty() && types::info(expr.ty.oid)?.name == name => base,
                _ => return None,
            },
            _ => return None,
        };
    }
}

fn literal(expr: &Expr) -> Option<&Datum> {
    match &expr.kind {
        ExprKind::Literal(value) => Some(value),
        _ => None,
    }
}

/// Whether an expression of a type orders a path's values as statistics of another type do.
pub(super) fn has_same_order(expr: u32, statistics: u32) -> bool {
    match expr {
        oid::JSONB => true,
        oid::TEXT | oid::VARCHAR => statistics == oid::TEXT,
        oid::INT2 | oid::INT4 | oid::INT8 | oid::NUMERIC | oid::FLOAT4 | oid::FLOAT8 => statistics == oid::NUMERIC,
        _ => false,
    }
}

/// A value as the statistics of a path have it: a numeric or a text. `None` if they cannot have it.
pub(super) fn as_stored(value: &Datum, statistics: u32) -> Option<Datum> {
    let text = match value {
        Datum::Null => return Some(Datum::Null),
        Datum::Text(text) => text.to_string(),
        Datum::Jsonb(document) if document.view().is_scalar() => document.view().to_text()?.into_owned(),
        Datum::Bool(value) => value.to_string(),
        Datum::Numeric(number) => number.to_string(),
        Datum::Float4(_) | Datum::Float8(_) => value.as_f64()?.to_string(),
        Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_) => value.as_i64()?.to_string(),
        _ => return None,
    };
    crate::catalog::statistics::decode(statistics, &text).ok()
}
