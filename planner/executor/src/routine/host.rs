//! What the statements of a function need of their session beyond running queries.

use std::sync::Arc;

use futures::future::BoxFuture;
use storage::Row;
use txn::Transaction;

use crate::parse::command::Direction;
use crate::session::CursorInfo;
use crate::statement::{Execution, Parsed, ResultColumn, StatementContext};
use crate::{SqlError, SqlResult, Type};

/// The session of a client.
pub trait RoutineHost: Send + Sync {
    /// A hash of the current role and of the settings that may change what a statement means.
    fn settings_stamp(&self) -> u64;

    /// Whether the transaction is READ ONLY.
    fn is_read_only(&self) -> bool;

    /// The open transaction, which a procedure may have replaced.
    fn transaction(&self) -> Option<Arc<Transaction>>;

    /// Notes that the transaction has changed definitions.
    fn note_defined(&self);

    /// Applies SECURITY DEFINER and the SET clauses of a function, until what is returned is dropped.
    ///
    /// # Errors
    /// What SET raises.
    fn enter_function(&self, owner: Option<u32>, settings: &[(String, String)]) -> SqlResult<Box<dyn Send + Sync>>;

    /// Marks what the session has beside its transaction: settings, notifications, cursors, advisory locks, deferred checks.
    fn begin_subtransaction(&self) -> Box<dyn Subtransaction>;

    /// Runs EXPLAIN or a session command, whose parameters have these types.
    fn run_utility<'a>(
        &'a self,
        context: &'a StatementContext,
        statement: &'a Parsed,
        types: &'a [Type],
    ) -> BoxFuture<'a, SqlResult<Execution>>;

    /// Opens a cursor over rows and returns its name; one without a name is given one.
    ///
    /// # Errors
    /// 42P03 if the name is taken.
    fn open_cursor(&self, info: CursorInfo, columns: Arc<[ResultColumn]>, rows: Vec<Row>) -> SqlResult<String>;

    /// FETCH
    ///
    /// # Errors
    /// 34000, 55000.
    fn fetch(&self, cursor: &str, direction: Direction) -> SqlResult<(Arc<[ResultColumn]>, Vec<Row>)>;

    /// CLOSE
    ///
    /// # Errors
    /// 34000
    fn close_cursor(&self, cursor: &str) -> SqlResult<()>;
}

/// The session's part of a block with exception handlers.
pub trait Subtransaction: Send + Sync {
    /// Keeps what was done.
    fn release(self: Box<Self>);

    /// Undoes it.
    fn roll_back(self: Box<Self>) -> BoxFuture<'static, ()>;
}

pub(super) fn host(context: &StatementContext) -> SqlResult<&dyn RoutineHost> {
    context
        .session
        .host()
        .ok_or_else(|| SqlError::unsupported("this statement of a function outside of a client's session"))
}
