//! HNSW indexes on several shards and nodes.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tests::cluster::Cluster;
use tokio_postgres::{Client, SimpleQueryMessage};

use crate::ledger::{eventually, split};

/// Points of a grid, so that a graph finds the nearest ones exactly.
const TABLE: &str = "CREATE EXTENSION vector; CREATE TABLE spot (id int PRIMARY KEY, e vector(2), doc jsonb);
    INSERT INTO spot SELECT n, ARRAY[n % 60, n / 60], jsonb_build_object('k', n % 500) FROM generate_series(0, 3599) n;
    CREATE INDEX ON spot USING hnsw (e vector_l2_ops)";

fn query(condition: &str) -> String {
    format!("SELECT id FROM spot WHERE {condition} ORDER BY e <-> '[10.1,10.3]' LIMIT 3")
}

async fn nearest(client: &Client, condition: &str) -> Result<Vec<i32>> {
    Ok(client
        .query(&query(condition), &[])
        .await?
        .iter()
        .map(|row| row.get(0))
        .collect())
}

/// Waits until the graphs answer, which they do not while they are built, and checks their answer.
async fn expect_from_graphs(cluster: &Cluster, node: usize, expected: [i32; 3]) -> Result<()> {
    let found = eventually(async || {
        let client = cluster.connect(node).await?;
        let explain = format!("EXPLAIN (ANALYZE, FORMAT JSON) {}", query("true"));
        // Every other node gets the vector from a subquery.
        let explain = match node % 2 {
            0 => explain.replace("'[10.1,10.3]'", "(SELECT e FROM spot ORDER BY id LIMIT 1)"),
            _ => explain,
        };
        let messages = client.simple_query(&explain).await?;
        let lines = messages.iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => row.get(0),
            _ => None,
        });
        let text: String = lines.collect();
        let plan: Value = serde_json::from_str(&text)?;
        let mut step = &plan[0]["Plan"];
        while step["Index Name"] != "spot_e_idx" {
            let below = step["Plans"].as_array().and_then(|steps| steps.last());
            step = below.with_context(|| text.clone())?;
        }
        ensure!(step["Actual Rows"].as_f64().is_some_and(|rows| rows < 50.0), "{text}");
        nearest(&client, "true").await
    });
    assert_eq!(found.await?, expected);
    Ok(())
}

#[tokio::test]
async fn a_search_sees_its_snapshot_and_fills_its_limit() -> Result<()> {
    let cluster = Cluster::alone(&[]).await?;
    let (reader, writer) = (cluster.connect(1).await?, cluster.connect(1).await?);
    writer.batch_execute(TABLE).await?;
    expect_from_graphs(&cluster, 1, [610, 670, 611]).await?;
    assert_eq!(nearest(&reader, r#"doc @> '{"k": 7}'"#).await?, [7, 1507, 507]);
    assert_eq!(nearest(&reader, "doc->>'k' = '7' AND id > 3000").await?, [3007, 3507]);

    reader.batch_execute("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
    assert_eq!(nearest(&reader, "true").await?, [610, 670, 611]);
    let changes = "DELETE FROM spot WHERE id = 610; UPDATE spot SET e = '[99,99]' WHERE id = 670;
        INSERT INTO spot VALUES (-1, '[10.1,10.3]')";
    writer.batch_execute(&format!("BEGIN; {changes}")).await?;
    assert_eq!(nearest(&writer, "true").await?, [-1, 611, 671]);
    writer.batch_execute("COMMIT").await?;
    assert_eq!(nearest(&writer, "true").await?, [-1, 611, 671]);
    for _ in 0..20 {
        assert_eq!(nearest(&reader, "true").await?, [610, 670, 611]);
    }
    reader.batch_execute("COMMIT").await?;
    expect_from_graphs(&cluster, 1, [-1, 611, 671]).await?;

    writer
        .batch_execute("TRUNCATE spot; INSERT INTO spot SELECT n, ARRAY[n, 0] FROM generate_series(1, 3000) n")
        .await?;
    expect_from_graphs(&cluster, 1, [10, 11, 9]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_survives_a_split_a_failover_and_a_restart() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    cluster.connect(1).await?.batch_execute(TABLE).await?;
    expect_from_graphs(&cluster, 2, [610, 670, 611]).await?;
    split(&cluster, 1).await?;
    expect_from_graphs(&cluster, 3, [610, 670, 611]).await?;
    cluster.kill(1)?;
    eventually(async || {
        Ok(cluster
            .connect(2)
            .await?
            .batch_execute("DELETE FROM spot WHERE id = 610")
            .await?)
    })
    .await?;
    expect_from_graphs(&cluster, 3, [670, 611, 671]).await?;
    cluster.restart(1).await?;
    cluster.restart_all().await?;
    expect_from_graphs(&cluster, 1, [670, 611, 671]).await?;
    cluster.finish().await
}
