//! The bounded table behind `pg_stat_statements`.
//!
//! When it is full, the tenth of the entries with the lowest score goes. A score is the number of calls, and fades with each
//! eviction: a statement that was frequent long ago does not stay for ever, and a flood of unique ones does not push it out soon.

use std::collections::HashMap;

use planner::counters::{StatementCounts, StatementKey, StatementStatistics};

/// Most entries; `pg_stat_statements.max` shows it.
const ENTRY_COUNT_MAX: usize = 5000;
/// The texts take at most one byte in so many of the memory budget.
const BUDGET_BYTES_PER_TEXT_BYTE: usize = 64;
/// What is left of a score after an eviction.
const FADING: f64 = 0.9;

/// The statements of a node.
pub(super) struct StatementTable {
    entries: HashMap<StatementKey, Entry>,
    text_bytes: usize,
    evictions: u64,
    since: i64,
}

struct Entry {
    counts: StatementCounts,
    score: f64,
}

impl StatementTable {
    pub(super) fn new(since: i64) -> Self {
        Self {
            entries: HashMap::new(),
            text_bytes: 0,
            evictions: 0,
            since,
        }
    }

    /// Adds executions of a statement.
    pub(super) fn add(&mut self, key: StatementKey, counts: StatementCounts) {
        let score = counts.calls as f64;
        if let Some(entry) = self.entries.get_mut(&key) {
            entry.counts.add(&counts);
            entry.score += score;
            return;
        }
        let text_bytes_max = storage::memory::limits().total / BUDGET_BYTES_PER_TEXT_BYTE;
        while self.entries.len() >= ENTRY_COUNT_MAX || self.text_bytes > text_bytes_max {
            self.evict();
        }
        self.text_bytes += counts.fingerprint.text.len();
        self.entries.insert(key, Entry { counts, score });
    }

    fn evict(&mut self) {
        let mut ranked: Vec<(f64, StatementKey)> = Vec::with_capacity(self.entries.len());
        for (key, entry) in &mut self.entries {
            entry.score *= FADING;
            ranked.push((entry.score, *key));
        }
        let last = (ranked.len() - 1) / 10;
        ranked.select_nth_unstable_by(last, |one, other| one.0.total_cmp(&other.0));
        for (_, key) in &ranked[..=last] {
            let entry = self.entries.remove(key).expect("the key was just listed");
            self.text_bytes -= entry.counts.fingerprint.text.len();
        }
        self.evictions += 1;
    }

    /// Removes some entries.
    pub(super) fn remove(&mut self, is_meant: impl Fn(&StatementKey) -> bool) {
        for (_, entry) in self.entries.extract_if(|key, _| is_meant(key)) {
            self.text_bytes -= entry.counts.fingerprint.text.len();
        }
    }

    pub(super) fn read(&self) -> StatementStatistics {
        let entries = self.entries.iter();
        StatementStatistics {
            entries: entries.map(|(key, entry)| (*key, entry.counts.clone())).collect(),
            evictions: self.evictions,
            since: self.since,
        }
    }
}
