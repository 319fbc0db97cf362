//! Clauses that came after PostgreSQL 15 and need no new keyword. The library accepts them, and version 15 does not.
//!
//! A clause that is missing here reaches the parser, which does not read it either, and raises 0A000 in place of 42601.

use sqlparser::tokenizer::Token;

use crate::lexer::Lexeme;

/// Words that follow each other in no valid statement of version 15, and the index of the one that it refuses.
const SEQUENCES: &[(&[&str], usize)] = &[
    (&["when", "not", "matched", "by"], 3),
    (&["set", "expression", "as"], 1),
    (&["set", "statistics", "default"], 2),
    (&["set", "storage", "default"], 2),
    (&["set", "access", "method", "default"], 3),
    (&["not", "null", "no", "inherit"], 2),
];

/// The index of the first token that only a later version accepts, among the tokens of one statement.
pub(super) fn clause(statement: &[Lexeme]) -> Option<usize> {
    let is = |at: usize, word: &str| statement.get(at).and_then(Lexeme::word) == Some(word);
    let (mut depth, mut merge_depth) = (0usize, None);
    for (at, lexeme) in statement.iter().enumerate() {
        match lexeme.token.token {
            Token::LParen => depth += 1,
            Token::RParen => {
                depth = depth.saturating_sub(1);
                merge_depth = merge_depth.filter(|merge_depth| *merge_depth <= depth);
            }
            _ => {}
        }
        // After a dot any keyword is a name.
        let is_field = at > 0 && statement[at - 1].token.token == Token::Period;
        let Some(word) = lexeme.word().filter(|_| !is_field) else {
            continue;
        };
        match word {
            "merge" if is(at + 1, "into") => merge_depth = Some(depth),
            "returning" if merge_depth == Some(depth) && !is(at - 1, "as") => return Some(at),
            _ => {}
        }
        let is_here = |words: &[&str]| words[0] == word && (at..).zip(words).all(|(at, word)| is(at, word));
        if let Some((_, refused)) = SEQUENCES.iter().find(|(words, _)| is_here(words)) {
            return Some(at + refused);
        }
    }
    None
}
