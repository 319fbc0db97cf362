//! Wake-ups: what the events of a lock table mean for transactions, done after the shard's mutex is released.

use tokio::sync::oneshot;

use crate::coordinator::live::Live;
use crate::locks::{AbortReason, TxnId, Wait};
use crate::replica::command::TransactionId;
use crate::{LockName, Mode, TxnError};

/// What a sleeper is told: positions of requests that asked for A and are covered by X, or why it waits no more.
pub(super) type Answer = Result<Vec<usize>, AbortReason>;

/// What is to be done once the mutex is released.
#[must_use]
#[derive(Default)]
pub(crate) struct Wakeups {
    pub(super) answers: Vec<(oneshot::Sender<Answer>, Answer)>,
    pub(super) dooms: Vec<(TransactionId, AbortReason)>,
    pub(super) escalations: Vec<Escalation>,
}

/// Locks of a transaction that were traded for a coarser one (PROTOCOL.md L8).
pub(super) struct Escalation {
    pub(super) txn: TxnId,
    pub(super) name: LockName,
    pub(super) mode: Mode,
    pub(super) count: usize,
}

impl Wakeups {
    /// Wakes sleepers, and stops transactions that were not asleep.
    pub(crate) fn wake(self, live: &Live) {
        for (sleeper, answer) in self.answers {
            // A sleeper that went away has its wait cancelled by its guard.
            let _ = sleeper.send(answer);
        }
        for (id, reason) in self.dooms {
            if let Some(inner) = live.get(id) {
                let is_wounded = matches!(reason, AbortReason::Wounded { .. });
                let error = error_of(live, inner.owner.serializable, reason);
                match is_wounded {
                    true => inner.wound(error),
                    false => inner.interrupt.doom(error),
                }
            } else if live.remote.is_elsewhere(id) {
                // Nobody who was not asleep is told of a deadlock, so the isolation does not matter.
                live.remote.doom(id, error_of(live, false, reason));
            }
        }
        for Escalation { txn, name, mode, count } in self.escalations {
            let level = if matches!(name, LockName::Row { .. }) {
                "row"
            } else {
                "table"
            };
            metrics::counter!("cambium_lock_escalations_total", "level" => level).increment(1);
            let lock = live.lock_text(&name);
            tracing::warn!(txn = txn.0, %lock, %mode, count, "locks were escalated");
        }
    }
}

/// What a transaction is told about the end of its wait.
pub(super) fn error_of(live: &Live, is_serializable: bool, reason: AbortReason) -> TxnError {
    match reason {
        AbortReason::Deadlock(cycle) => {
            let lines = cycle.iter().map(|wait| describe(live, wait));
            let detail = lines.collect::<Vec<_>>().join("\n");
            match is_serializable {
                true => TxnError::Serialization { detail },
                false => TxnError::Deadlock { detail },
            }
        }
        AbortReason::Wounded { by } => {
            TxnError::serialization(format!("an older transaction ({by}) needs a lock this one holds"))
        }
        AbortReason::Died { older } => TxnError::serialization(format!(
            "this transaction would have to wait for an older one ({older})"
        )),
        AbortReason::Lost => TxnError::locks_lost(),
        AbortReason::AddOutOfRange => TxnError::AddOutOfRange,
        AbortReason::AddTargetGone => {
            TxnError::serialization("another transaction removed a number that this one has incremented")
        }
    }
}

/// One line of a deadlock's detail, in PostgreSQL's words.
fn describe(live: &Live, wait: &Wait) -> String {
    let Wait {
        waiter_session,
        blocker_session,
        mode,
        name,
        ..
    } = wait;
    let name = live.lock_text(name);
    format!("Process {waiter_session} waits for {mode} on {name}; blocked by process {blocker_session}.")
}
