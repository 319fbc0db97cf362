//! Cluster: the nodes of a simulation, each in a directory that outlives it.
//!
//! They are registered like real ones, so that the leader of the meta group places replicas among them, and moves them when one
//! joins or leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use consensus::reconcile::NodeState;
use consensus::{GroupId, Members, NodeId};
use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use txn::cluster::{NodeAddresses, NodeDescription, NodeOrder};
use txn::node::ClusterConfig;
use txn::{Node, NodeConfig, TxnError};

use crate::network::Network;

/// Shards of user tables that a cluster begins with.
pub const SHARDS: u32 = 3;
/// Bytes of a shard's log after which a snapshot is taken: some hundred transactions. Who lacks more is sent one.
const LOG_BYTES: usize = 64 << 10;
/// Time between two orders to the cluster.
const PAUSE: Duration = Duration::from_millis(200);

/// A running process.
#[derive(Clone)]
pub struct Process {
    /// Its number.
    pub id: NodeId,
    /// The node in it.
    pub node: Arc<Node>,
    /// Cancelled when it dies.
    pub life: CancellationToken,
}

impl Process {
    /// Waits for what its node answers. Nothing comes of it if the node dies over it, or refuses.
    async fn hear<T>(&self, answer: impl Future<Output = Result<T, TxnError>>) -> Option<T> {
        let answer = tokio::select! {
            biased;
            () = self.life.cancelled() => return None,
            answer = answer => answer,
        };
        answer
            .inspect_err(|error| tracing::info!(node = self.id, %error, "an order is not carried out"))
            .ok()
    }
}

struct Place {
    directory: PathBuf,
    starts: u32,
    process: Option<Process>,
}

impl Place {
    fn new(home: &TempDir, id: NodeId) -> Place {
        Place {
            directory: home.path().join(format!("{id}.0")),
            starts: 0,
            process: None,
        }
    }
}

/// Some nodes.
pub struct Cluster {
    /// Between them.
    pub network: Arc<Network>,
    places: Mutex<BTreeMap<NodeId, Place>>,
    /// Those that had replicas of everything at first.
    founders: BTreeSet<NodeId>,
    /// The newest number of a node.
    newest: AtomicU64,
    home: TempDir,
}

/// What a node says of itself.
fn description(id: NodeId) -> NodeDescription {
    NodeDescription {
        uuid: u128::from(id).to_be_bytes(),
        addresses: NodeAddresses::default(),
        version: String::new(),
        domain: None,
        weight: consensus::ring::WEIGHT,
    }
}

/// In memory if there is such a place: a simulation's time stands still while disks work, and its user's does not.
fn home() -> TempDir {
    let memory = Path::new("/dev/shm");
    let made = match memory.is_dir() {
        true => tempfile::tempdir_in(memory),
        false => tempfile::tempdir(),
    };
    made.expect("a directory can be made")
}

impl Cluster {
    /// Starts so many nodes.
    pub async fn start(network: Arc<Network>, count: u64) -> Arc<Cluster> {
        let home = home();
        let places = (1..=count).map(|id| (id, Place::new(&home, id))).collect();
        let cluster = Arc::new(Cluster {
            network,
            places: Mutex::new(places),
            founders: (1..=count).collect(),
            newest: AtomicU64::new(count),
            home,
        });
        futures::future::join_all((1..=count).map(|id| cluster.open(id))).await;
        for id in 1..=count {
            cluster.register(id).await;
        }
        cluster
    }

    /// Makes a node known to the others, which a node asks for before it joins.
    async fn register(&self, id: NodeId) {
        loop {
            for process in self.processes() {
                let registered = process.node.register_node(description(id), Some(id));
                if process.hear(registered).await.is_some() {
                    return;
                }
            }
            sleep(PAUSE).await;
        }
    }

    /// Whether some node knows that another is in a state.
    fn is(&self, id: NodeId, state: NodeState) -> bool {
        let is_known = |process: &Process| {
            let known = process.node.nodes().unwrap_or_default();
            known.iter().any(|record| record.id == id && record.state == state)
        };
        self.processes().iter().any(is_known)
    }

    /// Another node joins, and this one gives everything away and is gone for good.
    pub async fn exchange(&self, leaving: NodeId) {
        let new = self.newest.fetch_add(1, Ordering::Relaxed) + 1;
        self.register(new).await;
        self.places.lock().insert(new, Place::new(&self.home, new));
        self.open(new).await;
        while !self.is(new, NodeState::Active) {
            sleep(PAUSE).await;
        }
        while !self.is(leaving, NodeState::Decommissioned) {
            for process in self.processes() {
                let ordered = process.node.order_node(leaving, NodeOrder::Decommission);
                if process.hear(ordered).await.is_some() {
                    break;
                }
            }
            sleep(PAUSE).await;
        }
        // First: nobody may open it again.
        let place = self.places.lock().remove(&leaving);
        if let Some(process) = place.and_then(|place| place.process) {
            process.node.shutdown().await;
            process.life.cancel();
        }
    }

    /// Has a shard split; whether there is one with this number that was not.
    pub async fn split(&self, shard: u32) -> bool {
        for process in self.processes() {
            if process.hear(process.node.split_shard(shard)).await.is_some() {
                return true;
            }
        }
        false
    }

    /// All nodes, running or not.
    pub fn ids(&self) -> Vec<NodeId> {
        self.places.lock().keys().copied().collect()
    }

    /// The processes that run.
    pub fn processes(&self) -> Vec<Process> {
        let places = self.places.lock();
        places.values().filter_map(|place| place.process.clone()).collect()
    }

    /// Opens a node that does not run, unless it has left for good.
    pub async fn open(&self, id: NodeId) {
        let directory = match self.places.lock().get(&id) {
            Some(place) if place.process.is_none() => place.directory.clone(),
            Some(_) | None => return,
        };
        let life = CancellationToken::new();
        let (network, alive) = (self.network.clone(), life.clone());
        let config = NodeConfig {
            data: directory,
            shard_count: SHARDS,
            retention: Duration::from_secs(20),
            free_space_reserve_bytes: 0,
            log_bytes: LOG_BYTES,
            cluster: Some(ClusterConfig {
                node: id,
                transport: self.network.end(id, life.clone()),
                connect: Arc::new(move |groups| network.connect(groups, alive.clone())),
                members: match self.founders.contains(&id) {
                    true => Members::Voters(self.founders.clone()),
                    false => Members::Unknown,
                },
            }),
            ..NodeConfig::default()
        };
        let node = Node::open(config).await;
        let node = node.unwrap_or_else(|error| panic!("node {id} cannot be opened: {error}"));
        node.describe(description(id), None);
        // No table here has any.
        node.place_indexes_with(Box::new(|| Ok(Vec::new())));
        let process = Process { id, node, life };
        match self.places.lock().get_mut(&id) {
            Some(place) => place.process = Some(process),
            None => process.life.cancel(),
        }
    }

    fn take(&self, id: NodeId) -> Option<Process> {
        self.places.lock().get_mut(&id)?.process.take()
    }

    /// Kills a node: what it had given to the operating system is there when it is opened again, and nothing else. Whether it
    /// was running.
    pub fn kill(&self, id: NodeId) -> bool {
        let Some(process) = self.take(id) else { return false };
        if rand::random() {
            // Its disk has done what it was told, and it hears of that no more.
            process.node.groups().settle_log();
        }
        self.leave(id, &process);
        // What still runs in the old directory reaches nobody.
        tokio::spawn(async move { process.node.groups().shutdown(false).await });
        true
    }

    /// Stops a node as an operator does; whether it was running.
    pub async fn stop(&self, id: NodeId) -> bool {
        let Some(process) = self.take(id) else { return false };
        process.node.shutdown().await;
        self.leave(id, &process);
        true
    }

    /// A process is gone, and the next one finds its directory as it is now. The old one stays in use: its tasks are stopped
    /// for ever, and not gone.
    fn leave(&self, id: NodeId, process: &Process) {
        process.life.cancel();
        let mut places = self.places.lock();
        // It may have left for good while it was stopped.
        let Some(place) = places.get_mut(&id) else { return };
        place.starts += 1;
        let left = self.home.path().join(format!("{id}.{}", place.starts));
        crash_image::copy(&place.directory, &left);
        place.directory = left;
    }

    /// Asks whoever leads a shard to hand over to a node; whether that succeeded.
    pub async fn transfer(&self, shard: u32, to: NodeId) -> bool {
        let mut is_done = false;
        for process in self.processes().into_iter().filter(|process| process.node.leads(shard)) {
            if let Some(group) = process.node.groups().group(GroupId(u64::from(shard))) {
                is_done |= group.transfer_leader(to, Duration::from_secs(2)).await.is_ok();
            }
        }
        is_done
    }
}
