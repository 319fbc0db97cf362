//! Tests over tables in memory.

mod derivation;
mod engines;
pub(crate) mod memory;
mod plans;
