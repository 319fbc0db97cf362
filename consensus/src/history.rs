//! Evidence that a replica's log is not what the group believes it to be (PROTOCOL.md R1, R4).

use openraft::async_runtime::watch::WatchReceiver;
use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;

use crate::Group;
use crate::types::{LogId, NodeId, TypeConfig};

/// How far a replica has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct LogPosition {
    /// The term that the replica is in.
    pub term: u64,
    /// Index of its last entry.
    pub index: u64,
}

impl LogPosition {
    /// Whether a replica at this position has lost entries that it acknowledged to a leader. Only a leader of a later term
    /// than that one could have truncated them.
    pub fn lacks(self, acknowledged: LogPosition) -> bool {
        self.term <= acknowledged.term && self.index < acknowledged.index
    }
}

impl Group {
    /// Returns the position of this replica; `None` while it has never heard of a term.
    pub fn position(&self) -> Option<LogPosition> {
        Some(LogPosition {
            term: self.log.vote()?.leader_id.term,
            index: self.log.ends().1.map_or(0, |last| last.index),
        })
    }

    /// Returns what a replica has acknowledged to this node in its current term as leader.
    pub fn acknowledged_by(&self, node: NodeId) -> Option<LogPosition> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = (*metrics.replication.as_ref()?.get(&node)?)?;
        Some(LogPosition {
            term: metrics.current_term,
            index: matched.index,
        })
    }

    /// Whether a current leader's log lacks an entry that this replica knows to be committed. That is impossible unless one
    /// of its electors had lost data.
    pub(crate) fn has_diverged_from(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        // In this order: the term is then at least the one in which the commit was learned.
        let (Some(committed), Some(vote)) = (self.log.committed(), self.log.vote()) else {
            return false;
        };
        let entries = request.entries.iter().map(RaftEntry::log_id);
        let mut ids = request.prev_log_id.into_iter().chain(entries);
        request.vote.leader_id.term >= vote.leader_id.term && ids.any(|id| !can_share_a_log(id, committed))
    }
}

/// Terms never fall along a log.
fn can_share_a_log(one: LogId, other: LogId) -> bool {
    let terms = one.leader_id.term.cmp(&other.leader_id.term);
    terms.is_eq() || terms == one.index.cmp(&other.index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;

    #[test]
    fn a_shorter_log_is_a_loss_unless_a_later_leader_could_have_truncated_it() {
        let lacks = |term, index| LogPosition { term, index }.lacks(LogPosition { term: 3, index: 10 });
        assert!(lacks(3, 9) && lacks(2, 9));
        assert!(!lacks(3, 10) && !lacks(3, 11) && !lacks(4, 9));
    }

    #[test]
    fn entries_of_one_log_are_ordered_alike_by_term_and_index() {
        let fits = |term, index| can_share_a_log(log_id(term, index), log_id(3, 10));
        assert!(fits(3, 9) && fits(3, 10) && fits(3, 11) && fits(2, 9) && fits(4, 11));
        assert!(!fits(4, 9) && !fits(4, 10) && !fits(2, 10) && !fits(2, 11));
    }
}
