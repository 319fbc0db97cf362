//! Counts what goes wrong for clients, in the metrics and in `pg_stat_database`.

use planner::{SqlError, SqlState};

use super::{Stopped, Work};
use crate::session::shared::Shared;

/// An error that a session's client is told of.
pub(super) fn error(shared: &Shared, error: &SqlError) {
    let code = error.code().0;
    metrics::counter!("cambium_statement_errors_total", "class" => code.get(..2).unwrap_or(code)).increment(1);
    deadlock(shared, error);
}

/// An error that the client does not see, because its statement is run again.
pub(super) fn retry(shared: &Shared, error: &SqlError) {
    metrics::counter!("cambium_statement_retries_total").increment(1);
    deadlock(shared, error);
}

fn deadlock(shared: &Shared, error: &SqlError) {
    if error.code() == SqlState::DEADLOCK_DETECTED {
        shared.count_in_database(|counts| counts.deadlocks += 1);
    }
}

/// A client that got no session.
pub(super) fn refusal(error: &SqlError) {
    metrics::counter!("cambium_logins_refused_total", "code" => error.code().0).increment(1);
}

/// How a session has ended.
pub(super) fn end(shared: &Shared, ended: &Work<()>) {
    shared.count_in_database(|counts| match ended {
        Ok(()) => {}
        Err(Stopped::Lost) => counts.sessions_abandoned += 1,
        Err(Stopped::Fatal(_) | Stopped::Error(_)) if shared.is_terminated() => counts.sessions_killed += 1,
        Err(Stopped::Fatal(_) | Stopped::Error(_)) => counts.sessions_fatal += 1,
    });
}
