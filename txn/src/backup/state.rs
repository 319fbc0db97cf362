//! State: the rows and index entries that a chain of backups holds at one timestamp.

use bytes::Bytes;
use storage::mvcc::{self, Clears, Effect};

use super::block::{Blocks, Merge, malformed, version_of};
use crate::TxnError;
use crate::replica::command::Timestamp;
use crate::replica::machine::records::{self, Record};

/// A cursor over what exists at a timestamp, in key order. It starts before the first key.
pub struct State<'a> {
    merge: Merge<'a>,
    at: Timestamp,
    clears: Clears,
    /// Records that are neither versions nor clears.
    pub(super) records: Vec<(Bytes, Bytes)>,
    key: Vec<u8>,
    /// Of the current key, newest first.
    versions: Vec<Bytes>,
}

impl<'a> State<'a> {
    /// Opens the streams of one section of a chain of backups, in any order.
    ///
    /// # Errors
    /// What a stream reports.
    pub fn open(streams: Vec<Blocks<'a>>, at: Timestamp) -> Result<State<'a>, TxnError> {
        let mut merge = Merge::new(streams)?;
        let (clears, mut others) = (Clears::default(), Vec::new());
        // Records sort before all versions.
        while let Some(record) = merge.peek().filter(|record| version_of(record.key()).is_none()) {
            match record.key().strip_prefix(&records::single(Record::Clear)[..]) {
                Some(rest) => {
                    let (id, timestamp) = rest
                        .first_chunk::<4>()
                        .zip(rest.last_chunk::<8>())
                        .ok_or_else(malformed)?;
                    clears.add(u32::from_be_bytes(*id), u64::from_be_bytes(*timestamp));
                }
                None => others.push((Bytes::copy_from_slice(record.key()), record.shared_value())),
            }
            merge.advance()?;
        }
        Ok(State {
            merge,
            at,
            clears,
            records: others,
            key: Vec::new(),
            versions: Vec::new(),
        })
    }

    pub(super) fn timestamp(&self) -> Timestamp {
        self.at
    }

    /// Moves to the next key that exists, and returns whether there is one.
    pub(super) fn advance(&mut self) -> Result<bool, TxnError> {
        while let Some(record) = self.merge.peek() {
            let (key, _) = version_of(record.key()).ok_or_else(malformed)?;
            key.clone_into(&mut self.key);
            if self.read_versions()? == Some(Effect::Put) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Consumes the records of the current key, and keeps those that a read needs. Returns the effect of the oldest one.
    fn read_versions(&mut self) -> Result<Option<Effect>, TxnError> {
        let hidden_below = self.clears.hidden_below(mvcc::id_of(&self.key).as_slice(), self.at);
        let mut effect = None;
        self.versions.clear();
        while let Some(record) = self.merge.peek() {
            let (key, timestamp) = version_of(record.key()).ok_or_else(malformed)?;
            if key != self.key.as_slice() {
                break;
            }
            if matches!(effect, None | Some(Effect::Delta)) && (hidden_below..=self.at).contains(&timestamp) {
                effect = Some(mvcc::effect_of(record.value())?);
                self.versions.push(record.shared_value());
            }
            self.merge.advance()?;
        }
        Ok(effect)
    }

    /// The current key, without a timestamp.
    pub(super) fn key(&self) -> &[u8] {
        &self.key
    }

    /// The current row or entry as one version.
    pub(super) fn version(&self) -> Result<Bytes, TxnError> {
        Ok(mvcc::flatten(&self.versions)?)
    }
}
