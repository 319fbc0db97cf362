//! Scan of a relation whose rows the server computes.

use std::sync::Arc;

use async_trait::async_trait;
use storage::{Datum, Row};

use crate::SqlResult;
use crate::bound::RelationRef;
use crate::catalog::system_key::{SystemKey, SystemLookup};
use crate::eval::{EvalContext, Layout, Program};
use crate::explain::node::Measure;
use crate::relational::batch::Batch;
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};

/// A compiled scan of a system relation.
#[derive(Debug)]
pub struct SystemScanPlan {
    /// The relation.
    pub relation: RelationRef,
    /// Name in the query, for EXPLAIN.
    pub alias: String,
    /// Output.
    pub layout: Layout,
    /// Where each output column is in the computed row, behind whose columns stand a row key (NULL) and tableoid.
    pub slots: Vec<usize>,
    /// Conditions over the computed row.
    pub filter: Vec<Program>,
    /// Subqueries of the conditions.
    pub subplans: SubPlans,
    /// A condition that says of which relations rows are needed.
    pub access: Option<SystemAccess>,
    /// Counts the rows that the conditions reject, if EXPLAIN asks.
    pub measure: Option<Arc<Measure>>,
}

/// A condition on a [`SystemKey`].
#[derive(Debug)]
pub struct SystemAccess {
    /// The kind of column.
    pub key: SystemKey,
    /// How it is tested.
    pub test: SystemTest,
    /// What with; it needs no row.
    pub value: Program,
}

/// How a condition tests a [`SystemKey`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SystemTest {
    /// `= value`
    Equal,
    /// `= ANY (array)`
    AnyOf,
    /// `~ pattern`, as psql looks for a name.
    Matches,
}

impl SystemAccess {
    /// `None` if all rows are needed. An error is left to the condition itself, which may never be reached.
    fn lookup(&self, context: &EvalContext<'_>) -> Option<SystemLookup> {
        let value = self.value.eval(&[], context).ok()?;
        let values = match self.test {
            SystemTest::Equal => vec![value],
            SystemTest::AnyOf => value.as_array()?.elements.clone(),
            SystemTest::Matches => {
                let name = value.as_str()?.strip_prefix("^(")?.strip_suffix(")$")?;
                let is_plain = name.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
                vec![is_plain.then(|| Datum::text(name))?]
            }
        };
        Some(SystemLookup { key: self.key, values })
    }
}

impl Plan for SystemScanPlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let evaluator = Evaluator::new(runtime, frame, &self.subplans);
        Ok(Box::new(SystemScanOperator {
            plan: self,
            evaluator,
            rows: None,
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        Vec::new()
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct SystemScanOperator {
    plan: Arc<SystemScanPlan>,
    evaluator: Evaluator,
    rows: Option<std::vec::IntoIter<Row>>,
}

#[async_trait]
impl Operator for SystemScanOperator {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let plan = self.plan.clone();
        if self.rows.is_none() {
            let Evaluator { runtime, frame, .. } = &self.evaluator;
            let lookup = plan
                .access
                .as_ref()
                .and_then(|access| access.lookup(&runtime.eval_context(frame)));
            let rows = runtime.modify.system_rows(&plan.relation, lookup.as_ref()).await?;
            self.rows = Some(rows.into_iter());
        }
        self.evaluator.runtime.breathe().await?;
        let mut batch = Batch::new(plan.layout.width());
        let width = plan.relation.columns.len();
        'rows: while let Some(mut row) = self.rows.as_mut().and_then(Iterator::next) {
            row.resize(width, Datum::Null);
            row.push(Datum::Null);
            row.push(Datum::Oid(plan.relation.id));
            for condition in &plan.filter {
                if !self.evaluator.is_true(condition, &row).await? {
                    plan.measure.iter().for_each(|measure| measure.remove(1));
                    continue 'rows;
                }
            }
            batch.push(plan.slots.iter().map(|slot| row[*slot].clone()));
            if batch.len() == rows_max {
                break;
            }
        }
        Ok((!batch.is_empty()).then_some(batch))
    }
}
