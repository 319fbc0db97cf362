//! Day numbers without a range: the fields of a template or an interval can name years far outside those of `date`.

use crate::types::calendar;

/// The Gregorian calendar repeats after this many years and days.
const CYCLE_YEARS: i64 = 400;
const CYCLE_DAYS: i64 = 146_097;

/// The Julian day of 2000-01-01.
const JULIAN_2000: i64 = 2_451_545;

/// A Julian day number. Day 0 is a Monday.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Day(pub i64);

impl Day {
    /// The day of an astronomical year, a month and a day of the month. Months and days out of range carry over.
    pub fn new(year: i64, month: i64, day: i64) -> Day {
        let years = year - 2000 + (month - 1).div_euclid(12);
        let (year, month) = (2000 + years.rem_euclid(CYCLE_YEARS), (month - 1).rem_euclid(12) + 1);
        let first = calendar::days_of(year as i32, month as i32, 1).expect("years 2000 to 2399 are in range");
        Day(JULIAN_2000 + years.div_euclid(CYCLE_YEARS) * CYCLE_DAYS + i64::from(first) + day - 1)
    }

    /// The Monday of week 1 of an ISO year: the week that has 4 January.
    pub fn iso_new_year(year: i64) -> Day {
        let fourth = Day::new(year, 1, 4);
        fourth.plus(1 - fourth.iso_weekday())
    }

    /// The day so many days later.
    pub fn plus(self, days: i64) -> Day {
        Day(self.0 + days)
    }

    /// 1 for Monday to 7 for Sunday.
    pub fn iso_weekday(self) -> i64 {
        self.0.rem_euclid(7) + 1
    }

    /// Days since 2000-01-01.
    pub fn since_2000(self) -> i64 {
        self.0 - JULIAN_2000
    }

    /// Astronomical year, month and day of the month.
    pub fn civil(self) -> (i64, i64, i64) {
        let (year, month, day) = calendar::date_of(self.since_2000().rem_euclid(CYCLE_DAYS) as i32);
        let cycles = self.since_2000().div_euclid(CYCLE_DAYS);
        (i64::from(year) + cycles * CYCLE_YEARS, month.into(), day.into())
    }

    /// The value of type `date`, if it is in range.
    pub fn to_date(self) -> Option<i32> {
        let days = i32::try_from(self.since_2000()).ok()?;
        calendar::is_valid_date(days).then_some(days)
    }
}
