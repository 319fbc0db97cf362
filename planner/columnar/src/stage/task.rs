//! Task: what this node computes of a query together with others.
//!
//! ```text
//!   open    what it reads of each scan is opened, once nobody can commit below the snapshot there any more
//!   keep    the plan of a stage, whose leaves are scans, or rows of other stages
//!   run     the part of a stage's rows that a task of the stage above wants; the first who wants some says how they are divided
//! ```

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arrow::datatypes::SchemaRef;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{Partitioning, PhysicalExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion_distributed::{BroadcastExec, DistributedExt, DistributedTaskContext};
use datafusion_proto::bytes::physical_plan_from_bytes_with_extension_codec;
use futures::future::try_join_all;
use parking_lot::Mutex;
use txn::{Node, ShardRows};

use super::channel::Channels;
use super::codec::StageCodec;
use super::message::{Counts, Division, Opening, Output};
use super::peer::forgotten;
use crate::SqlResult;
use crate::adaptive::{context_with, session_config};
use crate::explain::node::Measure;
use crate::lower::inward;
use crate::relational::run_context::RunContext;
use crate::scan::{ColumnScan, ScanExec};
use crate::turns::{Running, hand_on};

/// One node's part of a query.
pub(super) struct Task {
    programs: Arc<RunContext>,
    context: Arc<TaskContext>,
    /// What it reads of each scan, until the plan that does so is here.
    scans: Mutex<Vec<Vec<ShardRows>>>,
    measures: Vec<Arc<Measure>>,
    stages: Mutex<HashMap<u32, Stage>>,
    /// When the query was last said to go on.
    heard: Mutex<Instant>,
}

/// What it computes of one stage.
struct Stage {
    plan: Arc<dyn ExecutionPlan>,
    /// The same with its rows divided, once somebody has asked for some.
    divided: Option<Arc<dyn ExecutionPlan>>,
}

impl Task {
    /// Opens what it reads; `None` if this node cannot.
    pub(super) async fn open(node: &Node, opening: Opening) -> SqlResult<Option<Task>> {
        let open = |share| async move {
            match share {
                Some(share) => node.open_share(share).await,
                None => Ok(Some(Vec::new())),
            }
        };
        let scans = try_join_all(opening.shares.iter().map(Option::as_ref).map(open)).await?;
        let Some(scans) = scans.into_iter().collect::<Option<Vec<_>>>() else {
            return Ok(None);
        };
        let place = DistributedTaskContext {
            task_index: opening.task.number,
            task_count: opening.task_count,
        };
        let config = session_config()
            .with_extension(Arc::new(place))
            .with_distributed_channel_resolver(Channels::new(node.transport()));
        Ok(Some(Task {
            programs: Arc::new(opening.manner.into_context()),
            context: context_with(config),
            measures: scans.iter().map(|_| Arc::default()).collect(),
            scans: Mutex::new(scans),
            stages: Mutex::default(),
            heard: Mutex::new(Instant::now()),
        }))
    }

    /// A task that reads nothing.
    #[cfg(test)]
    pub(super) fn without_rows(programs: &Arc<RunContext>) -> Task {
        Task {
            programs: programs.clone(),
            context: context_with(session_config()),
            scans: Mutex::default(),
            measures: Vec::new(),
            stages: Mutex::default(),
            heard: Mutex::new(Instant::now()),
        }
    }

    /// What programs look at beside their rows.
    pub(super) fn programs(&self) -> &Arc<RunContext> {
        &self.programs
    }

    /// Its part of a scan. Each is in one stage.
    pub(super) fn scan(&self, number: usize, scan: ColumnScan) -> ScanExec {
        let parts = self.scans.lock().get_mut(number).map(std::mem::take);
        let measure = self.measures.get(number).cloned();
        ScanExec::new(Arc::new(scan), parts.unwrap_or_default(), measure, &self.programs)
    }

    /// Keeps the plan of a stage.
    pub(super) fn keep(self: &Arc<Self>, stage: u32, plan: &[u8]) -> SqlResult<()> {
        let codec = StageCodec {
            task: Some(self.clone()),
        };
        let plan = physical_plan_from_bytes_with_extension_codec(plan, &self.context, &codec).map_err(inward)?;
        self.stages.lock().insert(stage, Stage { plan, divided: None });
        Ok(())
    }

    /// Begins to compute a part of a stage's rows; each is asked for once.
    pub(super) fn run(&self, output: &Output) -> SqlResult<(Running, SchemaRef)> {
        let mut stages = self.stages.lock();
        let stage = stages.get_mut(&output.stage).ok_or_else(forgotten)?;
        let exec = match &stage.divided {
            Some(exec) => exec.clone(),
            None => {
                let exec = output.division.over(stage.plan.clone())?;
                stage.divided = Some(exec.clone());
                exec
            }
        };
        drop(stages);
        let (schema, context, part) = (exec.schema(), self.context.clone(), output.part);
        // On the threads of queries from the first call on: operators begin tasks of their own there.
        let running = Running::start(move |batches| async move {
            let rows = exec.execute(part, context).map_err(inward)?;
            hand_on(rows, batches).await
        });
        Ok((running, schema))
    }

    /// The query goes on.
    pub(super) fn hear(&self) {
        *self.heard.lock() = Instant::now();
    }

    /// Whether nobody has said so for a while.
    pub(super) fn is_forgotten(&self, silence_max: Duration) -> bool {
        self.heard.lock().elapsed() > silence_max
    }

    /// What was read of each scan.
    pub(super) fn counts(&self) -> Vec<Counts> {
        let measures = self.measures.iter();
        measures.map(|measure| (measure.rows(), measure.removed())).collect()
    }
}

impl Division {
    /// A plan of one part with its rows divided.
    fn over(&self, plan: Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let divided: Arc<dyn ExecutionPlan> = match self {
            Division::Whole => plan,
            Division::Copies(count) => Arc::new(BroadcastExec::new(plan, *count)),
            Division::Hash(columns, count) => {
                let schema = plan.schema();
                let column =
                    |at: &usize| -> Arc<dyn PhysicalExpr> { Arc::new(Column::new(schema.field(*at).name(), *at)) };
                let partitioning = Partitioning::Hash(columns.iter().map(column).collect(), *count);
                Arc::new(RepartitionExec::try_new(plan, partitioning).map_err(inward)?)
            }
        };
        Ok(divided)
    }
}

#[cfg(test)]
mod tests {
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::eval::session::FixedSession;

    #[test]
    fn each_part_of_a_plan_finds_the_counts_of_its_scans() {
        let programs = RunContext {
            session: Arc::new(FixedSession::default()),
            parameters: [].into(),
            outer: [].into(),
            cancel: CancellationToken::new(),
        };
        let mut task = Task::without_rows(&Arc::new(programs));
        task.measures = vec![Arc::default(), Arc::default()];
        task.measures[1].add_run(7, 0);
        // Several parts of a plan ask, each for its own.
        assert_eq!(task.counts(), [(0, 0), (7, 0)]);
        assert_eq!(task.counts(), [(0, 0), (7, 0)]);
    }
}
