//! Matches a text against a template, and collects the quantities that it states.
//!
//! Matching is lenient, by the usage notes of the manual's section 9.8. The input may end early or have more text. Without
//! `FX`, blanks around fields are skipped, a separator of the template matches any separator or nothing, and any other literal
//! skips one character, unless blanks have already put the input ahead of the template.

use std::collections::BTreeMap;

use super::invalid;
use super::pattern::{Convention, Notation, Quantity};
use super::template::{Field, Literal, Segment, Stop, Template, is_separator};
use crate::formatting::numeral::roman;
use crate::types::number::is_space;
use crate::{SqlError, SqlResult, SqlState};

/// The statements of a text.
#[derive(Debug, Default)]
pub struct Facts {
    values: BTreeMap<Quantity, i64>,
    /// The convention of the date fields.
    pub convention: Option<Convention>,
    /// Whether the hour is on the 12-hour clock.
    pub is_twelve_hour: bool,
    /// Whether the year was given by its last one or two digits, so that a century completes it.
    pub is_year_partial: bool,
    /// Whether the offset lies west of Greenwich.
    pub is_west: bool,
    /// The digits to which seconds are rounded.
    pub precision: Option<usize>,
}

impl Facts {
    /// A quantity as it was stated.
    pub fn stated(&self, quantity: Quantity) -> Option<i64> {
        self.values.get(&quantity).copied()
    }

    /// A quantity, of which zero counts as not stated: month `00` is January.
    pub fn get(&self, quantity: Quantity) -> Option<i64> {
        self.stated(quantity).filter(|&value| value != 0)
    }

    fn record(&mut self, field: &Field, token: Token) -> SqlResult<()> {
        let pattern = field.pattern;
        let quantity = match pattern.quantity {
            // The manual: a quarter is accepted and ignored.
            Quantity::Quarter => return Ok(()),
            Quantity::ClockHour => Quantity::Hour,
            Quantity::IsoWeekday => Quantity::Weekday,
            Quantity::IsoYear => Quantity::Year,
            other => other,
        };
        if self.get(quantity).is_some_and(|known| known != token.written) {
            let name = field.name();
            return Err(
                invalid(format!("conflicting values for \"{name}\" field in formatting string"))
                    .detail("This value contradicts a previous setting for the same field type."),
            );
        }
        self.values.insert(quantity, token.meant);
        self.is_twelve_hour |= matches!(pattern.quantity, Quantity::ClockHour | Quantity::HalfDay);
        if quantity == Quantity::Year {
            self.is_year_partial = matches!(pattern.notation, Notation::LastDigits(1 | 2));
        }
        if let Notation::Precision(digits) = pattern.notation {
            self.precision = Some(digits);
        }
        Ok(())
    }
}

/// A value from the input.
#[derive(Clone, Copy)]
struct Token {
    /// As it stands there: 24 for the year `24`. A repeated field is checked by this number.
    written: i64,
    /// As a quantity: 2024.
    meant: i64,
}

/// Collects the quantities of a text.
///
/// # Errors
/// 22007 for a field that cannot be read or contradicts another, 22008 for a number beyond 32 bits, 0A000 for `TZ` and `OF`.
pub fn scan(text: &str, template: &Template) -> SqlResult<Facts> {
    let mut facts = Facts::default();
    let mut input = Input(text);
    let mut is_exact = false;
    for (at, segment) in template.segments.iter().enumerate() {
        let is_leading_exact = at == 0 && segment.gap.is_empty() && matches!(segment.stop, Stop::Exact);
        let gap_start = input.0;
        if is_exact || is_leading_exact {
            input.skip(segment.gap.len());
        } else {
            input.cross(&segment.gap);
        }
        // Blanks alone are an error in place of the first field, and the end of the input elsewhere.
        if input.0.is_empty() && (at > 0 || text.is_empty() || !segment.gap.is_empty()) {
            break;
        }
        let Stop::Field(field) = &segment.stop else {
            is_exact = true;
            continue;
        };
        if let Some(convention) = field.pattern.convention()
            && *facts.convention.get_or_insert(convention) != convention
        {
            return Err(invalid("invalid combination of date conventions")
                .hint("Do not mix Gregorian and ISO week date conventions in a formatting template."));
        }
        if !is_exact {
            input.skip_blanks();
        }
        if let Notation::Signed = field.pattern.notation {
            // A separator of the template may have taken the minus sign; it is one if the gap has no room for it.
            let crossed = &gap_start[..gap_start.len() - input.0.len()];
            let took_minus = crossed.ends_with('-') && crossed.chars().count() > segment.gap.len();
            facts.is_west = input.offset_sign().map_or(took_minus, |sign| sign == '-');
        }
        let is_fixed_width = !field.is_compact && field.ordinal.is_none() && abuts_digit(&template.segments[at + 1]);
        facts.record(field, input.token(field, is_fixed_width)?)?;
        if field.ordinal.is_some() && field.pattern.is_number() {
            input.skip(2);
        }
    }
    Ok(facts)
}

/// Whether a segment starts with a digit.
fn abuts_digit(segment: &Segment) -> bool {
    match (segment.gap.first(), &segment.stop) {
        (Some(literal), _) => literal.value.is_ascii_digit(),
        (None, Stop::Field(field)) => field.pattern.starts_with_digit(),
        (None, Stop::Exact | Stop::End) => false,
    }
}

/// The unread rest of a text.
struct Input<'a>(&'a str);

impl Input<'_> {
    fn skip(&mut self, count: usize) {
        self.0 = &self.0[prefix(self.0, count).len()..];
    }

    /// Returns the number of blanks.
    fn skip_blanks(&mut self) -> usize {
        let size = self.0.len();
        self.0 = self.0.trim_start_matches(is_space);
        size - self.0.len()
    }

    /// Passes over the text of a gap without `FX`.
    fn cross(&mut self, gap: &[Literal]) {
        let mut taken = self.skip_blanks();
        for (at, literal) in gap.iter().enumerate() {
            let matches = match literal.is_separator {
                true => self.0.starts_with(is_separator),
                false => taken <= at,
            };
            if matches {
                self.skip(1);
                taken += 1;
            }
        }
    }

    fn offset_sign(&mut self) -> Option<char> {
        let sign = self.0.chars().next().filter(|c| matches!(c, '+' | '-' | ' '))?;
        self.skip(1);
        Some(sign)
    }

    /// Reads a field in its notation.
    fn token(&mut self, field: &Field, is_fixed_width: bool) -> SqlResult<Token> {
        let quantity = field.pattern.quantity;
        let size_before = self.0.len();
        let written = match field.pattern.notation {
            Notation::Digits(width)
            | Notation::Columns(width)
            | Notation::Unpadded(width)
            | Notation::LastDigits(width)
            | Notation::Fraction(width)
            | Notation::Precision(width) => self.integer(field, width, is_fixed_width)?,
            Notation::Signed | Notation::TwoDigits => self.integer(field, 2, is_fixed_width)?,
            Notation::Thousands => self
                .thousands()
                .ok_or_else(|| invalid("invalid input string for \"Y,YYY\""))?,
            Notation::Either(words) => self.word(field, words.iter())?,
            Notation::Name(names) => self.word(field, names.iter())? + i64::from(quantity == Quantity::Month),
            Notation::ShortName(names) => {
                self.word(field, names.iter().map(|name| &name[..3]))? + i64::from(quantity == Quantity::Month)
            }
            Notation::Roman => self.word(field, (1..=12).map(roman))? + 1,
            Notation::Offset | Notation::ZoneName => {
                let message = format!("formatting field \"{}\" is only supported in to_char", field.name());
                return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
            }
        };
        let size = size_before - self.0.len();
        let meant = match (field.pattern.notation, quantity) {
            (Notation::LastDigits(_), _) if size < 4 => year_near_2020(written),
            (Notation::Fraction(_) | Notation::Precision(_), _) => {
                written * 10i64.pow(quantity.places().saturating_sub(size) as u32)
            }
            (Notation::Name(_) | Notation::ShortName(_), Quantity::Weekday) => written + 1,
            (_, Quantity::IsoWeekday) if written >= 7 => 1,
            (_, Quantity::IsoWeekday) => written + 1,
            _ => written,
        };
        Ok(Token { written, meant })
    }

    /// Reads an integer: exactly `width` characters if the width is fixed, else all its digits.
    fn integer(&mut self, field: &Field, width: usize, is_fixed_width: bool) -> SqlResult<i64> {
        self.skip_blanks();
        let window = prefix(self.0, width);
        let number = leading_integer(if is_fixed_width { window } else { self.0 });
        let bad_value = || invalid(format!("invalid value \"{window}\" for \"{}\"", field.name()));
        let too_narrow = |error: SqlError, found: String| {
            error
                .detail(format!("Field requires {width} characters, but only {found}."))
                .hint("If your source string is not fixed-width, try using the \"FM\" modifier.")
        };
        match (number.len(), window.chars().count()) {
            (_, left) if is_fixed_width && left < width => {
                let message = format!("source string too short for \"{}\" formatting field", field.name());
                Err(too_narrow(invalid(message), format!("{left} remain")))
            }
            (0, _) => Err(bad_value().detail("Value must be an integer.")),
            (size, _) if is_fixed_width && size < width => {
                Err(too_narrow(bad_value(), format!("{size} could be parsed")))
            }
            (size, _) => {
                self.0 = &self.0[size..];
                number.parse::<i32>().map(i64::from).map_err(|_| {
                    let message = format!("value for \"{}\" in source string is out of range", field.name());
                    SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, message).detail(format!(
                        "Value must be in the range {} to {}.",
                        i32::MIN,
                        i32::MAX
                    ))
                })
            }
        }
    }

    /// Reads `2,024`.
    fn thousands(&mut self) -> Option<i64> {
        self.skip_blanks();
        let high = leading_integer(self.0);
        let rest = self.0[high.len()..].strip_prefix(',')?.trim_start_matches(is_space);
        let low = leading_integer(prefix(rest, 3));
        self.0 = &rest[low.len()..];
        let year = high.parse::<i32>().ok()?.checked_mul(1000)?;
        year.checked_add(low.parse().ok()?).map(i64::from)
    }

    /// Reads the longest of some words, in any case, and returns its index.
    fn word(&mut self, field: &Field, words: impl Iterator<Item = impl AsRef<str>>) -> SqlResult<i64> {
        let matching = words.zip(0..).filter_map(|(word, index)| {
            let head = self.0.get(..word.as_ref().len())?;
            head.eq_ignore_ascii_case(word.as_ref()).then_some((head.len(), index))
        });
        let Some((size, index)) = matching.max() else {
            let shown = self.0.split(is_space).next().unwrap_or_default();
            return Err(invalid(format!("invalid value \"{shown}\" for \"{}\"", field.name()))
                .detail("The given value did not match any of the allowed values for this field."));
        };
        self.0 = &self.0[size..];
        Ok(index)
    }
}

/// The first `count` characters, or all.
fn prefix(text: &str, count: usize) -> &str {
    text.char_indices().nth(count).map_or(text, |(end, _)| &text[..end])
}

/// The optional sign and the digits that a text starts with; empty without a digit.
fn leading_integer(text: &str) -> &str {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let rest = unsigned.trim_start_matches(|c: char| c.is_ascii_digit());
    match rest.len() == unsigned.len() {
        true => "",
        false => &text[..text.len() - rest.len()],
    }
}

/// The year that ends in these digits and lies in the hundred or thousand years around 2020.
fn year_near_2020(digits: i64) -> i64 {
    let span = match digits {
        ..0 => return 2000 + digits,
        0..100 => 100,
        _ => 1000,
    };
    let earliest = 2020 - span / 2;
    earliest + (digits - earliest).rem_euclid(span)
}
