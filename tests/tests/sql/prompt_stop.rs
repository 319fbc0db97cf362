//! Cancel requests and timeouts reach a statement wherever it computes: in DDL over many rows as in queries. So does the end of a
//! node: it does not wait for others that stop as well.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use tests::Server;
use tests::cluster::Cluster;
use tokio_postgres::error::SqlState;

/// docs/architecture.md promises 100 ms; a debug build on a busy machine gets some more, and what took seconds is still caught.
const PROMPT: Duration = Duration::from_millis(800);
/// How long a statement may run before it is stopped: less than any of them takes.
const BEFORE: Duration = Duration::from_millis(100);

/// Two seconds are usual; a node that waits for one that has stopped takes eight and more.
const STOPPED: Duration = Duration::from_secs(6);

const ROWS: &str = "CREATE TABLE t (id int PRIMARY KEY, a int, b text, d jsonb);
    INSERT INTO t SELECT g, g % 1000, 'text ' || g, jsonb_build_object('a', g, 'b', g::text) FROM generate_series(1, 40000) AS g;
    CREATE TABLE bare (id int NOT NULL, d jsonb);
    INSERT INTO bare SELECT id, d FROM t";

const STATEMENTS: [&str; 8] = [
    "CREATE INDEX ON t ((d->>'b'), b, (md5(b)))",
    "CREATE UNIQUE INDEX ON t (b, a, (md5(b || a)))",
    "ALTER TABLE t ALTER a TYPE bigint USING length(repeat(md5(a::text), 100))",
    "ALTER TABLE t ADD CHECK (length(repeat(md5(b), 500)) > 0)",
    "ALTER TABLE bare ADD PRIMARY KEY (id)",
    "SELECT count(*) FROM t AS x WHERE a = (SELECT max(a) FROM t AS y WHERE y.b > x.b)",
    "SELECT x.id, (SELECT count(*) FROM generate_series(1, x.id) AS g WHERE g % 7 = x.a) FROM t AS x",
    "UPDATE t SET b = md5(b) || a, d = jsonb_set(d, '{c}', to_jsonb(a))",
];

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_over_many_rows_stops_at_once() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    client.batch_execute(ROWS).await?;
    for statement in STATEMENTS {
        client
            .batch_execute(&format!("SET statement_timeout = {}", BEFORE.as_millis()))
            .await?;
        let started = Instant::now();
        stopped(statement, client.batch_execute(statement).await)?;
        prompt(statement, "timeout", started.elapsed().saturating_sub(BEFORE))?;

        client.batch_execute("SET statement_timeout = 0").await?;
        let token = client.cancel_token();
        let cancelled = tokio::spawn(async move {
            tokio::time::sleep(BEFORE).await;
            let at = Instant::now();
            token.cancel_query(tokio_postgres::NoTls).await.map(|()| at)
        });
        stopped(statement, client.batch_execute(statement).await)?;
        let ended = Instant::now();
        prompt(statement, "cancel", ended.saturating_duration_since(cancelled.await??))?;
    }
    Ok(())
}

fn stopped(statement: &str, result: Result<(), tokio_postgres::Error>) -> Result<()> {
    match result {
        Ok(()) => bail!("{statement}: ran to its end, and shows nothing"),
        Err(error) if error.code() == Some(&SqlState::QUERY_CANCELED) => Ok(()),
        Err(error) => bail!("{statement}: {error:?}"),
    }
}

fn prompt(statement: &str, how: &str, took: Duration) -> Result<()> {
    println!("{how}: {took:?}: {statement}");
    if took > PROMPT {
        bail!("{statement}: {how} took {took:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_stop_at_once_whatever_they_have_to_tell_each_other() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let client = cluster.connect(1).await?;
    client
        .batch_execute("CREATE TABLE news (id int PRIMARY KEY, doc jsonb)")
        .await?;
    for round in 0..3 {
        let client = cluster.connect(1).await?;
        for id in 0..50 {
            // A path that is new, and registered a moment later.
            let insert = format!("INSERT INTO news VALUES ({round}{id:02}, '{{\"path {round}-{id}\": 1}}')");
            client.batch_execute(&insert).await?;
        }
        let began = Instant::now();
        cluster.stop_all().await?;
        let took = began.elapsed();
        ensure!(took < STOPPED, "the nodes took {took:?} to stop");
        for node in 1..=3 {
            cluster.spawn(node)?;
        }
        for node in 1..=3 {
            cluster.ready(node).await?;
        }
    }
    cluster.finish().await
}
