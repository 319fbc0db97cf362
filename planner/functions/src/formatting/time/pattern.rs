//! The table of patterns for dates and times (PostgreSQL manual, table "Template Patterns for Date/Time Formatting").

use crate::formatting::lexer::{Case, UNIFORM};
use Notation::*;
use Quantity::*;

/// A number that can be asked of a timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Quantity {
    /// 0 for AD, 1 for BC.
    Era,
    /// Negative before Christ.
    Century,
    /// The year within its era.
    Year,
    /// 1 to 4.
    Quarter,
    /// 1 to 12.
    Month,
    /// Weeks that start on the weekday of 1 January, from 1.
    WeekOfYear,
    /// Weeks that start on the weekday of the first of the month, from 1.
    WeekOfMonth,
    /// From 1.
    DayOfYear,
    /// From 1.
    DayOfMonth,
    /// 1 for Sunday to 7 for Saturday.
    Weekday,
    /// The Julian day number.
    Julian,
    /// The ISO 8601 week-numbering year within its era.
    IsoYear,
    /// From 1.
    IsoWeek,
    /// From 1.
    IsoDayOfYear,
    /// 1 for Monday to 7 for Sunday.
    IsoWeekday,
    /// 0 before noon, 1 from noon on.
    HalfDay,
    /// 0 to 23; any number in an interval.
    Hour,
    /// 1 to 12.
    ClockHour,
    /// 0 to 59.
    Minute,
    /// 0 to 59.
    Second,
    /// Seconds since midnight.
    SecondOfDay,
    /// The fraction of the second in thousandths.
    Millisecond,
    /// The fraction of the second in millionths.
    Microsecond,
    /// The hours of the distance from UTC, without sign.
    OffsetHour,
    /// The minutes of the distance from UTC, without sign.
    OffsetMinute,
}

/// How a quantity is written. A number is a count of digits.
#[derive(Clone, Copy, Debug)]
pub enum Notation {
    /// Padded with zeros; a minus sign is extra.
    Digits(usize),
    /// Padded with zeros; a minus sign takes the place of one.
    Columns(usize),
    /// Not padded. The digits count only when it is read next to another number.
    Unpadded(usize),
    /// The last digits of a year.
    LastDigits(usize),
    /// With a comma behind the thousands.
    Thousands,
    /// The leading digits of a fraction of a second.
    Fraction(usize),
    /// As [`Fraction`], and a timestamp that is read is rounded to as many digits.
    Precision(usize),
    /// One of two words, for 0 and 1.
    Either([&'static str; 2]),
    /// A name from a list that starts at 1, padded with blanks.
    Name(&'static [&'static str]),
    /// The first three letters of a name.
    ShortName(&'static [&'static str]),
    /// A Roman numeral up to XII.
    Roman,
    /// The sign of the offset and two digits.
    Signed,
    /// Always two digits.
    TwoDigits,
    /// The whole offset from UTC; only printed.
    Offset,
    /// The abbreviation of the time zone; only printed.
    ZoneName,
}

/// A way of numbering days; one template cannot read two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Convention {
    /// Year, month and day.
    Gregorian,
    /// ISO year, week and weekday.
    IsoWeek,
}

/// A row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Pattern {
    /// In upper case.
    pub spelling: &'static str,
    /// The number it stands for.
    pub quantity: Quantity,
    /// How that is written.
    pub notation: Notation,
}

#[rustfmt::skip]
const MONTHS: &[&str] = &[
    "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December",
];
#[rustfmt::skip]
const WEEKDAYS: &[&str] = &["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

const fn row(spelling: &'static str, quantity: Quantity, notation: Notation) -> Pattern {
    Pattern {
        spelling,
        quantity,
        notation,
    }
}

/// Every pattern. A spelling comes before those that it starts with.
pub const PATTERNS: &[Pattern] = &[
    row("Y,YYY", Year, Thousands),
    row("YYYY", Year, Digits(4)),
    row("YYY", Year, LastDigits(3)),
    row("YY", Year, LastDigits(2)),
    row("Y", Year, LastDigits(1)),
    row("CC", Century, Digits(2)),
    row("AD", Era, Either(["AD", "BC"])),
    row("BC", Era, Either(["AD", "BC"])),
    row("A.D.", Era, Either(["A.D.", "B.C."])),
    row("B.C.", Era, Either(["A.D.", "B.C."])),
    row("Q", Quarter, Unpadded(1)),
    row("MONTH", Month, Name(MONTHS)),
    row("MON", Month, ShortName(MONTHS)),
    row("MM", Month, Digits(2)),
    row("RM", Month, Roman),
    row("WW", WeekOfYear, Columns(2)),
    row("W", WeekOfMonth, Unpadded(1)),
    row("DAY", Weekday, Name(WEEKDAYS)),
    row("DY", Weekday, ShortName(WEEKDAYS)),
    row("DDD", DayOfYear, Columns(3)),
    row("DD", DayOfMonth, Columns(2)),
    row("D", Weekday, Unpadded(1)),
    row("J", Julian, Unpadded(1)),
    row("IW", IsoWeek, Columns(2)),
    row("IDDD", IsoDayOfYear, Columns(3)),
    row("ID", IsoWeekday, Unpadded(1)),
    row("IYYY", IsoYear, Digits(4)),
    row("IYY", IsoYear, LastDigits(3)),
    row("IY", IsoYear, LastDigits(2)),
    row("I", IsoYear, LastDigits(1)),
    row("AM", HalfDay, Either(["AM", "PM"])),
    row("PM", HalfDay, Either(["AM", "PM"])),
    row("A.M.", HalfDay, Either(["A.M.", "P.M."])),
    row("P.M.", HalfDay, Either(["A.M.", "P.M."])),
    row("HH24", Hour, Digits(2)),
    row("HH12", ClockHour, Digits(2)),
    row("HH", ClockHour, Digits(2)),
    row("MI", Minute, Digits(2)),
    row("SSSSS", SecondOfDay, Unpadded(5)),
    row("SSSS", SecondOfDay, Unpadded(4)),
    row("SS", Second, Digits(2)),
    row("MS", Millisecond, Fraction(3)),
    row("US", Microsecond, Fraction(6)),
    row("FF1", Microsecond, Precision(1)),
    row("FF2", Microsecond, Precision(2)),
    row("FF3", Microsecond, Precision(3)),
    row("FF4", Microsecond, Precision(4)),
    row("FF5", Microsecond, Precision(5)),
    row("FF6", Microsecond, Precision(6)),
    row("TZH", OffsetHour, Signed),
    row("TZM", OffsetMinute, TwoDigits),
    row("TZ", OffsetHour, ZoneName),
    row("OF", OffsetHour, Offset),
];

impl Quantity {
    /// The decimal places of a fraction of a second.
    pub fn places(self) -> usize {
        if self == Millisecond { 3 } else { 6 }
    }
}

impl Pattern {
    /// Whether it is the name of a month or a weekday.
    pub fn is_name(&self) -> bool {
        matches!(self.notation, Name(_) | ShortName(_))
    }

    /// The cases in which it can be spelled.
    pub fn cases(&self) -> &'static [Case] {
        match self.is_name() {
            true => &[Case::Upper, Case::Title, Case::Lower],
            false => UNIFORM,
        }
    }

    /// Whether it is a number that can have an ordinal suffix.
    pub fn is_number(&self) -> bool {
        match self.notation {
            Digits(_) | Columns(_) | Unpadded(_) | LastDigits(_) | Thousands | Fraction(_) | Precision(_) => true,
            Either(_) | Name(_) | ShortName(_) | Roman | Signed | TwoDigits | Offset | ZoneName => false,
        }
    }

    /// Whether its text starts with a digit, so that a number right before it must have a fixed width.
    pub fn starts_with_digit(&self) -> bool {
        self.is_number() || matches!(self.notation, TwoDigits)
    }

    /// Whether it has a meaning only on a calendar or in a time zone, and so none for an interval.
    pub fn needs_calendar(&self) -> bool {
        self.is_name() || matches!(self.quantity, Era | Weekday | IsoWeekday | OffsetHour | OffsetMinute)
    }

    /// The convention that it belongs to, if only to one.
    pub fn convention(&self) -> Option<Convention> {
        match self.quantity {
            IsoYear | IsoWeek | IsoDayOfYear | IsoWeekday => Some(Convention::IsoWeek),
            Year | Month | WeekOfYear | WeekOfMonth | DayOfYear | DayOfMonth => Some(Convention::Gregorian),
            Weekday if !self.is_name() => Some(Convention::Gregorian),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::PATTERNS;

    #[test]
    fn no_spelling_hides_a_longer_one() {
        for (at, earlier) in PATTERNS.iter().enumerate() {
            for later in &PATTERNS[at + 1..] {
                assert!(!later.spelling.starts_with(earlier.spelling), "{later:?}");
            }
        }
    }
}
