//! pgbench's own tables: point reads, and short transactions on hot and on spread rows.

use anyhow::Result;

use super::{Pair, Plan};
use crate::pgbench::{self, Script};
use crate::report::Report;

/// The load, select-only in two protocols, and TPC-B-like, at two scales.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    for (scale, least) in [(1, 1.0), (10, 0.5)] {
        let pair = Pair::start(plan, None)?;
        pair.time(&format!("pgbench -i -s {scale}"), report, |server| {
            pgbench::initialise(server, scale)
        })?;
        for (protocol, least) in [("simple", 1.0), ("prepared", 0.8)] {
            let load = plan.load(8, protocol, Script::Builtin("select-only"));
            let name = format!("select-only, scale {scale}, 8 clients, {protocol}");
            pair.compare(plan, &load, &name, (scale == 1).then_some(least), report)?;
        }
        let load = plan.load(16, "simple", Script::Builtin("tpcb-like"));
        let name = format!("TPC-B-like, scale {scale}, 16 clients");
        pair.compare(plan, &load, &name, Some(least), report)?;
    }
    Ok(())
}
