//! AND, OR, CASE and COALESCE over arrays: an operand is computed only for the rows that row-by-row evaluation would reach.

use arrow::array::{Array, ArrayRef, AsArray, BooleanArray};
use arrow::buffer::BooleanBuffer;
use arrow::compute::FilterBuilder;
use arrow::compute::kernels::boolean;
use datafusion::error::Result;
use storage::Datum;

use super::{Column, Values, Vectors, bools, cannot_raise};
use crate::eval::program::Node;

/// An operand that cannot raise is computed for all rows if more than one in so many need it: selecting them costs more.
const SELECTED_SHARE: usize = 4;

/// The rows at which a boolean array is true.
pub(crate) fn true_rows(array: &BooleanArray) -> BooleanBuffer {
    match array.nulls() {
        Some(nulls) => array.values() & nulls.inner(),
        None => array.values().clone(),
    }
}

impl Vectors<'_> {
    /// The rows for which all conditions are true. Each is tried only on the rows that have passed those before it.
    pub(crate) fn passing<'n>(&self, conditions: impl IntoIterator<Item = &'n Node>) -> Result<BooleanBuffer> {
        let mut passing = BooleanBuffer::new_set(self.rows);
        for condition in conditions {
            passing = &passing & &true_rows(&self.truth_where(condition, &passing)?);
        }
        Ok(passing)
    }

    pub(super) fn kleene(&self, operands: &[Node], is_and: bool) -> Result<Column> {
        let mut result = BooleanArray::new(constant_bits(is_and, self.rows), None);
        for operand in operands {
            let decided = match is_and {
                true => true_rows(&boolean::not(&result)?),
                false => true_rows(&result),
            };
            let truth = self.truth_where(operand, &!&decided)?;
            result = match is_and {
                true => boolean::and_kleene(&result, &truth)?,
                false => boolean::or_kleene(&result, &truth)?,
            };
        }
        bools(result)
    }

    pub(super) fn case(&self, branches: &[(Node, Node)], otherwise: &Node) -> Result<Column> {
        let (mut open, mut results) = (BooleanBuffer::new_set(self.rows), vec![Datum::Null; self.rows]);
        for (condition, result) in branches {
            let taken = &open & &true_rows(&self.truth_where(condition, &open)?);
            self.fill(result, &taken, &mut results)?;
            open = &open & &!&taken;
        }
        self.fill(otherwise, &open, &mut results)?;
        Ok(Column::Datums(results))
    }

    pub(super) fn coalesce(&self, args: &[Node]) -> Result<Column> {
        let mut results = vec![Datum::Null; self.rows];
        for arg in args {
            let open = BooleanBuffer::collect_bool(self.rows, |row| results[row].is_null());
            self.fill(arg, &open, &mut results)?;
        }
        Ok(Column::Datums(results))
    }

    /// Sets the results of some rows.
    fn fill(&self, node: &Node, rows: &BooleanBuffer, results: &mut [Datum]) -> Result<()> {
        let (column, mut room) = (self.column_of(node, rows)?, crate::memory::ColumnRoom::new());
        let values = Values::of(&column);
        for (index, row) in rows.set_indices().enumerate() {
            results[row] = room.take(values.get(index))?;
        }
        Ok(())
    }

    /// A condition for some rows; what it says of the others is arbitrary.
    fn truth_where(&self, node: &Node, rows: &BooleanBuffer) -> Result<BooleanArray> {
        let count = rows.count_set_bits();
        if count > 0 && (count == self.rows || (count * SELECTED_SHARE > self.rows && cannot_raise(node))) {
            return Ok(truth(self.column(node)?, self.rows));
        }
        let found = truth(self.column_of(node, rows)?, count);
        let nulls = found.nulls().map(|nulls| spread(nulls.inner(), rows).into());
        Ok(BooleanArray::new(spread(found.values(), rows), nulls))
    }

    /// The values of a node for some rows only.
    fn column_of(&self, node: &Node, rows: &BooleanBuffer) -> Result<Column> {
        match rows.count_set_bits() {
            0 => Ok(Column::Constant(Datum::Null)),
            count if count == self.rows => self.column(node),
            count => {
                let mut is_used = vec![false; self.columns.len()];
                node.for_each_slot(&mut |slot| is_used[slot] = true);
                let filter = FilterBuilder::new(&BooleanArray::new(rows.clone(), None)).build();
                let select = |(array, is_used): (&ArrayRef, bool)| match is_used {
                    true => filter.filter(array),
                    false => Ok(array.clone()),
                };
                let columns: Vec<_> = self.columns.iter().zip(is_used).map(select).collect::<Result<_, _>>()?;
                let selected = Vectors {
                    columns: &columns,
                    forms: self.forms,
                    rows: count,
                    context: self.context,
                };
                selected.column(node)
            }
        }
    }
}

fn constant_bits(value: bool, count: usize) -> BooleanBuffer {
    match value {
        true => BooleanBuffer::new_set(count),
        false => BooleanBuffer::new_unset(count),
    }
}

pub(super) fn truth(column: Column, count: usize) -> BooleanArray {
    match column {
        Column::Array(array, _) => array.as_boolean().clone(),
        Column::Datums(values) => values.iter().map(Datum::as_bool).collect(),
        Column::Constant(value) => match value.as_bool() {
            Some(value) => BooleanArray::new(constant_bits(value, count), None),
            None => BooleanArray::new_null(count),
        },
    }
}

/// Puts one bit for each selected row in that row's place.
fn spread(bits: &BooleanBuffer, rows: &BooleanBuffer) -> BooleanBuffer {
    let mut words = vec![0_u64; rows.len().div_ceil(64)];
    for (bit, row) in bits.iter().zip(rows.set_indices()) {
        words[row / 64] |= u64::from(bit) << (row % 64);
    }
    words.iter_mut().for_each(|word| *word = word.to_le());
    BooleanBuffer::new(words.into(), 0, rows.len())
}
