//! Reductions: why crash, change of a leader, loss and repetition can be explored together, though each of them multiplies
//! the states.
//!
//! A step is *taken at once*, as part of the step that made it possible, if whatever could come between leads nowhere that is
//! not come to anyhow. In a scenario that is [`reduced`](Scenario::reduced):
//!
//! R1  *Messages may come as often as they like.* What is on its way stays there until nothing can come of it. So a message
//!     that is late, repeated, or never comes is no step and no fault: each state is also the one in which they did not
//!     come yet. What loss can do beyond that is to end everything; [`Scenario::outlives_loss`] asks in each state whether the
//!     rest goes on when all that is on its way is lost.
//! R2  *Answers come at once.* An answer that is late is the answer to a question that came late, and one that is lost is asked
//!     for again. A coordinator that died before its answer left less on its way than one that had it, and what is on its
//!     way need not come.
//! R3  *Release and Acknowledge come at once, the dead are known at once, cycles are broken at once, who waits only for its turn to
//!     commit does so at once.* Meanwhile others can only wait. What comes late of the dead is there as what came before
//!     they died.
//! R4  *Votes and ABORT are applied as they are proposed.* They hand no lock over, so nobody builds on them before. Lost with
//!     a leader they leave what there is when their message has not come; whatever lies before them in the log is as if it had
//!     been applied before. COMMIT, which hands locks over when it is proposed (T4), is proposed and applied in two steps.
//! R5  *Followers catch up at once.* That one lags only keeps it from becoming leader; another one can.
//! R6  *After the last fault* logs are applied at once, and a transaction whose locks all stand commits at once: nobody can
//!     take them from it, and nobody sees what it does before it gives them back. Not while a snapshot can still be read, and
//!     not where rows are consolidated, because both look at what is under locks.
//! R7  *States count as one if they differ in what means nothing* ([`super::print`]), or in messages of which nothing can come.
//!
//! None of this is taken for granted: `explored` compares what reduced scenarios come to with what whole ones do, and finds
//! each rule that is switched off.

use txn::commit::{Decision, Message, ShardId};
use txn::locks::TxnId;

use super::rules::Rule;
use super::scenario::{Faults, Reductions, Scenario, Use};
use super::shard::REPLICAS;
use super::state::{Packet, Phase, SHARDS, State, session_of};

impl Scenario {
    /// Takes all steps that are taken at once.
    pub fn hurry(&self, state: &mut State) {
        while self.hurry_answer(state) || self.hurry_commit(state) || self.hurry_shard(state) || self.hurry_calm(state)
        {
        }
        let spent: Vec<Packet> = state
            .network
            .iter()
            .filter(|packet| self.is_spent(state, packet))
            .cloned()
            .collect();
        for packet in spent {
            state.network.remove(&packet);
        }
    }

    /// R2, R3.
    fn hurry_answer(&self, state: &mut State) -> bool {
        let is_hurried = |packet: &&Packet| !packet.stays(self);
        let Some(packet) = state.network.iter().find(is_hurried).cloned() else {
            return false;
        };
        state.network.remove(&packet);
        self.deliver(state, packet);
        true
    }

    /// R3: those whose last lock is granted, once what they saw is applied.
    fn hurry_commit(&self, state: &mut State) -> bool {
        (0..state.sessions.len()).any(|at| {
            let is_ready = |phase: &Phase| {
                let count = self.programs[at].accesses().len();
                matches!(phase, Phase::Locking { next, waits: false } if *next == count)
            };
            if !is_ready(&state.sessions[at].phase) {
                return false;
            }
            self.try_commit(state, at);
            !is_ready(&state.sessions[at].phase)
        })
    }

    /// R3 to R6, of each shard.
    fn hurry_shard(&self, state: &mut State) -> bool {
        let is_calm = self.is_calm(state);
        for id in 1..=SHARDS as ShardId {
            let shard = &state.shards[id as usize - 1];
            let unmourned = (0..REPLICAS).find(|&node| !state.up[node] && !shard.mourned.contains(&(node as u32)));
            if let Some(node) = unmourned {
                self.at_shard(state, id, |shard, effects| shard.mourn(node as u32, self, effects));
                return true;
            }
            let is_quiet =
                self.reductions == Reductions::All && state.left.rejections == 0 && shard.has_quiet_command();
            if is_quiet || (is_calm && shard.log_length() > 0) {
                self.replicate(state, id);
                return true;
            }
        }
        let waits = state
            .sessions
            .iter()
            .any(|session| matches!(session.phase, Phase::Locking { waits: true, .. }));
        waits && self.keeps(Rule::Detection) && self.detect(state).is_some()
    }

    /// One of the living followers stores all, so that it is applied, and the other one soon after (R5).
    pub fn replicate(&self, state: &mut State, id: ShardId) {
        let leader = state.shards[id as usize - 1].leader;
        let follower = (0..REPLICAS).find(|&node| node != leader && state.up[node]);
        self.at_shard(state, id, |shard, effects| {
            if let Some(follower) = follower {
                shard.replicate(follower, self, effects);
                shard.catch_up();
            }
        });
    }

    /// R6: whether nothing can go wrong any more, and nobody looks at what is under locks.
    fn is_calm(&self, state: &State) -> bool {
        let folds = |access: &super::scenario::Access| access.what == Use::AppendAndFold;
        let reads = |phase: &Phase| matches!(phase, Phase::Reading { .. });
        self.reductions == Reductions::All
            && state.left == Faults::NONE
            && !state.shards.iter().any(|shard| shard.has_lost())
            && !self.programs.iter().any(|program| program.accesses().iter().any(folds))
            && !state.sessions.iter().any(|session| reads(&session.phase))
    }

    /// R6.
    fn hurry_calm(&self, state: &mut State) -> bool {
        if !self.is_calm(state) {
            return false;
        }
        let is_certain = |packet: &&Packet| match packet {
            Packet::ToShard(_, Message::Finish(_, Decision::Commit(_), _)) => true,
            Packet::ToShard(
                _,
                Message::Finish(..)
                | Message::Ask(..)
                | Message::Acknowledge(..)
                | Message::Release(..)
                | Message::Conclude(..)
                | Message::Poll(..)
                | Message::Polled(..),
            ) => false,
            // A poll may still overtake it.
            Packet::ToShard(_, Message::Prepare(_, parties)) if parties.is_parallel() => false,
            Packet::ToShard(..) | Packet::OnePhase(..) => self.stands(state, packet.attempt().txn),
            Packet::ToCoordinator(..) => false,
        };
        let Some(packet) = state.network.iter().find(is_certain).cloned() else {
            return false;
        };
        state.network.remove(&packet);
        self.deliver(state, packet);
        true
    }

    /// Whether a transaction's coordinator lives and all its locks stand.
    fn stands(&self, state: &State, txn: TxnId) -> bool {
        let session = &state.sessions[session_of(txn)];
        let mut accesses = self.programs[session_of(txn)].accesses().iter();
        matches!(session.phase, Phase::Committing(_))
            && accesses.all(|access| {
                let at = access.shard as usize - 1;
                state.shards[at].stands(txn, session.epochs[at])
            })
    }

    /// R7: whether nothing can come of a message any more, now or later.
    fn is_spent(&self, state: &State, packet: &Packet) -> bool {
        let txn = packet.attempt().txn;
        let shard = |id: &ShardId| &state.shards[*id as usize - 1];
        // Its locks are gone and cannot come back: whatever wants a vote of it is refused, and nobody hears that.
        let is_refused = |id: &ShardId| {
            let is_over = state.sessions[session_of(txn)].is_over();
            is_over && self.keeps(Rule::Epoch) && state.left.late_locks == 0 && !shard(id).concerns(txn)
        };
        match packet {
            Packet::ToShard(id, Message::Mark(..)) | Packet::OnePhase(id, _) => {
                shard(id).decision(txn).is_some() || is_refused(id)
            }
            // The coordinator of a parallel commit learns of an ABORT by the refusal.
            Packet::ToShard(id, Message::Prepare(_, parties)) if parties.is_parallel() => is_refused(id),
            Packet::ToShard(id, Message::Prepare(..)) => shard(id).has_finished(txn, Decision::Abort) || is_refused(id),
            Packet::ToShard(_, Message::Confirm(_)) => state.sessions[session_of(txn)].is_over(),
            // The anchor's first decision stands, and it has told all participants.
            Packet::ToShard(id, Message::Decide(..) | Message::Ask(..)) => shard(id).decision(txn).is_some(),
            Packet::ToShard(id, Message::Conclude(..)) => {
                shard(id).decision(txn).is_some() && state.sessions[session_of(txn)].is_over()
            }
            Packet::ToShard(_, Message::Poll(_, anchor)) => shard(anchor).decision(txn).is_some(),
            Packet::ToShard(id, Message::Finish(_, decision, _)) => shard(id).has_finished(txn, *decision),
            Packet::ToShard(_, Message::Acknowledge(..) | Message::Release(_) | Message::Polled(..))
            | Packet::ToCoordinator(..) => false,
        }
    }

    /// R7: a coordinator has all votes, or has asked for the decision: the answers to what it asked before change nothing.
    pub fn forget_questions(&self, state: &mut State, txn: TxnId, next: &Message) {
        let is_answered = |packet: &Packet| match packet {
            Packet::ToShard(_, Message::Prepare(..) | Message::Mark(..)) => true,
            Packet::ToShard(_, Message::Confirm(_)) => matches!(next, Message::Decide(..)),
            Packet::ToShard(..) | Packet::OnePhase(..) | Packet::ToCoordinator(..) => false,
        };
        if self.is_reduced() && matches!(next, Message::Confirm(_) | Message::Decide(..)) {
            state
                .network
                .retain(|packet| packet.attempt().txn != txn || !is_answered(packet));
        }
    }

    /// A new leader tells participants their decisions again, until they acknowledge: those that have finished do so at once (R3).
    pub fn hear_acknowledgements(&self, state: &mut State, anchor: ShardId) {
        let decisions = state.shards[anchor as usize - 1].durable.decisions.values().cloned();
        for (attempt, decision, parties) in decisions.collect::<Vec<_>>() {
            for id in parties.participants {
                if state.shards[id as usize - 1].has_finished(attempt.txn, decision) {
                    state.shard(anchor).hear_acknowledgement(attempt, id);
                }
            }
        }
    }

    /// R1: whether the rest goes on, or is over, when all that is on its way is lost and only deadlines are left.
    pub fn outlives_loss(&self, state: &State) -> bool {
        let mut state = state.clone();
        state.network.clear();
        state.faults += 1;
        for at in 0..state.sessions.len() {
            if let Phase::Committing(coordinator) = &state.sessions[at].phase {
                let tasks = coordinator.clone().on_timeout();
                self.perform(&mut state, at, tasks);
            }
        }
        for id in 1..=SHARDS as ShardId {
            // `None`: nothing was overdue there.
            let _ = self.tick(&mut state, id, false);
        }
        self.hurry(&mut state);
        state.print = super::print::of(self, &state);
        state.has_ended() || self.goes_on(&state, |_| true)
    }
}
