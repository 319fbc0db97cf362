//! Grammar: PostgreSQL 15's own, which says what a syntax error is and where.
//!
//! ```text
//!   text ── lexer ──► tokens ── PostgreSQL's LALR tables ──► accepted, or refused at a token: 42601 with PostgreSQL's place
//!                                                              │
//!                                          sqlparser ──► a tree, or 0A000: PostgreSQL has it, Cambium has not
//! ```
//! sqlparser reads many dialects at once: it takes clauses that PostgreSQL does not have, and tries alternatives, so that the
//! place where it gives up says little. The tables are those of PostgreSQL's parser ([`tables`]); what they accept is a
//! statement of PostgreSQL's, and where they stop is where PostgreSQL stops. No tree is made: that is sqlparser's part.
//!
//! Not chosen: PostgreSQL's parser as a library (its C code redirects the standard error of the whole process while it runs);
//! a grammar written by hand, which would be one more approximation. What PostgreSQL refuses while it reduces a rule
//! (`LIMIT #,# syntax is not supported`) is the binder's to refuse.

mod tables;

use sqlparser::tokenizer::Token;

use super::forms;
use super::lexer::Lexeme;
use tables::{Action, TABLES, Tables};

/// The end of the text.
const END: i16 = 0;
/// What no rule has.
const UNDEFINED: i16 = 2;

/// The first token no statement of PostgreSQL's goes on with, or their count if the text may not end where it does. If it is
/// not whole, the text is only looked at as far as it goes.
pub(super) fn refused(lexemes: &[Lexeme], is_whole: bool) -> Option<usize> {
    let tables = &*TABLES;
    let mut states = vec![0];
    let (mut at, mut symbol) = (0, None);
    loop {
        let state = *states.last().expect("a rule leaves the state it began in");
        if state == tables.accepting || at == lexemes.len() && !is_whole {
            return None;
        }
        let next = *symbol.get_or_insert_with(|| symbol_at(tables, lexemes, at));
        match tables.action(state, next) {
            Action::Shift(next) => {
                states.push(next);
                (at, symbol) = (at + 1, None);
            }
            Action::Reduce(rule) => {
                states.truncate(states.len() - tables.length(rule));
                let from = *states.last().expect("a rule leaves the state it began in");
                states.push(tables.behind(rule, from));
            }
            Action::Refuse => return Some(at),
        }
    }
}

/// The symbol of a token. Some keywords are told apart by the one that follows, as PostgreSQL's parser does to need no more
/// than one token.
fn symbol_at(tables: &Tables, lexemes: &[Lexeme], at: usize) -> i16 {
    let Some(lexeme) = lexemes.get(at) else { return END };
    let is_followed_by = |words: &[&str]| {
        let next = lexemes.get(at + 1).map(|next| &next.token.token);
        matches!(next, Some(Token::Word(next)) if next.quote_style.is_none() && words.contains(&next.value.as_str()))
    };
    let name = match &lexeme.token.token {
        Token::Word(word) if word.quote_style.is_some() => "IDENT",
        Token::Word(word) => match word.value.as_str() {
            "not" if is_followed_by(&["between", "in", "like", "ilike", "similar"]) => "NOT_LA",
            "nulls" if is_followed_by(&["first", "last"]) => "NULLS_LA",
            "with" if is_followed_by(&["time", "ordinality"]) => "WITH_LA",
            word => match tables.symbol(word) {
                Some(symbol) => return symbol,
                None => "IDENT",
            },
        },
        Token::Number(digits, _) if digits.parse::<i32>().is_ok() => "ICONST",
        Token::Number(..) => "FCONST",
        Token::SingleQuotedString(_) | Token::DollarQuotedString(_) => "SCONST",
        Token::SingleQuotedByteStringLiteral(_) => "BCONST",
        Token::HexStringLiteral(_) => "XCONST",
        Token::Placeholder(_) => "PARAM",
        Token::LParen => "(",
        Token::RParen => ")",
        Token::LBracket => "[",
        Token::RBracket => "]",
        Token::Comma => ",",
        Token::Period => ".",
        Token::SemiColon => ";",
        Token::Colon => ":",
        Token::DoubleColon => "TYPECAST",
        Token::Assignment => "COLON_EQUALS",
        Token::RArrow => "EQUALS_GREATER",
        Token::LtEq => "LESS_EQUALS",
        Token::GtEq => "GREATER_EQUALS",
        Token::Neq => "NOT_EQUALS",
        other => match forms::operator_name(other) {
            Some(operator @ ("+" | "-" | "*" | "/" | "%" | "^" | "<" | ">" | "=")) => operator,
            Some(_) => "Op",
            None => return UNDEFINED,
        },
    };
    tables.symbol(name).unwrap_or(UNDEFINED)
}

#[cfg(test)]
mod tests {
    use super::super::lexer;
    use super::refused;

    /// The text from where it is refused on.
    fn rest(text: &str) -> Option<&str> {
        let lexemes = lexer::tokenize(text).unwrap();
        refused(&lexemes, true).map(|at| lexemes.get(at).map_or("", |lexeme| &text[lexeme.start..]))
    }

    #[test]
    fn statements_are_refused_where_postgresql_stops() {
        for (text, expected) in [
            ("", None),
            ("; SELECT 1;; SELECT", None),
            ("SELECT * FROM", Some("")),
            ("SELECT * FROM; SELECT 1", Some("; SELECT 1")),
            ("SELECT a b c FROM t", Some("c FROM t")),
            ("UPDATE t SET a = 1 LIMIT 1", Some("LIMIT 1")),
            ("SELECT a NOT IN (1), b NOT FROM t WHERE a NOT b", Some("NOT b")),
            ("SELECT a FROM t ORDER BY a NULLS FIRST, nulls", None),
            ("SELECT x::timestamp(3) with time zone -> 'a' #>> '{b}'", None),
            (
                "WITH RECURSIVE t AS (SELECT 1) SEARCH DEPTH FIRST BY a SET o SELECT 1",
                None,
            ),
            (
                "SELECT 1 AS \"from\" WHERE $1 <= 1.5 AND U&'x' = b'1' AND c[1:2] != 3000000000",
                None,
            ),
        ] {
            assert_eq!(rest(text), expected, "{text}");
        }
    }

    #[test]
    fn a_text_that_breaks_off_is_looked_at_as_far_as_it_goes() {
        let look = |text: &str| refused(&lexer::tokenize(text).unwrap(), false);
        assert_eq!(look("SELECT * FROM t WHERE a ="), None);
        assert_eq!(look("SELECT * FROM WHERE a ="), Some(3));
        assert_eq!(look(""), None);
    }
}
