//! The grammar of the SQL/JSON constructs, over the tokens between their parentheses.

use sqlparser::tokenizer::{Location, Token, TokenWithSpan};

use super::Hole;
use super::scan::{self, begins};
use crate::failure::Failure;
use crate::types::quote_ident;
use crate::types::sql_json::{Behavior, Column, Form, Format, Kind, Output, Wrapper};
use crate::{SqlError, SqlState};

/// The most levels of NESTED in JSON_TABLE.
const NESTING_MAX: usize = 24;

const WRAPPERS: [(&str, Wrapper); 4] = [
    ("without", Wrapper::Never),
    ("with conditional", Wrapper::IfSeveral),
    ("with unconditional", Wrapper::Always),
    ("with", Wrapper::Always),
];

const BEHAVIORS: [(&str, Behavior); 8] = [
    ("error", Behavior::Error),
    ("null", Behavior::Null),
    ("true", Behavior::True),
    ("false", Behavior::False),
    ("unknown", Behavior::Unknown),
    ("empty object", Behavior::EmptyObject),
    ("empty array", Behavior::EmptyArray),
    ("empty", Behavior::EmptyArray),
];

type Parse<T> = Result<T, Failure>;

/// A construct, taken apart.
pub(super) struct Reading<'t> {
    pub(super) form: Form,
    pub(super) skeleton: String,
    /// In the order of the text.
    pub(super) operands: Vec<(Hole, &'t [TokenWithSpan])>,
    rest: &'t [TokenWithSpan],
    is_skeleton: bool,
}

pub(super) fn read(kind: Kind, inner: &[TokenWithSpan], is_skeleton: bool) -> Parse<Reading<'_>> {
    let mut reading = Reading {
        form: Form::new(kind),
        skeleton: format!("{}(", kind.name().to_ascii_uppercase()),
        operands: Vec::new(),
        rest: inner,
        is_skeleton,
    };
    match kind {
        Kind::Array if reading.is_at(Hole::Query) || scan::is_query(inner) => reading.array_of_query()?,
        Kind::Exists | Kind::Value | Kind::Query | Kind::Table => reading.query_function()?,
        _ => reading.constructor()?,
    }
    if !reading.rest.is_empty() {
        return reading.unexpected();
    }
    reading.skeleton.push(')');
    Ok(reading)
}

impl Reading<'_> {
    fn constructor(&mut self) -> Parse<()> {
        let has_pairs = matches!(self.form.kind, Kind::Object | Kind::ObjectAggregate);
        let mut has_more = !self.rest.is_empty() && !begins(self.rest, "returning");
        while has_more {
            if has_pairs {
                self.operand(Hole::Value, scan::separates_pair)?;
                self.rest = self.rest.get(1..).unwrap_or_default();
                self.write(":");
            }
            self.formatted_value(|rest| begins(rest, "order by"))?;
            has_more = self.eat_token(&Token::Comma);
        }
        if begins(self.rest, "order by") || self.is_at(Hole::Order) {
            self.operand(Hole::Order, scan::begins_clause)?;
        }
        if self.eat("absent on null") {
            self.form.is_absent_on_null = true;
        } else if self.eat("null on null") {
            self.form.is_absent_on_null = false;
        }
        self.form.has_unique_keys = self.eat("with unique");
        if self.form.has_unique_keys || self.eat("without unique") {
            self.eat("keys");
        }
        self.returning()
    }

    fn array_of_query(&mut self) -> Parse<()> {
        self.form.kind = Kind::ArrayOfQuery;
        self.operand(Hole::Query, |rest| {
            begins(rest, "format json") || begins(rest, "returning")
        })?;
        self.form.formats = vec![self.format()?];
        self.returning()
    }

    fn query_function(&mut self) -> Parse<()> {
        let is_table = self.form.kind == Kind::Table;
        let stops = |rest: &[TokenWithSpan]| {
            begins(rest, "as") || begins(rest, "default") || is_table && scan::begins_columns(rest)
        };
        self.formatted_value(stops)?;
        self.expect_token(&Token::Comma)?;
        self.formatted_value(stops)?;
        self.form.path_name = self.alias()?;
        let mut has_more = self.eat("passing");
        while has_more {
            self.formatted_value(stops)?;
            let Some(name) = self.alias()? else {
                return self.unexpected();
            };
            self.form.variables.push(name);
            has_more = self.eat_token(&Token::Comma);
        }
        if is_table {
            self.form.columns = self.columns(0)?;
        }
        self.returning()?;
        let output = std::mem::take(&mut self.form.output);
        self.form.output = self.result_clauses(output)?;
        Ok(())
    }

    fn columns(&mut self, nesting: usize) -> Parse<Vec<Column>> {
        if nesting > NESTING_MAX {
            let message = format!("JSON_TABLE can have at most {NESTING_MAX} levels of NESTED");
            return Err(SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, message).into());
        }
        self.expect("columns")?;
        self.expect_token(&Token::LParen)?;
        let mut columns = vec![self.column(nesting)?];
        while self.eat_token(&Token::Comma) {
            columns.push(self.column(nesting)?);
        }
        self.expect_token(&Token::RParen)?;
        Ok(columns)
    }

    fn column(&mut self, nesting: usize) -> Parse<Column> {
        let path_at = 1 + usize::from(begins(self.rest, "nested path"));
        if self.rest.get(path_at).and_then(string).is_some() && self.eat("nested") {
            self.eat("path");
            return Ok(Column::Nested {
                path: self.string()?,
                name: self.alias()?,
                columns: self.columns(nesting + 1)?,
            });
        }
        let name = self.name()?;
        if self.eat("for ordinality") {
            return Ok(Column::Ordinality(name));
        }
        let output = self.typed_output()?;
        let kind = if self.eat("exists") { Kind::Exists } else { Kind::Value };
        let path = self.eat("path").then(|| self.string()).transpose()?;
        let output = self.result_clauses(output)?;
        Ok(Column::Computed {
            name,
            kind,
            path,
            output,
        })
    }

    fn returning(&mut self) -> Parse<()> {
        if self.eat("returning") {
            self.form.output = self.typed_output()?;
        }
        Ok(())
    }

    /// `type [FORMAT JSON]`
    fn typed_output(&mut self) -> Parse<Output> {
        if begins(self.rest, "setof") {
            let message = "returning SETOF types is not supported in SQL/JSON functions";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
        }
        let position = self.operands.iter().filter(|(hole, _)| *hole == Hole::Type).count();
        self.operand(Hole::Type, |rest| {
            let words = ["path", "exists", "default"];
            rest[0].token == Token::Comma || scan::begins_clause(rest) || words.iter().any(|word| begins(rest, word))
        })?;
        Ok(Output {
            written_type: Some(position),
            format: self.format()?,
            ..Output::default()
        })
    }

    /// The wrapper, the quotes, ON EMPTY and ON ERROR.
    fn result_clauses(&mut self, mut output: Output) -> Parse<Output> {
        output.wrapper = self.one_of(&WRAPPERS);
        if output.wrapper.is_some() {
            self.eat("array");
            self.expect("wrapper")?;
        }
        output.omits_quotes = self.one_of(&[("keep quotes", false), ("omit quotes", true)]);
        self.eat("on scalar string");
        while let Some(behavior) = self.behavior()? {
            if self.eat("on empty") {
                output.on_empty = Some(behavior);
            } else {
                self.expect("on error")?;
                output.on_error = Some(behavior);
            }
        }
        Ok(output)
    }

    fn behavior(&mut self) -> Parse<Option<Behavior>> {
        if !self.eat("default") {
            return Ok(self.one_of(&BEHAVIORS));
        }
        self.operand(Hole::Value, |rest| begins(rest, "on"))?;
        Ok(Some(Behavior::Default(self.form.formats.len() - 1)))
    }

    /// `expression [FORMAT JSON]`, up to a comma, a clause, or where `stops` says.
    fn formatted_value(&mut self, stops: impl Fn(&[TokenWithSpan]) -> bool) -> Parse<()> {
        let is_skeleton = self.is_skeleton;
        self.operand(Hole::Value, |rest| {
            is_skeleton || rest[0].token == Token::Comma || scan::begins_clause(rest) || stops(rest)
        })?;
        let format = self.format()?;
        self.form.formats.pop();
        self.form.formats.push(format);
        Ok(())
    }

    fn format(&mut self) -> Parse<Option<Format>> {
        if !self.eat("format json") {
            return Ok(None);
        }
        let encoding = self.eat("encoding").then(|| self.name()).transpose()?;
        let encoding = encoding.map(|name| name.to_ascii_uppercase());
        Ok(Some(Format { encoding }))
    }

    fn operand(&mut self, hole: Hole, stops: impl Fn(&[TokenWithSpan]) -> bool) -> Parse<()> {
        let (tokens, rest) = self.rest.split_at(scan::end(self.rest, stops));
        if tokens.is_empty() {
            return self.unexpected();
        }
        self.rest = rest;
        self.operands.push((hole, tokens));
        if hole == Hole::Value {
            self.form.formats.push(None);
        }
        self.write(hole.text());
        Ok(())
    }

    fn is_at(&self, hole: Hole) -> bool {
        self.is_skeleton && self.rest.first().and_then(|next| Hole::of(&next.token)) == Some(hole)
    }

    fn alias(&mut self) -> Parse<Option<String>> {
        self.eat("as").then(|| self.name()).transpose()
    }

    fn name(&mut self) -> Parse<String> {
        let Some((
            TokenWithSpan {
                token: Token::Word(word),
                ..
            },
            rest,
        )) = self.rest.split_first()
        else {
            return self.unexpected();
        };
        self.rest = rest;
        self.write(&quote_ident(&word.value));
        Ok(word.value.clone())
    }

    fn string(&mut self) -> Parse<String> {
        let Some(text) = self.rest.first().and_then(string) else {
            return self.unexpected();
        };
        self.rest = &self.rest[1..];
        self.write(&format!("'{}'", text.replace('\'', "''")));
        Ok(text.to_owned())
    }

    fn one_of<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        choices
            .iter()
            .find(|(phrase, _)| self.eat(phrase))
            .map(|(_, choice)| *choice)
    }

    fn eat(&mut self, phrase: &str) -> bool {
        let is_here = begins(self.rest, phrase);
        if is_here {
            self.rest = &self.rest[phrase.split(' ').count()..];
            self.write(&phrase.to_ascii_uppercase());
        }
        is_here
    }

    fn eat_token(&mut self, token: &Token) -> bool {
        let is_here = self.rest.first().is_some_and(|next| next.token == *token);
        if is_here {
            self.rest = &self.rest[1..];
            self.write(&token.to_string());
        }
        is_here
    }

    fn expect(&mut self, phrase: &str) -> Parse<()> {
        if self.eat(phrase) { Ok(()) } else { self.unexpected() }
    }

    fn expect_token(&mut self, token: &Token) -> Parse<()> {
        if self.eat_token(token) {
            Ok(())
        } else {
            self.unexpected()
        }
    }

    fn write(&mut self, text: &str) {
        if !self.skeleton.ends_with('(') && !matches!(text, "," | ")") {
            self.skeleton.push(' ');
        }
        self.skeleton.push_str(text);
    }

    fn unexpected<T>(&self) -> Parse<T> {
        let at = self.rest.first().map_or(Location::empty(), |next| next.span.start);
        Err(Failure::Unexpected(at))
    }
}

fn string(token: &TokenWithSpan) -> Option<&str> {
    match &token.token {
        Token::SingleQuotedString(text) => Some(text),
        Token::DollarQuotedString(text) => Some(&text.value),
        _ => None,
    }
}
