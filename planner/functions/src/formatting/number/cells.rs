//! Aligns a number with the positions of a template: one cell for each `9`, `0` and point.
//!
//! ```text
//!   template   9   9   0   9   .   9   0   9        value 7.5, with FM
//!   cells     pad pad  0   7   .   5   0  empty
//! ```

use super::decimal::Decimal;
use super::template::{Symbol, Template};

/// The content of one position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cell {
    /// Left of the number: a blank, or nothing with FM.
    Padding,
    /// A digit. Only behind one is a group separator printed.
    Digit(char),
    /// The point, or a zero that is there only so that the point does not stand alone.
    Mark(char),
    /// Right of the number.
    Empty,
}

/// One cell for each position of the template. A number that is too wide is all `#`.
pub fn align(number: &Decimal, template: &Template) -> Vec<Cell> {
    let width = template.whole_digits();
    let mut cells = Vec::new();
    match width.checked_sub(number.whole.len()) {
        Some(unused) => {
            let zeros_from = first_zero(template);
            let filler = |at| match zeros_from.is_some_and(|first| at >= first) {
                true => Cell::Digit('0'),
                false => Cell::Padding,
            };
            cells.extend((0..unused).map(filler));
            cells.extend(number.whole.chars().map(Cell::Digit));
            if !number.fraction.is_empty() {
                let fraction = shown_fraction(&number.fraction, template);
                if number.whole == "0" && zeros_from.is_none() {
                    cells[unused] = if fraction.is_empty() {
                        Cell::Mark('0')
                    } else {
                        Cell::Padding
                    };
                }
                cells.push(Cell::Mark('.'));
                cells.extend(fraction.chars().map(Cell::Digit));
            }
        }
        None => {
            cells.resize(width, Cell::Digit('#'));
            cells.push(Cell::Mark('.'));
            cells.resize(width + 1 + number.scale, Cell::Digit('#'));
        }
    }
    let positions = template.symbols().filter(|symbol| symbol.is_position()).count();
    cells.resize(positions, Cell::Empty);
    cells
}

/// The position from which the whole part is filled with zeros. The `9`s behind `V` do not count towards it.
fn first_zero(template: &Template) -> Option<usize> {
    let before: Vec<Symbol> = template
        .symbols()
        .take_while(|&symbol| symbol != Symbol::Zero)
        .collect();
    let unshifted = before.iter().take_while(|&&symbol| symbol != Symbol::Shift);
    (template.has(Symbol::Zero) && !before.contains(&Symbol::Point))
        .then(|| unshifted.filter(|&&symbol| symbol == Symbol::Nine).count())
}

/// FM drops the trailing zeros behind the last `0` of the template.
fn shown_fraction<'a>(fraction: &'a str, template: &Template) -> &'a str {
    if !template.has(Symbol::Compact) {
        return fraction;
    }
    let positions = template.after(Symbol::Point).filter(|symbol| symbol.is_position());
    let required = positions.zip(1..).filter(|(symbol, _)| *symbol == Symbol::Zero).last();
    let length = fraction
        .trim_end_matches('0')
        .len()
        .max(required.map_or(0, |(_, count)| count));
    &fraction[..length.min(fraction.len())]
}
