//! Reclaiming space: the task that frees what was deleted as fast as it can, while free space is below the reserve.
//!
//! ```text
//!   leader          collects garbage, some 100,000 keys of a shard in a pass ──► Collect commands
//!   every replica   purges its Raft log, and compacts the ranges where keys were collected
//! ```
//! Collecting a key takes space until it is compacted, which is why the two alternate. When there is room again the task
//! finishes what was garbage by then, so that the node does not hover at the reserve.

use std::collections::HashMap;
use std::sync::Arc;

use storage::{Engine, EngineError, mvcc};

use super::housekeeping::{COLLECT_KEYS_MAX, collect, find_garbage, next_tick, safe_point};
use crate::TxnError;
use crate::node::NodeInner;
use crate::replica::command::{Body, Timestamp};
use crate::replica::shard::Shard;
use crate::routing::placement::ShardId;

/// Commands of one shard that collect emptied tables in a pass, at most.
const COMMANDS_MAX: usize = 100;
/// Steps of the scan of one shard in a pass, at most.
const SCAN_STEPS_MAX: usize = 5;

/// Passes between two attempts to shorten the logs while nothing is collected.
const LOG_PASSES: u64 = 20;

/// What is known from when space became short until everything is reclaimed.
#[derive(Default)]
struct Shortage {
    /// The safe point while space was last short.
    safe_point: Timestamp,
    /// The safe point at which a shard's scan for garbage may begin: an earlier one would miss what was just deleted.
    scans: HashMap<ShardId, Timestamp>,
    pass_count: u64,
}

/// Starts the node's task.
pub(super) fn start(node: &Arc<NodeInner>) {
    let node = Arc::downgrade(node);
    tokio::spawn(async move {
        let (mut was_low, mut shortage) = (false, None);
        while let Some(node) = next_tick(&node).await {
            let is_low = node.is_disk_full();
            if std::mem::replace(&mut was_low, is_low) != is_low {
                log_change(&node, is_low);
            }
            if is_low && shortage.is_none() {
                shortage = Some(Shortage::begin(&node));
            }
            if let Some(current) = &mut shortage
                && !current.pass(&node, is_low).await
                && !is_low
            {
                shortage = None;
                with_engine(&node, Engine::restore_memtables).await;
            }
        }
    });
}

fn log_change(node: &NodeInner, is_low: bool) {
    let (free_bytes, reserve_bytes) = (node.engine.free_bytes().ok(), node.engine.reserve_bytes());
    match is_low {
        true => tracing::warn!(
            free_bytes,
            reserve_bytes,
            "the disk is nearly full: writes are refused, except DELETE, TRUNCATE and DROP"
        ),
        false => tracing::info!(
            free_bytes,
            reserve_bytes,
            "the disk has room again: writes are accepted"
        ),
    }
}

impl Shortage {
    fn begin(node: &NodeInner) -> Shortage {
        // Earlier scans passed over garbage that was still retained.
        for replica in node.replicas.all() {
            replica.facts.garbage.scanned_until(Some(bytes::Bytes::new()));
        }
        Shortage::default()
    }

    /// Frees some space. Returns whether there was anything to do.
    async fn pass(&mut self, node: &Arc<NodeInner>, is_low: bool) -> bool {
        // Without room for a flush, RocksDB would stop writing altogether.
        if node.engine.is_reserve_exhausted() {
            return false;
        }
        if self.pass_count == 0 {
            with_engine(node, Engine::shrink_memtables).await;
        }
        if is_low {
            self.safe_point = safe_point(node);
        }
        let mut has_more = false;
        for shard in node.local_leaders().iter().filter(|shard| shard.has_lease()) {
            let collected = match shard.is_cut() {
                true => shard.empty(node).await.map(|()| false),
                false => self.collect_shard(node, shard).await,
            };
            match collected {
                Ok(is_busy) => has_more |= is_busy,
                Err(error) => tracing::debug!(shard = shard.id, %error, "garbage stays for now"),
            }
        }
        let has_deleted = node
            .replicas
            .all()
            .iter()
            .any(|replica| replica.group.family().has_deleted());
        if has_deleted || self.pass_count.is_multiple_of(LOG_PASSES) {
            let has_purged = shorten_logs(node).await;
            if has_deleted || has_purged || self.pass_count == 0 {
                with_engine(node, Engine::reclaim).await;
            }
        }
        self.pass_count += 1;
        has_more
    }

    /// Collects a part of a shard's garbage. Returns whether there may be more.
    async fn collect_shard(&mut self, node: &Arc<NodeInner>, shard: &Arc<Shard>) -> Result<bool, TxnError> {
        let (garbage, safe_point) = (&shard.facts.garbage, self.safe_point);
        if garbage.is_empty() && shard.facts.clears.until(safe_point).is_empty() {
            return Ok(false);
        }
        if collect_cleared(shard, safe_point).await? {
            return Ok(true);
        }
        let mut keys = garbage.take_until(safe_point);
        let mut has_scanned = false;
        for _ in 0..SCAN_STEPS_MAX {
            let Some(from) = garbage.scan_position() else { break };
            if from.is_empty() && !self.may_begin_scan(node, shard.id).await? {
                break;
            }
            let (found, next) = find_garbage(shard, &from, safe_point)?;
            keys.extend(found);
            garbage.scanned_until(next);
            has_scanned = true;
            tokio::task::yield_now().await;
        }
        keys.sort_unstable();
        keys.dedup();
        let has_keys = !keys.is_empty();
        collect(shard, safe_point, keys).await?;
        Ok(has_keys || has_scanned)
    }

    async fn may_begin_scan(&mut self, node: &Arc<NodeInner>, shard: ShardId) -> Result<bool, TxnError> {
        let Some(from) = self.scans.get(&shard) else {
            let now = node.draw().await?;
            self.scans.insert(shard, now);
            return Ok(false);
        };
        let is_due = *from <= self.safe_point;
        if is_due {
            self.scans.remove(&shard);
        }
        Ok(is_due)
    }
}

/// Collects rows and entries that TRUNCATE or DROP has hidden. Returns whether some are left.
async fn collect_cleared(shard: &Arc<Shard>, safe_point: Timestamp) -> Result<bool, TxnError> {
    let mut count = 0;
    for (id, cleared) in shard.facts.clears.until(safe_point) {
        for (mut from, to) in [mvcc::row_range(id, None, None), mvcc::entry_range(id, None, None)] {
            loop {
                let keys = mvcc::keys_below(&shard.view(), (&from, &to), cleared, COLLECT_KEYS_MAX)?;
                let Some(last) = keys.last() else { break };
                if count == COMMANDS_MAX {
                    return Ok(true);
                }
                count += 1;
                from = last.to_vec();
                let clears = Vec::new();
                let body = Body::Collect {
                    safe_point,
                    keys,
                    clears,
                };
                shard.keep_house(body)?.applied().await?;
            }
        }
    }
    Ok(false)
}

/// Purges the log entries that all replicas have applied. Returns whether there were any. A replica that lacked one would need a
/// snapshot, which a node below its reserve does not take.
async fn shorten_logs(node: &Arc<NodeInner>) -> bool {
    let mut has_purged = false;
    for (replica, applied) in node.applied_everywhere().await {
        match replica.group.shorten_log(applied).await {
            Ok(is_shorter) => has_purged |= is_shorter,
            Err(error) => tracing::debug!(shard = replica.id, %error, "the log stays as long as it is"),
        }
    }
    has_purged
}

/// Runs a slow step of the engine beside the session threads.
async fn with_engine(node: &NodeInner, step: fn(&Engine) -> Result<(), EngineError>) {
    let engine = node.engine.clone();
    if let Ok(Err(error)) = consensus::elsewhere(move || step(&engine)).await {
        tracing::warn!(%error, "a step of reclaiming space failed");
    }
}
