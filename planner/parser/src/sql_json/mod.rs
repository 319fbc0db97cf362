//! SQL/JSON constructors and query functions, whose arguments are mixed with clauses.
//!
//! The clauses move into a marker, as a skeleton of SQL with holes. The operands become the arguments of a call, values
//! first and types last, so that everything that visits expressions and type names reaches them:
//!
//! ```text
//!   JSON_VALUE(doc, '$.n' RETURNING int DEFAULT 0 ON EMPTY)
//!     ─►  Json("JSON_VALUE($1, $1 RETURNING $2 DEFAULT $1 ON EMPTY)") (doc, '$.n', 0, CAST(NULL AS int))
//! ```
//! One grammar reads both a client's text and a skeleton. Skeletons are stored in the catalog with their markers.
//!
//! These names are no keywords in PostgreSQL 15, and an application may have functions and tables that bear them. So a call
//! without any clause, which version 15 reads too, is left as it is. The binder decides what that means.

mod grammar;
mod scan;

use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use crate::failure::Failure;
use crate::lexer::{self, Lexeme};
use crate::marker::Marker;
use crate::types::sql_json::{Form, Kind};
use crate::{SqlError, SqlResult, SqlState};
use grammar::Reading;

/// What a skeleton leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hole {
    /// An expression.
    Value,
    /// A type name. Its operand is a cast of NULL.
    Type,
    /// The ORDER BY clause of an aggregate, which stays a clause of the call.
    Order,
    /// A query. Its operand has parentheses around it.
    Query,
}

const HOLES: [(&str, Hole); 4] = [
    ("$1", Hole::Value),
    ("$2", Hole::Type),
    ("$3", Hole::Order),
    ("$4", Hole::Query),
];

impl Hole {
    fn of(token: &Token) -> Option<Hole> {
        let Token::Placeholder(text) = token else { return None };
        HOLES.iter().find(|(known, _)| known == text).map(|(_, hole)| *hole)
    }

    fn text(self) -> &'static str {
        HOLES[self as usize].0
    }
}

/// The keywords of these clauses that version 15 does not have. None of them is reserved.
const KEYWORDS: [&str; 15] = [
    "absent",
    "conditional",
    "empty",
    "error",
    "format",
    "json",
    "keep",
    "keys",
    "nested",
    "omit",
    "path",
    "quotes",
    "scalar",
    "string",
    "unconditional",
];

/// The construct that a skeleton is of.
pub fn kind_of(skeleton: &str) -> Option<Kind> {
    Kind::named(&skeleton.split('(').next()?.to_ascii_lowercase())
}

/// The clauses of a skeleton.
///
/// # Errors
/// XX001 if the text is no skeleton.
pub fn form_of(skeleton: &str) -> SqlResult<Form> {
    let tokens: Vec<TokenWithSpan> = lexer::tokenize_input(skeleton)?
        .into_iter()
        .map(|at| at.token)
        .collect();
    let read = match (kind_of(skeleton), tokens.as_slice()) {
        (Some(kind), [_, _, inner @ .., _]) => grammar::read(kind, inner, true).ok(),
        _ => None,
    };
    let damaged = || SqlError::new(SqlState::DATA_CORRUPTED, "a stored SQL/JSON expression is malformed");
    read.map(|reading| reading.form).ok_or_else(damaged)
}

/// The skeleton of a call without clauses.
pub fn plain_skeleton(kind: Kind, argument_count: usize) -> String {
    let holes = vec![Hole::Value.text(); argument_count].join(", ");
    format!("{}({holes})", kind.name().to_ascii_uppercase())
}

/// The SQL before, between and after the holes of a skeleton other than types, and those holes. `types` are written into it.
pub fn words_of(skeleton: &str, types: &[String]) -> Option<(Vec<String>, Vec<Hole>)> {
    let (mut words, mut holes, mut types) = (Vec::new(), Vec::new(), types.iter());
    let (mut piece, mut copied) = (String::new(), 0);
    for lexeme in lexer::tokenize_input(skeleton).ok()? {
        let Some(hole) = Hole::of(&lexeme.token.token) else {
            continue;
        };
        piece.push_str(&skeleton[copied..lexeme.start]);
        copied = lexeme.end;
        if hole == Hole::Type {
            piece.push_str(types.next()?);
        } else {
            words.push(std::mem::take(&mut piece));
            holes.push(hole);
        }
    }
    words.push(piece + &skeleton[copied..]);
    Some((words, holes))
}

/// Replaces the constructs that have clauses by markers, innermost first.
pub(crate) fn rewrite(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>, Failure> {
    if !tokens
        .windows(2)
        .any(|pair| scan::opens(&pair[0].token, &pair[1].token))
    {
        return Ok(tokens);
    }
    let (mut out, mut opened) = (Vec::with_capacity(tokens.len()), Vec::new());
    for token in tokens {
        match token.token {
            Token::LParen if opened.len() >= crate::DEPTH_MAX => return Err(crate::too_deep().into()),
            Token::LParen => opened.push(out.len()),
            Token::RParen => {
                if let Some(open) = opened.pop()
                    && let Some(kind) = scan::construct(&out[..open], &out[open + 1..])
                {
                    let reading = grammar::read(kind, &out[open + 1..], false)?;
                    let (arguments, marker) = (arguments(&reading), Marker::Json(reading.skeleton));
                    out[open - 1] = marker.token(out[open - 1].span);
                    out.truncate(open + 1);
                    out.extend(arguments);
                }
            }
            _ => {}
        }
        out.push(token);
    }
    Ok(out)
}

fn arguments(reading: &Reading<'_>) -> Vec<TokenWithSpan> {
    let mut out: Vec<TokenWithSpan> = Vec::new();
    let of = |wanted: &'static [Hole]| reading.operands.iter().filter(move |(hole, _)| wanted.contains(hole));
    let operands = of(&[Hole::Value, Hole::Query]).chain(of(&[Hole::Type]));
    for (hole, tokens) in operands.chain(of(&[Hole::Order])) {
        let span = tokens.first().map_or(Span::empty(), |first| first.span);
        let added = |token: Token| TokenWithSpan::new(token, span);
        if !out.is_empty() && *hole != Hole::Order {
            out.push(added(Token::Comma));
        }
        match hole {
            Hole::Value | Hole::Order => {}
            Hole::Query => out.push(added(Token::LParen)),
            Hole::Type => {
                let word = |text: &str| Token::make_word(text, None);
                out.extend([word("cast"), Token::LParen, word("null"), word("as")].map(added));
            }
        }
        out.extend_from_slice(tokens);
        if matches!(hole, Hole::Query | Hole::Type) {
            out.push(added(Token::RParen));
        }
    }
    out
}

/// Which tokens of a statement are keywords of SQL/JSON, for the syntax check. Empty if none is.
pub(crate) fn keywords(statement: &[Lexeme]) -> Vec<bool> {
    if !statement
        .iter()
        .filter_map(Lexeme::word)
        .any(|word| Kind::named(word).is_some())
    {
        return Vec::new();
    }
    let tokens: Vec<TokenWithSpan> = statement.iter().map(|lexeme| lexeme.token.clone()).collect();
    let mut is_keyword = vec![false; tokens.len()];
    let mut mark = |range: std::ops::Range<usize>| {
        for at in range {
            is_keyword[at] |= statement[at].word().is_some_and(|word| KEYWORDS.contains(&word));
        }
    };
    let (mut opened, mut names) = (Vec::new(), Vec::new());
    for (at, token) in tokens.iter().enumerate() {
        match token.token {
            // The library refuses such nesting.
            Token::LParen if opened.len() >= crate::DEPTH_MAX => break,
            Token::LParen => opened.push(at),
            Token::RParen => {
                if let Some(open) = opened.pop()
                    && scan::construct(&tokens[..open], &tokens[open + 1..at]).is_some()
                {
                    names.push(open - 1);
                    mark(open..at);
                }
            }
            _ => mark(at..at + scan::predicate_size(&tokens[at..])),
        }
    }
    names.into_iter().for_each(|name| is_keyword[name] = true);
    is_keyword
}
