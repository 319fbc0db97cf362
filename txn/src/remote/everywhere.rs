//! Everywhere: what is asked of all nodes, so that a client need not know which one it is connected to.
//!
//! A node that does not answer is named in the result: who shows it to somebody says that it is not everything.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use consensus::NodeId;
use futures::future::join_all;

use super::message::{Answer, LockEntryWire, NodeAsk, ShardAsk};
use super::shard_ref::ShardRef;
use crate::node::paths::Paths;
use crate::node::{LockEntry, NodeInner};
use crate::replica::shard::Shard;
use crate::routing::placement::{FIRST_USER_TABLE, META, ShardId, Shards};
use crate::{Key, Node, TableId, Transaction, TxnError};

/// How long a node is given to write everything to table files.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(600);

/// What the nodes of a cluster answered.
#[derive(Clone, Debug)]
pub struct Everywhere<T> {
    /// All answers together.
    pub found: Vec<T>,
    /// Nodes whose answers are missing.
    pub silent: Vec<NodeId>,
}

/// One session that waits for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct SessionWait {
    /// Who waits.
    pub waiter: u32,
    /// For whom.
    pub blocker: u32,
}

impl NodeInner {
    /// Asks all other nodes the same.
    async fn ask_all(self: &Arc<Self>, ask: NodeAsk, timeout: Duration) -> Vec<(NodeId, Result<Answer, TxnError>)> {
        let asked = self.peers().into_iter().map(|peer| {
            let ask = ask.clone();
            async move { (peer, self.ask_node_for(peer, ask, timeout).await) }
        });
        join_all(asked).await
    }

    /// Adds what other nodes have of something to what this one has.
    async fn everywhere<T>(
        self: &Arc<Self>,
        here: Vec<T>,
        ask: NodeAsk,
        take: impl Fn(Answer) -> Option<Vec<T>>,
    ) -> Everywhere<T> {
        let mut all = Everywhere {
            found: here,
            silent: Vec::new(),
        };
        for (node, answer) in self.ask_all(ask, super::client::NODE_TIMEOUT).await {
            match answer.ok().and_then(&take) {
                Some(found) => all.found.extend(found),
                None => all.silent.push(node),
            }
        }
        all
    }

    /// Has other nodes make known what documents committed there look like.
    pub(crate) async fn settle_paths_elsewhere(self: &Arc<Self>) -> Result<(), TxnError> {
        let settled = self.ask_all(NodeAsk::SettlePaths, super::client::NODE_TIMEOUT).await;
        for (node, answer) in settled {
            match answer {
                Ok(Answer::Done) => {}
                Ok(other) => return Err(other.unexpected()),
                // What it has not told yet is told when it is back, or lost with it (K4).
                Err(error) => tracing::debug!(node, %error, "a node does not tell its new paths"),
            }
        }
        let ShardRef::Remote(meta) = self.leader(META) else {
            return Ok(());
        };
        // They are known to the meta group; here as soon as that is applied.
        let applied = match meta.ask(ShardAsk::Learn(Vec::new())).await? {
            Answer::Learned(applied) => applied,
            other => return Err(other.unexpected()),
        };
        if let Some(replica) = self.replicas.get(META) {
            replica.group.wait_applied(applied, super::client::NODE_TIMEOUT).await;
        }
        Ok(())
    }

    /// Who leads a shard, as far as is known here.
    pub(crate) fn leading(&self, shard: ShardId) -> Option<NodeId> {
        if self.local_leader(shard).is_some() {
            return Some(self.groups.node());
        }
        let hint = || self.remote.hints.read().get(&shard).copied();
        self.leader_hint(shard).or_else(hint)
    }

    /// Bytes of a range of keys (`None`: of everything) on the shards this node leads, roughly.
    pub(super) fn led_bytes(&self, range: Option<&(Bytes, Bytes)>) -> u64 {
        let of_shard = |shard: &Arc<Shard>| match range {
            Some((from, to)) => shard.group.family().range_bytes_estimate(from, to),
            None => shard.group.family().size_bytes(),
        };
        self.local_leaders().iter().map(of_shard).sum()
    }
}

impl NodeInner {
    async fn all_locks(self: &Arc<Self>) -> Everywhere<LockEntry> {
        let take = |answer| match answer {
            Answer::Locks(entries) => Some(entries.into_iter().map(LockEntry::from).collect()),
            _ => None,
        };
        self.everywhere(self.locks(), NodeAsk::Locks, take).await
    }

    async fn all_waits(self: &Arc<Self>) -> Everywhere<SessionWait> {
        let of_edge = |(_, _, wait): (ShardId, u64, crate::locks::Wait)| SessionWait {
            waiter: wait.waiter_session,
            blocker: wait.blocker_session,
        };
        let take = |answer| match answer {
            Answer::Edges(edges) => Some(edges.into_iter().map(of_edge).collect()),
            _ => None,
        };
        let here = crate::node::detection::edges_here(self)
            .into_iter()
            .map(of_edge)
            .collect();
        self.everywhere(here, NodeAsk::Edges, take).await
    }
}

impl Transaction {
    /// All locks held and waited for, of all nodes (`pg_locks`).
    pub async fn all_locks(&self) -> Everywhere<LockEntry> {
        self.inner.node.all_locks().await
    }

    /// The transactions that may have written to a table; `None` if the leader of one of its shards did not answer.
    pub async fn writers_of(&self, table: TableId) -> Option<std::collections::HashSet<u64>> {
        let locks = self.all_locks().await;
        if self
            .leaders_of(table, None)
            .iter()
            .any(|leader| locks.silent.contains(leader))
        {
            return None;
        }
        let writes = |entry: &&LockEntry| {
            let is_writing = matches!(entry.mode, crate::Mode::RowExclusive | crate::Mode::TableExclusive);
            entry.granted && is_writing && entry.name == crate::LockName::Table(table)
        };
        Some(
            locks
                .found
                .iter()
                .filter(writes)
                .map(|entry| entry.transaction)
                .collect(),
        )
    }

    /// The nodes that lead the shards of a table, or that of one of its rows, as far as is known; none if this one is alone. For a
    /// statement that reads the past, the nodes whose replicas it reads.
    pub fn leaders_of(&self, table: TableId, key: Option<&Key>) -> Vec<NodeId> {
        let node = &self.inner.node;
        if node.peers().is_empty() || table < FIRST_USER_TABLE {
            return Vec::new();
        }
        let shards: Shards = match key {
            Some(key) => smallvec::smallvec![node.placement.row(table, key)],
            None => node.placement.table(table),
        };
        let past = {
            let state = self.inner.state.lock();
            state.snapshot.filter(|_| state.past_ms.is_some())
        };
        let reader = |shard| {
            past.and_then(|at| node.nearest(shard, at))
                .or_else(|| node.leading(shard))
        };
        shards.into_iter().filter_map(reader).collect()
    }

    /// Which sessions wait for which others, on all nodes.
    pub async fn all_waits(&self) -> Everywhere<SessionWait> {
        self.inner.node.all_waits().await
    }
}

impl Node {
    /// All locks held and waited for on the shards this node leads.
    pub fn locks(&self) -> Vec<LockEntry> {
        self.inner.locks()
    }

    /// Which sessions wait for which others, on all nodes (`pg_blocking_pids`).
    pub async fn waits(&self) -> Everywhere<SessionWait> {
        self.inner.all_waits().await
    }

    /// Bytes of a table's rows on disk, one replica of each shard, roughly: what is still in memory is not counted.
    pub async fn table_bytes(&self, table: u32) -> u64 {
        let (from, to) = storage::mvcc::row_range(table, None, None);
        self.bytes(Some((from.into(), to.into()))).await
    }

    /// Bytes of an index's entries on disk, one replica of each shard, roughly.
    pub async fn index_bytes(&self, index: u32) -> u64 {
        let (from, to) = storage::mvcc::entry_range(index, None, None);
        self.bytes(Some((from.into(), to.into()))).await
    }

    /// Bytes of everything, on disk and in memory, one replica of each shard, roughly.
    pub async fn total_bytes(&self) -> u64 {
        self.bytes(None).await
    }

    async fn bytes(&self, range: Option<(Bytes, Bytes)>) -> u64 {
        let here = vec![self.inner.led_bytes(range.as_ref())];
        let take = |answer| match answer {
            Answer::Bytes(bytes) => Some(vec![bytes]),
            _ => None,
        };
        self.inner
            .everywhere(here, NodeAsk::Bytes(range), take)
            .await
            .found
            .into_iter()
            .sum()
    }

    /// Writes everything that is still only in the log and in memory to table files, on all nodes (CHECKPOINT).
    ///
    /// # Errors
    /// What the engine of a node reports; [`TxnError::Unavailable`] if a node does not answer.
    pub async fn checkpoint(&self) -> Result<(), TxnError> {
        let elsewhere = self.inner.ask_all(NodeAsk::Checkpoint, CHECKPOINT_TIMEOUT);
        let (here, elsewhere) = tokio::join!(flush(&self.inner), elsewhere);
        here?;
        for (node, answer) in elsewhere {
            match answer {
                Ok(Answer::Done) => {}
                Ok(other) => return Err(other.unexpected()),
                // It replays its log at its next start, as it would after any crash.
                Err(_) => tracing::warn!(node, "a node does not answer, and takes no part in CHECKPOINT"),
            }
        }
        Ok(())
    }
}

async fn flush(node: &NodeInner) -> Result<(), TxnError> {
    let engine = node.engine.clone();
    let flushed = consensus::elsewhere(move || engine.flush_all()).await;
    flushed.map_err(|_| TxnError::Unavailable)?.map_err(TxnError::from)
}

/// Answers what is asked of all nodes and takes time.
pub(super) async fn answer(node: &Arc<NodeInner>, ask: NodeAsk) -> Result<Answer, TxnError> {
    match ask {
        NodeAsk::SettlePaths => Paths::drain(node).await?,
        NodeAsk::Checkpoint => flush(node).await?,
        NodeAsk::AwaitRegistry(version) => node.await_registry(version).await?,
        NodeAsk::Reply(..)
        | NodeAsk::Doom(..)
        | NodeAsk::Alive(_)
        | NodeAsk::Edges
        | NodeAsk::Locks
        | NodeAsk::Bytes(_)
        | NodeAsk::Closed(_) => {}
    }
    Ok(Answer::Done)
}

impl From<LockEntryWire> for LockEntry {
    fn from(wire: LockEntryWire) -> Self {
        LockEntry {
            session: wire.session,
            transaction: wire.transaction,
            shard: wire.shard,
            name: wire.name,
            mode: wire.mode,
            granted: wire.granted,
        }
    }
}
