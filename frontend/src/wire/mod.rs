//! Wire: the PostgreSQL v3 protocol as bytes, without sockets or sessions.
//!
//! ```text
//!   socket ──► frame (tag, length, body) ──► message (checked fields)      the `frontend-codec` crate
//!   socket ◄── one buffer of backend messages ◄── rows, tags, errors       output.rs, report.rs
//! ```
//!
//! Why not pgwire's own server loop: its handler traits own the transaction status, answer a portal's row limit only after
//! the whole result, and its body decoders index past the end of short messages (a panic) and replace invalid UTF-8 instead
//! of refusing it. So decoding is ours and total — every byte sequence is a message or an error — while pgwire's message
//! types encode the authentication messages, and its SCRAM core does authentication.
//!
//! Invariants
//!  W3  What is in the output buffer is whole messages, so an error message may follow at any statement boundary.

pub mod output;
pub mod report;

pub use frontend_codec::wire::{body, frame, message, startup};

pub use body::Body;
pub use frame::{Frame, FrameError};
pub use message::{Bind, Message, Parse, Target};
pub use output::Output;
