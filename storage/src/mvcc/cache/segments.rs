//! Segments: key ranges of a table that nothing has been written to since they were scanned, so their columns can be reused.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::columns::{self, Column};
use super::{ReadCache, Ticket, next_id, reaches};

/// The rows between two bounds, which are the same for every snapshot from some timestamp on.
pub struct Segment {
    id: u64,
    from: Bytes,
    to: Bytes,
    since: u64,
    row_count: usize,
    /// The names of the columns that were cached; some may have been evicted.
    names: Mutex<Vec<Bytes>>,
}

impl Segment {
    /// The bound behind its last row.
    pub fn end(&self) -> &Bytes {
        &self.to
    }

    /// The number of its rows.
    pub fn row_count(&self) -> usize {
        self.row_count
    }

    /// The column that was cached under a name, unless it was evicted.
    pub fn column(&self, name: &Bytes) -> Option<Column> {
        columns::get(self.id, name)
    }

    /// Caches a column of so many bytes, if there is room.
    pub fn keep(&self, name: &Bytes, column: Column, size: usize) {
        let mut names = self.names.lock();
        if !names.contains(name) {
            names.push(name.clone());
        }
        columns::insert(self.id, name, column, size);
    }
}

impl Drop for Segment {
    fn drop(&mut self) {
        for name in self.names.get_mut() {
            columns::remove(self.id, name);
        }
    }
}

/// What comes next in a scan.
pub enum Stretch {
    /// A segment that the scan can use.
    Cached(Arc<Segment>),
    /// Rows up to this bound, which must be read.
    Until(Bytes),
}

/// Segments by their end. They do not overlap.
#[derive(Default)]
pub(super) struct Segments(BTreeMap<Bytes, Arc<Segment>>);

impl Segments {
    fn first_ending_after(&self, bound: &[u8]) -> Option<&Arc<Segment>> {
        let mut later = self.0.range::<[u8], _>((Excluded(bound), Unbounded));
        later.next().map(|(_, segment)| segment)
    }

    pub(super) fn remove_at(&mut self, key: &[u8]) {
        while let Some(segment) = self
            .first_ending_after(key)
            .filter(|segment| reaches(key, &segment.from))
        {
            let end = segment.to.clone();
            self.0.remove(&end);
        }
    }

    pub(super) fn remove_where(&mut self, is_removed: impl Fn(&[u8]) -> bool) {
        self.0.retain(|_, segment| !is_removed(&segment.from));
    }
}

impl ReadCache {
    /// What a range begins with for a snapshot.
    pub fn stretch(&self, (from, to): (&Bytes, &Bytes), at: u64) -> Stretch {
        match self.ranges.lock().segments.first_ending_after(from) {
            Some(next) if next.from == from && next.to <= to && next.since <= at => Stretch::Cached(next.clone()),
            Some(next) if next.from > from => Stretch::Until(to.min(&next.from).clone()),
            Some(around) => Stretch::Until(to.min(&around.to).clone()),
            None => Stretch::Until(to.clone()),
        }
    }

    /// The nearest bound at or below another one that cuts no segment.
    pub fn align(&self, bound: &Bytes) -> Bytes {
        let ranges = self.ranges.lock();
        let next = ranges.segments.first_ending_after(bound);
        next.map_or(bound, |next| bound.min(&next.from)).clone()
    }

    /// Records a range that was read at a snapshot, without meeting a newer version. `None` if it was written to since the ticket,
    /// or overlaps a segment.
    pub fn add_segment(
        &self,
        ticket: Ticket,
        (from, to): (&Bytes, &Bytes),
        at: u64,
        row_count: usize,
    ) -> Option<Arc<Segment>> {
        assert!(from < to, "a segment is not empty");
        let segments = &mut self.lock_unchanged(ticket, (from, to))?.segments;
        if segments.first_ending_after(from).is_some_and(|next| next.from < to) {
            return None;
        }
        let segment = Arc::new(Segment {
            id: next_id(),
            from: from.clone(),
            to: to.clone(),
            since: at,
            row_count,
            names: Mutex::default(),
        });
        segments.0.insert(to.clone(), segment.clone());
        Some(segment)
    }
}
