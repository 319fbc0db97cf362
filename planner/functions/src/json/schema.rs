//! `jsonb_matches_schema`: JSON Schema, by the crate `jsonschema`.
//!
//! A schema is compiled once for each thread. It can refer only to itself and to the standard meta-schemas, so that its
//! verdict never changes and checking it opens no connection and no file.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use bytes::Bytes;
use jsonschema::{PatternOptions, Validator};
use storage::Jsonb;

use super::invalid;
use super::tree::{tree, with_stack};
use crate::call::binary;
use crate::define::scalar;
use crate::types::oid::{BOOL, JSONB};
use crate::{Function, SqlError, SqlResult, SqlState};

pub(crate) static FUNCTIONS: &[Function] = &[scalar(9043, "jsonb_matches_schema", &[JSONB, JSONB], BOOL, |_, a| {
    binary(matches, a)
})];

const SCHEMA_BYTES_MAX: usize = 1 << 20;
/// Schemas that a thread keeps compiled; when there are more, all are forgotten.
const CACHED_MAX: usize = 32;

thread_local! {
    static COMPILED: RefCell<HashMap<Bytes, Rc<Validator>, ahash::RandomState>> = RefCell::default();
}

fn matches(schema: &Jsonb, document: &Jsonb) -> SqlResult<bool> {
    with_stack(|| Ok(compiled(schema)?.is_valid(&tree(document.view())?)))
}

fn compiled(schema: &Jsonb) -> SqlResult<Rc<Validator>> {
    if let Some(validator) = COMPILED.with_borrow(|compiled| compiled.get(schema.as_bytes()).cloned()) {
        return Ok(validator);
    }
    if schema.size() > SCHEMA_BYTES_MAX {
        let message = format!("a JSON Schema can have at most {SCHEMA_BYTES_MAX} bytes");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    // This engine takes linear time, and so has no back-references and no look-around.
    let options = jsonschema::options()
        .offline()
        .with_pattern_options(PatternOptions::regex());
    let validator = options.build(&tree(schema.view())?);
    let validator = Rc::new(validator.map_err(|error| invalid("invalid JSON Schema").detail(format!("{error}.")))?);
    COMPILED.with_borrow_mut(|compiled| {
        if compiled.len() >= CACHED_MAX {
            compiled.clear();
        }
        // A copy, because the schema may be a part of a large row.
        compiled.insert(Bytes::copy_from_slice(schema.as_bytes()), validator.clone());
    });
    Ok(validator)
}
