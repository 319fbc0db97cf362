//! Foreign keys that PostgreSQL 15 refuses to declare. The first release accepts them, so they have to keep working.

use anyhow::Result;
use tests::Server;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

async fn assert_violates(client: &Client, statement: &str) {
    let error = client.batch_execute(statement).await.expect_err(statement);
    assert_eq!(error.code(), Some(&SqlState::FOREIGN_KEY_VIOLATION), "{statement}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_child_of_a_wider_type_references_only_equal_values() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start(&data)?;
    let client = server.connect().await?;
    for ty in ["numeric", "float8"] {
        let setup = format!(
            "DROP TABLE IF EXISTS part, crate;
             CREATE TABLE crate (id bigint PRIMARY KEY);
             CREATE TABLE part (crate {ty} REFERENCES crate ON UPDATE CASCADE);
             CREATE INDEX ON part (crate);
             INSERT INTO crate VALUES (1), (2);
             INSERT INTO part VALUES (2.0)"
        );
        client.batch_execute(&setup).await?;
        for value in ["1.4", "3", "1e30", "'NaN'"] {
            assert_violates(&client, &format!("INSERT INTO part VALUES ({value})")).await;
        }
        assert_violates(&client, "DELETE FROM crate WHERE id = 2").await;
        client.batch_execute("UPDATE crate SET id = 5 WHERE id = 2").await?;
        let moved: i32 = client.query_one("SELECT crate::int FROM part", &[]).await?.get(0);
        assert_eq!(moved, 5, "{ty}");
    }
    server.stop()?;
    tests::check(&data).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partitioned_table_takes_a_foreign_key_that_is_not_valid() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let setup = "CREATE TABLE crate (id int PRIMARY KEY);
        CREATE TABLE part (kind int, crate int) PARTITION BY LIST (kind);
        CREATE TABLE bolt PARTITION OF part FOR VALUES IN (1);
        INSERT INTO part VALUES (1, 7);
        ALTER TABLE part ADD CONSTRAINT packed FOREIGN KEY (crate) REFERENCES crate NOT VALID;
        CREATE TABLE nut PARTITION OF part FOR VALUES IN (2)";
    client.batch_execute(setup).await?;
    assert_violates(&client, "INSERT INTO part VALUES (1, 8)").await;
    assert_violates(&client, "INSERT INTO part VALUES (2, 8)").await;
    let validate = "ALTER TABLE part VALIDATE CONSTRAINT packed";
    assert_violates(&client, validate).await;
    client.batch_execute("INSERT INTO crate VALUES (7)").await?;
    client.batch_execute(validate).await?;
    let valid = "SELECT count(*) FROM pg_constraint WHERE conname = 'packed' AND convalidated";
    assert_eq!(client.query_one(valid, &[]).await?.get::<_, i64>(0), 3);
    Ok(())
}
