//! A position in the writes of a transaction.

/// How far a transaction had written. It is void once any write was undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteMark {
    /// The transaction.
    pub transaction: crate::locks::TxnId,
    /// How often it had undone writes.
    pub undo_count: u64,
    /// Its writes so far.
    pub write_count: u64,
}
