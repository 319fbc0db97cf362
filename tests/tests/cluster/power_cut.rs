//! A power cut of all three nodes while they commit: each loses what it has not synced. All acknowledged transactions must be
//! there afterwards, none in part, and no node may take the loss for damage.
//!
//! `CAMBIUM_POWER_CUTS` is the number of cuts in the long form.

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use rand::{Rng, SeedableRng};
use tests::cluster::Cluster;
use tests::disk_faults::PowerCut;
use tokio::sync::watch;
use tokio_postgres::Client;

use crate::ledger::{eventually, offline, with_one_command_line};

/// Rows of one transaction: enough to reach every shard.
const PARTS: i64 = 10;

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_keep_what_they_acknowledged() -> Result<()> {
    campaign(tests::SEED, 1).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: make soak"]
async fn long_series_of_power_cuts() -> Result<()> {
    campaign(tests::fresh_seed(), tests::amount("CAMBIUM_POWER_CUTS", 10)).await
}

async fn campaign(seed: u64, cuts: usize) -> Result<()> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut cluster = with_one_command_line("2")?;
    let mut disks = Vec::new();
    for node in 1..=3 {
        let folder = cluster.directory().join(format!("disk-{node}"));
        std::fs::create_dir(&folder)?;
        let Some(disk) = PowerCut::prepare(&folder) else {
            return cluster.finish().await;
        };
        for (name, value) in disk.environment() {
            cluster.set_environment(node, name, value);
        }
        if node == 1 {
            offline("init", &cluster.data(1))?;
        }
        cluster.restart(node).await?;
        std::fs::copy(cluster.data(node).join("SYNCED"), folder.join("SYNCED"))?;
        disks.push((disk, folder));
    }
    cluster.settle().await?;
    let create = "CREATE TABLE IF NOT EXISTS t (cut int, number bigint, part int, PRIMARY KEY (cut, number, part))";
    eventually(async || Ok(cluster.connect(1).await?.batch_execute(create).await?)).await?;

    for cut in 0..cuts {
        let (sender, mut acknowledged) = watch::channel(0);
        let client = cluster.connect(random.random_range(1..=3)).await?;
        let writer = tokio::spawn(write(client, cut, sender));
        let wanted = random.random_range(3..20);
        acknowledged.wait_for(|count| *count >= wanted).await?;

        // One or two disks hang first, so the nodes lose different amounts.
        let count = random.random_range(1..=2);
        let hanging = (0..3).choose_multiple(&mut random, count);
        hanging.iter().try_for_each(|at| disks[*at].0.hold_log())?;
        eventually(async || {
            let is_held = |at: &usize| matches!(disks[*at].0.has_held_bytes(&cluster.data(at + 1)), Ok(true));
            ensure!(hanging.iter().any(is_held), "no write waits for its sync");
            Ok(())
        })
        .await?;
        (1..=3).try_for_each(|node| cluster.kill(node))?;
        writer.await?;
        hanging.iter().try_for_each(|at| disks[*at].0.release_log())?;

        let mut unsynced = 0;
        for (node, (disk, older)) in (1..).zip(&disks) {
            let data = cluster.data(node);
            unsynced += disk.inject(&data, &data, older, &mut random)?;
            cluster.spawn(node)?;
        }
        let count = *acknowledged.borrow();
        let verified = verify(&mut cluster, cut, count).await;
        verified.with_context(|| format!("cut {cut}"))?;
        println!("cut {cut}: {count} transactions kept, {unsynced} bytes were not synced");
    }
    cluster.finish().await
}

/// Commits transactions 1, 2, 3 and so on until the connection ends, and publishes the last that was acknowledged.
async fn write(client: Client, cut: usize, acknowledged: watch::Sender<i64>) {
    while !client.is_closed() {
        let number = *acknowledged.borrow() + 1;
        let insert =
            format!("INSERT INTO t SELECT {cut}, {number}, generate_series(1, {PARTS}) ON CONFLICT DO NOTHING");
        match client.batch_execute(&insert).await {
            Ok(()) => drop(acknowledged.send_replace(number)),
            Err(_) => tokio::time::sleep(std::time::Duration::from_millis(10)).await,
        }
    }
}

async fn verify(cluster: &mut Cluster, cut: usize, acknowledged: i64) -> Result<()> {
    for node in 1..=3 {
        cluster.ready(node).await?;
    }
    let query = format!("SELECT count(*), coalesce(max(number), 0) FROM t WHERE cut = {cut}");
    let row = eventually(async || Ok(cluster.connect(1).await?.query_one(&query, &[]).await?)).await?;
    let (rows, last): (i64, i64) = (row.get(0), row.get(1));
    ensure!(
        last >= acknowledged && rows == last * PARTS,
        "{rows} rows of {last} transactions, and {acknowledged} were acknowledged"
    );
    eventually(async || {
        cluster.settle().await?;
        cluster.compare_replicas().await.map(drop)
    })
    .await?;
    for node in 1..=3 {
        let (_, health) = cluster.get(node, "/health").await?;
        ensure!(health["rebuilds"]["count"].as_u64().unwrap_or(0) == 0, "{health}");
    }
    Ok(())
}
