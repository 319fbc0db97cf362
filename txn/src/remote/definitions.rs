//! Definitions: every node's catalog is as new as what clients were told.
//!
//! ```text
//!   node 2: COMMIT of DDL is decided ── Registry{everywhere} ──► meta leader ── AwaitRegistry(v) ──► every node
//!           the client hears of it  ◄───────── v ────────────────           ◄── applied ────────────
//! ```
//! A node that does not answer in [`SPREAD_TIMEOUT`] is not waited for: a commit must not depend on all nodes. Until it has
//! caught up its statements are planned for older definitions. The shards refuse those for older versions of their tables
//! (C8), and what cannot be planned is planned again after [`crate::Node::learn_registry`].

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use storage::Row;
use storage::mvcc::{self, Direction, Snapshot};

use super::message::{Answer, NodeAsk, ShardAsk};
use super::shard_ref::ShardRef;
use crate::node::NodeInner;
use crate::replica::machine::records::{self, Record};
use crate::replica::shard::Shard;
use crate::routing::placement::META;
use crate::{ChangedRows, Key, Node, TableId, TxnError};

/// How long a commit that changes definitions waits for nodes that do not follow.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(1);
/// Rows of the registry that are read in one go.
const ROWS_AT_ONCE: usize = 1024;
/// How long a node that is behind waits for its own replica.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

impl NodeInner {
    /// The newest version of the registry, from the leader of the meta group; `everywhere`: once all nodes have applied it.
    async fn registry_version(self: &Arc<Self>, everywhere: bool) -> Result<u64, TxnError> {
        let meta = match self.leader(META) {
            ShardRef::Local(meta) => {
                let mark = meta.transfer_mark();
                let version = self.registry_here(&meta, everywhere).await;
                let Some(next) = meta.redirect(mark, &version) else {
                    return version;
                };
                next
            }
            ShardRef::Remote(meta) => meta,
        };
        match meta.ask(ShardAsk::Registry { everywhere }).await? {
            Answer::Registry(version) => Ok(version),
            other => Err(other.unexpected()),
        }
    }

    /// As [`Self::registry_version`], on the leader of the meta group.
    pub(super) async fn registry_here(self: &Arc<Self>, meta: &Shard, everywhere: bool) -> Result<u64, TxnError> {
        meta.confirm_lease().await?;
        let version = *self.registry.borrow();
        if everywhere {
            let told = self.peers().into_iter().map(|peer| async move {
                let told = self.ask_node_for(peer, NodeAsk::AwaitRegistry(version), SPREAD_TIMEOUT);
                if told.await.is_err() {
                    // If it is down that has been told, and not with each definition.
                    tracing::debug!(node = peer, "a node does not know of the newest definitions yet");
                }
            });
            join_all(told).await;
        }
        Ok(version)
    }

    /// Waits until a version of the registry is applied here.
    pub(super) async fn await_registry(&self, version: u64) -> Result<(), TxnError> {
        let mut registry = self.registry.subscribe();
        match tokio::time::timeout(CATCH_UP_TIMEOUT, registry.wait_for(|applied| *applied >= version)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(TxnError::Unavailable),
        }
    }

    /// See [`Node::learn_registry`].
    pub(crate) async fn learn_registry(self: &Arc<Self>) -> Result<u64, TxnError> {
        let version = self.registry_version(false).await?;
        self.await_registry(version).await?;
        Ok(version)
    }
}

impl Node {
    /// The rows of a table of the registry as they are applied here, and the version of the registry they are of. Asks nobody:
    /// every node has a replica of the meta group.
    ///
    /// # Errors
    /// What reading them raises; [`TxnError::Unavailable`] before the replica is open.
    pub fn registry(&self, table: TableId) -> Result<(u64, Vec<(Key, Row)>), TxnError> {
        let meta = self.inner.replicas.get(META).ok_or(TxnError::Unavailable)?;
        // One view, so that rows and version belong together.
        let view = meta.group.family().newest();
        let version = records::number(&view, Record::Registry)?;
        let (mut from, to) = mvcc::row_range(table, None, None);
        let snapshot = Snapshot {
            at: u64::MAX,
            hidden_below: meta.facts.clears.hidden_below(&[table], u64::MAX),
            columns: None,
        };
        let mut rows = Vec::new();
        loop {
            let chunk = mvcc::scan_rows(&view, (&from, &to), Direction::Forward, snapshot, ROWS_AT_ONCE)?;
            rows.extend(chunk.items);
            match chunk.next {
                Some(next) => from = next.to_vec(),
                None => return Ok((version, rows)),
            }
        }
    }

    /// As [`Self::registry`], but only the rows that have changed since a version; `None` if that is not known any more.
    ///
    /// # Errors
    /// As [`Self::registry`].
    pub fn registry_since(&self, table: TableId, since: u64) -> Result<Option<(u64, ChangedRows)>, TxnError> {
        let meta = self.inner.replicas.get(META).ok_or(TxnError::Unavailable)?;
        let view = meta.group.family().newest();
        let version = records::number(&view, Record::Registry)?;
        let Some(keys) = meta.facts.registry_log.between(since, version) else {
            return Ok(None);
        };
        let snapshot = Snapshot {
            at: u64::MAX,
            hidden_below: meta.facts.clears.hidden_below(&[table], u64::MAX),
            columns: None,
        };
        let prefix = storage::key::table_prefix(table);
        let mut rows = Vec::new();
        for key in keys.iter().filter_map(|key| key.strip_prefix(&prefix[..])) {
            let end = storage::key::prefix_end(key);
            let (from, to) = mvcc::row_range(table, Some(key), end.as_deref());
            let mut found = mvcc::scan_rows(&view, (&from, &to), Direction::Forward, snapshot, ROWS_AT_ONCE)?.items;
            rows.push((Key::copy_from_slice(key), found.pop().map(|(_, row)| row)));
        }
        Ok(Some((version, rows)))
    }

    /// Makes sure that this node knows of every change of the registry that any client was told of; the version it has then.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] or [`TxnError::Unavailable`]: the node is cut off, and cannot know.
    pub async fn learn_registry(&self) -> Result<u64, TxnError> {
        self.inner.learn_registry().await
    }

    /// After a commit that changed the registry, before the client hears of it: waits until all nodes that can be reached
    /// have applied it.
    pub async fn spread_registry(&self) {
        if self.inner.peers().is_empty() {
            return;
        }
        let spread = async {
            let version = self.inner.registry_version(true).await?;
            self.inner.await_registry(version).await
        };
        if let Err(error) = spread.await {
            // It is committed, and the nodes learn of it as soon as there is a leader again.
            tracing::warn!(%error, "new definitions are not known everywhere yet");
        }
    }
}
