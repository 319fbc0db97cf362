//! Roles: `GRANT a TO b` is `GRANT ROLE a TO b`, and its ADMIN OPTION the GRANT OPTION; `CREATE USER` is `CREATE ROLE … LOGIN`, `GROUP` is `ROLE`, and `ENCRYPTED PASSWORD` is `PASSWORD`; `ALTER DATABASE d SET` is `ALTER ROLE … IN DATABASE d SET`, and its owner a setting.

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

use super::lexer::is_keyword;
use super::rewrite::internal_token;
use crate::types::quote_ident;

/// The role in whose name the settings of a database are changed.
pub const OF_DATABASE: &str = "\u{1}database";
/// The role in whose name REASSIGN OWNED and DROP OWNED are read.
pub const OWNED: &str = "\u{1}owned";
/// The setting that stands for REASSIGN OWNED.
pub const REASSIGN: &str = "\u{1}reassign";
/// The setting that stands for DROP OWNED.
const DROP: &str = "\u{1}drop";
/// The setting that stands for the owner of a database.
pub const OWNER: &str = "\u{1}owner";

/// Writes statements about users and groups as statements about roles.
pub(super) fn rewrite(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if tokens.first().is_some_and(|token| matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && matches!(word.keyword, Keyword::GRANT | Keyword::REVOKE))) {
        return memberships(tokens);
    }
    if let Some(owned) = owned(&tokens) {
        return owned;
    }
    let is = |at: usize, keyword: Keyword| tokens.get(at).is_some_and(|token| is_keyword(&token.token, keyword));
    let is_create = is(0, Keyword::CREATE);
    if !is_create && !is(0, Keyword::ALTER) && !is(0, Keyword::DROP) {
        return tokens;
    }
    let is_owner = is(3, Keyword::OWNER);
    if is(0, Keyword::ALTER) && is(1, Keyword::DATABASE) && (is_owner || is(3, Keyword::SET) || is(3, Keyword::RESET)) {
        let span = tokens[1].span;
        if is_owner {
            tokens[3].token = word("set", Keyword::SET);
            tokens.insert(4, internal_token(OWNER, span));
        }
        tokens[1].token = word("role", Keyword::ROLE);
        tokens.insert(2, internal_token(OF_DATABASE, span));
        for (at, (text, keyword)) in [("in", Keyword::IN), ("database", Keyword::DATABASE)]
            .into_iter()
            .enumerate()
        {
            let token = word(text, keyword);
            tokens.insert(3 + at, TokenWithSpan { token, span });
        }
        return setting(tokens);
    }
    let (is_user, is_group) = (is(1, Keyword::USER), is(1, Keyword::GROUP));
    // ALTER GROUP adds and drops members, which is a statement of its own; user mappings belong to foreign servers.
    let is_other = is_group && is(0, Keyword::ALTER) || tokens.get(2).is_some_and(|token| is_word(token, "mapping"));
    if !(is_user || is_group || is(1, Keyword::ROLE)) || is_other {
        return tokens;
    }
    let span = tokens[1].span;
    tokens[1].token = word("role", Keyword::ROLE);
    let mut follows_encrypted = false;
    let mut kept = Vec::with_capacity(tokens.len() + 1);
    for token in tokens {
        if follows_encrypted && is_keyword(&token.token, Keyword::PASSWORD) {
            kept.pop();
        }
        follows_encrypted = is_word(&token, "encrypted");
        kept.push(token);
    }
    let says_login = kept
        .iter()
        .any(|token| is_keyword(&token.token, Keyword::LOGIN) || is_keyword(&token.token, Keyword::NOLOGIN));
    if is_create && is_user && !says_login {
        kept.push(TokenWithSpan {
            token: word("login", Keyword::LOGIN),
            span,
        });
    }
    if is_create { kept } else { setting(kept) }
}

/// `REASSIGN OWNED BY a, b TO c` as `ALTER ROLE owned SET reassign.a.b TO 'c'`, and DROP OWNED likewise.
fn owned(tokens: &[TokenWithSpan]) -> Option<Vec<TokenWithSpan>> {
    let is = |at: usize, text: &str| tokens.get(at).is_some_and(|token| is_word(token, text));
    if !is(1, "owned") || !is(2, "by") {
        return None;
    }
    let mark = if is(0, "drop") { DROP } else { REASSIGN };
    let span = tokens[0].span;
    let plain = |token: Token| TokenWithSpan { token, span };
    let mut out = vec![
        plain(Token::make_keyword("ALTER")),
        plain(Token::make_keyword("ROLE")),
        internal_token(OWNED, span),
        plain(Token::make_keyword("SET")),
        internal_token(mark, span),
    ];
    let mut at = 3;
    while let Some(token) = tokens.get(at).filter(|token| !is_word(token, "to")) {
        // CASCADE and RESTRICT are about what a role owns, which is refused.
        let is_behavior = mark == DROP && at + 1 == tokens.len() && (is(at, "cascade") || is(at, "restrict"));
        if token.token != Token::Comma && !is_behavior {
            out.extend([plain(Token::Period), token.clone()]);
        }
        at += 1;
    }
    let target = match tokens.get(at + 1).map(|token| &token.token) {
        Some(Token::Word(word)) => word.value.clone(),
        _ => String::new(),
    };
    out.extend([
        plain(Token::make_keyword("TO")),
        plain(Token::SingleQuotedString(target)),
    ]);
    Some(out)
}

/// `ALTER ROLE r SET name TO a, 'b'` gets one string as the value, `SET TIME ZONE` the name of the setting.
fn setting(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let Some(set) = tokens.iter().position(|token| is_keyword(&token.token, Keyword::SET)) else {
        return tokens;
    };
    if tokens
        .get(set + 1)
        .is_some_and(|token| is_keyword(&token.token, Keyword::TIME))
        && set + 2 < tokens.len()
    {
        tokens[set + 1].token = word("timezone", Keyword::NoKeyword);
        tokens[set + 2].token = Token::Eq;
    }
    let is_sign = |token: &TokenWithSpan| token.token == Token::Eq || is_keyword(&token.token, Keyword::TO);
    let Some(start) = tokens.iter().skip(set).position(is_sign).map(|at| set + at + 1) else {
        return tokens;
    };
    let is_default = tokens
        .get(start)
        .is_some_and(|token| is_keyword(&token.token, Keyword::DEFAULT));
    if is_default || start >= tokens.len() {
        return tokens;
    }
    // As in PostgreSQL the names of a search path are kept quoted, and other lists as they are.
    let holds_names = is_word(&tokens[set + 1], "search_path");
    let span = tokens[start].span;
    let mut value = String::new();
    for token in tokens.drain(start..) {
        match token.token {
            Token::Comma => value.push_str(", "),
            Token::Word(Word { value: text, .. }) | Token::SingleQuotedString(text) if holds_names => {
                value.push_str(&quote_ident(&text));
            }
            Token::Word(Word { value: text, .. }) | Token::SingleQuotedString(text) => value.push_str(&text),
            other => value.push_str(&other.to_string()),
        }
    }
    let token = Token::SingleQuotedString(value);
    tokens.push(TokenWithSpan { token, span });
    tokens
}

fn is_word(token: &TokenWithSpan, text: &str) -> bool {
    matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(text))
}

fn word(value: &str, keyword: Keyword) -> Token {
    Token::Word(Word {
        value: value.into(),
        quote_style: None,
        keyword,
    })
}
/// Marks the roles of a GRANT or REVOKE without ON, which the grammar would take for privileges.
fn memberships(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if tokens.iter().any(|token| is_keyword(&token.token, Keyword::ON)) {
        return tokens;
    }
    let mut written = Vec::with_capacity(tokens.len() + 2);
    let mut follows_comma = true;
    let mut in_list = true;
    for (at, token) in tokens.iter().enumerate() {
        let mut token = token.clone();
        let is = |keyword| is_keyword(&token.token, keyword);
        let follows = |keyword| tokens.get(at + 1).is_some_and(|next| is_keyword(&next.token, keyword));
        if is_word(&token, "admin") && follows(Keyword::OPTION) {
            token.token = word("grant", Keyword::GRANT);
            written.push(token);
            continue;
        }
        in_list &= !is(Keyword::TO) && !is(Keyword::FROM);
        let is_option = is(Keyword::OPTION) || is(Keyword::FOR);
        if at > 0 && in_list && follows_comma && !is_option {
            let span = token.span;
            written.push(TokenWithSpan {
                token: word("role", Keyword::ROLE),
                span,
            });
            follows_comma = false;
        }
        follows_comma |= token.token == Token::Comma;
        written.push(token);
    }
    written
}
