//! Deep statements and cycles: each is answered or refused with 54001, and the server lives.

use anyhow::Result;
use tests::Server;
use tokio_postgres::{Client, SimpleQueryMessage};

/// The first value of the last row, or the SQLSTATE.
async fn ask(client: &Client, sql: &str) -> String {
    match client.simple_query(sql).await {
        Ok(messages) => {
            let mut values = messages.iter().rev().filter_map(|message| match message {
                SimpleQueryMessage::Row(row) => row.get(0),
                _ => None,
            });
            values.next().unwrap_or_default().to_owned()
        }
        Err(error) => error.code().map_or(error.to_string(), |code| code.code().to_owned()),
    }
}

fn nested(before: &str, core: &str, after: &str, count: usize) -> String {
    format!("{}{core}{}", before.repeat(count), after.repeat(count))
}

fn arms(operator: &str, count: usize) -> String {
    let arms: Vec<String> = (1..=count).map(|number| format!("SELECT {number} AS n")).collect();
    arms.join(&format!(" {operator} "))
}

async fn check(cases: &[(String, &str)]) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let setup = "CREATE TABLE t (id int PRIMARY KEY, a int); INSERT INTO t VALUES (1, 1)";
    client.batch_execute(setup).await?;
    for (sql, expected) in cases {
        assert_eq!(ask(&client, sql).await, *expected, "{}", &sql[..sql.len().min(90)]);
    }
    drop(client);
    server.stop()
}

#[tokio::test]
async fn deep_queries_are_answered() -> Result<()> {
    let with: String = (0..1000).map(|at| format!(", c{} AS (TABLE c{at})", at + 1)).collect();
    check(&[
        (format!("SELECT sum(n) FROM ({}) u", arms("UNION ALL", 4000)), "8002000"),
        (arms("UNION ALL", 100), "100"),
        (
            format!("SELECT count(*) FROM ({} UNION SELECT 1) u", arms("UNION", 1000)),
            "1000",
        ),
        (arms("EXCEPT", 300), "1"),
        (nested("SELECT * FROM (", "SELECT 7", ") q", 1400), "7"),
        (
            nested("SELECT a + 1 AS a FROM (", "SELECT a FROM t", " LIMIT 5) q", 500),
            "501",
        ),
        (format!("SELECT {} FROM t", nested("(SELECT ", "a", ")", 300)), "1"),
        (format!("SELECT a{} FROM t", " + a".repeat(2900)), "2901"),
        (
            format!("UPDATE t SET a = {} RETURNING a", nested("abs(", "a", ")", 1000)),
            "1",
        ),
        (format!("WITH c0 AS (SELECT 3){with} TABLE c1000"), "3"),
        (format!("EXPLAIN ANALYZE {}; SELECT 1", arms("EXCEPT", 200)), "1"),
    ])
    .await
}

#[tokio::test]
async fn deep_definitions_are_stored_and_used() -> Result<()> {
    let sum = format!("a{}", " + a".repeat(1000));
    let table = format!("CREATE TABLE c (a int CHECK ({sum} > 0), g int GENERATED ALWAYS AS ({sum}) STORED)");
    let function = format!("CREATE FUNCTION f(a int) RETURNS int LANGUAGE sql AS 'SELECT {sum}'");
    check(&[
        (
            format!("CREATE VIEW v AS {}; SELECT count(*) FROM v", arms("UNION ALL", 1000)),
            "1000",
        ),
        ("SELECT pg_get_viewdef('v') LIKE '%1000%'".into(), "t"),
        (
            "CREATE TABLE copied AS TABLE v; SELECT max(n) FROM copied".into(),
            "1000",
        ),
        (format!("{table}; INSERT INTO c VALUES (1) RETURNING g"), "1001"),
        (
            "SELECT length(pg_get_expr(adbin, adrelid)) > 4000 FROM pg_attrdef".into(),
            "t",
        ),
        (
            "ALTER TABLE c RENAME a TO b; UPDATE c SET b = 2 RETURNING g".into(),
            "2002",
        ),
        (format!("{function}; SELECT f(f(f(a - 1))) + f(a) FROM t"), "1001"),
    ])
    .await
}

#[tokio::test]
async fn what_is_too_deep_is_refused() -> Result<()> {
    let chain = |link: &str| (format!("SELECT a{} FROM t", link.repeat(20_000)), "54001");
    let tables: Vec<String> = (0..20_000).map(|at| format!("t t{at}")).collect();
    check(&[
        (arms("UNION ALL", 20_000), "54001"),
        (nested("SELECT * FROM (", "SELECT 1", ") q", 20_000), "54001"),
        (format!("SELECT 1 FROM {}", tables.join(", ")), "54001"),
        chain(" COLLATE \"C\""),
        chain(" AT TIME ZONE 'UTC'"),
        chain(" IN (1)"),
        chain(" ISNULL"),
        (
            "WITH RECURSIVE r (v) AS (SELECT ROW(1) UNION ALL SELECT ROW(v) FROM r) SELECT count(*) FROM r".into(),
            "54001",
        ),
        chain(" + CASE WHEN true THEN 1 END"),
    ])
    .await
}

#[tokio::test]
async fn views_that_name_each_other_cannot_be_used() -> Result<()> {
    let cycle =
        "CREATE VIEW ping AS TABLE t; CREATE VIEW pong AS TABLE ping; CREATE OR REPLACE VIEW ping AS TABLE pong";
    check(&[
        (cycle.into(), ""),
        ("TABLE ping".into(), "42P17"),
        ("UPDATE ping SET a = 2".into(), "42P17"),
        ("INSERT INTO pong VALUES (2, 2)".into(), "42P17"),
        ("BEGIN; LOCK ping; COMMIT".into(), ""),
        (
            "SELECT is_updatable FROM information_schema.views WHERE table_name = 'ping'".into(),
            "NO",
        ),
        ("SELECT pg_get_viewdef('ping') LIKE '%pong%'".into(), "t"),
        ("DROP VIEW ping CASCADE; SELECT to_regclass('pong') IS NULL".into(), "t"),
    ])
    .await
}
