//! ANALYZE describes the paths inside documents, and plans follow that.

use anyhow::{Context, Result, ensure};
use tests::Server;

use super::rows;
use super::rows_read::explain;

#[tokio::test(flavor = "multi_thread")]
async fn estimates_and_cached_plans_follow_the_statistics_of_paths() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &[tests::NO_AUTO_ANALYZE])?;
    let client = server.connect().await?;
    let table = "CREATE TABLE t (id int PRIMARY KEY, doc jsonb); CREATE INDEX ON t ((doc->>'state'));
        INSERT INTO t SELECT g, jsonb_strip_nulls(jsonb_build_object('n', g, 'gift', g % 10 = 0, 'tags', jsonb_build_array(g),
            'state', CASE WHEN g % 50 = 0 THEN 'due' ELSE 'done' END, 'it''s', CASE WHEN g % 5 = 0 THEN g % 7 END,
            'to', jsonb_build_object('city', 'c' || g % 40))) FROM generate_series(1, 12000) g; ANALYZE t";
    client.batch_execute(table).await?;
    let shown = "SELECT attname, round(null_frac::numeric, 1), n_distinct FROM pg_stats WHERE attname LIKE 'doc[%'";
    assert_eq!(
        rows(&client, shown).await?,
        [
            "doc['gift']|0.0|2",
            "doc['it''s']|0.8|7",
            "doc['n']|0.0|-1",
            "doc['state']|0.0|2",
            "doc['to']['city']|0.0|40"
        ]
    );
    for condition in [
        "doc->>'state' = 'due'",
        "doc->>'state' <> 'due'",
        "doc['state'] = '\"done\"'",
        "doc->'to'->>'city' IN ('c1', 'c2')",
        "doc #>> '{to,city}' LIKE 'c1%'",
        "(doc->>'n')::int BETWEEN 100 AND 900",
        "(doc->'n')::numeric > 11000",
        "doc->'n' < '600'",
        "(doc->>'gift')::boolean = true",
        "doc->'it''s' IS NOT NULL",
        "doc @> '{\"to\": {\"city\": \"c3\"}, \"state\": \"done\"}'",
        "true GROUP BY doc->'to'->>'city'",
    ] {
        let plan = explain(&client, &format!("SELECT 1 FROM t WHERE {condition}")).await?;
        let count = |name: &str| plan[name].as_f64().context("no count");
        let ratio = count("Plan Rows")? / count("Actual Rows")?;
        ensure!((0.75..1.33).contains(&ratio), "{condition}: {plan:#}");
    }

    client.batch_execute("CREATE INDEX ON t ((doc->'n'))").await?;
    for (condition, count) in [("= '7.0'", 1), ("< '3'", 2), ("> '11998.5'", 2)] {
        let plan = explain(&client, &format!("SELECT doc FROM t WHERE doc->'n' {condition}")).await?;
        ensure!(
            plan["Node Type"] == "Index Scan" && plan["Actual Rows"] == count,
            "{plan:#}"
        );
    }

    let statement = client.prepare("SELECT doc FROM t WHERE doc->>'state' = $1").await?;
    let counters = "SELECT idx_scan FROM pg_stat_user_tables WHERE relname = 't'";
    for (state, is_by_index) in [("due", true), ("done", false), ("due", true)] {
        let before = rows(&client, counters).await?;
        client.query(&statement, &[&state]).await?;
        ensure!((rows(&client, counters).await? != before) == is_by_index, "{state}");
    }
    client.batch_execute("CREATE ROLE nobody; SET ROLE nobody").await?;
    ensure!(rows(&client, shown).await?.is_empty());
    Ok(())
}
