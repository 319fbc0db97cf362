//! Functions that tools apply to values of the catalogs: access control lists, type modifiers, the state of recovery.
//!
//! The names that begin with `_pg_` are information_schema's.

use storage::{Array, Datum};

use crate::call::{argument, binary};
use crate::define::{scalar, set};
use crate::types::acl_item::{AclEntry, PRIVILEGES};
use crate::types::oid::*;
use crate::types::{self, reg, standard};
use crate::value::{Oid, Record};
use crate::{CallContext, Function, SqlError, SqlResult, SqlState, Type};

/// The row type of `pg_attribute`.
const ATTRIBUTE_ROW: u32 = 1249;
/// The row type of `pg_type`.
const TYPE_ROW: u32 = 1247;

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    set(1689, "aclexplode", &[ACLITEM_ARRAY], RECORD, explode).stable().columns(&[("grantor", OID), ("grantee", OID), ("privilege_type", TEXT), ("is_grantable", BOOL)]),
    scalar(1037, "aclcontains", &[ACLITEM_ARRAY, ACLITEM], BOOL, contains).stable(),
    scalar(1062, "aclitemeq", &[ACLITEM, ACLITEM], BOOL, |c, a| Ok(Datum::Bool(entry(c, argument(a, 0)?)? == entry(c, argument(a, 1)?)?))).stable(),
    scalar(1365, "makeaclitem", &[OID, OID, TEXT, BOOL], ACLITEM, make_item).stable(),
    scalar(1349, "oidvectortypes", &[OIDVECTOR], TEXT, type_names).stable(),
    scalar(3073, "pg_is_wal_replay_paused", &[], BOOL, not_in_recovery).volatile(),
    scalar(1137, "pg_get_wal_replay_pause_state", &[], TEXT, not_in_recovery).volatile(),
    // NULL on every server that is not a standby.
    scalar(3820, "pg_last_wal_receive_lsn", &[], PG_LSN, |_, _| Ok(Datum::Null)).volatile(),
    scalar(3821, "pg_last_wal_replay_lsn", &[], PG_LSN, |_, _| Ok(Datum::Null)).volatile(),
    scalar(3830, "pg_last_xact_replay_timestamp", &[], TIMESTAMPTZ, |_, _| Ok(Datum::Null)).volatile(),
    set(3082, "pg_available_extensions", &[], RECORD, |c, a| c.session.catalog_rows("pg_available_extensions", a)).volatile().columns(&[("name", NAME), ("default_version", TEXT), ("comment", TEXT)]),
    scalar(13210, "_pg_truetypid", &[ATTRIBUTE_ROW, TYPE_ROW], OID, |c, a| of_base_type(c, a, "atttypid", "typbasetype")).stable(),
    scalar(13211, "_pg_truetypmod", &[ATTRIBUTE_ROW, TYPE_ROW], INT4, |c, a| of_base_type(c, a, "atttypmod", "typtypmod")).stable(),
    scalar(13212, "_pg_char_max_length", &[OID, INT4], INT4, |_, a| measure(standard::length, a)),
    scalar(13213, "_pg_char_octet_length", &[OID, INT4], INT4, |_, a| measure(standard::octet_length, a)),
    scalar(13215, "_pg_numeric_precision", &[OID, INT4], INT4, |_, a| measure(standard::precision, a)),
    scalar(13216, "_pg_numeric_precision_radix", &[OID, INT4], INT4, |_, a| measure(standard::radix, a)),
    scalar(13217, "_pg_numeric_scale", &[OID, INT4], INT4, |_, a| measure(standard::scale, a)),
    scalar(13218, "_pg_datetime_precision", &[OID, INT4], INT4, |_, a| measure(standard::datetime_precision, a)),
    scalar(13219, "_pg_interval_type", &[OID, INT4], TEXT, |_, a| binary(|ty: Oid, modifier: i32| standard::interval_fields(Type::with_modifier(ty.0, modifier)), a)),
];

fn entry(context: &CallContext<'_>, item: &Datum) -> SqlResult<AclEntry> {
    if item.is_null() {
        let message = "ACL arrays must not contain null values";
        return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message));
    }
    AclEntry::parse(types::as_str(item)?, context.session)
}

/// `aclexplode(list)`: a row for each privilege.
fn explode(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Vec<Vec<Datum>>> {
    let mut rows = Vec::new();
    for item in &argument::<&Array>(args, 0)?.elements {
        let entry = entry(context, item)?;
        rows.extend(entry.named().map(|(name, is_grantable)| {
            vec![
                Datum::Oid(entry.grantor),
                Datum::Oid(entry.grantee),
                Datum::text(name),
                Datum::Bool(is_grantable),
            ]
        }));
    }
    Ok(rows)
}

/// `list @> item`
fn contains(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let wanted = entry(context, argument(args, 1)?)?;
    for item in &argument::<&Array>(args, 0)?.elements {
        let held = entry(context, item)?;
        if (held.grantee, held.grantor) == (wanted.grantee, wanted.grantor)
            && wanted.privileges & !held.privileges == 0
            && wanted.grantable & !held.grantable == 0
        {
            return Ok(Datum::Bool(true));
        }
    }
    Ok(Datum::Bool(false))
}

/// `makeaclitem(grantee, grantor, privilege, is_grantable)`
fn make_item(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let role = |at: usize| -> SqlResult<String> {
        Ok(match argument::<Oid>(args, at)?.0 {
            0 => String::new(),
            role => context
                .session
                .object_name(REGROLE, role)
                .unwrap_or_else(|| role.to_string()),
        })
    };
    let name: &str = argument(args, 2)?;
    let Some((letter, _)) = PRIVILEGES.iter().find(|(_, known)| known.eq_ignore_ascii_case(name)) else {
        let message = format!("unrecognized privilege type: \"{name}\"");
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
    };
    let option = if argument::<bool>(args, 3)? { "*" } else { "" };
    Ok(Datum::text(format!("{}={letter}{option}/{}", role(0)?, role(1)?)))
}

/// `oidvectortypes(types)`
fn type_names(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let types = &argument::<&Array>(args, 0)?.elements;
    let mut names = String::new();
    for at in 0..types.len() {
        names.push_str(if at > 0 { ", " } else { "" });
        reg::write(REGTYPE, argument::<Oid>(types, at)?.0, context.session, &mut names);
    }
    Ok(Datum::text(names))
}

fn not_in_recovery(_context: &mut CallContext<'_>, _args: &[Datum]) -> SqlResult<Datum> {
    Err(SqlError::new(
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        "recovery is not in progress",
    )
    .hint("Recovery control functions can only be executed during recovery."))
}

/// A field of a `pg_attribute` row, or if its type is a domain the matching field of that `pg_type` row.
fn of_base_type(context: &CallContext<'_>, args: &[Datum], of_column: &str, of_domain: &str) -> SqlResult<Datum> {
    let field = |at: usize, row_type: u32, name: &str| -> SqlResult<Datum> {
        let Record(fields) = argument(args, at)?;
        let columns = context.session.composite_columns(row_type).unwrap_or_default();
        let position = columns.iter().position(|(known, _)| known == name);
        Ok(position.and_then(|at| fields.get(at)).cloned().unwrap_or(Datum::Null))
    };
    match field(1, TYPE_ROW, "typtype")? {
        Datum::Text(kind) if &*kind == "d" => field(1, TYPE_ROW, of_domain),
        _ => field(0, ATTRIBUTE_ROW, of_column),
    }
}

/// A measure of the type that an OID and a modifier name.
fn measure(of: fn(Type) -> Option<i32>, args: &[Datum]) -> SqlResult<Datum> {
    binary(|ty: Oid, modifier: i32| of(Type::with_modifier(ty.0, modifier)), args)
}
