//! Gaps: key ranges in which a read at or above some timestamp finds nothing, such as the consumed head of a queue.
//!
//! A growing gap is kept in pieces, so that a reader with a slightly older snapshot can use all but the newest. Neighbours are
//! merged once they are as old as the time that they span, which keeps the number of pieces logarithmic.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;

use super::reaches;
use crate::mvcc::scan::{Direction, after_versions};

/// Dead versions that are worth a gap: skipping one costs a new iterator.
pub(super) const DEAD_COUNT_MIN: u64 = 32;
/// Gaps of a replica, at most.
const GAP_COUNT_MAX: usize = 4096;

#[derive(Clone, Debug)]
pub(super) struct Gap {
    pub(super) from: Bytes,
    pub(super) to: Bytes,
    /// The oldest snapshot that may skip it.
    pub(super) since: u64,
    /// The oldest `since` of the pieces that it was merged from.
    pub(super) first_since: u64,
    /// Dead versions in it, roughly.
    pub(super) dead_count: u64,
}

/// Gaps by their end. They do not overlap.
#[derive(Default)]
pub(super) struct Gaps(BTreeMap<Bytes, Gap>);

impl Gaps {
    /// The first part of a range, in a direction, that a snapshot must read. It is empty if there is none.
    pub(super) fn first_piece(&self, (from, to): (&Bytes, &Bytes), direction: Direction, at: u64) -> (Bytes, Bytes) {
        let (mut from, mut to) = (from.clone(), to.clone());
        let is_usable = |gap: &&Gap| gap.since <= at;
        match direction {
            Direction::Forward => {
                let end = to.clone();
                let ahead = self.ending_after(&from).take_while(|gap| gap.from < end);
                for gap in ahead.filter(is_usable) {
                    if gap.from > from {
                        to = gap.from.clone();
                        break;
                    }
                    from = gap.to.clone();
                }
            }
            Direction::Reverse => {
                let (start, across) = (from.clone(), self.ending_after(&to).next().filter(|gap| gap.from < to));
                let ahead = across.into_iter().chain(self.ending_until(&to).rev());
                for gap in ahead.take_while(|gap| gap.to > start).filter(is_usable) {
                    if gap.to < to {
                        from = gap.to.clone();
                        break;
                    }
                    to = gap.from.clone();
                }
            }
        }
        (from, to)
    }

    fn ending_after<'a>(&'a self, bound: &[u8]) -> impl DoubleEndedIterator<Item = &'a Gap> + use<'a> {
        self.0
            .range::<[u8], _>((Excluded(bound), Unbounded))
            .map(|(_, gap)| gap)
    }

    fn first_after(&self, bound: &[u8]) -> Option<&Gap> {
        self.ending_after(bound).next()
    }

    fn ending_until<'a>(&'a self, bound: &[u8]) -> impl DoubleEndedIterator<Item = &'a Gap> + use<'a> {
        self.0
            .range::<[u8], _>((Unbounded, Included(bound)))
            .map(|(_, gap)| gap)
    }

    /// Adds a gap, unless it overlaps another one.
    pub(super) fn insert(&mut self, gap: Gap) {
        assert!(gap.from < gap.to, "a gap is not empty");
        if self
            .ending_after(&gap.from)
            .next()
            .is_some_and(|next| next.from < gap.to)
        {
            return;
        }
        if self.0.len() >= GAP_COUNT_MAX {
            let mut counts: Vec<u64> = self.0.values().map(|gap| gap.dead_count).collect();
            let (_, median, _) = counts.select_nth_unstable(GAP_COUNT_MAX / 2);
            self.0.retain(|_, gap| gap.dead_count > *median);
        }
        let (mut first, now) = (gap.clone(), gap.since);
        self.0.insert(gap.to.clone(), gap);
        while let Some(before) = self.0.get(&first.from) {
            first = before.clone();
        }
        self.merge_from(first, now);
    }

    /// Merges the old ones among the adjacent pieces from one on.
    fn merge_from(&mut self, mut piece: Gap, now: u64) {
        while let Some(next) = self.first_after(&piece.to).filter(|next| next.from == piece.to) {
            let merged = Gap {
                from: piece.from.clone(),
                to: next.to.clone(),
                since: piece.since.max(next.since),
                first_since: piece.first_since.min(next.first_since),
                dead_count: piece.dead_count + next.dead_count,
            };
            if merged.since - merged.first_since > now.saturating_sub(merged.since) {
                piece = next.clone();
                continue;
            }
            self.0.remove(&piece.to);
            self.0.insert(merged.to.clone(), merged.clone());
            piece = merged;
        }
    }

    /// Takes a key that was written out of its gap. Each side is credited with half of the dead versions, so a gap that is being
    /// filled again disappears.
    pub(super) fn split_at(&mut self, key: &Bytes) {
        while let Some(gap) = self.first_after(key).filter(|gap| reaches(key, &gap.from)).cloned() {
            self.0.remove(&gap.to);
            let dead_count = gap.dead_count / 2;
            for (from, to) in [
                (gap.from.clone(), key.clone()),
                (after_versions(key).into(), gap.to.clone()),
            ] {
                if from < to && dead_count >= DEAD_COUNT_MIN {
                    let side = Gap {
                        from,
                        to,
                        dead_count,
                        ..gap
                    };
                    self.0.insert(side.to.clone(), side);
                }
            }
        }
    }

    pub(super) fn remove_where(&mut self, is_removed: impl Fn(&[u8]) -> bool) {
        self.0.retain(|_, gap| !is_removed(&gap.from));
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}
