//! The columnar engine: large aggregations, sorts and joins run on DataFusion.
//!
//! ```text
//!   Plan (rows)                       ExecutionPlan (Arrow)
//!   Aggregate ─┐                      AggregateExec     keys as Arrow values or key bytes; our accumulators
//!    HashJoin  │ adaptive: once the   HashJoinExec      key arrays, residual conditions as a join filter
//!     Scan a   │ scans gave more  ──► ScanExec a        arrays straight from the shards, which are read in parallel
//!     Scan b  ─┘ rows than a batch    RowsExec b         where that cannot be: batches of rows turned into arrays
//! ```
//! The row operators define what a query means; this engine computes the same for inputs that are worth it. With
//! statistics, [`adaptive`] compares the costs of both. Without, it reads the first rows of every scan and only then decides, and
//! what was read is used by whichever engine runs. Values stand in arrays as [`form`] says; expressions are the same programs ([`vector`]).
//!
//! In a cluster, the nodes that lead the shards of a very large scan share it, with what stands above it (`stage`). Of joins, and of
//! aggregations with many groups, each computes some rows: before, they send each other those that belong together (`exchange`).
//!
//! DataFusion's optimizer is not used: conditions, join order and projections were settled on the bound tree, and nothing
//! may move a condition that can raise. A run that outgrows its share of the node's memory is left to the row engine (`memory`).

pub mod adaptive;
pub mod aggregate;
mod decimal;
mod decode;
mod exchange;
pub mod expression;
pub mod form;
mod join;
pub mod lower;
mod memory;
mod row_scan;
pub mod rows;
mod sample;
mod scaled;
pub mod scan;
pub(crate) mod stage;
mod step;
mod turns;
pub mod vector;

pub use adaptive::Columnar;
use planner_binder::{bound, eval};
use planner_executor::{Executor, explain, relational, threads};
use planner_types::{self as types, SqlError, SqlResult, SqlState, Type, function as functions};
pub use stage::serve;
