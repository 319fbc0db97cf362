//! Trigonometry in degrees, exact at the angles people know: sind(30) is 0.5, tand(45) is 1.
//!
//! An angle is mirrored into the first quadrant, which has three sectors of 30 degrees. There the library's sine and versine
//! are scaled so that they are exactly one half at the sectors' borders. The results equal PostgreSQL's to the last bit, which
//! fixes the order of the multiplications and divisions.

use super::mathematics::RADIANS_PER_DEGREE;
use crate::SqlResult;
use crate::types::invalid::out_of_range;

/// The point of the unit circle at an angle: (cosine, sine).
fn unit_circle(degrees: f64) -> SqlResult<(f64, f64)> {
    if degrees.is_infinite() {
        return Err(out_of_range("input is out of range"));
    }
    let turn = degrees.abs() % 360.0;
    let from_east = turn.min(360.0 - turn);
    let angle = from_east.min(180.0 - from_east);
    let half_at = |border: f64, curve: fn(f64) -> f64, angle: f64| {
        curve(angle * RADIANS_PER_DEGREE) / curve(border * RADIANS_PER_DEGREE) / 2.0
    };
    let sine = |angle| half_at(30.0, f64::sin, angle);
    let cosine = |angle| 1.0 - half_at(60.0, |radians| 1.0 - radians.cos(), angle);
    let (x, y) = match angle {
        ..=30.0 => (cosine(angle), sine(angle)),
        ..=60.0 => (cosine(angle), cosine(90.0 - angle)),
        _ => (sine(90.0 - angle), cosine(90.0 - angle)),
    };
    let is_west = from_east > 90.0;
    let is_south = degrees.is_sign_negative() != (turn > 180.0);
    Ok((if is_west { -x } else { x }, if is_south { -y } else { y }))
}

/// sind
pub fn sine(degrees: f64) -> SqlResult<f64> {
    unit_circle(degrees).map(|(_, y)| y)
}

/// cosd
pub fn cosine(degrees: f64) -> SqlResult<f64> {
    unit_circle(degrees).map(|(x, _)| x)
}

/// tand. Adding zero turns a negative zero positive.
pub fn tangent(degrees: f64) -> SqlResult<f64> {
    unit_circle(degrees).map(|(x, y)| y / x + 0.0)
}

/// cotd
pub fn cotangent(degrees: f64) -> SqlResult<f64> {
    unit_circle(degrees).map(|(x, y)| x / y + 0.0)
}

/// The acute angles of a right triangle with hypotenuse 1 and a leg of `|leg|`: (opposite, adjacent).
fn acute_angles(leg: f64) -> SqlResult<(f64, f64)> {
    let scaled = |inverse: fn(f64) -> f64, at_half: f64| inverse(leg.abs()) / inverse(0.5) * at_half;
    if leg.abs() > 1.0 {
        Err(out_of_range("input is out of range"))
    } else if leg.abs() > 0.5 {
        let adjacent = scaled(f64::acos, 60.0);
        Ok((90.0 - adjacent, adjacent))
    } else {
        let opposite = scaled(f64::asin, 30.0);
        Ok((opposite, 90.0 - opposite))
    }
}

/// asind
pub fn arc_sine(value: f64) -> SqlResult<f64> {
    acute_angles(value).map(|(opposite, _)| opposite.copysign(value))
}

/// acosd
pub fn arc_cosine(value: f64) -> SqlResult<f64> {
    acute_angles(value).map(|(opposite, adjacent)| if value < 0.0 { 90.0 + opposite } else { adjacent })
}

/// atand
pub fn arc_tangent(value: f64) -> f64 {
    value.atan() / 1f64.atan() * 45.0
}

/// atan2d
pub fn arc_tangent2(y: f64, x: f64) -> f64 {
    y.atan2(x) / 1f64.atan() * 45.0
}
