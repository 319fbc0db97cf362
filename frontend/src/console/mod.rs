//! The server side of the web console: its files, its logins, and SQL sessions over HTTP. The page is in `console/`.
//!
//! ```text
//!   browser ── cookie ──► routes ──► login ──► session ══ in-memory pipe ══► connection ──► planner
//!                                   (a role)   (client of the wire protocol)  (as for any client)
//! ```
//! The page learns about the database through SQL, so privileges, limits, logging and cancelling are those of any
//! other client. The exceptions are the cluster's state, which must show without a quorum, and latency histograms.
//!
//! Invariants
//!  B1  A request acts as the role of its login and no other. No password is kept.
//!  B2  A login ends when its role is dropped, loses LOGIN or gets another password. Its sessions end with it.
//!  B3  A session is never replaced silently: a statement runs in the session that it names, or not at all.
//!  B4  No other site can make a browser call the API.

mod answer;
mod assets;
mod logins;
pub(crate) mod origin;
mod refusal;
mod routes;
mod session;

pub use routes::router;
