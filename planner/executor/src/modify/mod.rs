//! Modify: INSERT, UPDATE, DELETE, MERGE, COPY FROM, and what hangs on a written row.
//!
//! ```text
//!   source rows ─► lock what the statement reads and writes of the row (PROTOCOL.md L3) ─► read the newest row (L4)
//!               ─► changed? evaluate the conditions again ─► new row ─► checks, indexes, unique values
//!               ─► buffer path operations ─► at the end of the statement: foreign keys
//! ```
//!
//! [`mod@derive`] turns bound expressions into read and write paths ([`add`]: into additions), `footprint` decides what to lock, `target` locks it row by row, `apply` makes the delta,
//! [`program`] compiles what a table demands of its rows and [`plan`] what a statement evaluates, [`writer`] writes one row with its index entries, [`foreign_key`] checks and `referential_action` cascades, [`deferred`] keeps what COMMIT looks at, `route` finds the partitions of rows, [`mod@run`] and `merge` drive a statement.

pub mod add;
mod apply;
pub mod backfill;
pub mod deferred;
pub mod delta;
mod documents;
pub mod exclusion;
pub(crate) mod fire;
mod footprint;
pub mod foreign_key;
pub mod index;
mod instead;
pub(crate) mod load;
mod merge;
pub mod parts;
pub mod plan;
pub mod program;
mod reasons;
mod referential_action;
mod route;
pub mod run;
mod target;
pub(crate) mod trigger;
mod upsert;
pub mod violation;
pub mod writer;

pub use deferred::{Deferred, DeferredMark};
pub use plan::ModifyPlan;
pub use planner_binder::derive;
pub use program::TableProgram;
pub(crate) use run::finish;
pub use run::{run, run_plan};
