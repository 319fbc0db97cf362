//! Sessions that wait for advisory locks: what they cost, and how their waits end.

use anyhow::{Result, ensure};
use tests::Server;
use tokio::task::JoinHandle;
use tokio_postgres::Client;

use crate::roles::{failure, lines, until};

const WAITING: &str = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted";

/// Sends a statement without waiting for it; the task gives its SQLSTATE, or `ok`, and ends the session.
fn send(client: Client, statement: &'static str) -> JoinHandle<String> {
    tokio::spawn(async move {
        match client.batch_execute(statement).await {
            Ok(()) => "ok".to_owned(),
            Err(error) => error
                .code()
                .map_or_else(|| error.to_string(), |code| code.code().to_owned()),
        }
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_queue_takes_no_threads_and_hides_no_deadlock() -> Result<()> {
    const COUNT: u64 = 300;
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &["--max-connections", "400"])?;
    let (holder, last, watcher) = (
        server.connect().await?,
        server.connect().await?,
        server.connect().await?,
    );
    let function = "CREATE FUNCTION take() RETURNS void LANGUAGE sql AS 'SELECT 1; SELECT pg_advisory_xact_lock(1)'";
    holder.batch_execute(function).await?;
    holder.batch_execute("SELECT pg_advisory_lock(1)").await?;
    let threads = server.measure("status", "Threads")?;
    let forms = [
        "SELECT pg_advisory_xact_lock(1)",
        "SELECT pg_advisory_xact_lock_shared(g) FROM generate_series(1, 1) g",
        "SELECT * FROM pg_advisory_lock(1)",
        "SELECT 1 WHERE pg_advisory_lock_shared(1) IS NOT NULL",
        "SELECT take()",
    ];
    let mut waiters = Vec::new();
    for form in forms.into_iter().cycle().take(COUNT as usize) {
        waiters.push(send(server.connect().await?, form));
    }
    until(&watcher, WAITING, &COUNT.to_string()).await?;
    let now = server.measure("status", "Threads")?;
    // Less than the waiters of any one form.
    ensure!(now < threads + COUNT / 6, "{threads} threads have become {now}");

    let blockers = format!(
        "SELECT cardinality(pg_blocking_pids({}))",
        lines(&last, "SELECT pg_backend_pid()").await?
    );
    last.batch_execute("SELECT pg_advisory_lock(2)").await?;
    waiters.push(send(last, "SELECT pg_advisory_lock(1)"));
    until(&watcher, &blockers, &(COUNT + 1).to_string()).await?;
    let error = failure(&holder, "SELECT pg_advisory_lock(2)").await?;
    assert_eq!(error.code().code(), "40P01");

    holder.batch_execute("SELECT pg_advisory_unlock(1)").await?;
    for waiter in waiters {
        assert_eq!(waiter.await?, "ok");
    }
    let deadlocks = "SELECT deadlocks FROM pg_stat_database WHERE datname = 'cambium'";
    assert_eq!(lines(&watcher, deadlocks).await?, "1");
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_readers_that_want_to_write_the_later_fails() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (first, second) = (server.connect().await?, server.connect().await?);
    for reader in [&first, &second] {
        reader
            .batch_execute("BEGIN; SELECT pg_advisory_xact_lock_shared(1)")
            .await?;
    }
    let first = send(first, "SELECT pg_advisory_xact_lock(1)");
    until(&second, WAITING, "1").await?;
    assert_eq!(send(second, "SELECT pg_advisory_xact_lock(1)").await?, "40P01");
    assert_eq!(first.await?, "ok");
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiter_that_gives_up_leaves_the_queue() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (holder, waiter) = (server.connect().await?, server.connect().await?);
    holder.batch_execute("SELECT pg_advisory_lock(1)").await?;
    for (setting, code) in [("lock_timeout", "55P03"), ("statement_timeout", "57014")] {
        let statement = format!("SET LOCAL {setting} = 20; SELECT pg_advisory_lock(1)");
        assert_eq!(failure(&waiter, &statement).await?.code().code(), code);
        assert_eq!(lines(&holder, WAITING).await?, "0");
    }

    let cursor = "BEGIN; DECLARE c CURSOR FOR SELECT pg_advisory_lock(1); SAVEPOINT s";
    waiter.batch_execute(cursor).await?;
    let cancel = async {
        until(&holder, WAITING, "1").await?;
        lines(&holder, "SELECT pg_cancel_backend(pid) FROM pg_locks WHERE NOT granted").await
    };
    let (fetched, _) = tokio::try_join!(failure(&waiter, "FETCH c"), cancel)?;
    assert_eq!(fetched.code().code(), "57014");
    until(&holder, WAITING, "0").await?;

    let mut psql = server.command("psql");
    if !tests::is_client_missing("psql") {
        let mut lost = psql.args(["-X", "-c", "SELECT pg_advisory_lock(1)"]).spawn()?;
        until(&holder, WAITING, "1").await?;
        lost.kill()?;
        lost.wait()?;
        until(&holder, WAITING, "0").await?;
    }
    server.stop()
}
