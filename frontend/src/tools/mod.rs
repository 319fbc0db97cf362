//! Tools: subcommands of `cambium` that start no server.

pub mod cert;
pub mod completions;
pub mod node;
pub mod shard;
