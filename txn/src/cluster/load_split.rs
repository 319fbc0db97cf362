//! Splitting by load: a leader asks for the split of a shard that commits many transactions, if that would spread them.
//!
//! A transaction that writes both halves would need two phases afterwards, and a hot row cannot be divided. So the leader tries
//! the split on a sample of its commits first. Reads are not counted: followers can serve those.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use storage::mvcc::version_key;
use tokio::time::Instant;

use super::api::{ask_meta, done};
use super::message::Ask;
use crate::TxnError;
use crate::node::NodeInner;
use crate::node::housekeeping::next_tick;
use crate::replica::shard::Shard;
use crate::routing::division::Division;
use crate::routing::placement::META;
use crate::routing::shard_map::ShardMap;

/// Shards of a set for each node, beyond which more of them spread nothing.
const SHARDS_PER_NODE_MAX: usize = 2;
/// Share of the commits that may write both halves.
const CROSSING_SHARE_MAX: f64 = 0.1;
/// Share of the commits that each half must get.
const HALF_SHARE_MIN: f64 = 0.2;

/// The load at which a shard is split.
#[derive(Clone, Copy, Debug)]
pub struct SplitLoad {
    /// Commits in a second; 0 is never.
    pub commit_rate: u32,
    /// The time that the rate is the mean of.
    pub window: Duration,
}

impl Default for SplitLoad {
    fn default() -> SplitLoad {
        SplitLoad {
            commit_rate: 2000,
            window: Duration::from_secs(60),
        }
    }
}

/// Starts the node's task.
pub(super) fn start(node: &Arc<NodeInner>) {
    let SplitLoad { commit_rate, window } = node.config.split_load;
    if commit_rate == 0 {
        return;
    }
    let node = Arc::downgrade(node);
    tokio::spawn(async move {
        let mut began = Instant::now();
        while let Some(node) = next_tick(&node).await {
            if began.elapsed() < window {
                continue;
            }
            let seconds = std::mem::replace(&mut began, Instant::now()).elapsed().as_secs_f64();
            let loads = node.replicas.all().into_iter();
            let loads: Vec<_> = loads
                .map(|replica| (replica.group.id(), replica.facts.load.take()))
                .collect();
            for (group, (count, sample)) in loads {
                let rate = count as f64 / seconds;
                if rate >= f64::from(commit_rate)
                    && let Some(shard) = u32::try_from(group.0).ok().and_then(|id| node.local_leader(id))
                    && let Err(error) = maybe_split(&node, &shard, rate, &sample).await
                {
                    tracing::warn!(shard = shard.id, %error, "a busy shard is not split");
                }
            }
        }
    });
}

async fn maybe_split(node: &Arc<NodeInner>, shard: &Shard, rate: f64, sample: &[Vec<Bytes>]) -> Result<(), TxnError> {
    let mut map = ShardMap::clone(&node.placement.map());
    let node_count = node.peers().len() + 1;
    let has_room = node_count > 1 && map.owners(map.set_of(shard.id)).len() < SHARDS_PER_NODE_MAX * node_count;
    if shard.id == META || !has_room || map.in_progress().next().is_some() {
        return Ok(());
    }
    let split = map.begin(shard.id, 0).map_err(TxnError::Limit)?;
    if !would_spread(&node.divide(&split).await?, sample) {
        return Ok(());
    }
    tracing::info!(shard = shard.id, rate = rate.round(), "a shard is busy");
    done(ask_meta(node, Ask::Split(shard.id)).await?)
}

/// Whether few of these commits write both halves, and each half gets a fair share of them.
fn would_spread(division: &Division, commits: &[Vec<Bytes>]) -> bool {
    // By the halves that a commit writes, as bits.
    let mut counts = [0.0; 4];
    for keys in commits {
        let halves = keys.iter().filter_map(|key| division.half_of(&version_key(key, 0)));
        counts[halves.fold(0, |written, half| written | 1 << half)] += 1.0;
    }
    let [_, first, second, both] = counts.map(|count| count / commits.len() as f64);
    both <= CROSSING_SHARE_MAX && first.min(second) >= HALF_SHARE_MIN
}

#[cfg(test)]
mod tests {
    use storage::key::row_prefix;

    use super::*;

    #[test]
    fn a_split_must_divide_the_commits_without_cutting_them() {
        let division = Division {
            at: 1 << 63,
            into: [2, 3],
            indexes: Vec::new(),
        };
        let spreads = |rows_of: fn(u32) -> Vec<u32>| {
            let key = |row: u32| Bytes::from(row_prefix(20_000, &row.to_be_bytes()));
            let commits: Vec<_> = (0..200).map(|n| rows_of(n).into_iter().map(key).collect()).collect();
            would_spread(&division, &commits)
        };
        assert!(spreads(|n| vec![n]));
        assert!(!spreads(|_| vec![7]), "a hot row");
        assert!(!spreads(|n| vec![n, n + 1000]), "half of them would need two phases");
        assert!(!would_spread(&division, &[]));
    }
}
