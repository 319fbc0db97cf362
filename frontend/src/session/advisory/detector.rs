//! Detector: one task on the home looks for deadlocks of all sessions that wait for an advisory lock.
//!
//! It runs when a wait begins, and each second while there are waiters, because a wait for a row may close the cycle. The victim
//! is the newest advisory waiter of a cycle. Cycles without one are left to the shards.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use txn::SessionWait;

use crate::session::Services;

/// The longest time between two rounds.
const EVERY: Duration = Duration::from_secs(1);
/// The shortest: a round asks all nodes for their waits, and one round serves all who came meanwhile.
const PAUSE: Duration = Duration::from_millis(50);

/// Starts the node's task.
pub(super) fn start(services: &Arc<Services>) {
    let has_new_waiter = services.registry.advisory.has_new_waiter.clone();
    let services = Arc::downgrade(services);
    tokio::spawn(async move {
        loop {
            let _ = tokio::time::timeout(EVERY, has_new_waiter.notified()).await;
            match services.upgrade() {
                Some(services) => round(&services).await,
                None => return,
            }
            tokio::time::sleep(PAUSE).await;
        }
    });
}

async fn round(services: &Services) {
    let table = &services.registry.advisory.table;
    let Some(newest) = table.lock().waiters().last().map(|(_, signal)| signal.ticket) else {
        return;
    };
    let mut waits = services.planner.node.waits().await.found;
    // Only who waited here all the while is known to have held what those waits say. The others are in the next round.
    let table = table.lock();
    let mut waiters = table.waiters();
    waiters.retain(|(_, signal)| signal.ticket <= newest && signal.deadlock.get().is_none());
    let sessions: HashSet<u32> = waiters.iter().map(|(session, _)| *session).collect();
    waits.extend(table.waits().into_iter().filter(|wait| sessions.contains(&wait.waiter)));
    drop(table);
    let mut graph = Graph::of(&waits);
    for (session, signal) in waiters.iter().rev() {
        if let Some(blocker) = graph.break_cycle_at(*session) {
            signal.deadlock.get_or_init(|| blocker);
            signal.wake.notify_one();
        }
    }
}

/// Whom each session waits for, of those whose waits lead into a cycle.
struct Graph(HashMap<u32, HashSet<u32>>);

impl Graph {
    /// Takes time in proportion to the waits, and is empty unless there is a deadlock.
    fn of(waits: &[SessionWait]) -> Graph {
        let mut blockers: HashMap<u32, HashSet<u32>> = HashMap::new();
        let mut waiters: HashMap<u32, Vec<u32>> = HashMap::new();
        for wait in waits {
            blockers.entry(wait.waiter).or_default().insert(wait.blocker);
            waiters.entry(wait.blocker).or_default().push(wait.waiter);
        }
        let blocking = waiters.keys().copied();
        let mut running: Vec<u32> = blocking.filter(|session| !blockers.contains_key(session)).collect();
        while let Some(session) = running.pop() {
            for waiter in waiters.remove(&session).unwrap_or_default() {
                let Some(left) = blockers.get_mut(&waiter) else {
                    continue;
                };
                left.remove(&session);
                if left.is_empty() {
                    blockers.remove(&waiter);
                    running.push(waiter);
                }
            }
        }
        Graph(blockers)
    }

    /// If a session waits for itself through others, takes it out and tells whom it waited for.
    fn break_cycle_at(&mut self, session: u32) -> Option<u32> {
        let mut seen = HashSet::new();
        let mut leads_back = |first: &u32| {
            let mut open = vec![*first];
            while let Some(next) = open.pop() {
                if next == session {
                    return true;
                }
                if seen.insert(next) {
                    open.extend(self.0.get(&next).into_iter().flatten());
                }
            }
            false
        };
        let blocker = *self.0.get(&session)?.iter().find(|first| leads_back(first))?;
        self.0.remove(&session);
        Some(blocker)
    }
}
