//! Cuts text into tokens, as PostgreSQL's default parser does (manual, section 12.5).

use std::sync::LazyLock;

use regex::Regex;

use crate::types::search::LEXEME_SIZE_MAX;

/// A part of a text that gets a position.
pub(super) struct Token<'a> {
    pub(super) text: &'a str,
    /// Whether it has only letters and hyphens, and so goes to the stemmer.
    pub(super) is_word: bool,
}

struct Patterns {
    markup: Regex,
    email: Regex,
    url: Regex,
    number: Regex,
    path: Regex,
    compound: Regex,
}

const HOST: &str = r"[A-Za-z0-9]+(?:[._-][A-Za-z0-9]+)*\.[A-Za-z]{2,}(?::[0-9]+)?";

static PATTERNS: LazyLock<Patterns> = LazyLock::new(|| {
    let at_start = |pattern: &str| Regex::new(&format!("^(?:{pattern})")).expect("the pattern is valid");
    Patterns {
        markup: at_start(
            r"(?is:<script\b.*?</script>|<style\b.*?</style>)|</?[A-Za-z!?][^<>]*>|&#?[A-Za-z0-9]+;|[A-Za-z]+://",
        ),
        email: at_start(&format!(r"[A-Za-z0-9]+(?:[._-][A-Za-z0-9]+)*@{HOST}")),
        url: at_start(&format!(r#"{HOST}(?:/[!-~&&[^<>"\\^`{{|}}]]+)?"#)),
        number: at_start(r"[0-9]+(?:\.[0-9]+){2,}|[+-]?[0-9]+(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?"),
        path: at_start(
            r"(?:[A-Za-z][A-Za-z0-9]*[./]|[0-9]+/|~?/)[A-Za-z0-9_][A-Za-z0-9_-]*(?:[./][A-Za-z0-9_][A-Za-z0-9_-]*)*",
        ),
        compound: at_start(r"(?:[0-9]*\p{Alphabetic}[\p{Alphabetic}0-9]*-)+[0-9]*\p{Alphabetic}[\p{Alphabetic}0-9]*"),
    }
});

/// Calls `found` with each token. A URL and a hyphenated word are followed by their parts.
pub(super) fn scan<'a>(mut text: &'a str, mut found: impl FnMut(Token<'a>)) {
    while let Some(first) = text.chars().next() {
        let may_begin = first.is_alphanumeric() || "<&+-/~".contains(first);
        let size = if may_begin { token(text, &mut found) } else { 0 };
        text = &text[size.max(first.len_utf8())..];
    }
}

/// Reports what a text begins with, and returns its size.
fn token<'a>(text: &'a str, found: &mut impl FnMut(Token<'a>)) -> usize {
    let word = |text: &'a str| Token {
        text,
        is_word: !text.contains(|letter: char| letter.is_ascii_digit()),
    };
    let other = |text| Token { text, is_word: false };
    let (run, after) = text.split_at(
        text.find(|letter: char| !letter.is_alphanumeric())
            .unwrap_or(text.len()),
    );
    if !run.is_empty() && !after.starts_with(['.', '-', '_', '@', '/', ':', '+']) {
        found(word(run));
        return run.len();
    }
    // A longer token is dropped anyway, and a bound keeps the time linear.
    let end = (0..=text.len().min(LEXEME_SIZE_MAX + 4))
        .rev()
        .find(|end| text.is_char_boundary(*end))
        .unwrap_or(0);
    let starting = |pattern: &Regex| pattern.find(&text[..end]).map(|hit| &text[..hit.end()]);
    let is_whole = |hit: &&str| !text[hit.len()..].starts_with(char::is_alphanumeric);
    if let Some(markup) = starting(&PATTERNS.markup) {
        return markup.len();
    }
    if let Some(email) = starting(&PATTERNS.email).filter(is_whole) {
        found(other(email));
        return email.len();
    }
    if let Some(url) = starting(&PATTERNS.url).filter(is_whole) {
        found(other(url));
        if let Some(slash) = url.find('/') {
            found(other(&url[..slash]));
            found(other(&url[slash..]));
        }
        return url.len();
    }
    let number = starting(&PATTERNS.number).filter(|number| number.len() >= run.len());
    if let Some(hit) = starting(&PATTERNS.path).or(number) {
        found(other(hit));
        return hit.len();
    }
    let compound = starting(&PATTERNS.compound);
    compound.into_iter().for_each(|whole| found(word(whole)));
    let hit = compound.unwrap_or(run);
    hit.split('-')
        .filter(|part| !part.is_empty())
        .for_each(|part| found(word(part)));
    hit.len()
}
