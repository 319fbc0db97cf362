//! WithValues: computes some values once, and runs its input with them as outer columns.

use std::sync::Arc;

use async_trait::async_trait;

use crate::SqlResult;
use crate::eval::{Layout, Program};
use crate::explain::node::Node;
use crate::relational::batch::Batch;
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};

/// An input and the values that it needs. EXPLAIN shows them as one step.
#[derive(Debug)]
pub struct WithValuesPlan {
    /// Input.
    pub input: Arc<dyn Plan>,
    /// Its first outer values.
    pub values: Vec<Program>,
    /// Their subqueries.
    pub subplans: SubPlans,
    /// Its other outer values: slots of this plan's frame.
    pub passed: Vec<usize>,
}

impl Plan for WithValuesPlan {
    fn layout(&self) -> &Layout {
        self.input.layout()
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        Ok(Box::new(WithValues {
            evaluator: Evaluator::new(runtime, frame, &self.subplans),
            plan: self,
            input: None,
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        self.input.inputs()
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }

    fn described(&self) -> Option<&Arc<Node>> {
        self.input.described()
    }
}

struct WithValues {
    plan: Arc<WithValuesPlan>,
    evaluator: Evaluator,
    input: Option<Box<dyn Operator>>,
}

#[async_trait]
impl Operator for WithValues {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let input = match &mut self.input {
            Some(input) => input,
            None => {
                let mut outer = Vec::new();
                self.evaluator.eval_into(&self.plan.values, &[], &mut outer).await?;
                let Evaluator { runtime, frame, .. } = &self.evaluator;
                outer.extend(self.plan.passed.iter().map(|slot| frame.outer[*slot].clone()));
                self.input
                    .insert(self.plan.input.clone().open(runtime, &frame.with_outer(outer))?)
            }
        };
        input.next(rows_max).await
    }
}
