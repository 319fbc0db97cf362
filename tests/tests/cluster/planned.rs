//! What the cluster does on purpose (balancing, moves, splits, decommissioning) waits for transactions and aborts none.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use anyhow::{Context, Result, ensure};
use futures::SinkExt;
use serde_json::Value;
use tests::cluster::Cluster;
use tokio_postgres::Client;

use crate::ledger::{eventually, page_where};

/// Runs a scenario on a new node with so many shards. An overloaded machine can cost a leader its lease or its
/// term, which does abort transactions: a run that fails after that is repeated.
async fn without_elections(shards: &str, scenario: impl AsyncFn(&mut Cluster) -> Result<()>) -> Result<()> {
    let mut runs_left = 3;
    loop {
        let mut cluster = Cluster::alone(&["--shards", shards]).await?;
        let Err(error) = scenario(&mut cluster).await else {
            return cluster.finish().await;
        };
        let had_election = is_logged(&cluster, "leads no more") || is_logged(&cluster, "a proposal was lost");
        runs_left -= 1;
        if !had_election || runs_left == 0 {
            return Err(error);
        }
        eprintln!("repeated after an election: {error:#}");
    }
}

fn is_logged(cluster: &Cluster, words: &str) -> bool {
    (1..=3).any(|node| std::fs::read_to_string(cluster.log(node)).is_ok_and(|log| log.contains(words)))
}

async fn number(client: &Client, query: &str) -> Result<i64> {
    Ok(client.query_one(query, &[]).await?.get(0))
}

/// A session that has run some statements, and its process id.
async fn open(cluster: &Cluster, node: usize, statements: &str) -> Result<(Client, i64)> {
    let client = cluster.connect(node).await?;
    let process = number(&client, "SELECT pg_backend_pid()::bigint").await?;
    client.batch_execute(statements).await?;
    Ok((client, process))
}

/// Waits until `cambium.shards` says that a change waits for the transaction of a process.
async fn waits_for(observer: &Client, process: i64) -> Result<()> {
    let query = format!("SELECT count(*) FROM cambium.shards WHERE waiting_for ~ 'of process {process}($|,| )'");
    eventually(async || {
        ensure!(
            number(observer, &query).await? > 0,
            "nothing waits for process {process}"
        );
        Ok(())
    })
    .await
}

/// Drains the leader of a shard. Returns that node.
async fn drain_leader(observer: &Client, shard: u32) -> Result<i64> {
    let query = format!("SELECT leader FROM cambium.shards WHERE shard_id = {shard} AND leader IS NOT NULL");
    let leader = eventually(async || number(observer, &query).await).await?;
    observer.execute("SELECT cambium.drain_node($1)", &[&leader]).await?;
    Ok(leader)
}

/// Waits until a drained node leads nothing, and activates it.
async fn finish_drain(cluster: &Cluster, observer: &Client, node: i64) -> Result<()> {
    let is_elsewhere = |shard: &Value| !shard["leader"].is_null() && shard["leader"] != node;
    let is_drained = |shards: &Value| shards.as_array().is_some_and(|shards| shards.iter().all(is_elsewhere));
    page_where(cluster, 1, "/admin/shards", is_drained).await?;
    observer.execute("SELECT cambium.activate_node($1)", &[&node]).await?;
    cluster.settle().await
}

const TABLES: &str = "CREATE TABLE item (id int PRIMARY KEY, doc jsonb NOT NULL);
     INSERT INTO item SELECT i, '{\"n\": 0}' FROM generate_series(1, 200) AS g(i);
     CREATE TABLE keyless AS SELECT id FROM item;
     CREATE TABLE bulk (id int, filler text)";

#[tokio::test(flavor = "multi_thread")]
async fn open_transactions_outlive_growth_transfers_and_splits() -> Result<()> {
    without_elections("2", async |cluster| {
        let (observer, _) = open(cluster, 1, TABLES).await?;
        // These hold no lock of a shard, so every change below completes while they are open.
        let reading = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_advisory_xact_lock(17);
             DECLARE c CURSOR FOR SELECT id FROM item WHERE doc = '{\"n\": 0}'; FETCH 10 FROM c";
        let (reader, _) = open(cluster, 1, reading).await?;

        let (writer, process) = open(cluster, 1, "BEGIN; UPDATE item SET doc['new'] = '1'").await?;
        cluster.join(1).await?;
        cluster.join(1).await?;
        waits_for(&cluster.connect(3).await?, process).await?;
        writer.batch_execute("UPDATE item SET doc['n'] = '1'; COMMIT").await?;
        cluster.settle().await?;

        copy_outlives_a_transfer(cluster, &observer).await?;
        let serializable = "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM item";
        let ddl = "BEGIN; ALTER TABLE keyless ADD PRIMARY KEY (id); CREATE INDEX ON item ((doc->>'n'))";
        for (node, shard, statements) in [(3, 1, serializable), (2, 0, ddl)] {
            let (client, process) = open(cluster, node, statements).await?;
            let leader = drain_leader(&observer, shard).await?;
            waits_for(&observer, process).await?;
            client.batch_execute("COMMIT").await.context(statements)?;
            finish_drain(cluster, &observer, leader).await?;
        }

        let (locker, process) = open(cluster, 3, "BEGIN; SELECT id FROM item FOR UPDATE").await?;
        observer.batch_execute("SELECT cambium.split_shard(1)").await?;
        waits_for(&observer, process).await?;
        ensure!(is_logged(cluster, "a split waits for transaction"));
        locker.batch_execute("UPDATE item SET doc['n'] = '2'; COMMIT").await?;
        page_where(cluster, 1, "/admin/shards/1", |shard| shard["split_into"][0].is_u64()).await?;
        cluster.settle().await?;

        ensure!(reader.query("FETCH ALL FROM c", &[]).await?.len() == 190);
        ensure!(number(&reader, "SELECT sum((doc->>'n')::int) FROM item").await? == 0);
        ensure!(number(&observer, "SELECT pg_try_advisory_lock(17)::int::bigint").await? == 0);
        reader.batch_execute("COMMIT").await?;
        ensure!(number(&observer, "SELECT sum((doc->>'n')::int) FROM item").await? == 400);
        ensure!(number(&observer, "SELECT count(*) FROM bulk").await? == BULK_ROWS);
        ensure!(number(&observer, "SELECT count(waiting_for) FROM cambium.shards").await? == 0);
        Ok(())
    })
    .await
}

/// With 10 kB each, they are too many to travel with the commit, and are staged.
const BULK_ROWS: i64 = 1000;

async fn copy_outlives_a_transfer(cluster: &Cluster, observer: &Client) -> Result<()> {
    let (client, process) = open(cluster, 2, "BEGIN; TRUNCATE bulk").await?;
    let mut sink = std::pin::pin!(client.copy_in("COPY bulk FROM STDIN").await?);
    let line = |id: i64| bytes::Bytes::from(format!("{id}\t{}\n", "x".repeat(10_000)));
    for id in 0..BULK_ROWS / 2 {
        sink.send(line(id)).await?;
    }
    let leader = drain_leader(observer, 1).await?;
    waits_for(observer, process).await?;
    for id in BULK_ROWS / 2..BULK_ROWS {
        sink.send(line(id)).await?;
    }
    sink.finish().await?;
    client.batch_execute("COMMIT").await?;
    finish_drain(cluster, observer, leader).await
}

/// A lone replica has nobody to transfer its leadership to: it is removed while it leads.
#[tokio::test(flavor = "multi_thread")]
async fn a_decommissioned_node_waits_for_the_transactions_of_its_shards_and_of_its_sessions() -> Result<()> {
    without_elections("2", async |cluster| {
        let (observer, _) = open(cluster, 1, TABLES).await?;
        cluster.join(1).await?;
        observer.batch_execute("SELECT cambium.set_replicas(1)").await?;
        let is_on_second = |shard: &Value| shard["leader"] == 2;
        let has_moved = |shards: &Value| shards.as_array().is_some_and(|shards| shards.iter().any(is_on_second));
        page_where(cluster, 1, "/admin/shards", has_moved).await?;
        let (guest, _) = open(
            cluster,
            2,
            "BEGIN; DECLARE c CURSOR FOR SELECT id FROM item; FETCH 10 FROM c",
        )
        .await?;
        let (writer, process) = open(cluster, 1, "BEGIN; UPDATE item SET doc['n'] = '1'").await?;
        observer.batch_execute("SELECT cambium.decommission_node(2)").await?;
        waits_for(&observer, process).await?;
        writer.batch_execute("COMMIT").await?;
        cluster.log_says(2, &["waits for open transactions"]).await?;
        ensure!(guest.query("FETCH ALL FROM c", &[]).await?.len() == 190);
        guest
            .batch_execute("INSERT INTO item VALUES (0, '{\"n\": 1}'); COMMIT")
            .await?;
        cluster.wait(2).await?;
        ensure!(number(&observer, "SELECT sum((doc->>'n')::int) FROM item").await? == 201);
        Ok(())
    })
    .await
}

/// Commits transactions that span shards and contend for rows, until told to stop. Any error ends it.
async fn work(client: Client, next: Arc<AtomicU64>, stop: Arc<AtomicBool>) -> Result<()> {
    while !stop.load(Ordering::Relaxed) {
        let turn = next.fetch_add(1, Ordering::Relaxed);
        // In the order of their keys, so that they cannot deadlock.
        let (first, second, path) = (1 + turn * 7 % 100, 101 + turn % 2, turn % 200);
        let statements = format!(
            "BEGIN;
             UPDATE item SET doc['p{path}'] = '1' WHERE id = {first};
             SELECT pg_sleep(0.1);
             UPDATE item SET doc = jsonb_build_object('n', (doc->>'n')::int + 1) WHERE id = {second};
             INSERT INTO bulk VALUES (nextval('turns'), '');
             SELECT count(*) FROM item WHERE id < 20;
             COMMIT"
        );
        client.batch_execute(&statements).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn overlapping_transactions_neither_fail_nor_starve_growth_and_splits() -> Result<()> {
    without_elections("2", async |cluster| {
        let (observer, _) = open(cluster, 1, &format!("{TABLES}; CREATE SEQUENCE turns")).await?;
        let (next, stop) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
        let mut workers = Vec::new();
        for node in [1, 1, 2, 3] {
            if node > 1 {
                cluster.join(1).await?;
            }
            workers.push(tokio::spawn(work(
                cluster.connect(node).await?,
                next.clone(),
                stop.clone(),
            )));
        }
        cluster.settle().await?;
        observer
            .batch_execute("SELECT cambium.split_shard(1), cambium.split_shard(2)")
            .await?;
        cluster.settle().await?;
        let leader = drain_leader(&observer, 0).await?;
        finish_drain(cluster, &observer, leader).await?;
        stop.store(true, Ordering::Relaxed);
        for worker in workers {
            worker.await??;
        }
        let count = i64::try_from(next.load(Ordering::Relaxed))?;
        ensure!(number(&observer, "SELECT count(split_into) FROM cambium.shards").await? == 2);
        ensure!(number(&observer, "SELECT count(DISTINCT id) FROM bulk").await? == count);
        ensure!(number(&observer, "SELECT sum((doc->>'n')::int) FROM item").await? == count);
        Ok(())
    })
    .await
}
