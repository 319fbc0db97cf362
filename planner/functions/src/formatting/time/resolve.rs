//! Resolves the quantities that a text states to a day, a time of day and an offset.
//!
//! Where quantities overlap, the more specific one wins: a month over that of a Julian day, a minute over that of `SSSS`.
//! Anything not stated is that of 0001-01-01 BC, 00:00.

use super::day::Day;
use super::invalid;
use super::pattern::{Convention, Quantity};
use super::scan::Facts;
use crate::SqlResult;
use crate::types::calendar::MICROS_PER_SECOND;
use crate::types::datetime::Fault;
use crate::types::zone::DISPLACEMENT_HOURS_MAX;

/// A local date and time.
pub struct Reading {
    /// The day, which may be out of the range of any type.
    pub day: Day,
    /// The time since midnight.
    pub micros: i64,
    /// The offset from UTC, if the text has one.
    pub seconds_east: Option<i64>,
}

/// Resolves the facts of `text`.
///
/// # Errors
/// 22008 for a field out of range, 22009 for an offset out of range, 22007 for fields that do not go together.
pub fn resolve(facts: &Facts, text: &str) -> SqlResult<Reading> {
    let micros = time_of_day(facts)?;
    let day = match facts.convention {
        Some(Convention::IsoWeek) => Some(iso_date(facts)?),
        Some(Convention::Gregorian) | None => gregorian_date(facts)?,
    };
    let (day, micros) = day.zip(micros).ok_or_else(|| Fault::Field.error(text, "timestamp"))?;
    let seconds_east = match (facts.stated(Quantity::OffsetHour), facts.stated(Quantity::OffsetMinute)) {
        (None, None) => None,
        (hours, minutes) => {
            let hours = (hours.unwrap_or(0), i64::from(DISPLACEMENT_HOURS_MAX) + 1);
            let seconds = mixed_radix(&[hours, (minutes.unwrap_or(0), 60), (0, 60)])
                .ok_or_else(|| Fault::Displacement.error(text, "timestamp"))?;
            Some(if facts.is_west { -seconds } else { seconds })
        }
    };
    Ok(Reading {
        day,
        micros,
        seconds_east,
    })
}

/// The number of some digits, each with its radix; `None` if one is out of range.
fn mixed_radix(digits: &[(i64, i64)]) -> Option<i64> {
    digits.iter().try_fold(0, |sum, &(digit, radix)| {
        (0..radix).contains(&digit).then(|| sum * radix + digit)
    })
}

/// Microseconds since midnight; `None` if a field is out of range.
fn time_of_day(facts: &Facts) -> SqlResult<Option<i64>> {
    let or = |quantity, default| facts.get(quantity).unwrap_or(default);
    let seconds = or(Quantity::SecondOfDay, 0);
    let hour = match or(Quantity::Hour, seconds / 3600) {
        hour if !facts.is_twelve_hour => hour,
        hour @ 1..=12 => hour % 12 + 12 * or(Quantity::HalfDay, 0),
        hour => {
            return Err(invalid(format!("hour \"{hour}\" is invalid for the 12-hour clock"))
                .hint("Use the 24-hour clock, or give an hour between 1 and 12."));
        }
    };
    let fraction = or(Quantity::Millisecond, 0) * 1000 + or(Quantity::Microsecond, 0);
    Ok(mixed_radix(&[
        (hour, 24),
        (or(Quantity::Minute, seconds / 60 % 60), 60),
        (or(Quantity::Second, seconds % 60), 60),
        (fraction, MICROS_PER_SECOND),
    ]))
}

/// The astronomical year that year, century and era state. A negative year or century is one of the other era.
fn year(facts: &Facts) -> Option<i64> {
    let era = if facts.get(Quantity::Era).is_some() { -1 } else { 1 };
    let century = facts.get(Quantity::Century).map(|century| century * era);
    let (century, within) = match (century, facts.get(Quantity::Year)) {
        (None, None) => return None,
        // A century alone is its earliest year.
        (Some(century), None) => (century, if century > 0 { 1 } else { 100 }),
        // A century runs from its year 01 to the next year 00.
        (Some(century), Some(year)) if facts.is_year_partial => {
            (century, if year % 100 == 0 { 100 } else { year % 100 })
        }
        (_, Some(year)) => ((year * era).signum(), year.abs()),
    };
    let in_era = (century.abs() - 1) * 100 + within;
    Some(if century > 0 { in_era } else { 1 - in_era })
}

/// The day that the other fields refine: the Julian day, or 1 January of the year.
fn base(facts: &Facts) -> Option<Day> {
    let julian = facts.get(Quantity::Julian).map(Day);
    julian.or_else(|| year(facts).map(|year| Day::new(year, 1, 1)))
}

/// Refuses a day of the year unless a year, or at least the era BC, is stated.
fn require_year(facts: &Facts, year: i64) -> SqlResult<()> {
    match year == 0 && facts.get(Quantity::Era).is_none() {
        true => Err(invalid("cannot calculate day of year without year information")),
        false => Ok(()),
    }
}

fn iso_date(facts: &Facts) -> SqlResult<Day> {
    let mut date = base(facts).unwrap_or(Day::new(0, 1, 1));
    if let Some(week) = facts.get(Quantity::IsoWeek) {
        let since_monday = match facts.get(Quantity::Weekday) {
            None => 0,
            Some(1) => 6,
            Some(weekday) => weekday - 2,
        };
        date = Day::iso_new_year(date.civil().0).plus((week - 1) * 7 + since_monday);
    }
    match (facts.get(Quantity::IsoDayOfYear), date.civil()) {
        (Some(ordinal), (year, 1, _) | (year, _, 1)) => {
            require_year(facts, year)?;
            Ok(Day::iso_new_year(year).plus(ordinal - 1))
        }
        _ => Ok(date),
    }
}

/// `None` if the month or the day is out of range.
fn gregorian_date(facts: &Facts) -> SqlResult<Option<Day>> {
    let first_day = |weeks| facts.get(weeks).map(|week| week * 7 - 6);
    let base = base(facts);
    let (year, base_month, base_day) = base.map_or((0, 1, 1), Day::civil);
    let mut month = facts.get(Quantity::Month).unwrap_or(base_month);
    let mut day = first_day(Quantity::WeekOfMonth)
        .or(facts.get(Quantity::DayOfMonth))
        .unwrap_or(base_day);
    // A day of the year supplies the month and the day, each unless it is already beyond the first.
    if let Some(ordinal) = first_day(Quantity::WeekOfYear).or(facts.get(Quantity::DayOfYear))
        && month.min(day) <= 1
    {
        require_year(facts, year)?;
        let date = Day::new(year, 1, ordinal);
        let its_month = (2..=13).rfind(|&month| Day::new(year, month, 1) <= date).unwrap_or(1);
        if month <= 1 {
            month = its_month;
        }
        if day <= 1 {
            day = date.0 - Day::new(year, its_month, 0).0;
        }
    }
    let date = Day::new(year, month, day);
    // Without a year, a day beyond the end of its month runs into the next.
    let fits_month = base.is_none() || date < Day::new(year, month + 1, 1);
    Ok(((1..=12).contains(&month) && (1..=31).contains(&day) && fits_month).then_some(date))
}
