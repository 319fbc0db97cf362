//! Timestamps: draws of this node, wherever the oracle is (PROTOCOL.md T1).
//!
//! ```text
//!   this node leads the meta group   draw ──► Oracle, under the lease of its leadership
//!   another one does                 draws that wait: a b c ── one request for three ──► its Oracle ──► t, t+1, t+2
//!                                    d waits for the next request: it came after this one was sent
//! ```
//!
//! A timestamp is drawn after the event that needs it, so none is fetched ahead of time and none is kept.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use consensus::Group;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::TxnError;
use crate::node::NodeInner;
use crate::node::housekeeping::extend_bound;
use crate::remote::message::{Answer, ShardAsk};
use crate::replica::command::Timestamp;
use crate::replica::shard::Shard;
use crate::routing::placement::META;
use crate::timestamp::oracle::Oracle;

/// How long the leader of the meta group tries to answer: it may have to lease timestamps first.
const PATIENCE: Duration = Duration::from_secs(5);
/// Time until it looks again whether somebody has leased some.
const PAUSE: Duration = Duration::from_millis(1);
/// Timestamps of one request: far fewer than the oracle counts in a millisecond.
const COUNT_MAX: usize = 1024;

/// Where this node's timestamps come from.
#[derive(Default)]
pub(crate) struct Timestamps {
    oracle: Oracle,
    /// The meta group, and the term this node has led it in last.
    leading: ArcSwapOption<(Arc<Group>, u64)>,
    waiting: Mutex<Waiting>,
}

/// Draws that have to be asked for.
#[derive(Default)]
struct Waiting {
    callers: Vec<oneshot::Sender<Result<Timestamp, TxnError>>>,
    /// A request is on its way.
    is_asking: bool,
}

impl Timestamps {
    /// The counter and its lease, for the leader of the meta group.
    pub(crate) fn oracle(&self) -> &Oracle {
        &self.oracle
    }

    /// This node leads the meta group from now on; what others handed out is below `bound`.
    pub(crate) fn lead(&self, meta: &Arc<Group>, term: u64, bound: Timestamp) {
        self.oracle.begin_at(bound);
        self.leading.store(Some(Arc::new((meta.clone(), term))));
    }

    /// The newest timestamp this node knows of: whatever is drawn from now on, anywhere, is above it.
    pub(crate) fn newest(&self) -> Timestamp {
        self.oracle.newest()
    }

    /// A timestamp above every one drawn before, if this node may draw by itself.
    pub(crate) fn draw_at_once(&self) -> Option<Timestamp> {
        let leading = self.leading.load();
        let (meta, term) = leading.as_deref()?;
        let drawn = self.oracle.draw(1)?;
        // Asked after the draw: nobody else can have handed out anything while the lease stands.
        meta.is_lease_open_in(*term).then_some(drawn)
    }

    /// Draws for whoever asked the leader of the meta group: so many, the first of which is returned.
    pub(crate) async fn draw_here(
        &self,
        node: &NodeInner,
        meta: &Arc<Shard>,
        count: u32,
    ) -> Result<Timestamp, TxnError> {
        let deadline = Instant::now() + PATIENCE;
        let leads = || {
            let leader = node.local_leader(META).filter(|leader| !leader.has_stopped());
            leader.is_some_and(|leader| Arc::ptr_eq(&leader, meta))
        };
        // Who leads no more says so at once: the next leader is asked.
        while leads() && Instant::now() < deadline {
            if meta.confirm_lease().await.is_ok() {
                match self.oracle.draw(count) {
                    Some(first) if meta.has_lease() => return Ok(first),
                    Some(_) => continue,
                    None => match extend_bound(node).await {
                        // It may lead on; if not, the loop ends.
                        Err(error) if !error.is_retryable() => return Err(error),
                        Ok(()) | Err(_) => {}
                    },
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(TxnError::NoLeader { shard: META })
    }

    /// Takes the callers of the next request; `None`, and nobody is asking any more, if there are none.
    fn next_callers(&self) -> Option<Vec<oneshot::Sender<Result<Timestamp, TxnError>>>> {
        let mut waiting = self.waiting.lock();
        // Some have gone meanwhile.
        waiting.callers.retain(|caller| !caller.is_closed());
        let count = waiting.callers.len().min(COUNT_MAX);
        waiting.is_asking = count > 0;
        (count > 0).then(|| waiting.callers.drain(..count).collect())
    }
}

impl NodeInner {
    /// A timestamp above every one drawn before, on any node.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] or [`TxnError::Unavailable`]: the meta group has no leader that can be reached.
    pub(crate) async fn draw(self: &Arc<Self>) -> Result<Timestamp, TxnError> {
        if let Some(drawn) = self.timestamps.draw_at_once() {
            return Ok(drawn);
        }
        let (sender, receiver) = oneshot::channel();
        let is_first = {
            let mut waiting = self.timestamps.waiting.lock();
            waiting.callers.push(sender);
            !std::mem::replace(&mut waiting.is_asking, true)
        };
        if is_first {
            tokio::spawn(ask(self.clone()));
        }
        receiver.await.unwrap_or(Err(TxnError::Unavailable))
    }
}

/// Asks the leader of the meta group until nobody waits for a timestamp.
async fn ask(node: Arc<NodeInner>) {
    while let Some(callers) = node.timestamps.next_callers() {
        let count = callers.len() as u32;
        let drawn = match node.ask_shard(META, ShardAsk::Draw { count }).await {
            Ok(Answer::Drawn(first)) => {
                node.timestamps.oracle.observe(first + u64::from(count) - 1);
                Ok(first)
            }
            Ok(other) => Err(other.unexpected()),
            Err(error) => Err(error),
        };
        for (place, caller) in callers.into_iter().enumerate() {
            // Who waits no longer leaves a gap.
            let _ = caller.send(drawn.clone().map(|first| first + place as u64));
        }
    }
}
