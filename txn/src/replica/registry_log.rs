//! The keys that the last changes of the registry wrote, so that a catalog can be brought up to date without reading it all.

use std::collections::VecDeque;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::replica::command::Timestamp;

/// Changes that are kept, at most.
const CHANGE_COUNT_MAX: usize = 64;
/// A change of more keys is not kept.
const KEY_COUNT_MAX: usize = 256;

struct Change {
    before: Timestamp,
    after: Timestamp,
    keys: Vec<Bytes>,
}

/// Recent changes, oldest first. It may have gaps: after a snapshot, or a change that was not kept.
#[derive(Default)]
pub(crate) struct RegistryLog(Mutex<VecDeque<Change>>);

impl RegistryLog {
    /// These keys were written between two versions.
    pub(crate) fn push(&self, (before, after): (Timestamp, Timestamp), keys: Vec<Bytes>) {
        let mut changes = self.0.lock();
        if changes.len() == CHANGE_COUNT_MAX {
            changes.pop_front();
        }
        if keys.len() <= KEY_COUNT_MAX {
            changes.push_back(Change { before, after, keys });
        }
    }

    /// All keys that were written between two versions; `None` if they are not known.
    pub(crate) fn between(&self, mut from: Timestamp, to: Timestamp) -> Option<Vec<Bytes>> {
        let mut keys = Vec::new();
        for change in self.0.lock().iter() {
            if change.before == from && from < to {
                keys.extend_from_slice(&change.keys);
                from = change.after;
            }
        }
        keys.sort_unstable();
        keys.dedup();
        (from == to).then_some(keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_known_only_without_a_gap() {
        let log = RegistryLog::default();
        for (versions, key) in [((1, 2), "a"), ((2, 3), "b"), ((5, 6), "c")] {
            log.push(versions, vec![Bytes::from(key)]);
        }
        assert_eq!(log.between(1, 3).unwrap(), ["a", "b"]);
        assert_eq!(log.between(1, 2).unwrap(), ["a"]);
        assert_eq!(log.between(5, 6).unwrap(), ["c"]);
        assert_eq!(log.between(2, 6), None);
        assert_eq!(log.between(5, 7), None);
    }
}
