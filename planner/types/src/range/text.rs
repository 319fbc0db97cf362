//! Ranges and multiranges as text.

use storage::Datum;

use super::{Cut, Family, Span, multirange, range, spans};
use crate::number::is_space;
use crate::{SessionFacts, SqlError, SqlResult, SqlState, Type};

struct Reader<'a> {
    whole: &'a str,
    rest: &'a str,
    kind: &'static str,
    element: Type,
    session: &'a dyn SessionFacts,
}

impl Reader<'_> {
    fn malformed(&self, detail: &str) -> SqlError {
        let message = format!("malformed {} literal: \"{}\"", self.kind, self.whole);
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message).detail(detail)
    }

    fn next(&mut self) -> SqlResult<char> {
        let letter = self
            .rest
            .chars()
            .next()
            .ok_or_else(|| self.malformed("Unexpected end of input."))?;
        self.rest = &self.rest[letter.len_utf8()..];
        Ok(letter)
    }

    /// Takes a word after any spaces, if it is there.
    fn take(&mut self, word: &str) -> bool {
        self.rest = self.rest.trim_start_matches(is_space);
        let is_there = self
            .rest
            .get(..word.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(word));
        if is_there {
            self.rest = &self.rest[word.len()..];
        }
        is_there
    }

    /// The text of a bound, if it has one, and the character after it.
    fn bound(&mut self) -> SqlResult<(Option<String>, char)> {
        let (mut text, mut is_quoted) = (None::<String>, false);
        loop {
            let letter = self.next()?;
            if !is_quoted && matches!(letter, ',' | ')' | ']') {
                return Ok((text, letter));
            }
            let text = text.get_or_insert_default();
            match letter {
                '\\' => text.push(self.next()?),
                '"' if is_quoted && self.rest.starts_with('"') => text.push(self.next()?),
                '"' => is_quoted = !is_quoted,
                other => text.push(other),
            }
        }
    }

    fn span(&mut self, otherwise: &str) -> SqlResult<Option<Span>> {
        if self.take("empty") {
            return Ok(None);
        }
        let has_lower = self.take("[");
        if !has_lower && !self.take("(") {
            return Err(self.malformed(otherwise));
        }
        let (lower, ',') = self.bound()? else {
            return Err(self.malformed("Missing comma after lower bound."));
        };
        let (upper, end @ (')' | ']')) = self.bound()? else {
            return Err(self.malformed("Too many commas."));
        };
        let value =
            |text: Option<String>| text.map_or(Ok(Datum::Null), |text| crate::input(self.element, &text, self.session));
        Span::of_bounds((value(lower)?, has_lower), (value(upper)?, end == ']'))
    }

    fn list(&mut self) -> SqlResult<Vec<Span>> {
        if !self.take("{") {
            return Err(self.malformed("Missing left brace."));
        }
        let mut spans = Vec::new();
        let mut is_done = self.take("}");
        while !is_done {
            spans.extend(self.span("Expected range start.")?);
            is_done = self.take("}");
            if !is_done && self.next()? != ',' {
                return Err(self.malformed("Expected comma or end of multirange."));
            }
        }
        Ok(spans)
    }
}

pub(crate) fn parse(type_oid: u32, family: Family, text: &str, session: &dyn SessionFacts) -> SqlResult<Datum> {
    let is_single = type_oid == family.range;
    let kind = if is_single { "range" } else { "multirange" };
    let mut reader = Reader {
        whole: text,
        rest: text,
        kind,
        element: Type::new(family.element),
        session,
    };
    let (value, junk) = match is_single {
        true => (
            range(reader.span("Missing left parenthesis or bracket.")?.as_ref()),
            "Junk after right parenthesis or bracket.",
        ),
        false => (multirange(reader.list()?), "Junk after closing right brace."),
    };
    match reader.rest.chars().all(is_space) {
        true => Ok(value),
        false => Err(reader.malformed(junk)),
    }
}

pub(crate) fn write(
    type_oid: u32,
    family: Family,
    datum: &Datum,
    session: &dyn SessionFacts,
    out: &mut String,
) -> SqlResult<()> {
    let bound = |cut: &Cut| -> SqlResult<String> {
        let text = crate::to_text(Type::new(family.element), cut.value().unwrap_or(&Datum::Null), session)?
            .unwrap_or_default();
        // No element type prints a quote or a backslash.
        Ok(if text.contains([' ', ',']) {
            format!("\"{text}\"")
        } else {
            text
        })
    };
    let one = |span: &Span| {
        let open = if span.low.is_beside(false) { '[' } else { '(' };
        let close = if span.high.is_beside(true) { ']' } else { ')' };
        Ok(format!("{open}{},{}{close}", bound(&span.low)?, bound(&span.high)?))
    };
    let list = spans(datum)?.iter().map(one).collect::<SqlResult<Vec<_>>>()?.join(",");
    match type_oid == family.range {
        true if list.is_empty() => out.push_str("empty"),
        true => out.push_str(&list),
        false => out.extend(["{", &list, "}"]),
    }
    Ok(())
}
