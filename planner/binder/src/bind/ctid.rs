//! The system column `ctid`, computed from the key that a row is stored under.
//!
//! A `tid` has 48 bits, so it can tell rows apart only if their key is one integer: a primary key, or the row id of a table
//! without one. A hash of a longer key could make a statement change the wrong row.

use storage::Datum;
use storage::key::decode_columns;

use crate::bound::{ColumnId, Expr, ExprKind};
use crate::catalog::{Relation, RelationKind};
use crate::functions::{Function, internal};
use crate::types::oid;
use crate::{SqlError, SqlResult, Type};

// Blocks have ten digits and offsets five, so that a `tid`, which is held as text, sorts as its key does.
const BLOCKS: std::ops::RangeInclusive<i64> = 1_000_000_000..=u32::MAX as i64;
const BLOCK_OF_ZERO: i64 = 2_000_000_000;
const FIRST_OFFSET: i64 = 10_000;
const ROWS_PER_BLOCK: i64 = 50_000;

static CTID: Function = internal(3, "ctid", |_, args| {
    let Datum::Bytea(key) = &args[0] else {
        return Ok(Datum::Null);
    };
    let number = decode_columns(key)?.first().and_then(Datum::as_i64);
    let place = number.map(|number| {
        (
            BLOCK_OF_ZERO + number.div_euclid(ROWS_PER_BLOCK),
            FIRST_OFFSET + number.rem_euclid(ROWS_PER_BLOCK),
        )
    });
    match place.filter(|(block, _)| BLOCKS.contains(block)) {
        Some((block, offset)) => Ok(Datum::text(format!("({block},{offset})"))),
        None => Err(SqlError::unsupported("ctid of a row with so large a key").hint(HINT)),
    }
});

const HINT: &str = "Identify rows by their primary key.";

/// Whether a function is the one that stands for `ctid`. Its argument is the row's key.
pub(crate) fn is_ctid(function: &Function) -> bool {
    std::ptr::eq(function, &CTID)
}

/// The `ctid` of the rows of a scan.
pub(super) fn of(table: &Relation, row_key: Option<ColumnId>, position: Option<u32>) -> SqlResult<Expr> {
    let is_integer = |ty: Type| matches!(ty.oid, oid::INT2 | oid::INT4 | oid::INT8);
    let is_short = table
        .primary_key()
        .is_none_or(|key| matches!(&key.keys[..], [only] if is_integer(only.ty)));
    let refuse = |what: &str| {
        Err(SqlError::unsupported(format_args!("system column \"ctid\" {what}"))
            .hint(HINT)
            .at(position))
    };
    match row_key.filter(|_| table.kind == RelationKind::Table) {
        None => refuse("in this place"),
        Some(_) if !is_short => refuse("of a table whose primary key is not one integer"),
        Some(id) => {
            let key = Expr {
                kind: ExprKind::Column(id),
                ty: Type::BYTEA,
                position,
            };
            Ok(Expr {
                kind: ExprKind::Call {
                    function: &CTID,
                    args: vec![key],
                },
                ty: Type::new(oid::TID),
                position,
            })
        }
    }
}
