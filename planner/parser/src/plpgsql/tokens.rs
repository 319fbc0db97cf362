//! Reads the tokens of a body, and cuts embedded SQL out of it.

use std::ops::Range;
use std::sync::Arc;

use sqlparser::tokenizer::Token;

use super::compiler::Compiler;
use super::{Sql, SqlId, SqlKind};
use crate::errors::{error_near, position_at};
use crate::{SqlError, SqlResult, SqlState, lexer};

/// A token of a body.
pub(super) struct Piece {
    pub(super) token: Token,
    pub(super) bytes: Range<usize>,
    pub(super) line: u32,
}

/// The tokens of SQL, and `..`.
pub(super) fn tokenize(text: &str) -> SqlResult<Vec<Piece>> {
    let mut pieces: Vec<Piece> = Vec::new();
    for lexeme in lexer::tokenize_input(text)? {
        let (mut bytes, line) = (lexeme.bytes(), lexeme.token.span.start.line as u32);
        if let Some(last) = pieces.last_mut()
            && (&text[last.bytes.clone()], last.bytes.end) == (".", bytes.start)
            && text[bytes.clone()].starts_with('.')
        {
            last.bytes.end += 1;
            last.token = Token::Char('.');
            bytes.start += 1;
        }
        if !bytes.is_empty() {
            pieces.push(Piece {
                token: lexeme.token.token,
                bytes,
                line,
            });
        }
    }
    Ok(pieces)
}

impl Compiler<'_> {
    pub(super) fn peek(&self, ahead: usize) -> &Token {
        self.pieces
            .get(self.at + ahead)
            .map_or(&Token::EOF, |piece| &piece.token)
    }

    /// Whether a token is this keyword or symbol.
    pub(super) fn is_ahead(&self, ahead: usize, spelling: &str) -> bool {
        let piece = self.pieces.get(self.at + ahead);
        piece.is_some_and(|piece| self.text[piece.bytes.clone()].eq_ignore_ascii_case(spelling))
    }

    pub(super) fn is_at(&self, spelling: &str) -> bool {
        self.is_ahead(0, spelling)
    }

    /// Consumes the tokens of a phrase if all of them come next.
    pub(super) fn eat(&mut self, phrase: &str) -> bool {
        let is_next = phrase
            .split(' ')
            .enumerate()
            .all(|(ahead, word)| self.is_ahead(ahead, word));
        if is_next {
            self.at += phrase.split(' ').count();
        }
        is_next
    }

    pub(super) fn choose<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        choices
            .iter()
            .find(|(phrase, _)| self.eat(phrase))
            .map(|(_, value)| *value)
    }

    pub(super) fn expect(&mut self, phrase: &str) -> SqlResult<()> {
        match phrase.split(' ').all(|word| self.eat(word)) {
            true => Ok(()),
            false => Err(self.near("syntax error")),
        }
    }

    /// The name at a token: an identifier or `$1`.
    pub(super) fn name_ahead(&self, ahead: usize) -> Option<&str> {
        match self.peek(ahead) {
            Token::Word(word) => Some(&word.value),
            Token::Placeholder(name) => Some(name),
            _ => None,
        }
    }

    pub(super) fn name(&mut self) -> SqlResult<String> {
        let name = self.name_ahead(0).ok_or_else(|| self.near("syntax error"))?.to_owned();
        self.at += 1;
        Ok(name)
    }

    /// The dotted name that comes next, which is not consumed.
    pub(super) fn dotted(&self) -> Vec<&str> {
        let part = |number: usize| {
            self.name_ahead(2 * number)
                .filter(|_| number == 0 || self.is_ahead(2 * number - 1, "."))
        };
        (0..).map_while(part).collect()
    }

    pub(super) fn string(&mut self) -> Option<String> {
        let text = match self.peek(0) {
            Token::SingleQuotedString(text) => text.clone(),
            Token::DollarQuotedString(text) => text.value.clone(),
            _ => return None,
        };
        self.at += 1;
        Some(text)
    }

    pub(super) fn line(&self) -> u32 {
        self.pieces
            .get(self.at)
            .or(self.pieces.last())
            .map_or(1, |piece| piece.line)
    }

    /// 42601 about the next token.
    pub(super) fn near(&self, problem: &str) -> SqlError {
        match self.pieces.get(self.at) {
            Some(piece) => error_near(problem, self.text, piece.bytes.clone()),
            None => self.syntax(self.at, format!("{problem} at end of input")),
        }
    }

    /// 42601 that points at a token.
    pub(super) fn syntax(&self, token: usize, message: impl Into<String>) -> SqlError {
        self.error(token, SqlState::SYNTAX_ERROR, message)
    }

    pub(super) fn error(&self, token: usize, code: SqlState, message: impl Into<String>) -> SqlError {
        let byte = self
            .pieces
            .get(token)
            .map_or(self.text.len(), |piece| piece.bytes.start);
        SqlError::new(code, message).at(Some(position_at(self.text, byte)))
    }

    /// Consumes the tokens before the first of `ends` that is outside of brackets.
    pub(super) fn until(&mut self, ends: &[&str], what: &str) -> SqlResult<Range<usize>> {
        let (first, mut depth) = (self.at, 0usize);
        while depth > 0 || !ends.iter().any(|end| self.is_at(end)) {
            match self.peek(0) {
                Token::LParen | Token::LBracket => depth += 1,
                Token::RParen | Token::RBracket if depth > 0 => depth -= 1,
                Token::RParen | Token::RBracket => return Err(self.near("mismatched parentheses")),
                Token::SemiColon | Token::EOF if depth > 0 => return Err(self.near("mismatched parentheses")),
                Token::SemiColon | Token::EOF => {
                    let end = ends[0].to_uppercase();
                    return Err(self.syntax(self.at, format!("missing \"{end}\" at end of SQL {what}")));
                }
                _ => {}
            }
            self.at += 1;
        }
        match first == self.at {
            true if what == "statement" => Err(self.near("missing SQL statement")),
            true => Err(self.near("missing expression")),
            false => Ok(first..self.at),
        }
    }

    pub(super) fn text_of(&self, tokens: Range<usize>) -> &str {
        &self.text[self.pieces[tokens.start].bytes.start..self.pieces[tokens.end - 1].bytes.end]
    }

    pub(super) fn expression(&mut self, ends: &[&str]) -> SqlResult<SqlId> {
        let tokens = self.until(ends, "expression")?;
        self.expression_of(tokens, SqlKind::Expression)
    }

    pub(super) fn expression_of(&mut self, tokens: Range<usize>, kind: SqlKind) -> SqlResult<SqlId> {
        let text = self.text_of(tokens.clone()).to_owned();
        self.embed(tokens, ("SELECT ", &text), kind)
    }

    pub(super) fn query(&mut self, ends: &[&str]) -> SqlResult<SqlId> {
        let tokens = self.until(ends, "statement")?;
        let text = self.text_of(tokens.clone()).to_owned();
        self.embed(tokens, ("", &text), SqlKind::Statement)
    }

    /// Parses a text that stands for some tokens, behind a prefix.
    pub(super) fn embed(
        &mut self,
        tokens: Range<usize>,
        (prefix, text): (&str, &str),
        kind: SqlKind,
    ) -> SqlResult<SqlId> {
        let whole = format!("{prefix}{text}");
        let prefix = prefix.chars().count() as u32;
        let start = self.pieces[tokens.start].bytes.start;
        let parsed = match crate::parse_input(&whole).map(|mut statements| statements.pop()) {
            Ok(Some(parsed)) => Ok(parsed),
            Ok(None) => return Err(self.near("missing SQL statement")),
            Err(error) if error.code() == SqlState::FEATURE_NOT_SUPPORTED => Err(error),
            Err(error) => {
                let origin = position_at(self.text, start) - 1;
                return Err(error.with_position(|position| Some(origin + position.saturating_sub(prefix).max(1))));
            }
        };
        self.note_calls(tokens, matches!(kind, SqlKind::Statement));
        self.program.sql.push(Sql {
            text: Arc::from(text),
            kind,
            parsed,
            prefix,
            names: self.names,
        });
        Ok(SqlId(self.program.sql.len() - 1))
    }

    fn note_calls(&mut self, tokens: Range<usize>, is_statement: bool) {
        self.program.runs_queries |= is_statement;
        for at in tokens {
            let Token::Word(word) = &self.pieces[at].token else {
                continue;
            };
            self.program.runs_queries |= matches!(word.value.as_str(), "select" | "table" | "from");
            let is_called = self.pieces.get(at + 1).is_some_and(|next| next.token == Token::LParen);
            if is_called && !self.program.called_names.contains(&word.value) {
                self.program.called_names.push(word.value.clone());
            }
        }
    }
}
