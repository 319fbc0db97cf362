//! The votes that an anchor collects for a parallel commit whose coordinator has not concluded it (P7).

use std::collections::BTreeSet;

use super::{Action, Attempt, Decision, Message, Parties, ShardId, Timestamp};

/// One transaction's poll. It is not logged: participants ask again, and a new leader starts over.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Poll {
    pub(super) parties: Parties,
    missing: BTreeSet<ShardId>,
    latest: Timestamp,
}

impl Poll {
    pub(super) fn new(parties: Parties) -> Poll {
        Poll {
            missing: parties.participants.iter().copied().collect(),
            parties,
            latest: 0,
        }
    }

    /// Asks the shards that have not answered.
    pub(super) fn questions(&self, attempt: Attempt) -> Vec<Action> {
        let ask = |&shard: &ShardId| Action::Send(shard, Message::Poll(attempt, self.parties.anchor));
        self.missing.iter().map(ask).collect()
    }

    /// Takes an answer, and returns the decision once it is certain.
    pub(super) fn on_answer(&mut self, from: ShardId, vote: Option<Timestamp>) -> Option<Decision> {
        let Some(timestamp) = vote else {
            return Some(Decision::Abort);
        };
        self.missing.remove(&from);
        self.latest = self.latest.max(timestamp);
        self.missing.is_empty().then_some(Decision::Commit(self.latest))
    }
}
