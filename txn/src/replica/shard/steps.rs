//! Steps of commits over several shards: messages in, proposals and answers out.
//!
//! What to do is decided by the cores in [`crate::commit`]; here it is done: locks are sealed, writes marked, commands
//! proposed, and what goes to others is collected while the mutex is held and carried out after.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use ahash::HashSet;
use bytes::Bytes;
use futures::FutureExt;

use super::wakeups::Wakeups;
use super::{Core, Shard};
use crate::TxnError;
use crate::commit::record::{OnDecide, OnPrepare};
use crate::commit::{Action, Attempt, Logged, Message, Reply};
use crate::coordinator::laps::Laps;
use crate::locks::TxnId;
use crate::replica::command::{Body, Decision, Epoch, Outcome, Step, TransactionId, Writes};
use crate::routing::placement::ShardId;
use crate::timestamp::oracle::clock_ms;

/// What a coordinator sends along with a message.
#[derive(Clone, Default)]
pub(crate) struct Payload {
    /// The transaction's writes on this shard.
    pub(crate) writes: Writes,
    /// Epoch of its locks here, if it has any.
    pub(crate) epoch: Option<Epoch>,
}

/// What follows a message or an applied command, once the mutex is released.
#[derive(Default)]
pub(crate) struct Effects {
    wakeups: Vec<Wakeups>,
    replies: Vec<(TxnId, Reply)>,
    messages: Vec<(ShardId, Message)>,
    refused: Option<TxnError>,
}

impl Effects {
    /// Gives back a transaction's locks; those who get them are woken with the rest.
    pub(super) fn release(&mut self, shard: &Shard, core: &mut Core, id: TransactionId) {
        self.wakeups.push(shard.release_locks(core, id));
    }

    /// The shard was split: its locks fall.
    pub(super) fn leave(&mut self, shard: &Shard, core: &mut Core) {
        self.wakeups.push(shard.leave(core));
    }

    /// Wakes, answers and sends.
    pub(super) fn carry_out(self, shard: &Shard) {
        for wakeups in self.wakeups {
            wakeups.wake(&shard.live);
        }
        for (txn, reply) in self.replies {
            shard.live.reply(txn, reply);
        }
        for (to, message) in self.messages {
            match shard.live.shard(to) {
                // Between shards nothing is refused for want of space: these messages finish what was decided.
                Some(other) => drop(other.deliver(message, Payload::default())),
                None => shard.live.remote.send(to, message),
            }
        }
    }
}

impl Shard {
    /// Takes a message of a coordinator or of another shard.
    ///
    /// # Errors
    /// Why a vote was refused here, if not for lost locks: the coordinator hears of the refusal by its reply.
    pub(crate) fn deliver(self: &Arc<Self>, message: Message, payload: Payload) -> Result<(), TxnError> {
        let mut effects = Effects::default();
        {
            let mut core = self.core();
            // A leader that leads no more answers nothing: what it says might not be what the next one does.
            core.check_leads()?;
            self.on_message(&mut core, message, payload, &mut effects);
        }
        let refused = effects.refused.take();
        effects.carry_out(self);
        refused.map_or(Ok(()), Err)
    }

    fn on_message(self: &Arc<Self>, core: &mut Core, message: Message, payload: Payload, effects: &mut Effects) {
        let now_ms = clock_ms();
        let is_outdated = self.is_outdated(core, &payload.writes);
        if is_outdated {
            effects.refused = Some(super::commit::table_changed());
        }
        let is_elsewhere = self.live.remote.is_elsewhere(message.attempt().txn.0);
        // It comes late, or its coordinator counted as dead.
        let has_ended = core.locks.ended.contains(message.attempt().txn.0);
        let stands = core.check_epoch(payload.epoch).is_ok() && !is_outdated && !has_ended;
        let may_begin = stands && !core.is_settling;
        match message {
            Message::Prepare(attempt, parties) => {
                let mut sealed = Bytes::new();
                let Core {
                    locks,
                    pending,
                    participant,
                    ..
                } = core;
                let actions = participant.on_prepare(attempt, parties, || {
                    if !may_begin {
                        return false;
                    }
                    let Ok(of_locks) = locks.seal(attempt.txn.0) else {
                        return false;
                    };
                    sealed = of_locks;
                    pending.mark(attempt.txn.0, self.timestamps.newest(), &payload.writes);
                    true
                });
                self.perform(core, actions, payload.writes, sealed, effects);
            }
            Message::Mark(attempt, parties) => {
                let Core {
                    locks, pending, anchor, ..
                } = core;
                let actions = anchor.on_mark(attempt, parties, now_ms, || {
                    let is_sealed = may_begin && locks.seal(attempt.txn.0).is_ok();
                    if is_sealed {
                        pending.mark(attempt.txn.0, self.timestamps.newest(), &payload.writes);
                    }
                    is_sealed
                });
                self.perform(core, actions, Writes::default(), Bytes::new(), effects);
            }
            Message::Confirm(attempt) => {
                let confirmed = stands && self.has_lease();
                effects
                    .replies
                    .push((attempt.txn, Reply::Confirmed(self.id, confirmed)));
            }
            Message::Decide(attempt, timestamp, parties) => {
                let actions = core.anchor.on_decide(attempt, timestamp, parties);
                self.perform(core, actions, payload.writes, Bytes::new(), effects);
            }
            Message::Finish(attempt, decision, anchor) => {
                if is_elsewhere {
                    core.locks.ended.insert(attempt.txn.0);
                }
                let mut actions = core.participant.on_finish(attempt, decision, anchor);
                // Who knows of no vote says at once that it has finished. If another one leads by now, that one may have the vote.
                actions.retain(|action| !matches!(action, Action::Send(..)) || self.has_lease());
                self.perform(core, actions, Writes::default(), Bytes::new(), effects);
            }
            Message::Ask(attempt, parties, from) => {
                tracing::debug!(shard = self.id, txn = attempt.txn.0, from, "recovery asks");
                let actions = core.anchor.on_ask(attempt, parties, from);
                self.perform(core, actions, Writes::default(), Bytes::new(), effects);
            }
            Message::Conclude(attempt, decision, parties) => {
                let actions = core.anchor.on_conclude(attempt, decision, parties);
                self.perform(core, actions, Writes::default(), Bytes::new(), effects);
            }
            Message::Poll(attempt, anchor) => {
                let actions = core.participant.on_poll(attempt, anchor);
                self.perform(core, actions, Writes::default(), Bytes::new(), effects);
            }
            Message::Polled(attempt, from, vote) => {
                let actions = core.anchor.on_polled(attempt, from, vote);
                self.perform(core, actions, Writes::default(), Bytes::new(), effects);
            }
            Message::Acknowledge(attempt, from) => {
                let actions = core.anchor.on_acknowledge(attempt, from);
                self.perform(core, actions, Writes::default(), Bytes::new(), effects);
            }
            Message::Release(attempt) => {
                if is_elsewhere {
                    core.locks.ended.insert(attempt.txn.0);
                }
                if core.pending.contains(attempt.txn.0) {
                    let actions = core.anchor.on_release(attempt);
                    self.perform(core, actions, Writes::default(), Bytes::new(), effects);
                } else {
                    effects.wakeups.push(self.release_locks(core, attempt.txn.0));
                }
            }
        }
    }

    /// Tells the cores what apply made of a body.
    pub(super) fn on_outcome(self: &Arc<Self>, core: &mut Core, outcome: Outcome, effects: &mut Effects) {
        let actions = match outcome {
            Outcome::Done => return,
            Outcome::Prepared(attempt, verdict) => {
                tracing::debug!(shard = self.id, txn = attempt.txn.0, ?verdict, "prepared");
                if verdict == OnPrepare::Refuse {
                    // Its locks go now, so a repeated Prepare must not find the way open.
                    core.locks.ended.insert(attempt.txn.0);
                }
                core.participant.on_prepared(attempt, verdict, clock_ms())
            }
            Outcome::Decided(attempt, decision, parties, verdict) => {
                tracing::debug!(shard = self.id, txn = attempt.txn.0, ?decision, ?verdict, "decided");
                core.anchor.on_decided(attempt, decision, parties, verdict, clock_ms())
            }
            Outcome::Finished(attempt) => {
                tracing::debug!(shard = self.id, txn = attempt.txn.0, "finished");
                if let Some(mut laps) = core.finishing.remove(&attempt.txn) {
                    laps.lap(self.id, "finish");
                }
                core.participant.on_finished(attempt)
            }
            Outcome::Horizon(horizon_ms) => core.anchor.on_horizon(horizon_ms),
        };
        self.perform(core, actions, Writes::default(), Bytes::new(), effects);
    }

    fn perform(
        self: &Arc<Self>,
        core: &mut Core,
        actions: Vec<Action>,
        mut writes: Writes,
        locks: Bytes,
        effects: &mut Effects,
    ) {
        for action in actions {
            match action {
                Action::Propose(logged) => {
                    let writes = std::mem::take(&mut writes);
                    self.log(
                        core,
                        Step {
                            logged,
                            writes,
                            locks: locks.clone(),
                            may_fold: false,
                        },
                        effects,
                    );
                }
                Action::Draw(attempt) => {
                    self.draw_for_vote(core, attempt, std::mem::take(&mut writes), locks.clone(), effects)
                }
                Action::Reply(attempt, reply) => effects.replies.push((attempt.txn, reply)),
                Action::Send(to, message) => effects.messages.push((to, message)),
                Action::Release(txn) => {
                    core.pending.remove_unproposed(txn.0);
                    effects.wakeups.push(self.release_locks(core, txn.0));
                }
            }
        }
    }

    /// Draws the timestamp of a vote for a parallel commit, and proposes the vote.
    fn draw_for_vote(
        self: &Arc<Self>,
        core: &mut Core,
        attempt: Attempt,
        writes: Writes,
        locks: Bytes,
        effects: &mut Effects,
    ) {
        // Now, while the reason can still go back to the coordinator with the answer.
        if let Err(error) = self.check_space_to_vote(&writes) {
            effects.refused = Some(error);
            core.locks.ended.insert(attempt.txn.0);
            let actions = core.participant.on_drawn(attempt, None);
            return self.perform(core, actions, writes, locks, effects);
        }
        if let Some(timestamp) = self.timestamps.draw_at_once() {
            let actions = core.participant.on_drawn(attempt, Some(timestamp));
            return self.perform(core, actions, writes, locks, effects);
        }
        let (shard, epoch) = (self.clone(), core.epoch);
        self.live.remote.later(|node| async move {
            let timestamp = node.draw().boxed().await.ok();
            shard.await_lease().await;
            let mut effects = Effects::default();
            {
                let mut core = shard.core();
                if core.epoch != epoch {
                    return;
                }
                if timestamp.is_none() {
                    core.locks.ended.insert(attempt.txn.0);
                }
                let actions = core.participant.on_drawn(attempt, timestamp);
                shard.perform(&mut core, actions, writes, locks, &mut effects);
            }
            effects.carry_out(&shard);
        });
    }

    /// Proposes a step. Once a commit is proposed, locked reads see it and its locks pass on (T4).
    fn log(self: &Arc<Self>, core: &mut Core, mut step: Step, effects: &mut Effects) {
        let logged = step.logged.clone();
        match logged {
            Logged::Prepare(attempt, _) | Logged::PrepareAt(attempt, ..) => {
                if let Err(error) = self.propose(core, Body::Step(step), None) {
                    effects.refused = Some(error);
                    self.on_outcome(core, Outcome::Prepared(attempt, OnPrepare::Refuse), effects);
                }
            }
            // It has no writes, and passes no lock on. If it is not logged, the votes still stand, and the voters ask.
            Logged::Decide(attempt, _, parties) if parties.is_parallel() => {
                core.newest_step_ms = core.newest_step_ms.max(attempt.started_ms);
                if let Err(error) = self.propose(core, Body::Step(step), None) {
                    effects.refused = Some(error);
                    core.anchor.on_refused(attempt, parties, clock_ms());
                }
            }
            Logged::Decide(attempt, decision, parties) => {
                core.newest_step_ms = core.newest_step_ms.max(attempt.started_ms);
                let id = attempt.txn.0;
                if let Decision::Commit(_) = decision {
                    core.pending.settle_folds(id, &mut step.writes);
                } else {
                    step.writes = Writes::default();
                }
                match self.propose(core, Body::Step(step), Some(id)) {
                    Ok((sequence, _)) => self.hand_over_step(core, id, decision, sequence, effects),
                    // Somebody else may lead, and know more.
                    Err(error) if !self.has_lease() => {
                        effects.refused = Some(error);
                        core.anchor.on_refused(attempt, parties, clock_ms());
                    }
                    // It is not in the log and nobody else would put it there: whoever asks next is told ABORT.
                    Err(error) => {
                        effects.refused = Some(error);
                        let verdict = OnDecide::Stands(Decision::Abort);
                        self.on_outcome(core, Outcome::Decided(attempt, decision, parties, verdict), effects);
                    }
                }
            }
            Logged::Finish(attempt, decision) => {
                core.newest_step_ms = core.newest_step_ms.max(attempt.started_ms);
                let id = attempt.txn.0;
                core.finishing.insert(attempt.txn, Laps::begin());
                step.may_fold = core.pending.may_fold(id);
                // If it cannot be proposed now it waits in the outbox, and is proposed with whatever comes next.
                let may_wait = decision != Decision::Abort && !self.group.is_alone() && !core.pending.is_awaited(id);
                let proposed = match may_wait {
                    true => self.piggyback(core, Body::Step(step), id),
                    false => self.propose_later(core, Body::Step(step), Some(id)),
                };
                let sequence = proposed.unwrap_or_else(|error| {
                    tracing::warn!(shard = self.id, txn = id, %error, "a decision waits to be logged");
                    core.outbox.next_sequence()
                });
                self.hand_over_step(core, id, decision, sequence, effects);
            }
            Logged::ForgetByNumber(_) | Logged::Forget(_) => {
                if let Err(error) = self.propose_later(core, Body::Step(step), None) {
                    tracing::warn!(shard = self.id, %error, "records wait to be forgotten");
                }
            }
        }
    }

    fn hand_over_step(
        &self,
        core: &mut Core,
        id: TransactionId,
        decision: Decision,
        sequence: u64,
        effects: &mut Effects,
    ) {
        match decision {
            Decision::Commit(timestamp) => {
                core.pending.propose(id, timestamp, sequence);
                if core.pending.is_staged(id) {
                    // The cores release them when the step is applied (`pending` P3).
                    return;
                }
            }
            // Nobody may decide otherwise any more: what it wrote is not there.
            Decision::Abort => core.pending.remove(id),
        }
        effects.wakeups.push(self.release_locks(core, id));
    }

    /// Tells readers the timestamp a prepared transaction will have if it commits.
    pub(crate) fn date(&self, id: TransactionId, timestamp: u64) {
        self.core().pending.date(id, timestamp);
    }

    /// Time passes. Coordinators of this node are heard to the end, however slow the disk; only those that are gone are
    /// asked about.
    pub(crate) fn tick(self: &Arc<Self>) {
        let mut effects = Effects::default();
        {
            let mut core = self.core();
            if core.check_leads().is_err() {
                return;
            }
            let now_ms = clock_ms();
            // A user whose request was dropped half way may never be released. Other nodes are asked about theirs.
            let may_run = |id| self.live.remote.is_elsewhere(id) || self.live.contains(id);
            core.locks.users.retain(|id, _| may_run(*id));
            let is_coming = |txn| self.live.is_coordinating(txn) || self.live.remote.is_coming(txn);
            let mut actions = core.anchor.on_tick(now_ms, is_coming);
            actions.extend(core.participant.on_tick(now_ms, is_coming));
            self.perform(&mut core, actions, Writes::default(), Bytes::new(), &mut effects);
            if let Err(error) = self.flush(&mut core)
                && self.has_lease()
            {
                tracing::warn!(shard = self.id, %error, "decisions wait to be logged");
            }
        }
        effects.carry_out(self);
    }

    /// All coordinators of earlier starts are dead: what they left is asked for at once.
    pub(crate) fn ask_for_orphans(self: &Arc<Self>, dead: crate::locks::Incarnation) {
        let mut effects = Effects::default();
        {
            let mut core = self.core();
            let now_ms = clock_ms();
            let mut actions = core.participant.on_coordinator_dead(dead, now_ms);
            actions.extend(core.anchor.on_tick(now_ms, |txn| self.live.is_coordinating(txn)));
            self.perform(&mut core, actions, Writes::default(), Bytes::new(), &mut effects);
        }
        effects.carry_out(self);
    }

    /// The coordinators of these are gone. What they marked here is aborted now, and the anchors of what they prepared here are
    /// asked: their locks would stand in the way for seconds otherwise.
    pub(crate) fn finish_without(self: &Arc<Self>, gone: &HashSet<TransactionId>) {
        let is_gone = |txn: TxnId| gone.contains(&txn.0);
        let mut effects = Effects::default();
        {
            let mut core = self.core();
            if core.check_epoch(None).is_err() {
                return;
            }
            let mut actions = core.anchor.on_gone(is_gone);
            actions.extend(core.participant.on_gone(clock_ms(), is_gone));
            self.perform(&mut core, actions, Writes::default(), Bytes::new(), &mut effects);
        }
        effects.carry_out(self);
    }

    /// Lets the family alone remember what was decided, where all had acknowledged it by then.
    pub(crate) fn forget_decisions(self: &Arc<Self>, before_ms: u64) {
        let mut effects = Effects::default();
        {
            let mut core = self.core();
            if core.check_leads().is_err() {
                return;
            }
            let actions = core.anchor.forget_before(before_ms);
            self.perform(&mut core, actions, Writes::default(), Bytes::new(), &mut effects);
        }
        effects.carry_out(self);
    }

    /// Whether a transaction that stages writes may still commit them.
    pub(super) fn check_stage(&self, core: &Core, transaction: TransactionId, started_ms: u64) -> Result<(), TxnError> {
        match core.locks.ended.contains(transaction) {
            true => Err(TxnError::locks_lost()),
            false => self.check_attempt(started_ms),
        }
    }

    /// Whether what a commit has staged can still be there. Apply would refuse the command, and all locks here would fall with it.
    pub(super) fn check_staged(&self, writes: &Writes) -> Result<(), TxnError> {
        let staged = writes.staged.as_ref();
        staged.map_or(Ok(()), |staged| self.check_attempt(staged.started_ms))
    }

    fn check_attempt(&self, started_ms: u64) -> Result<(), TxnError> {
        match started_ms < self.facts.horizon_ms.load(Ordering::Acquire) {
            true => Err(TxnError::serialization("the transaction began to commit too long ago")),
            false => Ok(()),
        }
    }

    /// Moves the horizon behind attempts that have long ended, if any ended since it was moved last.
    pub(crate) fn move_horizon(self: &Arc<Self>, horizon_ms: u64) -> Result<(), TxnError> {
        let mut core = self.core();
        let last_ms = self.facts.horizon_ms.load(Ordering::Acquire);
        if horizon_ms > last_ms && core.newest_step_ms >= last_ms && core.newest_step_ms > 0 {
            self.propose_later(&mut core, Body::Horizon { started_ms: horizon_ms }, None)?;
        }
        Ok(())
    }
}
