//! Shard sets: which shards a table lies in, by how often its rows are kept.
//!
//! ```text
//!   bit 31   27 … 2     1 0
//!        0   number           the set that all databases share: as many replicas as the cluster's settings say
//!        1   number     0 0   one replica
//!        1   number     0 1   three             a set each, made when a database first asks for it
//!        1   number     1 0   five
//!        1   number     1 1   seven
//! ```
//! The number of a table says it, a matter of its creation. So a row, an index entry or a lock name is placed without asking
//! anybody, and a table never changes its set. The alternative, a map from tables to sets, would have to be as new on every node
//! as its catalog, and be asked for every row.
//!
//! All objects draw their numbers from one counter, so those of a set are the ones that end as it says: nothing is lost but up to
//! three numbers a table. Bits 28 to 30 belong to types: the row type of a table has its number.

use serde::{Deserialize, Serialize};

use crate::TableId;

/// The shards that a table lies in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ShardSet {
    /// All databases that ask for nothing else; as many replicas as the cluster's settings say.
    #[default]
    Shared,
    /// One replica.
    One,
    /// Three replicas, whatever the cluster's settings say.
    Three,
    /// Five replicas.
    Five,
    /// Seven replicas.
    Seven,
}

/// Marks the tables that are not in the shared set.
const OWN: TableId = 1 << 31;
/// Which set such a table is in.
const WHICH: TableId = 0b11;

impl ShardSet {
    /// All of them.
    pub const ALL: [ShardSet; 5] = [
        ShardSet::Shared,
        ShardSet::One,
        ShardSet::Three,
        ShardSet::Five,
        ShardSet::Seven,
    ];

    /// The set of a number of replicas; `None` for numbers that none has.
    pub fn with_replicas(replicas: u32) -> Option<ShardSet> {
        ShardSet::ALL.into_iter().find(|set| set.replicas() == Some(replicas))
    }

    /// Replicas of its shards; `None` if that is a matter of the cluster's settings.
    pub fn replicas(self) -> Option<u32> {
        match self {
            ShardSet::Shared => None,
            ShardSet::One => Some(1),
            ShardSet::Three => Some(3),
            ShardSet::Five => Some(5),
            ShardSet::Seven => Some(7),
        }
    }

    /// The set a table lies in.
    pub fn of(table: TableId) -> ShardSet {
        match table & OWN {
            0 => ShardSet::Shared,
            _ => ShardSet::ALL[1 + (table & WHICH) as usize],
        }
    }

    /// The id of a table of this set that is made with a number from the counter; `None` if it has to draw another one.
    pub fn table(self, number: u32) -> Option<TableId> {
        let id = match self {
            ShardSet::Shared => number,
            _ => number | OWN,
        };
        (ShardSet::of(id) == self).then_some(id)
    }
}

/// The number that a table, or any other object, was made with: it tells which of two is older.
pub fn drawn_number(id: u32) -> u32 {
    id & !OWN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_says_which_set_it_is_in() {
        for set in ShardSet::ALL {
            let tables: Vec<TableId> = (20_000..20_008).filter_map(|number| set.table(number)).collect();
            assert_eq!(tables.len(), if set == ShardSet::Shared { 8 } else { 2 }, "{set:?}");
            for table in tables {
                assert_eq!(ShardSet::of(table), set);
                assert!((20_000..20_008).contains(&drawn_number(table)));
            }
        }
        assert_eq!(ShardSet::of(1259), ShardSet::Shared);
    }

    #[test]
    fn replicas_are_odd() {
        let known: Vec<u32> = (0..100)
            .filter(|replicas| ShardSet::with_replicas(*replicas).is_some())
            .collect();
        assert_eq!(known, [1, 3, 5, 7]);
    }
}
