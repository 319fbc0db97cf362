//! The PL/pgSQL interpreter: runs the instructions of [`crate::parse::plpgsql`] over the variables of one call.
//!
//! An expression that reads no table is evaluated directly over the variables. Everything else is a statement with parameters,
//! planned when it first runs and kept in the call's [`Instance`].

mod cursors;
mod loops;
mod raise;
mod result;
mod statements;
mod variables;

use std::sync::Arc;

use storage::{Datum, Row};
use txn::SavepointMark;

use self::loops::Loop;
use super::caller::{Caller, Take};
use super::host::{Subtransaction, host};
use super::instance::{Declared, Instance};
use crate::breath::Breath;
use crate::catalog::{Catalog, Routine};
use crate::parse::plpgsql::{self, Address, Handler, Instruction, Op, Program, Returns, Signature, VariableId};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

/// One call.
pub(super) struct Frame<'p> {
    caller: Caller,
    instance: Arc<Instance>,
    program: &'p Arc<Program>,
    /// By variable; transition tables follow those of the program.
    values: Vec<Datum>,
    /// The type of each value, which for a record changes with it.
    types: Vec<Type>,
    declared: Vec<Declared>,
    tables: Vec<(String, VariableId)>,
    scopes: Vec<Scope<'p>>,
    /// The instruction that is running.
    at: &'p Instruction,
    found: VariableId,
    row_count: u64,
    /// The type of the result, or of one row of it, and the rows of a set so far.
    result: Declared,
    rows: Vec<Row>,
    /// Lets a loop be cancelled, from the first jump on.
    breath: Option<Breath>,
}

/// A block or a FOR loop that is running.
enum Scope<'p> {
    Block,
    /// A block with handlers, and what to go back to.
    Guarded {
        handlers: &'p [Handler],
        mark: SavepointMark,
        session: Box<dyn Subtransaction>,
        catalog: Arc<Catalog>,
    },
    /// A handler, and its error.
    Handling(SqlError),
    Loop(Loop),
}

/// Where to go on after an instruction.
enum Flow {
    Next,
    Jump(Address),
    Return(Option<(Datum, Type)>),
}

/// Compiles the body of a routine.
///
/// # Errors
/// 42601 and others, with a position in the body.
pub fn compile(routine: &Routine) -> SqlResult<Program> {
    let has_outputs = routine.args.iter().any(|arg| arg.mode.is_output());
    let returns = match (routine.is_set, has_outputs, routine.returns.oid) {
        _ if routine.traits.is_procedure && routine.id != 0 => Returns::Procedure,
        (true, true, _) => Returns::SetOfOutputs,
        (true, false, _) => Returns::Set,
        (false, true, _) => Returns::Outputs,
        (false, false, oid::VOID) => Returns::Void,
        (false, false, oid::TRIGGER) => Returns::Trigger,
        (false, false, _) => Returns::Value,
    };
    let parameters = routine.args.iter().map(|arg| arg.name.as_deref()).collect();
    plpgsql::compile(
        routine.source(),
        &Signature {
            name: &routine.name,
            parameters,
            returns,
        },
    )
}

/// A line of the context of an error.
pub(super) fn place(function: &str, line: u32, statement: &str) -> String {
    match statement {
        "" => format!("PL/pgSQL function {function} line {line} during statement block local variable initialization"),
        _ => format!("PL/pgSQL function {function} line {line} at {statement}"),
    }
}

impl<'p> Frame<'p> {
    pub(super) fn new(caller: Caller, instance: Arc<Instance>, program: &'p Arc<Program>) -> Frame<'p> {
        let count = program.variables.len();
        let mut frame = Frame {
            found: VariableId(instance.routine.args.len()),
            values: vec![Datum::Null; count],
            types: vec![Type::UNKNOWN; count],
            declared: vec![Type::UNKNOWN.into(); count],
            tables: Vec::new(),
            scopes: Vec::new(),
            at: &program.instructions[0],
            row_count: 0,
            result: Type::VOID.into(),
            rows: Vec::new(),
            breath: None,
            caller,
            instance,
            program,
        };
        frame.give(frame.found, Type::BOOL.into(), Datum::Bool(false));
        frame
    }

    fn place(&self) -> String {
        place(&self.instance.name, self.at.line, self.at.statement)
    }

    /// Runs the body. Gives what RETURN gave, if one was reached.
    async fn run(&mut self) -> SqlResult<Option<Option<(Datum, Type)>>> {
        let mut next = 0;
        while let Some(instruction) = self.program.instructions.get(next) {
            self.at = instruction;
            next = match self.step(&instruction.op).await {
                Ok(Flow::Next) => next + 1,
                Ok(Flow::Jump(to)) => to.0,
                Ok(Flow::Return(value)) => {
                    self.leave(0);
                    return Ok(Some(value));
                }
                Err(error) => Box::pin(self.catch(error)).await?.0,
            };
        }
        Ok(None)
    }

    /// The instructions of tight loops. The others are boxed, so that these need no room for their state.
    async fn step(&mut self, op: &'p Op) -> SqlResult<Flow> {
        match op {
            Op::Jump { to, depth } => {
                self.leave(*depth);
                self.breath
                    .get_or_insert_with(|| Breath::new(&self.caller.context.cancel))
                    .after_row()
                    .await?;
                return Ok(Flow::Jump(*to));
            }
            Op::JumpUnless { condition, to } if !self.is_true(*condition).await? => return Ok(Flow::Jump(*to)),
            Op::JumpUnless { .. } => {}
            Op::Assign { target, value } => {
                let (value, ty) = self.value(*value).await?;
                self.assign(target, value, ty)?;
            }
            Op::AssignElement {
                variable,
                index,
                value,
                general,
            } => self.assign_element(*variable, [*index, *value, *general]).await?,
            Op::Next { targets, end } if !self.next_round(targets).await? => return Ok(Flow::Jump(*end)),
            Op::Next { .. } => {}
            Op::Declare(variable) => self.declare(*variable).await?,
            Op::Enter(handlers) => self.enter(handlers)?,
            Op::Return(None) => return Ok(Flow::Return(None)),
            Op::Return(Some(value)) => return Ok(Flow::Return(Some(self.value(*value).await?))),
            Op::Execute { source, into } => Box::pin(self.execute(source, into.as_ref())).await?,
            other => Box::pin(self.other_step(other)).await?,
        }
        Ok(Flow::Next)
    }

    async fn other_step(&mut self, op: &'p Op) -> SqlResult<()> {
        match op {
            Op::Caught(state) => self.show_caught(*state),
            Op::Count {
                from,
                to,
                step,
                is_reverse,
            } => self.begin_count([*from, *to], *step, *is_reverse).await?,
            Op::Rows(source) => self.begin_rows(source).await?,
            Op::CursorRows(cursor) => self.begin_cursor_rows(*cursor)?,
            Op::Elements { array, slice } => self.begin_elements(*array, *slice).await?,
            Op::CaseNotFound => {
                return Err(SqlError::new(SqlState::CASE_NOT_FOUND, "case not found")
                    .hint("CASE statement is missing ELSE part."));
            }
            Op::Perform(query) => {
                let outcome = self.query(*query, Take::Count).await?;
                self.count_rows(outcome.count);
            }
            Op::ReturnNext(value) => self.return_next(*value).await?,
            Op::ReturnQuery(source) => self.return_query(source).await?,
            Op::Raise(raise) => self.raise(raise).await?,
            Op::Reraise => return Err(self.caught("RAISE without parameters")?.clone()),
            Op::Assert { condition, message } => self.assert(*condition, *message).await?,
            Op::Diagnostics { is_stacked, items } => self.diagnostics(*is_stacked, items)?,
            Op::Open { cursor, source, scroll } => self.open(*cursor, source, *scroll).await?,
            Op::Fetch {
                cursor,
                direction,
                count,
                targets,
            } => self.fetch(*cursor, (*direction, count), targets).await?,
            Op::Close(cursor) => host(&self.caller.context)?.close_cursor(&self.cursor_name(*cursor)?)?,
            Op::End { commits, chain } => self.end_transaction(*commits, *chain).await?,
            Op::Jump { .. }
            | Op::JumpUnless { .. }
            | Op::Assign { .. }
            | Op::AssignElement { .. }
            | Op::Next { .. }
            | Op::Declare(_)
            | Op::Enter(_)
            | Op::Return(_)
            | Op::Execute { .. } => unreachable!("step runs {op:?}"),
        }
        Ok(())
    }

    /// Sets FOUND and ROW_COUNT.
    fn count_rows(&mut self, count: u64) {
        (self.row_count, self.values[self.found.0]) = (count, Datum::Bool(count > 0));
    }

    fn enter(&mut self, handlers: &'p [Handler]) -> SqlResult<()> {
        let context = &self.caller.context;
        self.scopes.push(match handlers {
            [] => Scope::Block,
            _ => Scope::Guarded {
                handlers,
                session: host(context)?.begin_subtransaction(),
                mark: context.transaction.savepoint(),
                catalog: context.session.catalog().unwrap_or_else(|| context.catalog.clone()),
            },
        });
        Ok(())
    }

    fn is_in_subtransaction(&self) -> bool {
        self.scopes.iter().any(|scope| matches!(scope, Scope::Guarded { .. }))
    }

    /// Ends the innermost scopes until so many are left.
    #[inline]
    fn leave(&mut self, depth: usize) {
        while self.scopes.len() > depth {
            match self.scopes.pop() {
                Some(Scope::Guarded { mark, session, .. }) => {
                    self.caller.context.transaction.forget(mark);
                    session.release();
                }
                Some(Scope::Loop(ended)) => self.end_loop(ended),
                _ => {}
            }
        }
    }

    /// Undoes blocks up to the one that handles an error, and gives the handler's first instruction.
    async fn catch(&mut self, mut error: SqlError) -> SqlResult<Address> {
        if !matches!(self.at.op, Op::Reraise) || error.fields().context.is_none() {
            error = error.with_position(|_| None).within(self.place());
        }
        while let Some(scope) = self.scopes.pop() {
            let Scope::Guarded {
                handlers,
                mark,
                session,
                catalog,
            } = scope
            else {
                continue;
            };
            let Some(handler) = handlers.iter().find(|handler| raise::handles(handler, error.code())) else {
                self.caller.context.transaction.forget(mark);
                session.release();
                continue;
            };
            let transaction = self.caller.context.transaction.clone();
            // A transaction that was ended by a deadlock or a lost leader cannot go on.
            if transaction.rollback_to(mark).await.is_err() || !transaction.is_usable() {
                session.release();
                continue;
            }
            transaction.forget(mark);
            session.roll_back().await;
            self.caller.context.session.see(&catalog);
            self.renew().await?;
            self.scopes.push(Scope::Handling(error));
            return Ok(handler.start);
        }
        Err(error)
    }

    /// Follows what a statement has changed of the catalog and the settings.
    async fn renew(&mut self) -> SqlResult<()> {
        self.caller.refresh().await?;
        self.instance.renew(&self.caller.context);
        Ok(())
    }

    async fn end_transaction(&mut self, commits: bool, chain: bool) -> SqlResult<()> {
        if self.caller.may_commit() && self.is_in_subtransaction() {
            let message = format!(
                "cannot {} while a subtransaction is active",
                if commits { "commit" } else { "roll back" }
            );
            return Err(SqlError::new(SqlState::INVALID_TRANSACTION_TERMINATION, message));
        }
        self.caller.end_transaction(commits, chain).await?;
        self.renew().await
    }
}
