//! Project: computed columns.

use std::sync::Arc;

use async_trait::async_trait;

use crate::SqlResult;
use crate::eval::{Layout, Program};
use crate::relational::batch::Batch;
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::types::size;

/// Rows up to this size can be copied within the headroom of the memory budget.
const CHECKED_BYTES_MIN: usize = 16 << 20;

/// A compiled projection.
#[derive(Debug)]
pub struct ProjectPlan {
    /// Input.
    pub input: Arc<dyn Plan>,
    /// Values of the output columns.
    pub values: Vec<Program>,
    /// Their subqueries.
    pub subplans: SubPlans,
    /// Output.
    pub layout: Layout,
    /// What the output is called, if EXPLAIN asks.
    pub output: Option<Vec<String>>,
}

impl Plan for ProjectPlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let input = self.input.clone().open(runtime, frame)?;
        let evaluator = Evaluator::new(runtime, frame, &self.subplans);
        Ok(Box::new(ProjectOperator {
            plan: self,
            input,
            evaluator,
            pending: Batch::default(),
            position: 0,
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.input.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct ProjectOperator {
    plan: Arc<ProjectPlan>,
    input: Box<dyn Operator>,
    evaluator: Evaluator,
    /// Input rows not yet projected, from `position` on.
    pending: Batch,
    position: usize,
}

#[async_trait]
impl Operator for ProjectOperator {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if self.position == self.pending.len() {
            let Some(batch) = self.input.next(rows_max).await? else {
                return Ok(None);
            };
            (self.pending, self.position) = (batch, 0);
        }
        let width = self.plan.values.len();
        let mut out = Batch::with_capacity(width, self.pending.len() - self.position);
        let mut values = Vec::with_capacity(width);
        while self.position < self.pending.len() && !out.is_full(rows_max) {
            let row = self.pending.row(self.position);
            self.evaluator.eval_into(&self.plan.values, row, &mut values).await?;
            out.push(values.drain(..));
            self.position += 1;
        }
        // Only the last row can be larger than a batch.
        if out.estimated_size() > CHECKED_BYTES_MIN {
            size::check_row(out.row(out.len() - 1))?;
        }
        Ok(Some(out))
    }
}
