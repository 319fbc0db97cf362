//! Advisory locks: keys that applications lock, of a session or of its transaction.
//!
//! ```text
//!   node 2: session 2050 ─► holds ── Take ──► home: table  (shop, 42)  held: 1025, exclusive   queue: 2050 · 3074
//!           taken again: counted here            │
//!                                                └─ each second: what do your sessions hold? ──► every node   [watch]
//! ```
//! They guard nothing of ours, so they live in memory: in the table of the home (`txn::Node::home_term`) and with the sessions
//! that hold them. A new home asks all nodes what their sessions hold before it grants anything. They do take part in
//! deadlocks: a session waits either here or for a lock of a transaction, and a cycle may lead through both, so the
//! home's one detector looks at both kinds of edges. A waiter is a suspended task, and is woken only when its turn has come.
//!
//! Invariants
//!  A1  The home grants nothing before it knows what the sessions of all nodes hold that answer within `LOST_AFTER`.
//!  A2  What a home grants after a node has told its successor what it holds is worth nothing there.
//!  A3  A session that lost a lock (its node was silent for so long, and somebody else has the lock by now) is ended.

mod detector;
mod functions;
mod holds;
mod table;
mod watch;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use planner::system::AdvisoryLock;
use planner::{SqlError, SqlResult, SqlState};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::Instant;
use txn::SessionWait;

use super::Services;
use crate::peers::message::{Answer, Ask, HomeAsk};
use holds::Holds;
use table::Table;

pub use functions::call;
pub use table::{Hold, Key};

/// How often a waiter looks whether this node is still the home.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// After this time without an answer the sessions of a node count as ended.
const LOST_AFTER: Duration = Duration::from_secs(5);

/// Starts the node's tasks.
pub fn start(services: &Arc<Services>) {
    watch::start(services);
    detector::start(services);
}

/// What is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wish {
    /// Shared rather than exclusive.
    pub is_shared: bool,
    /// Until the end of the transaction rather than of the session.
    pub of_transaction: bool,
}

/// What became of a wish.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Taken {
    /// By the home of this term.
    Granted(u64),
    /// Somebody else has it.
    NotFree,
    /// Waiting for this session would never end.
    Deadlock(u32),
}

/// What the home knows of advisory locks.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Overview {
    /// Lines of `pg_locks`.
    pub locks: Vec<AdvisoryLock>,
    /// Who waits for whom next, for nodes that do not derive it from `locks`.
    pub waits: Vec<SessionWait>,
}

impl Overview {
    /// The sessions that a session waits for: holders, and waiters before it, in a mode that conflicts.
    pub fn blockers(&self, session: u32) -> Vec<u32> {
        let Some(at) = self
            .locks
            .iter()
            .position(|lock| lock.session == session && !lock.granted)
        else {
            return Vec::new();
        };
        let wanted = &self.locks[at];
        let key = |lock: &AdvisoryLock| (lock.class, lock.object, lock.parts);
        // The holders of a key are listed before its queue.
        let before = self.locks[..at].iter();
        let before = before.filter(|lock| key(lock) == key(wanted) && lock.database == wanted.database);
        let is_holder = before.clone().any(|lock| lock.session == session);
        let conflicting = before.filter(|lock| lock.session != session && !(lock.is_shared && wanted.is_shared));
        conflicting
            .filter(|lock| lock.granted || !is_holder)
            .map(|lock| lock.session)
            .collect()
    }
}

/// The advisory locks of a node.
#[derive(Default)]
pub struct Advisory {
    holds: Mutex<Holds>,
    /// Number of the newest question.
    asks: AtomicU64,
    /// Of all nodes, if this one is the home.
    table: Mutex<Table>,
    /// The term the table is of.
    table_term: AtomicU64,
    collecting: tokio::sync::Mutex<()>,
    /// Tells the detector of a new waiter.
    has_new_waiter: Arc<Notify>,
}

/// A place in a queue of the table, given up when dropped.
struct Turn<'a> {
    advisory: &'a Advisory,
    hold: &'a Hold,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.advisory.table.lock().leave_queue(self.hold);
    }
}

/// A question whose answer was not noted yet. If nobody waits for that any more, what it gets is given back.
struct Question {
    services: Weak<Services>,
    hold: Option<Hold>,
}

impl Drop for Question {
    fn drop(&mut self) {
        let (Some(hold), Some(services)) = (self.hold.take(), self.services.upgrade()) else {
            return;
        };
        services.registry.advisory.holds.lock().set_asking(hold.session, false);
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(async move { services.registry.advisory.give_back(&services, vec![hold]).await });
        }
    }
}

/// What every node does for its sessions.
impl Advisory {
    /// Takes a lock, waiting if asked to.
    async fn take(
        &self,
        services: &Arc<Services>,
        (session, place): (u32, table::Place),
        wish: Wish,
        waits: bool,
    ) -> SqlResult<bool> {
        if self.holds.lock().take_again(session, &place, wish) {
            return Ok(true);
        }
        loop {
            let hold = Hold {
                session,
                place: place.clone(),
                is_shared: wish.is_shared,
                ask: self.asks.fetch_add(1, Ordering::Relaxed) + 1,
            };
            self.holds.lock().set_asking(session, true);
            let mut question = Question {
                services: Arc::downgrade(services),
                hold: Some(hold.clone()),
            };
            let taken = match self.take_as_home(services, &hold, waits).await {
                Some(taken) => taken,
                None => match crate::peers::ask_home(services, HomeAsk::Take(hold.clone(), waits)).await? {
                    Answer::Taken(taken) => taken,
                    other => return Err(other.unexpected().into()),
                },
            };
            question.hold = None;
            let mut holds = self.holds.lock();
            match taken {
                Taken::Granted(term) => {
                    if holds.granted(hold, wish, term) {
                        return Ok(true);
                    }
                }
                Taken::NotFree => {
                    holds.set_asking(session, false);
                    return Ok(false);
                }
                Taken::Deadlock(blocker) => {
                    holds.set_asking(session, false);
                    let detail = format!("Process {session} waits for an advisory lock; blocked by process {blocker}.");
                    return Err(SqlError::new(SqlState::DEADLOCK_DETECTED, "deadlock detected").detail(detail));
                }
            }
        }
    }

    /// Tells the home what is free again. If it cannot be reached it finds out by itself.
    async fn give_back(&self, services: &Arc<Services>, given: Vec<Hold>) {
        if given.is_empty() || self.give_as_home(services, &given) {
            return;
        }
        if let Err(error) = crate::peers::ask_home(services, HomeAsk::Give(given)).await {
            tracing::debug!(%error, "advisory locks are given back later");
        }
    }

    /// Whether a session holds a lock that a rollback does not give back.
    pub fn has_lasting(&self, session: u32) -> bool {
        self.holds.lock().has_lasting(session)
    }

    /// Number of locks the session's transaction has taken.
    pub fn mark(&self, session: u32) -> usize {
        self.holds.lock().mark(session)
    }

    /// Gives back what the transaction has taken since a mark; all of it at its end (mark 0).
    pub async fn roll_back_to(&self, services: &Arc<Services>, session: u32, mark: usize) {
        let given = self.holds.lock().roll_back_to(session, mark);
        if !given.is_empty() {
            Box::pin(self.give_back(services, given)).await;
        }
    }

    /// A session ends.
    pub async fn end_session(&self, services: &Arc<Services>, session: u32) {
        let given = self.holds.lock().end(session);
        self.give_back(services, given).await;
    }

    /// A session is gone, however it ended. The home finds out what it had.
    pub fn forget_session(&self, session: u32) {
        let given = self.holds.lock().end(session);
        let mut table = self.table.lock();
        given.iter().for_each(|hold| table.give(hold));
    }

    /// What the sessions of this node hold, and which of them ask at the moment, for the home of a term.
    pub fn held(&self, term: u64) -> (Vec<Hold>, Vec<u32>) {
        let mut holds = self.holds.lock();
        (holds.tell(term), holds.asking())
    }

    /// All advisory locks.
    pub async fn overview(&self, services: &Arc<Services>) -> Overview {
        if let Some(overview) = self.overview_as_home(services).await {
            return overview;
        }
        match crate::peers::ask_home(services, HomeAsk::Advisory).await {
            Ok(Answer::Advisory(overview)) => overview,
            Ok(_) | Err(_) => Overview::default(),
        }
    }
}

/// What the home does for all sessions. It answers `None` where it is none, or none any more.
impl Advisory {
    /// The term this node is the home in, once it knows what is held (A1).
    async fn begin_home(&self, services: &Arc<Services>) -> Option<u64> {
        let node = &services.planner.node;
        let term = node.home_term()?;
        if self.table_term.load(Ordering::Acquire) == term {
            return Some(term);
        }
        let _one_at_a_time = self.collecting.lock().await;
        if self.table_term.load(Ordering::Acquire) != term {
            let mut found = self.holds.lock().tell(term);
            let asked = node.peers().into_iter().map(|peer| async move {
                let deadline = Instant::now() + LOST_AFTER;
                loop {
                    match crate::peers::ask(services, peer, Ask::Held(term)).await {
                        Ok(Answer::Held { holds, .. }) => return holds,
                        Ok(_) | Err(_) if Instant::now() >= deadline => {
                            tracing::warn!(
                                node = peer,
                                "a node does not tell which advisory locks its sessions hold"
                            );
                            return Vec::new();
                        }
                        Ok(_) | Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
                    }
                }
            });
            found.extend(join_all(asked).await.into_iter().flatten());
            let mut table = Table::default();
            let lost: Vec<u32> = found
                .iter()
                .filter(|hold| !table.try_take(hold))
                .map(|hold| hold.session)
                .collect();
            *self.table.lock() = table;
            self.table_term.store(term, Ordering::Release);
            watch::end_sessions(services, lost).await;
        }
        (node.home_term() == Some(term)).then_some(term)
    }

    /// Takes a lock for a session of any node.
    pub async fn take_as_home(&self, services: &Arc<Services>, hold: &Hold, waits: bool) -> Option<Taken> {
        let term = self.begin_home(services).await?;
        let signal = {
            let mut table = self.table.lock();
            if table.try_take(hold) {
                return Some(Taken::Granted(term));
            }
            if !waits {
                return Some(Taken::NotFree);
            }
            table.queue(hold)
        };
        let _turn = Turn { advisory: self, hold };
        self.has_new_waiter.notify_one();
        loop {
            // A new table does not wake who waited in the old one.
            let _ = tokio::time::timeout(LOOK_AGAIN, signal.wake.notified()).await;
            if services.planner.node.home_term() != Some(term) {
                return None;
            }
            if self.table.lock().try_take(hold) {
                return Some(Taken::Granted(term));
            }
            if let Some(blocker) = signal.deadlock.get() {
                return Some(Taken::Deadlock(*blocker));
            }
        }
    }

    /// Takes locks back; `false` if this node is not the home.
    pub fn give_as_home(&self, services: &Services, given: &[Hold]) -> bool {
        let term = services.planner.node.home_term();
        let is_home = term.is_some_and(|term| term == self.table_term.load(Ordering::Acquire));
        if is_home {
            let mut table = self.table.lock();
            given.iter().for_each(|hold| table.give(hold));
        }
        is_home
    }

    /// All locks.
    pub async fn overview_as_home(&self, services: &Arc<Services>) -> Option<Overview> {
        self.begin_home(services).await?;
        let table = self.table.lock();
        Some(Overview {
            locks: table.entries(),
            waits: table.waits(),
        })
    }
}
