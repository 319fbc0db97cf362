//! Admission: how a process asks for a place in a cluster, and how any node of it answers.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use consensus::reconcile::NodeState;
use consensus::rpc::{ClusterId, Directory, JOIN, Rpc, ask_to_join, system_clock};
use consensus::{ClusterVersion, NodeId, Service, TransportError};
use serde::{Deserialize, Serialize};

use super::{NetworkConfig, NetworkError};
use crate::cluster::NodeDescription;
use crate::replica::command::{decode, encode};
use crate::{Node, TxnError};

/// Pause before a node that did not answer is asked again.
const PAUSE: Duration = Duration::from_millis(250);
/// How long one question may take: the node asked has to find the meta group's leader.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);

/// What a process says that wants to join.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Application {
    /// Cluster and number, if it has them already and only asks where the others are.
    pub(super) place: Option<(ClusterId, NodeId)>,
    pub(super) description: NodeDescription,
    /// The number it should get: that of its certificate.
    pub(super) wanted: Option<NodeId>,
}

impl Application {
    /// Refuses an application for another number than that of the certificate it came with.
    fn check_sender(&self, certified: NodeId) -> Result<(), TxnError> {
        if self.wanted == Some(certified) && self.place.is_none_or(|(_, node)| node == certified) {
            return Ok(());
        }
        tracing::warn!(
            certified,
            "a process asks for another place than that of its certificate"
        );
        Err(TxnError::Limit(format!(
            "the certificate is for node {certified}, and the request or the data directory is that of another node"
        )))
    }
}

/// What it is told.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Admitted {
    pub(super) cluster: ClusterId,
    pub(super) node: NodeId,
    /// Shards of user tables.
    pub(super) shard_count: u32,
    /// Where the nodes listen for each other.
    nodes: Vec<(NodeId, String)>,
}

impl Admitted {
    /// Writes down where the others are.
    pub(super) fn tell(&self, directory: &Directory) {
        for (node, address) in self.nodes.iter().filter(|(node, _)| *node != self.node) {
            directory.set(*node, address);
        }
    }
}

/// Asks for a place; tries again while nobody answers, at most for so long.
pub(super) async fn apply(
    address: &str,
    network: &NetworkConfig,
    application: &Application,
    patience: Duration,
) -> Result<Admitted, NetworkError> {
    let (security, version) = (&network.security, ClusterVersion::unknown(network.hold_version));
    // Where nodes may not speak plain text, asking again would not help.
    for candidate in tokio::net::lookup_host(address).await.into_iter().flatten() {
        security.check(candidate)?;
    }
    let deadline = Instant::now() + patience;
    let body: Bytes = encode(application)?;
    let mut is_told = false;
    loop {
        let timeout = ASK_TIMEOUT.min(patience);
        let reason = match ask_to_join(
            address,
            security,
            system_clock(),
            version.clone(),
            body.clone(),
            timeout,
        )
        .await
        {
            Ok(answer) => return Ok(decode(&answer)?),
            Err(TransportError::Failed(reason)) => {
                let address = address.to_owned();
                return Err(NetworkError::Refused { address, reason });
            }
            Err(TransportError::Unreachable(reason)) => reason,
        };
        if Instant::now() + PAUSE >= deadline {
            let address = address.to_owned();
            return Err(NetworkError::Silent { address, reason });
        }
        if !std::mem::replace(&mut is_told, true) {
            tracing::warn!(
                address,
                reason,
                "the node to join does not answer yet at its --node address; it is asked again"
            );
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Answers applications from now on.
pub(super) fn serve(node: &Arc<Node>, rpc: &Arc<Rpc>) {
    let desk = Desk {
        node: Arc::downgrade(node),
        rpc: Arc::downgrade(rpc),
    };
    node.groups().serve(JOIN, Arc::new(desk));
}

/// The answering side.
struct Desk {
    node: Weak<Node>,
    rpc: Weak<Rpc>,
}

#[async_trait]
impl Service for Desk {
    async fn answer(&self, sender: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let stopped = || TransportError::Unreachable("the node has stopped".into());
        let node = self.node.upgrade().ok_or_else(stopped)?;
        let rpc = self.rpc.upgrade().ok_or_else(stopped)?;
        let application: Application = decode(&body).map_err(refusal)?;
        if rpc.security().numbered().is_some() {
            application.check_sender(sender).map_err(refusal)?;
        }
        let admitted = admit(&node, &rpc, application).await.map_err(refusal)?;
        encode(&admitted).map_err(refusal)
    }
}

/// Whether it is worth asking again.
fn refusal(error: TxnError) -> TransportError {
    match error {
        TxnError::Unavailable | TxnError::NoLeader { .. } | TxnError::OutcomeUnknown => {
            TransportError::Unreachable("the cluster has no leader at the moment".into())
        }
        other => TransportError::Failed(other.to_string()),
    }
}

async fn admit(node: &Arc<Node>, rpc: &Rpc, application: Application) -> Result<Admitted, TxnError> {
    let own = rpc.cluster().ok_or(TxnError::Unavailable)?;
    let directory = rpc.directory();
    let address = &application.description.addresses.node;
    if let Some((cluster, id)) = application.place {
        if cluster != own {
            return Err(TxnError::Limit(format!(
                "its data directory belongs to cluster {cluster}, and this is a node of cluster {own}; to join this one, \
                 start with an empty data directory"
            )));
        }
        let known = node.nodes()?;
        let record = known.iter().find(|record| record.id == id);
        if record.is_some_and(|record| record.state == NodeState::Decommissioned) {
            return Err(TxnError::Limit(format!(
                "node {id} was decommissioned; to join again, start with an empty data directory"
            )));
        }
        if id == node.id() {
            return Err(TxnError::Limit(format!(
                "this is node {id} itself: two processes use the same identity (a copied data directory?)"
            )));
        }
        // Works without a leader: nodes that all have new addresses find each other like this. But if another process of this
        // name is connected, this one is about to be refused.
        let is_running = rpc.status().iter().any(|peer| peer.node == id && peer.is_calling);
        if !is_running {
            directory.set(id, address);
        }
        return Ok(Admitted {
            cluster,
            node: id,
            shard_count: node.shard_count(),
            nodes: directory.all().into_iter().collect(),
        });
    }
    let registered = node
        .register_node(application.description.clone(), application.wanted)
        .await?;
    directory.set(registered.node, address);
    Ok(Admitted {
        cluster: ClusterId(registered.cluster),
        node: registered.node,
        shard_count: registered.shard_count,
        nodes: registered.nodes,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_messages() {
        golden::Layouts::default()
            .of::<Application>()
            .of::<Admitted>()
            .check("src/golden_bytes/messages/admission.txt");
    }
}
