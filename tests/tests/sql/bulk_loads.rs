//! COPY, INSERT … SELECT and index builds of so many rows that they are sorted and ingested.

use anyhow::Result;
use futures::SinkExt;
use tests::Server;
use tokio_postgres::Client;
use tokio_postgres::error::DbError;

use crate::plans::rows;

const TABLE: &str =
    "CREATE TABLE t (id int PRIMARY KEY, code text UNIQUE, kind int, doc jsonb); CREATE INDEX ON t (kind)";

/// Inserts these ids, in no order.
fn fill(from: u32, to: u32) -> String {
    format!(
        "INSERT INTO t SELECT g, 'c' || g, g % 100, jsonb_build_object('n', g) FROM generate_series({from}, {to}) g \
         ORDER BY g * 7919 % 1009"
    )
}

async fn one(client: &Client, sql: &str) -> Result<String> {
    Ok(rows(client, sql).await?.join(";"))
}

async fn failure(client: &Client, sql: &str) -> DbError {
    let error = client.batch_execute(sql).await.expect_err(sql);
    error.as_db_error().expect("the server refuses it").clone()
}

async fn copy(client: &Client, lines: impl Iterator<Item = String>) -> Result<u64, tokio_postgres::Error> {
    let mut sink = std::pin::pin!(client.copy_in("COPY t (id, code, kind) FROM STDIN").await?);
    sink.send(bytes::Bytes::from(lines.collect::<String>())).await?;
    sink.finish().await
}

/// Checks that `t` has the ids from 1 on, in the table and in both indexes.
async fn assert_has(client: &Client, count: u64) -> Result<()> {
    let total = one(client, "SELECT count(*), coalesce(sum(id), 0) FROM t").await?;
    assert_eq!(total, format!("{count}|{}", count * (count + 1) / 2));
    assert_eq!(
        one(client, "SELECT count(*) FROM t WHERE kind = 7").await?,
        (count / 100).to_string()
    );
    let by_code = format!("SELECT id FROM t WHERE code IN ('c{count}', 'c{}')", count + 1);
    assert_eq!(one(client, &by_code).await?, count.to_string());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_is_whole_in_every_index_and_after_a_crash() -> Result<()> {
    for shards in ["1", "4"] {
        let directory = tempfile::tempdir()?;
        let server = Server::start_with(directory.path(), &["--shards", shards])?;
        let (client, reader) = (server.connect().await?, server.connect().await?);
        client.batch_execute(TABLE).await?;
        client.batch_execute(&fill(1, 10_000)).await?;
        reader.batch_execute("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
        assert_has(&reader, 10_000).await?;
        // Wide enough for many staged parts.
        let wide = "INSERT INTO t SELECT g, 'c' || g, g % 100, to_jsonb(repeat(md5(g::text), 40)) FROM generate_series(10001, 30000) g";
        client.batch_execute(wide).await?;
        assert_has(&client, 30_000).await?;
        assert_has(&reader, 10_000).await?;
        reader.batch_execute("COMMIT").await?;
        assert_eq!(failure(&client, &fill(29_999, 29_999)).await.code().code(), "23505");
        server.kill()?;
        let server = Server::start(directory.path())?;
        assert_has(&server.connect().await?, 30_000).await?;
        server.stop()?;
        tests::check(directory.path())?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conflict_names_its_line_and_leaves_nothing() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &["--shards", "2"])?;
    let client = server.connect().await?;
    client.batch_execute(TABLE).await?;
    client.batch_execute(&fill(1, 100)).await?;
    // The line that is replaced; its text; what PostgreSQL says.
    let faults = [
        (5000, "50\tx\t1", "23505", "Key (id)=(50) already exists."),
        (5000, "200\tx\t1", "23505", "Key (id)=(200) already exists."),
        (5000, "4000\tx\t1", "23505", "Key (id)=(4000) already exists."),
        (5500, "9999\tc50\t1", "23505", "Key (code)=(c50) already exists."),
        (5500, "9999\tc4000\t1", "23505", "Key (code)=(c4000) already exists."),
        (4321, "\\N\tx\t1", "23502", "Failing row contains (null, x, 1, null)."),
    ];
    let line = |id: u32| format!("{id}\tc{id}\t{}\n", id % 100);
    for (at, text, code, detail) in faults {
        let lines = (1..=6000).map(|number| {
            if number == at {
                format!("{text}\n")
            } else {
                line(number + 100)
            }
        });
        let error = copy(&client, lines).await.expect_err(text);
        let error = error.as_db_error().expect("the server refuses it");
        assert_eq!((error.code().code(), error.detail()), (code, Some(detail)));
        let context = error.where_().unwrap_or_default();
        assert!(context.starts_with(&format!("COPY t, line {at}")), "{context}");
        assert_has(&client, 100).await?;
    }
    assert_eq!(copy(&client, (101..=6100).map(line)).await?, 6000);
    assert_has(&client, 6100).await?;
    // NULLs conflict with nothing, and neither do removed rows.
    client.batch_execute("DELETE FROM t WHERE id > 100").await?;
    assert_eq!(
        copy(&client, (101..=6100).map(|id| format!("{id}\t\\N\t1\n"))).await?,
        6000
    );
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_reads_changes_and_rolls_back_its_loads() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &["--shards", "2"])?;
    let client = server.connect().await?;
    client.batch_execute(TABLE).await?;
    for level in ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] {
        client
            .batch_execute(&format!("BEGIN ISOLATION LEVEL {level}; TRUNCATE t; {}", fill(1, 5000)))
            .await?;
        assert_has(&client, 5000).await?;
        client
            .batch_execute(&format!("SAVEPOINT s; {}", fill(5001, 10_000)))
            .await?;
        assert_has(&client, 10_000).await?;
        assert_eq!(failure(&client, &fill(9000, 9000)).await.code().code(), "23505");
        client.batch_execute("ROLLBACK TO s").await?;
        assert_has(&client, 5000).await?;
        let changes = "DELETE FROM t WHERE id > 4000; UPDATE t SET doc = jsonb_set(doc, '{m}', '1') WHERE kind = 3";
        client
            .batch_execute(&format!("{changes}; {}", fill(4001, 9000)))
            .await?;
        let last = one(&client, "SELECT id FROM t WHERE kind = 3 ORDER BY id DESC LIMIT 2").await?;
        assert_eq!(last, "8903;8803");
        client
            .batch_execute("ALTER TABLE t ADD extra int DEFAULT 1; ALTER TABLE t DROP extra; COMMIT")
            .await?;
        assert_has(&client, 9000).await?;
        assert_eq!(
            one(&client, "SELECT count(*) FROM t WHERE doc ? 'm' AND doc ? 'n'").await?,
            "40"
        );
    }
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_does_not_wait_for_other_writers_of_its_table() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(directory.path())?;
    let (client, other) = (server.connect().await?, server.connect().await?);
    client
        .batch_execute(&format!("{TABLE}; SET lock_timeout = '1s'"))
        .await?;
    other.batch_execute(&format!("BEGIN; {}", fill(6000, 6000))).await?;
    // But for a row that one of them has written.
    let clashing = "INSERT INTO t SELECT g, 'c' || g, g % 100 FROM generate_series(1, 6000) g";
    assert_eq!(failure(&client, clashing).await.code().code(), "55P03");
    client.batch_execute(&fill(1, 5999)).await?;
    other.batch_execute("COMMIT").await?;
    assert_has(&client, 6000).await?;
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_keeps_constraints_and_does_not_read_itself() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(directory.path())?;
    let client = server.connect().await?;
    client.batch_execute(&format!("{TABLE}; {}", fill(1, 3000))).await?;
    client
        .batch_execute("INSERT INTO t SELECT id + 3000, 'c' || id + 3000, kind FROM t")
        .await?;
    assert_has(&client, 6000).await?;
    let child = "CREATE TABLE child (id int REFERENCES t, n int CHECK (n < 7000)) PARTITION BY HASH (id);
        CREATE TABLE child0 PARTITION OF child FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE child1 PARTITION OF child FOR VALUES WITH (MODULUS 2, REMAINDER 1)";
    client.batch_execute(child).await?;
    let insert = |values: &str| format!("INSERT INTO child SELECT {values} FROM generate_series(1, 6000) g");
    assert_eq!(failure(&client, &insert("g + 1, g")).await.code().code(), "23503");
    assert_eq!(failure(&client, &insert("g, g + 1000")).await.code().code(), "23514");
    client.batch_execute(&insert("g, g")).await?;
    assert_eq!(
        one(&client, "SELECT count(*), count(DISTINCT tableoid) FROM child").await?,
        "6000|2"
    );

    let error = failure(&client, "CREATE UNIQUE INDEX ON child0 ((n / 5000 * n))").await;
    assert_eq!((error.code().code(), error.detail().is_some()), ("23505", true));
    client
        .batch_execute("CREATE TABLE copied AS SELECT * FROM child; ALTER TABLE copied ADD PRIMARY KEY (n)")
        .await?;
    assert_eq!(one(&client, "SELECT id FROM copied WHERE n = 5555").await?, "5555");
    server.stop()
}
