//! Upgrade: the meta leader raises the cluster version once every member runs a newer one (`consensus::version`, V1 to V4).
//!
//! ```text
//!   meta leader ── Check ────► all members     each serves clients, and runs the version
//!               ── Prepare ──► all members     each closes its directory to older binaries
//!               activates it, unless a node has joined meanwhile
//!   every node  ── Activate ─► its peers       until each has answered once
//! ```
//!
//! Every step may be repeated, so a new leader starts from the top. A member that is down stops the first step until it is back
//! or decommissioned.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use consensus::reconcile::NodeState;
use consensus::{ClusterVersion, NodeId, Service, ServiceId, TransportError, Version};
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::api::recorded;
use super::overview::Overview;
use crate::node::NodeInner;
use crate::replica::command::{decode, encode};
use crate::replica::from_consensus;
use crate::routing::placement::META;
use crate::{Node, TxnError};

const SERVICE: ServiceId = ServiceId(16);

/// Time between two attempts.
const ROUND: Duration = Duration::from_secs(1);
/// How long a node may take to answer. It may have to sync two files.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The answer to each request is empty, or an error.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Request {
    /// Could you prepare this version? Changes nothing.
    Check(Version),
    Prepare(Version),
    Activate(Version),
}

/// The versions of a node. They travel in gossip as JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeVersions {
    /// The cluster version, as far as the node knows.
    pub cluster_version: Version,
    /// The oldest protocol of its binary.
    pub protocol_min: Version,
    /// The newest protocol of its binary.
    pub protocol_max: Version,
    /// The value of its `--hold-version`.
    pub held_version: Option<Version>,
}

impl NodeVersions {
    pub(super) fn of(version: &ClusterVersion) -> NodeVersions {
        NodeVersions {
            cluster_version: version.active(),
            protocol_min: Version::OLDEST,
            protocol_max: Version::NEWEST,
            held_version: version.held(),
        }
    }
}

impl Default for NodeVersions {
    /// Those of a node that does not report any.
    fn default() -> NodeVersions {
        NodeVersions {
            cluster_version: Version::V13,
            protocol_min: Version::V13,
            protocol_max: Version::V13,
            held_version: None,
        }
    }
}

impl Node {
    /// Whether every node understands the messages and records that `version` added. Once true, it stays true.
    pub fn allows(&self, version: Version) -> bool {
        self.inner.groups.version().allows(version)
    }

    /// The versions of this node.
    pub fn versions(&self) -> NodeVersions {
        NodeVersions::of(self.inner.groups.version())
    }

    /// Raises the version of a node that has started and has no peers, so that its first client finds it upgraded.
    pub async fn maybe_upgrade_alone(&self) {
        if self.is_alone().unwrap_or(false) {
            // A round raises it by one.
            for _ in Version::OLDEST.0..Version::NEWEST.0 {
                Upgrader::default().round(&self.inner).await;
            }
        }
    }
}

impl NodeInner {
    /// Adds the versions of the nodes to an overview, as this node has heard them.
    pub(super) fn with_versions(&self, mut overview: Overview) -> Overview {
        let hearsay = self.cluster.hearsay();
        for status in &mut overview.nodes {
            status.versions = match status.id == self.groups.node() {
                true => Some(NodeVersions::of(self.groups.version())),
                false => (hearsay.get(&status.id)).and_then(|told| Some(told.said.as_ref()?.versions)),
            };
        }
        overview
    }
}

/// Makes this node answer, and raise the version whenever it leads the meta group.
pub(super) fn start(node: &Arc<NodeInner>) {
    node.groups.serve(SERVICE, Arc::new(Server(Arc::downgrade(node))));
    let node = Arc::downgrade(node);
    tokio::spawn(async move {
        let mut upgrader = Upgrader::default();
        loop {
            tokio::time::sleep(ROUND).await;
            let Some(node) = node.upgrade().filter(|node| !node.is_stopping.load(Ordering::Acquire)) else {
                return;
            };
            upgrader.round(&node).await;
        }
    });
}

#[derive(Default)]
struct Upgrader {
    /// The version that each peer has confirmed as active.
    confirmed: BTreeMap<NodeId, Version>,
    /// The members that the last attempt failed at, with their errors.
    obstacles: BTreeMap<NodeId, String>,
}

impl Upgrader {
    async fn round(&mut self, node: &NodeInner) {
        if let Err(error) = self.maybe_raise(node).await {
            tracing::warn!(%error, "the cluster version stays as it is for now");
        }
        let active = node.groups.version().active();
        let is_behind = |peer: &NodeId| self.confirmed.get(peer).copied().unwrap_or(Version::V13) < active;
        let behind: BTreeSet<NodeId> = node.peers().into_iter().filter(is_behind).collect();
        let failed = ask_all(node, &behind, Request::Activate(active)).await;
        let confirmed = behind.into_iter().filter(|peer| !failed.contains_key(peer));
        self.confirmed.extend(confirmed.map(|peer| (peer, active)));
    }

    async fn maybe_raise(&mut self, node: &NodeInner) -> Result<(), TxnError> {
        let version = node.groups.version();
        let next = Version(version.active().0 + 1);
        if next > version.limit() || !node.cluster.is_serving.load(Ordering::Acquire) {
            return Ok(());
        }
        let Some(members) = members_if_leader(node)? else {
            return Ok(());
        };
        for request in [Request::Check(next), Request::Prepare(next)] {
            let obstacles = ask_all(node, &members, request).await;
            if !obstacles.is_empty() {
                if !obstacles.keys().eq(self.obstacles.keys()) {
                    tracing::info!(version = next.0, ?obstacles, "the upgrade waits for these nodes");
                }
                self.obstacles = obstacles;
                return Ok(());
            }
        }
        // An older node may have been admitted before the last member was prepared.
        let _no_registration = node.cluster.changing.lock().await;
        if members_if_leader(node)?.is_some_and(|now| now.is_subset(&members)) {
            version.activate(next).map_err(from_consensus)?;
            if members.len() > 1 {
                tracing::info!(version = next.0, "the cluster version is raised");
            }
        }
        Ok(())
    }
}

/// All members, also those that are down. Only the meta leaseholder knows that its list is complete.
fn members_if_leader(node: &NodeInner) -> Result<Option<BTreeSet<NodeId>>, TxnError> {
    if !node.local_leader(META).is_some_and(|meta| meta.has_lease()) {
        return Ok(None);
    }
    let records = recorded(node)?.nodes.into_values();
    let members = records.filter(|record| record.state != NodeState::Decommissioned);
    Ok(Some(
        members.map(|record| record.id).chain([node.groups.node()]).collect(),
    ))
}

/// Returns the nodes that did not carry out a request, with the reasons.
async fn ask_all(node: &NodeInner, targets: &BTreeSet<NodeId>, request: Request) -> BTreeMap<NodeId, String> {
    let asked = (targets.iter()).map(|target| async move { Some((*target, ask(node, *target, request).await.err()?)) });
    join_all(asked).await.into_iter().flatten().collect()
}

async fn ask(node: &NodeInner, target: NodeId, request: Request) -> Result<(), String> {
    if target == node.groups.node() {
        return carry_out(node, request);
    }
    let body = encode(&request).map_err(|error| error.to_string())?;
    match tokio::time::timeout(ANSWER_TIMEOUT, node.groups.transport().ask(target, SERVICE, body)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) if error == TransportError::no_service(SERVICE) => Err("it is starting, or older".into()),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err("it does not answer".into()),
    }
}

fn carry_out(node: &NodeInner, request: Request) -> Result<(), String> {
    let version = node.groups.version();
    match request {
        Request::Check(next) if next > version.limit() => Err(format!("it runs version {}", version.limit())),
        // Its start may still fail, and then the operator needs the previous binary.
        Request::Check(_) if !node.cluster.is_serving.load(Ordering::Acquire) => Err("it serves no clients".into()),
        Request::Check(_) => Ok(()),
        Request::Prepare(next) => version.prepare(next).map_err(|error| error.to_string()),
        Request::Activate(next) => version.activate(next).map_err(|error| error.to_string()),
    }
}

struct Server(Weak<NodeInner>);

#[async_trait]
impl Service for Server {
    async fn answer(&self, _: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let node = self.0.upgrade();
        let node = node.ok_or_else(|| TransportError::Unreachable("the node has stopped".into()))?;
        let request = decode(&body).map_err(|error| TransportError::Failed(error.to_string()))?;
        carry_out(&node, request).map_err(TransportError::Failed)?;
        Ok(Bytes::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_messages() {
        golden::Layouts::default()
            .of::<Request>()
            .check("src/golden_bytes/messages/upgrade.txt");
    }
}
