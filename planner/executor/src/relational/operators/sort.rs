//! Sort: ORDER BY, and the first rows of it when a LIMIT stands above.

use std::cmp::Ordering;
use std::sync::Arc;

use async_trait::async_trait;
use storage::Datum;

use crate::SqlResult;
use crate::eval::order::compare;
use crate::eval::{Layout, Program};
use crate::explain::node::Measure;
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::operators::limit::row_count;
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::spill::{Sorted, Sorter};

/// Rows that are asked of a presorted input at once, at least.
const PRESORTED_ROWS_MIN: usize = 16;

/// A compiled sort key.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct KeyProgram {
    /// Value sorted by.
    pub value: Program,
    /// DESC
    pub descending: bool,
    /// NULLS FIRST
    pub nulls_first: bool,
}

impl KeyProgram {
    /// A key in the default order.
    pub(crate) fn ascending(value: Program) -> KeyProgram {
        KeyProgram {
            value,
            descending: false,
            nulls_first: false,
        }
    }
}

/// Compares two keys made by the same programs. Values behind the keys are ignored.
pub fn compare_keys(left: &[Datum], right: &[Datum], keys: &[KeyProgram]) -> Ordering {
    for ((left, right), key) in left.iter().zip(right).zip(keys) {
        let ordering = match (left.is_null(), right.is_null()) {
            (true, true) => Ordering::Equal,
            (true, false) => {
                if key.nulls_first {
                    Ordering::Less
                } else {
                    Ordering::Greater
                }
            }
            (false, true) => {
                if key.nulls_first {
                    Ordering::Greater
                } else {
                    Ordering::Less
                }
            }
            (false, false) if key.descending => compare(right, left),
            (false, false) => compare(left, right),
        };
        if ordering != Ordering::Equal {
            return ordering;
        }
    }
    Ordering::Equal
}

/// A compiled sort.
#[derive(Debug)]
pub struct SortPlan {
    /// Input.
    pub input: Arc<dyn Plan>,
    /// Keys.
    pub keys: Vec<KeyProgram>,
    /// LIMIT and OFFSET of the limit right above: no more rows than their sum are kept.
    pub top: Option<(Program, Option<Program>)>,
    /// How many leading keys the input is already ordered by. With `top`, it is read only as far as those rows can come from.
    pub presorted: usize,
    /// Subqueries of all of these.
    pub subplans: SubPlans,
    /// Told how much is held, if EXPLAIN asks.
    pub measure: Option<Arc<Measure>>,
}

impl Plan for SortPlan {
    fn layout(&self) -> &Layout {
        self.input.layout()
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let input = self.input.clone().open(runtime, frame)?;
        let evaluator = Evaluator::new(runtime, frame, &self.subplans);
        Ok(Box::new(SortOperator {
            plan: self,
            input: Some(input),
            evaluator,
            sorted: None,
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.input.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct SortOperator {
    plan: Arc<SortPlan>,
    input: Option<Box<dyn Operator>>,
    evaluator: Evaluator,
    sorted: Option<Sorted>,
}

#[async_trait]
impl Operator for SortOperator {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if let Some(input) = self.input.take() {
            self.sorted = self.sort(input).await?;
        }
        self.evaluator.runtime.check()?;
        match &mut self.sorted {
            Some(sorted) => sorted.next(rows_max, &self.plan.keys),
            None => Ok(None),
        }
    }
}

impl SortOperator {
    /// Sorts the input; `None` if no rows are wanted.
    async fn sort(&mut self, mut input: Box<dyn Operator>) -> SqlResult<Option<Sorted>> {
        let plan = self.plan.clone();
        let keep = match &plan.top {
            Some((limit, offset)) => {
                let offset = row_count(&mut self.evaluator, offset.as_ref(), true)
                    .await?
                    .unwrap_or(0);
                let limit = row_count(&mut self.evaluator, Some(limit), false).await?;
                limit.and_then(|limit| usize::try_from(limit.checked_add(offset)?).ok())
            }
            None => None,
        };
        if keep == Some(0) {
            return Ok(None);
        }
        let mut sorter = Sorter::new(&self.evaluator.runtime, keep);
        let enough = keep.filter(|_| plan.presorted > 0);
        let asked = enough.map_or(BATCH_ROWS, |enough| {
            enough.saturating_add(1).clamp(PRESORTED_ROWS_MIN, BATCH_ROWS)
        });
        // The presorted keys of the last row that is needed in any case.
        let (mut count, mut last) = (0, None::<Vec<Datum>>);
        'input: while let Some(batch) = input.next(asked).await? {
            for row in batch.rows() {
                let mut keyed = Vec::with_capacity(plan.keys.len() + row.len());
                for key in &plan.keys {
                    keyed.push(self.evaluator.eval(&key.value, row).await?);
                }
                if last
                    .as_ref()
                    .is_some_and(|last| compare_keys(last, &keyed, &plan.keys).is_ne())
                {
                    break 'input;
                }
                count += 1;
                if enough == Some(count) {
                    last = Some(keyed[..plan.presorted].to_vec());
                }
                keyed.extend_from_slice(row);
                sorter.push(keyed, &plan.keys).await?;
            }
            self.evaluator.runtime.breathe().await?;
        }
        drop(input);
        let sorted = sorter.finish(&plan.keys).await?;
        if let Some(measure) = &plan.measure {
            let (memory, disk) = sorted.sizes();
            measure.hold(memory, disk);
        }
        Ok(Some(sorted))
    }
}
