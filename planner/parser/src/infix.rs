//! Infix: operators that sqlparser reads differently or not at all.

use sqlparser::ast::{Expr, Query};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Span, Token};

use super::forms::{Parse, operator_name};
use crate::marker::Marker;

/// Operators that sqlparser reads differently or not at all.
pub(crate) fn infix(parser: &mut Parser<'_>, left: &Expr, precedence: u8) -> Parse<Option<Expr>> {
    let token = parser.peek_token_ref();
    let span = token.span;
    match &token.token {
        Token::Word(word) if word.quote_style.is_none() => match word.keyword {
            Keyword::COLLATE => {
                parser.advance_token();
                let collation = parser.parse_object_name(false)?;
                Ok(Some(Expr::Collate {
                    expr: Box::new(left.clone()),
                    collation,
                }))
            }
            _ if word.value == "isnull" => {
                parser.advance_token();
                Ok(Some(Expr::IsNull(Box::new(left.clone()))))
            }
            Keyword::OPERATOR => quantified_by_name(parser, left),
            Keyword::BETWEEN => between(parser, left, false, 1),
            Keyword::LIKE | Keyword::ILIKE => like_quantified(parser, left, false, 1),
            Keyword::NOT => {
                if let Some(expr) = between(parser, left, true, 2)? {
                    return Ok(Some(expr));
                }
                like_quantified(parser, left, true, 2)
            }
            _ => Ok(None),
        },
        Token::Word(_) => Ok(None),
        operator => {
            let Some(name) = operator_name(operator) else {
                return Ok(None);
            };
            let name = name.to_owned();
            let Some(all) = quantifier(&parser.peek_nth_token_ref(1).token) else {
                return Ok(None);
            };
            let _ = precedence;
            parser.advance_token();
            parser.advance_token();
            quantified(parser, left, &name, all, span).map(Some)
        }
    }
}

/// `left OPERATOR(schema.op) ANY (…)`; what has no ANY or ALL is sqlparser's.
fn quantified_by_name(parser: &mut Parser<'_>, left: &Expr) -> Parse<Option<Expr>> {
    let span = parser.peek_token_ref().span;
    let mut name = String::new();
    let mut at = 2;
    while let Token::Word(schema) = &parser.peek_nth_token_ref(at).token {
        // pg_catalog is where operators are; another schema has none, which its name will tell.
        if schema.value != "pg_catalog" {
            name.push_str(&schema.value);
            name.push('.');
        }
        at += 2;
    }
    let Some(operator) = operator_name(&parser.peek_nth_token_ref(at).token) else {
        return Ok(None);
    };
    name.push_str(operator);
    let Some(all) = quantifier(&parser.peek_nth_token_ref(at + 2).token) else {
        return Ok(None);
    };
    for _ in 0..at + 3 {
        parser.advance_token();
    }
    quantified(parser, left, &name, all, span).map(Some)
}

/// Whether a word says ALL rather than ANY or SOME, if it says one of them.
fn quantifier(token: &Token) -> Option<bool> {
    match token {
        Token::Word(word) if word.quote_style.is_none() => match word.keyword {
            Keyword::ANY | Keyword::SOME => Some(false),
            Keyword::ALL => Some(true),
            _ => None,
        },
        _ => None,
    }
}

/// `left op ANY (…)` behind the keyword.
fn quantified(parser: &mut Parser<'_>, left: &Expr, operator: &str, all: bool, span: Span) -> Parse<Expr> {
    parser.expect_token(&Token::LParen)?;
    let right = parenthesized(parser)?;
    let marker = Marker::Quantified {
        operator: operator.to_owned(),
        is_all: all,
    };
    Ok(marker.call(span, vec![left.clone(), right]))
}

/// A query or an expression and the closing parenthesis.
fn parenthesized(parser: &mut Parser<'_>) -> Parse<Expr> {
    let query = matches!(
        &parser.peek_token_ref().token,
        Token::Word(word) if word.quote_style.is_none()
            && matches!(word.keyword, Keyword::SELECT | Keyword::WITH | Keyword::VALUES | Keyword::TABLE)
    );
    let inner = if query {
        let query: Box<Query> = parser.parse_query()?;
        Expr::Subquery(query)
    } else {
        parser.parse_expr()?
    };
    parser.expect_token(&Token::RParen)?;
    Ok(inner)
}

fn between(parser: &mut Parser<'_>, left: &Expr, negated: bool, words: usize) -> Parse<Option<Expr>> {
    let is = |n: usize, keyword: Keyword| super::lexer::is_keyword(&parser.peek_nth_token_ref(n).token, keyword);
    let symmetric = is(words, Keyword::SYMMETRIC);
    if !is(words - 1, Keyword::BETWEEN) || !(symmetric || is(words, Keyword::ASYMMETRIC)) {
        return Ok(None);
    }
    let span = parser.peek_nth_token_ref(words - 1).span;
    for _ in 0..=words {
        parser.advance_token();
    }
    // The bounds bind tighter than BETWEEN itself.
    let low = parser.parse_subexpr(60)?;
    parser.expect_keyword(Keyword::AND)?;
    let high = parser.parse_subexpr(60)?;
    if !symmetric {
        return Ok(Some(Expr::Between {
            expr: Box::new(left.clone()),
            negated,
            low: Box::new(low),
            high: Box::new(high),
        }));
    }
    let marker = Marker::BetweenSymmetric { is_negated: negated };
    Ok(Some(marker.call(span, vec![left.clone(), low, high])))
}

fn like_quantified(parser: &mut Parser<'_>, left: &Expr, negated: bool, words: usize) -> Parse<Option<Expr>> {
    let is = |n: usize, keyword: Keyword| super::lexer::is_keyword(&parser.peek_nth_token_ref(n).token, keyword);
    let like = is(words - 1, Keyword::LIKE);
    if !like && !is(words - 1, Keyword::ILIKE) {
        return Ok(None);
    }
    let all = is(words, Keyword::ALL);
    if !all && !is(words, Keyword::ANY) && !is(words, Keyword::SOME) {
        return Ok(None);
    }
    let operator = match (negated, like) {
        (false, true) => "~~",
        (false, false) => "~~*",
        (true, true) => "!~~",
        (true, false) => "!~~*",
    };
    let span = parser.peek_token_ref().span;
    for _ in 0..=words {
        parser.advance_token();
    }
    quantified(parser, left, operator, all, span).map(Some)
}
