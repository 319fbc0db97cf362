//! Window functions: rows are sorted by partition and order, then each call is computed partition by partition.
//!
//! The sort spills. One partition at a time is held in memory.

use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use storage::{Datum, Row};

use crate::eval::order::integer;
use crate::eval::{Layout, Program};
use crate::relational::accumulate::{AggregateProgram, GroupState};
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::memory::Reservation;
use crate::relational::operators::frame::{FrameProgram, FrameRows, Partition, ResolvedFrame};
use crate::relational::operators::sort::{KeyProgram, compare_keys};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::spill::{Sorted, Sorter};
use crate::{SqlError, SqlResult, SqlState};

/// Compiled window functions.
#[derive(Debug)]
pub struct WindowPlan {
    /// Input.
    pub input: Arc<dyn Plan>,
    /// Calls by window, in the order in which the windows are computed; rows come out in the order of the last one.
    pub windows: Vec<Window>,
    /// Subqueries of all expressions.
    pub subplans: SubPlans,
    /// Output: the input's columns, then the calls'.
    pub layout: Layout,
}

/// Calls over one window.
#[derive(Debug)]
pub struct Window {
    /// The keys of PARTITION BY, then those of ORDER BY.
    pub keys: Vec<KeyProgram>,
    /// How many of the keys belong to PARTITION BY.
    pub partition_count: usize,
    /// Calls: output slot and call.
    pub calls: Vec<(usize, WindowProgram)>,
}

impl Window {
    fn partition(&self) -> &[KeyProgram] {
        &self.keys[..self.partition_count]
    }

    fn order(&self) -> &[KeyProgram] {
        &self.keys[self.partition_count..]
    }
}

/// A compiled call.
#[derive(Debug)]
pub struct WindowProgram {
    /// What is computed.
    pub kind: WindowKind,
    /// Arguments.
    pub args: Vec<Program>,
    /// Frame.
    pub frame: FrameProgram,
}

/// What a window call computes.
#[derive(Debug)]
#[allow(missing_docs, reason = "the functions of their names")]
pub enum WindowKind {
    Aggregate(AggregateProgram),
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    FirstValue,
    LastValue,
    NthValue,
}

impl WindowKind {
    /// A window function by name.
    pub fn by_name(name: &str) -> Option<WindowKind> {
        Some(match name {
            "row_number" => WindowKind::RowNumber,
            "rank" => WindowKind::Rank,
            "dense_rank" => WindowKind::DenseRank,
            "percent_rank" => WindowKind::PercentRank,
            "cume_dist" => WindowKind::CumeDist,
            "ntile" => WindowKind::Ntile,
            "lag" => WindowKind::Lag,
            "lead" => WindowKind::Lead,
            "first_value" => WindowKind::FirstValue,
            "last_value" => WindowKind::LastValue,
            "nth_value" => WindowKind::NthValue,
            _ => return None,
        })
    }
}

impl Plan for WindowPlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let mut operator = self.input.clone().open(runtime, frame)?;
        for window in 0..self.windows.len() {
            operator = Box::new(WindowOperator {
                plan: self.clone(),
                window,
                input: Some(operator),
                evaluator: Evaluator::new(runtime, frame, &self.subplans),
                sorted: None,
                output: Vec::new().into_iter(),
                reservation: Reservation::new(runtime),
            });
        }
        Ok(operator)
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.input.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

/// Computes the calls of one window. Its input is the operator of the window before.
struct WindowOperator {
    plan: Arc<WindowPlan>,
    /// Position among the plan's windows.
    window: usize,
    input: Option<Box<dyn Operator>>,
    evaluator: Evaluator,
    sorted: Option<Sorted>,
    /// What is left of the current partition.
    output: std::vec::IntoIter<Row>,
    reservation: Reservation,
}

#[async_trait]
impl Operator for WindowOperator {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        let plan = self.plan.clone();
        let window = &plan.windows[self.window];
        if let Some(input) = self.input.take() {
            self.sorted = Some(self.sort(input, window).await?);
        }
        self.evaluator.runtime.breathe().await?;
        let mut batch = Batch::new(plan.layout.width());
        while !batch.is_full(rows_max) {
            if let Some(row) = self.output.next() {
                batch.push(row);
                continue;
            }
            let (mut rows, keys) = self.next_partition(window).await?;
            if rows.is_empty() {
                break;
            }
            self.partition(window, &mut rows, &keys).await?;
            self.output = rows.into_iter();
        }
        Ok((!batch.is_empty()).then_some(batch))
    }
}

/// What a row of a partition costs beside its values: its vector, that of its keys, and a call's arguments and result.
const ROW_BYTES: usize = 3 * size_of::<Row>() + 2 * size_of::<Datum>();

impl WindowOperator {
    async fn sort(&mut self, mut input: Box<dyn Operator>, window: &Window) -> SqlResult<Sorted> {
        let width = window.keys.len() + self.plan.layout.width();
        let mut sorter = Sorter::new(&self.evaluator.runtime, None);
        while let Some(batch) = input.next(BATCH_ROWS).await? {
            for row in batch.rows() {
                let mut keyed = Vec::with_capacity(width);
                for key in &window.keys {
                    keyed.push(self.evaluator.eval(&key.value, row).await?);
                }
                keyed.extend_from_slice(row);
                keyed.resize(width, Datum::Null);
                sorter.push(keyed, &window.keys).await?;
            }
            self.evaluator.runtime.breathe().await?;
        }
        drop(input);
        sorter.finish(&window.keys).await
    }

    /// The rows of the next partition, and their keys of ORDER BY. Both are empty after the last partition.
    async fn next_partition(&mut self, window: &Window) -> SqlResult<(Vec<Row>, Vec<Row>)> {
        self.reservation.release();
        let (mut rows, mut keys) = (Vec::new(), Vec::new());
        let Some(sorted) = &mut self.sorted else {
            return Ok((rows, keys));
        };
        let first = sorted.peek().map(|row| row[..window.partition_count].to_vec());
        let first = first.unwrap_or_default();
        let is_member = |row: &Row| compare_keys(row, &first, window.partition()).is_eq();
        while sorted.peek().is_some_and(is_member) {
            let mut row = sorted
                .next_row(&window.keys)?
                .expect("there is a row: it was just seen");
            self.reservation.count(ROW_BYTES);
            self.reservation.hold(&row)?;
            keys.push(row.drain(..window.keys.len()).skip(window.partition_count).collect());
            rows.push(row);
            if rows.len().is_multiple_of(BATCH_ROWS) {
                self.evaluator.runtime.breathe().await?;
            }
        }
        Ok((rows, keys))
    }

    async fn partition(&mut self, window: &Window, rows: &mut [Vec<Datum>], keys: &[Vec<Datum>]) -> SqlResult<()> {
        let partition = Partition::new(keys, window.order());
        for (slot, call) in &window.calls {
            let values = match &call.kind {
                WindowKind::Aggregate(aggregate) => self.aggregate(call, aggregate, rows, &partition).await?,
                _ => self.window_function(call, rows, &partition).await?,
            };
            for (row, value) in rows.iter_mut().zip(values) {
                row[*slot] = value;
            }
        }
        Ok(())
    }

    async fn aggregate(
        &mut self,
        call: &WindowProgram,
        aggregate: &AggregateProgram,
        rows: &[Vec<Datum>],
        partition: &Partition<'_>,
    ) -> SqlResult<Vec<Datum>> {
        let mut args = Vec::with_capacity(rows.len());
        for row in rows {
            args.push(aggregate.arguments(&mut self.evaluator, row).await?);
            self.evaluator.runtime.budget.check_heap()?;
        }
        let runtime = self.evaluator.runtime.clone();
        let run_frame = self.evaluator.frame.clone();
        let frame = call.frame.resolve(&mut self.evaluator).await?;
        let mut state = GroupState::new(aggregate);
        // The rows that the state has, if they follow each other.
        let mut fed = Some(0..0);
        let mut last: Option<(FrameRows, Datum)> = None;
        let mut values = Vec::with_capacity(rows.len());
        let mut work = 0usize;
        for row in 0..rows.len() {
            let seen = frame.rows(partition, row, &runtime.eval_context(&run_frame))?;
            if let Some((_, value)) = last.as_ref().filter(|(known, _)| *known == seen) {
                values.push(value.clone());
                continue;
            }
            let next = match seen.as_slice() {
                [next] => Some(next.clone()),
                _ => None,
            };
            let kept = fed
                .zip(next.clone())
                .and_then(|(old, new)| slide(&mut state, &args, old, new));
            fed = next;
            if kept.is_none() {
                state = GroupState::new(aggregate);
            }
            for position in seen.iter().flat_map(|run| run.start.max(kept.unwrap_or(0))..run.end) {
                if let Some(args) = &args[position] {
                    state.add(aggregate, args, &*runtime.session)?;
                }
                work += 1;
                if work.is_multiple_of(8192) {
                    runtime.breathe().await?;
                }
            }
            let value = state.finish(aggregate, &runtime.eval_context(&run_frame))?;
            runtime.budget.check_heap()?;
            last = Some((seen, value.clone()));
            values.push(value);
        }
        Ok(values)
    }

    async fn window_function(
        &mut self,
        call: &WindowProgram,
        rows: &[Vec<Datum>],
        partition: &Partition<'_>,
    ) -> SqlResult<Vec<Datum>> {
        let count = rows.len();
        let runtime = self.evaluator.runtime.clone();
        let frame = call.frame.resolve(&mut self.evaluator).await?;
        let mut values = Vec::with_capacity(count);
        let buckets = match call.kind {
            WindowKind::Ntile => self.bucket_count(call, &rows[0]).await?,
            _ => None,
        };
        for row in 0..count {
            if row % 4096 == 4095 {
                runtime.breathe().await?;
            }
            let peers = partition.peers(row);
            values.push(match &call.kind {
                WindowKind::RowNumber => Datum::Int8(row as i64 + 1),
                WindowKind::Rank => Datum::Int8(peers.start as i64 + 1),
                WindowKind::DenseRank => Datum::Int8(partition.group_of[row] as i64 + 1),
                WindowKind::PercentRank => Datum::Float8(if count > 1 {
                    peers.start as f64 / (count - 1) as f64
                } else {
                    0.0
                }),
                WindowKind::CumeDist => Datum::Float8(peers.end as f64 / count as f64),
                WindowKind::Ntile => buckets.map_or(Datum::Null, |buckets| Datum::Int4(bucket(row, count, buckets))),
                WindowKind::Lag | WindowKind::Lead => self.neighbour(call, rows, row).await?,
                WindowKind::FirstValue | WindowKind::LastValue | WindowKind::NthValue => {
                    self.frame_value(call, &frame, rows, partition, row).await?
                }
                WindowKind::Aggregate(_) => Datum::Null,
            });
        }
        Ok(values)
    }

    async fn bucket_count(&mut self, call: &WindowProgram, first: &[Datum]) -> SqlResult<Option<i64>> {
        let Some(program) = call.args.first() else {
            return Ok(None);
        };
        match integer(&self.evaluator.eval(program, first).await?) {
            Some(count) if count > 0 => Ok(Some(count)),
            Some(_) => Err(SqlError::new(
                SqlState::INVALID_ARGUMENT_FOR_NTILE,
                "argument of ntile must be greater than zero",
            )),
            None => Ok(None),
        }
    }

    async fn neighbour(&mut self, call: &WindowProgram, rows: &[Vec<Datum>], row: usize) -> SqlResult<Datum> {
        let offset = match call.args.get(1) {
            None => 1,
            Some(program) => match integer(&self.evaluator.eval(program, &rows[row]).await?) {
                Some(offset) => offset,
                None => return Ok(Datum::Null),
            },
        };
        let distance = if matches!(call.kind, WindowKind::Lag) {
            -i128::from(offset)
        } else {
            i128::from(offset)
        };
        let target = row as i128 + distance;
        if (0..rows.len() as i128).contains(&target) {
            return self.evaluator.eval(&call.args[0], &rows[target as usize]).await;
        }
        match call.args.get(2) {
            Some(default) => self.evaluator.eval(default, &rows[row]).await,
            None => Ok(Datum::Null),
        }
    }

    async fn frame_value(
        &mut self,
        call: &WindowProgram,
        frame: &ResolvedFrame<'_>,
        rows: &[Vec<Datum>],
        partition: &Partition<'_>,
        row: usize,
    ) -> SqlResult<Datum> {
        let runtime = self.evaluator.runtime.clone();
        let run_frame = self.evaluator.frame.clone();
        let seen = frame.rows(partition, row, &runtime.eval_context(&run_frame))?;
        let target = match call.kind {
            WindowKind::FirstValue => seen.first().map(|range| range.start),
            WindowKind::LastValue => seen.last().map(|range| range.end - 1),
            _ => match integer(&self.evaluator.eval(&call.args[1], &rows[row]).await?) {
                None => None,
                Some(nth) if nth <= 0 => {
                    return Err(SqlError::new(
                        SqlState("22016"),
                        "argument of nth_value must be greater than zero",
                    ));
                }
                Some(nth) => nth_row(&seen, nth as usize - 1),
            },
        };
        match target {
            Some(target) => self.evaluator.eval(&call.args[0], &rows[target]).await,
            None => Ok(Datum::Null),
        }
    }
}

/// Takes the rows that a frame has left out of its state, and returns the first row that is still to be added. `None` if the
/// state must be made anew.
fn slide(state: &mut GroupState, args: &[Option<Vec<Datum>>], old: Range<usize>, new: Range<usize>) -> Option<usize> {
    let overlaps = old.start <= new.start && new.start < old.end && old.end <= new.end;
    let is_kept = overlaps
        && args[old.start..new.start]
            .iter()
            .flatten()
            .all(|args| state.remove(args));
    is_kept.then_some(old.end)
}

fn nth_row(seen: &[Range<usize>], mut nth: usize) -> Option<usize> {
    for range in seen {
        if nth < range.len() {
            return Some(range.start + nth);
        }
        nth -= range.len();
    }
    None
}

/// The bucket of a row: the first `count % buckets` buckets hold one row more.
fn bucket(row: usize, count: usize, buckets: i64) -> i32 {
    let (row, count) = (row as i64, count as i64);
    let (size, larger) = (count / buckets, count % buckets);
    let bucket = if row < larger * (size + 1) {
        row / (size + 1)
    } else {
        larger + (row - larger * (size + 1)) / size.max(1)
    };
    bucket as i32 + 1
}
