//! The synchronous core of transactions: lock names, the lock table, and the state machines of two-phase commit.
//!
//! No clock, disk, network or Raft, so the models in `txn/tests` explore this very code. `txn` re-exports all of it.

pub mod commit;
pub mod error;
pub mod locks;
pub mod name;
mod options;
mod position;
pub mod shard_set;
mod write_mark;

pub use error::TxnError;
pub use name::{AddIncrement, IndexId, Key, LockName, LockRequest, Mode, RowPart, TableId};
pub use options::{DeadlockPolicy, Isolation, LockWait};
pub use position::Position;
pub use shard_set::{ShardSet, drawn_number};
pub use write_mark::WriteMark;
