//! The SQL functions of advisory locks.

use std::sync::Arc;

use planner::{SqlError, SqlResult, SqlState};
use storage::Datum;
use tokio::time::Instant;

use super::table::Place;
use super::{Key, Wish};
use crate::connection::guard::timeout;
use crate::session::Services;
use crate::session::shared::Shared;

/// Answers one of the `pg_advisory_*` and `pg_try_advisory_*` functions.
///
/// # Errors
/// 57014 when cancelled or out of time, 55P03 after `lock_timeout`, 40P01 in a deadlock, 57P03 without a home.
pub async fn call(services: &Arc<Services>, shared: &Shared, function: &str, args: &[Datum]) -> SqlResult<Datum> {
    let advisory = &services.registry.advisory;
    let session = shared.identity.id;
    if function == "pg_advisory_unlock_all" {
        let given = advisory.holds.lock().give_all(session);
        advisory.give_back(services, given).await;
        return Ok(Datum::Null);
    }
    let key = match args {
        [Datum::Int8(key)] => Key::One(*key),
        [Datum::Int4(class), Datum::Int4(object)] => Key::Two(*class, *object),
        _ => return Err(SqlError::unsupported(format_args!("function {function}"))),
    };
    let place: Place = (shared.identity.database.as_str().into(), key);
    let wish = Wish {
        is_shared: function.ends_with("_shared"),
        of_transaction: function.contains("_xact_"),
    };
    if function.starts_with("pg_advisory_unlock") {
        let given = advisory.holds.lock().give(session, &place, wish);
        if given.is_none() {
            let mode = if wish.is_shared { "ShareLock" } else { "ExclusiveLock" };
            shared.warn(SqlState::WARNING, format!("you don't own a lock of type {mode}"));
        }
        let is_given = given.is_some();
        advisory
            .give_back(services, given.flatten().into_iter().collect())
            .await;
        return Ok(Datum::Bool(is_given));
    }
    let is_try = function.starts_with("pg_try_");
    let taken = until_stopped(shared, advisory.take(services, (session, place), wish, !is_try)).await?;
    // A function of type void gives an empty value, which is not NULL.
    Ok(if is_try { Datum::Bool(taken) } else { Datum::text("") })
}

/// Waits until the work is done, or the statement must stop.
async fn until_stopped<T>(shared: &Shared, work: impl Future<Output = SqlResult<T>>) -> SqlResult<T> {
    let cancel = shared.cancel.lock().clone();
    let statement_end = *shared.deadline.lock();
    let patience = shared.settings.lock().current().timeouts.lock;
    let patience_end = patience.map(|patience| Instant::now() + patience);
    let (code, why) = tokio::select! {
        biased;
        result = work => return result,
        () = cancel.cancelled() => (SqlState::QUERY_CANCELED, "user request"),
        () = timeout(statement_end) => (SqlState::QUERY_CANCELED, "statement timeout"),
        () = timeout(patience_end) => (SqlState::LOCK_NOT_AVAILABLE, "lock timeout"),
    };
    Err(SqlError::new(code, format!("canceling statement due to {why}")))
}
