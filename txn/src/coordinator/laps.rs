//! Laps: how long the phases of commits take on which shard, for Prometheus (`cambium_commit_seconds`).

use std::collections::BTreeMap;
use std::time::Instant;

use metrics::Histogram;
use parking_lot::RwLock;

use crate::commit::Reply;
use crate::routing::placement::ShardId;

/// Kept: to name one takes longer than to record a time. There is one recorder in a process, however many nodes.
static HISTOGRAMS: RwLock<BTreeMap<(ShardId, &str), Histogram>> = RwLock::new(BTreeMap::new());

/// Since when a phase lasts.
pub(crate) struct Laps(Instant);

impl Laps {
    pub(crate) fn begin() -> Laps {
        Laps(Instant::now())
    }

    /// A phase is over, and the next one begins.
    pub(crate) fn lap(&mut self, shard: ShardId, phase: &'static str) {
        self.record(shard, phase);
        self.0 = Instant::now();
    }

    /// A shard has done its part of a phase.
    pub(crate) fn hear(&self, reply: &Reply) {
        match reply {
            Reply::Voted(shard, _) | Reply::VotedAt(shard, _) | Reply::Marked(shard, _) => {
                self.record(*shard, "prepare")
            }
            Reply::Confirmed(shard, _) => self.record(*shard, "confirm"),
            Reply::Decided(_) | Reply::TooLate => {}
        }
    }

    fn record(&self, shard: ShardId, phase: &'static str) {
        let took = self.0.elapsed();
        if let Some(histogram) = HISTOGRAMS.read().get(&(shard, phase)) {
            return histogram.record(took);
        }
        let histogram = metrics::histogram!("cambium_commit_seconds", "phase" => phase, "shard" => shard.to_string());
        histogram.record(took);
        HISTOGRAMS.write().insert((shard, phase), histogram);
    }
}
