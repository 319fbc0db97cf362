//! LIKE and ILIKE: `%` is any run of characters, `_` one, and a backslash takes the next character literally.

use crate::{SqlError, SqlResult, SqlState};

/// `text LIKE pattern`
pub fn matches(text: &str, pattern: &str) -> SqlResult<bool> {
    find(text.as_bytes(), pattern.as_bytes(), true, |a, b| a == b)
}

/// `text ILIKE pattern`
pub fn matches_any_case(text: &str, pattern: &str) -> SqlResult<bool> {
    find(text.as_bytes(), pattern.as_bytes(), true, |a, b| {
        a.eq_ignore_ascii_case(&b)
    })
}

/// `bytes LIKE pattern`
pub fn matches_bytes(bytes: &[u8], pattern: &[u8]) -> SqlResult<bool> {
    find(bytes, pattern, false, |a, b| a == b)
}

fn dangling_escape() -> SqlError {
    SqlError::new(
        SqlState::INVALID_ESCAPE_SEQUENCE,
        "LIKE pattern must not end with escape character",
    )
}

/// Matches with one point to go back to: only the last `%` can ever need to take more.
fn find(text: &[u8], pattern: &[u8], utf8: bool, equal: impl Fn(u8, u8) -> bool) -> SqlResult<bool> {
    let (mut t, mut p) = (0, 0);
    // Where to resume: the pattern after the last `%`, and the text it last gave to it.
    let mut resume: Option<(usize, usize)> = None;
    loop {
        let step = match pattern.get(p) {
            Some(b'%') => {
                p += 1;
                resume = Some((p, t));
                if p == pattern.len() {
                    return Ok(true);
                }
                continue;
            }
            Some(b'_') if t < text.len() => {
                t = next(text, t, utf8);
                p += 1;
                true
            }
            Some(b'\\') => match pattern.get(p + 1) {
                // The pattern is only looked at as far as the text leads.
                None if t < text.len() => return Err(dangling_escape()),
                Some(&byte) if t < text.len() && equal(text[t], byte) => {
                    t += 1;
                    p += 2;
                    true
                }
                _ => false,
            },
            Some(&byte) if byte != b'_' && t < text.len() && equal(text[t], byte) => {
                t += 1;
                p += 1;
                true
            }
            None if t == text.len() => return Ok(true),
            _ => false,
        };
        if step {
            continue;
        }
        match resume {
            Some((after, given)) if given < text.len() => {
                let given = next(text, given, utf8);
                resume = Some((after, given));
                (t, p) = (given, after);
            }
            _ => return Ok(false),
        }
    }
}

/// Start of the next character.
fn next(text: &[u8], at: usize, utf8: bool) -> usize {
    let mut at = at + 1;
    while utf8 && text.get(at).is_some_and(|byte| byte & 0xc0 == 0x80) {
        at += 1;
    }
    at
}

/// `pattern ESCAPE escape`: the same pattern with a backslash as its escape character.
pub fn with_escape(pattern: &str, escape: &str) -> SqlResult<String> {
    let escape = escape_character(escape.chars())?;
    Ok(respell(pattern.chars(), escape, '\\').collect())
}

/// As [`with_escape`], for bytea.
pub fn bytes_with_escape(pattern: &[u8], escape: &[u8]) -> SqlResult<Vec<u8>> {
    let escape = escape_character(escape.iter().copied())?;
    Ok(respell(pattern.iter().copied(), escape, b'\\').collect())
}

/// The character of an ESCAPE clause; `None` if it is empty.
pub fn escape_character<T>(mut clause: impl Iterator<Item = T>) -> SqlResult<Option<T>> {
    match (clause.next(), clause.next()) {
        (escape, None) => Ok(escape),
        (_, Some(_)) => Err(
            SqlError::new(SqlState::INVALID_ESCAPE_SEQUENCE, "invalid escape string")
                .hint("Escape string must be empty or one character."),
        ),
    }
}

/// Puts a backslash in place of each escape, and before each backslash that was an ordinary character.
fn respell<T: Copy + PartialEq>(
    mut pattern: impl Iterator<Item = T>,
    escape: Option<T>,
    backslash: T,
) -> impl Iterator<Item = T> {
    let units = std::iter::from_fn(move || {
        Some(match pattern.next()? {
            c if Some(c) == escape => [Some(backslash), pattern.next()],
            c if c == backslash => [Some(backslash), Some(c)],
            c => [Some(c), None],
        })
    });
    units.flatten().flatten()
}
