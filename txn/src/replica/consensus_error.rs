//! What an error of a Raft group means to a transaction.

use consensus::ConsensusError;

use crate::TxnError;

/// The error that a transaction gets for one of a Raft group.
pub(crate) fn from_consensus(error: ConsensusError) -> TxnError {
    match error {
        ConsensusError::DiskFull => TxnError::DiskFull,
        ConsensusError::CommandTooLarge { .. } => TxnError::Limit(error.to_string()),
        ConsensusError::Engine(error) => error.into(),
        ConsensusError::OutcomeUnknown => TxnError::OutcomeUnknown,
        // Refused before they had a place in the log: nothing was done, and the next leader will do it.
        ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum | ConsensusError::Lagging(_) => {
            TxnError::leader_changed()
        }
        ConsensusError::Overloaded => TxnError::serialization("a shard had too many commands on their way"),
        ConsensusError::Stopped | ConsensusError::NoSuchGroup(_) | ConsensusError::Diverged(_) => TxnError::Unavailable,
        ConsensusError::Membership(text) | ConsensusError::Configuration(text) => TxnError::Io(text),
    }
}
