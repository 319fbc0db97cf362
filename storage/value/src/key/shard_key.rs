//! Shard keys: the leading columns of a key that decide its shard.
//!
//! Their markers say so. Whoever has a key can therefore place it without the catalog: a lock request, a split, a restore.

use super::column::{KeyOrder, NULL_LAST, encode_column, read_column};
use crate::Datum;

/// Set in the marker of each column of a shard key.
const MEMBER: u8 = 0x80;
/// Also set in that of its last column.
const LAST: u8 = 0x20;
/// Both.
pub(super) const MARKS: u8 = MEMBER | LAST;

/// The place of a column in its table's shard key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum ShardPart {
    /// More columns follow.
    Leading,
    /// It ends the shard key.
    Last,
}

impl ShardPart {
    pub(super) fn marks(self) -> u8 {
        match self {
            ShardPart::Leading => MEMBER,
            ShardPart::Last => MARKS,
        }
    }
}

/// The shard key that a key begins with.
#[derive(Debug, PartialEq, Eq)]
pub struct ShardKey {
    /// Its bytes in the key.
    pub size: usize,
    /// Its values, encoded ascending and with integers as int8, so that tables and indexes agree on them.
    pub canonical: Vec<u8>,
}

impl ShardKey {
    /// `None` unless the key begins with a whole shard key.
    #[inline]
    pub fn of(key: &[u8]) -> Option<ShardKey> {
        is_member(*key.first()?).then(|| Self::read(key)).flatten()
    }

    fn read(key: &[u8]) -> Option<ShardKey> {
        let (mut rest, mut canonical) = (key, Vec::with_capacity(key.len() + 8));
        loop {
            let marker = rest.first().copied().filter(|marker| is_member(*marker))?;
            let value;
            (value, rest) = read_column(rest)?;
            let value = match value {
                Datum::Int2(number) => Datum::Int8(number.into()),
                Datum::Int4(number) => Datum::Int8(number.into()),
                other => other,
            };
            encode_column(&mut canonical, &value, KeyOrder::default());
            if marker & LAST != 0 {
                let size = key.len() - rest.len();
                return Some(ShardKey { size, canonical });
            }
        }
    }

    /// The shard key of all keys in a half-open range, if they have the same one.
    pub fn of_range(from: &[u8], to: &[u8]) -> Option<ShardKey> {
        let shard_key = ShardKey::of(from)?;
        (to <= super::prefix_end(&from[..shard_key.size])?.as_slice()).then_some(shard_key)
    }
}

fn is_member(marker: u8) -> bool {
    marker & MEMBER != 0 && marker != NULL_LAST
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::{decode_columns, encode_columns, prefix_end};

    fn key(values: &[Datum], descending: bool) -> Vec<u8> {
        let orders = [Some(ShardPart::Leading), Some(ShardPart::Last)].map(|shard_part| KeyOrder {
            descending,
            nulls_first: descending,
            shard_part,
        });
        encode_columns(values, &orders).unwrap()
    }

    #[test]
    fn width_and_direction_do_not_change_a_shard_key() {
        let canonical = |tenant, descending| {
            let values = [tenant, Datum::text("eu"), Datum::Int4(i32::from(descending))];
            let key = key(&values, descending);
            assert_eq!(format!("{:?}", decode_columns(&key).unwrap()), format!("{values:?}"));
            ShardKey::of(&key).unwrap().canonical
        };
        assert_eq!(canonical(Datum::Int2(7), false), canonical(Datum::Int8(7), true));
        assert_ne!(canonical(Datum::Int4(7), false), canonical(Datum::Int4(8), false));
        let stored = [0x83, 0x80, 0, 0, 7, 0xA1, 1];
        assert_eq!(key(&[Datum::Int4(7), Datum::Bool(true)], false), stored);
    }

    #[test]
    fn only_a_whole_shard_key_counts() {
        let [one, two] = [1, 2].map(Datum::Int4);
        assert_eq!(ShardKey::of(&key(std::slice::from_ref(&one), false)), None);
        assert_eq!(ShardKey::of(&key(&[one.clone(), Datum::Null], false)), None);
        assert_eq!(ShardKey::of(&encode_columns([&one, &two], &[]).unwrap()), None);
        let (first, second) = (key(&[one.clone(), one.clone()], false), key(&[one, two], false));
        assert!(ShardKey::of_range(&first, &prefix_end(&first).unwrap()).is_some());
        assert!(ShardKey::of_range(&first, &prefix_end(&second).unwrap()).is_none());
    }
}
