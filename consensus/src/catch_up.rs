//! A replica that began empty does not stand for election before it has what was committed then (PROTOCOL.md R6).
//!
//! While it receives the log from the start, it passes through old memberships. One of them may name its node as the only
//! voter, from the time before the cluster grew, and the replica would elect itself as soon as the leader is silent.

use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use storage::{Engine, EngineError};
use tokio::time::Instant;

use crate::Group;
use crate::types::{GroupId, TypeConfig};

/// Prefix of the keys in local metadata of the index that a replica must reach; the group follows.
const TARGET: &[u8] = b"catch-up/";

/// The index that a replica must reach. Elections are switched on and off under its lock.
pub(crate) type Target = Arc<Mutex<u64>>;

pub(crate) fn key(group: GroupId) -> Vec<u8> {
    [TARGET, &group.0.to_be_bytes()].concat()
}

/// Reads the target of a replica; 0 if it has none.
pub(crate) fn load(engine: &Engine, group: GroupId) -> Result<u64, EngineError> {
    let Some(bytes) = engine.local_get(&key(group))? else {
        return Ok(0);
    };
    let damaged = |_| EngineError::Corrupted(format!("the catch-up index of group {group} is damaged"));
    bytes.try_into().map(u64::from_be_bytes).map_err(damaged)
}

pub(crate) fn save(engine: &Engine, group: GroupId, index: u64) -> Result<(), EngineError> {
    engine.local_put(&key(group), &index.to_be_bytes())
}

impl Group {
    /// Whether this replica lacks entries that were committed before it received its first. Its membership may be outdated.
    pub fn is_catching_up(&self) -> bool {
        self.log.ends().1.map_or(0, |last| last.index) < *self.catch_up.lock()
    }

    /// Sets the target, if this replica is about to receive its first entries. One call at a time.
    pub(crate) async fn maybe_begin_catch_up(
        &self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<(), EngineError> {
        if request.entries.is_empty() || self.log.ends().1.is_some() {
            return Ok(());
        }
        let committed = request.leader_commit.map_or(0, |committed| committed.index);
        if committed > *self.catch_up.lock() {
            let (engine, group) = (self.engine().clone(), self.id());
            let saved = crate::elsewhere(move || save(&engine, group, committed)).await;
            saved.map_err(|error| EngineError::Io(error.to_string()))??;
            let mut target = self.catch_up.lock();
            *target = committed;
            self.raft.runtime_config().elect(false);
            self.elect_when_caught_up(self.refuse_votes_until.unwrap_or_else(Instant::now));
        }
        Ok(())
    }

    /// Allows elections once the target is reached, and not before a time.
    pub(crate) fn elect_when_caught_up(&self, not_before: Instant) {
        let (raft, target) = (self.raft.clone(), self.catch_up.clone());
        self.own(tokio::spawn(async move {
            tokio::time::sleep_until(not_before).await;
            let mut metrics = raft.metrics();
            loop {
                let last = metrics.borrow_watched().last_log_index.unwrap_or(0);
                if let Some(_reached) = Some(target.lock()).filter(|target| last >= **target) {
                    return raft.runtime_config().elect(true);
                }
                if metrics.changed().await.is_err() {
                    return;
                }
            }
        }));
    }
}
