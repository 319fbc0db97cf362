//! Functions that users defined: what becomes of a call.
//!
//! ```text
//!   f(a, b)  body is one expression      ─► the expression, over a and b          inline, when a statement is planned
//!            in FROM, one query, STABLE  ─► the query, in place of the call       crate::bind::routine
//!            anything else               ─► a subquery that runs the statements   run, for every call
//! ```
//! The first two are PostgreSQL's, and under its conditions: what they change is the plan, never the result.
//!
//! Invariants
//!  F1  A call stands in the bound tree as any other: views, defaults and GROUP BY see the function, not its body.
//!  F2  A body runs in the transaction of its caller. What it writes its later statements see, and later calls; the statement
//!      around it does not look again at what it has read.
//!  F3  Calls may be nested `run::DEPTH_MAX` deep, whatever the stack of a thread holds.

mod run;

pub use planner_binder::inline::{inline_expr, inline_fully, inline_rel};
pub use run::Calls;
pub(crate) use run::run;
pub use run::{RoutineCall, Step, bind_statements};
