//! Functions of bit strings.

mod table;

use crate::types::bits::digit;
use crate::types::invalid::out_of_range;
use crate::types::size::admit_text;
use crate::{SqlError, SqlResult, SqlState};

pub(crate) use table::FUNCTIONS;

fn combine(verb: &str, left: &str, right: &str, operator: fn(bool, bool) -> bool) -> SqlResult<String> {
    if left.len() != right.len() {
        return Err(SqlError::new(
            SqlState("22026"),
            format!("cannot {verb} bit strings of different sizes"),
        ));
    }
    Ok(left
        .chars()
        .zip(right.chars())
        .map(|(x, y)| digit(operator(x == '1', y == '1')))
        .collect())
}

fn shift_left(bits: &str, by: i64) -> String {
    let bit = |at: i64| usize::try_from(at + by).ok().and_then(|at| bits.as_bytes().get(at));
    (0..bits.len() as i64).map(|at| digit(bit(at) == Some(&b'1'))).collect()
}

fn concatenate(parts: &[&str]) -> SqlResult<String> {
    let _admission = admit_text(parts.iter().map(|part| part.len()).sum())?;
    Ok(parts.concat())
}

fn negative_length() -> SqlError {
    SqlError::new(SqlState("22011"), "negative substring length not allowed")
}

fn substring(bits: &str, start: i32, count: Option<i32>) -> SqlResult<&str> {
    let index = |position: i64| (position - 1).clamp(0, bits.len() as i64) as usize;
    match count {
        Some(..0) => Err(negative_length()),
        Some(count) => Ok(&bits[index(start.into())..index(i64::from(start) + i64::from(count))]),
        None => Ok(&bits[index(start.into())..]),
    }
}

fn overlay(bits: &str, new: &str, start: i32, count: i32) -> SqlResult<String> {
    if start <= 0 {
        return Err(negative_length());
    }
    let end = start
        .checked_add(count)
        .ok_or_else(|| out_of_range("integer out of range"))?;
    concatenate(&[substring(bits, 1, Some(start - 1))?, new, substring(bits, end, None)?])
}

fn index(bits: &str, at: i32) -> SqlResult<usize> {
    usize::try_from(at).ok().filter(|at| *at < bits.len()).ok_or_else(|| {
        SqlError::new(
            SqlState("2202E"),
            format!("bit index {at} out of valid range (0..{})", bits.len() as i64 - 1),
        )
    })
}

fn set_bit(bits: &str, at: i32, value: i32) -> SqlResult<String> {
    let at = index(bits, at)?;
    match value {
        0 | 1 => Ok(format!("{}{value}{}", &bits[..at], &bits[at + 1..])),
        _ => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "new bit must be 0 or 1",
        )),
    }
}

/// The low bits of a number; its sign fills what is longer.
fn of_integer(number: i64, length: i32) -> SqlResult<String> {
    let _admission = admit_text(length.max(1) as usize)?;
    Ok((0..length.max(1))
        .rev()
        .map(|at| digit(number >> at.min(63) & 1 == 1))
        .collect())
}

fn to_integer(bits: &str, width: usize, name: &str) -> SqlResult<i64> {
    match bits.len() <= width {
        true => Ok(bits.bytes().fold(0, |sum, bit| sum << 1 | i64::from(bit & 1))),
        false => Err(out_of_range(&format!("{name} out of range"))),
    }
}
