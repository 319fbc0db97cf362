//! Failover: how long clients wait when the node dies that leads what they need.
//!
//! Under load, whoever leads most shards is killed with SIGKILL; the time until each client succeeds again with something it
//! began after the kill is one sample. `CAMBIUM_FAILOVER_KILLS` is the number of kills; without it nothing is run.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::cluster::Cluster;
use tests::workload::{self, Load};

const CLIENTS: usize = 12;
/// 99 of 100 clients succeed again in this time.
const WANTED: Duration = Duration::from_secs(3);
/// After fewer kills that would be nearly all clients, and a single election more than usual would decide: then it is 90 of 100.
const KILLS_MIN: u64 = 20;
/// Longest time until all have.
const PATIENCE: Duration = Duration::from_secs(30);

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

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn clients_go_on_soon_after_a_leader_has_died() -> Result<()> {
    let Some(kills) = tests::asked("CAMBIUM_FAILOVER_KILLS", "failover is measured") else {
        return Ok(());
    };
    let mut cluster = Cluster::start(3).await?;
    let load = Load::on(&cluster, CLIENTS).await?;
    let history = &load.history;
    let mut samples: Vec<Duration> = Vec::new();
    for kill in 0..kills {
        tokio::time::sleep(Duration::from_secs(2)).await;
        let node = leader(&cluster).await?;
        let moment = history.now();
        cluster.kill(node)?;
        load.endpoints.follow(&cluster, &[]);
        let deadline = Instant::now() + PATIENCE;
        let gaps = loop {
            let mut gaps = history.gaps_after(moment);
            gaps.retain(|client, _| *client < CLIENTS);
            if gaps.len() == CLIENTS && gaps.values().all(Option::is_some) {
                break gaps;
            }
            ensure!(Instant::now() < deadline, "clients do not succeed any more: {gaps:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        };
        let longest = gaps.values().flatten().max().copied().unwrap_or_default();
        println!("kill {kill}: node {node}, the last client after {longest:?}");
        samples.extend(gaps.into_values().flatten());
        cluster.restart(node).await?;
        load.endpoints.follow(&cluster, &[]);
        cluster.settle().await?;
    }
    let history = load.stop().await?;
    let client = cluster.connect(cluster.running()[0]).await?;
    println!("{}", workload::judge(&client, &history).await?);
    samples.sort_unstable();
    let of_hundred = |part: usize| samples[(samples.len() * part / 100).min(samples.len() - 1)];
    println!(
        "{kills} kills, {} clients: succeeded again after {:?} (p50), {:?} (p90), {:?} (p99)",
        samples.len(),
        of_hundred(50),
        of_hundred(90),
        of_hundred(99)
    );
    let part = if kills < KILLS_MIN { 90 } else { 99 };
    ensure!(of_hundred(part) < WANTED, "p{part} is {:?}", of_hundred(part));
    cluster.finish().await
}
