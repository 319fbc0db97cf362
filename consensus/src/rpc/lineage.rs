//! Cluster lineage: the id of a recovered cluster is derived from the old id, so that old nodes can tell that they are superseded.
//!
//! Bytes 0 to 9 of the id stay, bytes 10 and 11 count recoveries (from a random start, wrapping), and the rest is random.

use super::ClusterId;

/// Bytes that all ids of one lineage share.
const SHARED_SIZE: usize = 10;

impl ClusterId {
    /// Returns the id of a cluster that is recovered from this one. Two recoveries of one cluster get different ids.
    #[must_use]
    pub fn successor(self) -> ClusterId {
        let mut id = ClusterId::random().0;
        id[..SHARED_SIZE].copy_from_slice(&self.0[..SHARED_SIZE]);
        id[SHARED_SIZE..SHARED_SIZE + 2].copy_from_slice(&self.generation().wrapping_add(1).to_be_bytes());
        ClusterId(id)
    }

    /// Whether this cluster was recovered from `older`, in one step or several.
    pub fn succeeds(self, older: ClusterId) -> bool {
        let steps = self.generation().wrapping_sub(older.generation());
        self.0[..SHARED_SIZE] == older.0[..SHARED_SIZE] && (1..u16::MAX / 2).contains(&steps)
    }

    fn generation(self) -> u16 {
        u16::from_be_bytes([self.0[SHARED_SIZE], self.0[SHARED_SIZE + 1]])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_recovery_of_the_same_cluster_succeeds_it() {
        for first in [ClusterId::random(), ClusterId([0xff; 16])] {
            let (second, sibling) = (first.successor(), first.successor());
            assert!(second.succeeds(first) && second.successor().succeeds(first));
            assert!(!first.succeeds(second) && !first.succeeds(first) && !sibling.succeeds(second));
            assert!(!ClusterId::random().successor().succeeds(first));
        }
    }
}
