//! Where the operands of an SQL/JSON construct end, told from tokens alone.

use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::types::keywords;
use crate::types::sql_json::Kind;

/// The words that begin a clause after an expression.
const CLAUSES: &[&str] = &[
    "format json",
    "returning",
    "passing",
    "null on",
    "absent on",
    "error on",
    "true on",
    "false on",
    "unknown on",
    "empty on",
    "empty array",
    "empty object",
    "keep quotes",
    "omit quotes",
    "with unique",
    "with wrapper",
    "with array",
    "with conditional",
    "with unconditional",
    "without unique",
    "without wrapper",
    "without array",
];

/// The words after which a name with a list is a relation or a definition, not a call.
const BEFORE_DEFINITION: [&str; 7] = ["into", "table", "view", "function", "references", "exists", "copy"];

/// The unquoted word that a token is.
pub(super) fn word(token: &Token) -> Option<&str> {
    match token {
        Token::Word(word) if word.quote_style.is_none() => Some(&word.value),
        _ => None,
    }
}

/// Whether tokens begin with these words.
pub(super) fn begins(tokens: &[TokenWithSpan], phrase: &str) -> bool {
    let mut words = phrase.split(' ').enumerate();
    words.all(|(at, expected)| tokens.get(at).and_then(|token| word(&token.token)) == Some(expected))
}

/// Whether two tokens may begin a construct.
pub(super) fn opens(name: &Token, next: &Token) -> bool {
    *next == Token::LParen && word(name).and_then(Kind::named).is_some()
}

/// The construct whose name ends `before`, if the tokens in its parentheses have a clause.
pub(super) fn construct(before: &[TokenWithSpan], inner: &[TokenWithSpan]) -> Option<Kind> {
    let (name, before) = before.split_last()?;
    let kind = Kind::named(word(&name.token)?)?;
    if let Some(previous) = before.last().map(|previous| &previous.token)
        && (*previous == Token::Period || word(previous).is_some_and(|word| BEFORE_DEFINITION.contains(&word)))
    {
        return None;
    }
    let has_pairs = matches!(kind, Kind::Object | Kind::ObjectAggregate);
    let is_clause = |rest: &[TokenWithSpan]| match kind {
        Kind::Table => begins_columns(rest),
        _ => {
            let is_pair = has_pairs && separates_pair(rest);
            is_pair || begins_clause(rest) || begins(rest, "on empty") || begins(rest, "on error")
        }
    };
    let is_query = kind == Kind::Array && is_query(inner);
    (is_query || begins(inner, "returning") || end(inner, is_clause) < inner.len()).then_some(kind)
}

pub(super) fn begins_clause(rest: &[TokenWithSpan]) -> bool {
    CLAUSES.iter().any(|phrase| begins(rest, phrase))
}

pub(super) fn begins_columns(rest: &[TokenWithSpan]) -> bool {
    begins(rest, "columns") && rest.get(1).is_some_and(|next| next.token == Token::LParen)
}

pub(super) fn separates_pair(rest: &[TokenWithSpan]) -> bool {
    rest[0].token == Token::Colon || begins(rest, "value")
}

/// Whether the tokens in the parentheses of JSON_ARRAY are a query.
pub(super) fn is_query(inner: &[TokenWithSpan]) -> bool {
    let has = |tokens: &[TokenWithSpan], words: &[&str]| words.iter().any(|word| begins(tokens, word));
    let is_list = inner.get(1).is_some_and(|next| next.token == Token::LParen);
    let continues =
        |rest: &[TokenWithSpan]| has(rest, &["union", "intersect", "except", "order by", "limit", "offset"]);
    has(inner, &["select", "with", "table"])
        || begins(inner, "values") && is_list
        || end(inner, continues) < inner.len()
}

/// The number of tokens of the `IS [NOT] JSON …` that tokens begin with, or zero.
pub(super) fn predicate_size(tokens: &[TokenWithSpan]) -> usize {
    let mut size = match () {
        () if begins(tokens, "is json") => 2,
        () if begins(tokens, "is not json") => 3,
        () => return 0,
    };
    let mut take = |phrases: &[&str]| {
        let found = phrases.iter().find(|phrase| begins(&tokens[size..], phrase));
        size += found.map_or(0, |phrase| phrase.split(' ').count());
        found.is_some()
    };
    take(&["value", "scalar", "array", "object"]);
    if take(&["with unique", "without unique"]) {
        take(&["keys"]);
    }
    size
}

/// The index of the first token outside brackets that follows a whole operand and satisfies `stops`, or the length.
pub(super) fn end(tokens: &[TokenWithSpan], stops: impl Fn(&[TokenWithSpan]) -> bool) -> usize {
    let (mut at, mut depth, mut follows_operand) = (0, 0usize, false);
    while let Some(token) = tokens.get(at) {
        if depth == 0 && follows_operand && stops(&tokens[at..]) {
            return at;
        }
        match token.token {
            Token::LParen | Token::LBracket => depth += 1,
            Token::RParen | Token::RBracket if depth == 0 => return at,
            Token::RParen | Token::RBracket => depth -= 1,
            _ => {}
        }
        let predicate = predicate_size(&tokens[at..]);
        let is_field = at > 0 && tokens[at - 1].token == Token::Period;
        let is_order = at > 0 && begins(&tokens[at - 1..], "order by");
        follows_operand = predicate > 0 || is_field || !is_order && can_end_operand(&token.token);
        at += predicate.max(1);
    }
    tokens.len()
}

fn can_end_operand(token: &Token) -> bool {
    match (token, word(token)) {
        (_, Some("null" | "true" | "false" | "end" | "isnull" | "notnull" | "user" | "asc" | "desc")) => true,
        (_, Some("session_user" | "localtime" | "localtimestamp")) => true,
        (_, Some("like" | "ilike" | "is")) => false,
        (_, Some(word)) => word.starts_with("current_") || !keywords::is_reserved(word),
        (Token::Comma | Token::Period | Token::Colon | Token::DoubleColon, _) => false,
        (other, None) => crate::forms::operator_name(other).is_none(),
    }
}
