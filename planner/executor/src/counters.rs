//! The counters behind the `pg_stat_*` views. Statements report events to their session, which adds them up.

use std::collections::HashMap;
use std::time::Duration;

use crate::parse::lexer::Fingerprint;

/// Something that is counted for a table or index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationEvent {
    /// A scan of it has begun.
    Scan,
    /// A row was inserted, whether or not that is committed.
    Insert,
    /// A row was updated.
    Update,
    /// A row was deleted.
    Delete,
}

/// How often each [`RelationEvent`] happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RelationCounts([u64; 4]);

impl RelationCounts {
    /// The number of events of a kind.
    pub fn get(&self, event: RelationEvent) -> u64 {
        self.0[event as usize]
    }

    /// Counts events.
    pub fn count(&mut self, event: RelationEvent, count: u64) {
        self.0[event as usize] += count;
    }

    /// Adds the events of another.
    pub fn add(&mut self, other: &RelationCounts) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, count)| *sum += count);
    }
}

/// A row of `pg_stat_database`.
#[derive(Clone, Copy, Debug, Default)]
pub struct DatabaseCounts {
    /// Committed transactions.
    pub commits: u64,
    /// Transactions that were rolled back.
    pub rollbacks: u64,
    /// Statements that were the victim of a deadlock.
    pub deadlocks: u64,
    /// The events of all its relations, dropped ones included.
    pub relations: RelationCounts,
    /// Sessions that began.
    pub sessions: u64,
    /// Sessions whose client left without a word.
    pub sessions_abandoned: u64,
    /// Sessions that a fatal error ended.
    pub sessions_fatal: u64,
    /// Sessions that an operator ended.
    pub sessions_killed: u64,
    /// Time of all sessions.
    pub session_time: Duration,
    /// The part of it in statements.
    pub active_time: Duration,
    /// The part of it between the statements of transaction blocks.
    pub idle_in_transaction_time: Duration,
}

impl DatabaseCounts {
    /// Adds the counts of another.
    pub fn add(&mut self, other: &DatabaseCounts) {
        self.commits += other.commits;
        self.rollbacks += other.rollbacks;
        self.deadlocks += other.deadlocks;
        self.relations.add(&other.relations);
        self.sessions += other.sessions;
        self.sessions_abandoned += other.sessions_abandoned;
        self.sessions_fatal += other.sessions_fatal;
        self.sessions_killed += other.sessions_killed;
        self.session_time += other.session_time;
        self.active_time += other.active_time;
        self.idle_in_transaction_time += other.idle_in_transaction_time;
    }
}

/// What a node has counted of one database.
#[derive(Clone, Debug, Default)]
pub struct DatabaseStatistics {
    /// Of the database as a whole.
    pub counts: DatabaseCounts,
    /// Of its tables and indexes, by OID. One without an entry has had no events.
    pub relations: HashMap<u32, RelationCounts>,
    /// When counting began, in microseconds since 2000.
    pub since: i64,
}

/// What tells the rows of `pg_stat_statements` apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StatementKey {
    /// OID of the role that ran it.
    pub role: u32,
    /// OID of the database.
    pub database: u32,
    /// The id of its fingerprint.
    pub query: i64,
}

/// The executions of one statement; times are in milliseconds.
#[derive(Clone, Debug)]
pub struct StatementCounts {
    /// The statement.
    pub fingerprint: Fingerprint,
    /// Executions; at least one.
    pub calls: u64,
    /// Rows that they returned or changed.
    pub rows: u64,
    /// Their time in all.
    pub total_ms: f64,
    /// The shortest.
    pub min_ms: f64,
    /// The longest.
    pub max_ms: f64,
    /// Sum of the squared distances from the mean. A sum of squares would lose the variance to rounding.
    spread: f64,
}

impl StatementCounts {
    /// The first execution of a statement.
    pub fn first(fingerprint: Fingerprint, ms: f64, rows: u64) -> Self {
        Self {
            fingerprint,
            calls: 1,
            rows,
            total_ms: ms,
            min_ms: ms,
            max_ms: ms,
            spread: 0.0,
        }
    }

    /// Counts another execution.
    pub fn count(&mut self, ms: f64, rows: u64) {
        self.combine(1, ms, 0.0);
        self.rows += rows;
        (self.min_ms, self.max_ms) = (self.min_ms.min(ms), self.max_ms.max(ms));
    }

    /// Adds other executions of the same statement.
    pub fn add(&mut self, other: &StatementCounts) {
        self.combine(other.calls, other.total_ms, other.spread);
        self.rows += other.rows;
        (self.min_ms, self.max_ms) = (self.min_ms.min(other.min_ms), self.max_ms.max(other.max_ms));
    }

    fn combine(&mut self, calls: u64, total_ms: f64, spread: f64) {
        let (mine, theirs) = (self.calls as f64, calls as f64);
        let distance = total_ms / theirs - self.mean_ms();
        self.spread += spread + distance * distance * mine * theirs / (mine + theirs);
        self.calls += calls;
        self.total_ms += total_ms;
    }

    /// The mean time.
    pub fn mean_ms(&self) -> f64 {
        self.total_ms / self.calls as f64
    }

    /// The standard deviation of the time.
    pub fn deviation_ms(&self) -> f64 {
        (self.spread / self.calls as f64).sqrt()
    }
}

/// What a node has counted of statements.
#[derive(Clone, Debug, Default)]
pub struct StatementStatistics {
    /// The rows of `pg_stat_statements`.
    pub entries: Vec<(StatementKey, StatementCounts)>,
    /// How often entries were evicted to make room.
    pub evictions: u64,
    /// When counting began, in microseconds since 2000.
    pub since: i64,
}
