//! What a transaction chooses: its isolation level, how long it waits for locks, and how deadlocks are resolved.

use std::time::Duration;

#[cfg(doc)]
use crate::TxnError;

/// Isolation levels; READ UNCOMMITTED is READ COMMITTED.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
#[allow(missing_docs, reason = "the levels of their names")]
pub enum Isolation {
    #[default]
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

/// What is done about deadlocks (PROTOCOL.md §1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
#[allow(missing_docs, reason = "the policies of their names")]
pub enum DeadlockPolicy {
    #[default]
    Detect,
    WoundWait,
    WaitDie,
}

/// How long to wait for locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockWait {
    /// Until granted, or this long (`lock_timeout`).
    Wait(Option<Duration>),
    /// Not at all: [`TxnError::LockNotAvailable`].
    NoWait,
    /// Not at all: the answer says which requests were not granted (none is held then).
    Skip,
}
