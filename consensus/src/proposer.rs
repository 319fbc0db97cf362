//! Proposer: hands commands to openraft in order, and holds them while the leader's lease has lapsed.
//!
//! openraft refuses a command if no quorum has answered for the length of a lease. A busy leader gets there without losing its
//! leadership. Callers number their commands, so one refusal would cost every transaction of the shard its locks.
//!
//! ```text
//!   submit ── lease open, nothing held ──► openraft ──► log
//!      │                                    │   ▲
//!      │                    "lease expired" ▼   │ the lease is open again
//!      └── otherwise ─────────────► [returned, waiting] ── the term is over ──► refused
//! ```
//!
//! # Invariants
//!
//! - **Q1** Commands enter the log in the order of submission. A returned command is submitted again only if all after it
//!   were returned too; otherwise it is refused.
//! - **Q2** A held command is refused only when the term is over, or by Q1. Until then it is like a log entry that no quorum
//!   has yet.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use openraft::errors::{ClientWriteError, Fatal, ForwardToLeader};
use openraft::raft::ClientWriteResult;
use openraft::raft::responder::Responder;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::group::GroupRaft;
use crate::leadership::{Role, Shared};
use crate::types::{Command, CommittedLeaderId, Completion, TypeConfig};

/// For how long after the end of its lease a leader still accepts commands. After that it is probably cut off, and a refusal
/// serves the caller better than an unknown outcome.
pub const LAPSE_MAX: Duration = Duration::from_secs(2);

/// Time between two checks of a lapsed lease.
const PAUSE: Duration = Duration::from_millis(5);

/// A command that is not in the log, and the means to answer its proposer.
pub(crate) struct Submission {
    pub(crate) term: u64,
    pub(crate) command: Command,
    pub(crate) completion: Completion<ClientWriteResult<TypeConfig>>,
}

impl Submission {
    fn refuse(self) {
        let refusal = ClientWriteError::ForwardToLeader(ForwardToLeader::empty());
        self.completion.on_complete(Err(refusal));
    }
}

#[derive(Default)]
struct Queue {
    /// Sequence number of the newest command that openraft was given.
    newest: u64,
    /// Only [`Proposer::run`] gives commands to openraft.
    is_holding: bool,
    /// Refused by openraft, oldest first.
    returned: Vec<(u64, Submission)>,
    waiting: VecDeque<Submission>,
}

/// The way of a group's numbered commands into openraft.
pub(crate) struct Proposer {
    raft: GroupRaft,
    shared: Arc<Shared>,
    queue: Mutex<Queue>,
    held: Notify,
}

impl Proposer {
    pub(crate) fn new(raft: GroupRaft, shared: Arc<Shared>) -> Arc<Proposer> {
        Arc::new(Proposer {
            raft,
            shared,
            queue: Mutex::default(),
            held: Notify::new(),
        })
    }

    /// Takes a command without waiting. `None` if openraft's queue is full.
    pub(crate) fn submit(self: &Arc<Self>, submission: Submission) -> Option<Result<(), Fatal<TypeConfig>>> {
        let mut queue = self.queue.lock();
        if queue.is_holding || !self.shared.is_lease_open_in(submission.term) {
            queue.waiting.push_back(submission);
            self.hold(&mut queue);
            return Some(Ok(()));
        }
        // Unconstrained: tokio's budget would make a task that proposes a lot look as if the queue were full.
        let written = tokio::task::unconstrained(self.write(queue.newest + 1, submission)).now_or_never();
        queue.newest += u64::from(written.is_some());
        written
    }

    /// Submits held commands whenever the lease is open again. Ends only by being dropped.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            self.held.notified().await;
            loop {
                match self.release().await {
                    Ok(true) => break,
                    Ok(false) => tokio::time::sleep(PAUSE).await,
                    Err(_) => break self.abandon(),
                }
            }
        }
    }

    /// Drops what is held, because the group has stopped.
    pub(crate) fn abandon(&self) {
        *self.queue.lock() = Queue::default();
    }

    fn take_back(&self, sequence: u64, submission: Submission) {
        let mut queue = self.queue.lock();
        queue.returned.push((sequence, submission));
        self.hold(&mut queue);
    }

    fn hold(&self, queue: &mut Queue) {
        if !std::mem::replace(&mut queue.is_holding, true) {
            self.held.notify_one();
        }
    }

    async fn write(self: &Arc<Self>, sequence: u64, submission: Submission) -> Result<(), Fatal<TypeConfig>> {
        let Submission {
            term,
            command,
            mut completion,
        } = submission;
        let (proposer, copy) = (Arc::downgrade(self), command.clone());
        completion.on_lease_expired = Some(Box::new(move |completion| {
            let submission = Submission {
                term,
                command: copy,
                completion,
            };
            match proposer.upgrade() {
                Some(proposer) => proposer.take_back(sequence, submission),
                None => submission.refuse(),
            }
        }));
        let request = self.raft.write(command).responder(completion);
        request.with_leader(CommittedLeaderId::new(term)).await
    }

    /// Submits or refuses as many held commands as it can. Returns whether none is left.
    async fn release(self: &Arc<Self>) -> Result<bool, Fatal<TypeConfig>> {
        // Answered after every command in openraft's queue was accepted or returned.
        self.raft.with_raft_state(|_| ()).await?;
        self.requeue().into_iter().for_each(Submission::refuse);
        loop {
            let (sequence, submission) = {
                let mut queue = self.queue.lock();
                if !queue.returned.is_empty() {
                    return Ok(false);
                }
                let Some(submission) = queue.waiting.pop_front() else {
                    queue.is_holding = false;
                    return Ok(true);
                };
                if !self.shared.is_lease_open_in(submission.term) {
                    let now = self.shared.leadership();
                    if now.role == Role::Serving && now.term == submission.term {
                        queue.waiting.push_front(submission);
                        return Ok(false);
                    }
                    submission.refuse();
                    continue;
                }
                queue.newest += 1;
                (queue.newest, submission)
            };
            self.write(sequence, submission).await?;
        }
    }

    /// Puts returned commands ahead of the waiting ones. Returns those that a later command has overtaken (Q1).
    fn requeue(&self) -> Vec<Submission> {
        let mut queue = self.queue.lock();
        let mut returned = std::mem::take(&mut queue.returned);
        let mut expected = queue.newest;
        while let Some((_, submission)) = returned.pop_if(|(sequence, _)| *sequence == expected) {
            queue.waiting.push_front(submission);
            expected -= 1;
        }
        returned.into_iter().map(|(_, submission)| submission).collect()
    }
}

#[cfg(test)]
impl Proposer {
    /// Gives commands to openraft whatever the lease, as happens when it lapses while they are in openraft's queue.
    pub(crate) fn submit_late(self: &Arc<Self>, submissions: Vec<Submission>) {
        let mut queue = self.queue.lock();
        for submission in submissions {
            queue.newest += 1;
            let written = tokio::task::unconstrained(self.write(queue.newest, submission));
            written.now_or_never().unwrap().unwrap();
        }
    }
}
