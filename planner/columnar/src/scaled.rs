//! Numerics that all have one scale and fit a bigint, as most of a `numeric(p, s)` column do: [`Form::Scaled`].
//!
//! Their arithmetic is that of integers. An operation that overflows declines, and [`crate::decimal`] computes it.

use std::borrow::Cow;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BinaryArray, BooleanArray, Int64Array};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::Int64Type;
use storage::Datum;

use crate::bound::Comparison;
use crate::decimal::Operation;
use crate::form::{Form, SMALL_BYTES, read_small_numeric, small_numeric};
use crate::vector::{Column, kernel};

/// The mantissas and the scale of an array of numerics, if it has that form.
pub(crate) fn of_numerics(array: &ArrayRef) -> Option<(ArrayRef, Form)> {
    let numerics = array.as_binary::<i32>();
    let (_, scale) = read_small_numeric(numerics.iter().flatten().next()?)?;
    let mut mantissas = Vec::with_capacity(numerics.len());
    for bytes in numerics {
        let (mantissa, own) = bytes.map_or(Some((0, scale)), read_small_numeric)?;
        mantissas.push(i64::try_from(mantissa).ok().filter(|_| own == scale)?);
    }
    let mantissas = Int64Array::new(mantissas.into(), numerics.nulls().cloned());
    Some((Arc::new(mantissas), Form::Scaled(u8::try_from(scale).ok()?)))
}

/// Mantissas of a scale as an array of numerics.
pub(crate) fn to_numerics(array: &ArrayRef, scale: u8) -> ArrayRef {
    let mantissas = array.as_primitive::<Int64Type>();
    let small = |mantissa: &i64| small_numeric(i128::from(*mantissa), u32::from(scale));
    let bytes = mantissas
        .values()
        .iter()
        .map(small)
        .collect::<Vec<_>>()
        .into_flattened();
    let offsets = OffsetBuffer::from_repeated_length(SMALL_BYTES, array.len());
    Arc::new(BinaryArray::new(offsets, bytes.into(), array.nulls().cloned()))
}

/// A column with its scaled numerics in the general form.
pub(crate) fn expand(column: &Column) -> Cow<'_, Column> {
    match column {
        Column::Array(array, Form::Scaled(scale)) => {
            Cow::Owned(Column::Array(to_numerics(array, *scale), Form::Numeric))
        }
        other => Cow::Borrowed(other),
    }
}

/// One side of an operation.
enum Mantissas {
    Array(Int64Array),
    Constant(i64),
}

impl Mantissas {
    fn of(column: &Column) -> Option<(Mantissas, u8)> {
        match column {
            Column::Array(array, Form::Scaled(scale)) => Some((Mantissas::Array(array.as_primitive().clone()), *scale)),
            Column::Array(array, Form::Numeric) => {
                let (array, form) = of_numerics(array)?;
                Mantissas::of(&Column::Array(array, form))
            }
            Column::Constant(Datum::Numeric(value)) => {
                let (mantissa, scale) = value.small_parts()?;
                Some((Mantissas::Constant(mantissa.try_into().ok()?), scale.try_into().ok()?))
            }
            Column::Array(..) | Column::Constant(_) | Column::Datums(_) => None,
        }
    }

    /// The same numbers with so many more digits behind the point.
    fn raised(self, digits: u8) -> Option<Mantissas> {
        let factor = 10_i64.checked_pow(digits.into())?;
        match self {
            same if digits == 0 => Some(same),
            Mantissas::Constant(mantissa) => mantissa.checked_mul(factor).map(Mantissas::Constant),
            array => combine(&array, &Mantissas::Constant(factor), i64::overflowing_mul).map(Mantissas::Array),
        }
    }
}

fn aligned(left: &Column, right: &Column) -> Option<(Mantissas, Mantissas, u8)> {
    let ((left, left_scale), (right, right_scale)) = (Mantissas::of(left)?, Mantissas::of(right)?);
    let scale = left_scale.max(right_scale);
    Some((
        left.raised(scale - left_scale)?,
        right.raised(scale - right_scale)?,
        scale,
    ))
}

/// `None` if any result overflows, even that of a NULL.
fn combine(left: &Mantissas, right: &Mantissas, operation: impl Fn(i64, i64) -> (i64, bool)) -> Option<Int64Array> {
    let mut has_overflow = false;
    let mut apply = |left: i64, right: i64| {
        let (result, overflows) = operation(left, right);
        has_overflow |= overflows;
        result
    };
    let (values, nulls): (Vec<i64>, _) = match (left, right) {
        (Mantissas::Array(left), Mantissas::Array(right)) => {
            let pairs = left.values().iter().zip(right.values());
            let nulls = NullBuffer::union(left.nulls(), right.nulls());
            (pairs.map(|(left, right)| apply(*left, *right)).collect(), nulls)
        }
        (Mantissas::Array(left), Mantissas::Constant(right)) => (
            left.values().iter().map(|left| apply(*left, *right)).collect(),
            left.nulls().cloned(),
        ),
        (Mantissas::Constant(left), Mantissas::Array(right)) => (
            right.values().iter().map(|right| apply(*left, *right)).collect(),
            right.nulls().cloned(),
        ),
        (Mantissas::Constant(_), Mantissas::Constant(_)) => return None,
    };
    (!has_overflow).then(|| Int64Array::new(values.into(), nulls))
}

/// The results for all rows, if operands and results have this form.
pub(crate) fn apply(operation: Operation, left: &Column, right: &Column) -> Option<Column> {
    let (result, scale) = match operation {
        Operation::Multiply => {
            let ((left, left_scale), (right, right_scale)) = (Mantissas::of(left)?, Mantissas::of(right)?);
            (
                combine(&left, &right, i64::overflowing_mul)?,
                left_scale.checked_add(right_scale)?,
            )
        }
        Operation::Add => {
            let (left, right, scale) = aligned(left, right)?;
            (combine(&left, &right, i64::overflowing_add)?, scale)
        }
        Operation::Subtract => {
            let (left, right, scale) = aligned(left, right)?;
            (combine(&left, &right, i64::overflowing_sub)?, scale)
        }
    };
    Some(Column::Array(Arc::new(result), Form::Scaled(scale)))
}

/// Compares all rows, if the operands have this form.
pub(crate) fn compare(comparison: Comparison, left: &Column, right: &Column) -> Option<BooleanArray> {
    let result = match aligned(left, right)? {
        (Mantissas::Array(left), Mantissas::Array(right), _) => kernel(comparison, &left, &right),
        (Mantissas::Array(left), Mantissas::Constant(right), _) => {
            kernel(comparison, &left, &Int64Array::new_scalar(right))
        }
        (Mantissas::Constant(left), Mantissas::Array(right), _) => {
            kernel(comparison, &Int64Array::new_scalar(left), &right)
        }
        (Mantissas::Constant(_), Mantissas::Constant(_), _) => return None,
    };
    result.ok()
}
