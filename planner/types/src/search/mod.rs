//! The types of full-text search. A `tsvector` or `tsquery` is held as its text in normal form, which is a stored format.

pub(crate) mod binary;
mod document;
mod query;

pub use document::{Document, POSITION_MAX, Position, Weight};
pub use query::{Connective, Query, Term};

use crate::number::is_space;
use crate::{SqlError, SqlResult, SqlState};

/// The most bytes of a lexeme.
pub const LEXEME_SIZE_MAX: usize = 2046;

/// The OID and name of each configuration.
pub const CONFIGURATIONS: [(u32, &str); 18] = [
    (3748, "simple"),
    (13152, "arabic"),
    (13160, "danish"),
    (13162, "dutch"),
    (13164, "english"),
    (13166, "finnish"),
    (13168, "french"),
    (13170, "german"),
    (13172, "greek"),
    (13176, "hungarian"),
    (13182, "italian"),
    (13188, "norwegian"),
    (13190, "portuguese"),
    (13192, "romanian"),
    (13194, "russian"),
    (13198, "spanish"),
    (13200, "swedish"),
    (13204, "turkish"),
];

/// The configuration of a name, which may be quoted or qualified.
///
/// # Errors
/// 0A000 for one that only PostgreSQL has.
pub fn configuration(name: &str) -> SqlResult<Option<u32>> {
    let name = crate::ident::take(crate::ident::without_catalog(name)).0;
    let lacking = [
        "armenian",
        "basque",
        "catalan",
        "hindi",
        "indonesian",
        "irish",
        "lithuanian",
        "nepali",
        "serbian",
        "tamil",
        "yiddish",
    ];
    if lacking.contains(&&*name) {
        return Err(SqlError::unsupported(format_args!(
            "text search configuration \"{name}\""
        )));
    }
    Ok(CONFIGURATIONS
        .iter()
        .find(|(_, known)| *known == name)
        .map(|(id, _)| *id))
}

/// The name of a configuration.
pub fn configuration_name(id: u32) -> Option<&'static str> {
    CONFIGURATIONS
        .iter()
        .find(|(known, _)| *known == id)
        .map(|(_, name)| *name)
}

/// What is left of the text of a value.
struct Scanner<'a> {
    kind: &'static str,
    whole: &'a str,
    rest: &'a str,
}

impl Scanner<'_> {
    fn error(&self, problem: &str) -> SqlError {
        SqlError::new(
            SqlState::SYNTAX_ERROR,
            format!("{problem} in {}: \"{}\"", self.kind, self.whole),
        )
    }

    fn take_if(&mut self, is_it: impl Fn(char) -> bool) -> Option<char> {
        let letter = self.rest.chars().next().filter(|letter| is_it(*letter))?;
        self.rest = &self.rest[letter.len_utf8()..];
        Some(letter)
    }

    fn take(&mut self, wanted: char) -> bool {
        self.take_if(|letter| letter == wanted).is_some()
    }

    /// Skips spaces, and says whether anything follows.
    fn has_more(&mut self) -> bool {
        self.rest = self.rest.trim_start_matches(is_space);
        !self.rest.is_empty()
    }

    fn number(&mut self) -> Option<u32> {
        let digits = std::iter::from_fn(|| self.take_if(|letter| letter.is_ascii_digit())?.to_digit(10));
        digits.reduce(|sum, digit| sum.saturating_mul(10).saturating_add(digit))
    }

    /// A word in quotes, or up to a space, a colon or one of `stops`.
    fn word(&mut self, stops: &str) -> SqlResult<String> {
        let (is_quoted, mut word) = (self.take('\''), String::new());
        loop {
            let is_first = word.is_empty();
            let is_part =
                |letter| is_quoted || !(is_space(letter) || letter == ':' && !is_first || stops.contains(letter));
            match self.take_if(is_part) {
                None if is_quoted => return Err(self.error("syntax error")),
                None => break,
                Some('\'') if is_quoted && !self.take('\'') => break,
                Some('\\') => word.push(self.take_if(|_| true).ok_or_else(|| self.error("syntax error"))?),
                Some(letter) => word.push(letter),
            }
        }
        match word.len() {
            0 => Err(self.error("syntax error")),
            1..=LEXEME_SIZE_MAX => Ok(word),
            size => Err(SqlError::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("word is too long ({size} bytes, max {LEXEME_SIZE_MAX} bytes)"),
            )),
        }
    }
}

fn write_lexeme(lexeme: &str, out: &mut String) {
    out.push('\'');
    for letter in lexeme.chars() {
        out.extend(std::iter::repeat_n(
            letter,
            if matches!(letter, '\'' | '\\') { 2 } else { 1 },
        ));
    }
    out.push('\'');
}
