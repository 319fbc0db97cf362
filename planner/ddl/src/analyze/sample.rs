//! A uniform sample of a table's rows, bounded in rows and bytes (reservoir sampling).

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use storage::Datum;

use crate::{Type, types};

/// Most rows of a sample.
const ROWS_MAX: usize = 30_000;
/// Most values of a sample: a wide table gets fewer rows.
const VALUES_MAX: usize = 300_000;
/// Of a value that takes more memory only the width is kept.
const VALUE_BYTES_MAX: usize = 256;

/// A sampled value.
pub(super) struct Cell {
    /// `None` if it is too large to keep.
    pub value: Option<Datum>,
    /// Its bytes.
    pub width: usize,
}

/// A sampled row.
pub(super) struct SampledRow {
    /// Its place in the scan.
    pub index: u64,
    /// One for each sampled column.
    pub cells: Vec<Cell>,
}

/// Rows chosen with equal probability from those that were offered.
pub(super) struct Sample {
    types: Vec<Type>,
    rows: Vec<SampledRow>,
    rows_max: usize,
    row_count: u64,
    random: StdRng,
}

impl Sample {
    /// An empty sample of columns of these types.
    pub(super) fn new(types: Vec<Type>) -> Sample {
        Sample {
            rows_max: ROWS_MAX.min(VALUES_MAX / types.len().max(1)),
            types,
            rows: Vec::new(),
            row_count: 0,
            // A fixed seed: the same rows give the same statistics.
            random: StdRng::seed_from_u64(0),
        }
    }

    /// A sample of one column that was drawn elsewhere, from so many rows.
    pub(super) fn of_values(ty: Type, values: impl Iterator<Item = Datum>, row_count: u64) -> Sample {
        let mut sample = Sample::new(vec![ty]);
        values.for_each(|value| sample.offer([&value].into_iter()));
        sample.row_count = row_count;
        sample
    }

    /// Counts a row, and perhaps keeps it in place of another.
    pub(super) fn offer<'a>(&mut self, values: impl Iterator<Item = &'a Datum>) {
        let index = self.row_count;
        self.row_count += 1;
        let place = match self.rows.len() < self.rows_max {
            true => self.rows.len(),
            false => self.random.random_range(0..self.row_count) as usize,
        };
        if place >= self.rows_max {
            return;
        }
        let cells = values.zip(&self.types).map(|(value, ty)| Cell {
            value: (value.size() <= VALUE_BYTES_MAX).then(|| detached(value)),
            width: width(value, *ty),
        });
        let row = SampledRow {
            index,
            cells: cells.collect(),
        };
        match self.rows.get_mut(place) {
            Some(replaced) => *replaced = row,
            None => self.rows.push(row),
        }
    }

    /// The number of rows that were offered.
    pub(super) fn row_count(&self) -> u64 {
        self.row_count
    }

    /// The rows that are kept, in no order.
    pub(super) fn rows(&self) -> &[SampledRow] {
        &self.rows
    }

    /// The type of a sampled column.
    pub(super) fn type_of(&self, column: usize) -> Type {
        self.types[column]
    }
}

/// A copy that does not keep the buffer of the scan alive.
fn detached(value: &Datum) -> Datum {
    match value {
        Datum::Bytea(bytes) => Datum::bytea(bytes.to_vec()),
        Datum::Jsonb(document) => {
            storage::Jsonb::parse(&document.to_string()).map_or_else(|_| value.clone(), Datum::Jsonb)
        }
        _ => value.clone(),
    }
}

/// The bytes of a value: its type's length, or its content and a length prefix.
fn width(value: &Datum, ty: Type) -> usize {
    if let Some(length) = types::info(ty.oid).and_then(|info| usize::try_from(info.length).ok()) {
        return length;
    }
    let content = match value {
        Datum::Oid(_) => return size_of::<u32>(),
        Datum::Text(text) | Datum::Json(text) => text.len(),
        Datum::Numeric(number) => {
            let mut bytes = Vec::new();
            number.write_wire(&mut bytes);
            // The binary form spends eight bytes on what two can hold.
            bytes.len().saturating_sub(6)
        }
        _ => value.size() - size_of::<Datum>(),
    };
    content + if content < 127 { 1 } else { 4 }
}
