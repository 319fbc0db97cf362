//! Raft and the health pages go on while sessions or the disk stand still, and their timers are options.

use anyhow::Result;
use tests::cluster::Cluster;

use super::{Stalls, metric, total, until};

/// Three nodes with different timers. The first elects after 3.5 to 4 s of silence, the others a little later: longer than a
/// busy test machine pauses a process.
const TIMERS: [[&str; 3]; 3] = [
    ["250", "1500", "2000"],
    ["200", "1500", "2200"],
    ["250", "1600", "2400"],
];

/// Messages after which a silent leader would long have been replaced: two groups, with ten heartbeats a second each at most,
/// their answers, and gossip, for more than six seconds.
const MESSAGES: u64 = 450;

/// Campaigns of all nodes, for whatever reason. Each new term begins with one.
async fn campaigns(cluster: &Cluster) -> Result<u64> {
    Ok(total(cluster, "elections_total").await? + total(cluster, "leader_transfers_total").await?)
}

/// Waits while the nodes exchange heartbeats, and are healthy.
async fn await_heartbeats(cluster: &Cluster) -> Result<()> {
    let before = total(cluster, "messages_sent_total").await?;
    until("the nodes have exchanged heartbeats", async || {
        for node in cluster.running() {
            assert_eq!(cluster.get(node, "/health").await?.0, 200);
        }
        tokio::time::sleep(std::time::Duration::from_millis(400)).await;
        Ok(total(cluster, "messages_sent_total").await? >= before + MESSAGES)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn leaders_stay_while_session_threads_and_the_log_are_blocked() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    let Some(stalls) = Stalls::new(&cluster) else {
        return Ok(());
    };
    for [heartbeat, min, max] in TIMERS {
        let config = cluster.directory().join(format!("{max}.conf"));
        let text = format!("heartbeat_ms = {heartbeat}\nelection_timeout_min_ms = {min}\n");
        std::fs::write(&config, text)?;
        let config = config.to_string_lossy();
        let options = ["--shards", "1", "--config", &config, "--election-timeout-max-ms", max];
        stalls.start_node(&mut cluster, &options).await?;
    }
    cluster.settle().await?;
    let client = cluster.connect(1).await?;
    client.batch_execute("CREATE TABLE t (id int PRIMARY KEY)").await?;
    let before = campaigns(&cluster).await?;

    // A commit waits for the disks of all nodes, and then every session thread is blocked as well.
    stalls.begin(".log")?;
    let inserting = tokio::spawn(async move { client.batch_execute("INSERT INTO t VALUES (1)").await });
    stalls.blocked(".log").await?;
    stalls.begin("session")?;
    stalls.blocked("session").await?;
    for node in cluster.running() {
        let is_overloaded = async || Ok(cluster.get(node, "/ready").await?.1["overloaded"] == true);
        until("the node says that it is overloaded", is_overloaded).await?;
    }
    await_heartbeats(&cluster).await?;
    assert_eq!(campaigns(&cluster).await?, before);
    stalls.end(".log")?;
    stalls.end("session")?;
    // It may have given up meanwhile.
    let _ = inserting.await?;
    let client = cluster.connect(2).await?;
    client.batch_execute("INSERT INTO t VALUES (2)").await?;

    // A leader that is really gone is replaced, and that is counted as an election.
    let (_, overview) = cluster.get(1, "/admin/cluster").await?;
    let leader = (1..=3).find(|node| overview["shards"][0]["leader"] == *node as u64);
    let leader = leader.expect("the meta group has a leader");
    let own = metric(&cluster, leader, "elections_total").await?.unwrap_or(0);
    let others = total(&cluster, "elections_total").await? - own;
    cluster.kill(leader)?;
    until("an election", async || {
        Ok(total(&cluster, "elections_total").await? > others)
    })
    .await?;
    for node in cluster.running() {
        cluster.ready(node).await?;
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn timers_that_would_endanger_a_lease_are_refused() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    for (option, value, reason) in [
        ("--election-timeout-max-ms", "799", "which leases rely on"),
        ("--election-timeout-max-ms", "60001", "greatest election timeout"),
        ("--election-timeout-min-ms", "800", "least election timeout"),
        ("--election-timeout-min-ms", "299", "least election timeout"),
        ("--heartbeat-ms", "0", "heartbeat interval"),
        ("--heartbeat-ms", "251", "heartbeat interval"),
        ("--max-long-statements", "0", "--max-long-statements"),
    ] {
        let node = cluster.add(&[option, value])?;
        let said = cluster.refused(node).await?;
        assert!(said.contains(reason) && said.contains(value), "{said}");
        assert!(!cluster.data(node).exists());
    }
    cluster.finish().await
}
