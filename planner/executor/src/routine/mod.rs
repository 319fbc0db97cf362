//! Functions, procedures and trigger functions that users defined: what becomes of a call.
//!
//! ```text
//!   f(a, b)  SQL, one expression          ─► the expression, over a and b      when a statement is planned
//!            SQL, one query, in FROM      ─► the query, in place of the call   when it is bound
//!            anything else                ─► run ─► sql or plpgsql ─► caller   for every call
//! ```
//! The first two are PostgreSQL's, and under its conditions: what they change is the plan, never the result.
//!
//! Invariants
//!  F1  A call stands in the bound tree as any other: views, defaults and GROUP BY see the function, not its body.
//!  F2  A body runs in the transaction of its caller. What it writes its later statements see, and later calls; the statement
//!      around it goes on with its own snapshot.
//!  F3  Calls may be nested `run::DEPTH_MAX` deep, whatever the stack of a thread holds.
//!  F4  A session keeps the plans of a body while the catalog, the role and the settings stay what they were.

mod aggregate;
mod caller;
mod calls;
mod host;
mod instance;
mod plpgsql;
mod run;
mod sql;

pub use aggregate::Fold;
pub use calls::{Calls, EndRequest};
pub use host::{RoutineHost, Subtransaction};
pub use planner_binder::inline::{inline_expr, inline_fully, inline_rel};
pub use plpgsql::compile;
pub use run::{RoutineCall, run, run_block};
pub(crate) use run::{TriggerCall, fire};
pub use sql::check_statements;
