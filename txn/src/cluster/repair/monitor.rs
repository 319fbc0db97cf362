//! Monitor: the tasks of a running node that find out whether it must stop, and that keep its member file current.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use consensus::NodeId;
use consensus::rpc::{PeerState, Rpc};
use futures::future::join_all;
use parking_lot::Mutex;
use storage::engine::Damage;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use super::{Fault, MemberFile, Repairs, Witness, eviction};
use crate::cluster::join::{NetworkError, superseding_node};
use crate::{Node, TxnError};

/// Time between two looks at the connections, and between two requests to stop.
const ROUND: Duration = Duration::from_millis(500);
/// How long the peers that are connected at the start may take to testify, before Raft begins with any of them.
const TESTIMONY_TIMEOUT: Duration = Duration::from_secs(3);
/// For how long after its founding a cluster of one yields to a cluster that calls it.
const FOUNDING_DOUBT: Duration = Duration::from_secs(10);

/// Why the process must end.
#[derive(Clone, Debug)]
enum Halt {
    Restart,
    Superseded(String),
    Failed(TxnError),
}

/// Watches over a node that has a node port.
pub(crate) struct Monitor {
    shared: Arc<Shared>,
    tasks: Mutex<JoinSet<()>>,
}

/// The tasks do not keep the data directory open.
struct Shared {
    node: Weak<Node>,
    rpc: Weak<Rpc>,
    own: NodeId,
    data: PathBuf,
    file: Mutex<MemberFile>,
    halt: watch::Sender<Option<Halt>>,
}

impl Monitor {
    /// Starts the tasks. Raft is withheld from all peers until then.
    pub(crate) fn start(
        node: &Arc<Node>,
        rpc: &Arc<Rpc>,
        witness: Witness,
        file: MemberFile,
        repairs: Repairs,
    ) -> Monitor {
        let replicas = node.inner.replicas.all();
        let groups = replicas.iter().map(|replica| &replica.group);
        witness.set_positions(
            groups
                .filter_map(|group| Some((group.id(), group.position()?)))
                .collect(),
        );
        let shared = Arc::new(Shared {
            node: Arc::downgrade(node),
            rpc: Arc::downgrade(rpc),
            own: node.id(),
            data: node.inner.config.data.clone(),
            file: Mutex::new(file),
            halt: watch::Sender::new(None),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(
            shared
                .clone()
                .follow_peers(Arc::new(witness), rpc.directory().subscribe()),
        );
        tasks.spawn(shared.clone().follow_damage(node.inner.engine.damage(), repairs));
        let tasks = Mutex::new(tasks);
        Monitor { shared, tasks }
    }

    /// Makes a cluster that was founded just now give way if another one calls its address: then the node is a member of that
    /// one and has lost its disk.
    pub(crate) fn doubt_founding(&self, rpc: &Rpc) {
        let (shared, mut caller) = (self.shared.clone(), rpc.foreign_caller());
        self.tasks.lock().spawn(async move {
            let called = async { caller.wait_for(Option::is_some).await.ok()?.clone() };
            if let Ok(Some(join)) = tokio::time::timeout(FOUNDING_DOUBT, called).await
                && shared.file.lock().peers.is_empty()
            {
                tracing::error!(
                    caller = join,
                    "a running cluster expects a member at this address: this node joins it"
                );
                shared.restart(Fault::SecondCluster { join });
            }
        });
    }

    /// Waits until the process must end.
    pub(crate) async fn halted(&self) -> NetworkError {
        let mut halt = self.shared.halt.subscribe();
        let halt = halt.wait_for(Option::is_some).await.map(|halt| halt.clone());
        match halt {
            Ok(Some(Halt::Restart)) => NetworkError::Restart,
            Ok(Some(Halt::Superseded(address))) => NetworkError::Superseded(address),
            Ok(Some(Halt::Failed(error))) => error.into(),
            Ok(None) | Err(_) => unreachable!("the monitor owns the sender, and waited for a value"),
        }
    }

    /// Prepares a rebuild of a node that cannot go on, if damage is the cause and others have its data. Returns whether it did.
    pub(crate) fn rebuild_if_damaged(&self, node: &Node) -> bool {
        let Some(damage) = node.inner.engine.damage().borrow().as_ref().map(describe) else {
            return false;
        };
        let replicas = node.inner.replicas.all();
        let has_only_replica = (replicas.iter()).any(|replica| replica.group.voters().into_iter().eq([node.id()]));
        !has_only_replica && self.shared.mark(Fault::Damaged(damage)).is_ok()
    }

    /// Ends the tasks.
    pub(crate) fn stop(&self) {
        self.tasks.lock().abort_all();
    }
}

impl Shared {
    /// Tells the next start not to use the data.
    fn mark(&self, fault: Fault) -> Result<(), TxnError> {
        let mut file = self.file.lock();
        file.fault = Some(fault);
        file.write(&self.data)
    }

    fn restart(&self, fault: Fault) {
        let halt = self.mark(fault).map_or_else(Halt::Failed, |()| Halt::Restart);
        self.halt.send_replace(Some(halt));
    }

    /// Stops voting at once: the node may contradict what it promised.
    fn rolled_back(&self, rpc: &Rpc, evidence: String) {
        rpc.shutdown();
        self.restart(Fault::Damaged(evidence));
    }

    /// Runs one [`Witness::attend`] for each node of the directory.
    async fn follow_peers(self: Arc<Self>, witness: Arc<Witness>, mut changes: watch::Receiver<u64>) {
        if !self.examine_connected(&witness).await {
            return;
        }
        let mut tasks = JoinSet::new();
        let mut attended: BTreeMap<NodeId, AbortHandle> = BTreeMap::new();
        while let Some(rpc) = self.rpc.upgrade() {
            let mut peers = rpc.directory().all();
            peers.remove(&self.own);
            (attended.extract_if(.., |peer, _| !peers.contains_key(peer))).for_each(|(_, task)| task.abort());
            for peer in peers.keys().copied() {
                attended.entry(peer).or_insert_with(|| {
                    let (shared, witness, rpc) = (self.clone(), witness.clone(), rpc.clone());
                    tasks.spawn(async move { shared.rolled_back(&rpc, witness.attend(&rpc, peer).await) })
                });
            }
            if let Some(address) = superseding_node(&rpc) {
                rpc.shutdown();
                self.halt.send_replace(Some(Halt::Superseded(address)));
            }
            drop(rpc);
            self.save_peers(peers);
            while tasks.try_join_next().is_some() {}
            if let Ok(Err(_)) = tokio::time::timeout(ROUND, changes.changed()).await {
                return;
            }
        }
    }

    /// Hears all peers that are up, so that one that knows nothing gets no vote before another has testified. Returns whether the
    /// node may go on.
    async fn examine_connected(&self, witness: &Witness) -> bool {
        let Some(rpc) = self.rpc.upgrade() else { return false };
        let connected = (rpc.status().into_iter()).filter(|peer| matches!(peer.state, PeerState::Connected));
        let asked = connected.map(|peer| tokio::time::timeout(TESTIMONY_TIMEOUT, witness.examine(&rpc, peer.node)));
        let answers = join_all(asked).await;
        let Some(evidence) = answers.into_iter().find_map(|answer| answer.ok()?.ok()?) else {
            return true;
        };
        self.rolled_back(&rpc, evidence);
        false
    }

    fn save_peers(&self, peers: BTreeMap<NodeId, String>) {
        let mut file = self.file.lock();
        if file.peers != peers {
            file.peers = peers;
            if let Err(error) = consensus::aside(|| file.write(&self.data)) {
                tracing::warn!(%error, "the addresses of the other nodes were not saved for a rebuild");
            }
        }
    }

    /// Restarts for a rebuild when a file is corrupt and the cluster can do without this node. Until then the node goes on: it has
    /// forgotten nothing, and a read of the damaged block fails.
    async fn follow_damage(self: Arc<Self>, mut reports: watch::Receiver<Option<Damage>>, repairs: Repairs) {
        while reports.wait_for(Option::is_some).await.is_ok() {
            let damage = reports.borrow().as_ref().map(describe);
            let (Some(node), Some(rpc)) = (self.node.upgrade(), self.rpc.upgrade()) else {
                return;
            };
            if let Some(damage) = damage.filter(|_| !node.peers().is_empty()) {
                repairs.set_damage(Some(damage.clone()));
                match eviction::may_stop(&rpc).await {
                    Ok(()) => return self.restart(Fault::Damaged(damage)),
                    Err(reason) => repairs.set_waiting(reason),
                }
            }
            drop((node, rpc));
            tokio::time::sleep(ROUND).await;
            // The replica may have been replaced, or moved away.
            if reports.borrow().is_none() {
                repairs.set_damage(None);
            }
        }
    }
}

fn describe(damage: &Damage) -> String {
    format!("{}: {}", damage.file.display(), damage.reason)
}
