//! Index entries: the encoded value a row has in an index.

use std::borrow::Cow;

use bytes::Bytes;
use storage::Datum;
use storage::key::{KeyOrder, check_size, encode_column, encode_columns};
use txn::Key;

use crate::catalog::{Index, IndexKey};
use crate::eval::EvalContext;
use crate::inverted::terms;
use crate::modify::program::{IndexProgram, TableProgram};
use crate::modify::writer::Writer;
use crate::{SqlError, SqlResult};

pub use planner_binder::key_values::as_key;

impl Writer<'_> {
    /// Writes how the entries of a row change in the table's inverted indexes. `None` is no row.
    pub(super) fn write_terms(
        &self,
        program: &TableProgram,
        key: &Key,
        rows: (Option<&[Datum]>, Option<&[Datum]>),
    ) -> SqlResult<()> {
        let (table, transaction) = (program.table.id, &self.context.transaction);
        for index in &program.inverted {
            let mut write = |value: Key, is_present| {
                Ok(transaction.write_index(table, index.index.id, false, &value, key, is_present)?)
            };
            terms::change(index, rows, &self.eval_context(), &mut write)?;
        }
        Ok(())
    }
}

/// The value of a row in an index.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// Encoded value.
    pub value: Bytes,
    /// The values, for messages.
    pub values: Vec<Datum>,
    /// Whether a NULL among them makes the entry distinct from every other one.
    pub is_distinct: bool,
}

/// The entry of a row, `None` if the index's predicate leaves it out.
///
/// # Errors
/// What the key expressions raise; 54000 for a value that is too long for an index.
pub fn entry(index: &IndexProgram, row: &[Datum], context: &EvalContext<'_>) -> SqlResult<Option<Entry>> {
    if let Some(predicate) = &index.predicate
        && !matches!(predicate.program.eval(row, context)?, Datum::Bool(true))
    {
        return Ok(None);
    }
    let values = index
        .keys
        .iter()
        .map(|key| key.program.eval(row, context))
        .collect::<SqlResult<Vec<_>>>()?;
    let value = encode(&index.index, &values)?;
    let is_distinct = !index.index.nulls_not_distinct && values.iter().any(Datum::is_null);
    Ok(Some(Entry {
        value,
        values,
        is_distinct,
    }))
}

/// As [`entry`], but replaces the content of `out` by the encoded value, and returns only whether the entry is distinct.
///
/// # Errors
/// As [`entry`].
pub fn write_entry(
    out: &mut Vec<u8>,
    index: &IndexProgram,
    row: &[Datum],
    context: &EvalContext<'_>,
) -> SqlResult<Option<bool>> {
    if let Some(predicate) = &index.predicate
        && !matches!(predicate.program.eval(row, context)?, Datum::Bool(true))
    {
        return Ok(None);
    }
    out.clear();
    let mut has_null = false;
    for (program, key) in index.keys.iter().zip(&index.index.keys) {
        let value = program.program.eval(row, context)?;
        has_null |= value.is_null();
        encode_column(out, &as_key(&value, key.ty), key.order());
    }
    check_size(out)?;
    Ok(Some(has_null && !index.index.nulls_not_distinct))
}

/// Appends the primary key of a row to an empty `out`.
///
/// # Errors
/// 54000 for a key that is too long.
pub fn write_primary_key(out: &mut Vec<u8>, program: &TableProgram, row: &[Datum]) -> SqlResult<()> {
    let keys = program.table.primary_key().map_or(&[][..], |index| &index.keys);
    debug_assert_eq!(keys.len(), program.primary_key.len());
    for (at, key) in program.primary_key.iter().map(|at| usize::from(*at)).zip(keys) {
        encode_column(out, &as_key(&row[at], program.table.columns[at].ty), key.order());
    }
    Ok(check_size(out)?)
}

/// Encodes values of an index's leading keys.
///
/// # Errors
/// 54000 for a value that is too long for an index.
pub fn encode(index: &Index, values: &[Datum]) -> SqlResult<Bytes> {
    let orders: Vec<KeyOrder> = index.keys.iter().map(IndexKey::order).collect();
    let values: Vec<Cow<'_, Datum>> = values
        .iter()
        .zip(&index.keys)
        .map(|(value, key)| as_key(value, key.ty))
        .collect();
    let values = values.iter().map(|value| &**value);
    encode_columns(values, &orders).map(Bytes::from).map_err(SqlError::from)
}
