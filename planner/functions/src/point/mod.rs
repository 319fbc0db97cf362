//! Functions of points. Comparisons allow for an error of a millionth, as PostgreSQL's do.

mod table;

use std::cmp::Ordering;

use storage::Datum;

use crate::types::invalid::out_of_range;
use crate::types::point::Point;
use crate::value::{Argument, Return};
use crate::{SqlError, SqlResult, SqlState};

pub(crate) use table::FUNCTIONS;

const TOLERANCE: f64 = 1e-6;

impl Argument<'_> for Point {
    fn read(datum: &Datum) -> SqlResult<Self> {
        Point::of(datum)
    }
}

impl Return for Point {
    fn put(self) -> SqlResult<Datum> {
        Ok(self.datum())
    }
}

fn order(left: f64, right: f64) -> Option<Ordering> {
    if (left - right).abs() <= TOLERANCE {
        Some(Ordering::Equal)
    } else {
        left.partial_cmp(&right)
    }
}

fn is_level(left: f64, right: f64) -> bool {
    order(left, right) == Some(Ordering::Equal)
}

fn is_less(left: f64, right: f64) -> bool {
    order(left, right) == Some(Ordering::Less)
}

fn is_same(p: Point, q: Point) -> bool {
    [(p.0, q.0), (p.1, q.1)]
        .into_iter()
        .all(|(x, y)| is_level(x, y) || x.is_nan() && y.is_nan())
}

/// The result of arithmetic, unless it has left the finite numbers.
fn result(p: Point, q: Point, x: f64, y: f64) -> SqlResult<Point> {
    match [p.0, p.1, q.0, q.1].iter().all(|part| part.is_finite()) && !(x.is_finite() && y.is_finite()) {
        true => Err(out_of_range("value out of range: overflow")),
        false => Ok(Point(x, y)),
    }
}

/// Divides points as complex numbers.
fn divide(p: Point, q: Point) -> SqlResult<Point> {
    match q.0 * q.0 + q.1 * q.1 {
        0.0 => Err(SqlError::new(SqlState::DIVISION_BY_ZERO, "division by zero")),
        norm => result(p, q, (p.0 * q.0 + p.1 * q.1) / norm, (p.1 * q.0 - p.0 * q.1) / norm),
    }
}

fn slope(p: Point, q: Point) -> f64 {
    match (is_level(p.0, q.0), is_level(p.1, q.1)) {
        (true, _) => f64::INFINITY,
        (_, true) => 0.0,
        _ => (p.1 - q.1) / (p.0 - q.0),
    }
}
