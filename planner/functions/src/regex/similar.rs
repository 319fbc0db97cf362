//! SIMILAR TO: SQL's patterns turned into regular expressions (PostgreSQL manual, section 9.7.2).

use std::iter::Peekable;

use crate::text::like::escape_character;
use crate::{SqlError, SqlResult, SqlState};

/// A character of a pattern.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Token {
    Plain(char),
    Escaped(char),
}

/// `similar_to_escape(pattern [, escape])`: the regular expression of an SQL pattern. The escape character before a double
/// quote, twice, divides the pattern in three for `substring(… SIMILAR …)`.
pub fn to_regex(pattern: &str, escape: Option<&str>) -> SqlResult<String> {
    let escape = escape_character(escape.unwrap_or("\\").chars())?;
    let mut chars = pattern.chars();
    let next_token = || match chars.next()? {
        c if Some(c) == escape => chars.next().map(Token::Escaped),
        c => Some(Token::Plain(c)),
    };
    let mut tokens = std::iter::from_fn(next_token).peekable();
    let mut sections = vec![section(&mut tokens)];
    while tokens.next().is_some() {
        sections.push(section(&mut tokens));
    }
    // The groups make `^` and `$` apply to all branches. The first of several takes as little as it can.
    match sections.as_slice() {
        [all] => Ok(format!("^(?:{all})$")),
        [before, wanted] => Ok(format!("^(?:{before}){{1,1}}?({wanted})$")),
        [before, wanted, after] => Ok(format!("^(?:{before}){{1,1}}?({wanted}){{1,1}}(?:{after})$")),
        _ => Err(SqlError::new(
            SqlState::INVALID_USE_OF_ESCAPE_CHARACTER,
            "SQL regular expression may not contain more than two escape-double-quote separators",
        )),
    }
}

/// Translates up to the next separator.
fn section(tokens: &mut Peekable<impl Iterator<Item = Token>>) -> String {
    let mut out = String::new();
    while let Some(token) = tokens.next_if(|&token| token != Token::Escaped('"')) {
        match token {
            Token::Plain('%') => out.push_str(".*"),
            Token::Plain('_') => out.push('.'),
            Token::Plain('(') => out.push_str("(?:"),
            Token::Plain('[') => bracket(tokens, &mut out),
            Token::Escaped(c) | Token::Plain(c @ ('\\' | '.' | '^' | '$')) => out.extend(['\\', c]),
            Token::Plain(c) => out.push(c),
        }
    }
    out
}

/// Copies a bracket expression, in which `%` and `_` are ordinary. It may start with `]` and hold classes like `[:digit:]`.
fn bracket(tokens: &mut Peekable<impl Iterator<Item = Token>>, out: &mut String) {
    out.push('[');
    for c in ['^', ']'] {
        out.extend(tokens.next_if_eq(&Token::Plain(c)).map(|_| c));
    }
    let mut depth = 1;
    while depth > 0
        && let Some(token) = tokens.next()
    {
        match token {
            Token::Escaped(c) | Token::Plain(c @ '\\') => out.extend(['\\', c]),
            Token::Plain(c) => {
                let opens_class = c == '[' && matches!(tokens.peek(), Some(Token::Plain(':' | '.' | '=')));
                depth += i32::from(opens_class) - i32::from(c == ']');
                out.push(c);
            }
        }
    }
}
