//! Tells who keeps something derived from a table's rows which of them were written (RC1).

use std::collections::VecDeque;

use bytes::Bytes;
use parking_lot::Mutex;

/// The most writes that wait. With more, the watcher reads the table again.
const PENDING_MAX: usize = 100_000;

/// The writes to one table of one replica that its watcher has not dealt with yet.
pub struct Watch {
    pub(super) table: u32,
    /// Encoded row keys with the timestamps of their versions; `None` if writes were missed.
    pending: Mutex<Option<VecDeque<(Bytes, u64)>>>,
}

impl Watch {
    /// It begins as one that has missed writes.
    pub(super) fn new(table: u32) -> Self {
        let pending = Mutex::new(None);
        Self { table, pending }
    }

    pub(super) fn note(&self, key: &[u8], timestamp: u64) {
        let mut pending = self.pending.lock();
        pending.take_if(|pending| pending.len() == PENDING_MAX);
        if let Some(pending) = &mut *pending {
            pending.push_back((Bytes::copy_from_slice(key), timestamp));
        }
    }

    pub(super) fn miss(&self) {
        *self.pending.lock() = None;
    }

    /// Forgets the past. To be called before the table is read again.
    pub fn restart(&self) {
        *self.pending.lock() = Some(VecDeque::new());
    }

    /// The oldest writes that wait; `None` if some were missed.
    pub fn pending(&self, count_max: usize) -> Option<Vec<(Bytes, u64)>> {
        Some(self.pending.lock().as_ref()?.iter().take(count_max).cloned().collect())
    }

    /// Forgets the oldest writes, which [`Self::pending`] gave.
    pub fn acknowledge(&self, count: usize) {
        if let Some(pending) = &mut *self.pending.lock() {
            pending.drain(..count);
        }
    }
}
