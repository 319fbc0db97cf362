//! Growth: a cluster of three with some data grows to five and shrinks to three again under load, and its clients see nothing
//! worse than an error they may retry. Each time little more moves than has to. Prints throughput and times of each phase.
//! `CAMBIUM_GROWTH_COMMITS` is the number of commits at each size in the long form.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use checkers::lists::Outcome;
use tests::cluster::{Cluster, PATIENCE, SHORT_LOG};
use tests::workload::{self, Cargo, Clients, Event, Load};

/// What two nodes of five hold.
const SHARE: f64 = 0.4;
/// How much more than its share may move.
const SLACK: f64 = 1.35;
/// Rows of 4 kB in one transaction.
const ROWS_AT_ONCE: usize = 500;

async fn fill(cluster: &Cluster, rows: usize) -> Result<()> {
    let client = cluster.connect(1).await?;
    let cargo = Cargo::prepare(&client).await?;
    for from in (0..rows).step_by(ROWS_AT_ONCE) {
        cargo.load(&client, from..from + ROWS_AT_ONCE).await?;
    }
    Ok(())
}

/// Which node has a replica of which shard.
async fn placement(cluster: &Cluster) -> Result<BTreeSet<(u64, u64)>> {
    let asked = cluster.running()[0];
    let (_, shards) = cluster.get(asked, "/admin/shards").await?;
    let mut placed = BTreeSet::new();
    for shard in shards.as_array().context("shards")? {
        // The meta group is on every node.
        let number = shard["shard"].as_u64().context("a number")?;
        let voters = shard["voters"].as_array().context("voters")?;
        placed.extend(
            voters
                .iter()
                .filter_map(|node| Some((number, node.as_u64()?)))
                .filter(|_| number > 0),
        );
    }
    Ok(placed)
}

/// Waits until all nodes have their share of the replicas. Which node has which then.
async fn spread(cluster: &Cluster) -> Result<BTreeSet<(u64, u64)>> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        cluster.settle().await?;
        let placed = placement(cluster).await?;
        let nodes = cluster.running();
        let load = |node: usize| placed.iter().filter(|(_, holder)| *holder == node as u64).count();
        if nodes.iter().all(|node| load(*node) >= placed.len() / nodes.len()) {
            return Ok(placed);
        }
        ensure!(Instant::now() < deadline, "nodes have too little: {placed:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// A line of the table: what clients did between two moments.
fn line(name: &str, events: &[Event], clients: usize, (from, to): (u64, u64), moved: &str) {
    let in_phase = events
        .iter()
        .filter(|event| event.client < clients && (from..to).contains(&event.ended));
    let (mut times, mut failed) = (Vec::new(), 0);
    for event in in_phase {
        match event.outcome {
            Outcome::Committed => times.push(Duration::from_nanos(event.ended - event.began)),
            Outcome::Aborted | Outcome::Unknown => failed += 1,
        }
    }
    times.sort_unstable();
    let of_hundred = |part: usize| times.get(times.len() * part / 100).copied().unwrap_or_default();
    let seconds = Duration::from_nanos(to - from).as_secs_f64();
    println!(
        "| {name} | {seconds:.0} s | {:.0} /s | {:.1} ms | {:.1} ms | {failed} | {moved} |",
        times.len() as f64 / seconds,
        of_hundred(50).as_secs_f64() * 1000.0,
        of_hundred(99).as_secs_f64() * 1000.0,
    );
}

/// The rows are several times what a log keeps, so new replicas start from snapshots.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_grows_and_shrinks_under_load() -> Result<()> {
    grow_and_shrink(1000, 30, Clients::paced()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "long: make soak"]
async fn long_growth_with_100_megabytes() -> Result<()> {
    grow_and_shrink(25_000, tests::amount("CAMBIUM_GROWTH_COMMITS", 3000), Clients::busy()).await
}

/// Goes from three nodes to five and back with so many rows, and stays at each size for so many commits.
async fn grow_and_shrink(rows: usize, commits: usize, clients: Clients) -> Result<()> {
    let mut cluster = Cluster::alone(&SHORT_LOG).await?;
    for _ in 0..2 {
        cluster.join(1).await?;
    }
    cluster.settle().await?;
    fill(&cluster, rows).await?;
    let first = cluster.running()[0];
    let load = Load::on(&cluster, clients).await?;
    let history = load.history.clone();
    let mut phases = vec![("3 nodes", history.now(), String::new())];
    history.await_commits(commits).await?;

    let before = placement(&cluster).await?;
    phases.push(("3 → 5", history.now(), String::new()));
    for _ in 0..2 {
        cluster.join(first).await?;
        load.endpoints.follow(&cluster, &[]);
    }
    let grown = spread(&cluster).await?;
    let moved_out = grown.difference(&before).count() as f64 / grown.len() as f64;
    phases[1].2 = format!("{moved_out:.2}, its share is {SHARE:.2}");
    phases.push(("5 nodes", history.now(), String::new()));
    history.await_commits(commits).await?;

    phases.push(("5 → 3", history.now(), String::new()));
    let leaving = [2, 3];
    for node in leaving {
        let (status, answer) = cluster
            .ask(first, "DELETE", &format!("/admin/nodes/{node}"), "")
            .await?;
        ensure!(status == 200, "node {node} is not decommissioned: {status} {answer}");
    }
    let deadline = Instant::now() + PATIENCE;
    for node in leaving {
        while cluster.get(first, &format!("/admin/nodes/{node}")).await?.1["state"] != "decommissioned" {
            ensure!(Instant::now() < deadline, "node {node} does not get away");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    load.endpoints.follow(&cluster, &leaving);
    for node in leaving {
        cluster.wait(node).await?;
    }
    let shrunk = spread(&cluster).await?;
    let moved_back = shrunk.difference(&grown).count() as f64 / shrunk.len() as f64;
    phases[3].2 = format!("{moved_back:.2}, its share is {SHARE:.2}");
    phases.push(("3 nodes", history.now(), String::new()));
    history.await_commits(commits).await?;
    let end = history.now();
    load.stop().await?;
    workload::judge(&cluster.connect(first).await?, &history).await?;

    println!("| phase | time | transactions | p50 | p99 | not committed | moved |\n|---|---:|---:|---:|---:|---:|---|");
    let events = history.events();
    for (place, (name, from, moved)) in phases.iter().enumerate() {
        let to = phases.get(place + 1).map_or(end, |(_, next, _)| *next);
        line(name, &events, clients.count, (*from, to), moved);
    }
    println!("{:?}", history.errors());
    let worse = history.worse_errors();
    ensure!(worse.is_empty(), "clients saw {worse:?}");
    let near = SHARE / SLACK..=SHARE * SLACK;
    ensure!(
        near.contains(&moved_out) && near.contains(&moved_back),
        "{moved_out:.2} of the replicas moved to two new nodes of five, and {moved_back:.2} when two of them left"
    );
    cluster.finish().await
}
