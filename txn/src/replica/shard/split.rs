//! Split: a leader lets its shard be divided among two new ones (PROTOCOL.md §6).
//!
//! ```text
//!   Copy ─► the replicas copy ─► drain: no transaction uses the shard ─► nothing is in flight ─► Cut
//!   Cut applied: whoever waited for the drain asks the halves instead
//! ```
//!
//! From then on the shard answers for transactions only: what it decided, and ABORT where it decided nothing. Reads of its rows
//! that have begun go on in its family, which is emptied when no snapshot is that old any more.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::backoff::Urgency;
use super::drain::NotChanged;
use super::{Awaited, Shard};
use crate::TxnError;
use crate::node::NodeInner;
use crate::node::housekeeping::safe_point;
use crate::replica::command::{Body, SplitStep};
use crate::routing::division::{DATA, Division};
use crate::routing::shard_map::Split;

/// How long a drained shard may take to propose its Cut. Transactions wait meanwhile.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between two attempts to propose it.
const PAUSE: Duration = Duration::from_millis(2);

impl Shard {
    /// Whether others own its rows.
    pub(crate) fn is_cut(&self) -> bool {
        self.facts.is_cut.load(Ordering::Acquire)
    }

    /// Makes all replicas begin to copy the halves.
    ///
    /// # Errors
    /// [`TxnError::DiskFull`] if there is no room for them here.
    pub(crate) async fn copy_halves(self: &Arc<Self>, node: &Arc<NodeInner>, split: &Split) -> Result<(), TxnError> {
        let needed = self.group.family().size_bytes() + node.config.free_space_reserve_bytes;
        if node.engine.free_bytes()? < needed {
            return Err(TxnError::DiskFull);
        }
        let division = node.divide(split).await?;
        self.keep_house(Body::Split(SplitStep::Copy(division)))?.applied().await
    }

    /// Cuts the shard once no transaction uses it. Must not be dropped before it returns: nothing may begin to commit while
    /// the Cut is on its way.
    ///
    /// # Errors
    /// It was not cut: transactions go on, or leadership was lost. It may be asked for again.
    pub(crate) async fn cut(
        self: &Arc<Self>,
        node: &Arc<NodeInner>,
        split: &Split,
        urgency: Urgency,
    ) -> Result<(), NotChanged> {
        if self.is_cut() {
            return Ok(());
        }
        let _drained = self.drain(node, urgency).await?;
        if self.is_cut() {
            return Ok(());
        }
        // The drain may have waited for a bulk load. The Cut would copy all of it while everybody waits.
        if self.facts.copies.is_behind() {
            return Err(TxnError::serialization("a large commit is still being copied").into());
        }
        let proposed = async {
            // Read now: an index that was made by a commit that this shard took part in is among them.
            let division = node.divide(split).await?;
            loop {
                self.settle().await;
                if let Some(awaited) = self.propose_cut(&division)? {
                    return Ok::<Awaited, TxnError>(awaited);
                }
                tokio::time::sleep(PAUSE).await;
            }
        };
        let proposed = tokio::time::timeout(PROPOSE_TIMEOUT, proposed).await;
        let awaited = proposed.map_err(|_| TxnError::serialization("a shard is too busy to be split"))??;
        awaited.applied().await?;
        match self.is_cut() {
            true => Ok(()),
            false => Err(TxnError::serialization("the shard was not ready to be split").into()),
        }
    }

    /// Proposes the Cut, unless something is on its way: what goes with it would not be in the halves.
    fn propose_cut(self: &Arc<Self>, division: &Division) -> Result<Option<Awaited>, TxnError> {
        let mut core = self.core();
        core.check_leads()?;
        if !core.pending.is_empty() || core.outbox.newest().is_some() {
            return Ok(None);
        }
        let body = Body::Split(SplitStep::Cut(division.clone()));
        Ok(Some(self.propose(&mut core, body, None)?.1))
    }

    /// After it was cut: removes its rows once nobody reads them any more.
    pub(crate) async fn empty(self: &Arc<Self>, node: &Arc<NodeInner>) -> Result<(), TxnError> {
        // Drawn after the cut: whoever may still read here has an older snapshot.
        let left_at = *self.left_at.get_or_try_init(|| node.draw()).await?;
        let safe_point = safe_point(node);
        if safe_point <= left_at || !self.has_data()? {
            return Ok(());
        }
        self.keep_house(Body::Split(SplitStep::Empty { safe_point }))?
            .applied()
            .await
    }

    /// Whether it has rows or entries, its own or not.
    pub(crate) fn has_data(&self) -> Result<bool, TxnError> {
        let mut cursor = self.view().cursor(Some(DATA.0), Some(DATA.1))?;
        cursor.seek_to_first();
        let has_data = cursor.valid();
        cursor.status()?;
        Ok(has_data)
    }
}

impl NodeInner {
    /// How a shard is divided: with all indexes that any client was told of.
    pub(crate) async fn divide(self: &Arc<Self>, split: &Split) -> Result<Division, TxnError> {
        self.learn_registry().await?;
        let nobody = || TxnError::Limit("nobody tells which indexes there are".into());
        let place_indexes = self.place_indexes.get().ok_or_else(nobody)?;
        let mut indexes = place_indexes()?;
        indexes.sort_unstable();
        Ok(Division {
            at: split.at,
            into: split.into,
            indexes,
        })
    }
}
