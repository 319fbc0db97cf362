//! Limits on the size of a single value, checked before it is allocated.
//!
//! A value beyond PostgreSQL's limit gets 54000. One that the node's [budget](storage::memory) has no room for gets 53200.

use storage::Datum;
use storage::memory::heap::{self, Admission};

use crate::{SqlError, SqlResult, SqlState, Type, element_of, oid};

/// Largest text, bytea or array, as in PostgreSQL.
pub const VALUE_BYTES_MAX: usize = 0x3fff_ffff;

/// Smaller allocations are made without asking: a batch of them fits into the budget's headroom.
const ADMITTED_BYTES_MIN: usize = 64 << 10;

/// What a piece of a split value costs beside its content: a datum, an allocation, a row, and spare capacity.
const PIECE_BYTES: usize = 160;

/// 54000 for a value that is too long.
pub fn too_large() -> SqlError {
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "requested length too large")
}

/// 53200, with what the memory was needed for.
pub fn out_of_memory(detail: impl Into<String>) -> SqlError {
    let mebibytes = storage::memory::limits().total >> 20;
    SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory")
        .detail(detail.into())
        .hint(format!("The node's memory budget (--memory) is {mebibytes} MiB."))
}

/// Sets room aside for working memory.
///
/// # Errors
/// 53200
pub fn admit(bytes: usize) -> SqlResult<Admission> {
    if bytes < ADMITTED_BYTES_MIN {
        return Ok(Admission::default());
    }
    heap::admit(bytes).ok_or_else(|| out_of_memory(format!("Failed on request of size {bytes}.")))
}

/// Sets room aside for a text or bytea of a known length, which is built once and copied into its datum.
///
/// # Errors
/// 54000, 53200
pub fn admit_text(length: usize) -> SqlResult<Admission> {
    if length > VALUE_BYTES_MAX {
        return Err(too_large());
    }
    admit(2 * length)
}

/// Sets room aside for the elements or rows that a value is split into.
///
/// # Errors
/// 53200
pub fn admit_pieces(count: usize) -> SqlResult<Admission> {
    admit(count.saturating_mul(PIECE_BYTES))
}

/// Sets room aside for an array of `count` elements that share `content` bytes with values that exist.
///
/// # Errors
/// 54000, 53200
pub fn admit_array(count: usize, content: usize) -> SqlResult<Admission> {
    if content > VALUE_BYTES_MAX {
        let message = format!("array size exceeds the maximum allowed ({VALUE_BYTES_MAX})");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    admit(count.saturating_mul(size_of::<Datum>()))
}

/// Bytes that values hold outside their datums. Shared ones count each time, as they do when they are printed or stored.
pub fn content(values: &[Datum]) -> usize {
    values.iter().map(|value| value.size() - size_of::<Datum>()).sum()
}

/// Makes room for `more` bytes in a text whose final length is not known.
///
/// # Errors
/// 54000, 53200
#[inline]
pub fn reserve(text: &mut String, more: usize) -> SqlResult<()> {
    let _room = admit_growth(text.len(), text.capacity(), more)?;
    text.reserve(more);
    Ok(())
}

/// Sets room aside for `more` bytes in a buffer: for its capacity to double, and for the copy into a datum.
///
/// # Errors
/// 54000, 53200
#[inline]
pub fn admit_growth(length: usize, capacity: usize, more: usize) -> SqlResult<Admission> {
    match length.saturating_add(more) {
        length if length > VALUE_BYTES_MAX => Err(too_large()),
        length if length > capacity => admit(3 * length),
        // A small append that was not announced may have doubled the capacity.
        length if length >= ADMITTED_BYTES_MIN && !heap::has_room(length) => admit(length),
        _ => Ok(Admission::default()),
    }
}

/// Checks that there is room to copy a row, whose columns may all share one large value, into a message or into storage.
///
/// # Errors
/// 54000, 53200
pub fn check_row(row: &[Datum]) -> SqlResult<()> {
    let arrays = row.iter().filter_map(Datum::as_array);
    let datums: usize = arrays.map(|array| size_of_val(array.elements.as_slice())).sum();
    admit_text(content(row) - datums).map(drop)
}

/// Sets room aside for a call whose result may be a few times as large as its arguments. A function that can make more of
/// them checks that itself.
///
/// # Errors
/// 53200
#[inline]
pub fn admit_call(args: &[Datum], result: Type) -> SqlResult<Admission> {
    if matches!(result.oid, oid::BOOL | oid::INT4 | oid::INT8) {
        return Ok(Admission::default());
    }
    let mut bytes = 0;
    for arg in args {
        bytes += match arg {
            // The new array shares the content of the elements.
            Datum::Array(array) if element_of(result.oid).is_some() => size_of_val(array.elements.as_slice()) / 2,
            _ => arg.size(),
        };
    }
    admit(3 * bytes)
}
