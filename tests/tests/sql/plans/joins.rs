//! Estimates and memory limits that decide how a join runs.

use anyhow::{Result, ensure};
use tests::{NO_AUTO_ANALYZE, Server};

use super::rows;
use super::rows_read::{explain, read_by};

#[tokio::test]
async fn a_padded_value_is_found_in_the_statistics() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &[NO_AUTO_ANALYZE])?;
    let client = server.connect().await?;
    let table = "CREATE TABLE t AS SELECT ('k' || n % 4)::char(10) AS kind FROM generate_series(1, 2000) n; ANALYZE t";
    client.batch_execute(table).await?;
    let plan = explain(&client, "SELECT * FROM t WHERE kind = 'k1'").await?;
    assert_eq!(plan["Plan Rows"], 500, "{plan}");
    server.stop()
}

#[tokio::test]
async fn partners_that_exceed_work_mem_are_looked_up_in_parts() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &[NO_AUTO_ANALYZE])?;
    let client = server.connect().await?;
    let tables = "CREATE TABLE few AS SELECT n * 7 AS k FROM generate_series(1, 20) n;
        CREATE TABLE many AS SELECT n % 1000 AS k, repeat('x', 1000) || n AS pad FROM generate_series(1, 20000) n;
        CREATE INDEX ON many (k); ANALYZE; SET cambium.engine = row";
    client.batch_execute(tables).await?;
    let query = "SELECT count(*), sum(length(pad) * few.k) FROM few JOIN many USING (k)";
    let expected = rows(&client, query).await?;
    client.batch_execute("SET work_mem = '64kB'").await?;
    assert_eq!(rows(&client, query).await?, expected);
    let plan = explain(&client, query).await?;
    ensure!(read_by(&plan) < 2000.0, "{plan}");
    server.stop()
}

#[tokio::test]
async fn not_in_is_an_anti_join_while_its_columns_are_not_null() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &[NO_AUTO_ANALYZE])?;
    let client = server.connect().await?;
    let tables = "CREATE TABLE few (k int NOT NULL); INSERT INTO few VALUES (5), (0);
        CREATE TABLE many (k int PRIMARY KEY); INSERT INTO many SELECT generate_series(1, 20000); ANALYZE";
    client.batch_execute(tables).await?;
    let query = "SELECT k FROM few WHERE k NOT IN (SELECT k FROM many)";
    let expected = rows(&client, "SELECT 0").await?;
    assert_eq!(rows(&client, query).await?, expected);
    let plan = explain(&client, query).await?;
    ensure!(read_by(&plan) < 100.0, "{plan}");
    client
        .batch_execute("ALTER TABLE few ALTER k DROP NOT NULL; INSERT INTO few VALUES (NULL)")
        .await?;
    assert_eq!(rows(&client, query).await?, expected);
    server.stop()
}
