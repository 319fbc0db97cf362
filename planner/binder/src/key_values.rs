//! Values of keys: the form in which they are encoded, and how error messages show them.

use std::borrow::Cow;

use storage::Datum;

use crate::catalog::Relation;
use crate::error::ObjectNames;
use crate::eval::{EvalContext, SessionView};
use crate::types::character::{compared, is_loose};
use crate::types::oid;
use crate::{Type, types};

/// A value of a column as keys hold it: a text without what its order and equality ignore.
pub fn as_key(value: &Datum, ty: Type) -> Cow<'_, Datum> {
    match value {
        Datum::Text(text) if is_loose(ty.oid) => match compared(ty.oid, text) {
            key if *key == **text => Cow::Borrowed(value),
            key => Cow::Owned(Datum::text(&*key)),
        },
        _ => Cow::Borrowed(value),
    }
}

/// A value as keys of its type hold it: bpchar without the trailing blanks that its equality ignores, integers in the
/// width of the column. `None` if no value of the type equals it.
pub fn key_value(value: Datum, ty: Type) -> Option<Datum> {
    match (ty.oid, value) {
        (_, Datum::Null) => None,
        (oid::BPCHAR | oid::CITEXT, value) => Some(as_key(&value, ty).into_owned()),
        (oid::INT2, value) => i16::try_from(value.as_i64()?).ok().map(Datum::Int2),
        (oid::INT4, value) => i32::try_from(value.as_i64()?).ok().map(Datum::Int4),
        (oid::INT8, value) => value.as_i64().map(Datum::Int8),
        (oid::FLOAT4, Datum::Float8(value)) => {
            let narrow = value as f32;
            (f64::from(narrow) == value || value.is_nan()).then_some(Datum::Float4(narrow))
        }
        (oid::FLOAT8, Datum::Float4(value)) => Some(Datum::Float8(f64::from(value))),
        (_, value) => Some(value),
    }
}

/// Names the table and its schema.
pub fn name_table(object: &mut ObjectNames, table: &Relation, session: &dyn SessionView) {
    let catalog = session.catalog();
    let schema = catalog.as_ref().and_then(|catalog| catalog.schemas.get(&table.schema));
    object.schema = schema.map(|schema| schema.name.clone());
    object.table = Some(table.name.clone());
}

/// Values of a key as text: `1, x`.
pub fn describe_values<'a>(values: impl IntoIterator<Item = (&'a Datum, Type)>, context: &EvalContext<'_>) -> String {
    let mut text = String::new();
    for (i, (datum, ty)) in values.into_iter().enumerate() {
        if i > 0 {
            text.push_str(", ");
        }
        match datum {
            Datum::Null => text.push_str("null"),
            datum => drop(types::output(ty, datum, context.session, &mut text)),
        }
    }
    text
}
