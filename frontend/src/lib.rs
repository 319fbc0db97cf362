//! Frontend: from a client's bytes to the planner and back.
//!
//! ```text
//!   wire        the protocol as bytes: frames, messages, one output buffer         (pure)
//!   copy        COPY's three formats, from the `frontend-codec` crate              (pure)
//!   session     what statements mean: blocks, settings, prepared statements, cursors
//!   connection  a client's socket: startup, authentication, both query protocols
//!   peers       what sessions of different nodes have to do with each other
//!   server      listeners, TLS, HTTP pages, shutdown
//!   console     the web console: its files, logins, SQL sessions over HTTP
//!   api         the document API on the HTTP port
//!   transfer    `cambium import` and `cambium export`
//!   orders      what people tell the cluster, in SQL or over HTTP
//!   tools       subcommands that start no server: certificates, orders to a cluster
//!   backup      `cambium backup` and `cambium restore`, and the routes that serve a backup
//! ```

// As in the planner: a connection's future nests down to the shards.
#![recursion_limit = "256"]

pub mod api;
pub mod backup;
pub mod connection;
pub mod console;
pub mod orders;
pub mod peers;
pub mod server;
pub mod session;
pub mod tools;
pub mod transfer;
pub mod wire;

pub use frontend_codec::copy;
