//! Failover: under load, the node that leads most shards is killed with SIGKILL. Every client goes on, and nothing
//! acknowledged is lost.
//!
//! The time until a client succeeds again with a transaction that it began after the kill is one sample; `make bench` bounds
//! their 99th percentile. `CAMBIUM_FAILOVER_KILLS` is the number of kills in the long form.

use std::time::Duration;

use anyhow::{Context, Result};
use tests::cluster::Cluster;
use tests::workload::{self, Clients, Load};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_go_on_after_a_leader_has_died() -> Result<()> {
    kill_leaders(2, Clients::paced()).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "long: make soak"]
async fn long_series_of_failovers() -> Result<()> {
    let kills = tests::amount("CAMBIUM_FAILOVER_KILLS", 30);
    kill_leaders(kills, Clients::busy()).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_failover() -> Result<()> {
    let p99 = kill_leaders(30, Clients::busy()).await?;
    tests::within("failover, p99 of 30 kills", p99, Duration::from_secs(3));
    Ok(())
}

/// The node that leads most groups, the meta group counting twice.
async fn leader(cluster: &Cluster) -> Result<usize> {
    let asked = cluster.running()[0];
    let (_, overview) = cluster.get(asked, "/admin/cluster").await?;
    let shards = overview["shards"].as_array().context("shards")?;
    let weight = |node: &usize| {
        let led = shards.iter().filter(|shard| shard["leader"] == *node as u64);
        led.map(|shard| 1 + u64::from(shard["shard"] == 0)).sum::<u64>()
    };
    cluster.running().into_iter().max_by_key(weight).context("no node runs")
}

/// Kills and restarts a leader so many times. Returns the 99th percentile of the clients' waits.
async fn kill_leaders(kills: u32, clients: Clients) -> Result<Duration> {
    let mut cluster = Cluster::start(3).await?;
    let load = Load::on(&cluster, clients).await?;
    let mut samples: Vec<Duration> = Vec::new();
    for kill in 0..kills {
        load.history.await_commits(3 * clients.count).await?;
        let node = leader(&cluster).await?;
        let moment = load.history.now();
        cluster.kill(node)?;
        load.endpoints.follow(&cluster, &[]);
        let gaps = load.history.await_recovery(moment, clients.count).await?;
        let longest = gaps.iter().max().copied().unwrap_or_default();
        println!("kill {kill}: node {node}, the last client after {longest:?}");
        samples.extend(gaps);
        cluster.restart(node).await?;
        load.endpoints.follow(&cluster, &[]);
        load.settle(&cluster).await?;
    }
    let history = load.stop().await?;
    let client = cluster.connect(cluster.running()[0]).await?;
    println!("{}", workload::judge(&client, &history).await?);
    samples.sort_unstable();
    let [p50, p90, p99] = [50, 90, 99].map(|percent| samples[samples.len() * percent / 100]);
    println!(
        "{kills} kills, {} samples: succeeded again after {p50:?} (p50), {p90:?} (p90), {p99:?} (p99)",
        samples.len()
    );
    cluster.finish().await?;
    Ok(p99)
}
