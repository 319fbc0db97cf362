//! Placement: which shard a row, an index entry or a lock name belongs to.
//!
//! `hash(table, primary key)` gives a token, and each shard owns one range of tokens ([`ShardMap`]) of one set: which set, the id of
//! the table says ([`ShardSet`]). Registry tables (ids below
//! [`FIRST_USER_TABLE`]) are on the meta group, shard 0. Entries of unique indexes are placed by `hash(index, value)`, because
//! uniqueness must be decided in one place; entries of other indexes lie beside their rows.
//!
//! A key that begins with a [`ShardKey`] is placed by that alone, whatever its table or index.
//!
//! The map is a record of the meta group; every node has the one it has applied. Who asks by an older one is refused by the
//! shard that was split ([`TxnError::Moved`]), waits until this node has the new one, and asks again. A table is in a set that was
//! founded before it was made, by an earlier entry of the same log: who knows the table knows its shards.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use smallvec::SmallVec;
use storage::key::ShardKey;
use tokio::sync::watch;
use xxhash_rust::xxh3::xxh3_64;

use crate::coordinator::interrupt::Interrupt;
use crate::routing::shard_map::ShardMap;
use crate::shard_set::ShardSet;
use crate::{IndexId, KeyRange, LockName, TableId, TxnError};

/// A Raft group: 0 is the meta group, the rest hold user tables.
pub(crate) type ShardId = u32;
/// Tables below are the schema registry's, on the meta group.
pub const FIRST_USER_TABLE: TableId = 16384;
/// The meta group.
pub(crate) const META: ShardId = 0;
/// Where tables of a set are looked for that this node knows nothing of: nobody leads it.
pub(crate) const NOWHERE: ShardId = ShardId::MAX;

/// The shards a name belongs to, in order.
pub(crate) type Shards = SmallVec<[ShardId; 1]>;

/// How long somebody waits for new shards, which have leaders by then, or no quorum.
const BIRTH_TIMEOUT: Duration = Duration::from_secs(10);

/// The token of a row's key, or of an index value.
pub(crate) fn token(id: u32, key: &[u8]) -> u64 {
    if let Some(shard_key) = ShardKey::of(key) {
        return xxh3_64(&shard_key.canonical);
    }
    let mut bytes = SmallVec::<[u8; 64]>::from_slice(&id.to_be_bytes());
    bytes.extend_from_slice(key);
    xxh3_64(&bytes)
}

/// The map from keys to shards.
pub(crate) struct Placement {
    /// Shards the node's directory was made for.
    founded_count: u32,
    map: ArcSwap<ShardMap>,
    changed: watch::Sender<()>,
}

impl Placement {
    /// A map over shards `1..=shard_count`.
    pub(crate) fn new(shard_count: u32) -> Placement {
        Placement {
            founded_count: shard_count,
            map: ArcSwap::from_pointee(ShardMap::new(shard_count)),
            changed: watch::Sender::new(()),
        }
    }

    /// Shards of user tables that the cluster began with.
    pub(crate) fn founded_count(&self) -> u32 {
        self.founded_count
    }

    /// The map as it is now.
    pub(crate) fn map(&self) -> Arc<ShardMap> {
        self.map.load_full()
    }

    /// This node has applied another map.
    pub(crate) fn set(&self, map: ShardMap) {
        self.map.store(Arc::new(map));
        self.changed.send_replace(());
    }

    /// Waits until a shard that was split is known to be; the shards that own by now what it owned.
    ///
    /// # Errors
    /// [`TxnError::Moved`] if that takes too long, or what interrupts waiting.
    pub(crate) async fn owners_after(&self, shard: ShardId, interrupt: &Interrupt) -> Result<Vec<ShardId>, TxnError> {
        let owners = |map: &ShardMap| map.halves(shard).map(|_| map.owners_after(shard));
        let owners = self.learn(owners, interrupt).await?;
        owners.ok_or(TxnError::Moved { shard })
    }

    /// Waits until a set is known to be founded.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] if that takes too long, or what interrupts waiting.
    pub(crate) async fn founded(&self, set: ShardSet, interrupt: &Interrupt) -> Result<(), TxnError> {
        let is_founded = |map: &ShardMap| map.is_founded(set).then_some(());
        if self.learn(is_founded, interrupt).await?.is_some() {
            return Ok(());
        }
        let map = self.map.load();
        let shard = map.unfounded().next().map_or(NOWHERE, |founding| founding.shard);
        Err(TxnError::NoLeader { shard })
    }

    /// Waits until the map tells something. `None` if that takes too long.
    async fn learn<T>(
        &self,
        tell: impl Fn(&ShardMap) -> Option<T>,
        interrupt: &Interrupt,
    ) -> Result<Option<T>, TxnError> {
        let mut changed = self.changed.subscribe();
        let told = async {
            loop {
                if let Some(told) = tell(&self.map.load()) {
                    return told;
                }
                // The sender lives as long as `self`.
                let _ = changed.changed().await;
            }
        };
        tokio::select! {
            told = tokio::time::timeout(BIRTH_TIMEOUT, told) => Ok(told.ok()),
            error = interrupt.interrupted() => Err(error),
        }
    }

    /// Shard of a row.
    pub(crate) fn row(&self, table: TableId, key: &[u8]) -> ShardId {
        if table < FIRST_USER_TABLE {
            META
        } else {
            self.owner(table, table, key)
        }
    }

    /// Shard of an index entry.
    pub(crate) fn entry(&self, table: TableId, index: IndexId, global: bool, value: &[u8], row: &[u8]) -> ShardId {
        match (table < FIRST_USER_TABLE, global) {
            (true, _) => META,
            (false, true) => self.owner(table, index, value),
            (false, false) => self.owner(table, table, row),
        }
    }

    /// All shards that hold rows or entries of a table.
    pub(crate) fn table(&self, table: TableId) -> Shards {
        if table < FIRST_USER_TABLE {
            SmallVec::from_slice(&[META])
        } else {
            self.set_shards(ShardSet::of(table))
        }
    }

    /// The shards that hold a range of a table's primary keys, or of the values of one of its indexes.
    pub(crate) fn range(&self, table: TableId, range: &KeyRange) -> Shards {
        match (&range.from, &range.to) {
            (Some(from), Some(to)) => self.between(table, from, to),
            _ => self.table(table),
        }
    }

    /// The shards that hold the entries of a value in an index that is not unique.
    pub(crate) fn value(&self, table: TableId, value: &[u8]) -> Shards {
        self.sharing(table, ShardKey::of(value))
    }

    fn between(&self, table: TableId, from: &[u8], to: &[u8]) -> Shards {
        self.sharing(table, ShardKey::of_range(from, to))
    }

    fn sharing(&self, table: TableId, shard_key: Option<ShardKey>) -> Shards {
        match shard_key.filter(|_| table >= FIRST_USER_TABLE) {
            Some(key) => SmallVec::from_slice(&[self.map.load().owner(ShardSet::of(table), xxh3_64(&key.canonical))]),
            None => self.table(table),
        }
    }

    /// The shards of a set.
    pub(crate) fn set_shards(&self, set: ShardSet) -> Shards {
        match self.map.load().owners(set) {
            none if none.is_empty() => SmallVec::from_slice(&[NOWHERE]),
            owners => owners.into(),
        }
    }

    /// Shards of a lock name.
    pub(crate) fn lock(&self, name: &LockName) -> Shards {
        let one = |shard| SmallVec::from_slice(&[shard]);
        match name {
            LockName::Row { table, key, .. } => one(self.row(*table, key)),
            LockName::IndexValue {
                table,
                index,
                global: true,
                value,
                ..
            } => one(self.entry(*table, *index, true, value, &[])),
            LockName::IndexValue {
                table, row: Some(row), ..
            }
            | LockName::RowSet { table, row: Some(row) } => one(self.row(*table, row)),
            LockName::IndexValue { table, value, .. } => self.value(*table, value),
            LockName::IndexInterval {
                table,
                from,
                to: Some(to),
                ..
            } => self.between(*table, from, to),
            LockName::Table(table)
            | LockName::IndexInterval { table, .. }
            | LockName::PathClass { table, .. }
            | LockName::RowSet { table, .. } => self.table(*table),
        }
    }

    /// The shard of a key of the table or of one of its indexes.
    fn owner(&self, table: TableId, id: u32, key: &[u8]) -> ShardId {
        self.map.load().owner(ShardSet::of(table), token(id, key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_spread_over_all_shards() {
        let placement = Placement::new(8);
        let mut rows = [0; 9];
        for key in 0..8000u32 {
            rows[placement.row(20000, &key.to_be_bytes()) as usize] += 1;
        }
        assert_eq!(rows[0], 0);
        assert!(rows[1..].iter().all(|count| (850..1150).contains(count)), "{rows:?}");
    }

    #[test]
    fn an_entry_of_a_local_index_lies_beside_its_row() {
        let placement = Placement::new(8);
        for key in 0..100u32 {
            let key = key.to_be_bytes();
            assert_eq!(
                placement.row(20000, &key),
                placement.entry(20000, 20001, false, b"value", &key)
            );
        }
        assert_eq!(
            placement.entry(20000, 20001, true, b"value", b"1"),
            placement.entry(20000, 20001, true, b"value", b"2")
        );
    }

    #[test]
    fn a_table_lies_in_the_shards_of_its_set() {
        let placement = Placement::new(2);
        let (table, key) = (ShardSet::Five.table(20002).unwrap(), b"key");
        let of_table = |placement: &Placement| {
            let row = placement.row(table, key);
            let entry = placement.entry(table, 20005, true, b"value", key);
            assert_eq!(placement.entry(table, 20006, false, b"value", key), row);
            assert!([row, entry].iter().all(|shard| placement.table(table).contains(shard)));
            placement.table(table)
        };
        assert_eq!(of_table(&placement).as_slice(), [NOWHERE], "it is not known here yet");
        let mut map = ShardMap::clone(&placement.map());
        map.found(ShardSet::Five, vec![vec![1, 2, 3, 4, 5]; 3], 0).unwrap();
        map.finish_founding(ShardSet::Five);
        placement.set(map);
        assert_eq!(of_table(&placement).as_slice(), [3, 4, 5]);
        assert_eq!(placement.table(20002).as_slice(), [1, 2]);
    }

    #[test]
    fn the_registry_is_on_the_meta_group() {
        let placement = Placement::new(8);
        assert_eq!(placement.row(1259, b"key"), META);
        assert_eq!(placement.lock(&LockName::Table(1259)).as_slice(), [META]);
        assert_eq!(placement.lock(&LockName::Table(20000)).len(), 8);
    }
}
