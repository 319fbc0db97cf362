//! Planner: from SQL text to rows. This crate prepares, caches and explains statements, and re-exports the nested crates.
//!
//! ```text
//!   types ◄─ parser ◄─ binder ◄─ executor ◄─┬─ columnar ◄─┐
//!     ▲                                     ├─ system ◄───┼─ planner
//!     │                                     └─ ddl ◄──────┤
//!     └─ functions ◄──────────────────────────────────────┘
//! ```
//! An edit recompiles its own crate and those that point at it, which is why `functions`, `ddl` and `system` are leaves.

// The future of a modifying statement nests down to the shards' locks; the compiler's default is 128.
#![recursion_limit = "256"]

pub mod cached;
mod check;
mod explain;
pub mod statement;
mod temporary;
#[cfg(test)]
mod tests;

pub use check::{Checked, check_replicas};
pub use planner_binder::{bind, bound, domain, eval, partition, stored};
pub use planner_ddl::{self as ddl, scram};
pub use planner_executor::{CopyIn, catalog, counters, modify, optimizer, routine, sequence, session, threads};
pub use planner_functions as functions;
pub use planner_parser as parse;
pub use planner_system as system;
pub use planner_types::{self as types, Severity, SqlError, SqlResult, SqlState, Type, error};

/// Both engines.
pub mod relational {
    pub use planner_columnar as columnar;
    pub use planner_executor::relational::*;
}
