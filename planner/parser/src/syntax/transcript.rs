//! Tokens written out for PostgreSQL's parser, with the way back from a position in that text to a token.

use sqlparser::tokenizer::Token;

use crate::lexer::Lexeme;
use crate::types::keywords;

/// Tokens, each followed by a space.
#[derive(Default)]
pub(super) struct Transcript {
    text: String,
    /// For each token written: its first byte in `text`, and its index among the tokens of the client's text.
    starts: Vec<(usize, usize)>,
}

impl Transcript {
    /// Writes tokens of `source`, the first of which has the index `first`.
    pub(super) fn append(&mut self, source: &str, lexemes: &[Lexeme], first: usize) {
        let is_of_json = crate::sql_json::keywords(lexemes);
        for (index, lexeme) in (first..).zip(lexemes) {
            self.starts.push((self.text.len(), index));
            match &lexeme.token.token {
                Token::Word(word) if is_granularity_row(lexemes, index - first) => self.push_quoted(&word.value),
                Token::Word(word) if word.quote_style.is_none() && keywords::find(&word.value).is_some() => {
                    self.text.push_str(&word.value);
                }
                Token::Word(word) if is_of_json.get(index - first) == Some(&true) => self.text.push_str(&word.value),
                Token::Word(word) => self.push_quoted(&word.value),
                // No rule looks into these.
                Token::SingleQuotedString(_) | Token::DollarQuotedString(_) => self.text.push_str("''"),
                Token::SingleQuotedByteStringLiteral(_) | Token::HexStringLiteral(_) => self.text.push_str("b''"),
                Token::NationalStringLiteral(_) => self.text.push_str("nchar ''"),
                Token::Placeholder(_) => self.text.push_str("$1"),
                _ => self.text.push_str(&source[lexeme.bytes()]),
            }
            self.text.push(' ');
        }
    }

    fn push_quoted(&mut self, name: &str) {
        self.text.push('"');
        for character in name.chars() {
            if character == '"' {
                self.text.push('"');
            }
            self.text.push(character);
        }
        self.text.push('"');
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// The index of the token that a character belongs to; `None` at the end of the text.
    pub(super) fn token_at(&self, character: usize) -> Option<usize> {
        let (byte, _) = self.text.char_indices().nth(character)?;
        let count = self.starts.partition_point(|(start, _)| *start <= byte);
        self.starts[..count].last().map(|(_, index)| *index)
    }
}

/// Whether the token at `at` ends `lock_granularity = row`. PostgreSQL's grammar takes that keyword as an option's value only
/// in quotes.
fn is_granularity_row(lexemes: &[Lexeme], at: usize) -> bool {
    let is_constructor = || {
        lexemes
            .get(at + 1)
            .is_some_and(|next| next.token.token == Token::LParen)
    };
    matches!(&lexemes[..=at], [.., name, equals, value]
        if value.word() == Some("row") && equals.token.token == Token::Eq && name.word() == Some("lock_granularity"))
        && !is_constructor()
}
