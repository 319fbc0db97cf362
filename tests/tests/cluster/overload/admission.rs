//! Admission control: long statements take turns, and bulk writers wait for storage.

use anyhow::Result;
use tests::cluster::Cluster;
use tokio::task::JoinHandle;
use tokio_postgres::{CancelToken, Client, NoTls};

use super::{Stalls, code, connect_as, metric, until};

/// Computes for far longer than a short statement does, and ends.
const LONG: &str = "SELECT count(md5(g::text)) FROM generate_series(1, 60000) g";
/// Does not end.
const ENDLESS: &str = "SELECT count(md5((a + b)::text)) FROM generate_series(1, 99999) a, generate_series(1, 99999) b";

/// A statement that runs beside the test.
struct Background(CancelToken, JoinHandle<Result<String>>);

impl Background {
    fn start(client: Client, statement: impl Into<String>) -> Background {
        let statement = statement.into();
        let token = client.cancel_token();
        Background(token, tokio::spawn(async move { code(&client, &statement).await }))
    }

    async fn cancel(self) -> Result<()> {
        self.0.cancel_query(NoTls).await?;
        assert_eq!(self.1.await??, "57014");
        Ok(())
    }
}

async fn await_slots(cluster: &Cluster, running: u64, waiting: u64) -> Result<()> {
    until(&format!("{running} run and {waiting} wait"), async || {
        let is_running = metric(cluster, 1, "admission_running").await? == Some(running);
        Ok(is_running && metric(cluster, 1, "admission_waiting").await? == Some(waiting))
    })
    .await
}

/// A node with one slot, a role `bob`, and his table `t`.
async fn node_with_one_slot() -> Result<Option<(Cluster, Stalls)>> {
    let mut cluster = Cluster::empty()?;
    let Some(stalls) = Stalls::new(&cluster) else {
        return Ok(None);
    };
    let options = ["--shards", "2", "--max-long-statements", "1"];
    stalls.start_node(&mut cluster, &options).await?;
    let setup = "CREATE USER bob; CREATE TABLE t (id bigint PRIMARY KEY); GRANT ALL ON t TO bob";
    cluster.connect(1).await?.batch_execute(setup).await?;
    Ok(Some((cluster, stalls)))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_taken_slot_holds_up_long_statements_and_nothing_else() -> Result<()> {
    let Some((cluster, stalls)) = node_with_one_slot().await? else {
        return Ok(());
    };
    let bob = async || connect_as(&cluster, 1, "bob").await;
    let (committing, undoing, timed, cancelled, patient) =
        (bob().await?, bob().await?, bob().await?, bob().await?, bob().await?);
    let insert = "BEGIN; INSERT INTO t SELECT -g FROM generate_series(1, 3000) g";
    committing.batch_execute(insert).await?;
    undoing.batch_execute("BEGIN; INSERT INTO t VALUES (0)").await?;
    timed.batch_execute("SET statement_timeout = '1s'").await?;

    // Each row that is written asks for the free space, which blocks this statement in its turn.
    stalls.begin("statement")?;
    let holder = Background::start(bob().await?, "INSERT INTO t SELECT generate_series(1, 300000)");
    stalls.blocked("statement").await?;
    let waiter = Background::start(cancelled, ENDLESS);
    await_slots(&cluster, 1, 1).await?;
    waiter.cancel().await?;
    assert_eq!(code(&timed, ENDLESS).await?, "57014");
    let waiter = Background::start(patient, LONG);
    await_slots(&cluster, 1, 1).await?;

    committing.batch_execute("COMMIT").await?;
    undoing.batch_execute("ROLLBACK").await?;
    let superuser = cluster.connect(1).await?;
    superuser.batch_execute(LONG).await?;
    assert!(!waiter.1.is_finished());

    holder.0.cancel_query(NoTls).await?;
    stalls.end("statement")?;
    assert_eq!(waiter.1.await??, "");
    assert_eq!(holder.1.await??, "57014");
    let count: i64 = superuser.query_one("SELECT count(*) FROM t", &[]).await?.get(0);
    assert_eq!(count, 3000);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn who_waits_holds_no_slot_and_who_computes_shares_it() -> Result<()> {
    let Some((cluster, _)) = node_with_one_slot().await? else {
        return Ok(());
    };
    let bob = async || connect_as(&cluster, 1, "bob").await;
    let locker = bob().await?;
    let locks = "SELECT pg_advisory_lock(1); BEGIN; INSERT INTO t VALUES (60000)";
    locker.batch_execute(locks).await?;
    let mut waiters = Vec::new();
    for then in [
        "SELECT pg_sleep(n) FROM long",
        "SELECT pg_advisory_lock(n / n) FROM long",
        "INSERT INTO t SELECT n FROM long",
    ] {
        let before = metric(&cluster, 1, "long_statements_total").await?;
        waiters.push(Background::start(
            bob().await?,
            format!("WITH long (n) AS ({LONG}) {then}"),
        ));
        let is_long = async || Ok(metric(&cluster, 1, "long_statements_total").await? > before);
        until("the statement is long", is_long).await?;
        await_slots(&cluster, 0, 0).await?;
    }
    waiters.push(Background::start(bob().await?, ENDLESS));
    await_slots(&cluster, 1, 0).await?;
    locker.batch_execute(LONG).await?;
    for waiter in waiters {
        waiter.cancel().await?;
    }
    await_slots(&cluster, 0, 0).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_writer_waits_for_flushes() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    let Some(stalls) = Stalls::new(&cluster) else {
        return Ok(());
    };
    // Memtables of 8 MiB.
    let options = ["--shards", "1", "--memory", "512MiB"];
    stalls.start_node(&mut cluster, &options).await?;
    let client = cluster.connect(1).await?;
    client
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY, x text)")
        .await?;
    stalls.begin(".sst")?;
    let insert = "INSERT INTO t SELECT g, repeat('x', 100000) FROM generate_series(1, 400) g";
    let writer = Background::start(cluster.connect(1).await?, insert);
    let waits = async || Ok(metric(&cluster, 1, "bulk_write_waits_total").await? > Some(0));
    until("the writer waits", waits).await?;
    assert!(!writer.1.is_finished());
    client.batch_execute("INSERT INTO t VALUES (0, 'small')").await?;
    stalls.end(".sst")?;
    assert_eq!(writer.1.await??, "");
    let count: i64 = client.query_one("SELECT count(*) FROM t", &[]).await?.get(0);
    assert_eq!(count, 401);
    cluster.finish().await
}
