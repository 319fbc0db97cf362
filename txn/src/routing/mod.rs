//! Routing: which shard owns a key, an index entry or a lock name, and how a split divides them.

pub(crate) mod division;
pub(crate) mod placement;
pub(crate) mod shard_map;
