//! Tools: subcommands of `cambium` that start no server.

pub mod cert;
pub mod completions;
pub mod http_client;
pub mod node;
pub mod recover;
pub mod shard;
