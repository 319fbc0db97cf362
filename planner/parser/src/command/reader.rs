//! The steps that commands are read with, on sqlparser's [`Parser`].
//!
//! Words are compared by their text, because sqlparser does not know all of PostgreSQL's keywords. The syntax check has accepted
//! the statement, so a token that does not fit is valid SQL which Cambium does not support.

use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;

use sqlparser::ast::Expr;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Location, Token, TokenWithSpan};

use crate::dialect::CambiumDialect;
use crate::{Parsed, SqlError, SqlResult, Statement, errors};

/// A position among the tokens of one statement.
pub(crate) struct Reader<'a> {
    text: &'a str,
    parser: Parser<'a>,
    /// For each line: the bytes and the characters before it.
    lines: OnceCell<Vec<(usize, u32)>>,
}

impl<'a> Reader<'a> {
    /// A reader at the first of some tokens, whose spans count from the start of `text`.
    pub(crate) fn new(text: &'a str, tokens: Vec<TokenWithSpan>, dialect: &'a CambiumDialect) -> Self {
        Self {
            text,
            parser: crate::parser(dialect, tokens),
            lines: OnceCell::new(),
        }
    }

    /// The next token.
    pub(crate) fn peek(&self) -> &Token {
        self.peek_at(0)
    }

    /// The token `ahead` tokens from here.
    pub(crate) fn peek_at(&self, ahead: usize) -> &Token {
        &self.parser.peek_nth_token_ref(ahead).token
    }

    /// Whether the token `ahead` tokens from here is this word, unquoted.
    pub(crate) fn is_word_at(&self, ahead: usize, word: &str) -> bool {
        matches!(self.peek_at(ahead), Token::Word(found) if found.quote_style.is_none() && found.value == word)
    }

    /// Whether the token `ahead` tokens from here is a string.
    pub(crate) fn is_text_at(&self, ahead: usize) -> bool {
        matches!(
            self.peek_at(ahead),
            Token::SingleQuotedString(_) | Token::DollarQuotedString(_)
        )
    }

    /// Whether a word comes next.
    pub(crate) fn at(&self, word: &str) -> bool {
        self.is_word_at(0, word)
    }

    /// Whether a number comes next, with or without a sign.
    pub(crate) fn at_number(&self) -> bool {
        matches!(self.peek(), Token::Number(..) | Token::Minus | Token::Plus)
    }

    /// Whether nothing comes next.
    pub(crate) fn at_end(&self) -> bool {
        *self.peek() == Token::EOF
    }

    /// Steps over a token.
    pub(crate) fn advance(&mut self) {
        self.parser.advance_token();
    }

    /// Steps over a word if it comes next.
    pub(crate) fn take(&mut self, word: &str) -> bool {
        let is_next = self.at(word);
        if is_next {
            self.advance();
        }
        is_next
    }

    /// Steps over one of some words if it comes next.
    pub(crate) fn take_any(&mut self, words: &[&'static str]) -> Option<&'static str> {
        words.iter().copied().find(|word| self.take(word))
    }

    /// Steps over a token if it comes next.
    pub(crate) fn take_token(&mut self, token: &Token) -> bool {
        self.parser.consume_token(token)
    }

    /// Demands a word.
    pub(crate) fn expect(&mut self, word: &str) -> SqlResult<()> {
        if self.take(word) { Ok(()) } else { Err(self.error()) }
    }

    /// Demands a token.
    pub(crate) fn expect_token(&mut self, token: &Token) -> SqlResult<()> {
        if self.take_token(token) {
            Ok(())
        } else {
            Err(self.error())
        }
    }

    /// Demands that nothing comes next.
    pub(crate) fn end(&self) -> SqlResult<()> {
        if self.at_end() { Ok(()) } else { Err(self.error()) }
    }

    /// Items with commas between them.
    pub(crate) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> SqlResult<T>) -> SqlResult<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.take_token(&Token::Comma) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// A list in parentheses, if one comes next.
    pub(crate) fn maybe_list<T>(&mut self, item: impl FnMut(&mut Self) -> SqlResult<T>) -> SqlResult<Option<Vec<T>>> {
        if !self.take_token(&Token::LParen) {
            return Ok(None);
        }
        let items = self.list(item)?;
        self.expect_token(&Token::RParen)?;
        Ok(Some(items))
    }

    /// An identifier or a keyword.
    pub(crate) fn name(&mut self) -> SqlResult<String> {
        let Token::Word(word) = self.peek() else {
            return Err(self.error());
        };
        let name = word.value.clone();
        self.advance();
        Ok(name)
    }

    /// An identifier, or ALL as `None`.
    pub(crate) fn name_or_all(&mut self) -> SqlResult<Option<String>> {
        if self.take("all") {
            Ok(None)
        } else {
            self.name().map(Some)
        }
    }

    /// The schema, if it is written, and the name of an object. A third part names the database, which can only be this one.
    pub(crate) fn qualified_name(&mut self) -> SqlResult<(Option<String>, String)> {
        let (mut schema, mut name) = (None, self.name()?);
        while self.take_token(&Token::Period) {
            schema = Some(std::mem::replace(&mut name, self.name()?));
        }
        Ok((schema, name))
    }

    /// A string constant.
    pub(crate) fn text(&mut self) -> SqlResult<String> {
        let text = match self.peek() {
            Token::SingleQuotedString(text) => text.clone(),
            Token::DollarQuotedString(text) => text.value.clone(),
            _ => return Err(self.error()),
        };
        self.advance();
        Ok(text)
    }

    /// A number as it is written, with its minus sign.
    fn number(&mut self) -> SqlResult<String> {
        let is_negative = !self.take_token(&Token::Plus) && self.take_token(&Token::Minus);
        let Token::Number(digits, _) = self.peek() else {
            return Err(self.error());
        };
        let number = format!("{}{digits}", if is_negative { "-" } else { "" });
        self.advance();
        Ok(number)
    }

    /// A signed integer.
    pub(crate) fn integer(&mut self) -> SqlResult<i64> {
        self.number()?.parse().map_err(|_| self.error_before())
    }

    /// A number, a string or any word, as its text.
    pub(crate) fn constant(&mut self) -> SqlResult<String> {
        match self.peek() {
            Token::Word(_) => self.name(),
            _ if self.at_number() => self.number(),
            _ => self.text(),
        }
    }

    /// A type name as it is written, with its modifiers and array brackets.
    pub(crate) fn type_name(&mut self) -> SqlResult<String> {
        let tokens = self.take_until(&[Token::Comma, Token::RParen]);
        Ok(self.text[self.bytes_of(&tokens)?].to_owned())
    }

    /// An expression in a list.
    pub(crate) fn expression(&mut self) -> SqlResult<Expr> {
        let tokens = self.take_until(&[Token::Comma, Token::RParen]);
        crate::balance::check_depth(&tokens)?;
        crate::expression_of(self.text, tokens)
    }

    /// The statement from here to the end or to a closing parenthesis, as part of this one: its spans count as before.
    pub(crate) fn statement(&mut self) -> SqlResult<Statement> {
        let tokens = self.take_until(&[Token::RParen]);
        crate::parse_one(self.text, tokens)
    }

    /// As [`Self::statement`], with a text of its own. Its offset counts from the start of this statement.
    pub(crate) fn separate_statement(&mut self) -> SqlResult<Parsed> {
        let origin = self.parser.peek_token_ref().span.start;
        let tokens = self.take_until(&[Token::RParen]);
        let text = &self.text[self.bytes_of(&tokens)?];
        let offset = self.characters_before(origin);
        let tokens = tokens.iter().map(|token| crate::shifted(token, origin)).collect();
        let statement = crate::parse_one(text, tokens).map_err(|error| error.shifted(offset))?;
        Ok(Parsed {
            ast: Arc::new(statement),
            text: text.into(),
            offset,
        })
    }

    /// The tokens up to the end, or to one of `ends` outside of brackets.
    pub(crate) fn take_until(&mut self, ends: &[Token]) -> Vec<TokenWithSpan> {
        let (mut tokens, mut depth) = (Vec::new(), 0usize);
        while !(self.at_end() || depth == 0 && ends.contains(self.peek())) {
            match self.peek() {
                Token::LParen | Token::LBracket => depth += 1,
                Token::RParen | Token::RBracket => depth = depth.saturating_sub(1),
                _ => {}
            }
            tokens.push(self.parser.next_token());
        }
        tokens
    }

    /// The one-based character position of the next token in the statement.
    pub(crate) fn position(&self) -> Option<u32> {
        Some(match self.at_end() {
            true => errors::position_at(self.text, self.text.len()),
            false => self.characters_before(self.parser.peek_token_ref().span.start) + 1,
        })
    }

    /// 0A000 at the next token.
    pub(crate) fn error(&self) -> SqlError {
        errors::unread_at(self.text, self.parser.peek_token_ref().span.start)
    }

    /// 0A000 at the token just stepped over.
    pub(crate) fn error_before(&self) -> SqlError {
        errors::unread_at(self.text, self.parser.get_current_token().span.start)
    }

    fn bytes_of(&self, tokens: &[TokenWithSpan]) -> SqlResult<Range<usize>> {
        match (tokens.first(), tokens.last()) {
            (Some(first), Some(last)) => Ok(self.byte(first.span.start)..self.byte(last.span.end)),
            _ => Err(self.error()),
        }
    }

    fn byte(&self, at: Location) -> usize {
        let (start, _) = self.line(at);
        let found = self.text[start..].char_indices().nth(at.column as usize - 1);
        found.map_or(self.text.len(), |(byte, _)| start + byte)
    }

    fn characters_before(&self, at: Location) -> u32 {
        self.line(at).1 + at.column as u32 - 1
    }

    fn line(&self, at: Location) -> (usize, u32) {
        let lines = self.lines.get_or_init(|| {
            let breaks = (1..)
                .zip(self.text.char_indices())
                .filter(|(_, (_, found))| *found == '\n');
            let starts = breaks.map(|(characters, (byte, _))| (byte + 1, characters));
            std::iter::once((0, 0)).chain(starts).collect()
        });
        lines[at.line as usize - 1]
    }
}
