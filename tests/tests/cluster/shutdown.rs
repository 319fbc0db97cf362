//! Nodes that are stopped together end in order, and do not wait for each other.

use std::time::{Duration, Instant};

use anyhow::Result;
use tests::cluster::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_stop_together_whatever_they_have_to_tell_each_other() -> Result<()> {
    stop_all_nodes(1).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_stop_of_all_nodes() -> Result<()> {
    // Two seconds are usual; a node that waits for one that has stopped takes eight and more.
    tests::within(
        "three nodes stop together",
        stop_all_nodes(3).await?,
        Duration::from_secs(6),
    );
    Ok(())
}

/// Stops three nodes together right after writes, so many times. Returns the longest time they took.
async fn stop_all_nodes(rounds: u32) -> Result<Duration> {
    let mut cluster = Cluster::start(3).await?;
    let client = cluster.connect(1).await?;
    client
        .batch_execute("CREATE TABLE news (id int PRIMARY KEY, doc jsonb)")
        .await?;
    let mut slowest = Duration::ZERO;
    for round in 0..rounds {
        let client = cluster.connect(1).await?;
        for id in 0..50 {
            // A path that is new, and registered a moment later.
            let insert = format!("INSERT INTO news VALUES ({round}{id:02}, '{{\"path {round}-{id}\": 1}}')");
            client.batch_execute(&insert).await?;
        }
        let began = Instant::now();
        cluster.stop_all().await?;
        slowest = slowest.max(began.elapsed());
        for node in 1..=3 {
            cluster.spawn(node)?;
        }
        for node in 1..=3 {
            cluster.ready(node).await?;
        }
    }
    cluster.finish().await?;
    Ok(slowest)
}
