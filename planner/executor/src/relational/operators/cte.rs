//! WITH: each definition is run at most once, as far as its readers get. Its rows beyond `work_mem` are spilled.

use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::Mutex;

use crate::bound::CteId;
use crate::eval::Layout;
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::memory::{Allowance, Reservation};
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::relational::spill::{Run, RunWriter, SpillFile};
use crate::{SqlError, SqlResult, SqlState};

/// Rows of a CTE, shared by its readers.
pub(crate) struct CteBuffer {
    inner: Mutex<Inner>,
}

struct Inner {
    /// Where more rows come from; `None` at the end.
    producer: Option<Box<dyn Operator>>,
    /// The older rows, each segment with the position of its first one.
    segments: Vec<(usize, Segment)>,
    /// The newest rows, until they fill a segment, and the position of the first.
    tail: Batch,
    tail_start: usize,
    /// Kept so that the bytes are given back with the rows.
    reservation: Option<Reservation>,
    /// Where segments go once memory is full.
    file: Option<Arc<SpillFile>>,
}

enum Segment {
    Memory(Batch),
    Disk(Run),
}

impl CteBuffer {
    /// A buffer filled on demand.
    pub(crate) fn lazy(producer: Box<dyn Operator>, runtime: &Runtime) -> Arc<Self> {
        Self::new(Some(producer), Batch::default(), Some(Reservation::new(runtime)))
    }

    /// A buffer of rows that are there already (a working table).
    pub(crate) fn full(rows: Batch) -> Arc<Self> {
        Self::new(None, rows, None)
    }

    fn new(producer: Option<Box<dyn Operator>>, tail: Batch, reservation: Option<Reservation>) -> Arc<Self> {
        let inner = Mutex::new(Inner {
            producer,
            segments: Vec::new(),
            tail,
            tail_start: 0,
            reservation,
            file: None,
        });
        Arc::new(Self { inner })
    }

    /// Some rows from a position on. If there are none yet, at most `rows_max` are produced.
    async fn rows_from(&self, position: usize, rows_max: usize) -> SqlResult<Option<Batch>> {
        let mut inner = self.inner.lock().await;
        if position == inner.tail_start + inner.tail.len() && !inner.produce(rows_max).await? {
            return Ok(None);
        }
        if position >= inner.tail_start {
            return Ok(Some(copy_rows(&inner.tail, position - inner.tail_start, rows_max)));
        }
        let index = inner.segments.partition_point(|(start, _)| *start <= position) - 1;
        match &inner.segments[index] {
            (start, Segment::Memory(rows)) => Ok(Some(copy_rows(rows, position - start, rows_max))),
            (start, Segment::Disk(run)) => {
                let mut reader = run.clone().into_reader();
                let rows = std::iter::from_fn(|| reader.next_row().transpose());
                let rows = rows.collect::<SqlResult<Vec<_>>>()?;
                let width = rows.first().map_or(0, Vec::len);
                Ok(Some(Batch::from_rows(width, rows.into_iter().skip(position - start))))
            }
        }
    }

    /// Runs the producer to its end.
    pub(crate) async fn finish(&self) -> SqlResult<()> {
        let mut inner = self.inner.lock().await;
        while inner.produce(BATCH_ROWS).await? {}
        Ok(())
    }
}

impl Inner {
    /// Adds the producer's next rows to the tail; `false` if it has ended.
    async fn produce(&mut self, rows_max: usize) -> SqlResult<bool> {
        let Some(producer) = &mut self.producer else {
            return Ok(false);
        };
        let Some(batch) = producer.next(rows_max).await? else {
            self.producer = None;
            return Ok(false);
        };
        if self.tail.is_full(BATCH_ROWS) {
            self.seal_tail()?;
        }
        match self.tail.is_empty() {
            true => self.tail = batch,
            false => self.tail.append(batch),
        }
        Ok(true)
    }

    /// Makes a segment of the tail.
    fn seal_tail(&mut self) -> SqlResult<()> {
        if let (Some(reservation), None) = (&mut self.reservation, &self.file) {
            reservation.count_values(self.tail.values());
            if !reservation.fits(Allowance::Rows) {
                self.file = Some(SpillFile::create(reservation.budget())?);
            }
        }
        let (rows, start) = (std::mem::take(&mut self.tail), self.tail_start);
        self.tail_start += rows.len();
        let segment = match &self.file {
            Some(file) => {
                let mut run = RunWriter::new(file);
                rows.rows().try_for_each(|row| run.push(row))?;
                Segment::Disk(run.finish()?)
            }
            None => Segment::Memory(rows),
        };
        self.segments.push((start, segment));
        Ok(())
    }
}

/// A batch of rows from a position on.
fn copy_rows(rows: &Batch, start: usize, rows_max: usize) -> Batch {
    let mut batch = Batch::new(rows.width());
    while start + batch.len() < rows.len() && !batch.is_full(rows_max) {
        batch.push_slice(rows.row(start + batch.len()));
    }
    batch
}

/// A compiled WITH.
#[derive(Debug)]
pub struct WithPlan {
    /// Definitions in order. Their rows have the definition's columns in order.
    pub ctes: Vec<CteDefinition>,
    /// Body.
    pub body: Arc<dyn Plan>,
}

/// A compiled definition of WITH.
#[derive(Debug)]
pub struct CteDefinition {
    /// Identity.
    pub id: CteId,
    /// Name, for EXPLAIN.
    pub name: String,
    /// Its plan.
    pub plan: Arc<dyn Plan>,
    /// A data-modifying statement: it is run to its end even if nobody reads it.
    pub modifies: bool,
}

impl Plan for WithPlan {
    fn layout(&self) -> &Layout {
        self.body.layout()
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let mut frame = frame.clone();
        let mut unfinished = Vec::new();
        for cte in &self.ctes {
            let buffer = CteBuffer::lazy(cte.plan.clone().open(runtime, &frame)?, runtime);
            if cte.modifies {
                unfinished.push(buffer.clone());
            }
            frame.ctes = frame.ctes.with(cte.id, buffer);
        }
        let mut body = self.body.clone().open(runtime, &frame)?;
        if !unfinished.is_empty() {
            let buffer = CteBuffer::lazy(body, runtime);
            unfinished.push(buffer.clone());
            body = Box::new(CteScan::new(buffer, runtime));
        }
        Ok(Box::new(With {
            body,
            unfinished,
            runtime: runtime.clone(),
        }))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        self.ctes
            .iter()
            .map(|cte| cte.plan.clone())
            .chain([self.body.clone()])
            .collect()
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct With {
    body: Box<dyn Operator>,
    /// What has to be run to its end before the first row is given, because the client may not ask for all rows: the
    /// definitions that modify data, and the body.
    unfinished: Vec<Arc<CteBuffer>>,
    runtime: Arc<Runtime>,
}

#[async_trait]
impl Operator for With {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if !self.unfinished.is_empty() {
            let runtime = &self.runtime;
            runtime.writes.lock().begin_parts();
            // The last one first, as PostgreSQL does: it may read those before it.
            while let Some(buffer) = self.unfinished.pop() {
                buffer.finish().await?;
            }
            runtime.writes.lock().end_parts();
            runtime.modify.finish(runtime).await?;
        }
        self.body.next(rows_max).await
    }
}

/// A compiled reference to a CTE.
#[derive(Debug)]
pub struct CteScanPlan {
    /// Which.
    pub id: CteId,
    /// Output: the reference's columns.
    pub layout: Layout,
}

impl Plan for CteScanPlan {
    fn layout(&self) -> &Layout {
        &self.layout
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        let Some(buffer) = frame.ctes.find(self.id) else {
            return Err(SqlError::new(
                SqlState::INTERNAL_ERROR,
                format!("CTE {} is not in scope", self.id.0),
            ));
        };
        Ok(Box::new(CteScan::new(buffer.clone(), runtime)))
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        Vec::new()
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

struct CteScan {
    buffer: Arc<CteBuffer>,
    runtime: Arc<Runtime>,
    /// Position of the first row behind `rest`.
    position: usize,
    rest: Batch,
}

impl CteScan {
    fn new(buffer: Arc<CteBuffer>, runtime: &Arc<Runtime>) -> Self {
        Self {
            buffer,
            runtime: runtime.clone(),
            position: 0,
            rest: Batch::default(),
        }
    }
}

#[async_trait]
impl Operator for CteScan {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        self.runtime.check()?;
        while self.rest.is_empty() {
            let Some(batch) = self.buffer.rows_from(self.position, rows_max).await? else {
                return Ok(None);
            };
            self.position += batch.len();
            self.rest = batch;
        }
        let rest = self.rest.split_off(rows_max);
        Ok(Some(std::mem::replace(&mut self.rest, rest)))
    }
}
