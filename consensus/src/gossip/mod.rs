//! Gossip: what every node says of itself, and who is silent, known to all nodes without any leader.
//!
//! ```text
//!   what a node says of itself ─► chitchat ─► socket ── questions to a service, once a second ──► other nodes' chitchat
//!                                    └─► what was heard: of whom, since when nothing
//! ```
//! chitchat reconciles what nodes know (van Renesse et al. 2008, "Efficient reconciliation and flow control for anti-entropy
//! protocols") and tells from the pace of signs of life who is dead. Its messages travel over the nodes' own network, so that
//! certificates, the cluster's identity and blocks hold for them too, and whatever carries nodes' requests in tests carries them.
//!
//! # Invariants
//!
//! - **G1** A node is described by itself alone; others pass on what it said. What a later start of it says replaces the whole.
//! - **G2** Nothing is decided by gossip. Who belongs to the cluster and what it should do is in the meta group.

mod socket;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chitchat::{Chitchat, ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, Heartbeat};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::error::ConsensusError;
use crate::groups::Groups;
use crate::types::NodeId;
use socket::{Network, address, node_at};

/// Time between two rounds.
pub const ROUND: Duration = Duration::from_secs(1);

/// The key under which a node says something of itself.
const ABOUT: &str = "about";

/// Signs of life of a node come several times a second, through others too; this many times their usual distance is the
/// silence after which it is taken for dead: some four seconds.
const PHI_THRESHOLD: f64 = 16.0;

/// A node that has been dead for so long is forgotten.
const FORGOTTEN: Duration = Duration::from_secs(24 * 3600);

/// What is known of a node by hearsay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heard {
    /// Number of its start.
    pub start: u64,
    /// How long ago it gave a sign of life that this node noticed.
    pub silent: Duration,
    /// Whether that is not long ago, for its pace.
    pub is_alive: bool,
    /// What it said of itself last.
    pub about: String,
}

/// A node's part in the gossip.
pub struct Gossip {
    own: ChitchatId,
    chitchat: ChitchatHandle,
    /// As of the last round.
    heard: Mutex<BTreeMap<NodeId, Rumour>>,
}

struct Rumour {
    start: u64,
    heartbeat: Heartbeat,
    noticed: Instant,
    is_alive: bool,
    about: String,
}

impl Gossip {
    /// Talks to other nodes from now on. `start` is the number of this start of the node, above all earlier ones; `about` what it
    /// says of itself.
    ///
    /// # Errors
    /// None that is known: the network it is given can always be opened.
    pub async fn start(groups: &Groups, start: u64, about: String) -> Result<Gossip, ConsensusError> {
        let own = ChitchatId {
            node_id: groups.node().to_string().into(),
            generation_id: start,
            gossip_advertise_addr: address(groups.node()),
        };
        let config = ChitchatConfig {
            chitchat_id: own.clone(),
            // The network refuses nodes of other clusters.
            cluster_id: "cambium".into(),
            gossip_interval: ROUND,
            listen_addr: own.gossip_advertise_addr,
            seed_nodes: Vec::new(),
            failure_detector_config: FailureDetectorConfig {
                phi_threshold: PHI_THRESHOLD,
                initial_interval: ROUND / 4,
                dead_node_grace_period: FORGOTTEN,
                ..FailureDetectorConfig::default()
            },
            marked_for_deletion_grace_period: FORGOTTEN,
            catchup_callback: None,
            extra_liveness_predicate: None,
        };
        let said = vec![(ABOUT.to_owned(), about)];
        let chitchat = crate::threads::entered(chitchat::spawn_chitchat(config, said, &Network::of(groups)))
            .await
            .map_err(|error| ConsensusError::Configuration(error.to_string()))?;
        Ok(Gossip {
            own,
            chitchat,
            heard: Mutex::default(),
        })
    }

    /// Changes what this node says of itself.
    pub async fn say(&self, about: String) {
        let change = |chitchat: &mut Chitchat| chitchat.self_node_state().set(ABOUT, &about);
        self.chitchat.with_chitchat(change).await;
    }

    /// Takes in what was heard since the last round, and speaks to those of these nodes that were never heard of. To be called
    /// every [`ROUND`].
    pub async fn round(&self, others: &BTreeSet<NodeId>) {
        let chitchat = self.chitchat.chitchat();
        let chitchat = chitchat.lock().await;
        let mut heard = self.heard.lock();
        let living: BTreeSet<&ChitchatId> = chitchat.live_nodes().collect();
        // Ascending by start: the last start of a node is what remains.
        for (id, state) in chitchat.node_states() {
            let Some(node) = node_at(id.gossip_advertise_addr) else {
                continue;
            };
            let start = id.generation_id;
            let is_news = |known: &Rumour| (known.start, known.heartbeat) < (start, state.heartbeat());
            let noticed = match heard.get(&node) {
                Some(known) if known.start > start => continue,
                Some(known) if !is_news(known) => known.noticed,
                _ => Instant::now(),
            };
            let rumour = Rumour {
                start,
                heartbeat: state.heartbeat(),
                noticed,
                is_alive: *id == self.own || living.contains(id),
                about: state.get(ABOUT).unwrap_or_default().to_owned(),
            };
            heard.insert(node, rumour);
        }
        let strangers = others.iter().filter(|node| !heard.contains_key(node));
        for stranger in strangers {
            // It ends with the handle, which this is.
            let _ = self.chitchat.gossip(address(*stranger));
        }
    }

    /// All that is known, this node included, as of the last round.
    pub fn heard(&self) -> BTreeMap<NodeId, Heard> {
        let heard = self.heard.lock();
        let told = heard.iter().map(|(node, rumour)| {
            let heard = Heard {
                start: rumour.start,
                silent: rumour.noticed.elapsed(),
                is_alive: rumour.is_alive,
                about: rumour.about.clone(),
            };
            (*node, heard)
        });
        told.collect()
    }
}
