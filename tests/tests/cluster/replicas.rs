//! Databases with a number of replicas of their own, on three real processes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::cluster::{Cluster, PATIENCE};
use tokio_postgres::Client;

/// SQLSTATE, message and position of what a statement raises.
async fn refusal(client: &Client, statement: &str) -> Result<(String, String, u32)> {
    let error = client.batch_execute(statement).await.err();
    let error = error.with_context(|| format!("{statement} is not refused"))?;
    let error = error.as_db_error().context("the server says why")?;
    let position = match error.position() {
        Some(tokio_postgres::error::ErrorPosition::Original(position)) => *position,
        _ => 0,
    };
    Ok((error.code().code().to_owned(), error.message().to_owned(), position))
}

#[tokio::test(flavor = "multi_thread")]
async fn databases_are_kept_as_often_as_they_ask_for() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let client = cluster.connect(2).await?;
    client
        .batch_execute("CREATE DATABASE archive WITH replicas = 1")
        .await?;
    client
        .batch_execute("CREATE DATABASE shop REPLICAS 3 ENCODING 'UTF8'")
        .await?;
    cluster.settle().await?;

    let archive = cluster.connect_to(3, "archive").await?;
    let shop = cluster.connect_to(1, "shop").await?;
    for client in [&archive, &shop] {
        client
            .batch_execute(
                "CREATE TABLE parent (id int PRIMARY KEY, code text UNIQUE);
                 CREATE TABLE note (id serial PRIMARY KEY, parent int REFERENCES parent, doc jsonb);
                 CREATE INDEX ON note (parent);
                 INSERT INTO parent SELECT i, 'code ' || i FROM generate_series(1, 100) AS g(i);
                 INSERT INTO note (parent, doc) SELECT id, jsonb_build_object('n', id) FROM parent;
                 UPDATE note SET doc['n'] = '7' WHERE parent <= 10;
                 CREATE TEMP TABLE mine AS SELECT * FROM note;",
            )
            .await?;
    }
    let shards = "SELECT count(*), min(cardinality(voters)), max(cardinality(voters)), count(DISTINCT leader)
                  FROM cambium.shards WHERE NOT is_shared AND replicas = $1 AND split_into IS NULL";
    for (replicas, leaders) in [(1, 3), (3, 3)] {
        let row = client.query_one(shards, &[&replicas]).await?;
        let found: (i64, i32, i32, i64) = (row.get(0), row.get(1), row.get(2), row.get(3));
        ensure!(
            found == (8, replicas, replicas, leaders),
            "{replicas} replicas: {found:?}"
        );
    }
    let databases = "SELECT database_name, replicas, is_shared FROM cambium.databases ORDER BY 1";
    let databases: Vec<(String, i32, bool)> = client
        .query(databases, &[])
        .await?
        .iter()
        .map(|row| (row.get(0), row.get(1), row.get(2)))
        .collect();
    let expected = [
        ("archive", 1, false),
        ("cambium", 3, true),
        ("postgres", 3, true),
        ("shop", 3, false),
    ];
    ensure!(
        databases == expected.map(|(name, replicas, shared)| (name.into(), replicas, shared)),
        "{databases:?}"
    );

    // A shard with one replica is split like any other.
    let lone = "SELECT min(shard_id) FROM cambium.shards WHERE replicas = 1";
    let lone: i64 = client.query_one(lone, &[]).await?.get(0);
    client.execute("SELECT cambium.split_shard($1)", &[&lone]).await?;
    cluster.settle().await?;
    let row = client.query_one(shards, &[&1]).await?;
    ensure!(row.get::<_, i64>(0) == 9, "a shard is split within its set");
    let count = "SELECT count(*), sum((doc->>'n')::int) FROM note JOIN parent p ON p.id = parent";
    let expected = (100i64, 10 * 7 + (11..=100).sum::<i64>());
    for client in [&archive, &shop] {
        let row = client.query_one(count, &[]).await?;
        ensure!((row.get(0), row.get(1)) == expected, "{row:?}");
    }

    // What has three replicas does without a node; the other database comes back with it.
    cluster.kill(3)?;
    let deadline = Instant::now() + PATIENCE;
    let row = loop {
        match shop.query_one(count, &[]).await {
            Ok(row) => break row,
            Err(error) => ensure!(Instant::now() < deadline, "{error:?}"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    ensure!((row.get(0), row.get(1)) == expected, "{row:?}");
    cluster.restart(3).await?;
    let archive = cluster.connect_to(1, "archive").await?;
    let row = archive.query_one(count, &[]).await?;
    ensure!((row.get(0), row.get(1)) == expected, "{row:?}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_number_is_checked_and_changes_only_without_tables() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = tests::Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    for (statement, code, message, position) in [
        (
            "CREATE DATABASE d REPLICAS 2",
            "22023",
            "invalid number of replicas: 2",
            19,
        ),
        (
            "CREATE DATABASE d REPLICAS = -1",
            "22023",
            "invalid number of replicas: -1",
            19,
        ),
        (
            "CREATE DATABASE d REPLICAS many",
            "42601",
            "replicas requires an integer value",
            19,
        ),
        (
            "CREATE DATABASE d REPLICAS 1 REPLICAS 1",
            "42601",
            "conflicting or redundant options",
            30,
        ),
        (
            "CREATE DATABASE d WITH COLOR = red",
            "42601",
            "option \"color\" not recognized",
            24,
        ),
        (
            "CREATE DATABASE d ENCODING latin1",
            "0A000",
            "encoding \"latin1\" of a database is not supported",
            19,
        ),
        (
            "ALTER DATABASE cambium REPLICAS 9",
            "22023",
            "invalid number of replicas: 9",
            24,
        ),
        (
            "ALTER DATABASE nosuch REPLICAS 1",
            "3D000",
            "database \"nosuch\" does not exist",
            0,
        ),
    ] {
        let found = refusal(&client, statement).await?;
        ensure!(
            found == (code.into(), message.into(), position),
            "{statement}: {found:?}"
        );
    }
    client
        .batch_execute(
            "CREATE TEMP TABLE mine (a int);
             ALTER DATABASE cambium REPLICAS 5;
             CREATE TABLE t (a int PRIMARY KEY);
             INSERT INTO t VALUES (1), (2);
             CREATE VIEW v AS SELECT * FROM t;
             ALTER DATABASE cambium REPLICAS 5",
        )
        .await?;
    let (code, message, position) = refusal(&client, "ALTER DATABASE cambium WITH REPLICAS = 1").await?;
    ensure!(
        code == "0A000" && message.contains("that has tables") && position == 29,
        "{message} at {position}"
    );
    // Tables and their shards are found again after a restart.
    drop(client);
    server.stop()?;
    let server = tests::Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    ensure!(client.query_one("SELECT sum(a) FROM v", &[]).await?.get::<_, i64>(0) == 3);
    // Ids of such tables are large: their bits are what PostgreSQL makes an integer of.
    let same = "SELECT oid::int8 - 4294967296 = 't'::regclass::oid::int4 FROM pg_class WHERE relname = 't'";
    ensure!(client.query_one(same, &[]).await?.get::<_, bool>(0));
    client
        .batch_execute("DROP TABLE t CASCADE; ALTER DATABASE cambium REPLICAS DEFAULT")
        .await?;
    let row = client
        .query_one(
            "SELECT replicas, is_shared FROM cambium.databases WHERE database_name = 'cambium'",
            &[],
        )
        .await?;
    ensure!((row.get(0), row.get(1)) == (3, true), "{row:?}");
    drop(client);
    server.stop()
}
