//! What others ask for: registering nodes, draining and decommissioning them, settings, and how the cluster is.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use consensus::reconcile::{self, NodeState, Step};
use consensus::{GroupId, NodeId};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::manager::{ask, record, write};
use super::message::{Answer, Ask};
use super::overview::Overview;
use super::records::{
    ClusterChange, ClusterRecord, NewSettings, NodeAddresses, NodeDescription, NodeRecord, Recorded, Settings,
};
use super::{founding, postponed, service, splitting};
use crate::node::NodeInner;
use crate::remote::message::{Answer as RemoteAnswer, ShardAsk};
use crate::routing::placement::{META, ShardId};
use crate::timestamp::oracle::clock_ms;
use crate::{Node, ShardSet, Transaction, TxnError};

/// How long the leader of the meta group is looked for.
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait before asking again who leads.
const RETRY: Duration = Duration::from_millis(100);
/// Numbers of transactions have so much room for that of their node.
const NODE_ID_MAX: NodeId = (1 << crate::node::NODE_BITS) - 1;
/// The least size from which on shards can be split: memtables count, and say little of how much data there is.
const SHARD_BYTES_LEAST: u64 = 256 << 20;
/// Replicas of a shard at most.
const REPLICAS_MAX: u32 = 7;
/// How soon, and how late, what a dead node held may be made again elsewhere: after a second, and after a year.
const DEAD_MS: std::ops::RangeInclusive<u64> = 1000..=365 * 86_400_000;
/// How long a question of readiness may take.
const READY_TIMEOUT: Duration = Duration::from_secs(1);

/// What a node that registered is told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    /// Its number.
    pub node: NodeId,
    /// The cluster's uuid.
    pub cluster: [u8; 16],
    /// Shards of user tables.
    pub shard_count: u32,
    /// All nodes that are not decommissioned, and where other nodes reach them.
    pub nodes: Vec<(NodeId, String)>,
}

/// What a node can serve linearizable reads of.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    /// Whether of everything, but for databases with one replica: they are away while their node is, and that is no reason to send
    /// nobody to any node.
    pub is_ready: bool,
    /// Shards that cannot be read now. 0 is the meta group, which gives the timestamps.
    pub missing: Vec<u32>,
}

/// What a node can be told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeOrder {
    /// Lead nothing any more, and keep your replicas.
    Drain,
    /// Take part again.
    Activate,
    /// Give everything away and leave for ever.
    Decommission,
}

/// Asks the leader of the meta group, wherever it is.
pub(super) fn ask_meta(node: &Arc<NodeInner>, what: Ask) -> BoxFuture<'_, Result<Answer, TxnError>> {
    ask_leader(node, what).boxed()
}

async fn ask_leader(node: &Arc<NodeInner>, what: Ask) -> Result<Answer, TxnError> {
    let deadline = Instant::now() + LEADER_TIMEOUT;
    loop {
        let is_here = node.local_leader(META).is_some();
        let leader = if is_here {
            Some(node.groups.node())
        } else {
            node.leader_hint(META)
        };
        if let Some(leader) = leader {
            let rest = deadline.saturating_duration_since(Instant::now()).max(RETRY);
            match tokio::time::timeout(rest, ask(node, leader, what.clone())).await {
                Ok(Ok(Answer::NotLeader(_)) | Err(_)) | Err(_) => {}
                Ok(Ok(answer)) => return Ok(answer),
            }
        }
        if Instant::now() >= deadline {
            return Err(TxnError::NoLeader { shard: META });
        }
        tokio::time::sleep(RETRY).await;
    }
}

/// Answers what only the leader of the meta group can.
pub(super) async fn answer_as_leader(node: &Arc<NodeInner>, what: Ask) -> Result<Answer, TxnError> {
    if node.local_leader(META).is_none_or(|meta| !meta.group.is_lease_open()) {
        return Ok(Answer::NotLeader(node.leader_hint(META)));
    }
    let answered = match what {
        Ask::Register(description, wanted) => register(node, description, wanted).await.map(Answer::Registered),
        Ask::SetState(id, state) => set_state(node, id, state).await,
        Ask::Set(new) => set(node, new).await,
        Ask::Overview => Ok(Answer::Overview(postponed::to_wire(overview_here(node, true)?))),
        Ask::Split(shard) => splitting::begin(node, shard, false).await.map(|()| Answer::Done),
        Ask::FoundShards(set) => founding::begin(node, set).await,
        Ask::Relocate(shard, from, to) => relocate(node, shard, from, to).await,
        Ask::Report { .. }
        | Ask::Open(_)
        | Ask::Close { .. }
        | Ask::Change { .. }
        | Ask::Divide(..)
        | Ask::Found(_) => Ok(Answer::Refused("this is not for the leader of the meta group".into())),
    };
    match answered {
        // It leads no more, or cannot tell. Whoever does is asked again, as after a lost answer.
        Err(error) if error.is_unavailable() || error.is_retryable() || error == TxnError::OutcomeUnknown => {
            Ok(Answer::NotLeader(None))
        }
        answered => answered,
    }
}

pub(super) fn recorded(node: &NodeInner) -> Result<Recorded, TxnError> {
    match node.replicas.get(META) {
        Some(meta) => Recorded::read(&meta.group.family().newest()),
        None => Ok(Recorded::default()),
    }
}

/// A number nobody else has.
fn random_id() -> [u8; 16] {
    let random = |salt: u64| RandomState::new().hash_one((salt, clock_ms()));
    let mut id = [0; 16];
    id[..8].copy_from_slice(&random(1).to_be_bytes());
    id[8..].copy_from_slice(&random(2).to_be_bytes());
    // As a random uuid is marked (RFC 9562).
    id[6] = (id[6] & 0x0f) | 0x40;
    id[8] = (id[8] & 0x3f) | 0x80;
    id
}

/// What a node is that has said nothing of itself.
fn undescribed() -> NodeDescription {
    NodeDescription {
        uuid: random_id(),
        addresses: NodeAddresses::default(),
        version: env!("CARGO_PKG_VERSION").into(),
        domain: None,
        weight: consensus::ring::WEIGHT,
    }
}

/// Registers a node (N1). The first one that does founds the cluster.
async fn register(
    node: &Arc<NodeInner>,
    description: NodeDescription,
    wanted: Option<NodeId>,
) -> Result<Registered, TxnError> {
    let _one_at_a_time = node.cluster.changing.lock().await;
    let mut known = recorded(node)?;
    if known.cluster.is_none() {
        let record_of_cluster = ClusterRecord {
            id: (*node.cluster.identity.lock()).unwrap_or_else(random_id),
            shard_count: node.placement.founded_count(),
            settings: Settings::default(),
        };
        record(node, ClusterChange::Cluster(record_of_cluster)).await?;
    }
    let own = node.cluster.description.lock().clone();
    if known.nodes.is_empty() && own.as_ref().is_none_or(|own| own.uuid != description.uuid) {
        // The node that was alone until now comes first.
        put_node(
            node,
            node.groups.node(),
            own.unwrap_or_else(undescribed),
            NodeState::Active,
        )
        .await?;
        known = recorded(node)?;
    }
    let same = known
        .nodes
        .values()
        .find(|record| record.description.uuid == description.uuid);
    // A certificate binds a node to its id, also when it has lost its disk. It has itself evicted before it opens a replica (R2).
    let wiped = wanted.and_then(|id| known.nodes.get(&id)).filter(|record| {
        let address = &record.description.addresses.node;
        record.state != NodeState::Decommissioned && !address.is_empty() && *address == description.addresses.node
    });
    let id = match same {
        None if let Some(wiped) = wiped => wiped.id,
        Some(same) if same.state == NodeState::Decommissioned => {
            return Err(TxnError::Limit(format!(
                "node {} was decommissioned: it can join again with an empty data directory",
                same.id
            )));
        }
        Some(same) => {
            if same.description != description {
                put_node(node, same.id, description, same.state).await?;
            }
            same.id
        }
        None if known.nodes.is_empty() => {
            put_node(node, node.groups.node(), description, NodeState::Active).await?;
            node.groups.node()
        }
        None => {
            let next = known.nodes.keys().max().copied().unwrap_or(0).max(node.groups.node()) + 1;
            let id = wanted.unwrap_or(next);
            if id == 0 || id > NODE_ID_MAX || known.nodes.contains_key(&id) {
                let text = format!(
                    "node number {id} cannot be given: it was given before (make a certificate for a new one), or there are no more"
                );
                return Err(TxnError::Limit(text));
            }
            put_node(node, id, description, NodeState::Joining).await?;
            id
        }
    };
    node.cluster.wake.notify_one();
    let known = recorded(node)?;
    let Some(cluster) = known.cluster else {
        return Err(TxnError::Unavailable);
    };
    let nodes = known
        .nodes
        .values()
        .filter(|record| record.state != NodeState::Decommissioned);
    Ok(Registered {
        node: id,
        cluster: cluster.id,
        shard_count: cluster.shard_count,
        nodes: nodes
            .map(|record| (record.id, record.description.addresses.node.clone()))
            .collect(),
    })
}

async fn put_node(
    node: &Arc<NodeInner>,
    id: NodeId,
    description: NodeDescription,
    state: NodeState,
) -> Result<(), TxnError> {
    let known = recorded(node)?;
    let registered_ms = known
        .nodes
        .get(&id)
        .map_or_else(clock_ms, |record| record.registered_ms);
    let new = NodeRecord {
        id,
        description,
        state,
        registered_ms,
    };
    record(node, ClusterChange::Node(new)).await
}

async fn set_state(node: &Arc<NodeInner>, id: NodeId, state: NodeState) -> Result<Answer, TxnError> {
    let _one_at_a_time = node.cluster.changing.lock().await;
    let known = recorded(node)?;
    let Some(before) = known.nodes.get(&id) else {
        return Ok(Answer::Refused(format!("there is no node {id}")));
    };
    let has_others = known
        .nodes
        .values()
        .any(|other| other.id != id && other.state == NodeState::Active);
    match (before.state, state) {
        // A node that was replaced at its address is decommissioned without being asked to.
        (NodeState::Decommissioned, NodeState::Leaving) => return Ok(Answer::Done),
        (NodeState::Decommissioned, _) => {
            return Ok(Answer::Refused(format!("node {id} is decommissioned for ever")));
        }
        (NodeState::Joining, NodeState::Active | NodeState::Draining) => {
            return Ok(Answer::Refused(format!("node {id} has not joined yet")));
        }
        (_, NodeState::Draining | NodeState::Leaving) if !has_others => {
            return Ok(Answer::Refused(format!("node {id} is the only active node")));
        }
        _ => {}
    }
    if before.state != state {
        record(
            node,
            ClusterChange::Node(NodeRecord {
                state,
                ..before.clone()
            }),
        )
        .await?;
        node.cluster.wake.notify_one();
    }
    Ok(Answer::Done)
}

/// Changes settings: all that are asked for, or none if one is refused.
async fn set(node: &Arc<NodeInner>, new: NewSettings) -> Result<Answer, TxnError> {
    let one_at_a_time = node.cluster.changing.lock().await;
    let known = recorded(node)?;
    let settings = new.over(known.settings());
    let is_odd = settings.replicas % 2 == 1 && settings.replicas <= REPLICAS_MAX;
    if !is_odd || settings.moves_max == 0 || settings.node_moves_max == 0 {
        let text = format!("replicas are an odd number up to {REPLICAS_MAX}, and at least one move is allowed");
        return Ok(Answer::Refused(text));
    }
    if !DEAD_MS.contains(&settings.dead_ms) {
        let text = "a node counts as dead after a second at the earliest, and after a year at the latest";
        return Ok(Answer::Refused(text.into()));
    }
    let is_too_low = |bytes_max: u64| bytes_max < SHARD_BYTES_LEAST;
    if new.shard_bytes_max.is_some_and(is_too_low) {
        let text = format!("a shard is not split below {SHARD_BYTES_LEAST} bytes");
        return Ok(Answer::Refused(text));
    }
    // A node that is alone has a limit for its shards, and no other settings.
    if settings != known.settings() {
        let Some(cluster) = known.cluster else {
            return Ok(Answer::Refused("the node is alone: there is no cluster yet".into()));
        };
        record(node, ClusterChange::Cluster(ClusterRecord { settings, ..cluster })).await?;
        node.cluster.wake.notify_one();
    }
    drop(one_at_a_time);
    if let Some(bytes_max) = new.shard_bytes_max {
        splitting::limit(node, bytes_max).await?;
    }
    Ok(Answer::Done)
}

/// Wants a replica of a shard on another node from now on; the reconciler moves it there.
async fn relocate(
    node: &Arc<NodeInner>,
    shard: ShardId,
    from: Option<NodeId>,
    to: Option<NodeId>,
) -> Result<Answer, TxnError> {
    let _one_at_a_time = node.cluster.changing.lock().await;
    let known = recorded(node)?;
    let (cluster, is_known) = node.cluster.view(node, &known);
    if !is_known {
        // A leader that is new asks the nodes first: the next question finds it wiser.
        return Ok(Answer::NotLeader(None));
    }
    match reconcile::relocate(&cluster, GroupId(u64::from(shard)), from, to) {
        Ok(placement) => write(node, &cluster, &known, &Step::Want(placement)).await?,
        Err(reason) => return Ok(Answer::Refused(reason)),
    }
    node.cluster.wake.notify_one();
    Ok(Answer::Done)
}

/// The cluster as this node can tell.
fn overview_here(node: &Arc<NodeInner>, is_complete: bool) -> Result<Overview, TxnError> {
    let mut known = recorded(node)?;
    let own = node.groups.node();
    if known.nodes.is_empty() {
        let description = node.cluster.description.lock().clone().unwrap_or_else(undescribed);
        let alone = NodeRecord {
            id: own,
            description,
            state: NodeState::Active,
            registered_ms: 0,
        };
        known.nodes.insert(own, alone);
    }
    node.cluster.hear(own, service::report(node));
    let (mut cluster, _) = node.cluster.view(node, &known);
    if is_complete {
        // The recorded placement lags a round behind a node's new state, and would show no move to come.
        cluster.wanted = consensus::reconcile::wanted(&cluster);
    }
    let shards = known.shards(&node.placement);
    let told = (node.cluster.reports(), node.cluster.hearsay());
    let mut overview = Overview::of((own, is_complete), (&known, &shards), &cluster, (&told.0, &told.1));
    node.cluster.postponed.describe(&mut overview);
    Ok(node.with_versions(overview))
}

pub(super) fn done(answer: Answer) -> Result<(), TxnError> {
    match answer {
        Answer::Done => Ok(()),
        Answer::Refused(text) => Err(TxnError::Limit(text)),
        Answer::NotLeader(_) | Answer::Report(_) | Answer::Registered(_) | Answer::Overview(_) => {
            Err(TxnError::Unavailable)
        }
    }
}

impl NodeInner {
    /// What this node can read, found out in so much time. Only the leader of the meta group is asked as a rule: the others say by
    /// themselves what they lead ([`crate::timestamp::closed`]).
    pub(super) async fn readiness(self: &Arc<Self>, patience: Duration) -> Readiness {
        let own = recorded(self)
            .ok()
            .and_then(|mut known| known.nodes.remove(&self.groups.node()));
        let has_left = own.is_some_and(|own| own.state == NodeState::Decommissioned);
        let map = self.placement.map();
        let unserved = map.shards().into_iter().map(|shard| async move {
            let confirmed = async {
                match self.local_leader(shard) {
                    Some(leader) => leader.confirm_lease().await.is_ok(),
                    None if self.closed.is_led(shard) => true,
                    None => matches!(self.ask_shard(shard, ShardAsk::Lead).await, Ok(RemoteAnswer::Done)),
                }
            };
            let is_served = tokio::time::timeout(patience, confirmed).await.unwrap_or(false);
            (!is_served).then_some(shard)
        });
        let (drawn, unserved) = tokio::join!(tokio::time::timeout(patience, self.draw()), join_all(unserved));
        let mut missing: Vec<ShardId> = unserved.into_iter().flatten().collect();
        let mut is_ready = missing.iter().all(|shard| map.set_of(*shard) == ShardSet::One);
        if has_left || !matches!(drawn, Ok(Ok(_))) {
            missing.insert(0, META);
            is_ready = false;
        }
        Readiness { is_ready, missing }
    }

    async fn overview(self: &Arc<Self>) -> Result<Overview, TxnError> {
        match ask_meta(self, Ask::Overview).await {
            Ok(Answer::Overview(overview)) => Ok(self.with_versions(postponed::from_wire(overview))),
            // Nobody leads, or not here: this node's own view is better than none.
            Ok(_) | Err(_) => overview_here(self, false),
        }
    }

    async fn order(self: &Arc<Self>, id: NodeId, order: NodeOrder) -> Result<(), TxnError> {
        let state = match order {
            NodeOrder::Drain => NodeState::Draining,
            NodeOrder::Activate => NodeState::Active,
            NodeOrder::Decommission => NodeState::Leaving,
        };
        done(ask_meta(self, Ask::SetState(id, state)).await?)
    }
}

impl Node {
    /// Registers a node with the cluster, which is founded by the first that does. Can be asked of any node, and as often as
    /// one likes: the same uuid gets the same number, and what it says of itself is renewed. A new node gets the number it
    /// wants, or the next one.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] if nobody leads the meta group; [`TxnError::Limit`] if the node was decommissioned, or the
    /// number it wants was given to another one.
    pub async fn register_node(
        &self,
        description: NodeDescription,
        wanted: Option<NodeId>,
    ) -> Result<Registered, TxnError> {
        match ask_meta(&self.inner, Ask::Register(description, wanted)).await? {
            Answer::Registered(registered) => Ok(registered),
            other => Err(done(other).err().unwrap_or(TxnError::Unavailable)),
        }
    }

    /// Says what this node is, and which uuid the cluster has if this node founds it, before it or another one registers.
    pub fn describe(&self, description: NodeDescription, cluster: Option<[u8; 16]>) {
        *self.inner.cluster.description.lock() = Some(description);
        *self.inner.cluster.identity.lock() = cluster;
    }

    /// Tells a node what to be.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] if nobody leads the meta group; [`TxnError::Limit`] with the reason if it is refused.
    pub async fn order_node(&self, id: NodeId, order: NodeOrder) -> Result<(), TxnError> {
        self.inner.order(id, order).await
    }

    /// Changes settings of the cluster: all of these, or none if one is refused.
    ///
    /// # Errors
    /// As [`order_node`](Self::order_node).
    pub async fn set_cluster(&self, new: NewSettings) -> Result<(), TxnError> {
        done(ask_meta(&self.inner, Ask::Set(new)).await?)
    }

    /// Begins to split a shard in two; `cambium.moves` shows how far that is.
    ///
    /// # Errors
    /// As [`order_node`](Self::order_node).
    pub async fn split_shard(&self, shard: u32) -> Result<(), TxnError> {
        done(ask_meta(&self.inner, Ask::Split(shard)).await?)
    }

    /// Has a replica of a shard moved from one node to another; who is missing is chosen. A replica of another shard may go the
    /// other way, so that nodes keep even shares. `cambium.moves` shows how far that is.
    ///
    /// # Errors
    /// As [`order_node`](Self::order_node).
    pub async fn move_replica(&self, shard: u32, from: Option<NodeId>, to: Option<NodeId>) -> Result<(), TxnError> {
        done(ask_meta(&self.inner, Ask::Relocate(shard, from, to)).await?)
    }

    /// How the cluster is.
    ///
    /// # Errors
    /// This node's replica of the meta group cannot be read.
    pub async fn cluster_overview(&self) -> Result<Overview, TxnError> {
        self.inner.overview().await
    }

    /// How the cluster is as far as this node knows without asking: complete on the leader of the meta group, only its own
    /// replicas elsewhere.
    ///
    /// # Errors
    /// This node's replica of the meta group cannot be read.
    pub fn own_overview(&self) -> Result<Overview, TxnError> {
        let leads = self
            .inner
            .local_leader(META)
            .is_some_and(|meta| meta.group.is_lease_open());
        overview_here(&self.inner, leads)
    }

    /// The cluster's uuid, as this node's replica of the meta group has it; none while a node is alone.
    ///
    /// # Errors
    /// That replica cannot be read.
    pub fn cluster_id(&self) -> Result<Option<[u8; 16]>, TxnError> {
        Ok(recorded(&self.inner)?.cluster.map(|cluster| cluster.id))
    }

    /// The nodes this node's replica of the meta group knows of.
    ///
    /// # Errors
    /// That replica cannot be read.
    pub fn nodes(&self) -> Result<Vec<NodeRecord>, TxnError> {
        Ok(recorded(&self.inner)?.nodes.into_values().collect())
    }

    /// This node's number.
    pub fn id(&self) -> NodeId {
        self.inner.groups.node()
    }

    /// Shards of user tables that the cluster began with.
    pub(crate) fn shard_count(&self) -> u32 {
        self.inner.placement.founded_count()
    }

    /// How far this node's replica of the meta group is; `None` while it has none.
    pub(crate) fn registry_index(&self) -> Option<u64> {
        Some(self.inner.replicas.get(META)?.group.applied_index())
    }

    /// Whether this node is the only one there is, as far as its replica of the meta group knows.
    ///
    /// # Errors
    /// That replica cannot be read.
    pub fn is_alone(&self) -> Result<bool, TxnError> {
        let known = recorded(&self.inner)?;
        let leads = self.inner.local_leader(META).is_some();
        Ok(leads && known.nodes.keys().all(|id| *id == self.id()))
    }

    /// Waits until this node has all of the registry that was committed when this was called. A node that has just joined
    /// gets it from the others first; one that has started again waits until somebody leads.
    pub async fn catch_up(&self) {
        let leader_has = loop {
            if self.inner.local_leader(META).is_some() {
                return;
            }
            // Without a leader the answer is this node's own, and incomplete.
            if let Ok(overview) = self.inner.overview().await
                && overview.is_complete
            {
                let mut replicas = overview.replicas.iter();
                let leads = |replica: &&super::ReplicaStatus| replica.shard == 0 && replica.role == "leader";
                if let Some(applied) = replicas.find(leads).and_then(|leader| leader.applied) {
                    break applied;
                }
            }
            tokio::time::sleep(RETRY).await;
        };
        while self.registry_index().is_none_or(|applied| applied < leader_has) {
            tokio::time::sleep(RETRY / 10).await;
        }
    }

    /// Says whether this node serves clients. As long as it does, the others go on answering it after it was decommissioned.
    pub fn set_serving(&self, is_serving: bool) {
        self.inner.cluster.is_serving.store(is_serving, Ordering::Release);
    }

    /// Whether linearizable reads can be served now: this node gets timestamps, and every shard has a leader with a lease that
    /// this node has heard of lately.
    pub async fn readiness(&self) -> Readiness {
        self.inner.readiness(READY_TIMEOUT).await
    }
}

impl Transaction {
    /// How the cluster is.
    ///
    /// # Errors
    /// As [`Node::cluster_overview`].
    pub async fn cluster_overview(&self) -> Result<Overview, TxnError> {
        self.inner.node.overview().await
    }

    /// Tells a node what to be, at once and whatever becomes of this transaction.
    ///
    /// # Errors
    /// As [`Node::order_node`].
    pub async fn order_node(&self, id: NodeId, order: NodeOrder) -> Result<(), TxnError> {
        self.inner.node.order(id, order).await
    }

    /// Makes sure that a set has shards, and that this node knows them: they are founded when it is first asked for. They stay,
    /// whatever becomes of this transaction.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] if nobody leads the meta group, or one of the new shards in time (it goes on to be founded);
    /// [`TxnError::Limit`] if there are too many; or what interrupts waiting.
    pub async fn found_shards(&self, set: ShardSet) -> Result<(), TxnError> {
        let (node, interrupt) = (&self.inner.node, &self.inner.interrupt);
        if node.placement.map().is_founded(set) {
            return Ok(());
        }
        let asked = tokio::select! {
            answer = ask_meta(node, Ask::FoundShards(set)) => answer?,
            error = interrupt.interrupted() => return Err(error),
        };
        done(asked)?;
        node.placement.founded(set, interrupt).await
    }
}
