//! GatherExec: the batches that all nodes make of their shares, taken in turn.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::{EquivalenceProperties, Partitioning, PhysicalExpr};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::FutureExt;
use parking_lot::Mutex;
use txn::{Share, Shares};

use super::Fragment;
use super::message::{Ask, Errand, Manner};
use super::peer::Peer;
use crate::explain::node::Measure;
use crate::relational::run_context::RunContext;
use crate::turns::{Running, Sink, batches_of, run};
use crate::{SqlError, SqlResult, SqlState};

/// A leaf of a DataFusion plan that several nodes compute, once.
pub(crate) struct GatherExec {
    work: Mutex<Option<Arc<Work>>>,
    properties: Arc<PlanProperties>,
}

/// What the shares of one run have in common.
struct Work {
    shares: Arc<Shares>,
    fragment: Fragment,
    schema: SchemaRef,
    context: Arc<RunContext>,
    /// Of the scan, if EXPLAIN asks.
    measure: Option<Arc<Measure>>,
    /// Rows scanned by all nodes.
    scanned: AtomicU64,
}

impl GatherExec {
    pub(crate) fn new(
        shares: Arc<Shares>,
        fragment: Fragment,
        measure: Option<Arc<Measure>>,
        context: &Arc<RunContext>,
    ) -> SqlResult<Self> {
        // Over no rows it has the columns that it has everywhere.
        let schema = fragment.over(Vec::new(), None, context)?.schema();
        let properties = PlanProperties::new(
            EquivalenceProperties::new(schema.clone()),
            Partitioning::UnknownPartitioning(1),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        if let Some(measure) = &measure {
            measure.set_nodes(shares.by_node().iter().map(|(node, _)| *node).collect());
        }
        let work = Work {
            shares,
            fragment,
            schema,
            context: context.clone(),
            measure,
            scanned: AtomicU64::new(0),
        };
        Ok(Self {
            work: Mutex::new(Some(Arc::new(work))),
            properties: Arc::new(properties),
        })
    }
}

impl Work {
    /// Has a share computed where its shards are led.
    async fn fetch(&self, node: u64, share: &Share, batches: Sink) -> SqlResult<()> {
        if self.shares.here() == node {
            return self.compute(share, batches).await;
        }
        let errand = Errand {
            share: share.clone(),
            fragment: self.fragment.clone(),
            manner: Manner::of(&self.context),
        };
        let peer = Peer::new(self.shares.transport(), node);
        let begin = Ask::Begin(Box::new(errand));
        let drawn = peer.draw(begin, Some(&self.schema), &batches).await?;
        match drawn {
            Some((scanned, removed)) => {
                self.count(scanned, removed);
                Ok(())
            }
            // It has given nothing yet.
            None => self.compute(share, batches).await,
        }
    }

    /// Computes a share on this node.
    async fn compute(&self, share: &Share, batches: Sink) -> SqlResult<()> {
        let Some(parts) = self.shares.open(share).await? else {
            let error = SqlError::new(
                SqlState::SERIALIZATION_FAILURE,
                "the leader of a shard changed during a query",
            );
            return Err(error.hint("Run the query again."));
        };
        let measure = Arc::new(Measure::default());
        run(
            self.fragment.over(parts, Some(measure.clone()), &self.context)?,
            batches,
        )
        .await?;
        self.count(measure.rows(), measure.removed());
        Ok(())
    }

    fn count(&self, scanned: u64, removed: u64) {
        self.scanned.fetch_add(scanned, Ordering::Relaxed);
        if let Some(measure) = &self.measure {
            measure.remove(removed);
        }
    }
}

/// The nodes that are not done yet.
struct Turns {
    work: Arc<Work>,
    running: VecDeque<Running>,
    started: Option<Instant>,
}

impl Turns {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        // Begun when the first batch is wanted: a join may want those of its other side before.
        let started = *self.started.get_or_insert_with(|| {
            for (node, share) in self.work.shares.by_node() {
                let (work, node, share) = (self.work.clone(), *node, share.clone());
                let fetching = Running::start(|batches| async move { work.fetch(node, &share, batches).await });
                self.running.push_back(fetching);
            }
            Instant::now()
        });
        while let Some(mut first) = self.running.pop_front() {
            if let Some(batch) = first.next().await? {
                self.running.push_back(first);
                return Ok(Some(batch));
            }
        }
        if let Some(measure) = &self.work.measure {
            let elapsed = u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX);
            measure.add_run(self.work.scanned.load(Ordering::Relaxed), elapsed);
        }
        Ok(None)
    }
}

impl fmt::Debug for GatherExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "GatherExec({:?})", self.properties.equivalence_properties().schema())
    }
}

impl DisplayAs for GatherExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "GatherExec")
    }
}

impl ExecutionPlan for GatherExec {
    fn name(&self) -> &str {
        "GatherExec"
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
        let Some(work) = self.work.lock().take() else {
            return Err(DataFusionError::Internal("shares are computed once".to_owned()));
        };
        let schema = work.schema.clone();
        let turns = Turns {
            work,
            running: VecDeque::new(),
            started: None,
        };
        let batches = batches_of(turns, |turns| turns.next().boxed());
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
    }
}
