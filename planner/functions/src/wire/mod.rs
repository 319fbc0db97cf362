//! The types' input and output as functions (`int4in`, `float8send`). Drivers choose their decoders by these names in `pg_type`.

mod special;
mod table;

use storage::{Array, Datum};

use super::CallContext;
use crate::call::argument;
use crate::types::{self, Type, oid};
use crate::value::Oid;
use crate::{SqlError, SqlResult, SqlState};

pub(super) use special::FUNCTIONS as SPECIAL_FUNCTIONS;
pub(super) use table::FUNCTIONS;

fn send(context: &mut CallContext<'_>, value: &Datum) -> SqlResult<Vec<u8>> {
    let ty: Type = *context.types.args.first().ok_or_else(|| {
        SqlError::new(
            SqlState::INTERNAL_ERROR,
            "binary output called without the type of its argument",
        )
    })?;
    let mut out = Vec::new();
    types::binary_output(ty, value, context.session, &mut out)?;
    Ok(out)
}

/// `int4in(text)`, `numeric_in(text, type, modifier)`
fn input(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let named = argument::<Option<Oid>>(args, 1)?.map(|named| named.0);
    let type_oid = match (context.types.result.oid, named) {
        (oid::RECORD, Some(row_type)) if types::is_row(row_type) => row_type,
        (result, _) => result,
    };
    let ty = checked_type(type_oid, argument::<Option<i32>>(args, 2)?.unwrap_or(-1))?;
    types::input(ty, argument(args, 0)?, context.session)
}

/// `int4out(value)`
fn output(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let ty = context.types.args.first().copied().unwrap_or(Type::UNKNOWN);
    Ok(types::to_text(ty, argument(args, 0)?, context.session)?.map_or(Datum::Null, Datum::text))
}

/// A function whose argument or result has no SQL type.
fn internal(_context: &mut CallContext<'_>, _args: &[Datum]) -> SqlResult<Datum> {
    Err(SqlError::unsupported(
        "calling this support function of a type from SQL",
    ))
}

/// `numerictypmodin(numbers)`
fn modifier_input(type_oid: u32, args: &[Datum]) -> SqlResult<Datum> {
    let number = |element: &Datum| {
        let number = types::as_str(element).ok().and_then(|text| text.trim().parse().ok());
        number.ok_or_else(invalid_modifier)
    };
    let numbers = argument::<&Array>(args, 0)?.elements.iter().map(number);
    types::modifier_in(type_oid, &numbers.collect::<SqlResult<Vec<i32>>>()?).map(Datum::Int4)
}

/// `numerictypmodout(modifier)`
fn modifier_output(type_oid: u32, args: &[Datum]) -> SqlResult<Datum> {
    let modifier = types::modifier_out(type_oid, argument(args, 0)?);
    Ok(Datum::text(match type_oid {
        oid::TIME | oid::TIMESTAMP => format!("{modifier} without time zone"),
        oid::TIMETZ | oid::TIMESTAMPTZ => format!("{modifier} with time zone"),
        _ => modifier,
    }))
}

/// A type with a modifier that a user computed: valid are those that some spelling of the type gives.
fn checked_type(type_oid: u32, modifier: i32) -> SqlResult<Type> {
    let ty = Type::with_modifier(type_oid, modifier.max(-1));
    match ty.modifier == -1 || types::parse_type(&types::format_type(ty))? == Some(ty) {
        true => Ok(ty),
        false => Err(invalid_modifier()),
    }
}

fn invalid_modifier() -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "invalid type modifier")
}
