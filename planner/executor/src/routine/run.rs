//! Run: the statements of a function's body, one after the other, in the transaction of the statement that calls it.

use std::collections::HashMap;
use std::sync::Arc;

use futures::StreamExt;
use parking_lot::Mutex;
use storage::Datum;
use tokio::task::JoinSet;

use crate::Executor;
use crate::bind::{Binder, BoundStatement, StatementKind};
use crate::catalog::{Catalog, Routine};
use crate::eval::SessionView;
use crate::functions::{Function, Volatility};
use crate::parse::Statement;
use crate::parse::ddl::Ddl;
use crate::statement::{DataStatement, Execution, StatementContext};
use crate::types::{is_row, oid};
use crate::{SqlError, SqlResult, SqlState, Type, parse};

/// Most calls inside of each other.
pub(super) const DEPTH_MAX: u32 = 1000;
/// Calls inside of each other that one task runs. The next is run by another, which begins with an empty stack.
const DEPTH_OF_TASK: u32 = 4;

/// A call of a user's function.
pub struct RoutineCall {
    /// The function.
    pub function: &'static Function,
    /// Types of its arguments.
    pub types: Vec<Type>,
    /// Their values.
    pub args: Vec<Datum>,
    /// Type of the result, or of one row of it.
    pub result: Type,
}

/// The calls that a statement runs in, and the plans of the bodies that were run by then.
#[derive(Clone, Default)]
pub struct Calls {
    depth: u32,
    plans: Arc<Mutex<Plans>>,
}

/// Plans by function, argument types and role: `set_config` can change the role in the middle of a statement.
type Plans = HashMap<(u32, Vec<u32>, u32), Arc<[Step<DataStatement>]>>;

impl Calls {
    /// Whether the statement is part of a function's body.
    pub fn is_in_function(&self) -> bool {
        self.depth > 0
    }
}

/// A statement of a function's body.
pub enum Step<T> {
    /// A query or a data-modifying statement, bound or planned.
    Data(T),
    /// REFRESH MATERIALIZED VIEW, which resolves its name when it runs.
    Refresh(parse::Parsed, Arc<Ddl>),
}

/// Binds the statements of a body; `origin` characters stand before it in the client's text, if it is there.
///
/// # Errors
/// What binding reports; 42P13 if they do not give what the function was declared to return.
pub fn bind_statements(
    catalog: &Catalog,
    session: &dyn SessionView,
    routine: &Routine,
    types: &[u32],
    result: Type,
    origin: Option<u32>,
) -> SqlResult<Vec<Step<BoundStatement>>> {
    let statements = routine
        .statements()
        .map_err(|error| error.shifted(origin.unwrap_or(0)))?;
    if statements.last().is_none_or(|last| as_refresh(last).is_some()) && result.oid != oid::VOID {
        let declared = crate::types::format_type(routine.returns);
        let message = format!("return type mismatch in function declared to return {declared}");
        return Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
            .detail("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING."));
    }
    let bind = |(number, statement)| {
        if let Some(refresh) = as_refresh(statement) {
            return Ok(Step::Refresh(parse::Parsed::clone(statement), refresh.clone()));
        }
        let is_last = number + 1 == statements.len();
        let mut binder = Binder::new(catalog, session, types);
        binder
            .bind_routine(routine, statement, is_last.then_some(result), origin)
            .map(Step::Data)
    };
    statements.iter().enumerate().map(bind).collect()
}

fn as_refresh(statement: &parse::Parsed) -> Option<&Arc<Ddl>> {
    match &*statement.ast {
        Statement::Ddl(command) if matches!(**command, Ddl::Refresh(_)) => Some(command),
        _ => None,
    }
}

/// Runs a call. A set is given as it is, anything else as one row of one value.
///
/// # Errors
/// What the statements raise; 54001 for too many calls inside of each other.
pub(crate) async fn run(
    executor: &Arc<Executor>,
    context: &StatementContext,
    call: RoutineCall,
) -> SqlResult<Vec<Vec<Datum>>> {
    let depth = context.calls.depth + 1;
    if depth > DEPTH_MAX {
        return Err(parse::too_deep());
    }
    let calls = Calls {
        depth,
        plans: context.calls.plans.clone(),
    };
    let body = Body {
        executor: executor.clone(),
        context: StatementContext {
            parameters: call.args.as_slice().into(),
            calls,
            ..context.clone()
        },
        call,
    };
    if !depth.is_multiple_of(DEPTH_OF_TASK) {
        return Box::pin(body.run()).await;
    }
    // Ends with whoever waits for it.
    let mut task = JoinSet::new();
    task.spawn(body.run());
    match task.join_next().await {
        Some(Ok(rows)) => rows,
        Some(Err(error)) => Err(SqlError::new(SqlState::INTERNAL_ERROR, error.to_string())),
        None => Ok(Vec::new()),
    }
}

/// A body at work.
struct Body {
    executor: Arc<Executor>,
    context: StatementContext,
    call: RoutineCall,
}

impl Body {
    async fn run(self) -> SqlResult<Vec<Vec<Datum>>> {
        let function = self.call.function;
        let routine = self.context.catalog.routines.get(&function.oid).cloned();
        let routine = routine.ok_or_else(|| {
            let message = format!("cache lookup failed for function {}", function.oid);
            SqlError::new(SqlState::INTERNAL_ERROR, message)
        })?;
        let name = routine.name.as_str();
        let during = |what: String| move || format!("SQL function \"{name}\" {what}");
        let plans = self
            .plans(&routine)
            .map_err(|error| error.context(during("during startup".into())))?;
        let mut rows = Vec::new();
        for (number, statement) in plans.iter().enumerate() {
            rows = self
                .statement(statement, number + 1 == plans.len())
                .await
                .map_err(|error| error.context(during(format!("statement {}", number + 1))))?;
        }
        Ok(self.result(rows))
    }

    fn plans(&self, routine: &Routine) -> SqlResult<Arc<[Step<DataStatement>]>> {
        let types: Vec<u32> = self.call.types.iter().map(|ty| ty.oid).collect();
        let key = (routine.id, types, self.context.session.current_user_oid());
        let known = self.context.calls.plans.lock().get(&key).cloned();
        if let Some(plans) = known {
            return Ok(plans);
        }
        let (catalog, session) = (&self.context.catalog, &*self.context.session);
        let bound = bind_statements(catalog, session, routine, &key.1, self.call.result, None)?;
        let writing_verb = |step: &Step<BoundStatement>| match step {
            Step::Data(statement) if statement.kind == StatementKind::Select => None,
            Step::Data(statement) => Some(format!("{:?}", statement.kind).to_uppercase()),
            Step::Refresh(_, command) => Some(command.tag().to_string()),
        };
        if let Some(verb) = bound.iter().find_map(writing_verb) {
            if self.call.function.volatility != Volatility::Volatile {
                let message = format!("{verb} is not allowed in a non-volatile function");
                return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
            }
            if session.setting("transaction_read_only").as_deref() == Some("on") {
                let message = format!("cannot execute {verb} in a read-only transaction");
                return Err(SqlError::new(SqlState::READ_ONLY_SQL_TRANSACTION, message));
            }
        }
        let plan = |step| match step {
            Step::Data(statement) => Step::Data(DataStatement::of(statement)),
            Step::Refresh(statement, command) => Step::Refresh(statement, command),
        };
        let plans: Arc<[Step<DataStatement>]> = bound.into_iter().map(plan).collect();
        self.context.calls.plans.lock().insert(key, plans.clone());
        Ok(plans)
    }

    async fn statement(&self, step: &Step<DataStatement>, is_last: bool) -> SqlResult<Vec<Vec<Datum>>> {
        let transaction = &self.context.transaction;
        let statement = match step {
            Step::Data(statement) => statement,
            Step::Refresh(statement, command) => {
                (self.executor.extensions.refresh)(&self.executor, &self.context, statement, command).await?;
                transaction.next_command();
                return Ok(Vec::new());
            }
        };
        transaction.await_tables(&statement.tables).await?;
        let changes_rows = statement.changes_rows();
        if changes_rows {
            transaction.next_command();
        }
        let execution = self.executor.execute(&self.context, statement).await?;
        let mut found = Vec::new();
        match execution {
            Execution::Ready { rows, .. } => found = rows,
            Execution::Rows { mut rows, .. } => {
                // Of a function that gives one value the first row is all there is to know.
                let is_enough = |found: &Vec<_>| is_last && !self.call.function.gives_rows() && !found.is_empty();
                while !is_enough(&found)
                    && let Some(batch) = rows.next().await
                {
                    found.extend(batch?);
                }
            }
            Execution::Done(_) | Execution::Defined(_) => {}
        }
        if changes_rows {
            transaction.next_command();
        }
        Ok(found)
    }

    fn result(&self, mut rows: Vec<Vec<Datum>>) -> Vec<Vec<Datum>> {
        let result = self.call.result;
        if self.call.function.gives_rows() {
            return rows;
        }
        if result.oid == oid::VOID {
            return vec![vec![Datum::Null]];
        }
        rows.truncate(1);
        let is_whole = |row: &[Datum]| matches!(row, [Datum::Record(_)]);
        vec![match rows.pop() {
            None => vec![Datum::Null],
            Some(row) if is_row(result.oid) && !is_whole(&row) => vec![Datum::Record(row.into())],
            Some(row) => row,
        }]
    }
}
