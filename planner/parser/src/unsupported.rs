//! Unsupported: statements of PostgreSQL that the grammar here does not know. A text that begins like one of them and does not
//! parse is refused by name (0A000) instead of being called a syntax error, which it is not.

use sqlparser::tokenizer::Token;

use super::lexer;

/// How statements begin, words of one space.
const STATEMENTS: &[&str] = &[
    "CLUSTER",
    "COMMIT PREPARED",
    "IMPORT FOREIGN SCHEMA",
    "LOAD",
    "PREPARE TRANSACTION",
    "ROLLBACK PREPARED",
    "SECURITY LABEL",
];

/// What a text begins like, if it is one of those statements.
pub(super) fn named(text: &str) -> Option<&'static str> {
    let lexemes = lexer::tokenize(text).ok()?;
    let word = |lexeme: &lexer::Lexeme| match &lexeme.token.token {
        Token::Word(word) if word.quote_style.is_none() => Some(word.value.to_ascii_uppercase()),
        _ => None,
    };
    let words: Vec<String> = lexemes.iter().map_while(word).collect();
    STATEMENTS.iter().copied().find(|statement| {
        let mut written = words.iter();
        statement
            .split(' ')
            .all(|word| written.next().is_some_and(|other| other == word))
    })
}

#[cfg(test)]
mod tests {
    use super::named;

    #[test]
    fn statements_are_known_by_their_beginning() {
        for (text, expected) in [
            ("Security Label on table t is null", Some("SECURITY LABEL")),
            ("cluster (verbose) t", Some("CLUSTER")),
            ("create table do (a int", None),
            ("\"do\"", None),
            ("", None),
        ] {
            assert_eq!(named(text), expected, "{text}");
        }
    }
}
