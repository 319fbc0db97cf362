//! Processes that may not be nodes of a cluster end with a sentence that says why.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tests::cluster::{Cluster, PATIENCE};
use tests::wires::{Link, Wires};
use tests::{binary, shim};
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

fn copy(from: &Path, to: &Path) -> Result<()> {
    let status = Command::new("cp").arg("-r").args([from, to]).status()?;
    ensure!(status.success(), "the directory is not copied");
    Ok(())
}

fn says(said: &str, what: &str) -> Result<()> {
    ensure!(said.contains(what), "expected {what:?}, found {said}");
    ensure!(said.lines().count() <= 3, "one sentence is enough: {said}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_processes_with_one_identity() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "2"]).await?;
    let second = cluster.join(1).await?;
    cluster.stop(second).await?;
    let join = cluster.node_address(1);
    for options in [&[][..], &["--join", &join]] {
        let duplicate = cluster.add(options)?;
        copy(&cluster.data(second), &cluster.data(duplicate))?;
    }
    cluster.restart(second).await?;
    says(&cluster.refused(3).await?, "two processes use the same identity")?;
    says(&cluster.refused(4).await?, "two processes use the same identity")?;
    // Whoever was first goes on.
    cluster
        .connect(second)
        .await?
        .batch_execute("CREATE TABLE fine (id int)")
        .await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_another_cluster_and_one_with_a_wrong_clock() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "2"]).await?;
    let mut other = Cluster::alone(&["--shards", "2"]).await?;
    let join = cluster.node_address(1);
    other.stop(1).await?;
    other.set_options(1, &["--join", &join]);
    says(&other.refused(1).await?, "belongs to cluster")?;
    other.set_options(1, &[]);
    other.restart(1).await?;
    other.finish().await?;

    let late = cluster.add(&["--join", &join])?;
    if let Some(library) = shim("clock", cluster.directory()) {
        cluster.set_environment(late, "LD_PRELOAD", library);
        cluster.set_environment(late, "CAMBIUM_CLOCK_MS", "60000");
        says(&cluster.refused(late).await?, "synchronise them (NTP)")?;
    }
    cluster.finish().await
}

/// Has one node decommission another, or itself, and waits until that is done.
fn decommission(cluster: &Cluster, asked: usize, node: usize) -> Result<()> {
    let http = format!("127.0.0.1:{}", cluster.http_port(asked));
    let told = Command::new(binary()?)
        .args(["node", "decommission", &node.to_string(), "--http", &http])
        .output()?;
    let said = String::from_utf8_lossy(&told.stdout);
    ensure!(
        told.status.success() && said.contains(&format!("node {node} is decommissioned")),
        "{told:?}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_decommissioned() -> Result<()> {
    decommission_and_start_again().await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_status_of_a_decommissioned_node() -> Result<()> {
    // Less than it would take to find out that no other node responds.
    tests::within(
        "status of a decommissioned node",
        decommission_and_start_again().await?,
        Duration::from_secs(2),
    );
    Ok(())
}

/// Returns the longest time that the decommissioned node took to report its state.
async fn decommission_and_start_again() -> Result<Duration> {
    let mut cluster = Cluster::alone(&["--shards", "2"]).await?;
    let second = cluster.join(1).await?;
    cluster.settle().await?;
    decommission(&cluster, second, second)?;
    // It says so itself as long as it runs, though no other node answers it any more.
    let page = format!("/admin/nodes/{second}");
    let mut slowest = Duration::ZERO;
    loop {
        let asked = Instant::now();
        let response = cluster.get(second, &page).await;
        slowest = slowest.max(asked.elapsed());
        let Ok((200, node)) = response else { break };
        ensure!(node["state"] == "decommissioned", "{node}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    // The process ends by itself, and in order.
    cluster.wait(second).await?;
    says(&cluster.refused(second).await?, "was decommissioned")?;
    let join = cluster.node_address(1);
    cluster.set_options(second, &["--join", &join]);
    says(&cluster.refused(second).await?, "was decommissioned")?;
    cluster.finish().await?;
    Ok(slowest)
}

/// Nobody was there to refuse it when it started, and it waited for a leader for ever.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_hears_only_while_it_starts_that_it_was_decommissioned() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "1"]).await?;
    let second = cluster.join(1).await?;
    cluster.settle().await?;
    cluster.kill(second)?;
    decommission(&cluster, 1, second)?;
    cluster.settle().await?;
    cluster.stop(1).await?;
    cluster.spawn(second)?;
    // It has greeted the others when it answers for its replicas.
    let opened = async {
        while !matches!(cluster.get(second, "/admin/digests").await, Ok((200, _))) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, opened).await?;
    cluster.restart(1).await?;
    cluster.log_says(second, &["was decommissioned"]).await?;
    cluster.kill(second)?;
    cluster.finish().await
}

/// Inserts rows until the session is ended; how many it was told are committed.
async fn insert_until_terminated(client: Client) -> Result<i64> {
    let mut count = 0;
    loop {
        match client.batch_execute("INSERT INTO t VALUES (1), (2), (3), (4)").await {
            Ok(()) => count += 4,
            Err(error) if error.code().is_none_or(|code| *code == SqlState::ADMIN_SHUTDOWN) => return Ok(count),
            Err(error) => return Err(error.into()),
        }
    }
}

/// The others must not shut it out while its commits are on their way.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_decommissioned_leaves_no_client_in_doubt() -> Result<()> {
    let (mut cluster, wires) = (Cluster::empty()?, Wires::default());
    let (first, second) = (cluster.join_over(&wires).await?, cluster.join_over(&wires).await?);
    cluster.settle().await?;
    let client = cluster.connect(first).await?;
    client.batch_execute("CREATE TABLE t (n int)").await?;
    wires.set(second, first, Link::Slow(Duration::from_millis(150)));
    let mut writers = Vec::new();
    for _ in 0..12 {
        writers.push(tokio::spawn(insert_until_terminated(cluster.connect(second).await?)));
        // So that some are in each phase of a commit.
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    decommission(&cluster, first, second)?;
    let mut told = 0;
    for writer in writers {
        told += writer.await??;
    }
    cluster.wait(second).await?;
    let found: i64 = client.query_one("SELECT count(*) FROM t", &[]).await?.get(0);
    ensure!(
        told > 0 && found == told,
        "{found} rows, and clients were told of {told}"
    );
    cluster.finish().await
}
