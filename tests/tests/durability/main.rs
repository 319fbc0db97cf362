//! Stored data across starts, crashes, shard splits and failing devices.

mod backup;
mod costs;
mod crash;
mod damage;
mod datasets;
mod devices;
mod disk_faults;
mod large;
mod released;
mod split;
mod start;
