//! The table of the functions of bit strings.

use std::cmp::Ordering;

use super::*;
use crate::Function;
use crate::aggregate::Reduce;
use crate::call::{binary, by_order, quaternary, ternary, unary};
use crate::define::{aggregate, scalar};
use crate::types::oid::*;

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(1581, "biteq", &[BIT, BIT], BOOL, |_, a| by_order(a, Ordering::is_eq)),
    scalar(1582, "bitne", &[BIT, BIT], BOOL, |_, a| by_order(a, Ordering::is_ne)),
    scalar(1592, "bitge", &[BIT, BIT], BOOL, |_, a| by_order(a, Ordering::is_ge)),
    scalar(1593, "bitgt", &[BIT, BIT], BOOL, |_, a| by_order(a, Ordering::is_gt)),
    scalar(1594, "bitle", &[BIT, BIT], BOOL, |_, a| by_order(a, Ordering::is_le)),
    scalar(1595, "bitlt", &[BIT, BIT], BOOL, |_, a| by_order(a, Ordering::is_lt)),
    scalar(1596, "bitcmp", &[BIT, BIT], INT4, |_, a| by_order(a, |order| order as i32)),
    scalar(1666, "varbiteq", &[VARBIT, VARBIT], BOOL, |_, a| by_order(a, Ordering::is_eq)),
    scalar(1667, "varbitne", &[VARBIT, VARBIT], BOOL, |_, a| by_order(a, Ordering::is_ne)),
    scalar(1668, "varbitge", &[VARBIT, VARBIT], BOOL, |_, a| by_order(a, Ordering::is_ge)),
    scalar(1669, "varbitgt", &[VARBIT, VARBIT], BOOL, |_, a| by_order(a, Ordering::is_gt)),
    scalar(1670, "varbitle", &[VARBIT, VARBIT], BOOL, |_, a| by_order(a, Ordering::is_le)),
    scalar(1671, "varbitlt", &[VARBIT, VARBIT], BOOL, |_, a| by_order(a, Ordering::is_lt)),
    scalar(1672, "varbitcmp", &[VARBIT, VARBIT], INT4, |_, a| by_order(a, |order| order as i32)),
    scalar(1673, "bitand", &[BIT, BIT], BIT, |_, a| binary(|x: &str, y: &str| combine("AND", x, y, |p, q| p & q), a)),
    scalar(1674, "bitor", &[BIT, BIT], BIT, |_, a| binary(|x: &str, y: &str| combine("OR", x, y, |p, q| p | q), a)),
    scalar(1675, "bitxor", &[BIT, BIT], BIT, |_, a| binary(|x: &str, y: &str| combine("XOR", x, y, |p, q| p ^ q), a)),
    scalar(1676, "bitnot", &[BIT], BIT, |_, a| unary(|x: &str| x.chars().map(|bit| digit(bit == '0')).collect::<String>(), a)),
    scalar(1677, "bitshiftleft", &[BIT, INT4], BIT, |_, a| binary(|x: &str, y: i32| shift_left(x, y.into()), a)),
    scalar(1678, "bitshiftright", &[BIT, INT4], BIT, |_, a| binary(|x: &str, y: i32| shift_left(x, -i64::from(y)), a)),
    scalar(1679, "bitcat", &[VARBIT, VARBIT], VARBIT, |_, a| binary(|x: &str, y: &str| concatenate(&[x, y]), a)),
    scalar(1680, "substring", &[BIT, INT4, INT4], BIT, |_, a| ternary(substring, a)),
    scalar(1681, "length", &[BIT], INT4, |_, a| unary(|x: &str| x.len() as i32, a)),
    scalar(1682, "octet_length", &[BIT], INT4, |_, a| unary(|x: &str| x.len().div_ceil(8) as i32, a)),
    scalar(1683, "bit", &[INT4, INT4], BIT, |_, a| binary(|x: i32, y: i32| of_integer(x.into(), y), a)),
    scalar(1684, "int4", &[BIT], INT4, |_, a| unary(|x: &str| to_integer(x, 32, "integer").map(|number| number as i32), a)),
    scalar(1698, "position", &[BIT, BIT], INT4, |_, a| binary(|x: &str, y: &str| x.find(y).filter(|_| !x.is_empty()).map_or(0, |at| at as i32 + 1), a)),
    scalar(1699, "substring", &[BIT, INT4], BIT, |_, a| binary(|x: &str, y: i32| substring(x, y, None).map(str::to_owned), a)),
    scalar(1812, "bit_length", &[BIT], INT4, |_, a| unary(|x: &str| x.len() as i32, a)),
    scalar(2075, "bit", &[INT8, INT4], BIT, |_, a| binary(of_integer, a)),
    scalar(2076, "int8", &[BIT], INT8, |_, a| unary(|x: &str| to_integer(x, 64, "bigint"), a)),
    aggregate(2242, "bit_and", &[BIT], BIT, |_| Reduce::by(|a| binary(|x: &str, y: &str| combine("AND", x, y, |p, q| p & q), a))),
    aggregate(2243, "bit_or", &[BIT], BIT, |_| Reduce::by(|a| binary(|x: &str, y: &str| combine("OR", x, y, |p, q| p | q), a))),
    scalar(3030, "overlay", &[BIT, BIT, INT4, INT4], BIT, |_, a| quaternary(overlay, a)),
    scalar(3031, "overlay", &[BIT, BIT, INT4], BIT, |_, a| ternary(|x: &str, y: &str, at: i32| overlay(x, y, at, y.len() as i32), a)),
    scalar(3032, "get_bit", &[BIT, INT4], INT4, |_, a| binary(|x: &str, y: i32| index(x, y).map(|at| i32::from(x.as_bytes()[at] & 1)), a)),
    scalar(3033, "set_bit", &[BIT, INT4, INT4], BIT, |_, a| ternary(set_bit, a)),
    scalar(6162, "bit_count", &[BIT], INT8, |_, a| unary(|x: &str| x.matches('1').count() as i64, a)),
    aggregate(6167, "bit_xor", &[BIT], BIT, |_| Reduce::by(|a| binary(|x: &str, y: &str| combine("XOR", x, y, |p, q| p ^ q), a))),
];
