//! Durations of ISO 8601.
//!
//! ```text
//!   duration = "P" section { "T" section }          the first section is the date, the others are times
//!   section  = { number designator }                P1Y2M3DT4H5M6S
//!            | number [ sep number [ sep number ] ] P0001-02-03T04:05:06
//!            | digits                               P00010203T040506
//! ```
//! Any number may have a minus sign, a fraction and an exponent. A time without designators ends the text.

use super::Fault;
use super::numeral::split_digits;
use super::span::{Quantity, Span};
use super::token::Unit;

/// The notation of one kind of section.
struct Section {
    designators: &'static [(char, Unit)],
    /// The units of the forms without designators.
    positions: [Unit; 3],
    separator: char,
    /// The count of digits when the three numbers are run together.
    compact_width: usize,
}

const DATE: Section = Section {
    designators: &[
        ('Y', Unit::Year),
        ('M', Unit::Month),
        ('W', Unit::Week),
        ('D', Unit::Day),
    ],
    positions: [Unit::Year, Unit::Month, Unit::Day],
    separator: '-',
    compact_width: 8,
};

const TIME: Section = Section {
    designators: &[('H', Unit::Hour), ('M', Unit::Minute), ('S', Unit::Second)],
    positions: [Unit::Hour, Unit::Minute, Unit::Second],
    separator: ':',
    compact_width: 6,
};

/// Largest number. A double holds every integer up to it.
const NUMBER_MAX: f64 = 1.0e15;

/// Reads what follows the `P`.
pub fn parse(text: &str) -> Result<Span, Fault> {
    if text.is_empty() {
        return Err(Fault::Format);
    }
    let mut total = Span::default();
    let mut sections = text.split('T').enumerate().peekable();
    while let Some((index, text)) = sections.next() {
        if text.is_empty() {
            continue;
        }
        let section = if index == 0 { &DATE } else { &TIME };
        let (first, rest) = number(text)?;
        let may_be_positional = index == 0 || sections.peek().is_none();
        let width = split_digits(text.trim_start_matches('-')).0.len();
        total = match rest.chars().next() {
            None if may_be_positional && width == section.compact_width => section.add_compact(total, first)?,
            None if may_be_positional => section.add_separated(total, text)?,
            Some(next) if next == section.separator => {
                let total = section.add_separated(total, text)?;
                may_be_positional.then_some(total).ok_or(Fault::Format)?
            }
            _ => section.add_designated(total, text)?,
        };
    }
    Ok(total)
}

impl Section {
    fn add_designated(&self, mut total: Span, mut text: &str) -> Result<Span, Fault> {
        while !text.is_empty() {
            let (quantity, rest) = number(text)?;
            let found = self.designators.iter().find(|(letter, _)| rest.starts_with(*letter));
            total = total.plus(Span::of(quantity, found.ok_or(Fault::Format)?.1)?)?;
            text = &rest[1..];
        }
        Ok(total)
    }

    fn add_separated(&self, mut total: Span, mut text: &str) -> Result<Span, Fault> {
        for unit in self.positions {
            let (quantity, rest) = number(text)?;
            total = total.plus(Span::of(quantity, unit)?)?;
            if rest.is_empty() {
                return Ok(total);
            }
            text = rest.strip_prefix(self.separator).ok_or(Fault::Format)?;
        }
        Err(Fault::Format)
    }

    fn add_compact(&self, total: Span, Quantity { whole, fraction }: Quantity) -> Result<Span, Fault> {
        let last = Quantity {
            whole: whole % 100,
            fraction,
        };
        [
            Quantity::whole(whole / 10_000),
            Quantity::whole(whole / 100 % 100),
            last,
        ]
        .into_iter()
        .zip(self.positions)
        .try_fold(total, |total, (quantity, unit)| total.plus(Span::of(quantity, unit)?))
    }
}

/// The number at the start of a text, and the rest.
fn number(text: &str) -> Result<(Quantity, &str), Fault> {
    let after_digits = |text| split_digits(text).1;
    let mut rest = after_digits(text.strip_prefix('-').unwrap_or(text));
    rest = rest.strip_prefix('.').map_or(rest, after_digits);
    if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
        let (digits, after) = split_digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent));
        rest = if digits.is_empty() { rest } else { after };
    }
    let value: f64 = text[..text.len() - rest.len()].parse().map_err(|_| Fault::Format)?;
    if value.abs() > NUMBER_MAX {
        return Err(Fault::Field);
    }
    let quantity = Quantity {
        whole: value as i64,
        fraction: value.fract(),
    };
    Ok((quantity, rest))
}
