//! Drain: a shard gets rid of its transactions before it is split or gets another leader (PROTOCOL.md H1-H3).
//!
//! ```text
//!   Open ──► Draining ──no user is left──► Frozen ──► Cut applied: waiters ask the children
//!    ▲          │ new users wait             │  └───► Leaving: waiters ask the next leader
//!    └──────────┴── the window is over ──────┘ the change failed
//! ```
//!
//! Locks live in the leader's memory, so a change of leader or shard ends them. A *user* is a transaction that was told the
//! leader's epoch and has not been released. It need not hold a lock: it may have rolled back to a savepoint, or stage rows.
//!
//! Invariants
//!  H1  A planned change takes effect only while the shard has no user and no commit in flight. It never ends a transaction.
//!  H2  A transaction waits for a drain for one window at most, and not at all once a user is known to wait for it.
//!
//! Transactions that hold locks on other shards wait too, or a stream of them would keep the shard busy for ever. They may
//! block a user, which closes a cycle through the drain. So the drain reads the wait-for graph and admits them, as a lock
//! queue lets a waiter overtake. Cycles that the graph lacks (advisory locks, the application's own) end with the window.
//!
//! Moving the locks to the next leader would spare the wait, but means logging lock tables of any size, and dividing them for
//! a split. The price of not doing so is that a change waits for as long as its longest transaction.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use ahash::{HashMap, HashSet};
use consensus::ConsensusError;
use futures::FutureExt;
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::Shard;
use super::asker::Asker;
use super::backoff::{Backoff, Blockers, Urgency, User};
use super::lock::sleep_until;
use crate::TxnError;
use crate::node::NodeInner;
use crate::node::detection::edges_here;
use crate::remote::message::{Answer, NodeAsk};
use crate::replica::command::{Epoch, TransactionId};

/// Time between two checks for users.
const PAUSE: Duration = Duration::from_millis(2);
/// Time between two readings of the wait-for graph.
const GRAPH_PAUSE: Duration = Duration::from_millis(10);
/// How long another node may take to send its part of that graph.
const GRAPH_TIMEOUT: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Open,
    Draining,
    Frozen,
    Leaving,
}

/// Decides who becomes a user of a shard.
#[derive(Default)]
pub(super) struct Gate {
    /// The phase is not [`Phase::Open`].
    is_closed: AtomicBool,
    /// The phase, and the transactions that users wait for. May be locked under the shard's mutex.
    state: Mutex<(Phase, HashSet<TransactionId>)>,
    changed: Notify,
    /// Waiters that hold locks on other shards.
    holder_count: AtomicUsize,
    /// Held for a whole drain: an order may be repeated while it is carried out.
    backoff: tokio::sync::Mutex<Backoff>,
}

impl Gate {
    fn set(&self, phase: Phase) {
        let mut state = self.state.lock();
        *state = (phase, HashSet::default());
        self.is_closed.store(phase != Phase::Open, Ordering::SeqCst);
        drop(state);
        self.changed.notify_waiters();
    }

    /// Whether a transaction may become a user now.
    fn admits(&self, id: TransactionId, is_overdue: bool) -> Result<bool, TxnError> {
        if !self.is_closed.load(Ordering::SeqCst) {
            return Ok(true);
        }
        let (phase, awaited) = &*self.state.lock();
        match phase {
            Phase::Open => Ok(true),
            Phase::Draining => Ok(is_overdue || awaited.contains(&id)),
            Phase::Frozen => Ok(false),
            Phase::Leaving => Err(TxnError::leader_changed()),
        }
    }
}

/// Counts a waiter in [`Gate::holder_count`].
struct Counted<'a>(&'a AtomicUsize);

impl<'a> Counted<'a> {
    fn new(count: &'a AtomicUsize) -> Counted<'a> {
        count.fetch_add(1, Ordering::Relaxed);
        Counted(count)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Why a planned change was not made. It may be ordered again.
#[derive(Debug)]
pub(crate) enum NotChanged {
    /// Transactions still use the shard.
    Postponed(Blockers),
    /// The change itself failed, or leadership was lost.
    Failed(TxnError),
}

impl From<TxnError> for NotChanged {
    fn from(error: TxnError) -> NotChanged {
        NotChanged::Failed(error)
    }
}

/// A shard without users, which admits none until this is dropped.
pub(crate) struct Drained<'a> {
    shard: &'a Shard,
    backoff: tokio::sync::MutexGuard<'a, Backoff>,
    closed_at: Instant,
    has_left: bool,
}

impl Drained<'_> {
    /// Runs a change that ends this leadership. Requests are redirected meanwhile, and for good if it succeeds.
    pub(crate) async fn leave(
        mut self,
        change: impl Future<Output = Result<(), ConsensusError>>,
    ) -> Result<(), ConsensusError> {
        self.shard.transfers.begin();
        self.shard.gate.set(Phase::Leaving);
        change.await?;
        self.has_left = true;
        Ok(())
    }
}

impl Drop for Drained<'_> {
    fn drop(&mut self) {
        if self.has_left {
            return;
        }
        self.backoff.reopened(self.closed_at, Instant::now());
        self.shard.core().is_settling = false;
        self.shard.gate.set(Phase::Open);
        self.shard.transfers.end();
    }
}

impl Shard {
    /// Makes a transaction a user until it is released, and returns the epoch. `is_first` says that it holds nothing on any
    /// shard. A drain does not delay it beyond `deadline`, unless the change is already being made.
    ///
    /// # Errors
    /// [`TxnError::Moved`] after a split; 40001 if leadership is over or being transferred; what interrupts waiting.
    pub(crate) async fn enter(
        &self,
        asker: Asker<'_>,
        is_first: bool,
        deadline: Option<Instant>,
    ) -> Result<Epoch, TxnError> {
        match self.try_enter(asker, false)? {
            Some(epoch) => Ok(epoch),
            None => self.wait_to_enter(asker, is_first, deadline).boxed().await,
        }
    }

    fn try_enter(&self, asker: Asker<'_>, is_overdue: bool) -> Result<Option<Epoch>, TxnError> {
        let id = asker.id();
        let mut core = self.core();
        core.check_epoch(None)?;
        if !core.locks.users.contains_key(&id) {
            if core.locks.ended.contains(id) {
                return Err(TxnError::locks_lost());
            }
            if !self.gate.admits(id, is_overdue)? {
                return Ok(None);
            }
            let user = User {
                transaction: id,
                session: asker.owner.session,
                since: Instant::now(),
            };
            core.locks.users.insert(id, user);
        }
        Ok(Some(core.epoch))
    }

    async fn wait_to_enter(
        &self,
        asker: Asker<'_>,
        is_first: bool,
        deadline: Option<Instant>,
    ) -> Result<Epoch, TxnError> {
        let _counted = (!is_first).then(|| Counted::new(&self.gate.holder_count));
        let mut is_overdue = false;
        loop {
            let changed = self.gate.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if let Some(epoch) = self.try_enter(asker, is_overdue)? {
                return Ok(epoch);
            }
            tokio::select! {
                () = changed => {}
                error = asker.interrupt.interrupted() => return Err(error),
                () = sleep_until(deadline), if !is_overdue => is_overdue = true,
            }
        }
    }

    /// Delays new users until the present ones have ended, if they do within a window.
    ///
    /// Only one shard of a cluster should be drained at a time: two drains can wait for each other until a window ends.
    pub(crate) async fn drain(&self, node: &Arc<NodeInner>, urgency: Urgency) -> Result<Drained<'_>, NotChanged> {
        let mut backoff = self.gate.backoff.lock().await;
        if !self.is_leading() {
            return Err(TxnError::leader_changed().into());
        }
        let window = backoff.plan(Instant::now(), &self.users(), urgency);
        self.close_gate(node, backoff, window.map_err(NotChanged::Postponed)?)
            .await
    }

    /// As [`Self::drain`], whatever earlier drains have shown.
    #[cfg(test)]
    pub(crate) async fn drain_for(&self, node: &Arc<NodeInner>, window: Duration) -> Result<Drained<'_>, NotChanged> {
        self.close_gate(node, self.gate.backoff.lock().await, window).await
    }

    async fn close_gate<'a>(
        &'a self,
        node: &Arc<NodeInner>,
        backoff: tokio::sync::MutexGuard<'a, Backoff>,
        window: Duration,
    ) -> Result<Drained<'a>, NotChanged> {
        let closed_at = Instant::now();
        let deadline = closed_at + window;
        self.gate.set(Phase::Draining);
        let mut drained = Drained {
            shard: self,
            backoff,
            closed_at,
            has_left: false,
        };
        let mut graph_due = closed_at + GRAPH_PAUSE;
        while !self.try_freeze()? {
            let now = Instant::now();
            if now >= deadline {
                return Err(NotChanged::Postponed(drained.backoff.block(self.users())));
            }
            if now >= graph_due && self.gate.holder_count.load(Ordering::Relaxed) > 0 {
                self.admit_awaited(node).await;
                graph_due = Instant::now() + GRAPH_PAUSE;
            }
            self.group.hurry();
            tokio::time::sleep(PAUSE).await;
        }
        Ok(drained)
    }

    /// Freezes the shard if nobody uses it (H1).
    fn try_freeze(&self) -> Result<bool, TxnError> {
        let mut core = self.core();
        core.check_leads()?;
        let is_idle = core.locks.users.is_empty() && core.pending.is_empty() && core.locks.transactions().is_empty();
        if is_idle {
            core.is_settling = true;
            // Under the mutex, so that nobody enters in between.
            self.gate.set(Phase::Frozen);
        }
        Ok(is_idle)
    }

    /// The users, and transactions that an earlier leader has prepared.
    fn users(&self) -> Vec<User> {
        let core = self.core();
        let mut users: Vec<User> = core.locks.users.values().copied().collect();
        let others = core
            .locks
            .transactions()
            .into_iter()
            .chain(core.participant.undecided().map(|txn| txn.0));
        let others: HashSet<TransactionId> = others.filter(|id| !core.locks.users.contains_key(id)).collect();
        users.extend(others.into_iter().map(|transaction| User {
            transaction,
            session: 0,
            since: Instant::now(),
        }));
        users
    }

    /// Admits the transactions that users wait for, directly or not, on any shard (H2).
    async fn admit_awaited(&self, node: &Arc<NodeInner>) {
        let ask = |peer| node.ask_node_for(peer, NodeAsk::Edges, GRAPH_TIMEOUT);
        let answers = join_all(node.peers().into_iter().map(ask)).await;
        let mut edges = edges_here(node);
        for answer in answers {
            if let Ok(Answer::Edges(found)) = answer {
                edges.extend(found);
            }
        }
        let mut blockers: HashMap<TransactionId, Vec<TransactionId>> = HashMap::default();
        for (_, _, wait) in edges {
            blockers.entry(wait.waiter.0).or_default().push(wait.blocker.0);
        }
        let mut open: Vec<TransactionId> = self.users().iter().map(|user| user.transaction).collect();
        let mut awaited = HashSet::default();
        while let Some(waiter) = open.pop() {
            let found = blockers.remove(&waiter).unwrap_or_default();
            awaited.extend(found.iter().copied());
            open.extend(found);
        }
        self.gate.state.lock().1 = awaited;
        self.gate.changed.notify_waiters();
    }
}
