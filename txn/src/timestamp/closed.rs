//! Closed timestamps: reading a replica without asking the shard's leader.
//!
//! ```text
//!   node 1 leads shard 7                                     node 2 has a replica of it
//!   draws 90; what is on its way there will be above 90
//!   all up to 90 lies in the log up to entry 512 ──Closed──► applied 512? then whoever reads at 90 or below reads here:
//!                                                            nothing that he must see is missing, and nothing will come
//! ```
//! Twice a second each node draws a timestamp, closes the shards it leads as far as it can, and tells all others. So every node
//! knows of a recent moment at which it can read everything, also when the leaders are gone: a minority that is cut off goes on
//! reading at the last one.
//!
//! Invariants
//!  O1  A shard closed at t, entry n: whatever is ever committed on it at t or below is in its log up to n, for good. A mark
//!      without a timestamp, or a prepared transaction whose decision is not known, keeps t below it.
//!  O2  Who reads a replica at t has found it closed at t or above, with that entry applied there.
//!  O3  How old a reading at t is, is measured by this node's own steady clock: `t` is at or above all that was drawn anywhere
//!      before the moment that counts. Timestamps may run ahead of clocks after a change of the meta leader, and say nothing.
//!
//! O1 holds because of T1 and T2: what is marked after the draw draws more. It outlasts the leader that said it: a mark that was
//! lost with its leader is never committed, and what a successor marks draws more again.
//!
//! Why not with Raft's heartbeats: they carry no word of ours, and every node wants to know of every shard, also of those it
//! has no replica of. The price is a message a second or two between any two nodes; the answers tell which others are near.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::HashMap;
use consensus::NodeId;
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use tokio::time::Instant;

use crate::node::NodeInner;
use crate::remote::ShardRef;
use crate::remote::message::{Answer, NodeAsk};
use crate::replica::command::Timestamp;
use crate::replica::shard::stored::Stored;
use crate::routing::placement::{META, ShardId};
use crate::{ShardSet, TableId};

/// Time between two rounds.
const EVERY: Duration = Duration::from_millis(500);
/// How long a node may take to answer, and still be there for who reads.
const TELL_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a shard counts as led after its leader said something of it.
const LED_FOR: Duration = Duration::from_secs(3);
/// Steps remembered: replicas and timestamps lag by a few of them at most, or do not move at all.
const STEPS_MAX: usize = 64;

/// What a shard's leader says of it (O1).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClosedShard {
    shard: ShardId,
    closed: Timestamp,
    /// The entry that has to be applied.
    index: u64,
    /// Nodes with a replica.
    nodes: Vec<NodeId>,
}

/// Pairs that grow in both parts. The newest one up to some bound is asked for.
#[derive(Debug)]
struct Steps<K, V>(VecDeque<(K, V)>);

impl<K, V> Default for Steps<K, V> {
    fn default() -> Self {
        Steps(VecDeque::new())
    }
}

impl<K: Ord + Copy, V: Copy> Steps<K, V> {
    fn push(&mut self, key: K, value: V) {
        let newest = self.0.back().map(|(newest, _)| *newest);
        let key = newest.map_or(key, |newest| key.max(newest));
        // Where there is no room the newest gives way: those before it are reached sooner.
        if newest == Some(key) || self.0.len() >= STEPS_MAX {
            self.0.pop_back();
        }
        self.0.push_back((key, value));
    }

    fn up_to(&self, bound: K) -> Option<V> {
        let found = self.0.iter().rev().find(|(key, _)| *key <= bound);
        found.map(|(_, value)| *value)
    }

    /// Bounds never fall: what lies before the newest step up to one is never asked for again.
    fn forget_before(&mut self, bound: K) {
        while self.0.get(1).is_some_and(|(key, _)| *key <= bound) {
            self.0.pop_front();
        }
    }
}

/// What is known of one shard.
#[derive(Default)]
struct OfShard {
    /// The newest timestamp it is closed at.
    newest: Timestamp,
    /// By entry: closed at what, once that is applied.
    steps: Steps<u64, Timestamp>,
    nodes: Vec<NodeId>,
    /// When its leader said something of it last.
    heard: Option<Instant>,
}

/// What a node knows of closed shards, and of who is near.
#[derive(Default)]
pub(crate) struct Closed {
    shards: RwLock<HashMap<ShardId, OfShard>>,
    /// Of each set, by timestamp drawn here: when the draw began (O3). A set whose leaders are gone stays at its last moment, and
    /// the others go on.
    moments: Mutex<[Steps<Timestamp, Instant>; ShardSet::ALL.len()]>,
    /// How long other nodes took to answer last. Who did not answer is not here.
    near: RwLock<HashMap<NodeId, Duration>>,
}

impl Closed {
    /// Learns what leaders say. `applied` tells how far this node's replica of a shard is.
    pub(crate) fn hear(&self, told: Vec<ClosedShard>, applied: impl Fn(ShardId) -> u64) {
        let mut shards = self.shards.write();
        for told in told {
            let shard = shards.entry(told.shard).or_default();
            shard.heard = Some(Instant::now());
            if told.closed <= shard.newest {
                // It was overtaken on its way.
                continue;
            }
            shard.newest = told.closed;
            shard.nodes = told.nodes;
            shard.steps.push(told.index, told.closed);
            shard.steps.forget_before(applied(told.shard));
        }
    }

    /// Whether a shard has a leader with a lease, which this node has heard of lately.
    pub(crate) fn is_led(&self, shard: ShardId) -> bool {
        let heard = self.shards.read().get(&shard).and_then(|shard| shard.heard);
        heard.is_some_and(|heard| heard.elapsed() < LED_FOR)
    }

    /// At which timestamps a replica can be read that has applied so much: up to this one (O2).
    pub(crate) fn reached(&self, shard: ShardId, applied: u64) -> Option<Timestamp> {
        self.shards.read().get(&shard)?.steps.up_to(applied)
    }

    /// Other nodes that have a replica of a shard that is closed at a timestamp, the nearest first.
    pub(crate) fn near(&self, shard: ShardId, at: Timestamp) -> Vec<NodeId> {
        let shards = self.shards.read();
        let Some(shard) = shards.get(&shard).filter(|shard| at <= shard.newest) else {
            return Vec::new();
        };
        let near = self.near.read();
        let distance = |node: &NodeId| near.get(node).map(|took| (*took, *node));
        let mut found: Vec<(Duration, NodeId)> = shard.nodes.iter().filter_map(distance).collect();
        found.sort_unstable();
        found.into_iter().map(|(_, node)| node).collect()
    }

    /// Another node has answered, or has not.
    fn note_near(&self, node: NodeId, took: Option<Duration>) {
        let mut near = self.near.write();
        match took {
            Some(took) => near.insert(node, took),
            None => near.remove(&node),
        };
    }
}

/// Who is asked for a shard's state at a snapshot.
pub(crate) enum Reader {
    /// Nobody: this node's replica has all there is.
    Replica(Stored),
    /// The leader, or whoever it says.
    Leader(ShardRef),
}

impl NodeInner {
    /// Who is asked for a shard's state at a snapshot. Only statements that begin in the past leave the leader in peace: others
    /// wait for whoever has a table in ACCESS EXCLUSIVE, which replicas know nothing of.
    pub(crate) fn reader(self: &Arc<Self>, shard: ShardId, at: Timestamp, is_past: bool) -> Reader {
        if !is_past {
            return Reader::Leader(self.leader(shard));
        }
        match (self.replica_at(shard, at), self.leader(shard)) {
            (Some(stored), _) => Reader::Replica(stored),
            (None, ShardRef::Remote(leader)) => Reader::Leader(ShardRef::Remote(leader.or_nearer())),
            (None, leader) => Reader::Leader(leader),
        }
    }

    /// This node's replica of a shard, if it is known to have all there is at a timestamp (O2).
    pub(crate) fn replica_at(&self, shard: ShardId, at: Timestamp) -> Option<Stored> {
        let replica = self.replicas.get(shard)?;
        let reached = self.closed.reached(shard, replica.group.applied_index())?;
        (at <= reached).then(|| replica.stored())
    }

    /// The node that answers for a shard at a timestamp that is over: this one, if it can.
    pub(crate) fn nearest(&self, shard: ShardId, at: Timestamp) -> Option<NodeId> {
        match self.replica_at(shard, at) {
            Some(_) => Some(self.groups.node()),
            None => self.closed.near(shard, at).first().copied(),
        }
    }

    /// The newest timestamp at which these tables can be read without leaders, and a moment before which nothing was committed
    /// that is not seen there (O3).
    pub(crate) fn readable(&self, tables: &[(TableId, u64)]) -> Option<(Timestamp, Instant)> {
        let mut sets: SmallVec<[ShardSet; 2]> = tables.iter().map(|(table, _)| ShardSet::of(*table)).collect();
        if sets.is_empty() {
            sets.push(ShardSet::Shared);
        }
        sets.sort_unstable();
        sets.dedup();
        let readable: Option<SmallVec<[_; 2]>> = sets.into_iter().map(|set| self.readable_in(set)).collect();
        readable?.into_iter().min()
    }

    /// As [`readable`](Self::readable), for all tables of a set.
    fn readable_in(&self, set: ShardSet) -> Option<(Timestamp, Instant)> {
        let mut readable = Timestamp::MAX;
        for shard in self.placement.set_shards(set) {
            let replica = self.replicas.get(shard);
            let here = replica.and_then(|replica| self.closed.reached(shard, replica.group.applied_index()));
            let closed = match here {
                Some(here) => here,
                // Another node has to be asked; one must be there.
                None => {
                    let newest = self.closed.shards.read().get(&shard)?.newest;
                    self.closed.near(shard, newest).first()?;
                    newest
                }
            };
            readable = readable.min(closed);
        }
        let moment = self.closed.moments.lock()[set as usize].up_to(readable)?;
        Some((readable, moment))
    }

    /// Learns what another node says of the shards it leads.
    pub(crate) fn hear_closed(&self, told: Vec<ClosedShard>) {
        let applied = |shard| {
            let replica = self.replicas.get(shard);
            // Without a replica only the newest is of interest.
            replica.map_or(u64::MAX, |replica| replica.group.applied_index())
        };
        self.closed.hear(told, applied);
    }
}

/// Starts the node's task.
pub(crate) fn start(node: &Arc<NodeInner>) {
    let node = Arc::downgrade(node);
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(EVERY).await;
            let Some(node) = Weak::upgrade(&node) else { return };
            if node.is_stopping.load(Ordering::Acquire) {
                return;
            }
            let peers = node.peers();
            // A node that is alone leads everything: there is nobody to spare a question.
            if !peers.is_empty() {
                round(&node, peers).await;
            }
        }
    });
}

/// Closes what this node leads, and tells the others.
async fn round(node: &Arc<NodeInner>, peers: Vec<NodeId>) {
    let began = Instant::now();
    // Without the meta group nothing can be closed; the others are told that this node lives.
    let told = match tokio::time::timeout(EVERY, node.draw()).await {
        Ok(Ok(drawn)) => {
            let push = |steps: &mut Steps<_, _>| steps.push(drawn, began);
            node.closed.moments.lock().iter_mut().for_each(push);
            close(node, drawn)
        }
        Ok(Err(_)) | Err(_) => Vec::new(),
    };
    node.hear_closed(told.clone());
    for set in ShardSet::ALL {
        if let Some((readable, _)) = node.readable_in(set) {
            node.closed.moments.lock()[set as usize].forget_before(readable);
        }
    }
    for peer in peers {
        tokio::spawn(tell(node.clone(), peer, told.clone()));
    }
}

fn close(node: &NodeInner, drawn: Timestamp) -> Vec<ClosedShard> {
    let leaders = node.local_leaders();
    let closed = leaders.iter().filter(|leader| leader.id != META).filter_map(|leader| {
        let (closed, index) = leader.close(drawn)?;
        let mut nodes: Vec<NodeId> = leader.group.membership().nodes().collect();
        nodes.sort_unstable();
        nodes.dedup();
        Some(ClosedShard {
            shard: leader.id,
            closed,
            index,
            nodes,
        })
    });
    closed.collect()
}

async fn tell(node: Arc<NodeInner>, peer: NodeId, told: Vec<ClosedShard>) {
    let began = Instant::now();
    let answer = node.ask_node_for(peer, NodeAsk::Closed(told), TELL_TIMEOUT).await;
    let took = matches!(answer, Ok(Answer::Done)).then(|| began.elapsed());
    node.closed.note_near(peer, took);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(closed: Timestamp, index: u64) -> Vec<ClosedShard> {
        let (shard, nodes) = (7, vec![1, 2, 3]);
        vec![ClosedShard {
            shard,
            closed,
            index,
            nodes,
        }]
    }

    #[test]
    fn a_replica_is_readable_up_to_what_it_has_applied() {
        let closed = Closed::default();
        assert_eq!(closed.reached(7, 1000), None);
        closed.hear(told(90, 512), |_| 500);
        closed.hear(told(95, 520), |_| 500);
        assert_eq!(closed.reached(7, 511), None);
        assert_eq!(closed.reached(7, 512), Some(90));
        assert_eq!(closed.reached(7, 600), Some(95));
        // Late, and from a leader that is none any more.
        closed.hear(told(92, 512), |_| 600);
        assert_eq!(closed.reached(7, 600), Some(95));
        // Nothing was written: the same entry.
        closed.hear(told(99, 520), |_| 600);
        assert_eq!(closed.reached(7, 520), Some(99));
    }

    #[test]
    fn a_replica_that_lags_is_readable_as_soon_as_it_has_applied_what_was_said_first() {
        let closed = Closed::default();
        for step in 1..1000 {
            closed.hear(told(step * 10, step), |_| 0);
        }
        assert_eq!(closed.reached(7, 1), Some(10));
        assert_eq!(closed.reached(7, 1000), Some(9990));
        closed.hear(told(10_000, 1000), |_| 1000);
        assert_eq!(closed.reached(7, 999), None, "what nobody asks for is forgotten");
        assert_eq!(closed.reached(7, 1000), Some(10_000));
    }

    #[test]
    fn a_shard_is_led_while_its_leader_says_something_of_it() {
        let closed = Closed::default();
        assert!(!closed.is_led(7));
        closed.hear(told(90, 512), |_| 0);
        assert!(closed.is_led(7) && !closed.is_led(8));
        closed.shards.write().get_mut(&7).unwrap().heard = Instant::now().checked_sub(LED_FOR);
        assert!(!closed.is_led(7));
        // Nothing was written since, and nothing can be closed further.
        closed.hear(told(90, 512), |_| 0);
        assert!(closed.is_led(7));
    }

    #[test]
    fn the_nearest_node_that_answers_comes_first() {
        let closed = Closed::default();
        closed.hear(told(90, 512), |_| 0);
        closed.note_near(1, Some(Duration::from_millis(30)));
        closed.note_near(2, Some(Duration::from_millis(2)));
        closed.note_near(4, Some(Duration::from_millis(1)));
        assert_eq!(closed.near(7, 90), [2, 1]);
        assert_eq!(closed.near(7, 91), Vec::<NodeId>::new(), "the leader has to be asked");
        closed.note_near(2, None);
        assert_eq!(closed.near(7, 90), [1]);
    }
}
