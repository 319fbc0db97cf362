//! to_char, to_date, to_timestamp and to_number.

use super::{number, time};
use crate::Function;
use crate::call::{binary, binary_with};
use crate::define::scalar;
use crate::types::oid::*;

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(2049, "to_char", &[TIMESTAMP, TEXT], TEXT, |_, a| binary(time::timestamp_to_char, a)).stable(),
    scalar(1770, "to_char", &[TIMESTAMPTZ, TEXT], TEXT, |c, a| binary_with(time::timestamptz_to_char, c, a)).stable(),
    scalar(1768, "to_char", &[INTERVAL, TEXT], TEXT, |_, a| binary(time::interval_to_char, a)).stable(),
    scalar(1780, "to_date", &[TEXT, TEXT], DATE, |_, a| binary(time::to_date, a)).stable(),
    scalar(1778, "to_timestamp", &[TEXT, TEXT], TIMESTAMPTZ, |c, a| binary_with(time::to_timestamp, c, a)).stable(),
    scalar(1772, "to_char", &[NUMERIC, TEXT], TEXT, |_, a| binary(number::numeric_to_char, a)).stable(),
    scalar(1773, "to_char", &[INT4, TEXT], TEXT, |_, a| binary(|x: i32, template: &str| number::integer_to_char(i64::from(x), template), a)).stable(),
    scalar(1774, "to_char", &[INT8, TEXT], TEXT, |_, a| binary(number::integer_to_char, a)).stable(),
    scalar(1775, "to_char", &[FLOAT4, TEXT], TEXT, |_, a| binary(number::real_to_char, a)).stable(),
    scalar(1776, "to_char", &[FLOAT8, TEXT], TEXT, |_, a| binary(number::double_to_char, a)).stable(),
    scalar(1777, "to_number", &[TEXT, TEXT], NUMERIC, |_, a| binary(number::to_number, a)).stable(),
];
