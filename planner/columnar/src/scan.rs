//! ScanExec: rows of a table as arrays, straight from the shards.
//!
//! ```text
//!   shard 1 ─ task: visit rows ─► arrays ─► conditions ─┐
//!   shard 2 ─ task: …                                   ├─ in turn ─► batches
//!   shard 3   (waits until one of those is done)        ┘
//! ```
//! A value goes from RocksDB's memory into its array at once, without a row in between. As many shards are read at a time
//! as there are processors; batches are taken from them in turn, so that the order of rows, which nobody above may ask for,
//! is at least the same each time.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, LazyLock};
use std::time::Instant;

use arrow::array::{ArrayRef, AsArray, NullArray};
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
use storage::mvcc::RowRef;
use storage::version::ValueRef;
use txn::{KeyRange, ShardRows, Shares};

use crate::SqlResult;
use crate::eval::{Program, portable};
use crate::explain::node::Measure;
use crate::form::{ArrayBuilder, Form};
use crate::memory::batch_bytes_max;
use crate::relational::access::Target;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::plan::Plan;
use crate::relational::run_context::RunContext;
use crate::relational::runtime::{Frame, Runtime};
use crate::rows::{ARROW_ROWS, schema_of};
use crate::turns::{Running, batches_of};
use crate::vector::Vectors;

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
        Target::Nothing | Target::Keys(_) | Target::IndexRanges { .. } | Target::Union(_) => None,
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
        let mut columns: Vec<(usize, Form)> = Vec::new();
        let mut add = |slot: usize, form: Form| {
            if !columns.iter().any(|(known, _)| *known == slot) {
                columns.push((slot, form));
            }
        };
        plan.slots.iter().zip(forms).for_each(|(slot, form)| add(*slot, *form));
        let condition = (!plan.filter.is_empty()).then(|| Program::all(&plan.filter));
        if let Some(condition) = &condition {
            condition
                .root
                .for_each_slot(&mut |slot| add(slot, stored_form(plan, slot)));
        }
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
    schema: SchemaRef,
    context: Arc<RunContext>,
    measure: Option<Arc<Measure>>,
}

/// A leaf of a DataFusion plan that reads the shards of a table, once.
pub(crate) struct ScanExec {
    /// Which scan of the query it is, if other nodes read it.
    number: usize,
    parts: Mutex<Option<Vec<ShardRows>>>,
    reader: Arc<Reader>,
    properties: Arc<PlanProperties>,
}

impl ScanExec {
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
            scan,
            schema,
            context: context.clone(),
            measure,
        };
        Self {
            number: 0,
            parts: Mutex::new(Some(parts)),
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

/// Form of a column of the extended stored row: behind the table's columns stand the row's key and the table's oid.
fn stored_form(scan: &ScanPlan, slot: usize) -> Form {
    match scan.table.columns.get(slot) {
        Some(column) => Form::of(column.ty),
        None if slot == scan.missing.len() => Form::Bytea,
        None => Form::Oid,
    }
}

impl Reader {
    /// Reads the next rows of a part; says whether there may be more.
    fn read(&self, part: &mut ShardRows) -> SqlResult<(Option<RecordBatch>, bool)> {
        let scan = &*self.scan;
        let mut builders: Vec<ArrayBuilder> = scan
            .columns
            .iter()
            .map(|(_, form)| ArrayBuilder::new(*form, ARROW_ROWS))
            .collect();
        let mut rows = 0;
        let mut visit = |key: &[u8], row: RowRef<'_>| -> SqlResult<()> {
            rows += 1;
            for ((slot, _), builder) in scan.columns.iter().zip(&mut builders) {
                match row_value(scan, *slot, key, &row)? {
                    Some(value) => builder.push_value(value)?,
                    None => builder.push(&scan.missing[*slot])?,
                }
            }
            Ok(())
        };
        // Storage bounds the bytes that it reads, but not the defaults that stand in for columns added later.
        let missing = scan.columns.iter().filter_map(|(slot, _)| scan.missing.get(*slot));
        let missing_bytes: usize = missing.map(Datum::size).sum();
        let rows_max = (batch_bytes_max() / missing_bytes.max(1)).clamp(1, ARROW_ROWS);
        let is_more = part.visit(rows_max, &mut visit)?;
        let batch = self.batch(rows, builders)?;
        Ok((batch, is_more))
    }

    /// Drops the rows that fail the conditions.
    fn batch(&self, rows: usize, builders: Vec<ArrayBuilder>) -> SqlResult<Option<RecordBatch>> {
        if rows == 0 {
            return Ok(None);
        }
        let scan = &*self.scan;
        let mut arrays: Vec<ArrayRef> = builders.into_iter().map(ArrayBuilder::finish).collect();
        let mut kept = rows;
        if let Some(condition) = &scan.condition {
            let mask = self.mask(condition, rows, &arrays)?;
            let mask = mask.as_boolean();
            kept = mask.iter().filter(|passes| *passes == Some(true)).count();
            if let (Some(measure), true) = (&self.measure, kept < rows) {
                measure.remove((rows - kept) as u64);
            }
            if kept == 0 {
                return Ok(None);
            }
            if kept < rows {
                // Those of the output come first.
                arrays.truncate(scan.slots.len().min(scan.columns.len()));
                for array in &mut arrays {
                    *array = arrow::compute::filter(array, mask).map_err(arrow_error)?;
                }
            }
        }
        let output = scan.slots.iter().map(|slot| {
            let place = scan.columns.iter().position(|(known, _)| known == slot);
            arrays[place.unwrap_or_default()].clone()
        });
        let options = RecordBatchOptions::new().with_row_count(Some(kept));
        RecordBatch::try_new_with_options(self.schema.clone(), output.collect(), &options)
            .map(Some)
            .map_err(arrow_error)
    }

    fn mask(&self, condition: &Program, rows: usize, arrays: &[ArrayRef]) -> SqlResult<ArrayRef> {
        static UNREAD: LazyLock<ArrayRef> = LazyLock::new(|| Arc::new(NullArray::new(0)));
        let width = self.scan.missing.len() + 2;
        let mut columns = vec![UNREAD.clone(); width];
        let mut forms = vec![Form::Stored; width];
        for ((slot, form), array) in self.scan.columns.iter().zip(arrays) {
            columns[*slot] = array.clone();
            forms[*slot] = *form;
        }
        let vectors = Vectors {
            columns: &columns,
            forms: &forms,
            rows,
            context: self.context.eval_context(),
        };
        vectors.array(condition, Form::Bool).map_err(crate::lower::inward)
    }
}

fn arrow_error(error: arrow::error::ArrowError) -> crate::SqlError {
    crate::lower::inward(error.into())
}

/// A value of the extended stored row; `None` if the row is shorter.
fn row_value<'a>(
    scan: &ColumnScan,
    slot: usize,
    key: &'a [u8],
    row: &'a RowRef<'_>,
) -> SqlResult<Option<ValueRef<'a>>> {
    let width = scan.missing.len();
    Ok(match slot {
        _ if slot < width => row.column(slot).map_err(txn::TxnError::from)?,
        _ if slot == width => Some(ValueRef::Bytea(key)),
        _ => Some(ValueRef::Oid(scan.table)),
    })
}

/// Reads a shard.
fn run(reader: &Arc<Reader>, mut part: ShardRows) -> Running {
    let reader = reader.clone();
    Running::start(|batches| async move {
        loop {
            reader.context.check()?;
            let (batch, is_more) = reader.read(&mut part)?;
            if let Some(batch) = batch
                && batches.send(batch).await.is_err()
            {
                return Ok(());
            }
            if !is_more {
                return Ok(());
            }
            // A batch takes milliseconds: other tasks of this thread must have their turn.
            tokio::task::yield_now().await;
        }
    })
}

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
        static PROCESSORS: LazyLock<usize> =
            LazyLock::new(|| std::thread::available_parallelism().map_or(1, |count| count.get()));
        loop {
            while self.running.len() < *PROCESSORS {
                let Some(part) = self.waiting.pop_front() else { break };
                self.running.push_back(run(&self.reader, part));
            }
            let Some(mut first) = self.running.pop_front() else {
                if let Some(measure) = &self.reader.measure {
                    let elapsed = u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX);
                    measure.add_run(self.rows, elapsed);
                }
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
        let Some(parts) = self.parts.lock().take() else {
            return Err(DataFusionError::Internal("rows are read once".to_owned()));
        };
        let turns = Turns {
            reader: self.reader.clone(),
            waiting: parts.into(),
            running: VecDeque::new(),
            rows: 0,
            started: Instant::now(),
        };
        let schema = self.reader.schema.clone();
        let batches = batches_of(turns, |turns| turns.next().boxed());
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
    }
}
