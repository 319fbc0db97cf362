//! Connection: one client's socket, from its first byte to its last.
//!
//! ```text
//!   accept ─ startup ─ authenticate ─┐
//!                                    ▼
//!        ┌──────────── wait for a message ◄──────────────┐
//!        │ Query         │ Parse Bind Execute …          │ ReadyForQuery (a new status, changed settings)
//!        ▼ simple.rs     ▼ extended.rs                   │
//!      Session ── answers ──► deliver.rs ──► Outbox ─────┘
//! ```
//! While a statement runs, `guard` watches for its cancel request, its timeout, and a client that is gone.
//!
//! Invariants
//!  K1  A statement's error ends the statement; only a broken stream or FATAL ends the connection.
//!  K2  A commit that nobody can take back any more is never said to be cancelled: its end is waited for, and if that does not
//!      come soon, the client is told that the outcome is unknown (40003).
//!  K3  ReadyForQuery, errors and notices are written before the server reads again. Other answers wait for Flush, Sync or a full
//!      buffer, as in PostgreSQL: drivers that pipeline count on it.

pub mod authenticate;
pub mod client;
pub mod copy_in;
pub mod copy_out;
mod count;
pub mod deliver;
mod encryption;
pub mod extended;
pub(crate) mod guard;
mod log;
mod redact;
pub mod serve;
pub mod simple;
mod socket;
pub mod startup;
pub mod turns;

use planner::SqlError;

pub use client::{Outbox, Reader};
pub use serve::{serve, serve_in_process, turn_away};

/// Why a piece of work stopped.
#[derive(Debug)]
pub enum Stopped {
    /// The statement failed; the connection lives.
    Error(SqlError),
    /// The client is told why, and the connection ends.
    Fatal(SqlError),
    /// The client is gone.
    Lost,
}

impl From<SqlError> for Stopped {
    fn from(error: SqlError) -> Self {
        Stopped::Error(error)
    }
}

impl From<std::io::Error> for Stopped {
    fn from(_: std::io::Error) -> Self {
        Stopped::Lost
    }
}

/// Result of work for a client.
pub type Work<T> = Result<T, Stopped>;
