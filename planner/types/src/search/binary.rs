//! `tsvector` and `tsquery` in the binary wire format.

use storage::Datum;

use super::{Connective, Document, LEXEME_SIZE_MAX, POSITION_MAX, Position, Query, Term, Weight};
use crate::invalid::invalid_binary;
use crate::{SqlResult, oid};

pub(crate) fn send(type_oid: u32, text: &str, out: &mut Vec<u8>) -> SqlResult<()> {
    if type_oid == oid::TSVECTOR {
        let document = Document::parse(text)?;
        out.extend((document.0.len() as u32).to_be_bytes());
        for (lexeme, positions) in &document.0 {
            out.extend(lexeme.bytes().chain([0]).chain((positions.len() as u16).to_be_bytes()));
            out.extend(
                positions
                    .iter()
                    .flat_map(|one| (u16::from(one.weight.0) << 14 | one.at as u16).to_be_bytes()),
            );
        }
        return Ok(());
    }
    let query = Query::parse(text)?;
    let nodes: Vec<&Query> = query.iter().flat_map(Query::nodes).collect();
    out.extend((nodes.len() as u32).to_be_bytes());
    for node in nodes {
        match node {
            Query::Term(term) => out.extend(
                [1, term.weights, term.is_prefix.into()]
                    .into_iter()
                    .chain(term.lexeme.bytes())
                    .chain([0]),
            ),
            Query::Not(..) => out.extend([2, 1]),
            Query::Both(Connective::And, ..) => out.extend([2, 2]),
            Query::Both(Connective::Or, ..) => out.extend([2, 3]),
            Query::Both(Connective::Phrase(distance), ..) => {
                out.extend([[2, 4], (*distance as u16).to_be_bytes()].concat())
            }
        }
    }
    Ok(())
}

struct Reader<'a>(&'a [u8]);

enum Item {
    Term(Term),
    Not,
    Both(Connective),
}

impl Reader<'_> {
    fn number(&mut self, size: usize) -> Option<u32> {
        Some(
            self.0
                .split_off(..size)?
                .iter()
                .fold(0, |sum, byte| sum << 8 | u32::from(*byte)),
        )
    }

    fn lexeme(&mut self) -> Option<String> {
        let size = self
            .0
            .iter()
            .position(|byte| *byte == 0)
            .filter(|size| (1..=LEXEME_SIZE_MAX).contains(size))?;
        String::from_utf8(self.0.split_off(..=size)?[..size].to_vec()).ok()
    }

    fn document(&mut self) -> Option<Document> {
        let mut document = Document::default();
        for _ in 0..self.number(4)? {
            let positions = document.0.entry(self.lexeme()?).or_default();
            for _ in 0..self.number(2)? {
                let packed = self.number(2).filter(|packed| packed & POSITION_MAX != 0)?;
                positions.push(Position {
                    at: packed & POSITION_MAX,
                    weight: Weight((packed >> 14) as u8),
                });
            }
        }
        Some(document)
    }

    fn item(&mut self) -> Option<Item> {
        Some(match (self.number(1)?, self.number(1)?) {
            (1, weights @ ..16) => Item::Term(Term {
                weights: weights as u8,
                is_prefix: self.number(1)? != 0,
                lexeme: self.lexeme()?,
            }),
            (2, 1) => Item::Not,
            (2, 2) => Item::Both(Connective::And),
            (2, 3) => Item::Both(Connective::Or),
            (2, 4) => Item::Both(Connective::Phrase(self.number(2)?)),
            _ => return None,
        })
    }

    /// The queries that the items make; at most one if they are valid.
    fn queries(&mut self) -> Option<Vec<Query>> {
        let items: Vec<Item> = (0..self.number(4)?).map(|_| self.item()).collect::<Option<_>>()?;
        let mut stack: Vec<Query> = Vec::new();
        for item in items.into_iter().rev() {
            let query = match item {
                Item::Term(term) => Query::Term(term),
                Item::Not => stack.pop()?.negated().ok()?,
                Item::Both(connective) => {
                    let right = stack.pop()?;
                    stack.pop()?.join(connective, right).ok()?
                }
            };
            stack.push(query);
        }
        Some(stack)
    }
}

pub(crate) fn receive(type_oid: u32, bytes: &[u8]) -> SqlResult<Datum> {
    let mut reader = Reader(bytes);
    if type_oid == oid::TSVECTOR {
        return reader
            .document()
            .filter(|_| reader.0.is_empty())
            .ok_or_else(|| invalid_binary("tsvector"))?
            .datum();
    }
    let queries = reader
        .queries()
        .filter(|queries| queries.len() <= 1 && reader.0.is_empty());
    Query::datum(queries.ok_or_else(|| invalid_binary("tsquery"))?.first())
}
