//! The position of a command in a shard's log, by which replicas refuse commands that follow a lost one.

use crate::locks::Epoch;

/// Epoch and sequence of the last applied command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct Position {
    /// Of the leader that proposed it.
    pub epoch: Epoch,
    /// Its number in the epoch.
    pub sequence: u64,
}

impl Position {
    /// Whether a command may follow (PROTOCOL.md T4).
    pub fn is_followed_by(&self, epoch: Epoch, sequence: u64) -> bool {
        (epoch == self.epoch && sequence == self.sequence + 1) || (epoch > self.epoch && sequence == 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_follows_without_a_gap_or_begins_a_newer_epoch() {
        let epoch = |term, generation| Epoch { term, generation };
        let position = Position {
            epoch: epoch(3, 1),
            sequence: 7,
        };
        assert!(position.is_followed_by(epoch(3, 1), 8));
        assert!(position.is_followed_by(epoch(3, 2), 1));
        assert!(position.is_followed_by(epoch(4, 0), 1));
        assert!(!position.is_followed_by(epoch(3, 1), 9), "a gap");
        assert!(!position.is_followed_by(epoch(3, 1), 7), "a repetition");
        assert!(!position.is_followed_by(epoch(3, 0), 1), "an older epoch");
        assert!(
            !position.is_followed_by(epoch(4, 0), 2),
            "the first of the new epoch was lost"
        );
    }
}
