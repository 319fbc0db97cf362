//! `to_tsvector`, and the four functions that make a `tsquery` of text.

use storage::{Datum, JsonKind, JsonRef, Jsonb};

use super::Question;
use super::language::Language;
use crate::call::argument;
use crate::types::Severity;
use crate::types::search::{Connective, Document, Position, Query, Term, Weight};
use crate::{CallContext, SqlError, SqlResult, SqlState};

/// The positions of a lexeme that are kept from a text: one fewer than a `tsvector` can hold, as in PostgreSQL.
const OCCURRENCES_MAX: usize = 255;

/// `to_tsvector` of text or JSON, and `json_to_tsvector`.
pub(super) fn document(context: &CallContext<'_>, args: &[Datum]) -> SqlResult<Document> {
    let (language, args) = Language::of_call(context, args)?;
    let kinds = args
        .get(1)
        .and_then(Datum::as_jsonb)
        .map_or(Ok(vec!["string"]), kinds)?;
    let texts = match argument::<&Datum>(args, 0)? {
        Datum::Jsonb(value) => texts_of(value.view(), &kinds),
        Datum::Json(text) => texts_of(Jsonb::parse(text)?.view(), &kinds),
        _ => vec![argument::<&str>(args, 0)?.to_owned()],
    };
    let (mut document, mut before) = (Document::default(), 0);
    for text in texts {
        let mut has_any = false;
        let count = language.lexemes(&text, |lexeme, at| {
            has_any = true;
            document.0.entry(lexeme).or_default().push(Position {
                at: before + at,
                weight: Weight::default(),
            });
        });
        // A gap keeps a phrase from matching across two values.
        before += count + u32::from(has_any);
    }
    document
        .0
        .values_mut()
        .for_each(|positions| positions.truncate(OCCURRENCES_MAX));
    Ok(document)
}

fn kinds(flags: &Jsonb) -> SqlResult<Vec<&str>> {
    let flags = flags.view();
    let list: Vec<JsonRef<'_>> = if flags.kind() == JsonKind::Array {
        flags.elements().collect()
    } else {
        vec![flags]
    };
    let known = list.into_iter().map(|flag| {
        flag.as_str()
            .filter(|flag| ["string", "numeric", "boolean", "key", "all"].contains(flag))
    });
    known.collect::<Option<_>>().ok_or_else(|| {
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "wrong flag in flag array")
            .hint("Possible values are: \"string\", \"numeric\", \"boolean\", \"key\", and \"all\".")
    })
}

/// The keys and scalars of these kinds, in the order of the document.
fn texts_of(value: JsonRef<'_>, kinds: &[&str]) -> Vec<String> {
    let wants = |kind| kinds.contains(&kind) || kinds.contains(&"all");
    let (mut texts, mut open) = (Vec::new(), vec![(None::<&str>, value)]);
    while let Some((key, value)) = open.pop() {
        texts.extend(key.filter(|_| wants("key")).map(str::to_owned));
        texts.extend(value.as_str().filter(|_| wants("string")).map(str::to_owned));
        texts.extend(
            value
                .as_number()
                .filter(|_| wants("numeric"))
                .map(|number| number.to_string()),
        );
        texts.extend(
            value
                .as_bool()
                .filter(|_| wants("boolean"))
                .map(|truth| truth.to_string()),
        );
        let first = open.len();
        open.extend(value.elements().map(|element| (None, element)));
        open.extend(value.members().map(|(key, member)| (Some(key), member)));
        open[first..].reverse();
    }
    texts
}

/// How the text of a query is read.
#[derive(Clone, Copy)]
pub(super) enum Syntax {
    Operators,
    Plain,
    Phrase,
    Web,
}

pub(super) fn query(context: &CallContext<'_>, args: &[Datum], syntax: Syntax) -> SqlResult<Question> {
    let (language, args) = Language::of_call(context, args)?;
    let text: &str = argument(args, 0)?;
    let query = match syntax {
        Syntax::Operators => Query::parse(text)?
            .map(|query| normalize(language, query))
            .transpose()?
            .and_then(|found| found.query),
        Syntax::Plain => chain(language, text, &Term::default(), |_| Connective::And)?,
        Syntax::Phrase => chain(language, text, &Term::default(), Connective::Phrase)?,
        Syntax::Web => web(language, text)?,
    };
    if query.is_none() {
        let message = match text.contains(char::is_alphanumeric) {
            true => "text-search query contains only stop words or doesn't contain lexemes, ignored".to_owned(),
            false => format!("text-search query doesn't contain lexemes: \"{text}\""),
        };
        context.session.notice(
            Severity::Notice,
            SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message),
        );
    }
    Ok(Question(query))
}

/// The lexemes of a text with the flags of `like`, joined by what `connective` makes of their distances.
fn chain(language: &Language, text: &str, like: &Term, connective: fn(u32) -> Connective) -> SqlResult<Option<Query>> {
    let (mut query, mut last) = (Ok(None), 0);
    language.lexemes(text, |lexeme, at| {
        let term = Query::Term(Term {
            lexeme,
            weights: like.weights,
            is_prefix: like.is_prefix,
        });
        query = std::mem::replace(&mut query, Ok(None))
            .and_then(|query| Query::join_any(query, connective(at - last), Some(term)));
        last = at;
    });
    query
}

/// A part of a query, with the distances that stop words at its ends have left.
struct Trimmed {
    query: Option<Query>,
    before: u32,
    after: u32,
}

fn normalize(language: &Language, query: Query) -> SqlResult<Trimmed> {
    let (connective, [left, right]) = match query {
        Query::Term(term) => {
            return Ok(Trimmed {
                query: chain(language, &term.lexeme, &term, Connective::Phrase)?,
                before: 0,
                after: 0,
            });
        }
        Query::Not(operand, _) => {
            let inner = normalize(language, *operand)?;
            return Ok(Trimmed {
                query: inner.query.map(Query::negated).transpose()?,
                ..inner
            });
        }
        Query::Both(connective, operands, _) => (connective, *operands),
    };
    let (left, right) = stacker::maybe_grow(64 << 10, 1 << 20, || {
        (normalize(language, left), normalize(language, right))
    });
    let (left, right) = (left?, right?);
    let (connective, before, after) = match (connective, left.query.is_some(), right.query.is_some()) {
        (Connective::Phrase(distance), has_left, has_right) => {
            let gap = left.after + distance + right.before;
            (
                Connective::Phrase(gap),
                if has_left { left.before } else { gap },
                if has_right { right.after } else { gap },
            )
        }
        (_, true, true) => (connective, 0, 0),
        (_, true, false) => (connective, left.before, left.after),
        (_, false, true) => (connective, right.before, right.after),
        (_, false, false) => (connective, left.before.max(right.before), left.after.max(right.after)),
    };
    Ok(Trimmed {
        query: Query::join_any(left.query, connective, right.query)?,
        before,
        after,
    })
}

/// Words, "phrases", `or` and `-`, as a search box takes them. No text is a syntax error.
fn web(language: &Language, mut text: &str) -> SqlResult<Option<Query>> {
    let is_blank = |letter: char| letter.is_whitespace() || "!&|()<:".contains(letter);
    let (mut any, mut all, mut negations, mut has_operand) = (None, None, 0, false);
    loop {
        text = text.trim_start_matches(is_blank);
        if let Some(rest) = text.strip_prefix('-') {
            (text, negations) = (rest, negations + 1);
            continue;
        }
        let (operand, rest) = match text.strip_prefix('"') {
            _ if text.is_empty() => return Query::join_any(any, Connective::Or, all),
            Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
            None => text.split_at(
                text.find(|letter| is_blank(letter) || letter == '"')
                    .unwrap_or(text.len()),
            ),
        };
        let is_or = has_operand
            && negations == 0
            && !text.starts_with('"')
            && operand.eq_ignore_ascii_case("or")
            && !rest.trim().is_empty();
        if is_or {
            any = Query::join_any(any, Connective::Or, all.take())?;
        } else {
            let found = chain(language, operand, &Term::default(), Connective::Phrase)?;
            let found = found
                .map(|query| (0..negations).try_fold(query, |query, _| query.negated()))
                .transpose()?;
            all = Query::join_any(all, Connective::And, found)?;
        }
        (text, negations, has_operand) = (rest, 0, !is_or);
    }
}
