//! Load: how many transactions a leader commits, and the keys that a sample of them wrote.

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::replica::command::Writes;

/// Commits that are kept of a window, at most.
const SAMPLE_COUNT_MAX: usize = 256;
/// Keys that are kept of a commit, at most.
const KEY_COUNT_MAX: usize = 32;

/// The commits of a window.
#[derive(Default)]
pub(crate) struct Load {
    count: AtomicU64,
    sample: Mutex<Vec<Vec<Bytes>>>,
}

impl Load {
    /// Counts a commit. Each has the same chance of being in the sample.
    pub(super) fn note(&self, writes: &Writes) {
        let count = self.count.fetch_add(1, Ordering::Relaxed) + 1;
        let place = (xxhash_rust::xxh3::xxh3_64(&count.to_le_bytes()) % count) as usize;
        if place >= SAMPLE_COUNT_MAX {
            return;
        }
        // Copies, because the keys may share the memory of a large message.
        let step = writes.versions.len().div_ceil(KEY_COUNT_MAX).max(1);
        let keys = writes.versions.iter().step_by(step);
        let keys = keys.map(|write| Bytes::copy_from_slice(&write.key)).collect();
        let mut sample = self.sample.lock();
        match sample.len() < SAMPLE_COUNT_MAX {
            true => sample.push(keys),
            false => sample[place] = keys,
        }
    }

    /// Ends the window: the number of its commits, and the sample.
    pub(crate) fn take(&self) -> (u64, Vec<Vec<Bytes>>) {
        (
            self.count.swap(0, Ordering::Relaxed),
            std::mem::take(&mut self.sample.lock()),
        )
    }
}
