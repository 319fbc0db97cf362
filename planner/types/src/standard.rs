//! A type's length, precision and scale as the SQL standard counts them, for information_schema.

use crate::modifier::{SECONDS_PRECISION_MAX, character_length, modifier_out};
use crate::{Type, oid};

/// Most bytes of a character in UTF-8.
const CHARACTER_BYTES_MAX: i32 = 4;
/// Most bytes of a value.
const VALUE_BYTES_MAX: i32 = 1 << 30;
/// The part of a modifier that holds a precision, and its value in an interval that has none.
const PRECISION_BITS: i32 = 0xffff;

/// The declared number of characters.
pub fn length(ty: Type) -> Option<i32> {
    let length = character_length(ty.modifier).filter(|_| matches!(ty.oid, oid::VARCHAR | oid::BPCHAR));
    length.and_then(|length| i32::try_from(length).ok())
}

/// Most bytes of a character string.
pub fn octet_length(ty: Type) -> Option<i32> {
    let bytes = length(ty).map_or(VALUE_BYTES_MAX, |length| length.saturating_mul(CHARACTER_BYTES_MAX));
    matches!(ty.oid, oid::TEXT | oid::VARCHAR | oid::BPCHAR).then_some(bytes)
}

/// Significant digits of a number, in its [`radix`].
pub fn precision(ty: Type) -> Option<i32> {
    match ty.oid {
        oid::INT2 => Some(16),
        oid::INT4 => Some(32),
        oid::INT8 => Some(64),
        oid::FLOAT4 => Some(24),
        oid::FLOAT8 => Some(53),
        oid::NUMERIC if ty.modifier >= 4 => Some((ty.modifier - 4) >> 16),
        _ => None,
    }
}

/// The base that [`precision`] and [`scale`] count in.
pub fn radix(ty: Type) -> Option<i32> {
    match ty.oid {
        oid::NUMERIC => Some(10),
        _ => precision(ty).map(|_| 2),
    }
}

/// Digits after the point of an exact number. A negative scale is shown unsigned, as PostgreSQL shows it.
pub fn scale(ty: Type) -> Option<i32> {
    match ty.oid {
        oid::INT2 | oid::INT4 | oid::INT8 => Some(0),
        oid::NUMERIC if ty.modifier >= 4 => Some((ty.modifier - 4) & PRECISION_BITS),
        _ => None,
    }
}

/// Fractional digits of seconds.
pub fn datetime_precision(ty: Type) -> Option<i32> {
    match ty.oid {
        oid::DATE => Some(0),
        oid::TIME | oid::TIMETZ | oid::TIMESTAMP | oid::TIMESTAMPTZ | oid::INTERVAL => {
            Some((ty.modifier & PRECISION_BITS).min(SECONDS_PRECISION_MAX))
        }
        _ => None,
    }
}

/// The fields of an interval that names some: `DAY TO SECOND(2)`.
pub fn interval_fields(ty: Type) -> Option<String> {
    let modifier = (ty.oid == oid::INTERVAL).then(|| modifier_out(ty.oid, ty.modifier))?;
    modifier.strip_prefix(' ').map(str::to_ascii_uppercase)
}
