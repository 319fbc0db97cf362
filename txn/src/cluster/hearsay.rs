//! Hearsay: what the nodes tell each other of themselves by gossip, for whoever cannot ask the leader of the meta group.
//!
//! ```text
//!   records of the meta group ── who belongs to the cluster ──► Gossip ──► who lives, where, with how much [overview]
//!                                                                     └──► where who has started again is now [network]
//! ```
//! It decides nothing: the records stay the truth, and the leader of the meta group believes its own questions first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use consensus::gossip::{Gossip, ROUND};
use consensus::reconcile::NodeState;
use consensus::{GroupId, NodeId};
use serde::{Deserialize, Serialize};
use tokio::time::MissedTickBehavior;

use super::api::{Readiness, recorded};
use super::manager::ClusterState;
use super::records::NodeAddresses;
use super::upgrade::NodeVersions;
use crate::TxnError;
use crate::node::NodeInner;
use crate::replica::from_consensus;

/// How long other nodes may take to answer a node that is ready.
const READY_TIMEOUT: Duration = Duration::from_millis(500);

/// After so many rounds without a leader of some shard the log is told: an election is over before.
const OUTAGE_ROUNDS: u32 = 5;

/// What a node says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Said {
    pub(crate) addresses: NodeAddresses,
    pub(crate) version: String,
    pub(crate) domain: Option<String>,
    pub(crate) replica_count: u64,
    pub(crate) leader_count: u64,
    /// Of its replicas, roughly.
    pub(crate) bytes: u64,
    /// Whether it could serve linearizable reads.
    pub(crate) is_ready: bool,
    /// Since protocol 14.
    #[serde(default)]
    pub(crate) versions: NodeVersions,
}

/// What is known of a node by hearsay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Hearsay {
    /// Number of its start.
    pub(crate) start: u64,
    /// For how long it has been silent, if it is taken for dead.
    pub(crate) silent: Option<Duration>,
    /// What it said of itself last.
    pub(crate) said: Option<Said>,
}

impl Said {
    /// What this node has to say.
    fn of(node: &NodeInner, is_ready: bool) -> Said {
        let description = node.cluster.description.lock().clone();
        let replicas = node.replicas.all();
        let leaders = node.local_leaders();
        Said {
            addresses: description
                .as_ref()
                .map(|description| description.addresses.clone())
                .unwrap_or_default(),
            version: env!("CARGO_PKG_VERSION").into(),
            domain: description.and_then(|description| description.domain),
            replica_count: replicas.len() as u64,
            leader_count: leaders.iter().filter(|shard| shard.has_lease()).count() as u64,
            bytes: replicas.iter().map(|replica| replica.group.family().size_bytes()).sum(),
            is_ready,
            versions: NodeVersions::of(node.groups.version()),
        }
    }

    fn text(&self) -> Result<String, TxnError> {
        serde_json::to_string(self).map_err(|error| TxnError::Limit(error.to_string()))
    }
}

impl ClusterState {
    /// What nodes have said, this one included; nothing while a node is opened.
    pub(crate) fn hearsay(&self) -> BTreeMap<NodeId, Hearsay> {
        let heard = self.gossip.get().map(|gossip| gossip.heard()).unwrap_or_default();
        let told = heard.into_iter().map(|(node, heard)| {
            let told = Hearsay {
                start: heard.start,
                silent: (!heard.is_alive).then_some(heard.silent),
                // An older or a newer node may say other things.
                said: serde_json::from_str(&heard.about).ok(),
            };
            (node, told)
        });
        told.collect()
    }
}

/// Makes this node take part, soon.
pub(super) fn start(node: &Arc<NodeInner>) {
    let node = Arc::downgrade(node);
    tokio::spawn(async move {
        let mut company = Company::default();
        let mut rounds = tokio::time::interval(ROUND);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            rounds.tick().await;
            let Some(node) = Weak::upgrade(&node) else { return };
            if node.is_stopping.load(Ordering::Acquire) {
                return;
            }
            if let Err(error) = company.talk(&node).await {
                tracing::debug!(%error, "nothing is said to other nodes for now");
            }
        }
    });
}

/// Whom to talk to.
#[derive(Default)]
struct Company {
    /// Nodes of the cluster, as the records say.
    members: BTreeSet<NodeId>,
    /// How far the meta group had been applied then.
    applied: Option<u64>,
    outage: Outage,
}

/// Whether shards are without a leader that this node reaches, and for how many rounds they have been.
#[derive(Default)]
struct Outage {
    rounds: u32,
}

impl Outage {
    /// Notes a round; whether the log is to be told.
    fn is_news(&mut self, is_missing: bool) -> bool {
        let was_told = self.rounds >= OUTAGE_ROUNDS;
        self.rounds = if is_missing { self.rounds.saturating_add(1) } else { 0 };
        was_told != (self.rounds >= OUTAGE_ROUNDS)
    }
}

impl Company {
    async fn talk(&mut self, node: &Arc<NodeInner>) -> Result<(), TxnError> {
        self.look(node)?;
        // A node that has just joined has no records yet.
        let mut others: BTreeSet<NodeId> = self.members.iter().copied().chain(node.peers()).collect();
        others.remove(&node.groups.node());
        if others.is_empty() {
            return Ok(());
        }
        let Readiness { is_ready, missing } = node.readiness(READY_TIMEOUT).await;
        if self.outage.is_news(!missing.is_empty()) {
            let nodes_down = silent(&others, &node.cluster.hearsay());
            match missing.is_empty() {
                true => tracing::info!("all shards have leaders again"),
                false => tracing::warn!(shards = ?missing, ?nodes_down, "shards have no leader that can be reached"),
            }
        }
        let said = Said::of(node, is_ready).text()?;
        let Some(gossip) = node.cluster.gossip.get() else {
            let gossip = Gossip::start(&node.groups, node.incarnation.start, said)
                .await
                .map_err(from_consensus)?;
            // Only this task does it.
            let _ = node.cluster.gossip.set(gossip);
            return Ok(());
        };
        gossip.say(said).await;
        gossip.round(&others).await;
        Ok(())
    }

    /// Reads the records, if there may be news.
    fn look(&mut self, node: &NodeInner) -> Result<(), TxnError> {
        let meta = node.groups.group(GroupId::META);
        let applied = meta.map(|meta| meta.applied_index());
        if applied != self.applied {
            let records = recorded(node)?.nodes.into_values();
            let members = records.filter(|record| record.state != NodeState::Decommissioned);
            self.members = members.map(|record| record.id).collect();
            self.applied = applied;
        }
        Ok(())
    }
}

/// Nodes that are taken for dead, or were not heard of since this one started.
fn silent(others: &BTreeSet<NodeId>, heard: &BTreeMap<NodeId, Hearsay>) -> Vec<NodeId> {
    let is_silent = |node: &&NodeId| heard.get(*node).is_none_or(|told| told.silent.is_some());
    others.iter().filter(is_silent).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_was_never_heard_is_missed_too() {
        let dead = Hearsay {
            silent: Some(READY_TIMEOUT),
            ..Hearsay::default()
        };
        let heard = BTreeMap::from([(1, Hearsay::default()), (2, Hearsay::default()), (3, dead)]);
        assert_eq!(silent(&[2, 3, 4].into(), &heard), [3, 4]);
    }

    #[test]
    fn an_outage_is_told_once_and_an_election_is_not() {
        let mut outage = Outage::default();
        let mut round = |is_missing| outage.is_news(is_missing);
        assert!(!round(true) && !round(true) && !round(false), "an election");
        let told = (0..2 * OUTAGE_ROUNDS).filter(|_| round(true)).count();
        assert_eq!(told, 1);
        assert!(round(false), "it is over");
        assert!(!round(false));
    }
}
