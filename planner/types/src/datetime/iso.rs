//! The forms of ISO 8601 that drivers and dumps send, read by position and without allocation.
//!
//! Each function declines whatever is not plainly valid, so every error comes from the general grammar.

use super::numeral::Clock;
use crate::calendar::{Fields, days_in_month};
use crate::zone::DISPLACEMENT_HOURS_MAX;

/// `YYYY-MM-DD`, alone or with a time after a blank or `T`; and seconds west, if the time has an offset.
pub fn date_and_time(text: &[u8]) -> Option<(Fields, Option<i32>)> {
    let &[y1, y2, y3, y4, b'-', m1, m2, b'-', d1, d2, ref rest @ ..] = text else {
        return None;
    };
    let year = pair(y1, y2, 99)? * 100 + pair(y3, y4, 99)?;
    let (month, day) = (pair(m1, m2, 12)?, pair(d1, d2, 31)?);
    if year == 0 || month == 0 || day == 0 || day > 28 && day > days_in_month(year, month) {
        return None;
    }
    let (clock, west) = match rest {
        [] => (Clock::default(), None),
        [b' ' | b'T', rest @ ..] => time(rest)?,
        _ => return None,
    };
    Some((clock.on((year, month, day)), west))
}

/// `hh:mm`, or `hh:mm:ss` with up to six decimals; and seconds west, if `Z`, `±hh`, `±hhmm` or `±hh:mm` follows.
pub fn time(text: &[u8]) -> Option<(Clock, Option<i32>)> {
    let &[h1, h2, b':', m1, m2, ref rest @ ..] = text else {
        return None;
    };
    let (second, (micros, rest)) = match *rest {
        [b':', s1, s2, ref rest @ ..] => (pair(s1, s2, 59)?, decimals(rest)),
        _ => (0, (0, rest)),
    };
    let clock = Clock {
        hour: pair(h1, h2, 23)?.into(),
        minute: pair(m1, m2, 59)?,
        second,
        micros,
    };
    let west = match *rest {
        [] => None,
        [b'Z'] => Some(0),
        [sign, h1, h2] => Some(west(sign, pair(h1, h2, DISPLACEMENT_HOURS_MAX)?, 0)?),
        [sign, h1, h2, m1, m2] | [sign, h1, h2, b':', m1, m2] => {
            Some(west(sign, pair(h1, h2, DISPLACEMENT_HOURS_MAX)?, pair(m1, m2, 59)?)?)
        }
        _ => return None,
    };
    Some((clock, west))
}

/// Microseconds of a point and up to six digits, and the text after them.
fn decimals(text: &[u8]) -> (i32, &[u8]) {
    let [b'.', rest @ ..] = text else {
        return (0, text);
    };
    let (mut micros, mut weight, mut rest) = (0, 100_000, rest);
    while let (&[digit @ b'0'..=b'9', ref tail @ ..], 1..) = (rest, weight) {
        micros += i32::from(digit - b'0') * weight;
        (weight, rest) = (weight / 10, tail);
    }
    (micros, rest)
}

fn west(sign: u8, hours: i32, minutes: i32) -> Option<i32> {
    let seconds = hours * 3600 + minutes * 60;
    match sign {
        b'-' => Some(seconds),
        b'+' => Some(-seconds),
        _ => None,
    }
}

/// The value of two digits, up to a limit.
fn pair(tens: u8, ones: u8, max: i32) -> Option<i32> {
    let (b'0'..=b'9', b'0'..=b'9') = (tens, ones) else {
        return None;
    };
    let value = i32::from((tens - b'0') * 10 + (ones - b'0'));
    (value <= max).then_some(value)
}
