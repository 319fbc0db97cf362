//! Caller: runs the statements of one call inside of the statement that made it (F2).

use std::sync::Arc;

use futures::StreamExt;
use storage::{Datum, Row};
use txn::Suspended;

use super::calls::{EndRequest, Site};
use super::host::host;
use crate::Executor;
use crate::bind::{BoundStatement, VariableUse, Variables};
use crate::eval::Program;
use crate::parse::Statement;
use crate::parse::command::Command;
use crate::parse::ddl::Ddl;
use crate::relational::RowBatches;
use crate::statement::{DataStatement, Execution, Parsed, ResultColumn, StatementContext, Tag, Verb};
use crate::{SqlError, SqlResult, SqlState, Type, types};

/// A statement of a body, ready to run.
pub(super) struct Plan {
    pub(super) action: Action,
    /// What its parameters stand for, after those that it has of its own.
    pub(super) uses: Vec<VariableUse>,
    /// Its name, if it may change something.
    writes: Option<&'static str>,
    /// The type of its rows as records.
    row_type: Type,
    /// Whether it is one expression that reads no table by itself.
    pub(super) is_plain: bool,
}

#[allow(clippy::large_enum_variant, reason = "always behind an Arc")]
pub(super) enum Action {
    /// An expression whose parameters are the variables themselves.
    Evaluate(Program),
    Data(DataStatement),
    /// Any other statement, which is bound when it runs: the types of its parameters, and the variables that its query sees.
    Utility(Vec<Type>, Option<Arc<Variables>>),
}

/// Which rows of a statement are wanted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Take {
    /// So many. A query is stopped then.
    First(usize),
    All,
    /// None, but their number.
    Count,
    /// All, as they are asked for.
    Stream,
}

/// What a statement gave.
pub(super) struct Outcome {
    /// `None` if it returns no rows.
    pub(super) columns: Option<Arc<[ResultColumn]>>,
    pub(super) row_type: Type,
    pub(super) rows: Vec<Row>,
    /// Of [`Take::Stream`]: the rows to come, and the snapshot that they are read at.
    pub(super) rest: Option<(parking_lot::Mutex<RowBatches>, Suspended)>,
    /// Rows that it returned or changed.
    pub(super) count: u64,
    /// `None` for a utility statement.
    pub(super) verb: Option<Verb>,
}

pub(super) struct Caller {
    pub(super) executor: Arc<Executor>,
    /// What the statements run in. Its catalog and transaction follow the session's.
    pub(super) context: StatementContext,
    is_volatile: bool,
    /// The calling statement, once another one has run.
    outer: Option<Suspended>,
}

pub(super) fn row_type(columns: &[ResultColumn]) -> Type {
    types::shape::record_type(columns.iter().map(|column| (column.name.clone(), column.ty)).collect())
}

impl Plan {
    pub(super) fn new(statement: &Parsed, action: Action, uses: Vec<VariableUse>) -> Plan {
        let (columns, writes) = match (&action, &*statement.ast) {
            (Action::Data(data), tree) => (data.columns.as_deref(), tree.writes()),
            (_, Statement::Ddl(ddl)) => (None, Some(ddl.tag())),
            (_, tree) => (None, tree.writes()),
        };
        Plan {
            row_type: columns.map_or(Type::RECORD, row_type),
            action,
            uses,
            writes,
            is_plain: false,
        }
    }

    pub(super) fn of_bound(statement: &Parsed, bound: BoundStatement, uses: Vec<VariableUse>) -> Plan {
        Plan::new(statement, Action::Data(DataStatement::of(bound)), uses)
    }
}

impl Outcome {
    /// The types of its columns.
    pub(super) fn types(&self) -> impl Iterator<Item = Type> {
        self.columns
            .iter()
            .flat_map(|columns| columns.iter().map(|column| column.ty))
    }

    /// The next batch of [`Take::Stream`]; empty at the end.
    pub(super) async fn more(&mut self) -> SqlResult<Vec<Row>> {
        while let Some((batches, snapshot)) = &mut self.rest {
            snapshot.resume();
            match batches.get_mut().next().await.transpose()? {
                Some(rows) if rows.is_empty() => {}
                Some(rows) => return Ok(rows),
                None => self.rest = None,
            }
        }
        Ok(Vec::new())
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        self.outer.iter().for_each(Suspended::resume);
    }
}

impl Caller {
    pub(super) fn new(executor: Arc<Executor>, context: StatementContext, is_volatile: bool) -> Caller {
        Caller {
            executor,
            context,
            is_volatile,
            outer: None,
        }
    }

    /// Whether the call may end its transaction.
    pub(super) fn may_commit(&self) -> bool {
        self.context.calls.ender.is_some()
    }

    /// Takes over the session's catalog, or a newer one that others have committed. Says whether that is another one.
    pub(super) async fn refresh(&mut self) -> SqlResult<bool> {
        let session = &self.context.session;
        let mut catalog = session.catalog().unwrap_or_else(|| self.context.catalog.clone());
        if self.is_volatile && catalog.version < self.executor.node.newest_registry_version() {
            catalog = match catalog.is_private {
                true => {
                    self.executor
                        .catalog_within(&self.context.transaction, &catalog)
                        .await?
                }
                false => self.executor.catalog().await?,
            };
            session.see(&catalog);
        }
        let is_other = !Arc::ptr_eq(&catalog, &self.context.catalog);
        self.context.catalog = catalog;
        Ok(is_other)
    }

    /// After an error that definitions of another node may explain: whether there are any that were not known.
    pub(super) async fn finds_newer_catalog(&mut self) -> bool {
        let known = self.context.catalog.version;
        self.is_volatile
            && self
                .executor
                .newest_catalog()
                .await
                .is_ok_and(|newest| newest.version > known)
    }

    /// Remembers the calling statement. A CALL or DO that may commit has nothing to go back to.
    pub(super) fn suspend(&mut self) {
        if self.outer.is_none() && !self.may_commit() {
            self.outer = Some(self.context.transaction.suspend());
        }
    }

    /// Runs a statement; `None` if it was undone, and has to be planned and run again. `may_commit` is passed on to CALL and DO.
    pub(super) async fn run(
        &mut self,
        (statement, plan): (&Parsed, &Plan),
        parameters: Arc<[Datum]>,
        take: Take,
        (site, may_commit): (Option<Arc<Site>>, bool),
    ) -> SqlResult<Option<Outcome>> {
        self.check_writes(statement, plan)?;
        self.suspend();
        let transaction = self.context.transaction.clone();
        if let Action::Data(data) = &plan.action {
            transaction.await_tables(&data.tables).await?;
            if !data.tables.is_empty() && self.refresh().await? {
                return Ok(None);
            }
        }
        if self.is_volatile {
            transaction.begin_nested()?;
        }

        let is_call = match &*statement.ast {
            Statement::Command(command) => matches!(**command, Command::Do { .. }),
            _ => matches!(&plan.action, Action::Data(data) if data.is_call()),
        };
        let mut calls = self.context.calls.clone();
        (calls.site, calls.ender) = (site.or(calls.site), calls.ender.filter(|_| may_commit && is_call));
        let mut context = StatementContext {
            transaction,
            catalog: self.context.catalog.clone(),
            session: self.context.session.clone(),
            cancel: self.context.cancel.clone(),
            parameters,
            calls,
        };
        let outcome = match &plan.action {
            Action::Evaluate(_) => unreachable!("the interpreter evaluates it"),
            Action::Data(data) => self.run_data(&context, (plan, data), take).await,
            Action::Utility(types, variables) => {
                context.calls.variables.clone_from(variables);
                Box::pin(self.run_utility(&context, statement, types)).await.map(Some)
            }
        };
        if is_call {
            self.follow_transaction();
        }
        outcome
    }

    fn check_writes(&self, statement: &Parsed, plan: &Plan) -> SqlResult<()> {
        let Some(verb) = plan.writes else { return Ok(()) };
        if !self.is_volatile {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("{verb} is not allowed in a non-volatile function"),
            ));
        }
        if self.context.session.host().is_some_and(|host| host.is_read_only()) && statement.ast.writes().is_some() {
            return Err(SqlError::new(
                SqlState::READ_ONLY_SQL_TRANSACTION,
                format!("cannot execute {verb} in a read-only transaction"),
            ));
        }
        Ok(())
    }

    /// As the session does for its own statements, undoes one that met a newer definition or has to read its own additions.
    async fn run_data(
        &mut self,
        context: &StatementContext,
        (plan, data): (&Plan, &DataStatement),
        take: Take,
    ) -> SqlResult<Option<Outcome>> {
        let (transaction, deferred) = (&context.transaction, context.session.deferred());
        let marks = (self.is_volatile && !data.tables.is_empty())
            .then(|| (transaction.savepoint(), deferred.map(|deferred| deferred.lock().mark())));
        let work = async {
            let execution = self.executor.execute(context, data).await?;
            gather(context, execution, plan.row_type, take).await
        };
        let result = data.depth.poll(work).await;
        let Some((mark, deferred_mark)) = marks else {
            return result.map(Some);
        };
        let is_refused = result.as_ref().is_err_and(|error| {
            error.code() == SqlState::SERIALIZATION_FAILURE && !crate::modify::writer::is_moved_away(error)
        });
        let is_undone = is_refused
            && (transaction.take_restart() || self.finds_newer_catalog().await)
            && transaction.undo(mark).is_ok();
        transaction.forget(mark);
        if !is_undone {
            return result.map(Some);
        }
        if let Some((deferred, mark)) = deferred.zip(deferred_mark) {
            deferred.lock().roll_back_to(&mark);
        }
        context.session.see(&context.catalog);
        Ok(None)
    }

    async fn run_utility(
        &mut self,
        context: &StatementContext,
        statement: &Parsed,
        types: &[Type],
    ) -> SqlResult<Outcome> {
        if self.is_volatile {
            context.transaction.draw_snapshot().await?;
        }
        let execution = match &*statement.ast {
            Statement::Ddl(command) => self.define(context, statement, command, types).await?,
            _ => host(context)?.run_utility(context, statement, types).await?,
        };
        let mut outcome = gather(context, execution, Type::RECORD, Take::All).await?;
        (outcome.row_type, outcome.verb) = (outcome.columns.as_deref().map_or(Type::RECORD, row_type), None);
        Ok(outcome)
    }

    async fn define(
        &self,
        context: &StatementContext,
        statement: &Parsed,
        command: &Ddl,
        types: &[Type],
    ) -> SqlResult<Execution> {
        if let Some(what) = command.forbidden_in_block() {
            return Err(SqlError::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                format!("{what} cannot be executed from a function"),
            ));
        }
        let host = host(context)?;
        context.transaction.plan_for(&[].into());
        let work = (self.executor.extensions.define)(&self.executor, context, statement, command, types);
        let execution = planner_binder::depth::Depth::of_text(&statement.text).poll(work).await;
        context.session.see(&context.catalog);
        if let Ok(Execution::Defined(_)) = execution {
            host.note_defined();
            context.session.see(
                &self
                    .executor
                    .catalog_within(&context.transaction, &context.catalog)
                    .await?,
            );
        }
        execution
    }

    /// COMMIT or ROLLBACK.
    pub(super) async fn end_transaction(&mut self, commits: bool, chain: bool) -> SqlResult<()> {
        let refused = || {
            SqlError::new(
                SqlState::INVALID_TRANSACTION_TERMINATION,
                "invalid transaction termination",
            )
        };
        let (reply, answer) = tokio::sync::oneshot::channel();
        let ender = self.context.calls.ender.as_ref().ok_or_else(refused)?;
        ender
            .send(EndRequest { commits, chain, reply })
            .await
            .map_err(|_| refused())?;
        let result = answer.await.map_err(|_| refused())?;
        self.follow_transaction();
        result
    }

    fn follow_transaction(&mut self) {
        if let Some(transaction) = self
            .context
            .session
            .host()
            .filter(|_| self.may_commit())
            .and_then(|host| host.transaction())
        {
            self.context.transaction = transaction;
        }
    }
}

async fn gather(context: &StatementContext, execution: Execution, row_type: Type, take: Take) -> SqlResult<Outcome> {
    let mut outcome = Outcome {
        columns: None,
        row_type,
        rows: Vec::new(),
        rest: None,
        count: 0,
        verb: None,
    };
    match execution {
        Execution::Done(Tag::Count(verb, count)) | Execution::Defined(Tag::Count(verb, count)) => {
            (outcome.verb, outcome.count) = (Some(verb), count)
        }
        Execution::Done(Tag::Text(_)) | Execution::Defined(Tag::Text(_)) => {}
        Execution::Ready { columns, rows, verb } => {
            (outcome.columns, outcome.verb, outcome.count, outcome.rows) =
                (Some(columns), Some(verb), rows.len() as u64, rows);
        }
        Execution::Rows {
            columns,
            mut rows,
            verb,
        } => {
            (outcome.columns, outcome.verb) = (Some(columns), Some(verb));
            while let Some(batch) = rows.next().await.transpose()? {
                outcome.count += batch.len() as u64;
                if take != Take::Count {
                    outcome.rows.extend(batch);
                }
                match take {
                    Take::First(count) if outcome.rows.len() >= count => break,
                    // A query cannot be run again once the loop has some of its rows.
                    Take::Stream if !context.transaction.may_restart() => {
                        outcome.rest = Some((rows.into(), context.transaction.suspend()));
                        break;
                    }
                    _ => {}
                }
            }
        }
    }
    Ok(outcome)
}
