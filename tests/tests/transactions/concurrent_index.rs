//! Indexes that are built while other transactions run.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use tests::cluster::Cluster;
use tokio_postgres::Client;

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, v int, doc jsonb);
    INSERT INTO t SELECT n, n, jsonb_build_object('n', n) FROM generate_series(1, 3000) n; ANALYZE t";

async fn until(client: &Client, condition: &str) -> Result<()> {
    let wait = async {
        while !client
            .query_one(&format!("SELECT {condition}"), &[])
            .await?
            .get::<_, bool>(0)
        {}
        Ok(())
    };
    tokio::time::timeout(tests::PATIENCE, wait).await?
}

const IS_ANNOUNCED: &str = "EXISTS (SELECT FROM pg_index WHERE NOT indisvalid)";

#[tokio::test]
async fn writers_go_on_while_the_build_waits_for_an_older_one() -> Result<()> {
    let mut cluster = Cluster::alone(&[]).await?;
    let (old, builder, writer) = (
        cluster.connect(1).await?,
        cluster.connect(1).await?,
        cluster.connect(1).await?,
    );
    old.batch_execute(TABLE).await?;
    old.batch_execute("BEGIN; UPDATE t SET v = -1 WHERE id = 1").await?;
    let others = async {
        until(&writer, IS_ANNOUNCED).await?;
        let writes = "SET lock_timeout = 1; INSERT INTO t VALUES (0, -2); UPDATE t SET v = -3 WHERE id = 2; DELETE FROM t WHERE id = 3";
        writer.batch_execute(writes).await?;
        old.batch_execute("INSERT INTO t VALUES (-1, -4); COMMIT").await?;
        anyhow::Ok(())
    };
    let (built, written) = tokio::join!(
        builder.batch_execute("CREATE UNIQUE INDEX CONCURRENTLY ON t (v)"),
        others
    );
    written?;
    built?;
    let found = writer
        .query_one("SELECT array_agg(id ORDER BY v) FROM t WHERE v < 5", &[])
        .await?;
    assert_eq!(found.get::<_, Vec<i32>>(0), [-1, 2, 0, 1, 4]);
    cluster.stop(1).await?;
    tests::check(&cluster.data(1)).map(drop)
}

#[tokio::test]
async fn a_cancelled_build_leaves_an_index_that_can_be_dropped() -> Result<()> {
    let cluster = Cluster::alone(&[]).await?;
    let (old, builder, other) = (
        cluster.connect(1).await?,
        cluster.connect(1).await?,
        cluster.connect(1).await?,
    );
    old.batch_execute(TABLE).await?;
    old.batch_execute("BEGIN; DELETE FROM t WHERE id = 1").await?;
    let cancel = async {
        until(&other, IS_ANNOUNCED).await?;
        anyhow::Ok(builder.cancel_token().cancel_query(tokio_postgres::NoTls).await?)
    };
    let (built, cancelled) = tokio::join!(builder.batch_execute("CREATE INDEX CONCURRENTLY half ON t (v)"), cancel);
    cancelled?;
    assert_eq!(built.unwrap_err().code().map(|code| code.code()), Some("57014"));
    old.batch_execute("COMMIT").await?;
    assert_eq!(other.query("SELECT FROM t WHERE v = 7", &[]).await?.len(), 1);
    builder.batch_execute("DROP INDEX half").await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn no_entry_is_lost_to_writers_on_other_nodes() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let builder = cluster.connect(1).await?;
    builder.batch_execute(TABLE).await?;
    let is_built = AtomicBool::new(false);
    let write = async |node: usize| {
        let client = cluster.connect(node).await?;
        let mut count = 0;
        while !is_built.load(Ordering::Relaxed) {
            count += 1;
            let id = (count * 211) % 1000 * 3 + node;
            let statement = match count % 4 {
                0 => format!("DELETE FROM t WHERE id = {id}"),
                1 => format!("INSERT INTO t VALUES ({id} + 3000, 0, '[1]') ON CONFLICT DO NOTHING"),
                2 => format!("UPDATE t SET doc['n'] = '-{count}' WHERE id = {id}"),
                _ => format!("UPDATE t SET v = v + 1 WHERE id = {id}"),
            };
            client.batch_execute(&statement).await?;
        }
        anyhow::Ok(count)
    };
    let build = async {
        let ordered = builder.batch_execute("CREATE INDEX CONCURRENTLY ON t (v)").await;
        let inverted = builder
            .batch_execute("CREATE INDEX CONCURRENTLY ON t USING gin (doc)")
            .await;
        is_built.store(true, Ordering::Relaxed);
        ordered.and(inverted)
    };
    let (built, first, second) = tokio::join!(build, write(2), write(3));
    built?;
    ensure!(first? > 0 && second? > 0);
    cluster.compare_replicas().await?;
    cluster.stop_all().await?;
    tests::check(&cluster.data(1)).map(drop)
}

#[tokio::test]
async fn a_snapshot_that_is_older_than_an_index_finds_its_rows() -> Result<()> {
    let cluster = Cluster::alone(&[]).await?;
    let (reader, builder) = (cluster.connect(1).await?, cluster.connect(1).await?);
    builder.batch_execute(TABLE).await?;
    reader
        .batch_execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM generate_series(1, 2)")
        .await?;
    builder.batch_execute("DELETE FROM t WHERE id = 7").await?;
    builder.batch_execute("CREATE INDEX CONCURRENTLY ON t (v)").await?;
    builder.batch_execute("CREATE INDEX ON t USING gin (doc)").await?;
    for query in ["v = 7", "v > 6 ORDER BY v LIMIT 1", "doc @> '{\"n\": 7}'"] {
        let row = reader
            .query_one(&format!("SELECT id FROM t WHERE {query}"), &[])
            .await?;
        assert_eq!(row.get::<_, i32>(0), 7, "{query}");
    }
    reader.batch_execute("COMMIT").await?;
    cluster.finish().await
}
