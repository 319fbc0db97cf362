//! What one session has counted and not handed in yet, and the calls by which it counts.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::MutexGuard;
use planner::counters::{DatabaseCounts, RelationCounts, RelationEvent, StatementCounts, StatementKey};
use planner::parse::command::Command;
use planner::parse::lexer::Fingerprint;

use super::Load;
use crate::session::prepared::PreparedStatement;
use crate::session::rows::{Complete, RowTag};
use crate::session::shared::Shared;
use crate::session::{Body, Statement};

/// Statements and relations at which a tally is handed in.
const ENTRY_COUNT_MAX: usize = 256;
/// Bytes of statements' texts at which it is.
const TEXT_BYTES_MAX: usize = 128 << 10;

/// The counts of one session.
pub struct Tally {
    /// OID of the session's database.
    pub(super) database: u32,
    pub(super) counts: DatabaseCounts,
    pub(super) relations: HashMap<u32, RelationCounts>,
    /// Rows of each table that the open transaction has changed.
    pub(super) uncommitted_rows: HashMap<u32, u64>,
    /// Those of committed transactions.
    pub(super) changed_rows: HashMap<u32, u64>,
    pub(super) statements: HashMap<StatementKey, StatementCounts>,
    pub(super) text_bytes: usize,
    pub(super) load: Load,
    /// Up to when the session's time is counted.
    timed: Instant,
}

impl Tally {
    /// The tally of a new session in the database with this OID.
    pub fn new(database: u32) -> Self {
        Self {
            database,
            counts: DatabaseCounts::default(),
            relations: HashMap::new(),
            uncommitted_rows: HashMap::new(),
            changed_rows: HashMap::new(),
            statements: HashMap::new(),
            text_bytes: 0,
            load: Load::default(),
            timed: Instant::now(),
        }
    }

    fn count_execution(&mut self, role: u32, fingerprint: &Fingerprint, time: Duration, rows: u64) {
        let key = StatementKey {
            role,
            database: self.database,
            query: fingerprint.id,
        };
        let ms = time.as_secs_f64() * 1000.0;
        let known = self.statements.entry(key).and_modify(|counts| counts.count(ms, rows));
        known.or_insert_with(|| {
            self.text_bytes += fingerprint.text.len();
            StatementCounts::first(fingerprint.clone(), ms, rows)
        });
    }

    fn is_full(&self) -> bool {
        self.statements.len() + self.relations.len() >= ENTRY_COUNT_MAX || self.text_bytes >= TEXT_BYTES_MAX
    }
}

impl Shared {
    /// Counts a statement that has succeeded. Its fingerprint is made now unless it is `known`, or the plan has it.
    pub fn count_statement(&self, statement: &Statement, known: Option<&Fingerprint>, time: Duration, end: &Complete) {
        let (tag, rows) = match end {
            Complete::Counted(tag, rows) => (*tag, *rows),
            Complete::Fixed(tag) => (*tag, 0),
            Complete::Empty => return,
        };
        let (role, untracked) = {
            let settings = self.settings.lock();
            (settings.current().roles.current(), settings.current().untracked)
        };
        let command = match &statement.body {
            Body::Command(command) => Some(&**command),
            Body::Empty | Body::Query(_) | Body::Planned(_) => None,
        };
        let (executed, made);
        let fingerprint = match (command, &statement.body) {
            _ if untracked.statements => None,
            // As in PostgreSQL, these three count only as the statement that was prepared.
            (Some(Command::Prepare { .. } | Command::Deallocate(_)), _) => None,
            (Some(Command::Execute { name, .. }), _) => {
                executed = self.statements.get(name);
                executed.as_ref().map(|prepared| &prepared.fingerprint)
            }
            (_, Body::Planned(planned)) => Some(&planned.statement.fingerprint),
            _ if known.is_some() => known,
            _ => {
                made = Fingerprint::of(&statement.text);
                Some(&made)
            }
        };
        let mut tally = self.tally.lock();
        tally.load.count(tag, time);
        if let Some(fingerprint) = fingerprint.filter(|found| !(found.is_utility && untracked.utility)) {
            tally.count_execution(role, fingerprint, time, rows);
        }
        if tally.is_full() {
            drop(tally);
            super::flush(self);
        }
    }

    /// Counts the end of a transaction.
    pub(in crate::session) fn count_transaction(&self, is_committed: bool) {
        let is_tracked = u64::from(self.tracks_counts());
        let mut tally = self.tally.lock();
        let Tally {
            uncommitted_rows,
            changed_rows,
            ..
        } = &mut *tally;
        if !uncommitted_rows.is_empty() {
            for (table, count) in uncommitted_rows.drain().filter(|_| is_committed) {
                *changed_rows.entry(table).or_default() += count;
            }
        }
        if is_committed {
            tally.load.commits += 1;
            tally.counts.commits += is_tracked;
        } else {
            tally.load.rollbacks += 1;
            tally.counts.rollbacks += is_tracked;
        }
    }

    /// Counts events of a table or index.
    pub(in crate::session) fn count_relation(&self, relation: u32, event: RelationEvent, count: u64) {
        if self.tracks_counts() {
            let mut tally = self.tally.lock();
            tally.relations.entry(relation).or_default().count(event, count);
            if matches!(
                event,
                RelationEvent::Insert | RelationEvent::Update | RelationEvent::Delete
            ) {
                *tally.uncommitted_rows.entry(relation).or_default() += count;
            }
        }
    }

    /// Changes the counters of the session's database.
    pub fn count_in_database(&self, change: impl FnOnce(&mut DatabaseCounts)) {
        if self.tracks_counts() {
            change(&mut self.tally.lock().counts);
        }
    }

    fn tracks_counts(&self) -> bool {
        !self.settings.lock().current().untracked.counts
    }

    /// The tally, with the session's times up to now.
    pub(super) fn timed_tally(&self) -> MutexGuard<'_, Tally> {
        let (active, idle_in_transaction) = self.activity.lock().take_times();
        let mut tally = self.tally.lock();
        let before = std::mem::replace(&mut tally.timed, Instant::now());
        let passed = tally.timed - before;
        tally.counts.session_time += passed;
        tally.counts.active_time += active;
        tally.counts.idle_in_transaction_time += idle_in_transaction;
        tally
    }
}

/// How far the execution of a portal is counted. It is one call, however many Execute messages fetch its rows.
#[derive(Default)]
pub enum Progress {
    /// It was not executed yet.
    #[default]
    Fresh,
    /// It has more rows.
    Suspended(Box<Execution>),
    /// It has come to its end.
    Counted,
}

/// An execution that is counted when it is dropped: clients may close a portal before its end.
pub struct Execution {
    shared: Arc<Shared>,
    prepared: Arc<PreparedStatement>,
    tag: RowTag,
    time: Duration,
    rows: u64,
}

impl Progress {
    /// Notes an Execute that stopped at its limit of rows.
    pub fn suspend(
        &mut self,
        (shared, prepared): (&Arc<Shared>, &Arc<PreparedStatement>),
        tag: RowTag,
        time: Duration,
        rows: u64,
    ) {
        match self {
            Progress::Fresh => {
                *self = Progress::Suspended(Box::new(Execution {
                    shared: shared.clone(),
                    prepared: prepared.clone(),
                    tag,
                    time,
                    rows,
                }));
            }
            Progress::Suspended(execution) => execution.add(time, rows),
            Progress::Counted => {}
        }
    }

    /// Notes an Execute that came to the end.
    pub fn complete(&mut self, shared: &Shared, prepared: &PreparedStatement, time: Duration, end: &Complete) {
        match (std::mem::replace(self, Progress::Counted), end) {
            (Progress::Fresh, _) => shared.count_statement(&prepared.statement, Some(&prepared.fingerprint), time, end),
            (Progress::Suspended(mut execution), Complete::Counted(_, rows)) => execution.add(time, *rows),
            (Progress::Suspended(mut execution), _) => execution.add(time, 0),
            (Progress::Counted, _) => {}
        }
    }
}

impl Execution {
    fn add(&mut self, time: Duration, rows: u64) {
        self.time += time;
        self.rows += rows;
    }
}

impl Drop for Execution {
    fn drop(&mut self) {
        let (prepared, end) = (&self.prepared, self.tag.complete(self.rows));
        self.shared
            .count_statement(&prepared.statement, Some(&prepared.fingerprint), self.time, &end);
    }
}
