//! A node with damaged or rolled-back data does not vote, says why, and is copied anew.

use std::os::unix::fs::FileExt;

use anyhow::{Result, ensure};
use tests::cluster::Cluster;

use crate::certificates::certificates;
use crate::ledger::{Ledger, copy_over, eventually, page_where, rebuilt, split};

async fn three_nodes() -> Result<(Cluster, Ledger)> {
    let mut cluster = Cluster::alone(&["--shards", "1"]).await?;
    cluster.join(1).await?;
    cluster.join(1).await?;
    cluster.settle().await?;
    let ledger = Ledger::create(&cluster, 1).await?;
    Ok((cluster, ledger))
}

/// Waits until a node says that it is damaged and why it is not rebuilt yet.
async fn waits(cluster: &Cluster, node: usize, obstacle: &str) -> Result<String> {
    let is_waiting = |page: &serde_json::Value| page["waiting_for"].as_str().is_some_and(|why| why.contains(obstacle));
    let health = page_where(cluster, node, "/health", is_waiting).await?;
    ensure!(
        health["status"] == "damaged" && cluster.get(node, "/health").await?.0 == 503,
        "{health}"
    );
    let (_, metrics) = cluster.page(node, "GET", "/metrics", "").await?;
    ensure!(metrics.contains("cambium_rebuild_pending 1"), "{metrics}");
    Ok(health["error"].to_string())
}

/// Nodes 1 and 2 commit while 3 is down. If 2 then forgot that and voted for 3, the commits would be lost.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_forgot_commits_does_not_vote_and_is_copied_anew() -> Result<()> {
    let (mut cluster, mut ledger) = three_nodes().await?;
    let copy = cluster.directory().join("copy");
    cluster.stop(2).await?;
    copy_over(&cluster.data(2), &copy)?;
    ledger.write(&cluster, 1, 1).await?;
    cluster.restart(2).await?;
    // Node 3 takes part in a commit with this run of node 2, so it has witnessed it.
    cluster.stop(1).await?;
    ledger.write(&cluster, 2, 1).await?;
    cluster.restart(1).await?;

    for (count, damage) in [(1, "rolled back"), (2, "VERSION")] {
        cluster.settle().await?;
        cluster.stop(3).await?;
        ledger.write(&cluster, 1, 5).await?;
        cluster.kill(1)?;
        cluster.kill(2)?;
        match count {
            1 => copy_over(&copy, &cluster.data(2))?,
            _ => std::fs::remove_file(cluster.data(2).join("VERSION"))?,
        }
        cluster.spawn(2)?;
        cluster.spawn(3)?;
        let error = waits(&cluster, 2, "no quorum").await?;
        ensure!(error.contains(damage), "{error}");
        ensure!(cluster.get(2, "/ready").await?.0 == 503);
        page_where(&cluster, 3, "/ready", |page| page["ready"] == false).await?;

        cluster.spawn(1)?;
        ledger.verify(&cluster, 3).await?;
        ensure!(rebuilt(&cluster, 2, count).await?.contains(damage));
        ledger.verify_healed(&cluster, 2).await?;
        ensure!(cluster.data(2).join("damaged/db").exists(), "the old data is kept");
    }
    let (_, metrics) = cluster.page(2, "GET", "/metrics", "").await?;
    ensure!(metrics.contains("cambium_rebuilds_total 2") && metrics.contains("cambium_rebuild_pending 0"));
    // The new replicas vote.
    cluster.kill(1)?;
    ledger.write(&cluster, 2, 1).await?;
    ledger.verify(&cluster, 3).await?;
    cluster.finish().await
}

/// Overwrites some bytes in the middle of every large table file, as a failing disk would under a running node.
fn corrupt_tables(cluster: &Cluster, node: usize) -> Result<()> {
    for entry in std::fs::read_dir(cluster.data(node).join("db"))? {
        let path = entry?.path();
        // A compaction may have removed it.
        if path.extension().is_some_and(|extension| extension == "sst")
            && let Ok(file) = std::fs::File::options().write(true).open(path)
            && let size @ 50_000.. = file.metadata()?.len()
        {
            file.write_all_at(b"damage", size / 2)?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_file_that_is_corrupted_under_a_running_node_is_replaced() -> Result<()> {
    let (mut cluster, ledger) = three_nodes().await?;
    let fill = "CREATE TABLE IF NOT EXISTS bulk AS SELECT md5(i::text) FROM generate_series(1, 4000) i";
    eventually(async || Ok(cluster.connect(1).await?.batch_execute(fill).await?)).await?;
    cluster.compare_replicas().await?;
    let mut rebuild_count = 0;
    // A compaction or a scan may have read a file before it is corrupted. Then no damage is left, or none is seen.
    for _ in 0..5 {
        // The rows are in table files after this, and not in the cache.
        cluster.stop(2).await?;
        cluster.restart(2).await?;
        let (_, health) = cluster.get(2, "/health").await?;
        rebuild_count = health["rebuilds"]["count"].as_u64().unwrap_or(0);
        corrupt_tables(&cluster, 2)?;
        // This reads all of its replicas. It fails, or the node is restarting already.
        if !matches!(cluster.get(2, "/admin/digests").await, Ok((200, _))) {
            break;
        }
    }
    let damage = rebuilt(&cluster, 2, rebuild_count + 1).await?;
    ensure!(damage.contains(".sst"), "{damage}");
    ledger.verify_healed(&cluster, 2).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_replica_of_a_shard_is_not_given_up() -> Result<()> {
    let (mut cluster, ledger) = three_nodes().await?;
    let client = cluster.connect(1).await?;
    client.batch_execute("CREATE DATABASE lone WITH replicas = 1").await?;
    cluster.settle().await?;
    let shard = page_where(&cluster, 1, "/admin/shards/2", |shard| shard["voters"][0].is_u64()).await?;
    let holder = shard["voters"][0].as_u64().unwrap_or_default() as usize;
    cluster.stop(holder).await?;
    let (version, kept) = (
        cluster.data(holder).join("VERSION"),
        cluster.directory().join("VERSION"),
    );
    std::fs::rename(&version, &kept)?;
    cluster.spawn(holder)?;
    waits(&cluster, holder, "only replica of shard 2").await?;
    // Nothing was changed, so an operator can still mend it.
    cluster.stop(holder).await?;
    std::fs::rename(&kept, &version)?;
    cluster.restart(holder).await?;
    let create = "CREATE TABLE IF NOT EXISTS t AS SELECT 1";
    eventually(async || Ok(cluster.connect_to(holder, "lone").await?.batch_execute(create).await?)).await?;
    ledger.verify_healed(&cluster, holder).await?;
    cluster.finish().await
}

/// The logs begin with node 1 as the only voter, and with a split at that time. Replaying them must not make it lead alone.
#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_first_node_returns_with_its_certificate() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    let folder = cluster.directory().join("certs");
    certificates(&folder)?;
    let certs = |node: usize| folder.join(format!("node-{node}")).to_string_lossy().into_owned();
    cluster.add(&["--shards", "1", "--certs", &certs(1)])?;
    cluster.restart(1).await?;
    let mut ledger = Ledger::create(&cluster, 1).await?;
    split(&cluster, 1).await?;
    for node in [2, 3] {
        cluster.add(&["--join", &cluster.node_address(1), "--certs", &certs(node)])?;
        cluster.restart(node).await?;
    }
    cluster.settle().await?;
    cluster.kill(1)?;
    ledger.write(&cluster, 2, 2).await?;
    std::fs::remove_dir_all(cluster.data(1))?;
    let join = [1, 2, 3].map(|node| cluster.node_address(node)).join(",");
    cluster.set_options(1, &["--join", &join, "--certs", &certs(1)]);
    cluster.restart(1).await?;
    ledger.verify_healed(&cluster, 1).await?;
    let (_, nodes) = cluster.get(1, "/admin/nodes").await?;
    ensure!(nodes.as_array().map(Vec::len) == Some(3), "{nodes}");
    cluster.finish().await
}
