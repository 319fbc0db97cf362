//! Sessions: what transactions do on the nodes that coordinate them.

use txn::commit::{Answer, Coordinator, Message, Plan, ShardId, Task};
use txn::locks::Outcome;

use super::machine::Happening;
use super::rules::Rule;
use super::scenario::Scenario;
use super::shard::Effects;
use super::state::{Packet, Phase, SHARDS, State, attempt};

impl Scenario {
    /// What sessions can do next.
    pub fn steps_of_sessions(&self, state: &State, actions: &mut Vec<Happening>) {
        for (at, session) in state.sessions.iter().enumerate() {
            let count = self.programs[at].accesses().len();
            match &session.phase {
                Phase::Locking { next, waits: false } if *next < count => actions.push(Happening::Lock(at)),
                Phase::Locking { waits: false, .. } if !self.is_reduced() => actions.push(Happening::Commit(at)),
                Phase::Reading { at: None, .. } => actions.push(Happening::Draw(at)),
                Phase::Reading { .. } => actions.push(Happening::Read(at)),
                Phase::Committing(_) => {
                    if state.left.cancels > 0 {
                        actions.push(Happening::Cancel(at));
                    }
                    if state.left.losses < self.faults.losses {
                        actions.push(Happening::Resend(at));
                    }
                }
                Phase::Ended if session.answer == Some(Answer::Aborted) && state.left.late_locks > 0 => {
                    actions.extend((0..count).map(|access| Happening::LateLock(at, access)));
                }
                Phase::Locking { .. } | Phase::Ended | Phase::Dead => {}
            }
        }
    }

    /// Asks for the next lock.
    pub fn lock(&self, state: &mut State, at: usize) {
        let Phase::Locking { next, .. } = state.sessions[at].phase else {
            return;
        };
        let access = self.programs[at].accesses()[next];
        let epoch = state.sessions[at].epochs[access.shard as usize - 1].filter(|_| self.keeps(Rule::Epoch));
        let mut effects = Effects::default();
        let outcome = state
            .shard(access.shard)
            .request(attempt(at), epoch, access.lock(), &mut effects);
        match outcome {
            Outcome::Granted { .. } => self.granted(state, at),
            Outcome::Queued(_) => state.sessions[at].phase = Phase::Locking { next, waits: true },
            Outcome::Refused(_) => self.abort(state, at),
        }
        self.settle(state, effects);
    }

    /// A lock is held: what is there is read, and after the last one COMMIT begins.
    pub fn granted(&self, state: &mut State, at: usize) {
        let Phase::Locking { next, .. } = state.sessions[at].phase else {
            return;
        };
        let access = self.programs[at].accesses()[next];
        let shard = &state.shards[access.shard as usize - 1];
        let (epoch, (list, proposal)) = (shard.epoch, shard.read_newest(access.place));
        let session = &mut state.sessions[at];
        session.epochs[access.shard as usize - 1].get_or_insert(epoch);
        session.seen.push(list);
        session
            .seen_proposals
            .extend(proposal.map(|sequence| (access.shard, epoch, sequence)));
        session.phase = Phase::Locking {
            next: next + 1,
            waits: false,
        };
        if next + 1 == self.programs[at].accesses().len() {
            self.try_commit(state, at);
        }
    }

    /// COMMIT, if what was seen of others is there to stay.
    pub fn try_commit(&self, state: &mut State, at: usize) {
        if self.keeps(Rule::SeenIsApplied) {
            // A commit in one phase lies behind what it has seen in the same log, and is lost with it (T4).
            let (written, readers) = self.programs[at].shards();
            let alone = written
                .first()
                .copied()
                .filter(|_| written.len() == 1 && readers.is_empty());
            let applied = |(shard, epoch, sequence): &(ShardId, _, u64)| {
                state.shards[*shard as usize - 1].is_applied(*epoch, *sequence)
            };
            let seen_elsewhere = state.sessions[at]
                .seen_proposals
                .iter()
                .filter(|(shard, ..)| Some(*shard) != alone);
            let seen: Vec<Option<bool>> = seen_elsewhere.map(applied).collect();
            if seen.contains(&None) {
                return self.abort(state, at);
            }
            if seen.contains(&Some(false)) {
                return;
            }
        }
        let (written, readers) = self.programs[at].shards();
        let plan = Plan {
            written,
            readers,
            confirm: self.keeps(Rule::Confirm),
            is_parallel: self.is_parallel,
        };
        if !self.keeps(Rule::MarkThenDraw) {
            state.timestamp += 1;
            state.sessions[at].drawn = Some(state.timestamp);
        }
        let (coordinator, tasks) = Coordinator::begin(attempt(at), plan);
        state.sessions[at].phase = Phase::Committing(coordinator);
        state.sessions[at].seen_proposals.clear();
        self.perform(state, at, tasks);
    }

    /// A transaction fails before COMMIT: it gives back what it holds.
    pub fn abort(&self, state: &mut State, at: usize) {
        if !matches!(state.sessions[at].phase, Phase::Locking { .. }) {
            return;
        }
        state.sessions[at].phase = Phase::Ended;
        state.sessions[at].answer = Some(Answer::Aborted);
        self.release_everywhere(state, at);
    }

    fn release_everywhere(&self, state: &mut State, at: usize) {
        for shard in 1..=SHARDS as ShardId {
            let is_used = |access: &super::scenario::Access| access.shard == shard;
            if self.programs[at].accesses().iter().any(is_used) {
                state
                    .network
                    .insert(Packet::ToShard(shard, Message::Release(attempt(at))));
            }
        }
    }

    /// A snapshot reads its next path, unless it has to wait.
    pub fn read(&self, state: &mut State, at: usize) -> Option<()> {
        let Phase::Reading {
            at: Some(timestamp),
            next,
        } = state.sessions[at].phase
        else {
            return None;
        };
        let access = self.programs[at].accesses()[next];
        let list = state.shards[access.shard as usize - 1].read_snapshot(access.place, timestamp, self)?;
        let session = &mut state.sessions[at];
        session.seen.push(list);
        session.drawn = Some(timestamp);
        session.phase = if next + 1 == self.programs[at].accesses().len() {
            session.answer = Some(Answer::Committed(0));
            Phase::Ended
        } else {
            Phase::Reading {
                at: Some(timestamp),
                next: next + 1,
            }
        };
        Some(())
    }

    /// Calls a coordinator, if the transaction has one.
    pub fn coordinate(&self, state: &mut State, at: usize, call: impl FnOnce(&mut Coordinator) -> Vec<Task>) {
        if let Phase::Committing(coordinator) = &mut state.sessions[at].phase {
            let tasks = call(coordinator);
            self.perform(state, at, tasks);
        }
    }

    /// Does what a coordinator wants done.
    pub fn perform(&self, state: &mut State, at: usize, tasks: Vec<Task>) {
        for task in tasks {
            match task {
                Task::Send(to, message) => {
                    self.forget_questions(state, attempt(at).txn, &message);
                    state.network.insert(Packet::ToShard(to, message));
                }
                Task::CommitOnePhase(to, attempt) => {
                    state.network.insert(Packet::OnePhase(to, attempt));
                }
                Task::Draw => {
                    let drawn = match state.sessions[at].drawn {
                        Some(drawn) => drawn,
                        None => {
                            state.timestamp += 1;
                            state.timestamp
                        }
                    };
                    self.coordinate(state, at, |coordinator| coordinator.on_drawn(drawn));
                }
                Task::Answer(answer) => {
                    state.sessions[at].answer = Some(answer);
                    state.sessions[at].phase = Phase::Ended;
                    // What it holds without having voted is its own to give back.
                    if answer != Answer::Unknown {
                        self.release_everywhere(state, at);
                    }
                }
            }
        }
    }
}
