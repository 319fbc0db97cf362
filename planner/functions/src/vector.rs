//! The functions, operators and aggregates of the extension `vector`, with pgvector's names and precision.

use storage::Datum;

use crate::call::{argument, binary, unary};
use crate::compare::{equal, greater, greater_or_equal, less, less_or_equal, not_equal};
use crate::define::{aggregate, scalar};
use crate::types::oid::*;
use crate::types::vector::{check_dimensions, decode, encode, invalid};
use crate::{Accumulator, Function, SqlError, SqlResult, SqlState};

const ONE: &[u32] = &[VECTOR];
const TWO: &[u32] = &[VECTOR, VECTOR];

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(9320, "l2_distance", TWO, FLOAT8, |_, a| measure(a, |x, y| sum(x, y, |p, q| (p - q) * (p - q)).sqrt())),
    scalar(9321, "vector_negative_inner_product", TWO, FLOAT8, |_, a| measure(a, |x, y| -dot(x, y))),
    scalar(9322, "cosine_distance", TWO, FLOAT8, |_, a| measure(a, |x, y| 1.0 - (dot(x, y) / (dot(x, x) * dot(y, y)).sqrt()).clamp(-1.0, 1.0))),
    scalar(9323, "l1_distance", TWO, FLOAT8, |_, a| measure(a, |x, y| sum(x, y, |p, q| (p - q).abs()))),
    scalar(9324, "inner_product", TWO, FLOAT8, |_, a| measure(a, dot)),
    scalar(9325, "vector_dims", ONE, INT4, |_, a| unary(|x: &[u8]| (x.len() / 4) as i32, a)),
    scalar(9326, "vector_norm", ONE, FLOAT8, |_, a| unary(|x: &[u8]| norm(&decode(x)), a)),
    scalar(9327, "l2_normalize", ONE, VECTOR, |_, a| normalize(&decode(argument(a, 0)?))),
    scalar(9328, "subvector", &[VECTOR, INT4, INT4], VECTOR, |_, a| part(&decode(argument(a, 0)?), argument(a, 1)?, argument(a, 2)?)),
    scalar(9329, "vector_add", TWO, VECTOR, |_, a| combine(a, |p, q| Ok(p + q))),
    scalar(9330, "vector_sub", TWO, VECTOR, |_, a| combine(a, |p, q| Ok(p - q))),
    scalar(9331, "vector_mul", TWO, VECTOR, |_, a| combine(a, multiply)),
    scalar(9332, "vector_concat", TWO, VECTOR, |_, a| encode(&[decode(argument(a, 0)?), decode(argument(a, 1)?)].concat())),
    scalar(9333, "vector_eq", TWO, BOOL, |_, a| binary(equal::<&[u8]>, a)),
    scalar(9334, "vector_ne", TWO, BOOL, |_, a| binary(not_equal::<&[u8]>, a)),
    scalar(9335, "vector_lt", TWO, BOOL, |_, a| binary(less::<&[u8]>, a)),
    scalar(9336, "vector_le", TWO, BOOL, |_, a| binary(less_or_equal::<&[u8]>, a)),
    scalar(9337, "vector_gt", TWO, BOOL, |_, a| binary(greater::<&[u8]>, a)),
    scalar(9338, "vector_ge", TWO, BOOL, |_, a| binary(greater_or_equal::<&[u8]>, a)),
    scalar(9339, "array_to_vector", &[INT4_ARRAY], VECTOR, |_, a| of_array(argument(a, 0)?)),
    scalar(9340, "array_to_vector", &[FLOAT4_ARRAY], VECTOR, |_, a| of_array(argument(a, 0)?)),
    scalar(9341, "array_to_vector", &[FLOAT8_ARRAY], VECTOR, |_, a| of_array(argument(a, 0)?)),
    scalar(9342, "array_to_vector", &[NUMERIC_ARRAY], VECTOR, |_, a| of_array(argument(a, 0)?)),
    scalar(9343, "vector_to_float4", ONE, FLOAT4_ARRAY, |_, a| Ok(Datum::array(FLOAT4, decode(argument(a, 0)?).into_iter().map(Datum::Float4).collect()))),
    aggregate(9344, "avg", ONE, VECTOR, |_| Box::new(Total { is_average: true, ..Total::default() })),
    aggregate(9345, "sum", ONE, VECTOR, |_| Box::<Total>::default()),
];

/// Sums that are kept side by side, which lets the compiler use SIMD instructions.
const LANES: usize = 8;

fn operands(args: &[Datum]) -> SqlResult<(Vec<f32>, Vec<f32>)> {
    let (left, right) = (decode(argument(args, 0)?), decode(argument(args, 1)?));
    match left.len() == right.len() {
        true => Ok((left, right)),
        false => Err(invalid(format!(
            "different vector dimensions {} and {}",
            left.len(),
            right.len()
        ))),
    }
}

fn measure(args: &[Datum], distance: impl Fn(&[f32], &[f32]) -> f64) -> SqlResult<Datum> {
    operands(args).map(|(left, right)| Datum::Float8(distance(&left, &right)))
}

fn sum(left: &[f32], right: &[f32], term: impl Fn(f32, f32) -> f32) -> f64 {
    let ((lefts, left_rest), (rights, right_rest)) = (left.as_chunks::<LANES>(), right.as_chunks::<LANES>());
    let mut lanes = [0.0; LANES];
    for (left, right) in lefts.iter().zip(rights) {
        lanes = std::array::from_fn(|at| lanes[at] + term(left[at], right[at]));
    }
    let rest = left_rest
        .iter()
        .zip(right_rest)
        .map(|(left, right)| term(*left, *right));
    f64::from(lanes.into_iter().chain(rest).sum::<f32>())
}

fn dot(left: &[f32], right: &[f32]) -> f64 {
    sum(left, right, |left, right| left * right)
}

fn norm(elements: &[f32]) -> f64 {
    elements
        .iter()
        .map(|element| f64::from(*element).powi(2))
        .sum::<f64>()
        .sqrt()
}

fn normalize(elements: &[f32]) -> SqlResult<Datum> {
    let norm = norm(elements).max(f64::MIN_POSITIVE);
    encode(
        &elements
            .iter()
            .map(|element| (f64::from(*element) / norm) as f32)
            .collect::<Vec<_>>(),
    )
}

fn part(elements: &[f32], start: i32, count: i32) -> SqlResult<Datum> {
    let index = |position: i64| (position - 1).clamp(0, elements.len() as i64) as usize;
    let range = index(start.into())..index(i64::from(start) + i64::from(count));
    encode(elements.get(range).unwrap_or_default())
}

fn out_of_range(how: &str) -> SqlError {
    SqlError::new(
        SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
        format!("value out of range: {how}"),
    )
}

fn multiply(left: f32, right: f32) -> SqlResult<f32> {
    match left * right {
        0.0 if left != 0.0 && right != 0.0 => Err(out_of_range("underflow")),
        product => Ok(product),
    }
}

fn combine(args: &[Datum], operator: impl Fn(f32, f32) -> SqlResult<f32>) -> SqlResult<Datum> {
    let (left, right) = operands(args)?;
    finite(
        &left
            .into_iter()
            .zip(right)
            .map(|(left, right)| operator(left, right))
            .collect::<SqlResult<Vec<_>>>()?,
    )
}

fn finite(elements: &[f32]) -> SqlResult<Datum> {
    match elements.iter().any(|element| element.is_infinite()) {
        true => Err(out_of_range("overflow")),
        false => encode(elements),
    }
}

fn of_array(array: &storage::Array) -> SqlResult<Datum> {
    if array.dimensions.len() > 1 {
        return Err(invalid("array must be 1-D"));
    }
    let element = |value: &Datum| match value {
        Datum::Int4(value) => Ok(*value as f32),
        Datum::Float4(value) => Ok(*value),
        Datum::Float8(value) => Ok(*value as f32),
        Datum::Numeric(value) => Ok(value.to_f64_lossy() as f32),
        _ => Err(SqlError::new(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "array must not contain nulls",
        )),
    };
    encode(&array.elements.iter().map(element).collect::<SqlResult<Vec<_>>>()?)
}

#[derive(Default)]
struct Total {
    sums: Vec<f64>,
    count: u64,
    is_average: bool,
}

impl Accumulator for Total {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        let elements = decode(argument(args, 0)?);
        if self.count == 0 {
            self.sums = vec![0.0; elements.len()];
        }
        check_dimensions(elements.len(), self.sums.len())?;
        self.sums
            .iter_mut()
            .zip(elements)
            .for_each(|(sum, element)| *sum += f64::from(element));
        self.count += 1;
        Ok(())
    }

    fn finish(&self) -> SqlResult<Datum> {
        let divisor = if self.is_average { self.count as f64 } else { 1.0 };
        match self.count {
            0 => Ok(Datum::Null),
            _ => finite(&self.sums.iter().map(|sum| (sum / divisor) as f32).collect::<Vec<_>>()),
        }
    }

    fn size(&self) -> usize {
        64 + 8 * self.sums.len()
    }
}
