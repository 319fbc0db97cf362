//! `pg_export_snapshot()` and SET TRANSACTION SNAPSHOT, with which `pg_dump --jobs` reads one state in several sessions.
//!
//! A snapshot's name is the exporting session's number and the timestamp. The importer asks that session's transaction, so a
//! made-up name opens no past state, and both sessions must be on one node.

use planner::{SqlError, SqlResult, SqlState};
use storage::Datum;
use txn::Isolation;

use super::Session;
use super::rows::{Answer, Complete};
use super::sequences::wait;
use super::settings::isolation;
use super::shared::Shared;

/// `pg_export_snapshot()`
pub(super) fn export(shared: &Shared) -> SqlResult<Datum> {
    let transaction = shared.transaction.lock().upgrade();
    let transaction =
        transaction.ok_or_else(|| SqlError::unsupported("pg_export_snapshot outside of a transaction"))?;
    if transaction.reads_under_locks() {
        return Err(has_no_snapshot("exporting"));
    }
    let at = wait(transaction.export_snapshot())?;
    Ok(Datum::text(format!("{:08X}-{at:016X}-1", shared.identity.id)))
}

impl Session {
    /// SET TRANSACTION SNAPSHOT
    pub(super) fn import_snapshot(&mut self, name: &str) -> SqlResult<Answer> {
        if self.has_queried || !self.savepoints.is_empty() {
            let message = "SET TRANSACTION SNAPSHOT must be called before any query";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        }
        if isolation(&self.characteristics().isolation) == Isolation::ReadCommitted {
            let message = "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        // One that was opened for a savepoint that is gone may have other characteristics, and has read nothing.
        self.transaction = None;
        let transaction = self.ensure_transaction();
        if transaction.reads_under_locks() {
            return Err(has_no_snapshot("importing"));
        }
        let invalid = || {
            let message = format!("invalid snapshot identifier: \"{name}\"");
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
        };
        let (session, at) = parse_name(name).ok_or_else(invalid)?;
        let exporter = self.services.registry.get(session);
        let exporter = exporter.ok_or_else(|| invalid().hint("The exporting session must be open on this node."))?;
        if exporter.identity.database != self.shared.identity.database {
            let message = "cannot import a snapshot from a different database";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let exporter = exporter.transaction.lock().upgrade().ok_or_else(invalid)?;
        if !transaction.import_snapshot(&exporter, at)? {
            return Err(invalid());
        }
        self.has_queried = true;
        Ok(Answer::Done(Complete::Fixed("SET")))
    }
}

/// The session and the timestamp of a snapshot's name.
fn parse_name(name: &str) -> Option<(u32, u64)> {
    let (session, at) = name.strip_suffix("-1")?.split_once('-')?;
    Some((
        u32::from_str_radix(session, 16).ok()?,
        u64::from_str_radix(at, 16).ok()?,
    ))
}

fn has_no_snapshot(doing: &str) -> SqlError {
    SqlError::unsupported(format_args!(
        "{doing} a snapshot in a SERIALIZABLE READ WRITE transaction"
    ))
    .hint("It reads the newest state under locks. Use READ ONLY or REPEATABLE READ.")
}
