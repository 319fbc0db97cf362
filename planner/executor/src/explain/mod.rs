//! What the executor records for EXPLAIN while it plans and runs a statement.

pub mod node;
mod observer;

pub use observer::Observer;
