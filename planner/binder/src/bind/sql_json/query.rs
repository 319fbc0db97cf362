//! JSON_EXISTS, JSON_VALUE and JSON_QUERY, and what the columns of JSON_TABLE share with them.

use storage::Datum;

use super::operand::{check_format, is_string, mismatch};
use super::{Written, evaluation};
use crate::bind::Binder;
use crate::bind::expr::unparenthesized;
use crate::bound::visit::for_each_expr;
use crate::bound::{Expr, ExprKind};
use crate::functions::{self, CastContext};
use crate::immutable::has_fixed_output;
use crate::types::oid;
use crate::types::sql_json::{Behavior, Kind, Output, Wrapper};
use crate::{SqlError, SqlResult, SqlState, Type};

pub(super) fn syntax_error(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, message)
}

impl Binder<'_> {
    pub(super) fn bind_json_query(&mut self, mut written: Written<'_>) -> SqlResult<Expr> {
        let (kind, mut output) = (written.form.kind, written.form.output.clone());
        if kind == Kind::Value && output.format.is_some() {
            return Err(syntax_error(
                "cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()",
            ));
        }
        check_clauses(kind, &output, None)?;
        let mut operands = self.bind_path_operands(&written)?;
        let default = match kind {
            Kind::Exists => Type::BOOL,
            Kind::Value => Type::TEXT,
            _ => Type::JSONB,
        };
        let ty = self.bind_json_output(&written, &mut output, default)?;
        check_format(&output, ty)?;
        self.bind_defaults(&written, &output, ty, &mut operands)?;
        written.form.output = output;
        self.keep_words(&mut written)?;
        let passed = written.form.variables.iter().zip(&operands[2..]);
        let variables: Vec<(&str, u32)> = passed.map(|(name, value)| (name.as_str(), value.ty.oid)).collect();
        let is_immutable = match &operands[1].kind {
            ExprKind::Literal(Datum::Text(path)) => !(functions::sql_json().is_mutable_path)(path, &variables)?,
            _ => false,
        };
        // Reading a date or a time from text depends on settings.
        let is_immutable = is_immutable && has_fixed_output(crate::types::element_of(ty.oid).unwrap_or(ty.oid));
        Ok(evaluation(&written.form, operands, is_immutable, written.position))
    }

    /// The document, the path and the values of PASSING.
    pub(super) fn bind_path_operands(&mut self, written: &Written<'_>) -> SqlResult<Vec<Expr>> {
        let count = 2 + written.form.variables.len();
        let mut operands = Vec::with_capacity(written.values.len());
        for (value, format) in written.values.iter().zip(&written.form.formats).take(count) {
            let operand = self.bind_expr(value)?;
            let (ty, position) = (operand.ty, operand.position);
            operands.push(match operands.len() {
                0 => {
                    let text = if format.is_some() {
                        self.json_text(operand, format.as_ref())?
                    } else {
                        operand
                    };
                    self.cast_to(text, Type::JSONB, |_| None)?
                }
                1 => self
                    .try_coerce(operand, Type::JSONPATH, CastContext::Explicit)?
                    .ok_or_else(|| {
                        let name = self.type_name(ty);
                        mismatch(format!(
                            "JSON path expression must be of type jsonpath, not of type {name}"
                        ))
                        .at(position)
                    })?,
                _ => self.json_value(operand, format.as_ref())?,
            });
        }
        Ok(operands)
    }

    /// Appends the values of DEFAULT … ON EMPTY and DEFAULT … ON ERROR.
    pub(super) fn bind_defaults(
        &mut self,
        written: &Written<'_>,
        output: &Output,
        ty: Type,
        operands: &mut Vec<Expr>,
    ) -> SqlResult<()> {
        for behavior in [output.on_empty, output.on_error] {
            let Some(Behavior::Default(at)) = behavior else {
                continue;
            };
            assert_eq!(at, operands.len(), "operands are bound in the order of the text");
            let value = self.bind_default(written.values[at])?;
            let (source, position) = (value.ty, value.position);
            // A jsonb value is converted like an item of the path. A string is not cut to fit.
            let converted = match source.oid {
                oid::JSONB => Some(value),
                _ if is_string(ty) => self.try_coerce(value, ty, CastContext::Assignment)?,
                _ => self.try_coerce(value, ty, CastContext::Explicit)?,
            };
            operands.push(converted.ok_or_else(|| {
                let (source, target) = (self.type_name(source), self.type_name(ty));
                let error = format!("cannot cast behavior expression of type {source} to {target}");
                let hint = format!("You will need to explicitly cast the expression to type {target}.");
                SqlError::new(SqlState::CANNOT_COERCE, error).hint(hint).at(position)
            })?);
        }
        Ok(())
    }

    fn bind_default(&mut self, written: &sqlparser::ast::Expr) -> SqlResult<Expr> {
        let sets = self.scope().sets.len();
        let value = self.bind_expr(written)?;
        let mut has_column = false;
        for_each_expr(&value, &mut |part| {
            has_column |= matches!(part.kind, ExprKind::Column(_) | ExprKind::Subquery(_));
        });
        let is_allowed = !matches!(unparenthesized(written), sqlparser::ast::Expr::Case { .. })
            && !matches!(value.kind, ExprKind::Column(_) | ExprKind::Subquery(_));
        let refusal = match () {
            () if self.scope().sets.len() > sets => "DEFAULT expression must not return a set",
            () if !is_allowed => {
                "can only specify a constant, non-aggregate function, or operator expression for DEFAULT"
            }
            () if has_column => "DEFAULT expression must not contain column references",
            () => return Ok(value),
        };
        Err(mismatch(refusal).at(value.position))
    }
}

/// 42601 for clauses that a query function, or a column of that kind, cannot have.
pub(super) fn check_clauses(kind: Kind, output: &Output, column: Option<&str>) -> SqlResult<()> {
    if output.omits_quotes == Some(true) && matches!(output.wrapper, Some(Wrapper::Always | Wrapper::IfSeveral)) {
        return Err(syntax_error(
            "SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used",
        ));
    }
    let (allowed, columns) = match kind {
        Kind::Exists => ("ERROR, TRUE, FALSE, or UNKNOWN", "EXISTS"),
        Kind::Value => ("ERROR, NULL, or DEFAULT expression", "scalar"),
        _ => (
            "ERROR, NULL, EMPTY ARRAY, EMPTY OBJECT, or DEFAULT expression",
            "formatted",
        ),
    };
    for (behavior, event) in [(output.on_empty, "EMPTY"), (output.on_error, "ERROR")] {
        if behavior.is_some_and(|behavior| !allowed.contains(behavior.words())) {
            let (of_column, place) = match column {
                Some(name) => (format!(" for column \"{name}\""), format!("{columns} columns")),
                None => (String::new(), format!("{}()", kind.name().to_ascii_uppercase())),
            };
            return Err(syntax_error(format!("invalid ON {event} behavior{of_column}"))
                .detail(format!("Only {allowed} is allowed in ON {event} for {place}.")));
        }
    }
    Ok(())
}
