//! The values of numeric tokens: integers, fractions, clock readings and displacements of zones.

use std::num::{IntErrorKind, ParseIntError};
use std::str::FromStr;

use super::Fault;
use super::lexer::Sign;
use crate::calendar::{Fields, MICROS_PER_DAY, MICROS_PER_SECOND};
use crate::zone::DISPLACEMENT_HOURS_MAX;

/// An integer. One that is left out is zero, as the minutes of `4:` are.
pub fn integer<T: FromStr<Err = ParseIntError> + Default>(text: &str) -> Result<T, Fault> {
    text.parse().or_else(|error: ParseIntError| match error.kind() {
        IntErrorKind::Empty => Ok(T::default()),
        IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => Err(Fault::Field),
        _ => Err(Fault::Format),
    })
}

/// Splits before the first character that is not a digit.
pub fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

/// Splits before the decimal point, if there is one.
pub fn split_fraction(text: &str) -> (&str, Option<&str>) {
    match text.find('.') {
        Some(point) => (&text[..point], Some(&text[point..])),
        None => (text, None),
    }
}

/// The value of a point and the digits after it.
pub fn fraction(text: &str) -> Result<f64, Fault> {
    match text.strip_prefix('.').map(split_digits) {
        Some(("", "")) => Ok(0.0),
        Some((_, "")) => text.parse().map_err(|_| Fault::Format),
        _ => Err(Fault::Format),
    }
}

/// A fraction of a second in microseconds, rounded half to even.
pub fn fraction_micros(text: &str) -> Result<i32, Fault> {
    Ok((fraction(text)? * MICROS_PER_SECOND as f64).round_ties_even() as i32)
}

/// A clock reading. In an interval it may have any number of hours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    pub hour: i64,
    pub minute: i32,
    pub second: i32,
    pub micros: i32,
}

/// The meaning of a clock reading of two numbers without a fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pair {
    HourMinute,
    MinuteSecond,
}

impl Clock {
    /// Reads `h:m`, `m:s.f`, `h:m:s` or `h:m:s.f`.
    pub fn parse(text: &str, pair: Pair) -> Result<Clock, Fault> {
        let (whole, fraction) = split_fraction(text);
        let mut pieces = whole.splitn(3, ':');
        let first: i64 = integer(pieces.next().unwrap_or_default())?;
        let middle = integer(pieces.next().ok_or(Fault::Format)?)?;
        let last = pieces.next().map(integer).transpose()?;
        let micros = fraction.map(fraction_micros).transpose()?;
        let (hour, minute, second) = match (last, micros, pair) {
            (Some(last), _, _) => (first, middle, last),
            (None, None, Pair::HourMinute) => (first, middle, 0),
            (None, _, _) => (0, i32::try_from(first).map_err(|_| Fault::Field)?, middle),
        };
        let clock = Clock {
            hour,
            minute,
            second,
            micros: micros.unwrap_or(0),
        };
        clock.is_sexagesimal().then_some(clock).ok_or(Fault::Field)
    }

    /// Reads `hhmm` or `hhmmss`, without a check of ranges.
    pub fn parse_compact(digits: &str) -> Result<Clock, Fault> {
        if !matches!(digits.len(), 4 | 6) {
            return Err(Fault::Format);
        }
        Ok(Clock {
            hour: integer(&digits[..2])?,
            minute: integer(&digits[2..4])?,
            second: integer(&digits[4..])?,
            micros: 0,
        })
    }

    /// The time of day of calendar fields.
    pub fn of(fields: &Fields) -> Clock {
        Clock {
            hour: fields.hour.into(),
            minute: fields.minute,
            second: fields.second,
            micros: fields.micros,
        }
    }

    /// Whether minutes and seconds are in range; a leap second is.
    fn is_sexagesimal(self) -> bool {
        (0..60).contains(&self.minute) && (0..=60).contains(&self.second)
    }

    /// Microseconds since 00:00:00.
    pub fn total_micros(self) -> i128 {
        let seconds = i128::from(self.hour) * 3600 + i128::from(self.minute) * 60 + i128::from(self.second);
        seconds * i128::from(MICROS_PER_SECOND) + i128::from(self.micros)
    }

    /// Checks that this is a time of day, 24:00:00 included.
    pub fn within_day(self) -> Result<Clock, Fault> {
        let is_valid = self.is_sexagesimal() && self.total_micros() <= MICROS_PER_DAY.into();
        is_valid.then_some(self).ok_or(Fault::Field)
    }

    /// This time on a year, month and day. The hour must fit in 32 bits.
    pub fn on(self, (year, month, day): (i32, i32, i32)) -> Fields {
        debug_assert!(i32::try_from(self.hour).is_ok());
        Fields {
            year,
            month,
            day,
            hour: self.hour as i32,
            minute: self.minute,
            second: self.second,
            micros: self.micros,
        }
    }
}

/// Seconds west of a displacement with its sign: `-8`, `+0530`, `+05:30:10`.
pub fn signed_displacement(text: &str) -> Result<i32, Fault> {
    match text.split_at_checked(1) {
        Some(("+", body)) => displacement(Sign::Plus, body),
        Some(("-", body)) => displacement(Sign::Minus, body),
        _ => Err(Fault::Format),
    }
}

/// Seconds west of a displacement `h`, `hhmm`, `h:m` or `h:m:s`.
pub fn displacement(sign: Sign, text: &str) -> Result<i32, Fault> {
    const FIELDS: [(i32, i32); 3] = [(DISPLACEMENT_HOURS_MAX, 3600), (59, 60), (59, 1)];
    let end = text.find(|c: char| !c.is_ascii_digit() && c != ':');
    let numbers = &text[..end.unwrap_or(text.len())];
    let pieces: Vec<&str> = if text.len() > 2 && split_digits(text).1.is_empty() {
        <[&str; 2]>::from(text.split_at(text.len() - 2)).into()
    } else {
        numbers.split(':').collect()
    };
    let mut seconds = 0;
    for (piece, (max, length)) in pieces.iter().zip(FIELDS) {
        let value = integer::<i32>(piece).ok().filter(|value| *value <= max);
        seconds += value.ok_or(Fault::Displacement)? * length;
    }
    if end.is_some() || pieces.len() > FIELDS.len() {
        return Err(Fault::Format);
    }
    Ok(if sign == Sign::Minus { seconds } else { -seconds })
}
