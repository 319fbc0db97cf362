//! The counters of statements and transactions that the metrics show.

use std::time::Duration;

/// The kinds that statements are counted by, which are first words of command tags; the last is for all the rest.
pub const KINDS: [&str; 7] = ["select", "insert", "update", "delete", "merge", "copy", "other"];

/// Counts of a session or a node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    /// Successful statements by [`KINDS`].
    pub statements: [u64; KINDS.len()],
    /// The same by the first of [`Self::BOUNDS_MICROS`] that their time did not exceed.
    pub buckets: [u64; Self::BOUNDS_MICROS.len()],
    /// Their time in all.
    pub time: Duration,
    /// Committed transactions.
    pub commits: u64,
    /// Transactions that were rolled back.
    pub rollbacks: u64,
}

impl Load {
    /// Upper bounds of the buckets of latency: from a point read to a report.
    pub const BOUNDS_MICROS: [u64; 13] = [
        30, 100, 300, 1_000, 3_000, 10_000, 30_000, 100_000, 300_000, 1_000_000, 3_000_000, 10_000_000, 60_000_000,
    ];

    /// Counts a statement with this command tag.
    pub(super) fn count(&mut self, tag: &str, time: Duration) {
        let is_it = |kind: &&str| {
            tag.get(..kind.len())
                .is_some_and(|word| word.eq_ignore_ascii_case(kind))
        };
        self.statements[KINDS.iter().position(is_it).unwrap_or(KINDS.len() - 1)] += 1;
        let mut bounds = Self::BOUNDS_MICROS.iter();
        if let Some(bucket) = bounds.position(|bound| time <= Duration::from_micros(*bound)) {
            self.buckets[bucket] += 1;
        }
        self.time += time;
    }

    pub(super) fn add(&mut self, other: &Load) {
        let add = |(sum, count): (&mut u64, u64)| *sum += count;
        self.statements.iter_mut().zip(other.statements).for_each(add);
        self.buckets.iter_mut().zip(other.buckets).for_each(add);
        self.time += other.time;
        self.commits += other.commits;
        self.rollbacks += other.rollbacks;
    }
}
