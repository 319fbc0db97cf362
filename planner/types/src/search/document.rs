//! A `tsvector`: lexemes with their positions and weights.

use std::collections::BTreeMap;
use std::fmt::Write;

use storage::Datum;

use super::{Scanner, Term, write_lexeme};
use crate::number::is_space;
use crate::{SqlError, SqlResult, SqlState};

/// Later positions count as this one.
pub const POSITION_MAX: u32 = 16_383;
/// Further positions of a lexeme are dropped.
const POSITION_COUNT_MAX: usize = 256;
/// The most bytes of all lexemes.
const SIZE_MAX: usize = (1 << 20) - 1;

/// A weight, from 0 for D to 3 for A.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Weight(pub u8);

impl Weight {
    /// The weight of a letter.
    pub fn of(letter: char) -> Option<Weight> {
        "DCBA".find(letter.to_ascii_uppercase()).map(|at| Weight(at as u8))
    }

    /// Its letter.
    pub fn letter(self) -> char {
        char::from(b'D' - self.0)
    }
}

/// Where a lexeme stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// Counted in words, from 1.
    pub at: u32,
    /// Its weight.
    pub weight: Weight,
}

/// The positions of each lexeme. A lexeme may have none.
#[derive(Clone, Debug, Default)]
pub struct Document(pub BTreeMap<String, Vec<Position>>);

impl Document {
    /// Reads the text of a `tsvector`.
    ///
    /// # Errors
    /// 42601; 54000 for a word that is too long.
    pub fn parse(text: &str) -> SqlResult<Document> {
        let mut scanner = Scanner {
            kind: "tsvector",
            whole: text,
            rest: text,
        };
        let mut document = Document::default();
        while scanner.has_more() {
            let positions = document.0.entry(scanner.word("")?).or_default();
            let mut separator = ':';
            while scanner.take(separator) {
                let at = scanner.number().ok_or_else(|| scanner.error("syntax error"))?;
                if at == 0 {
                    return Err(scanner.error("wrong position info"));
                }
                let weight = scanner
                    .take_if(|letter| Weight::of(letter).is_some())
                    .and_then(Weight::of);
                positions.push(Position {
                    at,
                    weight: weight.unwrap_or_default(),
                });
                separator = ',';
            }
            if separator == ',' && scanner.rest.starts_with(|letter| !is_space(letter)) {
                return Err(scanner.error("syntax error"));
            }
        }
        Ok(document)
    }

    /// The value, with each lexeme's positions in order and distinct.
    ///
    /// # Errors
    /// 54000 if it is too large.
    pub fn datum(self) -> SqlResult<Datum> {
        let size: usize = self.0.keys().map(String::len).sum();
        if size > SIZE_MAX {
            let message = format!("string is too long for tsvector ({size} bytes, max {SIZE_MAX} bytes)");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let mut out = String::new();
        for (lexeme, mut positions) in self.0 {
            if !out.is_empty() {
                out.push(' ');
            }
            write_lexeme(&lexeme, &mut out);
            positions
                .iter_mut()
                .for_each(|position| position.at = position.at.min(POSITION_MAX));
            positions.sort_by_key(|position| (position.at, std::cmp::Reverse(position.weight)));
            positions.dedup_by_key(|position| position.at);
            for (index, position) in positions.iter().take(POSITION_COUNT_MAX).enumerate() {
                let _ = write!(out, "{}{}", if index == 0 { ':' } else { ',' }, position.at);
                out.extend((position.weight.0 > 0).then(|| position.weight.letter()));
            }
        }
        Ok(Datum::text(out))
    }

    /// The positions of each lexeme that a term names, whatever their weights.
    pub fn find<'a>(&'a self, term: &'a Term) -> impl Iterator<Item = &'a [Position]> {
        let is_named = |lexeme: &String| {
            if term.is_prefix {
                lexeme.starts_with(&term.lexeme)
            } else {
                *lexeme == term.lexeme
            }
        };
        let from = self.0.range::<String, _>(&term.lexeme..);
        from.take_while(move |(lexeme, _)| is_named(lexeme))
            .map(|(_, positions)| positions.as_slice())
    }
}
