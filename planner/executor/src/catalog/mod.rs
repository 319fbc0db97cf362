//! The catalog as rows of the meta group: reading, writing and locking them. The types are the binder's.

mod claim;
pub mod registry;
pub(crate) mod upgrade;

pub use claim::{Claim, claimed};
pub use planner_binder::catalog::*;
