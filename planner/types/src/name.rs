//! Type names: how a type is printed (`format_type`) and how `'numeric(10,2)[]'::regtype` is read.

use super::modifier::{modifier_in, modifier_out};
use super::{Type, array_of, element_of, ident, info, lookup_name, oid};
use crate::datetime::interval;
use crate::function::lacking;
use crate::{SqlError, SqlResult, SqlState};

/// The name of a type as PostgreSQL's `format_type` prints it: `character varying(10)`, `timestamp(0) with time zone`.
/// A type that is not built in is printed by its number; callers that know the catalog name it themselves.
pub fn format_type(ty: Type) -> String {
    if let Some(element) = element_of(ty.oid) {
        return format!("{}[]", format_type(Type::with_modifier(element, ty.modifier)));
    }
    let Some(info) = info(ty.oid) else {
        return lacking::type_name(ty.oid).unwrap_or_else(|| if ty.oid == 0 { "-" } else { "???" }.into());
    };
    let modifier = modifier_out(ty.oid, ty.modifier);
    match ty.oid {
        oid::TIME => format!("time{modifier} without time zone"),
        oid::TIMETZ => format!("time{modifier} with time zone"),
        oid::TIMESTAMP => format!("timestamp{modifier} without time zone"),
        oid::TIMESTAMPTZ => format!("timestamp{modifier} with time zone"),
        _ => format!("{}{modifier}", info.sql_name),
    }
}

/// Reads the name of a built-in type, with modifier and array brackets, as `regtypein` does. `None` if no built-in type
/// has that name: it may be the name of a table.
///
/// # Errors
/// 22023 for a modifier out of range, 42601 for a text that is no type name.
pub fn parse_type(text: &str) -> SqlResult<Option<Type>> {
    let (body, is_array) = split_array(text)?;
    let (name, numbers) = split_modifier(body).ok_or_else(|| invalid_name(text))?;
    if let Some(fields) = name.strip_prefix("interval ") {
        let precision = numbers.and_then(|numbers| numbers.first().copied());
        let modifier = interval::modifier_of(fields, precision.map(|precision| precision.max(0)));
        let type_oid = if is_array { oid::INTERVAL_ARRAY } else { oid::INTERVAL };
        return Ok(Some(Type::with_modifier(
            type_oid,
            modifier.ok_or_else(|| invalid_name(text))?,
        )));
    }
    let Some((type_oid, fixed)) = resolve(&name) else {
        return Ok(None);
    };
    let modifier = match (numbers, fixed) {
        (Some(bits), _) if name == "float" => {
            let single = matches!(bits[..], [1..=24]);
            let type_oid = if single { oid::FLOAT4 } else { oid::FLOAT8 };
            return Ok(if is_array { array_of(type_oid) } else { Some(type_oid) }.map(Type::new));
        }
        (Some(numbers), _) if type_oid == oid::INTERVAL && numbers.len() == 1 => {
            modifier_in(type_oid, &[interval::FULL_RANGE as i32, numbers[0]])?
        }
        (Some(numbers), _) => modifier_in(type_oid, &numbers)?,
        (None, Some(modifier)) => modifier,
        (None, None) => -1,
    };
    if !is_array {
        return Ok(Some(Type::with_modifier(type_oid, modifier)));
    }
    Ok(array_of(type_oid).map(|array| Type::with_modifier(array, modifier)))
}

/// The OID of a type of PostgreSQL's that Cambium lacks. Tools name such types only to compare OIDs.
pub(crate) fn lacking_type(text: &str) -> Option<u32> {
    let (body, is_array) = split_array(text).ok()?;
    let (type_oid, array) = lacking::type_oids(&split_modifier(body)?.0)?;
    Some(if is_array { array } else { type_oid })
}

fn invalid_name(text: &str) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, format!("invalid type name \"{text}\""))
}

/// A type's name without `[]` or ARRAY, and whether it had one of them.
pub(crate) fn split_array(text: &str) -> SqlResult<(&str, bool)> {
    let mut body = text.trim();
    let mut is_array = false;
    while let Some(stripped) = body.strip_suffix(']') {
        let open = stripped.rfind('[').ok_or_else(|| invalid_name(text))?;
        if !stripped[open + 1..].trim().bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(invalid_name(text));
        }
        is_array = true;
        body = stripped[..open].trim_end();
    }
    Ok(match body.rsplit_once(' ') {
        Some((element, word)) if word.eq_ignore_ascii_case("array") => (element.trim_end(), true),
        _ => (body, is_array),
    })
}

/// Splits `timestamp(3) with time zone` into its words and the numbers in parentheses.
fn split_modifier(body: &str) -> Option<(String, Option<Vec<i32>>)> {
    let Some(open) = body.rfind('(').filter(|open| !body[*open..].contains('"')) else {
        return Some((normalise(body), None));
    };
    let close = open + body[open..].find(')')?;
    let numbers = body[open + 1..close]
        .split(',')
        .map(|number| number.trim().parse().ok())
        .collect::<Option<Vec<i32>>>()?;
    let words = format!("{} {}", &body[..open], &body[close + 1..]);
    Some((normalise(&words), Some(numbers)))
}

/// Folds case outside quotes, drops a `pg_catalog.` prefix, and leaves one blank between words.
fn normalise(words: &str) -> String {
    let words = ident::without_catalog(words);
    match ident::take_quoted(words) {
        // "char" is another type than char.
        Some((name, "")) if name != "char" && name != "bit" => name,
        Some(_) => words.to_owned(),
        None => words.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" "),
    }
}

/// The type of normalised words, and the modifier they imply (`char` is `char(1)`).
fn resolve(name: &str) -> Option<(u32, Option<i32>)> {
    let found = match name {
        "\"char\"" => oid::CHAR,
        "char" | "character" | "national character" | "national char" | "nchar" => return Some((oid::BPCHAR, Some(5))),
        "character varying" | "char varying" | "national character varying" => oid::VARCHAR,
        "double precision" => oid::FLOAT8,
        "bit" => return Some((oid::BIT, Some(1))),
        "\"bit\"" => oid::BIT,
        "bit varying" => oid::VARBIT,
        "timestamp without time zone" => oid::TIMESTAMP,
        "timestamp with time zone" => oid::TIMESTAMPTZ,
        "time without time zone" => oid::TIME,
        "time with time zone" => oid::TIMETZ,
        _ => lookup_name(name)?,
    };
    Some((found, None))
}
