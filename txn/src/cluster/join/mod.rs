//! Network: a node that others can reach, how it gets its place in a cluster, and how it finds it again.
//!
//! ```text
//!   empty directory ─┬─ alone ─────────► founds a cluster: a new uuid, number 1          ┐
//!                    └─ joins ─ JOIN ──► cluster, number, shards, where the others are   ├─► local metadata [identity]
//!   any later start ───────────────────► the same place, whatever the addresses are now  ┘
//!                                              │
//!                     Rpc ◄── directory ───────┴─► Node::open ─► answers JOIN itself [admission]
//!                                 ▲                           └► says where it is, hears where others are [addresses]
//!                                 └──────── records of the meta group ◄┘
//! ```
//!
//! A node that is alone is already the first node of its cluster: nothing but its port is needed for another one to join.
//!
//! # Invariants
//!
//!  P1  A directory belongs to one node of one cluster for ever; its uuid is durable before anybody is asked for a place, so
//!      that asking again after a crash gives the same one.
//!  P2  A directory that joined never founds anything: its groups get their members from others.
//!  P3  Addresses may change at every start. The directory of nodes is a cache of who listens where; what a node says itself
//!      when it calls is newer than its record.

mod addresses;
mod admission;
mod identity;

use std::sync::Arc;
use std::time::Duration;

use consensus::reconcile::NodeState;
use consensus::rpc::{ClusterId, Directory, Refusal, Rpc, RpcOptions, system_clock};
use consensus::{Groups, LocalTransport, Members, Transport};
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::cluster::{NodeAddresses, NodeDescription, NodeRecord};
use crate::node::ClusterConfig;
use crate::replica::from_consensus;
use crate::{Node, NodeConfig, TxnError};
use admission::Application;
use identity::{Identity, Place};

/// Files and names of nodes' certificates.
pub use consensus::rpc::security as certificates;
pub use consensus::rpc::{Certificates, Security, SecurityError};

/// How long a process that wants to join asks a node that does not answer.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a node that has its place already waits for the one it is told to join.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the others are asked whether this node may serve. A process before this one is forgotten by then.
const GREET_TIMEOUT: Duration = Duration::from_secs(3);

/// How a node is reached by others, and whom it joins.
pub struct NetworkConfig {
    /// Where it listens for other nodes; `None` if it cannot: then it is alone, and stays so.
    pub listener: Option<TcpListener>,
    /// Whether it talks to nobody even if there are others: whoever opens it only looks at what it has.
    pub is_apart: bool,
    /// Where others reach it.
    pub addresses: NodeAddresses,
    /// Protection of connections between nodes.
    pub security: Security,
    /// A node of the cluster to join.
    pub join: Option<String>,
    /// Nodes of one domain fail together.
    pub domain: Option<String>,
}

/// Why a node does not start in its cluster.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// The node itself cannot be opened.
    #[error(transparent)]
    Node(#[from] TxnError),
    /// Nodes may not talk to each other like this.
    #[error(transparent)]
    Security(#[from] SecurityError),
    /// The cluster does not take it.
    #[error("the node at {address} refuses this one: {reason}")]
    Refused {
        /// Who was asked.
        address: String,
        /// What it said.
        reason: String,
    },
    /// Nobody to ask.
    #[error("no node of a cluster answers at {address}, which should be the --node address of one: {reason}")]
    Silent {
        /// Who was asked.
        address: String,
        /// What happened last.
        reason: String,
    },
    /// A node of a cluster without its port.
    #[error(
        "the data directory is that of node {0} of a cluster, which needs a port for the other nodes: choose one with --node HOST:PORT"
    )]
    NoPort(u64),
    /// A certificate that others would not take from it.
    #[error("the certificate is for node {certificate}, and the data directory is that of node {node}")]
    OtherCertificate {
        /// Whom it names.
        certificate: u64,
        /// Who this is.
        node: u64,
    },
    /// It has left the cluster for ever.
    #[error("node {0} was decommissioned: to join again, start with an empty data directory")]
    Dismissed(u64),
}

/// A node's connections to others.
pub struct Network {
    rpc: Arc<Rpc>,
    dismissed: watch::Receiver<bool>,
}

impl Network {
    /// Waits until the node has left the cluster for ever: nobody talks to it any more.
    pub async fn dismissed(&self) {
        if self.dismissed.clone().wait_for(|is_so| *is_so).await.is_err() {
            // Nobody looks any more: the node is closed.
            std::future::pending::<()>().await;
        }
    }

    /// Ends all connections, and listens no more. After the node's own shutdown: until then it has things to say.
    pub fn shutdown(&self) {
        self.rpc.shutdown();
    }
}

/// Opens a node that others can reach; in a new directory it founds a cluster or joins one.
///
/// # Errors
/// With a sentence for the operator.
pub fn open(
    config: NodeConfig,
    network: NetworkConfig,
) -> BoxFuture<'static, Result<(Arc<Node>, Option<Network>), NetworkError>> {
    open_and_join(config, network).boxed()
}

async fn open_and_join(
    mut config: NodeConfig,
    network: NetworkConfig,
) -> Result<(Arc<Node>, Option<Network>), NetworkError> {
    let engine = Node::open_engine(&config)?;
    let directory = Directory::load(engine.clone()).map_err(from_consensus)?;
    let mut identity = Identity::load(&engine)?;
    let description = NodeDescription {
        uuid: identity.uuid,
        addresses: network.addresses.clone(),
        version: env!("CARGO_PKG_VERSION").into(),
        domain: network.domain.clone(),
        weight: consensus::ring::WEIGHT,
    };
    let application = Application {
        place: identity.place.map(|place| (place.cluster, place.node)),
        description: description.clone(),
        wanted: match &network.security {
            Security::Certificates(certificates) => Some(certificates.node),
            Security::Loopback | Security::Insecure => None,
        },
    };
    let place = match (identity.place, &network.join) {
        (Some(place), None) => place,
        (Some(place), Some(address)) => {
            // It has its place; what it may learn is where the others are now, and that this is another cluster.
            match admission::apply(address, &network.security, &application, CONFIRM_TIMEOUT).await {
                Ok(admitted) => admitted.tell(&directory),
                Err(NetworkError::Silent { reason, .. }) => tracing::info!(address, reason, "nobody answers there now"),
                Err(refused) => return Err(refused),
            }
            place
        }
        (None, None) => Place {
            cluster: ClusterId::random(),
            node: application.wanted.unwrap_or(1),
            is_founder: true,
        },
        (None, Some(address)) if *address == network.addresses.node => {
            let (address, reason) = (address.clone(), "it is that of this node itself".to_owned());
            return Err(NetworkError::Silent { address, reason });
        }
        (None, Some(address)) => {
            let admitted = admission::apply(address, &network.security, &application, JOIN_TIMEOUT).await?;
            admitted.tell(&directory);
            config.shard_count = admitted.shard_count;
            Place {
                cluster: admitted.cluster,
                node: admitted.node,
                is_founder: false,
            }
        }
    };
    if let Some(certificate) = application.wanted.filter(|wanted| *wanted != place.node) {
        let node = place.node;
        return Err(NetworkError::OtherCertificate { certificate, node });
    }
    identity.settle(&engine, place)?;
    let rpc = match network.listener {
        Some(listener) => {
            let options = RpcOptions {
                cluster: place.cluster,
                node: place.node,
                advertise: network.addresses.node,
                security: network.security,
                directory,
                clock: system_clock(),
            };
            let rpc = Rpc::start(listener, options)?;
            greet(&rpc, place.node).await?;
            Some(rpc)
        }
        None if network.is_apart || directory.all().into_keys().all(|node| node == place.node) => None,
        None => return Err(NetworkError::NoPort(place.node)),
    };
    let transport: Arc<dyn Transport> = match &rpc {
        Some(rpc) => rpc.clone(),
        None => LocalTransport::new().end(place.node),
    };
    let connected = rpc.clone();
    config.cluster = Some(ClusterConfig {
        node: place.node,
        transport,
        connect: Arc::new(move |groups: &Arc<Groups>| {
            if let Some(rpc) = &connected {
                rpc.connect(groups);
            }
        }),
        // P2
        members: if place.is_founder {
            Members::Alone
        } else {
            Members::Unknown
        },
    });
    let node = Node::open_on(engine, config).await?;
    let has_left = |record: &NodeRecord| record.id == place.node && record.state == NodeState::Decommissioned;
    if node.nodes()?.iter().any(has_left) {
        node.shutdown().await;
        return Err(NetworkError::Dismissed(place.node));
    }
    node.describe(description.clone(), Some(place.cluster.0));
    let network = rpc.map(|rpc| {
        admission::serve(&node, &rpc);
        let dismissed = addresses::start(&node, &rpc, description);
        Network { rpc, dismissed }
    });
    Ok((node, network))
}

/// Asks the other nodes whether this one may serve, before it takes part in anything. Who is not there does not matter.
async fn greet(rpc: &Rpc, own: u64) -> Result<(), NetworkError> {
    let greeting = rpc.greet(GREET_TIMEOUT).await;
    let is_alone = greeting.accepted.is_empty();
    for (node, refusal) in greeting.refused {
        let is_final = match refusal {
            Refusal::NotMember => return Err(NetworkError::Dismissed(own)),
            Refusal::Duplicate { .. } => true,
            // If others agree with this node, it is that one which is wrong.
            Refusal::Protocol(..) | Refusal::Certificate { .. } | Refusal::Clock { .. } => is_alone,
            // Its address belongs to somebody else now.
            Refusal::Stranger | Refusal::OtherCluster { .. } | Refusal::OtherNode { .. } => false,
        };
        if is_final {
            let address = rpc.directory().get(node).unwrap_or_default();
            let reason = refusal.to_string();
            return Err(NetworkError::Refused { address, reason });
        }
    }
    Ok(())
}
