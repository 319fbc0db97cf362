//! Writes the quantities of a timestamp or an interval in the notations of a template.

use super::invalid;
use super::pattern::{Notation, Quantity};
use super::subject::Subject;
use super::template::{Field, Stop, Template};
use crate::SqlResult;
use crate::formatting::lexer::Case;
use crate::formatting::numeral::{ordinal_suffix, roman};

/// Names are padded to the longest: September, Wednesday.
const NAME_WIDTH: usize = 9;
/// Roman months are padded to VIII.
const ROMAN_WIDTH: usize = 4;

/// Prints a value.
///
/// # Errors
/// 22007 for a pattern that an interval does not have.
pub fn write(subject: &Subject<'_>, template: &Template) -> SqlResult<String> {
    let mut out = String::new();
    for segment in &template.segments {
        out.extend(segment.gap.iter().map(|literal| literal.value));
        let Stop::Field(field) = &segment.stop else { continue };
        if subject.zone.is_none() && field.pattern.needs_calendar() {
            return Err(invalid("invalid format specification for an interval value")
                .hint("Intervals are not tied to specific calendar dates."));
        }
        let Some(text) = text_of(subject, field) else { continue };
        out.push_str(&text);
        if let Some(case) = field.ordinal.filter(|_| field.pattern.is_number()) {
            out.extend(case.apply(ordinal_suffix(&text)));
        }
    }
    Ok(out)
}

/// The text of a field; `None` if the value lacks the quantity.
fn text_of(subject: &Subject<'_>, field: &Field) -> Option<String> {
    let quantity = field.pattern.quantity;
    let value = subject.get(quantity)?;
    let padded = |width: usize| if field.is_compact { 0 } else { width };
    let zeros = |number: i64, width: usize| format!("{number:0width$}");
    let word = |word: &str, width: usize| field.case.apply(&format!("{word:width$}")).collect();
    // Room for a minus sign goes by the part of an interval that the quantity is derived from.
    let sign_width = usize::from(match quantity {
        Quantity::IsoYear => subject.get(Quantity::Year)? < 0,
        Quantity::ClockHour => subject.get(Quantity::Hour)? < 0,
        _ => value < 0,
    });
    let offset_sign = || subject.zone.map(|zone| if zone.seconds_east < 0 { '-' } else { '+' });
    Some(match field.pattern.notation {
        Notation::Digits(count) => zeros(value, padded(count + sign_width)),
        Notation::Columns(count) => zeros(value, padded(count)),
        Notation::Unpadded(_) => value.to_string(),
        Notation::LastDigits(1) => (value % 10).to_string(),
        Notation::LastDigits(count) => zeros(value % 10i64.pow(count as u32), padded(count + sign_width)),
        Notation::Thousands => format!("{},{:03}", value / 1000, value % 1000),
        Notation::Fraction(count) | Notation::Precision(count) => {
            zeros(value / 10i64.pow((quantity.places() - count) as u32), count)
        }
        Notation::Either(words) => word(words[value as usize], 0),
        Notation::Name(names) => word(names[value as usize - 1], padded(NAME_WIDTH)),
        Notation::ShortName(names) => word(&names[value as usize - 1][..3], 0),
        Notation::Roman => word(&roman(subject.month_in_year()?), padded(ROMAN_WIDTH)),
        Notation::Signed => format!("{}{value:02}", offset_sign()?),
        Notation::TwoDigits => zeros(value, 2),
        Notation::Offset => {
            let hours = format!("{}{}", offset_sign()?, zeros(value, padded(2)));
            match subject.zone?.seconds_east % 3600 {
                0 => hours,
                _ => format!("{hours}:{:02}", subject.get(Quantity::OffsetMinute)?),
            }
        }
        Notation::ZoneName if field.case == Case::Lower => subject.zone?.abbreviation.to_lowercase(),
        Notation::ZoneName => subject.zone?.abbreviation.to_owned(),
    })
}
