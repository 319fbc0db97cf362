//! Statement: what the front end calls. One text comes in, prepared statements and row streams go out.

use std::ops::Deref;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use planner_columnar::Columnar;
pub use planner_executor::statement::*;
use planner_executor::{Executor, Extensions};

use storage::Datum;
use txn::Node;

use crate::bind::{Binder, BoundStatement};
use crate::cached::PlanCache;
use crate::catalog::Catalog;
use crate::eval::session::FixedSession;
use crate::eval::{EvalContext, SessionView};
use crate::explain::Explain;
use crate::parse::Statement;
use crate::parse::ddl::Ddl;
use crate::relational::KeyedPlan;
use crate::session::ExecutionSession;
use crate::system::{System, lock_name};
use crate::{SqlResult, Type, ddl, parse};
use planner_binder::depth::Depth;

/// A statement bound and ready to run with parameters.
#[derive(Clone)]
pub struct Prepared {
    /// Parameter types, inferred where the client left them open.
    pub parameters: Arc<[Type]>,
    /// Result columns; `None` if the statement returns no rows.
    pub columns: Option<Arc<[ResultColumn]>>,
    /// Catalog version it was bound against; a session binds again when the catalog moved on.
    pub catalog_version: u64,
    /// Whether it may change definitions; [`Execution::Defined`] says that it did.
    pub is_ddl: bool,
    /// Whether a literal such as `'now'` was read when it was bound. The session sets this.
    pub has_read_clock: bool,
    /// The tables it was bound to, and in which version.
    tables: Arc<[(u32, u64)]>,
    pub(crate) plan: Arc<Plan>,
}

/// What a prepared statement runs.
#[allow(
    clippy::large_enum_variant,
    reason = "always behind an Arc, and nearly always the large variant"
)]
pub(crate) enum Plan {
    Data(DataStatement),
    Ddl(Parsed, Arc<Ddl>),
    Explain(Explain),
}

impl Prepared {
    /// A bound statement.
    pub(crate) fn of(bound: BoundStatement, catalog: &Catalog) -> Prepared {
        let statement = DataStatement::of(bound);
        Prepared {
            parameters: statement.parameters.clone(),
            columns: statement.columns.clone(),
            catalog_version: catalog.version,
            is_ddl: false,
            has_read_clock: false,
            tables: statement.tables.clone(),
            plan: Arc::new(Plan::Data(statement)),
        }
    }

    /// The plan of a query or data-modifying statement; `None` for any other.
    pub(crate) fn data_plan(&self) -> Option<&DataPlan> {
        match &*self.plan {
            Plan::Data(statement) => Some(&statement.plan),
            Plan::Ddl(..) | Plan::Explain(_) => None,
        }
    }

    /// Depth of a query or data-modifying statement.
    pub(crate) fn depth(&self) -> Depth {
        match &*self.plan {
            Plan::Data(statement) => statement.depth,
            Plan::Ddl(..) | Plan::Explain(_) => Depth::default(),
        }
    }

    fn new(parameters: Vec<Type>, columns: Option<Vec<ResultColumn>>, plan: Plan, catalog: &Catalog) -> Prepared {
        Prepared {
            parameters: parameters.into(),
            columns: columns.map(Arc::from),
            catalog_version: catalog.version,
            is_ddl: matches!(&plan, Plan::Ddl(_, command) if !matches!(**command, Ddl::Lock(_))),
            has_read_clock: false,
            tables: [].into(),
            plan: Arc::new(plan),
        }
    }

    /// The tables it was bound to, and in which version: what `Transaction::await_tables` wants to know before it runs.
    pub fn tables(&self) -> &Arc<[(u32, u64)]> {
        &self.tables
    }

    /// Whether running it draws a snapshot where it wants one: with READ COMMITTED it need not have one before.
    pub fn draws_snapshot(&self) -> bool {
        matches!(self.data_plan(), Some(DataPlan::Query(_) | DataPlan::Modify(..)))
    }

    /// Whether it is CALL.
    pub fn is_call(&self) -> bool {
        matches!(&*self.plan, Plan::Data(statement) if statement.is_call())
    }

    /// Whether it is a query that modifies data in its WITH.
    pub fn modifies_within(&self) -> bool {
        matches!(self.data_plan(), Some(DataPlan::Query(planned)) if planned.query.rel.modifies())
    }

    /// Whether it does nothing but read rows, so that it may as well read them as they were a moment ago.
    pub fn only_reads(&self) -> bool {
        match &*self.plan {
            Plan::Data(statement) => {
                matches!(&statement.plan, DataPlan::Query(planned) if !planned.query.rel.may_write())
            }
            Plan::Explain(explain) => explain.only_reads(),
            Plan::Ddl(..) => false,
        }
    }

    /// Whether it may be kept for other executions and sessions.
    pub fn is_cacheable(&self) -> bool {
        match &*self.plan {
            Plan::Data(_) => !self.has_read_clock,
            Plan::Ddl(..) | Plan::Explain(_) => false,
        }
    }

    /// Reads the one row a query names by its key, if that is all it does and the row can be read at once: outside of any
    /// transaction, without a snapshot (PROTOCOL.md T3). `None` means that it has to be executed.
    ///
    /// # Errors
    /// What the query's expressions raise.
    pub fn read_by_key(
        &self,
        planner: &Planner,
        session: &dyn ExecutionSession,
        parameters: &[Datum],
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        let Some(DataPlan::Query(query)) = self.data_plan() else {
            return Ok(None);
        };
        let Some(keyed) = KeyedPlan::of(query.plan(session)?).filter(KeyedPlan::is_pure) else {
            return Ok(None);
        };
        let eval = EvalContext {
            session,
            parameters,
            outer: &[],
        };
        let Some(key) = keyed.key(&eval)? else {
            return Ok(Some(Vec::new()));
        };
        let parts = keyed.parts(parameters);
        let Some(found) = planner.node.read_at_once(keyed.table(), &key, parts.as_ref())? else {
            return Ok(None);
        };
        keyed.count_scan(session);
        match found {
            None => Ok(Some(Vec::new())),
            Some(row) => Ok(Some(keyed.output(key, row, &eval)?.into_iter().collect())),
        }
    }
}

/// The planner of a node: its executor, with everything that is built on that.
pub struct Planner {
    executor: Arc<Executor>,
    /// Statements bound before.
    pub plans: PlanCache,
}

impl Deref for Planner {
    type Target = Arc<Executor>;

    fn deref(&self) -> &Arc<Executor> {
        &self.executor
    }
}

impl Planner {
    /// Opens the planner; creates the registry's first rows (database and role `cambium`, schema `public`) in a new node.
    ///
    /// # Errors
    /// What reading or writing the registry reports.
    pub fn open(node: Arc<Node>) -> BoxFuture<'static, SqlResult<Arc<Planner>>> {
        Self::start(node).boxed()
    }

    async fn start(node: Arc<Node>) -> SqlResult<Arc<Planner>> {
        planner_functions::install();
        let extensions = Extensions {
            columnar: &Columnar,
            system: &System,
            define: ddl::run,
        };
        let planner = Arc::new(Planner {
            executor: Executor::open(node, extensions).await?,
            plans: PlanCache::default(),
        });
        planner_columnar::serve(&planner);
        // A node that was away, or is new, does not know everything yet.
        planner.newest_catalog().await?;
        // Temporary objects of sessions that a crash ended. Sessions of other nodes may be alive.
        let is_alone = planner.node.is_alone()? && planner.node.peers().is_empty();
        planner
            .drop_temporary(&|session| is_alone || planner.node.has_numbered(session))
            .await?;
        // In a cluster, others may be using what looks left over here.
        if is_alone {
            planner.forget_lost_documents().await?;
        }
        let (names, session) = (Arc::downgrade(&planner.executor), FixedSession::default());
        planner.node.name_locks_with(Box::new(move |lock| {
            let catalog = names.upgrade().and_then(|executor| executor.last_catalog());
            lock_name(&catalog.unwrap_or_default(), &session, lock)
        }));
        Ok(planner)
    }

    /// Splits and parses a text. An empty text gives no statements. Errors carry PostgreSQL's text and position.
    ///
    /// # Errors
    /// 42601 and what else the text breaks.
    pub fn parse(&self, sql: &str) -> SqlResult<Vec<Parsed>> {
        parse::parse_input(sql)
    }

    /// Binds a statement: SELECT, DML, DDL, EXPLAIN. Transaction control, SET/SHOW, PREPARE/EXECUTE, cursors and COPY are the
    /// session's (front end), which calls back here for the queries inside them.
    ///
    /// # Errors
    /// What binding reports, with position.
    pub fn prepare(
        &self,
        catalog: &Arc<Catalog>,
        session: &dyn SessionView,
        statement: &Parsed,
        parameter_types: &[u32],
    ) -> SqlResult<Prepared> {
        if let Statement::Ddl(command) = &*statement.ast {
            let plan = Plan::Ddl(statement.clone(), command.clone());
            let parameters = match &**command {
                // Its query is bound again when it runs; here only to find the types of its parameters.
                Ddl::CreateTableAs(create) if statement.text.contains('$') => {
                    let mut binder = Binder::new(catalog, session, parameter_types);
                    binder
                        .bind_query(&create.query, &statement.text, statement.offset)?
                        .parameters
                }
                _ => Vec::new(),
            };
            return Ok(Prepared::new(parameters, None, plan, catalog));
        }
        if let Statement::Explain(written) = &*statement.ast {
            let inner = Depth::of_text(&statement.text).run(|| Explain::inner(written, statement))?;
            let inner = self.prepare(catalog, session, &inner, parameter_types)?;
            let parameters = inner.parameters.to_vec();
            let tables = inner.tables.clone();
            let explain = Explain::new(written, statement.offset, inner)?;
            let columns = Some(explain.columns());
            let prepared = Prepared::new(parameters, columns, Plan::Explain(explain), catalog);
            return Ok(Prepared { tables, ..prepared });
        }
        let bound = Binder::new(catalog, session, parameter_types).bind_statement(statement)?;
        Ok(Prepared::of(bound, catalog))
    }

    /// Runs a prepared statement. The caller has called `Transaction::begin_statement`, and after an error rolls the
    /// transaction back to the mark it set before.
    ///
    /// # Errors
    /// What the statement raises.
    pub fn execute<'a>(
        self: &'a Arc<Self>,
        context: &'a StatementContext,
        prepared: &'a Prepared,
    ) -> BoxFuture<'a, SqlResult<Execution>> {
        match &*prepared.plan {
            Plan::Data(statement) => on_stack(statement.depth, self.executor.execute(context, statement)),
            Plan::Ddl(parsed, command) => on_stack(
                Depth::of_text(&parsed.text),
                ddl::run(&self.executor, context, parsed, command, &prepared.parameters),
            ),
            Plan::Explain(explain) => async move {
                let lines = Box::pin(explain.depth().poll(explain.run(self, context))).await?;
                Ok(Execution::Rows {
                    columns: prepared.columns.clone().unwrap_or_default(),
                    rows: futures::stream::iter([Ok(lines)]).boxed(),
                    verb: Verb::Explain,
                })
            }
            .boxed(),
        }
    }
}

/// Gives the work of a deep statement the stack that it needs.
fn on_stack<'a, T: 'a>(depth: Depth, work: BoxFuture<'a, T>) -> BoxFuture<'a, T> {
    match depth.is_shallow() {
        true => work,
        false => depth.poll(work).boxed(),
    }
}
