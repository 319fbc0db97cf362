//! JSON_EXISTS, JSON_VALUE and JSON_QUERY: the items of a path, converted to the result's type, with ON EMPTY and ON ERROR.

use std::sync::Arc;

use storage::{Datum, JsonBuilder, Jsonb};

use super::{Call, malformed};
use crate::json::path::{Found, Passing};
use crate::json::populate::value_of_type;
use crate::types::record::natural_type;
use crate::types::sql_json::{Behavior, Kind, Output, Wrapper};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

pub(super) fn evaluate(call: &Call<'_>) -> SqlResult<Datum> {
    let query = Query {
        call,
        kind: call.form.kind,
        output: &call.form.output,
        column: None,
    };
    match call.operands {
        [Datum::Jsonb(document), Datum::Text(path), ..] => query.run(&call.passing()?, document, path),
        _ => query.checked(Datum::Null).or_else(|error| query.on_error(error)),
    }
}

impl Call<'_> {
    pub(super) fn passing(&self) -> SqlResult<Passing<'_>> {
        let (values, types) = self.operands.get(2..).zip(self.types.get(2..)).ok_or_else(malformed)?;
        Passing::new(&self.form.variables, values, types, self.session)
    }
}

/// A query function, or a column of JSON_TABLE.
pub(super) struct Query<'a> {
    pub(super) call: &'a Call<'a>,
    pub(super) kind: Kind,
    pub(super) output: &'a Output,
    pub(super) column: Option<&'a str>,
}

impl Query<'_> {
    pub(super) fn run(&self, passing: &Passing<'_>, document: &Jsonb, path: &Arc<str>) -> SqlResult<Datum> {
        let value = if self.kind == Kind::Exists {
            passing.exists(document, path)?.and_then(|exists| self.of_truth(exists))
        } else {
            match passing.query(document, path)? {
                Ok(items) if items.is_empty() => return self.on_empty(),
                Ok(items) if self.kind == Kind::Value => self.scalar(&items),
                Ok(items) => self.document(items),
                Err(error) => Err(error),
            }
        };
        value
            .and_then(|value| self.checked(value))
            .or_else(|error| self.on_error(error))
    }

    fn ty(&self) -> SqlResult<Type> {
        self.output.ty.ok_or_else(malformed)
    }

    fn of_truth(&self, truth: bool) -> SqlResult<Datum> {
        match self.ty()?.oid {
            oid::BOOL => Ok(Datum::Bool(truth)),
            oid::INT4 => Ok(Datum::Int4(truth.into())),
            _ => self.of_json(&Jsonb::bool(truth), false),
        }
    }

    /// The result of JSON_VALUE.
    fn scalar(&self, items: &[Found]) -> SqlResult<Datum> {
        let item = match items {
            [item] if item.json.view().is_scalar() => item,
            [_] => return Err(self.must_return(SqlState::SQL_JSON_SCALAR_REQUIRED, "scalar item")),
            _ => return Err(self.must_return(SqlState::MORE_THAN_ONE_SQL_JSON_ITEM, "scalar item")),
        };
        let (ty, view) = (self.ty()?, item.json.view());
        let value = match view.as_bool() {
            _ if view.is_null() => return Ok(Datum::Null),
            _ if matches!(ty.oid, oid::JSON | oid::JSONB) => return self.of_json(&item.json, false),
            Some(truth) if self.output.domain.is_none() => Some(Datum::Bool(truth)),
            _ => item.temporal.clone(),
        };
        let Some(value) = value else {
            return self.of_json(&item.json, true);
        };
        let mut text = String::new();
        types::output(natural_type(&value), &value, self.call.session, &mut text)?;
        types::input(ty, &text, self.call.session)
    }

    /// The result of JSON_QUERY.
    fn document(&self, items: Vec<Found>) -> SqlResult<Datum> {
        let omits_quotes = self.output.omits_quotes == Some(true);
        match (self.output.wrapper.unwrap_or(Wrapper::Never), items.as_slice()) {
            (Wrapper::Never | Wrapper::IfSeveral, [item]) => self.of_json(&item.json, omits_quotes),
            (Wrapper::Never, _) => Err(self
                .must_return(
                    SqlState::MORE_THAN_ONE_SQL_JSON_ITEM,
                    "item when no wrapper is requested",
                )
                .hint("Use the WITH WRAPPER clause to wrap SQL/JSON items into an array.")),
            (Wrapper::IfSeveral | Wrapper::Always, _) => {
                let mut builder = JsonBuilder::new();
                builder.begin_array();
                items.iter().for_each(|item| builder.value(item.json.view()));
                builder.end();
                self.of_json(&builder.finish()?, false)
            }
        }
    }

    fn must_return(&self, code: SqlState, what: &str) -> SqlError {
        let place = match self.column {
            Some(name) => format!("for column \"{name}\""),
            None => format!("in {}", self.kind.name().to_ascii_uppercase()),
        };
        SqlError::new(code, format!("JSON path expression {place} must return single {what}"))
    }

    /// A JSON value as the result's type.
    fn of_json(&self, json: &Jsonb, omits_quotes: bool) -> SqlResult<Datum> {
        let (ty, session) = (self.ty()?, self.call.session);
        let text = match json.view().as_str().filter(|_| omits_quotes) {
            Some(text) => text.to_owned(),
            None if ty.oid == oid::JSONB => return Ok(Datum::Jsonb(json.clone())),
            None if !omits_quotes && (types::is_row(ty.oid) || types::element_of(ty.oid).is_some()) => {
                return value_of_type(ty, json.view(), session);
            }
            None => json.to_string(),
        };
        match ty.oid == oid::BYTEA && self.output.format.is_some() {
            true => Ok(Datum::Bytea(text.into_bytes().into())),
            false => types::input(ty, &text, session),
        }
    }

    fn checked(&self, value: Datum) -> SqlResult<Datum> {
        if let Some(domain) = self.output.domain {
            self.call.session.check_domain(domain, &value)?;
        }
        Ok(value)
    }

    fn on_empty(&self) -> SqlResult<Datum> {
        match self.output.on_empty.unwrap_or(Behavior::Null) {
            Behavior::Error => {
                let column = self
                    .column
                    .map(|name| format!(" of column \"{name}\""))
                    .unwrap_or_default();
                let message = format!("no SQL/JSON item found for specified path{column}");
                Err(SqlError::new(SqlState::NO_SQL_JSON_ITEM, message))
            }
            behavior => self.instead(behavior, "EMPTY"),
        }
    }

    fn on_error(&self, error: SqlError) -> SqlResult<Datum> {
        let default = if self.kind == Kind::Exists {
            Behavior::False
        } else {
            Behavior::Null
        };
        match self.output.on_error.unwrap_or(default) {
            behavior if behavior != Behavior::Error && is_about_the_value(&error) => self.instead(behavior, "ERROR"),
            _ => Err(error),
        }
    }

    /// The value of a behaviour other than ERROR.
    fn instead(&self, behavior: Behavior, event: &str) -> SqlResult<Datum> {
        let value = match behavior {
            Behavior::Null | Behavior::Unknown | Behavior::Error => Ok(Datum::Null),
            Behavior::True | Behavior::False => self.of_truth(behavior == Behavior::True),
            Behavior::EmptyArray => self.of_json(&Jsonb::empty_array(), false),
            Behavior::EmptyObject => self.of_json(&Jsonb::empty_object(), false),
            Behavior::Default(operand) => match self.call.operands.get(operand).ok_or_else(malformed)? {
                Datum::Jsonb(json) if self.ty()?.oid != oid::JSONB => {
                    self.of_json(json, self.kind == Kind::Value || self.output.omits_quotes == Some(true))
                }
                value => Ok(value.clone()),
            },
        };
        value.and_then(|value| self.checked(value)).map_err(|error| {
            if self.output.on_error == Some(Behavior::Error) || !is_about_the_value(&error) {
                return error;
            }
            let message = format!(
                "could not coerce ON {event} expression ({}) to the RETURNING type",
                behavior.words()
            );
            SqlError::new(SqlState::DATATYPE_MISMATCH, message).detail(error.fields().message.clone())
        })
    }
}

/// Whether ON ERROR handles an error: a cancelled statement or a lack of memory is no fault of the value.
pub(in crate::json) fn is_about_the_value(error: &SqlError) -> bool {
    matches!(&error.code().0[..2], "22" | "23" | "42" | "3F")
}
