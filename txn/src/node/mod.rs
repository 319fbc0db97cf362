//! A node: opening and closing it, recovery, distributed deadlock detection and background work.

pub(crate) mod at_rest;
pub(crate) mod detection;
pub mod digests;
pub(crate) mod housekeeping;
mod instance;
pub mod outcome;
pub(crate) mod paths;
mod pressure;
mod reclaim;
pub(crate) mod recovery;
mod reserve;
pub mod salvage;

pub use instance::*;
