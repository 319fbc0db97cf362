//! Participant: what a shard's leader does about transactions that other shards decide.
//!
//! It votes once its Prepare is applied, and from then on waits for the decision: nothing but the anchor's word ends that (P4).
//! If the word does not come it asks; it asks again for ever.

use std::collections::BTreeMap;

use super::record::OnPrepare;
use super::{
    ASK_AFTER_MS, Action, Attempt, Decision, Logged, Message, Parties, RESEND_AFTER_MS, Reply, ShardId, Timestamp,
};
use crate::locks::{Incarnation, TxnId};

/// The transactions prepared on one shard, as its leader knows them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Participant {
    shard: ShardId,
    waiting: BTreeMap<TxnId, Waiting>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Waiting {
    attempt: Attempt,
    parties: Option<Parties>,
    phase: Phase,
    /// Whom to acknowledge to besides the anchor.
    acknowledge_to: Option<ShardId>,
    /// The timestamp of its vote for a parallel commit.
    timestamp: Option<Timestamp>,
    /// The anchor that waits to hear that there will be no vote.
    polled_by: Option<ShardId>,
}

impl Waiting {
    fn new(attempt: Attempt, parties: Option<Parties>, phase: Phase) -> Waiting {
        Waiting {
            attempt,
            parties,
            phase,
            acknowledge_to: None,
            timestamp: None,
            polled_by: None,
        }
    }

    fn vote(&self, shard: ShardId) -> Action {
        let at = |timestamp| Reply::VotedAt(shard, timestamp);
        Action::Reply(self.attempt, self.timestamp.map_or(Reply::Voted(shard, true), at))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// It is marked for a parallel commit, and waits for a timestamp.
    Drawing,
    /// Prepare is proposed.
    Voting,
    /// Prepare is applied; the anchor is asked when this time comes.
    Voted { ask_at_ms: u64 },
    /// Finish is proposed.
    Finishing,
}

impl Participant {
    /// The core of a new leader: `prepared` are the records of its family. Their coordinators may live: they get the time
    /// to tell that they would have had.
    pub fn new(
        shard: ShardId,
        prepared: impl IntoIterator<Item = (Attempt, Parties, Option<Timestamp>)>,
        now_ms: u64,
    ) -> Participant {
        let phase = Phase::Voted {
            ask_at_ms: now_ms + ASK_AFTER_MS,
        };
        let restore = |(attempt, parties, timestamp): (Attempt, Parties, Option<Timestamp>)| {
            assert_eq!(parties.is_parallel(), timestamp.is_some(), "parallel votes are dated");
            let waiting = Waiting::new(attempt, Some(parties), phase);
            (attempt.txn, Waiting { timestamp, ..waiting })
        };
        Participant {
            shard,
            waiting: prepared.into_iter().map(restore).collect(),
        }
    }

    /// Transactions whose decision is not known here.
    pub fn undecided(&self) -> impl Iterator<Item = TxnId> + '_ {
        self.waiting
            .iter()
            .filter(|(_, waiting)| waiting.phase != Phase::Finishing)
            .map(|(&txn, _)| txn)
    }

    /// Transactions whose vote is begun and not applied.
    pub fn voting(&self) -> impl Iterator<Item = TxnId> + '_ {
        let is_voting = |(_, waiting): &(&TxnId, &Waiting)| matches!(waiting.phase, Phase::Drawing | Phase::Voting);
        self.waiting.iter().filter(is_voting).map(|(&txn, _)| txn)
    }

    /// The coordinator wants a vote. `seal` marks the transaction's locks as kept, if all it had here stand (L9).
    pub fn on_prepare(&mut self, attempt: Attempt, parties: Parties, seal: impl FnOnce() -> bool) -> Vec<Action> {
        if let Some(waiting) = self.waiting.get(&attempt.txn) {
            return match waiting.phase {
                Phase::Voted { .. } => vec![waiting.vote(self.shard)],
                Phase::Drawing | Phase::Voting | Phase::Finishing => Vec::new(),
            };
        }
        if !seal() {
            return vec![Action::Reply(attempt, Reply::Voted(self.shard, false))];
        }
        let (phase, action) = match parties.is_parallel() {
            true => (Phase::Drawing, Action::Draw(attempt)),
            false => (
                Phase::Voting,
                Action::Propose(Logged::Prepare(attempt, parties.clone())),
            ),
        };
        self.waiting
            .insert(attempt.txn, Waiting::new(attempt, Some(parties), phase));
        vec![action]
    }

    /// The timestamp for a vote was drawn; `None` if none could be had.
    pub fn on_drawn(&mut self, attempt: Attempt, timestamp: Option<Timestamp>) -> Vec<Action> {
        let is_drawing = |waiting: &&mut Waiting| waiting.phase == Phase::Drawing;
        let Some(waiting) = self.waiting.get_mut(&attempt.txn).filter(is_drawing) else {
            return Vec::new();
        };
        (waiting.phase, waiting.timestamp) = (Phase::Voting, timestamp);
        let parties = waiting.parties.clone().expect("a Prepare names the parties");
        match timestamp {
            Some(timestamp) => vec![Action::Propose(Logged::PrepareAt(attempt, parties, timestamp))],
            None => self.on_prepared(attempt, OnPrepare::Refuse, 0),
        }
    }

    /// The anchor of a parallel commit asks for the vote. If none is proposed, there will be none: that is logged first (P7).
    pub fn on_poll(&mut self, attempt: Attempt, anchor: ShardId) -> Vec<Action> {
        let unknown = || Waiting::new(attempt, None, Phase::Drawing);
        let waiting = self.waiting.entry(attempt.txn).or_insert_with(unknown);
        match waiting.phase {
            Phase::Voted { .. } => {
                let timestamp = waiting.timestamp.expect("parallel votes are dated");
                vec![Action::Send(
                    anchor,
                    Message::Polled(attempt, self.shard, Some(timestamp)),
                )]
            }
            Phase::Drawing => {
                (waiting.phase, waiting.polled_by) = (Phase::Finishing, Some(anchor));
                vec![Action::Propose(Logged::Finish(attempt, Decision::Abort))]
            }
            // The anchor asks again.
            Phase::Voting | Phase::Finishing => Vec::new(),
        }
    }

    /// A Prepare was applied.
    pub fn on_prepared(&mut self, attempt: Attempt, verdict: OnPrepare, now_ms: u64) -> Vec<Action> {
        let voted = verdict != OnPrepare::Refuse;
        let mut actions = vec![match self.waiting.get(&attempt.txn) {
            Some(waiting) if voted => waiting.vote(self.shard),
            Some(_) | None => Action::Reply(attempt, Reply::Voted(self.shard, voted)),
        }];
        match self.waiting.get_mut(&attempt.txn) {
            Some(waiting) if waiting.phase == Phase::Voting && voted => {
                waiting.phase = Phase::Voted {
                    ask_at_ms: now_ms + ASK_AFTER_MS,
                };
            }
            Some(waiting) if waiting.phase == Phase::Voting => {
                self.waiting.remove(&attempt.txn);
                actions.push(Action::Release(attempt.txn));
            }
            // ABORT came while the vote was being logged, and is being logged behind it.
            Some(_) | None => {}
        }
        actions
    }

    /// The decision, from the coordinator or the anchor.
    pub fn on_finish(&mut self, attempt: Attempt, decision: Decision, anchor: ShardId) -> Vec<Action> {
        match (self.waiting.get_mut(&attempt.txn), decision) {
            (Some(waiting), _) if waiting.phase == Phase::Finishing => {
                waiting.acknowledge_to = Some(anchor);
                Vec::new()
            }
            (Some(waiting), _) => {
                waiting.phase = Phase::Finishing;
                waiting.acknowledge_to = Some(anchor);
                vec![Action::Propose(Logged::Finish(attempt, decision))]
            }
            // COMMIT needs this shard's vote: it voted, and has finished since.
            (None, Decision::Commit(_)) => {
                vec![Action::Send(anchor, Message::Acknowledge(attempt, self.shard))]
            }
            // Its Prepare may still come: ABORT must be there before (P5).
            (None, Decision::Abort) => {
                let mut waiting = Waiting::new(attempt, None, Phase::Finishing);
                waiting.acknowledge_to = Some(anchor);
                self.waiting.insert(attempt.txn, waiting);
                vec![Action::Propose(Logged::Finish(attempt, decision))]
            }
        }
    }

    /// A Finish was applied.
    pub fn on_finished(&mut self, attempt: Attempt) -> Vec<Action> {
        let waiting = self.waiting.remove(&attempt.txn);
        let mut actions = vec![Action::Release(attempt.txn)];
        if let Some(anchor) = waiting.as_ref().and_then(|waiting| waiting.polled_by) {
            actions.push(Action::Send(anchor, Message::Polled(attempt, self.shard, None)));
        }
        if let Some(anchor) = waiting.and_then(|waiting| waiting.acknowledge_to) {
            actions.push(Action::Send(anchor, Message::Acknowledge(attempt, self.shard)));
        }
        actions
    }

    /// Time passes: asks where the decision is overdue. `is_coming` tells of coordinators that are known to live: they come to
    /// decide, and a question would make it ABORT.
    pub fn on_tick(&mut self, now_ms: u64, is_coming: impl Fn(TxnId) -> bool) -> Vec<Action> {
        self.ask(now_ms, |waiting, ask_at_ms| {
            ask_at_ms <= now_ms && !is_coming(waiting.attempt.txn)
        })
    }

    /// A coordinator is known to be dead: whatever it left is asked for at once.
    pub fn on_coordinator_dead(&mut self, dead: Incarnation, now_ms: u64) -> Vec<Action> {
        self.ask(now_ms, |waiting, _| {
            let of = waiting.attempt.coordinator;
            of.node == dead.node && of.start <= dead.start
        })
    }

    /// Nobody coordinates these any more: they are asked for at once.
    pub fn on_gone(&mut self, now_ms: u64, is_gone: impl Fn(TxnId) -> bool) -> Vec<Action> {
        self.ask(now_ms, |waiting, _| is_gone(waiting.attempt.txn))
    }

    fn ask(&mut self, now_ms: u64, mut is_due: impl FnMut(&Waiting, u64) -> bool) -> Vec<Action> {
        let mut actions = Vec::new();
        for waiting in self.waiting.values_mut() {
            let Phase::Voted { ask_at_ms } = waiting.phase else {
                continue;
            };
            let Some(parties) = waiting.parties.clone().filter(|_| is_due(waiting, ask_at_ms)) else {
                continue;
            };
            waiting.phase = Phase::Voted {
                ask_at_ms: now_ms + RESEND_AFTER_MS,
            };
            let anchor = parties.anchor;
            actions.push(Action::Send(anchor, Message::Ask(waiting.attempt, parties, self.shard)));
        }
        actions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coordinator_that_lives_is_not_asked_about_for_the_sake_of_one_that_is_gone() {
        let attempt = |txn| Attempt {
            txn: TxnId(txn),
            coordinator: Incarnation { node: 1, start: 1 },
            started_ms: 0,
        };
        let parties = Parties {
            anchor: 1,
            participants: vec![2],
        };
        let voted = [7, 8].map(|txn| (attempt(txn), parties.clone(), None));
        let mut participant = Participant::new(2, voted, 0);
        let asked = participant.on_tick(ASK_AFTER_MS, |txn| txn == TxnId(7));
        assert_eq!(asked, [Action::Send(1, Message::Ask(attempt(8), parties, 2))]);
    }
}
