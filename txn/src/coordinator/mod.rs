//! The coordinator of a transaction: its write buffer, reads, scans, lock requests and commit.

pub(crate) mod additions;
pub(crate) mod buffer;
pub(crate) mod column_feed;
mod export;
pub(crate) mod finish;
pub(crate) mod interrupt;
pub(crate) mod laps;
pub(crate) mod live;
pub(crate) mod locking;
pub(crate) mod nested;
pub(crate) mod parallel;
pub(crate) mod past;
mod pin;
pub(crate) mod reading;
pub(crate) mod rehearsal;
pub(crate) mod scan;
pub(crate) mod selection;
pub(crate) mod shard_rows;
pub(crate) mod staging;
pub(crate) mod state;
pub mod transaction;
