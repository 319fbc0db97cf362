//! What the statements of functions and triggers may do with their session.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use planner::eval::SessionFacts;
use planner::modify::DeferredMark;
use planner::parse::command::{Command, Direction, Scope, SetValue};
use planner::routine::{self, Calls, RoutineCall, RoutineHost, Subtransaction};
use planner::session::CursorInfo;
use planner::statement::{Execution, Parsed, ResultColumn, StatementContext, Tag, Verb};
use planner::types::function::CallTypes;
use planner::{SqlError, SqlResult, SqlState, Type, parse};
use storage::{Datum, Row};
use txn::{Transaction, TransactionOptions};

use super::calls::services;
use super::lent::Lent;
use super::notify::{self, Pending};
use super::rows::text;
use super::settings::{self, FunctionScope, Values};
use super::shared::Shared;
use super::variables::{joined, show_columns};

/// Most calls that block their thread inside of each other.
const BLOCKING_DEPTH_MAX: u32 = 32;

/// What a session keeps for its functions.
#[derive(Default)]
pub struct Hosted {
    pub(super) me: OnceLock<Weak<Shared>>,
    /// Given to every statement.
    pub(super) calls: Calls,
    /// Whether a function has changed definitions since the session last looked.
    pub(super) has_defined: AtomicBool,
    pub(super) cursors: Lent,
    /// The last [`RoutineHost::settings_stamp`], and what it is of.
    stamp: Mutex<Option<(Arc<Values>, u64)>>,
    blocking_depth: AtomicU32,
}

/// Restores the role and the settings when a function ends.
struct InFunction(Arc<Shared>, FunctionScope);

impl Drop for InFunction {
    fn drop(&mut self) {
        self.0.settings.lock().leave_function(&self.1);
    }
}

/// Counts a blocking call until it is dropped.
struct Blocking<'a>(&'a AtomicU32);

impl Drop for Blocking<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

struct Marks {
    shared: Arc<Shared>,
    /// Savepoints and subtransactions around it.
    depth: usize,
    pending_count: usize,
    advisory_count: usize,
    deferred: DeferredMark,
}

impl Subtransaction for Marks {
    fn release(self: Box<Self>) {
        self.shared.settings.lock().release(self.depth);
        self.shared.hosted.cursors.release(self.depth);
    }

    fn roll_back(self: Box<Self>) -> BoxFuture<'static, ()> {
        let shared = self.shared.clone();
        shared.settings.lock().rollback_to(self.depth);
        shared.hosted.cursors.roll_back(self.depth);
        shared.pending.lock().truncate(self.pending_count);
        shared.deferred.lock().roll_back_to(&self.deferred);
        let advisory_count = self.advisory_count;
        self.release();
        Box::pin(async move {
            if let Some(services) = shared.services.upgrade() {
                services
                    .registry
                    .advisory
                    .roll_back_to(&services, shared.identity.id, advisory_count)
                    .await;
            }
        })
    }
}

impl RoutineHost for Shared {
    fn settings_stamp(&self) -> u64 {
        let (settings, mut stamp) = (self.settings.lock(), self.hosted.stamp.lock());
        let values = settings.current();
        if let Some((_, known)) = stamp.as_ref().filter(|(of, _)| Arc::ptr_eq(of, values)) {
            return *known;
        }
        let mut hasher = DefaultHasher::new();
        (values.roles.current(), values.meaning()).hash(&mut hasher);
        stamp.insert((values.clone(), hasher.finish())).1
    }

    fn is_read_only(&self) -> bool {
        match &*self.characteristics.lock() {
            Some(current) => current.is_read_only,
            None => self.settings.lock().current().defaults.is_read_only,
        }
    }

    fn transaction(&self) -> Option<Arc<Transaction>> {
        self.transaction.lock().upgrade()
    }

    fn note_defined(&self) {
        self.hosted.has_defined.store(true, Ordering::Relaxed);
    }

    fn enter_function(&self, owner: Option<u32>, settings: &[(String, String)]) -> SqlResult<Box<dyn Send + Sync>> {
        let catalog = self.catalog.lock().clone();
        let scope = self.settings.lock().enter_function(owner, settings, &catalog)?;
        Ok(Box::new(InFunction(self.me(), scope)))
    }

    fn begin_subtransaction(&self) -> Box<dyn Subtransaction> {
        let depth = {
            let mut settings = self.settings.lock();
            settings.begin_once();
            settings.mark();
            settings.depth() - 1
        };
        Box::new(Marks {
            shared: self.me(),
            depth,
            pending_count: self.pending.lock().len(),
            advisory_count: self
                .services
                .upgrade()
                .map_or(0, |services| services.registry.advisory.mark(self.identity.id)),
            deferred: self.deferred.lock().mark(),
        })
    }

    fn run_utility<'a>(
        &'a self,
        context: &'a StatementContext,
        statement: &'a Parsed,
        types: &'a [Type],
    ) -> BoxFuture<'a, SqlResult<Execution>> {
        Box::pin(async move {
            let planner = &services(self)?.planner;
            let parse::Statement::Command(command) = &*statement.ast else {
                let types: Vec<u32> = types.iter().map(|ty| ty.oid).collect();
                return planner
                    .execute(context, &planner.prepare(&context.catalog, self, statement, &types)?)
                    .await;
            };
            match &**command {
                Command::Do { body, language } => {
                    routine::run_block(planner, context, body, language.as_deref()).await?
                }
                Command::SetConstraints { names, is_deferred } => {
                    planner.set_constraints(context, names.as_deref(), *is_deferred).await?
                }
                Command::Show(Some(name)) => {
                    let value = self.show(name).ok_or_else(|| settings::unrecognized(name))?;
                    return Ok(Execution::Ready {
                        columns: show_columns(Some(name)),
                        rows: vec![vec![text(value)]],
                        verb: Verb::Show,
                    });
                }
                Command::Fetch {
                    cursor,
                    direction,
                    is_move: false,
                } => {
                    let (columns, rows) = self.fetch(cursor, *direction)?;
                    return Ok(Execution::Ready {
                        columns,
                        rows,
                        verb: Verb::Select,
                    });
                }
                other => self.run_command(other, statement)?,
            }
            Ok(Execution::Done(Tag::Text("")))
        })
    }

    fn open_cursor(&self, info: CursorInfo, columns: Arc<[ResultColumn]>, rows: Vec<Row>) -> SqlResult<String> {
        let depth = self.settings.lock().depth();
        self.hosted.cursors.open(&self.cursors, info, (columns, rows), depth)
    }

    fn fetch(&self, cursor: &str, direction: Direction) -> SqlResult<(Arc<[ResultColumn]>, Vec<Row>)> {
        self.hosted.cursors.fetch(cursor, direction)
    }

    fn close_cursor(&self, cursor: &str) -> SqlResult<()> {
        self.hosted.cursors.close(cursor)
    }
}

impl Shared {
    fn me(&self) -> Arc<Shared> {
        self.hosted
            .me
            .get()
            .and_then(Weak::upgrade)
            .expect("a session runs the function")
    }

    /// Runs a command of a function that returns no rows and waits for nothing.
    fn run_command(&self, command: &Command, statement: &Parsed) -> SqlResult<()> {
        let set = |name: &str, value: Option<&str>, scope: Scope| {
            self.set_setting(name, value, scope == Scope::Local).map(drop)
        };
        let pending = match command {
            Command::Set {
                value: SetValue::Current,
                ..
            } => return Ok(()),
            Command::Set {
                name,
                value: SetValue::Default,
                scope,
            } => return set(name, None, *scope),
            Command::Set {
                name,
                value: SetValue::List(values),
                scope,
            } => return set(name, Some(&joined(name, values)?), *scope),
            Command::SetRole(role, scope) => return set("role", Some(role.as_deref().unwrap_or("none")), *scope),
            Command::SetAuthorization(role, scope) => return set("session_authorization", role.as_deref(), *scope),
            Command::Reset(Some(name)) => return set(name, None, Scope::Session),
            Command::SetTransaction(modes) => return self.change_modes_in_query(modes),
            Command::Fetch { cursor, direction, .. } => return self.fetch(cursor, *direction).map(drop),
            Command::Close(Some(cursor)) => return self.close_cursor(cursor),
            Command::Listen(channel) => Pending::Listen(channel.clone()),
            Command::Unlisten(channel) => channel.clone().map_or(Pending::UnlistenAll, Pending::Unlisten),
            Command::Notify { channel, payload } => {
                notify::check(channel, payload)?;
                Pending::Notify(channel.clone(), payload.clone())
            }
            _ => {
                let verb = statement
                    .text
                    .split_whitespace()
                    .next()
                    .unwrap_or_default()
                    .to_uppercase();
                return Err(SqlError::unsupported(format!("this {verb} in a function")));
            }
        };
        self.pending.lock().push(pending);
        Ok(())
    }

    /// Calls a user's function on this thread. One that runs no query seldom has to wait.
    pub(super) fn call_blocking(&self, routine: u32, types: CallTypes<'_>, args: &[Datum]) -> SqlResult<Datum> {
        let (depth, _counted) = (
            self.hosted.blocking_depth.fetch_add(1, Ordering::Relaxed),
            Blocking(&self.hosted.blocking_depth),
        );
        if depth >= BLOCKING_DEPTH_MAX {
            return Err(parse::too_deep());
        }
        let planner = &services(self)?.planner;
        // The value of a parameter is checked against its domain before its statement has a transaction.
        let alone = || {
            Arc::new(planner.node.begin(TransactionOptions {
                read_only: true,
                ..TransactionOptions::default()
            }))
        };
        let context = StatementContext {
            transaction: RoutineHost::transaction(self)
                .filter(|open| open.is_usable())
                .unwrap_or_else(alone),
            catalog: self.catalog.lock().clone(),
            session: self.me(),
            parameters: Arc::default(),
            cancel: self.cancel.lock().clone(),
            calls: self.hosted.calls.clone(),
        };
        let mut work = Box::pin(routine::run(
            planner,
            &context,
            RoutineCall {
                routine,
                types: types.args.to_vec(),
                args: args.to_vec(),
                result: types.result,
            },
        ));
        let rows = match (&mut work).now_or_never() {
            Some(rows) => rows,
            None if tokio::runtime::Handle::try_current().is_err() => futures::executor::block_on(work),
            None => {
                let (deadline, cancel) = (*self.deadline.lock(), &context.cancel);
                let cancelled = |why: &str| {
                    Err(SqlError::new(
                        SqlState::QUERY_CANCELED,
                        format!("canceling statement due to {why}"),
                    ))
                };
                super::admission::block_on(async {
                    tokio::select! {
                        rows = work => rows,
                        () = cancel.cancelled() => cancelled("user request"),
                        () = crate::connection::guard::timeout(deadline) => cancelled("statement timeout"),
                    }
                })
            }
        };
        Ok(rows?.pop().and_then(|mut row| row.pop()).unwrap_or(Datum::Null))
    }
}
