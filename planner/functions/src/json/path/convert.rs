//! The methods that convert a scalar: `.bigint()`, `.boolean()`, `.decimal()`, `.integer()`, `.number()` and `.string()`.

use storage::Numeric;

use super::datetime;
use super::evaluate::{Evaluator, Fault};
use super::item::Item;
use super::syntax::Conversion;
use crate::SqlState;
use crate::types::number::{parse_bool, parse_integer};
use crate::types::{self, oid};

const NOT_NUMERIC: SqlState = SqlState::NON_NUMERIC_SQL_JSON_ITEM;

/// Applies a method, with the arguments that `.decimal()` may have.
pub(super) fn convert<'a>(
    evaluator: &Evaluator<'_>,
    conversion: Conversion,
    arguments: &[Numeric],
    item: &Item<'_>,
) -> Result<Item<'a>, Fault> {
    let (number, text, truth) = (
        item.as_number(),
        item.as_str(),
        item.view().and_then(|view| view.as_bool()),
    );
    let name = conversion.name();
    let shown = || {
        number
            .as_ref()
            .map_or_else(|| text.unwrap_or_default().to_owned(), Numeric::to_string)
    };
    let invalid_for = |ty: &str| {
        let message = format!(
            "argument \"{}\" of jsonpath item method .{name}() is invalid for type {ty}",
            shown()
        );
        Fault::soft(NOT_NUMERIC, message)
    };
    let only = |kinds: &str| {
        let message = format!("jsonpath item method .{name}() can only be applied to a {kinds} value");
        Err(Fault::soft(NOT_NUMERIC, message))
    };
    let is_convertible = number.is_some() || text.is_some();
    match (conversion, item, truth) {
        (Conversion::String, Item::DateTime(value, west), _) => {
            Ok(Item::Owned(datetime::to_jsonb(evaluator, value, *west)))
        }
        (Conversion::String, _, Some(truth)) => Ok(Item::string(&truth.to_string())),
        (Conversion::String, ..) if is_convertible => Ok(Item::string(&shown())),
        (Conversion::String, ..) => only("boolean, string, numeric, or datetime"),
        (Conversion::Boolean, _, Some(_)) => Ok(Item::bool(truth)),
        (Conversion::Boolean, ..) if is_convertible => {
            let read = match number {
                Some(_) => shown().parse::<i32>().ok().map(|integer| integer != 0),
                None => text.filter(|text| text.trim() == *text).and_then(parse_bool),
            };
            read.map(|truth| Item::bool(Some(truth)))
                .ok_or_else(|| invalid_for("boolean"))
        }
        (Conversion::Boolean, ..) => only("boolean, string, or numeric"),
        _ if !is_convertible => only("string or numeric"),
        (Conversion::Bigint | Conversion::Integer, ..) => {
            let read = match &number {
                Some(number) => number.to_i64_rounded(),
                None => parse_integer(&shown(), i64::MIN, i64::MAX, name).ok(),
            };
            let read = read.filter(|value| conversion == Conversion::Bigint || i32::try_from(*value).is_ok());
            read.map(|value| Item::Number(Numeric::from_i64(value)))
                .ok_or_else(|| invalid_for(name))
        }
        (Conversion::Number | Conversion::Decimal, ..) => {
            let read = number
                .clone()
                .or_else(|| text?.parse().ok())
                .ok_or_else(|| invalid_for("numeric"))?;
            if !read.is_finite() {
                let message = format!("NaN or Infinity is not allowed for jsonpath item method .{name}()");
                return Err(Fault::soft(NOT_NUMERIC, message));
            }
            let fitted = match arguments {
                [] => Ok(read),
                _ => read.with_modifier(modifier(arguments)?),
            };
            fitted.map(Item::Number).map_err(|_| invalid_for("numeric"))
        }
    }
}

/// The type modifier of `.decimal(precision, scale)`.
fn modifier(arguments: &[Numeric]) -> Result<i32, Fault> {
    let integer = |(argument, what): (&Numeric, &str)| {
        argument.to_i32_rounded().ok_or_else(|| {
            let message = format!("{what} of jsonpath item method .decimal() is out of range for type integer");
            Fault::soft(NOT_NUMERIC, message)
        })
    };
    let numbers: Vec<i32> = arguments
        .iter()
        .zip(["precision", "scale"])
        .map(integer)
        .collect::<Result<_, _>>()?;
    types::modifier_in(oid::NUMERIC, &numbers).map_err(Fault::Hard)
}
