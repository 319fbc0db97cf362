//! A document as the tree of `serde_json`, which the libraries for JSON Schema and JSONPath work on.

use serde_json::{Number, Value};
use storage::{JsonKind, JsonRef};

use crate::{SqlError, SqlResult, SqlState};

/// The deepest document that is given to a library. They walk it recursively.
const DEPTH_MAX: usize = 128;
/// The stack that a library runs on.
const STACK_BYTES: usize = 16 << 20;

/// Integers of up to 64 bits stay exact. Other numbers become the nearest double.
///
/// # Errors
/// 54001 past [`DEPTH_MAX`].
pub(super) fn tree(value: JsonRef<'_>) -> SqlResult<Value> {
    subtree(value, 0)
}

fn subtree(value: JsonRef<'_>, depth: usize) -> SqlResult<Value> {
    if depth > DEPTH_MAX {
        let message = format!("the document is nested more than {DEPTH_MAX} levels deep");
        return Err(SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, message));
    }
    Ok(match value.kind() {
        JsonKind::Null => Value::Null,
        JsonKind::Bool => Value::Bool(value.as_bool() == Some(true)),
        JsonKind::String => Value::from(value.as_str().unwrap_or_default()),
        JsonKind::Number => {
            let number = value.as_number().unwrap_or_default();
            let exact = number
                .to_i128_rounded()
                .filter(|_| number.is_integral())
                .and_then(Number::from_i128);
            exact.map_or_else(
                || Value::from(number.to_f64_lossy().clamp(f64::MIN, f64::MAX)),
                Value::Number,
            )
        }
        JsonKind::Array => Value::Array(
            value
                .elements()
                .map(|at| subtree(at, depth + 1))
                .collect::<SqlResult<_>>()?,
        ),
        JsonKind::Object => {
            let members = value
                .members()
                .map(|(key, member)| Ok((key.to_owned(), subtree(member, depth + 1)?)));
            Value::Object(members.collect::<SqlResult<_>>()?)
        }
    })
}

/// Runs a library's code where it has enough stack.
pub(super) fn with_stack<T>(run: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(STACK_BYTES / 16, STACK_BYTES, run)
}
