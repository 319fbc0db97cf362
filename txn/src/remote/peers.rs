//! Peers: how the layers above this one ask other nodes, and where they keep what a cluster has once.
//!
//! What has to be in one place (advisory locks, the next value of a sequence, the order of notifications) is on the *home*: the
//! node that leads the meta group, while it has its lease. Another home begins with nothing: what it must know it asks of all
//! nodes first, or it is in the meta group.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use consensus::{Service, ServiceId, Transport, TransportError};

use crate::node::NODE_BITS;
use crate::routing::placement::META;
use crate::{Node, TxnError};

/// The node of a session: its lowest bits say it, as those of a transaction's number do, so that numbers of sessions
/// (PostgreSQL's process ids) are unique in the cluster.
pub fn node_of_session(session: u32) -> u64 {
    u64::from(session) & ((1 << NODE_BITS) - 1)
}

/// Most sessions a node numbers before it begins anew: numbers are positive as PostgreSQL's `integer`.
pub const SESSION_COUNT_MAX: u32 = 1 << (31 - NODE_BITS);

/// Pause before the home is looked for again, growing from the first to the second.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);

impl Node {
    /// The number of this node's `count`th session, from 1 to below [`SESSION_COUNT_MAX`].
    pub fn session_number(&self, count: u32) -> u32 {
        (count << NODE_BITS) | (self.id() as u32 & ((1 << NODE_BITS) - 1))
    }

    /// Whether a session is, or was, of this node.
    pub fn has_numbered(&self, session: u32) -> bool {
        node_of_session(session) == node_of_session(self.id() as u32)
    }

    /// The other nodes of the cluster, as far as this one knows.
    pub fn peers(&self) -> Vec<u64> {
        self.inner.peers()
    }

    /// If this node is the home: since which term.
    pub fn home_term(&self) -> Option<u64> {
        let meta = self.inner.local_leader(META)?;
        meta.has_lease().then(|| meta.term())
    }

    /// Makes a service answer other nodes from now on.
    pub fn serve(&self, id: ServiceId, service: Arc<dyn Service>) {
        self.inner.groups.serve(id, service);
    }

    /// The way to all nodes, for whoever asks without a time limit.
    pub fn transport(&self) -> &Arc<dyn Transport> {
        self.inner.groups.transport()
    }

    /// Asks a service of another node.
    ///
    /// # Errors
    /// No answer came in time; it may have been carried out.
    pub async fn ask_peer(
        &self,
        peer: u64,
        id: ServiceId,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, TransportError> {
        let asked = self.inner.groups.transport().ask(peer, id, body);
        let late = |_| {
            Err(TransportError::Unreachable(format!(
                "node {peer} does not answer in time"
            )))
        };
        tokio::time::timeout(timeout, asked).await.unwrap_or_else(late)
    }

    /// Asks a service of the home, wherever that is, until it answers. A service that is asked and is not on the home says
    /// [`TransportError::Unreachable`]. What is asked may be carried out more than once.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] when no home answers for so long. A home that takes its time is waited for.
    pub async fn ask_home(&self, id: ServiceId, body: Bytes, patience: Duration) -> Result<Bytes, TxnError> {
        let (mut began, mut pause) = (Instant::now(), PAUSE_MIN);
        loop {
            if let Some(home) = self.inner.leader_hint(META) {
                let asked = Instant::now();
                let answer = tokio::select! {
                    answer = self.inner.groups.transport().ask(home, id, body.clone()) => answer,
                    () = self.inner.is_succeeded(META, home) => Err(TransportError::Unreachable("there is another home".into())),
                };
                match answer {
                    Ok(answer) => return Ok(answer),
                    Err(error) => tracing::debug!(home, %error, "the home does not answer"),
                }
                // It was there all this time.
                began += asked.elapsed().saturating_sub(PAUSE_MAX);
            }
            if self.inner.is_stopping.load(Ordering::Acquire) {
                return Err(TxnError::Unavailable);
            }
            if began.elapsed() >= patience {
                return Err(TxnError::NoLeader { shard: META });
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }
}
