//! An estimate of the memory that a long statement takes from its text to its plan, made before any of it is allocated.

use crate::SqlResult;
use crate::types::size;

/// Shorter texts fit into the headroom of the memory budget.
const ESTIMATED_BYTES_MIN: usize = 64 << 10;

/// Measured on long VALUES and IN lists: a token, its nodes in both syntax trees, and its bound and compiled forms.
const TOKEN_BYTES: usize = 550;

/// Measured on long literals: the copies of the text that the same steps make.
const TEXT_COPIES: usize = 6;

/// Checks that the node has memory for a statement.
///
/// # Errors
/// 53200
pub(crate) fn check(sql: &str) -> SqlResult<()> {
    if sql.len() < ESTIMATED_BYTES_MIN {
        return Ok(());
    }
    size::admit(TEXT_COPIES * sql.len() + TOKEN_BYTES * token_count(sql)).map(drop)
}

/// About how many tokens a text has. A quoted string or a comment is one, and an unterminated one runs to the end.
fn token_count(mut rest: &str) -> usize {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut count = 0;
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        rest = match first {
            '\'' | '"' => behind(after, &rest[..1]),
            'e' | 'E' if after.starts_with('\'') => behind_escaped(&after[1..]),
            '-' if after.starts_with('-') => behind(after, "\n"),
            '/' if after.starts_with('*') => behind(after, "*/"),
            '$' => match after.trim_start_matches(is_word).strip_prefix('$') {
                Some(body) => behind(body, &rest[..rest.len() - body.len()]),
                None => after,
            },
            _ if is_word(first) => after.trim_start_matches(is_word),
            _ => after,
        }
        .trim_start();
        count += 1;
    }
    count
}

fn behind<'a>(text: &'a str, end: &str) -> &'a str {
    text.split_once(end).map_or("", |(_, rest)| rest)
}

/// What follows a string in which a backslash escapes the next character.
fn behind_escaped(text: &str) -> &str {
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c == '\'' || (c == '\\' && chars.next().is_none()) {
            break;
        }
    }
    chars.as_str()
}
