//! Intervals from text, as a sum of terms.
//!
//! ```text
//!   term = number unit        3 days
//!        | years "-" months   1-2
//!        | clock              4:05:06.7
//!        | number             days before hours or a clock, else the last field of the type's modifier
//! ```
//! Each term may have a sign, no unit may occur twice, and `ago` negates the sum.

use storage::Interval;

use super::lexer::{Sign, Token, tokenize};
use super::numeral::{self, Clock, Pair, integer, split_digits};
use super::span::{Quantity, Span};
use super::token::{IntervalWord, Unit, interval_word};
use super::{Fault, duration, interval};
use crate::style::IntervalFormat;

/// Reads an interval for a type with a modifier.
pub fn parse(text: &str, format: IntervalFormat, modifier: i32) -> Result<Interval, Fault> {
    match text.strip_prefix('P').map(duration::parse) {
        None | Some(Err(Fault::Format)) => sum_of_terms(text, format, modifier),
        Some(duration) => duration,
    }?
    .into_interval()
}

/// What is written for a term, without its sign.
#[derive(Clone, Copy, Debug)]
enum Body<'a> {
    Clock(&'a str),
    YearsMonths(&'a str, &'a str),
    /// The digits, and whatever follows them.
    Number(&'a str, &'a str),
}

/// A term with the units that it uses up.
struct Term {
    span: Span,
    unit: Unit,
    also: &'static [Unit],
}

const BELOW_SECOND: &[Unit] = &[Unit::Millisecond, Unit::Microsecond];
const BELOW_HOUR: &[Unit] = &[Unit::Minute, Unit::Second, Unit::Millisecond, Unit::Microsecond];

fn sum_of_terms(text: &str, format: IntervalFormat, modifier: i32) -> Result<Span, Fault> {
    let text = text.to_ascii_lowercase();
    let tokens = tokenize(&text)?;
    // In the SQL standard a single leading minus covers every field.
    let is_signed = |token: &Token<'_>| matches!(token, Token::Signed(..) | Token::SignedWord(..));
    let default_sign = match (format, &tokens[..]) {
        (IntervalFormat::SqlStandard, [Token::Signed(sign, _), rest @ ..]) if !rest.iter().any(is_signed) => *sign,
        _ => Sign::Plus,
    };
    let mut total = Span::default();
    let mut used = Vec::new();
    // From the small units up, as they are usually written last: every partial sum has to be in range.
    for (index, token) in tokens.iter().enumerate().rev() {
        let Some((sign, body)) = body_of(*token) else {
            require_interval_word(*token)?;
            continue;
        };
        let term = term(sign.unwrap_or(default_sign), body, &tokens[index + 1..], modifier)?;
        total = total.plus(term.span)?;
        for unit in term.also.iter().chain([&term.unit]) {
            if used.contains(unit) {
                return Err(Fault::Format);
            }
            used.push(*unit);
        }
    }
    match (used.is_empty(), tokens.contains(&Token::Word("ago"))) {
        (true, _) => Err(Fault::Format),
        (false, true) => total.negated(),
        (false, false) => Ok(total),
    }
}

fn require_interval_word(token: Token<'_>) -> Result<(), Fault> {
    match token {
        Token::Word(word) if interval_word(word).is_some() => Ok(()),
        _ => Err(Fault::Format),
    }
}

/// The sign and body of a token that begins a term; `None` for a word.
fn body_of(token: Token<'_>) -> Option<(Option<Sign>, Body<'_>)> {
    let (sign, text) = match token {
        Token::Clock(text) => return Some((None, Body::Clock(text))),
        Token::Signed(sign, text) if text.contains(':') => return Some((Some(sign), Body::Clock(text))),
        Token::Signed(sign, text) => (Some(sign), text),
        Token::Number(text) | Token::Compound(text) => (None, text),
        Token::Word(_) | Token::SignedWord(..) => return None,
    };
    let (digits, rest) = split_digits(text);
    let years_months = rest.strip_prefix('-').map(|months| Body::YearsMonths(digits, months));
    Some((sign, years_months.unwrap_or(Body::Number(digits, rest))))
}

/// The unit of a number, from the tokens after it.
fn unit_before(following: &[Token<'_>], modifier: i32) -> Unit {
    let named = match following {
        [Token::Word(word), ..] => interval_word(word),
        _ => None,
    };
    match (named, following.first().copied().and_then(body_of)) {
        (Some(IntervalWord::Unit(unit)), _) => unit,
        (_, None) => interval::last_field(modifier),
        (_, Some((_, Body::Clock(_)))) => Unit::Day,
        (_, Some((_, Body::YearsMonths(..)))) => Unit::Month,
        // Before any other number than hours, the unit is a repeated one, and is refused as such.
        (_, Some((_, Body::Number(..)))) => match unit_before(&following[1..], modifier) {
            Unit::Hour => Unit::Day,
            unit => unit,
        },
    }
}

fn term(sign: Sign, body: Body<'_>, following: &[Token<'_>], modifier: i32) -> Result<Term, Fault> {
    let factor: i8 = if sign == Sign::Minus { -1 } else { 1 };
    let signed = |magnitude: i128| i64::try_from(magnitude * i128::from(factor)).map_err(|_| Fault::Field);
    let magnitude = |digits| integer::<u64>(digits).map(i128::from);
    let (span, unit, also) = match body {
        Body::Clock(text) => {
            let is_short = interval::is_minute_to_second(modifier);
            let clock = Clock::parse(text, if is_short { Pair::MinuteSecond } else { Pair::HourMinute })?;
            let span = Span::of_micros(clock.total_micros()).checked()?;
            (if factor < 0 { span.negated()? } else { span }, Unit::Hour, BELOW_HOUR)
        }
        Body::YearsMonths(years, months) => {
            let years = magnitude(years)?;
            signed(years)?;
            let months = signed(years * 12 + i128::from(month_of_year(months)?))?;
            (Span::of(Quantity::whole(months), Unit::Month)?, Unit::Month, &[][..])
        }
        Body::Number(digits, rest) => {
            let whole = signed(magnitude(digits)?)?;
            let fraction = if rest.is_empty() { 0.0 } else { numeral::fraction(rest)? } * f64::from(factor);
            let unit = unit_before(following, modifier);
            let has_decimals = unit == Unit::Second && fraction != 0.0;
            let also = if has_decimals { BELOW_SECOND } else { &[] };
            (Span::of(Quantity { whole, fraction }, unit)?, unit, also)
        }
    };
    Ok(Term { span, unit, also })
}

/// The months of `years-months`. A number out of range is reported even if more text follows it.
fn month_of_year(text: &str) -> Result<i32, Fault> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (number, rest) = text.split_at(text.len() - split_digits(unsigned).1.len());
    match (integer(number)?, rest) {
        (months @ 0..12, "") => Ok(months),
        (0..12, _) => Err(Fault::Format),
        _ => Err(Fault::Field),
    }
}
