//! Plans that either engine can run. The columnar engine decides which one does.

use std::fmt;
use std::sync::Arc;

use ahash::AHashMap;
use async_trait::async_trait;
use parking_lot::Mutex;

use crate::bound::ColumnId;
use crate::eval::{Layout, Program};
use crate::explain::node::Measure;
use crate::relational::batch::Batch;
use crate::relational::operators::aggregate::AggregatePlan;
use crate::relational::operators::append::AppendPlan;
use crate::relational::operators::filter::FilterPlan;
use crate::relational::operators::hash_join::HashJoinPlan;
use crate::relational::operators::project::ProjectPlan;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::operators::sort::SortPlan;
use crate::relational::plan::{Operator, Plan};
use crate::relational::runtime::{Frame, Runtime};
use crate::{SqlResult, Type};

/// Rows of a scan from which it is read as columns.
pub const COLUMNAR_ROWS_MIN: usize = 8192;

/// The estimated cost of a plan in each engine, in nanoseconds, with all tables in the column cache.
#[derive(Clone, Copy, Debug, Default)]
pub struct EngineCosts {
    /// In the row engine.
    pub rows: f64,
    /// In the columnar engine.
    pub columns: f64,
    /// Rows that only the columnar engine reads, because the row engine looks up what it needs of them.
    pub avoided_rows: f64,
    /// Rows of the largest table scan.
    pub(crate) largest_scan: f64,
}

/// The columnar engine, as the row engine calls it.
pub trait ColumnarEngine: Sync {
    /// Starts a run of a plan. The operator may run the row plan instead, if the inputs turn out to be small.
    fn open(&self, plan: Arc<AdaptivePlan>, runtime: &Arc<Runtime>, frame: &Frame) -> Box<dyn Operator>;

    /// Runs a scan over these parts, one after the other, through the column cache.
    fn scan(
        &self,
        plan: Arc<ScanPlan>,
        parts: Vec<txn::ShardRows>,
        runtime: &Arc<Runtime>,
        frame: &Frame,
    ) -> Box<dyn Operator>;
}

/// A plan that both engines can run.
pub struct AdaptivePlan {
    /// The row plan.
    pub rows: Arc<dyn Plan>,
    /// Told which engine ran, if EXPLAIN asks.
    pub measure: Option<Arc<Measure>>,
    /// Types of the statement's columns.
    pub types: Arc<ColumnTypes>,
    /// What it costs, if statistics tell.
    pub costs: Option<EngineCosts>,
}

impl AdaptivePlan {
    /// Lets a plan choose its engine when it runs; a plan that only rows can compute stays what it is.
    pub fn wrap(
        rows: Arc<dyn Plan>,
        types: &Arc<ColumnTypes>,
        costs: Option<EngineCosts>,
        measure: Option<Arc<Measure>>,
    ) -> Arc<dyn Plan> {
        let mut scans = Vec::new();
        collect_scans(&rows, None, &mut scans);
        if !is_columnar(&*rows) || scans.is_empty() {
            return rows;
        }
        Arc::new(Self {
            rows,
            measure,
            types: types.clone(),
            costs,
        })
    }
}

impl fmt::Debug for AdaptivePlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.rows)
    }
}

impl Plan for AdaptivePlan {
    fn layout(&self) -> &Layout {
        self.rows.layout()
    }

    fn open(self: Arc<Self>, runtime: &Arc<Runtime>, frame: &Frame) -> SqlResult<Box<dyn Operator>> {
        // A row that is looked at again after a lock wait stands alone; and where a plan around this one chose, it chose
        // for this one too.
        match runtime.modify.columnar() {
            Some(engine) if frame.replaced.is_none() && frame.begun.is_none() => Ok(engine.open(self, runtime, frame)),
            _ => self.rows.clone().open(runtime, frame),
        }
    }

    fn inputs(&self) -> Vec<Arc<dyn Plan>> {
        vec![self.rows.clone()]
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}

/// A scan below the part of a plan that DataFusion would compute.
pub struct Source {
    /// The scan.
    pub scan: Arc<dyn Plan>,
    /// For how many rows it is cheaper to look up their partners in it by an index; `None` if there is no index.
    pub lookup_rows_max: Option<usize>,
}

/// The scans below the part of a plan that DataFusion would compute, leftmost first.
pub fn collect_scans(plan: &Arc<dyn Plan>, lookup_rows_max: Option<usize>, scans: &mut Vec<Source>) {
    let plan = row_plan(plan);
    if is_columnar(&*plan) {
        let join = plan.as_any().downcast_ref::<HashJoinPlan>();
        let own = join
            .filter(|join| join.lookup.is_some())
            .map(|join| join.lookup_rows_max);
        for (position, input) in plan.inputs().iter().enumerate() {
            collect_scans(input, lookup_rows_max.or(own.filter(|_| position == 1)), scans);
        }
    } else if plan.as_any().is::<ScanPlan>() || plan.as_any().is::<AppendPlan>() {
        scans.push(Source {
            scan: plan,
            lookup_rows_max,
        });
    }
}

/// The beginning of a scan, and the scan itself for what follows.
pub struct Begun {
    /// The rows read so far.
    pub rows: Batch,
    /// The scan, unless it has ended.
    pub rest: Option<Box<dyn Operator>>,
}

#[async_trait]
impl Operator for Begun {
    async fn next(&mut self, rows_max: usize) -> SqlResult<Option<Batch>> {
        if !self.rows.is_empty() {
            let later = self.rows.split_off(rows_max);
            return Ok(Some(std::mem::replace(&mut self.rows, later)));
        }
        match &mut self.rest {
            Some(rest) => rest.next(rows_max).await,
            None => Ok(None),
        }
    }
}

/// Takes the beginning of a scan that was read to choose the engine.
pub fn take_begun(frame: &Frame, scan: &dyn Plan) -> Option<Box<dyn Operator>> {
    let mut begun = frame.begun.as_ref()?.lock();
    // A description around a plan is not the plan: both are asked for what they really are.
    let address = |plan: &dyn Plan| std::ptr::from_ref(plan.as_any()).cast::<()>();
    let position = begun.iter().position(|(plan, _)| address(&**plan) == address(scan))?;
    Some(Box::new(begun.swap_remove(position).1))
}

/// Begun scans, waiting to be opened.
pub type BegunScans = Arc<Mutex<Vec<(Arc<dyn Plan>, Begun)>>>;

/// Types of all columns of a statement.
pub type ColumnTypes = AHashMap<ColumnId, Type>;

/// Whether a plan is one that DataFusion computes, rather than a leaf of its plans.
pub fn is_columnar(plan: &dyn Plan) -> bool {
    let any = plan.as_any();
    if let Some(plan) = any.downcast_ref::<AggregatePlan>() {
        let has_one_set = matches!(plan.sets.as_slice(), [set] if set.len() == plan.groups.len());
        let calls = plan.aggregates.iter();
        let is_volatile = calls
            .flat_map(|call| call.args.iter().chain(&call.filter))
            .any(Program::is_volatile);
        let is_built_in = plan.aggregates.iter().all(|call| !call.function.is_routine());
        return has_one_set && is_built_in && plan.groupings.is_empty() && plan.subplans.is_empty() && !is_volatile;
    }
    if let Some(plan) = any.downcast_ref::<SortPlan>() {
        return plan.subplans.is_empty() && plan.presorted == 0;
    }
    if let Some(plan) = any.downcast_ref::<HashJoinPlan>() {
        return plan.subplans.is_empty() && !plan.on.iter().any(Program::is_volatile);
    }
    if let Some(plan) = any.downcast_ref::<FilterPlan>() {
        return plan.subplans.is_empty() && !plan.conditions.iter().any(Program::is_volatile);
    }
    if let Some(plan) = any.downcast_ref::<ProjectPlan>() {
        return plan.subplans.is_empty() && !plan.values.iter().any(Program::is_volatile);
    }
    false
}

/// The row plan itself, without the choice of an engine around it.
pub fn row_plan(plan: &Arc<dyn Plan>) -> Arc<dyn Plan> {
    match plan.as_any().downcast_ref::<AdaptivePlan>() {
        Some(adaptive) => adaptive.rows.clone(),
        None => plan.clone(),
    }
}
