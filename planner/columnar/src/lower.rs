//! Lowering of compiled row plans to DataFusion plans, for one run.

use std::sync::Arc;

use datafusion::error::DataFusionError;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use txn::{ShardRows, Shares};

use crate::bound::ColumnId;
use crate::eval::{Layout, Program};
use crate::exchange::Exchange;
use crate::explain::node::Measure;
use crate::form::Form;
use crate::join::{Hashed, equalities, join};
pub(crate) use crate::relational::adaptive::{ColumnTypes, is_columnar, row_plan};
use crate::relational::operators::aggregate::AggregatePlan;
use crate::relational::operators::filter::FilterPlan;
use crate::relational::operators::hash_join::HashJoinPlan;
use crate::relational::operators::project::ProjectPlan;
use crate::relational::operators::scan::ScanPlan;
use crate::relational::operators::sort::SortPlan;
use crate::relational::plan::{Operator, Plan};
use crate::relational::run_context::RunContext;
use crate::rows::RowsExec;
use crate::scan::{ColumnScan, ScanExec};
use crate::stage::{Fragment, GatherExec};
use crate::step::{Grouping, Rows, Step};
use crate::{SqlError, SqlResult, SqlState, Type};

/// An error of DataFusion as the client sees it.
pub(crate) fn inward(error: DataFusionError) -> SqlError {
    match error.find_root() {
        DataFusionError::External(inner) => match inner.downcast_ref::<SqlError>() {
            Some(error) => error.clone(),
            None => SqlError::new(SqlState::INTERNAL_ERROR, inner.to_string()),
        },
        DataFusionError::ResourcesExhausted(_) => crate::memory::outgrown(),
        other => SqlError::new(SqlState::INTERNAL_ERROR, other.to_string()),
    }
}

/// Forms of the columns of a layout.
pub(crate) fn forms_of(layout: &Layout, types: &ColumnTypes) -> Arc<[Form]> {
    layout.columns().iter().map(|column| form_of(*column, types)).collect()
}

fn form_of(column: ColumnId, types: &ColumnTypes) -> Form {
    Form::of(types.get(&column).copied().unwrap_or(Type::UNKNOWN))
}

/// A filter or a projection as a step over its input.
pub(crate) fn step_of<'p>(plan: &'p dyn Plan, types: &ColumnTypes) -> Option<(&'p Arc<dyn Plan>, Step)> {
    let any = plan.as_any();
    if let Some(plan) = any.downcast_ref::<FilterPlan>() {
        return Some((&plan.input, Step::Filter(plan.conditions.clone())));
    }
    let plan = any.downcast_ref::<ProjectPlan>()?;
    let output = forms_of(&plan.layout, types).to_vec();
    Some((&plan.input, Step::Project(plan.values.clone(), output)))
}

/// What an aggregation does.
pub(crate) fn grouping_of(plan: &AggregatePlan, types: &ColumnTypes) -> Grouping {
    let results = &plan.layout.columns()[plan.groups.len()..];
    Grouping {
        groups: plan.groups.clone(),
        keys: plan.keys.clone(),
        aggregates: plan.aggregates.clone(),
        results: results.iter().map(|column| form_of(*column, types)).collect(),
    }
}

/// Lowers one run of a plan.
pub(crate) struct Lowering<'a> {
    pub(crate) types: &'a ColumnTypes,
    pub(crate) context: Arc<RunContext>,
    /// Opens a leaf, from its beginning.
    pub(crate) leaf: &'a mut dyn FnMut(&Arc<dyn Plan>) -> SqlResult<Leaf>,
    /// Scans that several nodes share.
    pub(crate) shared: Vec<(Arc<dyn Plan>, Arc<Shares>)>,
    /// The nodes that exchange rows for the plan, if it pays.
    pub(crate) exchange: Option<Exchange<'a>>,
    /// Whether no result depends on the order of the rows.
    pub(crate) may_reorder: bool,
    /// Threads that an aggregation may use.
    pub(crate) thread_count: usize,
    /// Partitions that the scan at hand may have.
    pub(crate) partition_count: usize,
}

/// The counters of a step, if EXPLAIN asks: rows that were read to choose the engine are read again.
fn measure_anew(plan: &Arc<dyn Plan>) -> Option<Arc<Measure>> {
    let measure = plan.described()?.measure.clone();
    measure.restart();
    Some(measure)
}

/// Where the rows of a leaf come from.
pub(crate) enum Leaf {
    /// A row operator.
    Rows(Box<dyn Operator>),
    /// The shards of a scan.
    Parts(Vec<ShardRows>),
}

type Lowered = SqlResult<Rows>;

impl Lowering<'_> {
    /// Lowers a plan; gives the forms of its columns.
    pub(crate) fn lower(&mut self, plan: &Arc<dyn Plan>) -> Lowered {
        let plan = row_plan(plan);
        if let Some(rows) = self.exchanged(&plan, Ok)? {
            return Ok(rows);
        }
        if let Some((at, fragment)) = self.fragment(&plan) {
            return self.gather(at, fragment);
        }
        if !is_columnar(&*plan) {
            let forms = forms_of(plan.layout(), self.types);
            let exec: Arc<dyn ExecutionPlan> = match (self.leaf)(&plan)? {
                Leaf::Rows(operator) => Arc::new(RowsExec::new(operator, forms.clone())),
                Leaf::Parts(parts) => {
                    let Some(scan) = plan.as_any().downcast_ref::<ScanPlan>() else {
                        return Err(SqlError::new(SqlState::INTERNAL_ERROR, "only scans are read in parts"));
                    };
                    let scan = Arc::new(ColumnScan::of(scan, &forms));
                    Arc::new(
                        ScanExec::new(scan, parts, measure_anew(&plan), &self.context)
                            .partitioned(self.partition_count),
                    )
                }
            };
            return Ok((exec, forms));
        }
        if let Some((input, step)) = step_of(&*plan, self.types) {
            return step.over(self.lower(input)?, &self.context);
        }
        let any = plan.as_any();
        if let Some(plan) = any.downcast_ref::<AggregatePlan>() {
            self.aggregate(plan)
        } else if let Some(plan) = any.downcast_ref::<SortPlan>() {
            self.sort(plan)
        } else if let Some(plan) = any.downcast_ref::<HashJoinPlan>() {
            self.hash_join(plan)
        } else {
            Err(SqlError::new(
                SqlState::INTERNAL_ERROR,
                "a plan is columnar that nobody lowers",
            ))
        }
    }

    /// What all nodes compute of a plan together, if it pays, with a last step that each does.
    fn exchanged(&self, plan: &Arc<dyn Plan>, last: impl FnOnce(Rows) -> SqlResult<Rows>) -> SqlResult<Option<Rows>> {
        let Some(exchange) = &self.exchange else {
            return Ok(None);
        };
        match exchange.lower(plan)? {
            Some(spread) => exchange.collect(spread.then(last)?).map(Some),
            None => Ok(None),
        }
    }

    fn sort(&mut self, plan: &SortPlan) -> Lowered {
        let fetch = match &plan.top {
            Some((limit, offset)) => self.row_count(limit, offset.as_ref())?,
            None => None,
        };
        let sort = Step::Sort(plan.keys.clone(), fetch);
        // Each node sorts out its own first rows.
        let is_shared = fetch.is_some() && sort.is_portable();
        if is_shared && let Some(first) = self.exchanged(&plan.input, |rows| sort.over(rows, &self.context))? {
            return sort.over(first, &self.context);
        }
        let shared = match is_shared {
            true => self.fragment(&plan.input),
            false => None,
        };
        let input = match shared {
            Some((at, fragment)) => self.gather(at, fragment.then(sort.clone()))?,
            None => self.lower_in(1, &plan.input)?,
        };
        sort.over(input, &self.context)
    }

    /// Rows wanted by the LIMIT right above; the limit itself checks and cuts.
    fn row_count(&self, limit: &Program, offset: Option<&Program>) -> SqlResult<Option<usize>> {
        let context = self.context.eval_context();
        let limit = limit.eval(&[], &context)?.as_i64();
        let offset = match offset {
            Some(offset) => offset.eval(&[], &context)?.as_i64().unwrap_or(0),
            None => 0,
        };
        Ok(limit
            .and_then(|limit| limit.checked_add(offset))
            .and_then(|rows| usize::try_from(rows).ok()))
    }

    fn aggregate(&mut self, plan: &AggregatePlan) -> Lowered {
        let grouping = grouping_of(plan, self.types);
        if let Some(exchange) = &self.exchange
            && let Some(spread) = exchange.lower(&plan.input)?
            && grouping.has_parts(spread.forms())
        {
            let forms = spread.forms().clone();
            let parted = spread.then(|rows| Ok((grouping.part(rows, &self.context)?, forms.clone())))?;
            let (parts, _) = exchange.collect(parted)?;
            return grouping.finish(parts, &forms, &self.context);
        }
        if let Some((at, fragment)) = self.fragment(&plan.input)
            && grouping.has_parts(&fragment.forms())
        {
            // Of these forms are the rows that were aggregated.
            let (parts, forms) = self.gather(at, fragment.grouped(grouping.clone()))?;
            return grouping.finish(parts, &forms, &self.context);
        }
        // The rounding of floats depends on their order, and should be the same each time.
        let is_float = |arg: &Program| matches!(Form::of(arg.ty()), Form::Float4 | Form::Float8);
        let is_parallel = self.may_reorder
            && !plan.has_many_groups
            && !plan.aggregates.iter().flat_map(|call| &call.args).any(is_float)
            && grouping.has_parts(&forms_of(plan.input.layout(), self.types));
        let (input, forms) = self.lower_in(if is_parallel { self.thread_count } else { 1 }, &plan.input)?;
        if input.properties().output_partitioning().partition_count() == 1 {
            return grouping.whole((input, forms), &self.context);
        }
        if !grouping.has_parts(&forms) {
            return grouping.whole((Arc::new(CoalescePartitionsExec::new(input)), forms), &self.context);
        }
        let parts = grouping.part((input, forms.clone()), &self.context)?;
        grouping.finish(Arc::new(CoalescePartitionsExec::new(parts)), &forms, &self.context)
    }

    /// Lowers a plan whose rows may come in so many partitions.
    fn lower_in(&mut self, partition_count: usize, plan: &Arc<dyn Plan>) -> Lowered {
        let around = std::mem::replace(&mut self.partition_count, partition_count);
        let lowered = self.lower(plan);
        self.partition_count = around;
        lowered
    }

    /// A plan as a fragment over a scan that several nodes share, if other nodes can do all of it.
    fn fragment(&self, plan: &Arc<dyn Plan>) -> Option<(usize, Fragment)> {
        let plan = row_plan(plan);
        if let Some(at) = self.shared.iter().position(|(scan, _)| Arc::ptr_eq(scan, &plan)) {
            let scan = plan.as_any().downcast_ref::<ScanPlan>()?;
            let forms = forms_of(plan.layout(), self.types);
            return Some((at, Fragment::of(ColumnScan::of(scan, &forms))));
        }
        if self.shared.is_empty() || !is_columnar(&*plan) {
            return None;
        }
        let (input, step) = step_of(&*plan, self.types).filter(|(_, step)| step.is_portable())?;
        let (at, fragment) = self.fragment(input)?;
        Some((at, fragment.then(step)))
    }

    /// Has each node do its share.
    fn gather(&mut self, at: usize, fragment: Fragment) -> Lowered {
        let (scan, shares) = self.shared.swap_remove(at);
        let forms = fragment.forms();
        let exec = GatherExec::new(shares, fragment, measure_anew(&scan), &self.context)?;
        Ok((Arc::new(exec), forms))
    }

    fn hash_join(&mut self, plan: &HashJoinPlan) -> Lowered {
        let (hashed, left, right) = match self.may_reorder && plan.is_left_smaller {
            true => (Hashed::Left, self.lower_in(1, &plan.left)?, self.lower(&plan.right)?),
            false => (Hashed::Right, self.lower(&plan.left)?, self.lower_in(1, &plan.right)?),
        };
        let on = equalities(plan, &left.1, &right.1, &self.context);
        join(plan, left, right, (on, hashed), &self.context)
    }
}
