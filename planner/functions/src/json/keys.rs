//! The keys of an object that SQL/JSON builds, which may have to be unique.

use std::collections::HashSet;

use storage::Datum;

use super::encode::{key_text, quote};
use crate::types::SessionFacts;
use crate::{SqlError, SqlResult, SqlState, Type};

pub(super) struct Keys {
    /// `None` if keys may repeat.
    seen: Option<HashSet<String>>,
    /// Whether the object is jsonb, whose errors are worded differently.
    is_binary: bool,
    size: usize,
}

impl Keys {
    pub(super) fn new(are_unique: bool, is_binary: bool) -> Self {
        let seen = are_unique.then(HashSet::new);
        Self {
            seen,
            is_binary,
            size: 0,
        }
    }

    /// The text of the next key.
    pub(super) fn add(&mut self, key: &Datum, ty: Type, session: &dyn SessionFacts) -> SqlResult<String> {
        if key.is_null() {
            return Err(match self.is_binary {
                true => super::invalid("field name must not be null"),
                false => SqlError::new(
                    SqlState::NULL_VALUE_NOT_ALLOWED,
                    "null value not allowed for object key",
                ),
            });
        }
        let text = key_text(key, ty, session)?;
        if let Some(seen) = &mut self.seen {
            if !seen.insert(text.clone()) {
                return Err(duplicate_key((!self.is_binary).then_some(&text)));
            }
            self.size += text.len() + 2 * size_of::<String>();
        }
        Ok(text)
    }

    /// Bytes held.
    pub(super) fn size(&self) -> usize {
        self.size
    }
}

/// 22030
pub(super) fn duplicate_key(key: Option<&str>) -> SqlError {
    let mut message = String::from("duplicate JSON object key value");
    if let Some(key) = key {
        message.push_str(": ");
        quote(&mut message, key);
    }
    SqlError::new(SqlState::DUPLICATE_JSON_OBJECT_KEY_VALUE, message)
}
