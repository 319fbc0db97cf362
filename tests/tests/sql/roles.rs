//! What the sessions of different roles may do and see of each other.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::Server;
use tokio_postgres::error::DbError;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

pub async fn connect(server: &Server, parameters: &str) -> Result<Client> {
    let parameters = format!("host=127.0.0.1 port={} dbname=cambium {parameters}", server.port());
    let (client, connection) = tokio_postgres::connect(&parameters, NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// The first column of a query's rows, a line each.
pub async fn lines(client: &Client, query: &str) -> Result<String> {
    let messages = client.simple_query(query).await?;
    let values = messages.iter().filter_map(|message| match message {
        SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap_or("NULL")),
        _ => None,
    });
    Ok(values.collect::<Vec<_>>().join("\n"))
}

pub async fn failure(client: &Client, statement: &str) -> Result<DbError> {
    let error = client.batch_execute(statement).await.err();
    let error = error.as_ref().and_then(tokio_postgres::Error::as_db_error);
    error.cloned().with_context(|| format!("{statement} did not fail"))
}

pub async fn ensure_denied(client: &Client, statement: &str) -> Result<()> {
    let error = failure(client, statement).await?;
    ensure!(error.code().code() == "42501", "{statement}: {error}");
    Ok(())
}

/// Waits until [`lines`] gives an answer.
pub async fn until(client: &Client, query: &str, expected: &str) -> Result<()> {
    let deadline = Instant::now() + tests::PATIENCE;
    loop {
        let found = lines(client, query).await?;
        if found == expected {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "{query} gives {found} and not {expected}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// The SQLSTATE with which a login is refused.
async fn refusal(server: &Server, parameters: &str) -> Result<String> {
    let error = connect(server, parameters).await.err().context("it may log in")?;
    let code = error.downcast_ref().and_then(tokio_postgres::Error::code);
    Ok(code.with_context(|| format!("{error:?}"))?.code().to_owned())
}

#[tokio::test]
async fn logins_obey_the_expiry_and_the_connection_limit() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start(&data)?;
    let roles = "CREATE USER late PASSWORD 'sesame' VALID UNTIL '2001-01-01'; CREATE USER lone CONNECTION LIMIT 1; \
                 CREATE USER boss SUPERUSER CONNECTION LIMIT 0";
    server.connect().await?.batch_execute(roles).await?;
    server.stop()?;

    let server = Server::start(&data)?;
    let admin = server.connect().await?;
    assert_eq!(refusal(&server, "user=late password=sesame").await?, "28P01");
    admin.batch_execute("ALTER ROLE late VALID UNTIL 'infinity'").await?;
    connect(&server, "user=late password=sesame").await?;

    connect(&server, "user=boss").await?;
    let first = connect(&server, "user=lone").await?;
    assert_eq!(refusal(&server, "user=lone").await?, "53300");
    drop(first);
    until(
        &admin,
        "SELECT count(*) FROM pg_stat_activity WHERE usename = 'lone'",
        "0",
    )
    .await?;
    let _second = connect(&server, "user=lone").await?;
    admin.batch_execute("ALTER ROLE lone CONNECTION LIMIT -1").await?;
    connect(&server, "user=lone").await?;
    server.stop()
}

#[tokio::test]
async fn pg_signal_backend_reaches_all_but_superusers() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    admin
        .batch_execute("CREATE USER guard IN ROLE pg_signal_backend; CREATE USER clerk")
        .await?;
    let guard = connect(&server, "user=guard").await?;
    let _clerk = connect(&server, "user=clerk").await?;
    let end = |role: &str| format!("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{role}'");
    ensure_denied(&guard, &end("cambium")).await?;
    assert_eq!(lines(&guard, &end("clerk")).await?, "t");
    server.stop()
}

#[tokio::test]
async fn a_session_follows_its_role_and_not_its_name() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    admin
        .batch_execute("CREATE TABLE safe (n int); CREATE ROLE eve LOGIN; GRANT SELECT ON safe TO eve")
        .await?;
    let eve = connect(&server, "user=eve").await?;
    let prepared = eve.prepare("SELECT * FROM safe").await?;
    admin
        .batch_execute("ALTER ROLE eve RENAME TO eva; CREATE ROLE eve SUPERUSER")
        .await?;
    assert_eq!(lines(&eve, "SELECT current_user").await?, "eva");
    eve.query(&prepared, &[]).await?;
    ensure_denied(&eve, "DELETE FROM safe").await?;

    admin
        .batch_execute("REVOKE ALL ON safe FROM eva; DROP ROLE eva; CREATE ROLE eva SUPERUSER")
        .await?;
    ensure!(eve.query(&prepared, &[]).await.is_err());
    for statement in ["SELECT * FROM safe", "SET ROLE eva", "SET SESSION AUTHORIZATION eva"] {
        ensure_denied(&eve, statement).await?;
    }
    let error = failure(&eve, "CREATE TEMP TABLE mine (n int)").await?;
    assert_eq!(error.code().code(), "42704");
    server.stop()
}

#[tokio::test]
async fn a_former_superuser_loses_its_powers_with_the_next_statement() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    admin
        .batch_execute("CREATE ROLE boss LOGIN SUPERUSER; CREATE ROLE clerk LOGIN; GRANT clerk TO boss")
        .await?;
    let (boss, clerk) = (
        connect(&server, "user=boss").await?,
        connect(&server, "user=clerk").await?,
    );
    boss.batch_execute("SET log_statement = none").await?;
    admin.batch_execute("ALTER ROLE boss NOSUPERUSER").await?;
    ensure_denied(&boss, "SET log_statement = none").await?;
    ensure_denied(&boss, "CHECKPOINT").await?;
    ensure_denied(&boss, "SET SESSION AUTHORIZATION cambium").await?;
    assert_eq!(lines(&boss, "SHOW is_superuser").await?, "off");
    let pid = lines(&admin, "SELECT pg_backend_pid()").await?;
    ensure_denied(&boss, &format!("SELECT pg_terminate_backend({pid})")).await?;
    let pid = lines(&clerk, "SELECT pg_backend_pid()").await?;
    assert_eq!(lines(&boss, &format!("SELECT pg_cancel_backend({pid})")).await?, "t");
    server.stop()
}

#[tokio::test]
async fn a_session_can_start_in_another_role() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    admin
        .batch_execute("CREATE ROLE team; CREATE ROLE ann LOGIN IN ROLE team; ALTER ROLE ann SET role = team")
        .await?;
    let who = "SELECT session_user || ' as ' || current_user";
    assert_eq!(lines(&connect(&server, "user=ann").await?, who).await?, "ann as team");
    ensure!(connect(&server, "user=ann options='-c role=cambium'").await.is_err());

    let pooled = connect(&server, "user=cambium options='-c role=ann'").await?;
    ensure_denied(&pooled, "CREATE ROLE intruder").await?;
    for reset in ["RESET ROLE", "DISCARD ALL"] {
        pooled.batch_execute("SET ROLE team").await?;
        pooled.batch_execute(reset).await?;
        assert_eq!(lines(&pooled, who).await?, "cambium as ann");
    }

    let hashed = "ALTER ROLE ann PASSWORD 'md50123456789abcdef0123456789abcdef'";
    assert_eq!(failure(&admin, hashed).await?.code().code(), "0A000");
    server.stop()
}

/// The details are PostgreSQL 15's, except that it also shows the given values for a check option or a partition's bounds.
#[tokio::test]
async fn errors_show_no_values_that_the_role_cannot_read() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    client
        .batch_execute(
            "CREATE ROLE bob;
             CREATE TABLE card (id int PRIMARY KEY, pin text, n int NOT NULL CHECK (n > 0), UNIQUE (pin, n));
             INSERT INTO card VALUES (1, 'secret', 1), (2, 'secret', 2);
             CREATE VIEW front AS SELECT id, n FROM card WHERE n < 9 WITH CHECK OPTION;
             CREATE TABLE charge (card int REFERENCES card); INSERT INTO charge VALUES (1);
             CREATE TABLE zoned (zone int, pin text, CHECK (pin <> '')) PARTITION BY LIST (zone);
             CREATE TABLE zone_one PARTITION OF zoned FOR VALUES IN (1); INSERT INTO zoned VALUES (1, 'secret');
             GRANT SELECT, UPDATE ON front TO bob; GRANT INSERT, UPDATE, DELETE ON card, charge, zoned, zone_one TO bob;
             SET ROLE bob",
        )
        .await?;
    for (statement, code, detail) in [
        (
            "UPDATE front SET n = 0",
            "23514",
            Some("Failing row contains (n) = (0)."),
        ),
        (
            "UPDATE front SET n = NULL",
            "23502",
            Some("Failing row contains (n) = (null)."),
        ),
        (
            "INSERT INTO card (n, id) VALUES (0, 3)",
            "23514",
            Some("Failing row contains (id, n) = (3, 0)."),
        ),
        ("UPDATE front SET n = 10 WHERE id = 1", "44000", None),
        ("UPDATE front SET n = 2 WHERE id = 1", "23505", None),
        (
            "UPDATE charge SET card = 7",
            "23503",
            Some("Key is not present in table \"card\"."),
        ),
        (
            "DELETE FROM card",
            "23503",
            Some("Key is still referenced from table \"charge\"."),
        ),
        ("UPDATE zoned SET zone = 2", "23514", None),
        ("UPDATE zone_one SET zone = 2", "23514", None),
    ] {
        let error = failure(&client, statement).await?;
        assert_eq!((error.code().code(), error.detail()), (code, detail), "{statement}");
    }
    client
        .batch_execute("RESET ROLE; GRANT SELECT ON zoned TO bob; SET ROLE bob")
        .await?;
    let error = failure(&client, "UPDATE zoned SET pin = ''").await?;
    assert_eq!(error.detail(), Some("Failing row contains (1, )."));
    server.stop()
}

#[tokio::test]
async fn system_views_show_no_data_without_a_grant() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    admin
        .batch_execute(
            "CREATE ROLE bob LOGIN; CREATE TABLE login (token text PRIMARY KEY, doc jsonb, n int);
             INSERT INTO login VALUES ('secret', '{\"secret\": 1}', 0); GRANT UPDATE ON login TO bob",
        )
        .await?;
    let bob = connect(&server, "user=bob").await?;
    let explained = "EXPLAIN (LOCKS) UPDATE login SET n = 1";
    ensure!(lines(&admin, explained).await?.contains("secret"));
    ensure!(!lines(&bob, explained).await?.contains("secret"));

    let writer = server.connect().await?;
    writer
        .batch_execute("BEGIN; UPDATE login SET n = 1 WHERE token = 'secret'")
        .await?;
    let views = ["SELECT path FROM pg_locks", "SELECT path FROM cambium.json_paths"];
    for query in views {
        ensure!(!lines(&bob, query).await?.contains("secret"), "{query}");
    }
    let others =
        "SELECT DISTINCT concat(query, state, client_addr, client_port, backend_start, xact_start, query_start)
                  FROM pg_stat_activity WHERE usename = 'cambium'";
    assert_eq!(lines(&bob, others).await?, "<insufficient privilege>");
    admin.batch_execute("GRANT SELECT ON login TO bob").await?;
    for query in views {
        ensure!(lines(&bob, query).await?.contains("secret"), "{query}");
    }
    server.stop()
}

#[tokio::test]
async fn a_deadlock_names_keys_only_to_who_can_read_them() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    admin
        .batch_execute(
            "CREATE ROLE bob LOGIN; CREATE TABLE login (token text PRIMARY KEY, id int, n int);
             INSERT INTO login VALUES ('secret one', 1, 0), ('secret two', 2, 0);
             CREATE VIEW counts AS SELECT id, n FROM login; GRANT ALL ON counts TO bob",
        )
        .await?;
    for (user, is_shown) in [("user=bob", false), ("user=cambium", true)] {
        let (one, two) = (connect(&server, user).await?, connect(&server, user).await?);
        one.batch_execute("BEGIN; DELETE FROM counts WHERE id = 1").await?;
        two.batch_execute("BEGIN; DELETE FROM counts WHERE id = 2").await?;
        let (first, second) = tokio::join!(
            failure(&one, "DELETE FROM counts WHERE id = 2"),
            failure(&two, "DELETE FROM counts WHERE id = 1")
        );
        let error = first.or(second)?;
        assert_eq!(error.code().code(), "40P01");
        let detail = error.detail().context("a deadlock has a detail")?;
        assert_eq!(detail.contains("secret"), is_shown, "{detail}");
        one.batch_execute("ROLLBACK").await?;
        two.batch_execute("ROLLBACK").await?;
    }
    server.stop()
}
