//! `ALTER DEFAULT PRIVILEGES FOR ROLE r IN SCHEMA s GRANT SELECT ON TABLES TO g`, which sqlparser does not know, is read as
//! `GRANT SELECT ON ALL TABLES IN SCHEMA default, for.r, s TO g`.

use sqlparser::ast::{Ident, ObjectName};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::lexer::is_keyword;
use super::rewrite::internal_token;

const DEFAULT: &str = "\u{1}default";
const FOR: &str = "\u{1}for";

/// The roles and the schemas of a changed default, if the schemas of a GRANT stand for one.
pub fn of_schemas(schemas: &[ObjectName]) -> Option<(Vec<&Ident>, Vec<ObjectName>)> {
    let (first, rest) = schemas.split_first()?;
    if first.0.first()?.as_ident()?.value != DEFAULT {
        return None;
    }
    let (mut roles, mut named) = (Vec::new(), Vec::new());
    for name in rest {
        match name.0.as_slice() {
            [mark, role] if mark.as_ident().is_some_and(|mark| mark.value == FOR) => roles.extend(role.as_ident()),
            _ => named.push(name.clone()),
        }
    }
    Some((roles, named))
}

/// Rewrites one statement's tokens.
pub(super) fn rewrite(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    match written(&tokens) {
        Some(written) => written,
        None => tokens,
    }
}

fn written(tokens: &[TokenWithSpan]) -> Option<Vec<TokenWithSpan>> {
    let is = |at: usize, keyword| tokens.get(at).is_some_and(|token| is_keyword(&token.token, keyword));
    if !is(0, Keyword::ALTER) || !is(1, Keyword::DEFAULT) || !is(2, Keyword::PRIVILEGES) {
        return None;
    }
    let start = (3..tokens.len()).find(|at| is(*at, Keyword::GRANT) || is(*at, Keyword::REVOKE))?;
    let on = (start..tokens.len()).find(|at| is(*at, Keyword::ON))?;
    let objects = match &tokens.get(on + 1)?.token {
        Token::Word(word) if word.value == "routines" => "FUNCTIONS",
        Token::Word(word) if word.value == "tables" => "TABLES",
        Token::Word(word) if word.value == "sequences" => "SEQUENCES",
        Token::Word(word) if word.value == "functions" => "FUNCTIONS",
        _ => return None,
    };
    let span = tokens[on].span;
    let plain = |token: Token| TokenWithSpan { token, span };
    let mut out = tokens[start..=on].to_vec();
    out.extend(["ALL", objects, "IN", "SCHEMA"].map(|word| plain(Token::make_keyword(word))));
    out.push(internal_token(DEFAULT, span));
    let (mut at, mut are_roles) = (3, false);
    while at < start {
        if is(at, Keyword::FOR) || is(at, Keyword::IN) {
            are_roles = is(at, Keyword::FOR);
            at += 2;
            continue;
        }
        let token = tokens.get(at)?;
        if token.token != Token::Comma {
            out.push(plain(Token::Comma));
            if are_roles {
                out.extend([internal_token(FOR, span), plain(Token::Period)]);
            }
            out.push(token.clone());
        }
        at += 1;
    }
    out.extend_from_slice(&tokens[on + 2..]);
    Some(out)
}
