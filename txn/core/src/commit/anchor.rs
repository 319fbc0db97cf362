//! Anchor: what a shard's leader does about transactions it decides.
//!
//! It logs at most one decision, tells it to whoever asks, and sends it to the participants until each has acknowledged. A while
//! later it forgets the transaction. The family remembers what was decided until the horizon has passed the attempt, so that a
//! late question gets the same answer.

use std::collections::{BTreeMap, BTreeSet};

use super::poll::Poll;
use super::record::OnDecide;
use super::{
    Action, Attempt, Decision, Logged, MARK_KEPT_MS, Message, Parties, RESEND_AFTER_MS, Reply, ShardId, Timestamp,
};
use crate::locks::TxnId;

/// The transactions one shard decides, as its leader knows them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Anchor {
    shard: ShardId,
    /// Marked in this epoch and not decided: their locks stand.
    marked: BTreeMap<TxnId, Marked>,
    /// A decision is proposed: who wants to hear it, besides the coordinator.
    proposed: BTreeMap<TxnId, Proposed>,
    decided: BTreeMap<TxnId, Decided>,
    /// Undecided parallel commits that a participant has asked about.
    polls: BTreeMap<TxnId, Poll>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Marked {
    attempt: Attempt,
    parties: Parties,
    until_ms: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Proposed {
    /// It was marked before; its mark comes back if the decision is refused.
    is_marked: bool,
    asked_by: BTreeSet<ShardId>,
    is_parallel: bool,
    /// The coordinator of a parallel commit has given it up, and waits for the decision.
    is_awaited: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Decided {
    attempt: Attempt,
    decision: Decision,
    unacknowledged: BTreeSet<ShardId>,
    /// Stands still once all have acknowledged.
    resend_at_ms: u64,
}

impl Anchor {
    /// The core of a new leader: `records` are the decisions of its family. Marks of earlier leaders are gone: what they were
    /// about can only be aborted.
    pub fn new(shard: ShardId, records: impl IntoIterator<Item = (Attempt, Decision, Parties)>, now_ms: u64) -> Anchor {
        let restore = |(attempt, decision, parties): (Attempt, Decision, Parties)| {
            let unacknowledged = parties.participants.into_iter().collect();
            (
                attempt.txn,
                Decided {
                    attempt,
                    decision,
                    unacknowledged,
                    resend_at_ms: now_ms,
                },
            )
        };
        let decided = records.into_iter().map(restore).collect();
        Anchor {
            shard,
            marked: BTreeMap::new(),
            proposed: BTreeMap::new(),
            decided,
            polls: BTreeMap::new(),
        }
    }

    /// What was decided about a transaction, if its record is still here.
    pub fn decision(&self, txn: TxnId) -> Option<Decision> {
        self.decided.get(&txn).map(|decided| decided.decision)
    }

    /// Transactions whose decision is proposed and not applied, and that abort if it is lost. Parallel commits do not.
    pub fn deciding(&self) -> impl Iterator<Item = TxnId> + '_ {
        let serial = self.proposed.iter().filter(|(_, proposed)| !proposed.is_parallel);
        serial.map(|(&txn, _)| txn)
    }

    /// A decision could not be proposed, and somebody else may lead by now: nothing is known that was not known before. What
    /// was marked stays marked.
    pub fn on_refused(&mut self, attempt: Attempt, parties: Parties, now_ms: u64) {
        let refused = self.proposed.remove(&attempt.txn);
        if refused.is_some_and(|refused| refused.is_marked) {
            let until_ms = now_ms + MARK_KEPT_MS;
            self.marked.insert(
                attempt.txn,
                Marked {
                    attempt,
                    parties,
                    until_ms,
                },
            );
        }
    }

    /// The coordinator is about to draw the timestamp. `seal` marks the transaction's locks as kept, if all it had here
    /// stand (L9).
    pub fn on_mark(
        &mut self,
        attempt: Attempt,
        parties: Parties,
        now_ms: u64,
        seal: impl FnOnce() -> bool,
    ) -> Vec<Action> {
        let is_open = !self.decided.contains_key(&attempt.txn) && !self.proposed.contains_key(&attempt.txn);
        let marked = self.marked.contains_key(&attempt.txn) || (is_open && seal());
        if marked {
            let until_ms = now_ms + MARK_KEPT_MS;
            self.marked.insert(
                attempt.txn,
                Marked {
                    attempt,
                    parties,
                    until_ms,
                },
            );
        }
        vec![Action::Reply(attempt, Reply::Marked(self.shard, marked))]
    }

    /// The coordinator decides COMMIT. Only what was marked in this epoch may; anything else is aborted, so that the answer
    /// is the same whoever asks next.
    pub fn on_decide(&mut self, attempt: Attempt, timestamp: Timestamp, parties: Parties) -> Vec<Action> {
        if let Some(decided) = self.decided.get(&attempt.txn) {
            return vec![Action::Reply(attempt, Reply::Decided(decided.decision))];
        }
        if self.proposed.contains_key(&attempt.txn) {
            return Vec::new();
        }
        let is_marked = self.marked.remove(&attempt.txn).is_some();
        let decision = if is_marked {
            Decision::Commit(timestamp)
        } else {
            Decision::Abort
        };
        self.propose(attempt, decision, parties, is_marked, None)
    }

    /// A participant has waited too long. Without a decision it is ABORT now, or for a parallel commit what the votes say.
    pub fn on_ask(&mut self, attempt: Attempt, parties: Parties, from: ShardId) -> Vec<Action> {
        if let Some(decided) = self.decided.get(&attempt.txn) {
            return vec![Action::Send(
                from,
                Message::Finish(attempt, decided.decision, self.shard),
            )];
        }
        if let Some(proposed) = self.proposed.get_mut(&attempt.txn) {
            proposed.asked_by.insert(from);
            return Vec::new();
        }
        if parties.is_parallel() {
            let poll = self.polls.entry(attempt.txn).or_insert_with(|| Poll::new(parties));
            return poll.questions(attempt);
        }
        let is_marked = self.marked.remove(&attempt.txn).is_some();
        self.propose(attempt, Decision::Abort, parties, is_marked, Some(from))
    }

    /// The coordinator of a parallel commit has heard all votes, or gives up. It has told its client nothing if it does.
    pub fn on_conclude(&mut self, attempt: Attempt, decision: Decision, parties: Parties) -> Vec<Action> {
        let is_awaited = decision == Decision::Abort;
        if let Some(decided) = self.decided.get(&attempt.txn) {
            let reply = Action::Reply(attempt, Reply::Decided(decided.decision));
            return is_awaited.then_some(reply).into_iter().collect();
        }
        let actions = match self.proposed.contains_key(&attempt.txn) {
            true => Vec::new(),
            false => self.propose(attempt, decision, parties, false, None),
        };
        let proposed = self
            .proposed
            .get_mut(&attempt.txn)
            .expect("it was proposed, now or before");
        proposed.is_awaited |= is_awaited;
        actions
    }

    /// A participant has answered a poll.
    pub fn on_polled(&mut self, attempt: Attempt, from: ShardId, vote: Option<Timestamp>) -> Vec<Action> {
        let Some(poll) = self.polls.get_mut(&attempt.txn) else {
            return Vec::new();
        };
        let Some(decision) = poll.on_answer(from, vote) else {
            return Vec::new();
        };
        let parties = poll.parties.clone();
        self.propose(attempt, decision, parties, false, None)
    }

    fn propose(
        &mut self,
        attempt: Attempt,
        decision: Decision,
        parties: Parties,
        is_marked: bool,
        asked_by: Option<ShardId>,
    ) -> Vec<Action> {
        self.polls.remove(&attempt.txn);
        self.proposed.insert(
            attempt.txn,
            Proposed {
                is_marked,
                asked_by: asked_by.into_iter().collect(),
                is_parallel: parties.is_parallel(),
                is_awaited: false,
            },
        );
        vec![Action::Propose(Logged::Decide(attempt, decision, parties))]
    }

    /// A decision was applied, or found that another one stands.
    pub fn on_decided(
        &mut self,
        attempt: Attempt,
        decision: Decision,
        parties: Parties,
        verdict: OnDecide,
        now_ms: u64,
    ) -> Vec<Action> {
        let (standing, reply) = match verdict {
            OnDecide::Write => (decision, Reply::Decided(decision)),
            OnDecide::Stands(standing) => (standing, Reply::Decided(standing)),
            OnDecide::TooLate => (Decision::Abort, Reply::TooLate),
        };
        let proposed = self.proposed.remove(&attempt.txn).unwrap_or_default();
        self.marked.remove(&attempt.txn);
        let (mut actions, mut tell) = (Vec::new(), proposed.asked_by);
        if parties.is_parallel() {
            // The locks here belong to this shard's vote, and go when that is finished.
            actions.extend(proposed.is_awaited.then_some(Action::Reply(attempt, reply)));
            tell.extend(&parties.participants);
        } else {
            actions.extend([Action::Reply(attempt, reply), Action::Release(attempt.txn)]);
        }
        if verdict == OnDecide::Write {
            let unacknowledged: BTreeSet<ShardId> = parties.participants.into_iter().collect();
            tell.extend(&unacknowledged);
            let resend_at_ms = now_ms + RESEND_AFTER_MS;
            self.decided.insert(
                attempt.txn,
                Decided {
                    attempt,
                    decision,
                    unacknowledged,
                    resend_at_ms,
                },
            );
        }
        let finish = |shard| Action::Send(shard, Message::Finish(attempt, standing, self.shard));
        actions.extend(tell.into_iter().map(finish));
        actions
    }

    /// The coordinator gave up before Decide: nobody will decide COMMIT, and whoever asks makes it ABORT.
    pub fn on_release(&mut self, attempt: Attempt) -> Vec<Action> {
        match self.marked.remove(&attempt.txn) {
            Some(_) => vec![Action::Release(attempt.txn)],
            None => Vec::new(),
        }
    }

    /// A participant has finished.
    pub fn on_acknowledge(&mut self, attempt: Attempt, from: ShardId) -> Vec<Action> {
        if let Some(decided) = self.decided.get_mut(&attempt.txn) {
            decided.unacknowledged.remove(&from);
        }
        Vec::new()
    }

    /// Time passes: tells those again who have not acknowledged, and aborts what nobody comes to decide. `is_coming` tells
    /// of coordinators that are known to live, however slow a large commit or a busy machine makes them.
    pub fn on_tick(&mut self, now_ms: u64, is_coming: impl Fn(TxnId) -> bool) -> Vec<Action> {
        let mut actions = self.abort(|marked| marked.until_ms <= now_ms && !is_coming(marked.attempt.txn));
        for decided in self
            .decided
            .values_mut()
            .filter(|decided| !decided.unacknowledged.is_empty() && decided.resend_at_ms <= now_ms)
        {
            let (attempt, decision) = (decided.attempt, decided.decision);
            let finish = |&to: &ShardId| Action::Send(to, Message::Finish(attempt, decision, self.shard));
            actions.extend(decided.unacknowledged.iter().map(finish));
            decided.resend_at_ms = now_ms + RESEND_AFTER_MS;
        }
        actions
    }

    /// Nobody coordinates these any more, so nobody comes to decide them.
    pub fn on_gone(&mut self, is_gone: impl Fn(TxnId) -> bool) -> Vec<Action> {
        self.abort(|marked| is_gone(marked.attempt.txn))
    }

    /// Decides ABORT of some that are marked.
    fn abort(&mut self, which: impl Fn(&Marked) -> bool) -> Vec<Action> {
        let given_up: Vec<Marked> = self.marked.values().filter(|marked| which(marked)).cloned().collect();
        let mut actions = Vec::new();
        for Marked { attempt, parties, .. } in given_up {
            self.marked.remove(&attempt.txn);
            actions.extend(self.propose(attempt, Decision::Abort, parties, true, None));
        }
        actions
    }

    /// The logged horizon moved: decisions all have acknowledged and nobody may ask for any more go.
    pub fn on_horizon(&mut self, horizon_ms: u64) -> Vec<Action> {
        self.forget(|decided| decided.attempt.started_ms < horizon_ms)
    }

    /// Decisions that all had acknowledged by then need not be known here any more: whoever still asks is told by the log.
    pub fn forget_before(&mut self, before_ms: u64) -> Vec<Action> {
        self.forget(|decided| decided.resend_at_ms < before_ms)
    }

    /// Forgets some of the decisions that all have acknowledged.
    fn forget(&mut self, which: impl Fn(&Decided) -> bool) -> Vec<Action> {
        let is_garbage = |decided: &Decided| decided.unacknowledged.is_empty() && which(decided);
        let garbage: Vec<(Attempt, Decision)> = self
            .decided
            .values()
            .filter(|decided| is_garbage(decided))
            .map(|decided| (decided.attempt, decided.decision))
            .collect();
        for (attempt, _) in &garbage {
            self.decided.remove(&attempt.txn);
        }
        if garbage.is_empty() {
            Vec::new()
        } else {
            vec![Action::Propose(Logged::Forget(garbage))]
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::locks::Incarnation;

    /// An anchor that has marked an attempt and waits for its coordinator.
    fn waiting() -> (Anchor, Attempt) {
        let attempt = Attempt {
            txn: TxnId(7),
            coordinator: Incarnation { node: 1, start: 1 },
            started_ms: 0,
        };
        let parties = Parties {
            anchor: 1,
            participants: vec![2],
        };
        let mut anchor = Anchor::new(1, [], 0);
        anchor.on_mark(attempt, parties, 0, || true);
        (anchor, attempt)
    }

    #[test]
    fn a_slow_coordinator_that_lives_is_waited_for() {
        let (mut anchor, attempt) = waiting();
        assert!(anchor.on_tick(10 * MARK_KEPT_MS, |txn| txn == attempt.txn).is_empty());
        let aborts = anchor.on_tick(10 * MARK_KEPT_MS, |_| false);
        assert!(matches!(
            aborts.as_slice(),
            [Action::Propose(Logged::Decide(_, Decision::Abort, _))]
        ));
    }

    /// Its locks stand as they did: a second Mark must not seal them again.
    #[test]
    fn a_mark_outlives_an_abort_that_could_not_be_proposed() {
        let (mut anchor, attempt) = waiting();
        let parties = anchor.marked[&attempt.txn].parties.clone();
        let marked = anchor.clone();
        assert_eq!(anchor.on_ask(attempt, parties.clone(), 2).len(), 1);
        anchor.on_refused(attempt, parties.clone(), 0);
        assert_eq!(anchor, marked);
        anchor.on_mark(attempt, parties, 0, || panic!("it is marked already"));
    }

    #[test]
    fn a_coordinator_that_is_gone_is_not_waited_for() {
        let (mut anchor, attempt) = waiting();
        assert!(anchor.on_gone(|txn| txn != attempt.txn).is_empty());
        let aborts = anchor.on_gone(|txn| txn == attempt.txn);
        assert!(matches!(
            aborts.as_slice(),
            [Action::Propose(Logged::Decide(_, Decision::Abort, _))]
        ));
    }
}
