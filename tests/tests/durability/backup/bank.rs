//! Backups of three nodes during transfers, restored into clusters of other sizes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use tests::cluster::Cluster;
use tokio_postgres::{Client, NoTls};

use super::{Location, answers, eventually, now};

const SCHEMA: &str = r#"
    CREATE TABLE accounts (id int PRIMARY KEY, name text UNIQUE, balance int NOT NULL, doc jsonb);
    CREATE INDEX ON accounts (balance);
    INSERT INTO accounts SELECT n, 'owner ' || n, 100, '{"cash": 100, "kind": "giro"}' FROM generate_series(1, 40) n;
    CREATE TABLE transfers (id serial PRIMARY KEY, source int);
    CREATE ROLE auditor LOGIN PASSWORD 'ledger';
    GRANT SELECT ON accounts TO auditor"#;
const DOOMED: &str = r#"
    CREATE TABLE doomed (id serial PRIMARY KEY, code text UNIQUE, doc jsonb);
    INSERT INTO doomed (code, doc) SELECT 'c' || n, '{"a": {"b": 1}}' FROM generate_series(1, 30) n;
    ALTER TABLE doomed ALTER COLUMN doc SET (closed = true)"#;
/// Sums of a column and of a path, and whether each account has paid exactly for its recorded transfers.
const AUDIT: &str = "
    SELECT sum(balance), sum((doc ->> 'cash')::int), bool_and(balance = 100
        - (SELECT count(*) FROM transfers WHERE source = a.id)
        + (SELECT count(*) FROM transfers WHERE source % 40 + 1 = a.id))
    FROM accounts a";
const NEXT_ID: &str = "SELECT nextval('transfers_id_seq') > max(id) FROM transfers";

#[derive(Default)]
struct Load {
    count: AtomicU64,
    is_over: AtomicBool,
    /// Between two transfers of a client.
    pause: Duration,
}

impl Load {
    async fn transfer(self: Arc<Self>, client: Client, mut source: u32) {
        let pay = |id: u32, amount: i32| {
            format!(
                "UPDATE accounts SET balance = balance + {amount},
                 doc['cash'] = to_jsonb((doc['cash'])::int + {amount}) WHERE id = {id}"
            )
        };
        while !self.is_over.load(Ordering::Relaxed) {
            source = (source + 6) % 40 + 1;
            let (from, to) = (pay(source, -1), pay(source % 40 + 1, 1));
            let transfer = format!("{from}; {to}; INSERT INTO transfers (source) VALUES ({source})");
            if client.batch_execute(&transfer).await.is_ok() {
                self.count.fetch_add(1, Ordering::Relaxed);
            }
            tokio::time::sleep(self.pause).await;
        }
    }

    /// Waits for more transfers, and returns how many are acknowledged.
    async fn advance(&self) -> Result<u64> {
        let wanted = self.count.load(Ordering::Relaxed) + 6;
        eventually(async || {
            let count = self.count.load(Ordering::Relaxed);
            ensure!(count >= wanted, "transfers have stopped");
            Ok(count)
        })
        .await
    }
}

/// Runs a transaction that a change of leader may abort.
async fn execute(client: &Client, statements: &str) -> Result<()> {
    eventually(async || Ok(client.batch_execute(statements).await?)).await
}

async fn three_nodes_with_a_bank() -> Result<Cluster> {
    let mut cluster = Cluster::alone(&["--shards", "2"]).await?;
    let client = cluster.connect(1).await?;
    client.batch_execute(SCHEMA).await?;
    client.batch_execute("CREATE DATABASE lone WITH replicas = 1").await?;
    let lone = cluster.connect_to(1, "lone").await?;
    (lone.batch_execute("CREATE TABLE notes AS SELECT generate_series(1, 20) n")).await?;
    cluster.join(1).await?;
    cluster.join(1).await?;
    cluster.settle().await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_on_three_nodes_restore_with_the_right_sum_and_to_before_a_drop() -> Result<()> {
    back_up_and_restore(Extent::Short).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: make soak"]
async fn long_a_cluster_grown_from_a_restored_node_survives_its_loss() -> Result<()> {
    back_up_and_restore(Extent::Long).await
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// One node joins the restored one.
    Short,
    /// The newest backup is restored too; two nodes join the restored one, which is then killed.
    Long,
}

async fn back_up_and_restore(extent: Extent) -> Result<()> {
    let mut old = three_nodes_with_a_bank().await?;
    let (directory, client) = (tempfile::tempdir()?, old.connect(2).await?);
    let location = Location(directory.path().join("backups"));
    execute(&client, "CREATE TEMP TABLE scratch AS SELECT 1 AS n").await?;
    let load = Arc::new(Load {
        pause: Duration::from_millis(if extent == Extent::Long { 0 } else { 100 }),
        ..Load::default()
    });
    let mut workers = Vec::new();
    for node in [1, 3] {
        workers.push(tokio::spawn(
            load.clone().transfer(old.connect(node).await?, node as u32),
        ));
    }
    let acknowledged = load.advance().await?;
    location.backup(old.http_port(2), &[])?;

    execute(&client, DOOMED).await?;
    load.advance().await?;
    let before_drop = now(&client).await?;
    execute(&client, "DROP TABLE doomed").await?;
    // The children of a split get no entries of the dropped index.
    execute(&client, "SELECT cambium.split_shard(1)").await?;
    eventually(async || {
        let moves = answers(&client, &["SELECT count(*) FROM cambium.moves"]).await?;
        ensure!(moves == ["0"], "the split is not over");
        Ok(())
    })
    .await?;
    let output = location.backup(old.http_port(3), &["--incremental"])?;
    ensure!(
        output.contains("Backup 2 (incremental") && !output.contains("not covered"),
        "{output}"
    );
    load.is_over.store(true, Ordering::Relaxed);
    futures::future::try_join_all(workers).await?;

    let mut new = Cluster::empty()?;
    new.add(&["--join", &old.node_address(1)])?;
    location.restore(&new.data(1), &["--at", &before_drop, "--shards", "3"])?;
    let said = new.refused(1).await?;
    ensure!(said.contains("cluster"), "{said}");
    old.stop_all().await?;

    let has_acknowledged = format!("SELECT count(*) >= {acknowledged} FROM transfers");
    let temporary = "SELECT count(*) FROM pg_class WHERE relname = 'scratch'";
    let statements = [AUDIT, NEXT_ID, &has_acknowledged, "TABLE doomed", temporary];
    let numbers: &[&str] = if extent == Extent::Long { &["1", "2"] } else { &["1"] };
    for number in numbers {
        let options = ["--backup", number, "--shards", "1"];
        let found = location.answers(&options, &statements).await?;
        assert_eq!(found, ["4000|4000|t", "t", "t", "ERROR 42P01", "0"], "backup {number}");
    }
    grow_and_read(new, extent).await?;
    old.finish().await
}

/// The nodes that join get all data from the restored one.
async fn grow_and_read(mut new: Cluster, extent: Extent) -> Result<()> {
    new.set_options(1, &[]);
    new.restart(1).await?;
    let lone = new.connect_to(1, "lone").await?;
    assert_eq!(answers(&lone, &["SELECT sum(n) FROM notes"]).await?, ["210"]);
    let statements = [
        "SELECT count(*) FROM cambium.shards WHERE is_shared AND shard_id > 0",
        "INSERT INTO doomed (code) VALUES ('c7')",
        r#"INSERT INTO doomed (doc) VALUES ('{"a": {"b": 2}}') RETURNING id > 30"#,
        r#"INSERT INTO doomed (doc) VALUES ('{"z": 1}')"#,
    ];
    let found = answers(&new.connect(1).await?, &statements).await?;
    assert_eq!(found, ["3", "ERROR 23505", "t", "ERROR 23514"]);
    new.join(1).await?;
    if extent == Extent::Long {
        new.join(1).await?;
    }
    new.settle().await?;
    new.compare_replicas().await?;
    if extent == Extent::Long {
        new.kill(1)?;
    }
    eventually(async || {
        let found = answers(&new.connect(2).await?, &[AUDIT, "SELECT count(code) FROM doomed"]).await?;
        ensure!(found == ["4000|4000|t", "30"], "{found:?}");
        Ok(())
    })
    .await?;
    let port = new.sql_port(2);
    let login = |password| format!("host=127.0.0.1 port={port} user=auditor dbname=cambium password={password}");
    ensure!(tokio_postgres::connect(&login("guess"), NoTls).await.is_err());
    let (auditor, connection) = tokio_postgres::connect(&login("ledger"), NoTls).await?;
    tokio::spawn(connection);
    let found = answers(&auditor, &["SELECT count(*) FROM accounts", "TABLE doomed"]).await?;
    assert_eq!(found, ["40", "ERROR 42501"]);
    new.finish().await
}
