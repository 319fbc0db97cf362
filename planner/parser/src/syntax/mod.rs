//! The syntax check: PostgreSQL's own parser decides what a syntax error is, and where.
//!
//! ```text
//!   tokens ── PostgreSQL's parser ──► refused: 42601 with PostgreSQL's message and position
//!                     │ accepted
//!                     ▼
//!                our parser ──► a statement, or 0A000: PostgreSQL has it, Cambium has not
//! ```
//!
//! sqlparser reads many dialects at once. It takes clauses that PostgreSQL does not have, and it tries alternatives, so the
//! place where it gives up says little. The check therefore runs first, and the parser sees valid statements only.
//!
//! The library (`pg_query`) has the grammar of PostgreSQL 18, while Cambium follows 15. It is given our tokens, written out
//! again by `transcript`, and not the client's text:
//!
//! ```text
//!   SELECT system_user, E'a long text' /* note */ FROM json_table   ─►   select "system_user" , '' from "json_table"
//! ```
//!
//! Every word that is no keyword of version 15 is quoted. Later keywords thereby remain names, and the clauses that need them
//! remain syntax errors; SQL/JSON is the exception. `later` finds later clauses that are made of old keywords. Lexical
//! rules are our lexer's alone.
//!
//! A statement that uses Cambium's own syntax (`extension`) is left out of the check.

mod extension;
mod later;
mod library;
mod refusal;
#[cfg(test)]
mod tests;
mod transcript;

use sqlparser::tokenizer::Token;

use crate::errors::syntax_error;
use crate::lexer::Lexeme;
use crate::{SqlError, SqlResult};
use refusal::Refusal;
use transcript::Transcript;

/// Checks the tokens of a text. `malformed` is the lexer's error if it stopped before the end.
///
/// # Errors
/// The first error in the text, as PostgreSQL reports it: mostly 42601. 54001 for too deep nesting.
pub(super) fn check(text: &str, lexemes: &[Lexeme], malformed: Option<SqlError>) -> SqlResult<()> {
    if malformed.is_none() && is_transaction_keyword(lexemes) {
        return Ok(());
    }
    let mut transcript = Transcript::default();
    let mut later_clause = None;
    let mut first = 0;
    for statement in lexemes.split_inclusive(|lexeme| lexeme.token.token == Token::SemiColon) {
        if !extension::is_used_by(statement) {
            transcript.append(text, statement, first);
            later_clause = later_clause.or_else(|| Some(first + later::clause(statement)?));
        }
        first += statement.len();
    }
    let failure = library::parse(transcript.text(), depth_bound(lexemes)).err();
    let refusal = failure.map(|failure| Refusal::new(failure, &transcript));
    match (refusal, later_clause, malformed) {
        (Some(refusal), Some(later), _) if refusal.precedes(later) => Err(refusal.into_error(text, lexemes)),
        (_, Some(later), _) => Err(syntax_error(text, lexemes[later].bytes())),
        // The tokens end early, so a complaint about their end is the lexer's to explain.
        (Some(refusal), None, Some(error)) if !refusal.precedes(lexemes.len()) => Err(error),
        (Some(refusal), None, _) => Err(refusal.into_error(text, lexemes)),
        (None, None, Some(error)) => Err(error),
        (None, None, None) => Ok(()),
    }
}

/// Whether a text is a bare BEGIN, COMMIT, END or ROLLBACK. Clients send these around cached statements all the time.
fn is_transaction_keyword(lexemes: &[Lexeme]) -> bool {
    lexemes.split_first().is_some_and(|(first, rest)| {
        matches!(first.word(), Some("begin" | "commit" | "end" | "rollback"))
            && rest.iter().all(|lexeme| lexeme.token.token == Token::SemiColon)
    })
}

/// An upper bound on the depth of any expression tree: each level takes a token, and commas separate siblings.
fn depth_bound(lexemes: &[Lexeme]) -> usize {
    /// One pair of brackets.
    #[derive(Default)]
    struct Level {
        /// The bound of the items before the last comma.
        finished: usize,
        /// Tokens of the current item.
        tokens: usize,
        /// The bound of the deepest brackets in the current item.
        inner: usize,
    }
    let bound = |level: &Level| level.finished.max(level.tokens + level.inner);
    let (mut outer, mut level) = (Vec::new(), Level::default());
    for lexeme in lexemes {
        level.tokens += 1;
        match lexeme.token.token {
            Token::LParen | Token::LBracket => outer.push(std::mem::take(&mut level)),
            Token::RParen | Token::RBracket => {
                if let Some(parent) = outer.pop() {
                    let inner = bound(&level);
                    level = parent;
                    level.inner = level.inner.max(inner);
                }
            }
            Token::Comma | Token::SemiColon => {
                level = Level {
                    finished: bound(&level),
                    ..Level::default()
                };
            }
            _ => {}
        }
    }
    outer.iter().map(bound).sum::<usize>() + bound(&level)
}
