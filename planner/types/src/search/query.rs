//! A `tsquery`: terms under the operators `!`, `<->`, `&` and `|`.

use std::fmt::Write;

use storage::Datum;

use super::{Scanner, Weight, write_lexeme};
use crate::{SqlError, SqlResult, SqlState};

/// The most operators above a term. Queries are walked by recursion.
const HEIGHT_MAX: u16 = 1000;
/// The deepest parentheses.
const NESTING_MAX: usize = 100;
const DISTANCE_MAX: u32 = 16_384;

/// A lexeme that is looked for.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term {
    /// The lexeme.
    pub lexeme: String,
    /// A bit for each weight that counts; 0 for all.
    pub weights: u8,
    /// Whether longer lexemes count.
    pub is_prefix: bool,
}

impl Term {
    /// Whether a position of this weight counts.
    pub fn admits(&self, weight: Weight) -> bool {
        self.weights == 0 || self.weights & (1 << weight.0) != 0
    }
}

/// An operator with two operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Connective {
    /// `|`
    Or,
    /// `&`
    And,
    /// `<n>`
    Phrase(u32),
}

impl Connective {
    fn precedence(self) -> u8 {
        match self {
            Connective::Or => 1,
            Connective::And => 2,
            Connective::Phrase(_) => 3,
        }
    }
}

/// A query that is not empty. The number of a node is its height.
#[derive(Clone, Debug)]
pub enum Query {
    /// A leaf.
    Term(Term),
    /// `!`
    Not(Box<Query>, u16),
    /// The other operators.
    Both(Connective, Box<[Query; 2]>, u16),
}

fn too_deep() -> SqlError {
    SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "tsquery is too deeply nested")
}

impl Query {
    fn height_above(&self) -> SqlResult<u16> {
        match self {
            Query::Term(_) => Ok(1),
            Query::Not(_, height) | Query::Both(.., height) if *height < HEIGHT_MAX => Ok(height + 1),
            _ => Err(too_deep()),
        }
    }

    /// Its negation.
    ///
    /// # Errors
    /// 54001 if that is too deep.
    pub fn negated(self) -> SqlResult<Query> {
        let height = self.height_above()?;
        Ok(Query::Not(Box::new(self), height))
    }

    /// Joins it with another.
    ///
    /// # Errors
    /// 54001 if that is too deep, 22023 for a distance that is too long.
    pub fn join(self, connective: Connective, other: Query) -> SqlResult<Query> {
        if matches!(connective, Connective::Phrase(distance) if distance > DISTANCE_MAX) {
            let message = format!(
                "distance in phrase operator must be an integer value between zero and {DISTANCE_MAX} inclusive"
            );
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
        }
        let height = self.height_above()?.max(other.height_above()?);
        Ok(Query::Both(connective, Box::new([self, other]), height))
    }

    /// Joins two queries, of which an empty one is left out.
    ///
    /// # Errors
    /// As [`Self::join`].
    pub fn join_any(left: Option<Query>, connective: Connective, right: Option<Query>) -> SqlResult<Option<Query>> {
        match (left, right) {
            (Some(left), Some(right)) => left.join(connective, right).map(Some),
            (left, right) => Ok(left.or(right)),
        }
    }

    /// It and all that is below it. An operator comes before its operands, and the right one before the left.
    pub fn nodes(&self) -> impl Iterator<Item = &Query> {
        let mut open = vec![self];
        std::iter::from_fn(move || {
            let node = open.pop()?;
            match node {
                Query::Term(_) => {}
                Query::Not(operand, _) => open.push(operand),
                Query::Both(_, operands, _) => open.extend(operands.iter()),
            }
            Some(node)
        })
    }

    /// Its leaves.
    pub fn terms(&self) -> impl Iterator<Item = &Term> {
        self.nodes().filter_map(|node| match node {
            Query::Term(term) => Some(term),
            _ => None,
        })
    }

    /// Reads the text of a `tsquery`; `None` is the empty query.
    ///
    /// # Errors
    /// 42601, and those of [`Self::join`].
    pub fn parse(text: &str) -> SqlResult<Option<Query>> {
        let mut scanner = Scanner {
            kind: "tsquery",
            whole: text,
            rest: text,
        };
        let query = scanner.has_more().then(|| scanner.expression(0, 0)).transpose()?;
        match scanner.has_more() {
            true => Err(scanner.error("syntax error")),
            false => Ok(query),
        }
    }

    /// The value of a query.
    ///
    /// # Errors
    /// 54001 if its text could not be read again.
    pub fn datum(query: Option<&Query>) -> SqlResult<Datum> {
        let mut out = String::new();
        if let Some(query) = query {
            query.write(0, &mut out);
        }
        Query::parse(&out)?;
        Ok(Datum::text(out))
    }

    fn write(&self, outer: u8, out: &mut String) {
        match self {
            Query::Term(term) => {
                write_lexeme(&term.lexeme, out);
                out.extend((term.is_prefix || term.weights != 0).then_some(':'));
                out.extend(term.is_prefix.then_some('*'));
                out.extend(
                    (0..4)
                        .rev()
                        .map(Weight)
                        .filter(|weight| term.weights != 0 && term.admits(*weight))
                        .map(Weight::letter),
                );
            }
            Query::Not(operand, _) => {
                out.push('!');
                operand.write(4, out);
            }
            Query::Both(connective, operands, _) => {
                let own = connective.precedence();
                out.push_str(if own < outer { "( " } else { "" });
                operands[0].write(own, out);
                let _ = match connective {
                    Connective::Or => write!(out, " | "),
                    Connective::And => write!(out, " & "),
                    Connective::Phrase(1) => write!(out, " <-> "),
                    Connective::Phrase(distance) => write!(out, " <{distance}> "),
                };
                operands[1].write(own + u8::from(matches!(connective, Connective::Phrase(_))), out);
                out.push_str(if own < outer { " )" } else { "" });
            }
        }
    }
}

impl Scanner<'_> {
    /// Operands under operators that bind more tightly than `outer`.
    fn expression(&mut self, outer: u8, nesting: usize) -> SqlResult<Query> {
        let mut query = self.operand(nesting)?;
        loop {
            self.has_more();
            let before = self.rest;
            let Some(connective) = self.connective().filter(|found| found.precedence() > outer) else {
                self.rest = before;
                return Ok(query);
            };
            query = query.join(connective, self.expression(connective.precedence(), nesting)?)?;
        }
    }

    fn connective(&mut self) -> Option<Connective> {
        match self.take_if(|letter| "|&<".contains(letter))? {
            '|' => Some(Connective::Or),
            '&' => Some(Connective::And),
            _ => {
                let distance = if self.take('-') { 1 } else { self.number()? };
                self.take('>').then_some(Connective::Phrase(distance))
            }
        }
    }

    fn operand(&mut self, nesting: usize) -> SqlResult<Query> {
        let negations = std::iter::from_fn(|| (self.has_more() && self.take('!')).then_some(())).count();
        let query = match self.take('(') {
            true if nesting == NESTING_MAX => return Err(too_deep()),
            true => {
                let inner = self.expression(0, nesting + 1)?;
                self.take(')')
                    .then_some(inner)
                    .ok_or_else(|| self.error("syntax error"))?
            }
            false if self.rest.is_empty() => return Err(self.error("no operand")),
            false => Query::Term(self.term()?),
        };
        (0..negations).try_fold(query, |query, _| query.negated())
    }

    fn term(&mut self) -> SqlResult<Term> {
        let mut term = Term {
            lexeme: self.word("!&|()<")?,
            ..Term::default()
        };
        let has_flags = self.take(':');
        while let Some(flag) = self.take_if(|letter| has_flags && "*abcdABCD".contains(letter)) {
            match Weight::of(flag) {
                Some(weight) => term.weights |= 1 << weight.0,
                None => term.is_prefix = true,
            }
        }
        Ok(term)
    }
}
