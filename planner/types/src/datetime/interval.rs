//! Interval modifiers: `interval day to second(3)`.

use storage::Interval;

use super::token::Unit;
use crate::modifier::SECONDS_PRECISION_MAX;
use crate::{SqlError, SqlResult, SqlState};

/// All fields.
pub const FULL_RANGE: u32 = 0x7fff;
/// No precision given.
const FULL_PRECISION: i32 = 0xffff;

// Clients see modifiers in row descriptions and in `pg_attribute`, so the bit of each field is part of the protocol.
const MONTH: u32 = 0x0002;
const YEAR: u32 = 0x0004;
const DAY: u32 = 0x0008;
const HOUR: u32 = 0x0400;
const MINUTE: u32 = 0x0800;
const SECOND: u32 = 0x1000;

const DAY_TO_HOUR: u32 = DAY | HOUR;
const DAY_TO_MINUTE: u32 = DAY_TO_HOUR | MINUTE;
const DAY_TO_SECOND: u32 = DAY_TO_MINUTE | SECOND;
const HOUR_TO_MINUTE: u32 = HOUR | MINUTE;
const HOUR_TO_SECOND: u32 = HOUR_TO_MINUTE | SECOND;
const MINUTE_TO_SECOND: u32 = MINUTE | SECOND;
const YEAR_TO_MONTH: u32 = YEAR | MONTH;

/// Field ranges a modifier may name, with their spelling.
const RANGES: [(u32, &str); 14] = [
    (YEAR, " year"),
    (MONTH, " month"),
    (DAY, " day"),
    (HOUR, " hour"),
    (MINUTE, " minute"),
    (SECOND, " second"),
    (YEAR_TO_MONTH, " year to month"),
    (DAY_TO_HOUR, " day to hour"),
    (DAY_TO_MINUTE, " day to minute"),
    (DAY_TO_SECOND, " day to second"),
    (HOUR_TO_MINUTE, " hour to minute"),
    (HOUR_TO_SECOND, " hour to second"),
    (MINUTE_TO_SECOND, " minute to second"),
    (FULL_RANGE, ""),
];

/// The fields a modifier allows.
pub fn range_of(modifier: i32) -> u32 {
    if modifier < 0 {
        FULL_RANGE
    } else {
        (modifier >> 16) as u32 & FULL_RANGE
    }
}

/// The smallest field that a modifier allows.
pub(super) fn last_field(modifier: i32) -> Unit {
    let ascending = [
        (SECOND, Unit::Second),
        (MINUTE, Unit::Minute),
        (HOUR, Unit::Hour),
        (DAY, Unit::Day),
        (MONTH, Unit::Month),
        (YEAR, Unit::Year),
    ];
    let found = ascending.iter().find(|(field, _)| range_of(modifier) & field != 0);
    found.map_or(Unit::Second, |(_, unit)| *unit)
}

/// Whether a modifier is `minute to second`, under which `1:30` is 90 seconds.
pub(super) fn is_minute_to_second(modifier: i32) -> bool {
    range_of(modifier) == MINUTE_TO_SECOND
}

/// An interval without the fields below a unit; `None` for a unit that is no whole number of one of its three parts.
pub fn truncate(value: Interval, unit: Unit) -> Option<Interval> {
    let months = |length: i32| Interval {
        months: value.months / length * length,
        days: 0,
        micros: 0,
    };
    let micros = |length: i64| Interval {
        micros: value.micros / length * length,
        ..value
    };
    match unit {
        Unit::Day => Some(Interval { micros: 0, ..value }),
        _ => unit.months().map(months).or(unit.micros().map(micros)),
    }
}

/// The modifier of a range of fields named in SQL (`day to second`) and an optional precision.
pub fn modifier_of(fields: &str, precision: Option<i32>) -> Option<i32> {
    let wanted = fields.trim().to_ascii_lowercase();
    let (range, _) = RANGES.iter().find(|(_, spelling)| spelling.trim() == wanted)?;
    Some((*range as i32) << 16 | precision.map_or(FULL_PRECISION, |precision| precision.min(SECONDS_PRECISION_MAX)))
}

/// The modifier of the numbers in a type's parentheses: a range mask and perhaps a precision, or a precision alone.
pub fn modifier_in(numbers: &[i32]) -> SqlResult<i32> {
    let (range, precision) = match *numbers {
        [range] if RANGES.iter().any(|(known, _)| *known as i32 == range) => (range, FULL_PRECISION),
        [precision] => (FULL_RANGE as i32, precision),
        [range, precision] => (range, precision),
        _ => {
            return Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                "invalid INTERVAL type modifier",
            ));
        }
    };
    if precision < 0 {
        return Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("INTERVAL({precision}) precision must not be negative"),
        ));
    }
    let precision = if precision == FULL_PRECISION {
        precision
    } else {
        precision.min(SECONDS_PRECISION_MAX)
    };
    Ok(range << 16 | precision)
}

/// What `format_type` prints after `interval`.
pub fn modifier_out(modifier: i32) -> String {
    let range = range_of(modifier);
    let precision = modifier & 0xffff;
    let spelling = RANGES
        .iter()
        .find(|(known, _)| *known == range)
        .map_or("", |(_, spelling)| spelling);
    if precision == FULL_PRECISION {
        spelling.to_owned()
    } else {
        format!("{spelling}({precision})")
    }
}

/// Cuts an interval to the fields and the precision of a modifier.
pub fn fit(mut value: Interval, modifier: i32) -> SqlResult<Interval> {
    if modifier < 0 {
        return Ok(value);
    }
    let last = last_field(modifier);
    if last != Unit::Second {
        value = truncate(value, last).expect("every field of a modifier has a length");
    }
    let precision = modifier & 0xffff;
    if precision < SECONDS_PRECISION_MAX {
        let scale = 10i64.pow((SECONDS_PRECISION_MAX - precision) as u32);
        let half = scale / 2;
        let size = value
            .micros
            .checked_abs()
            .and_then(|size| size.checked_add(half))
            .ok_or_else(|| SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "interval out of range"))?;
        value.micros = size / scale * scale * value.micros.signum();
    }
    Ok(value)
}
