//! A job queue: each client adds a job, and takes the oldest one that nobody else has.

use anyhow::Result;

use super::{Pair, Plan};
use crate::pgbench::Script;
use crate::report::Report;

const TABLE: &str = "CREATE TABLE jobs (id bigserial PRIMARY KEY, payload jsonb NOT NULL);
    INSERT INTO jobs (payload) SELECT jsonb_build_object('n', n) FROM generate_series(1, 1000) AS n";

const SCRIPT: &str = "INSERT INTO jobs (payload) VALUES ('{\"n\": 0}');
DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING payload;\n";

/// Runs it twice on one table: the second time shows what the consumed jobs of the first cost.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    pair.sql(TABLE)?;
    let load = plan.load(8, "simple", Script::Text(SCRIPT.into()));
    pair.compare(plan, &load, "job queue, 8 clients", None, report)?;
    pair.compare(plan, &load, "job queue, for as long again", None, report)
}
