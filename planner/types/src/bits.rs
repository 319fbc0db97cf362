//! The types `bit` and `bit varying`, held as a [`Datum::Text`] of the digits 0 and 1. This is a stored format.

use std::sync::Arc;

use storage::Datum;

use crate::invalid::invalid_binary;
use crate::{SqlError, SqlResult, SqlState, Type, oid};

/// The most bits that a modifier may ask for.
const LENGTH_MAX: i32 = 83_886_080;

/// Reads binary digits, or hexadecimal ones after an `x`.
///
/// # Errors
/// 22P02 for another character.
pub fn parse(text: &str) -> SqlResult<Datum> {
    let (digits, size, kind) = match text.strip_prefix(['x', 'X']) {
        Some(digits) => (digits, 4, "hexadecimal"),
        None => (text.strip_prefix(['b', 'B']).unwrap_or(text), 1, "binary"),
    };
    let mut bits = String::new();
    crate::size::reserve(&mut bits, size * digits.len())?;
    for digit in digits.chars() {
        let value = digit.to_digit(1 << size).ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("\"{digit}\" is not a valid {kind} digit"),
            )
        })?;
        bits.extend((0..size).rev().map(|at| self::digit(value >> at & 1 == 1)));
    }
    Ok(Datum::text(bits))
}

/// The character of a bit.
pub fn digit(is_set: bool) -> char {
    if is_set { '1' } else { '0' }
}

pub(crate) fn modifier(type_oid: u32, numbers: &[i32]) -> SqlResult<i32> {
    let name = if type_oid == oid::BIT { "bit" } else { "varbit" };
    let problem = match *numbers {
        [length @ 1..=LENGTH_MAX] => return Ok(length),
        [..=0] => format!("length for type {name} must be at least 1"),
        [_] => format!("length for type {name} cannot exceed {LENGTH_MAX}"),
        _ => "invalid type modifier".to_owned(),
    };
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, problem))
}

/// Fits bits to a modifier. Only an explicit cast cuts or pads them.
pub(crate) fn fit(bits: Arc<str>, ty: Type, is_explicit: bool) -> SqlResult<Datum> {
    let (length, wanted) = (bits.len(), ty.modifier as usize);
    match (ty.oid, is_explicit) {
        _ if length == wanted || ty.oid == oid::VARBIT && length < wanted => Ok(Datum::Text(bits)),
        (_, true) => {
            let _admission = crate::size::admit_text(wanted)?;
            Ok(Datum::text(
                bits.chars()
                    .chain(std::iter::repeat('0'))
                    .take(wanted)
                    .collect::<String>(),
            ))
        }
        (oid::BIT, _) => Err(SqlError::new(
            SqlState("22026"),
            format!("bit string length {length} does not match type bit({wanted})"),
        )),
        _ => Err(SqlError::new(
            SqlState("22001"),
            format!("bit string too long for type bit varying({wanted})"),
        )),
    }
}

/// Reads the number of bits, and the bits packed into bytes.
pub(crate) fn receive(bytes: &[u8]) -> SqlResult<Datum> {
    let parts = bytes
        .split_first_chunk()
        .map(|(length, rest)| (u32::from_be_bytes(*length) as usize, rest));
    let (length, packed) = parts
        .filter(|(length, rest)| length.div_ceil(8) == rest.len())
        .ok_or_else(|| invalid_binary("bit"))?;
    let _admission = crate::size::admit_text(length)?;
    Ok(Datum::text(
        (0..length)
            .map(|at| digit(packed[at / 8] & (0x80 >> (at % 8)) != 0))
            .collect::<String>(),
    ))
}

pub(crate) fn send(bits: &str, out: &mut Vec<u8>) {
    out.extend((bits.len() as u32).to_be_bytes());
    let pack = |chunk: &[u8]| {
        chunk
            .iter()
            .enumerate()
            .fold(0, |byte, (at, bit)| byte | (bit & 1) << (7 - at))
    };
    out.extend(bits.as_bytes().chunks(8).map(pack));
}
