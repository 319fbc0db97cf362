//! `cambium backup` and `cambium restore`, and the routes by which a node serves a backup.
//!
//! ```text
//!   node: routes ──HTTP──► remote ──► take ──► files ──► store (a directory, or a bucket)
//!                                       ▲                  │
//!                                    archive ◄─ manifest ◄─┤
//!                                       ▼                  ▼
//!                              inspect, restore ◄─────── files ──► a new data directory
//! ```
//!
//! [`txn::backup`] decides what a backup contains, and `docs/backup.md` defines the files. The commands are synchronous, with a
//! thread for each file or request in flight. The node never sees the storage or its credentials.
//!
//! # Invariants
//!
//! - **A1** A backup exists once its manifest does. That is written last, atomically, and never replaces another.
//! - **A2** No byte of a file is used before its size and SHA-256 have matched the manifest.
//! - **A3** A folder has the file `UNFINISHED` until its manifest is written. So a lost manifest is reported, and the backup
//!   before it is not silently taken for the newest.
//! - **A4** A restore writes only into an empty directory, in which no node starts until all data is there.

mod archive;
mod bucket;
mod catalog;
mod files;
mod inspect;
mod manifest;
mod options;
pub(crate) mod progress;
mod remote;
mod restore;
pub(crate) mod routes;
mod store;
mod take;
mod target;
mod time;

pub use options::{Backup, Restore};
