//! Chooses between two-phase commit and a parallel commit (PROTOCOL.md §3).

use std::sync::Arc;

use consensus::Version;

use super::staging::Parts;
use super::state::ShardUse;
use crate::ShardSet;
use crate::node::NodeInner;
use crate::node::outcome::began_ms;
use crate::replica::command::{TransactionId, Writes};
use crate::routing::placement::{META, ShardId};
use crate::timestamp::oracle::clock_ms;

/// The oldest transaction that commits in parallel. Its anchor has answered it within this time, and is probably still there:
/// without the anchor a parallel commit cannot even be aborted. An older one would not notice the round that it saves.
pub(crate) const AGE_MS_MAX: u64 = 1_000;
/// The most commits of several shards that a node may have in flight. A parallel commit logs one more step and draws more
/// timestamps, so on a busy node it would cost throughput.
const IN_FLIGHT_MAX: usize = 1;

/// Whether a transaction that wrote several shards can commit in parallel, and would gain by it.
pub(super) fn is_worthwhile(node: &Arc<NodeInner>, id: TransactionId, parts: &Parts, shards: &[ShardUse]) -> bool {
    let map = node.placement.map();
    let is_suitable = |(shard, writes): &(ShardId, Writes)| {
        // A catalog change must be applied when the client hears of it.
        let has_rows_only = *shard != META && writes.changes.is_empty() && writes.clears.is_empty();
        // Under an epoch only one leader can vote, so there is one timestamp.
        let has_epoch = shards.iter().any(|used| used.shard == *shard);
        // Two-phase commit passes the anchor's locks on a round sooner.
        let is_contended = || node.leader(*shard).waiter_count() > 0;
        has_rows_only && has_epoch && writes.staged.is_none() && map.set_of(*shard) != ShardSet::One && !is_contended()
    };
    // On a single node the votes and the decision share one flush anyway.
    !node.peers().is_empty()
        && node.groups.version().allows(Version::V17)
        && clock_ms() <= began_ms(id) + AGE_MS_MAX
        && node.live.coordinator_count() < IN_FLIGHT_MAX
        && parts.iter().all(is_suitable)
}
