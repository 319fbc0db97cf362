//! Look-ups by `@>` through a GIN index, in 200,000 documents.

use anyhow::{Result, ensure};

use super::{Pair, Plan};
use crate::pgbench::Script;
use crate::report::Report;

const TABLE: &str = "CREATE TABLE events (id int PRIMARY KEY, doc jsonb NOT NULL);
INSERT INTO events SELECT n, jsonb_build_object('kind', 'kind ' || n % 20, 'user', jsonb_build_object('id', n % 50000, 'name', md5(n::text)),
  'tags', jsonb_build_array('a', n % 7)) FROM generate_series(1, 200000) AS n";

/// Finds four rows.
const QUERY: &str = r#"SELECT id, doc FROM events WHERE doc @> '{"user": {"id": :user}}'"#;

/// Builds an index of each operator class, and searches it with 8 clients.
///
/// # Errors
/// What a server or pgbench reports, or an answer that differs between the two.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    pair.sql(TABLE)?;
    pair.sql("VACUUM ANALYZE events")?;
    for class in ["jsonb_ops", "jsonb_path_ops"] {
        let create = format!("CREATE INDEX terms ON events USING gin (doc {class})");
        pair.time(&format!("CREATE INDEX with {class}"), report, |server| {
            server.sql(&create).map(drop)
        })?;
        let sample = QUERY.replace(":user", "4711") + " ORDER BY id";
        ensure!(
            pair.postgres.sql(&sample)? == pair.cambium.sql(&sample)?,
            "the answers differ"
        );
        let load = plan.load(
            8,
            "simple",
            Script::Text(format!("\\set user random(0, 49999)\n{QUERY};")),
        );
        pair.compare(
            plan,
            &load,
            &format!("containment with {class}, 8 clients"),
            None,
            report,
        )?;
        pair.sql("DROP INDEX terms")?;
    }
    Ok(())
}
