//! Paths as JSON_EXISTS, JSON_VALUE, JSON_QUERY and JSON_TABLE run them: with SQL values as variables, and in the session's
//! time zone.

use std::sync::Arc;

use storage::{Datum, JsonBuilder, Jsonb};

use super::evaluate::{Evaluator, Fault};
use super::item::Item;
use super::{datetime, parsed};
use crate::json::encode::write_jsonb;
use crate::types::SessionFacts;
use crate::{SqlError, SqlResult, Type};

/// The variables of a PASSING clause.
pub(in crate::json) struct Passing<'a> {
    variables: Vec<(&'a str, Item<'static>)>,
    session: &'a dyn SessionFacts,
}

/// An item that a path found.
pub(in crate::json) struct Found {
    pub(in crate::json) json: Jsonb,
    /// Its value in SQL, if it is a date or a time.
    pub(in crate::json) temporal: Option<Datum>,
}

/// The inner error is one that ON ERROR handles.
type Outcome<T> = SqlResult<Result<T, SqlError>>;

impl<'a> Passing<'a> {
    pub(in crate::json) fn new(
        names: &'a [String],
        values: &[Datum],
        types: &[Type],
        session: &'a dyn SessionFacts,
    ) -> SqlResult<Self> {
        let item = |value: &Datum, ty: Type| match value {
            Datum::Date(_) | Datum::Time(_) | Datum::TimeTz(..) => Ok(Item::DateTime(value.clone(), 0)),
            Datum::Timestamp(micros) | Datum::TimestampTz(micros) if *micros != i64::MIN && *micros != i64::MAX => {
                Ok(Item::DateTime(value.clone(), 0))
            }
            Datum::Jsonb(document) => Ok(Item::Owned(document.clone())),
            _ => {
                let mut builder = JsonBuilder::new();
                write_jsonb(&mut builder, value, ty, session)?;
                Ok::<_, SqlError>(Item::Owned(builder.finish()?))
            }
        };
        let given = names.iter().zip(values).zip(types);
        let variables = given.map(|((name, value), ty)| Ok((name.as_str(), item(value, *ty)?)));
        let variables = variables.collect::<SqlResult<_>>()?;
        Ok(Self { variables, session })
    }

    pub(in crate::json) fn exists(&self, document: &Jsonb, path: &Arc<str>) -> Outcome<bool> {
        let path = parsed(path)?;
        let mut evaluator = Evaluator::new(&path, document.view(), None, true, self.session);
        evaluator.passed = &self.variables;
        outcome(evaluator.exists(&path))
    }

    pub(in crate::json) fn query(&self, document: &Jsonb, path: &Arc<str>) -> Outcome<Vec<Found>> {
        let path = parsed(path)?;
        let mut evaluator = Evaluator::new(&path, document.view(), None, true, self.session);
        evaluator.passed = &self.variables;
        let mut items = Vec::new();
        let result = evaluator.query(&path, &mut items);
        let found = |item: Item<'_>| {
            let (json, temporal) = match item {
                Item::Stored(value) => (document.share(value), None),
                Item::Owned(value) => (value, None),
                Item::Number(value) => (Jsonb::number(&value), None),
                Item::DateTime(value, west) => (datetime::to_jsonb(&evaluator, &value, west), Some(value)),
            };
            Found { json, temporal }
        };
        outcome(result.map(|()| items.into_iter().map(found).collect()))
    }
}

fn outcome<T>(result: Result<T, Fault>) -> Outcome<T> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(Fault::Soft(error)) => Ok(Err(error)),
        Err(Fault::Hard(error)) => Err(error),
    }
}
