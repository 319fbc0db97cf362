//! Replica: this node's part in one group, and the leader's side of it whenever the node leads.
//!
//! ```text
//!   opened ── follower: applies ──serving in term t──► Shard of t rebuilt from the family ── in the table of leaders
//!                  ▲                                                                                │
//!                  └───────── locks fall, waiters are told, proposals are lost ◄──leadership over───┘
//! ```
//!
//! A replica is opened without waiting for anybody to lead. What a leader knows beyond its family (locks, marks, what is on
//! its way) belongs to one term and is thrown away with it; the next leader, here or elsewhere, reads from its family what
//! was prepared and decided.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Weak};
use std::time::Duration;

use consensus::{Group, GroupId, Leadership, Members, NodeId, Role};
use parking_lot::RwLock;
use tokio::sync::watch;

use crate::TxnError;
use crate::locks::LockConfig;
use crate::node::NodeInner;
use crate::replica::command::Epoch;
use crate::replica::from_consensus;
use crate::replica::machine::Machine;
use crate::replica::shard::stored::Stored;
use crate::replica::shard::{Facts, Shard};
use crate::routing::placement::{META, ShardId};

/// This node's part in one group.
pub(crate) struct Replica {
    pub(crate) id: ShardId,
    pub(crate) group: Arc<Group>,
    pub(crate) facts: Arc<Facts>,
    machine: Arc<Machine>,
    /// How the newest leadership of this node began: its term, or why it could not.
    began: watch::Sender<Option<Result<u64, TxnError>>>,
}

/// The replicas of a node.
#[derive(Default)]
pub(crate) struct Replicas {
    open: RwLock<BTreeMap<ShardId, Arc<Replica>>>,
    /// One is opened or closed at a time.
    changing: tokio::sync::Mutex<()>,
}

/// Key in local metadata of the groups this node has a replica of, if others decide that.
pub(crate) const REPLICAS: &[u8] = b"replicas";
/// What keys in local metadata begin with that name groups this node does not found any more; the group follows.
const JOINED: &[u8] = b"joined/";

pub(crate) fn joined(id: ShardId) -> Vec<u8> {
    [JOINED, &id.to_be_bytes()].concat()
}

impl Replicas {
    /// A replica of this node.
    pub(crate) fn get(&self, id: ShardId) -> Option<Arc<Replica>> {
        self.open.read().get(&id).cloned()
    }

    /// All replicas of this node, the meta group's first.
    pub(crate) fn all(&self) -> Vec<Arc<Replica>> {
        self.open.read().values().cloned().collect()
    }

    /// The replicas this node had when it was told last to open or close one; empty if it never was.
    pub(crate) fn recorded(node: &NodeInner) -> Result<Vec<ShardId>, TxnError> {
        match node.engine.local_get(REPLICAS)? {
            None => Ok(Vec::new()),
            Some(bytes) => crate::replica::command::decode(&bytes),
        }
    }

    /// Opens a replica, which leads whenever it is elected. Idempotent.
    pub(crate) async fn open(node: &Arc<NodeInner>, id: ShardId, members: Members) -> Result<Arc<Replica>, TxnError> {
        let _one_at_a_time = node.replicas.changing.lock().await;
        Self::open_one(node, id, members).await
    }

    /// Opens a replica of a group that others have founded; it waits to be added.
    pub(crate) async fn join(node: &Arc<NodeInner>, id: ShardId) -> Result<(), TxnError> {
        let _one_at_a_time = node.replicas.changing.lock().await;
        if Self::has_left(node, id)? {
            Self::delete(node, id).await?;
        }
        // First: after a crash between these two it must not look as if it had left.
        Self::record(node, id, true)?;
        Self::forbid_founding(node, id)?;
        Self::open_one(node, id, Members::Unknown).await.map(drop)
    }

    /// Opens the replica of a half whose parent is cut here, unless it has been here and left (D6 of [`crate::replica::births`]).
    pub(crate) async fn open_half(node: &Arc<NodeInner>, id: ShardId) -> Result<Option<Arc<Replica>>, TxnError> {
        let _one_at_a_time = node.replicas.changing.lock().await;
        match Self::has_left(node, id)? {
            true => Self::delete(node, id).await.map(|()| None),
            false => Self::open_one(node, id, Members::Unknown).await.map(Some),
        }
    }

    /// Whether a replica was removed from this node, and not opened again. What is found of it is not what it was.
    fn has_left(node: &NodeInner, id: ShardId) -> Result<bool, TxnError> {
        Ok(node.engine.local_get(&joined(id))?.is_some() && !Self::recorded(node)?.contains(&id))
    }

    /// Deletes the log and the family of a replica, as far as they are there.
    async fn delete(node: &NodeInner, id: ShardId) -> Result<(), TxnError> {
        node.groups
            .remove_group(GroupId(u64::from(id)))
            .await
            .map_err(from_consensus)
    }

    /// Opens a replica of a new group with these voters; the first of them looks for votes. To be called again until the group
    /// is led: a crash may have come between opening and naming the voters.
    ///
    /// # Errors
    /// [`TxnError::Limit`] if the replica has been there and left, or waits to be added: then it was founded long ago, and this
    /// order comes late. A replica that has forgotten its votes could elect a second leader.
    pub(crate) async fn found(node: &Arc<NodeInner>, id: ShardId, voters: &[NodeId]) -> Result<(), TxnError> {
        let _one_at_a_time = node.replicas.changing.lock().await;
        if node.engine.local_get(&joined(id))?.is_some() {
            return Err(TxnError::Limit(format!("shard {id} was founded long ago")));
        }
        let replica = Self::open_one(node, id, Members::Unknown).await?;
        let leads = voters.first() == Some(&node.groups.node());
        replica
            .group
            .found(voters.iter().copied().collect(), leads)
            .await
            .map_err(from_consensus)
    }

    fn forbid_founding(node: &NodeInner, id: ShardId) -> Result<(), TxnError> {
        Ok(node.engine.local_put(&joined(id), &[])?)
    }

    async fn open_one(node: &Arc<NodeInner>, id: ShardId, members: Members) -> Result<Arc<Replica>, TxnError> {
        let replicas = &node.replicas;
        if let Some(replica) = replicas.get(id) {
            return Ok(replica);
        }
        // First: one that runs here must be opened again by the next start, or its group loses a voter.
        Self::record(node, id, true)?;
        let facts = Arc::new(Facts::default());
        let machine = Machine::new(id, node.engine.clone(), facts.clone(), node.outlet.clone());
        let machine = Arc::new(machine);
        let group = node
            .groups
            .open_group(GroupId(u64::from(id)), machine.clone(), members)
            .await
            .map_err(from_consensus)?;
        if id == META {
            node.open_meta(&group)?;
            node.paths.open(&facts);
        }
        let replica = Arc::new(Replica {
            id,
            group,
            facts,
            machine,
            began: watch::Sender::new(None),
        });
        replicas.open.write().insert(id, replica.clone());
        tokio::spawn(follow(
            Arc::downgrade(node),
            replica.clone(),
            replica.group.leadership(),
        ));
        Ok(replica)
    }

    /// Closes a replica and deletes its data. Only for a group whose members do not include this node any more.
    pub(crate) async fn remove(node: &Arc<NodeInner>, id: ShardId) -> Result<(), TxnError> {
        let replicas = &node.replicas;
        let _one_at_a_time = replicas.changing.lock().await;
        Self::forbid_founding(node, id)?;
        replicas.open.write().remove(&id);
        // First: if deleting fails, calling again finishes, and a restart does not open what is half there.
        Self::record(node, id, false)?;
        Self::delete(node, id).await?;
        if let Some(shard) = node.leaders.all().into_iter().find(|shard| shard.id == id) {
            node.leaders.end(&shard);
        }
        Ok(())
    }

    /// Writes down that a replica is here, or is not any more. What else is written stays: a start that a crash ends has not
    /// opened all of it yet.
    fn record(node: &NodeInner, id: ShardId, is_here: bool) -> Result<(), TxnError> {
        let mut ids = Self::recorded(node)?;
        if ids.contains(&id) == is_here {
            return Ok(());
        }
        ids.retain(|known| *known != id);
        ids.extend(is_here.then_some(id));
        ids.sort_unstable();
        Ok(node
            .engine
            .local_put(REPLICAS, &crate::replica::command::encode(&ids)?)?)
    }
}

impl Replica {
    /// Whether this node alone votes, so that nobody else can lead. Waits until the voters of a new group are known.
    pub(crate) async fn is_alone(&self, node: NodeId) -> bool {
        let mut leadership = self.group.leadership();
        loop {
            let voters = self.group.voters();
            if !voters.is_empty() || leadership.changed().await.is_err() {
                return voters.into_iter().eq([node]);
            }
        }
    }

    /// What is applied here.
    pub(crate) fn stored(&self) -> Stored {
        Stored {
            group: self.group.clone(),
            facts: self.facts.clone(),
        }
    }

    /// Who leads the group, as far as is known here.
    pub(crate) fn leader_hint(&self) -> Option<NodeId> {
        self.group.current_leadership().leader
    }

    /// Whether this node was elected and has failed to rebuild its locks.
    pub(crate) fn cannot_lead(&self) -> bool {
        matches!(*self.began.borrow(), Some(Err(_)))
    }

    /// Waits until this node leads the group and its locks are rebuilt.
    pub(crate) async fn leading(&self) -> Result<(), TxnError> {
        let mut began = self.began.subscribe();
        let mut leadership = self.group.leadership();
        let stopped = leadership.wait_for(|now| now.role == Role::Stopped);
        tokio::select! {
            began = began.wait_for(Option::is_some) => match began.as_deref() {
                Ok(Some(began)) => began.clone().map(drop),
                Ok(None) | Err(_) => Err(TxnError::Unavailable),
            },
            _ = stopped => Err(TxnError::Unavailable),
        }
    }

    /// Begins to lead in a term whose first entry is applied here.
    fn begin(&self, node: &Arc<NodeInner>, term: u64) -> Result<Arc<Shard>, TxnError> {
        let locks = LockConfig {
            policy: node.config.deadlock,
            memory_bytes_max: node.config.lock_memory_bytes_max,
            ..LockConfig::default()
        };
        let epoch = Epoch { term, generation: 0 };
        let shard = Shard::begin(
            (self.id, self.group.clone()),
            (node.timestamps.clone(), self.facts.clone(), node.live.clone()),
            (locks, epoch),
        )?;
        let shard = Arc::new(shard);
        self.machine.lead(&shard);
        if self.id == META {
            node.begin_meta(&shard, term)?;
        }
        node.leaders.begin(shard.clone());
        // Where nobody else votes that is no news.
        if !self.group.is_alone() {
            tracing::info!(shard = self.id, term, "leads");
        }
        Ok(shard)
    }
}

/// Pause before a leader tries again to have a gap found.
const GAP_PAUSE: Duration = Duration::from_millis(50);

/// Has each gap found that a refused command leaves in a leader's numbers. To be called again after it was dropped; `found`
/// counts the refusals that are dealt with.
async fn close_gaps(shard: Option<&Arc<Shard>>, mut refusals: watch::Receiver<u64>, found: &mut u64) -> Infallible {
    let Some(shard) = shard else {
        return std::future::pending().await;
    };
    loop {
        let count = *refusals.borrow_and_update();
        if count > *found {
            if shard.close_gap().is_ok() {
                *found = count;
            }
            // What shows the gap is refused as well until a quorum confirms that this node leads, or another one does.
            tokio::time::sleep(GAP_PAUSE).await;
        } else if refusals.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

/// Begins and ends leading as the group's leadership comes and goes.
async fn follow(node: Weak<NodeInner>, replica: Arc<Replica>, mut leadership: watch::Receiver<Leadership>) {
    let mut leading: Option<(u64, Option<Arc<Shard>>)> = None;
    let refusals = replica.group.refusals();
    let mut found = 0;
    loop {
        let now = *leadership.borrow_and_update();
        let serves = now.role == Role::Serving;
        if let Some((term, shard)) = leading.take_if(|(term, _)| !serves || *term != now.term)
            && let (Some(shard), Some(node)) = (shard, node.upgrade())
        {
            // A group that has stopped stays in the table: it says why it stopped.
            if now.role != Role::Stopped {
                node.leaders.end(&shard);
                match shard.is_stepping_down() {
                    true => tracing::info!(
                        shard = replica.id,
                        term,
                        leader = now.leader,
                        "has stepped down as planned"
                    ),
                    false => tracing::info!(shard = replica.id, term, leader = now.leader, "leads no more"),
                }
            }
            replica.began.send_replace(None);
            shard.end(&TxnError::Unavailable);
        }
        if now.role == Role::Stopped {
            return;
        }
        if serves && leading.is_none() {
            let Some(node) = node.upgrade() else { return };
            found = *refusals.borrow();
            let began = replica.begin(&node, now.term);
            if let Err(error) = &began {
                tracing::error!(shard = replica.id, term = now.term, %error, "this node is elected and cannot lead");
            }
            replica
                .began
                .send_replace(Some(began.as_ref().map(|_| now.term).map_err(TxnError::clone)));
            leading = Some((now.term, began.ok()));
        }
        let shard = leading.as_ref().and_then(|(_, shard)| shard.as_ref());
        tokio::select! {
            changed = leadership.changed() => if changed.is_err() { return },
            never = close_gaps(shard, refusals.clone(), &mut found) => match never {},
        }
    }
}
