//! Closing: the leader says up to which timestamp nothing more will be committed on its shard (see [`crate::timestamp::closed`]).

use super::Shard;
use crate::replica::command::Timestamp;

impl Shard {
    /// A timestamp, `drawn` or an older one, and an entry of the log: everything that is ever committed on this shard at the
    /// timestamp or below is in that entry or before it (O1). `drawn` is one that was drawn before this is called.
    ///
    /// `None` if this node may not lead any more, or if what an earlier leader left prepared is not decided yet.
    pub(crate) fn close(&self, drawn: Timestamp) -> Option<(Timestamp, u64)> {
        let closed = {
            let core = self.core();
            core.check_epoch(None).ok()?;
            core.pending.closed(drawn)
        };
        // Asked after: nobody else can have led until now, so whatever was not on its way above is marked from now on, here or
        // by another leader, and draws more than `drawn` (T2).
        if closed == 0 || !self.has_lease() {
            return None;
        }
        // Read after: what is on its way no more can be read by now, in this entry or before it.
        match self.group.readable_index() {
            Ok(index) => Some((closed, index)),
            Err(error) => {
                tracing::warn!(shard = self.id, %error, "the place of the newest entry cannot be read");
                None
            }
        }
    }
}
