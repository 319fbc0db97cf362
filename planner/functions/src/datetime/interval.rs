//! Interval arithmetic.

use storage::Interval;

use super::out_of_range;
use crate::integer::division_by_zero;
use crate::types::calendar::{MICROS_PER_DAY, MICROS_PER_SECOND, SECONDS_PER_DAY};
use crate::{SqlError, SqlResult};

/// The length of a month wherever an interval has no date to count from.
const DAYS_PER_MONTH: i64 = 30;

fn overflow() -> SqlError {
    out_of_range("interval")
}

/// a + b
pub fn add(a: Interval, b: Interval) -> SqlResult<Interval> {
    Ok(Interval {
        months: a.months.checked_add(b.months).ok_or_else(overflow)?,
        days: a.days.checked_add(b.days).ok_or_else(overflow)?,
        micros: a.micros.checked_add(b.micros).ok_or_else(overflow)?,
    })
}

/// a - b
pub fn subtract(a: Interval, b: Interval) -> SqlResult<Interval> {
    Ok(Interval {
        months: a.months.checked_sub(b.months).ok_or_else(overflow)?,
        days: a.days.checked_sub(b.days).ok_or_else(overflow)?,
        micros: a.micros.checked_sub(b.micros).ok_or_else(overflow)?,
    })
}

/// -a
pub fn negate(a: Interval) -> SqlResult<Interval> {
    subtract(Interval::default(), a)
}

/// Rounds to six decimals, so that products of decimal fractions come out whole.
fn to_millionths(value: f64) -> f64 {
    (value * 1e6).round_ties_even() / 1e6
}

/// A whole double as an integer.
fn narrow<T: TryFrom<i128>>(value: f64) -> SqlResult<T> {
    let whole = (!value.is_nan()).then(|| T::try_from(value as i128).ok());
    whole.flatten().ok_or_else(overflow)
}

/// Scales each part on its own, and adds what the fractions of months and days come to.
fn scale(a: Interval, by: impl Fn(f64) -> f64) -> SqlResult<Interval> {
    let (months, days) = (by(a.months.into()), by(a.days.into()));
    let (spilled_days, spilled_micros) = spill(months.fract(), days.fract());
    let in_range = |part: f64| narrow::<i32>(part.floor()).and_then(|_| narrow(part.trunc()));
    let scaled = Interval {
        months: in_range(months)?,
        days: in_range(days)?,
        micros: narrow((by(a.micros as f64) + spilled_micros).round_ties_even())?,
    };
    let days = narrow(spilled_days)?;
    add(
        scaled,
        Interval {
            days,
            ..Interval::default()
        },
    )
}

/// Whole days and microseconds of a fraction of a month (of 30 days) and a fraction of a day.
///
/// Both roundings show in results: a seventh of a month is `4 days 06:51:25.6896`, not `06:51:25.714286`.
fn spill(of_month: f64, of_day: f64) -> (f64, f64) {
    const DAY: f64 = SECONDS_PER_DAY as f64;
    let days = to_millionths(of_month * DAYS_PER_MONTH as f64);
    let seconds = to_millionths((of_day + days - days.trunc()) * DAY);
    (
        days.trunc() + (seconds / DAY).trunc(),
        seconds % DAY * MICROS_PER_SECOND as f64,
    )
}

/// a × factor
pub fn multiply(a: Interval, factor: f64) -> SqlResult<Interval> {
    scale(a, |part| part * factor)
}

/// a ÷ factor
pub fn divide(a: Interval, factor: f64) -> SqlResult<Interval> {
    if factor == 0.0 {
        return Err(division_by_zero());
    }
    scale(a, |part| part / factor)
}

/// Redistributes a count of a large unit and a count of a small one, so that the small one is less than `ratio` and
/// both have the same sign.
fn carry(large: i32, small: i128, ratio: i64) -> SqlResult<(i32, i64)> {
    let ratio = i128::from(ratio);
    let total = i128::from(large) * ratio + small;
    let large = i32::try_from(total / ratio).map_err(|_| overflow())?;
    Ok((large, (total % ratio) as i64))
}

/// Whole days of the time become days.
pub fn justify_hours(a: Interval) -> SqlResult<Interval> {
    let (days, micros) = carry(a.days, a.micros.into(), MICROS_PER_DAY)?;
    Ok(Interval { days, micros, ..a })
}

/// Every 30 days become a month.
pub fn justify_days(a: Interval) -> SqlResult<Interval> {
    let (months, days) = carry(a.months, a.days.into(), DAYS_PER_MONTH)?;
    let days = days as i32;
    Ok(Interval { months, days, ..a })
}

/// Both, and one sign for all parts.
pub fn justify(a: Interval) -> SqlResult<Interval> {
    // The whole days alone must leave the months in range, even if the rest of the time would take one back.
    carry(
        a.months,
        i128::from(a.days) + i128::from(a.micros / MICROS_PER_DAY),
        DAYS_PER_MONTH,
    )?;
    let below_month = i128::from(a.days) * i128::from(MICROS_PER_DAY) + i128::from(a.micros);
    let (months, micros) = carry(a.months, below_month, DAYS_PER_MONTH * MICROS_PER_DAY)?;
    justify_hours(Interval {
        months,
        days: 0,
        micros,
    })
}
