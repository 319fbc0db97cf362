//! Cancel requests and timeouts reach a statement wherever it computes: in DDL over many rows as in queries.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use tests::Server;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

/// How long a statement runs before it is stopped.
const BEFORE: Duration = Duration::from_millis(100);

/// What the statements would change.
const STATE: &str = "SELECT concat_ws(' ', (SELECT count(*) FROM pg_index), (SELECT count(*) FROM pg_constraint),
    (SELECT pg_typeof(a)::text || ' ' || b FROM t WHERE id = 1))";

async fn fill(client: &Client, rows: u32) -> Result<()> {
    let statements = format!(
        "CREATE TABLE t (id int PRIMARY KEY, a int, b text, d jsonb);
         INSERT INTO t SELECT g, g % 1000, 'text ' || g, jsonb_build_object('a', g, 'b', g::text)
           FROM generate_series(1, {rows}) AS g;
         CREATE TABLE bare (id int NOT NULL, d jsonb);
         INSERT INTO bare SELECT id, d FROM t"
    );
    Ok(client.batch_execute(&statements).await?)
}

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
async fn a_statement_over_many_rows_is_stopped_and_leaves_nothing() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let watcher = server.connect().await?;
    fill(&watcher, 5000).await?;
    let before: String = watcher.query_one(STATE, &[]).await?.get(0);
    for statement in STATEMENTS {
        // On a machine that is fast enough to finish the statement, its transaction is still open when it is stopped.
        let endless = format!("{statement}; SELECT pg_sleep(3600)");
        time_out(&server, &endless).await?;
        cancel(&server, &watcher, &endless).await?;
        let after: String = watcher.query_one(STATE, &[]).await?.get(0);
        ensure!(after == before, "{statement}: {before} became {after}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_stop_of_statements_over_many_rows() -> Result<()> {
    // The aim is 100 ms for an optimised build on an idle machine.
    const PROMPT: Duration = Duration::from_millis(800);
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let watcher = server.connect().await?;
    fill(&watcher, 40_000).await?;
    for statement in STATEMENTS {
        tests::within(
            &format!("timeout: {statement}"),
            time_out(&server, statement).await?,
            PROMPT,
        );
        tests::within(
            &format!("cancel: {statement}"),
            cancel(&server, &watcher, statement).await?,
            PROMPT,
        );
    }
    Ok(())
}

/// Lets a statement run into its timeout. Returns how long it went on after that.
async fn time_out(server: &Server, statement: &str) -> Result<Duration> {
    let client = server.connect().await?;
    client
        .batch_execute(&format!("SET statement_timeout = {}", BEFORE.as_millis()))
        .await?;
    let started = Instant::now();
    stopped(statement, client.batch_execute(statement).await)?;
    Ok(started.elapsed().saturating_sub(BEFORE))
}

/// Cancels a statement once it runs. Returns how long it went on after that.
async fn cancel(server: &Server, watcher: &Client, statement: &str) -> Result<Duration> {
    let client = server.connect().await?;
    let session: i32 = client.query_one("SELECT pg_backend_pid()", &[]).await?.get(0);
    let request = async {
        let running =
            "SELECT FROM pg_stat_activity WHERE pid = $1 AND state = 'active' AND query NOT LIKE '%pg_backend_pid%'";
        while watcher.query(running, &[&session]).await?.is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        tokio::time::sleep(BEFORE).await;
        let asked = Instant::now();
        client.cancel_token().cancel_query(tokio_postgres::NoTls).await?;
        anyhow::Ok(asked)
    };
    let run = async { stopped(statement, client.batch_execute(statement).await) };
    let (asked, ()) = tokio::try_join!(request, run)?;
    Ok(asked.elapsed())
}

fn stopped(statement: &str, result: Result<(), tokio_postgres::Error>) -> Result<()> {
    match result {
        Ok(()) => bail!("{statement}: ran to its end, and shows nothing"),
        Err(error) if error.code() == Some(&SqlState::QUERY_CANCELED) => Ok(()),
        Err(error) => bail!("{statement}: {error:?}"),
    }
}
