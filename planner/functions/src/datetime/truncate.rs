//! date_trunc and date_bin.

use storage::Interval;

use super::out_of_range;
use super::part::{not_recognized, not_supported};
use super::zone::zone_of;
use crate::CallContext;
use crate::types::calendar::{self, MICROS_PER_DAY, MICROS_PER_SECOND, POSTGRES_EPOCH_JULIAN};
use crate::types::datetime::token::{IntervalWord, Unit, interval_word};
use crate::types::datetime::{interval::truncate, timestamp_to_moment};
use crate::types::zone::Zone;
use crate::value::{Timestamp, TimestampTz};
use crate::{SqlError, SqlResult, SqlState};

/// Finds a unit; unlike `extract`, only those that intervals know.
fn unit_of(name: &str, type_name: &str) -> SqlResult<Unit> {
    match interval_word(&name.to_ascii_lowercase()) {
        Some(IntervalWord::Unit(unit)) => Ok(unit),
        _ => Err(not_recognized(name, type_name)),
    }
}

/// The start of the unit that a local time lies in, in microseconds since 2000; `None` if the unit is no period.
fn start_of(unit: Unit, local: i64) -> Option<i64> {
    if let Some(length) = unit.micros() {
        return Some(local - local.rem_euclid(length));
    }
    let today = local.div_euclid(MICROS_PER_DAY);
    let first_day = match unit {
        Unit::Day => today,
        Unit::Week => calendar::monday_of(today),
        _ => {
            // Decades begin with the year 0, centuries and millennia with the year 1.
            let origin = i32::from(matches!(unit, Unit::Century | Unit::Millennium));
            let (year, month, _) = calendar::date_of(today as i32);
            let months = (year - origin) * 12 + month - 1;
            let julian = calendar::julian_day(origin, 1 + months - months.rem_euclid(unit.months()?), 1);
            i64::from(julian - POSTGRES_EPOCH_JULIAN)
        }
    };
    Some(first_day * MICROS_PER_DAY)
}

fn in_range(micros: i64) -> Option<i64> {
    calendar::is_valid_timestamp(micros).then_some(micros)
}

pub fn timestamp(name: &str, value: Timestamp) -> SqlResult<Timestamp> {
    const TYPE: &str = "timestamp without time zone";
    if value.0 == i64::MAX || value.0 == i64::MIN {
        return Ok(value);
    }
    let start = start_of(unit_of(name, TYPE)?, value.0).ok_or_else(|| not_supported(name, TYPE))?;
    in_range(start).map(Timestamp).ok_or_else(|| out_of_range("timestamp"))
}

fn in_zone(name: &str, value: TimestampTz, zone: &Zone) -> SqlResult<TimestampTz> {
    const TYPE: &str = "timestamp with time zone";
    if value.0 == i64::MAX || value.0 == i64::MIN {
        return Ok(value);
    }
    let unit = unit_of(name, TYPE)?;
    let west = i64::from(zone.west_at_utc(calendar::unix_seconds(value.0))) * MICROS_PER_SECOND;
    let start = start_of(unit, value.0 - west).ok_or_else(|| not_supported(name, TYPE))?;
    // Below a day the offset stays that of the value, so that the hour a transition repeats is not confused.
    let found = match unit.micros() {
        Some(_) => in_range(start + west),
        None => in_range(start).and_then(|start| timestamp_to_moment(start, zone)),
    };
    found.map(TimestampTz).ok_or_else(|| out_of_range("timestamp"))
}

pub fn moment(context: &mut CallContext<'_>, name: &str, value: TimestampTz) -> SqlResult<TimestampTz> {
    in_zone(name, value, &context.session.style().zone)
}

pub fn moment_in_zone(name: &str, value: TimestampTz, zone: &str) -> SqlResult<TimestampTz> {
    in_zone(name, value, &zone_of(zone, value.0)?)
}

pub fn interval(name: &str, value: Interval) -> SqlResult<Interval> {
    let unit = unit_of(name, "interval")?;
    truncate(value, unit).ok_or_else(|| match unit {
        Unit::Week => not_supported(name, "interval").detail("Months usually have fractional weeks."),
        _ => not_supported(name, "interval"),
    })
}

/// Start of the bin of a stride, counted from an origin, that a moment lies in.
fn bin(stride: Interval, value: i64, origin: i64) -> SqlResult<i64> {
    if value == i64::MAX || value == i64::MIN {
        return Ok(value);
    }
    if origin == i64::MAX || origin == i64::MIN {
        return Err(out_of_range("origin"));
    }
    if stride.months != 0 {
        return Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "timestamps cannot be binned into intervals containing months or years",
        ));
    }
    let overflow = || out_of_range("interval");
    let length = i64::from(stride.days)
        .checked_mul(MICROS_PER_DAY)
        .and_then(|days| days.checked_add(stride.micros))
        .ok_or_else(overflow)?;
    if length <= 0 {
        return Err(SqlError::new(
            SqlState::DATETIME_FIELD_OVERFLOW,
            "stride must be greater than zero",
        ));
    }
    let distance = value.checked_sub(origin).ok_or_else(overflow)?;
    let start = origin.checked_add(distance.div_euclid(length) * length);
    start
        .filter(|&start| calendar::is_valid_timestamp(start))
        .ok_or_else(|| out_of_range("timestamp"))
}

pub fn timestamp_bin(stride: Interval, value: Timestamp, origin: Timestamp) -> SqlResult<Timestamp> {
    bin(stride, value.0, origin.0).map(Timestamp)
}

pub fn moment_bin(stride: Interval, value: TimestampTz, origin: TimestampTz) -> SqlResult<TimestampTz> {
    bin(stride, value.0, origin.0).map(TimestampTz)
}
