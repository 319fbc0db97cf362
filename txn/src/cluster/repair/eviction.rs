//! Eviction: every Raft group removes a node that has lost its data, before that node opens a replica again (PROTOCOL.md R2).
//!
//! The node asks the meta leader, which has each group's leader commit a membership without it. The node is silent in Raft
//! meanwhile, so these commits prove that the others have a quorum and all acknowledged entries. The meta leader then records the
//! uuid of the node's new directory, which makes a repeated request harmless.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use consensus::reconcile::{Cluster, GroupView, NodeState};
use consensus::rpc::Rpc;
use consensus::{NodeId, Service, ServiceId, Transport, TransportError};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use storage::Engine;
use tokio::time::Instant;

use super::Repairs;
use crate::TxnError;
use crate::cluster::api::recorded;
use crate::cluster::join::{NetworkError, check_refusals};
use crate::cluster::manager::{STEP_TIMEOUT, record};
use crate::cluster::records::ClusterChange;
use crate::node::{NodeInner, START, shard_count};
use crate::replica::command::{decode, encode};
use crate::replica::{from_consensus, joined};
use crate::routing::placement::{META, ShardId};

const SERVICE: ServiceId = ServiceId(15);

/// Pause before a request is repeated.
const RETRY: Duration = Duration::from_millis(250);
/// How long the meta leader may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a permission to stop excludes others: by then the node's absence shows in the groups' health.
const PERMIT_TIME: Duration = Duration::from_secs(20);

/// All requests may be repeated.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Request {
    /// To the meta leader: can every group do without me?
    MayStop,
    /// To the meta leader: remove me from all groups, unless my record has this uuid.
    Evict {
        uuid: [u8; 16],
        /// Whether the node still has data, which may be the only replica of a shard.
        has_data: bool,
    },
    /// To a group's leader: remove this node.
    Remove(ShardId, NodeId),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Response {
    NotLeader,
    /// Not now, for this reason.
    Waiting(String),
    MayStop,
    Evicted(Evicted),
    /// The committed membership does not name the node.
    Removed {
        /// Whether the shard was split. Its children may then name the node.
        is_cut: bool,
    },
}

/// What an evicted node needs for its new directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Evicted {
    /// Shards that the cluster began with.
    shard_count: u32,
    /// Number of the node's last start, as far as it is known. The next must be higher.
    start: u64,
    /// All shards. The node may have had any of them, so it must not create one when it replays a split (D6).
    shards: Vec<ShardId>,
}

impl Evicted {
    /// Writes it to the new directory.
    pub(crate) fn store(&self, engine: &Engine) -> Result<(), TxnError> {
        shard_count(engine, self.shard_count)?;
        for shard in &self.shards {
            engine.local_put(&joined(*shard), &[])?;
        }
        Ok(engine.local_put(START, &self.start.to_be_bytes())?)
    }
}

/// Has this node removed from all groups, however long that takes. It must have no replica open.
pub(crate) async fn evict_self(
    rpc: &Rpc,
    own: NodeId,
    (uuid, has_data): ([u8; 16], bool),
    repairs: &Repairs,
) -> Result<Evicted, NetworkError> {
    loop {
        let peers = rpc.directory().all().into_keys().filter(|node| *node != own);
        match ask_meta_leader(rpc, peers, Request::Evict { uuid, has_data }).await {
            Response::Evicted(evicted) => {
                repairs.set_damage(None);
                return Ok(evicted);
            }
            other => repairs.set_waiting(obstacle(other)),
        }
        check_refusals(rpc, own)?;
        tokio::time::sleep(RETRY).await;
    }
}

/// Asks whether the cluster can do without this node, which still runs. The error says why not.
pub(super) async fn may_stop(rpc: &Rpc) -> Result<(), String> {
    match ask_meta_leader(rpc, rpc.directory().all().into_keys(), Request::MayStop).await {
        Response::MayStop => Ok(()),
        other => Err(obstacle(other)),
    }
}

fn obstacle(response: Response) -> String {
    match response {
        Response::Waiting(reason) => reason,
        Response::NotLeader | Response::MayStop | Response::Evicted(_) | Response::Removed { .. } => {
            "the other nodes have no quorum".into()
        }
    }
}

/// Asks all of these nodes, because a node without replicas does not know which one leads.
async fn ask_meta_leader(rpc: &Rpc, nodes: impl Iterator<Item = NodeId>, request: Request) -> Response {
    let mut responses: FuturesUnordered<_> = nodes.map(|node| ask(rpc, node, request, ANSWER_TIMEOUT)).collect();
    while let Some(response) = responses.next().await {
        if !matches!(response, Response::NotLeader) {
            return response;
        }
    }
    Response::NotLeader
}

/// A node that does not answer counts as not leading.
async fn ask(transport: &dyn Transport, node: NodeId, request: Request, timeout: Duration) -> Response {
    let asked = async {
        let body = transport.ask(node, SERVICE, encode(&request).ok()?).await.ok()?;
        decode(&body).ok()
    };
    let response = tokio::time::timeout(timeout, asked).await;
    response.ok().flatten().unwrap_or(Response::NotLeader)
}

/// Answers requests from now on.
pub(crate) fn serve(node: &Arc<NodeInner>) {
    let server = Server {
        node: Arc::downgrade(node),
        permit: Mutex::default(),
    };
    node.groups.serve(SERVICE, Arc::new(server));
}

struct Server {
    node: Weak<NodeInner>,
    /// The node that was last allowed to stop, and when.
    permit: Mutex<Option<(NodeId, Instant)>>,
}

#[async_trait]
impl Service for Server {
    async fn answer(&self, from: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let failed = |error: TxnError| TransportError::Failed(error.to_string());
        let node = self.node.upgrade().ok_or(TxnError::Unavailable).map_err(failed)?;
        let is_meta_leader = node.local_leader(META).is_some_and(|meta| meta.has_lease());
        let response = match decode(&body).map_err(failed)? {
            Request::MayStop | Request::Evict { .. } if !is_meta_leader => Ok(Response::NotLeader),
            Request::MayStop => self.permit_stop(&node, from),
            Request::Evict { uuid, has_data } => evict(&node, from, uuid, has_data).await,
            Request::Remove(shard, evicted) => remove(&node, shard, evicted).await,
        };
        encode(&response.map_err(failed)?).map_err(failed)
    }
}

impl Server {
    /// Lets one node stop at a time: two of three that stopped together could not be evicted.
    fn permit_stop(&self, node: &NodeInner, id: NodeId) -> Result<Response, TxnError> {
        let (cluster, _) = node.cluster.view(node, &recorded(node)?);
        let groups = cluster.groups.iter();
        let needed: Vec<u64> = (groups.filter(|(_, group)| needs(&cluster, group, id)))
            .map(|(group, _)| group.0)
            .collect();
        if !needed.is_empty() {
            return Ok(Response::Waiting(format!(
                "shards {needed:?} have no quorum without it"
            )));
        }
        let mut permit = self.permit.lock();
        if let Some((other, _)) = permit.filter(|(other, at)| *other != id && at.elapsed() < PERMIT_TIME) {
            return Ok(Response::Waiting(format!("node {other} is rebuilt first")));
        }
        *permit = Some((id, Instant::now()));
        Ok(Response::MayStop)
    }
}

/// Whether a group might lack a quorum of healthy voters without a node.
fn needs(cluster: &Cluster, group: &GroupView, node: NodeId) -> bool {
    let is_needed = |voters: &BTreeSet<NodeId>| {
        let others = voters.iter().filter(|voter| **voter != node);
        let healthy = others.filter(|voter| cluster.is_healthy(group, **voter));
        voters.contains(&node) && healthy.count() * 2 <= voters.len()
    };
    let is_unknown = group.leader.is_none() && group.open.contains(&node);
    is_unknown || is_needed(&group.voters) || group.joint_to.as_ref().is_some_and(is_needed)
}

async fn evict(node: &Arc<NodeInner>, id: NodeId, uuid: [u8; 16], has_data: bool) -> Result<Response, TxnError> {
    let known = recorded(node)?;
    let member = known.nodes.get(&id);
    let Some(member) = member.filter(|member| member.state != NodeState::Decommissioned) else {
        return Ok(Response::Waiting(format!("node {id} is no member of the cluster")));
    };
    let reported = node.cluster.reports().get(&id).map(|report| report.start);
    let heard = node.cluster.hearsay().get(&id).map(|told| told.start);
    let map = known.shards(&node.placement).map;
    let evicted = Evicted {
        shards: map.all(),
        shard_count: node.placement.founded_count(),
        start: reported.max(heard).unwrap_or(0),
    };
    if member.description.uuid == uuid {
        return Ok(Response::Evicted(evicted));
    }
    let (cluster, _) = node.cluster.view(node, &known);
    let mut led = Vec::new();
    let mut leaderless = Vec::new();
    for (group_id, group) in &cluster.groups {
        let shard = group_id.0 as ShardId;
        match group.leader {
            Some(leader) => led.push((shard, leader)),
            // A replica that is the only one has nobody to be removed by, and no promise to another replica to break.
            None if shard != META && has_one_replica(&cluster, group) => {
                if has_data && (group.voters.is_empty() || group.voters.contains(&id)) {
                    return Ok(Response::Waiting(format!(
                        "it may hold the only replica of shard {shard}; to give that up, empty its data directory"
                    )));
                }
            }
            None => leaderless.push(shard),
        }
    }
    if !leaderless.is_empty() {
        return Ok(Response::Waiting(format!("shards {leaderless:?} have no leader")));
    }
    let transport = node.groups.transport().as_ref();
    let remove =
        |(shard, leader): &(ShardId, NodeId)| ask(transport, *leader, Request::Remove(*shard, id), STEP_TIMEOUT);
    let responses = join_all(led.iter().map(remove)).await;
    let is_done = |((shard, _), response): (&(ShardId, NodeId), &Response)| matches!(response, Response::Removed { is_cut } if !is_cut || map.halves(*shard).is_some());
    if !led.iter().zip(&responses).all(is_done) {
        return Ok(Response::Waiting("some shards have not removed it yet".into()));
    }
    let _one_at_a_time = node.cluster.changing.lock().await;
    let mut member = recorded(node)?.nodes.remove(&id).ok_or(TxnError::Unavailable)?;
    member.description.uuid = uuid;
    record(node, ClusterChange::Node(member)).await?;
    tracing::warn!(
        node = id,
        "a node has lost its data: its replicas are removed, and will be copied anew"
    );
    Ok(Response::Evicted(evicted))
}

fn has_one_replica(cluster: &Cluster, group: &GroupView) -> bool {
    match group.voters.len() {
        // No leader has reported to this meta leader.
        0 => group.replicas.unwrap_or(cluster.limits.replicas) == 1,
        count => count == 1 && group.joint_to.is_none(),
    }
}

async fn remove(node: &NodeInner, shard: ShardId, evicted: NodeId) -> Result<Response, TxnError> {
    let (Some(_), Some(replica)) = (node.local_leader(shard), node.replicas.get(shard)) else {
        return Ok(Response::NotLeader);
    };
    let group = &replica.group;
    let mut known = group.membership();
    // The reconciler finishes a change that was begun.
    if !known.is_committed || known.joint_to.is_some() {
        return Ok(Response::NotLeader);
    }
    let removed = if known.voters.remove(&evicted) {
        group.change_voters(known.voters).await
    } else if known.learners.contains(&evicted) {
        group.remove_learners(BTreeSet::from([evicted])).await
    } else {
        // A deposed leader could have an outdated membership.
        group.ensure_linearizable().await
    };
    removed.map_err(from_consensus)?;
    let is_cut = replica.facts.is_cut.load(Ordering::Acquire);
    Ok(Response::Removed { is_cut })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_messages() {
        golden::Layouts::default()
            .of::<Request>()
            .of::<Response>()
            .check("src/golden_bytes/messages/eviction.txt");
    }
}
