//! Conversion of values between column types outside of an expression: foreign keys compare columns of different types.

use storage::Datum;

use super::Body;
use super::{CallContext, CallTypes, cast};
use crate::SessionFacts;
use crate::{SqlResult, Type};

/// Converts a value by the cast between two types, or through its text.
///
/// # Errors
/// What the cast raises.
pub fn convert(value: &Datum, from: Type, to: Type, session: &dyn SessionFacts) -> SqlResult<Datum> {
    if from.oid == to.oid || value.is_null() {
        return Ok(value.clone());
    }
    if let Some(cast) = cast(from.oid, to.oid) {
        match cast.function().map(|function| function.body) {
            Some(Body::Scalar(body)) => {
                let mut context = CallContext {
                    types: CallTypes {
                        args: &[from],
                        result: to,
                    },
                    session,
                };
                return body(&mut context, std::slice::from_ref(value));
            }
            None if cast.method == super::CastMethod::Binary => return Ok(value.clone()),
            _ => {}
        }
    }
    let mut text = String::new();
    crate::output(from, value, session, &mut text)?;
    crate::input(to, &text, session)
}
