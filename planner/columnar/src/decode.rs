//! Decodes the rows of a shard into arrays, through the column cache.
//!
//! A value goes from RocksDB's memory into its array without a row in between. The arrays of a range are kept until something is
//! written to it (see `storage::mvcc::ReadCache`).

use std::sync::{Arc, LazyLock};

use arrow::array::{Array, ArrayRef, NullArray};
use bytes::Bytes;
use storage::Datum;
use storage::mvcc::{RowRef, Segment};
use storage::version::{ValueRef, encode_datum};
use txn::ShardRows;

use crate::SqlResult;
use crate::form::{ArrayBuilder, Form};
use crate::memory::batch_bytes_max;
use crate::rows::ARROW_ROWS;
use crate::scaled;

/// An array, and the form that it was given.
type Decoded = (ArrayRef, Form);

/// Some rows of a table, with an array for each slot of the extended stored row. Slots that were not asked for have no values.
pub(crate) struct Columns {
    pub(crate) rows: usize,
    pub(crate) arrays: Vec<ArrayRef>,
    pub(crate) forms: Vec<Form>,
}

/// Decodes some columns of a table.
pub(crate) struct Decoder {
    table: u32,
    /// Values of columns that rows written before the column existed lack.
    missing: Vec<Datum>,
    wanted: Vec<Wanted>,
    rows_max: usize,
}

struct Wanted {
    slot: usize,
    form: Form,
    /// Its name in the cache: everything that its array depends on beside the stored rows.
    name: Bytes,
}

impl Decoder {
    pub(crate) fn new(table: u32, missing: &[Datum], columns: &[(usize, Form)]) -> Decoder {
        let wanted = |(slot, form): &(usize, Form)| {
            let mut name = postcard::to_allocvec(&(slot, missing.len(), form)).expect("a vector takes any numbers");
            encode_datum(&mut name, missing.get(*slot).unwrap_or(&Datum::Null));
            Wanted {
                slot: *slot,
                form: *form,
                name: name.into(),
            }
        };
        // Storage bounds the bytes that it reads, but not the defaults that stand in for columns added later.
        let missing_bytes: usize = columns
            .iter()
            .filter_map(|(slot, _)| missing.get(*slot))
            .map(Datum::size)
            .sum();
        Decoder {
            table,
            missing: missing.to_vec(),
            wanted: columns.iter().map(wanted).collect(),
            rows_max: (batch_bytes_max() / missing_bytes.max(1)).clamp(1, ARROW_ROWS),
        }
    }

    /// Reads the next rows of a part that is not done.
    pub(crate) fn read(&self, part: &mut ShardRows) -> SqlResult<Columns> {
        let segment = part.segment().filter(|segment| segment.row_count() <= self.rows_max);
        let cached = |wanted: &Wanted| {
            segment
                .as_ref()?
                .column(&wanted.name)?
                .downcast_ref::<Decoded>()
                .cloned()
        };
        let mut found: Vec<Option<Decoded>> = self.wanted.iter().map(cached).collect();
        let lacking = self.wanted.iter().zip(&found).filter(|(_, found)| found.is_none());
        let mut builders: Vec<_> = lacking
            .map(|(wanted, _)| (wanted, ArrayBuilder::new(wanted.form, ARROW_ROWS)))
            .collect();
        let (mut rows, is_complete) = (0, builders.is_empty());
        let mut visit = |key: &[u8], row: RowRef<'_>| -> SqlResult<()> {
            rows += 1;
            for (wanted, builder) in &mut builders {
                match self.value(wanted.slot, key, &row)? {
                    Some(value) => builder.push_value(value)?,
                    None => builder.push(&self.missing[wanted.slot])?,
                }
            }
            Ok(())
        };
        let segment = match segment {
            Some(segment) if is_complete => {
                part.pass::<crate::SqlError>(&segment, None)?;
                rows = segment.row_count();
                Some(segment)
            }
            Some(segment) => {
                part.pass(&segment, Some(&mut visit))?;
                assert_eq!(
                    rows,
                    segment.row_count(),
                    "a segment has the same rows for all that use it"
                );
                Some(segment)
            }
            None => part.visit_segment(self.rows_max, &mut visit)?,
        };
        for (place, (wanted, builder)) in found.iter_mut().filter(|found| found.is_none()).zip(builders) {
            *place = Some(finish(wanted, builder, segment.as_deref()));
        }
        Ok(self.columns(rows, found.into_iter().flatten()))
    }

    fn columns(&self, rows: usize, decoded: impl Iterator<Item = Decoded>) -> Columns {
        static UNREAD: LazyLock<ArrayRef> = LazyLock::new(|| Arc::new(NullArray::new(0)));
        let width = self.missing.len() + 2;
        let (mut arrays, mut forms) = (vec![UNREAD.clone(); width], vec![Form::Stored; width]);
        for (wanted, (array, form)) in self.wanted.iter().zip(decoded) {
            (arrays[wanted.slot], forms[wanted.slot]) = (array, form);
        }
        Columns { rows, arrays, forms }
    }

    /// A value of the extended stored row; `None` if the row is shorter.
    fn value<'a>(&self, slot: usize, key: &'a [u8], row: &'a RowRef<'_>) -> SqlResult<Option<ValueRef<'a>>> {
        let width = self.missing.len();
        Ok(match slot {
            _ if slot < width => row.column(slot).map_err(txn::TxnError::from)?,
            _ if slot == width => Some(ValueRef::Bytea(key)),
            _ => Some(ValueRef::Oid(self.table)),
        })
    }
}

fn finish(wanted: &Wanted, builder: ArrayBuilder, segment: Option<&Segment>) -> Decoded {
    let array = builder.finish();
    let scaled = (wanted.form == Form::Numeric).then(|| scaled::of_numerics(&array));
    let (mut array, form) = scaled.flatten().unwrap_or((array, wanted.form));
    if let Some(segment) = segment {
        array.shrink_to_fit();
        segment.keep(
            &wanted.name,
            Arc::new((array.clone(), form)),
            array.get_array_memory_size(),
        );
    }
    (array, form)
}
