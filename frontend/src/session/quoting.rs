//! The setting `backslash_quote`, which guards against clients that escape quotes without regard to their encoding.
//!
//! In some encodings the second byte of a character can be 0x5c. A backslash that a client puts before a quote can then become
//! part of the preceding character, and the quote ends the string. So `\'` is rejected in those encodings.

use planner::parse::lexer;
use planner::{SqlError, SqlResult, SqlState};

use super::Session;

/// PostgreSQL's encodings whose multibyte characters may contain ASCII bytes.
const UNSAFE_ENCODINGS: [&str; 5] = ["SJIS", "BIG5", "GBK", "UHC", "GB18030"];

impl Session {
    /// Checks the text of a client's query. Called before the plan cache, which does not parse it.
    ///
    /// # Errors
    /// 22P06 for `\'` in an escape string, unless `backslash_quote` allows it.
    pub fn check_backslash_quote(&self, text: &str) -> SqlResult<()> {
        let encoding = self.shared.settings.lock().current().style.encoding;
        if !UNSAFE_ENCODINGS.contains(&encoding.name())
            || !text.contains("\\'")
            || self.shared.show("backslash_quote").as_deref() == Some("on")
        {
            return Ok(());
        }
        // A text that cannot be tokenized gets its error from the parser.
        let lexemes = lexer::tokenize(text).unwrap_or_default();
        let Some(found) = lexemes.iter().find(|lexeme| escapes_a_quote(&text[lexeme.bytes()])) else {
            return Ok(());
        };
        let position = text[..found.bytes().start].chars().count() as u32 + 1;
        let message = "unsafe use of \\' in a string literal";
        Err(SqlError::new(SqlState::NONSTANDARD_USE_OF_ESCAPE_CHARACTER, message)
            .hint("Use '' to write quotes in strings. \\' is insecure in client-only encodings.")
            .at(Some(position)))
    }
}

fn escapes_a_quote(token: &str) -> bool {
    token.starts_with(['e', 'E']) && token.replace("\\\\", "").contains("\\'")
}
