//! Changes of identity and generated columns, which sqlparser has no tree for.
//!
//! ```text
//!   ALTER TABLE t ALTER a DROP IDENTITY IF EXISTS         ─►  … ALTER a SET DEFAULT "drop identity"('if exists')
//!   ALTER TABLE t ALTER a SET GENERATED ALWAYS RESTART 7  ─►  … ALTER a SET DEFAULT "set identity"('always', 'RESTART 7')
//! ```
//! The options of the column's sequence are kept as text: they are those of ALTER SEQUENCE.

use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, FunctionArguments, GeneratedAs, SequenceOptions, Statement};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::forms::internal;
use super::lexer::is_keyword;
use super::rewrite::internal_token;
use crate::{SqlError, SqlResult};

const DROP_IDENTITY: &str = "drop identity";
const DROP_EXPRESSION: &str = "drop expression";
const SET_IDENTITY: &str = "set identity";

/// What becomes of a column whose values come from a sequence or an expression.
#[allow(missing_docs, reason = "the clauses of their names")]
pub enum Change {
    DropIdentity {
        if_exists: bool,
    },
    DropExpression {
        if_exists: bool,
    },
    Set {
        generated: Option<GeneratedAs>,
        options: Vec<SequenceOptions>,
    },
}

/// The change that a default stands for.
pub fn change_of(value: &Expr) -> SqlResult<Option<Change>> {
    let Expr::Function(function) = value else {
        return Ok(None);
    };
    let name = internal(&function.name);
    let FunctionArguments::List(list) = &function.args else {
        return Ok(None);
    };
    let text = |at: usize| match list.args.get(at) {
        Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(value)))) => {
            value.value.clone().into_string().unwrap_or_default()
        }
        _ => String::new(),
    };
    let if_exists = !text(0).is_empty();
    Ok(Some(match name {
        Some(DROP_IDENTITY) => Change::DropIdentity { if_exists },
        Some(DROP_EXPRESSION) => Change::DropExpression { if_exists },
        Some(SET_IDENTITY) => Change::Set {
            generated: match text(0).as_str() {
                "always" => Some(GeneratedAs::Always),
                "default" => Some(GeneratedAs::ByDefault),
                _ => None,
            },
            options: options(&text(1))?,
        },
        _ => return Ok(None),
    }))
}

fn options(text: &str) -> SqlResult<Vec<SequenceOptions>> {
    let parsed = super::parse(&format!("ALTER SEQUENCE s {text}"))?;
    match parsed.first().and_then(|parsed| parsed.ast.tree()) {
        Some(Statement::CreateSequence {
            sequence_options,
            data_type: None,
            owned_by: None,
            ..
        }) => Ok(sequence_options.clone()),
        _ if text.is_empty() => Ok(Vec::new()),
        _ => Err(SqlError::unsupported("this option of an identity column")),
    }
}

/// Rewrites the changes of one ALTER TABLE.
pub(super) fn rewrite(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let is = |at: usize, keyword| tokens.get(at).is_some_and(|token| is_keyword(&token.token, keyword));
    if !is(0, Keyword::ALTER) || !is(1, Keyword::TABLE) {
        return tokens;
    }
    let mut out: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    let (mut at, mut depth) = (0, 0usize);
    while let Some(token) = tokens.get(at) {
        match token.token {
            Token::LParen => depth += 1,
            Token::RParen => depth = depth.saturating_sub(1),
            _ => {}
        }
        let column = at + 1 + usize::from(is(at + 1, Keyword::COLUMN));
        let end = (column + 1..tokens.len())
            .find(|end| tokens[*end].token == Token::Comma)
            .unwrap_or(tokens.len());
        let change = (at > 1 && depth == 0 && is(at, Keyword::ALTER))
            .then(|| tokens.get(column + 1..end).and_then(written))
            .flatten();
        match change {
            Some((name, arguments)) => {
                out.extend_from_slice(&tokens[at..=column]);
                let span = tokens[column + 1].span;
                let mut push = |token: Token| out.push(TokenWithSpan { token, span });
                push(Token::make_keyword("SET"));
                push(Token::make_keyword("DEFAULT"));
                push(internal_token(&format!("\u{1}{name}"), span).token);
                push(Token::LParen);
                for (at, argument) in arguments.into_iter().enumerate() {
                    if at > 0 {
                        push(Token::Comma);
                    }
                    push(Token::SingleQuotedString(argument));
                }
                push(Token::RParen);
                at = end;
            }
            None => {
                out.push(token.clone());
                at += 1;
            }
        }
    }
    out
}

/// The call for what stands behind the name of a column.
fn written(tokens: &[TokenWithSpan]) -> Option<(&'static str, Vec<String>)> {
    let words: Vec<String> = tokens
        .iter()
        .map(|token| token.token.to_string().to_lowercase())
        .collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let if_exists = || vec![words[2..].join(" ")];
    match words.as_slice() {
        ["drop", "identity", ..] => return Some((DROP_IDENTITY, if_exists())),
        ["drop", "expression", ..] => return Some((DROP_EXPRESSION, if_exists())),
        ["restart", ..] => {}
        [
            "set",
            "default" | "not" | "data" | "statistics" | "storage" | "compression" | "(",
            ..,
        ] => return None,
        ["set", ..] => {}
        _ => return None,
    }
    let (mut generated, mut options) = (String::new(), Vec::new());
    let mut rest = words.as_slice();
    loop {
        rest = match rest {
            ["set", "generated", "always", rest @ ..] => {
                generated = "always".to_owned();
                rest
            }
            ["set", "generated", "by", "default", rest @ ..] => {
                generated = "default".to_owned();
                rest
            }
            ["set", rest @ ..] => rest,
            [word, rest @ ..] => {
                options.push(*word);
                rest
            }
            [] => break,
        };
    }
    Some((SET_IDENTITY, vec![generated, options.join(" ")]))
}
