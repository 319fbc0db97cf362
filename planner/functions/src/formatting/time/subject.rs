//! The quantities of a timestamp or an interval that is being printed.

use storage::Interval;

use super::day::Day;
use super::pattern::Quantity;
use crate::types::calendar::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND};

/// The time zone of a timestamp.
#[derive(Clone, Copy)]
pub struct Zone<'a> {
    /// The offset from UTC.
    pub seconds_east: i64,
    /// Empty for a timestamp without time zone.
    pub abbreviation: &'a str,
}

/// A value to print. The parts of an interval are lengths, each with its own sign.
pub struct Subject<'a> {
    year: i64,
    month: i64,
    day: i64,
    micros: i64,
    /// `None` for an interval.
    pub zone: Option<Zone<'a>>,
}

impl<'a> Subject<'a> {
    /// A finite timestamp as a clock in some zone shows it.
    pub fn timestamp(utc_micros: i64, seconds_east: i32, abbreviation: &'a str) -> Self {
        let seconds_east = i64::from(seconds_east);
        let local = utc_micros + seconds_east * MICROS_PER_SECOND;
        let (year, month, day) = Day::new(2000, 1, 1).plus(local.div_euclid(MICROS_PER_DAY)).civil();
        Subject {
            year,
            month,
            day,
            micros: local.rem_euclid(MICROS_PER_DAY),
            zone: Some(Zone {
                seconds_east,
                abbreviation,
            }),
        }
    }

    /// An interval.
    pub fn interval(value: Interval) -> Self {
        Subject {
            year: i64::from(value.months / 12),
            month: i64::from(value.months % 12),
            day: i64::from(value.days),
            micros: value.micros,
            zone: None,
        }
    }

    /// The value of a quantity. An interval of whole years has no quarter.
    pub fn get(&self, quantity: Quantity) -> Option<i64> {
        let is_interval = self.zone.is_none();
        let in_era = |year: i64| if is_interval || year > 0 { year } else { 1 - year };
        let week_of = |day: i64| (day - 1) / 7 + 1;
        let hour = self.micros / MICROS_PER_HOUR;
        let offset = self.zone.map_or(0, |zone| zone.seconds_east.abs());
        Some(match quantity {
            Quantity::Era => i64::from(self.year <= 0),
            Quantity::Century if is_interval => self.year / 100,
            Quantity::Century => (in_era(self.year) + 99) / 100 * if self.year > 0 { 1 } else { -1 },
            Quantity::Year => in_era(self.year),
            Quantity::Quarter if self.month == 0 => return None,
            Quantity::Quarter => (self.month - 1) / 3 + 1,
            Quantity::Month => self.month,
            Quantity::WeekOfYear => week_of(self.get(Quantity::DayOfYear)?),
            Quantity::WeekOfMonth => week_of(self.day),
            Quantity::DayOfYear if is_interval => (self.year * 12 + self.month) * 30 + self.day,
            Quantity::DayOfYear => self.date().0 - Day::new(self.year, 1, 0).0,
            Quantity::DayOfMonth => self.day,
            Quantity::Weekday => self.date().iso_weekday() % 7 + 1,
            Quantity::Julian => self.date().0,
            Quantity::IsoYear => in_era(self.iso_year()),
            Quantity::IsoWeek => week_of(self.get(Quantity::IsoDayOfYear)?),
            Quantity::IsoDayOfYear => self.date().0 - Day::iso_new_year(self.iso_year()).0 + 1,
            Quantity::IsoWeekday => self.date().iso_weekday(),
            Quantity::HalfDay => i64::from(hour % 24 >= 12),
            Quantity::Hour => hour,
            Quantity::ClockHour if hour % 12 == 0 => 12,
            Quantity::ClockHour => hour % 12,
            Quantity::Minute => self.micros / MICROS_PER_MINUTE % 60,
            Quantity::Second => self.micros / MICROS_PER_SECOND % 60,
            Quantity::SecondOfDay => self.micros / MICROS_PER_SECOND,
            Quantity::Millisecond => self.micros % MICROS_PER_SECOND / 1000,
            Quantity::Microsecond => self.micros % MICROS_PER_SECOND,
            Quantity::OffsetHour => offset / 3600,
            Quantity::OffsetMinute => offset / 60 % 60,
        })
    }

    /// The month from 1 to 12, if there is one. A negative interval counts back from December.
    pub fn month_in_year(&self) -> Option<i64> {
        match (self.month, self.year.signum()) {
            (0, 0) => None,
            (0, 1) => Some(12),
            (0, _) => Some(1),
            (month, _) => Some(month.rem_euclid(13)),
        }
    }

    /// The date; the parts of an interval are taken for one.
    fn date(&self) -> Day {
        match self.month {
            // The two months that reach back beyond the previous March count as 31 and 30 days.
            -10 => Day::new(self.year, -9, self.day - 31),
            -11 => Day::new(self.year, -9, self.day - 61),
            month => Day::new(self.year, month, self.day),
        }
    }

    /// The ISO year is at most one away from the Gregorian year.
    fn iso_year(&self) -> i64 {
        let date = self.date();
        let has_begun = |year: &i64| Day::iso_new_year(*year) <= date;
        [self.year + 1, self.year]
            .into_iter()
            .find(has_begun)
            .unwrap_or(self.year - 1)
    }
}
