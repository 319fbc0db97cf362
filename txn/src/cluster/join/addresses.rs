//! Addresses: what the records of the meta group and the nodes themselves say about where they are, and what this node says in its
//! record.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use consensus::reconcile::NodeState;
use consensus::rpc::{PeerState, Refusal, Rpc};
use consensus::{GroupId, NodeId};
use tokio::sync::watch;

use crate::cluster::{Hearsay, NodeDescription, NodeRecord};
use crate::{Node, TxnError};

/// Time between two looks at the records.
const ROUND: Duration = Duration::from_millis(500);

/// Keeps the directory of nodes in step with the records, and this node's record in step with what it is. Tells when this node
/// has left the cluster.
pub(super) fn start(node: &Arc<Node>, rpc: &Arc<Rpc>, description: NodeDescription) -> watch::Receiver<bool> {
    let (node, rpc) = (Arc::downgrade(node), Arc::downgrade(rpc));
    let (dismissed, receiver) = watch::channel(false);
    tokio::spawn(async move {
        let mut follower = Follower {
            description,
            seen: BTreeMap::new(),
            starts: BTreeMap::new(),
            applied: None,
            is_dismissed: false,
        };
        loop {
            tokio::time::sleep(ROUND).await;
            let (Some(node), Some(rpc)) = (Weak::upgrade(&node), Weak::upgrade(&rpc)) else {
                return;
            };
            // So that each knows who lives: a second process with the name of a node that has nothing to ask would not be noticed.
            rpc.call_all();
            follower.listen(&node, &rpc);
            if let Err(error) = follower.round(&node, &rpc).await {
                tracing::debug!(%error, "the records of nodes are looked at again");
            }
            if follower.is_dismissed || is_shut_out(&rpc) {
                dismissed.send_replace(true);
                return;
            }
        }
    });
    receiver
}

/// Whether another node says that this one is no member any more: its own copy of the records may have ended before that.
pub(super) fn is_shut_out(rpc: &Rpc) -> bool {
    let says_so = |state: &PeerState| matches!(state, PeerState::Refused(Refusal::NotMember));
    rpc.status().iter().any(|peer| says_so(&peer.state))
}

struct Follower {
    /// What this node is.
    description: NodeDescription,
    /// Addresses in the records when they were looked at last; `None` for who has left.
    seen: BTreeMap<NodeId, Option<String>>,
    /// The start of each node that it was last heard to be somewhere in.
    starts: BTreeMap<NodeId, u64>,
    /// How far the meta group had been applied then.
    applied: Option<u64>,
    is_dismissed: bool,
}

/// Where nodes are that have started since this was asked last, as they say themselves.
fn started(starts: &mut BTreeMap<NodeId, u64>, hearsay: BTreeMap<NodeId, Hearsay>) -> Vec<(NodeId, String)> {
    let mut started = Vec::new();
    for (id, told) in hearsay {
        // It says where it is a moment after its start. Where a dead one was is known.
        let address = told.said.map(|said| said.addresses.node).unwrap_or_default();
        let is_there = told.silent.is_none() && !address.is_empty();
        if is_there && starts.insert(id, told.start) != Some(told.start) {
            started.push((id, address));
        }
    }
    started
}

impl Follower {
    /// Who has started again is found at its new address through any node that it has reached, whether or not somebody leads the
    /// meta group and can write its record (P3).
    fn listen(&mut self, node: &Node, rpc: &Rpc) {
        for (id, address) in started(&mut self.starts, node.inner.cluster.hearsay()) {
            let has_left = self.seen.get(&id) == Some(&None);
            if id != node.id() && !has_left {
                rpc.directory().set(id, &address);
            }
        }
    }

    async fn round(&mut self, node: &Arc<Node>, rpc: &Rpc) -> Result<(), TxnError> {
        let applied = node.registry_index();
        if applied == self.applied {
            return Ok(());
        }
        let mut is_described = true;
        for record in node.nodes()? {
            if record.id != node.id() {
                self.follow(node, rpc, record);
            } else if record.state == NodeState::Decommissioned {
                self.is_dismissed = true;
            } else {
                is_described = record.description == self.description;
            }
        }
        if !is_described {
            node.register_node(self.description.clone(), None).await?;
        }
        // Only now: what failed is done again.
        self.applied = applied;
        Ok(())
    }

    fn follow(&mut self, node: &Node, rpc: &Rpc, record: NodeRecord) {
        let id = record.id;
        if record.state == NodeState::Decommissioned {
            // As long as it has a replica of the registry, it is still told what became of it.
            let meta = node.groups().group(GroupId::META);
            let is_member = meta.is_some_and(|meta| meta.membership().contains(id));
            if !is_member && self.seen.insert(id, None) != Some(None) {
                rpc.block(id);
                rpc.directory().remove(id);
            }
            return;
        }
        let address = record.description.addresses.node;
        let is_news = match self.seen.insert(id, Some(address.clone())) {
            Some(before) => before.as_ref() != Some(&address),
            // What a node says when it calls is newer than an old record of it (P3).
            None => rpc.directory().get(id).is_none(),
        };
        if is_news {
            rpc.directory().set(id, &address);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::cluster::{NodeAddresses, Said};

    fn told(start: u64, address: &str, silent: Option<Duration>) -> Hearsay {
        let addresses = NodeAddresses {
            node: address.into(),
            ..NodeAddresses::default()
        };
        let said = Said {
            addresses,
            ..Said::default()
        };
        Hearsay {
            start,
            silent,
            said: Some(said),
        }
    }

    #[test]
    fn a_node_that_started_again_is_found_where_it_says_once() {
        let mut starts = BTreeMap::new();
        let mut ask = |told| started(&mut starts, BTreeMap::from([(2, told)]));
        assert_eq!(ask(told(5, "a:1", None)), [(2, "a:1".into())]);
        assert_eq!(ask(told(5, "a:1", None)), [], "what its record says later is newer");
        assert_eq!(ask(told(5, "a:1", Some(Duration::from_secs(9)))), []);
        assert_eq!(ask(told(6, "", None)), [], "it has not said where it is");
        assert_eq!(ask(told(6, "b:1", None)), [(2, "b:1".into())]);
    }

    #[test]
    fn a_dead_node_is_not_looked_for_elsewhere() {
        let dead = BTreeMap::from([(2, told(5, "a:1", Some(Duration::from_secs(9))))]);
        assert_eq!(started(&mut BTreeMap::new(), dead), []);
    }
}
