//! Consensus: Raft groups on openraft, over one log of all groups of a node.
//!
//! ```text
//!   leader task ── propose ──►  Group ──► openraft ──► LogStore ─┐ appends, votes, truncations of all groups,
//!        ▲                        │                              ▼ in call order
//!        │ applied, reply         │                        one writer thread: one batch, one sync, then callbacks
//!        └──── Machine ◄── apply ─┘ committed                    │
//!               │ one batch per entry, without WAL               ▼
//!               ▼                                            raft-log
//!           shard-7.0001                                     (column families of one RocksDB)
//! ```
//!
//! # How to use it
//!
//! Open a [`Groups`] per node; [`Groups::open_group`] per group with a [`Machine`]. On the leader, [`Group::propose`] puts a
//! command into the log in call order and returns a future of its reply; many may be in flight. [`Group::leadership`] says
//! when this node leads and may serve; [`Group::is_lease_open`] whether it may read without asking anybody.
//! A [`Transport`] carries requests between nodes; [`Groups::handle`] answers them. [`LocalTransport`] does it in one
//! process. Layers above ask other nodes through it too ([`Service`], [`Groups::serve`]). What nodes say of themselves, and who is
//! silent, all of them know without a leader ([`gossip`]).
//!
//! # Invariants (PROTOCOL.md §5)
//!
//! - **C1** Applying is a pure function of (family, command), and all a machine knows is in its family: the adapter adds
//!   the applied log id to the batch of each entry ([`machine`]).
//! - **C2** purged ≤ flushed ≤ applied ≤ committed. State machines are written without WAL; building a snapshot flushes
//!   their family before openraft may purge ([`snapshot`]); the committed id is saved ([`log`]), so a restart replays.
//! - **C3** One writer, one sync per round for all groups, in call order, callbacks after the sync ([`log::writer`]).
//! - **C4** A restarted leader does not lead again in its old term; a restarted voter refuses its vote for a lease, to itself too;
//!   a lease is 80 % of the least that a voter grants ([`timing`]), and void for the rest of the term once leadership was given away; a leader serves after its
//!   first entry is applied; `pre_vote` and `transfer_leader` are real ([`groups`], [`leadership`], [`network`]).
//! - **C5** A snapshot is a RocksDB snapshot; files are written when a follower needs them, installed into a new family that
//!   becomes current in one synced write; taken after so many bytes of log, which stay until the next one is. A full device is
//!   waited for; a broken one stops the group.
//! - **C6** Requests of one group to one node arrive in the order they were made; several are in flight. Between processes
//!   they are frames of one stream ([`rpc`]).

mod catch_up;
pub mod digest;
pub mod error;
pub mod gossip;
pub mod group;
pub mod groups;
mod history;
mod incoming;
pub mod leadership;
pub mod log;
pub mod machine;
pub mod members;
pub mod network;
mod proposer;
pub mod reconcile;
pub mod recover;
pub mod ring;
pub mod rpc;
pub mod snapshot;
mod space;
pub mod threads;
pub mod timing;
pub mod transport;
pub mod types;
pub mod version;

#[cfg(test)]
mod golden_bytes;
#[cfg(test)]
mod tests;

pub use digest::Digest;
pub use error::ConsensusError;
pub use gossip::Gossip;
pub use group::{Applied, COMMAND_BYTES_MAX, Group, Proposal};
pub use groups::{Groups, GroupsOptions, Members};
pub use history::LogPosition;
pub use leadership::{Leadership, Role};
pub use machine::{CommandEntry, Machine, aside, elsewhere, found, is_new_born, is_single_threaded};
pub use members::Membership;
pub use proposer::LAPSE_MAX;
pub use rpc::{Rpc, RpcOptions};
pub use timing::Timing;
pub use transport::{LocalTransport, Request, Response, Service, ServiceId, Transport, TransportError};
pub use types::{Copied, GroupId, NodeId, OnQueued};
pub use version::{ClusterVersion, Version};
