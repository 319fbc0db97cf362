//! Errors: a syntax error is what PostgreSQL's grammar refuses (see `syntax`); what sqlparser does not read
//! beyond that is PostgreSQL's all the same, and refused as not supported.
//!
//! sqlparser names the place in its message only (`… at Line: 1, Column: 8`) and tries alternatives, the last of which
//! may have failed early; so the place is the furthest of what it names and what the dialect saw.

use std::ops::Range;

use sqlparser::parser::ParserError;
use sqlparser::tokenizer::Location;

use super::dialect::CambiumDialect;
use super::{lexer, too_deep, unsupported};
use crate::{SqlError, SqlState};

/// 42601 for the token at these bytes.
pub(crate) fn syntax_error(text: &str, token: Range<usize>) -> SqlError {
    error_near("syntax error", text, token)
}

/// 42601 for a problem with the token at these bytes.
pub(crate) fn error_near(problem: &str, text: &str, token: Range<usize>) -> SqlError {
    let position = position_at(text, token.start);
    let message = format!("{problem} at or near \"{}\"", &text[token]);
    SqlError::new(SqlState::SYNTAX_ERROR, message).at(Some(position))
}

/// The one-based character position of a byte.
pub(crate) fn position_at(text: &str, byte: usize) -> u32 {
    text[..byte].chars().count() as u32 + 1
}

/// The error for a statement of PostgreSQL's that the parser does not read.
pub(crate) fn unread(text: &str, error: &ParserError, dialect: &CambiumDialect) -> SqlError {
    let message = match error {
        ParserError::RecursionLimitExceeded => return too_deep(),
        ParserError::ParserError(message) | ParserError::TokenizerError(message) => message,
    };
    let named = location_in(message).unwrap_or(Location { line: 0, column: 0 });
    unread_at(text, named.max(dialect.furthest()))
}

/// As [`unread`], where the place is known: the statement or clause by its name, or else the token there.
pub(crate) fn unread_at(text: &str, at: Location) -> SqlError {
    if let Some(what) = unsupported::named(text) {
        return SqlError::unsupported(what);
    }
    let byte = byte_of(text, at);
    let rest = byte.and_then(|byte| lexer::read(&text[byte..], lexer::Origin::Stored).0.into_iter().next());
    match (byte, rest) {
        (Some(byte), Some(lexeme)) => {
            let position = text[..byte + lexeme.start].chars().count() as u32 + 1;
            let token = &text[byte + lexeme.start..byte + lexeme.end];
            SqlError::unsupported(format!("this use of \"{token}\"")).at(Some(position))
        }
        _ => SqlError::unsupported("this form of the statement"),
    }
}

/// The character position of a line and column; `None` past the end.
pub(crate) fn position_of(text: &str, at: Location) -> Option<u32> {
    byte_of(text, at).map(|byte| text[..byte].chars().count() as u32 + 1)
}

/// Byte of a line and column; `None` past the end.
fn byte_of(text: &str, at: Location) -> Option<usize> {
    if at.line == 0 {
        return None;
    }
    let line_start = match at.line {
        1 => 0,
        line => text.match_indices('\n').nth(line as usize - 2)?.0 + 1,
    };
    let (offset, _) = text[line_start..].char_indices().nth(at.column as usize - 1)?;
    Some(line_start + offset)
}

/// The place in `… at Line: 1, Column: 8`.
fn location_in(message: &str) -> Option<Location> {
    let (_, tail) = message.rsplit_once("at Line: ")?;
    let (line, column) = tail.split_once(", Column: ")?;
    Some(Location {
        line: line.trim().parse().ok()?,
        column: column.trim().parse().ok()?,
    })
}
