//! SQL/JSON: the constructors, the query functions and JSON_TABLE, by the rules of PostgreSQL 17.
//!
//! Each becomes a call of one of [`Functions`](crate::types::sql_json::Functions), with its clauses as the first argument.
//! The aggregates become calls of `json_agg_strict` and its like.

mod construct;
mod operand;
mod query;
mod table;

use sqlparser::ast::{self as sql, FunctionArguments};
use storage::Datum;

use super::Binder;
use super::coerce::literal;
use super::expr::plain_args;
use crate::bound::{Expr, ExprKind};
use crate::parse::marker::Marker;
use crate::parse::sql_json::{form_of, plain_skeleton, words_of};
use crate::types::sql_json::{Form, Kind};
use crate::{SqlError, SqlResult, SqlState, Type, functions};

/// A construct as it is written.
pub(super) struct Written<'t> {
    form: Form,
    skeleton: String,
    values: Vec<&'t sql::Expr>,
    types: Vec<&'t sql::DataType>,
    call: &'t sql::Function,
    position: Option<u32>,
}

impl Binder<'_> {
    /// The construct that a call is, if any. A call without clauses is one unless a user has a function of that name.
    pub(super) fn json_construct<'t>(&mut self, call: &'t sql::Function) -> SqlResult<Option<Written<'t>>> {
        let parts: Vec<&sql::Ident> = call.name.0.iter().filter_map(|part| part.as_ident()).collect();
        let position = || parts.first().and_then(|first| self.at(first.span));
        let skeleton = match (Marker::of_name(&call.name), &call.args) {
            (Some(Marker::Json(skeleton)), _) => skeleton,
            (None, FunctionArguments::List(list)) => {
                let Some(kind) = self.plain_construct(&parts, list.args.len()) else {
                    return Ok(None);
                };
                let position = position();
                let counts = match kind {
                    Kind::Array | Kind::Object => 0..=usize::MAX,
                    Kind::Exists | Kind::Value | Kind::Query => 2..=2,
                    _ => 1..=1,
                };
                if !counts.contains(&list.args.len()) || matches!(kind, Kind::Table | Kind::ObjectAggregate) {
                    let message = format!("syntax error in {}", kind.name().to_ascii_uppercase());
                    return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(position));
                }
                self.mean_call(position, None);
                plain_skeleton(kind, list.args.len())
            }
            _ => return Ok(None),
        };
        let position = parts.first().and_then(|first| self.at(first.span));
        let form = form_of(&skeleton)?;
        let mut values = plain_args(call)?;
        let casts = values.split_off(form.formats.len().min(values.len()));
        let types = casts.into_iter().filter_map(|cast| match cast {
            sql::Expr::Cast { data_type, .. } => Some(data_type),
            _ => None,
        });
        let is_aggregate = matches!(form.kind, Kind::ArrayAggregate | Kind::ObjectAggregate);
        let FunctionArguments::List(list) = &call.args else {
            return Ok(None);
        };
        let has_aggregate_clause = call.over.is_some() || call.filter.is_some() || !list.clauses.is_empty();
        if has_aggregate_clause && !is_aggregate || list.duplicate_treatment.is_some() || !call.within_group.is_empty()
        {
            let message = format!("syntax error in {}", form.kind.name().to_ascii_uppercase());
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(position));
        }
        Ok(Some(Written {
            form,
            skeleton,
            values,
            types: types.collect(),
            call,
            position,
        }))
    }

    fn plain_construct(&self, name: &[&sql::Ident], argument_count: usize) -> Option<Kind> {
        let kind = Kind::named(&name.last()?.value)?;
        let is_built_in = match name {
            [name] => self.catalog.routines_named(self.session, None, &name.value).is_empty(),
            [schema, _] => schema.value == "pg_catalog",
            _ => false,
        };
        // With arguments, `json_object` is the function over arrays of text.
        (is_built_in && (kind != Kind::Object || argument_count == 0)).then_some(kind)
    }

    pub(super) fn bind_json(&mut self, written: Written<'_>) -> SqlResult<Expr> {
        let position = written.position;
        let bound = match written.form.kind {
            Kind::Exists | Kind::Value | Kind::Query => self.bind_json_query(written),
            Kind::ArrayAggregate | Kind::ObjectAggregate => self.bind_json_aggregate(written),
            Kind::ArrayOfQuery => self.bind_json_array_of_query(written),
            Kind::Table => Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "JSON_TABLE is allowed in FROM only",
            )),
            _ => self.bind_json_constructor(written),
        };
        bound.map_err(|error| match error.fields().position {
            None => error.at(position),
            Some(_) => error,
        })
    }

    /// Keeps the SQL of a construct in its form, with the names that its types have in the catalog.
    fn keep_words(&self, written: &mut Written<'_>) -> SqlResult<()> {
        let name = |ty: &&sql::DataType| match self.domain_of(ty) {
            Some(domain) => Ok(self.type_name(Type::new(domain))),
            None => self.type_of(ty).map(|ty| match ty.modifier {
                -1 => self.type_name(ty),
                _ => crate::types::format_type(ty),
            }),
        };
        let names: Vec<String> = written.types.iter().map(name).collect::<SqlResult<_>>()?;
        written.form.words = words_of(&written.skeleton, &names).unwrap_or_default().0;
        Ok(())
    }
}

/// The arguments of the function that evaluates a form.
fn arguments(form: &Form, operands: Vec<Expr>) -> Vec<Expr> {
    let form = literal(Datum::Text(form.encode().into()), Type::TEXT);
    std::iter::once(form).chain(operands).collect()
}

/// The call that evaluates a form whose output is bound.
fn evaluation(form: &Form, operands: Vec<Expr>, is_immutable: bool, position: Option<u32>) -> Expr {
    let functions = functions::sql_json();
    // The conditions of a domain can be changed.
    let is_immutable = is_immutable && form.output.domain.is_none();
    let call = Expr {
        kind: ExprKind::Call {
            function: if is_immutable {
                &functions.immutable
            } else {
                &functions.stable
            },
            args: arguments(form, operands),
        },
        ty: form.output.ty.expect("the output was bound"),
        position,
    };
    crate::domain::checked(call, form.output.domain)
}
