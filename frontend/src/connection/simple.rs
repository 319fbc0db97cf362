//! Simple queries: a text of statements, one implicit transaction around them unless they say otherwise.

use std::time::{Duration, Instant};

use planner::{SqlError, SqlState};

use super::deliver::{Formats, describe, send_complete, send_rows};
use super::guard::{guard, protect};
use super::serve::Connection;
use super::{Outbox, Stopped, Work};
use crate::session::block::Block;
use crate::session::cursor::Cursor;
use crate::session::planned::Planned;
use crate::session::prepared::no_parameter;
use crate::session::rows::{Answer, Complete};
use crate::session::{Body, Session, Statement};
use planner::parse::command::Command;

/// How long a statement is tried again that a serialization failure or a deadlock undid: a shard that lost its leader has
/// another by then, and whoever went silent has been noticed by everybody.
const RETRY_FOR: Duration = Duration::from_secs(15);

/// The runs of one statement.
pub(super) struct Attempts {
    began: Instant,
    count: u32,
}

/// How a statement stands among others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The only one of its transaction: it may be tried again.
    Alone,
    /// One of several; more follow.
    Inner,
    /// The last of several.
    Last,
}

impl Connection {
    /// Runs a text; ends with ReadyForQuery.
    pub(super) async fn query(&mut self, text: &str) -> Work<()> {
        self.shared.arrive(text);
        self.session.close_portal("");
        let logged = super::log::Statement::begin(&self.shared, text);
        match self.statements(text).await {
            Ok(()) => logged.end(&self.shared),
            Err(Stopped::Error(error)) => self.report(error).await,
            Err(stopped) => return Err(stopped),
        }
        self.ready();
        Ok(())
    }

    async fn statements(&mut self, text: &str) -> Work<()> {
        self.session.check_backslash_quote(text)?;
        if let Some(planned) = self.session.find_plan(text) {
            let cached = planned.statement.clone();
            let statement = Statement {
                text: cached.parsed.text.clone(),
                offset: 0,
                query_string: None,
                body: Body::Planned(planned),
            };
            let place = if self.session.block() == Block::Idle {
                Place::Alone
            } else {
                Place::Last
            };
            return match self.statement(&statement, place).await {
                Err(Stopped::Error(error)) => Err(Stopped::Error(cached.error_in(error, text))),
                other => other,
            };
        }
        let session = &mut self.session;
        let statements = protect(async move { Ok(session.parse(text)?) }).await?;
        let count = statements.len();
        if count == 0 {
            self.outbox.output.empty_query();
            return self.end_implicit(self.deadline()).await;
        }
        for (position, statement) in statements.iter().enumerate() {
            let place = match position + 1 {
                1 if count == 1 && self.session.block() == Block::Idle => Place::Alone,
                last if last == count => Place::Last,
                _ => Place::Inner,
            };
            if place != Place::Alone {
                self.session.begin_implicit();
            }
            self.statement(statement, place).await?;
        }
        Ok(())
    }

    async fn statement(&mut self, statement: &Statement, place: Place) -> Work<()> {
        let began = Instant::now();
        let complete = match &statement.body {
            Body::Command(command) if matches!(**command, Command::Copy(_)) => {
                let Command::Copy(copy) = &**command else { return Ok(()) };
                let complete = self.copy(copy, statement).await?;
                if place != Place::Inner {
                    self.end_implicit(self.deadline()).await?;
                }
                complete
            }
            _ => self.attempts(statement, place).await?,
        };
        self.shared.count_statement(statement, None, began.elapsed(), &complete);
        self.send_notices();
        send_complete(&complete, &mut self.outbox);
        Ok(())
    }

    /// Runs a statement, again if it was undone by others and nobody has seen anything of it.
    async fn attempts(&mut self, statement: &Statement, place: Place) -> Work<Complete> {
        let deadline = self.deadline();
        let mark = self.outbox.output.mark();
        let mut attempts = Attempts::first();
        loop {
            let Connection {
                reader,
                outbox,
                session,
                shared,
                ..
            } = self;
            let work = Box::pin(run_settled(session, statement, place, outbox));
            let mut result = guard(reader, shared, deadline, work).await;
            if let (Ok(_), true) = (&result, place != Place::Inner)
                && let Err(stopped) = self.end_implicit(deadline).await
            {
                // What it shows may be lost, unless that was waited for when it was sent.
                self.outbox.output.take_back(mark);
                result = Err(stopped);
            }
            match result {
                Err(Stopped::Error(error)) if place == Place::Alone && self.may_retry(&error, mark, &attempts) => {
                    tracing::debug!(%error, detail = ?error.fields().detail, "a statement is run again");
                    self.undo().await;
                    attempts.next().await;
                }
                result => return result,
            }
        }
    }

    /// Commits the implicit transaction.
    pub(super) async fn end_implicit(&mut self, deadline: Option<tokio::time::Instant>) -> Work<()> {
        let Connection {
            reader,
            session,
            shared,
            ..
        } = self;
        let work = Box::pin(async { Ok(session.end_implicit().await?) });
        guard(reader, shared, deadline, work).await
    }

    /// Whether a failed statement can be run again without anyone noticing.
    pub(super) fn may_retry(&mut self, error: &SqlError, mark: crate::wire::output::Mark, attempts: &Attempts) -> bool {
        let advisory = &self.session.services().registry.advisory;
        let is_undone = match error.code() {
            SqlState::SERIALIZATION_FAILURE => true,
            // A lock that the session keeps may be part of the cycle, which would then close again each time.
            SqlState::DEADLOCK_DETECTED => !advisory.has_lasting(self.shared.identity.id),
            _ => false,
        };
        let is_retried = is_undone
            && attempts.may_go_on()
            && !self
                .shared
                .has_committed_inside
                .load(std::sync::atomic::Ordering::Relaxed)
            && self.session.block() == Block::Idle
            && self.outbox.output.take_back(mark);
        if is_retried {
            super::count::retry(&self.shared, error);
        }
        is_retried
    }

    /// Undoes an attempt.
    pub(super) async fn undo(&mut self) {
        let session = &mut self.session;
        let undone = protect(async {
            session.fail().await;
            Ok(())
        });
        if let Err(Stopped::Error(error)) = undone.await {
            tracing::error!(session = self.shared.identity.id, %error, "rollback failed");
        }
        self.shared.notices.lock().clear();
    }
}

impl Attempts {
    pub(super) fn first() -> Attempts {
        Attempts {
            began: Instant::now(),
            count: 1,
        }
    }

    /// A second one is always made: the first may have been long by itself.
    fn may_go_on(&self) -> bool {
        self.count == 1 || self.began.elapsed() < RETRY_FOR
    }

    /// Waits longer before each attempt, and never as long as another.
    pub(super) async fn next(&mut self) {
        let most = Duration::from_millis(1 << self.count.min(6));
        tokio::time::sleep(most.mul_f64(rand::random::<f64>())).await;
        self.count += 1;
    }
}

/// As [`run`]; what the answer rests on cannot be lost any more (PROTOCOL.md T4). An answer that waits for a commit next leaves
/// that to the commit.
async fn run_settled(
    session: &mut Session,
    statement: &Statement,
    place: Place,
    outbox: &mut Outbox,
) -> Work<Complete> {
    let result = run(session, statement, place == Place::Alone, outbox).await;
    let commits_next = place != Place::Inner && !session.block().is_explicit();
    if result.is_err() || !commits_next {
        session.settle().await?;
    }
    result
}

/// Runs one statement and sends its rows.
async fn run(session: &mut Session, statement: &Statement, is_alone: bool, outbox: &mut Outbox) -> Work<Complete> {
    let answer = match &statement.body {
        Body::Empty => return Ok(Complete::Empty),
        Body::Command(command) => session.command(command, statement).await?,
        Body::Planned(Planned { statement, parameters }) => {
            let at_once = match is_alone {
                true => session.read_at_once(&statement.prepared, parameters)?,
                false => None,
            };
            match at_once {
                Some(answer) => answer,
                None => {
                    session
                        .run(&statement.parsed, &statement.prepared, parameters.clone())
                        .await?
                }
            }
        }
        Body::Query(parsed) => {
            let parsed = &*session.written_out(parsed)?;
            let prepared = session.bind(parsed, statement.offset, &[]).await?;
            if let Some(position) = prepared.parameters.len().checked_sub(1) {
                return Err(no_parameter(position).into());
            }
            session.learn(&prepared);
            session
                .run(parsed, &prepared, [].into())
                .await
                .map_err(|error| error.shift(statement.offset))?
        }
    };
    match answer {
        Answer::Done(complete) => Ok(complete),
        Answer::Rows(set) => {
            let formats = if set.is_binary { Formats::Binary } else { Formats::Text };
            describe(&set.columns, &formats, outbox)?;
            let mut cursor = Cursor::new(set, false);
            let shared = session.shared.clone();
            let transaction = session.transaction();
            let (count, _) = send_rows(&mut cursor, &formats, 0, outbox, (&*shared, transaction.as_deref())).await?;
            Ok(cursor.tag.complete(count))
        }
    }
}
