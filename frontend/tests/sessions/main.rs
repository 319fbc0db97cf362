//! Sessions as a client sees them, byte by byte, on nodes that run in this process.

mod certificates;
mod check;
mod check_constraints;
mod client;
mod cluster;
mod connection_bounds;
mod credentials;
mod encodings;
mod limits;
mod nodes;
mod portals;
mod protocol;
mod secured;
mod tls;
