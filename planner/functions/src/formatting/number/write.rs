//! Prints a number by a template: the cells, the signs that cling to them, and the text in between.

use super::cells::{Cell, align};
use super::decimal::{Decimal, Number};
use super::template::{Item, Symbol, Template};
use crate::SqlResult;
use crate::formatting::numeral::{ordinal_suffix, roman};

/// The width of a Roman numeral without FM: that of the longest one.
const ROMAN_WIDTH: usize = 15;

/// Prints a number in the notation that the template asks for.
pub fn write(number: &Number<'_>, template: &Template) -> SqlResult<String> {
    let scale = template.fraction_digits();
    if template.has(Symbol::Roman) {
        Ok(write_roman(number, template))
    } else if template.has(Symbol::Exponent) {
        let hashes = || format!(" {}.{}", "#".repeat(template.whole_digits()), "#".repeat(scale + 4));
        Ok(number.scientific(scale).unwrap_or_else(hashes))
    } else {
        Ok(write_fixed(&number.fixed(template.shift(), scale)?, template))
    }
}

fn write_roman(number: &Number<'_>, template: &Template) -> String {
    let numeral = roman(number.rounded().unwrap_or(0));
    let width = if template.has(Symbol::Compact) { 0 } else { ROMAN_WIDTH };
    let padded = format!("{numeral:>width$}");
    let mut out = String::new();
    for item in &template.items {
        match *item {
            Item::Symbol(Symbol::Roman, case) => out.extend(case.apply(&padded)),
            Item::Symbol(..) => {}
            Item::Literal(c) => out.push(c),
        }
    }
    out
}

fn write_fixed(number: &Decimal, template: &Template) -> String {
    let cells = align(number, template);
    let (opening, closing) = affixes(number, template);
    let first = cells.iter().position(|&cell| cell != Cell::Padding);
    let last = closing_position(number, template, &cells);
    let padding = if template.has(Symbol::Compact) { "" } else { " " };
    let has_ordinal =
        !number.is_negative && !template.has(Symbol::Point) && number.whole.len() <= template.whole_digits();
    let mut out = String::with_capacity(template.items.len() + 2);
    let mut done = 0;
    for item in &template.items {
        match *item {
            Item::Literal(c) => out.push(c),
            Item::Symbol(symbol, _) if symbol.is_position() => {
                out.push_str(if first == Some(done) { opening } else { "" });
                match cells[done] {
                    Cell::Padding => out.push_str(padding),
                    Cell::Digit(c) | Cell::Mark(c) => out.push(c),
                    Cell::Empty => {}
                }
                out.push_str(if last == Some(done) { closing } else { "" });
                done += 1;
            }
            Item::Symbol(Symbol::Ordinal, case) if has_ordinal => out.extend(case.apply(ordinal_suffix(&number.whole))),
            Item::Symbol(symbol, _) => out.push_str(match (symbol, number.is_negative) {
                (Symbol::Group, _) if matches!(cells[..done], [.., Cell::Digit(_)]) => ",",
                (Symbol::Minus | Symbol::PlusOrMinus, true) => "-",
                (Symbol::Plus | Symbol::PlusOrMinus, false) => "+",
                (Symbol::Group | Symbol::Minus | Symbol::Plus, _) => padding,
                // The C locale has no currency symbol.
                (Symbol::Currency, _) => " ",
                _ => "",
            }),
        }
    }
    out
}

/// Whether the template prints the minus sign at a place of its own.
fn places_minus(template: &Template) -> bool {
    template.has_any(&[Symbol::Minus, Symbol::PlusOrMinus])
}

/// The texts right before the first character of the number and right behind the last.
fn affixes(number: &Decimal, template: &Template) -> (&'static str, &'static str) {
    if template.has(Symbol::AnchoredSign) {
        let sign = if number.is_negative { "-" } else { "+" };
        // S leads if it stands before the point and has a digit of the whole part to lead.
        let next = template.after(Symbol::AnchoredSign).find(|symbol| symbol.is_position());
        let in_fraction = template.after(Symbol::Point).any(|s| s == Symbol::AnchoredSign);
        let leads = template.shift() > 0 || !in_fraction && matches!(next, Some(Symbol::Nine | Symbol::Zero));
        return if leads { (sign, "") } else { ("", sign) };
    }
    let is_padded = !template.has(Symbol::Compact);
    let (opening, closing) = match (template.has(Symbol::Brackets), number.is_negative) {
        (true, true) => ("<", ">"),
        (false, true) => ("-", ""),
        (true, false) if is_padded || places_minus(template) || template.has(Symbol::Plus) => (" ", " "),
        (false, false) if is_padded => (" ", ""),
        (_, false) => ("", ""),
    };
    (if places_minus(template) { "" } else { opening }, closing)
}

/// The position behind which the closing affix stands. It keeps its place when FM drops digits.
fn closing_position(number: &Decimal, template: &Template, cells: &[Cell]) -> Option<usize> {
    let end = cells.len() - (template.fraction_digits() - number.scale);
    let last = end.checked_sub(1)?;
    if !places_minus(template) || number.whole.len() < template.whole_digits() {
        return Some(last);
    }
    // With `MI` or `SG` behind it, `PR` closes one position early, or not at all if FM had no zero to drop.
    let is_full = template.has(Symbol::Compact) && template.has(Symbol::Point) && cells[last] != Cell::Empty;
    last.checked_sub(1).filter(|_| !is_full)
}
