//! Durable: the commands of a shard's log, and what every replica makes of them (`txn/src/machine`).

use std::collections::{BTreeMap, BTreeSet};

use txn::commit::record::{Known, OnDecide, OnFinish, OnPrepare};
use txn::commit::{Attempt, Decision, Logged, Parties, Timestamp};
use txn::locks::{Epoch, TxnId};
use txn::{LockName, Mode, Position};

use super::rows::{Rows, Write};
use super::rules::Rule;
use super::scenario::Scenario;

/// A command of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Body {
    /// Of a commit over several shards.
    Step {
        logged: Logged,
        writes: Vec<Write>,
        locks: Vec<(LockName, Mode)>,
        may_fold: bool,
    },
    /// A commit in one phase.
    OnePhase(Attempt, Timestamp, Vec<Write>),
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    pub epoch: Epoch,
    pub sequence: u64,
    pub body: Body,
}

/// A vote.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Prepared {
    pub attempt: Attempt,
    pub parties: Parties,
    pub at: Option<Timestamp>,
    pub writes: Vec<Write>,
    pub locks: Vec<(LockName, Mode)>,
}

/// What is applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Durable {
    pub position: Position,
    pub known: BTreeMap<TxnId, Known>,
    pub prepared: BTreeMap<TxnId, Prepared>,
    pub decisions: BTreeMap<TxnId, (Attempt, Decision, Parties)>,
    pub rows: Rows,
    /// What transactions came to here. Only properties look at it.
    pub outcomes: BTreeMap<TxnId, Decision>,
    /// Those that heard ABORT here. Only properties look at it.
    pub aborted: BTreeSet<TxnId>,
}

/// What the leader's cores are told of an applied command.
pub enum Outcome {
    Done,
    Prepared(Attempt, OnPrepare),
    Decided(Attempt, Decision, Parties, OnDecide),
    Finished(Attempt),
    OnePhase(Attempt, Decision),
}

impl Durable {
    /// Applies a command: whose writes can be read now, and what the leader's cores are told.
    pub fn apply(&mut self, body: Body, scenario: &Scenario) -> (Option<TxnId>, Outcome) {
        let (logged, writes, locks, may_fold) = match body {
            Body::OnePhase(attempt, at, writes) => {
                let decision = Decision::Commit(at);
                let verdict = self.of(attempt.txn).on_decide(decision, attempt.started_ms, 0);
                let standing = match verdict {
                    OnDecide::Write => decision,
                    OnDecide::Stands(standing) => standing,
                    OnDecide::TooLate => Decision::Abort,
                };
                if verdict == OnDecide::Write {
                    self.known.entry(attempt.txn).or_default().decision = Some(decision);
                    self.rows.write(at, &writes, true);
                    self.outcomes.insert(attempt.txn, decision);
                }
                return (Some(attempt.txn), Outcome::OnePhase(attempt, standing));
            }
            Body::Step {
                logged,
                writes,
                locks,
                may_fold,
            } => (logged, writes, locks, may_fold),
        };
        let at = match logged {
            Logged::PrepareAt(_, _, at) => Some(at),
            _ => None,
        };
        match logged {
            Logged::Prepare(attempt, parties) | Logged::PrepareAt(attempt, parties, _) => {
                let verdict = self.of(attempt.txn).on_prepare(attempt.started_ms, 0);
                if verdict == OnPrepare::Write {
                    self.known.entry(attempt.txn).or_default().prepared = true;
                    let prepared = Prepared {
                        attempt,
                        parties,
                        at,
                        writes,
                        locks,
                    };
                    self.prepared.insert(attempt.txn, prepared);
                }
                (None, Outcome::Prepared(attempt, verdict))
            }
            Logged::Decide(attempt, decision, parties) => {
                let verdict = self.of(attempt.txn).on_decide(decision, attempt.started_ms, 0);
                if verdict == OnDecide::Write {
                    self.known.entry(attempt.txn).or_default().decision = Some(decision);
                    self.decisions.insert(attempt.txn, (attempt, decision, parties.clone()));
                    self.outcomes.insert(attempt.txn, decision);
                    if let Decision::Commit(at) = decision {
                        self.rows.write(at, &writes, true);
                    }
                }
                let completed = (!parties.is_parallel()).then_some(attempt.txn);
                (completed, Outcome::Decided(attempt, decision, parties, verdict))
            }
            Logged::Finish(attempt, decision) => {
                self.finish(attempt, decision, may_fold, scenario);
                (Some(attempt.txn), Outcome::Finished(attempt))
            }
            Logged::Forget(decided) => {
                for (attempt, _) in decided {
                    self.decisions.remove(&attempt.txn);
                }
                (None, Outcome::Done)
            }
            Logged::ForgetByNumber(_) => unreachable!("nobody proposes it any more"),
        }
    }

    fn of(&self, txn: TxnId) -> Known {
        self.known.get(&txn).copied().unwrap_or_default()
    }

    fn finish(&mut self, attempt: Attempt, decision: Decision, may_fold: bool, scenario: &Scenario) {
        let known = self.known.entry(attempt.txn).or_default();
        let verdict = known.on_finish(decision, attempt.started_ms, 0);
        if verdict == OnFinish::Stands {
            return;
        }
        known.prepared = false;
        known.tombstone = verdict == OnFinish::Abort && scenario.keeps(Rule::Tombstones);
        if verdict == OnFinish::Abort {
            self.aborted.insert(attempt.txn);
        }
        if let Some(prepared) = self.prepared.remove(&attempt.txn) {
            self.outcomes.insert(attempt.txn, decision);
            if let Decision::Commit(at) = decision {
                self.rows.write(at, &prepared.writes, may_fold);
                known.decision = prepared.at.map(|_| decision);
            }
        }
    }
}
