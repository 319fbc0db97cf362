//! Division: which half of a shard that is split a key goes to.
//!
//! ```text
//!   row    table ‖ pk                 token of (table, pk)
//!   entry  index ‖ value ‖ pk         unique: token of (index, value)     other: token of (table, pk), beside its row
//! ```
//! An entry's key names neither the table nor whether the index is unique, so the command that divides says it of every index
//! there is. Entries of an index that it does not name belong to one that was dropped, and go to neither half.

use serde::{Deserialize, Serialize};
use storage::key::{SPACE_INDEX, SPACE_ROW, parse_index_key, parse_row_key};

use crate::routing::placement::{ShardId, token};
use crate::{IndexId, TableId, TxnError};

/// Where the entries of an index are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct IndexPlace {
    /// Its id in keys.
    pub index: IndexId,
    /// Its table.
    pub table: TableId,
    /// Whether its entries are placed by value, as those of unique indexes are, or beside their rows.
    pub is_global: bool,
}

/// Tells of all indexes there are: only the planner knows.
pub type PlaceIndexes = Box<dyn Fn() -> Result<Vec<IndexPlace>, TxnError> + Send + Sync>;

/// Rows and entries of a family: everything but records.
pub(crate) const DATA: (&[u8], &[u8]) = (&[SPACE_INDEX], &[SPACE_ROW + 1]);

/// How a shard is divided among two new ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Division {
    /// First token of the second half.
    pub(crate) at: u64,
    pub(crate) into: [ShardId; 2],
    /// All indexes there are, by id.
    pub(crate) indexes: Vec<IndexPlace>,
}

impl Division {
    /// The half a version of a row or entry goes to: 0 or 1, or none.
    pub(crate) fn half_of(&self, versioned: &[u8]) -> Option<usize> {
        let token = match versioned.first() {
            Some(&SPACE_ROW) => {
                let row = parse_row_key(versioned)?;
                token(row.table, row.primary_key)
            }
            Some(&SPACE_INDEX) => {
                let entry = parse_index_key(versioned)?;
                let place = self
                    .indexes
                    .binary_search_by_key(&entry.index, |place| place.index)
                    .ok()?;
                match self.indexes[place] {
                    IndexPlace { is_global: true, .. } => token(entry.index, entry.value),
                    IndexPlace { table, .. } => token(table, entry.primary_key),
                }
            }
            Some(_) | None => return None,
        };
        Some(usize::from(token >= self.at))
    }
}

#[cfg(test)]
mod tests {
    use storage::key::{index_key, row_key};

    use super::*;
    use crate::routing::placement::Placement;

    #[test]
    fn every_key_goes_where_it_is_looked_for_afterwards() {
        let place = |index, is_global| IndexPlace {
            index,
            table: 20000,
            is_global,
        };
        let mut map = crate::routing::shard_map::ShardMap::new(1);
        let split = map.begin(1, 0).unwrap();
        map.finish(1);
        let placement = Placement::new(1);
        placement.set(map);
        let division = Division {
            at: split.at,
            into: split.into,
            indexes: vec![place(20001, false), place(20002, true)],
        };
        let mut counts = [0; 2];
        for number in 0..1000u32 {
            let (row, value) = (number.to_be_bytes(), (number / 3).to_be_bytes());
            let shard = |half: Option<usize>| half.map(|half| division.into[half]);
            let of_row = division.half_of(&row_key(20000, &row, 7));
            assert_eq!(shard(of_row), Some(placement.row(20000, &row)));
            for (index, is_global) in [(20001, false), (20002, true)] {
                let of_entry = division.half_of(&index_key(index, &value, &row, 7));
                let looked_for = placement.entry(20000, index, is_global, &value, &row);
                assert_eq!(shard(of_entry), Some(looked_for));
            }
            counts[of_row.unwrap()] += 1;
            assert_eq!(division.half_of(&index_key(20003, &value, &row, 7)), None, "dropped");
        }
        assert!(counts.iter().all(|count| *count > 400), "{counts:?}");
        assert_eq!(division.half_of(&[1, 2, 3]), None, "a record");
    }
}
