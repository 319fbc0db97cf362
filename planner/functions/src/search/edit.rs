//! Functions that change a `tsvector` or a `tsquery`, or take one apart.

use std::collections::BTreeSet;

use storage::{Array, Datum};

use super::Question;
use crate::types::search::{Connective, Document, LEXEME_SIZE_MAX, Position, Query, Weight};
use crate::types::{as_str, oid};
use crate::{SqlError, SqlResult, SqlState};

fn weight(letter: &str) -> SqlResult<Weight> {
    let unknown = || {
        SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("unrecognized weight: \"{letter}\""),
        )
    };
    letter.chars().next().and_then(Weight::of).ok_or_else(unknown)
}

fn texts(array: &Array) -> BTreeSet<&str> {
    array.elements.iter().filter_map(Datum::as_str).collect()
}

pub(super) fn set_weight(mut document: Document, letter: &str, only: Option<&Array>) -> SqlResult<Document> {
    let (weight, only) = (weight(letter)?, only.map(texts));
    let named = document
        .0
        .iter_mut()
        .filter(|(lexeme, _)| only.as_ref().is_none_or(|only| only.contains(lexeme.as_str())));
    named
        .flat_map(|(_, positions)| positions)
        .for_each(|position| position.weight = weight);
    Ok(document)
}

pub(super) fn strip(mut document: Document) -> Document {
    document.0.values_mut().for_each(Vec::clear);
    document
}

pub(super) fn concatenate(mut left: Document, right: Document) -> Document {
    let shift = left.0.values().flatten().map(|position| position.at).max().unwrap_or(0);
    for (lexeme, positions) in right.0 {
        left.0
            .entry(lexeme)
            .or_default()
            .extend(positions.into_iter().map(|one| Position {
                at: one.at + shift,
                ..one
            }));
    }
    left
}

/// Without a lexeme, or those of an array.
pub(super) fn delete(mut document: Document, lexemes: &Datum) -> Document {
    let list = lexemes
        .as_array()
        .map_or(std::slice::from_ref(lexemes), |array| &array.elements);
    for lexeme in list.iter().filter_map(Datum::as_str) {
        document.0.remove(lexeme);
    }
    document
}

pub(super) fn filter(mut document: Document, letters: &Array) -> SqlResult<Document> {
    let kept = texts(letters).into_iter().map(weight).collect::<SqlResult<Vec<_>>>()?;
    document.0.retain(|_, positions| {
        positions.retain(|position| kept.contains(&position.weight));
        !positions.is_empty()
    });
    Ok(document)
}

pub(super) fn of_array(lexemes: &Array) -> SqlResult<Document> {
    let entry = |lexeme: &Datum| match lexeme {
        Datum::Null => Err(SqlError::new(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "lexeme array may not contain nulls",
        )),
        _ => match as_str(lexeme)? {
            "" => Err(SqlError::new(
                SqlState("2200F"),
                "lexeme array may not contain empty strings",
            )),
            long if long.len() > LEXEME_SIZE_MAX => {
                Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "word is too long"))
            }
            lexeme => Ok((lexeme.to_owned(), Vec::new())),
        },
    };
    lexemes
        .elements
        .iter()
        .map(entry)
        .collect::<SqlResult<_>>()
        .map(Document)
}

/// Each lexeme with its positions and their weights.
pub(super) fn rows(document: Document) -> Vec<Vec<Datum>> {
    let row = |(lexeme, positions): (String, Vec<Position>)| {
        let list = |element, part: fn(&Position) -> Datum| match positions.is_empty() {
            true => Datum::Null,
            false => Datum::array(element, positions.iter().map(part).collect()),
        };
        vec![
            Datum::text(lexeme),
            list(oid::INT2, |one| Datum::Int2(one.at as i16)),
            list(oid::TEXT, |one| Datum::text(one.weight.letter().to_string())),
        ]
    };
    document.0.into_iter().map(row).collect()
}

pub(super) fn join(left: Question, connective: Connective, right: Question) -> SqlResult<Question> {
    Query::join_any(left.0, connective, right.0).map(Question)
}

/// Whether the first names every lexeme of the second.
pub(super) fn contains(outer: Question, inner: Question) -> bool {
    let known: BTreeSet<&String> = outer.0.iter().flat_map(Query::terms).map(|term| &term.lexeme).collect();
    inner
        .0
        .iter()
        .flat_map(Query::terms)
        .all(|term| known.contains(&term.lexeme))
}
