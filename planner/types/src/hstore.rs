//! The type `hstore`: a map from text to text or NULL.
//!
//! A value is held as a `jsonb` object of strings and nulls, whose keys sort as `hstore` prints them. This is a stored format.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

use storage::{Datum, JsonBuilder};

use crate::invalid::mismatch;
use crate::number::is_space;
use crate::{SqlError, SqlResult, SqlState};

/// Keys with their values, in the order in which they are printed or were given.
pub type Pairs<T> = Vec<(T, Option<T>)>;

/// The pairs of a value.
///
/// # Errors
/// XX000 if it is no `hstore`.
pub fn pairs(value: &Datum) -> SqlResult<Pairs<&str>> {
    match value {
        Datum::Jsonb(object) => Ok(object
            .view()
            .members()
            .map(|(key, value)| (key, value.as_str()))
            .collect()),
        other => Err(mismatch("hstore", other)),
    }
}

/// The value of some pairs. Of those with the same key, the first counts.
///
/// # Errors
/// 54000 if it is too large.
pub fn datum<T: AsRef<str>>(pairs: &[(T, Option<T>)]) -> SqlResult<Datum> {
    let distinct: BTreeMap<&str, Option<&T>> = pairs.iter().rev().fold(BTreeMap::new(), |mut all, (key, value)| {
        all.insert(key.as_ref(), value.as_ref());
        all
    });
    let mut builder = JsonBuilder::new();
    builder.begin_object();
    for (key, value) in distinct {
        builder.key(key);
        match value {
            Some(value) => builder.string(value.as_ref()),
            None => builder.null(),
        }
    }
    builder.end();
    Ok(Datum::Jsonb(builder.finish()?))
}

pub(crate) fn parse(text: &str) -> SqlResult<Pairs<String>> {
    let (mut input, mut pairs) = (text.chars().peekable(), Vec::new());
    let invalid = || {
        SqlError::new(
            SqlState::SYNTAX_ERROR,
            format!("invalid input syntax for type hstore: \"{text}\""),
        )
    };
    while after_blanks(&mut input).is_some() {
        let (key, _) = word(&mut input, '=').ok_or_else(invalid)?;
        after_blanks(&mut input);
        if (input.next(), input.next()) != (Some('='), Some('>')) {
            return Err(invalid());
        }
        let (value, is_quoted) = word(&mut input, ',').ok_or_else(invalid)?;
        pairs.push((key, (is_quoted || !value.eq_ignore_ascii_case("null")).then_some(value)));
        after_blanks(&mut input);
        if input.next().is_some_and(|next| next != ',') {
            return Err(invalid());
        }
    }
    Ok(pairs)
}

fn after_blanks(input: &mut Peekable<Chars<'_>>) -> Option<char> {
    while input.next_if(|letter| is_space(*letter)).is_some() {}
    input.peek().copied()
}

/// A key or a value, and whether it is quoted. Without quotes it runs up to a blank or to `end`.
fn word(input: &mut Peekable<Chars<'_>>, end: char) -> Option<(String, bool)> {
    after_blanks(input)?;
    let (is_quoted, mut word) = (input.next_if_eq(&'"').is_some(), String::new());
    while let Some(letter) = input.next_if(|letter| {
        if is_quoted {
            *letter != '"'
        } else {
            *letter != end && !is_space(*letter)
        }
    }) {
        word.push(if letter == '\\' { input.next()? } else { letter });
    }
    let is_whole = if is_quoted {
        input.next().is_some()
    } else {
        !word.is_empty()
    };
    is_whole.then_some((word, is_quoted))
}

pub(crate) fn write(pairs: &Pairs<&str>, out: &mut String) {
    let quote = |text: &str, out: &mut String| {
        out.push('"');
        text.chars()
            .for_each(|letter| out.extend(matches!(letter, '"' | '\\').then_some('\\').into_iter().chain([letter])));
        out.push('"');
    };
    for (at, (key, value)) in pairs.iter().enumerate() {
        out.push_str(if at == 0 { "" } else { ", " });
        quote(key, out);
        out.push_str("=>");
        match value {
            Some(value) => quote(value, out),
            None => out.push_str("NULL"),
        }
    }
}

/// The number of pairs, then each key and value after its length, which is -1 for NULL.
pub(crate) fn send(pairs: &Pairs<&str>, out: &mut Vec<u8>) {
    out.extend((pairs.len() as i32).to_be_bytes());
    for text in pairs.iter().flat_map(|(key, value)| [Some(*key), *value]) {
        out.extend(text.map_or(-1, |text| text.len() as i32).to_be_bytes());
        out.extend(text.unwrap_or_default().bytes());
    }
}

pub(crate) fn receive(mut bytes: &[u8]) -> Option<Pairs<&str>> {
    fn number(bytes: &mut &[u8]) -> Option<i32> {
        Some(i32::from_be_bytes(bytes.split_off(..4)?.try_into().ok()?))
    }
    fn text<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a str>> {
        let Ok(length) = usize::try_from(number(bytes)?) else {
            return Some(None);
        };
        std::str::from_utf8(bytes.split_off(..length)?)
            .ok()
            .filter(|text| !text.contains('\0'))
            .map(Some)
    }
    let count = u32::try_from(number(&mut bytes)?).ok()?;
    let pairs = (0..count)
        .map(|_| Some((text(&mut bytes)??, text(&mut bytes)?)))
        .collect::<Option<_>>()?;
    bytes.is_empty().then_some(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_binary_form_comes_back_and_a_cut_one_is_refused() {
        let (pairs, mut bytes) = (vec![("a", Some("é")), ("bb", None)], Vec::new());
        send(&pairs, &mut bytes);
        assert_eq!(receive(&bytes), Some(pairs));
        assert!((0..bytes.len()).all(|length| receive(&bytes[..length]).is_none()));
    }
}
