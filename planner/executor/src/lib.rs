//! Executor: optimizes bound statements and runs them, row by row, against a transaction.
//!
//! ```text
//!   bound::Rel ─ optimizer ─► relational (plans, operators) ─┬─► rows
//!                                                            └─ modify (locks, constraints, indexes) ─► txn
//! ```
//! The columnar engine and the system relations are crates above this one, which it calls through [`Extensions`].

// The future of a modifying statement nests down to the shards' locks; the compiler's default is 128.
#![recursion_limit = "256"]

pub mod breath;
pub mod catalog;
pub mod counters;
mod executor;
pub mod explain;
pub mod inverted;
pub mod modify;
pub mod optimizer;
pub mod relational;
pub mod routine;
pub mod sequence;
pub mod session;
pub mod statement;
pub mod threads;
pub mod vector;

pub use executor::{CopyIn, Executor, Extensions, RunDefinition, SystemRelations};
use planner_binder::{bind, bound, deparse, domain, eval, partition, stored};
use planner_parser as parse;
use planner_types::{self as types, SqlError, SqlResult, SqlState, Type, function as functions};
