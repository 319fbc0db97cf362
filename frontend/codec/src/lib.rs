//! The bytes that clients send, decoded without sockets or sessions: protocol messages, and COPY data in both directions.
//!
//! This is a crate of its own so that fuzzing can instrument it without compiling the storage and query engines.

pub mod copy;
pub mod wire;
