//! Cambium's own syntax: clauses that PostgreSQL 15's grammar refuses. A statement that has one skips the syntax check.
//!
//! To add a clause, write a function that recognises it by a few tokens, and list it in [`EXTENSIONS`]. It must match no valid
//! statement of PostgreSQL's. Nothing else in such a statement is checked either, so its parser has to be strict by itself.

use sqlparser::tokenizer::Token;

use crate::lexer::Lexeme;

/// Each tells whether its clause begins at the first of some tokens.
const EXTENSIONS: &[fn(&[Lexeme]) -> bool] = &[key_on_expression, locked_path];

/// Whether the tokens of one statement use Cambium's own syntax.
pub(super) fn is_used_by(statement: &[Lexeme]) -> bool {
    let begins_at = |at: usize| EXTENSIONS.iter().any(|begins| begins(&statement[at..]));
    // The parser relies on brackets that pair up.
    (0..statement.len()).any(begins_at) && is_balanced(statement)
}

/// `UNIQUE ((doc->>'email'))`, `FOREIGN KEY (tenant, doc '$.items[*].sku')`
fn key_on_expression(tokens: &[Lexeme]) -> bool {
    let word = |at: usize| tokens.get(at).and_then(Lexeme::word);
    let open = match word(0) {
        Some("foreign") if word(1) == Some("key") => 2,
        Some("unique") => {
            1 + (1..4)
                .take_while(|at| matches!(word(*at), Some("nulls" | "not" | "distinct")))
                .count()
        }
        _ => return false,
    };
    let mut list = tokens.iter().skip(open).map(|lexeme| &lexeme.token.token);
    list.next() == Some(&Token::LParen)
        && word(open + 1) != Some("select")
        && matches!(
            list.find(|token| !matches!(token, Token::Word(_) | Token::Comma | Token::Period)),
            Some(Token::LParen | Token::SingleQuotedString(_))
        )
}

/// `FOR UPDATE OF t PATH (doc->'a')`, from the strength's last word on.
fn locked_path(tokens: &[Lexeme]) -> bool {
    matches!(tokens, [strength, of, _, path, open, ..]
        if matches!(strength.word(), Some("update" | "share"))
            && of.word() == Some("of")
            && path.word() == Some("path")
            && open.token.token == Token::LParen)
}

fn is_balanced(statement: &[Lexeme]) -> bool {
    let mut expected = Vec::new();
    for lexeme in statement {
        match &lexeme.token.token {
            Token::LParen => expected.push(Token::RParen),
            Token::LBracket => expected.push(Token::RBracket),
            closing @ (Token::RParen | Token::RBracket) if expected.pop().as_ref() != Some(closing) => return false,
            _ => {}
        }
    }
    expected.is_empty()
}
