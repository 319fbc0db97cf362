//! ExecutionSession: what a running statement may know of its session and of the other sessions of the server.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use storage::Datum;

use crate::SqlResult;
use crate::counters::{DatabaseStatistics, RelationEvent, StatementStatistics};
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

    /// Whether foreign keys are checked and their actions run; `session_replication_role = replica` turns both off.
    fn enforces_foreign_keys(&self) -> bool {
        self.setting("session_replication_role").as_deref() != Some("replica")
    }

    /// Makes an object's owner the current role, which cannot be changed until [`Self::leave_owner`]. Use [`AsOwner`].
    fn enter_owner(&self, _owner: u32) {}

    /// Restores the role and all settings as they were at the matching [`Self::enter_owner`].
    fn leave_owner(&self) {}

    /// What the statements of functions need of the session; `None` if it is no client's.
    fn host(&self) -> Option<&dyn crate::routine::RoutineHost> {
        None
    }

    /// Constraints that are looked at when the transaction ends; `None` if nothing can wait for that.
    fn deferred(&self) -> Option<&Mutex<crate::modify::Deferred>> {
        None
    }

    /// Calls a function that may wait for another session ([`crate::eval::waits_for_lock`]). Dropping it ends the wait.
    fn call_waiting<'a>(&'a self, function: &'a str, args: &'a [Datum]) -> BoxFuture<'a, SqlResult<Datum>> {
        Box::pin(std::future::ready(self.catalog_call(function, args)))
    }

    /// Counts an event of the table or index with this OID. It is called for every written row.
    fn count(&self, relation: u32, event: RelationEvent) {
        self.count_many(relation, event, 1);
    }

    /// Counts several such events.
    fn count_many(&self, _relation: u32, _event: RelationEvent, _count: u64) {}

    /// Reports that ANALYZE is about to read all columns of a table.
    fn note_analyzed(&self, _table: u32) {}

    /// Whether the transaction was begun by BEGIN, so that the client decides how long it holds its locks.
    fn is_in_block(&self) -> bool {
        true
    }

    /// What this node has counted of the database with this OID.
    fn database_statistics(&self, _database: u32) -> DatabaseStatistics {
        DatabaseStatistics::default()
    }

    /// What this node has counted of statements.
    fn statement_statistics(&self) -> StatementStatistics {
        StatementStatistics::default()
    }

    /// Sessions of all nodes, for `pg_stat_activity`.
    fn activities(&self) -> BoxFuture<'_, Vec<Activity>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Advisory locks of all sessions, for `pg_locks`.
    fn advisory_locks(&self) -> BoxFuture<'_, Vec<AdvisoryLock>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// The session's named statements, for `pg_prepared_statements`.
    fn prepared_statements(&self) -> Vec<StatementInfo> {
        Vec::new()
    }

    /// The session's cursors and portals, for `pg_cursors`.
    fn cursors(&self) -> Vec<Arc<CursorInfo>> {
        Vec::new()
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

/// Runs the session as an object's owner until it is dropped, as a statement that fails or is cancelled does too.
pub struct AsOwner<'a>(&'a dyn ExecutionSession);

impl<'a> AsOwner<'a> {
    /// Switches to the role with this OID.
    pub fn enter(session: &'a dyn ExecutionSession, owner: u32) -> Self {
        session.enter_owner(owner);
        AsOwner(session)
    }
}

impl Drop for AsOwner<'_> {
    fn drop(&mut self) {
        self.0.leave_owner();
    }
}

/// A prepared statement as `pg_prepared_statements` shows it.
#[derive(Clone, Debug)]
pub struct StatementInfo {
    /// Name.
    pub name: String,
    /// The whole query string that prepared it.
    pub text: Arc<str>,
    /// Microseconds since 2000.
    pub prepared_at: i64,
    /// OIDs of its parameters' types.
    pub parameter_types: Vec<u32>,
    /// Whether PREPARE made it rather than the protocol.
    pub is_from_sql: bool,
    /// How often it was executed.
    pub execution_count: u64,
}

/// A cursor or portal as `pg_cursors` shows it.
#[derive(Clone, Debug)]
pub struct CursorInfo {
    /// Name.
    pub name: String,
    /// The whole query string that created it.
    pub text: Arc<str>,
    /// WITH HOLD
    pub is_held: bool,
    /// BINARY
    pub is_binary: bool,
    /// Whether it can move backwards.
    pub is_scrollable: bool,
    /// Microseconds since 2000.
    pub created_at: i64,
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
    /// OID of the role that logged in.
    #[serde(default)]
    pub role: u32,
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
    /// How its connection is protected.
    #[serde(default)]
    pub encryption: Encryption,
}

/// The encryption of a client's connection, as `pg_stat_ssl` shows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub enum Encryption {
    /// The session's node is of a version that does not tell.
    #[default]
    Unknown,
    /// None.
    Plain,
    /// TLS
    Tls {
        /// Such as `TLSv1.3`.
        version: String,
        /// The IANA name of the cipher suite.
        cipher: String,
    },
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
    /// Description.
    pub description: Option<&'static str>,
    /// Who may change it: `user`, `superuser`, `postmaster`, `internal`.
    pub context: &'static str,
    /// `bool`, `integer`, `real`, `string`, `enum`.
    pub kind: &'static str,
    /// Where the value comes from: `default`, `client`, `session`, …
    pub source: &'static str,
    /// Least and greatest value of a number.
    pub range: Option<(String, String)>,
    /// The values of an enum.
    pub words: Option<&'static [&'static str]>,
    /// The server's default.
    pub boot_value: &'static str,
    /// The value that RESET gives.
    pub reset_value: String,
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
