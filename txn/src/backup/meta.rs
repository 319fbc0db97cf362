//! The catalog section of a backup, decoded: what the meta group holds for users.

use std::collections::BTreeMap;

use bytes::Bytes;
use storage::key::SPACE_ROW;
use storage::version::Version;
use storage::{Row, Shape, mvcc};

use super::block::{Blocks, Merge, malformed, push};
use super::state::State;
use crate::replica::command::Timestamp;
use crate::replica::machine::records::{self, Record};
use crate::timestamp::wall::{self, Sample};
use crate::{Key, TableId, TxnError};

/// First byte of the keys of clock samples.
const CLOCK: u8 = 0;

/// The meta group at one timestamp.
#[derive(Debug, Default)]
pub struct MetaState {
    /// The rows of its tables.
    pub rows: Vec<(TableId, Key, Row)>,
    /// The stored states of sequences. They have no versions, and were read after the backup's snapshot was taken.
    pub sequences: BTreeMap<u32, Bytes>,
    /// The known paths of each table and column; also without versions.
    pub paths: BTreeMap<(TableId, u16), Shape>,
}

impl MetaState {
    /// Reads a catalog section.
    ///
    /// # Errors
    /// What the stream reports, or a record is malformed.
    pub fn read(section: Blocks<'_>, at: Timestamp) -> Result<MetaState, TxnError> {
        let mut state = State::open(vec![section], at)?;
        let mut meta = MetaState::default();
        meta.read_records(&state.records)?;
        while state.advance()? {
            let table = mvcc::id_of(state.key()).filter(|_| state.key()[0] == SPACE_ROW);
            let (Some(table), Version::Full(row)) = (table, Version::decode(&state.version()?)?) else {
                return Err(malformed());
            };
            let key = Bytes::copy_from_slice(&state.key()[mvcc::HEADER_SIZE..]);
            meta.rows.push((table, key, row));
        }
        Ok(meta)
    }

    fn read_records(&mut self, all: &[(Bytes, Bytes)]) -> Result<(), TxnError> {
        let mut paths: BTreeMap<(TableId, u16), Vec<(Bytes, u8)>> = BTreeMap::new();
        for (key, value) in all {
            if let Some(id) = key.strip_prefix(&records::single(Record::Sequence)[..]) {
                let id = id.try_into().map(u32::from_be_bytes).map_err(|_| malformed())?;
                self.sequences.insert(id, Bytes::copy_from_slice(value));
            } else if let Some(rest) = key.strip_prefix(&records::single(Record::Path)[..]) {
                let (table, column, path) = records::split_path(key.slice_ref(rest)).ok_or_else(malformed)?;
                let types = *value.first().ok_or_else(malformed)?;
                paths.entry((table, column)).or_default().push((path, types));
            }
        }
        for (column, paths) in paths {
            let shape = Shape::restore(paths.iter().map(|(path, types)| (&path[..], *types)))?;
            self.paths.insert(column, shape);
        }
        Ok(())
    }
}

/// Appends the oracle's samples as records. They sort before all others.
pub(super) fn push_clock(out: &mut Vec<u8>, samples: &[Sample]) {
    for sample in samples {
        let key = [&[CLOCK][..], &sample.time_us.to_be_bytes()[..]].concat();
        push(out, &key, &sample.timestamp.to_be_bytes());
    }
}

/// Returns the newest timestamp that was allocated by a time, using the clock samples of a catalog section.
///
/// # Errors
/// What the stream reports, or a record is malformed.
pub fn timestamp_at(section: Blocks<'_>, time_us: u64) -> Result<Timestamp, TxnError> {
    let mut merge = Merge::new(vec![section])?;
    let mut timestamp = wall::timestamp(time_us + 1) - 1;
    let number = |bytes: &[u8]| bytes.try_into().map(u64::from_be_bytes).map_err(|_| malformed());
    while let Some(record) = merge.peek().filter(|record| record.key().first() == Some(&CLOCK)) {
        if number(&record.key()[1..])? <= time_us {
            timestamp = timestamp.max(number(record.value())?);
        }
        merge.advance()?;
    }
    Ok(timestamp)
}
