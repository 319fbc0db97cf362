//! Digests: this node's replicas in a number each, for comparison with those of other nodes.

use crate::{Node, TxnError};

/// A replica's state in one number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardDigest {
    /// The shard; 0 is the meta group.
    pub shard: u32,
    /// Index of the log entry applied last. Replicas that have applied the same are the same.
    pub applied: u64,
    /// Hash of all it holds.
    pub hash: u64,
}

impl Node {
    /// The digests of this node's replicas, all taken now. Reads everything and blocks the thread.
    ///
    /// # Errors
    /// What reading reports.
    pub fn digests(&self) -> Result<Vec<ShardDigest>, TxnError> {
        let digest = |replica: &std::sync::Arc<crate::replica::Replica>| {
            let consensus::Digest { applied, hash } = replica.group.digest()?;
            Ok(ShardDigest {
                shard: replica.id,
                applied,
                hash,
            })
        };
        self.inner.replicas.all().iter().map(digest).collect()
    }
}
