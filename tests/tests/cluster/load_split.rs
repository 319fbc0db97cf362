//! A busy shard is split, if that spreads its commits.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tests::PATIENCE;
use tests::cluster::Cluster;
use tokio_postgres::Client;

async fn is_split(client: &Client) -> Result<bool> {
    let query = "SELECT count(*) > 2 OR EXISTS (SELECT FROM cambium.moves) FROM cambium.shards";
    Ok(client.query_one(query, &[]).await?.get(0))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_shard_is_split_unless_that_would_not_help() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    let options = [
        "--shards",
        "1",
        "--split-commit-rate",
        "5",
        "--split-window-seconds",
        "2",
    ];
    cluster.options = options.map(String::from).to_vec();
    let first = cluster.add(&[])?;
    cluster.restart(first).await?;
    cluster.join(first).await?;
    cluster.settle().await?;
    let client = cluster.connect(first).await?;
    client
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (0, 0)")
        .await?;

    let mut id = 0;
    let began = Instant::now();
    // Several windows of a hot row, and of transactions that would write both halves.
    while began.elapsed() < Duration::from_secs(5) {
        let rows = format!("INSERT INTO t SELECT generate_series({id} + 1, {id} + 20)");
        client.batch_execute(&rows).await?;
        client.batch_execute("UPDATE t SET n = n + 1 WHERE id = 0").await?;
        id += 20;
    }
    ensure!(!is_split(&client).await?);

    while !is_split(&client).await? {
        ensure!(began.elapsed() < PATIENCE * 2, "the shard is not split");
        id += 1;
        client.execute("INSERT INTO t VALUES ($1)", &[&id]).await?;
    }
    cluster.settle().await?;
    let count: i64 = client.query_one("SELECT count(*) FROM t", &[]).await?.get(0);
    ensure!(count == i64::from(id) + 1);
    cluster.finish().await
}
