//! Three real processes: a node with data grows to a cluster, every node serves everything, and one may die.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use tests::cluster::{Cluster, PATIENCE, read_past};
use tests::wires::{Link, Wires};
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

const ROWS: i64 = 500;

async fn number(client: &Client, query: &str) -> Result<i64> {
    Ok(client.query_one(query, &[]).await?.get(0))
}

/// Runs statements that may be told to run again: leaders have just changed.
async fn run(client: &Client, statements: &str) -> Result<()> {
    loop {
        match client.batch_execute(statements).await {
            Err(error) if error.code() == Some(&SqlState::T_R_SERIALIZATION_FAILURE) => {
                client.batch_execute("ROLLBACK").await?;
            }
            result => return Ok(result?),
        }
    }
}

/// Nodes that lead shards of user tables.
async fn leaders(client: &Client) -> Result<BTreeSet<i64>> {
    let rows = client
        .query(
            "SELECT leader FROM cambium.shards WHERE shard_id > 0 AND leader IS NOT NULL",
            &[],
        )
        .await?;
    Ok(rows.iter().map(|row| row.get(0)).collect())
}

/// How many rows of a table are on each shard that has some, and how many each node leads. Whoever locks them all sees where
/// they are.
async fn rows_by_place(client: &Client, table: &str) -> Result<(BTreeMap<i64, i64>, BTreeMap<i64, i64>)> {
    run(client, &format!("BEGIN; SELECT id FROM {table} FOR UPDATE")).await?;
    let locked = "SELECT shard::bigint, count(DISTINCT path) FROM pg_locks WHERE locktype = 'tuple' GROUP BY shard";
    let locked = client.query(locked, &[]).await?;
    let by_shard: BTreeMap<i64, i64> = locked.iter().map(|row| (row.get(0), row.get(1))).collect();
    client.batch_execute("ROLLBACK").await?;
    let mut by_node = BTreeMap::new();
    let leaders = "SELECT shard_id, leader FROM cambium.shards WHERE leader IS NOT NULL";
    for row in client.query(leaders, &[]).await? {
        let (shard, leader): (i64, i64) = (row.get(0), row.get(1));
        *by_node.entry(leader).or_default() += by_shard.get(&shard).copied().unwrap_or_default();
    }
    Ok((by_shard, by_node))
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_with_data_grows_to_three_which_all_serve_it() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "6"]).await?;
    let first = cluster.connect(1).await?;
    let statements = format!(
        "CREATE TABLE item (id bigint PRIMARY KEY, doc jsonb NOT NULL);
         INSERT INTO item SELECT i, jsonb_build_object('n', i) FROM generate_series(1, {ROWS}) AS g(i)"
    );
    first.batch_execute(&statements).await?;
    let sum = "SELECT sum((doc->>'n')::bigint)::bigint FROM item";
    let expected = ROWS * (ROWS + 1) / 2;

    // A client of a new node sees at once what is there.
    for number_of_node in [2, 3] {
        let node = cluster.join(1).await?;
        ensure!(node == number_of_node, "{node}");
        let client = cluster.connect(node).await?;
        ensure!(number(&client, sum).await? == expected, "the rows, read on node {node}");
    }
    cluster.settle().await?;
    let (second, third) = (cluster.connect(2).await?, cluster.connect(3).await?);
    let clients = [&first, &second, &third];
    ensure!(
        leaders(&second).await? == BTreeSet::from([1, 2, 3]),
        "every node leads shards"
    );
    let (by_shard, by_node) = rows_by_place(&second, "item").await?;
    for (places, count) in [(&by_shard, 6), (&by_node, 3)] {
        let share = ROWS / count;
        let is_even = places.len() as i64 == count && places.values().all(|rows| (share / 2..share * 2).contains(rows));
        ensure!(
            is_even && places.values().sum::<i64>() == ROWS,
            "rows by shard {by_shard:?}, by node {by_node:?}"
        );
    }
    for client in clients {
        ensure!(number(client, sum).await? == expected);
    }

    // A table made on one node; rows written on each, read on each.
    run(&second, "CREATE TABLE visit (id bigint PRIMARY KEY, node int NOT NULL)").await?;
    for (at, client) in clients.iter().enumerate() {
        let statement = format!("INSERT INTO visit SELECT i * 3 + {at}, {at} FROM generate_series(1, 40) AS g(i)");
        run(client, &statement).await?;
        for reader in clients {
            let read = number(reader, "SELECT count(*) FROM visit").await?;
            ensure!(read == 40 * (at as i64 + 1), "{read} rows after node {} wrote", at + 1);
        }
    }

    // One transaction over shards that all three lead: all or nothing, for every reader.
    run(&third, "BEGIN; UPDATE visit SET node = 7").await?;
    ensure!(number(&first, "SELECT count(*) FROM visit WHERE node = 7").await? == 0);
    third.batch_execute("COMMIT").await?;
    for reader in clients {
        ensure!(number(reader, "SELECT count(*) FROM visit WHERE node = 7").await? == 120);
    }

    // Two of three go on; the third comes back from its directory, without being told whom to join.
    cluster.kill(3)?;
    let until_led = async {
        while leaders(&first).await?.contains(&3) {}
        anyhow::Ok(())
    };
    tokio::time::timeout(PATIENCE, until_led).await??;
    run(&first, "UPDATE visit SET node = 8").await?;
    cluster.restart(3).await?;
    let third = cluster.connect(3).await?;
    ensure!(number(&third, "SELECT count(*) FROM visit WHERE node = 8").await? == 120);
    cluster.settle().await?;
    run(&third, "INSERT INTO visit VALUES (0, 0)").await?;
    ensure!(number(&second, "SELECT count(*) FROM visit").await? == 121);
    cluster.finish().await
}

/// Of so many documents that each node leads the shards of some.
#[tokio::test(flavor = "multi_thread")]
async fn paths_of_one_document_are_changed_through_two_nodes_at_once() -> Result<()> {
    let cluster = Cluster::start(3).await?;
    let (first, second, third) = (
        cluster.connect(1).await?,
        cluster.connect(2).await?,
        cluster.connect(3).await?,
    );
    run(&first, "CREATE TABLE cart (id int PRIMARY KEY, doc jsonb NOT NULL)").await?;
    let fill = r#"INSERT INTO cart SELECT i, '{"a": 0, "b": 0}' FROM generate_series(1, 12) AS g(i)"#;
    run(&first, fill).await?;
    let change = |path: &str, value: i32| {
        let change = |id| format!("; UPDATE cart SET doc['{path}'] = '{value}' WHERE id = {id}");
        format!("BEGIN{}", (1..=12).map(change).collect::<String>())
    };
    run(&first, &change("a", 1)).await?;
    tokio::time::timeout(PATIENCE, run(&second, &change("b", 2))).await??;

    // The same path waits for the first transaction, wherever it is asked for.
    let same = tokio::spawn(async move {
        let add = "UPDATE cart SET doc['a'] = to_jsonb((doc->>'a')::int + 10) WHERE id = 7";
        third.batch_execute(add).await
    });
    let waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted AND path = 'cart/7/doc/a'";
    let until_it_waits = async {
        while number(&second, waiting).await? == 0 {}
        anyhow::Ok(())
    };
    tokio::time::timeout(PATIENCE, until_it_waits).await??;
    second.batch_execute("COMMIT").await?;
    ensure!(!same.is_finished(), "it does not wait for the other path");
    first.batch_execute("COMMIT").await?;
    tokio::time::timeout(PATIENCE, same).await???;
    for (document, count) in [(r#"{"a": 1, "b": 2}"#, 11), (r#"{"a": 11, "b": 2}"#, 1)] {
        let alike = format!("SELECT count(*) FROM cart WHERE doc = '{document}'");
        ensure!(number(&second, &alike).await? == count, "{document}");
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_node_answers_who_is_content_with_old_rows() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let client = cluster.connect(3).await?;
    run(&client, "CREATE TABLE visit (id bigint PRIMARY KEY, node int NOT NULL)").await?;
    run(
        &client,
        "INSERT INTO visit SELECT i, i % 3 FROM generate_series(1, 300) AS g(i)",
    )
    .await?;
    let count = "SELECT count(*) FROM visit WHERE node = 1";
    read_past(&client).await?;
    ensure!(number(&client, count).await? == 100);
    cluster.kill(1)?;
    cluster.kill(2)?;
    // Whoever was there, and whoever comes now.
    let later = cluster.connect(3).await?;
    read_past(&later).await?;
    for client in [&client, &later] {
        ensure!(number(client, count).await? == 100);
        ensure!(number(client, "SELECT node::bigint FROM visit WHERE id = 4").await? == 1);
    }
    cluster.spawn(1)?;
    cluster.spawn(2)?;
    cluster.ready(1).await?;
    cluster.ready(2).await?;
    run(&later, "UPDATE visit SET node = 1").await?;
    ensure!(
        number(&later, count).await? == 300,
        "a session sees what it has written"
    );
    cluster.finish().await
}

/// Three nodes whose links can be slowed down.
async fn three_over_wires() -> Result<(Cluster, Wires)> {
    let (mut cluster, wires) = (Cluster::empty()?, Wires::default());
    for _ in 0..3 {
        cluster.join_over(&wires).await?;
    }
    cluster.settle().await?;
    Ok((cluster, wires))
}

/// A commit over several shards is answered when it is decided, and a shard that took part may hear of that later. Statements
/// that find their row by its key may not miss it there.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_shows_where_its_decision_is_late() -> Result<()> {
    let (cluster, wires) = three_over_wires().await?;
    let client = cluster.connect(1).await?;
    run(&client, "CREATE TABLE t (id int PRIMARY KEY, n int)").await?;
    for link in [(2, 3), (3, 2)] {
        wires.set(link.0, link.1, Link::Slow(Duration::from_millis(150)));
    }
    let mut missed = Vec::new();
    for id in (0..60).step_by(2) {
        let both = [id, id + 1];
        run(&client, &format!("INSERT INTO t VALUES ({id}, 0), ({id} + 1, 0)")).await?;
        for id in both {
            if client
                .execute(&format!("UPDATE t SET n = n + 1 WHERE id = {id}"), &[])
                .await?
                != 1
            {
                missed.push(format!("row {id} is not found"));
            }
        }
        run(
            &client,
            &format!("UPDATE t SET n = 7 WHERE id BETWEEN {id} AND {id} + 1"),
        )
        .await?;
        for id in both {
            let delete = format!("DELETE FROM t WHERE id = {id} AND n = 7");
            if client.execute(&delete, &[]).await? != 1 {
                missed.push(format!("row {id} is found as it was"));
            }
        }
    }
    ensure!(missed.is_empty(), "{missed:?}");
    cluster.finish().await
}

/// Shards remember by their numbers what became of transactions: one with an old number would be refused, or worse.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_starts_again_and_again_gives_no_number_twice() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let mut last = 0;
    for _ in 0..4 {
        let client = cluster.connect(3).await?;
        for _ in 0..50 {
            let id = number(&client, "SELECT txid_current()").await?;
            ensure!(id > last, "{id} after {last}");
            last = id;
        }
        cluster.kill(3)?;
        cluster.restart(3).await?;
    }
    cluster.finish().await
}

/// Seconds that commits have been in a phase, as a node tells.
async fn spent(cluster: &Cluster, node: usize, phase: &str) -> Result<f64> {
    let (_, metrics) = cluster.page(node, "GET", "/metrics", "").await?;
    let phase = format!("phase=\"{phase}\"");
    let of_phase = |line: &&str| line.starts_with("cambium_commit_seconds_sum") && line.contains(&phase);
    let sum = |line: &str| line.rsplit(' ').next()?.parse::<f64>().ok();
    Ok(metrics.lines().filter(of_phase).filter_map(sum).sum())
}

/// Only the way to a shard is slow where a row is locked and not written. Who decides does not wait for that one.
#[tokio::test(flavor = "multi_thread")]
async fn each_phase_of_a_commit_is_measured_for_itself() -> Result<()> {
    // Where each is measured: on the client's node, and at the leader of a shard that did not decide.
    const PHASES: [(&str, usize); 5] = [
        ("prepare", 1),
        ("draw", 1),
        ("confirm", 1),
        ("decide", 1),
        ("finish", 2),
    ];
    let (cluster, wires) = three_over_wires().await?;
    let client = cluster.connect(1).await?;
    run(&client, "CREATE TABLE t (id int PRIMARY KEY, n int)").await?;
    run(&client, "INSERT INTO t SELECT i, 0 FROM generate_series(1, 60) AS g(i)").await?;
    let mut rows = BTreeMap::new();
    for id in 1..=60 {
        let explain = format!("EXPLAIN (COSTS OFF) SELECT n FROM t WHERE id = {id}");
        let plan = client.query(&explain, &[]).await?;
        rows.insert(plan[plan.len() - 1].get::<_, String>(0), id);
    }
    ensure!(rows.len() == 3, "each node leads the shards of some rows: {rows:?}");
    let [first, second, third] = [1, 2, 3].map(|node| rows[&format!("Nodes: {node}")]);
    let measured = async || {
        let mut seconds = BTreeMap::new();
        for (phase, node) in PHASES {
            seconds.insert(phase, spent(&cluster, node, phase).await?);
        }
        anyhow::Ok(seconds)
    };
    let before = measured().await?;
    for link in [(1, 3), (3, 1)] {
        wires.set(link.0, link.1, Link::Slow(Duration::from_millis(150)));
    }
    let transaction = format!(
        "BEGIN; SELECT n FROM t WHERE id = {third} FOR UPDATE;
         UPDATE t SET n = 1 WHERE id = {first}; UPDATE t SET n = 1 WHERE id = {second}; COMMIT"
    );
    for _ in 0..5 {
        run(&client, &transaction).await?;
    }
    let until_all_are_measured = async {
        loop {
            let mut seconds = measured().await?;
            seconds.iter_mut().for_each(|(phase, sum)| *sum -= before[phase]);
            if seconds.values().all(|sum| *sum > 0.0) {
                return anyhow::Ok(seconds);
            }
        }
    };
    let seconds = tokio::time::timeout(PATIENCE, until_all_are_measured).await??;
    ensure!(seconds["confirm"] > seconds["decide"], "{seconds:?}");
    cluster.finish().await
}
