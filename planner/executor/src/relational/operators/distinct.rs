//! DISTINCT, and DISTINCT ON: the first row of each group in input order.
//!
//! Rows are passed on as they come until the set of keys is full. Later rows with other keys are spilled by the hash of their
//! key, as `position ‖ keys ‖ row`, and each partition is then treated like the input.

use std::sync::Arc;

use ahash::AHashSet;
use async_trait::async_trait;
use storage::Datum;

use crate::eval::order::KeyValues;
use crate::eval::{Layout, Program};
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::memory::{Allowance, Reservation};
use crate::relational::operators::sort::KeyProgram;
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::spill::{Partitions, Run, RunReader, Sorted, Sorter};
use crate::{SqlResult, Type};

/// A compiled DISTINCT.
#[derive(Debug)]
pub struct DistinctPlan {
    /// Input.
    pub input: Arc<dyn Plan>,
    /// What makes rows equal.
    pub keys: Vec<Program>,
    /// Subqueries of the keys.
    pub subplans: SubPlans,
    /// Whether rows must leave in the order in which they came: DISTINCT ON stands above its ORDER BY.
    pub keeps_order: bool,
}

impl Plan for DistinctPlan {
    fn layout(&self) -> &Layout {
        self.input.layout()
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let input = self.input.clone().open(runtime, frame)?;
        let evaluator = Evaluator::new(runtime, frame, &self.subplans);
        let reservation = Reservation::new(runtime);
        Ok(Box::new(DistinctOperator {
            plan: self,
            input: Some(input),
            evaluator,
            seen: AHashSet::new(),
            reservation,
            position: 0,
            depth: 0,
            overflow: None,
            partition: None,
            waiting: Vec::new(),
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

struct DistinctOperator {
    plan: Arc<DistinctPlan>,
    /// `None` once it has ended.
    input: Option<Box<dyn Operator>>,
    evaluator: Evaluator,
    /// Keys of the current pass, over the input or over one partition.
    seen: AHashSet<KeyValues>,
    reservation: Reservation,
    /// Input rows read.
    position: i64,
    /// How often the rows of the current pass were partitioned.
    depth: u32,
    /// Where rows with new keys go once `seen` is full.
    overflow: Option<Partitions>,
    partition: Option<RunReader>,
    /// Partitions still to be read, with their depths.
    waiting: Vec<(Run, u32)>,
    /// What is left of the spilled rows, back in input order.
    sorted: Option<Sorted>,
}

#[async_trait]
impl Operator for DistinctOperator {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if let Some(batch) = self.next_of_input(rows_max).await? {
            return Ok(Some(batch));
        }
        if self.plan.keeps_order {
            return self.next_in_order(rows_max).await;
        }
        let mut out = Batch::new(self.plan.layout().width());
        while !out.is_full(rows_max)
            && let Some(spilled) = self.next_spilled().await?
        {
            out.push_slice(&spilled[1 + self.plan.keys.len()..]);
        }
        Ok((!out.is_empty()).then_some(out))
    }
}

impl DistinctOperator {
    async fn next_of_input(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let plan = self.plan.clone();
        let mut keys = Vec::with_capacity(plan.keys.len());
        while let Some(input) = &mut self.input {
            self.evaluator.runtime.breathe().await?;
            let Some(batch) = input.next(rows_max.min(BATCH_ROWS)).await? else {
                self.input = None;
                break;
            };
            let mut out = Batch::new(batch.width());
            for row in batch.rows() {
                self.evaluator.eval_into(&plan.keys, row, &mut keys).await?;
                self.position += 1;
                if self.admit(keys.drain(..).collect(), self.position, row)? {
                    out.push_slice(row);
                }
            }
            if !out.is_empty() {
                return Ok(Some(out));
            }
        }
        Ok(None)
    }

    /// Whether a row is the first of its group and can be passed on now. One that may be the first is spilled otherwise.
    fn admit(&mut self, key: KeyValues, position: i64, row: &[Datum]) -> SqlResult<bool> {
        if self.seen.contains(&key) {
            return Ok(false);
        }
        if let Some(overflow) = &mut self.overflow {
            overflow.push(&key, &[&[Datum::Int8(position)], key.values(), row].concat())?;
            return Ok(false);
        }
        self.reservation.count(size_of::<KeyValues>());
        self.reservation.count_values(key.values());
        self.seen.insert(key);
        if !self.reservation.fits(Allowance::Hash) {
            self.overflow = Some(Partitions::new(self.reservation.budget(), self.depth)?);
        }
        Ok(true)
    }

    /// The next spilled row that is the first of its group, as it was spilled.
    async fn next_spilled(&mut self) -> SqlResult<Option<Vec<Datum>>> {
        loop {
            let spilled = match &mut self.partition {
                Some(partition) => partition.next_row()?,
                None => None,
            };
            let Some(spilled) = spilled else {
                match self.start_pass()? {
                    true => continue,
                    false => return Ok(None),
                }
            };
            self.evaluator.runtime.breathe().await?;
            let (keys, row) = spilled[1..].split_at(self.plan.keys.len());
            let position = spilled[0].as_i64().expect("a spilled row begins with its position");
            if self.admit(KeyValues::of(keys), position, row)? {
                return Ok(Some(spilled));
            }
        }
    }

    /// Ends the current pass and opens the next partition, if there is one.
    fn start_pass(&mut self) -> SqlResult<bool> {
        if let Some(overflow) = self.overflow.take() {
            let runs = overflow.finish()?.into_iter().filter(|run| !run.is_empty());
            self.waiting.extend(runs.map(|run| (run, self.depth + 1)));
        }
        self.seen.clear();
        self.reservation.release();
        self.partition = self.waiting.pop().map(|(run, depth)| {
            self.depth = depth;
            run.into_reader()
        });
        Ok(self.partition.is_some())
    }

    async fn next_in_order(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let by_position = [KeyProgram::ascending(Program::slot(0, Type::INT8))];
        let sorted = match self.sorted.take() {
            Some(sorted) => sorted,
            None => {
                let mut sorter = Sorter::new(&self.evaluator.runtime, None);
                while let Some(mut spilled) = self.next_spilled().await? {
                    spilled.drain(1..1 + self.plan.keys.len());
                    sorter.push(spilled, &by_position).await?;
                }
                sorter.finish(&by_position).await?
            }
        };
        self.sorted.insert(sorted).next(rows_max, &by_position)
    }
}
