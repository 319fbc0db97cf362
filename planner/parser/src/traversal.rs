//! SEARCH and CYCLE of recursive WITH items, which sqlparser's tree has no place for, become items behind theirs:
//!
//! ```text
//!   t AS (…) SEARCH DEPTH FIRST BY a, b SET o          ─►  t AS (…), SearchDepth (a, b, o) AS (SELECT 1)
//!   t AS (…) CYCLE a SET c TO 'y' DEFAULT 'n' USING p  ─►  t AS (…), Cycle (a, c, p) AS (SELECT 'y', 'n')
//! ```

use std::ops::Range;

use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use crate::marker::Marker;

/// Rewrites the clauses in one statement's tokens.
pub(super) fn rewrite(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let begins = |pair: &[TokenWithSpan]| {
        pair[0].token == Token::RParen
            && matches!(&pair[1].token, Token::Word(word)
                if word.quote_style.is_none() && matches!(word.value.as_str(), "search" | "cycle"))
    };
    if !tokens.windows(2).any(begins) {
        return tokens;
    }
    let mut writer = Writer {
        input: &tokens,
        out: Vec::with_capacity(tokens.len() + 16),
    };
    let mut at = 0;
    while at < tokens.len() {
        let is_behind_query = at > 0 && tokens[at - 1].token == Token::RParen;
        let end = match is_behind_query {
            true => writer.clauses(at),
            false => None,
        };
        at = end.unwrap_or_else(|| {
            writer.out.push(tokens[at].clone());
            at + 1
        });
    }
    writer.out
}

struct Writer<'a> {
    input: &'a [TokenWithSpan],
    out: Vec<TokenWithSpan>,
}

impl Writer<'_> {
    fn is(&self, at: usize, word: &str) -> bool {
        matches!(self.input.get(at).map(|token| &token.token),
            Some(Token::Word(found)) if found.quote_style.is_none() && found.value == word)
    }

    /// Writes the clauses that begin at a place; the place behind them.
    fn clauses(&mut self, at: usize) -> Option<usize> {
        let behind = self.search(at);
        self.cycle(behind.unwrap_or(at)).or(behind)
    }

    fn search(&mut self, at: usize) -> Option<usize> {
        let marker = match (self.is(at + 1, "depth"), self.is(at + 1, "breadth")) {
            (true, _) => Marker::SearchDepth,
            (_, true) => Marker::SearchBreadth,
            _ => return None,
        };
        if !self.is(at, "search") || !self.is(at + 2, "first") || !self.is(at + 3, "by") {
            return None;
        }
        let set = self.columns(at + 4)?;
        self.item(marker, at, &[at + 4..set, set + 1..set + 2], &[]);
        Some(set + 2)
    }

    fn cycle(&mut self, at: usize) -> Option<usize> {
        if !self.is(at, "cycle") {
            return None;
        }
        let set = self.columns(at + 1)?;
        let (mark, mut using) = (set + 1..set + 2, set + 2);
        let mut values = Vec::new();
        if self.is(using, "to") {
            let default = (using..self.input.len()).find(|at| self.is(*at, "default"))?;
            let end = (default..self.input.len()).find(|at| self.is(*at, "using"))?;
            values.extend([using + 1..default, default + 1..end]);
            using = end;
        }
        if !self.is(using, "using") {
            return None;
        }
        self.item(Marker::Cycle, at, &[at + 1..set, mark, using + 1..using + 2], &values);
        Some(using + 2)
    }

    /// Where SET stands behind a list of columns.
    fn columns(&self, at: usize) -> Option<usize> {
        let set = (at..self.input.len()).find(|at| self.is(*at, "set"))?;
        let is_list = (at..set).all(|place| match (place - at) % 2 {
            0 => matches!(self.input[place].token, Token::Word(_)),
            _ => self.input[place].token == Token::Comma,
        });
        (is_list && set > at && set + 1 < self.input.len()).then_some(set)
    }

    /// `, name (columns) AS (SELECT values)`
    fn item(&mut self, marker: Marker, at: usize, columns: &[Range<usize>], values: &[Range<usize>]) {
        let span = self.input[at].span;
        let word = Token::make_keyword;
        self.push(span, [Token::Comma]);
        self.out.push(marker.token(span));
        self.list(Token::LParen, columns, span);
        self.push(span, [Token::RParen, word("AS"), Token::LParen]);
        match values {
            [] => self.push(span, [word("SELECT"), word("TRUE"), Token::Comma, word("FALSE")]),
            values => self.list(word("SELECT"), values, span),
        }
        self.push(span, [Token::RParen]);
    }

    fn push<const COUNT: usize>(&mut self, span: Span, tokens: [Token; COUNT]) {
        self.out
            .extend(tokens.into_iter().map(|token| TokenWithSpan { token, span }));
    }

    /// Parts of the input with commas between them.
    fn list(&mut self, before: Token, parts: &[Range<usize>], span: Span) {
        let mut token = before;
        for part in parts {
            self.push(span, [token]);
            self.out.extend_from_slice(&self.input[part.clone()]);
            token = Token::Comma;
        }
    }
}
