//! The table of the functions of points.

use super::*;
use crate::Function;
use crate::call::binary;
use crate::define::scalar;
use crate::types::oid::*;

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(131, "point_above", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_less(y.1, x.1), a)),
    scalar(132, "point_left", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_less(x.0, y.0), a)),
    scalar(133, "point_right", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_less(y.0, x.0), a)),
    scalar(134, "point_below", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_less(x.1, y.1), a)),
    scalar(135, "point_eq", &[POINT, POINT], BOOL, |_, a| binary(is_same, a)),
    scalar(988, "point_ne", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| !is_same(x, y), a)),
    scalar(989, "point_vert", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_level(x.0, y.0), a)),
    scalar(990, "point_horiz", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_level(x.1, y.1), a)),
    scalar(991, "point_distance", &[POINT, POINT], FLOAT8, |_, a| binary(|x: Point, y: Point| (x.0 - y.0).hypot(x.1 - y.1), a)),
    scalar(992, "slope", &[POINT, POINT], FLOAT8, |_, a| binary(slope, a)),
    scalar(1406, "isvertical", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_level(x.0, y.0), a)),
    scalar(1407, "ishorizontal", &[POINT, POINT], BOOL, |_, a| binary(|x: Point, y: Point| is_level(x.1, y.1), a)),
    scalar(1440, "point", &[FLOAT8, FLOAT8], POINT, |_, a| binary(Point, a)),
    scalar(1441, "point_add", &[POINT, POINT], POINT, |_, a| binary(|x: Point, y: Point| result(x, y, x.0 + y.0, x.1 + y.1), a)),
    scalar(1442, "point_sub", &[POINT, POINT], POINT, |_, a| binary(|x: Point, y: Point| result(x, y, x.0 - y.0, x.1 - y.1), a)),
    scalar(1443, "point_mul", &[POINT, POINT], POINT, |_, a| binary(|x: Point, y: Point| result(x, y, x.0 * y.0 - x.1 * y.1, x.0 * y.1 + x.1 * y.0), a)),
    scalar(1444, "point_div", &[POINT, POINT], POINT, |_, a| binary(divide, a)),
    scalar(9400, "point_subscript", &[POINT, INT4], FLOAT8, |_, a| binary(|x: Point, at: i32| [x.0, x.1].get(at as usize).copied(), a)),
];
