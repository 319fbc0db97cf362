//! Machine: what can happen next, and what then is.

use stateright::{Model, Property};
use txn::commit::{Coordinator, Message, ShardId, Timestamp};
use txn::locks::{Decision, Detector, Event, TxnId};

use super::print;
use super::properties;
use super::rules::Rule;
use super::scenario::{Program, Scenario};
use super::shard::{Effects, REPLICAS, Shard};
use super::state::{Packet, Phase, SHARDS, Session, State, attempt, node_of, session_of};

/// Something that can happen.
#[derive(Clone, Debug, PartialEq)]
pub enum Happening {
    /// A transaction asks for its next lock.
    Lock(usize),
    /// A transaction that waited for what it has seen commits.
    Commit(usize),
    /// A snapshot's timestamp is drawn.
    Draw(usize),
    /// A snapshot reads.
    Read(usize),
    /// A message comes.
    Deliver(Packet),
    /// It comes, and will come again.
    Repeat(Packet),
    /// It does not come.
    Lose(Packet),
    /// A coordinator that missed something asks again.
    Resend(usize),
    /// A client goes away.
    Cancel(usize),
    /// A replica stores what its leader has.
    Replicate(ShardId, usize),
    /// A node dies.
    Crash(usize),
    /// It becomes known at a shard.
    Mourn(ShardId, usize),
    /// Another replica leads.
    Change(ShardId, usize),
    /// The log refuses a proposal.
    Reject(ShardId, usize),
    /// The leader learns of it.
    Learn(ShardId),
    /// Deadlines of a shard's leader end.
    Tick(ShardId),
    /// A shard's leader asks whether those who hold something there are still known.
    Watch(ShardId),
    /// A voter asks early.
    AskEarly(ShardId),
    /// Cycles through both shards are broken.
    Detect,
    /// A lock request comes again after its transaction has ended.
    LateLock(usize, usize),
}

impl Happening {
    /// Whether something goes wrong.
    pub fn is_fault(&self) -> bool {
        matches!(
            self,
            Happening::Crash(_)
                | Happening::Change(..)
                | Happening::Reject(..)
                | Happening::Lose(_)
                | Happening::Repeat(_)
                | Happening::Cancel(_)
                | Happening::AskEarly(_)
                | Happening::LateLock(..)
        )
    }
}

impl Model for Scenario {
    type State = State;
    type Action = Happening;

    fn init_states(&self) -> Vec<State> {
        vec![State::new(self)]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Happening>) {
        self.steps_of_sessions(state, actions);
        for packet in &state.network {
            actions.push(Happening::Deliver(packet.clone()));
            if state.left.duplicates > 0 && !packet.stays(self) {
                actions.push(Happening::Repeat(packet.clone()));
            }
            if state.left.losses > 0 {
                actions.push(Happening::Lose(packet.clone()));
            }
        }
        for (at, shard) in state.shards.iter().enumerate() {
            self.steps_of_shard(state, at as ShardId + 1, shard, actions);
        }
        if state.left.crashes > 0 {
            let living = (0..REPLICAS).filter(|&node| state.up[node]);
            actions.extend(living.map(Happening::Crash));
        }
        if self.keeps(Rule::Detection) && !self.is_reduced() {
            actions.push(Happening::Detect);
        }
    }

    fn next_state(&self, before: &State, action: Happening) -> Option<State> {
        let mut state = before.clone();
        self.happen(&mut state, action)?;
        if self.is_reduced() {
            self.hurry(&mut state);
        } else {
            state.forget_answers();
        }
        state.forget_applied();
        state.print = print::of(self, &state);
        (state != *before).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::all()
    }
}

impl Scenario {
    fn steps_of_shard(&self, state: &State, id: ShardId, shard: &Shard, actions: &mut Vec<Happening>) {
        // After the last crash it is the same who follows and who leads next (R7).
        let nodes = if self.is_reduced() && state.left.crashes == 0 {
            1
        } else {
            REPLICAS
        };
        if shard.log_length() > 0 {
            let followers = (0..REPLICAS).filter(|&node| node != shard.leader && state.up[node]);
            let count = if self.is_reduced() { 1 } else { REPLICAS };
            actions.extend(followers.take(count).map(|node| Happening::Replicate(id, node)));
        }
        if state.left.changes > 0 {
            let heirs = (0..REPLICAS).filter(|&node| shard.may_lead(node));
            actions.extend(heirs.take(nodes).map(|node| Happening::Change(id, node)));
        }
        if state.left.rejections > 0 {
            actions.extend((0..shard.log_length()).map(|index| Happening::Reject(id, index)));
        }
        if shard.may_learn() {
            actions.push(Happening::Learn(id));
        }
        if state.faults > 0 {
            actions.push(Happening::Tick(id));
            let unmourned = (0..REPLICAS).filter(|&node| !state.up[node] && !shard.mourned.contains(&(node as u32)));
            actions.extend(unmourned.map(|node| Happening::Mourn(id, node)));
        }
        if state.left.losses < self.faults.losses || state.left.late_locks < self.faults.late_locks {
            actions.push(Happening::Watch(id));
        }
        if state.left.early_questions > 0 {
            actions.push(Happening::AskEarly(id));
        }
    }

    fn happen(&self, state: &mut State, action: Happening) -> Option<()> {
        match action {
            Happening::Lock(at) => self.lock(state, at),
            Happening::Commit(at) => self.try_commit(state, at),
            Happening::Draw(at) => {
                state.timestamp += 1;
                let drawn = Some(state.timestamp);
                state.sessions[at].phase = Phase::Reading { at: drawn, next: 0 };
            }
            Happening::Read(at) => self.read(state, at)?,
            Happening::Deliver(packet) => {
                if !packet.stays(self) {
                    state.network.remove(&packet);
                }
                self.deliver(state, packet);
            }
            Happening::Repeat(packet) => {
                state.left.duplicates -= 1;
                state.faults += 1;
                self.deliver(state, packet);
            }
            Happening::Lose(packet) => {
                state.left.losses -= 1;
                state.faults += 1;
                state.network.remove(&packet);
            }
            Happening::Resend(at) => {
                let sent = state.network.len();
                self.coordinate(state, at, Coordinator::on_timeout);
                if state.network.len() == sent && matches!(state.sessions[at].phase, Phase::Committing(_)) {
                    return None;
                }
            }
            Happening::Cancel(at) => {
                state.left.cancels -= 1;
                state.faults += 1;
                self.coordinate(state, at, Coordinator::on_cancel);
            }
            Happening::Replicate(id, _) if self.is_reduced() => self.replicate(state, id),
            Happening::Replicate(id, node) => self.at_shard(state, id, |shard, effects| {
                shard.replicate(node, self, effects);
            }),
            Happening::Crash(node) => self.crash(state, node)?,
            Happening::Mourn(id, node) => self.at_shard(state, id, |shard, effects| {
                shard.mourn(node as u32, self, effects);
            }),
            Happening::Change(id, node) => {
                state.left.changes -= 1;
                state.faults += 1;
                self.lead(state, id, node);
            }
            Happening::Reject(id, index) => {
                state.left.rejections -= 1;
                state.faults += 1;
                if !state.shard(id).reject(index) {
                    return None;
                }
            }
            Happening::Learn(id) => {
                // By then deadlines have ended again: what was asked of the cores that are gone is asked anew.
                state.faults += 1;
                self.at_shard(state, id, |shard, effects| shard.learn(self, effects));
            }
            Happening::Tick(id) => self.tick(state, id, false)?,
            Happening::Watch(id) => {
                let over: Vec<bool> = state.sessions.iter().map(Session::is_over).collect();
                self.at_shard(state, id, |shard, effects| {
                    shard.watch(|txn| over[session_of(txn)], effects);
                });
            }
            Happening::AskEarly(id) => {
                state.left.early_questions -= 1;
                state.faults += 1;
                self.tick(state, id, true)?;
            }
            Happening::Detect => self.detect(state)?,
            Happening::LateLock(at, access) => {
                state.left.late_locks -= 1;
                let access = self.programs[at].accesses()[access];
                self.at_shard(state, access.shard, |shard, effects| {
                    shard.request(attempt(at), None, access.lock(), effects);
                });
            }
        }
        Some(())
    }

    // ---- messages and shards ----

    /// A message comes.
    pub fn deliver(&self, state: &mut State, packet: Packet) {
        match packet {
            Packet::ToCoordinator(attempt, reply) => {
                self.coordinate(state, session_of(attempt.txn), |coordinator| {
                    coordinator.on_reply(reply)
                });
            }
            Packet::OnePhase(id, attempt) => {
                let payload = state.payload(self, attempt.txn, id);
                let mut timestamp: Timestamp = state.timestamp;
                self.at_shard(state, id, |shard, effects| {
                    shard.commit_one_phase(attempt, payload, &mut timestamp, self, effects);
                });
                state.timestamp = timestamp;
            }
            Packet::ToShard(id, message) => {
                let payload = state.payload(self, message.attempt().txn, id);
                let (newest, mut oracle) = (state.newest_snapshot(), state.timestamp);
                let mut effects = Effects::default();
                state
                    .shard(id)
                    .deliver(message, payload, (newest, &mut oracle), self, &mut effects);
                state.timestamp = oracle;
                self.settle(state, effects);
            }
        }
    }

    /// Calls a shard, and does what comes of it.
    pub fn at_shard(&self, state: &mut State, id: ShardId, call: impl FnOnce(&mut Shard, &mut Effects)) {
        let mut effects = Effects::default();
        call(state.shard(id), &mut effects);
        self.settle(state, effects);
    }

    /// Sends what is to be sent, and tells transactions what became of their waits.
    pub fn settle(&self, state: &mut State, effects: Effects) {
        state.network.extend(effects.packets);
        for event in effects.events {
            match event {
                Event::Granted { txn, .. } => self.granted(state, session_of(txn)),
                Event::Aborted { txn, .. } => self.abort(state, session_of(txn)),
                Event::Escalated { .. } => {}
            }
        }
    }

    /// Deadlines end at a shard's leader. `None` if none was overdue.
    pub fn tick(&self, state: &mut State, id: ShardId, early: bool) -> Option<()> {
        if !self.keeps(Rule::AskAgain) {
            return None;
        }
        let now_ms = state.now_ms();
        let sessions = state.sessions.clone();
        let is_coming = |txn: TxnId| matches!(sessions[session_of(txn)].phase, Phase::Committing(_));
        let log_length = state.shards[id as usize - 1].log_length();
        let effects = state.shard(id).tick(now_ms, is_coming, early, self);
        let says = effects.packets.iter().any(|packet| !state.network.contains(packet));
        let does = says || !effects.events.is_empty() || state.shards[id as usize - 1].log_length() > log_length;
        self.settle(state, effects);
        does.then_some(())
    }

    // ---- faults ----

    fn crash(&self, state: &mut State, node: usize) -> Option<()> {
        state.left.crashes -= 1;
        state.faults += 1;
        state.up[node] = false;
        for at in 0..state.sessions.len() {
            let has_ended = matches!(state.sessions[at].phase, Phase::Ended);
            if node_of(at) == node && !has_ended {
                state.sessions[at].phase = Phase::Dead;
            }
        }
        for id in 1..=SHARDS as ShardId {
            let epoch = state.shards[id as usize - 1].epoch;
            if !state.shard(id).lose_node(node, self) {
                return None;
            }
            self.tell_lost(state, id, epoch);
        }
        Some(())
    }

    fn lead(&self, state: &mut State, id: ShardId, node: usize) {
        let epoch = state.shards[id as usize - 1].epoch;
        state.shard(id).lead(node, self);
        self.tell_lost(state, id, epoch);
    }

    /// Who waited at a leader that is gone hears that its locks are lost; who only holds some there finds out when it needs them.
    fn tell_lost(&self, state: &mut State, id: ShardId, epoch: txn::locks::Epoch) {
        if state.shards[id as usize - 1].epoch == epoch {
            return;
        }
        if self.is_reduced() {
            self.hear_acknowledgements(state, id);
        }
        for at in 0..state.sessions.len() {
            if let Phase::Locking { next, waits: true } = state.sessions[at].phase
                && self.programs[at].accesses()[next].shard == id
            {
                self.abort(state, at);
            }
        }
    }

    /// Looks for cycles through both shards, and breaks them. `None` if there is none.
    pub fn detect(&self, state: &mut State) -> Option<()> {
        let mut detector = Detector::default();
        for (at, shard) in state.shards.iter().enumerate() {
            let edges = shard.locks.table().edges();
            for edge in &edges {
                detector.set_priority(edge.waiter, edge.waiter.0);
            }
            detector.add(at as u32 + 1, edges);
        }
        let decisions = detector.decide();
        if decisions.is_empty() {
            return None;
        }
        for decision in decisions {
            match decision {
                Decision::Overtake { shard, waiter, passed } => self.at_shard(state, shard, |shard, effects| {
                    shard.change_locks(effects, |table| table.overtake(waiter, passed, &()));
                }),
                Decision::Abort { txn, cycle } => {
                    let reason = txn::locks::AbortReason::Deadlock(cycle);
                    for id in 1..=SHARDS as ShardId {
                        let reason = reason.clone();
                        self.at_shard(state, id, |shard, effects| {
                            shard.change_locks(effects, |table| table.abort_waiting(txn, reason, &()));
                        });
                    }
                }
            }
        }
        Some(())
    }

    /// Whether something of a kind can still happen.
    pub fn goes_on(&self, state: &State, is_meant: impl Fn(&Happening) -> bool) -> bool {
        let mut actions = Vec::new();
        self.actions(state, &mut actions);
        // Faults do not count: nothing may wait for one.
        let mut orderly = actions
            .into_iter()
            .filter(|action| !action.is_fault() && is_meant(action));
        orderly.any(|action| self.next_state(state, action).is_some())
    }

    /// Whether a transaction reads at a timestamp.
    pub fn is_snapshot(&self, at: usize) -> bool {
        matches!(self.programs[at], Program::Snapshot(_))
    }
}

impl State {
    /// Answers nobody waits for any more are as good as lost, and so are questions only they would answer.
    fn forget_answers(&mut self) {
        let sessions = &self.sessions;
        let is_awaited = |txn: TxnId| matches!(sessions[session_of(txn)].phase, Phase::Committing(_));
        self.network.retain(|packet| match packet {
            Packet::ToCoordinator(attempt, _) => is_awaited(attempt.txn),
            Packet::ToShard(_, Message::Confirm(attempt)) => is_awaited(attempt.txn),
            Packet::ToShard(..) | Packet::OnePhase(..) => true,
        });
    }

    /// What somebody has seen of others and is applied by now stays, and need not be waited for.
    fn forget_applied(&mut self) {
        let shards = &self.shards;
        for session in &mut self.sessions {
            session.seen_proposals.retain(|&(shard, epoch, sequence)| {
                shards[shard as usize - 1].is_applied(epoch, sequence) != Some(true)
            });
        }
    }
}
