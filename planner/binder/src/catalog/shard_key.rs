//! The table option `shard_key`, and the indexes that follow it.

use storage::key::ShardPart;

use super::{Index, IndexKey, IndexSource, Relation};

impl Index {
    /// Whether these columns are its first keys.
    pub fn begins_with(&self, columns: &[u16]) -> bool {
        let is_it = |(key, column): (&IndexKey, &u16)| matches!(key.source, IndexSource::Column(at) if at == *column);
        self.keys.len() >= columns.len() && self.keys.iter().zip(columns).all(is_it)
    }
}

impl Relation {
    /// The name of the option.
    pub const SHARD_KEY_OPTION: &str = "shard_key";

    /// Marks the shard key in every index that begins with it. Without a primary key nothing is marked: rows are placed by their
    /// row ids then. If a mark changes, the caller must store the rows and entries anew.
    pub fn mark_shard_key(&mut self) {
        let is_in_force = self.primary_key().is_some_and(|key| key.begins_with(&self.shard_key));
        for index in &mut self.indexes {
            let count = match is_in_force && index.method.is_btree() && index.begins_with(&self.shard_key) {
                true => self.shard_key.len(),
                false => 0,
            };
            for (number, key) in (1..).zip(&mut index.keys) {
                key.shard_part = (number <= count).then_some(match number == count {
                    true => ShardPart::Last,
                    false => ShardPart::Leading,
                });
            }
        }
    }
}
