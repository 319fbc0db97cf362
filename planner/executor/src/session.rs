//! ExecutionSession: what a running statement may know of its session and of the other sessions of the server.

use std::borrow::Cow;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::eval::SessionView;
use crate::eval::session::FixedSession;

/// A session that runs statements.
pub trait ExecutionSession: SessionView {
    /// How long a lock is waited for (`lock_timeout`); `None` is for ever. Asked for before every request of locks: a session
    /// keeps it ready.
    fn lock_timeout(&self) -> Option<Duration> {
        let text = self.setting("lock_timeout")?;
        crate::statement::milliseconds(&text)
            .filter(|ms| *ms > 0)
            .map(Duration::from_millis)
    }

    /// Constraints that are looked at when the transaction ends; `None` if nothing can wait for that.
    fn deferred(&self) -> Option<&Mutex<crate::modify::Deferred>> {
        None
    }

    /// Sessions of all nodes, for `pg_stat_activity`.
    fn activities(&self) -> BoxFuture<'_, Vec<Activity>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Advisory locks of all sessions, for `pg_locks`.
    fn advisory_locks(&self) -> BoxFuture<'_, Vec<AdvisoryLock>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// How often the plan cache helped, for `cambium.plan_cache`.
    fn plan_cache(&self) -> Option<CacheCounts> {
        None
    }

    /// All settings, for `pg_settings`.
    fn settings(&self) -> Vec<SettingInfo> {
        Vec::new()
    }
}

/// An advisory lock as `pg_locks` shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvisoryLock {
    /// Name of its database.
    pub database: String,
    /// First half of the key.
    pub class: u32,
    /// Second half.
    pub object: u32,
    /// 1 for a key of one bigint, 2 for one of two integers.
    pub parts: i16,
    /// Session that holds it or waits.
    pub session: u32,
    /// Shared rather than exclusive.
    pub is_shared: bool,
    /// Held, or waited for.
    pub granted: bool,
}

/// A session as `pg_stat_activity` shows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Activity {
    /// Backend id.
    pub pid: i32,
    /// Database.
    pub database: String,
    /// Role.
    pub user: String,
    /// `application_name`
    pub application: String,
    /// Client address and port, if it is not local.
    pub client: Option<(String, u16)>,
    /// When the session, its transaction, its statement and its state began, in microseconds since 2000-01-01.
    pub backend_start: i64,
    /// See `backend_start`; `None` outside of a transaction.
    pub transaction_start: Option<i64>,
    /// See `backend_start`.
    pub query_start: Option<i64>,
    /// See `backend_start`.
    pub state_change: i64,
    /// `active`, `idle`, `idle in transaction`, `idle in transaction (aborted)`.
    pub state: Cow<'static, str>,
    /// Text of the running or last statement.
    pub query: String,
}

/// A setting as `pg_settings` shows it.
#[derive(Clone, Debug)]
pub struct SettingInfo {
    /// Name.
    pub name: String,
    /// Current value.
    pub value: String,
    /// Unit, for numbers.
    pub unit: Option<String>,
    /// Category.
    pub category: String,
    /// Description.
    pub description: String,
    /// `bool`, `integer`, `real`, `string`, `enum`.
    pub kind: String,
    /// Value at start.
    pub boot_value: String,
}

/// How often the cache helped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheCounts {
    /// Plans found.
    pub hits: u64,
    /// Statements that were bound anew.
    pub misses: u64,
    /// Entries now.
    pub entries: u64,
}

impl ExecutionSession for FixedSession {}
