//! What a privilege decides before there is a statement to refuse.

use anyhow::{Result, ensure};
use tests::Server;
use tokio_postgres::{Client, NoTls};

/// Each statement is refused with 42501 and a message, which is PostgreSQL 15's.
async fn ensure_refused(client: &Client, cases: &[(&str, &str)]) -> Result<()> {
    for (statement, message) in cases {
        client.batch_execute("BEGIN").await?;
        let refused = client.batch_execute(statement).await.err();
        let refused = refused.as_ref().and_then(tokio_postgres::Error::as_db_error);
        let is_right = refused.is_some_and(|error| error.code().code() == "42501" && error.message() == *message);
        ensure!(is_right, "{statement}: {refused:?}");
        client.batch_execute("ROLLBACK").await?;
    }
    Ok(())
}

#[tokio::test]
async fn who_may_not_connect_to_a_database_does_not_get_in() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let owner = server.connect().await?;
    let enter = format!("host=127.0.0.1 port={} user=bob dbname=cambium", server.port());
    owner.batch_execute("CREATE ROLE bob LOGIN").await?;
    drop(tokio_postgres::connect(&enter, NoTls).await?);

    owner
        .batch_execute("REVOKE CONNECT ON DATABASE cambium FROM PUBLIC")
        .await?;
    let refused = tokio_postgres::connect(&enter, NoTls).await.err();
    let refused = refused.as_ref().and_then(tokio_postgres::Error::as_db_error);
    ensure!(
        refused.is_some_and(|error| error.code().code() == "42501"
            && error.message() == "permission denied for database \"cambium\""
            && error.detail() == Some("User does not have CONNECT privilege.")),
        "{refused:?}"
    );
    // A superuser is not asked.
    drop(server.connect().await?);

    owner.batch_execute("GRANT CONNECT ON DATABASE cambium TO bob").await?;
    drop(tokio_postgres::connect(&enter, NoTls).await?);
    server.stop()
}

/// The details are PostgreSQL 15's.
#[tokio::test]
async fn a_role_that_still_has_something_is_not_dropped() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let owner = server.connect().await?;
    owner.batch_execute("CREATE ROLE r1; CREATE TABLE tt (a int)").await?;
    for (prepare, detail) in [
        ("GRANT SELECT ON tt TO r1", "privileges for table tt"),
        (
            "REVOKE ALL ON tt FROM r1; CREATE SCHEMA ss AUTHORIZATION r1",
            "owner of schema ss",
        ),
        (
            "DROP SCHEMA ss; CREATE FUNCTION ff() RETURNS int LANGUAGE sql AS 'SELECT 1';
             ALTER FUNCTION ff() OWNER TO r1; GRANT CONNECT ON DATABASE postgres TO r1",
            "privileges for database postgres\nowner of function ff()",
        ),
    ] {
        owner.batch_execute(prepare).await?;
        let refused = owner.batch_execute("DROP ROLE r1").await.err();
        let refused = refused.as_ref().and_then(tokio_postgres::Error::as_db_error);
        let is_right = refused.is_some_and(|error| error.code().code() == "2BP01" && error.detail() == Some(detail));
        ensure!(is_right, "{detail}: {refused:?}");
    }
    owner
        .batch_execute("DROP FUNCTION ff(); REVOKE CONNECT ON DATABASE postgres FROM r1; DROP ROLE r1")
        .await?;
    server.stop()
}

#[tokio::test]
async fn what_belongs_to_others_is_not_changed() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    for statement in [
        "CREATE ROLE bob",
        "GRANT CREATE ON SCHEMA public TO bob",
        "GRANT CREATE ON DATABASE cambium TO bob",
        "CREATE SCHEMA closed",
        "CREATE TABLE secret (card text PRIMARY KEY)",
        "CREATE TABLE parts (card text) PARTITION BY LIST (card)",
        "CREATE TABLE part PARTITION OF parts FOR VALUES IN ('a')",
        "CREATE SEQUENCE numbers",
        "CREATE VIEW shown AS SELECT 1 AS one",
        "CREATE TYPE mood AS ENUM ('fine')",
        "CREATE TYPE pair AS (a int, b int)",
        "CREATE DOMAIN size AS int",
        "CREATE FUNCTION answer() RETURNS int LANGUAGE sql RETURN 42",
        "SET ROLE bob",
        "CREATE TABLE mine (card text)",
        "CREATE TABLE my_parts (card text) PARTITION BY LIST (card)",
        "CREATE TABLE numbered (k int PRIMARY KEY)",
        "RESET ROLE",
        "CREATE TABLE refers (k int REFERENCES numbered)",
        "SET ROLE bob",
    ] {
        client.batch_execute(statement).await?;
    }
    let cases = [
        // Who owns a parent reads its children.
        ("ALTER TABLE secret INHERIT mine", "must be owner of table secret"),
        (
            "ALTER TABLE my_parts ATTACH PARTITION secret FOR VALUES IN ('a')",
            "must be owner of table secret",
        ),
        ("ALTER TABLE mine INHERIT secret", "must be owner of table secret"),
        (
            "CREATE TABLE child () INHERITS (secret)",
            "must be owner of table secret",
        ),
        (
            "ALTER TABLE parts ATTACH PARTITION mine FOR VALUES IN ('b')",
            "must be owner of table parts",
        ),
        (
            "ALTER TABLE parts DETACH PARTITION part",
            "must be owner of table parts",
        ),
        (
            "CREATE TABLE another PARTITION OF parts FOR VALUES IN ('b')",
            "must be owner of table parts",
        ),
        // Whoever refers to a table finds out which keys it has.
        (
            "CREATE TABLE guess (card text REFERENCES secret)",
            "permission denied for table secret",
        ),
        ("CREATE TABLE alike (LIKE secret)", "permission denied for table secret"),
        ("LOCK TABLE secret", "permission denied for table secret"),
        (
            "LOCK TABLE secret IN ACCESS SHARE MODE",
            "permission denied for table secret",
        ),
        ("TRUNCATE numbered CASCADE", "permission denied for table refers"),
        (
            "ALTER INDEX secret_pkey RENAME TO found",
            "must be owner of index secret_pkey",
        ),
        (
            "COMMENT ON INDEX secret_pkey IS 'x'",
            "must be owner of index secret_pkey",
        ),
        ("ALTER SEQUENCE numbers RESTART", "must be owner of sequence numbers"),
        (
            "CREATE OR REPLACE VIEW shown AS SELECT 2 AS one",
            "must be owner of view shown",
        ),
        ("ALTER TYPE mood ADD VALUE 'sad'", "must be owner of type mood"),
        ("ALTER TYPE mood OWNER TO bob", "must be owner of type mood"),
        ("ALTER TYPE pair RENAME TO couple", "must be owner of type pair"),
        ("DROP TYPE mood", "must be owner of type mood"),
        ("DROP TYPE pair", "must be owner of type pair"),
        ("DROP DOMAIN size", "must be owner of type size"),
        ("DROP FUNCTION answer()", "must be owner of function answer"),
        ("COMMENT ON SCHEMA public IS 'x'", "must be owner of schema public"),
        (
            "COMMENT ON DATABASE cambium IS 'x'",
            "must be owner of database cambium",
        ),
        (
            "ALTER TABLE mine SET SCHEMA closed",
            "permission denied for schema closed",
        ),
        (
            "CREATE SCHEMA theirs AUTHORIZATION cambium",
            "must be member of role \"cambium\"",
        ),
    ];
    ensure_refused(&client, &cases).await?;

    // What one owns is another matter, sequences of a table that one was given among them.
    for statement in [
        "CREATE TABLE child () INHERITS (mine)",
        "ALTER TABLE child NO INHERIT mine",
        "ALTER TABLE mine RENAME TO still_mine",
        "RESET ROLE",
        "CREATE TABLE given (id serial, card text)",
        "ALTER TABLE given OWNER TO bob",
        "SET ROLE bob",
        "INSERT INTO given (card) VALUES ('a')",
    ] {
        client.batch_execute(statement).await?;
    }
    server.stop()
}

#[tokio::test]
async fn something_is_given_to_who_might_have_made_it() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    for statement in [
        "CREATE ROLE bob",
        "CREATE ROLE crew",
        "GRANT crew TO bob",
        "GRANT CREATE ON SCHEMA public TO bob",
        "CREATE DATABASE theirs OWNER bob",
        "SET ROLE bob",
        "CREATE TABLE mine (a int)",
        "CREATE TYPE mood AS ENUM ('fine')",
        "CREATE TYPE pair AS (a int, b int)",
        "CREATE FUNCTION answer() RETURNS int LANGUAGE sql RETURN 42",
        "ALTER DATABASE theirs OWNER TO bob",
    ] {
        client.batch_execute(statement).await?;
    }
    let cases = [
        (
            "ALTER DATABASE theirs OWNER TO crew",
            "permission denied to change owner of database",
        ),
        ("ALTER TABLE mine OWNER TO crew", "permission denied for schema public"),
        ("ALTER TYPE mood OWNER TO crew", "permission denied for schema public"),
        ("ALTER TYPE pair OWNER TO crew", "permission denied for schema public"),
        (
            "ALTER FUNCTION answer() OWNER TO crew",
            "permission denied for schema public",
        ),
    ];
    ensure_refused(&client, &cases).await?;
    for statement in [
        "RESET ROLE",
        "ALTER ROLE bob CREATEDB",
        "GRANT CREATE ON SCHEMA public TO crew",
        "REVOKE EXECUTE ON FUNCTION answer() FROM PUBLIC",
        "SET ROLE bob",
        "ALTER DATABASE theirs OWNER TO crew",
        "ALTER TABLE mine OWNER TO crew",
        "ALTER FUNCTION answer() OWNER TO crew",
        "SET ROLE crew",
        // What the old owner was granted is the new one's.
        "SELECT answer()",
    ] {
        client.batch_execute(statement).await?;
    }
    server.stop()
}

#[tokio::test]
async fn a_materialized_view_reads_what_its_owner_may_read() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    for statement in [
        "CREATE ROLE bob",
        "GRANT CREATE ON SCHEMA public TO bob",
        "CREATE TABLE secret (card text)",
        "GRANT SELECT ON secret TO bob",
        "SET ROLE bob",
        "CREATE MATERIALIZED VIEW kept AS SELECT card FROM secret",
        "RESET ROLE",
        "REFRESH MATERIALIZED VIEW kept",
        "REVOKE SELECT ON secret FROM bob",
    ] {
        client.batch_execute(statement).await?;
    }
    let refresh = ("REFRESH MATERIALIZED VIEW kept", "permission denied for table secret");
    ensure_refused(&client, &[refresh]).await?;
    server.stop()
}

#[tokio::test]
async fn who_may_create_roles_is_no_superuser() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    client
        .batch_execute("CREATE ROLE chief SUPERUSER; CREATE ROLE maker CREATEROLE; CREATE ROLE plain")
        .await?;
    client.batch_execute("SET ROLE maker").await?;
    let attribute = "must be superuser to alter superuser roles or change superuser attribute";
    let cases = [
        (
            "CREATE ROLE x SUPERUSER LOGIN",
            "must be superuser to create superusers",
        ),
        ("CREATE ROLE x IN ROLE chief", "must be superuser to alter superusers"),
        ("GRANT chief TO maker", "must be superuser to alter superusers"),
        (
            "ALTER ROLE chief SET work_mem = '1MB'",
            "must be superuser to alter superusers",
        ),
        ("ALTER ROLE chief PASSWORD 'x'", attribute),
        ("ALTER ROLE plain SUPERUSER", attribute),
        ("ALTER ROLE chief RENAME TO x", "must be superuser to rename superusers"),
        ("DROP ROLE chief", "must be superuser to drop superusers"),
    ];
    ensure_refused(&client, &cases).await?;
    for statement in [
        "CREATE ROLE x LOGIN PASSWORD 'x'",
        "GRANT x TO plain",
        "REVOKE x FROM plain",
        "ALTER ROLE x CREATEDB",
        "ALTER ROLE x RENAME TO y",
        "DROP ROLE y",
        "SET ROLE plain",
        "ALTER ROLE plain PASSWORD 'x'",
    ] {
        client.batch_execute(statement).await?;
    }
    let cases = [
        ("CREATE ROLE x", "permission denied to create role"),
        ("ALTER ROLE maker PASSWORD 'x'", "permission denied"),
        ("ALTER ROLE maker RENAME TO x", "permission denied to rename role"),
        ("GRANT maker TO plain", "must have admin option on role \"maker\""),
        ("DROP ROLE maker", "permission denied to drop role"),
    ];
    ensure_refused(&client, &cases).await?;
    server.stop()
}

#[tokio::test]
async fn a_session_whose_role_was_dropped_has_no_rights() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let owner = server.connect().await?;
    owner
        .batch_execute("CREATE ROLE bob LOGIN; CREATE TABLE secret (card text)")
        .await?;
    let enter = format!("host=127.0.0.1 port={} user=bob dbname=cambium", server.port());
    let (bob, connection) = tokio_postgres::connect(&enter, NoTls).await?;
    tokio::spawn(connection);
    owner.batch_execute("DROP ROLE bob").await?;
    ensure_refused(&bob, &[("DROP TABLE secret", "must be owner of table secret")]).await?;
    server.stop()
}
