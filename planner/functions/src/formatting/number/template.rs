//! The template of a number as a list of symbols, and the table of symbols that exclude each other.

use crate::formatting::lexer::{Case, Lexer, UNIFORM};
use crate::{SqlError, SqlResult, SqlState};
use Symbol::*;

/// The meaning of a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symbol {
    /// `9`: a digit that may be left out.
    Nine,
    /// `0`: a digit that is always printed.
    Zero,
    /// `.` or `D`
    Point,
    /// `,` or `G`
    Group,
    /// `L`
    Currency,
    /// `S`: a sign next to the digits.
    AnchoredSign,
    /// `MI`
    Minus,
    /// `PL`
    Plus,
    /// `SG`
    PlusOrMinus,
    /// `PR`: a negative number in angle brackets.
    Brackets,
    /// `RN`
    Roman,
    /// `TH`
    Ordinal,
    /// `V`: multiplies by ten for each `9` that follows.
    Shift,
    /// `EEEE`
    Exponent,
    /// `FM`: no padding.
    Compact,
    /// `B`, `C` and `SP`, which PostgreSQL reserves and gives no effect.
    Reserved,
}

impl Symbol {
    /// Whether it stands for one character of the number: a digit or the point.
    pub fn is_position(self) -> bool {
        matches!(self, Nine | Zero | Point)
    }
}

/// A spelling comes before those that it starts with.
#[rustfmt::skip]
const SPELLINGS: &[(&str, Symbol)] = &[
    ("9", Nine), ("0", Zero), (".", Point), ("D", Point), (",", Group), ("G", Group), ("L", Currency),
    ("MI", Minus), ("PL", Plus), ("SG", PlusOrMinus), ("PR", Brackets), ("SP", Reserved), ("S", AnchoredSign),
    ("RN", Roman), ("TH", Ordinal), ("V", Shift), ("EEEE", Exponent), ("FM", Compact), ("B", Reserved), ("C", Reserved),
];

/// A symbol, the symbols that it may not follow, and the message.
#[rustfmt::skip]
const CONFLICTS: &[(Symbol, &[Symbol], &str)] = &[
    (Nine, &[Brackets], r#""9" must be ahead of "PR""#),
    (Zero, &[Brackets], r#""0" must be ahead of "PR""#),
    (Point, &[Point], "multiple decimal points"),
    (Point, &[Shift], r#"cannot use "V" and decimal point together"#),
    (Shift, &[Point], r#"cannot use "V" and decimal point together"#),
    (AnchoredSign, &[AnchoredSign], r#"cannot use "S" twice"#),
    (AnchoredSign, &[Plus, Minus, PlusOrMinus, Brackets], r#"cannot use "S" and "PL"/"MI"/"SG"/"PR" together"#),
    (Minus, &[AnchoredSign], r#"cannot use "S" and "MI" together"#),
    (Plus, &[AnchoredSign], r#"cannot use "S" and "PL" together"#),
    (PlusOrMinus, &[AnchoredSign], r#"cannot use "S" and "SG" together"#),
    (Brackets, &[AnchoredSign, Plus, Minus, PlusOrMinus], r#"cannot use "PR" and "S"/"PL"/"MI"/"SG" together"#),
    (Exponent, &[Exponent], r#"cannot use "EEEE" twice"#),
];

/// The symbols that have no meaning in scientific notation.
const NOT_SCIENTIFIC: &[Symbol] = &[Compact, AnchoredSign, Plus, Minus, PlusOrMinus, Brackets, Roman, Shift];

/// A part of a template.
#[derive(Clone, Copy, Debug)]
pub enum Item {
    /// A pattern.
    Symbol(Symbol, Case),
    /// A character that stands for itself.
    Literal(char),
}

/// A template without conflicts.
#[derive(Default)]
pub struct Template {
    /// The parts in order.
    pub items: Vec<Item>,
    /// One bit for each symbol that occurs.
    present: u32,
}

impl Template {
    /// Parses a template.
    ///
    /// # Errors
    /// 42601 for the first symbol that conflicts with an earlier one.
    pub fn parse(text: &str) -> SqlResult<Template> {
        let mut template = Template::default();
        let mut lexer = Lexer(text);
        loop {
            let pattern = SPELLINGS
                .iter()
                .find_map(|&(spelling, symbol)| Some((symbol, lexer.word(spelling, UNIFORM)?)));
            if let Some((symbol, case)) = pattern {
                template.admit(symbol)?;
                template.present |= 1 << symbol as u32;
                template.items.push(Item::Symbol(symbol, case));
            } else if let Some(quoted) = lexer.quoted() {
                template.items.extend(quoted.chars().map(Item::Literal));
            } else if let Some(c) = lexer.character() {
                template.items.push(Item::Literal(c));
            } else {
                return Ok(template);
            }
        }
    }

    fn admit(&self, symbol: Symbol) -> SqlResult<()> {
        let error = |message: &str| SqlError::new(SqlState::SYNTAX_ERROR, message);
        if symbol != Exponent && self.has(Exponent) {
            return Err(error(r#""EEEE" must be the last pattern used"#));
        }
        if symbol == Exponent && self.has_any(NOT_SCIENTIFIC) {
            return Err(error(r#""EEEE" is incompatible with other formats"#)
                .detail(r#""EEEE" may only be used together with digit and decimal point patterns."#));
        }
        CONFLICTS
            .iter()
            .find(|(later, earlier, _)| *later == symbol && self.has_any(earlier))
            .map_or(Ok(()), |(.., message)| Err(error(message)))
    }

    /// Whether a symbol occurs.
    pub fn has(&self, symbol: Symbol) -> bool {
        self.present & 1 << symbol as u32 != 0
    }

    /// Whether one of the symbols occurs.
    pub fn has_any(&self, symbols: &[Symbol]) -> bool {
        symbols.iter().any(|&symbol| self.has(symbol))
    }

    /// The symbols in order.
    pub fn symbols(&self) -> impl Iterator<Item = Symbol> {
        self.items.iter().filter_map(|item| match item {
            Item::Symbol(symbol, _) => Some(*symbol),
            Item::Literal(_) => None,
        })
    }

    /// The symbols behind the first `mark`.
    pub fn after(&self, mark: Symbol) -> impl Iterator<Item = Symbol> {
        self.symbols().skip_while(move |&symbol| symbol != mark).skip(1)
    }

    /// Digits before the point.
    pub fn whole_digits(&self) -> usize {
        let whole = self.symbols().take_while(|&symbol| symbol != Point);
        whole.filter(|symbol| symbol.is_position()).count()
    }

    /// Digits behind the point.
    pub fn fraction_digits(&self) -> usize {
        self.after(Point).filter(|symbol| symbol.is_position()).count()
    }

    /// The power of ten that `V` multiplies by.
    pub fn shift(&self) -> usize {
        self.after(Shift).filter(|&symbol| symbol == Nine).count()
    }
}
