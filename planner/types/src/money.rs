//! The type `money` in the locale C: a number of cents.
//!
//! It is held as a [`Datum::Bytea`] of eight bytes that sort as the number does. This is a stored format.

use storage::Datum;

use crate::SqlResult;
use crate::invalid::{invalid_text, mismatch, text_out_of_range};
use crate::number::is_space;

/// An amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cents(pub i64);

impl Cents {
    /// The value.
    pub fn datum(self) -> Datum {
        Datum::bytea((self.0 ^ i64::MIN).to_be_bytes().to_vec())
    }

    /// Reads a value.
    ///
    /// # Errors
    /// XX000 if it is no amount.
    pub fn of(datum: &Datum) -> SqlResult<Cents> {
        let bytes = datum.as_bytes().and_then(|bytes| <[u8; 8]>::try_from(&bytes[..]).ok());
        bytes
            .map(|bytes| Cents(i64::from_be_bytes(bytes) ^ i64::MIN))
            .ok_or_else(|| mismatch("money", datum))
    }

    pub(crate) fn parse(text: &str) -> SqlResult<Cents> {
        let is_around = |letter: char| is_space(letter) || matches!(letter, '$' | '+' | '-');
        let body = text.trim_start_matches(|letter| is_around(letter) || letter == '(');
        let body = body
            .trim_end_matches(|letter| is_around(letter) || letter == ')')
            .replace(',', "");
        let (whole, fraction) = body.split_once('.').unwrap_or((&body, ""));
        if !whole
            .bytes()
            .chain(fraction.bytes())
            .all(|digit| digit.is_ascii_digit())
        {
            return Err(invalid_text("money", text));
        }
        let mills: Option<i128> = format!("{whole}{fraction:0<3.3}").parse().ok();
        let sign = if text.contains(['-', '(']) { -1 } else { 1 };
        let cents = mills.and_then(|mills| i64::try_from(mills.saturating_add(5) / 10 * sign).ok());
        cents.map(Cents).ok_or_else(|| text_out_of_range("money", text))
    }

    pub(crate) fn write(self, out: &mut String) {
        out.push_str(if self.0 < 0 { "-$" } else { "$" });
        let digits = format!("{:03}", self.0.unsigned_abs());
        for (at, digit) in digits.chars().enumerate() {
            match digits.len() - at {
                2 => out.push('.'),
                left if at > 0 && left % 3 == 2 => out.push(','),
                _ => {}
            }
            out.push(digit);
        }
    }
}
