//! sysbench's OLTP workloads on one table.

use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{Pair, Plan};
use crate::report::Report;
use crate::server::Server;

const TABLE_ROWS: usize = 100_000;
const THREADS: usize = 8;

/// Read-only, read-write and insert.
///
/// # Errors
/// What a server or sysbench reports.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    for server in pair.both() {
        sysbench(server, &["oltp_read_only", "prepare"])?;
    }
    pair.sql("VACUUM ANALYZE")?;
    let (time, threads) = (format!("--time={}", plan.seconds), format!("--threads={THREADS}"));
    for workload in ["oltp_read_only", "oltp_read_write", "oltp_insert"] {
        let rate = |server: &Server| rate_of(&sysbench(server, &[&time, &threads, workload, "run"])?);
        let rates = (0..plan.rounds).map(|_| Ok((rate(&pair.postgres)?, rate(&pair.cambium)?)));
        let name = format!("sysbench {workload}, {THREADS} clients");
        report.pairs(&name, "/s", rates.collect::<Result<_>>()?, true, None);
    }
    Ok(())
}

fn sysbench(server: &Server, arguments: &[&str]) -> Result<String> {
    let output = Command::new("sysbench")
        .args(["--db-driver=pgsql", "--pgsql-host=127.0.0.1"])
        .arg(format!("--pgsql-port={}", server.port))
        .arg(format!("--pgsql-user={}", server.user))
        .arg(format!("--pgsql-db={}", server.user))
        .arg(format!("--table-size={TABLE_ROWS}"))
        .args(arguments)
        .output()
        .context("sysbench is needed")?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(
        output.status.success(),
        "sysbench {arguments:?} against {:?}: {text}",
        server.side
    );
    Ok(text)
}

/// From the line `transactions: 5000 (999.5 per sec.)`.
fn rate_of(output: &str) -> Result<f64> {
    let line = output
        .lines()
        .find(|line| line.trim_start().starts_with("transactions:"));
    let rate = line.and_then(|line| line.split_once('(')?.1.split(' ').next());
    Ok(rate
        .with_context(|| format!("sysbench printed no rate: {output}"))?
        .parse()?)
}
