//! Scans that skip the gaps they know of, and find new ones.

use bytes::Bytes;

use super::gaps::{DEAD_COUNT_MIN, Gap};
use super::{ReadCache, Ticket};
use crate::engine::View;
use crate::mvcc::scan::{Chunk, Direction, Snapshot, after_versions};
use crate::mvcc::{RowRef, entry, scan, visit};
use crate::{Row, StorageError};

/// What a scan has passed, key by key.
#[derive(Default)]
pub(in crate::mvcc) struct Trail {
    /// The first and last of the dead keys since the last other one, and their versions.
    first: Vec<u8>,
    last: Vec<u8>,
    dead_count: u64,
    /// Whether a key was passed that is not dead.
    has_kept: bool,
    has_newer: bool,
    runs: Vec<Run>,
    /// Dead versions in all.
    passed_count: u64,
}

/// Dead keys in a row, in scan order.
struct Run {
    /// `None` if they begin where the scan began.
    first: Option<Vec<u8>>,
    last: Vec<u8>,
    dead_count: u64,
}

impl Trail {
    /// A key that the snapshot does not have, and that has no newer version.
    pub(in crate::mvcc) fn dead(&mut self, key: &[u8], version_count: u64) {
        if self.dead_count == 0 {
            key.clone_into(&mut self.first);
        }
        key.clone_into(&mut self.last);
        self.dead_count += version_count.max(1);
        self.passed_count += version_count.max(1);
    }

    /// A key that the snapshot has.
    pub(in crate::mvcc) fn live(&mut self) {
        if self.dead_count > 0 {
            self.end_run();
        }
        self.has_kept = true;
    }

    /// A key with a version above the snapshot.
    pub(in crate::mvcc) fn newer(&mut self) {
        self.has_newer = true;
        self.live();
    }

    fn end_run(&mut self) {
        let dead_count = std::mem::take(&mut self.dead_count);
        if dead_count >= DEAD_COUNT_MIN {
            self.runs.push(Run {
                first: self.has_kept.then(|| std::mem::take(&mut self.first)),
                last: std::mem::take(&mut self.last),
                dead_count,
            });
        }
    }

    /// The gaps in a piece that was read. `is_bridge`: it was read to its end, where a gap begins.
    fn into_gaps(mut self, (from, to): (&Bytes, &Bytes), direction: Direction, at: u64, is_bridge: bool) -> Vec<Gap> {
        let gap = |from: Bytes, to: Bytes, dead_count: u64| Gap {
            from,
            to,
            since: at,
            first_since: at,
            dead_count,
        };
        // However small: each piece between two gaps costs every scan an iterator.
        if is_bridge && !self.has_kept {
            return vec![gap(from.clone(), to.clone(), self.dead_count)];
        }
        self.end_run();
        let after = |key: Vec<u8>| Bytes::from(after_versions(&key));
        let of_run = |run: Run| match direction {
            Direction::Forward => gap(
                run.first.map_or(from.clone(), Bytes::from),
                after(run.last),
                run.dead_count,
            ),
            Direction::Reverse => gap(run.last.into(), run.first.map_or(to.clone(), after), run.dead_count),
        };
        self.runs.into_iter().map(of_run).collect()
    }
}

/// Where a scan has stopped.
pub struct Walked {
    /// The bound to go on from; `None` at the end.
    pub next: Option<Bytes>,
    /// Whether a version above the snapshot was passed.
    pub has_newer: bool,
}

impl ReadCache {
    /// Lets `read` scan the pieces of a range between its gaps, until it returns a bound to go on from.
    fn walk<E>(
        &self,
        view: &dyn Fn() -> View,
        (from, to): (&[u8], &[u8]),
        (direction, at): (Direction, u64),
        mut read: impl FnMut(&View, (&[u8], &[u8]), &mut Trail) -> Result<Option<Bytes>, E>,
    ) -> Result<Walked, E> {
        let (ticket, view) = (self.ticket(), view());
        let (mut from, mut to) = (Bytes::copy_from_slice(from), Bytes::copy_from_slice(to));
        let (mut next, mut has_newer) = (None, false);
        while next.is_none() && from < to {
            let (start, end) = self.ranges.lock().gaps.first_piece((&from, &to), direction, at);
            if start >= end {
                break;
            }
            let mut trail = Trail::default();
            next = read(&view, (&start, &end), &mut trail)?;
            has_newer |= trail.has_newer;
            if trail.passed_count > 0 {
                metrics::counter!("cambium_dead_versions_scanned_total").increment(trail.passed_count);
            }
            let ends_at_gap = match direction {
                Direction::Forward => end != to,
                Direction::Reverse => start != from,
            };
            let is_bridge = next.is_none() && ends_at_gap;
            self.learn(ticket, trail.into_gaps((&start, &end), direction, at, is_bridge));
            match direction {
                Direction::Forward => from = end,
                Direction::Reverse => to = start,
            }
        }
        Ok(Walked { next, has_newer })
    }

    fn learn(&self, ticket: Ticket, gaps: Vec<Gap>) {
        for gap in gaps {
            if let Some(mut ranges) = self.lock_unchanged(ticket, (&gap.from, &gap.to)) {
                ranges.gaps.insert(gap);
            }
        }
    }

    /// As [`scan_rows`](crate::mvcc::scan_rows).
    ///
    /// # Errors
    /// What reading the view reports.
    pub fn scan_rows(
        &self,
        view: &dyn Fn() -> View,
        range: (&[u8], &[u8]),
        direction: Direction,
        snapshot: Snapshot<'_>,
        count_max: usize,
    ) -> Result<Chunk<(Bytes, Row)>, StorageError> {
        let mut found = scan::Found::new(count_max);
        let Walked { next, .. } = self.walk(view, range, (direction, snapshot.at), |view, piece, trail| {
            found.scan(view, piece, direction, snapshot, trail)
        })?;
        let items = found.items;
        Ok(Chunk { items, next })
    }

    /// As [`scan_entries`](crate::mvcc::scan_entries).
    ///
    /// # Errors
    /// What reading the view reports.
    pub fn scan_entries(
        &self,
        view: &dyn Fn() -> View,
        range: (&[u8], &[u8]),
        direction: Direction,
        (at, hidden_below): (u64, u64),
        count_max: usize,
    ) -> Result<Chunk<(Bytes, Bytes)>, StorageError> {
        let mut found = entry::Found::new(count_max);
        let Walked { next, .. } = self.walk(view, range, (direction, at), |view, piece, trail| {
            found.scan(view, piece, direction, (at, hidden_below), trail)
        })?;
        let items = found.items;
        Ok(Chunk { items, next })
    }

    /// Calls `visit` with each key (behind the table's header) and row of a range, for `count_max` rows at most.
    ///
    /// # Errors
    /// What reading or `visit` returns.
    pub fn visit_rows<E: From<StorageError>>(
        &self,
        view: &dyn Fn() -> View,
        range: (&[u8], &[u8]),
        (at, hidden_below): (u64, u64),
        count_max: usize,
        visit: &mut dyn FnMut(&[u8], RowRef<'_>) -> Result<(), E>,
    ) -> Result<Walked, E> {
        let mut room = visit::Room::new(count_max);
        self.walk(view, range, (Direction::Forward, at), |view, piece, trail| {
            room.visit(view, piece, (at, hidden_below), trail, visit)
        })
    }
}
