//! Group: one Raft group on this node.

use std::collections::BTreeSet;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, Fatal, LinearizableReadError, RaftError};
use openraft::raft::ClientWriteResult;
use openraft::{EmptyNode, Raft, ReadPolicy};
use parking_lot::Mutex;
use storage::Engine;
use storage::engine::Family;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::ConsensusError;
use crate::incoming::Incoming;
use crate::leadership::{Leadership, Role, Shared};
use crate::log::GroupLog;
use crate::machine::{StateMachine, read_applied};
use crate::proposer::{LAPSE_MAX, Proposer, Submission};
use crate::rpc::frame::BODY_BYTES_MAX;
use crate::types::{Command, CommittedLeaderId, Completion, Copied, GroupId, InFlight, NodeId, OnQueued, TypeConfig};

/// Bytes of a command, at most: replicas get it in one request, with others before it.
pub const COMMAND_BYTES_MAX: usize = 128 << 20;
const _: () = assert!(COMMAND_BYTES_MAX <= BODY_BYTES_MAX / 2);

/// Bytes of commands of one group that are proposed and not yet applied, at most; openraft bounds only their number.
const PROPOSED_BYTES_MAX: usize = 256 << 20;

/// How long a read waits for a quorum's answers, and the time between two looks.
const CONFIRM_MAX: Duration = Duration::from_secs(2);
const CONFIRM_PAUSE: Duration = Duration::from_millis(5);

/// How long a replica that is to lead may take for what it lacks of the log. Nothing is read or proposed meanwhile.
const MATCH_MAX: Duration = Duration::from_millis(300);

/// How long a shutdown waits for openraft's tasks to end.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) type GroupRaft = Raft<TypeConfig, StateMachine>;

/// A command that was applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// Term of its entry.
    pub term: u64,
    /// Place of its entry.
    pub index: u64,
    /// What the machine answered.
    pub reply: Bytes,
}

/// A command on its way through the log; resolves once it is applied here. Dropping it does not take the command back.
#[must_use = "a proposal's outcome is known only from its future"]
pub struct Proposal(ProposalState);

enum ProposalState {
    Refused(Option<ConsensusError>),
    Waiting(oneshot::Receiver<ClientWriteResult<TypeConfig>>),
}

impl Future for Proposal {
    type Output = Result<Applied, ConsensusError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.0 {
            ProposalState::Refused(error) => Poll::Ready(Err(error.take().unwrap_or(ConsensusError::Stopped))),
            ProposalState::Waiting(receiver) => match receiver.poll_unpin(context) {
                Poll::Pending => Poll::Pending,
                Poll::Ready(Ok(Ok(response))) => Poll::Ready(Ok(Applied {
                    term: response.log_id.leader_id.term,
                    index: response.log_id.index,
                    reply: response.data.0,
                })),
                Poll::Ready(Ok(Err(error))) => Poll::Ready(Err(write_error(error))),
                // The group stopped with the command somewhere between the queue and the log.
                Poll::Ready(Err(_)) => Poll::Ready(Err(ConsensusError::OutcomeUnknown)),
            },
        }
    }
}

fn write_error(error: ClientWriteError<TypeConfig>) -> ConsensusError {
    match error {
        ClientWriteError::ForwardToLeader(forward) => ConsensusError::NotLeader {
            leader: forward.leader_id,
        },
        ClientWriteError::LogEntryDiscarded(_) => ConsensusError::OutcomeUnknown,
        // The only condition we set is the term.
        ClientWriteError::PreconditionFailed(_) => ConsensusError::NotLeader { leader: None },
        ClientWriteError::ChangeMembershipError(error) => ConsensusError::Membership(error.to_string()),
    }
}

/// One Raft group on this node.
pub struct Group {
    id: GroupId,
    pub(crate) raft: GroupRaft,
    pub(crate) shared: Arc<Shared>,
    pub(crate) log: Arc<GroupLog>,
    engine: Arc<Engine>,
    pub(crate) proposed_bytes: Arc<AtomicUsize>,
    refusals: watch::Sender<u64>,
    pub(crate) proposer: Arc<Proposer>,
    /// Nobody gets this node's vote until then, itself included (C4).
    pub(crate) refuse_votes_until: Option<Instant>,
    pub(crate) catch_up: crate::catch_up::Target,
    /// A snapshot being received.
    pub(crate) incoming: tokio::sync::Mutex<Incoming>,
    /// Beside it: that one is locked while a piece is written, and while the whole is installed.
    pub(crate) received: Mutex<Option<Copied>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    /// Ends when openraft's tasks have let go of log and state machine.
    released: tokio::sync::Mutex<mpsc::Receiver<()>>,
}

impl Group {
    pub(crate) fn new(
        id: GroupId,
        raft: GroupRaft,
        shared: Arc<Shared>,
        log: Arc<GroupLog>,
        engine: Arc<Engine>,
        refuse_votes_until: Option<Instant>,
        released: mpsc::Receiver<()>,
    ) -> Arc<Group> {
        let proposer = Proposer::new(raft.clone(), shared.clone());
        let tasks = Mutex::new(vec![
            tokio::spawn(proposer.clone().run()),
            follow_metrics(&raft, &shared),
            snapshot_when_grown(id, &raft, &log),
        ]);
        let incoming = tokio::sync::Mutex::new(Incoming::new(engine.clone(), id));
        let released = tokio::sync::Mutex::new(released);
        Arc::new(Group {
            id,
            raft,
            shared,
            log,
            engine,
            proposed_bytes: Arc::default(),
            refusals: watch::Sender::new(0),
            proposer,
            refuse_votes_until,
            catch_up: Arc::default(),
            incoming,
            received: Mutex::default(),
            tasks,
            released,
        })
    }

    /// A task that ends with the group.
    pub(crate) fn own(&self, task: JoinHandle<()>) {
        self.tasks.lock().push(task);
    }

    /// Its number.
    pub fn id(&self) -> GroupId {
        self.id
    }

    /// The engine below.
    pub(crate) fn engine(&self) -> &Arc<Engine> {
        &self.engine
    }

    // ---- proposing ----

    /// Puts a command into the log, behind all that were proposed here before, and returns at once: the future resolves
    /// when the command is applied on this node.
    pub fn propose(&self, command: Bytes) -> Proposal {
        self.submit(None, Command(command, None))
            .unwrap_or_else(|error| Proposal(ProposalState::Refused(Some(error))))
    }

    /// As [`propose`](Self::propose), but refuses with [`ConsensusError::NotLeader`] unless this node leads in `term`.
    pub fn propose_in(&self, term: u64, command: Bytes) -> Proposal {
        self.submit(Some(term), Command(command, None))
            .unwrap_or_else(|error| Proposal(ProposalState::Refused(Some(error))))
    }

    /// As [`propose_in`](Self::propose_in), but says at once when a command is refused: then it has no place in the log, and
    /// a proposer that numbers its commands need not count it. A *promised* command, which finishes something that was
    /// answered already or makes room, may use the free-space reserve. If the lease ended less than [`LAPSE_MAX`] ago, the
    /// command waits for it, in order with the others that were proposed this way.
    ///
    /// `on_queued` is called when the command lies in the queue of the node's log writer, and must not wait for this group.
    /// Whatever any group of the node queues after that is durable only if this command is: a log that is written by one
    /// writer to one stream has no holes. While this node is the only voter ([`is_alone`](Self::is_alone)) that makes the
    /// command as good as committed for everything that comes later. A *patient* one does not ask for a sync of its own; who
    /// comes to wait for it all the same says so by [`hurry`](Self::hurry).
    ///
    /// # Errors
    /// [`ConsensusError::CommandTooLarge`], [`ConsensusError::DiskFull`], [`ConsensusError::NotLeader`],
    /// [`ConsensusError::Overloaded`] or [`ConsensusError::Stopped`].
    pub fn try_propose_in(
        &self,
        term: u64,
        command: Bytes,
        is_promised: bool,
        on_queued: Option<OnQueued>,
    ) -> Result<Proposal, ConsensusError> {
        if !self.shared.had_lease_within(term, LAPSE_MAX) {
            return Err(ConsensusError::NotLeader { leader: None });
        }
        let (completion, proposal) = self.admit(command.len(), is_promised)?;
        let submission = Submission {
            term,
            command: Command(command, on_queued),
            completion,
        };
        self.check_queued(self.proposer.submit(submission))?;
        Ok(proposal)
    }

    /// How many commands were refused after [`try_propose_in`](Self::try_propose_in) had taken them. They have no place in the
    /// log, though a proposer that numbers its commands has counted them; and this node may lead on.
    pub fn refusals(&self) -> watch::Receiver<u64> {
        self.refusals.subscribe()
    }

    /// Makes patient commands durable now: somebody waits for one.
    pub fn hurry(&self) {
        self.log.hurry();
    }

    fn submit(&self, term: Option<u64>, command: Command) -> Result<Proposal, ConsensusError> {
        let (completion, proposal) = self.admit(command.0.len(), false)?;
        let mut request = self.raft.write(command).responder(completion);
        if let Some(term) = term {
            request = request.with_leader(CommittedLeaderId::new(term));
        }
        // Polled once: it takes its place in openraft's queue, or the queue is full. Order is the order of these calls.
        self.check_queued(tokio::task::unconstrained(request.into_future()).now_or_never())?;
        Ok(proposal)
    }

    /// Checks that a command of this size may be proposed, and makes both ends of its answer.
    pub(crate) fn admit(
        &self,
        bytes: usize,
        is_promised: bool,
    ) -> Result<(Completion<ClientWriteResult<TypeConfig>>, Proposal), ConsensusError> {
        if bytes > COMMAND_BYTES_MAX {
            return Err(ConsensusError::CommandTooLarge { bytes });
        }
        if !is_promised && self.engine.below_reserve() {
            return Err(ConsensusError::DiskFull);
        }
        if self.shared.is_given_away() {
            return Err(ConsensusError::NotLeader { leader: None });
        }
        let max = if is_promised { usize::MAX } else { PROPOSED_BYTES_MAX };
        let in_flight = InFlight::count(bytes, &self.proposed_bytes, max).ok_or(ConsensusError::Overloaded)?;
        let (done, receiver) = oneshot::channel();
        let completion = Completion {
            done,
            refusals: self.refusals.clone(),
            _in_flight: Some(in_flight),
            on_lease_expired: None,
        };
        Ok((completion, Proposal(ProposalState::Waiting(receiver))))
    }

    fn check_queued(&self, queued: Option<Result<(), Fatal<TypeConfig>>>) -> Result<(), ConsensusError> {
        queued
            .ok_or(ConsensusError::Overloaded)?
            .map_err(|fatal| self.fatal(fatal))
    }

    fn fatal(&self, _error: Fatal<TypeConfig>) -> ConsensusError {
        self.shared
            .failure()
            .map_or(ConsensusError::Stopped, ConsensusError::Engine)
    }

    // ---- leading and reading ----

    /// Who leads, and what this node is; changes are seen by its watchers.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.shared.subscribe()
    }

    /// Who leads, and what this node is, now.
    pub fn current_leadership(&self) -> Leadership {
        self.shared.leadership()
    }

    /// Whether this node leads, serves, and no other node can lead: what is applied here includes every command whose
    /// proposer was answered. Costs an atomic load and, with more than one voter, a look at the clock.
    pub fn is_lease_open(&self) -> bool {
        self.shared.is_lease_open()
    }

    /// As [`is_lease_open`](Self::is_lease_open), and this node leads in `term`.
    pub fn is_lease_open_in(&self, term: u64) -> bool {
        self.shared.is_lease_open_in(term)
    }

    /// Whether this node is transferring leadership, or has done so in this term: it reads and proposes nothing.
    pub fn is_given_away(&self) -> bool {
        self.shared.is_given_away()
    }

    /// Whether this node leads and is the only voter.
    pub fn is_alone(&self) -> bool {
        self.shared.is_alone()
    }

    /// Waits until this node, as the leader confirmed by a quorum, has applied all that was committed before the call.
    ///
    /// # Errors
    /// [`ConsensusError::NotLeader`], [`ConsensusError::NoQuorum`] or [`ConsensusError::Stopped`].
    pub fn ensure_linearizable(&self) -> BoxFuture<'_, Result<(), ConsensusError>> {
        // Boxed, so that whoever reads under a lease does not compile openraft with it.
        let linearizable = async {
            let (asked, term) = (Instant::now(), self.shared.leadership().term);
            match self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
                // openraft is told of heartbeats that have no answer yet (`network::beat`); here only answers count.
                Ok(_) => loop {
                    if self.shared.is_confirmed_since(asked, term) {
                        return Ok(());
                    }
                    if self.shared.leadership().term != term || asked.elapsed() > CONFIRM_MAX {
                        return Err(ConsensusError::NoQuorum);
                    }
                    tokio::time::sleep(CONFIRM_PAUSE).await;
                },
                Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
                    Err(ConsensusError::NotLeader {
                        leader: forward.leader_id,
                    })
                }
                Err(RaftError::APIError(_)) => Err(ConsensusError::NoQuorum),
                Err(RaftError::Fatal(fatal)) => Err(self.fatal(fatal)),
            }
        };
        linearizable.boxed()
    }

    /// The family of its state machine: what is applied can be read here. Replaced when a snapshot is installed.
    pub fn family(&self) -> Family {
        self.shared
            .family()
            .expect("a group is open only after its state machine was loaded")
    }

    /// Index of the entry applied last.
    pub fn applied_index(&self) -> u64 {
        self.shared.applied_index()
    }

    /// Index of the entry that [`family`](Self::family) is the state after. Whoever was told of an entry by the machine finds
    /// that one or a later one; [`applied_index`](Self::applied_index) follows only when all were told.
    ///
    /// # Errors
    /// [`ConsensusError::Engine`]: the family cannot be read.
    pub fn readable_index(&self) -> Result<u64, ConsensusError> {
        let applied = read_applied(&self.family().newest())?;
        Ok(applied.map_or(0, |applied| applied.index))
    }

    /// Waits until an entry is applied here; `false` if that takes longer than `timeout`.
    pub async fn wait_applied(&self, index: u64, timeout: Duration) -> bool {
        let is_applied = || self.applied_index() >= index;
        let mut metrics = self.raft.metrics();
        let applied = async {
            while !is_applied() {
                // Told of each round of applying; the group may have stopped.
                if metrics.changed().await.is_err() {
                    return false;
                }
            }
            true
        };
        is_applied() || tokio::time::timeout(timeout, applied).await.unwrap_or(false)
    }

    /// How much has arrived of the newest snapshot that was sent here. `None` if none was since the group was opened, or if the last
    /// piece was refused.
    pub fn received(&self) -> Option<Copied> {
        *self.received.lock()
    }

    // ---- administration ----

    /// Builds a snapshot, after which the log before it may be purged. Returns when it is asked for, not when it is built.
    ///
    /// # Errors
    /// The group has stopped.
    pub async fn trigger_snapshot(&self) -> Result<(), ConsensusError> {
        self.raft.trigger().snapshot().await.map_err(|fatal| self.fatal(fatal))
    }

    /// Builds a snapshot and waits until it is there: everything applied by now is flushed.
    ///
    /// # Errors
    /// The group has stopped, or it takes longer than `timeout`.
    pub async fn snapshot(&self, timeout: Duration) -> Result<(), ConsensusError> {
        let applied = self.applied_index();
        self.trigger_snapshot().await?;
        let is_built = |metrics: &openraft::RaftMetrics<TypeConfig>| {
            metrics.snapshot.is_some_and(|snapshot| snapshot.index >= applied)
        };
        let built = self.raft.wait(Some(timeout)).metrics(is_built, "snapshot").await;
        built.map(|_| ()).map_err(|_| ConsensusError::Stopped)
    }

    /// Adds a replica that receives the log and does not vote; returns once it lags by few entries.
    ///
    /// # Errors
    /// [`ConsensusError::NotLeader`] or [`ConsensusError::Membership`].
    pub async fn add_learner(&self, node: NodeId) -> Result<(), ConsensusError> {
        self.changed(self.raft.add_learner(node, EmptyNode::new(), true).await)
    }

    /// Makes exactly these replicas voters; all must have been added before. Others are removed.
    ///
    /// # Errors
    /// [`ConsensusError::NotLeader`] or [`ConsensusError::Membership`].
    pub async fn change_voters(&self, voters: BTreeSet<NodeId>) -> Result<(), ConsensusError> {
        self.changed(self.raft.change_membership(voters, false).await)
    }

    pub(crate) fn changed<T>(
        &self,
        result: Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>,
    ) -> Result<(), ConsensusError> {
        match result {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(error)) => Err(write_error(error)),
            Err(RaftError::Fatal(fatal)) => Err(self.fatal(fatal)),
        }
    }

    /// Hands leadership to another voter. Reading and proposing stop before it is asked to take over (C4), for the rest of the
    /// term: if it does not within `timeout`, it may still do so later, or any voter, because openraft confirms no leader that was
    /// told to go. One that lags could not take over, and is not asked: this node leads on.
    ///
    /// # Errors
    /// [`ConsensusError::NotLeader`] if this node does not lead, [`ConsensusError::NoQuorum`] if the other did not take over,
    /// [`ConsensusError::Lagging`] or [`ConsensusError::Overloaded`] if it was not asked.
    pub async fn transfer_leader(&self, to: NodeId, timeout: Duration) -> Result<(), ConsensusError> {
        let mut leadership = self.leadership();
        let before = *leadership.borrow_and_update();
        if !matches!(before.role, Role::Elected | Role::Serving) {
            return Err(ConsensusError::NotLeader { leader: before.leader });
        }
        // Who always lags is found out while the gate is open, and nobody notices.
        self.wait_matched(to).await?;
        let hand_over = self.shared.begin_hand_over();
        self.wait_matched(to).await?;
        // Polled once: whoever asked for it may give up at any later moment, and openraft has been told or not.
        let told = tokio::task::unconstrained(self.raft.trigger().transfer_leader(to)).now_or_never();
        told.ok_or(ConsensusError::Overloaded)?
            .map_err(|fatal| self.fatal(fatal))?;
        hand_over.give_away();
        let is_over = |now: &Leadership| now.leader == Some(to) && now.term > before.term;
        let waited = tokio::time::timeout(timeout, leadership.wait_for(is_over)).await;
        match waited.map(|found| found.is_ok()) {
            Ok(true) => Ok(()),
            Ok(false) => Err(ConsensusError::Stopped),
            Err(_) => Err(ConsensusError::NoQuorum),
        }
    }

    /// Waits until a replica has all that was proposed here before the call, on its device.
    ///
    /// # Errors
    /// [`ConsensusError::Lagging`] if that takes too long for it to take over as leader.
    pub async fn wait_matched(&self, node: NodeId) -> Result<(), ConsensusError> {
        let matched = async {
            // Answered behind all proposals that are queued.
            let last = self.raft.with_raft_state(|state| state.log_ids.last().copied());
            let last = last.await.map_err(|fatal| self.fatal(fatal))?;
            let has_all = |metrics: &openraft::RaftMetrics<TypeConfig>| {
                let mut replicas = metrics.replication.iter().flatten();
                replicas.any(|(replica, matched)| *replica == node && *matched >= last)
            };
            let waited = self.raft.wait(None).metrics(has_all, "matched").await;
            waited.map(|_| ()).map_err(|_| ConsensusError::Stopped)
        };
        let waited = tokio::time::timeout(MATCH_MAX, matched.boxed()).await;
        waited.unwrap_or(Err(ConsensusError::Lagging(node)))
    }

    /// Looks for a leader now: the one there was is known to be gone, or the group is new. Nobody is disturbed while a lease may
    /// stand: a voter that has just restarted looks for one by itself, when it owes nobody a lease any more (C4).
    ///
    /// # Errors
    /// The group has stopped.
    pub async fn campaign(&self) -> Result<(), ConsensusError> {
        if self.owes_lease() || self.is_catching_up() {
            return Ok(());
        }
        self.raft.trigger().elect(true).await.map_err(|fatal| self.fatal(fatal))
    }

    /// Whether this node may have promised a leader a lease before it restarted, which may still stand (C4).
    pub(crate) fn owes_lease(&self) -> bool {
        self.refuse_votes_until.is_some_and(|until| Instant::now() < until)
    }

    /// Voters of the newest membership this node knows.
    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.raft.voter_ids().collect()
    }

    /// Stops the group on this node, and waits until nothing of it runs any more. What was proposed and not answered has an
    /// unknown outcome.
    pub async fn shutdown(&self) {
        self.shared.close();
        // It fails only if the core task panicked, which was reported there. It panics if another call was cancelled while it
        // joined that task, which had stopped serving by then.
        let _ = AssertUnwindSafe(self.raft.shutdown()).catch_unwind().await;
        let tasks: Vec<_> = self.tasks.lock().drain(..).collect();
        for task in tasks {
            task.abort();
            // Cancelled, as it should be.
            let _ = task.await;
        }
        self.proposer.abandon();
        self.shared.stop();
        let mut released = self.released.lock().await;
        if tokio::time::timeout(RELEASE_TIMEOUT, released.recv()).await.is_err() {
            tracing::warn!(group = %self.id, "tasks of the group still run after its shutdown");
        }
    }
}

/// Follows openraft's view of who leads. A leader without other members has nobody to send heartbeats to and nobody to lose
/// an election to: its clock is stopped, so that an idle group costs nothing.
fn follow_metrics(raft: &GroupRaft, shared: &Arc<Shared>) -> JoinHandle<()> {
    let (mut metrics, raft, shared) = (raft.server_metrics(), raft.clone(), shared.clone());
    tokio::spawn(async move {
        loop {
            let known = metrics.borrow_and_update().clone();
            shared.set_server_metrics(&known);
            let is_alone = known.membership_config.membership().nodes().count() == 1;
            raft.runtime_config()
                .tick(!(is_alone && shared.leadership().role == Role::Serving));
            if metrics.changed().await.is_err() {
                break;
            }
        }
        shared.stop();
    })
}

/// Asks for a snapshot whenever the log has grown by so many bytes (C5). Only what is in the snapshot before that is purged: a
/// replica that missed no more than those bytes is sent them, and not the whole state.
fn snapshot_when_grown(id: GroupId, raft: &GroupRaft, log: &Arc<GroupLog>) -> JoinHandle<()> {
    let (raft, log) = (raft.clone(), log.clone());
    tokio::spawn(async move {
        loop {
            log.wait_until_grown().await;
            tracing::debug!(group = %id, "the log has grown: taking a snapshot");
            let before = raft.metrics().borrow_watched().snapshot.map(|snapshot| snapshot.index);
            if let Some(before) = before
                && raft.trigger().purge_log(before).await.is_err()
            {
                break;
            }
            if raft.trigger().snapshot().await.is_err() {
                break;
            }
        }
    })
}
