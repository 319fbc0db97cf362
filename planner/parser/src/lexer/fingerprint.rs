//! Fingerprint: what statements that differ only in their constants have in common, for `pg_stat_statements`.
//!
//! ```text
//!   select a FROM t WHERE k = -42 AND s IS NULL ORDER BY 1   ─►   select a FROM t WHERE k = $1 AND s IS NULL ORDER BY 1
//! ```
//! It is made of tokens, so white space, comments and the case of keywords make no difference, and neither does what a name
//! refers to. No string constant stays in the text of any statement, which keeps passwords out of it.

use std::fmt::Write;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use sqlparser::tokenizer::Token;

use super::{Lexeme, Lexer, Origin};

/// Where the text is cut off. The id covers all of the statement.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// First words of queries and data-modifying statements.
const QUERIES: &str = "select insert update delete merge with values table";
/// First words of other statements in which numbers are values.
const AROUND_QUERIES: &str = "explain declare execute prepare";
/// Words after which a minus is a sign.
const BEFORE_OPERANDS: &str =
    "select distinct from where and or not case when then else between on by having limit offset returning";
/// Types whose parentheses hold modifiers.
const MODIFIED_TYPES: &str =
    "varchar char character varying bpchar numeric decimal float time timetz timestamp timestamptz interval";
/// Words that end the list of an ORDER BY or GROUP BY.
const AFTER_KEYS: &str =
    "limit offset fetch for having window union intersect except select returning rows range groups";

/// The identity of a statement without its constants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fingerprint {
    /// A hash of the tokens; the same on all nodes of one build, and never 0.
    pub id: i64,
    /// The statement with `$n` in the place of its constants.
    pub text: Arc<str>,
    /// Whether it is neither a query nor a data-modifying statement.
    pub is_utility: bool,
}

impl Fingerprint {
    /// The fingerprint of one statement. A malformed token ends it.
    pub fn of(sql: &str) -> Fingerprint {
        let mut lexer = Lexer::new(sql, Origin::Client);
        let is_inside = |lexeme: &Lexeme| lexeme.token.token != Token::SemiColon;
        let mut lexemes = std::iter::from_fn(|| lexer.lexeme().ok()?).filter(is_inside).peekable();
        let first = lexemes.peek();
        let is_query = first.is_some_and(|first| first.token.token == Token::LParen || is_among(first, QUERIES));
        let mut scan = Scan {
            has_values: is_query || first.is_some_and(|first| is_among(first, AROUND_QUERIES)),
            bytes: first.map_or(0..0, Lexeme::bytes),
            ..Scan::default()
        };
        while let Some(mut lexeme) = lexemes.next() {
            if scan.is_sign(&lexeme)
                && let Some(number) = lexemes.next_if(|next| matches!(next.token.token, Token::Number(..)))
            {
                lexeme = Lexeme {
                    start: lexeme.start,
                    ..number
                };
            }
            scan.add(sql, lexeme, lexemes.peek());
        }
        Fingerprint {
            id: (scan.hasher.finish() as i64) | 1,
            text: scan.text(sql).into(),
            is_utility: !is_query,
        }
    }
}

/// What the innermost parentheses hold.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum List {
    #[default]
    Values,
    /// ORDER BY or GROUP BY, where a lone number names an output column.
    Keys,
    /// `numeric(10, 2)`
    Modifiers,
}

#[derive(Default)]
struct Scan {
    hasher: DefaultHasher,
    /// Whether numbers, booleans and NULL are replaced too.
    has_values: bool,
    /// From the first token to the last one that is shown.
    bytes: Range<usize>,
    /// Bytes of the text so far, about.
    shown_bytes: usize,
    constants: Vec<Range<usize>>,
    /// The highest number of a parameter; those of constants follow it.
    parameter_max: u64,
    previous: Option<Lexeme>,
    list: List,
    outer_lists: Vec<List>,
}

impl Scan {
    fn follows(&self, words: &str) -> bool {
        self.previous.as_ref().is_some_and(|previous| is_among(previous, words))
    }

    fn is_sign(&self, lexeme: &Lexeme) -> bool {
        let ends_operand = |previous: &Lexeme| match &previous.token.token {
            Token::Word(_) => !is_among(previous, BEFORE_OPERANDS),
            Token::RParen | Token::RBracket | Token::Number(..) | Token::Placeholder(_) => true,
            token => is_string(token),
        };
        lexeme.token.token == Token::Minus && !self.previous.as_ref().is_some_and(ends_operand)
    }

    fn is_constant(&self, lexeme: &Lexeme, next: Option<&Lexeme>) -> bool {
        match &lexeme.token.token {
            Token::Number(..) => self.has_values && self.list != List::Modifiers && !self.is_column_number(next),
            Token::Word(_) => self.has_values && is_among(lexeme, "true false null") && !self.follows("is not"),
            token => is_string(token),
        }
    }

    /// Whether the number before this token is a whole key of ORDER BY or GROUP BY.
    fn is_column_number(&self, next: Option<&Lexeme>) -> bool {
        let is_comma = |lexeme: &Lexeme| lexeme.token.token == Token::Comma;
        let ends_key = |next: &Lexeme| matches!(next.token.token, Token::Comma | Token::RParen | Token::Word(_));
        self.list == List::Keys
            && (self.follows("by") || self.previous.as_ref().is_some_and(is_comma))
            && next.is_none_or(ends_key)
    }

    fn add(&mut self, sql: &str, lexeme: Lexeme, next: Option<&Lexeme>) {
        let is_constant = self.is_constant(&lexeme, next);
        match &lexeme.token.token {
            _ if is_constant => "".hash(&mut self.hasher),
            Token::Word(word) => word.value.hash(&mut self.hasher),
            _ => sql[lexeme.bytes()].hash(&mut self.hasher),
        }
        match &lexeme.token.token {
            Token::LParen | Token::LBracket => {
                self.outer_lists.push(self.list);
                let is_type = self.follows(MODIFIED_TYPES);
                self.list = if is_type { List::Modifiers } else { List::Values };
            }
            Token::RParen | Token::RBracket => self.list = self.outer_lists.pop().unwrap_or_default(),
            Token::Placeholder(name) => {
                let number = name.trim_start_matches('$').parse::<u32>().unwrap_or(0);
                self.parameter_max = self.parameter_max.max(number.into());
            }
            _ if lexeme.word() == Some("by") => self.list = List::Keys,
            _ if self.list == List::Keys && is_among(&lexeme, AFTER_KEYS) => self.list = List::Values,
            _ => {}
        }
        if self.shown_bytes < TEXT_BYTES_MAX {
            self.shown_bytes += lexeme.start.saturating_sub(self.bytes.end);
            self.shown_bytes += if is_constant { 2 } else { lexeme.bytes().len() };
            self.bytes.end = lexeme.end;
            self.constants.extend(is_constant.then(|| lexeme.bytes()));
        }
        self.previous = Some(lexeme);
    }

    fn text(&self, sql: &str) -> String {
        let (mut text, mut from) = (String::new(), self.bytes.start);
        for (number, constant) in (self.parameter_max + 1..).zip(&self.constants) {
            let _ = write!(text, "{}${number}", &sql[from..constant.start]);
            from = constant.end;
        }
        text.push_str(&sql[from..self.bytes.end]);
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text
    }
}

fn is_among(lexeme: &Lexeme, words: &str) -> bool {
    lexeme
        .word()
        .is_some_and(|word| words.split(' ').any(|known| known == word))
}

fn is_string(token: &Token) -> bool {
    matches!(
        token,
        Token::SingleQuotedString(_)
            | Token::DollarQuotedString(_)
            | Token::NationalStringLiteral(_)
            | Token::SingleQuotedByteStringLiteral(_)
            | Token::HexStringLiteral(_)
    )
}
