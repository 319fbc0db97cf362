//! Methods: type, size, abs, floor, ceiling, double, keyvalue.

use std::rc::Rc;

use storage::jsonb::JsonKind;
use storage::{JsonBuilder, JsonRef, Numeric};

use super::accessor::Accessed;
use super::cursor::Values;
use super::evaluate::{Fault, Scope};
use super::item::{Item, Kind, Origin, Value};
use super::syntax::Method;
use super::{datetime, layout};
use crate::SqlState;
use crate::types::number::parse_float8;

/// The ids that `keyvalue()` has for the objects of one origin.
const IDS_PER_ORIGIN: i64 = 10_000_000_000;

impl<'s, 'a> Scope<'s, 'a> {
    pub(super) fn method(self, method: Method, value: Value<'a>) -> Accessed<'s, 'a> {
        let item = &value.item;
        let number = || {
            item.as_number().ok_or_else(|| {
                let name = method.name();
                let message = format!("jsonpath item method .{name}() can only be applied to a numeric value");
                Fault::soft(SqlState::NON_NUMERIC_SQL_JSON_ITEM, message)
            })
        };
        let result = match method {
            Method::KeyValue => return self.pairs(&value),
            Method::Type => {
                return Ok(Values::computed(Item::string(match item.kind() {
                    Kind::Json(kind) => kind.name(),
                    Kind::DateTime => datetime::type_name(item),
                })));
            }
            Method::Size => match item.array_size().or(self.evaluator.lax.then_some(1)) {
                Some(size) => Ok(Numeric::from_i64(size as i64)),
                None => {
                    let message = "jsonpath item method .size() can only be applied to an array";
                    return self.structural(SqlState::SQL_JSON_ARRAY_NOT_FOUND, message);
                }
            },
            Method::Abs => Ok(number()?.abs()),
            Method::Floor => number()?.floor(),
            Method::Ceiling => number()?.ceil(),
            Method::Double => Ok(double(item)?.map_or_else(number, Ok)?),
        };
        let result = result.map_err(|error| Fault::Soft(error.into()))?;
        Ok(Values::computed(Item::Number(result)))
    }

    /// One object `{"id", "key", "value"}` per member. The id tells members of different objects apart.
    fn pairs(self, value: &Value<'a>) -> Accessed<'s, 'a> {
        let Some(object) = value.item.view().filter(|view| view.is_object()) else {
            let message = "jsonpath item method .keyvalue() can only be applied to an object";
            return Err(Fault::soft(SqlState::SQL_JSON_OBJECT_NOT_FOUND, message));
        };
        let (origin, number) = match &value.origin {
            Origin::Document => (self.evaluator.root.item.view(), 0),
            Origin::Variables => (self.evaluator.variables, 1),
            Origin::Pair(pair) => (pair.0.view(), pair.1),
        };
        let id = number * IDS_PER_ORIGIN + origin.map_or(0, |origin| layout::offset(origin, object));
        let keys: Vec<String> = object.members().map(|(key, _)| key.to_owned()).collect();
        let objects = &self.evaluator.objects;
        let members = keys.into_iter().zip(value.item.children());
        Ok(Values::many(members.map(move |(key, member)| {
            let item = pair(id, &key, member.view().expect("a member is a part of a jsonb value"))?;
            objects.set(objects.get() + 1);
            let origin = Origin::Pair(Rc::new((item.clone(), objects.get())));
            Ok(Value { item, origin })
        })))
    }
}

fn pair<'a>(id: i64, key: &str, value: JsonRef<'_>) -> Result<Item<'a>, Fault> {
    let mut builder = JsonBuilder::new();
    builder.begin_object();
    builder.key("id");
    builder.integer(id);
    builder.key("key");
    builder.string(key);
    builder.key("value");
    builder.value(value);
    builder.end();
    let built = builder.finish();
    built.map(Item::Owned).map_err(|error| Fault::Hard(error.into()))
}

/// The number `.double()` makes of a string; `None` for a number that is a double already.
fn double(item: &Item<'_>) -> Result<Option<Numeric>, Fault> {
    let refused = |message: &str| Fault::soft(SqlState::NON_NUMERIC_SQL_JSON_ITEM, message);
    match item.kind() {
        Kind::Json(JsonKind::Number) => match item.as_number().and_then(|number| number.to_f64()) {
            Some(_) => Ok(None),
            None => Err(refused(
                "numeric argument of jsonpath item method .double() is out of range for type double precision",
            )),
        },
        Kind::Json(JsonKind::String) => {
            let parsed = item
                .as_str()
                .and_then(|text| parse_float8(text).ok())
                .filter(|value| value.is_finite());
            parsed.map(|value| Some(Numeric::from_f64(value))).ok_or_else(|| {
                refused(
                    "string argument of jsonpath item method .double() is not a valid representation of a double precision number",
                )
            })
        }
        _ => Err(refused(
            "jsonpath item method .double() can only be applied to a string or numeric value",
        )),
    }
}
