//! Ranges and multiranges in the binary wire format.

use storage::Datum;

use super::{Family, Span, multirange, range, spans};
use crate::binary::output_part;
use crate::invalid::invalid_binary;
use crate::{SessionFacts, SqlResult, Type};

const EMPTY: u8 = 1;
const LOWER_INCLUDED: u8 = 2;
const UPPER_INCLUDED: u8 = 4;
const NO_LOWER: u8 = 8;
const NO_UPPER: u8 = 16;

fn count(bytes: &mut &[u8]) -> SqlResult<usize> {
    let (count, rest) = bytes.split_first_chunk().ok_or_else(|| invalid_binary("range"))?;
    *bytes = rest;
    Ok(u32::from_be_bytes(*count) as usize)
}

fn part<'a>(bytes: &mut &'a [u8]) -> SqlResult<&'a [u8]> {
    let size = count(bytes)?;
    bytes.split_off(..size).ok_or_else(|| invalid_binary("range"))
}

fn finished<T>(value: T, rest: &[u8]) -> SqlResult<T> {
    rest.is_empty().then_some(value).ok_or_else(|| invalid_binary("range"))
}

fn span(family: Family, bytes: &[u8], session: &dyn SessionFacts) -> SqlResult<Option<Span>> {
    let (flags, mut rest) = bytes.split_first().ok_or_else(|| invalid_binary("range"))?;
    if flags & EMPTY != 0 {
        return finished(None, rest);
    }
    let mut value = |absent: u8| match flags & absent {
        0 => crate::binary_input(Type::new(family.element), part(&mut rest)?, session),
        _ => Ok(Datum::Null),
    };
    let found = Span::of_bounds(
        (value(NO_LOWER)?, flags & LOWER_INCLUDED != 0),
        (value(NO_UPPER)?, flags & UPPER_INCLUDED != 0),
    )?;
    finished(found, rest)
}

pub(crate) fn receive(type_oid: u32, family: Family, mut bytes: &[u8], session: &dyn SessionFacts) -> SqlResult<Datum> {
    if type_oid == family.range {
        return Ok(range(span(family, bytes, session)?.as_ref()));
    }
    let mut spans = Vec::new();
    for _ in 0..count(&mut bytes)? {
        spans.extend(span(family, part(&mut bytes)?, session)?);
    }
    finished(multirange(spans), bytes)
}

pub(crate) fn send(
    type_oid: u32,
    family: Family,
    datum: &Datum,
    session: &dyn SessionFacts,
    out: &mut Vec<u8>,
) -> SqlResult<()> {
    let spans = spans(datum)?;
    if type_oid == family.multirange {
        out.extend((spans.len() as u32).to_be_bytes());
        return spans
            .iter()
            .try_for_each(|span| output_part(Type::new(family.range), &range(Some(span)), session, out));
    }
    let Some(Span { low, high }) = spans.first() else {
        out.push(EMPTY);
        return Ok(());
    };
    let flags = [
        (low.is_beside(false), LOWER_INCLUDED),
        (high.is_beside(true), UPPER_INCLUDED),
        (low.value().is_none(), NO_LOWER),
        (high.value().is_none(), NO_UPPER),
    ];
    out.push(flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum());
    low.value()
        .into_iter()
        .chain(high.value())
        .try_for_each(|value| output_part(Type::new(family.element), value, session, out))
}
