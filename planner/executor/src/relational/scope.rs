//! Entry points: planning a query, running it, and evaluating expressions row by row outside of a query.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Instant;

use ahash::AHashMap;
use futures::stream;
use parking_lot::Mutex;
use storage::Datum;
use tokio_util::sync::CancellationToken;

use crate::bound::{ColumnId, Expr, Rel};
use crate::deparse::names::Names;
use crate::eval::{Layout, OuterScope, Program, SessionView};
use crate::explain::Observer;
use crate::optimizer::constants::{fold, fold_rel};
use crate::optimizer::estimator::{Dependencies, Estimator};
use crate::optimizer::optimise;
use crate::optimizer::unions::balance_unions;
use crate::relational::batch::BATCH_ROWS;
use crate::relational::build::Builder;
use crate::relational::build::describe::Recorder;
use crate::relational::deep::DeepStream;
use crate::relational::evaluator::{Evaluator, SubPlans};
use crate::relational::keyed::KeyedPlan;
use crate::relational::memory::Budget;
use crate::relational::plan::Plan;
use crate::relational::read_locks::ScanTarget;
use crate::relational::read_paths::QueryReads;
use crate::relational::runtime::{Frame, ModifyHook, RowBatches, Runtime};
use crate::relational::source::{RowSource, TransactionSource};
use crate::relational::variants::VariantsPlan;
use crate::routine::{inline_expr, inline_rel};
use crate::session::ExecutionSession;
use crate::statement::StatementContext;
use crate::{SqlError, SqlResult, SqlState};
use planner_binder::depth::Depth;

/// A planned query: may be kept and run again with other parameters as long as the tables it uses stay what they are.
#[derive(Clone, Debug)]
pub struct QueryPlan {
    /// The plan; its rows hold the query's columns in order.
    pub plan: Arc<dyn Plan>,
    /// Depth of the query.
    pub depth: Depth,
}

/// Plans a query for any values of its parameters.
pub fn plan_query(rel: &Rel, columns: &[ColumnId], session: &dyn SessionView) -> SqlResult<QueryPlan> {
    let (folded, depth) = fold_query(rel, session)?;
    let (plan, dependencies) = depth.run(|| plan_folded(folded, columns, session, None, None))?;
    let generic = QueryPlan { plan, depth };
    if dependencies.probes.is_empty() || KeyedPlan::of(&generic).is_some() {
        return Ok(generic);
    }
    // Folded again, so that other queries need no copy.
    let variants = VariantsPlan::new(fold_query(rel, session)?.0, columns, generic.plan, dependencies.probes);
    let plan = Arc::new(variants);
    Ok(QueryPlan { plan, depth })
}

/// Plans a query for one execution, with notes for EXPLAIN.
pub fn plan_noted(
    rel: &Rel,
    columns: &[ColumnId],
    session: &dyn SessionView,
    parameters: &[Datum],
    verbose: bool,
) -> SqlResult<QueryPlan> {
    let (folded, depth) = fold_query(rel, session)?;
    let (plan, _) = depth.run(|| plan_folded(folded, columns, session, Some(parameters), Some(verbose)))?;
    Ok(QueryPlan { plan, depth })
}

/// Inlines functions and folds constants.
fn fold_query(rel: &Rel, session: &dyn SessionView) -> SqlResult<(Rel, Depth)> {
    let mut rel = Depth::of_rel(rel).run(|| {
        let mut rel = rel.clone();
        balance_unions(&mut rel);
        inline_rel(&mut rel, session).map(|()| rel)
    })?;
    // It may be shallower now, or deeper by the inlined functions.
    let depth = Depth::of_rel(&rel).check()?;
    depth.run(|| fold_rel(&mut rel, session).map(|()| (rel, depth)))
}

/// Optimizes and compiles a folded query. `notes` says whether they are verbose, if there are to be any.
pub(super) fn plan_folded(
    rel: Rel,
    columns: &[ColumnId],
    session: &dyn SessionView,
    parameters: Option<&[Datum]>,
    notes: Option<bool>,
) -> SqlResult<(Arc<dyn Plan>, Dependencies)> {
    let mut estimator = Estimator::new(session, parameters);
    estimator.learn(&rel);
    let reads = Arc::new(QueryReads {
        rel: optimise(&estimator, rel),
        outputs: columns.to_vec(),
    });
    let (mut builder, mut scope) = (Builder::for_query(&estimator, &reads), OuterScope::default());
    if let Some(verbose) = notes {
        builder = builder.noting(Recorder::new(Arc::new(Names::of_query(&reads.rel, verbose))));
    }
    let plan = builder.build_exactly(&reads.rel, columns, &mut scope)?;
    match scope.columns() {
        [column, ..] if notes.is_none() => Err(SqlError::new(
            SqlState::INTERNAL_ERROR,
            format!("column {} is used outside of the relation that produces it", column.0),
        )),
        _ => Ok((plan, estimator.into_dependencies())),
    }
}

/// Plans and runs a query.
pub fn run(
    rel: &Rel,
    columns: &[ColumnId],
    context: &StatementContext,
    modify: Arc<dyn ModifyHook>,
) -> SqlResult<RowBatches> {
    QueryScope::new(context, modify).run(rel, columns)
}

/// What a query runs in: the statement, and the CTEs around it.
#[derive(Clone)]
pub struct QueryScope {
    runtime: Arc<Runtime>,
    frame: Frame,
}

impl QueryScope {
    /// The scope of a statement.
    pub fn new(context: &StatementContext, modify: Arc<dyn ModifyHook>) -> Self {
        let source = Arc::new(TransactionSource::new(context));
        Self::over(
            source,
            context.session.clone(),
            context.parameters.clone(),
            context.cancel.clone(),
            modify,
        )
    }

    /// A scope over any source.
    pub fn over(
        source: Arc<dyn RowSource>,
        session: Arc<dyn ExecutionSession>,
        parameters: Arc<[Datum]>,
        cancel: CancellationToken,
        modify: Arc<dyn ModifyHook>,
    ) -> Self {
        let budget = Budget::new(session.clone(), source.clone());
        let once = Mutex::new(AHashMap::new());
        let runtime = Runtime {
            source,
            session,
            parameters,
            cancel,
            started: Instant::now(),
            breath: AtomicU64::new(0),
            budget,
            modify,
            writes: Arc::default(),
            observer: None,
            once,
            hashed: Mutex::default(),
            reads: Mutex::default(),
        };
        Self {
            runtime: Arc::new(runtime),
            frame: Frame::default(),
        }
    }

    /// The scope inside of a running plan.
    pub(crate) fn within(runtime: Arc<Runtime>, frame: Frame) -> Self {
        Self { runtime, frame }
    }

    /// The same scope, whose queries are planned and kept by an observer. For a scope that nothing runs in yet.
    pub fn observed(mut self, observer: Arc<Observer>) -> Self {
        if let Some(runtime) = Arc::get_mut(&mut self.runtime) {
            runtime.observer = Some(observer);
        }
        self
    }

    /// What the operators share.
    pub fn runtime(&self) -> &Arc<Runtime> {
        &self.runtime
    }

    /// The same scope for the source of a statement that changes rows of one of its scans.
    pub(crate) fn for_target(&self, target: ScanTarget) -> Self {
        let mut scope = self.clone();
        scope.frame.targets = [target].into();
        scope
    }

    /// The same scope, in which no query leaves the row engine.
    pub fn rows_only(&self) -> Self {
        let mut scope = self.clone();
        scope.frame.begun = Some(Arc::default());
        scope
    }

    /// Plans and runs a query.
    pub fn run(&self, rel: &Rel, columns: &[ColumnId]) -> SqlResult<RowBatches> {
        self.run_plan(&self.plan(rel, columns)?)
    }

    /// Plans a query for this scope.
    pub(crate) fn plan(&self, rel: &Rel, columns: &[ColumnId]) -> SqlResult<QueryPlan> {
        match &self.runtime.observer {
            Some(observer) => observer.plan(rel, columns, &self.runtime.parameters),
            None => plan_query(rel, columns, &*self.runtime.session),
        }
    }

    /// Whether somebody counts what its operators do.
    pub(crate) fn is_observed(&self) -> bool {
        self.runtime.observer.is_some()
    }

    /// Runs a planned query. Dropping the stream stops it.
    pub fn run_plan(&self, plan: &QueryPlan) -> SqlResult<RowBatches> {
        let depth = plan.depth;
        let operator = depth.run(|| plan.plan.clone().open(&self.runtime, &self.frame))?;
        let runtime = self.runtime.clone();
        let batches = stream::unfold(Some((operator, runtime)), |state| async {
            let (mut operator, runtime) = state?;
            let batch = async {
                runtime.breathe().await?;
                operator.next(BATCH_ROWS).await
            };
            match batch.await {
                Ok(Some(batch)) => Some((Ok(batch.into_rows()), Some((operator, runtime)))),
                Ok(None) => None,
                Err(error) => Some((Err(error), None)),
            }
        });
        Ok(match depth.is_shallow() {
            true => Box::pin(batches),
            false => Box::pin(DeepStream::new(Box::pin(batches), depth)),
        })
    }

    /// Compiles expressions over rows that hold these columns in order.
    pub fn evaluator(&self, columns: &[ColumnId], exprs: &[&Expr]) -> SqlResult<RowEvaluator> {
        let layout = Layout::new(columns.iter().copied());
        let compiled = CompiledExprs::new(&layout, exprs, &*self.runtime.session)?;
        Ok(compiled.evaluator(self))
    }
}

/// Expressions compiled over a layout, to be kept with a plan.
#[derive(Clone, Debug)]
pub struct CompiledExprs {
    programs: Arc<[Program]>,
    subplans: SubPlans,
}

impl CompiledExprs {
    /// Compiles expressions over a layout; subqueries in them are planned.
    pub fn new(layout: &Layout, exprs: &[&Expr], session: &dyn SessionView) -> SqlResult<Self> {
        let depth = exprs.iter().map(|expr| Depth::of_expr(expr)).max().unwrap_or_default();
        depth.run(|| Self::compile(layout, exprs, session))
    }

    fn compile(layout: &Layout, exprs: &[&Expr], session: &dyn SessionView) -> SqlResult<Self> {
        let mut scope = OuterScope::default();
        let estimator = Estimator::new(session, None);
        let mut builder = Builder::new(&estimator);
        let mut expressions = builder.expressions(layout, &mut scope);
        let mut programs = Vec::with_capacity(exprs.len());
        for expr in exprs {
            let mut expr = (*expr).clone();
            inline_expr(&mut expr, session)?;
            fold(&mut expr, session)?;
            crate::optimizer::optimise_subqueries(&estimator, &mut expr);
            programs.push(expressions.program(&expr)?);
        }
        let subplans = expressions.finish();
        match scope.columns() {
            [] => Ok(Self {
                programs: programs.into(),
                subplans,
            }),
            [column, ..] => Err(SqlError::new(
                SqlState::INTERNAL_ERROR,
                format!("expression names column {}, which its row does not have", column.0),
            )),
        }
    }

    /// Whether anything in them reads tables: subqueries, and users' functions.
    pub fn has_subquery(&self) -> bool {
        self.programs.iter().any(Program::has_subquery)
    }

    /// Ready to evaluate in a scope.
    pub fn evaluator(&self, scope: &QueryScope) -> RowEvaluator {
        let evaluator = Evaluator::new(&scope.runtime, &scope.frame, &self.subplans);
        RowEvaluator {
            programs: self.programs.clone(),
            evaluator,
        }
    }
}

/// Evaluates a fixed list of expressions over rows: defaults, assignments, checks, RETURNING.
pub struct RowEvaluator {
    programs: Arc<[Program]>,
    evaluator: Evaluator,
}

impl RowEvaluator {
    /// The value of one expression.
    pub async fn eval(&mut self, index: usize, row: &[Datum]) -> SqlResult<Datum> {
        let programs = self.programs.clone();
        self.evaluator.eval(&programs[index], row).await
    }

    /// The values of all expressions, in order.
    pub async fn eval_all(&mut self, row: &[Datum]) -> SqlResult<Vec<Datum>> {
        let programs = self.programs.clone();
        let mut values = Vec::with_capacity(programs.len());
        self.evaluator.eval_into(&programs, row, &mut values).await?;
        Ok(values)
    }

    /// Number of expressions.
    pub fn len(&self) -> usize {
        self.programs.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.programs.is_empty()
    }
}
