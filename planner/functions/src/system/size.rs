//! Sizes in bytes for people: pg_size_pretty and pg_size_bytes.

use storage::Numeric;

use crate::types::invalid::out_of_range;
use crate::{SqlError, SqlResult, SqlState};

/// The units above bytes, each 1024 of the one before.
const UNITS: [&str; 5] = ["kB", "MB", "GB", "TB", "PB"];

/// `pg_size_pretty`: in the smallest unit of which there are fewer than 10240, rounded half away from zero.
pub fn size_pretty(size: &Numeric) -> SqlResult<String> {
    let limit = Numeric::from(10 * 1024i64);
    let mut shown = (size.clone(), "bytes");
    for (name, power) in UNITS.into_iter().zip(1..) {
        if shown.0.abs() >= limit {
            let unit = 1i64 << (10 * power);
            let half = Numeric::from(i64::from(size.signum()) * unit / 2);
            shown = (size.add(&half)?.div_trunc(&Numeric::from(unit))?, name);
        }
    }
    Ok(format!("{} {}", shown.0, shown.1))
}

/// `pg_size_bytes`: a number with a unit.
pub fn size_bytes(text: &str) -> SqlResult<i64> {
    let invalid = || SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid size: \"{text}\""));
    let body = text.trim();
    let sign = usize::from(body.starts_with(['+', '-']));
    let mut end = sign
        + body[sign..]
            .find(|c: char| !c.is_ascii_digit() && c != '.')
            .unwrap_or(body.len() - sign);
    // An exponent belongs to the number, if digits follow it.
    if let Some(exponent) = body[end..].strip_prefix(['e', 'E']) {
        let exponent_sign = usize::from(exponent.starts_with(['+', '-']));
        let digits = exponent[exponent_sign..].bytes().take_while(u8::is_ascii_digit).count();
        if digits > 0 {
            end += 1 + exponent_sign + digits;
        }
    }
    let number: Numeric = body[..end].parse().map_err(|_| invalid())?;
    let unit = body[end..].trim();
    let power = match unit.to_ascii_lowercase().as_str() {
        "" | "b" | "bytes" => 0,
        "kb" => 1,
        "mb" => 2,
        "gb" => 3,
        "tb" => 4,
        "pb" => 5,
        _ => {
            return Err(invalid()
                .detail(format!("Invalid size unit: \"{unit}\"."))
                .hint("Valid units are \"bytes\", \"kB\", \"MB\", \"GB\", \"TB\", and \"PB\"."));
        }
    };
    let factor = Numeric::from(1i64 << (10 * power));
    number
        .mul(&factor)?
        .to_i64_rounded()
        .ok_or_else(|| out_of_range("bigint out of range"))
}
