//! The document API: rows of a table as JSON resources on the HTTP port. `docs/document-api.md` is its manual.
//!
//! ```text
//!   routes ─► caller (a role) ─► session ══ in-memory pipe ══► connection ─► planner
//!      └────► operation or list: statements with parameters, in one transaction
//! ```
//! A request is carried out by SQL in an ordinary session, so privileges, constraints and locks are those of any client.
//!
//! Invariants
//!  A1  Nothing of a request becomes SQL text. Names in a statement come from the catalog, and all else is a parameter.
//!  A2  A request is one transaction. A session is used again only after its transaction has ended.
//!  A3  A precondition is checked under the lock of its path, which is held until the write commits.

mod address;
mod batch;
mod caller;
mod collection;
mod list;
mod operation;
mod problem;
mod routes;
mod session;

pub use routes::router;
