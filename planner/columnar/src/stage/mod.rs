//! Stages: the part of a query that several nodes compute, each where it leads shards, and what brings it together.
//!
//! ```text
//!   node of the session                                    node 2, node 3: as here, over their own shards
//!   AggregateExec (final)
//!   GatherExec ◄─ batches, in turn ─┬─ this node's share ─ AggregateExec (partial) ◄─ FilterExec ◄─ ScanExec
//!                                   ├─ Begin: share, fragment, manner ───────────► …
//!                                   └─ Arrow batches ◄─ Next ────────────────────  …
//! ```
//! A [`Fragment`] is a scan with the filters, projections, first rows of a sort, or partial aggregation above it, as far as
//! other nodes can compute the programs in them ([`crate::eval::portable`]). [`gather`] is the session's side, [`service`] the
//! other one, [`message`] what travels.
//!
//! # Invariants
//!  S1 All shares are of one snapshot, which the session's transaction keeps; each node waits for whoever may still commit
//!     below it on its shards.
//!  S2 Each shard is in one share, and each share is computed once: what a node had begun to answer is never asked again.
//!  S3 What a transaction has written, reads under locks, or reads in order is not shared (`scan::shares`).
//!
//! A node that cannot be reached when the query begins has its share computed by the session's node, if that has replicas.
//! One that is lost later ends the query with 40001: a statement that nobody has seen a row of is run again by the server.
//!
//! # Exchanges
//! Where nodes send each other rows ([`exchange`](super::exchange)), the crate `datafusion-distributed` runs the plan: its operators
//! are the boundaries between stages, its coordinator sends each stage to the tasks that compute it, one for each node.
//!
//! ```text
//!   session: Site ── Open: shares of all scans, manner ──► Task at each node            all of them, before anything else
//!            DistributedExec ── Plan: a stage ───────────► kept                          all of them, before anybody is asked for rows
//!            rows of the last stage ◄─ Run, Next ───────── runs it ◄─ Run, Next ─ tasks of the stages below, at all nodes
//!            dropped ── Close ───────────────────────────► forgotten, with all it runs
//! ```
//! [`site`] is the session's side, [`task`] the other one, [`channel`] the crate's way from one to the other over the node port, and
//! [`codec`] how plans travel. Rows go where they are asked for, a few batches ahead (`turns`): who is slow makes the others wait.
//! If a node has no memory for what it must hold meanwhile, the session's node runs the plan again in the row engine.

mod channel;
mod codec;
mod fragment;
mod gather;
mod message;
mod peer;
mod service;
mod site;
mod task;

pub(crate) use fragment::Fragment;
pub(crate) use gather::GatherExec;
pub use service::serve;
pub(crate) use site::{SharedScan, Site};
