//! The token grammar of dates, times and intervals, as a regular expression.

use std::sync::LazyLock;

use regex::Regex;

use super::numeral::split_digits;
use super::{Fault, token};
use crate::number::is_space;

/// A token of a text in lower case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token<'a> {
    /// Digits, perhaps with a fraction: `1999`, `6.25`, `.5`.
    Number(&'a str),
    /// Digits with colons: `04:05:06.7`.
    Clock(&'a str),
    /// Pieces joined by punctuation: `1999-01-08`, `8/jan/99`, `040506-08`, `europe/oslo`, `utc+3`.
    Compound(&'a str),
    /// Letters.
    Word(&'a str),
    /// Digits after a sign, with any colons, points and hyphens: `-08:00`, `+1-2`, `- 1.5`.
    Signed(Sign, &'a str),
    /// Letters after a sign: `-infinity`.
    SignedWord(Sign, &'a str),
}

/// A sign as written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    Plus,
    Minus,
}

/// Most tokens of a text.
const TOKENS_MAX: usize = 25;
/// Most bytes of all tokens together, counting one separator for each.
const BYTES_MAX: usize = 153;

/// The extent of the next token: that of the first alternative that matches.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?x-u) ^(?:
          \d+ : [\d:.]*                                                          # 4:05:06.7
        | \d+ (?: -\d+ (?:-[\d-]*)? | /\d+ (?:/[\d/]*)? | \.\d+ (?:\.[\d.]*)? )  # 1999-1-8, 1/8, 6.25
        | \d+ (?: -[a-z\d-]* | /[a-z\d/]* | \.[a-z\d.]* )?                       # 8-jan-99, 1999
        | \. \d*                                                                 # .5
        | [a-z]+ (?: [-/.+\d] [-/.+_:a-z\d]* )?                                  # jan, jan-8-99, etc/gmt+2
        | [+-] \s* (?: \d [\d:.-]* | [a-z]+ )                                    # -08:00, -infinity
    )";
    Regex::new(pattern).expect("the pattern is valid")
});

/// The token of a match, and the count of bytes that it takes.
fn classify(text: &str) -> (Token<'_>, usize) {
    let signed = |sign| match text[1..].trim_start() {
        body if body.as_bytes()[0].is_ascii_digit() => Token::Signed(sign, body),
        body => Token::SignedWord(sign, body),
    };
    let token = match text.as_bytes()[0] {
        b'+' => signed(Sign::Plus),
        b'-' => signed(Sign::Minus),
        b'.' => Token::Number(text),
        b'0'..=b'9' => match split_digits(text).1.as_bytes() {
            [] => Token::Number(text),
            [b':', ..] => Token::Clock(text),
            [b'.', decimals @ ..] if !decimals.is_empty() && decimals.iter().all(u8::is_ascii_digit) => {
                Token::Number(text)
            }
            _ => Token::Compound(text),
        },
        _ => match text.split_at(text.bytes().take_while(u8::is_ascii_alphabetic).count()) {
            (_, "") => Token::Word(text),
            // Digits and `+` continue the name of a zone (`est5edt`), but not a keyword (`j2451187`).
            (word, rest) if !rest.starts_with(['-', '/', '.']) && token::lookup(word).is_some() => {
                return (Token::Word(word), word.len());
            }
            _ => Token::Compound(text),
        },
    };
    (token, text.len())
}

fn is_separator(c: char) -> bool {
    is_space(c) || c.is_ascii_punctuation() && !matches!(c, '+' | '-' | '.')
}

/// Splits a text in lower case into tokens.
pub fn tokenize(text: &str) -> Result<Vec<Token<'_>>, Fault> {
    let mut tokens = Vec::new();
    let mut size = 0;
    let mut rest = text.trim_start_matches(is_separator);
    while !rest.is_empty() {
        let (token, length) = classify(TOKEN.find(rest).ok_or(Fault::Format)?.as_str());
        size += 1 + match token {
            Token::Signed(_, body) | Token::SignedWord(_, body) => 1 + body.len(),
            Token::Number(_) | Token::Clock(_) | Token::Compound(_) | Token::Word(_) => length,
        };
        tokens.push(token);
        if tokens.len() > TOKENS_MAX || size > BYTES_MAX {
            return Err(Fault::Format);
        }
        rest = rest[length..].trim_start_matches(is_separator);
    }
    Ok(tokens)
}
