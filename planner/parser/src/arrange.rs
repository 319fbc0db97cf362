//! Arrange: clauses PostgreSQL takes in any order are put into the one order sqlparser reads.
//!
//! ```text
//!   CREATE SEQUENCE s START 5 INCREMENT 2        ─►  CREATE SEQUENCE s INCREMENT 2 START 5
//!   AS IDENTITY (START 5 INCREMENT 2)            ─►  AS IDENTITY (INCREMENT 2 START 5)
//!   … (SEQUENCE NAME table_column_seq START 5)   ─►  … (START 5): it gets that name anyway
//!   CREATE FUNCTION … COST 100 ROWS 5            ─►  CREATE FUNCTION …: how to estimate it is not asked
//!   ALTER MATERIALIZED VIEW v …                  ─►  ALTER TABLE v …
//!   CREATE VIEW v AS … WITH LOCAL CHECK OPTION   ─►  CREATE VIEW v WITH (check_option = local) AS …
//!   CREATE RECURSIVE VIEW v (a) AS …             ─►  CREATE VIEW v (a) AS WITH RECURSIVE v (a) AS (…) SELECT a FROM v
//!   ALTER DOMAIN d RENAME TO e                   ─►  ALTER TYPE d RENAME TO e
//!   DROP INDEX CONCURRENTLY i                    ─►  DROP INDEX i PURGE
//!   COMMENT ON FUNCTION f(int) IS 'x'            ─►  ALTER FUNCTION f(int) RENAME TO "comment x"
//! ```
//! Tokens keep their places in the text, so errors still point at what the user wrote.

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::forms;
use super::lexer::is_keyword;
use super::rewrite::internal_token;

/// Arranges one statement's tokens.
pub(super) fn arrange(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let is = |tokens: &[TokenWithSpan], at: usize, keyword: Keyword| {
        tokens.get(at).is_some_and(|token| is_keyword(&token.token, keyword))
    };
    if is(&tokens, 0, Keyword::COMMENT) && is(&tokens, 2, Keyword::FUNCTION) {
        return comment_on_function(tokens);
    }
    if is(&tokens, 0, Keyword::DROP) && is(&tokens, 1, Keyword::INDEX) && is(&tokens, 2, Keyword::CONCURRENTLY) {
        let mut word = tokens.remove(2);
        word.token = Token::make_keyword("PURGE");
        tokens.push(word);
        return tokens;
    }
    if is(&tokens, 0, Keyword::ALTER)
        && is(&tokens, 1, Keyword::DOMAIN)
        && is(&tokens, tokens.len().wrapping_sub(2), Keyword::TO)
        && is(&tokens, tokens.len().wrapping_sub(3), Keyword::RENAME)
    {
        tokens[1].token = Token::make_keyword("TYPE");
        return tokens;
    }
    if !is(&tokens, 0, Keyword::CREATE) && !is(&tokens, 0, Keyword::ALTER) {
        return tokens;
    }
    if let Some(at) = (1..5).find(|at| is(&tokens, *at, Keyword::RECURSIVE) && is(&tokens, at + 1, Keyword::VIEW)) {
        return recursive_view(tokens, at);
    }
    if is(&tokens, 0, Keyword::ALTER) && is(&tokens, 1, Keyword::MATERIALIZED) && is(&tokens, 2, Keyword::VIEW) {
        tokens[1].token = Token::make_keyword("TABLE");
        tokens.remove(2);
        return tokens;
    }
    if (1..4).any(|at| is(&tokens, at, Keyword::FUNCTION)) {
        drop_estimates(&mut tokens);
        return tokens;
    }
    if (1..3).any(|at| is(&tokens, at, Keyword::SEQUENCE)) {
        let end = tokens.len();
        sort_options(&mut tokens, 2, end);
        return tokens;
    }
    if (1..6).any(|at| is(&tokens, at, Keyword::VIEW)) {
        move_check_option(&mut tokens);
        move_data_option(&mut tokens);
    }
    let mut at = 0;
    while at < tokens.len() {
        if is(&tokens, at, Keyword::IDENTITY) && tokens.get(at + 1).is_some_and(|next| next.token == Token::LParen) {
            drop_usual_name(&mut tokens, at + 2);
            let close = tokens[at..].iter().position(|token| token.token == Token::RParen);
            sort_options(&mut tokens, at + 2, close.map_or(at + 2, |close| at + close));
        }
        at += 1;
    }
    tokens
}

/// The comment becomes a name that users cannot give (`forms::COMMENT`).
fn comment_on_function(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let Some(last) = tokens.pop() else { return tokens };
    let text = match &last.token {
        Token::SingleQuotedString(text) => text.as_str(),
        Token::DollarQuotedString(text) => text.value.as_str(),
        _ => "",
    };
    let name = internal_token(&format!("{}{text}", forms::COMMENT), last.span);
    // IS
    tokens.pop();
    tokens.drain(..3);
    let word = |text: &str| TokenWithSpan {
        token: Token::make_keyword(text),
        span: last.span,
    };
    let mut out = vec![word("ALTER"), word("FUNCTION")];
    out.append(&mut tokens);
    out.extend([word("RENAME"), word("TO"), name]);
    out
}

/// Writes the query of a recursive view into a WITH item of its name. `at` is the word RECURSIVE.
fn recursive_view(mut tokens: Vec<TokenWithSpan>, at: usize) -> Vec<TokenWithSpan> {
    tokens.remove(at);
    let close = tokens.iter().position(|token| token.token == Token::RParen);
    let query = close.and_then(|close| {
        let mut rest = tokens[close..].iter();
        rest.position(|token| is_keyword(&token.token, Keyword::AS))
            .map(|place| close + place + 1)
    });
    let (Some(close), Some(query)) = (close, query) else {
        return tokens;
    };
    // The name in the item is the view's without its schema.
    let Some(open) = tokens.iter().position(|token| token.token == Token::LParen) else {
        return tokens;
    };
    let word = |text: &str| TokenWithSpan {
        token: Token::make_keyword(text),
        span: tokens[at].span,
    };
    let sign = |token: Token| TokenWithSpan {
        token,
        span: tokens[at].span,
    };
    let name = &tokens[open - 1];
    let mut out = tokens[..query].to_vec();
    out.extend([word("WITH"), word("RECURSIVE"), name.clone()]);
    out.extend_from_slice(&tokens[open..=close]);
    out.extend([word("AS"), sign(Token::LParen)]);
    out.extend_from_slice(&tokens[query..]);
    out.extend([sign(Token::RParen), word("SELECT")]);
    out.extend_from_slice(&tokens[open + 1..close]);
    out.extend([word("FROM"), name.clone()]);
    out
}

/// Takes out COST and ROWS of a function: hints to PostgreSQL's planner, which its tools always write.
fn drop_estimates(tokens: &mut Vec<TokenWithSpan>) {
    let mut depth = 0;
    let mut at = 0;
    while at < tokens.len() {
        match &tokens[at].token {
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            Token::Word(word)
                if depth == 0
                    && word.quote_style.is_none()
                    && matches!(word.value.as_str(), "cost" | "rows")
                    && matches!(tokens.get(at + 1).map(|next| &next.token), Some(Token::Number(..))) =>
            {
                tokens.drain(at..at + 2);
                continue;
            }
            _ => {}
        }
        at += 1;
    }
}

/// `… AS query WITH LOCAL CHECK OPTION` ─► `… WITH (check_option = local) AS query`
fn move_check_option(tokens: &mut Vec<TokenWithSpan>) {
    let word = |at: Option<usize>, text: &str| {
        let token = at.and_then(|at| tokens.get(at)).map(|token| &token.token);
        matches!(token, Some(Token::Word(word)) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(text))
    };
    let end = tokens
        .iter()
        .rposition(|token| !matches!(token.token, Token::EOF | Token::SemiColon));
    let before = |count: usize| end.and_then(|end| end.checked_sub(count));
    if !word(end, "option") || !word(before(1), "check") {
        return;
    }
    let level = ["local", "cascaded"].into_iter().find(|level| word(before(2), level));
    let Some(start) = before(if level.is_some() { 3 } else { 2 }).filter(|at| word(Some(*at), "with")) else {
        return;
    };
    let Some(end) = end else { return };
    tokens.drain(start..=end);
    put_option(tokens, "check_option", level.unwrap_or("cascaded"));
}

/// `CREATE MATERIALIZED VIEW v AS query WITH NO DATA` ─► `… v WITH ("no data" = true) AS query`; WITH DATA says nothing.
fn move_data_option(tokens: &mut Vec<TokenWithSpan>) {
    let is_materialized = tokens
        .get(1)
        .is_some_and(|token| is_keyword(&token.token, Keyword::MATERIALIZED));
    let last = tokens
        .iter()
        .rposition(|token| !matches!(token.token, Token::EOF | Token::SemiColon));
    let is = |before: usize, keyword| {
        let at = last.and_then(|last| last.checked_sub(before));
        at.is_some_and(|at| is_keyword(&tokens[at].token, keyword))
    };
    if !is_materialized || !is(0, Keyword::DATA) {
        return;
    }
    let is_empty = is(1, Keyword::NO);
    let count = if is_empty { 3 } else { 2 };
    let (Some(last), true) = (last, is(count - 1, Keyword::WITH)) else {
        return;
    };
    let start = last + 1 - count;
    tokens.drain(start..=last);
    if is_empty {
        put_option(tokens, super::NO_DATA, "true");
    }
}

/// Puts an option of a view before its query.
fn put_option(tokens: &mut Vec<TokenWithSpan>, option: &str, value: &str) {
    let mut depth = 0;
    let query = tokens.iter().position(|token| {
        match &token.token {
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            word => return depth == 0 && is_keyword(word, Keyword::AS),
        }
        false
    });
    let Some(query) = query else { return };
    let span = tokens[query].span;
    let list = [
        Token::make_keyword("WITH"),
        Token::LParen,
        Token::make_word(option, Some('"')),
        Token::Eq,
        Token::make_word(value, None),
        Token::RParen,
    ];
    tokens.splice(query..query, list.map(|token| TokenWithSpan { token, span }));
}

/// Takes out the name of an identity column's sequence where it is the one the sequence gets by itself; pg_dump writes it
/// always. Any other name stays, and is a syntax error.
fn drop_usual_name(tokens: &mut Vec<TokenWithSpan>, from: usize) {
    let word = |at: usize| match tokens.get(at).map(|token| &token.token) {
        Some(Token::Word(word)) => Some(word.value.as_str()),
        _ => None,
    };
    if word(from) != Some("sequence") || word(from + 1) != Some("name") || word(1) != Some("table") {
        return;
    }
    let last_part = |first: usize| {
        let mut at = first;
        while tokens.get(at + 1).is_some_and(|next| next.token == Token::Period) {
            at += 2;
        }
        at
    };
    let table = last_part(if word(2) == Some("only") { 3 } else { 2 });
    let column = table + if word(table + 2) == Some("column") { 3 } else { 2 };
    let name = last_part(from + 2);
    let usual = match (word(table), word(table + 1), word(column)) {
        (Some(table), Some("alter"), Some(column)) => format!("{table}_{column}_seq"),
        _ => return,
    };
    if word(name) == Some(usual.as_str()) {
        tokens.drain(from..=name);
    }
}

/// Place of an option in sqlparser's order, if one starts with this token.
fn rank(token: &Token, next: Option<&Token>) -> Option<u8> {
    let Token::Word(word) = token else { return None };
    if word.quote_style.is_some() {
        return None;
    }
    match word.value.as_str() {
        "as" => Some(0),
        "increment" => Some(1),
        "minvalue" => Some(2),
        "maxvalue" => Some(3),
        "start" => Some(4),
        "cache" => Some(5),
        "cycle" => Some(6),
        "owned" => Some(7),
        "no" => next.and_then(|next| rank(next, None)),
        _ => None,
    }
}

fn sort_options(tokens: &mut [TokenWithSpan], from: usize, to: usize) {
    let mut starts: Vec<(u8, usize)> = Vec::new();
    let mut at = from;
    while at < to {
        match rank(&tokens[at].token, tokens.get(at + 1).map(|next| &next.token)) {
            // What stands before the first option is the sequence's name.
            Some(rank) if !starts.is_empty() || tokens[at - 1].token != Token::Period => {
                let is_negated = is_keyword(&tokens[at].token, Keyword::NO);
                starts.push((rank, at));
                at += usize::from(is_negated);
            }
            _ => {}
        }
        at += 1;
    }
    let Some(&(_, first)) = starts.first() else { return };
    let ends = starts.iter().skip(1).map(|(_, start)| *start).chain([to]);
    let mut options: Vec<(u8, Vec<TokenWithSpan>)> = starts
        .iter()
        .zip(ends)
        .map(|(&(rank, start), end)| (rank, tokens[start..end].to_vec()))
        .collect();
    options.sort_by_key(|(rank, _)| *rank);
    for (place, token) in tokens[first..to]
        .iter_mut()
        .zip(options.into_iter().flat_map(|(_, option)| option))
    {
        *place = token;
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;

    #[test]
    fn sequence_options_stand_in_any_order() {
        for text in [
            "CREATE SEQUENCE s START 5 INCREMENT 2 MAXVALUE 1000 CYCLE",
            "CREATE SEQUENCE a.start CYCLE NO MINVALUE CACHE 3 AS smallint START WITH 5 INCREMENT BY -2",
            "CREATE TEMPORARY SEQUENCE IF NOT EXISTS s OWNED BY t.c START 1",
            "ALTER TABLE ONLY a.t ALTER COLUMN b ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME a.t_b_seq START WITH 1 CACHE 1)",
            "CREATE TABLE t (a int GENERATED ALWAYS AS IDENTITY (START WITH 7 NO CYCLE INCREMENT 2), b int)",
        ] {
            assert!(parse(text).is_ok(), "{text}: {:?}", parse(text));
        }
    }
}
