//! A cursor over one statement's tokens, with the small productions that all DDL shares.
//!
//! Keywords are matched by their text, as phrases (`"if not exists"`): sqlparser's keyword list lacks some of PostgreSQL's.

use sqlparser::ast::{DataType, Expr, Ident, ObjectName, Query};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Location, Token, TokenWithSpan};

use crate::dialect::CambiumDialect;
use crate::failure::Failure;
use crate::{SqlError, SqlState};

pub(super) type Parse<T> = Result<T, Failure>;

/// Fails with 0A000, naming the feature.
pub(super) fn unsupported<T>(feature: impl std::fmt::Display) -> Parse<T> {
    Err(SqlError::unsupported(feature).into())
}

/// Fails with 42601 at a location.
pub(super) fn syntax_error<T>(message: impl Into<String>, at: Location) -> Parse<T> {
    let error = SqlError::new(SqlState::SYNTAX_ERROR, message.into());
    Err(Failure::Refused(error, Some(at)))
}

/// Stores an option that may be given once; `at` is where it starts.
pub(super) fn set_once<T>(slot: &mut Option<T>, value: T, at: Location) -> Parse<()> {
    match slot.replace(value) {
        None => Ok(()),
        Some(_) => syntax_error("conflicting or redundant options", at),
    }
}

/// The clauses that may follow the query of a view or of CREATE TABLE AS.
const QUERY_TRAILERS: [&str; 5] = [
    "with data",
    "with no data",
    "with check option",
    "with local check option",
    "with cascaded check option",
];

fn is_word(token: &Token, text: &str) -> bool {
    matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(text))
}

pub(super) struct Reader<'p, 'a> {
    pub(super) parser: &'p mut Parser<'a>,
    pub(super) dialect: &'p CambiumDialect,
}

impl Reader<'_, '_> {
    pub(super) fn peek(&self, ahead: usize) -> &Token {
        &self.parser.peek_nth_token_ref(ahead).token
    }

    /// Start of the next token.
    pub(super) fn location(&self) -> Location {
        self.parser.peek_token_ref().span.start
    }

    pub(super) fn is_at_end(&self) -> bool {
        *self.peek(0) == Token::EOF
    }

    pub(super) fn unexpected<T>(&self) -> Parse<T> {
        Err(Failure::Unexpected(self.location()))
    }

    /// Whether these unquoted words come next.
    pub(super) fn is_at(&self, phrase: &str) -> bool {
        self.is_ahead(0, phrase)
    }

    /// Whether these unquoted words come after `skipped` tokens.
    pub(super) fn is_ahead(&self, skipped: usize, phrase: &str) -> bool {
        let mut words = phrase.split(' ').zip(skipped..);
        words.all(|(word, ahead)| is_word(self.peek(ahead), word))
    }

    /// Consumes a phrase if all of it comes next.
    pub(super) fn eat(&mut self, phrase: &str) -> bool {
        let is_found = self.is_at(phrase);
        if is_found {
            phrase.split(' ').for_each(|_| self.parser.advance_token());
        }
        is_found
    }

    /// Consumes a phrase that is optional and means nothing, such as the `AS` of CREATE DOMAIN.
    pub(super) fn skip(&mut self, phrase: &str) {
        self.eat(phrase);
    }

    pub(super) fn expect(&mut self, phrase: &str) -> Parse<()> {
        if self.eat(phrase) { Ok(()) } else { self.unexpected() }
    }

    /// Consumes the first phrase of the table that comes next, and returns its value.
    pub(super) fn choose<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        let (_, value) = choices.iter().find(|(phrase, _)| self.eat(phrase))?;
        Some(*value)
    }

    pub(super) fn expect_one<T: Copy>(&mut self, choices: &[(&str, T)]) -> Parse<T> {
        self.choose(choices).map_or_else(|| self.unexpected(), Ok)
    }

    /// Fails with 0A000 if one of the phrases comes next; each is paired with the name of its feature.
    pub(super) fn refuse(&mut self, features: &[(&str, &str)]) -> Parse<()> {
        self.choose(features).map_or(Ok(()), unsupported)
    }

    pub(super) fn eat_token(&mut self, token: &Token) -> bool {
        self.parser.consume_token(token)
    }

    pub(super) fn expect_token(&mut self, token: &Token) -> Parse<()> {
        if self.eat_token(token) {
            Ok(())
        } else {
            self.unexpected()
        }
    }

    pub(super) fn ident(&mut self) -> Parse<Ident> {
        match self.peek(0) {
            Token::Word(_) => Ok(self.parser.parse_identifier()?),
            _ => self.unexpected(),
        }
    }

    /// `name[.name]…`
    pub(super) fn name(&mut self) -> Parse<ObjectName> {
        let mut parts = vec![self.ident()?];
        while self.eat_token(&Token::Period) {
            parts.push(self.ident()?);
        }
        Ok(parts.into())
    }

    /// A string constant in any kind of quotes.
    pub(super) fn string(&mut self) -> Parse<String> {
        let text = match self.peek(0) {
            Token::SingleQuotedString(text) => text.clone(),
            Token::DollarQuotedString(text) => text.value.clone(),
            _ => return self.unexpected(),
        };
        self.parser.advance_token();
        Ok(text)
    }

    /// The text of a numeric constant, with its minus sign.
    pub(super) fn number(&mut self) -> Parse<String> {
        let sign = if self.eat_token(&Token::Minus) { "-" } else { "" };
        self.eat_token(&Token::Plus);
        let Token::Number(digits, _) = self.peek(0) else {
            return self.unexpected();
        };
        let text = format!("{sign}{digits}");
        self.parser.advance_token();
        Ok(text)
    }

    /// An integer constant; the grammar admits nothing else where this is called.
    pub(super) fn integer<T: std::str::FromStr>(&mut self) -> Parse<T> {
        let at = self.location();
        self.number()?.parse().map_err(|_| Failure::Unexpected(at))
    }

    /// The value of an option as text: a word, a string or a number.
    pub(super) fn option_value(&mut self) -> Parse<String> {
        match self.peek(0) {
            Token::Word(_) => Ok(self.ident()?.value),
            Token::SingleQuotedString(_) | Token::DollarQuotedString(_) => self.string(),
            _ => self.number(),
        }
    }

    pub(super) fn expr(&mut self) -> Parse<Expr> {
        self.embedded(|parser| Ok(parser.parse_expr()?))
    }

    /// Runs sqlparser on an expression that starts at the next token, and consumes the tokens that it reads.
    ///
    /// Expressions need the token passes of queries, which would misread DDL (`REVOKE GRANT OPTION FOR UPDATE`). So the passes
    /// and sqlparser get a copy of the tokens up to the end of the current list item.
    pub(super) fn embedded<T>(&mut self, read: impl FnOnce(&mut Parser<'_>) -> Parse<T>) -> Parse<T> {
        let start = self.parser.index();
        let tokens = self.peek_item();
        let end = start + tokens.len();
        let mut parser = crate::query_parser(self.dialect, tokens)?;
        let value = read(&mut parser)?;
        let unread = parser.peek_token_ref();
        while self.parser.index() < end && (unread.token == Token::EOF || self.location() < unread.span.start) {
            self.parser.advance_token();
        }
        Ok(value)
    }

    /// The tokens up to the end of the current list item.
    fn peek_item(&self) -> Vec<TokenWithSpan> {
        let (start, mut tokens, mut depth) = (self.parser.index(), Vec::new(), 0usize);
        loop {
            let token = self.parser.token_at(start + tokens.len());
            match token.token {
                Token::EOF => return tokens,
                Token::Comma | Token::RParen | Token::RBracket if depth == 0 => return tokens,
                Token::LParen | Token::LBracket => depth += 1,
                Token::RParen | Token::RBracket => depth -= 1,
                _ => {}
            }
            tokens.push(token.clone());
        }
    }

    /// Consumes them.
    pub(super) fn item_tokens(&mut self) -> Vec<TokenWithSpan> {
        let tokens = self.peek_item();
        tokens.iter().for_each(|_| self.parser.advance_token());
        tokens
    }

    pub(super) fn data_type(&mut self) -> Parse<DataType> {
        Ok(self.parser.parse_data_type()?)
    }

    /// Parses a query that runs to the end of the statement, or to one of [`QUERY_TRAILERS`].
    ///
    /// The trailer is hidden from sqlparser, which would take the `WITH` of `x::timestamp WITH NO DATA` for a time zone's.
    pub(super) fn query(&mut self) -> Parse<Box<Query>> {
        let mut tokens = Vec::new();
        while !self.is_at_end() && !self.is_at_trailer() {
            tokens.push(self.parser.next_token());
        }
        self.query_of(tokens)
    }

    fn is_at_trailer(&self) -> bool {
        let ends = |phrase: &str| self.is_at(phrase) && *self.peek(phrase.split(' ').count()) == Token::EOF;
        self.is_at("with") && QUERY_TRAILERS.into_iter().any(ends)
    }

    /// Parses all of these tokens as a query.
    pub(super) fn query_of(&self, tokens: Vec<TokenWithSpan>) -> Parse<Box<Query>> {
        let mut parser = crate::query_parser(self.dialect, tokens)?;
        let query = parser.parse_query()?;
        match parser.peek_token_ref() {
            unread if unread.token == Token::EOF => Ok(query),
            unread => Err(Failure::Unexpected(unread.span.start)),
        }
    }

    /// `item [, item]…`
    pub(super) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Parse<T>) -> Parse<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat_token(&Token::Comma) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// `( inner )`
    pub(super) fn parenthesized<T>(&mut self, inner: impl FnOnce(&mut Self) -> Parse<T>) -> Parse<T> {
        self.expect_token(&Token::LParen)?;
        let value = inner(self)?;
        self.expect_token(&Token::RParen)?;
        Ok(value)
    }

    /// `( [item [, item]…] )`
    pub(super) fn parenthesized_list<T>(&mut self, item: impl FnMut(&mut Self) -> Parse<T>) -> Parse<Vec<T>> {
        self.parenthesized(|reader| match reader.peek(0) {
            Token::RParen => Ok(Vec::new()),
            _ => reader.list(item),
        })
    }

    /// `[( item, … )]`
    pub(super) fn optional_list<T>(&mut self, item: impl FnMut(&mut Self) -> Parse<T>) -> Parse<Vec<T>> {
        match self.peek(0) {
            Token::LParen => self.parenthesized_list(item),
            _ => Ok(Vec::new()),
        }
    }

    /// `[phrase value]`
    pub(super) fn clause<T>(&mut self, phrase: &str, value: impl FnOnce(&mut Self) -> Parse<T>) -> Parse<Option<T>> {
        self.eat(phrase).then(|| value(self)).transpose()
    }

    /// `[phrase ( item, … )]`
    pub(super) fn list_clause<T>(&mut self, phrase: &str, item: impl FnMut(&mut Self) -> Parse<T>) -> Parse<Vec<T>> {
        let items = self.clause(phrase, |reader| reader.parenthesized_list(item))?;
        Ok(items.unwrap_or_default())
    }

    /// `[CASCADE | RESTRICT]`: whether it is CASCADE.
    pub(super) fn cascade(&mut self) -> bool {
        self.choose(&[("cascade", true), ("restrict", false)]) == Some(true)
    }
}
