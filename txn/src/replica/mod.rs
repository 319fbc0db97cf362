//! A node's replica of a shard: the commands of its log, the state machine that applies them, and the leader's lock table.

pub(crate) mod births;
pub(crate) mod command;
mod consensus_error;
pub(crate) mod leaders;
mod local;
pub(crate) mod machine;
pub(crate) mod registry_log;
pub(crate) mod shard;

pub(crate) use consensus_error::from_consensus;
pub(crate) use local::*;
