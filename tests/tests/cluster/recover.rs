//! `cambium recover` makes a lone survivor a working cluster, and says what may be missing.

use anyhow::{Context, Result, ensure};
use tests::cluster::Cluster;

use crate::ledger::{Ledger, offline, page_where, split, with_one_command_line};

fn is_refused(data: &std::path::Path, reason: &str) -> bool {
    offline("recover", data).is_err_and(|error| error.to_string().contains(reason))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_becomes_a_cluster_that_old_nodes_cannot_harm_and_new_ones_can_join() -> Result<()> {
    let mut cluster = with_one_command_line("1")?;
    offline("init", &cluster.data(1))?;
    for node in 1..=3 {
        cluster.restart(node).await?;
    }
    cluster.settle().await?;
    let client = cluster.connect(1).await?;
    client.batch_execute("CREATE DATABASE lone WITH replicas = 1").await?;
    let lone = cluster.connect_to(1, "lone").await?;
    lone.batch_execute("CREATE TABLE gone AS SELECT 1 AS n").await?;
    let mut ledger = Ledger::create(&cluster, 1).await?;
    split(&cluster, 1).await?;
    ledger.write(&cluster, 1, 3).await?;
    ledger.verify_healed(&cluster, 1).await?;
    let shard = page_where(&cluster, 1, "/admin/shards/2", |shard| shard["voters"][0].is_u64()).await?;
    let holder = shard["voters"][0].as_u64().context("shard 2 has a replica")? as usize;
    let (survivor, third) = (holder % 3 + 1, (holder + 1) % 3 + 1);

    ensure!(is_refused(&cluster.data(survivor), "in use"));
    for node in [holder, third, survivor] {
        cluster.kill(node)?;
    }
    let report = offline("recover", &cluster.data(survivor))?;
    ensure!(
        report.contains("without a replica here: 2. They are empty now"),
        "{report}"
    );
    ensure!(
        report.contains("Undecided transactions") && report.contains("shard 4: entry"),
        "{report}"
    );
    ensure!(is_refused(&cluster.data(survivor), "nothing to recover"));
    tests::check(&cluster.data(survivor))?;

    // An old node that is up first neither keeps the survivor from starting, nor goes on.
    cluster.spawn(holder)?;
    page_where(&cluster, holder, "/admin/digests", |page| page.is_array()).await?;
    cluster.restart(survivor).await?;
    let ended = cluster.wait(holder).await;
    ensure!(ended.is_err_and(|error| error.to_string().contains("ended with")));
    ensure!(cluster.refused(third).await?.contains("replaced by `cambium recover`"));
    ledger.verify(&cluster, survivor).await?;
    ledger.write(&cluster, survivor, 2).await?;
    let lone = cluster.connect_to(survivor, "lone").await?;
    ensure!(lone.query("TABLE gone", &[]).await?.is_empty());
    lone.batch_execute("INSERT INTO gone VALUES (2)").await?;

    for node in [holder, third] {
        std::fs::remove_dir_all(cluster.data(node))?;
        cluster.restart(node).await?;
    }
    ledger.verify_healed(&cluster, third).await?;
    cluster.kill(survivor)?;
    ledger.write(&cluster, third, 1).await?;
    ledger.verify(&cluster, holder).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_survivor_is_recovered_once_the_loss_is_accepted() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "2"]).await?;
    cluster.join(1).await?;
    cluster.join(1).await?;
    cluster.settle().await?;
    let mut ledger = Ledger::create(&cluster, 1).await?;
    ledger.verify_healed(&cluster, 2).await?;
    (1..=3).try_for_each(|node| cluster.kill(node))?;
    for (node, file) in [(2, "SYNCED"), (3, "db/CURRENT")] {
        let data = cluster.data(node);
        std::fs::remove_file(data.join(file))?;
        let said = offline("recover", &data).err().context("it is recovered")?.to_string();
        ensure!(said.contains(file), "{said}");
        let offer = said.split('`').nth(1).context("a command is offered")?;
        let words: Vec<&str> = offer.split(' ').skip(1).take(2).collect();
        offline(&words.join(" "), &data)?;
        tests::check(&data)?;
        cluster.set_options(node, &[]);
        cluster.restart(node).await?;
        ledger.verify(&cluster, node).await?;
        if node == 3 {
            ledger.write(&cluster, node, 1).await?;
        }
        cluster.stop(node).await?;
    }
    cluster.finish().await
}

/// The survivor holds prepared transactions of a dead coordinator, and entries that it never saw committed.
#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_of_a_crash_under_load_resolves_its_transactions() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "3"]).await?;
    cluster.join(1).await?;
    cluster.join(1).await?;
    cluster.settle().await?;
    let mut ledger = Ledger::create(&cluster, 1).await?;
    let client = cluster.connect(1).await?;
    client.batch_execute("CREATE TABLE busy (n int)").await?;
    cluster.compare_replicas().await?;
    let (committed, mut commits) = tokio::sync::mpsc::unbounded_channel();
    for _ in 0..4 {
        let (client, committed) = (cluster.connect(1).await?, committed.clone());
        tokio::spawn(async move {
            while !client.is_closed() {
                let inserted = client
                    .batch_execute("INSERT INTO busy SELECT generate_series(1, 10)")
                    .await;
                let _ = inserted.map(|()| committed.send(()));
            }
        });
    }
    for _ in 0..20 {
        tokio::time::timeout(tests::PATIENCE, commits.recv()).await?;
    }
    for node in [2, 1, 3] {
        cluster.kill(node)?;
    }
    offline("recover", &cluster.data(2))?;
    cluster.restart(2).await?;
    // This would wait for the locks of a transaction that is still prepared.
    cluster.connect(2).await?.batch_execute("TRUNCATE busy").await?;
    ledger.write(&cluster, 2, 1).await?;
    ledger.verify(&cluster, 2).await?;
    cluster.stop(2).await?;
    tests::check(&cluster.data(2))?;
    cluster.finish().await
}
