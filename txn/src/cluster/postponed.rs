//! Postponed changes: the splits and leadership transfers that wait for transactions, as the meta leader knows them.
//!
//! Messages between nodes have no field for this. A shard's leader says it in the text of a refusal, and an [`Overview`]
//! carries it as further moves, which the receiver takes out again. A node of the previous protocol shows them as moves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use consensus::GroupId;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::message::Answer;
use super::overview::{MoveStatus, Overview};
use crate::TxnError;
use crate::replica::shard::drain::NotChanged;

/// What the refusal of a postponed change begins with, and the phase of its move.
const PREFIX: &str = "waiting for ";
/// A change that has not been ordered again for so long is no longer wanted.
const FORGET_AFTER: Duration = Duration::from_secs(10);
/// Time between two log lines about one shard.
const LOG_EVERY: Duration = Duration::from_secs(60);

/// The answer to an order that needs a drain.
pub(super) fn answer(changed: Result<(), NotChanged>) -> Result<Answer, TxnError> {
    match changed {
        Ok(()) => Ok(Answer::Done),
        Err(NotChanged::Postponed(blockers)) => Ok(Answer::Refused(format!("{PREFIX}{blockers}"))),
        Err(NotChanged::Failed(error)) => Err(error),
    }
}

struct Wait {
    blockers: String,
    heard: Instant,
    logged: Instant,
}

/// What each shard's change waits for.
#[derive(Default)]
pub(super) struct Postponed(Mutex<BTreeMap<GroupId, Wait>>);

impl Postponed {
    /// Notes the answer to an order that needs a drain. Returns whether the change was postponed.
    pub(super) fn note(&self, group: GroupId, change: &str, answer: Option<&Answer>) -> bool {
        let mut waits = self.current();
        let before = waits.remove(&group);
        let Some(Answer::Refused(text)) = answer else {
            return false;
        };
        let Some(blockers) = text.strip_prefix(PREFIX) else {
            return false;
        };
        let heard = Instant::now();
        let logged = before.map(|wait| wait.logged).filter(|at| at.elapsed() < LOG_EVERY);
        if logged.is_none() {
            tracing::info!(shard = group.0, "{change} waits for {blockers}");
        }
        let wait = Wait {
            blockers: blockers.to_owned(),
            heard,
            logged: logged.unwrap_or(heard),
        };
        waits.insert(group, wait);
        true
    }

    /// The groups whose change is postponed.
    pub(super) fn groups(&self) -> BTreeSet<GroupId> {
        self.current().keys().copied().collect()
    }

    /// Forgets everything: this node is not the meta leader.
    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }

    /// Fills in what the shards of an overview wait for.
    pub(super) fn describe(&self, overview: &mut Overview) {
        let waits = self.current();
        for shard in &mut overview.shards {
            shard.waiting_for = waits.get(&GroupId(shard.shard)).map(|wait| wait.blockers.clone());
        }
    }

    fn current(&self) -> parking_lot::MutexGuard<'_, BTreeMap<GroupId, Wait>> {
        let mut waits = self.0.lock();
        waits.retain(|_, wait| wait.heard.elapsed() < FORGET_AFTER);
        waits
    }
}

/// An overview as it is sent to another node.
pub(super) fn to_wire(mut overview: Overview) -> Overview {
    for shard in &mut overview.shards {
        overview
            .moves
            .extend(shard.waiting_for.take().map(|blockers| MoveStatus {
                shard: shard.shard,
                add: Vec::new(),
                remove: Vec::new(),
                phase: format!("{PREFIX}{blockers}"),
                lag: None,
                copied: None,
                began_ms: 0,
            }));
    }
    overview
}

/// Undoes [`to_wire`].
pub(super) fn from_wire(mut overview: Overview) -> Overview {
    for moved in overview.moves.extract_if(.., |moved| moved.phase.starts_with(PREFIX)) {
        if let Some(shard) = overview.shards.iter_mut().find(|shard| shard.shard == moved.shard) {
            shard.waiting_for = moved.phase.strip_prefix(PREFIX).map(str::to_owned);
        }
    }
    overview
}
