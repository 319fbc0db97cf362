//! Values of enum types as text.

use storage::Datum;

use crate::{SessionFacts, SqlError, SqlResult, SqlState};

/// Reads an enum's value.
///
/// # Errors
/// 22P02 for a label that is not one of its.
pub fn enum_input(type_oid: u32, text: &str, session: &dyn SessionFacts) -> SqlResult<Datum> {
    let found = session
        .enum_labels(type_oid)?
        .into_iter()
        .find(|(_, label)| label == text);
    match found {
        Some((number, _)) => Ok(Datum::Oid(number)),
        None => {
            let name = session.object_name(crate::oid::REGTYPE, type_oid).unwrap_or_default();
            Err(SqlError::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("invalid input value for enum {name}: \"{text}\""),
            ))
        }
    }
}

/// The label of an enum's value.
///
/// # Errors
/// XX001 for a number that has no label.
pub fn enum_output(type_oid: u32, value: u32, session: &dyn SessionFacts) -> SqlResult<String> {
    let found = session
        .enum_labels(type_oid)?
        .into_iter()
        .find(|(number, _)| *number == value);
    found.map(|(_, label)| label).ok_or_else(|| {
        SqlError::new(
            SqlState::DATA_CORRUPTED,
            format!("invalid internal value for enum: {value}"),
        )
    })
}
