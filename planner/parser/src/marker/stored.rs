//! Markers in the catalog, which holds views, defaults, checks and index keys as the printed form of their trees.
//!
//! This is a stored format and must not change. A marker is printed as a quoted name: the character [`LEAD`], then its label.
//! A client's name that happens to read the same is printed in backticks, which only the lexer of stored text accepts. Version
//! 0.1 printed such a name in double quotes too, so a quoted label is a marker only where that marker can stand.

use sqlparser::tokenizer::Token;

use super::{Exclusion, LockStrength, Marker};
use crate::lexer::Lexeme;

/// The character before a label.
const LEAD: char = '\u{1}';
/// How a client's name begins that is printed in backticks.
pub(crate) const ESCAPED_NAME_START: [u8; 2] = [b'`', LEAD as u8];

/// The markers that carry no name, by label.
const LABELS: &[(&str, Marker)] = &[
    ("between symmetric", Marker::BetweenSymmetric { is_negated: false }),
    ("not between symmetric", Marker::BetweenSymmetric { is_negated: true }),
    ("variadic", Marker::Variadic),
    ("star", Marker::Star),
    ("no columns", Marker::NoColumns),
    ("distinct sets", Marker::DistinctSets),
    ("only", Marker::Only),
    ("rows from", Marker::RowsFrom),
    ("no alias", Marker::NoAlias),
    ("as", Marker::UsingAlias),
    ("update", Marker::Lock(LockStrength::Update)),
    ("no key update", Marker::Lock(LockStrength::NoKeyUpdate)),
    ("share", Marker::Lock(LockStrength::Share)),
    ("key share", Marker::Lock(LockStrength::KeyShare)),
    ("search depth", Marker::SearchDepth),
    ("search breadth", Marker::SearchBreadth),
    ("cycle", Marker::Cycle),
    ("subscript", Marker::Subscript),
    ("slice", Marker::Slice),
    ("absent", Marker::Absent),
    ("conflict", Marker::Conflict),
    ("where", Marker::Where),
    ("default values", Marker::DefaultValues),
    ("overriding system", Marker::OverridingSystem),
    ("overriding user", Marker::OverridingUser),
];

const EXCLUSIONS: &[(&str, Exclusion)] = &[
    ("current row", Exclusion::CurrentRow),
    ("group", Exclusion::Group),
    ("ties", Exclusion::Ties),
    ("no others", Exclusion::NoOthers),
];

/// A marker as it is printed, with its quotes.
pub(super) fn text(marker: &Marker) -> String {
    let label = match marker {
        Marker::Prefix(operator) => format!("prefix {operator}"),
        Marker::Json(skeleton) => format!("sql/json {skeleton}"),
        Marker::Routine(id) => format!("function {id}"),
        Marker::Quantified { operator, is_all } => format!("{} {operator}", if *is_all { "all" } else { "any" }),
        Marker::Exclude { rows, base } => {
            let base = base.as_deref().unwrap_or_default();
            format!("exclude {}{LEAD}{base}", label_of(EXCLUSIONS, rows))
        }
        plain => label_of(LABELS, plain).to_owned(),
    };
    format!("\"{LEAD}{}\"", label.replace('"', "\"\""))
}

/// The inverse of [`text`].
pub(super) fn from_text(text: &str) -> Option<Marker> {
    from_name(&text.strip_prefix('"')?.strip_suffix('"')?.replace("\"\"", "\""))
}

/// The marker that is printed like a quoted name.
fn from_name(name: &str) -> Option<Marker> {
    let label = name.strip_prefix(LEAD)?;
    match label.split_once(' ') {
        Some(("prefix", operator)) => Some(Marker::Prefix(operator.to_owned())),
        Some(("sql/json", skeleton)) => Some(Marker::Json(skeleton.to_owned())),
        Some(("function", id)) => id.parse().ok().map(Marker::Routine),
        Some((word @ ("any" | "all"), operator)) => Some(Marker::Quantified {
            operator: operator.to_owned(),
            is_all: word == "all",
        }),
        Some(("exclude", rest)) => {
            let (rows, base) = rest.split_once(LEAD)?;
            Some(Marker::Exclude {
                rows: labelled(EXCLUSIONS, rows)?,
                base: (!base.is_empty()).then(|| base.to_owned()),
            })
        }
        _ => labelled(LABELS, label),
    }
}

fn label_of<T: PartialEq>(table: &[(&'static str, T)], value: &T) -> &'static str {
    let found = table.iter().find(|(_, known)| known == value);
    found.expect("the tables list every variant without a name").0
}

fn labelled<T: Clone>(table: &[(&str, T)], label: &str) -> Option<T> {
    let found = table.iter().find(|(known, _)| *known == label);
    found.map(|(_, value)| value.clone())
}

/// The quotes that a client's name is printed in.
pub(crate) fn quote_style(name: &str) -> char {
    if from_name(name).is_some() { '`' } else { '"' }
}

/// Turns the printed markers among the tokens of a stored text into markers.
pub(crate) fn restore(text: &str, lexemes: &mut [Lexeme]) {
    for at in 0..lexemes.len() {
        let marker = match &lexemes[at].token.token {
            // From the text, because the lexer cuts a name to 63 bytes.
            Token::Word(word) if word.value.starts_with(LEAD) => from_text(&text[lexemes[at].bytes()]),
            _ => None,
        };
        if let Some(marker) = marker.filter(|marker| can_stand(marker, &lexemes[..at], lexemes.get(at + 1))) {
            lexemes[at].token = marker.token(lexemes[at].token.span);
        }
    }
}

/// Whether a marker can stand between these tokens of a stored text.
fn can_stand(marker: &Marker, before: &[Lexeme], next: Option<&Lexeme>) -> bool {
    let back = |count: usize| before.len().checked_sub(count).map(|at| &before[at].token.token);
    let next = next.map(|next| &next.token.token);
    let is_qualified = back(1) == Some(&Token::Period);
    match marker {
        Marker::Prefix(_)
        | Marker::Quantified { .. }
        | Marker::BetweenSymmetric { .. }
        | Marker::Variadic
        | Marker::Json(_)
        | Marker::RowsFrom
        | Marker::NoAlias
        | Marker::SearchDepth
        | Marker::SearchBreadth
        | Marker::Cycle => !is_qualified && next == Some(&Token::LParen),
        Marker::Only | Marker::UsingAlias | Marker::Routine(_) => !is_qualified && next == Some(&Token::Period),
        Marker::Star => is_qualified && matches!(back(2), Some(Token::RParen | Token::RBracket)),
        Marker::Exclude { .. } => back(1) == Some(&Token::LParen) && matches!(next, Some(Token::Word(_))),
        Marker::Lock(_) => follows_of(before),
        Marker::NoColumns => matches!(before.last().and_then(Lexeme::word), Some("select" | "all")),
        Marker::DistinctSets => before.last().and_then(Lexeme::word) == Some("by") && next == Some(&Token::Comma),
        // No stored text modifies data.
        Marker::Subscript
        | Marker::Slice
        | Marker::Absent
        | Marker::Conflict
        | Marker::Where
        | Marker::DefaultValues
        | Marker::OverridingSystem
        | Marker::OverridingUser => false,
    }
}

/// Whether tokens end in OF and a dotted name's beginning. A query that was stored twice has two strengths there.
fn follows_of(mut before: &[Lexeme]) -> bool {
    while let [rest @ .., _, dot] = before
        && dot.token.token == Token::Period
    {
        before = rest;
    }
    before.last().and_then(Lexeme::word) == Some("of")
}
