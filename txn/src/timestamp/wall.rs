//! How timestamps relate to the time of day, which a restore to a given moment depends on.
//!
//! The oracle puts the clock's microseconds into the upper bits of a timestamp's counter. Two things can break that relation:
//!
//! - An idle node lets its bound lapse, and then only counts on from its last timestamp. Commits extend the bound first.
//! - After a restart or a change of the meta leader, timestamps start at the old bound, up to ten seconds ahead of the clock. The
//!   oracle then notes in memory when it allocated them, and backups copy these samples.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;

use super::oracle::COUNTER_BITS;
use crate::node::NodeInner;
use crate::node::housekeeping::extend_bound;
use crate::replica::command::Timestamp;
use crate::routing::placement::META;

/// Bits of the counter that count within one microsecond.
const MICROSECOND_BITS: u32 = 10;
/// Allocations within one such interval share a sample.
const SAMPLE_US: u64 = 100;
/// Enough for ten seconds of continuous allocation.
const SAMPLES_MAX: usize = 100_000;
/// How long a commit waits for the bound. With a stalled disk it must still be proposed, and pass its locks on (T4).
const FOLLOW_TIMEOUT: Duration = Duration::from_millis(500);
const FOLLOW_PAUSE: Duration = Duration::from_millis(1);

/// The first timestamp of a time, in microseconds since 1970.
pub(crate) fn timestamp(time_us: u64) -> Timestamp {
    ((time_us / 1000) << COUNTER_BITS) | ((time_us % 1000) << MICROSECOND_BITS)
}

/// Returns the time that a timestamp names, in microseconds since 1970.
pub fn time_us(timestamp: u64) -> u64 {
    let counter = timestamp & ((1 << COUNTER_BITS) - 1);
    (timestamp >> COUNTER_BITS) * 1000 + (counter >> MICROSECOND_BITS).min(999)
}

/// A timestamp that had been allocated by a time which is earlier than the one it names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sample {
    pub(crate) time_us: u64,
    pub(crate) timestamp: Timestamp,
}

/// The newest samples, ascending in both fields.
#[derive(Default)]
pub(crate) struct Ahead(Mutex<VecDeque<Sample>>);

impl Ahead {
    /// Notes an allocation if it is ahead of the clock, which was read after it.
    pub(crate) fn maybe_note(&self, timestamp: Timestamp, now_us: u64) {
        if time_us(timestamp) <= now_us {
            return;
        }
        let mut samples = self.0.lock();
        let sample = Sample {
            time_us: samples.back().map_or(now_us, |last| last.time_us.max(now_us)),
            timestamp: samples.back().map_or(timestamp, |last| last.timestamp.max(timestamp)),
        };
        let interval = sample.time_us / SAMPLE_US;
        if samples.back().is_some_and(|last| last.time_us / SAMPLE_US == interval) {
            samples.pop_back();
        } else if samples.len() == SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(sample);
    }

    /// The samples with a timestamp above `since`.
    pub(crate) fn after(&self, since: Timestamp) -> Vec<Sample> {
        let samples = self.0.lock();
        let first = samples.partition_point(|sample| sample.timestamp <= since);
        samples.range(first..).copied().collect()
    }
}

impl NodeInner {
    /// Makes the next timestamp name the present, if this node has the oracle and was idle.
    pub(crate) async fn follow_clock(&self) {
        let oracle = self.timestamps.oracle();
        if oracle.follows_clock() || self.local_leader(META).is_none() {
            return;
        }
        let extend = async {
            // Somebody else may be extending it.
            while extend_bound(self).await.is_ok() && !oracle.follows_clock() {
                tokio::time::sleep(FOLLOW_PAUSE).await;
            }
        };
        // A timestamp that names an earlier time is still a valid one.
        let _ = Box::pin(tokio::time::timeout(FOLLOW_TIMEOUT, extend)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timestamp_names_its_microsecond() {
        for time in [0, 999, 1000, 1_700_000_000_123_456] {
            assert_eq!(time_us(timestamp(time)), time);
            assert_eq!(time_us(timestamp(time + 1) - 1), time);
        }
    }

    #[test]
    fn only_allocations_ahead_of_the_clock_are_sampled() {
        let (ahead, first) = (Ahead::default(), timestamp(9_000));
        ahead.maybe_note(timestamp(500), 500);
        for (counter, now_us) in [(1, 1_010), (2, 1_020), (3, 2_000), (4, 9_000)] {
            ahead.maybe_note(first + counter, now_us);
        }
        let sample = |time_us, counter| Sample {
            time_us,
            timestamp: first + counter,
        };
        assert_eq!(ahead.after(0), [sample(1_020, 2), sample(2_000, 3)]);
        assert_eq!(ahead.after(first + 2), [sample(2_000, 3)]);
    }
}
