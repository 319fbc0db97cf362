//! Where PostgreSQL reads a few rows, so does Cambium. Rows are counted, so no clock is needed.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tests::Server;
use tokio_postgres::Client;

use super::rows;

const TABLES: &str = "
    CREATE TABLE t (id int PRIMARY KEY, v int, s text, at timestamptz, local timestamp, state text, parent int, bare int);
    INSERT INTO t SELECT g, g * 7 % 3000, CASE WHEN g % 1000 <> 0 THEN 'k' || g END,
        timestamptz '2025-01-01 00:00+00' + g * interval '6 hours', timestamp '2025-01-01' + g * interval '6 hours',
        CASE WHEN g % 1200 = 0 THEN 'due' ELSE 'done' END, g / 2, g % 3000
    FROM generate_series(1, 12000) g;
    CREATE INDEX ON t (v, id); CREATE INDEX ON t (s); CREATE INDEX ON t (at); CREATE INDEX ON t (local);
    CREATE INDEX ON t (id) WHERE state = 'due';
    CREATE VIEW totals AS SELECT v, count(*) AS n, sum(id) AS total FROM t GROUP BY v";

/// Statements that read at most [`FEW`] rows, with or without statistics.
const QUERIES: &[&str] = &[
    "SELECT * FROM t WHERE id = 4 OR id = 40",
    "SELECT * FROM t WHERE id = 4 OR v = 77 OR s LIKE 'k4321%'",
    "SELECT * FROM t WHERE (v, id) IN ((7, 1), (14, 2), (14, 3))",
    "SELECT * FROM t WHERE s IS NULL",
    "SELECT * FROM t WHERE s LIKE 'k432%'",
    "SELECT * FROM t WHERE starts_with(s, 'k432')",
    "SELECT * FROM t WHERE (v, id) < (1500, 7) ORDER BY v DESC, id DESC LIMIT 5",
    "SELECT * FROM t WHERE at >= date '2025-02-01' AND at < date '2025-02-03'",
    "SELECT * FROM t WHERE local BETWEEN timestamptz '2025-02-01 00:00+00' AND timestamptz '2025-02-03 00:00+00'",
    "SELECT * FROM t WHERE s <> '' ORDER BY v, id LIMIT 5",
    "SELECT * FROM t ORDER BY at DESC, id LIMIT 5",
    "SELECT min(v), max(at), max(id) FROM t",
    "SELECT id FROM t WHERE state = 'due'",
    "SELECT id FROM t WHERE state = 'due' ORDER BY id LIMIT 1",
    "SELECT id FROM t ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED",
    "SELECT * FROM t WHERE id = (SELECT max(id) FROM t)",
    "SELECT * FROM t WHERE id = ANY (ARRAY(SELECT parent FROM t WHERE v = 77))",
    "SELECT * FROM t WHERE id IN (SELECT parent FROM t WHERE v = 77)",
    "SELECT * FROM t WHERE EXISTS (SELECT FROM t u WHERE u.parent = t.id AND u.s = 'k77')",
    "SELECT a.id FROM t a JOIN t b ON b.id = a.v ORDER BY a.id LIMIT 5",
    "SELECT a.id, c.s FROM t b JOIN t a ON b.id = a.v LEFT JOIN t c ON c.id = b.parent ORDER BY a.at DESC LIMIT 5",
    "SELECT t.id, n, total FROM t JOIN totals USING (v) WHERE id = 5",
    "SELECT t.id, n, total FROM t LEFT JOIN totals USING (v) WHERE id = 5",
    "SELECT a.id FROM t a, t b WHERE (a.parent = b.id AND a.id = 8) OR (a.parent = b.id AND a.v = 77)",
    "WITH RECURSIVE up AS (SELECT id, parent FROM t WHERE id = 9999
        UNION ALL SELECT t.id, t.parent FROM t JOIN up ON t.id = up.parent) SELECT id FROM up",
    "UPDATE t SET v = v WHERE id = (SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id",
    "UPDATE t SET v = v WHERE id IN (SELECT id FROM t ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED) RETURNING id",
    "UPDATE t SET v = v WHERE id IN (SELECT parent FROM t WHERE v = 77) RETURNING id",
];

const FEW: f64 = 60.0;

/// The rows that the table scans of a plan have looked at.
pub(super) fn read_by(step: &Value) -> f64 {
    let number = |name: &str| step[name].as_f64().unwrap_or(0.0);
    let is_scan = step["Relation Name"].is_string() && step["Operation"].is_null();
    let own = (number("Actual Rows") + number("Rows Removed by Filter")) * number("Actual Loops");
    let below: f64 = step["Plans"].as_array().into_iter().flatten().map(read_by).sum();
    below + if is_scan { own } else { 0.0 }
}

pub(super) async fn explain(client: &Client, statement: &str) -> Result<Value> {
    let text = rows(client, &format!("EXPLAIN (ANALYZE, FORMAT JSON) {statement}")).await?;
    Ok(serde_json::from_str::<Value>(&text.join("\n"))?[0]["Plan"].take())
}

async fn sorted_rows(client: &Client, statement: &str) -> Result<Vec<String>> {
    let mut found = rows(client, statement).await?;
    found.sort();
    Ok(found)
}

/// How many table scans and index scans of `t` a statement begins.
async fn scans(client: &Client, statement: &str) -> Result<(i64, i64)> {
    let counters = "SELECT seq_scan, idx_scan FROM pg_stat_user_tables WHERE relname = 't'";
    let before = client.query_one(counters, &[]).await?;
    rows(client, statement).await?;
    let after = client.query_one(counters, &[]).await?;
    let added = |column: usize| after.get::<_, i64>(column) - before.get::<_, i64>(column);
    Ok((added(0), added(1)))
}

async fn reads_few_rows(client: &Client, query: &str, expected: &[String]) -> Result<()> {
    let plan = explain(client, query).await?;
    ensure!(read_by(&plan) <= FEW, "{} rows are read: {plan:#}", read_by(&plan));
    // The third execution comes from the plan cache.
    for _ in 0..3 {
        ensure!(
            sorted_rows(client, query).await? == expected,
            "other rows than without indexes"
        );
    }
    ensure!(scans(client, query).await?.0 == 0, "the cached plan scans the table");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn few_rows_are_read_for_few_rows() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &[tests::NO_AUTO_ANALYZE])?;
    let (client, plain) = (server.connect().await?, server.connect().await?);
    client.batch_execute(TABLES).await?;
    plain.batch_execute("SET cambium.index_scans = off").await?;
    let mut answers = Vec::new();
    for query in QUERIES {
        answers.push(sorted_rows(&plain, query).await?);
        assert!(answers.last().is_some_and(|rows| !rows.is_empty()), "{query}");
    }
    for stage in ["SELECT 'without statistics'", "ANALYZE t"] {
        client.batch_execute(stage).await?;
        for (query, expected) in QUERIES.iter().zip(&answers) {
            let outcome = reads_few_rows(&client, query, expected).await;
            outcome.with_context(|| format!("{stage}: {query}"))?;
        }
    }
    estimates_follow_the_statistics(&client).await?;
    cached_plans_follow_their_values(&client).await?;
    a_subquery_runs_for_partners_only(&client).await?;
    a_correlated_scan_is_hashed(&client).await
}

async fn a_subquery_runs_for_partners_only(client: &Client) -> Result<()> {
    let inner = "SELECT bare FROM t b WHERE b.id > 2 AND b.id > (SELECT min(c.id) FROM t c WHERE c.v = b.v)";
    let query = format!("SELECT id FROM t WHERE id < 9 AND id IN ({inner})");
    let plan = explain(client, &query).await?;
    ensure!(read_by(&plan) < 12_200.0, "{plan:#}");
    let fenced = format!("SELECT id FROM t WHERE id < 9 AND id IN ({inner} OFFSET 0)");
    assert_eq!(sorted_rows(client, &query).await?, sorted_rows(client, &fenced).await?);
    Ok(())
}

async fn estimates_follow_the_statistics(client: &Client) -> Result<()> {
    for query in [
        "SELECT * FROM t",
        "SELECT * FROM t WHERE state = 'done'",
        "SELECT * FROM t WHERE state <> 'done'",
        "SELECT * FROM t WHERE s IS NULL",
        "SELECT * FROM t WHERE v < 300",
        "SELECT * FROM t WHERE v IN (1, 2, 3, 4, 5)",
        "SELECT * FROM t WHERE at BETWEEN '2026-01-01' AND '2026-02-01'",
        "SELECT * FROM t WHERE s LIKE 'k1%'",
        "SELECT v FROM t GROUP BY v",
        "SELECT a.id FROM t a JOIN t b ON a.v = b.bare WHERE a.id < 500",
    ] {
        let plan = explain(client, query).await?;
        let ratio = plan["Plan Rows"]
            .as_f64()
            .zip(plan["Actual Rows"].as_f64())
            .map(|(a, b)| a / b);
        ensure!(
            ratio.is_some_and(|ratio| (0.7..1.4).contains(&ratio)),
            "{query}: {plan:#}"
        );
    }
    Ok(())
}

async fn cached_plans_follow_their_values(client: &Client) -> Result<()> {
    let prepare = "PREPARE below (int) AS SELECT count(s) FROM t WHERE v < $1;
        PREPARE in_state (text) AS SELECT count(s) FROM t WHERE state = $1;
        PREPARE optional (int) AS SELECT count(s) FROM t WHERE $1 IS NULL OR id = $1";
    client.batch_execute(prepare).await?;
    let (by_table, by_index) = ((1, 0), (0, 1));
    for _ in 0..3 {
        for (statement, count, expected) in [
            ("EXECUTE below(2)", "4", by_index),
            ("EXECUTE below(3000)", "11988", by_table),
            ("SELECT count(s) FROM t WHERE v < 3000", "11988", by_table),
            ("SELECT count(s) FROM t WHERE v < 2", "4", by_index),
            ("EXECUTE in_state('due')", "8", by_index),
            ("EXECUTE in_state('done')", "11980", by_table),
            ("EXECUTE in_state('other')", "0", by_table),
            ("SELECT count(s) FROM t WHERE state = 'due'", "8", by_index),
            ("SELECT count(s) FROM t WHERE state = 'done'", "11980", by_table),
        ] {
            assert_eq!(rows(client, statement).await?, [count], "{statement}");
            assert_eq!(scans(client, statement).await?, expected, "{statement}");
        }
    }
    assert_eq!(read_by(&explain(client, "EXECUTE optional(5)").await?), 1.0);
    assert_eq!(rows(client, "EXECUTE optional(NULL)").await?, ["11988"]);
    Ok(())
}

async fn a_correlated_scan_is_hashed(client: &Client) -> Result<()> {
    let query = "SELECT sum((SELECT count(*) FROM t u WHERE u.bare = t.id AND u.parent > t.id)) FROM t WHERE id <= 200";
    assert_eq!(rows(client, query).await?, ["600"]);
    assert_eq!(
        scans(client, query).await?,
        (3, 1),
        "two scans, and one to hash the table"
    );
    Ok(())
}
