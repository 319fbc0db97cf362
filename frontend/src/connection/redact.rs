//! Removes keys and paths from the detail of a deadlock if the role may not see them.
//!
//! The shard that finds a deadlock words the detail and knows no roles, so it is checked where it leaves for the client.

use planner::{SqlError, SqlState};

use crate::session::shared::Shared;

/// Replaces the detail if it names a lock inside a table that the current role cannot select from. The detail has only the
/// table's name, so an unreadable table of the same name in another schema hides it too.
pub(super) fn lock_names(shared: &Shared, error: SqlError) -> SqlError {
    // At SERIALIZABLE a deadlock is reported as a serialization failure.
    let may_name_locks = matches!(
        error.code(),
        SqlState::DEADLOCK_DETECTED | SqlState::SERIALIZATION_FAILURE
    );
    let detail = error.fields().detail.as_deref();
    let Some(detail) = detail.filter(|detail| may_name_locks && detail.contains(" waits for ")) else {
        return error;
    };
    let (role, catalog) = (shared.roles().current(), shared.catalog.lock().clone());
    let mut tables = catalog.relations.values();
    match tables.find(|table| detail.contains(&format!(" on {}/", table.name)) && !catalog.may_read(role, table)) {
        Some(table) => error
            .detail(format!("A process waits for a lock in table \"{}\".", table.name))
            .hint("See the server log for the locks."),
        None => error,
    }
}
