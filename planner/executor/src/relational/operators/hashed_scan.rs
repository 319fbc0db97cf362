//! HashedScan: a scan of a correlated subquery that has an equality with the outer row, and no index for it.
//!
//! Read for each outer row, it would take quadratic time. So after a few runs the table is read once more, hashed by the
//! equality, and kept for the statement. The subquery itself still runs row by row, and computes nothing for other keys.

use std::sync::Arc;

use ahash::AHashMap;
use async_trait::async_trait;
use smallvec::SmallVec;
use storage::Datum;

use crate::SqlResult;
use crate::eval::order::KeyValues;
use crate::eval::{EvalContext, Layout, Program};
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::memory::Reservation;
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};

/// Runs that scan the table, which is cheaper than hashing it if there are no more.
const SCAN_COUNT_MAX: u32 = 2;

/// A compiled hashed scan.
#[derive(Debug)]
pub struct HashedScanPlan {
    /// The scan with all conditions.
    pub scan: Arc<dyn Plan>,
    /// The scan with the conditions that need no outer row; it has the same layout.
    pub all: Arc<dyn Plan>,
    /// The sides of the equalities that are over the scan's rows.
    pub keys: Vec<Program>,
    /// Their other sides.
    pub values: Vec<Program>,
    /// The remaining conditions.
    pub conditions: Vec<Program>,
    /// Functions of users in all of these.
    pub subplans: SubPlans,
    /// Number under which the statement keeps the table.
    pub number: usize,
}

/// What a statement keeps of a hashed scan.
#[derive(Clone)]
pub(crate) enum Kept {
    Runs(u32),
    Table(Arc<Table>),
    TooLarge,
}

/// All rows by key.
pub(crate) struct Table {
    rows: Batch,
    buckets: AHashMap<KeyValues, SmallVec<[u32; 2]>>,
    reservation: Reservation,
}

impl Plan for HashedScanPlan {
    fn layout(&self) -> &Layout {
        self.scan.layout()
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let kept = {
            let mut all = runtime.hashed.lock();
            let kept = all.entry(self.number).or_insert(Kept::Runs(0));
            if let Kept::Runs(count) = kept {
                *count += 1;
            }
            kept.clone()
        };
        let table = match kept {
            Kept::Runs(..=SCAN_COUNT_MAX) | Kept::TooLarge => return self.scan.clone().open(runtime, frame),
            Kept::Runs(_) => None,
            Kept::Table(table) => Some(table),
        };
        Ok(Box::new(HashedScan {
            evaluator: Evaluator::new(runtime, frame, &self.subplans),
            plan: self,
            state: State::Closed(table),
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        Vec::new()
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct HashedScan {
    plan: Arc<HashedScanPlan>,
    evaluator: Evaluator,
    state: State,
}

enum State {
    Closed(Option<Arc<Table>>),
    /// The key, unless it has a NULL, and how many of its rows were read.
    Matching(Arc<Table>, Option<KeyValues>, usize),
    Scanning(Box<dyn Operator>),
}

#[async_trait]
impl Operator for HashedScan {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if let State::Closed(table) = &mut self.state {
            let table = table.take();
            self.state = self.start(table).await?;
        }
        let (table, key, read) = match &mut self.state {
            State::Matching(table, Some(key), read) => (table, key, read),
            State::Scanning(scan) => return scan.next(rows_max).await,
            State::Matching(_, None, _) | State::Closed(_) => return Ok(None),
        };
        let mut batch = Batch::new(table.rows.width());
        'rows: for at in table.buckets.get(key).map_or(&[][..], |bucket| &bucket[*read..]) {
            *read += 1;
            if *read % BATCH_ROWS == 0 {
                self.evaluator.runtime.breathe().await?;
            }
            let row = table.rows.row(*at as usize);
            for condition in &self.plan.conditions {
                if !self.evaluator.is_true(condition, row).await? {
                    continue 'rows;
                }
            }
            batch.push_slice(row);
            if batch.is_full(rows_max) {
                break;
            }
        }
        Ok((!batch.is_empty()).then_some(batch))
    }
}

impl HashedScan {
    async fn start(&mut self, mut table: Option<Arc<Table>>) -> SqlResult<State> {
        let Evaluator { runtime, frame, .. } = &self.evaluator;
        if table.is_none() {
            table = hash(&self.plan, runtime, frame).await?.map(Arc::new);
            let kept = table.clone().map_or(Kept::TooLarge, Kept::Table);
            runtime.hashed.lock().insert(self.plan.number, kept);
        }
        Ok(match table {
            Some(table) => State::Matching(table, key_of(&self.plan.values, &[], &runtime.eval_context(frame))?, 0),
            None => State::Scanning(self.plan.scan.clone().open(runtime, frame)?),
        })
    }
}

/// Reads and hashes all rows; `None` if the node's budget has no room. `work_mem` does not apply: nothing can spill here.
async fn hash(plan: &HashedScanPlan, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Option<Table>> {
    let mut table = Table {
        rows: Batch::new(plan.layout().width()),
        buckets: AHashMap::new(),
        reservation: Reservation::new(runtime),
    };
    let mut scan = plan.all.clone().open(runtime, frame)?;
    while let Some(batch) = scan.next(BATCH_ROWS).await? {
        table.reservation.count_values(batch.values());
        for (index, row) in batch.rows().enumerate() {
            let Some(key) = key_of(&plan.keys, row, &runtime.eval_context(frame))? else {
                continue;
            };
            let bucket = table.buckets.entry(key).or_insert_with_key(|key| {
                table.reservation.count(size_of::<(KeyValues, SmallVec<[u32; 2]>)>());
                table
                    .reservation
                    .count(key.values().iter().map(|value| value.size() - size_of::<Datum>()).sum());
                SmallVec::new()
            });
            bucket.push((table.rows.len() + index) as u32);
        }
        table.rows.append(batch);
        if table.reservation.require().is_err() {
            return Ok(None);
        }
        runtime.breathe().await?;
    }
    Ok(Some(table))
}

fn key_of(programs: &[Program], row: &[Datum], context: &EvalContext<'_>) -> SqlResult<Option<KeyValues>> {
    let values = programs.iter().map(|program| program.eval(row, context));
    let values: SmallVec<[Datum; 2]> = values.collect::<SqlResult<_>>()?;
    Ok((!values.iter().any(Datum::is_null)).then(|| values.into_iter().collect()))
}
