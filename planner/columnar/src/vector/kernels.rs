//! Built-in functions over whole arrays. Each gives what the function gives row by row, or declines.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BinaryBuilder, BooleanArray, PrimitiveArray, StringArray, StringBuilder};
use arrow::datatypes::{Float64Type, Int16Type, Int32Type, Int64Type};
use datafusion::error::Result;
use memchr::memmem::Finder;
use storage::Datum;
use storage::jsonb::JsonRef;

use super::{Column, outward};
use crate::bound::Comparison;
use crate::decimal::{self, Operand, Operation};
use crate::form::Form;
use crate::scaled;
use crate::types::calendar::MICROS_PER_DAY;

/// A comparison that is a call, by the types of its operands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Compared {
    Numerics,
    Padded,
    DateWithTimestamp,
    TimestampWithDate,
}

fn comparison_of(name: &str) -> Option<(Compared, Comparison)> {
    let (compared, operator) = if let Some(operator) = name.strip_prefix("numeric_") {
        (Compared::Numerics, operator)
    } else if let Some(operator) = name.strip_prefix("bpchar") {
        (Compared::Padded, operator)
    } else if let Some(rest) = name.strip_prefix("date_") {
        (Compared::DateWithTimestamp, rest.strip_suffix("_timestamp")?)
    } else {
        (
            Compared::TimestampWithDate,
            name.strip_prefix("timestamp_")?.strip_suffix("_date")?,
        )
    };
    let comparison = match operator {
        "eq" => Comparison::Equal,
        "ne" => Comparison::NotEqual,
        "lt" => Comparison::Less,
        "le" => Comparison::LessOrEqual,
        "gt" => Comparison::Greater,
        "ge" => Comparison::GreaterOrEqual,
        _ => return None,
    };
    Some((compared, comparison))
}

/// Whether a function is a comparison that never raises.
pub(super) fn is_comparison(name: &str) -> bool {
    comparison_of(name).is_some()
}

/// The result of a function for all rows, if there is a kernel for it and for these arguments.
pub(super) fn call(name: &str, args: &[&Column], rows: usize) -> Result<Option<Column>> {
    use Column::{Array, Constant};
    if let (Some((compared, comparison)), [left, right]) = (comparison_of(name), args) {
        let result = compare(compared, comparison, left, right, rows);
        return Ok(result.map(|result| Array(Arc::new(result), Form::Bool)));
    }
    Ok(match (name, args) {
        ("numeric_add", [left, right]) => arithmetic(Operation::Add, left, right, rows)?,
        ("numeric_sub", [left, right]) => arithmetic(Operation::Subtract, left, right, rows)?,
        ("numeric_mul", [left, right]) => arithmetic(Operation::Multiply, left, right, rows)?,
        ("numeric", [Array(array, form)]) => widened(array, *form).map(|array| Array(array, Form::Scaled(0))),
        ("int8", [Array(array, form)]) => widened(array, *form).map(|array| Array(array, Form::Int8)),
        ("float8pl", [Array(left, Form::Float8), Array(right, Form::Float8)]) => floats(left, right, |a, b| a + b)?,
        ("float8mi", [Array(left, Form::Float8), Array(right, Form::Float8)]) => floats(left, right, |a, b| a - b)?,
        ("textlike" | "bpcharlike", [Array(array, Form::Text), Constant(Datum::Text(pattern))]) => {
            like(array.as_string(), pattern, true)
        }
        ("textnlike" | "bpcharnlike", [Array(array, Form::Text), Constant(Datum::Text(pattern))]) => {
            like(array.as_string(), pattern, false)
        }
        ("jsonb_object_field", [Array(array, Form::Jsonb), Constant(Datum::Text(key))]) => {
            Some(members(array, |document| document.get(key)))
        }
        ("jsonb_object_field_text", [Array(array, Form::Jsonb), Constant(Datum::Text(key))]) => {
            Some(member_texts(array, |document| document.get(key)))
        }
        ("jsonb_extract_path_text", [Array(array, Form::Jsonb), Constant(Datum::Array(path))]) => {
            steps_of(path).map(|steps| member_texts(array, |document| document.path(&steps)))
        }
        _ => None,
    })
}

fn compare(
    compared: Compared,
    comparison: Comparison,
    left: &Column,
    right: &Column,
    rows: usize,
) -> Option<BooleanArray> {
    use Column::{Array, Constant};
    match (compared, left, right) {
        (Compared::Numerics, ..) => scaled::compare(comparison, left, right).or_else(|| {
            let (left, right) = (scaled::expand(left), scaled::expand(right));
            Some(decimal::compare(
                comparison,
                &Operand::of(&left)?,
                &Operand::of(&right)?,
                rows,
            ))
        }),
        (Compared::Padded, Array(array, Form::Text), Constant(Datum::Text(text)))
        | (Compared::Padded, Constant(Datum::Text(text)), Array(array, Form::Text))
            if matches!(comparison, Comparison::Equal | Comparison::NotEqual) =>
        {
            let text = text.trim_end_matches(' ').as_bytes();
            Some(BooleanArray::from_unary(array.as_string::<i32>(), |value| {
                let value = value.as_bytes();
                let is_equal = value.len() >= text.len()
                    && text.iter().zip(value).all(|(wanted, found)| wanted == found)
                    && value[text.len()..].iter().all(|byte| *byte == b' ');
                is_equal == (comparison == Comparison::Equal)
            }))
        }
        (Compared::DateWithTimestamp, Array(days, Form::Date), Constant(Datum::Timestamp(time))) => {
            dates(comparison, days, *time)
        }
        (Compared::TimestampWithDate, Constant(Datum::Timestamp(time)), Array(days, Form::Date)) => {
            dates(comparison.commuted(), days, *time)
        }
        _ => None,
    }
}

/// Dates against the timestamp of a midnight. The infinities of both types are their extreme values.
fn dates(comparison: Comparison, days: &ArrayRef, time: i64) -> Option<BooleanArray> {
    let day = i32::try_from(time / MICROS_PER_DAY).ok();
    let day = PrimitiveArray::<Int32Type>::new_scalar(day.filter(|_| time % MICROS_PER_DAY == 0)?);
    super::kernel(comparison, days, &day).ok()
}

fn arithmetic(operation: Operation, left: &Column, right: &Column, rows: usize) -> Result<Option<Column>> {
    if let Some(result) = scaled::apply(operation, left, right) {
        return Ok(Some(result));
    }
    let (left, right) = (scaled::expand(left), scaled::expand(right));
    let (Some(left), Some(right)) = (Operand::of(&left), Operand::of(&right)) else {
        return Ok(None);
    };
    let array = operation.apply(&left, &right, rows);
    Ok(Some(Column::Array(
        array.map_err(|error| outward(error.into()))?,
        Form::Numeric,
    )))
}

/// Integers as bigints.
pub(super) fn widened(array: &ArrayRef, form: Form) -> Option<ArrayRef> {
    match form {
        Form::Int2 => Some(Arc::new(
            array.as_primitive::<Int16Type>().unary::<_, Int64Type>(i64::from),
        )),
        Form::Int4 => Some(Arc::new(
            array.as_primitive::<Int32Type>().unary::<_, Int64Type>(i64::from),
        )),
        Form::Int8 => Some(array.clone()),
        _ => None,
    }
}

/// Float arithmetic, unless some result leaves the finite numbers: then the function itself decides, row by row.
fn floats(left: &ArrayRef, right: &ArrayRef, operation: impl Fn(f64, f64) -> f64) -> Result<Option<Column>> {
    let (left, right) = (left.as_primitive::<Float64Type>(), right.as_primitive::<Float64Type>());
    let result: PrimitiveArray<Float64Type> = arrow::compute::binary(left, right, operation)?;
    let is_finite = result.iter().flatten().all(f64::is_finite);
    Ok(is_finite.then(|| Column::Array(Arc::new(result), Form::Float8)))
}

/// LIKE with a pattern of literal pieces between percent signs.
fn like(texts: &StringArray, pattern: &str, wanted: bool) -> Option<Column> {
    let (first, rest) = pattern.split_once('%').filter(|_| !pattern.contains(['_', '\\']))?;
    let (middle, last) = rest.rsplit_once('%').unwrap_or(("", rest));
    let pieces = middle.split('%').filter(|piece| !piece.is_empty());
    let finders: Vec<Finder<'_>> = pieces.map(Finder::new).collect();
    let matches = |text: &str| {
        let mut text = text.strip_prefix(first)?.strip_suffix(last)?.as_bytes();
        for finder in &finders {
            text = &text[finder.find(text)? + finder.needle().len()..];
        }
        Some(())
    };
    let result = BooleanArray::from_unary(texts, |text| matches(text).is_some() == wanted);
    Some(Column::Array(Arc::new(result), Form::Bool))
}

/// Texts without their trailing blanks.
pub(super) fn trimmed(array: &ArrayRef) -> ArrayRef {
    let texts = array.as_string::<i32>();
    let (ends, bytes) = (&texts.value_offsets()[1..], texts.value_data());
    if !ends.iter().any(|end| *end > 0 && bytes[*end as usize - 1] == b' ') {
        return array.clone();
    }
    let trimmed = texts.iter().map(|text| text.map(|text| text.trim_end_matches(' ')));
    Arc::new(trimmed.collect::<StringArray>())
}

/// The steps of a path; `None` if one is NULL.
fn steps_of(path: &storage::Array) -> Option<Vec<&str>> {
    path.elements.iter().map(Datum::as_str).collect()
}

fn members(array: &ArrayRef, member: impl Fn(JsonRef<'_>) -> Option<JsonRef<'_>>) -> Column {
    let mut builder = BinaryBuilder::with_capacity(array.len(), array.len() * 16);
    for document in array.as_binary::<i32>() {
        let found = document.and_then(|bytes| member(JsonRef::from_trusted_bytes(bytes)));
        builder.append_option(found.map(|found| found.as_bytes()));
    }
    Column::Array(Arc::new(builder.finish()), Form::Jsonb)
}

fn member_texts(array: &ArrayRef, member: impl Fn(JsonRef<'_>) -> Option<JsonRef<'_>>) -> Column {
    let mut builder = StringBuilder::with_capacity(array.len(), array.len() * 16);
    for document in array.as_binary::<i32>() {
        let found = document.and_then(|bytes| member(JsonRef::from_trusted_bytes(bytes)));
        builder.append_option(found.and_then(JsonRef::to_text));
    }
    Column::Array(Arc::new(builder.finish()), Form::Text)
}
