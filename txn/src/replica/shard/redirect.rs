//! Redirect: a request that fails because leadership is changing is sent to the next leader (PROTOCOL.md H3).
//!
//! The caller takes a [`TransferMark`] before the request, and asks with it after a failure. The mark also reveals a transfer
//! that closed the lease for a moment and was given up.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use consensus::{ConsensusError, Role};
use futures::FutureExt;
use tokio::time::Instant;

use super::Shard;
use crate::TxnError;
use crate::remote::RemoteShard;

/// How long somebody waits for a quorum to confirm that this node still leads.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// For how long the quorum is asked again if it does not answer, and the pause in between. Whoever has waited in vain is then
/// refused a proposal.
const CONFIRM_PATIENCE: Duration = consensus::LAPSE_MAX;
const CONFIRM_PAUSE: Duration = Duration::from_millis(20);

/// Counts the starts and ends of a leader's attempts to transfer leadership: odd during one.
#[derive(Default)]
pub(super) struct Transfers(AtomicU64);

impl Transfers {
    pub(super) fn begin(&self) {
        self.0.fetch_or(1, Ordering::SeqCst);
    }

    /// Ends the attempt, if there is one. Only whoever has drained the shard calls this.
    pub(super) fn end(&self) {
        self.0.fetch_add(u64::from(self.is_running()), Ordering::SeqCst);
    }

    fn is_running(&self) -> bool {
        self.0.load(Ordering::SeqCst) % 2 == 1
    }
}

/// The state of [`Transfers`] before a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TransferMark(u64);

impl Shard {
    /// To be taken before a request that may be [redirected](Self::redirect).
    pub(crate) fn transfer_mark(&self) -> TransferMark {
        TransferMark(self.transfers.0.load(Ordering::SeqCst))
    }

    /// Whether this is the group's leader and means to stay it. It may lack a lease.
    pub(super) fn is_leading(&self) -> bool {
        let now = self.group.current_leadership();
        let is_leaving = self.transfers.is_running() || self.group.is_given_away();
        now.role == Role::Serving && now.term == self.term && !is_leaving
    }

    /// Whether it has been drained in order to step down.
    pub(crate) fn is_stepping_down(&self) -> bool {
        self.transfers.is_running()
    }

    /// Whether an error may be due to a change of leadership since the mark.
    pub(crate) fn is_superseded(&self, mark: TransferMark, error: &TxnError) -> bool {
        let may_be_due =
            error.is_unavailable() || matches!(error, TxnError::Serialization { .. } | TxnError::OutcomeUnknown);
        may_be_due && (!self.is_leading() || self.transfer_mark() != mark) && !self.has_stopped()
    }

    /// Where to repeat a request that this leader has failed, if it should be. The request must be idempotent.
    pub(crate) fn redirect<T>(&self, mark: TransferMark, result: &Result<T, TxnError>) -> Option<RemoteShard> {
        result.as_ref().err().filter(|error| self.is_superseded(mark, error))?;
        Some(RemoteShard::new(&self.live.remote.node()?, self.id))
    }

    /// Waits until [`Self::has_lease`]; asks the quorum if it has not answered for long.
    ///
    /// # Errors
    /// [`TxnError::Serialization`]: another node leads or is about to, or a quorum cannot be reached.
    pub(crate) async fn confirm_lease(&self) -> Result<(), TxnError> {
        if self.has_lease() {
            return Ok(());
        }
        let renewed = tokio::time::timeout(CONFIRM_TIMEOUT, self.renew_lease()).boxed().await;
        renewed.unwrap_or_else(|_| Err(self.without_lease()))
    }

    /// Gives a lapsed lease time to return before a proposal. If it does not, the proposal is refused and says so itself.
    pub(crate) async fn await_lease(&self) {
        let _ = self.confirm_lease().await;
    }

    async fn renew_lease(&self) -> Result<(), TxnError> {
        let deadline = Instant::now() + CONFIRM_PATIENCE;
        // A group that has stopped says why.
        while self.is_leading() || self.has_stopped() {
            match self.group.ensure_linearizable().await {
                Err(ConsensusError::Engine(error)) => return Err(error.into()),
                _ if self.has_lease() => return Ok(()),
                _ if self.has_stopped() || Instant::now() >= deadline => break,
                _ => tokio::time::sleep(CONFIRM_PAUSE).await,
            }
        }
        Err(self.without_lease())
    }

    /// The error for a request that needs a lease, which tells a new leader from a silent quorum.
    pub(super) fn without_lease(&self) -> TxnError {
        match self.is_leading() {
            true => TxnError::serialization("the leader of a shard could not be sure that it still leads"),
            false => TxnError::leader_changed(),
        }
    }
}
