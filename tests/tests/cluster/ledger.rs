//! What the tests of damage and recovery share: a table whose acknowledged rows are counted, and operations on data directories.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use tests::binary;
use tests::cluster::{Cluster, PATIENCE};

/// Rows of one transaction: enough to reach every shard.
const BATCH: i64 = 20;

/// The table `ledger`, which has the ids from 1 to `count`.
pub struct Ledger {
    count: i64,
}

impl Ledger {
    pub async fn create(cluster: &Cluster, node: usize) -> Result<Ledger> {
        let create = "CREATE TABLE ledger (id bigint PRIMARY KEY, note text UNIQUE)";
        cluster.connect(node).await?.batch_execute(create).await?;
        let mut ledger = Ledger { count: 0 };
        ledger.write(cluster, node, 3).await?;
        Ok(ledger)
    }

    /// Commits so many transactions, and repeats each until it is acknowledged.
    pub async fn write(&mut self, cluster: &Cluster, node: usize, transactions: u32) -> Result<()> {
        for _ in 0..transactions {
            let (first, last) = (self.count + 1, self.count + BATCH);
            let insert = format!(
                "INSERT INTO ledger SELECT i, md5(i::text) FROM generate_series({first}, {last}) i ON CONFLICT DO NOTHING"
            );
            eventually(async || Ok(cluster.connect(node).await?.batch_execute(&insert).await?)).await?;
            self.count = last;
        }
        Ok(())
    }

    /// Waits until a node answers; its first answer must have every acknowledged row.
    pub async fn verify(&self, cluster: &Cluster, node: usize) -> Result<()> {
        let query = "SELECT count(*) FROM ledger WHERE note = md5(id::text)";
        let row = eventually(async || Ok(cluster.connect(node).await?.query_one(query, &[]).await?)).await?;
        let found: i64 = row.get(0);
        ensure!(found == self.count, "node {node} has {found} rows of {}", self.count);
        Ok(())
    }

    /// Waits until all shards have their replicas again, and checks that these are equal and that a node serves every row.
    pub async fn verify_healed(&self, cluster: &Cluster, node: usize) -> Result<()> {
        // The comparison reads everything, which may find damage and restart a node.
        eventually(async || {
            cluster.settle().await?;
            cluster.compare_replicas().await?;
            let (status, health) = cluster.get(node, "/health").await?;
            ensure!(status == 200, "{health}");
            Ok(())
        })
        .await?;
        self.verify(cluster, node).await
    }
}

/// Repeats an attempt until it succeeds.
pub async fn eventually<T>(mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match attempt().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(Duration::from_millis(100)).await,
            result => return result,
        }
    }
}

/// Waits until a page of a node satisfies a condition, and returns it.
pub async fn page_where(cluster: &Cluster, node: usize, path: &str, is_so: impl Fn(&Value) -> bool) -> Result<Value> {
    eventually(async || {
        let (status, page) = cluster.get(node, path).await?;
        ensure!(is_so(&page), "{path} of node {node}: {status} {page}");
        Ok(page)
    })
    .await
}

/// Waits until a node has been rebuilt so often, and returns the damage that it names.
pub async fn rebuilt(cluster: &Cluster, node: usize, count: u64) -> Result<String> {
    let health = page_where(cluster, node, "/health", |page| page["rebuilds"]["count"] == count).await?;
    let damage = health["rebuilds"]["last_damage"].as_str();
    Ok(damage.context("a rebuild has a cause")?.to_owned())
}

/// Waits until a shard is split.
pub async fn split(cluster: &Cluster, shard: u32) -> Result<()> {
    let split = format!("SELECT cambium.split_shard({shard})");
    cluster.connect(1).await?.batch_execute(&split).await?;
    let is_done = |page: &Value| page["moves"].as_array().is_some_and(Vec::is_empty);
    page_where(cluster, 1, "/admin/cluster", is_done).await.map(drop)
}

/// Replaces a directory with a copy of another.
pub fn copy_over(from: &Path, to: &Path) -> Result<()> {
    if to.exists() {
        std::fs::remove_dir_all(to)?;
    }
    let status = Command::new("cp").arg("-r").args([from, to]).status()?;
    ensure!(status.success(), "{} is not copied", from.display());
    Ok(())
}

/// Runs `cambium COMMAND --data DIR`. Returns its output, or fails with its error message.
pub fn offline(command: &str, data: &Path) -> Result<String> {
    let output = Command::new(binary()?)
        .args(command.split(' '))
        .arg("--data")
        .arg(data)
        .output()?;
    if !output.status.success() {
        bail!("{}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Adds three nodes that have the same `--join` list, and does not start them.
pub fn with_one_command_line(shards: &str) -> Result<Cluster> {
    let mut cluster = Cluster::empty()?;
    let nodes = [cluster.add(&[])?, cluster.add(&[])?, cluster.add(&[])?];
    let join = nodes.map(|node| cluster.node_address(node)).join(",");
    for node in nodes {
        cluster.set_options(node, &["--shards", shards, "--join", &join]);
    }
    Ok(cluster)
}
