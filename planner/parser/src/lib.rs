//! Parse: from a text to statements, with PostgreSQL's errors.
//!
//! ```text
//!   text ── lexer ──► tokens ── syntax check ── split at `;` ─┬─ command: recursive descent ─────────► Statement::Command, Explain
//!                                                             ├─ ddl: recursive descent ─────────────► Statement::Ddl
//!                                                             └─ rewrite, sqlparser with our dialect ──► Statement::Query
//! ```
//!
//! The text is read once, by [`lexer`]. PostgreSQL's own parser then checks the tokens (`syntax`) and reports syntax errors.
//! What passes that check and cannot be parsed here is valid SQL that Cambium lacks, and raises 0A000 (`errors`).
//!
//! sqlparser reads queries, DML, expressions and type names. `clauses`, `rewrite` and `dialect` take over where it reads
//! PostgreSQL's SQL differently or not at all. What its tree has no node for becomes a [`marker`].
//!
//! Limits: nesting is bounded by [`DEPTH_MAX`] and by the stack the parser may grow to, beyond is 54001. A literal may be
//! as long as the text.

mod balance;
mod clauses;
pub mod command;
mod compose;
mod cost;
pub mod ddl;
mod dialect;
mod errors;
mod failure;
pub mod forms;
mod infix;
pub mod lexer;
pub mod marker;
mod merge;
mod names;
pub mod plpgsql;
mod print;
mod rewrite;
mod special;
pub mod sql_json;
mod statement;
mod syntax;
mod traversal;
mod unsupported;

use std::sync::Arc;

use sqlparser::parser::{Parser, ParserOptions};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan};

pub use compose::{cast_of, only_value, select_of};
use dialect::CambiumDialect;
use failure::Failure;
pub use names::fold;
use planner_types::{self as types, SqlError, SqlResult, SqlState};
pub use print::print;
pub use statement::{Parsed, Statement, writes};

/// Deepest nesting of expressions and queries.
pub const DEPTH_MAX: usize = 3000;

/// Splits and parses a text that a client wrote: a query string or a function's body. An empty text gives no statements.
/// Positions of errors count from its start.
///
/// # Errors
/// 42601 for a syntax error anywhere in the text, as PostgreSQL reports it; then as [`parse()`].
pub fn parse_input(sql: &str) -> SqlResult<Vec<Parsed>> {
    cost::check(sql)?;
    let (lexemes, malformed) = lexer::read(sql, lexer::Origin::Client);
    syntax::check(sql, &lexemes, malformed)?;
    statements_of(sql, &lexemes)
}

/// Splits and parses a text that Cambium wrote, such as the stored query of a view. Its syntax is not checked.
///
/// # Errors
/// 0A000 for what is PostgreSQL's and not supported; 54001 for too deep nesting.
pub fn parse(sql: &str) -> SqlResult<Vec<Parsed>> {
    statements_of(sql, &lexer::tokenize(sql)?)
}

fn statements_of(sql: &str, lexemes: &[lexer::Lexeme]) -> SqlResult<Vec<Parsed>> {
    let mut statements = Vec::new();
    let mut counted = (0usize, 0u32);
    let mut rest = lexemes;
    while !rest.is_empty() {
        let part = &rest[..statement_length(rest.iter().map(|lexeme| &lexeme.token.token))];
        rest = rest.get(part.len() + 1..).unwrap_or_default();
        let (Some(first), Some(last)) = (part.first(), part.last()) else {
            continue;
        };
        counted.1 += sql[counted.0..first.start].chars().count() as u32;
        counted.0 = first.start;
        let text = &sql[first.start..last.end];
        let origin = first.token.span.start;
        let tokens = part.iter().map(|lexeme| shifted(&lexeme.token, origin)).collect();
        let ast = parse_one(text, tokens).map_err(|error| error.shifted(counted.1))?;
        statements.push(Parsed {
            ast: Arc::new(ast),
            text: text.into(),
            offset: counted.1,
        });
    }
    Ok(statements)
}

/// The number of tokens before the semicolon that ends the first statement. Those inside BEGIN ATOMIC do not.
fn statement_length<'t>(tokens: impl Iterator<Item = &'t Token>) -> usize {
    let (mut count, mut depth, mut previous, mut creates) = (0, 0usize, "", false);
    for token in tokens {
        let word = match token {
            Token::SemiColon if depth == 0 => break,
            Token::Word(word) if word.quote_style.is_none() => word.value.as_str(),
            Token::Period => ".",
            _ => "",
        };
        match word {
            "create" if count == 0 => creates = true,
            "atomic" if creates && previous == "begin" => depth += 1,
            _ if depth == 0 || matches!(previous, "." | "as") => {}
            "case" => depth += 1,
            "end" => depth -= 1,
            _ => {}
        }
        (count, previous) = (count + 1, word);
    }
    count
}

/// Parses one statement with parameters, numbered from one, in the place of some of its literals: byte ranges in order, each
/// of a string, of a number, or of a number with its sign.
///
/// # Errors
/// As [`parse()`]; 42601 if a range is no literal, or a parameter may not stand there.
pub fn parse_with_parameters(sql: &str, literals: &[(usize, usize)]) -> SqlResult<Parsed> {
    let no_literal = || crate::SqlError::new(SqlState::SYNTAX_ERROR, "syntax error at a literal");
    let mut tokens: Vec<TokenWithSpan> = Vec::new();
    let mut literals = literals.iter().enumerate().peekable();
    let lexemes = lexer::tokenize_input(sql)?;
    let Some(first) = lexemes.first() else {
        return Err(no_literal());
    };
    let origin = first.token.span.start;
    let (start, mut end) = (first.start, first.end);
    let mut sign = None;
    for lexeme in lexemes
        .iter()
        .take_while(|lexeme| lexeme.token.token != Token::SemiColon)
    {
        end = lexeme.end;
        let mut token = shifted(&lexeme.token, origin);
        if let Some((number, (from, to))) = literals.peek().copied() {
            let is_sign = lexeme.start == *from && token.token == Token::Minus;
            if is_sign {
                sign = Some(token.span.start);
                continue;
            }
            if lexeme.end == *to && (lexeme.start == *from || sign.is_some()) {
                if !matches!(token.token, Token::Number(..) | Token::SingleQuotedString(_)) {
                    return Err(no_literal());
                }
                token.token = Token::Placeholder(format!("${}", number + 1));
                token.span.start = sign.take().unwrap_or(token.span.start);
                literals.next();
            }
        }
        if sign.is_some() {
            return Err(no_literal());
        }
        tokens.push(token);
    }
    if literals.next().is_some() {
        return Err(no_literal());
    }
    let offset = sql[..start].chars().count() as u32;
    let text = &sql[start..end];
    let ast = parse_one(text, tokens).map_err(|error| error.shifted(offset))?;
    Ok(Parsed {
        ast: Arc::new(ast),
        text: text.into(),
        offset,
    })
}

/// Whether a word stands before a dot somewhere in a text.
///
/// # Errors
/// What reading its tokens reports.
pub fn qualifies(text: &str, word: &str) -> SqlResult<bool> {
    let lexemes = lexer::tokenize(text)?;
    let tokens: Vec<&Token> = lexemes.iter().map(|lexeme| &lexeme.token.token).collect();
    Ok(tokens
        .windows(2)
        .any(|pair| matches!(pair, [Token::Word(name), Token::Period] if name.value == word)))
}

/// The parts of a text that is a dotted name and nothing else, folded and without quotes.
pub fn dotted_name(text: &str) -> Option<Vec<String>> {
    let lexemes = lexer::tokenize_input(text).ok()?;
    let parts = lexemes.split(|lexeme| lexeme.token.token == Token::Period);
    let name = |part: &[lexer::Lexeme]| match (part.len(), &part.first()?.token.token) {
        (1, Token::Word(word)) => Some(word.value.clone()),
        _ => None,
    };
    parts.map(name).collect()
}

/// Parses one expression: a default, a check, an index key.
pub fn parse_expression(text: &str) -> SqlResult<sqlparser::ast::Expr> {
    let lexemes = lexer::tokenize(text)?;
    expression_of(text, lexemes.into_iter().map(|lexeme| lexeme.token).collect())
}

/// Parses all of some tokens of a text as an expression.
fn expression_of(text: &str, tokens: Vec<TokenWithSpan>) -> SqlResult<sqlparser::ast::Expr> {
    let dialect = CambiumDialect::new();
    let tokens = sql_json::rewrite(tokens).map_err(|failure| failure.into_error(text, &dialect))?;
    let tokens = rewrite::rewrite(clauses::rewrite(tokens));
    let mut parser = parser(&dialect, tokens);
    let expr = parser
        .parse_expr()
        .map_err(|error| errors::unread(text, &error, &dialect))?;
    if parser.peek_token_ref().token != Token::EOF {
        return Err(errors::unread_at(text, parser.peek_token_ref().span.start));
    }
    Ok(expr)
}

fn parser<'a>(dialect: &'a CambiumDialect, tokens: Vec<TokenWithSpan>) -> Parser<'a> {
    Parser::new(dialect)
        .with_recursion_limit(DEPTH_MAX)
        .with_options(ParserOptions::new())
        .with_tokens_with_locations(tokens)
}

/// Parses the tokens of one statement, whose spans count from the start of `text`.
fn parse_one(text: &str, tokens: Vec<TokenWithSpan>) -> SqlResult<Statement> {
    let verb = match tokens.first().map(|token| &token.token) {
        Some(Token::Word(word)) if word.quote_style.is_none() => word.value.as_str(),
        _ => "",
    };
    let dialect = CambiumDialect::new();
    if let Some(read) = command::starting_with(verb) {
        let mut reader = command::Reader::new(text, tokens, &dialect);
        reader.advance();
        let command = read(&mut reader)?;
        reader.end()?;
        return Ok(Statement::Command(Arc::new(command)));
    }
    if verb == "explain" {
        let explain = command::explain(&mut command::Reader::new(text, tokens, &dialect))?;
        return Ok(Statement::Explain(Box::new(explain)));
    }
    ddl_or_query(&dialect, tokens).map_err(|failure| failure.into_error(text, &dialect))
}

/// Prepares the tokens of a query, a DML statement or an expression for sqlparser.
fn query_parser(dialect: &CambiumDialect, tokens: Vec<TokenWithSpan>) -> Result<Parser<'_>, Failure> {
    let tokens = merge::rewrite(traversal::rewrite(clauses::rewrite(tokens))).map_err(Failure::Unexpected)?;
    let tokens = rewrite::rewrite(tokens);
    balance::check_depth(&tokens)?;
    Ok(parser(dialect, tokens))
}

fn ddl_or_query(dialect: &CambiumDialect, tokens: Vec<TokenWithSpan>) -> Result<Statement, Failure> {
    let mut parser = parser(dialect, sql_json::rewrite(tokens)?);
    if let Some(ddl) = ddl::parse(&mut parser, dialect)? {
        return Ok(Statement::Ddl(Arc::new(ddl)));
    }
    let mut parser = query_parser(dialect, parser.into_tokens())?;
    let tree = parser.parse_statement()?;
    let rest = parser.peek_token_ref();
    if rest.token != Token::EOF {
        return Err(Failure::Unexpected(rest.span.start));
    }
    Ok(match ddl::select_into(&tree) {
        Some(ddl) => Statement::Ddl(Arc::new(ddl)),
        None => Statement::Query(Box::new(tree)),
    })
}

/// A token counted from the start of its statement.
fn shifted(token: &TokenWithSpan, origin: Location) -> TokenWithSpan {
    let shift = |at: Location| Location {
        line: at.line - origin.line + 1,
        column: if at.line == origin.line {
            at.column - origin.column + 1
        } else {
            at.column
        },
    };
    TokenWithSpan {
        token: token.token.clone(),
        span: Span::new(shift(token.span.start), shift(token.span.end)),
    }
}

/// Too deep nesting, as PostgreSQL says it.
pub fn too_deep() -> crate::SqlError {
    crate::SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded").hint(
        "Increase the configuration parameter \"max_stack_depth\" (currently 2048kB), after ensuring the platform's stack depth limit is adequate.",
    )
}
