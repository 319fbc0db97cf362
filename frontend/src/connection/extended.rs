//! The extended protocol: Parse, Bind, Describe, Execute, Close, Sync.
//!
//! Everything up to Sync is one implicit transaction. An Execute that Sync follows directly is a transaction of its own and
//! commits before its tag is sent, so that the server may try it again; what else is pending commits at Sync.

use std::sync::Arc;
use std::time::Instant;

use planner::eval::SessionView;
use planner::types::encoding::Encoding;
use planner::{SqlError, SqlResult, SqlState, Type, types};
use storage::Datum;

use super::deliver::{Formats, describe, send_complete, send_rows};
use super::guard::{guard, protect, receive};
use super::serve::Connection;
use super::simple::Attempts;
use super::{Outbox, Stopped, Work};
use crate::session::block::Block;
use crate::session::cursor::{Portal, Source, State};
use crate::session::prepared::PreparedStatement;
use crate::session::rows::Complete;
use crate::session::{Body, Session};
use crate::wire::body::violation;
use crate::wire::{Bind, Parse, Target};
use planner::parse::command::Command;

/// One message of the protocol.
pub enum Step {
    /// Parse
    Parse(Parse),
    /// Bind
    Bind(Bind),
    /// Describe
    Describe(Target),
    /// Execute: portal and row limit.
    Execute(String, usize),
    /// Close
    Close(Target),
}

/// How far Execute came.
enum Executed {
    Complete(Complete),
    Suspended,
}

impl Connection {
    /// Handles one message; an error makes the connection skip to Sync.
    pub(super) async fn extended_step(&mut self, step: Step) -> Work<()> {
        let result = match step {
            Step::Parse(parse) => self.parse(parse).await,
            Step::Bind(bind) => self.bind(bind).await,
            Step::Describe(target) => self.describe(target).await,
            Step::Execute(portal, row_limit) => self.execute(&portal, row_limit).await,
            Step::Close(target) => {
                match target {
                    Target::Statement(name) => self.session.close_statement(&name),
                    Target::Portal(name) => self.session.close_portal(&name),
                }
                self.outbox.output.close_complete();
                Ok(())
            }
        };
        match result {
            Err(Stopped::Error(error)) => {
                self.report(error).await;
                self.skips_to_sync = true;
                Ok(())
            }
            result => result,
        }
    }

    /// Sync: the implicit transaction ends.
    pub(super) async fn sync(&mut self) -> Work<()> {
        let was_skipping = std::mem::take(&mut self.skips_to_sync);
        if !was_skipping && let Err(stopped) = self.end_implicit(self.deadline()).await {
            match stopped {
                Stopped::Error(error) => self.report(error).await,
                stopped => return Err(stopped),
            }
        }
        self.ready();
        Ok(())
    }

    async fn parse(&mut self, parse: Parse) -> Work<()> {
        self.shared.arrive(&parse.query);
        self.session.check_backslash_quote(&parse.query)?;
        if let Some(prepared) = self.session.prepare_known(&parse.query, &parse.types) {
            if parse.name.is_empty() {
                self.session.close_statement("");
            }
            self.session.store_statement(&parse.name, prepared)?;
            self.outbox.output.parse_complete();
            return Ok(());
        }
        let Connection {
            reader,
            outbox,
            session,
            shared,
            ..
        } = self;
        let work = Box::pin(async {
            let mut statements = session.parse(&parse.query)?;
            if statements.len() > 1 {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    "cannot insert multiple commands into a prepared statement",
                )
                .into());
            }
            let mut statement = statements.pop().unwrap_or_else(|| crate::session::Statement {
                text: parse.query.as_str().into(),
                offset: 0,
                query_string: None,
                body: Body::Empty,
            });
            if statement.offset == 0 {
                // The plan cache is asked for the whole text, with any white space or semicolon at its end.
                statement.text = parse.query.as_str().into();
            } else {
                statement.query_string = Some(parse.query.as_str().into());
            }
            if parse.name.is_empty() {
                session.close_statement("");
            }
            let prepared = session.prepare(statement, parse.types, false).await?;
            session.store_statement(&parse.name, prepared)?;
            Ok(())
        });
        guard(reader, shared, None, work).await?;
        outbox.output.parse_complete();
        Ok(())
    }

    async fn bind(&mut self, bind: Bind) -> Work<()> {
        let statement = self.session.statement(&bind.statement)?;
        let is_end = matches!(
            &statement.statement.body,
            Body::Command(command)
                if matches!(**command, Command::Commit { .. } | Command::Rollback { .. } | Command::RollbackTo(_))
        );
        if self.session.block() == Block::Failed && !is_end && !matches!(statement.statement.body, Body::Empty) {
            return Err(crate::session::block::aborted().into());
        }
        self.session.expect_values();
        let shared = self.shared.clone();
        let encoding = self.outbox.output.encoding;
        let parameters = protect(async { Ok(parameters(&bind, &statement, &*shared, encoding)?) }).await?;
        // Formats are checked now, when the client expects it, and kept as it wrote them.
        let columns = self.session.columns_of(&statement);
        Formats::new(&bind.result_formats, columns.map_or(0, |columns| columns.len()))?;
        if bind.portal.is_empty() {
            self.session.close_portal("");
        }
        // The unnamed portal does not outlive the next statement, nor any portal an implicit transaction's Sync.
        let may_wait = !bind.portal.is_empty() && self.session.block() == Block::Open && statement.only_reads();
        self.session
            .store_portal(&bind.portal, statement.clone(), parameters, bind.result_formats)?;
        if may_wait {
            self.shared.arrive(&statement.statement.text);
            self.start_early(&bind.portal).await?;
        }
        self.outbox.output.bind_complete();
        Ok(())
    }

    /// Starts a portal at Bind, so that it does not see what the statements between Bind and Execute change.
    async fn start_early(&mut self, name: &str) -> Work<()> {
        let deadline = self.deadline();
        let Connection {
            reader,
            session,
            shared,
            ..
        } = self;
        let work = Box::pin(async { Ok(session.open_portal(name).await?) });
        guard(reader, shared, deadline, work).await
    }

    async fn describe(&mut self, target: Target) -> Work<()> {
        match target {
            Target::Statement(name) => {
                let statement = self.session.statement(&name)?;
                self.outbox
                    .output
                    .parameter_description(statement.parameters().iter().map(|ty| ty.oid).collect());
                match self.session.columns_of(&statement) {
                    Some(columns) => describe(&columns, &Formats::Text, &mut self.outbox)?,
                    None => self.outbox.output.no_data(),
                }
            }
            Target::Portal(name) => {
                let portal = self.session.portal(&name)?;
                let formats = portal.formats.clone();
                match portal.columns() {
                    Some(columns) => {
                        let formats = Formats::new(&formats, columns.len())?;
                        describe(&columns, &formats, &mut self.outbox)?;
                    }
                    None => self.outbox.output.no_data(),
                }
            }
        }
        Ok(())
    }

    async fn execute(&mut self, name: &str, row_limit: usize) -> Work<()> {
        if self.session.block() == Block::Failed && matches!(self.session.portal(name)?.state, State::Open(_)) {
            return Err(crate::session::block::aborted().into());
        }
        let mut portal = self.session.take_portal(name)?;
        let mut logged = super::log::Statement::default();
        if let Source::Bound(statement, _) = &portal.source {
            self.shared.arrive(&statement.statement.text);
            logged = super::log::Statement::begin(&self.shared, &statement.statement.text);
        }
        let began = Instant::now();
        let (executed, is_over) = match copy_of(&portal) {
            Some(statement) => (self.execute_copy(&statement).await?, self.commit_if_last().await?),
            None => {
                let is_alone = self.session.block() == Block::Idle && self.reader.sync_is_next();
                let executed = self.attempts_of_portal(&mut portal, row_limit, is_alone).await?;
                let is_over = is_alone && matches!(executed, Executed::Complete(_));
                (executed, is_over)
            }
        };
        logged.end(&self.shared);
        if let Source::Bound(prepared, _) = &portal.source {
            let (progress, time) = (&mut portal.progress, began.elapsed());
            match (&executed, &portal.state) {
                (Executed::Complete(complete), _) => progress.complete(&self.shared, prepared, time, complete),
                (Executed::Suspended, State::Open(cursor)) => {
                    progress.suspend((&self.shared, prepared), cursor.tag, time, row_limit as u64);
                }
                (Executed::Suspended, State::Ready | State::Done(_)) => {}
            }
        }
        self.send_notices();
        match &executed {
            Executed::Complete(complete) => {
                send_complete(complete, &mut self.outbox);
                if let State::Ready = portal.state {
                    portal.state = State::Done(complete.clone());
                }
            }
            Executed::Suspended => self.outbox.output.portal_suspended(),
        }
        if !is_over {
            // What it began goes on until Sync.
            self.session.begin_implicit();
            self.session.put_portal(name, portal);
        }
        Ok(())
    }

    async fn execute_copy(&mut self, statement: &PreparedStatement) -> Work<Executed> {
        let Body::Command(command) = &statement.statement.body else {
            return Ok(Executed::Complete(Complete::Empty));
        };
        let Command::Copy(copy) = &**command else {
            return Ok(Executed::Complete(Complete::Empty));
        };
        self.copy(copy, &statement.statement).await.map(Executed::Complete)
    }

    /// Commits the implicit transaction if Sync follows a COPY, and says whether it did. Some drivers read no further than the tag
    /// of a COPY, so they would miss an error at Sync. None waits for the tag before it has sent Sync or Flush.
    async fn commit_if_last(&mut self) -> Work<bool> {
        if self.session.block().is_explicit() {
            return Ok(false);
        }
        let deadline = self.deadline();
        receive(&self.shared, deadline, self.reader.await_input()).await?;
        let is_last = self.reader.sync_is_next();
        if is_last {
            self.end_implicit(deadline).await?;
        }
        Ok(is_last)
    }

    async fn attempts_of_portal(&mut self, portal: &mut Portal, row_limit: usize, is_alone: bool) -> Work<Executed> {
        let deadline = self.deadline();
        let mark = self.outbox.output.mark();
        let is_fresh = matches!(portal.state, State::Ready);
        let mut attempts = Attempts::first();
        loop {
            let Connection {
                reader,
                outbox,
                session,
                shared,
                ..
            } = self;
            let work = Box::pin(run_settled(session, portal, (row_limit, is_alone), outbox));
            let mut result = guard(reader, shared, deadline, work).await;
            if is_alone
                && matches!(result, Ok(Executed::Complete(_)))
                && let Err(stopped) = self.end_implicit(deadline).await
            {
                self.outbox.output.take_back(mark);
                result = Err(stopped);
            }
            match result {
                Err(Stopped::Error(error)) if is_alone && is_fresh && self.may_retry(&error, mark, &attempts) => {
                    self.undo().await;
                    portal.state = State::Ready;
                    attempts.next().await;
                }
                result => return result,
            }
        }
    }
}

/// The statement of a portal if it is a COPY, which talks to the client itself.
fn copy_of(portal: &Portal) -> Option<Arc<PreparedStatement>> {
    let Source::Bound(statement, _) = &portal.source else {
        return None;
    };
    match &statement.statement.body {
        Body::Command(command) if matches!(**command, Command::Copy(_)) => Some(statement.clone()),
        _ => None,
    }
}

/// As [`run`]; what the answer rests on cannot be lost any more (PROTOCOL.md T4). An answer that waits for a commit next leaves
/// that to the commit.
async fn run_settled(
    session: &mut Session,
    portal: &mut Portal,
    (row_limit, is_alone): (usize, bool),
    outbox: &mut Outbox,
) -> Work<Executed> {
    let result = run(session, portal, (row_limit, is_alone), outbox).await;
    let commits_next = is_alone && matches!(result, Ok(Executed::Complete(_))) && !session.block().is_explicit();
    if !commits_next {
        session.settle().await?;
    }
    result
}

async fn run(
    session: &mut Session,
    portal: &mut Portal,
    (row_limit, is_alone): (usize, bool),
    outbox: &mut Outbox,
) -> Work<Executed> {
    if let State::Ready = portal.state
        && let Some(complete) = session.start_portal(portal, row_limit, is_alone).await?
    {
        return Ok(Executed::Complete(complete));
    }
    let shared = session.shared.clone();
    match &mut portal.state {
        State::Open(cursor) => {
            let formats = Formats::new(&portal.formats, cursor.columns.len())?;
            let transaction = session.transaction();
            let sent = send_rows(cursor, &formats, row_limit, outbox, (&*shared, transaction.as_deref()));
            let (count, is_at_end) = sent.await?;
            if is_at_end {
                Ok(Executed::Complete(cursor.tag.complete(count)))
            } else {
                Ok(Executed::Suspended)
            }
        }
        // A portal with rows stays open at its end; a finished command cannot be run twice.
        State::Done(Complete::Empty) => Ok(Executed::Complete(Complete::Empty)),
        State::Done(_) | State::Ready => Err(SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "portal cannot be run anymore",
        )
        .into()),
    }
}

/// Parameter values as Bind gives them, in the types the statement was bound with.
fn parameters(
    bind: &Bind,
    statement: &PreparedStatement,
    session: &dyn SessionView,
    encoding: Encoding,
) -> SqlResult<Arc<[Datum]>> {
    let count = bind.parameters.len();
    let formats = &bind.parameter_formats;
    if formats.len() > 1 && formats.len() != count {
        return Err(violation(format!(
            "bind message has {} parameter formats but {count} parameters",
            formats.len()
        )));
    }
    let types = statement.parameters();
    if count != types.len() {
        return Err(violation(format!(
            "bind message supplies {count} parameters, but prepared statement \"{}\" requires {}",
            bind.statement,
            types.len()
        )));
    }
    let value = |(position, (value, ty)): (usize, (&Option<bytes::Bytes>, &Type))| {
        let Some(bytes) = value else { return Ok(Datum::Null) };
        let format = formats
            .get(if formats.len() > 1 { position } else { 0 })
            .copied()
            .unwrap_or(0);
        match format {
            0 => encoding
                .decode(bytes)
                .and_then(|text| types::input(*ty, &text, session)),
            1 => types::binary_input(*ty, bytes, session),
            code => Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unsupported format code: {code}"),
            )),
        }
        .map_err(|error| {
            let text = encoding.decode(bytes).ok().filter(|_| format == 0);
            error.within(parameter_context(&bind.portal, position, text.as_deref()))
        })
    };
    bind.parameters.iter().zip(types).enumerate().map(value).collect()
}

/// `unnamed portal parameter $1 = '…'`, as PostgreSQL explains a bad parameter.
fn parameter_context(portal: &str, position: usize, text: Option<&str>) -> String {
    let parameter = match portal {
        "" => format!("unnamed portal parameter ${}", position + 1),
        name => format!("portal \"{name}\" parameter ${}", position + 1),
    };
    match text {
        Some(text) if text.len() <= 64 => format!("{parameter} = '{text}'"),
        _ => parameter,
    }
}
