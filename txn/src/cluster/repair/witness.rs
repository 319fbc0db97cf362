//! Rollback detection: nodes are witnesses of each other's progress (PROTOCOL.md R1).
//!
//! A directory that was put back from an older copy is consistent in itself, so only others can tell. Each run of a node has a
//! random id and a counter, which rises at most once a second while the Raft log is written. The node stores this *checkpoint*,
//! and then sends it to its peers, who store it too. After a start it asks each peer what that one knows, before any Raft
//! message passes between the two. The directory is rolled back if
//!
//! - the peer has a checkpoint that the directory lacks, or
//! - the peer leads a group, and this node has acknowledged entries to it that the log lacks.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use consensus::rpc::{ClusterId, Rpc};
use consensus::{GroupId, Groups, LogPosition, NodeId, Service, ServiceId, Transport, TransportError};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use storage::Engine;

use crate::TxnError;
use crate::replica::command::{decode, encode};
use crate::replica::from_consensus;
use crate::timestamp::oracle::clock_ms;

const SERVICE: ServiceId = ServiceId(14);

/// Key in local metadata of this node's [`History`].
const HISTORY: &[u8] = b"history";
/// Prefix of the keys of peers' last checkpoints; the node id follows.
const WITNESSED: &[u8] = b"witnessed/";

/// Least time between two checkpoints.
const INTERVAL: Duration = Duration::from_secs(1);
/// Pause before a peer that did not answer is asked again.
const RETRY: Duration = Duration::from_millis(100);
/// Runs that a history keeps.
const RUNS_MAX: usize = 32;

/// How far one run of a node has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Checkpoint {
    /// Random: two runs that start from copies of one directory differ.
    run: [u8; 16],
    /// When the run began.
    started_ms: u64,
    count: u64,
}

/// The last checkpoint of each recent run of a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct History {
    /// Runs that began earlier are forgotten, or are those of a directory that this one replaced.
    since_ms: u64,
    runs: Vec<Checkpoint>,
}

impl History {
    fn lacks(&self, witnessed: Checkpoint) -> bool {
        let covers = |own: &Checkpoint| own.run == witnessed.run && own.count >= witnessed.count;
        witnessed.started_ms >= self.since_ms && !self.runs.iter().any(covers)
    }

    fn record(&mut self, checkpoint: Checkpoint) {
        self.runs.retain(|known| known.run != checkpoint.run);
        self.runs.push(checkpoint);
        if self.runs.len() > RUNS_MAX {
            self.since_ms = self.since_ms.max(self.runs.remove(0).started_ms + 1);
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    /// What do you know of me? Answered by a [`Testimony`].
    Testify(Vec<GroupId>),
    /// Store this. The answer is empty.
    Store(Checkpoint),
}

/// What a peer knows of the node that asks.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Testimony {
    checkpoint: Option<Checkpoint>,
    /// What the node has acknowledged, in the groups that the peer leads.
    acknowledged: Vec<(GroupId, LogPosition)>,
}

/// A node's own side: its history, and where its logs ended when it started.
pub(crate) struct Witness {
    engine: Weak<Engine>,
    state: Mutex<State>,
    positions: Mutex<BTreeMap<GroupId, LogPosition>>,
}

struct State {
    history: History,
    current: Checkpoint,
    /// When `current` was stored, and how often the Raft log had been synced by then.
    stored: Option<(Instant, u64)>,
}

impl Witness {
    /// Reads the history of a directory whose groups are not open yet.
    pub(crate) fn load(engine: &Arc<Engine>) -> Result<Witness, TxnError> {
        let started_ms = clock_ms();
        let history = match engine.local_get(HISTORY)? {
            Some(bytes) => decode(&bytes)?,
            None => {
                // A directory that has run and has no history has sent no checkpoint.
                let has_run = Groups::recorded_node(engine).map_err(from_consensus)?.is_some();
                let history = History {
                    since_ms: if has_run { 0 } else { started_ms },
                    runs: Vec::new(),
                };
                engine.local_put(HISTORY, &encode(&history)?)?;
                history
            }
        };
        let current = Checkpoint {
            run: ClusterId::random().0,
            started_ms: started_ms.max(history.since_ms),
            count: 0,
        };
        Ok(Witness {
            engine: Arc::downgrade(engine),
            state: Mutex::new(State {
                history,
                current,
                stored: None,
            }),
            positions: Mutex::default(),
        })
    }

    /// Answers peers from now on.
    pub(crate) fn serve(groups: &Arc<Groups>) {
        groups.serve(SERVICE, Arc::new(Server(Arc::downgrade(groups))));
    }

    /// Notes where the logs end. To be called before any Raft message is exchanged.
    pub(super) fn set_positions(&self, positions: BTreeMap<GroupId, LogPosition>) {
        *self.positions.lock() = positions;
    }

    /// Asks a peer once. Returns the evidence of a rollback, if it has any.
    pub(super) async fn examine(&self, rpc: &Rpc, peer: NodeId) -> Result<Option<String>, TransportError> {
        let positions = self.positions.lock().clone();
        let request = encode(&Request::Testify(positions.keys().copied().collect())).map_err(failed)?;
        let testimony: Testimony = decode(&rpc.ask(peer, SERVICE, request).await?).map_err(failed)?;
        let lost = testimony.acknowledged.iter().find_map(|(group, acknowledged)| {
            let own = positions.get(group).filter(|own| own.lacks(*acknowledged))?;
            Some(format!(
                "it acknowledged entry {} of shard {group} to node {peer}, and its log ends at {}",
                acknowledged.index, own.index
            ))
        });
        let is_older = (testimony.checkpoint).is_some_and(|witnessed| self.state.lock().history.lacks(witnessed));
        let evidence = lost.or_else(|| is_older.then(|| format!("node {peer} has seen a later state of it")));
        Ok(evidence.map(|evidence| format!("the data directory is rolled back: {evidence}")))
    }

    /// Examines a peer, allows Raft with it, and keeps it informed. Returns only with the evidence of a rollback.
    pub(super) async fn attend(self: Arc<Self>, rpc: &Rpc, peer: NodeId) -> String {
        loop {
            match self.examine(rpc, peer).await {
                Ok(Some(evidence)) => return evidence,
                Ok(None) => break,
                // An older version is no witness. It is asked again, because it may be upgraded.
                Err(error) if error == TransportError::no_service(SERVICE) => {
                    rpc.allow_raft(peer);
                    tokio::time::sleep(INTERVAL).await;
                }
                Err(_) => tokio::time::sleep(RETRY).await,
            }
        }
        let mut sent = None;
        loop {
            match self.clone().inform(rpc, peer, sent).await {
                Ok(checkpoint) => {
                    sent = Some(checkpoint);
                    rpc.allow_raft(peer);
                }
                Err(error) => tracing::debug!(peer, %error, "a checkpoint was not delivered"),
            }
            tokio::time::sleep(if sent.is_some() { INTERVAL } else { RETRY }).await;
        }
    }

    /// Sends the current checkpoint, unless it was sent.
    async fn inform(
        self: Arc<Self>,
        rpc: &Rpc,
        peer: NodeId,
        sent: Option<Checkpoint>,
    ) -> Result<Checkpoint, TransportError> {
        let checkpoint = consensus::elsewhere(move || self.checkpoint()).await;
        let checkpoint = checkpoint.map_err(failed)?.map_err(failed)?;
        if sent != Some(checkpoint) {
            let request = encode(&Request::Store(checkpoint)).map_err(failed)?;
            rpc.ask(peer, SERVICE, request).await?;
        }
        Ok(checkpoint)
    }

    /// Returns a checkpoint that is durable, after making a new one if it is due. An idle node makes none.
    fn checkpoint(&self) -> Result<Checkpoint, TxnError> {
        let engine = self.engine.upgrade().ok_or(TxnError::Unavailable)?;
        let mut state = self.state.lock();
        let syncs = engine.stats().syncs;
        let is_due = |(at, before): (Instant, u64)| before != syncs && at.elapsed() >= INTERVAL;
        if state.stored.is_none_or(is_due) {
            let mut next = state.current;
            next.count += 1;
            state.history.record(next);
            engine.local_put(HISTORY, &encode(&state.history)?)?;
            (state.current, state.stored) = (next, Some((Instant::now(), syncs)));
        }
        Ok(state.current)
    }
}

/// Forgets the checkpoints of nodes whose ids may be given to others.
pub(crate) fn forget_peers(engine: &Engine, peers: impl IntoIterator<Item = NodeId>) -> Result<(), TxnError> {
    for peer in peers {
        engine.local_put(&witnessed(peer), &encode(&None::<Checkpoint>)?)?;
    }
    Ok(())
}

fn witnessed(node: NodeId) -> Vec<u8> {
    [WITNESSED, &node.to_be_bytes()].concat()
}

fn failed(error: impl ToString) -> TransportError {
    TransportError::Failed(error.to_string())
}

/// The peer's side.
struct Server(Weak<Groups>);

#[async_trait]
impl Service for Server {
    async fn answer(&self, from: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let groups = self.0.upgrade().ok_or_else(|| failed("the node has stopped"))?;
        match decode(&body).map_err(failed)? {
            Request::Testify(ids) => encode(&testify(&groups, from, &ids).map_err(failed)?).map_err(failed),
            Request::Store(checkpoint) => {
                let value = encode(&Some(checkpoint)).map_err(failed)?;
                let stored = consensus::elsewhere(move || groups.engine().local_put(&witnessed(from), &value));
                // A full disk here must not keep the other node out of its groups.
                if let Err(error) = stored.await.map_err(failed)? {
                    tracing::debug!(node = from, %error, "a checkpoint was not stored");
                }
                Ok(Bytes::new())
            }
        }
    }
}

fn testify(groups: &Groups, node: NodeId, ids: &[GroupId]) -> Result<Testimony, TxnError> {
    let acknowledged = |id: &GroupId| Some((*id, groups.group(*id)?.acknowledged_by(node)?));
    Ok(Testimony {
        checkpoint: match groups.engine().local_get(&witnessed(node))? {
            Some(bytes) => decode(&bytes)?,
            None => None,
        },
        acknowledged: ids.iter().filter_map(acknowledged).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checkpoint(run: u8, count: u64) -> Checkpoint {
        Checkpoint {
            run: [run; 16],
            started_ms: 1000 * u64::from(run),
            count,
        }
    }

    #[test]
    fn a_history_lacks_later_checkpoints_and_unknown_runs() {
        let history = History {
            since_ms: 2000,
            runs: vec![checkpoint(2, 5), checkpoint(4, 1)],
        };
        assert!(!history.lacks(checkpoint(2, 4)) && !history.lacks(checkpoint(2, 5)));
        assert!(history.lacks(checkpoint(2, 6)), "copied while it ran");
        assert!(history.lacks(checkpoint(3, 1)), "copied before that run");
        assert!(!history.lacks(checkpoint(1, 9)), "a run of the replaced directory");
    }

    #[test]
    fn a_forgotten_run_is_no_evidence() {
        let mut history = History {
            since_ms: 0,
            runs: Vec::new(),
        };
        (1..=100).for_each(|run| history.record(checkpoint(run, 1)));
        assert_eq!(history.runs.len(), RUNS_MAX);
        assert!((1..=100).all(|run| !history.lacks(checkpoint(run, 1))));
        assert!(history.lacks(checkpoint(101, 1)));
    }

    #[test]
    fn golden_messages() {
        golden::Layouts::default()
            .of::<Request>()
            .of::<Testimony>()
            .check("src/golden_bytes/messages/witness.txt");
    }

    #[test]
    fn golden_checkpoints() {
        golden::check("src/golden_bytes/witness.txt", |golden| {
            let history = History {
                since_ms: 300,
                runs: vec![checkpoint(2, 5)],
            };
            golden.bytes("history key", HISTORY);
            crate::golden_bytes::pin(golden, "history value", &history);
            golden.bytes("witnessed key", witnessed(300));
            crate::golden_bytes::pin(golden, "witnessed value", &Some(checkpoint(3, 7)));
        });
    }
}
