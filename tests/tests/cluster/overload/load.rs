//! Three fresh nodes with eight shards run `pgbench -i` beside four large sorts, and hold no election.
//!
//! `CAMBIUM_OVERLOAD_SCALE` is pgbench's scale, `CAMBIUM_OVERLOAD_ROUNDS` the number of fresh clusters, and
//! `CAMBIUM_OVERLOAD_SORT_ROWS` the size of a sort. `CAMBIUM_BINARY` names the server, which should be an optimised one.
//! `CAMBIUM_OVERLOAD_SETTLED=1` waits for the first rebalancing, which tells a fault of overload from one of moving leaders.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::amount;
use tests::cluster::Cluster;
use tokio_postgres::Client;

use super::total;

/// The nodes of the four sorting sessions. pgbench uses the first.
const SORTING_NODES: [usize; 4] = [1, 1, 2, 3];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: make soak"]
async fn long_bulk_load_beside_large_sorts() -> Result<()> {
    if tests::is_missing("pgbench", Command::new("pgbench").arg("--version")) {
        return Ok(());
    }
    for round in 1..=amount("CAMBIUM_OVERLOAD_ROUNDS", 5) {
        let loaded = load_fresh_cluster(round, amount("CAMBIUM_OVERLOAD_SCALE", 10)).await;
        loaded.with_context(|| format!("round {round}"))?;
    }
    Ok(())
}

/// Sorts again and again until the load is over. Returns how often.
async fn sort(client: Client, is_over: Arc<AtomicBool>) -> Result<u32> {
    let rows: i64 = amount("CAMBIUM_OVERLOAD_SORT_ROWS", 200_000);
    let ranks = format!("SELECT rank() OVER (ORDER BY md5(g::text)) AS r FROM generate_series(1, {rows}) g");
    let mut count = 0;
    while !is_over.load(Ordering::Relaxed) {
        let last: i64 = client
            .query_one(&format!("SELECT max(r) FROM ({ranks}) x"), &[])
            .await?
            .get(0);
        ensure!(last == rows, "the last of {rows} rows has rank {last}");
        count += 1;
    }
    Ok(count)
}

async fn load_fresh_cluster(round: u32, scale: i64) -> Result<()> {
    // Replicas and leaders have yet to be spread when the load begins.
    let mut cluster = Cluster::alone(&["--shards", "8"]).await?;
    for _ in 0..2 {
        cluster.join(1).await?;
    }
    if amount("CAMBIUM_OVERLOAD_SETTLED", 0) != 0 {
        cluster.settle().await?;
    }
    let is_over = Arc::new(AtomicBool::new(false));
    let mut sorts = Vec::new();
    for node in SORTING_NODES {
        sorts.push(tokio::spawn(sort(cluster.connect(node).await?, is_over.clone())));
    }
    let mut pgbench = Command::new("pgbench");
    pgbench.args(["-i", "-q", "-s", &scale.to_string(), "-h", "127.0.0.1", "-U", "cambium"]);
    pgbench.args(["-p", &cluster.sql_port(1).to_string(), "cambium"]);
    let (began, loading) = (Instant::now(), tokio::task::spawn_blocking(move || pgbench.output()));
    let mut slowest = Duration::ZERO;
    while !loading.is_finished() {
        for node in cluster.running() {
            let asked = Instant::now();
            ensure!(
                cluster.get(node, "/health").await?.0 == 200,
                "node {node} is not healthy"
            );
            slowest = slowest.max(asked.elapsed());
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    let (output, took) = (loading.await??, began.elapsed());
    is_over.store(true, Ordering::Relaxed);
    let mut sort_count = 0;
    for sorting in sorts {
        sort_count += sorting.await??;
    }
    let elections = total(&cluster, "elections_total").await?;
    let transfers = total(&cluster, "leader_transfers_total").await?;
    println!(
        "round {round}: pgbench -i -s {scale} in {took:.1?} beside {sort_count} sorts; {elections} elections, \
         {transfers} transfers of leadership; slowest /health {slowest:.0?}"
    );
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    ensure!(elections == 0, "{elections} elections");
    let client = cluster.connect(3).await?;
    let count: i64 = client
        .query_one("SELECT count(*) FROM pgbench_accounts", &[])
        .await?
        .get(0);
    ensure!(count == scale * 100_000, "{count} accounts");
    cluster.finish().await
}
