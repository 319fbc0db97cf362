//! The options of admission control and of Raft's timers, and what the health pages say of a disk that is nearly full.

use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use serde_json::{Value, json};
use txn::{Node, Timing};

/// How a node behaves when it is short of processors.
#[derive(Clone, Debug, Args)]
pub struct OverloadOptions {
    /// Most long statements that compute at once; others wait for their turn [default: 4 for each processor]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    pub max_long_statements: Option<u16>,
    /// Time between a leader's heartbeats, from 10 to 250.
    #[arg(long, value_name = "MS", default_value_t = 150)]
    pub heartbeat_ms: u64,
    /// Least election timeout; at least two heartbeats.
    #[arg(long, value_name = "MS", default_value_t = 400)]
    pub election_timeout_min_ms: u64,
    /// Greatest election timeout, from 800 to 60000. A leader may be silent for this long and one election timeout more.
    #[arg(long, value_name = "MS", default_value_t = 800)]
    pub election_timeout_max_ms: u64,
}

impl OverloadOptions {
    /// Checks the times.
    pub(super) fn timing(&self) -> Result<Timing> {
        let (heartbeat, min, max) = (
            self.heartbeat_ms,
            self.election_timeout_min_ms,
            self.election_timeout_max_ms,
        );
        let time = Duration::from_millis;
        Timing::new(time(heartbeat), time(min), time(max)).with_context(|| {
            format!("--heartbeat-ms {heartbeat} --election-timeout-min-ms {min} --election-timeout-max-ms {max}")
        })
    }
}

/// Adds a warning to a health page if free space is below the reserve. The node still reads and deletes, so the status stays.
pub(super) fn add_disk_warning(node: &Node, page: &mut Value) {
    let engine = node.groups().engine();
    if engine.below_reserve() {
        page["disk"] = json!({
            "low": true,
            "free_bytes": engine.free_bytes().ok(),
            "reserve_bytes": engine.reserve_bytes(),
            "warning": "the disk is nearly full: writes are refused, except DELETE, TRUNCATE and DROP",
        });
    }
}
