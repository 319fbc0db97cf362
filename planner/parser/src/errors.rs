//! Errors: a syntax error is what PostgreSQL's grammar refuses (see [`super::grammar`]); what sqlparser does not read
//! beyond that is PostgreSQL's all the same, and refused as not supported.
//!
//! sqlparser names the place in its message only (`… at Line: 1, Column: 8`) and tries alternatives, the last of which
//! may have failed early; so the place is the furthest of what it names and what the dialect saw.

use sqlparser::parser::ParserError;
use sqlparser::tokenizer::Location;

use super::dialect::CambiumDialect;
use super::lexer::Lexeme;
use super::{lexer, too_deep, unsupported};
use crate::{SqlError, SqlState};

/// The error for a token that PostgreSQL's grammar does not have there; `None` is the end of the text.
pub(crate) fn refused(text: &str, at: Option<&Lexeme>) -> SqlError {
    let (what, byte) = match at {
        Some(lexeme) => (
            format!("at or near \"{}\"", &text[lexeme.start..lexeme.end]),
            lexeme.start,
        ),
        None => ("at end of input".to_owned(), text.len()),
    };
    let position = text[..byte].chars().count() as u32 + 1;
    SqlError::new(SqlState::SYNTAX_ERROR, format!("syntax error {what}")).at(Some(position))
}

/// The error for a statement of PostgreSQL's that the parser does not read.
pub(crate) fn unread(text: &str, error: &ParserError, dialect: &CambiumDialect) -> SqlError {
    let message = match error {
        ParserError::RecursionLimitExceeded => return too_deep(),
        ParserError::ParserError(message) | ParserError::TokenizerError(message) => message,
    };
    if let Some(message) = message.strip_prefix('\u{1}') {
        return special(text, message);
    }
    let named = location_in(message).unwrap_or(Location { line: 0, column: 0 });
    unread_at(text, named.max(dialect.furthest()))
}

/// As [`unread`], where the place is known: the statement or clause by its name, or else the token there.
pub(crate) fn unread_at(text: &str, at: Location) -> SqlError {
    if let Some(what) = unsupported::named(text) {
        return SqlError::unsupported(what);
    }
    let byte = byte_of(text, at);
    let rest = byte.and_then(|byte| lexer::read(&text[byte..]).0.into_iter().next());
    match (byte, rest) {
        (Some(byte), Some(lexeme)) => {
            let position = text[..byte + lexeme.start].chars().count() as u32 + 1;
            let token = &text[byte + lexeme.start..byte + lexeme.end];
            SqlError::unsupported(format!("this use of \"{token}\"")).at(Some(position))
        }
        _ => SqlError::unsupported("this form of the statement"),
    }
}

/// Errors our own hooks raise: `0A000 line column what`, or `22023 0 0 message`.
fn special(text: &str, message: &str) -> SqlError {
    let mut parts = message.splitn(4, ' ');
    let code = parts.next();
    let mut number = || parts.next().and_then(|part| part.parse().ok()).unwrap_or(0);
    let at = Location {
        line: number(),
        column: number(),
    };
    let position = byte_of(text, at).map(|byte| text[..byte].chars().count() as u32 + 1);
    let said = parts.next().unwrap_or_default();
    let error = match code {
        Some("22023") => SqlError::new(SqlState::INVALID_PARAMETER_VALUE, said),
        _ => SqlError::unsupported(said),
    };
    error.at(position)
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
