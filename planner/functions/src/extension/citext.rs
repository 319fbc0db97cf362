//! `citext`: the functions of `text`, without regard to the case of ASCII letters.

use std::cmp::Ordering;

use storage::Datum;

use crate::call::argument;
use crate::types::character::compared;
use crate::types::function::{Body, by_oid};
use crate::types::oid::CITEXT;
use crate::value::Return;
use crate::{CallContext, SqlResult};

pub(super) fn by_order<R: Return>(args: &[Datum], test: impl FnOnce(Ordering) -> R) -> SqlResult<Datum> {
    test(compared(CITEXT, argument(args, 0)?).cmp(&compared(CITEXT, argument(args, 1)?))).put()
}

/// The greater or the lesser of two values; one that is NULL does not count.
pub(super) fn extreme(args: &[Datum], wanted: Ordering) -> SqlResult<Datum> {
    let is_second = args[0].is_null()
        || (!args[1].is_null() && by_order(args, |order| order == wanted.reverse())? == Datum::Bool(true));
    Ok(args[usize::from(is_second)].clone())
}

/// Calls a scalar function of `text`.
pub(super) fn of_text(function: u32, context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let Some(Body::Scalar(body)) = by_oid(function).map(|function| function.body) else {
        unreachable!("a built-in scalar function")
    };
    body(context, args)
}

/// As [`of_text`], for a set-returning function.
pub(super) fn rows_of_text(function: u32, context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Vec<Vec<Datum>>> {
    let Some(Body::Set(body)) = by_oid(function).map(|function| function.body) else {
        unreachable!("a built-in set-returning function")
    };
    body(context, args)
}

/// The first `count` arguments, and flags of a regular expression that ignore case unless the given ones have `c`.
pub(super) fn with_flags(args: &[Datum], count: usize) -> SqlResult<Vec<Datum>> {
    let given: Option<&str> = argument(args, count)?;
    Ok([
        &args[..count],
        &[Datum::text(format!("i{}", given.unwrap_or_default()))],
    ]
    .concat())
}

pub(super) fn position(text: &str, wanted: &str) -> i32 {
    compared(CITEXT, text)
        .find(&*compared(CITEXT, wanted))
        .map_or(0, |at| text[..at].chars().count() as i32 + 1)
}

/// A text with each occurrence of another, in whatever case, spelled as that one is. The functions of `text` then find them.
pub(super) fn respelled(args: &[Datum]) -> SqlResult<Vec<Datum>> {
    let (mut text, wanted): (String, &str) = (argument::<&str>(args, 0)?.to_owned(), argument(args, 1)?);
    for (at, _) in compared(CITEXT, argument(args, 0)?).match_indices(&*compared(CITEXT, wanted)) {
        text.replace_range(at..at + wanted.len(), wanted);
    }
    Ok([&[Datum::text(text)], &args[1..]].concat())
}

/// The arguments of `translate` with both cases of each letter.
pub(super) fn both_cases(args: &[Datum]) -> SqlResult<Vec<Datum>> {
    let (from, to): (&str, &str) = (argument(args, 1)?, argument(args, 2)?);
    let from: String = from
        .chars()
        .flat_map(|letter| [letter.to_ascii_lowercase(), letter.to_ascii_uppercase()])
        .collect();
    let to: String = to.chars().flat_map(|letter| [letter; 2]).collect();
    Ok(vec![args[0].clone(), Datum::text(from), Datum::text(to)])
}
