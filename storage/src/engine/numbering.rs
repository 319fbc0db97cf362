//! Numbers of the batches in the write-ahead log, by which a missing batch is noticed.
//!
//! Batch *n* of a family also writes the key *n* and deletes the key *n* − 1. So a family holds exactly one such key, the number
//! of its last batch, unless a batch in the middle was lost: then the key before the gap is still there.
//!
//! ```text
//!   written    1 2 3 4 5 6     keys: 6
//!   end lost   1 2 3 4         keys: 4        below the watermark
//!   gap        1 2 . . 5 6     keys: 2, 6
//! ```
//!
//! RocksDB's sequence numbers cannot serve, because writes without WAL use them up too. Each of the two logged families has its
//! own numbers, because each is flushed at its own time.

use rocksdb::ReadOptions;

use super::{Batch, Db, EngineError, Family, LOCAL_FAMILY, LOG_FAMILY};

/// Sorts after every key of the Raft log and of local metadata.
pub(crate) const PREFIX: [u8; 9] = [0xFF; 9];

/// The number of the last batch of each logged family.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Numbers {
    pub(crate) log: u64,
    pub(crate) local: u64,
}

impl Numbers {
    /// How many batches these lack of `wanted`. Batches of local metadata are counted in the log too.
    pub(crate) fn short_of(self, wanted: Numbers) -> u64 {
        (wanted.log.saturating_sub(self.log)).max(wanted.local.saturating_sub(self.local))
    }
}

/// The numbers that a database holds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Found {
    /// Up to these no batch is missing.
    pub(crate) complete: Numbers,
    /// Whether later batches follow a missing one.
    pub(crate) has_gap: bool,
    /// How many of the two families have a number. None has in a directory of format 7 or older.
    pub(crate) family_count: usize,
}

pub(crate) fn key(number: u64) -> [u8; 17] {
    let mut key = [0; 17];
    key[..9].copy_from_slice(&PREFIX);
    key[9..].copy_from_slice(&number.to_be_bytes());
    key
}

/// Makes a batch the successor of `last` in a family, and returns its number.
pub(crate) fn stamp(batch: &mut Batch, family: &Family, last: u64) -> u64 {
    batch.delete(family, &key(last));
    batch.put(family, &key(last + 1), &[]);
    last + 1
}

/// Reads the numbers of a database in which both logged families are open.
pub(crate) fn read(db: &Db) -> Result<Found, rocksdb::Error> {
    let (log, local) = (numbers_in(db, LOG_FAMILY)?, numbers_in(db, LOCAL_FAMILY)?);
    Ok(Found {
        complete: Numbers {
            log: log.first().copied().unwrap_or(0),
            local: local.first().copied().unwrap_or(0),
        },
        has_gap: log.len() > 1 || local.len() > 1,
        family_count: usize::from(!log.is_empty()) + usize::from(!local.is_empty()),
    })
}

fn numbers_in(db: &Db, family: &str) -> Result<Vec<u64>, rocksdb::Error> {
    let Some(handle) = db.cf_handle(family) else {
        return Ok(Vec::new());
    };
    let mut options = ReadOptions::default();
    options.fill_cache(false);
    let mut keys = db.raw_iterator_cf_opt(&handle, options);
    keys.seek(PREFIX);
    let mut numbers = Vec::new();
    while let Some(key) = keys.key() {
        let number = key.strip_prefix(&PREFIX).and_then(|rest| rest.try_into().ok());
        numbers.extend(number.map(u64::from_be_bytes));
        keys.next();
    }
    keys.status()?;
    Ok(numbers)
}

impl super::Engine {
    /// Gives both logged families their first number. It goes into table files: were it lost with the start of the
    /// write-ahead log, no key would show that gap.
    pub(super) fn begin_numbering(&self, numbers: Numbers) -> Result<(), EngineError> {
        let mut batch = Batch::new();
        batch.put(&self.log, &key(numbers.log), &[]);
        batch.put(&self.local, &key(numbers.local), &[]);
        self.write(batch, super::Durability::Replayed)?;
        self.flush(&self.log)?;
        self.flush(&self.local)
    }
}
