//! The functions of `ltree`.

use storage::{Array, Datum};

use crate::call::argument;
use crate::types::ltree::{Pattern, Search, check_count, labels};
use crate::types::{self, oid};
use crate::value::Return;
use crate::{CallContext, SqlError, SqlResult, SqlState, Type};

/// A test of a path against another path or a pattern.
pub(super) type Test = fn(&str, &str) -> SqlResult<bool>;

pub(super) fn is_ancestor(path: &str, other: &str) -> SqlResult<bool> {
    Ok(other
        .strip_prefix(path)
        .is_some_and(|rest| path.is_empty() || rest.is_empty() || rest.starts_with('.')))
}

pub(super) fn is_descendant(path: &str, other: &str) -> SqlResult<bool> {
    is_ancestor(other, path)
}

pub(super) fn matches(path: &str, pattern: &str) -> SqlResult<bool> {
    Ok(Pattern::parse(pattern)?.matches(&labels(path)))
}

pub(super) fn satisfies(path: &str, search: &str) -> SqlResult<bool> {
    Ok(Search::parse(search)?.matches(&labels(path)))
}

/// A value, or the elements of an array.
fn each(value: &Datum) -> SqlResult<Vec<&str>> {
    let Datum::Array(array) = value else {
        return Ok(vec![types::as_str(value)?]);
    };
    elements(array)
}

fn elements(array: &Array) -> SqlResult<Vec<&str>> {
    if array.dimensions.len() > 1 {
        return Err(SqlError::new(SqlState("2202E"), "array must be one-dimensional"));
    }
    let all = array.elements.iter().map(Datum::as_str).collect::<Option<_>>();
    all.ok_or_else(|| SqlError::new(SqlState("22004"), "array must not contain nulls"))
}

/// The first path of the argument at `at` that passes a test with the other argument, or with one of its elements.
pub(super) fn first(args: &[Datum], at: usize, test: Test) -> SqlResult<Option<&str>> {
    let others = each(&args[1 - at])?;
    for path in each(&args[at])? {
        for other in &others {
            if test(path, other)? {
                return Ok(Some(path));
            }
        }
    }
    Ok(None)
}

pub(super) fn any(args: &[Datum], at: usize, test: Test) -> SqlResult<Datum> {
    first(args, at, test)?.is_some().put()
}

pub(super) fn of_text(context: &mut CallContext<'_>, text: &str) -> SqlResult<Datum> {
    types::input(Type::new(oid::LTREE), text, context.session)
}

pub(super) fn concat(context: &mut CallContext<'_>, left: &str, right: &str) -> SqlResult<Datum> {
    check_count(labels(left).len() + labels(right).len())?;
    of_text(
        context,
        &[left, right].join(if left.is_empty() || right.is_empty() { "" } else { "." }),
    )
}

/// The labels from one position up to another.
pub(super) fn between(path: &str, start: i64, end: i64) -> SqlResult<String> {
    let all = labels(path);
    match (usize::try_from(start), usize::try_from(end)) {
        (Ok(start), Ok(end)) if start < all.len() && start <= end => Ok(all[start..end.min(all.len())].join(".")),
        _ => Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "invalid positions")),
    }
}

/// `subpath`, whose offset and length count from the end if they are negative.
pub(super) fn subpath(args: &[Datum]) -> SqlResult<String> {
    let (path, offset, length): (&str, i32, Option<i32>) = (argument(args, 0)?, argument(args, 1)?, argument(args, 2)?);
    let count = labels(path).len() as i64;
    let start = i64::from(offset) + if offset < 0 { count } else { 0 };
    between(
        path,
        start,
        length.map_or(count, |length| {
            i64::from(length) + if length < 0 { count } else { start }
        }),
    )
}

/// The position of the first occurrence of a path in another, or -1.
pub(super) fn index(args: &[Datum]) -> SqlResult<i32> {
    let (all, wanted) = (labels(argument(args, 0)?), labels(argument(args, 1)?));
    let offset = argument::<Option<i32>>(args, 2)?.unwrap_or(0);
    let start = usize::try_from(offset).unwrap_or_else(|_| all.len().saturating_sub(offset.unsigned_abs() as usize));
    Ok((start..all.len())
        .find(|at| !wanted.is_empty() && all[*at..].starts_with(&wanted))
        .map_or(-1, |at| at as i32))
}

/// The longest path that is a proper ancestor of all that are given.
pub(super) fn common_ancestor(args: &[Datum]) -> SqlResult<Option<String>> {
    let paths: Vec<Vec<&str>> = args
        .iter()
        .map(each)
        .collect::<SqlResult<Vec<_>>>()?
        .concat()
        .into_iter()
        .map(labels)
        .collect();
    let shortest = paths.iter().map(Vec::len).min().and_then(|count| count.checked_sub(1));
    Ok(shortest.map(|count| {
        let common = (0..count)
            .take_while(|at| paths.iter().all(|path| path[*at] == paths[0][*at]))
            .count();
        paths[0][..common].join(".")
    }))
}
