//! UNION, INTERSECT and EXCEPT, with and without ALL.
//!
//! Once the table of keys is full it takes no more. Rows of either side with other keys are spilled by the hash of their key,
//! and each pair of partitions is then treated like the inputs.

use std::sync::Arc;

use ahash::AHashMap;
use async_trait::async_trait;
use storage::Datum;

use crate::SqlResult;
use crate::bound::SetKind;
use crate::eval::order::KeyValues;
use crate::eval::{Layout, Program};
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::memory::{Allowance, Reservation};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::spill::{Partitions, Run};

/// A compiled set operation. Both inputs give the output's columns, in order, and nothing else.
#[derive(Debug)]
pub struct SetOperationPlan {
    /// Which.
    pub kind: SetKind,
    /// ALL
    pub all: bool,
    /// Left input.
    pub left: Arc<dyn Plan>,
    /// Right input.
    pub right: Arc<dyn Plan>,
    /// What makes rows equal, over a row of either side.
    pub keys: Vec<Program>,
    /// Output.
    pub layout: Layout,
}

impl Plan for SetOperationPlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let left = self.left.clone().open(runtime, frame)?;
        let right = self.right.clone().open(runtime, frame)?;
        let evaluator = Evaluator::new(runtime, frame, &SubPlans::default());
        Ok(Box::new(SetOperation {
            plan: self,
            left: Some(left),
            right: Some(right),
            evaluator,
            counts: AHashMap::new(),
            reservation: Reservation::new(runtime),
            depth: 0,
            overflow: None,
            waiting: Vec::new(),
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.left.clone(), self.right.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct SetOperation {
    plan: Arc<SetOperationPlan>,
    left: Option<Box<dyn Operator>>,
    right: Option<Box<dyn Operator>>,
    evaluator: Evaluator,
    /// UNION: rows given. INTERSECT and EXCEPT: how often a row is on the right, and (distinct) whether it was decided.
    counts: AHashMap<KeyValues, u64>,
    reservation: Reservation,
    /// How often the rows of the current inputs were partitioned.
    depth: u32,
    /// Where left and right rows with new keys go once `counts` is full.
    overflow: Option<(Partitions, Partitions)>,
    /// Left and right partitions still to be read, with their depths.
    waiting: Vec<(Run, Run, u32)>,
}

/// Marks a row of a distinct operation that was already given or refused.
const DECIDED: u64 = u64::MAX;

#[async_trait]
impl Operator for SetOperation {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let (kind, all) = (self.plan.kind, self.plan.all);
        loop {
            if kind != SetKind::Union {
                self.count_right().await?;
            }
            self.evaluator.runtime.breathe().await?;
            let Some(batch) = self.draw(rows_max).await? else {
                match self.start_pass()? {
                    true => continue,
                    false => return Ok(None),
                }
            };
            if kind == SetKind::Union && all {
                return Ok(Some(batch));
            }
            let mut out = Batch::new(batch.width());
            for row in batch.rows() {
                let key = self.key(row).await?;
                if self.passes(key, row)? {
                    out.push_slice(row);
                }
            }
            if !out.is_empty() {
                return Ok(Some(out));
            }
        }
    }
}

impl SetOperation {
    /// Whether a row that was drawn belongs to the result. If that cannot be told yet, it is spilled.
    fn passes(&mut self, key: KeyValues, row: &[Datum]) -> SqlResult<bool> {
        let (kind, all) = (self.plan.kind, self.plan.all);
        if let Some(count) = self.counts.get_mut(&key) {
            return Ok(match (kind, all) {
                (SetKind::Union, _) | (SetKind::Except, false) => false,
                (SetKind::Intersect, false) => std::mem::replace(count, DECIDED) != DECIDED,
                (SetKind::Intersect | SetKind::Except, true) => {
                    let is_matched = *count > 0;
                    *count -= u64::from(is_matched);
                    is_matched == (kind == SetKind::Intersect)
                }
            });
        }
        if let Some((left, _)) = &mut self.overflow {
            left.push(&key, row)?;
            return Ok(false);
        }
        if kind != SetKind::Intersect && !all {
            self.insert(key, DECIDED)?;
        }
        Ok(kind != SetKind::Intersect)
    }

    fn insert(&mut self, key: KeyValues, count: u64) -> SqlResult<()> {
        self.reservation.count(size_of::<(KeyValues, u64)>());
        self.reservation.count_values(key.values());
        self.counts.insert(key, count);
        if !self.reservation.fits(Allowance::Hash) {
            let partitions = || Partitions::new(self.reservation.budget(), self.depth);
            self.overflow = Some((partitions()?, partitions()?));
        }
        Ok(())
    }

    /// Ends the current pass and makes the next pair of partitions the inputs, if there is one.
    fn start_pass(&mut self) -> SqlResult<bool> {
        if let Some((left, right)) = self.overflow.take() {
            let pairs = left.finish()?.into_iter().zip(right.finish()?);
            let pairs = pairs.filter(|(left, _)| !left.is_empty());
            self.waiting
                .extend(pairs.map(|(left, right)| (left, right, self.depth + 1)));
        }
        self.counts.clear();
        self.reservation.release();
        self.right = None;
        let Some((left, right, depth)) = self.waiting.pop() else {
            return Ok(false);
        };
        self.left = Some(Box::new(left.into_reader()));
        self.right = Some(Box::new(right.into_reader()));
        self.depth = depth;
        Ok(true)
    }

    /// Rows of the left input; of UNION then those of the right one.
    async fn draw(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if let Some(left) = &mut self.left {
            if let Some(batch) = left.next(rows_max).await? {
                return Ok(Some(batch));
            }
            self.left = None;
        }
        match &mut self.right {
            Some(right) => right.next(rows_max).await,
            None => Ok(None),
        }
    }

    async fn key(&mut self, row: &[Datum]) -> SqlResult<KeyValues> {
        let mut values = Vec::with_capacity(self.plan.keys.len());
        let plan = self.plan.clone();
        self.evaluator.eval_into(&plan.keys, row, &mut values).await?;
        Ok(values.into_iter().collect())
    }

    async fn count_right(&mut self) -> SqlResult<()> {
        let Some(mut right) = self.right.take() else {
            return Ok(());
        };
        while let Some(batch) = right.next(BATCH_ROWS).await? {
            for row in batch.rows() {
                let key = self.key(row).await?;
                match (self.counts.get_mut(&key), &mut self.overflow) {
                    (Some(count), _) => *count += 1,
                    (None, Some((_, right))) => right.push(&key, row)?,
                    (None, None) => self.insert(key, 1)?,
                }
            }
            self.evaluator.runtime.breathe().await?;
        }
        Ok(())
    }
}
