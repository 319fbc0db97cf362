//! The setting `quote_all_identifiers`, which `pg_dump --quote-all-identifiers` turns on.
//!
//! The server prints keywords in upper case and quotes every name that is not a plain lower-case word. So the setting can be
//! applied to finished SQL text, and the printers need not know of it.

use crate::ident::quote_ident;
use crate::session::SessionFacts;

/// Unreserved keywords that continue the name of a type, as in `time without time zone`.
const TYPE_WORDS: [&str; 9] = [
    "varying", "without", "zone", "year", "month", "day", "hour", "minute", "second",
];

/// Returns SQL text that the server printed, with all identifiers quoted if the session asks for it.
pub fn as_session_quotes<S: SessionFacts + ?Sized>(session: &S, sql: String) -> String {
    match session.setting("quote_all_identifiers").as_deref() {
        Some("on") => quote_all(&sql),
        _ => sql,
    }
}

fn quote_all(sql: &str) -> String {
    let mut quoted = String::with_capacity(sql.len());
    let (mut rest, mut follows_syntax) = (sql, false);
    while let Some(first) = rest.chars().next() {
        let token;
        (token, rest) = rest.split_at(token_size(first, rest));
        if first.is_ascii_lowercase() || first == '_' {
            follows_syntax = quote_ident(token) != token
                || (follows_syntax && TYPE_WORDS.contains(&token))
                || (token == "double" && rest.starts_with(" precision"))
                || quoted.ends_with("EXTRACT(");
            if !follows_syntax {
                quoted.extend(["\"", token, "\""]);
                continue;
            }
        } else if !(first.is_ascii_digit() || matches!(first, ' ' | '(' | ')')) {
            follows_syntax = false;
        }
        quoted.push_str(token);
    }
    quoted
}

/// The bytes of the word, number, quoted text or single sign that a text begins with.
fn token_size(first: char, text: &str) -> usize {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let word_size = |text: &str| text.find(|c| !is_word(c)).unwrap_or(text.len());
    let delimiter = match first {
        // A doubled quote reads as two quoted texts, which is as good.
        '\'' | '"' => &text[..1],
        '$' if text[1 + word_size(&text[1..])..].starts_with('$') => &text[..word_size(&text[1..]) + 2],
        _ if is_word(first) => return word_size(text),
        _ => return first.len_utf8(),
    };
    let inner_size = text[delimiter.len()..].find(delimiter);
    inner_size.map_or(text.len(), |size| size + 2 * delimiter.len())
}
