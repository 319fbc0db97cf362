//! Choice of the engine while a query runs: rows first, columns once there are many.

use std::sync::{Arc, LazyLock};

use arrow::record_batch::RecordBatch;
use async_trait::async_trait;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::prelude::SessionConfig;
use futures::StreamExt;
use parking_lot::Mutex;
use txn::{ShardRows, Shares};

use crate::SqlResult;
use crate::exchange::Exchange;
use crate::form::Form;
use crate::lower::{Leaf, Lowering, inward, is_columnar, row_plan};
use crate::memory::{RunPool, batch_bytes_max, is_outgrown};
pub use crate::relational::adaptive::AdaptivePlan;
use crate::relational::adaptive::{Begun, COLUMNAR_ROWS_MIN, ColumnarEngine, EngineCosts, Source, collect_scans};
use crate::relational::batch::{BATCH_ROWS, Batch};
use crate::relational::memory::WORK_BYTES_DEFAULT;
use crate::relational::operators::aggregate::AggregatePlan;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::operators::sort::SortPlan;
use crate::relational::plan::{Operator, Plan};
use crate::relational::run_context::RunContext;
use crate::relational::runtime::{Frame, Runtime, cancelled};
use crate::row_scan::RowScan;
use crate::rows::{ARROW_ROWS, to_rows};
use crate::sample::Sample;
use crate::scan::{PROCESSORS, parts, shares};
use crate::stage::{SharedScan, Site};
use crate::turns::{Running, hand_on};

/// Rows of a scan from which on the nodes of a cluster share it: it takes tens of milliseconds, and asking them takes one.
const SHARED_ROWS_MIN: usize = 1 << 15;

/// Rows that can be read as columns in the time that one takes by itself.
const COLUMNAR_ADVANTAGE: usize = 6;

/// Nanoseconds that a row is charged for not being in the column cache. Decoding takes longer, but later queries profit from it.
const UNCACHED_COST: f64 = 60.0;

/// Whether the result of any aggregate that DataFusion would compute depends on the order of its rows.
fn depends_on_order(plan: &Arc<dyn Plan>) -> bool {
    let plan = row_plan(plan);
    let calls = plan
        .as_any()
        .downcast_ref::<AggregatePlan>()
        .map(|plan| &plan.aggregates);
    is_columnar(&*plan)
        && (calls.into_iter().flatten().any(|call| call.depends_on_order())
            || plan.inputs().iter().any(depends_on_order))
}

/// Whether every row that DataFusion would be given comes from one of these scans.
fn reads_only(plan: &Arc<dyn Plan>, is_given: &dyn Fn(&Arc<dyn Plan>) -> bool) -> bool {
    let plan = row_plan(plan);
    match is_columnar(&*plan) {
        true => plan.inputs().iter().all(|input| reads_only(input, is_given)),
        false => is_given(&plan),
    }
}

/// The scans below the part of a plan that DataFusion would compute whose order makes no difference to the result.
fn collect_unordered(plan: &Arc<dyn Plan>, mut is_unordered: bool, scans: &mut Vec<Arc<dyn Plan>>) {
    let plan = row_plan(plan);
    if !is_columnar(&*plan) {
        if is_unordered && plan.as_any().is::<ScanPlan>() {
            scans.push(plan);
        }
        return;
    }
    if let Some(aggregate) = plan.as_any().downcast_ref::<AggregatePlan>() {
        is_unordered = aggregate.aggregates.iter().all(|call| !call.depends_on_order());
    } else if plan.as_any().is::<SortPlan>() {
        is_unordered = true;
    }
    plan.inputs()
        .iter()
        .for_each(|input| collect_unordered(input, is_unordered, scans));
}

/// Runs large aggregations, sorts and joins on DataFusion.
pub struct Columnar;

impl ColumnarEngine for Columnar {
    fn open(&self, plan: Arc<AdaptivePlan>, runtime: &Arc<Runtime>, frame: &Frame) -> Box<dyn Operator> {
        Box::new(Adaptive {
            plan,
            runtime: runtime.clone(),
            frame: frame.clone(),
            engine: Engine::Undecided,
        })
    }

    fn scan(
        &self,
        plan: Arc<ScanPlan>,
        parts: Vec<ShardRows>,
        runtime: &Arc<Runtime>,
        frame: &Frame,
    ) -> Box<dyn Operator> {
        Box::new(RowScan::new(plan, parts, runtime, frame))
    }
}

struct Adaptive {
    plan: Arc<AdaptivePlan>,
    runtime: Arc<Runtime>,
    frame: Frame,
    engine: Engine,
}

enum Engine {
    Undecided,
    Rows(Box<dyn Operator>),
    Columns(Columns),
}

/// A run of the columnar engine.
struct Columns {
    batches: Batches,
    forms: Arc<[Form]>,
    pool: Arc<RunPool>,
    /// Rows that were computed and not yet given.
    rest: Batch,
    has_given_rows: bool,
}

impl Columns {
    async fn next(&mut self, rows_max: usize, runtime: &Runtime) -> SqlResult<Option<Batch>> {
        while self.rest.is_empty() {
            runtime.breathe().await?;
            let next = tokio::select! {
                biased;
                () = runtime.cancel.cancelled() => return Err(cancelled()),
                next = self.batches.next() => next?,
            };
            match next {
                Some(batch) => self.rest = to_rows(&batch, &self.forms),
                None => return Ok(None),
            }
        }
        self.has_given_rows = true;
        self.pool.finish();
        let later = self.rest.split_off(rows_max);
        Ok(Some(std::mem::replace(&mut self.rest, later)))
    }
}

/// Where the columnar engine computes.
enum Batches {
    /// On the threads of queries: all it reads are shards.
    Apart(Running),
    /// In the session's task: what reads under locks ends when the session lets go of it, not later.
    Here(SendableRecordBatchStream),
}

impl Batches {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        match self {
            Batches::Apart(running) => running.next().await,
            Batches::Here(stream) => stream.next().await.transpose().map_err(inward),
        }
    }
}

#[async_trait]
impl Operator for Adaptive {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if let Engine::Undecided = self.engine {
            match decide(&self.plan, &self.runtime, &self.frame).await {
                // Sampling a scan evaluates expressions too.
                Err(error) if is_outgrown(&error) => self.fall_back()?,
                engine => self.engine = engine?,
            }
        }
        loop {
            match &mut self.engine {
                Engine::Undecided => return Ok(None),
                Engine::Rows(operator) => return operator.next(rows_max).await,
                Engine::Columns(columns) => match columns.next(rows_max, &self.runtime).await {
                    Err(error) if is_outgrown(&error) && !columns.has_given_rows => self.fall_back()?,
                    next => return next,
                },
            }
        }
    }
}

impl Adaptive {
    /// Starts the plan again in the row engine.
    fn fall_back(&mut self) -> SqlResult<()> {
        self.engine = Engine::Undecided;
        if let Some(measure) = &self.plan.measure {
            measure.fall_back();
            let mut plans = self.plan.rows.inputs();
            while let Some(plan) = plans.pop() {
                if let Some(node) = plan.described() {
                    node.measure.fall_back();
                    node.measure.restart();
                }
                plans.extend(plan.inputs());
            }
        }
        let mut frame = self.frame.clone();
        frame.begun = Some(Arc::default());
        self.engine = Engine::Rows(self.plan.rows.clone().open(&self.runtime, &frame)?);
        Ok(())
    }
}

/// Opens the engine that is expected to cost less. Without estimates, reads the first rows of the scans to find out.
async fn decide(plan: &AdaptivePlan, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Engine> {
    let (mut scans, mut unordered) = (Vec::new(), Vec::new());
    collect_scans(&plan.rows, None, &mut scans);
    collect_unordered(&plan.rows, false, &mut unordered);
    let mut begun: Vec<(Arc<dyn Plan>, Begun)> = Vec::with_capacity(scans.len());
    match runtime.session.setting("cambium.engine").as_deref() {
        Some("row") => scans.clear(),
        Some("columnar") => {
            plan.measure.iter().for_each(|measure| measure.set_columnar());
            return columns(plan, runtime, frame, begun, unordered).await;
        }
        Some(_) | None => match &plan.costs {
            Some(costs) if prefers_columns(costs, &scans, runtime, frame).await? => {
                plan.measure.iter().for_each(|measure| measure.set_columnar());
                return columns(plan, runtime, frame, begun, unordered).await;
            }
            Some(_) => return Ok(Engine::Rows(plan.rows.clone().open(runtime, frame)?)),
            None => {}
        },
    }
    // If few rows come from the first scan, what can be looked up is not read.
    let mut looks_up = false;
    for (position, Source { scan, lookup_rows_max }) in scans.iter().enumerate() {
        if looks_up && lookup_rows_max.is_some() {
            continue;
        }
        // By how many rows there are, not by how many pass the conditions.
        let is_seen_large = unordered.iter().any(|other| Arc::ptr_eq(other, scan))
            && match parts(scan, runtime, frame).await? {
                Some(parts) => has_many(&parts, COLUMNAR_ROWS_MIN).await,
                None => false,
            };
        let (count, is_large) = match is_seen_large {
            true => (COLUMNAR_ROWS_MIN, true),
            false => {
                let first = begin(scan, runtime, frame).await?;
                let seen = (first.rows.len(), first.rest.is_some());
                begun.push((scan.clone(), first));
                seen
            }
        };
        if is_large {
            // Fewer rows have filled the bytes of a batch: they are too wide for columns.
            if count < COLUMNAR_ROWS_MIN {
                break;
            }
            if looks_up && !is_read_sooner(&scans, runtime, frame).await? {
                break;
            }
            if let Some(measure) = &plan.measure {
                measure.set_columnar();
            }
            return columns(plan, runtime, frame, begun, unordered).await;
        }
        if position == 0 {
            looks_up = scans
                .iter()
                .any(|source| source.lookup_rows_max.is_some_and(|max| count <= max));
            if looks_up && count == 0 {
                break;
            }
        }
    }
    let mut frame = frame.clone();
    frame.begun = Some(Arc::new(Mutex::new(begun)));
    Ok(Engine::Rows(plan.rows.clone().open(runtime, &frame)?))
}

/// Compares the estimated costs, which depend on whether the tables that the row engine would not read are cached.
async fn prefers_columns(
    costs: &EngineCosts,
    scans: &[Source],
    runtime: &Arc<Runtime>,
    frame: &Frame,
) -> SqlResult<bool> {
    let (saved, uncached) = (costs.rows - costs.columns, costs.avoided_rows * UNCACHED_COST);
    if saved <= 0.0 || saved > uncached {
        return Ok(saved > 0.0);
    }
    let (mut part_count, mut uncached_count) = (1.0, 1.0);
    for source in scans.iter().filter(|source| source.lookup_rows_max.is_some()) {
        let parts = parts(&source.scan, runtime, frame).await?.unwrap_or_default();
        if has_many(&parts, COLUMNAR_ROWS_MIN).await {
            part_count += parts.len() as f64;
            uncached_count += parts.iter().filter(|part| part.segment().is_none()).count() as f64;
        }
    }
    Ok(saved > uncached * uncached_count / part_count)
}

/// Whether all scans are sooner read as columns than those without a lookup row by row.
async fn is_read_sooner(scans: &[Source], runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<bool> {
    let (mut by_rows, mut looked_up) = (Vec::new(), Vec::new());
    for Source { scan, lookup_rows_max } in scans {
        match parts(scan, runtime, frame).await? {
            Some(parts) if lookup_rows_max.is_some() => looked_up.push(parts),
            Some(parts) => by_rows.push((parts, COLUMNAR_ROWS_MIN)),
            None => {}
        }
    }
    // Rows are counted only until it is clear which are more.
    loop {
        let row_count: usize = by_rows.iter().map(|(_, count)| count).sum();
        let mut has_more = false;
        for parts in &looked_up {
            has_more |= has_many(parts, row_count * COLUMNAR_ADVANTAGE).await;
        }
        if !has_more {
            return Ok(true);
        }
        let mut is_counted = true;
        for (parts, count) in &mut by_rows {
            if has_many(parts, *count).await {
                *count *= 2;
                is_counted = false;
            }
        }
        if is_counted {
            return Ok(false);
        }
        runtime.breathe().await?;
    }
}

async fn columns(
    plan: &AdaptivePlan,
    runtime: &Arc<Runtime>,
    frame: &Frame,
    mut begun: Vec<(Arc<dyn Plan>, Begun)>,
    unordered: Vec<Arc<dyn Plan>>,
) -> SqlResult<Engine> {
    let context = Arc::new(RunContext::of(runtime, frame));
    let mut parted: Vec<(Arc<dyn Plan>, Vec<ShardRows>)> = Vec::new();
    let mut shared: Vec<(Arc<dyn Plan>, Arc<Shares>)> = Vec::new();
    // All that could be read by several nodes: of a join that they compute, the small sides too.
    let mut joined: Vec<SharedScan> = Vec::new();
    for scan in unordered {
        let is_read = |(known, begun): &(Arc<dyn Plan>, Begun)| Arc::ptr_eq(known, &scan) && begun.rest.is_none();
        let is_read = begun.iter().any(is_read);
        let shares = shares(&scan, runtime, frame).await?.map(Arc::new);
        let mut parts = match is_read {
            true => None,
            false => parts(&scan, runtime, frame).await?,
        };
        // The row engine counts the scans that it has begun, or will read.
        let is_counted =
            begun.iter().any(|(known, _)| Arc::ptr_eq(known, &scan)) || (parts.is_none() && shares.is_none());
        if let Some(scan) = scan.as_any().downcast_ref::<ScanPlan>().filter(|_| !is_counted) {
            scan.count_scan(&*runtime.session);
        }
        if let Some(shares) = shares {
            // Without replicas here the rows come from other nodes anyway.
            let is_large = match &parts {
                Some(parts) => has_many(parts, SHARED_ROWS_MIN).await,
                None => !is_read,
            };
            let sample = parts.as_mut().filter(|_| is_large).and_then(Vec::pop);
            joined.push(SharedScan {
                plan: scan.clone(),
                shares: shares.clone(),
                is_large,
                sample: sample.map(Sample::of),
            });
            if is_large {
                shared.push((scan, shares));
                continue;
            }
        }
        parted.extend(parts.map(|parts| (scan, parts)));
    }
    let exchange = exchange(plan, joined, &context).await?;
    // Row operators stay in the session's task, and so does all above them.
    let is_parted = |leaf: &Arc<dyn Plan>| parted.iter().any(|(scan, _)| Arc::ptr_eq(scan, leaf));
    let is_ended = |leaf: &Arc<dyn Plan>| {
        begun
            .iter()
            .any(|(scan, begun)| Arc::ptr_eq(scan, leaf) && begun.rest.is_none())
    };
    let is_alone = runtime.session.setting("max_parallel_workers_per_gather").as_deref() == Some("0");
    let is_parallel =
        !is_alone && exchange.is_none() && reads_only(&plan.rows, &|leaf| is_parted(leaf) || is_ended(leaf));
    let mut is_apart = true;
    let mut leaf = |plan: &Arc<dyn Plan>| -> SqlResult<Leaf> {
        if let Some(position) = parted.iter().position(|(scan, _)| Arc::ptr_eq(scan, plan)) {
            return Ok(Leaf::Parts(parted.swap_remove(position).1));
        }
        match begun.iter().position(|(scan, _)| Arc::ptr_eq(scan, plan)) {
            Some(position) => {
                let begun = begun.swap_remove(position).1;
                is_apart &= begun.rest.is_none();
                Ok(Leaf::Rows(Box::new(begun)))
            }
            None => {
                is_apart = false;
                Ok(Leaf::Rows(plan.clone().open(runtime, frame)?))
            }
        }
    };
    let (exec, forms) = Lowering {
        types: &plan.types,
        context,
        leaf: &mut leaf,
        shared,
        exchange,
        may_reorder: !depends_on_order(&plan.rows),
        thread_count: if is_parallel { *PROCESSORS } else { 1 },
        partition_count: 1,
    }
    .lower(&plan.rows)?;
    let pool = RunPool::new(runtime.budget.work_bytes());
    let task = context_in(&pool, CONFIG.clone());
    let batches = match is_apart {
        true => Batches::Apart(Running::start(|batches| async move {
            hand_on(exec.execute(0, task).map_err(inward)?, batches).await
        })),
        false => Batches::Here(exec.execute(0, task).map_err(inward)?),
    };
    Ok(Engine::Columns(Columns {
        batches,
        forms,
        pool,
        rest: Batch::default(),
        has_given_rows: false,
    }))
}

/// The nodes that are to exchange rows for a plan, if that pays and all its rows can be read there.
async fn exchange<'p>(
    plan: &'p AdaptivePlan,
    scans: Vec<SharedScan>,
    context: &Arc<RunContext>,
) -> SqlResult<Option<Exchange<'p>>> {
    let Some(site) = Site::of(scans) else { return Ok(None) };
    let exchange = Exchange::new(plan, site, context);
    let is_open = exchange.pays(&plan.rows)? && exchange.site.open(context).await?;
    Ok(is_open.then_some(exchange))
}

/// Whether parts of a scan have so many rows, to judge by any of them: most are of about the same size.
async fn has_many(parts: &[ShardRows], rows_min: usize) -> bool {
    for part in parts {
        if part.has_more_than(rows_min / parts.len()).await {
            return true;
        }
    }
    false
}

/// Reads the first rows of a scan.
async fn begin(scan: &Arc<dyn Plan>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Begun> {
    let mut operator = scan.clone().open(runtime, frame)?;
    let mut rows = Batch::new(scan.layout().width());
    while rows.len() < COLUMNAR_ROWS_MIN && rows.estimated_size() < batch_bytes_max() {
        match operator.next(BATCH_ROWS).await? {
            Some(batch) => rows.append(batch),
            None => return Ok(Begun { rows, rest: None }),
        }
        runtime.breathe().await?;
    }
    Ok(Begun {
        rows,
        rest: Some(operator),
    })
}

static CONFIG: LazyLock<SessionConfig> = LazyLock::new(session_config);

/// What a node's share of a distributed plan runs in.
pub(crate) fn task_context() -> Arc<TaskContext> {
    context_with(CONFIG.clone())
}

/// The settings of DataFusion's plans, for whoever adds to them.
pub(crate) fn session_config() -> SessionConfig {
    SessionConfig::new()
        .with_batch_size(ARROW_ROWS)
        .with_target_partitions(1)
}

/// As [`task_context`], with other settings.
pub(crate) fn context_with(config: SessionConfig) -> Arc<TaskContext> {
    context_in(&RunPool::new(WORK_BYTES_DEFAULT), config)
}

fn context_in(pool: &Arc<RunPool>, config: SessionConfig) -> Arc<TaskContext> {
    let context = TaskContext::default().with_session_config(config);
    Arc::new(context.with_runtime(pool.environment()))
}
