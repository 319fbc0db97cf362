//! pgbench's tables and the shop at two sizes, under a memory budget that the larger exceeds. Cambium alone.

use std::time::Instant;

use anyhow::{Result, ensure};

use super::{Plan, shop};
use crate::pgbench::{self, Length, Load, Script};
use crate::report::Report;
use crate::server::Server;

const BUDGET_MEBIBYTES: u64 = 512;
/// Reports how many times as long each piece of work takes at ten times the size, and the peaks of memory.
///
/// # Errors
/// What the server or pgbench reports, or a peak above the budget.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let (small, large) = (at_scale(plan, 1)?, at_scale(plan, 10)?);
    for ((name, before), (_, after)) in small.seconds.iter().zip(&large.seconds) {
        report.single(&format!("ten times the size: {name}"), "× the time", after / before);
    }
    report.single("peak of memory", "MiB", small.peak as f64);
    report.single("… at ten times the size", "MiB", large.peak as f64);
    ensure!(
        small.peak.max(large.peak) <= BUDGET_MEBIBYTES,
        "the server exceeded its budget of {BUDGET_MEBIBYTES} MiB"
    );
    Ok(())
}

/// What one size showed.
struct Outcome {
    seconds: Vec<(String, f64)>,
    /// MiB.
    peak: u64,
}

fn at_scale(plan: &Plan, scale: usize) -> Result<Outcome> {
    let data = super::directory(plan)?;
    let server = Server::start_within(data.path(), &plan.binary, BUDGET_MEBIBYTES)?;
    // A load is acknowledged once it is in the log. The first read waits until it is in table files, which is part of the load.
    let initialise = || {
        pgbench::initialise(&server, 10 * scale)?;
        server
            .sql("SELECT abalance FROM pgbench_accounts WHERE aid = 1")
            .map(drop)
    };
    let mut seconds = vec![("pgbench -i".to_owned(), time(initialise)?)];
    for script in ["select-only", "tpcb-like"] {
        let run = pgbench::run(&server, &plan.load(8, "simple", Script::Builtin(script)))?;
        seconds.push((script.to_owned(), run.rate.recip()));
    }
    seconds.push(("loading the shop".to_owned(), time(|| shop::fill(&server, scale))?));
    for (name, query) in shop::queries()? {
        // The first run fills the caches. Both sizes are timed in both ways, so that a cold run is never compared with a warm one.
        seconds.push((format!("{name}, first run"), time(|| server.sql(&query).map(drop))?));
        let load = Load {
            length: Length::Seconds(1),
            ..plan.load(1, "simple", Script::Text(query))
        };
        let taken = pgbench::run(&server, &load)?.rate.recip();
        seconds.push((name, taken));
    }
    let peak = server.peak_mebibytes()?;
    Ok(Outcome { seconds, peak })
}

fn time(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let started = Instant::now();
    work().map(|()| started.elapsed().as_secs_f64())
}
