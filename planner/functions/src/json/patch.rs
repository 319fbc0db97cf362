//! JSON Patch (RFC 6902) and JSON Merge Patch (RFC 7386).
//!
//! They work on the binary form, so numbers keep their digits and untouched parts are copied as they are.

use storage::jsonb::{self, JsonBuilder, JsonRef, SetMode, parse_pointer};
use storage::{Jsonb, Step};

use super::change::edited;
use super::invalid;
use crate::call::binary;
use crate::define::scalar;
use crate::types::oid::JSONB;
use crate::{Function, SqlError, SqlResult, SqlState};

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(9041, "jsonb_patch", &[JSONB, JSONB], JSONB, |_, a| binary(patch, a)),
    scalar(9042, "jsonb_merge_patch", &[JSONB, JSONB], JSONB, |_, a| binary(merge_patch, a)),
];

/// Most operations of one patch. Each of them copies the document.
const OPERATION_COUNT_MAX: usize = 1000;
/// Most bytes that the `copy` operations of one patch may add. Each can double the document.
const COPIED_BYTES_MAX: usize = 16 << 20;

/// `sql_json_member_not_found`
const NOT_FOUND: SqlState = SqlState("2203A");
/// `assert_failure`
const TEST_FAILED: SqlState = SqlState("P0004");

/// A pointer, as written and as steps.
struct Pointer<'a> {
    text: &'a str,
    steps: Vec<String>,
}

enum Operation<'a> {
    Add(JsonRef<'a>),
    Remove,
    Replace(JsonRef<'a>),
    Move(Pointer<'a>),
    Copy(Pointer<'a>),
    Test(JsonRef<'a>),
}

fn patch(document: &Jsonb, patch: &Jsonb) -> SqlResult<Jsonb> {
    let patch = patch.view();
    if !patch.is_array() {
        return Err(invalid("a JSON Patch must be an array of operations"));
    }
    if patch.len() > OPERATION_COUNT_MAX {
        return Err(too_large(format!("have more than {OPERATION_COUNT_MAX} operations")));
    }
    let numbered =
        |at: usize| move |error: SqlError| error.detail(format!("This is operation {} of the patch.", at + 1));
    // A malformed patch is refused whatever the document is.
    let operations = patch.elements().enumerate();
    let operations = operations.map(|(at, operation)| parse(operation).map_err(numbered(at)));
    let operations: Vec<_> = operations.collect::<SqlResult<_>>()?;
    let (mut document, mut copied_bytes) = (document.clone(), 0);
    for (at, (path, operation)) in operations.iter().enumerate() {
        document = apply(&document, path, operation, &mut copied_bytes).map_err(numbered(at))?;
    }
    Ok(document)
}

fn too_large(what: String) -> SqlError {
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("a JSON Patch cannot {what}"))
}

fn parse(operation: JsonRef<'_>) -> SqlResult<(Pointer<'_>, Operation<'_>)> {
    let member = |name: &str| {
        let missing = || invalid(format!("JSON Patch operation has no member \"{name}\""));
        operation.get(name).ok_or_else(missing)
    };
    let pointer = |name: &str| {
        let value = member(name)?;
        let parsed = value.as_str().and_then(|text| Some((text, parse_pointer(text)?)));
        let (text, steps) = parsed.ok_or_else(|| invalid(format!("invalid JSON Pointer: {value}")))?;
        SqlResult::Ok(Pointer { text, steps })
    };
    let name = member("op")?;
    let operation = match name.as_str() {
        Some("add") => Operation::Add(member("value")?),
        Some("remove") => Operation::Remove,
        Some("replace") => Operation::Replace(member("value")?),
        Some("move") => Operation::Move(pointer("from")?),
        Some("copy") => Operation::Copy(pointer("from")?),
        Some("test") => Operation::Test(member("value")?),
        _ => return Err(invalid(format!("unknown JSON Patch operation {name}"))),
    };
    let path = pointer("path")?;
    match &operation {
        Operation::Move(from) if path.steps.len() > from.steps.len() && path.steps.starts_with(&from.steps) => {
            Err(invalid("JSON Patch cannot move a value into itself"))
        }
        Operation::Remove if path.steps.is_empty() => Err(invalid("JSON Patch cannot remove the whole document")),
        _ => Ok((path, operation)),
    }
}

fn apply(
    document: &Jsonb,
    path: &Pointer<'_>,
    operation: &Operation<'_>,
    copied_bytes: &mut usize,
) -> SqlResult<Jsonb> {
    match operation {
        Operation::Add(value) => add(document, path, *value),
        Operation::Remove => remove(document, path),
        Operation::Replace(value) => {
            path.find(document)?;
            set(document, &path.steps, *value, SetMode::Replace)
        }
        Operation::Move(from) if from.steps == path.steps => from.find(document).map(|_| document.clone()),
        Operation::Move(from) => add(&remove(document, from)?, path, from.find(document)?),
        Operation::Copy(from) => {
            let value = from.find(document)?;
            *copied_bytes += value.as_bytes().len();
            if *copied_bytes > COPIED_BYTES_MAX {
                return Err(too_large(format!("copy more than {COPIED_BYTES_MAX} bytes")));
            }
            add(document, path, value)
        }
        Operation::Test(value) => match document.view().at_pointer(&path.steps) {
            Some(found) if found.compare(*value).is_eq() => Ok(document.clone()),
            _ => Err(SqlError::new(
                TEST_FAILED,
                format!("JSON Patch test of \"{}\" failed", path.text),
            )),
        },
    }
}

impl Pointer<'_> {
    fn find<'d>(&self, document: &'d Jsonb) -> SqlResult<JsonRef<'d>> {
        document.view().at_pointer(&self.steps).ok_or_else(|| self.not_found())
    }

    fn not_found(&self) -> SqlError {
        SqlError::new(NOT_FOUND, format!("JSON Patch path \"{}\" does not exist", self.text))
    }
}

fn set(document: &Jsonb, steps: &[String], value: JsonRef<'_>, mode: SetMode) -> SqlResult<Jsonb> {
    if steps.is_empty() {
        return Ok(value.to_owned());
    }
    let steps: Vec<_> = steps.iter().map(Some).collect();
    edited(jsonb::set(document, &steps, &value.to_owned(), mode))
}

fn add(document: &Jsonb, path: &Pointer<'_>, value: JsonRef<'_>) -> SqlResult<Jsonb> {
    let Some((last, parents)) = path.steps.split_last() else {
        return Ok(value.to_owned());
    };
    let parent = document.view().at_pointer(parents).filter(|parent| !parent.is_scalar());
    let parent = parent.ok_or_else(|| path.not_found())?;
    if parent.is_object() {
        return set(document, &path.steps, value, SetMode::Create);
    }
    let position = match last.as_str() {
        "-" => Some(parent.len()),
        last => Step::from_text(last).element().map(|position| position as usize),
    };
    let position = position.filter(|position| *position <= parent.len());
    let mut steps = parents.to_vec();
    steps.push(position.ok_or_else(|| path.not_found())?.to_string());
    set(document, &steps, value, SetMode::InsertBefore)
}

fn remove(document: &Jsonb, path: &Pointer<'_>) -> SqlResult<Jsonb> {
    path.find(document)?;
    let steps: Vec<_> = path.steps.iter().map(Some).collect();
    edited(jsonb::delete_path(document, &steps))
}

fn merge_patch(document: &Jsonb, patch: &Jsonb) -> SqlResult<Jsonb> {
    let mut builder = JsonBuilder::with_capacity(document.size() + patch.size());
    merge(Some(document.view()), patch.view(), &mut builder);
    Ok(builder.finish()?)
}

fn merge(target: Option<JsonRef<'_>>, patch: JsonRef<'_>, builder: &mut JsonBuilder) {
    if !patch.is_object() {
        return builder.value(patch);
    }
    builder.begin_object();
    let kept = target.into_iter().flat_map(JsonRef::members);
    for (key, value) in kept.filter(|(key, _)| patch.get(key).is_none()) {
        builder.key(key);
        builder.value(value);
    }
    for (key, value) in patch.members().filter(|(_, value)| !value.is_null()) {
        builder.key(key);
        let target = target.and_then(|target| target.get(key));
        stacker::maybe_grow(64 << 10, 1 << 20, || merge(target, value, builder));
    }
    builder.end();
}
