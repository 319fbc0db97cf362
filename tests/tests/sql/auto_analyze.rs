//! Tables get statistics without anybody running ANALYZE.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tests::{PATIENCE, Server};
use tokio_postgres::Client;

use crate::plans::rows;

const OFTEN: [&str; 2] = ["--analyze-interval-seconds", "1"];

async fn estimate(client: &Client, table: &str) -> Result<String> {
    Ok(rows(
        client,
        &format!("SELECT reltuples FROM pg_class WHERE oid = '{table}'::regclass"),
    )
    .await?
    .concat())
}

async fn until_estimate(client: &Client, table: &str, expected: &str) -> Result<()> {
    let started = Instant::now();
    while estimate(client, table).await? != expected {
        ensure!(
            started.elapsed() < PATIENCE,
            "{table} is not estimated at {expected} rows"
        );
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// Returns after a round that began after the call.
async fn pass_a_round(client: &Client) -> Result<()> {
    for _ in 0..2 {
        client
            .batch_execute("CREATE TABLE marker AS SELECT generate_series(1, 1000)")
            .await?;
        until_estimate(client, "marker", "1000").await?;
        client.batch_execute("DROP TABLE marker").await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_analyzed_once_it_has_changed_enough() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &OFTEN)?;
    let (client, other) = (server.connect().await?, server.connect().await?);
    let table = r#""a ""b"."T; x""#;
    let fill = |count: u32| format!("INSERT INTO {table} SELECT generate_series(1, {count})");
    client.batch_execute(&format!(r#"CREATE ROLE r; CREATE SCHEMA "a ""b" AUTHORIZATION r; SET ROLE r; CREATE TABLE {table} (n int); {}; RESET ROLE"#, fill(5000))).await?;
    client
        .batch_execute("CREATE TEMP TABLE own AS SELECT generate_series(1, 2000)")
        .await?;
    until_estimate(&client, table, "5000").await?;

    client.batch_execute(&fill(1400)).await?;
    pass_a_round(&client).await?;
    assert_eq!(estimate(&client, table).await?, "5000");
    assert_eq!(estimate(&client, "own").await?, "-1");

    // A locked table is left for later, and holds up no other.
    other
        .batch_execute(&format!("BEGIN; LOCK {table} IN SHARE UPDATE EXCLUSIVE MODE"))
        .await?;
    client.batch_execute(&fill(100)).await?;
    pass_a_round(&client).await?;
    assert_eq!(estimate(&client, table).await?, "5000");
    other.batch_execute("COMMIT").await?;
    until_estimate(&client, table, "6500").await?;

    // Rows count from their commit on, also if another session has collected the counters before.
    other.batch_execute(&format!("BEGIN; {}", fill(2000))).await?;
    rows(&client, "TABLE pg_stat_user_tables").await?;
    pass_a_round(&client).await?;
    other.batch_execute("COMMIT").await?;
    until_estimate(&client, table, "8500").await?;
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn open_transactions_do_not_notice_it() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &OFTEN)?;
    let (client, open) = (server.connect().await?, server.connect().await?);
    for level in ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] {
        client.batch_execute("CREATE TABLE t (n int PRIMARY KEY)").await?;
        open.batch_execute(&format!("BEGIN ISOLATION LEVEL {level}; INSERT INTO t VALUES (0)"))
            .await?;
        client
            .batch_execute("INSERT INTO t SELECT generate_series(1, 1500)")
            .await?;
        until_estimate(&client, "t", "1500").await?;
        open.batch_execute("INSERT INTO t VALUES (-1); ALTER TABLE t ADD m int; COMMENT ON TABLE t IS 'c'; COMMIT")
            .await?;
        assert_eq!(rows(&client, "SELECT count(*), count(m) FROM t").await?, ["1502|0"]);
        client.batch_execute("DROP TABLE t").await?;
    }
    server.stop()
}
