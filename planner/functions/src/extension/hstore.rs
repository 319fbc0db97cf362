//! The functions of `hstore`.

use std::collections::HashSet;

use storage::{Array, Datum, JsonBuilder, JsonRef, Jsonb};

use crate::call::argument;
use crate::types::hstore::{Pairs, datum, pairs};
use crate::types::{self, oid};
use crate::{CallContext, SqlError, SqlResult, SqlState};

fn maybe(text: Option<&str>) -> Datum {
    text.map_or(Datum::Null, Datum::text)
}

fn texts<'a>(values: impl Iterator<Item = Option<&'a str>>) -> Datum {
    Datum::array(oid::TEXT, values.map(maybe).collect())
}

fn keys(array: &Array) -> impl Iterator<Item = &str> {
    array.elements.iter().filter_map(Datum::as_str)
}

pub(super) fn fetch<'a>(map: &'a Jsonb, key: &str) -> Option<&'a str> {
    map.view().get(key).and_then(JsonRef::as_str)
}

pub(super) fn has(map: &Jsonb, key: &str) -> bool {
    map.view().get(key).is_some()
}

pub(super) fn has_any(map: &Jsonb, wanted: &Array) -> bool {
    keys(wanted).any(|key| has(map, key))
}

pub(super) fn has_all(map: &Jsonb, wanted: &Array) -> bool {
    keys(wanted).all(|key| has(map, key))
}

pub(super) fn fetch_all(map: &Jsonb, wanted: &Array) -> Array {
    let elements = wanted
        .elements
        .iter()
        .map(|key| maybe(key.as_str().and_then(|key| fetch(map, key))));
    Array {
        element_type: oid::TEXT,
        dimensions: wanted.dimensions.clone(),
        elements: elements.collect(),
    }
}

/// The pairs that pass a test.
pub(super) fn filter(map: &Datum, keeps: impl Fn(&str, Option<&str>) -> bool) -> SqlResult<Datum> {
    let mut all = pairs(map)?;
    all.retain(|(key, value)| keeps(key, *value));
    datum(&all)
}

/// The pairs whose keys are among some, or are not.
pub(super) fn by_keys(map: &Datum, named: &Array, is_among: bool) -> SqlResult<Datum> {
    let named: HashSet<&str> = keys(named).collect();
    filter(map, |key, _| named.contains(key) == is_among)
}

pub(super) fn without_pairs(map: &Datum, other: &Jsonb) -> SqlResult<Datum> {
    filter(map, |key, value| !has(other, key) || fetch(other, key) != value)
}

pub(super) fn concat(left: &Datum, right: &Datum) -> SqlResult<Datum> {
    datum(&[pairs(right)?, pairs(left)?].concat())
}

pub(super) fn all_keys(map: &Datum) -> SqlResult<Datum> {
    Ok(texts(pairs(map)?.into_iter().map(|(key, _)| Some(key))))
}

pub(super) fn all_values(map: &Datum) -> SqlResult<Datum> {
    Ok(texts(pairs(map)?.into_iter().map(|(_, value)| value)))
}

/// Keys and values in turn: in one dimension, or as rows of two.
pub(super) fn to_array(map: &Datum, is_matrix: bool) -> SqlResult<Array> {
    let elements: Vec<Datum> = pairs(map)?
        .into_iter()
        .flat_map(|(key, value)| [Datum::text(key), maybe(value)])
        .collect();
    let dimensions = match elements.len() as i32 {
        0 => Vec::new(),
        count if is_matrix => vec![(count / 2, 1), (2, 1)],
        count => vec![(count, 1)],
    };
    Ok(Array {
        element_type: oid::TEXT,
        dimensions,
        elements,
    })
}

/// One row for each pair, with these of its two columns.
pub(super) fn rows(args: &[Datum], columns: std::ops::Range<usize>) -> SqlResult<Vec<Vec<Datum>>> {
    Ok(pairs(&args[0])?
        .into_iter()
        .map(|(key, value)| [Datum::text(key), maybe(value)][columns.clone()].to_vec())
        .collect())
}

fn of_datums<'a>(given: impl Iterator<Item = (&'a Datum, &'a Datum)>) -> SqlResult<Datum> {
    let no_key = || SqlError::new(SqlState("22004"), "null value not allowed for hstore key");
    datum(
        &given
            .map(|(key, value)| Ok((key.as_str().ok_or_else(no_key)?, value.as_str())))
            .collect::<SqlResult<Pairs<&str>>>()?,
    )
}

fn misshapen(message: &str) -> SqlResult<Datum> {
    Err(SqlError::new(SqlState("2202E"), message))
}

pub(super) fn of_pair(key: Option<&str>, value: Option<&str>) -> Option<SqlResult<Datum>> {
    key.map(|key| datum(&[(key, value)]))
}

pub(super) fn of_array(array: &Array) -> SqlResult<Datum> {
    match array.dimensions[..] {
        [(count, _)] if count % 2 != 0 => misshapen("array must have even number of elements"),
        [] | [_] | [_, (2, _)] => of_datums(array.elements.chunks(2).map(|pair| (&pair[0], &pair[1]))),
        [_, _] => misshapen("array must have two columns"),
        _ => misshapen("wrong number of array subscripts"),
    }
}

pub(super) fn of_arrays(keys: Option<&Array>, values: Option<&Array>) -> SqlResult<Datum> {
    let Some(keys) = keys else { return Ok(Datum::Null) };
    match values {
        _ if [Some(keys), values]
            .iter()
            .flatten()
            .any(|array| array.dimensions.len() > 1) =>
        {
            misshapen("wrong number of array subscripts")
        }
        Some(values) if values.dimensions != keys.dimensions => misshapen("arrays must have same bounds"),
        Some(values) => of_datums(keys.elements.iter().zip(&values.elements)),
        None => of_datums(keys.elements.iter().zip(std::iter::repeat(&Datum::Null))),
    }
}

/// The fields of the first argument; those of NULL are NULL.
fn fields(context: &CallContext<'_>, record: &Datum) -> Vec<((String, crate::Type), Datum)> {
    let ty = context.types.args[0];
    let values = match record {
        Datum::Record(values) => values.to_vec(),
        _ => vec![
            Datum::Null;
            context
                .session
                .composite_columns(ty.oid)
                .map_or(0, |columns| columns.len())
        ],
    };
    let columns = crate::json::fields(&values, ty, context.session)
        .into_iter()
        .map(|(name, ty)| (name.into_owned(), ty));
    columns.zip(values.iter().cloned()).collect()
}

pub(super) fn of_record(context: &mut CallContext<'_>, record: &Datum) -> SqlResult<Datum> {
    let pair = |((name, ty), value)| Ok((name, types::to_text(ty, &value, context.session)?));
    datum(
        &fields(context, record)
            .into_iter()
            .map(pair)
            .collect::<SqlResult<Pairs<String>>>()?,
    )
}

pub(super) fn populate(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    if !types::is_row(context.types.args[0].oid) {
        return Err(SqlError::new(
            SqlState::DATATYPE_MISMATCH,
            "first argument must be a rowtype",
        ));
    }
    let Some(map): Option<&Jsonb> = argument(args, 1)? else {
        return Ok(args[0].clone());
    };
    let field = |((name, ty), old): ((String, crate::Type), Datum)| match fetch(map, &name) {
        Some(text) => types::input(ty, text, context.session),
        None => Ok(if has(map, &name) { Datum::Null } else { old }),
    };
    Ok(Datum::Record(
        fields(context, &args[0])
            .into_iter()
            .map(field)
            .collect::<SqlResult<_>>()?,
    ))
}

/// As `jsonb`, with `t`, `f` and numbers taken for what they look like.
pub(super) fn loosely(map: &Datum) -> SqlResult<Jsonb> {
    let mut builder = JsonBuilder::new();
    builder.begin_object();
    for (key, value) in pairs(map)? {
        builder.key(key);
        let number = value
            .filter(|text| text.trim() == *text)
            .and_then(|text| Jsonb::parse(text).ok()?.view().as_number());
        match (value, number) {
            (_, Some(number)) => builder.number(&number),
            (Some(truth @ ("t" | "f")), _) => builder.bool(truth == "t"),
            (Some(text), _) => builder.string(text),
            (None, _) => builder.null(),
        }
    }
    builder.end();
    Ok(builder.finish()?)
}

pub(super) fn as_json(object: &Jsonb) -> Datum {
    Datum::Json(object.to_string().into())
}
