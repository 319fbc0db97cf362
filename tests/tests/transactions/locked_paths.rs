//! `SELECT … FOR UPDATE OF t PATH (…)`.

use anyhow::Result;
use tests::Server;
use tokio_postgres::Client;

const SEATS: &str = r#"'{"seats": {"1A": "free", "1B": "free"}}'"#;

/// The SQLSTATE that a statement fails with; empty if it succeeds.
async fn code(client: &Client, statement: &str) -> String {
    let error = client.batch_execute(statement).await.err();
    error.map_or_else(String::new, |error| {
        error.code().map_or("?", |code| code.code()).to_owned()
    })
}

fn lock(strength: &str, seat: &str, wait: &str) -> String {
    format!(
        "SELECT doc->'seats'->>'{seat}' FROM flight f WHERE id = 1 FOR {strength} OF f PATH (doc->'seats'->'{seat}') {wait}"
    )
}

#[tokio::test]
async fn only_that_path_is_locked() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (one, two) = (server.connect().await?, server.connect().await?);
    two.batch_execute("SET lock_timeout = 1").await?;
    // The partition has its columns in another order.
    let partitioned = "CREATE TABLE flight (id int PRIMARY KEY, doc jsonb) PARTITION BY RANGE (id);
        CREATE TABLE part (doc jsonb, id int NOT NULL); ALTER TABLE flight ATTACH PARTITION part DEFAULT";
    let plain = "CREATE TABLE flight (id int PRIMARY KEY, doc jsonb)";
    for (table, level) in [
        (plain, "READ COMMITTED"),
        (plain, "REPEATABLE READ"),
        (plain, "SERIALIZABLE"),
        (partitioned, "READ COMMITTED"),
    ] {
        let create = format!("DROP TABLE IF EXISTS flight; {table}; INSERT INTO flight VALUES (1, {SEATS})");
        one.batch_execute(&create).await?;
        one.batch_execute(&format!("BEGIN ISOLATION LEVEL {level}")).await?;
        one.batch_execute(&lock("UPDATE", "1A", "")).await?;
        for (statement, expected) in [
            (lock("UPDATE", "1B", "NOWAIT"), ""),
            (lock("UPDATE", "1A", "NOWAIT"), "55P03"),
            (lock("SHARE", "1A", ""), "55P03"),
            ("UPDATE flight SET doc['seats']['1B'] = '1'".into(), ""),
            ("UPDATE flight SET doc['seats']['1A'] = '1'".into(), "55P03"),
            ("UPDATE flight SET doc['seats'] = '{}'".into(), "55P03"),
            ("DELETE FROM flight".into(), "55P03"),
        ] {
            assert_eq!(code(&two, &statement).await, expected, "{level}: {statement}");
        }
        let skipping = "SELECT id FROM flight f FOR UPDATE OF f PATH (doc['seats'][$1::text]) SKIP LOCKED";
        assert_eq!(two.query(skipping, &[&"1A"]).await?.len(), 0);
        assert_eq!(two.query(skipping, &[&"1B"]).await?.len(), 1);
        let book = "UPDATE flight SET doc['seats']['1A'] = '2' WHERE id = 1; COMMIT";
        one.batch_execute(book).await?;
    }
    server.stop()
}

#[tokio::test]
async fn a_waiter_sees_the_new_value() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let claim = "SELECT id FROM flight f WHERE doc#>>'{seats,1A}' = 'free' FOR UPDATE OF f PATH (doc#>'{seats,1A}')";
    let steps = [
        (0, format!("CREATE TABLE flight AS SELECT 1 id, {SEATS}::jsonb doc")),
        (0, format!("BEGIN; {claim}")),
        (1, format!("SELECT count(*) FROM ({claim}) free")),
        (0, "UPDATE flight SET doc['seats']['1A'] = '1'; COMMIT".into()),
    ];
    let clients = vec![server.connect().await?, server.connect().await?];
    let steps = tests::interleaving::run(clients, &server.connect().await?, &steps).await?;
    assert_eq!((steps[2].error.as_deref(), steps[2].number()), (None, 0), "{steps:?}");
    server.stop()
}

#[tokio::test]
async fn what_is_no_path_is_refused() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let create = format!("CREATE TABLE flight AS SELECT 1 id, {SEATS}::jsonb doc");
    client.batch_execute(&create).await?;
    for (clause, expected) in [
        ("UPDATE OF f PATH (f.doc->'a', f.doc->0)", ""),
        ("UPDATE OF f PATH (f.id)", "42P10"),
        ("UPDATE OF f PATH (g.doc->'a')", "42P10"),
        ("UPDATE OF f PATH (f.doc || '{}')", "42P10"),
        ("UPDATE OF f PATH (f.doc->g.id)", "0A000"),
        ("UPDATE OF f PATH (f.doc->NULL::text)", "22004"),
        ("UPDATE OF f PATH ()", "42601"),
        ("UPDATE OF f, g PATH (f.doc)", "42601"),
        ("KEY SHARE OF f PATH (f.doc)", "42601"),
    ] {
        let statement = format!("SELECT 1 FROM flight f, flight g FOR {clause}");
        assert_eq!(code(&client, &statement).await, expected, "{clause}");
    }
    let view = format!("CREATE VIEW v AS {}", lock("UPDATE", "1A", ""));
    assert_eq!(code(&client, &view).await, "0A000");
    server.stop()
}
