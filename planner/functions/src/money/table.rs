//! The table of the functions of money.

use std::cmp::Ordering;

use super::*;
use crate::Function;
use crate::aggregate::{Extreme, Reduce};
use crate::call::{binary, by_order, unary};
use crate::define::{aggregate, scalar};
use crate::types::oid::*;

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(377, "cash_cmp", &[MONEY, MONEY], INT4, |_, a| by_order(a, |order| order as i32)),
    scalar(846, "cash_mul_flt4", &[MONEY, FLOAT4], MONEY, |_, a| binary(multiply, a)),
    scalar(847, "cash_div_flt4", &[MONEY, FLOAT4], MONEY, |_, a| binary(divide, a)),
    scalar(848, "flt4_mul_cash", &[FLOAT4, MONEY], MONEY, |_, a| binary(|x: &Datum, y: Cents| multiply(y, x), a)),
    scalar(862, "int4_mul_cash", &[INT4, MONEY], MONEY, |_, a| binary(|x: &Datum, y: Cents| multiply(y, x), a)),
    scalar(863, "int2_mul_cash", &[INT2, MONEY], MONEY, |_, a| binary(|x: &Datum, y: Cents| multiply(y, x), a)),
    scalar(864, "cash_mul_int4", &[MONEY, INT4], MONEY, |_, a| binary(multiply, a)),
    scalar(865, "cash_div_int4", &[MONEY, INT4], MONEY, |_, a| binary(divide, a)),
    scalar(866, "cash_mul_int2", &[MONEY, INT2], MONEY, |_, a| binary(multiply, a)),
    scalar(867, "cash_div_int2", &[MONEY, INT2], MONEY, |_, a| binary(divide, a)),
    scalar(888, "cash_eq", &[MONEY, MONEY], BOOL, |_, a| by_order(a, Ordering::is_eq)),
    scalar(889, "cash_ne", &[MONEY, MONEY], BOOL, |_, a| by_order(a, Ordering::is_ne)),
    scalar(890, "cash_lt", &[MONEY, MONEY], BOOL, |_, a| by_order(a, Ordering::is_lt)),
    scalar(891, "cash_le", &[MONEY, MONEY], BOOL, |_, a| by_order(a, Ordering::is_le)),
    scalar(892, "cash_gt", &[MONEY, MONEY], BOOL, |_, a| by_order(a, Ordering::is_gt)),
    scalar(893, "cash_ge", &[MONEY, MONEY], BOOL, |_, a| by_order(a, Ordering::is_ge)),
    scalar(894, "cash_pl", &[MONEY, MONEY], MONEY, |_, a| binary(add, a)),
    scalar(895, "cash_mi", &[MONEY, MONEY], MONEY, |_, a| binary(|x: Cents, y: Cents| checked(x.0.checked_sub(y.0)), a)),
    scalar(896, "cash_mul_flt8", &[MONEY, FLOAT8], MONEY, |_, a| binary(multiply, a)),
    scalar(897, "cash_div_flt8", &[MONEY, FLOAT8], MONEY, |_, a| binary(divide, a)),
    scalar(898, "cashlarger", &[MONEY, MONEY], MONEY, |_, a| binary(|x: Cents, y: Cents| Cents(x.0.max(y.0)), a)),
    scalar(899, "cashsmaller", &[MONEY, MONEY], MONEY, |_, a| binary(|x: Cents, y: Cents| Cents(x.0.min(y.0)), a)),
    scalar(919, "flt8_mul_cash", &[FLOAT8, MONEY], MONEY, |_, a| binary(|x: &Datum, y: Cents| multiply(y, x), a)),
    scalar(935, "cash_words", &[MONEY], TEXT, |_, a| unary(words, a)),
    aggregate(2112, "sum", &[MONEY], MONEY, |_| Reduce::by(|a| binary(add, a))),
    aggregate(2125, "max", &[MONEY], MONEY, |types| Box::new(Extreme::new(types, true))),
    aggregate(2141, "min", &[MONEY], MONEY, |types| Box::new(Extreme::new(types, false))),
    scalar(3344, "cash_mul_int8", &[MONEY, INT8], MONEY, |_, a| binary(multiply, a)),
    scalar(3345, "cash_div_int8", &[MONEY, INT8], MONEY, |_, a| binary(divide, a)),
    scalar(3399, "int8_mul_cash", &[INT8, MONEY], MONEY, |_, a| binary(|x: &Datum, y: Cents| multiply(y, x), a)),
    scalar(3811, "money", &[INT4], MONEY, |_, a| unary(|x: &Datum| multiply(Cents(100), x), a)).stable(),
    scalar(3812, "money", &[INT8], MONEY, |_, a| unary(|x: &Datum| multiply(Cents(100), x), a)).stable(),
    scalar(3822, "cash_div_cash", &[MONEY, MONEY], FLOAT8, |_, a| binary(|x: Cents, y: Cents| divisor(y.0).map(|by| x.0 as f64 / by as f64), a)),
    scalar(3823, "numeric", &[MONEY], NUMERIC, |_, a| unary(|x: Cents| Numeric::from_parts(x.0.into(), 2), a)).stable(),
    scalar(3824, "money", &[NUMERIC], MONEY, |_, a| unary(of_numeric, a)).stable(),
];
