//! Runs a query or a data-modifying statement, and the statements nested in it.

use std::sync::Arc;

use async_trait::async_trait;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use storage::Datum;

use super::Executor;
use crate::SqlResult;
use crate::bound::{ColumnId, Modify, Rel};
use crate::catalog::system_key::SystemLookup;
use crate::catalog::{Relation, SystemRows};
use crate::modify::run::Outcome;
use crate::modify::{self, ModifyPlan};
use crate::relational::adaptive::ColumnarEngine;
use crate::relational::{KeyedPlan, ModifyHook, QueryScope, RowBatches, Runtime};
use crate::routine::{self, RoutineCall};
use crate::statement::{DataPlan, DataStatement, Execution, StatementContext, Tag, Verb};
use crate::vector::{Definition, Found, Question};

impl Executor {
    /// Runs a statement. The caller has called `Transaction::begin_statement`, and after an error rolls the transaction back
    /// to the mark it set before.
    ///
    /// # Errors
    /// What the statement raises.
    pub fn execute<'a>(
        self: &'a Arc<Self>,
        context: &'a StatementContext,
        statement: &'a DataStatement,
    ) -> BoxFuture<'a, SqlResult<Execution>> {
        self.run(context, statement).boxed()
    }

    async fn run(self: &Arc<Self>, context: &StatementContext, statement: &DataStatement) -> SqlResult<Execution> {
        let columns = || statement.columns.clone().unwrap_or_default();
        match &statement.plan {
            DataPlan::Query(query) => {
                let plan = query.plan(&*context.session)?;
                if let Some(keyed) = KeyedPlan::of(plan) {
                    keyed.count_scan(&*context.session);
                    return Ok(Execution::Ready {
                        columns: columns(),
                        rows: keyed.run(context).await?.into_iter().collect(),
                        verb: Verb::Select,
                    });
                }
                context.transaction.draw_snapshot().await?;
                let rows = self.scope(context).run_plan(plan)?;
                Ok(Execution::Rows {
                    columns: columns(),
                    rows,
                    verb: Verb::Select,
                })
            }
            DataPlan::Modify(verb, modify, plan) => {
                context.transaction.write_as_planned();
                let scope = self.scope(context);
                let plan = match plan.get() {
                    Some(plan) => plan,
                    None => {
                        let compiled = ModifyPlan::new(self, context, modify, &scope)?;
                        plan.get_or_init(|| compiled)
                    }
                };
                let outcome = modify::run_plan(self, context, modify, plan, &scope).await?;
                // Each time anew: the plan is older than this execution (C8).
                if outcome.count > 0 && modify.table.kind != crate::catalog::RelationKind::View {
                    context.transaction.expect_table(modify.table.id, modify.table.version);
                }
                Ok(modified(statement, *verb, outcome))
            }
            DataPlan::ModifyWithin(verb, query) => {
                if *verb != Verb::Call {
                    context.transaction.write_as_planned();
                }
                let ids: Vec<ColumnId> = query.columns.iter().map(|column| column.id).collect();
                let hook = self.hook(context);
                let scope = QueryScope::new(context, hook.clone());
                let mut rows = scope.run(&query.rel, &ids)?;
                let mut returning = Vec::new();
                while let Some(batch) = rows.next().await {
                    returning.extend(batch?);
                }
                let count = hook.count_of(&query.rel);
                Ok(modified(statement, *verb, Outcome { count, returning }))
            }
        }
    }

    /// Where the statement's relations run.
    pub fn scope(self: &Arc<Self>, context: &StatementContext) -> QueryScope {
        QueryScope::new(context, self.hook(context))
    }

    fn hook(self: &Arc<Self>, context: &StatementContext) -> Arc<Hook> {
        Arc::new(Hook {
            executor: self.clone(),
            context: context.clone(),
            counts: Mutex::default(),
        })
    }
}

/// What a data-modifying statement gives the client.
fn modified(statement: &DataStatement, verb: Verb, outcome: Outcome) -> Execution {
    match &statement.columns {
        None => Execution::Done(Tag::Count(verb, outcome.count)),
        Some(columns) => Execution::Ready {
            columns: columns.clone(),
            rows: outcome.returning,
            verb,
        },
    }
}

/// Runs data-modifying statements inside of queries, and remembers how many rows each changed; runs users' functions.
struct Hook {
    executor: Arc<Executor>,
    context: StatementContext,
    counts: Mutex<Vec<(Vec<(u16, ColumnId)>, u64)>>,
}

impl Hook {
    /// Rows changed by the statement under a WITH. Statements are told apart by the ids of their rows' columns.
    fn count_of(&self, rel: &Rel) -> u64 {
        match rel {
            Rel::With { body, .. } => self.count_of(body),
            Rel::Modify(modify) => {
                let counts = self.counts.lock();
                counts
                    .iter()
                    .find(|(columns, _)| *columns == modify.row_columns)
                    .map_or(0, |(_, count)| *count)
            }
            _ => 0,
        }
    }
}

#[async_trait]
impl ModifyHook for Hook {
    async fn execute(&self, modify: &Arc<Modify>, scope: &QueryScope) -> SqlResult<RowBatches> {
        let outcome = modify::run(&self.executor, &self.context, modify, scope).await?;
        self.counts.lock().push((modify.row_columns.clone(), outcome.count));
        Ok(futures::stream::iter([Ok(outcome.returning)]).boxed())
    }

    async fn finish(&self, runtime: &Runtime) -> SqlResult<()> {
        modify::finish(&self.executor, &self.context, &runtime.writes).await
    }

    async fn ask_graphs(&self, definition: &Definition, question: &Question) -> SqlResult<Option<Found>> {
        self.executor
            .ask_graphs(&self.context.transaction, definition, question)
            .await
    }

    async fn system_rows(&self, relation: &Relation, lookup: Option<&SystemLookup>) -> SqlResult<SystemRows> {
        self.executor
            .extensions
            .system
            .rows(relation, lookup, &self.context)
            .await
    }

    fn columnar(&self) -> Option<&'static dyn ColumnarEngine> {
        Some(self.executor.extensions.columnar)
    }

    async fn call(&self, call: RoutineCall) -> SqlResult<Vec<Vec<Datum>>> {
        routine::run(&self.executor, &self.context, call).await
    }
}
