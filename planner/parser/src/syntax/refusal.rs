//! Turns a failure of the library into PostgreSQL 15's error. The library gives neither SQLSTATE nor hint, and version 18
//! gives a position to some errors that have none in 15. `tests/psql/grammar.sql` records them from the real server.

use super::library::Failure;
use super::transcript::Transcript;
use crate::errors::{error_near, position_at};
use crate::lexer::Lexeme;
use crate::too_deep;
use crate::{SqlError, SqlState};

/// Parts of the messages whose SQLSTATE is not 42601.
const CODES: &[(&str, SqlState)] = &[
    ("is no longer supported", SqlState::FEATURE_NOT_SUPPORTED),
    ("not yet implemented", SqlState::FEATURE_NOT_SUPPORTED),
    ("constraints cannot be", SqlState::FEATURE_NOT_SUPPORTED),
    ("cannot include schema elements", SqlState::FEATURE_NOT_SUPPORTED),
    ("current database cannot be changed", SqlState::FEATURE_NOT_SUPPORTED),
    ("only supported for ON DELETE", SqlState::FEATURE_NOT_SUPPORTED),
    ("CONSTRAINT TRIGGER is not supported", SqlState::FEATURE_NOT_SUPPORTED),
    ("aggregates cannot have output", SqlState::FEATURE_NOT_SUPPORTED),
    ("an ordered-set aggregate with", SqlState::FEATURE_NOT_SUPPORTED),
    ("not supported on recursive views", SqlState::FEATURE_NOT_SUPPORTED),
    ("column number must be in range", SqlState::INVALID_PARAMETER_VALUE),
    ("precision for type float", SqlState::INVALID_PARAMETER_VALUE),
    ("unrecognized partitioning strategy", SqlState::INVALID_PARAMETER_VALUE),
    ("unrecognized JSON encoding", SqlState::INVALID_PARAMETER_VALUE),
    ("only string constants are supported", SqlState::FEATURE_NOT_SUPPORTED),
    ("provided more than once", SqlState::DUPLICATE_OBJECT),
    ("frame start", SqlState::WINDOWING_ERROR),
    ("frame end", SqlState::WINDOWING_ERROR),
    ("role name", SqlState::RESERVED_NAME),
    ("out of memory", SqlState::OUT_OF_MEMORY),
    ("invalid memory alloc", SqlState::PROGRAM_LIMIT_EXCEEDED),
];

/// Parts of the messages that have no position in version 15.
const WITHOUT_POSITION: &[&str] = &[
    "constraints cannot be",
    "for hash partition must be specified",
    "not allowed with PROGRAM",
    "CONSTRAINT TRIGGER is not supported",
    "CREATE ASSERTION",
    "WITH TIES",
    "allowed in TABLE functions",
    "unrecognized partitioning strategy",
];

/// Parts of messages, and their hints.
const HINTS: &[(&str, &str)] = &[
    ("LIMIT #,#", "Use separate LIMIT and OFFSET clauses."),
    (
        "UNENCRYPTED PASSWORD",
        "Remove UNENCRYPTED to store the password in encrypted form instead.",
    ),
    (
        "unrecognized row security option",
        "Only PERMISSIVE or RESTRICTIVE policies are supported currently.",
    ),
    (
        "missing argument",
        "Use NONE to denote the missing argument of a unary operator.",
    ),
];

/// A failure of the library, placed among the client's tokens.
pub(super) struct Refusal {
    message: String,
    place: Place,
}

#[derive(Clone, Copy)]
enum Place {
    /// The index of a token.
    Token(usize),
    End,
    Nowhere,
}

impl Refusal {
    pub(super) fn new(failure: Failure, transcript: &Transcript) -> Self {
        let place = match failure.character {
            Some(character) => transcript.token_at(character).map_or(Place::End, Place::Token),
            None => Place::Nowhere,
        };
        Self {
            message: failure.message,
            place,
        }
    }

    /// Whether it points at a token before the one with this index.
    pub(super) fn precedes(&self, index: usize) -> bool {
        matches!(self.place, Place::Token(own) if own < index)
    }

    /// The error about the client's text.
    pub(super) fn into_error(self, text: &str, lexemes: &[Lexeme]) -> SqlError {
        // A message may quote a name of the client's, which must not be taken for its wording.
        let wording = self.message.split('"').next().unwrap_or_default();
        if wording.starts_with("memory exhausted") || wording.starts_with("stack depth") {
            return too_deep();
        }
        let bytes = match self.place {
            // Version 18 points at the clause, and version 15 at its count.
            Place::Token(index) if wording.starts_with("multiple OFFSET") || wording.starts_with("multiple LIMIT") => {
                let keywords = if lexemes[index].word() == Some("fetch") { 2 } else { 1 };
                lexemes.get(index + keywords).map(Lexeme::bytes)
            }
            Place::Token(index) => Some(lexemes[index].bytes()),
            Place::End => Some(text.len()..text.len()),
            Place::Nowhere => None,
        };
        // These quote a token, which has to be spelled as the client wrote it.
        let quoting = self.message.split_once(" at or near \"");
        if let (Some((problem, _)), Some(bytes)) = (quoting, &bytes) {
            return error_near(problem, text, bytes.clone());
        }
        let says = |part: &str| wording.contains(part);
        let code = CODES.iter().find(|(part, _)| says(part));
        let has_position = !WITHOUT_POSITION.iter().copied().any(says);
        let position = bytes
            .filter(|_| has_position)
            .map(|bytes| position_at(text, bytes.start));
        let error = SqlError::new(code.map_or(SqlState::SYNTAX_ERROR, |(_, code)| *code), &self.message).at(position);
        match HINTS.iter().find(|(part, _)| says(part)) {
            Some((_, hint)) => error.hint(*hint),
            None => error,
        }
    }
}
