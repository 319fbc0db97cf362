//! Stored data across starts, crashes, shard splits and failing devices.

mod costs;
mod crash;
mod datasets;
mod devices;
mod large;
mod released;
mod split;
mod start;
