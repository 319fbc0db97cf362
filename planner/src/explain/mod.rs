//! EXPLAIN: the plan of a statement in PostgreSQL's words, with estimates, and with what was measured if it was run.
//!
//! ```text
//!   options   EXPLAIN's options                      nodes  where a cluster has the rows
//!                                                    node   one step: kind, properties, estimates, counters
//!   names     columns and subqueries by name         show   described plan → tree of printed steps (with cost)
//!   deparse   bound expressions → SQL                text, json   the tree printed
//! ```
//! The notes are taken by `relational/build/describe.rs` while the plan is compiled: the plan that is printed is the plan
//! that runs.

mod cost;
mod json;
mod locks;
mod nodes;
pub(crate) mod options;
mod show;
mod text;

use std::sync::Arc;
use std::time::Instant;

use futures::StreamExt;
use parking_lot::Mutex;
use planner_executor::explain::{Observer, node};
use sqlparser::ast::Statement;
use storage::Datum;

use self::json::Times;
use self::node::{DescribedPlan, Measure, Node, Target};
use self::options::{Format, Options};
use self::show::{Shown, View};
use crate::bound::{ColumnId, Modify, ModifyKind, Query, Rel};
use crate::modify;
use crate::parse::{self, command};
use crate::relational::build::describe::modify_description;
use crate::relational::operators::modify::ModifyPlan;
use crate::relational::plan::Plan as RelationalPlan;
use crate::relational::scope::plan_noted;
use crate::relational::{QueryPlan, QueryScope};
use crate::statement::{DataPlan, Parsed, PlannedQuery, Planner, Prepared, ResultColumn, StatementContext};
use crate::types::calendar::from_unix_ms;
use crate::types::to_text;
use crate::{SqlError, SqlResult, SqlState, Type, eval};
use planner_binder::depth::Depth;

/// A bound EXPLAIN.
pub(crate) struct Explain {
    statement: Prepared,
    options: Options,
}

impl Explain {
    /// The statement that an EXPLAIN plans.
    ///
    /// # Errors
    /// 0A000 for a statement without a query to show, such as DECLARE or REFRESH.
    pub(crate) fn inner(written: &command::Explain, outer: &Parsed) -> SqlResult<Parsed> {
        let unexplainable = || SqlError::unsupported("EXPLAIN of this statement").hint("Explain the query itself.");
        let tree = match &written.statement {
            // What fills a new table is planned like the query itself.
            parse::Statement::Ddl(ddl) => {
                Statement::Query(Box::new(ddl.source_query().ok_or_else(unexplainable)?.clone()))
            }
            other => other.tree().ok_or_else(unexplainable)?.clone(),
        };
        Ok(Parsed {
            ast: Arc::new(parse::Statement::Query(Box::new(tree))),
            text: outer.text.clone(),
            offset: outer.offset,
        })
    }

    /// Binds the options.
    ///
    /// # Errors
    /// Options that are unknown, or contradict each other.
    pub(crate) fn new(written: &command::Explain, offset: u32, inner: Prepared) -> SqlResult<Explain> {
        let options = Options::of(&written.options, offset)?;
        let makes_table = matches!(written.statement, parse::Statement::Ddl(_));
        if makes_table && (options.analyze || options.locks) {
            return Err(SqlError::unsupported("EXPLAIN ANALYZE of CREATE TABLE AS").hint("Explain the query itself."));
        }
        Ok(Explain {
            statement: inner,
            options,
        })
    }

    /// Whether running it does nothing but read rows.
    pub(crate) fn only_reads(&self) -> bool {
        !self.options.locks && self.statement.only_reads()
    }

    pub(crate) fn depth(&self) -> Depth {
        self.statement.depth()
    }

    /// The one column of the result.
    pub(crate) fn columns(&self) -> Vec<ResultColumn> {
        vec![ResultColumn {
            name: "QUERY PLAN".into(),
            ty: match self.options.format {
                Format::Text => Type::TEXT,
                Format::Json => Type::JSON,
            },
            table: 0,
            attribute: 0,
        }]
    }

    /// The rows.
    ///
    /// # Errors
    /// What planning raises and, with ANALYZE, what running the statement raises.
    pub(crate) async fn run(&self, planner: &Arc<Planner>, context: &StatementContext) -> SqlResult<Vec<Vec<Datum>>> {
        if self.options.locks {
            return self.run_locks(planner, context).await;
        }
        let observer = Arc::new(Observer {
            session: context.session.clone(),
            verbose: self.options.verbose,
            plans: Mutex::default(),
        });
        let started = Instant::now();
        let plan = match self.statement.data_plan() {
            Some(DataPlan::Query(PlannedQuery { query, .. })) | Some(DataPlan::ModifyWithin(_, query)) => {
                observer.plan(&query.rel, &ids(query), &context.parameters)?.plan
            }
            Some(DataPlan::Modify(_, modify, _)) => modify_plan(modify),
            None => {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    "this statement cannot be explained",
                ));
            }
        };
        let mut times = Times {
            planning: started.elapsed().as_secs_f64() * 1e3,
            execution: None,
        };
        if self.options.analyze {
            let started = Instant::now();
            let scope = planner.scope(context).observed(observer.clone());
            match self.statement.data_plan() {
                Some(DataPlan::Modify(_, modify, _)) => {
                    let outcome = modify::run(planner, context, modify, &scope).await?;
                    let measure = plan.described().map(|node| node.measure.clone()).unwrap_or_default();
                    measure.add_run(outcome.returning.len() as u64, started.elapsed().as_nanos() as u64);
                }
                _ => drain(&scope, &plan).await?,
            }
            times.execution = Some(started.elapsed().as_secs_f64() * 1e3);
        }
        let view = View {
            options: self.options,
            observer: &observer,
        };
        let shown = view.steps(&plan).into_iter().next().unwrap_or_else(Shown::result);
        let nodes = self.nodes(context)?;
        let past = past_of(context)?;
        let texts = match self.options.format {
            Format::Json => {
                let document = json::document(&shown, self.options, &times, (&nodes, past.as_deref()));
                return Ok(vec![vec![Datum::Json(document.into())]]);
            }
            Format::Text => {
                let mut lines = text::lines(&shown, self.options);
                if !nodes.is_empty() {
                    lines.push(format!("Nodes: {}", nodes.join(", ")));
                }
                lines.extend(past.map(|moment| format!("Read Timestamp: {moment}")));
                if self.options.summary {
                    lines.push(format!("Planning Time: {:.3} ms", times.planning));
                    lines.extend(times.execution.map(|ms| format!("Execution Time: {ms:.3} ms")));
                }
                lines
            }
        };
        Ok(texts.into_iter().map(|line| vec![Datum::text(line.as_str())]).collect())
    }
}

impl Explain {
    /// The rows of `EXPLAIN (LOCKS)`: the locks stand alone.
    async fn run_locks(&self, planner: &Arc<Planner>, context: &StatementContext) -> SqlResult<Vec<Vec<Datum>>> {
        let report = locks::LockReport::of(planner, context, &self.statement).await?;
        if self.options.format == Format::Text {
            return Ok(report.text().into_iter().map(|line| vec![Datum::text(line)]).collect());
        }
        let members: serde_json::Map<String, serde_json::Value> = report
            .json()
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect();
        let text = serde_json::to_string_pretty(&vec![members]).unwrap_or_default();
        Ok(vec![vec![Datum::text(text)]])
    }
}

/// The moment that a statement reads the state of, if that is not the newest.
fn past_of(context: &StatementContext) -> SqlResult<Option<String>> {
    let moment = context.transaction.reads_past_of().map(from_unix_ms);
    match moment {
        Some(moment) => to_text(Type::TIMESTAMPTZ, &Datum::TimestampTz(moment), &*context.session),
        None => Ok(None),
    }
}

fn ids(query: &Query) -> Vec<ColumnId> {
    query.columns.iter().map(|column| column.id).collect()
}

/// Runs a plan to its end.
async fn drain(scope: &QueryScope, plan: &Arc<dyn RelationalPlan>) -> SqlResult<()> {
    let mut rows = scope.run_plan(&QueryPlan {
        plan: plan.clone(),
        depth: Depth::default(),
    })?;
    while let Some(batch) = rows.next().await {
        batch?;
    }
    Ok(())
}

/// The step that stands for a data-modifying statement at the top.
fn modify_plan(modify: &Arc<Modify>) -> Arc<dyn RelationalPlan> {
    let (kind, details, removes) = modify_description(modify);
    let layout = eval::Layout::new(modify.returned().iter().map(|(column, _)| column.id));
    let width = layout.width() * 32;
    let plan = ModifyPlan {
        modify: modify.clone(),
        layout,
    };
    let node = Node {
        kind,
        details,
        removes,
        rows: 0.0,
        width,
        output: Vec::new(),
        subplans: Mutex::default(),
        measure: Arc::<Measure>::default(),
    };
    DescribedPlan::wrap(Arc::new(plan), node)
}

/// The steps of the source of a data-modifying statement: as it ran last, or as it would.
fn steps_of(observer: &Observer, source: usize, plan: &Arc<dyn RelationalPlan>, view: View<'_>) -> Vec<Shown> {
    let run = observer
        .plans
        .lock()
        .iter()
        .rev()
        .find(|(at, _)| *at == source)
        .map(|(_, plan)| plan.clone());
    let planned = run.or_else(|| {
        let modify = &plan.as_any().downcast_ref::<ModifyPlan>()?.modify;
        let rel = source_of(modify);
        let plan = plan_noted(rel, &rel.output_columns(), &*observer.session, &[], observer.verbose);
        plan.ok().map(|plan| plan.plan)
    });
    planned.map(|plan| view.steps(&plan)).unwrap_or_default()
}

/// A table as the plan names it.
fn named(observer: &Observer, target: &Target, verbose: bool) -> String {
    use crate::system::deparse::quote_ident;
    let mut text = quote_ident(&target.table.name);
    if verbose {
        text = format!("{}.{text}", quote_ident(&schema(observer, target)));
    }
    if target.alias != target.table.name {
        text.push(' ');
        text.push_str(&quote_ident(&target.alias));
    }
    text
}

fn schema(observer: &Observer, target: &Target) -> String {
    let catalog = observer.session.catalog();
    let schema = catalog.and_then(|catalog| {
        catalog
            .schemas
            .get(&target.table.schema)
            .map(|schema| schema.name.clone())
    });
    schema.unwrap_or_else(|| "pg_catalog".into())
}

fn source_of(modify: &Modify) -> &Rel {
    match &modify.kind {
        ModifyKind::Insert { source, .. } => &source.rel,
        ModifyKind::Update { source, .. } | ModifyKind::Delete { source, .. } | ModifyKind::Merge { source, .. } => {
            source
        }
    }
}
