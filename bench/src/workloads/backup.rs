//! Backup and restore beside PostgreSQL's `pg_dump` and `pg_restore`, which use the directory format and one job per core.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};

use super::{Pair, Plan, directory};
use crate::report::Report;
use crate::server::{Server, Side, postgres_program};

/// Rows of each of the two tables, for each second of `--seconds`.
const ROWS_PER_SECOND: u64 = 100_000;
const BATCH: u64 = 20_000;
const CONTENT: &str = "SELECT (SELECT count(*) || ' ' || sum(balance) FROM accounts),
    (SELECT count(*) || ' ' || sum((doc #>> '{user,id}')::int) FROM events)";

/// Seconds of each step, and the size of what was stored.
struct Round {
    backup: f64,
    restore: f64,
    megabytes: f64,
}

/// Both tools on the same rows. Cambium's restore includes the start of a node on the result.
///
/// # Errors
/// What a server or tool reports, or a restored database differs.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    let row_count = plan.seconds * ROWS_PER_SECOND;
    fill(&pair, row_count)?;
    let content = pair.postgres.sql(CONTENT)?;
    let mut rounds = Vec::new();
    for _ in 0..plan.rounds {
        let work = directory(plan)?;
        let postgres = dump_and_restore(&pair.postgres, work.path(), &content)?;
        rounds.push((
            postgres,
            back_up_and_restore(plan, &pair.cambium, work.path(), &content)?,
        ));
    }
    let pairs = |figure: fn(&Round) -> f64| -> Vec<(f64, f64)> {
        let of_round = |(postgres, cambium): &(Round, Round)| (figure(postgres), figure(cambium));
        rounds.iter().map(of_round).collect()
    };
    let name = format!("backup of {} rows", 2 * row_count);
    report.pairs(&name, "s", pairs(|round| round.backup), false, Some(1.0));
    report.pairs("… its size", "MB", pairs(|round| round.megabytes), false, None);
    report.pairs("… its restore", "s", pairs(|round| round.restore), false, Some(1.0));
    Ok(())
}

fn fill(pair: &Pair, row_count: u64) -> Result<()> {
    pair.sql(
        "CREATE TABLE accounts (id int PRIMARY KEY, branch int, balance int, name text);
         CREATE INDEX ON accounts (branch);
         CREATE TABLE events (id int PRIMARY KEY, doc jsonb NOT NULL)",
    )?;
    for first in (1..=row_count).step_by(BATCH as usize) {
        let numbers = format!("generate_series({first}, {}) AS n", first + BATCH - 1);
        pair.sql(&format!(
            "INSERT INTO accounts SELECT n, n % 100, n % 9973, md5(n::text) FROM {numbers};
             INSERT INTO events SELECT n, jsonb_build_object('kind', 'kind ' || n % 20, 'tags', jsonb_build_array('a', n % 7),
                 'user', jsonb_build_object('id', n % 1000, 'name', md5(n::text))) FROM {numbers}"
        ))?;
    }
    pair.postgres.sql("VACUUM ANALYZE")?;
    pair.sql("CHECKPOINT")
}

fn dump_and_restore(server: &Server, work: &Path, content: &str) -> Result<Round> {
    let (dump, jobs) = (work.join("dump"), std::thread::available_parallelism()?.to_string());
    let tool = |name: &str, database: &str| {
        let mut command = Command::new(postgres_program(name)?);
        command.args(["-h", "127.0.0.1", "-p", &server.port.to_string(), "-U", server.user]);
        command.args(["-d", database]);
        anyhow::Ok(command)
    };
    let backup = seconds(
        tool("pg_dump", server.user)?
            .args(["-Fd", "-j", &jobs, "-f"])
            .arg(&dump),
    )?;
    server.sql("CREATE DATABASE restored")?;
    let restore = seconds(tool("pg_restore", "restored")?.args(["-j", &jobs]).arg(&dump))?;
    let found = tool("psql", "restored")?.args(["-XAtc", CONTENT]).output()?.stdout;
    ensure!(
        found.trim_ascii() == content.as_bytes(),
        "pg_restore has restored other rows"
    );
    // Also leaves no writes behind that the next measurement would wait for.
    server.sql("DROP DATABASE restored WITH (FORCE)")?;
    Ok(Round {
        backup,
        restore,
        megabytes: megabytes(&dump)?,
    })
}

fn back_up_and_restore(plan: &Plan, server: &Server, work: &Path, content: &str) -> Result<Round> {
    let (location, http) = (work.join("backups"), server.http_address());
    let backup = seconds((Command::new(&plan.binary).args(["backup", "--http", &http, "--to"])).arg(&location))?;
    let began = Instant::now();
    let mut restore = Command::new(&plan.binary);
    restore.args(["restore", "--from"]).arg(&location);
    seconds(restore.arg("--data").arg(work.join("cambium")))?;
    let restored = Server::start(Side::Cambium, work, &plan.binary, None)?;
    let restore = began.elapsed().as_secs_f64();
    ensure!(restored.sql(CONTENT)? == content, "Cambium has restored other rows");
    Ok(Round {
        backup,
        restore,
        megabytes: megabytes(&location)?,
    })
}

fn seconds(command: &mut Command) -> Result<f64> {
    let began = Instant::now();
    let output = command.output()?;
    ensure!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(began.elapsed().as_secs_f64())
}

fn megabytes(path: &Path) -> Result<f64> {
    if !path.is_dir() {
        return Ok(path.metadata()?.len() as f64 / 1e6);
    }
    path.read_dir()?.map(|entry| megabytes(&entry?.path())).sum()
}
