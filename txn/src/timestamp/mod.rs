//! Timestamps: the oracle, how a node obtains timestamps from it, and closed timestamps for reads on followers.

pub mod clock;
pub(crate) mod closed;
pub(crate) mod oracle;
pub(crate) mod timestamps;
pub(crate) mod wall;
