//! Words of dates, times and intervals.

use crate::calendar::{MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND};

/// A unit of time, as `extract`, `date_trunc` and interval literals name them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the units of their names")]
pub enum Unit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Quarter,
    Year,
    Decade,
    Century,
    Millennium,
    Julian,
    DayOfWeek,
    IsoDayOfWeek,
    DayOfYear,
    IsoYear,
    Epoch,
    Zone,
    ZoneHour,
    ZoneMinute,
}

impl Unit {
    /// The length of a unit below a day.
    pub fn micros(self) -> Option<i64> {
        match self {
            Unit::Microsecond => Some(1),
            Unit::Millisecond => Some(1000),
            Unit::Second => Some(MICROS_PER_SECOND),
            Unit::Minute => Some(MICROS_PER_MINUTE),
            Unit::Hour => Some(MICROS_PER_HOUR),
            _ => None,
        }
    }

    /// The length of a unit from a month up.
    pub fn months(self) -> Option<i32> {
        match self {
            Unit::Month => Some(1),
            Unit::Quarter => Some(3),
            Unit::Year => Some(12),
            Unit::Decade => Some(120),
            Unit::Century => Some(1200),
            Unit::Millennium => Some(12_000),
            _ => None,
        }
    }
}

/// What a word of a date or time means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the meanings of their names")]
pub enum Word {
    Month(i32),
    DayOfWeek(i32),
    Am,
    Pm,
    Ad,
    Bc,
    /// Without meaning: `at`, `on`.
    Ignored,
    Now,
    Today,
    Tomorrow,
    Yesterday,
    /// `allballs`: midnight UTC.
    Zulu,
    Epoch,
    Infinity,
    /// `dst`: an hour of daylight saving time on top of the zone.
    DaylightModifier,
    /// Labels the next number.
    Unit(Unit),
    /// `t`: the next field is a time.
    IsoTime,
}

/// Significant characters of a word: `microseconds` and `microsecon` are the same unit.
const TOKEN_BYTES_MAX: usize = 10;

fn cut(word: &str) -> &str {
    word.get(..TOKEN_BYTES_MAX).unwrap_or(word)
}

/// Looks up a word of a date or time, in lower case.
pub fn lookup(word: &str) -> Option<Word> {
    use Word::{Ad, Am, Bc, DayOfWeek, Month, Pm};
    Some(match cut(word) {
        "infinity" => Word::Infinity,
        "epoch" => Word::Epoch,
        "now" => Word::Now,
        "today" => Word::Today,
        "tomorrow" => Word::Tomorrow,
        "yesterday" => Word::Yesterday,
        "allballs" => Word::Zulu,
        "ad" => Ad,
        "bc" => Bc,
        "am" => Am,
        "pm" => Pm,
        "at" | "on" => Word::Ignored,
        "dst" => Word::DaylightModifier,
        "jan" | "january" => Month(1),
        "feb" | "february" => Month(2),
        "mar" | "march" => Month(3),
        "apr" | "april" => Month(4),
        "may" => Month(5),
        "jun" | "june" => Month(6),
        "jul" | "july" => Month(7),
        "aug" | "august" => Month(8),
        "sep" | "sept" | "september" => Month(9),
        "oct" | "october" => Month(10),
        "nov" | "november" => Month(11),
        "dec" | "december" => Month(12),
        "sun" | "sunday" => DayOfWeek(0),
        "mon" | "monday" => DayOfWeek(1),
        "tue" | "tues" | "tuesday" => DayOfWeek(2),
        "wed" | "weds" | "wednesday" => DayOfWeek(3),
        "thu" | "thur" | "thurs" | "thursday" => DayOfWeek(4),
        "fri" | "friday" => DayOfWeek(5),
        "sat" | "saturday" => DayOfWeek(6),
        "d" => Word::Unit(Unit::Day),
        "dow" => Word::Unit(Unit::DayOfWeek),
        "doy" => Word::Unit(Unit::DayOfYear),
        "h" => Word::Unit(Unit::Hour),
        "isodow" => Word::Unit(Unit::IsoDayOfWeek),
        "isoyear" => Word::Unit(Unit::IsoYear),
        "j" | "jd" | "julian" => Word::Unit(Unit::Julian),
        "m" => Word::Unit(Unit::Month),
        "mm" => Word::Unit(Unit::Minute),
        "s" => Word::Unit(Unit::Second),
        "y" => Word::Unit(Unit::Year),
        "t" => Word::IsoTime,
        _ => return None,
    })
}

/// What a word of an interval means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IntervalWord {
    /// A unit.
    Unit(Unit),
    /// `ago`: the whole interval is negative.
    Ago,
}

/// Looks up a word of an interval, in lower case; `extract` and `date_trunc` use the same units.
pub fn interval_word(word: &str) -> Option<IntervalWord> {
    let unit = match cut(word) {
        "ago" => return Some(IntervalWord::Ago),
        "microsecon" | "us" | "usec" | "usecond" | "useconds" | "usecs" => Unit::Microsecond,
        "millisecon" | "ms" | "msec" | "msecond" | "mseconds" | "msecs" => Unit::Millisecond,
        "s" | "sec" | "second" | "seconds" | "secs" => Unit::Second,
        "m" | "min" | "mins" | "minute" | "minutes" => Unit::Minute,
        "h" | "hour" | "hours" | "hr" | "hrs" => Unit::Hour,
        "d" | "day" | "days" => Unit::Day,
        "w" | "week" | "weeks" => Unit::Week,
        "mon" | "mons" | "month" | "months" => Unit::Month,
        "qtr" | "quarter" => Unit::Quarter,
        "y" | "year" | "years" | "yr" | "yrs" => Unit::Year,
        "dec" | "decade" | "decades" | "decs" => Unit::Decade,
        "c" | "cent" | "centuries" | "century" => Unit::Century,
        "mil" | "millennia" | "millennium" | "mils" => Unit::Millennium,
        "timezone" => Unit::Zone,
        "timezone_h" => Unit::ZoneHour,
        "timezone_m" => Unit::ZoneMinute,
        _ => return None,
    };
    Some(IntervalWord::Unit(unit))
}

/// The unit that `extract`, `date_part` and `date_trunc` mean by a word, in any case.
pub fn unit(word: &str) -> Option<Unit> {
    let word = word.to_ascii_lowercase();
    if let Some(IntervalWord::Unit(unit)) = interval_word(&word) {
        return Some(unit);
    }
    match lookup(&word)? {
        Word::Unit(unit) => Some(unit),
        Word::Epoch => Some(Unit::Epoch),
        _ => None,
    }
}
