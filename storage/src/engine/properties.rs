//! What RocksDB says about its own state, for metrics.

use super::{Engine, Family};

/// A figure of RocksDB.
#[derive(Clone, Copy, Debug)]
pub struct Property {
    /// Our name for it, with the unit last.
    pub name: &'static str,
    /// Its present value.
    pub value: u64,
}

/// Our name and RocksDB's, of figures that each column family has.
const OF_FAMILIES: [(&str, &str); 5] = [
    ("table_files_bytes", "rocksdb.total-sst-files-size"),
    ("memtables_bytes", "rocksdb.cur-size-all-mem-tables"),
    ("immutable_memtables", "rocksdb.num-immutable-mem-table"),
    ("level0_files", "rocksdb.num-files-at-level0"),
    ("pending_compaction_bytes", "rocksdb.estimate-pending-compaction-bytes"),
];

/// The same, of figures of the whole database.
const OF_DATABASE: [(&str, &str); 5] = [
    ("running_flushes", "rocksdb.num-running-flushes"),
    ("running_compactions", "rocksdb.num-running-compactions"),
    ("write_stopped", "rocksdb.is-write-stopped"),
    ("delayed_write_bytes_per_second", "rocksdb.actual-delayed-write-rate"),
    ("background_errors", "rocksdb.background-errors"),
];

impl Engine {
    /// RocksDB's figures, summed over the log, local metadata and the shards. One that it does not give is left out.
    pub fn properties(&self) -> Vec<Property> {
        let mut families: Vec<Family> = self.families.lock().values().cloned().collect();
        families.extend([self.log.clone(), self.local.clone()]);
        let read = |family: &Family, name: &str| family.db().property_int_value_cf(family.handle(), name).ok()?;
        let sums = OF_FAMILIES.map(|(name, theirs)| {
            let sum: Option<u64> = families.iter().map(|family| read(family, theirs)).sum();
            (name, sum)
        });
        let whole = OF_DATABASE.map(|(name, theirs)| (name, read(&self.local, theirs)));
        let known = |(name, value): (&'static str, Option<u64>)| Some(Property { name, value: value? });
        sums.into_iter().chain(whole).filter_map(known).collect()
    }

    /// Free bytes below which writes are refused.
    pub fn reserve_bytes(&self) -> u64 {
        self.options.free_space_reserve_bytes
    }
}
