//! Network: a node that others can reach, how it gets its place in a cluster, and how it finds it again.
//!
//! ```text
//!   empty directory ─┬─ alone, init ───► founds a cluster: a new uuid, number 1          ┐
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
pub(crate) mod seeds;

use std::sync::Arc;
use std::time::Duration;

use consensus::reconcile::NodeState;
use consensus::rpc::{ClusterId, Directory, PeerState, Refusal, Rpc, RpcOptions, system_clock};
use consensus::{ClusterVersion, Groups, LocalTransport, Members, Transport, Version};
use futures::FutureExt;
use futures::future::BoxFuture;
use storage::Engine;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::cluster::repair::{self, Fault, MemberFile, Monitor, Repairs, Witness};
use crate::cluster::{NodeAddresses, NodeDescription, NodeRecord, recover, upgrade};
use crate::node::ClusterConfig;
use crate::replica::from_consensus;
use crate::{Node, NodeConfig, TxnError};
use admission::Application;
pub(crate) use identity::{Identity, Place};
pub use seeds::init;

/// Files and names of nodes' certificates.
pub use consensus::rpc::security as certificates;
pub use consensus::rpc::{Certificates, STRANGERS_MAX, Security, SecurityError, lobby};

/// How long a node that founds a cluster listens before it serves. A cluster that misses a member at this address calls sooner.
const FOUNDING_PAUSE: Duration = Duration::from_millis(400);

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
    /// Nodes of the cluster to join; this one may be among them.
    pub join: Vec<String>,
    /// Where the node shows whether it is damaged, and its rebuilds.
    pub repairs: Repairs,
    /// Nodes of one domain fail together.
    pub domain: Option<String>,
    /// The newest version that it may run, if that is not the newest of the binary.
    pub hold_version: Option<Version>,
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
    /// Its cluster was replaced by `cambium recover`.
    #[error(
        "this node's cluster was replaced by `cambium recover` (the node at {0} belongs to the new one): to join that, start \
         with an empty data directory"
    )]
    Superseded(String),
    /// The process is to start again with the same options: that is a step of a rebuild.
    #[error("the node must be started again to go on with its rebuild")]
    Restart,
}

/// A node's connections to others.
pub struct Network {
    rpc: Arc<Rpc>,
    dismissed: watch::Receiver<bool>,
    monitor: Monitor,
}

impl Network {
    /// Waits until the node must stop because its data is damaged or outdated.
    pub async fn halted(&self) -> NetworkError {
        self.monitor.halted().await
    }

    /// For a node that has failed: prepares a rebuild if damage is the cause and others have its data. Returns whether it did; the
    /// process is then to start again.
    pub fn rebuild_if_damaged(&self, node: &Node) -> bool {
        self.monitor.rebuild_if_damaged(node)
    }

    /// Waits until the node has left the cluster for ever: nobody talks to it any more.
    pub async fn dismissed(&self) {
        if self.dismissed.clone().wait_for(|is_so| *is_so).await.is_err() {
            // Nobody looks any more: the node is closed.
            std::future::pending::<()>().await;
        }
    }

    /// Ends all connections, and listens no more. After the node's own shutdown: until then it has things to say.
    pub fn shutdown(&self) {
        self.monitor.stop();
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
    open_or_rebuild(config, network).boxed()
}

/// Opens the node, unless it is a member of a cluster and its data cannot be used.
async fn open_or_rebuild(
    config: NodeConfig,
    mut network: NetworkConfig,
) -> Result<(Arc<Node>, Option<Network>), NetworkError> {
    let file = network.listener.as_ref().and_then(|_| MemberFile::read(&config.data));
    let Some(mut file) = file else {
        return open_and_join(Node::open_engine(&config)?, config, network, None).await;
    };
    network.repairs.load(&file);
    let damage = match file.fault.clone() {
        Some(Fault::Damaged(damage)) => damage,
        Some(Fault::SecondCluster { join }) => {
            repair::replace_data(&config, |_| Ok(()))?;
            network.join.push(join);
            return open_and_join(Node::open_engine(&config)?, config, network, None).await;
        }
        None => match open_member(&config)? {
            Ok(engine) => {
                let (data, reports) = (config.data.clone(), engine.damage());
                return match open_and_join(engine, config, network, Some(file.clone())).await {
                    Err(NetworkError::Node(error))
                        if reports.borrow().is_some() || matches!(error, TxnError::Corrupted(_)) =>
                    {
                        file.fault = Some(Fault::Damaged(error.to_string()));
                        file.write(&data)?;
                        Err(NetworkError::Restart)
                    }
                    opened => opened,
                };
            }
            Err(damage) => damage,
        },
    };
    let directory = Directory::new();
    file.peers
        .iter()
        .for_each(|(node, address)| directory.set(*node, address));
    let listener = network.listener.take().ok_or(NetworkError::NoPort(file.node))?;
    let version = ClusterVersion::unknown(network.hold_version);
    let rpc = listen(listener, &network, (file.cluster, file.node), directory, version).await?;
    repair::rebuild(&config, &rpc, (file, damage), &network.repairs).await?;
    Err(NetworkError::Restart)
}

/// Opens the engine of a directory that has a member file. The inner error describes its damage.
fn open_member(config: &NodeConfig) -> Result<Result<Arc<Engine>, String>, TxnError> {
    // The engine would take such a directory for somebody else's.
    let version = config.data.join("VERSION");
    if !version.exists() {
        return Ok(Err(format!("{}: the file is missing", version.display())));
    }
    match Node::open_engine(config).and_then(|engine| Ok((Identity::load(&engine)?, engine))) {
        Ok((Identity { place: Some(_), .. }, engine)) => Ok(Ok(engine)),
        Ok(_) => Ok(Err("the data directory has lost its content".into())),
        Err(TxnError::Corrupted(damage)) => Ok(Err(damage)),
        Err(error) => Err(error),
    }
}

async fn open_and_join(
    engine: Arc<Engine>,
    mut config: NodeConfig,
    mut network: NetworkConfig,
    file: Option<MemberFile>,
) -> Result<(Arc<Node>, Option<Network>), NetworkError> {
    let version = ClusterVersion::load(&engine, network.hold_version).map_err(from_consensus)?;
    config.version = version.clone();
    let was_recovered = recover::was_recovered(&engine)?;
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
        wanted: network.security.numbered().map(|certificates| certificates.node),
    };
    let is_new = identity.place.is_none();
    let place = match identity.place {
        Some(place) => {
            // A list, and the command line of a recovered node, may name nodes that are no longer of this cluster.
            let is_lenient = was_recovered || (network.join.len() > 1 && file.is_some());
            seeds::confirm(&network, &application, &directory, is_lenient).await?;
            place
        }
        None => {
            let (place, shard_count) = seeds::find_place(&engine, &network, &application, &directory).await?;
            config.shard_count = shard_count.unwrap_or(config.shard_count);
            place
        }
    };
    if let Some(certificate) = application.wanted.filter(|wanted| *wanted != place.node) {
        let node = place.node;
        return Err(NetworkError::OtherCertificate { certificate, node });
    }
    let serves_from = Instant::now() + FOUNDING_PAUSE;
    let rpc = match network.listener.take() {
        Some(listener) => Some(listen(listener, &network, (place.cluster, place.node), directory, version).await?),
        None if network.is_apart || directory.all().into_keys().all(|node| node == place.node) => None,
        None => return Err(NetworkError::NoPort(place.node)),
    };
    let witness = rpc.as_ref().map(|_| Witness::load(&engine)).transpose()?;
    let joins_by_certificate = is_new && !place.is_founder && application.wanted.is_some();
    if let Some(rpc) = rpc.as_ref().filter(|_| joins_by_certificate) {
        // The id may be that of a member which has lost its disk.
        let evicted = repair::evict_self(rpc, place.node, (identity.uuid, false), &network.repairs).await?;
        evicted.store(&engine)?;
    }
    identity.settle(&engine, place)?;
    let file = file.filter(|file| (file.cluster, file.node) == (place.cluster, place.node));
    let is_file_current = file.is_some();
    let mut file = file.unwrap_or_else(|| MemberFile::new(place.cluster, place.node));
    if let Some(rpc) = rpc.as_ref().filter(|_| !is_file_current) {
        file.peers = rpc.directory().all();
        file.peers.remove(&place.node);
        file.write(&config.data)?;
    }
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
                Witness::serve(groups);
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
    upgrade::start(&node.inner);
    let (Some(rpc), Some(witness)) = (rpc, witness) else {
        return Ok((node, None));
    };
    let monitor = Monitor::start(&node, &rpc, witness, file, network.repairs);
    repair::serve(&node.inner);
    if is_new && place.is_founder {
        monitor.doubt_founding(&rpc);
        if let Ok(halt) = tokio::time::timeout_at(serves_from, monitor.halted()).await {
            return Err(halt);
        }
    }
    admission::serve(&node, &rpc);
    let dismissed = addresses::start(&node, &rpc, description);
    let network = Network {
        rpc,
        dismissed,
        monitor,
    };
    Ok((node, Some(network)))
}

/// Starts to listen for other nodes, and greets them. Raft is withheld from each until it has testified (R1).
async fn listen(
    listener: TcpListener,
    network: &NetworkConfig,
    (cluster, node): (ClusterId, u64),
    directory: Arc<Directory>,
    version: Arc<ClusterVersion>,
) -> Result<Arc<Rpc>, NetworkError> {
    let limit = version.limit();
    let options = RpcOptions {
        cluster,
        node,
        advertise: network.addresses.node.clone(),
        security: network.security.clone(),
        directory,
        clock: system_clock(),
        version,
    };
    let rpc = Rpc::start(listener, options)?;
    rpc.withhold_raft();
    greet(&rpc, node, limit).await?;
    Ok(rpc)
}

/// Returns the address of a peer that now belongs to a cluster which was recovered from this one.
pub(crate) fn superseding_node(rpc: &Rpc) -> Option<String> {
    let own = rpc.cluster()?;
    let is_successor = |state: &PeerState| matches!(state, PeerState::Refused(Refusal::OtherCluster { ours, .. }) if ours.succeeds(own));
    let mut peers = rpc.status().into_iter();
    peers.find(|peer| is_successor(&peer.state)).map(|peer| peer.address)
}

/// Fails if a peer says that this node has no future in its cluster.
pub(crate) fn check_refusals(rpc: &Rpc, own: u64) -> Result<(), NetworkError> {
    if addresses::is_shut_out(rpc) {
        return Err(NetworkError::Dismissed(own));
    }
    superseding_node(rpc).map_or(Ok(()), |address| Err(NetworkError::Superseded(address)))
}

/// Asks the other nodes whether this one may serve, before it takes part in anything. Who is not there does not matter.
async fn greet(rpc: &Rpc, own: u64, limit: Version) -> Result<(), NetworkError> {
    let greeting = rpc.greet(GREET_TIMEOUT).await;
    let is_alone = greeting.accepted.is_empty();
    for (node, refusal) in greeting.refused {
        let is_final = match refusal {
            Refusal::NotMember => return Err(NetworkError::Dismissed(own)),
            Refusal::Duplicate { .. } => true,
            Refusal::Outdated { newest, .. } => newest == limit,
            Refusal::Ahead { oldest, .. } => oldest == Version::OLDEST,
            // If others agree with this node, it is that one which is wrong.
            Refusal::Protocol(..) | Refusal::Certificate { .. } | Refusal::Clock { .. } | Refusal::Unprepared(_) => {
                is_alone
            }
            // Its address belongs to somebody else now.
            Refusal::Stranger | Refusal::OtherCluster { .. } | Refusal::OtherNode { .. } => false,
        };
        if is_final {
            let address = rpc.directory().get(node).unwrap_or_default();
            let reason = refusal.to_string();
            return Err(NetworkError::Refused { address, reason });
        }
    }
    check_refusals(rpc, own)
}
