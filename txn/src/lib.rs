//! Transactions: path locks, timestamps, two-phase commit, shard state machines, recovery.
//!
//! ```text
//!   Transaction (coordinator: buffer, snapshot, savepoints)
//!        │ lock, read, prepare, decide
//!   Shard (leader: lock table, marks, unapplied writes) ── propose ─► Raft group ─► Machine (apply)
//! ```
//!
//! Locks and the commit protocol are the crate `txn-core`. This file fixes what the planner may call;
//! `PROTOCOL.md` beside this crate says how it works.

pub mod backup;
mod bulk;
pub mod cluster;
mod coordinator;
pub mod node;
mod remote;
mod replica;
mod routing;
mod timestamp;

#[cfg(test)]
mod golden_bytes;
#[cfg(test)]
mod tests;

pub use bulk::{LoadTarget, LoadedRows, RowNumber, Sorted, Sorter};
pub use cluster::join as network;
pub use consensus::{NodeId, Service, ServiceId, Timing, Transport, TransportError, Version, threads};
pub use coordinator::column_feed::{ColumnFeed, ColumnValue};
pub use coordinator::live::NameLocks;
pub use coordinator::nested::{CommandId, Suspended};
pub use coordinator::reading::LockedRead;
pub use coordinator::rehearsal::{CommitPlan, Rehearsal, RehearsedLock};
pub use coordinator::selection::{Conditions, OpenFilter, RowFilter, Selection};
pub use coordinator::shard_rows::{ShardRows, Share, Shares};
pub use coordinator::transaction;
pub use coordinator::transaction::{
    ChangedRows, KeyRange, LockedRow, RowWrite, SavepointMark, Transaction, TransactionOptions,
};
pub use node::at_rest::AtRest;
pub use node::outcome::TransactionOutcome;
pub use node::{Node, NodeConfig};
pub use node::{digests, outcome};
pub use remote::peers::{SESSION_COUNT_MAX, node_of_session};
pub use remote::{Everywhere, SessionWait};
pub use routing::division::{IndexPlace, PlaceIndexes};
pub use timestamp::clock;
pub use txn_core::*;
