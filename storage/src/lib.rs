//! Storage: what bytes mean and where they lie.
//!
//! ```text
//!   Datum ── one SQL value          Path, PathOp ── a place in a row and a change to it
//!     │ key codec (order-preserving)  │ fold
//!     ▼                               ▼
//!   key ‖ !timestamp  ─────────►  Version: Full(row) | Delta(path operations) | Tombstone
//!                  └── RocksDB: one column family per shard, one for the Raft log ──┘
//! ```
//!
//! Values and their encodings are the crate `storage-value`. `FORMAT.md` beside this crate is the one place that defines bytes.

pub mod engine;
pub mod mvcc;
pub mod open_files;
pub mod priority;

pub use engine::{Engine, EngineError, EngineOptions};
pub use storage_value::*;
