//! Starts the portals of Bind: at their first Execute, at a FETCH or MOVE that names them, or at Bind itself.

use std::sync::Arc;

use futures::future::BoxFuture;
use planner::SqlResult;
use planner::parse::command::Command;
use storage::Datum;

use super::cursor::{Cursor, Portal, Source, State};
use super::prepared::{PreparedStatement, changed_result, same_columns};
use super::rows::{Answer, Complete, RowTag};
use super::{Body, Session};

impl Session {
    /// Starts a portal that has not run yet. One with rows becomes open; any other completes at once, with the tag returned.
    ///
    /// # Errors
    /// What its statement raises.
    pub async fn start_portal(
        &mut self,
        portal: &mut Portal,
        row_limit: usize,
        is_alone: bool,
    ) -> SqlResult<Option<Complete>> {
        let Source::Bound(prepared, parameters) = &portal.source else {
            return Ok(None);
        };
        let (prepared, parameters) = (prepared.clone(), parameters.clone());
        match self
            .run_prepared(&prepared, parameters, is_alone && row_limit == 0)
            .await?
        {
            Answer::Done(complete) => Ok(Some(complete)),
            Answer::Rows(mut set) => {
                // It may have been bound anew since the client was told.
                if let Some(told) = self.columns_of(&prepared)
                    && !same_columns(Some(&set.columns), Some(&told))
                {
                    return Err(changed_result());
                }
                // A statement that writes is carried out to its end, however few rows the client asks for.
                if row_limit > 0 && set.tag != RowTag::Counted("SELECT") {
                    set.rows.read_ahead().await;
                }
                portal.state = State::Open(Cursor::new(set, false));
                Ok(None)
            }
        }
    }

    /// Opens a portal that returns rows and has not run yet, and leaves any other as it is. Boxed, because the portal's
    /// statement may be a FETCH, which calls this again.
    ///
    /// # Errors
    /// 34000, and what its statement raises.
    pub fn open_portal<'a>(&'a mut self, name: &'a str) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let portal = self.portal(name)?;
            if !matches!(portal.state, State::Ready) || portal.columns().is_none() {
                return Ok(());
            }
            let mut portal = self.take_portal(name)?;
            if let Some(complete) = self.start_portal(&mut portal, 1, false).await? {
                portal.state = State::Done(complete);
            }
            self.put_portal(name, portal);
            Ok(())
        })
    }

    async fn run_prepared(
        &mut self,
        prepared: &PreparedStatement,
        parameters: Arc<[Datum]>,
        may_read_at_once: bool,
    ) -> SqlResult<Answer> {
        let statement = &prepared.statement;
        match &statement.body {
            Body::Empty | Body::Planned(_) => Ok(Answer::Done(Complete::Empty)),
            Body::Command(command) => match &**command {
                Command::Declare(declare) => {
                    self.check_not_failed(command)?;
                    self.declare(declare, statement, prepared.parameters(), parameters)
                        .await
                }
                _ => self.command(command, statement).await,
            },
            Body::Query(parsed) => {
                let Some(plan) = self.plan(prepared).await? else {
                    return Ok(Answer::Done(Complete::Empty));
                };
                let at_once = if may_read_at_once {
                    self.read_at_once(&plan, &parameters)
                } else {
                    Ok(None)
                };
                let answer = match at_once {
                    Ok(None) => self.run(parsed, &plan, parameters).await,
                    Ok(Some(answer)) => Ok(answer),
                    Err(error) => Err(error),
                };
                answer.map_err(|error| error.shift(statement.offset))
            }
        }
    }
}
