//! Registry: the sessions of this node, for cancel requests, `pg_stat_activity` and shutdown.
//!
//! A session's number is unique in the cluster, and says which node it is on (`txn::Node::session_number`).

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::RwLock;
use planner::{SqlError, SqlResult, SqlState};
use tokio::sync::Notify;
use txn::{Node, SESSION_COUNT_MAX};

use super::admission::Admission;
use super::advisory::Advisory;
use super::shared::{Shared, Stop};
use super::statistics::Statistics;

/// The sessions of this node.
pub struct Registry {
    sessions: RwLock<Sessions>,
    count_max: usize,
    /// Of those, how many only superusers get.
    reserved_count: usize,
    is_empty: Notify,
    /// The slots of long statements.
    pub admission: Admission,
    /// Advisory locks of the sessions.
    pub advisory: Advisory,
    /// What the sessions have counted.
    pub statistics: Statistics,
    /// Makes the number of a session of its count on this node.
    number: OnceLock<Numbering>,
}

/// Makes the number of a session of its count on this node.
type Numbering = Box<dyn Fn(u32) -> u32 + Send + Sync>;

#[derive(Default)]
struct Sessions {
    by_id: BTreeMap<u32, Option<Arc<Shared>>>,
    /// Sessions there were, as far as they are counted.
    count: u32,
    is_closed: bool,
}

impl Sessions {
    fn check_room(&self, count_max: usize) -> SqlResult<()> {
        if self.is_closed {
            return Err(SqlError::new(
                SqlState::CANNOT_CONNECT_NOW,
                "the database system is shutting down",
            ));
        }
        if self.by_id.len() >= count_max {
            return Err(SqlError::new(
                SqlState::TOO_MANY_CONNECTIONS,
                "sorry, too many clients already",
            ));
        }
        Ok(())
    }
}

impl Registry {
    /// A registry with room for a number of sessions.
    pub fn new(count_max: usize) -> Self {
        Self {
            sessions: RwLock::default(),
            count_max,
            reserved_count: 0,
            is_empty: Notify::new(),
            admission: Admission::new(None),
            advisory: Advisory::default(),
            statistics: Statistics::default(),
            number: OnceLock::new(),
        }
    }

    /// Keeps the last so many places for superusers.
    ///
    /// # Panics
    /// If there are not so many.
    pub fn reserving(self, reserved_count: usize) -> Self {
        assert!(reserved_count <= self.count_max);
        Self { reserved_count, ..self }
    }

    /// From now on sessions are numbered as those of this node. Before that none begins.
    pub fn open(&self, node: &Arc<Node>) {
        // A start does not give the numbers of the last one again: others may still know those.
        self.sessions.write().count = rand::random_range(0..SESSION_COUNT_MAX);
        let node = Arc::downgrade(node);
        let number = move |count| node.upgrade().map_or(count, |node| node.session_number(count));
        // It is opened once.
        let _ = self.number.set(Box::new(number));
    }

    /// Most sessions at a time.
    pub fn count_max(&self) -> usize {
        self.count_max
    }

    /// Places that only superusers get.
    pub fn reserved_count(&self) -> usize {
        self.reserved_count
    }

    /// Checks that at least a superuser could get a place now.
    ///
    /// # Errors
    /// 53300 when all places are taken, 57P03 during shutdown.
    pub fn check_room(&self) -> SqlResult<()> {
        self.sessions.read().check_room(self.count_max)
    }

    /// Takes a place and a number for a session that is starting.
    ///
    /// # Errors
    /// 53300 when only the superusers' places are left, 57P03 during shutdown.
    pub fn reserve(&self) -> SqlResult<u32> {
        self.reserve_leaving(self.reserved_count)
    }

    /// As [`reserve`](Self::reserve), and may take one of the last places.
    ///
    /// # Errors
    /// As [`check_room`](Self::check_room).
    pub fn reserve_for_superuser(&self) -> SqlResult<u32> {
        self.reserve_leaving(0)
    }

    fn reserve_leaving(&self, left_count: usize) -> SqlResult<u32> {
        let mut sessions = self.sessions.write();
        sessions.check_room(self.count_max)?;
        if sessions.by_id.len() + left_count >= self.count_max {
            return Err(SqlError::new(
                SqlState::TOO_MANY_CONNECTIONS,
                "remaining connection slots are reserved for non-replication superuser connections",
            ));
        }
        let number = self
            .number
            .get()
            .ok_or_else(|| SqlError::new(SqlState::CANNOT_CONNECT_NOW, "the database system is starting up"))?;
        // Numbers look like process ids: positive, and not used again soon.
        let id = loop {
            sessions.count = sessions.count % (SESSION_COUNT_MAX - 1) + 1;
            let id = number(sessions.count);
            if !sessions.by_id.contains_key(&id) {
                break id;
            }
        };
        sessions.by_id.insert(id, None);
        Ok(id)
    }

    /// Makes a session visible.
    pub fn enter(&self, shared: Arc<Shared>) {
        self.sessions.write().by_id.insert(shared.identity.id, Some(shared));
    }

    /// Gives the place back.
    pub fn leave(&self, id: u32) {
        self.advisory.forget_session(id);
        let mut sessions = self.sessions.write();
        sessions.by_id.remove(&id);
        if sessions.by_id.is_empty() {
            self.is_empty.notify_waiters();
        }
    }

    /// A session by number.
    pub fn get(&self, id: u32) -> Option<Arc<Shared>> {
        self.sessions.read().by_id.get(&id).cloned().flatten()
    }

    /// Whether a number is a session's, or that of a connection that is starting.
    pub fn has(&self, id: u32) -> bool {
        self.sessions.read().by_id.contains_key(&id)
    }

    /// All sessions by number.
    pub fn all(&self) -> Vec<Arc<Shared>> {
        self.sessions.read().by_id.values().flatten().cloned().collect()
    }

    /// Number of connections.
    pub fn count(&self) -> usize {
        self.sessions.read().by_id.len()
    }

    /// A cancel request: ignored unless the secret is right.
    pub fn cancel(&self, id: u32, secret: &[u8]) -> bool {
        match self.get(id) {
            Some(session) if session.identity.secret == secret => {
                session.stop(Stop::Cancel);
                true
            }
            _ => false,
        }
    }

    /// Refuses new sessions and ends all others; resolves when they are gone.
    pub async fn close(&self) {
        loop {
            let gone = self.is_empty.notified();
            tokio::pin!(gone);
            gone.as_mut().enable();
            self.sessions.write().is_closed = true;
            if self.count() == 0 {
                return;
            }
            self.all().iter().for_each(|session| session.stop(Stop::Terminate));
            gone.await;
        }
    }
}
