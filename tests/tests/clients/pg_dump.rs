//! pg_dump 15 of a database: what it writes restores into Cambium, where it dumps alike, and into PostgreSQL.

use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use tests::Server;
use tests::postgres::Postgres;

const SCHEMA: &str = r#"
CREATE SCHEMA sales;
CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
CREATE DOMAIN positive AS int CHECK (value > 0);
CREATE TYPE pair AS (x int, y text);
CREATE TABLE customer (
  id serial PRIMARY KEY, name text NOT NULL, email varchar(100) UNIQUE, m mood DEFAULT 'ok', age positive,
  CONSTRAINT long_name CHECK (length(name) > 1));
CREATE TABLE sales.orders (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer int REFERENCES customer (id) ON DELETE CASCADE,
  doc jsonb DEFAULT '{}', total numeric(10,2), code text GENERATED ALWAYS AS (doc->>'code') STORED);
CREATE INDEX orders_total ON sales.orders (total DESC);
CREATE UNIQUE INDEX orders_code ON sales.orders ((doc->>'code')) WHERE total > 0;
CREATE VIEW big AS SELECT o.id, c.name FROM sales.orders o JOIN customer c ON c.id = o.customer WHERE o.total > 10;
CREATE TABLE part_of (
  part int PRIMARY KEY DEFERRABLE, whole int REFERENCES customer DEFERRABLE INITIALLY DEFERRED,
  place int, CONSTRAINT one_place UNIQUE (whole, place) DEFERRABLE INITIALLY DEFERRED);
CREATE VIEW adults AS SELECT * FROM customer WHERE age > 2 WITH LOCAL CHECK OPTION;
CREATE VIEW named_adults AS SELECT * FROM adults WHERE name <> '' WITH CASCADED CHECK OPTION;
CREATE VIEW a_view_of_big AS SELECT name FROM big;
CREATE SEQUENCE counter START 5 INCREMENT 3;
COMMENT ON TABLE customer IS 'people';
COMMENT ON COLUMN customer.name IS 'their name';
INSERT INTO customer (name, email, age) VALUES ('Ann', 'a@x', 3), ('Bob', NULL, 4);
INSERT INTO part_of VALUES (1, 1, 1), (2, 1, 2);
INSERT INTO sales.orders (customer, doc, total) VALUES (1, '{"code": "a", "n": [1.50, null]}', 12.5), (2, '{"code": "b"}', 3);
SELECT nextval('counter');
CREATE TABLE visit (id int PRIMARY KEY, customer int REFERENCES customer ON DELETE SET NULL (customer)) PARTITION BY RANGE (id);
CREATE TABLE visit_old PARTITION OF visit DEFAULT PARTITION BY HASH (id);
CREATE TABLE visit_old_all PARTITION OF visit_old FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE INDEX ON visit (customer);
INSERT INTO visit VALUES (1, 1);
CREATE TABLE vehicle (wheels int);
CREATE TABLE bicycle () INHERITS (vehicle);
CREATE TABLE plain (a int, b bytea, c text[], d date, e interval, f uuid, g bool, h float8);
INSERT INTO plain VALUES
  (1, '\x0102', '{a,"b c"}', '2020-01-01', '1 day 2 hours', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', true, 1.5),
  (NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
"#;

/// What is asked of a restored database.
const CHECK: &str = "SELECT count(*), sum(total), (SELECT string_agg(name, ',') FROM a_view_of_big),
  (SELECT nextval('counter')), (SELECT count(*) FROM plain WHERE c[2] = 'b c') FROM sales.orders";

/// Runs a client with a text as its input; what it prints.
fn run(mut command: Command, input: &str) -> Result<String> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    child.stdin.take().context("its input")?.write_all(input.as_bytes())?;
    let output = child.wait_with_output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

fn psql(server: &Server, database: &str, text: &str) -> Result<String> {
    let mut command = server.command("psql");
    command.args(["-X", "-q", "-At", "-v", "ON_ERROR_STOP=1", "-d", database]);
    run(command, text)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dump_restores_into_cambium_and_postgresql() -> Result<()> {
    if tests::is_client_missing("pg_dump") {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    psql(&server, "cambium", SCHEMA)?;
    let dump = |database: &str, options: &[&str]| {
        let mut command = server.command("pg_dump");
        command.args(options).args(["-d", database]);
        // Clients newer than 15.13 put a line with a random word at both ends.
        let text = run(command, "")?;
        let lines = text
            .lines()
            .filter(|line| !line.starts_with("\\restrict") && !line.starts_with("\\unrestrict"));
        Ok::<String, anyhow::Error>(lines.collect::<Vec<_>>().join("\n") + "\n")
    };
    let postgres = Postgres::start().await?;
    if let Some(postgres) = &postgres {
        postgres
            .connect()
            .await?
            .batch_execute("CREATE ROLE cambium SUPERUSER LOGIN")
            .await?;
    }
    for (copy, options) in [
        ("by_copy", &[][..]),
        ("by_inserts", &["--inserts"]),
        ("schema_only", &["--schema-only"]),
    ] {
        let text = dump("cambium", options)?;
        ensure!(
            !text.contains("json_paths"),
            "the server's own schema is no part of a dump"
        );
        psql(&server, "cambium", &format!("CREATE DATABASE {copy}"))?;
        psql(&server, copy, &text).with_context(|| format!("{copy} into Cambium:\n{text}"))?;
        let again = dump(copy, options)?;
        ensure!(
            again == text,
            "{copy} dumps differently:\n{again}\n-- instead of\n{text}"
        );
        let wants = if copy == "schema_only" {
            "0|||5|0"
        } else {
            "2|15.50|Ann|8|1"
        };
        ensure!(psql(&server, copy, CHECK)?.trim() == wants, "{copy}");
        let Some(postgres) = &postgres else { continue };
        postgres
            .connect()
            .await?
            .batch_execute(&format!("CREATE DATABASE {copy}"))
            .await?;
        let restored = psql_of_postgres(postgres, copy, &format!("{text}\nSET search_path = public;\n{CHECK};"));
        let restored = restored.with_context(|| format!("{copy} into PostgreSQL:\n{text}"))?;
        ensure!(
            restored.trim().lines().last() == Some(wants),
            "{copy} in PostgreSQL: {restored}"
        );
    }
    server.stop()
}

/// The definitions behave alike where they were made and in a restored dump, in Cambium and in PostgreSQL.
#[tokio::test(flavor = "multi_thread")]
async fn a_dump_keeps_what_definitions_mean() -> Result<()> {
    const DEFINITIONS: &str = include_str!("../../dump/definitions.sql");
    const WRITES: &str = include_str!("../../dump/writes.sql");
    if tests::is_client_missing("pg_dump") {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    psql(&server, "cambium", DEFINITIONS)?;
    let dump = run(server.command("pg_dump"), "")?;
    let expected = psql(&server, "cambium", WRITES)?;
    ensure!(expected.contains("walk|(2020-03-04)"), "{expected}");
    let compare = |found: String, what: &str| {
        let difference = found.lines().zip(expected.lines()).find(|(one, other)| one != other);
        ensure!(found == expected, "{what} differs: {difference:?}");
        Ok(())
    };

    psql(&server, "cambium", "CREATE DATABASE restored")?;
    psql(&server, "restored", &dump).with_context(|| format!("into Cambium:\n{dump}"))?;
    compare(psql(&server, "restored", WRITES)?, "the dump in Cambium")?;

    if let Some(postgres) = Postgres::start().await? {
        let psql = |database: &str, text: &str| psql_of_postgres(&postgres, database, text);
        psql("postgres", "CREATE ROLE cambium SUPERUSER")?;
        for (database, text) in [("made", DEFINITIONS), ("restored", &dump)] {
            psql("postgres", &format!("CREATE DATABASE {database}"))?;
            psql(database, text).with_context(|| format!("into PostgreSQL:\n{text}"))?;
            compare(psql(database, WRITES)?, &format!("what PostgreSQL {database}"))?;
        }
    }
    server.stop()
}

fn psql_of_postgres(postgres: &Postgres, database: &str, text: &str) -> Result<String> {
    let mut command = Command::new("psql");
    command.args(["-X", "-q", "-At", "-v", "ON_ERROR_STOP=1"]);
    command.args(["-h", "127.0.0.1", "-U", "postgres", "-d", database]);
    command.args(["-p", &postgres.port().to_string()]).env("PGTZ", "UTC");
    run(command, text)
}

/// Roles, databases and their settings of every kind that a dump has to carry.
const GLOBALS: &str = r#"
CREATE ROLE staff; CREATE ROLE gone; CREATE ROLE "Big Boss" SUPERUSER BYPASSRLS;
CREATE USER ann CREATEDB NOINHERIT CONNECTION LIMIT 5 PASSWORD 'it''s' VALID UNTIL '2999-01-01' IN ROLE gone, staff;
CREATE USER watch CREATEROLE IN ROLE pg_monitor, pg_read_all_data;
DROP ROLE gone;
GRANT staff TO watch WITH ADMIN OPTION GRANTED BY "Big Boss";
COMMENT ON ROLE ann IS 'keeps the shop';
ALTER ROLE ann SET search_path = sales, "Odd One", public;
CREATE DATABASE shop OWNER ann REPLICAS 1;
ALTER DATABASE shop SET work_mem = '8MB';
ALTER DATABASE cambium SET lock_timeout = '1min';
ALTER ROLE ann IN DATABASE shop SET DateStyle = 'ISO, DMY';
REVOKE CONNECT ON DATABASE shop FROM PUBLIC;
GRANT CONNECT ON DATABASE shop TO staff;
CREATE EXTENSION pg_stat_statements;
CREATE TABLE first (n int); INSERT INTO first VALUES (1);
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_dump_of_everything_restores_into_a_new_cluster() -> Result<()> {
    if tests::is_client_missing("pg_dumpall") {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let old = Server::start(&directory.path().join("old"))?;
    let new = Server::start(&directory.path().join("new"))?;
    psql(&old, "cambium", GLOBALS)?;
    psql(&old, "shop", SCHEMA)?;
    let dump_all = |server: &Server| {
        let text = run(server.command("pg_dumpall"), "")?;
        let lines = text
            .lines()
            .filter(|line| !line.starts_with("\\restrict") && !line.starts_with("\\unrestrict"));
        anyhow::Ok(lines.collect::<Vec<_>>().join("\n"))
    };
    let dump = dump_all(&old)?;
    for part in [
        "NOINHERIT NOCREATEROLE CREATEDB LOGIN NOREPLICATION NOBYPASSRLS CONNECTION LIMIT 5 PASSWORD 'SCRAM",
        "VALID UNTIL '2999-01-01",
        "GRANTED BY \"Big Boss\"",
        "GRANT pg_monitor TO watch",
        "keeps the shop",
    ] {
        ensure!(dump.contains(part), "{part} is missing from {dump}");
    }
    psql(&new, "postgres", &dump)?;
    assert_eq!(dump_all(&new)?, dump);
    let replicas = "SELECT setconfig FROM pg_db_role_setting, pg_database d WHERE d.oid = setdatabase \
                    AND datname = 'shop' AND setrole = 0";
    assert_eq!(
        psql(&new, "cambium", replicas)?.trim(),
        "{work_mem=8MB,cambium.replicas=1}"
    );
    let mut ann = new.command("psql");
    ann.args(["-X", "-At", "-U", "ann", "-d", "shop"])
        .env("PGPASSWORD", "it's");
    assert_eq!(run(ann, "SHOW DateStyle; SHOW work_mem")?, "ISO, DMY\n8MB\n");

    // In parallel, by a role that may only read.
    let archive = directory.path().join("archive");
    let mut parallel = new.command("pg_dump");
    parallel
        .args(["-U", "watch", "-d", "shop", "-j", "3", "-Fd", "-f"])
        .arg(&archive);
    run(parallel, "")?;
    psql(&new, "cambium", "CREATE DATABASE copy")?;
    let mut restore = new.command("pg_restore");
    restore.args(["-d", "copy", "-j", "3", "--exit-on-error"]).arg(&archive);
    run(restore, "")?;
    assert_eq!(psql(&new, "copy", CHECK)?.trim(), "2|15.50|Ann|8|1");

    // A cluster that is in use says that they exist.
    for statement in ["CREATE ROLE cambium", "CREATE DATABASE cambium TEMPLATE template0"] {
        let error = psql(&new, "postgres", statement).err().context(statement)?;
        ensure!(error.to_string().contains("already exists"), "{error}");
    }
    Ok(())
}
