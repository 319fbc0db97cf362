//! A query or data-modifying statement that is ready to run, what it runs in, and what it gives.

use std::sync::{Arc, OnceLock};

use futures::stream::BoxStream;
use storage::Datum;
use tokio_util::sync::CancellationToken;
use txn::{LockWait, Transaction};

use crate::bind::{BoundStatement, StatementKind};
use crate::bound::tables::tables;
use crate::bound::{ColumnId, Modify, Query, Rel};
use crate::catalog::Catalog;
use crate::eval::SessionView;
use crate::modify::ModifyPlan;
pub use crate::parse::Parsed;
use crate::relational::{QueryPlan, plan_query};
use crate::routine::Calls;
use crate::session::ExecutionSession;
use crate::{SqlResult, Type};
use planner_binder::depth::Depth;

/// A bound query, INSERT, UPDATE, DELETE or MERGE.
pub struct DataStatement {
    /// Parameter types.
    pub parameters: Arc<[Type]>,
    /// Result columns; `None` if the statement returns no rows.
    pub columns: Option<Arc<[ResultColumn]>>,
    /// The tables it was bound to, and in which version.
    pub tables: Arc<[(u32, u64)]>,
    /// What it runs.
    pub plan: DataPlan,
    /// Depth of its tree.
    pub depth: Depth,
}

/// What a statement runs. What is compiled of it at its first run stays with it.
pub enum DataPlan {
    /// A query.
    Query(PlannedQuery),
    /// A data-modifying statement.
    Modify(Verb, Arc<Modify>, OnceLock<ModifyPlan>),
    /// A data-modifying statement under WITH, or CALL.
    ModifyWithin(Verb, Query),
}

impl DataStatement {
    /// A bound statement.
    pub fn of(bound: BoundStatement) -> Self {
        let verb = match bound.kind {
            StatementKind::Select => Verb::Select,
            StatementKind::Insert => Verb::Insert,
            StatementKind::Update => Verb::Update,
            StatementKind::Delete => Verb::Delete,
            StatementKind::Merge => Verb::Merge,
            StatementKind::Call => Verb::Call,
        };
        let columns = bound.returns_rows.then(|| {
            let origins = bound.origins.iter().copied().chain(std::iter::repeat((0, 0)));
            let columns = bound.query.columns.iter().zip(origins);
            columns
                .map(|(column, (table, attribute))| ResultColumn {
                    name: column.name.clone(),
                    ty: column.ty,
                    table,
                    attribute,
                })
                .collect()
        });
        let tables = tables(&bound.query.rel).into();
        let plan = match (verb, bound.query.rel) {
            (Verb::Select, rel) => DataPlan::Query(PlannedQuery::new(Query {
                rel,
                columns: bound.query.columns,
            })),
            (_, Rel::Modify(modify)) => DataPlan::Modify(verb, Arc::new(*modify), OnceLock::new()),
            (_, rel) => DataPlan::ModifyWithin(
                verb,
                Query {
                    rel,
                    columns: bound.query.columns,
                },
            ),
        };
        Self {
            parameters: bound.parameters.into(),
            columns,
            tables,
            plan,
            depth: bound.depth,
        }
    }

    /// Whether it is CALL.
    pub fn is_call(&self) -> bool {
        matches!(self.plan, DataPlan::ModifyWithin(Verb::Call, _))
    }
}

/// A column of a result.
#[derive(Clone, Debug)]
pub struct ResultColumn {
    /// Name.
    pub name: String,
    /// Type.
    pub ty: Type,
    /// Table the column comes from, or 0.
    pub table: u32,
    /// attnum in that table, or 0.
    pub attribute: i16,
}

/// A query, planned at its first run.
pub struct PlannedQuery {
    /// The bound query.
    pub query: Query,
    plan: OnceLock<QueryPlan>,
}

impl PlannedQuery {
    fn new(query: Query) -> Self {
        Self {
            query,
            plan: OnceLock::new(),
        }
    }

    /// Its plan.
    pub fn plan(&self, session: &dyn SessionView) -> SqlResult<&QueryPlan> {
        if let Some(plan) = self.plan.get() {
            return Ok(plan);
        }
        let ids: Vec<ColumnId> = self.query.columns.iter().map(|column| column.id).collect();
        let plan = plan_query(&self.query.rel, &ids, session)?;
        Ok(self.plan.get_or_init(|| plan))
    }
}

/// What running a statement gives.
pub enum Execution {
    /// Rows that are all there.
    Ready {
        /// Columns of the rows.
        columns: Arc<[ResultColumn]>,
        /// The rows.
        rows: Vec<Vec<Datum>>,
        /// Verb of the command tag.
        verb: Verb,
    },
    /// Rows, in batches, and the tag's verb once they end (`SELECT 3`; for `INSERT … RETURNING` see [`Tag`]).
    Rows {
        /// Columns of the rows.
        columns: Arc<[ResultColumn]>,
        /// Batches of rows.
        rows: BoxStream<'static, SqlResult<Vec<Vec<Datum>>>>,
        /// Verb of the command tag; the front end counts the rows.
        verb: Verb,
    },
    /// No rows.
    Done(Tag),
    /// No rows, but other definitions: the transaction has a catalog of its own from here on.
    Defined(Tag),
}

/// Verb of a command tag that counts rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the verbs of their names")]
pub enum Verb {
    Select,
    Insert,
    Update,
    Delete,
    Merge,
    Call,
    Explain,
    Show,
}

/// A command tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tag {
    /// `INSERT 0 5`, `UPDATE 3`, `DELETE 1`, `SELECT 2` (CREATE TABLE AS).
    Count(Verb, u64),
    /// `CREATE TABLE` and the like.
    Text(&'static str),
}

/// What a statement runs in. Shared by its operators.
#[derive(Clone)]
pub struct StatementContext {
    /// The session's transaction.
    pub transaction: Arc<Transaction>,
    /// Catalog as this transaction sees it.
    pub catalog: Arc<Catalog>,
    /// Session facts.
    pub session: Arc<dyn ExecutionSession>,
    /// Parameter values.
    pub parameters: Arc<[Datum]>,
    /// Cancels the statement.
    pub cancel: CancellationToken,
    /// Functions whose bodies it is part of.
    pub calls: Calls,
}

impl StatementContext {
    /// How long locks are waited for: `lock_timeout`.
    pub fn lock_wait(&self) -> LockWait {
        LockWait::Wait(self.session.lock_timeout())
    }
}

/// A duration setting as SHOW prints it (`0`, `5s`, `1500ms`, `2min`) in milliseconds.
pub fn milliseconds(text: &str) -> Option<u64> {
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let factor = match unit.trim() {
        "" | "ms" => 1,
        "s" => 1_000,
        "min" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(factor)
}

#[cfg(test)]
mod tests {
    use super::milliseconds;

    #[test]
    fn durations_have_postgresql_units() {
        assert_eq!(milliseconds("0"), Some(0));
        assert_eq!(milliseconds("1500ms"), Some(1500));
        assert_eq!(milliseconds("2min"), Some(120_000));
        assert_eq!(milliseconds("soon"), None);
    }
}
