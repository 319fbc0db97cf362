//! The snapshot of a backup: a read-only transaction that takes no locks and holds garbage collection back.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::page::{Older, PageRequest};
use super::scan::{self, Scan};
use crate::cluster::join::Identity;
use crate::replica::command::Timestamp;
use crate::routing::division::DATA;
use crate::routing::placement::META;
use crate::timestamp::{clock, wall};
use crate::{Isolation, Node, ShardSet, Transaction, TransactionOptions, TxnError, Version};

/// What a backup records about its snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The cluster's id.
    pub cluster: String,
    /// The snapshot's timestamp.
    pub timestamp: u64,
    /// When it was taken, in microseconds since 1970.
    pub time_us: u64,
    /// Shards of the shared set.
    pub shard_count: u32,
    /// The newest format that rows and the catalog may have; at most [`super::ROW_FORMAT`] of the node.
    pub row_format: u32,
}

/// The two parts of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Section {
    /// The meta group: catalog, sequences and known paths.
    Catalog,
    /// All other shards.
    Data,
}

/// The whole cluster at one timestamp, readable until this is dropped.
pub struct Snapshot {
    transaction: Transaction,
    description: Description,
}

impl Snapshot {
    /// Takes a snapshot that includes every acknowledged commit.
    ///
    /// # Errors
    /// The meta group has no leader, or other nodes may be too old to answer.
    pub async fn open(node: &Arc<Node>) -> Result<Snapshot, TxnError> {
        if !node.allows(Version::V14) && !node.peers().is_empty() {
            let reason =
                "a backup of several nodes needs cluster version 14: finish the upgrade first, or use pg_dumpall";
            return Err(TxnError::Limit(reason.into()));
        }
        let inner = &node.inner;
        let transaction = node.begin(TransactionOptions {
            isolation: Isolation::RepeatableRead,
            read_only: true,
            ..TransactionOptions::default()
        });
        inner.follow_clock().await;
        let timestamp = transaction.export_snapshot().await?;
        let time_us = wall::time_us(timestamp).min(clock::now_us());
        // An empty page waits for the catalog's commits. After them this node's shard map has the shards of all tables.
        let barrier = PageRequest {
            from: Bytes::from_static(DATA.1),
            since: timestamp,
            at: timestamp,
            older: Older::Nothing,
            bytes_max: 0,
        };
        scan::fetch(inner, META, barrier).await?;
        inner.learn_registry().await?;
        let place = Identity::load(&inner.engine)?.place.ok_or(TxnError::Unavailable)?;
        let description = Description {
            cluster: place.cluster.to_string(),
            timestamp,
            time_us,
            shard_count: inner.placement.map().owners(ShardSet::Shared).len() as u32,
            // Not the active version, which another node may have learnt first. Format 9 changed no rows.
            row_format: match inner.groups.version().format() {
                ..=9 => 8,
                12 => 11,
                format => format.min(super::ROW_FORMAT),
            },
        };
        Ok(Snapshot {
            transaction,
            description,
        })
    }

    /// What identifies the snapshot.
    pub fn description(&self) -> &Description {
        &self.description
    }

    /// Begins to read the versions of a section that are newer than `since`, and what `older` asks for.
    ///
    /// # Errors
    /// `since` is after the snapshot, or the node is stopping.
    pub fn scan(&self, section: Section, since: Timestamp, older: Older) -> Result<Scan, TxnError> {
        let (inner, at) = (&self.transaction.inner, self.description.timestamp);
        if since == 0 || since > at {
            return Err(TxnError::Limit(format!("timestamp {since} is not before the snapshot")));
        }
        // Keeps what is left of the history, except in a cluster, whose safe point never goes back.
        inner.hold_back_garbage(&*inner.usable()?, since);
        let shards = match section {
            Section::Catalog => vec![META],
            Section::Data => inner.node.placement.map().all(),
        };
        Ok(Scan::start(&inner.node, &shards, (since, at), older))
    }
}
