//! ScanExec: rows of a table as arrays, straight from the shards.
//!
//! ```text
//!   shard 1 ─ task: visit rows ─► arrays ─► conditions ─┐
//!   shard 2 ─ task: …                                   ├─ in turn ─► batches
//!   shard 3   (waits until one of those is done)        ┘
//! ```
//! As many shards are read at a time as there are processors; batches are taken from them in turn, so that the order of rows,
//! which nobody above may ask for, is at least the same each time. Below an aggregation that runs on several threads, each of
//! those reads parts by itself.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, LazyLock};
use std::time::Instant;

use arrow::array::BooleanArray;
use arrow::compute::FilterBuilder;
use arrow::datatypes::SchemaRef;
use arrow::record_batch::{RecordBatch, RecordBatchOptions};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::{EquivalenceProperties, Partitioning, PhysicalExpr};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::FutureExt;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use storage::Datum;
use txn::{KeyRange, ShardRows, Shares};

use crate::decode::Decoder;
use crate::eval::program::Node;
use crate::eval::{Program, portable};
use crate::explain::node::Measure;
use crate::form::Form;
use crate::relational::access::Target;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::plan::Plan;
use crate::relational::run_context::RunContext;
use crate::relational::runtime::{Frame, Runtime};
use crate::rows::schema_of;
use crate::turns::{Running, batches_of};
use crate::vector::Vectors;
use crate::{SqlResult, scaled};

/// What of a scan is read by columns: nothing if rows have to come in order, be locked one by one, be merged with own writes,
/// or be found by an index.
pub(crate) async fn parts(
    scan: &Arc<dyn Plan>,
    runtime: &Arc<Runtime>,
    frame: &Frame,
) -> SqlResult<Option<Vec<ShardRows>>> {
    match ranges(scan, runtime, frame)? {
        Some((plan, ranges)) => runtime.source.parts(plan.table.id, &ranges).await,
        None => Ok(None),
    }
}

/// The same, divided among several nodes: nothing if there are none, or they could not compute the conditions.
pub(crate) async fn shares(scan: &Arc<dyn Plan>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Option<Shares>> {
    match ranges(scan, runtime, frame)? {
        Some((plan, ranges)) if plan.filter.iter().all(Program::is_portable) => {
            runtime.source.shares(plan.table.id, &ranges).await
        }
        Some(_) | None => Ok(None),
    }
}

fn ranges<'p>(
    scan: &'p Arc<dyn Plan>,
    runtime: &Arc<Runtime>,
    frame: &Frame,
) -> SqlResult<Option<(&'p ScanPlan, Vec<KeyRange>)>> {
    let Some(plan) = scan.as_any().downcast_ref::<ScanPlan>() else {
        return Ok(None);
    };
    let source = &runtime.source;
    let is_plain = plan.subplans.is_empty()
        && !plan.filter.iter().any(Program::is_volatile)
        && !source.reads_under_locks()
        && !source.has_additions(plan.table.id);
    if !is_plain {
        return Ok(None);
    }
    Ok(match plan.access.targets(&plan.table, &runtime.eval_context(frame))? {
        Target::Ranges(ranges) => Some((plan, ranges)),
        Target::Nothing | Target::Keys(_) | Target::IndexRanges { .. } | Target::Inverted { .. } | Target::Union(_) => {
            None
        }
    })
}

/// What a scan makes of a table's rows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ColumnScan {
    table: u32,
    /// Values of columns that rows written before the column existed lack.
    #[serde(with = "portable::row")]
    missing: Vec<Datum>,
    /// Slots of the extended stored row that are read, with their forms: first those of the output.
    columns: Vec<(usize, Form)>,
    /// Where the output columns are in that row, and their forms.
    slots: Vec<usize>,
    forms: Vec<Form>,
    /// The scan's conditions as one.
    condition: Option<Program>,
}

impl ColumnScan {
    /// What a plan wants; `forms` are those of its output.
    pub(crate) fn of(plan: &ScanPlan, forms: &[Form]) -> Self {
        let mut columns = columns_read(plan);
        for (slot, form) in &mut columns {
            let output = plan.slots.iter().position(|output| output == slot);
            *form = output.map_or(*form, |place| forms[place]);
        }
        let condition = (!plan.filter.is_empty()).then(|| Program::all(&plan.filter));
        Self {
            table: plan.table.id,
            missing: plan.missing.clone(),
            columns,
            slots: plan.slots.clone(),
            forms: forms.to_vec(),
            condition,
        }
    }

    /// Forms of the output.
    pub(crate) fn forms(&self) -> &[Form] {
        &self.forms
    }

    /// A scan with an output of these forms, for tests that read no rows.
    #[cfg(test)]
    pub(crate) fn of_nothing(forms: &[Form]) -> Self {
        Self {
            table: 0,
            missing: vec![Datum::Null; forms.len()],
            columns: forms.iter().copied().enumerate().collect(),
            slots: (0..forms.len()).collect(),
            forms: forms.to_vec(),
            condition: None,
        }
    }
}

/// What a task does with the rows of a shard.
struct Reader {
    scan: Arc<ColumnScan>,
    decoder: Decoder,
    schema: SchemaRef,
    context: Arc<RunContext>,
    measure: Option<Arc<Measure>>,
}

/// A leaf of a DataFusion plan that reads the shards of a table, once.
pub(crate) struct ScanExec {
    /// Which scan of the query it is, if other nodes read it.
    number: usize,
    parts: Arc<Mutex<Unread>>,
    reader: Arc<Reader>,
    properties: Arc<PlanProperties>,
}

/// The parts that no partition has taken yet.
struct Unread {
    parts: VecDeque<ShardRows>,
    /// Partitions that have not ended, and the rows of those that have.
    reader_count: usize,
    rows: u64,
}

impl ScanExec {
    /// The same leaf with several partitions, which take its parts in any order.
    pub(crate) fn partitioned(mut self, count: usize) -> Self {
        self.parts.lock().reader_count = count;
        let properties = PlanProperties::clone(&self.properties);
        self.properties = Arc::new(properties.with_partitioning(Partitioning::UnknownPartitioning(count)));
        self
    }

    /// A leaf over what [`parts`] gave.
    pub(crate) fn new(
        scan: Arc<ColumnScan>,
        parts: Vec<ShardRows>,
        measure: Option<Arc<Measure>>,
        context: &Arc<RunContext>,
    ) -> Self {
        let schema = schema_of(&scan.forms);
        let properties = PlanProperties::new(
            EquivalenceProperties::new(schema.clone()),
            Partitioning::UnknownPartitioning(1),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        let reader = Reader {
            decoder: Decoder::new(scan.table, &scan.missing, &scan.columns),
            scan,
            schema,
            context: context.clone(),
            measure,
        };
        Self {
            number: 0,
            parts: Arc::new(Mutex::new(Unread {
                parts: parts.into(),
                reader_count: 1,
                rows: 0,
            })),
            reader: Arc::new(reader),
            properties: Arc::new(properties),
        }
    }

    /// A leaf that stands for the scan of a number, of which other nodes read their shares.
    pub(crate) fn elsewhere(number: usize, scan: ColumnScan, context: &Arc<RunContext>) -> Self {
        Self {
            number,
            ..Self::new(Arc::new(scan), Vec::new(), None, context)
        }
    }

    /// What those nodes have to know.
    pub(crate) fn described(&self) -> (usize, &ColumnScan) {
        (self.number, &self.reader.scan)
    }
}

/// The slots of the extended stored row that a scan reads, with their forms: first those of the output.
pub(crate) fn columns_read(plan: &ScanPlan) -> Vec<(usize, Form)> {
    let mut columns: Vec<(usize, Form)> = Vec::new();
    let mut add = |slot: usize| {
        if !columns.iter().any(|(known, _)| *known == slot) {
            columns.push((slot, stored_form(plan, slot)));
        }
    };
    plan.slots.iter().for_each(|slot| add(*slot));
    plan.filter
        .iter()
        .for_each(|condition| condition.root.for_each_slot(&mut add));
    columns
}

/// Form of a column of the extended stored row: behind the table's columns stand the row's key and the table's oid.
fn stored_form(scan: &ScanPlan, slot: usize) -> Form {
    match scan.table.columns.get(slot) {
        Some(column) => Form::of(column.ty),
        None if slot == scan.missing.len() => Form::Bytea,
        None => Form::Oid,
    }
}

impl Reader {
    /// Reads the next rows of a part, and drops those that fail the conditions.
    fn read(&self, part: &mut ShardRows) -> SqlResult<Option<RecordBatch>> {
        self.context.check()?;
        let (scan, columns) = (&*self.scan, self.decoder.read(part)?);
        let conditions = scan.condition.iter().flat_map(|condition| match &condition.root {
            Node::And(conditions) => conditions,
            one => std::slice::from_ref(one),
        });
        let vectors = Vectors::of(&columns, self.context.eval_context());
        let passing = vectors.passing(conditions).map_err(crate::lower::inward)?;
        let kept = passing.count_set_bits();
        if let (Some(measure), true) = (&self.measure, kept < columns.rows) {
            measure.remove((columns.rows - kept) as u64);
        }
        if kept == 0 {
            return Ok(None);
        }
        let filter = FilterBuilder::new(&BooleanArray::new(passing, None)).optimize().build();
        let output = |slot: &usize| {
            let array = filter.filter(&columns.arrays[*slot]).map_err(arrow_error)?;
            Ok(match columns.forms[*slot] {
                Form::Scaled(scale) => scaled::to_numerics(&array, scale),
                _ => array,
            })
        };
        let output = scan.slots.iter().map(output).collect::<SqlResult<_>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(kept));
        RecordBatch::try_new_with_options(self.schema.clone(), output, &options)
            .map(Some)
            .map_err(arrow_error)
    }

    fn note_run(&self, rows: u64, started: Instant) {
        if let Some(measure) = &self.measure {
            measure.add_run(rows, u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX));
        }
    }
}

fn arrow_error(error: arrow::error::ArrowError) -> crate::SqlError {
    crate::lower::inward(error.into())
}

/// Reads a shard.
fn run(reader: &Arc<Reader>, mut part: ShardRows) -> Running {
    let reader = reader.clone();
    Running::start(|batches| async move {
        while !part.is_done() {
            if let Some(batch) = reader.read(&mut part)?
                && batches.send(batch).await.is_err()
            {
                break;
            }
            // A batch takes milliseconds: other tasks of this thread must have their turn.
            tokio::task::yield_now().await;
        }
        Ok(())
    })
}

/// One of several partitions of a scan.
struct Partition {
    reader: Arc<Reader>,
    unread: Arc<Mutex<Unread>>,
    part: Option<ShardRows>,
    rows: u64,
    started: Instant,
}

impl Partition {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        loop {
            tokio::task::yield_now().await;
            let Some(part) = self.part.as_mut().filter(|part| !part.is_done()) else {
                let mut unread = self.unread.lock();
                self.part = unread.parts.pop_front();
                if self.part.is_some() {
                    continue;
                }
                (unread.reader_count, unread.rows) = (unread.reader_count - 1, unread.rows + self.rows);
                if unread.reader_count == 0 {
                    self.reader.note_run(unread.rows, self.started);
                }
                return Ok(None);
            };
            if let Some(batch) = self.reader.read(part)? {
                self.rows += batch.num_rows() as u64;
                return Ok(Some(batch));
            }
        }
    }
}

/// The processors that a query may use.
pub(crate) static PROCESSORS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, |count| count.get()));

/// The shards of a scan, taken in turn.
struct Turns {
    reader: Arc<Reader>,
    waiting: VecDeque<ShardRows>,
    running: VecDeque<Running>,
    rows: u64,
    started: Instant,
}

impl Turns {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        loop {
            while self.running.len() < *PROCESSORS {
                let Some(part) = self.waiting.pop_front() else { break };
                self.running.push_back(run(&self.reader, part));
            }
            let Some(mut first) = self.running.pop_front() else {
                self.reader.note_run(self.rows, self.started);
                return Ok(None);
            };
            if let Some(batch) = first.next().await? {
                self.running.push_back(first);
                self.rows += batch.num_rows() as u64;
                return Ok(Some(batch));
            }
        }
    }
}

impl fmt::Debug for ScanExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ScanExec({:?})", self.reader.scan.forms)
    }
}

impl DisplayAs for ScanExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ScanExec")
    }
}

impl ExecutionPlan for ScanExec {
    fn name(&self) -> &str {
        "ScanExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (reader, schema, started) = (self.reader.clone(), self.reader.schema.clone(), Instant::now());
        let batches = match self.properties.output_partitioning().partition_count() {
            1 => {
                let mut unread = self.parts.lock();
                if std::mem::take(&mut unread.reader_count) == 0 {
                    return Err(DataFusionError::Internal("rows are read once".to_owned()));
                }
                let (waiting, running) = (std::mem::take(&mut unread.parts), VecDeque::new());
                batches_of(
                    Turns {
                        reader,
                        waiting,
                        running,
                        rows: 0,
                        started,
                    },
                    |turns| turns.next().boxed(),
                )
            }
            _ => {
                let unread = self.parts.clone();
                batches_of(
                    Partition {
                        reader,
                        unread,
                        part: None,
                        rows: 0,
                        started,
                    },
                    |own| own.next().boxed(),
                )
            }
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
    }
}
