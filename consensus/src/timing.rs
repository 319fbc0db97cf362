//! Timing: the heartbeat interval and the election timeouts of a node, which its peers need not share.
//!
//! A voter that hears from its leader grants no vote for its own `election_max`. The leader does not know that value, so its
//! lease counts on [`VOTE_REFUSAL_MIN`] alone, and no node may have less. Nodes that have no such options have exactly that.

use std::time::Duration;

use crate::GroupsOptions;

/// How long every voter refuses votes after it heard from its leader, at least (C4). Part of the protocol between nodes.
pub const VOTE_REFUSAL_MIN: Duration = Duration::from_millis(800);

const HEARTBEAT_MIN: Duration = Duration::from_millis(10);
/// Two heartbeats fit into a lease.
const HEARTBEAT_MAX: Duration = Duration::from_millis(250);
const ELECTION_MAX: Duration = Duration::from_secs(60);

/// A heartbeat interval and election timeouts that are safe beside those of any other node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    heartbeat: Duration,
    election_min: Duration,
    election_max: Duration,
}

/// Why times do not make a [`Timing`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimingError {
    /// Heartbeats would flood the network, or not renew a lease in time.
    #[error("the heartbeat interval must be from {HEARTBEAT_MIN:?} to {HEARTBEAT_MAX:?}")]
    Heartbeat,
    /// One late heartbeat would cause an election, or there is no range to choose a timeout from.
    #[error("the least election timeout must be at least two heartbeat intervals, and below the greatest")]
    ElectionMin,
    /// Another leader could be elected during a lease, or a failover would take minutes.
    #[error(
        "the greatest election timeout must be from {VOTE_REFUSAL_MIN:?}, which leases rely on, to {ELECTION_MAX:?}"
    )]
    ElectionMax,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            heartbeat: Duration::from_millis(150),
            election_min: Duration::from_millis(400),
            election_max: VOTE_REFUSAL_MIN,
        }
    }
}

impl Timing {
    /// Checks the times.
    ///
    /// # Errors
    /// The first that is out of its range.
    pub fn new(heartbeat: Duration, election_min: Duration, election_max: Duration) -> Result<Timing, TimingError> {
        if !(HEARTBEAT_MIN..=HEARTBEAT_MAX).contains(&heartbeat) {
            return Err(TimingError::Heartbeat);
        }
        if !(VOTE_REFUSAL_MIN..=ELECTION_MAX).contains(&election_max) {
            return Err(TimingError::ElectionMax);
        }
        if !(heartbeat * 2..election_max).contains(&election_min) {
            return Err(TimingError::ElectionMin);
        }
        Ok(Timing {
            heartbeat,
            election_min,
            election_max,
        })
    }

    /// Options with these times, and defaults otherwise.
    pub fn options(self) -> GroupsOptions {
        GroupsOptions {
            heartbeat: self.heartbeat,
            election_min: self.election_min,
            election_max: self.election_max,
            peer_election_max: Some(VOTE_REFUSAL_MIN),
            ..GroupsOptions::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn c4_no_lease_outlasts_the_refusal_of_any_voter() {
        let timings = [800, 801, 5000, 60_000].map(|max_ms| {
            let [heartbeat, min, max] = [150, 400, max_ms].map(Duration::from_millis);
            Timing::new(heartbeat, min, max).unwrap().options()
        });
        for leader in &timings {
            assert!(timings.iter().all(|voter| leader.lease() <= voter.election_max));
        }
    }
}
