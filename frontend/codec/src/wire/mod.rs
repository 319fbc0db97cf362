//! Client messages of the PostgreSQL v3 protocol.
//!
//! ```text
//!   bytes ──► frame (tag, length, body) ──► message (checked fields, text converted to UTF-8)
//! ```
//!
//! Invariants
//!  W1  No input panics: [`body::Body`] checks every length before it reads.
//!  W2  A frame is bounded before its memory is taken; before authentication the bound is [`frame::STARTUP_SIZE_MAX`].

pub mod body;
pub mod frame;
pub mod message;
pub mod startup;
