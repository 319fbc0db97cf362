//! Site: the nodes that compute a query together, as its session sees them.
//!
//! Each node that leads shards of its tables has a task; all stages have the same tasks. One whose node does not answer, or cannot
//! read its shares, is this node's. The site ends the tasks when it is dropped, with the rows that it was to give.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::{Partitioning, PhysicalExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use datafusion_distributed::{
    BroadcastExec, DistributedExec, DistributedExt, NetworkBoundary, NetworkBoundaryExt, NetworkBroadcastExec,
    NetworkCoalesceExec, NetworkShuffleExec, RouteTasksEvent, RouteTasksEventResponse, RouteTasksHandler, Stage,
};
use futures::future::{join_all, ready};
use futures::{StreamExt, stream};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use txn::{Shares, Transport, TransportError};
use url::Url;
use uuid::Uuid;

use super::channel::{Channels, address};
use super::message::{Answer, Ask, Manner, Opening, TaskId};
use super::peer::Peer;
use crate::SqlResult;
use crate::adaptive::{context_with, session_config};
use crate::explain::node::Measure;
use crate::lower::inward;
use crate::relational::plan::Plan;
use crate::relational::run_context::RunContext;
use crate::relational::runtime::cancelled;
use crate::sample::Sample;

/// Pause between two messages that say that the query goes on.
const KEEP_PAUSE: Duration = Duration::from_secs(15);

/// A scan of which each node can read its share.
pub(crate) struct SharedScan {
    pub(crate) plan: Arc<dyn Plan>,
    pub(crate) shares: Arc<Shares>,
    /// Whether it has so many rows that other nodes are asked for them.
    pub(crate) is_large: bool,
    /// Some of its rows, if this node has any.
    pub(crate) sample: Option<Sample>,
}

/// The nodes of one run of a query.
pub(crate) struct Site {
    query: Uuid,
    scans: Vec<SharedScan>,
    transport: Arc<dyn Transport>,
    here: u64,
    /// Those that lead shards of the scans, in order: a task each.
    nodes: Vec<u64>,
    /// Where the tasks are, once they know what they read.
    places: OnceLock<Vec<u64>>,
    /// Tells the nodes that the query goes on.
    keeping: OnceLock<JoinHandle<()>>,
    stage_count: AtomicUsize,
}

impl Site {
    /// The nodes that lead shards of some scans; `None` if none of these is large, or they are all on one node.
    pub(crate) fn of(scans: Vec<SharedScan>) -> Option<Site> {
        let shares = &scans.iter().find(|scan| scan.is_large)?.shares;
        let (transport, here) = (shares.transport().clone(), shares.here());
        let leaders = scans.iter().flat_map(|scan| scan.shares.by_node());
        let nodes: BTreeSet<u64> = leaders.map(|(node, _)| *node).collect();
        (nodes.len() > 1).then(|| Site {
            query: Uuid::new_v4(),
            scans,
            transport,
            here,
            nodes: nodes.into_iter().collect(),
            places: OnceLock::new(),
            keeping: OnceLock::new(),
            stage_count: AtomicUsize::new(0),
        })
    }

    /// The nodes.
    pub(crate) fn nodes(&self) -> &[u64] {
        &self.nodes
    }

    /// The scan that a plan is, and its number.
    pub(crate) fn scan(&self, plan: &Arc<dyn Plan>) -> Option<(usize, &SharedScan)> {
        let mut scans = self.scans.iter().enumerate();
        scans.find(|(_, scan)| Arc::ptr_eq(&scan.plan, plan))
    }

    /// Lets all tasks open what they read. Says whether they could; otherwise the site is of no use.
    ///
    /// # Errors
    /// The statement was cancelled meanwhile.
    pub(crate) async fn open(&self, context: &RunContext) -> SqlResult<bool> {
        let keeping = tokio::spawn(keep(self.peers(), self.query.as_u128()));
        let _ = self.keeping.set(keeping);
        let manner = Manner::of(context);
        let tasks = (0..self.nodes.len()).map(|number| self.open_task(number, &manner));
        let places = tokio::select! {
            places = join_all(tasks) => places,
            () = context.cancel.cancelled() => return Err(cancelled()),
        };
        let places = places.into_iter().collect::<Option<Vec<u64>>>();
        Ok(places.is_some_and(|places| self.places.set(places).is_ok()))
    }

    /// Opens what a task reads, and says where.
    async fn open_task(&self, number: usize, manner: &Manner) -> Option<u64> {
        let node = self.nodes[number];
        let share = |scan: &SharedScan| {
            let mut shares = scan.shares.by_node().iter();
            shares
                .find(|(reader, _)| *reader == node)
                .map(|(_, share)| share.clone())
        };
        let ask = Ask::Open(Box::new(Opening {
            task: TaskId {
                query: self.query.as_u128(),
                number,
            },
            task_count: self.nodes.len(),
            shares: self.scans.iter().map(share).collect(),
            manner: manner.clone(),
        }));
        for place in [node, self.here] {
            match self.peer(place).ask(&ask).await {
                Ok(Answer::Done) => return Some(place),
                answer => tracing::info!(node, place, ?answer, "a task of a query does not begin"),
            }
        }
        None
    }

    fn peer(&self, node: u64) -> Peer {
        Peer::new(&self.transport, node)
    }

    /// All that may have a task.
    fn peers(&self) -> Vec<Peer> {
        let others = self.nodes.iter().filter(|node| **node != self.here);
        others.chain([&self.here]).map(|node| self.peer(*node)).collect()
    }

    /// Whether hardly any two rows of a scan are alike in all of these columns of its stored rows.
    pub(crate) fn is_diverse(&self, scan: usize, columns: &[usize]) -> bool {
        let sample = self.scans[scan].sample.as_ref();
        sample.is_some_and(|sample| sample.is_diverse(columns))
    }

    /// The rows of all tasks, exchanged: those that are alike in some columns come to the same one.
    pub(crate) fn by_keys(
        &self,
        rows: Arc<dyn ExecutionPlan>,
        columns: Vec<Arc<dyn PhysicalExpr>>,
    ) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let divided = RepartitionExec::try_new(rows, Partitioning::Hash(columns, 1)).map_err(inward)?;
        let exchange = NetworkShuffleExec::try_new(Arc::new(divided), self.nodes.len()).map_err(inward)?;
        self.number(&exchange).map_err(inward)
    }

    /// The rows of all tasks, all of them at each. They have to be few: memory for them is neither waited for nor refused.
    pub(crate) fn copies(&self, rows: Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let copies = BroadcastExec::new(rows, 1);
        let exchange = NetworkBroadcastExec::try_new(Arc::new(copies), self.nodes.len()).map_err(inward)?;
        self.number(&exchange).map_err(inward)
    }

    /// The rows of all tasks, on this node. The measures are those of scans, by number.
    pub(crate) fn collect(
        self: &Arc<Self>,
        rows: Arc<dyn ExecutionPlan>,
        measures: Vec<(usize, Arc<Measure>)>,
    ) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let collect = || {
            let schema = rows.schema();
            let gathered = NetworkCoalesceExec::try_new(rows, self.nodes.len(), 1)?;
            let whole = SessionPart {
                site: self.clone(),
                plan: Arc::new(CoalescePartitionsExec::new(self.number(&gathered)?)),
                schema: schema.clone(),
                measures: measures.into(),
            };
            let whole: Arc<dyn PartitionStream> = Arc::new(whole);
            StreamingTableExec::try_new(schema, vec![whole], None, None, false, None)
        };
        Ok(Arc::new(collect().map_err(inward)?))
    }

    /// Gives the stage below an exchange its name.
    fn number(&self, exchange: &dyn NetworkBoundary) -> Result<Arc<dyn ExecutionPlan>> {
        let mut stage = exchange.input_stage().clone();
        if let Stage::Local(stage) = &mut stage {
            stage.query_id = self.query;
            stage.num = self.stage_count.fetch_add(1, Ordering::Relaxed);
        }
        let exchange: Arc<dyn ExecutionPlan> = exchange.with_input_stage(stage)?;
        Ok(exchange)
    }

    /// What this node's part of a plan runs in.
    fn context(&self, plan: &Arc<dyn ExecutionPlan>) -> Result<Arc<TaskContext>> {
        let mut stage_count = 0;
        plan.apply(|plan| {
            stage_count += usize::from(plan.is_network_boundary());
            Ok(TreeNodeRecursion::Continue)
        })?;
        let places = self.places.get().map_or(&[][..], Vec::as_slice);
        let addresses = places.iter().map(|node| address(*node)).collect::<Result<Vec<_>>>()?;
        let channels = Channels::sending(&self.transport, stage_count * addresses.len());
        let config = session_config()
            .with_distributed_channel_resolver(channels)
            .with_distributed_route_tasks_handler(Places(addresses));
        Ok(context_with(config))
    }

    /// Adds what the tasks have read.
    async fn count(&self, measures: &[(usize, Arc<Measure>)], began: Instant) {
        if measures.is_empty() {
            return;
        }
        let (peers, ask) = (self.peers(), Ask::Counts(self.query.as_u128()));
        let answers = join_all(peers.iter().map(|peer| peer.ask(&ask))).await;
        let elapsed = u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        for (scan, measure) in measures {
            let of_scan = |answer: &Result<Answer, TransportError>| match answer {
                Ok(Answer::Counts(counts)) => counts.get(*scan).copied().unwrap_or_default(),
                // It is only shown.
                _ => (0, 0),
            };
            let counts = answers.iter().map(of_scan);
            let (rows, removed) = counts.fold((0, 0), |sum, counts| (sum.0 + counts.0, sum.1 + counts.1));
            measure.remove(removed);
            measure.add_run(rows, elapsed);
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        let Some(keeping) = self.keeping.get() else { return };
        keeping.abort();
        let Ok(runtime) = Handle::try_current() else { return };
        for peer in self.peers() {
            let ask = Ask::Close(self.query.as_u128());
            runtime.spawn(async move {
                // If it does not hear of it, it gives up by itself.
                let _ = peer.ask(&ask).await;
            });
        }
    }
}

async fn keep(peers: Vec<Peer>, query: u128) {
    let ask = Ask::Keep(query);
    loop {
        tokio::time::sleep(KEEP_PAUSE).await;
        // Who is lost is missed by those who wait for its rows.
        join_all(peers.iter().map(|peer| peer.ask(&ask))).await;
    }
}

/// Where the tasks of every stage are.
struct Places(Vec<Url>);

impl RouteTasksHandler for Places {
    fn handle(&self, _: RouteTasksEvent<'_>) -> Option<Result<RouteTasksEventResponse>> {
        Some(Ok(RouteTasksEventResponse::new(self.0.clone())))
    }
}

/// The session's part of a plan: what it sends to the nodes, and takes from them.
struct SessionPart {
    site: Arc<Site>,
    plan: Arc<dyn ExecutionPlan>,
    schema: SchemaRef,
    measures: Arc<[(usize, Arc<Measure>)]>,
}

impl fmt::Debug for SessionPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.plan)
    }
}

impl PartitionStream for SessionPart {
    fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let (site, measures, began) = (self.site.clone(), self.measures.clone(), Instant::now());
        let context = site.context(&self.plan);
        let rows = match context.and_then(|context| DistributedExec::new(self.plan.clone()).execute(0, context)) {
            Ok(rows) => rows,
            Err(error) => {
                let failed = stream::once(ready(Err(error)));
                return Box::pin(RecordBatchStreamAdapter::new(self.schema.clone(), failed));
            }
        };
        // The site stays as long as somebody takes rows.
        let counted = stream::once(async move { site.count(&measures, began).await });
        let end = counted.filter_map(|()| ready(None::<Result<RecordBatch>>));
        Box::pin(RecordBatchStreamAdapter::new(self.schema.clone(), rows.chain(end)))
    }
}
