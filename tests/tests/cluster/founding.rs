//! A node that has lost its disk does not found a second cluster.

use std::process::Command;

use anyhow::{Result, ensure};
use tests::binary;
use tests::cluster::Cluster;

use crate::ledger::{Ledger, offline, page_where, with_one_command_line};

#[tokio::test(flavor = "multi_thread")]
async fn one_command_line_is_safe_for_every_node() -> Result<()> {
    let mut cluster = with_one_command_line("1")?;
    // In any order: a node without a cluster waits for one.
    cluster.spawn(2)?;
    cluster.log_says(2, &["does not answer yet"]).await?;
    ensure!(cluster.get(2, "/ready").await?.0 == 503);
    offline("init", &cluster.data(1))?;
    cluster.restart(1).await?;
    cluster.ready(2).await?;
    cluster.restart(3).await?;
    cluster.settle().await?;
    let ledger = Ledger::create(&cluster, 1).await?;

    cluster.kill(1)?;
    let again = offline("init", &cluster.data(1));
    ensure!(again.is_err_and(|error| error.to_string().contains("is already node 1")));
    std::fs::remove_dir_all(cluster.data(1))?;
    cluster.restart(1).await?;
    let client = cluster.connect(1).await?;
    client.batch_execute("SELECT FROM ledger LIMIT 0").await?;
    page_where(&cluster, 2, "/admin/nodes/1", |node| node["state"] == "decommissioned").await?;
    ledger.verify_healed(&cluster, 1).await?;

    // A script that replaces a node still ends with this command.
    let http = format!("127.0.0.1:{}", cluster.http_port(2));
    let mut decommission = Command::new(binary()?);
    let told = decommission
        .args(["node", "decommission", "1", "--http", &http])
        .output()?;
    ensure!(told.status.success(), "{told:?}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_first_node_without_join_returns_to_the_cluster_that_calls_it() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "1"]).await?;
    cluster.join(1).await?;
    cluster.join(1).await?;
    cluster.settle().await?;
    let ledger = Ledger::create(&cluster, 1).await?;
    cluster.kill(1)?;
    std::fs::remove_dir_all(cluster.data(1))?;
    cluster.spawn(1)?;
    page_where(&cluster, 2, "/admin/nodes/1", |node| node["state"] == "decommissioned").await?;
    ledger.verify_healed(&cluster, 1).await?;
    cluster.finish().await
}
