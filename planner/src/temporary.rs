//! Temporary objects of sessions: what COMMIT, DISCARD and the end of a session do to them.

use futures::future::BoxFuture;

use crate::SqlResult;
use crate::ddl::temporary;
use crate::statement::{Planner, StatementContext};

impl Planner {
    /// What COMMIT does to a session's temporary tables. Says whether it changed the catalog.
    ///
    /// # Errors
    /// What the locks and the writes report.
    pub fn on_commit_temporary<'a>(&'a self, context: &'a StatementContext) -> BoxFuture<'a, SqlResult<bool>> {
        temporary::on_commit_temporary(self, context)
    }

    /// Removes a session's temporary objects inside its transaction (DISCARD TEMP).
    ///
    /// # Errors
    /// What the locks and the writes report.
    pub fn discard_temporary<'a>(&self, context: &'a StatementContext) -> BoxFuture<'a, SqlResult<()>> {
        temporary::discard_temporary(context)
    }

    /// Sessions that have temporary objects, or had and did not remove them.
    ///
    /// # Errors
    /// What reading the registry reports.
    pub async fn sessions_with_temporary(&self) -> SqlResult<Vec<u32>> {
        temporary::sessions_with_temporary(self).await
    }

    /// Removes the temporary objects of sessions that have ended.
    ///
    /// # Errors
    /// What the locks, the writes and the commit report.
    pub fn drop_temporary<'a>(&'a self, has_ended: &'a (dyn Fn(u32) -> bool + Sync)) -> BoxFuture<'a, SqlResult<()>> {
        temporary::drop_temporary(self, has_ended)
    }
}
