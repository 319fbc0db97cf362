//! Bound expressions and catalog objects as SQL text, for EXPLAIN, the system catalogs and error messages.

pub mod bound;
pub mod expression;
mod forms;
pub mod names;
pub mod objects;
pub mod signature;
