//! A table scan of the row engine that reads through the column cache, and tests whole arrays where it can.

use std::collections::VecDeque;
use std::sync::Arc;

use async_trait::async_trait;
use storage::Datum;
use txn::ShardRows;

use crate::SqlResult;
use crate::decode::{Columns, Decoder};
use crate::eval::Program;
use crate::form::Reader;
use crate::relational::batch::Batch;
use crate::relational::evaluator::Evaluator;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::plan::Operator;
use crate::relational::run_context::RunContext;
use crate::relational::runtime::{Frame, Runtime};
use crate::scan::columns_read;
use crate::vector::Vectors;

pub(crate) struct RowScan {
    plan: Arc<ScanPlan>,
    runtime: Arc<Runtime>,
    context: RunContext,
    evaluator: Evaluator,
    decoder: Decoder,
    slots: Vec<usize>,
    parts: VecDeque<ShardRows>,
    current: Option<Current>,
}

/// The rows at hand.
struct Current {
    columns: Columns,
    /// How many of the conditions were tested on the arrays, and the rows that passed them.
    tested_count: usize,
    rows: std::vec::IntoIter<usize>,
}

impl RowScan {
    pub(crate) fn new(plan: Arc<ScanPlan>, parts: Vec<ShardRows>, runtime: &Arc<Runtime>, frame: &Frame) -> RowScan {
        let columns = columns_read(&plan);
        RowScan {
            runtime: runtime.clone(),
            context: RunContext::of(runtime, frame),
            evaluator: Evaluator::new(runtime, frame, &plan.subplans),
            decoder: Decoder::new(plan.table.id, &plan.missing, &columns),
            slots: columns.iter().map(|(slot, _)| *slot).collect(),
            parts: parts.into(),
            current: None,
            plan,
        }
    }

    fn read(&mut self) -> SqlResult<Option<Current>> {
        while self.parts.pop_front_if(|part| part.is_done()).is_some() {}
        let Some(part) = self.parts.front_mut() else {
            return Ok(None);
        };
        let columns = self.decoder.read(part)?;
        let is_plain = |condition: &&Program| !condition.has_subquery() && !condition.is_volatile();
        let plain = self.plan.filter.iter().take_while(is_plain);
        let vectors = Vectors::of(&columns, self.context.eval_context());
        // An error must not be raised for a row that nobody asks for, so then the rows are tested one by one.
        let (tested_count, rows): (usize, Vec<usize>) = match vectors.passing(plain.clone().map(|plain| &plain.root)) {
            Ok(passing) => (plain.count(), passing.set_indices().collect()),
            Err(_) => (0, (0..columns.rows).collect()),
        };
        self.count_removed(columns.rows - rows.len());
        Ok(Some(Current {
            columns,
            tested_count,
            rows: rows.into_iter(),
        }))
    }

    fn count_removed(&self, count: usize) {
        if let (Some(measure), 1..) = (&self.plan.measure, count) {
            measure.remove(count as u64);
        }
    }

    /// Adds rows at hand to a batch, until it is full.
    async fn fill(&mut self, current: &mut Current, batch: &mut Batch, rows_max: usize) -> SqlResult<()> {
        let (plan, Columns { arrays, forms, .. }) = (self.plan.clone(), &current.columns);
        let reader = |slot: &usize| (*slot, Reader::new(&arrays[*slot], forms[*slot]));
        let untested = &plan.filter[current.tested_count..];
        let slots = if untested.is_empty() { &plan.slots } else { &self.slots };
        let (readers, mut row): (Vec<_>, _) = (slots.iter().map(reader).collect(), vec![Datum::Null; arrays.len()]);
        'rows: while !batch.is_full(rows_max)
            && let Some(index) = current.rows.next()
        {
            if untested.is_empty() {
                batch.push(readers.iter().map(|(_, reader)| reader.get(index)));
                continue;
            }
            readers.iter().for_each(|(slot, reader)| row[*slot] = reader.get(index));
            for condition in untested {
                if !self.evaluator.is_true(condition, &row).await? {
                    self.count_removed(1);
                    continue 'rows;
                }
            }
            batch.push(plan.slots.iter().map(|slot| row[*slot].clone()));
        }
        Ok(())
    }
}

#[async_trait]
impl Operator for RowScan {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let mut batch = Batch::new(self.plan.layout.width());
        while batch.is_empty() {
            self.runtime.breathe().await?;
            let current = match self.current.take().filter(|current| current.rows.len() > 0) {
                Some(current) => Some(current),
                None => self.read()?,
            };
            let Some(mut current) = current else { return Ok(None) };
            self.fill(&mut current, &mut batch, rows_max).await?;
            self.current = Some(current);
        }
        Ok(Some(batch))
    }
}
