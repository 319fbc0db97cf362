//! Past: `cambium.read_staleness`, how far behind the newest state plain reads may be, and what the client is told about them.
//!
//! They are served from the nearest replicas, without asking the leaders of shards (`txn::Transaction::begin_in_past`). Only
//! where nothing else can come of it: outside of transaction blocks and in READ ONLY ones, and never in SERIALIZABLE. A session
//! always sees what it has written itself.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use planner::eval::SessionFacts;
use planner::statement::{Prepared, StatementContext};
use planner::types::calendar::from_unix_ms;
use planner::{Severity, SqlError, SqlResult, SqlState, Type, types};
use storage::Datum;
use txn::Isolation;

use super::Session;
use super::block::Block;
use super::settings::isolation;
use super::shared::Shared;

/// What a session has told its client about such reads; each is told once.
#[derive(Default)]
pub struct Told {
    /// That they are made.
    is_past: bool,
    /// That they are not made.
    is_newest: bool,
}

impl Session {
    /// What a statement runs in that may read a state that is `age_max` old; `None` if it has to read the newest one.
    ///
    /// # Errors
    /// What ended the transaction.
    pub(super) async fn context_in_past(
        &mut self,
        age_max: Duration,
        prepared: &Prepared,
        parameters: &Arc<[Datum]>,
    ) -> SqlResult<Option<StatementContext>> {
        self.shared.reads_past_of.store(0, Ordering::Relaxed);
        if self.has_own_catalog() || !prepared.only_reads() {
            return Ok(None);
        }
        if let Some(kind) = self.reads_newest() {
            if !std::mem::replace(&mut self.told_of_past.is_newest, true) {
                let notice = SqlError::new(
                    SqlState::SUCCESSFUL_COMPLETION,
                    format!("cambium.read_staleness has no effect in a {kind} transaction: it reads the newest state"),
                );
                let hint = "It is for single queries, and for READ ONLY transactions below SERIALIZABLE.";
                self.shared.notice(Severity::Notice, notice.hint(hint));
            }
            return Ok(None);
        }
        let transaction = self.ensure_transaction();
        // First, because the snapshot must not be older than the definitions it is read by.
        let catalog = self.catalog().await?;
        let not_before = catalog.version.max(self.wrote_at);
        let Some(moment) = transaction.begin_in_past(prepared.tables(), age_max, not_before)? else {
            return Ok(None);
        };
        self.shared.reads_past_of.store(moment, Ordering::Relaxed);
        if !std::mem::replace(&mut self.told_of_past.is_past, true) {
            let shown = self.shared.read_timestamp();
            let notice = SqlError::new(
                SqlState::SUCCESSFUL_COMPLETION,
                format!("rows are read as they were at {shown}"),
            );
            let hint = "SHOW cambium.read_timestamp tells it for each query; this notice comes once.";
            self.shared.notice(Severity::Notice, notice.hint(hint));
        }
        Ok(Some(self.context_of(transaction, catalog, parameters.clone())))
    }

    /// Why the present transaction reads the newest state whatever is set, if it does.
    fn reads_newest(&self) -> Option<&'static str> {
        let modes = self.characteristics();
        let level = isolation(&modes.isolation);
        match (level, self.block) {
            (Isolation::Serializable, _) => Some("SERIALIZABLE"),
            (_, Block::Idle) => None,
            // Several statements in one message: each has a snapshot of its own.
            (Isolation::ReadCommitted, Block::Implicit) => None,
            _ if modes.is_read_only => None,
            _ => Some("READ WRITE"),
        }
    }
}

impl Shared {
    /// `SHOW cambium.read_timestamp`: the moment that the newest query has read the state of; empty if that was the newest one.
    pub(super) fn read_timestamp(&self) -> String {
        let moment = self.reads_past_of.load(Ordering::Relaxed);
        if moment == 0 || self.settings.lock().current().read_staleness.is_none() {
            return String::new();
        }
        let moment = Datum::TimestampTz(from_unix_ms(moment));
        // A value of the type that it says has a text.
        types::to_text(Type::TIMESTAMPTZ, &moment, self)
            .ok()
            .flatten()
            .unwrap_or_default()
    }
}
