//! The proleptic Gregorian calendar: day numbers, ISO weeks, and timestamps as fields.
//!
//! `chrono` does the calendar arithmetic. Its years end at 262142 and those of `date` at 5874897, but leap days and
//! weekdays repeat every 400 years. So a date is moved by whole cycles into the years 2000 to 2399, and the cycles are
//! added to the result.

use chrono::{Datelike, NaiveDate};

/// Microseconds of a second.
pub const MICROS_PER_SECOND: i64 = 1_000_000;
/// Microseconds of a minute.
pub const MICROS_PER_MINUTE: i64 = 60 * MICROS_PER_SECOND;
/// Microseconds of an hour.
pub const MICROS_PER_HOUR: i64 = 60 * MICROS_PER_MINUTE;
/// Microseconds of a day.
pub const MICROS_PER_DAY: i64 = 24 * MICROS_PER_HOUR;
/// Seconds of a day.
pub const SECONDS_PER_DAY: i64 = 86_400;
/// Julian day of 2000-01-01, day zero of `date`.
pub const POSTGRES_EPOCH_JULIAN: i32 = 2_451_545;
/// Julian day of 1970-01-01.
pub const UNIX_EPOCH_JULIAN: i64 = 2_440_588;
/// Seconds between 1970-01-01 and 2000-01-01.
pub const EPOCH_DIFFERENCE_SECONDS: i64 = (POSTGRES_EPOCH_JULIAN as i64 - UNIX_EPOCH_JULIAN) * SECONDS_PER_DAY;
/// First timestamp: 4714-11-24 00:00:00 BC.
pub const TIMESTAMP_MIN: i64 = -211_813_488_000_000_000;
/// First timestamp that is too late: 294277-01-01 00:00:00.
pub const TIMESTAMP_END: i64 = 9_223_371_331_200_000_000;
/// First date that is too late: 5874898-01-01, as days since 2000.
pub const DATE_END: i32 = 2_147_483_494 - POSTGRES_EPOCH_JULIAN;
/// First date: 4714-11-24 BC.
pub const DATE_MIN: i32 = -POSTGRES_EPOCH_JULIAN;

/// Years after which the calendar repeats.
pub const CYCLE_YEARS: i32 = 400;
/// Days of those years, 97 of which are leap years.
const CYCLE_DAYS: i64 = 400 * 365 + 97;
/// The year that begins on day zero, and with it the cycle that `chrono` is asked about.
const EPOCH_YEAR: i32 = 2000;
/// Day zero as `chrono` counts days, from 1 on 0001-01-01.
const EPOCH_FROM_COMMON_ERA: i32 = 730_120;

/// A point in time as fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fields {
    /// Astronomical year: 0 is 1 BC.
    pub year: i32,
    /// 1..=12
    pub month: i32,
    /// 1..=31
    pub day: i32,
    /// 0..=24
    pub hour: i32,
    /// 0..=59
    pub minute: i32,
    /// 0..=60
    pub second: i32,
    /// 0..=1_000_000
    pub micros: i32,
}

/// The first day of a month, as whole cycles since 2000 and a date in the first cycle. Months beyond 1..=12 count on
/// into other years.
fn month_in_cycle(year: i32, month: i32) -> (i64, NaiveDate) {
    let months = i64::from(month) - 1;
    let years = i64::from(year) - i64::from(EPOCH_YEAR) + months.div_euclid(12);
    let year = EPOCH_YEAR + years.rem_euclid(CYCLE_YEARS.into()) as i32;
    let first = NaiveDate::from_ymd_opt(year, months.rem_euclid(12) as u32 + 1, 1);
    (
        years.div_euclid(CYCLE_YEARS.into()),
        first.expect("every month of the first cycle has a first day"),
    )
}

/// Days since 2000 as the years of whole cycles and a date in the first cycle.
fn day_in_cycle(days: i64) -> (i32, NaiveDate) {
    let date = NaiveDate::from_num_days_from_ce_opt(EPOCH_FROM_COMMON_ERA + days.rem_euclid(CYCLE_DAYS) as i32);
    (
        days.div_euclid(CYCLE_DAYS) as i32 * CYCLE_YEARS,
        date.expect("the first cycle is within chrono's range"),
    )
}

/// Days since 2000 of any year, month and day. Days beyond the month count on into other months.
fn day_number(year: i32, month: i32, day: i32) -> i64 {
    let (cycles, first) = month_in_cycle(year, month);
    cycles * CYCLE_DAYS + i64::from(first.num_days_from_ce() - EPOCH_FROM_COMMON_ERA) + i64::from(day) - 1
}

fn date_of_day_number(days: i64) -> (i32, i32, i32) {
    let (years, date) = day_in_cycle(days);
    (years + date.year(), date.month() as i32, date.day() as i32)
}

/// Whether a year has a 29 February.
pub fn is_leap(year: i32) -> bool {
    month_in_cycle(year, 1).1.leap_year()
}

/// Days of a month (1..=12).
pub fn days_in_month(year: i32, month: i32) -> i32 {
    month_in_cycle(year, month).1.num_days_in_month().into()
}

/// Julian day of a date: days since 4714-11-24 BC. It wraps around for years beyond the range of dates.
pub fn julian_day(year: i32, month: i32, day: i32) -> i32 {
    (day_number(year, month, day) + i64::from(POSTGRES_EPOCH_JULIAN)) as i32
}

/// Year, month and day of a Julian day.
pub fn date_of_julian(julian: i32) -> (i32, i32, i32) {
    date_of_day_number(i64::from(julian) - i64::from(POSTGRES_EPOCH_JULIAN))
}

/// Day of the week of a Julian day, Sunday being 0.
pub fn day_of_week(julian: i32) -> i32 {
    (i64::from(julian) + 1).rem_euclid(7) as i32
}

/// Whether a timestamp is one, infinities excluded.
pub fn is_valid_timestamp(micros: i64) -> bool {
    (TIMESTAMP_MIN..TIMESTAMP_END).contains(&micros)
}

/// Whether a number of days since 2000 is a date, infinities excluded.
pub fn is_valid_date(days: i32) -> bool {
    (DATE_MIN..DATE_END).contains(&days)
}

/// Days since 2000 of a date; `None` outside the range of dates.
pub fn days_of(year: i32, month: i32, day: i32) -> Option<i32> {
    let days = i32::try_from(day_number(year, month, day)).ok()?;
    is_valid_date(days).then_some(days)
}

/// Year, month, day of days since 2000.
pub fn date_of(days: i32) -> (i32, i32, i32) {
    date_of_day_number(days.into())
}

/// Microseconds of a time of day.
pub fn micros_of_time(fields: &Fields) -> i64 {
    ((i64::from(fields.hour) * 60 + i64::from(fields.minute)) * 60 + i64::from(fields.second)) * MICROS_PER_SECOND
        + i64::from(fields.micros)
}

/// Microseconds since 2000 of local fields and an offset (seconds west); `None` outside the range of timestamps.
pub fn timestamp_of(fields: &Fields, west: i32) -> Option<i64> {
    let days = day_number(fields.year, fields.month, fields.day);
    let micros = days.checked_mul(MICROS_PER_DAY)?.checked_add(micros_of_time(fields))?;
    let micros = micros.checked_add(i64::from(west) * MICROS_PER_SECOND)?;
    is_valid_timestamp(micros).then_some(micros)
}

/// Local fields of microseconds since 2000.
pub fn fields_of(micros: i64) -> Fields {
    let days = micros.div_euclid(MICROS_PER_DAY);
    let (year, month, day) = date_of_day_number(days);
    let mut fields = time_fields_of(micros.rem_euclid(MICROS_PER_DAY));
    (fields.year, fields.month, fields.day) = (year, month, day);
    fields
}

/// Hour, minute, second and microseconds of a time of day; the date is zero.
pub fn time_fields_of(micros: i64) -> Fields {
    Fields {
        hour: (micros / MICROS_PER_HOUR) as i32,
        minute: (micros / MICROS_PER_MINUTE % 60) as i32,
        second: (micros / MICROS_PER_SECOND % 60) as i32,
        micros: (micros % MICROS_PER_SECOND) as i32,
        ..Fields::default()
    }
}

/// Seconds since 1970 of microseconds since 2000, rounded down.
pub fn unix_seconds(micros: i64) -> i64 {
    micros.div_euclid(MICROS_PER_SECOND) + EPOCH_DIFFERENCE_SECONDS
}

/// Microseconds since 2000 of milliseconds since 1970.
pub fn from_unix_ms(ms: u64) -> i64 {
    (ms as i64 - EPOCH_DIFFERENCE_SECONDS * 1000) * 1000
}

/// ISO week number and the year it belongs to.
pub fn iso_week(year: i32, month: i32, day: i32) -> (i32, i32) {
    let (years, date) = day_in_cycle(day_number(year, month, day));
    let week = date.iso_week();
    (week.week() as i32, years + week.year())
}

/// Julian day of the Monday of an ISO week. Weeks beyond the year count on into other years.
pub fn iso_week_julian(iso_year: i32, week: i32) -> i32 {
    // ISO 8601: the first week is the one that holds 4 January.
    let monday = monday_of(day_number(iso_year, 1, 4)) + (i64::from(week) - 1) * 7;
    (monday + i64::from(POSTGRES_EPOCH_JULIAN)) as i32
}

/// The Monday of a day's week, both as days since 2000.
pub fn monday_of(days: i64) -> i64 {
    days - i64::from(day_in_cycle(days).1.weekday().num_days_from_monday())
}

/// Day of the year, from 1.
pub fn day_of_year(year: i32, month: i32, day: i32) -> i32 {
    (day_number(year, month, day) - day_number(year, 1, 0)) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_the_documented_dates() {
        assert_eq!(date_of(0), (2000, 1, 1));
        assert_eq!(date_of(DATE_MIN), (-4713, 11, 24));
        assert_eq!(date_of(DATE_END - 1), (5_874_897, 12, 31));
        assert_eq!(days_of(-4713, 11, 23), None);
        assert_eq!(days_of(5_874_898, 1, 1), None);
        assert_eq!(days_of(i32::MAX, 12, 31), None);
        assert_eq!(days_of(i32::MIN, 1, 1), None);
        assert_eq!(i64::from(julian_day(1970, 1, 1)), UNIX_EPOCH_JULIAN);
        assert_eq!(fields_of(TIMESTAMP_END).year, 294_277);
    }

    #[test]
    fn moving_by_cycles_changes_no_date() {
        // Every eleventh day from 4714 BC to 2500, and so each day of the month and of the week in 18 cycles.
        for days in (DATE_MIN..183_000).step_by(11) {
            let direct = NaiveDate::from_num_days_from_ce_opt(EPOCH_FROM_COMMON_ERA + days).expect("within range");
            let (year, month, day) = (direct.year(), direct.month() as i32, direct.day() as i32);
            assert_eq!(date_of(days), (year, month, day));
            assert_eq!(days_of(year, month, day), Some(days));
            let (week, iso_year) = iso_week(year, month, day);
            assert_eq!(
                (week as u32, iso_year),
                (direct.iso_week().week(), direct.iso_week().year())
            );
            let into_week = julian_day(year, month, day) - iso_week_julian(iso_year, week);
            assert_eq!(into_week as u32, direct.weekday().num_days_from_monday());
        }
    }
}
