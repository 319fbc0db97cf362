//! Channel: how the stages of `datafusion-distributed` reach each other, as questions over the node port.

use std::sync::Arc;

use arrow::record_batch::RecordBatch;
use async_trait::async_trait;
use bytes::Bytes;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_expr::Partitioning;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion_distributed::{
    BroadcastExec, ChannelResolver, CoordinatorToWorkerMsg, ExecuteTaskRequest, GetWorkerInfoRequest,
    GetWorkerInfoResponse, MaybeEncoded, ProducerHead, SetPlanRequest, TaskKey, WorkerChannel, WorkerToCoordinatorMsg,
};
use datafusion_proto::bytes::physical_plan_to_bytes_with_extension_codec;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use http::HeaderMap;
use tokio::sync::watch;
use txn::Transport;
use url::Url;

use super::codec::StageCodec;
use super::message::{Answer, Ask, Division, Output, TaskId};
use super::peer::{Peer, unexpected};
use crate::SqlResult;
use crate::lower::inward;
use crate::turns::Running;
use crate::vector::outward;

/// The address of a node among those of a query: its number.
pub(super) fn address(node: u64) -> Result<Url> {
    Url::parse(&format!("node:{node}")).map_err(|error| DataFusionError::External(Box::new(error)))
}

/// Channels to the nodes of a query.
pub(super) struct Channels {
    transport: Arc<dyn Transport>,
    /// What the session's node has still to send.
    plans: Option<Arc<Plans>>,
}

impl Channels {
    /// Those of a task.
    pub(super) fn new(transport: &Arc<dyn Transport>) -> Self {
        Self {
            transport: transport.clone(),
            plans: None,
        }
    }

    /// Those of the session's node, which first sends so many plans.
    pub(super) fn sending(transport: &Arc<dyn Transport>, plan_count: usize) -> Self {
        Self {
            transport: transport.clone(),
            plans: Some(Arc::new(Plans(watch::Sender::new(Ok(plan_count))))),
        }
    }
}

/// How many plans have not arrived yet. Nobody is asked for rows before: whoever is asks others in turn.
struct Plans(watch::Sender<SqlResult<usize>>);

impl Plans {
    fn note(&self, sent: &SqlResult<()>) {
        self.0.send_modify(|left| match sent {
            Ok(()) => {
                if let Ok(count) = left {
                    *count -= 1;
                }
            }
            Err(error) => *left = Err(error.clone()),
        });
    }

    /// Waits until all have arrived.
    async fn arrived(&self) -> SqlResult<()> {
        let mut left = self.0.subscribe();
        let arrived = left.wait_for(|left| !matches!(left, Ok(1..))).await;
        // The sender is here: it does not go away.
        arrived.map_or(Ok(()), |left| left.clone().map(drop))
    }
}

#[async_trait]
impl ChannelResolver for Channels {
    async fn get_worker_client_for_url(&self, url: &Url) -> Result<Box<dyn WorkerChannel>, DataFusionError> {
        let node = url.path().parse::<u64>();
        let node = node.map_err(|error| DataFusionError::External(Box::new(error)))?;
        Ok(Box::new(Channel {
            peer: Peer::new(&self.transport, node),
            plans: self.plans.clone(),
        }))
    }
}

/// The channel to a node.
struct Channel {
    peer: Peer,
    plans: Option<Arc<Plans>>,
}

impl Channel {
    async fn send(&self, request: SetPlanRequest) -> SqlResult<()> {
        let (task, stage) = place(&request.task_key);
        let plan = encode(request.plan).map_err(inward)?;
        match self.peer.ask(&Ask::Plan(task, stage, plan)).await {
            Ok(Answer::Done) => Ok(()),
            Ok(Answer::Failed(error)) => Err(self.peer.raised(error)),
            Ok(_) => Err(unexpected()),
            Err(_) => Err(self.peer.lost()),
        }
    }
}

#[async_trait]
impl WorkerChannel for Channel {
    /// Sends the plan of a stage to a task. Nothing else is to be said: the end of the query is told by who began it.
    async fn coordinator_channel(
        &mut self,
        _: HeaderMap,
        request: SetPlanRequest,
        _: BoxStream<'static, CoordinatorToWorkerMsg>,
        _: ExecutionPlanMetricsSet,
        _: &Arc<TaskContext>,
    ) -> Result<BoxStream<'static, Result<WorkerToCoordinatorMsg>>> {
        let sent = self.send(request).await;
        if let Some(plans) = &self.plans {
            plans.note(&sent);
        }
        sent.map_err(outward)?;
        Ok(stream::empty().boxed())
    }

    async fn execute_task(
        &mut self,
        _: HeaderMap,
        request: ExecuteTaskRequest,
        _: ExecutionPlanMetricsSet,
        _: &Arc<TaskContext>,
    ) -> Result<Vec<BoxStream<'static, Result<RecordBatch>>>> {
        if let Some(plans) = &self.plans {
            plans.arrived().await.map_err(outward)?;
        }
        let (task, stage) = place(&request.task_key);
        let parts = request.target_partition_start..request.target_partition_end;
        let streams = parts.map(|part| {
            let division = division(&request.producer_head)?;
            let (peer, output) = (self.peer.clone(), Output { stage, division, part });
            // Begun at once: a part that nobody takes would fill the memory of who makes it.
            let running = Running::start(move |batches| async move {
                match peer.draw(Ask::Run(task, output), None, &batches).await? {
                    Some(_) => Ok(()),
                    None => Err(peer.lost()),
                }
            });
            Ok(running.into_stream())
        });
        streams.collect()
    }

    async fn get_worker_info(&mut self, _: GetWorkerInfoRequest) -> Result<GetWorkerInfoResponse> {
        Ok(GetWorkerInfoResponse { version: String::new() })
    }
}

fn place(key: &TaskKey) -> (TaskId, u32) {
    let task = TaskId {
        query: key.query_id.as_u128(),
        number: key.task_number,
    };
    (task, key.stage_id as u32)
}

/// A plan's bytes, without the operator that divides its rows: whoever wants some says how.
fn encode(plan: MaybeEncoded<Arc<dyn ExecutionPlan>>) -> Result<Bytes> {
    let plan = match plan {
        MaybeEncoded::Decoded(plan) => plan,
        MaybeEncoded::Encoded(bytes) => return Ok(bytes.into()),
    };
    let below = match plan.downcast_ref::<RepartitionExec>() {
        Some(divided) => Some(divided.input()),
        None => plan.downcast_ref::<BroadcastExec>().map(BroadcastExec::input),
    };
    physical_plan_to_bytes_with_extension_codec(below.unwrap_or(&plan).clone(), &StageCodec { task: None })
}

fn division(head: &ProducerHead) -> Result<Division> {
    let unknown = || DataFusionError::Internal("rows are exchanged by their columns only".to_owned());
    Ok(match head {
        ProducerHead::None => Division::Whole,
        ProducerHead::BroadcastExec { output_partitions } => Division::Copies(*output_partitions),
        ProducerHead::RepartitionExec {
            partitioning: MaybeEncoded::Decoded(Partitioning::Hash(columns, count)),
        } => {
            let columns = columns
                .iter()
                .map(|column| column.downcast_ref::<Column>().map(Column::index));
            Division::Hash(columns.collect::<Option<_>>().ok_or_else(unknown)?, *count)
        }
        ProducerHead::RepartitionExec { .. } => return Err(unknown()),
    })
}
