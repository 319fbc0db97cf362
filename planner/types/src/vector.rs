//! The type `vector` of the extension of that name: a list of finite `real` values, with pgvector's text and binary forms.
//!
//! A value is held as [`Datum::Bytea`]. Each element is four bytes that sort as the number does, so vectors compare and hash as
//! bytes. This is a stored format.

use bytes::Bytes;
use storage::Datum;

use crate::invalid::{invalid_binary, invalid_text};
use crate::number::{is_space, write_float4};
use crate::{SqlError, SqlResult, SqlState};

/// The most elements of a vector.
pub const DIMENSIONS_MAX: usize = 16_000;

const SIGN: u32 = 1 << 31;
const DATA_EXCEPTION: SqlState = SqlState("22000");

/// 22000 with a message.
pub fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(DATA_EXCEPTION, message)
}

/// A vector of these elements. Negative zero becomes zero.
///
/// # Errors
/// 22000 if there are none or one is not finite, 54000 if there are too many.
pub fn encode(elements: &[f32]) -> SqlResult<Datum> {
    if elements.is_empty() {
        return Err(invalid("vector must have at least 1 dimension"));
    }
    if elements.len() > DIMENSIONS_MAX {
        return Err(too_many());
    }
    let mut bytes = Vec::with_capacity(4 * elements.len());
    for element in elements {
        if !element.is_finite() {
            let what = if element.is_nan() { "NaN" } else { "infinite value" };
            return Err(invalid(format!("{what} not allowed in vector")));
        }
        let bits = (element + 0.0).to_bits();
        bytes.extend((if bits & SIGN == 0 { bits | SIGN } else { !bits }).to_be_bytes());
    }
    Ok(Datum::Bytea(Bytes::from(bytes)))
}

/// The elements of a vector.
pub fn decode(bytes: &[u8]) -> Vec<f32> {
    let element = |chunk: &[u8; 4]| {
        let bits = u32::from_be_bytes(*chunk);
        f32::from_bits(if bits & SIGN == 0 { !bits } else { bits & !SIGN })
    };
    bytes.as_chunks().0.iter().map(element).collect()
}

fn too_many() -> SqlError {
    let message = format!("vector cannot have more than {DIMENSIONS_MAX} dimensions");
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
}

/// Reads `[1,2.5,3]`.
pub(crate) fn parse(text: &str) -> SqlResult<Datum> {
    let malformed = || invalid_text("vector", text);
    let body = text.trim_start_matches(is_space).strip_prefix('[');
    let body = body.ok_or_else(|| malformed().detail("Vector contents must start with \"[\"."))?;
    let (list, rest) = body.split_once(']').ok_or_else(malformed)?;
    if !rest.chars().all(is_space) {
        return Err(malformed().detail("Junk after closing right brace."));
    }
    let mut elements = Vec::new();
    for number in list.split(',').filter(|_| !list.chars().all(is_space)) {
        let number = number.trim_matches(is_space);
        let element: f32 = number.parse().map_err(|_| malformed())?;
        if element.is_infinite() && number.ends_with(|last: char| last.is_ascii_digit()) {
            let message = format!("\"{number}\" is out of range for type vector");
            return Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message));
        }
        if elements.len() == DIMENSIONS_MAX {
            return Err(too_many());
        }
        elements.push(element);
    }
    encode(&elements)
}

pub(crate) fn write(bytes: &[u8], out: &mut String) {
    for (at, element) in decode(bytes).into_iter().enumerate() {
        out.push(if at == 0 { '[' } else { ',' });
        write_float4(element, 1, out);
    }
    out.push(']');
}

/// Reads the number of elements, two zero bytes, and the elements.
pub(crate) fn receive(bytes: &[u8]) -> SqlResult<Datum> {
    match bytes {
        [high, low, 0, 0, elements @ ..] if elements.len() == 4 * usize::from(u16::from_be_bytes([*high, *low])) => {
            let elements: Vec<f32> = elements
                .as_chunks()
                .0
                .iter()
                .map(|bytes| f32::from_be_bytes(*bytes))
                .collect();
            encode(&elements)
        }
        _ => Err(invalid_binary("vector")),
    }
}

pub(crate) fn send(bytes: &[u8], out: &mut Vec<u8>) {
    out.extend(((bytes.len() / 4) as u16).to_be_bytes());
    out.extend([0, 0]);
    out.extend(decode(bytes).into_iter().flat_map(f32::to_be_bytes));
}

/// The modifier of `vector(n)`, which is n.
pub(crate) fn modifier(numbers: &[i32]) -> SqlResult<i32> {
    let problem = match *numbers {
        [count] if count < 1 => "dimensions for type vector must be at least 1".to_owned(),
        [count] if count as usize > DIMENSIONS_MAX => {
            format!("dimensions for type vector cannot exceed {DIMENSIONS_MAX}")
        }
        [count] => return Ok(count),
        _ => "invalid type modifier".to_owned(),
    };
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, problem))
}

/// 22000 unless a vector has this many elements.
///
/// # Errors
/// As said.
pub fn check_dimensions(found: usize, expected: usize) -> SqlResult<()> {
    match found == expected {
        true => Ok(()),
        false => Err(invalid(format!("expected {expected} dimensions, not {found}"))),
    }
}

/// The name of an extension's type or of its array type, with the schema if that is not on the search path; `None` for other types.
pub fn qualified_name(ty: crate::Type, session: &dyn crate::SessionFacts) -> Option<String> {
    let element = crate::info(crate::element_of(ty.oid).unwrap_or(ty.oid))?;
    let is_member = is_among([ty.oid]) || crate::extension::Extension::owning(ty.oid).is_some();
    let name = is_member.then(|| session.object_name(crate::oid::REGTYPE, element.oid))??;
    Some(crate::format_type(ty).replacen(element.name, &name, 1))
}

/// Whether a signature belongs to the extension.
pub fn is_among(types: impl IntoIterator<Item = u32>) -> bool {
    types
        .into_iter()
        .any(|ty| matches!(ty, crate::oid::VECTOR | crate::oid::VECTOR_ARRAY))
}
