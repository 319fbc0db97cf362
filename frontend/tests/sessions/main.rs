//! Sessions as a client sees them, byte by byte, on nodes that run in this process.

mod check;
mod client;
mod cluster;
mod limits;
mod nodes;
mod protocol;
mod tls;
