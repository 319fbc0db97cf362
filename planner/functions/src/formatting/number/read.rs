//! Reads a number by a template. Each item claims a piece of the input; pieces that are no digit, point or sign are dropped.
//!
//! | item | claims |
//! |---|---|
//! | `9`, `0`, point | an optional blank, an optional sign if it is the first thing read, and one byte |
//! | group separator | a comma, if one comes next and the template has no FM |
//! | `MI`, `PL`, `SG` | its sign, or one character that is no part of a number |
//! | `L`; `TH` | one character that is no part of a number; two |
//! | literal | any one character |

use storage::Numeric;

use super::template::{Item, Symbol, Template};
use crate::types::invalid::invalid_text;
use crate::types::modifier::modifier_in;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState};

/// The pieces of a number found so far.
#[derive(Default)]
struct Pieces {
    sign: Option<u8>,
    whole: String,
    /// `None` until the point is found.
    fraction: Option<String>,
}

/// Reads a number.
///
/// # Errors
/// 22P02 if there is no digit, 22003 if there are too many, 0A000 for `EEEE` and `RN`.
pub fn read(text: &str, template: &Template) -> SqlResult<Numeric> {
    for (symbol, name) in [(Symbol::Exponent, "EEEE"), (Symbol::Roman, "RN")] {
        if template.has(symbol) {
            let message = format!("\"{name}\" not supported for input");
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
    }
    let scale = template.fraction_digits();
    let mut pieces = Pieces::default();
    template.items.iter().fold(text.as_bytes(), |input, item| match *item {
        Item::Literal(_) => skip_character(input),
        Item::Symbol(symbol, _) if symbol.is_position() => pieces.position(input, symbol, template, scale),
        Item::Symbol(symbol, _) => pieces.decoration(input, symbol, template),
    });
    pieces.into_numeric(template)
}

impl Pieces {
    fn has_digits(&self) -> bool {
        !self.whole.is_empty() || self.fraction.as_ref().is_some_and(|fraction| !fraction.is_empty())
    }

    /// Reads the piece of a digit or the point, and returns the rest.
    fn position<'a>(&mut self, input: &'a [u8], symbol: Symbol, template: &Template, scale: usize) -> &'a [u8] {
        let mut input = input.strip_prefix(b" ").unwrap_or(input);
        if symbol != Symbol::Point && self.sign.is_none() && !self.has_digits() {
            (self.sign, input) = match input {
                [b'<', rest @ ..] if template.has(Symbol::Brackets) => (Some(b'-'), rest),
                _ => split_sign(input),
            };
        }
        let Some((&byte, rest)) = input.split_first() else {
            return input;
        };
        let is_kept = self.keep(byte, template, scale);
        if self.sign.is_some() || !self.has_digits() {
            return rest;
        }
        // A trailing S follows a digit directly. A trailing MI, PL or SG may stand where the template has more digits.
        if is_kept && template.has(Symbol::AnchoredSign) {
            (self.sign, input) = split_sign(rest);
            return input;
        }
        if template.has_any(&[Symbol::Minus, Symbol::Plus, Symbol::PlusOrMinus]) {
            self.sign = split_sign(input).0;
        }
        rest
    }

    /// Adds a byte to the number if it can be its next character.
    fn keep(&mut self, byte: u8, template: &Template, scale: usize) -> bool {
        match (byte, &mut self.fraction) {
            (b'0'..=b'9', None) => self.whole.push(char::from(byte)),
            (b'0'..=b'9', Some(fraction)) if fraction.len() < scale => fraction.push(char::from(byte)),
            (b'.', None) if template.has(Symbol::Point) => self.fraction = Some(String::new()),
            _ => return false,
        }
        true
    }

    /// Reads the piece of any other symbol, and returns the rest.
    fn decoration<'a>(&mut self, input: &'a [u8], symbol: Symbol, template: &Template) -> &'a [u8] {
        match (symbol, input) {
            (Symbol::Minus | Symbol::PlusOrMinus, [sign @ b'-', rest @ ..])
            | (Symbol::Plus | Symbol::PlusOrMinus, [sign @ b'+', rest @ ..]) => {
                self.sign = Some(*sign);
                rest
            }
            (Symbol::Minus | Symbol::Plus | Symbol::PlusOrMinus | Symbol::Currency, _) => skip_noise(input),
            (Symbol::Ordinal, _) if !template.has(Symbol::Point) => skip_noise(skip_noise(input)),
            (Symbol::Group, [b',', rest @ ..]) if !template.has(Symbol::Compact) => rest,
            _ => input,
        }
    }

    fn into_numeric(self, template: &Template) -> SqlResult<Numeric> {
        let sign = char::from(self.sign.unwrap_or(b' '));
        if !self.has_digits() {
            return Err(invalid_text("numeric", &sign.to_string()));
        }
        let fraction = self.fraction.unwrap_or_default();
        let text = format!("{sign}0{}.{fraction}", self.whole);
        let mut number = Numeric::parse(text.trim_start()).ok_or_else(|| invalid_text("numeric", &text))?;
        let scale = fraction.len() as i32;
        if let Ok(modifier) = modifier_in(oid::NUMERIC, &[template.whole_digits() as i32 + scale, scale]) {
            number = number.with_modifier(modifier)?;
        }
        if template.has(Symbol::Shift) {
            number = number.mul(&Numeric::from(10i64).pow(&Numeric::from(-(template.shift() as i64)))?)?;
        }
        Ok(number)
    }
}

fn split_sign(input: &[u8]) -> (Option<u8>, &[u8]) {
    match input {
        [sign @ (b'+' | b'-'), rest @ ..] => (Some(*sign), rest),
        _ => (None, input),
    }
}

/// Skips one UTF-8 character, or one byte of a character that a digit position has cut.
fn skip_character(input: &[u8]) -> &[u8] {
    let size = input.first().map_or(0, |byte| byte.leading_ones().max(1));
    input.get(size as usize..).unwrap_or_default()
}

/// Skips one character unless it can be part of a number.
fn skip_noise(input: &[u8]) -> &[u8] {
    match input {
        [b'0'..=b'9' | b'.' | b',' | b'+' | b'-', ..] => input,
        _ => skip_character(input),
    }
}
