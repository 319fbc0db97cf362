//! Index-only scans: an entry has the index's keys and the primary key, and a query that needs no more does not fetch the row.

use storage::key::decode_columns;
use storage::{Datum, Row};
use txn::{IndexId, Key};

use crate::SqlResult;
use crate::catalog::{Index, IndexSource, Relation};
use crate::types::oid;

/// Types whose equal values are identical, so that a key gives back what was stored. `1.50` would come back as `1.5`.
const EXACT: [u32; 13] = [
    oid::BOOL,
    oid::BYTEA,
    oid::DATE,
    oid::INT2,
    oid::INT4,
    oid::INT8,
    oid::OID,
    oid::TEXT,
    oid::TIME,
    oid::TIMESTAMP,
    oid::TIMESTAMPTZ,
    oid::UUID,
    oid::VARCHAR,
];

/// Where an entry has the wanted columns: pairs of a place among its keys and a place in the row.
#[derive(Debug)]
pub struct Covering {
    in_value: Vec<(usize, usize)>,
    in_primary_key: Vec<(usize, usize)>,
    width: usize,
}

impl Covering {
    /// `None` unless the entries of a secondary index have all the wanted columns.
    pub fn of(table: &Relation, index: IndexId, wanted: &[u16]) -> Option<Covering> {
        let index = table.indexes.iter().find(|own| own.id == index && !own.primary)?;
        let (mut in_value, mut in_primary_key) = (Vec::new(), Vec::new());
        for column in wanted {
            let place = |index: &Index| {
                let mut keys = index.keys.iter();
                keys.position(|key| matches!(key.source, IndexSource::Column(at) if at == *column))
            };
            let at = usize::from(*column);
            match place(index) {
                _ if !EXACT.contains(&table.columns[at].ty.oid) => return None,
                Some(place) => in_value.push((place, at)),
                None => in_primary_key.push((place(table.primary_key()?)?, at)),
            }
        }
        Some(Covering {
            in_value,
            in_primary_key,
            width: table.columns.len(),
        })
    }

    /// The row of an entry, with NULL in the columns that are not wanted.
    pub fn row(&self, value: &Key, primary_key: &Key) -> SqlResult<Row> {
        // The scan appends the row's key and its table.
        let mut row = Vec::with_capacity(self.width + 2);
        row.resize(self.width, Datum::Null);
        for (places, key) in [(&self.in_value, value), (&self.in_primary_key, primary_key)] {
            if places.is_empty() {
                continue;
            }
            let mut values = decode_columns(key)?;
            for (from, to) in places {
                let value = values.get_mut(*from);
                let value = value.ok_or_else(|| storage::StorageError::corrupted("index entry"))?;
                row[*to] = std::mem::replace(value, Datum::Null);
            }
        }
        Ok(row)
    }
}
