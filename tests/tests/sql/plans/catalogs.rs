//! A look-up in the system catalogs computes the rows of one relation, and finds what a scan finds.

use anyhow::{Result, ensure};
use tests::Server;

use super::rows;
use super::rows_read::{explain, read_by};

/// A relation, its key, and a value.
const LOOK_UPS: &[(&str, &str, &str)] = &[
    ("pg_class", "oid", "'t7'::regclass"),
    ("pg_class", "oid", "'t7_pkey'::regclass"),
    ("pg_class", "relname", "'t7'"),
    ("pg_class", "relname", "'t7_pkey'"),
    ("pg_attribute", "attrelid", "'t7'::regclass"),
    ("pg_attribute", "attrelid", "'pg_am'::regclass"),
    ("pg_attrdef", "adrelid", "'t7'::regclass"),
    ("pg_index", "indrelid", "'t7'::regclass"),
    ("pg_index", "indexrelid", "'t7_pkey'::regclass"),
    ("pg_constraint", "conrelid", "'t7'::regclass"),
    ("pg_sequence", "seqrelid", "'t7_id_seq'::regclass"),
    ("pg_type", "oid", "23"),
    ("pg_type", "oid", "1007"),
    ("pg_type", "oid", "'t7[]'::regtype"),
    ("pg_type", "oid", "'mood[]'::regtype"),
    ("pg_description", "objoid", "'t7'::regclass"),
    ("pg_tables", "tablename", "'t7'"),
    ("pg_indexes", "indexname", "'t7_pkey'"),
    ("information_schema.columns", "table_name", "'t7'"),
    ("information_schema.key_column_usage", "table_name", "'t7'"),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_look_up_computes_few_rows() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(directory.path())?;
    let client = server.connect().await?;
    let table = |n| format!("CREATE TABLE t{n} (id serial PRIMARY KEY, n int); COMMENT ON TABLE t{n} IS 'a';");
    client.batch_execute(&(0..80).map(table).collect::<String>()).await?;
    let more = "CREATE TYPE mood AS ENUM (); COMMENT ON CONSTRAINT t7_pkey ON t7 IS 'b';
        CREATE SCHEMA s; CREATE TABLE s.t7 (id int GENERATED ALWAYS AS IDENTITY (START 5))";
    client.batch_execute(more).await?;
    for (relation, key, value) in LOOK_UPS {
        let query = format!("SELECT * FROM {relation} WHERE {key} = {value}");
        let scanned = rows(
            &client,
            &format!("SELECT * FROM {relation} WHERE ({key} = {value}) IS TRUE"),
        )
        .await?;
        ensure!(
            !scanned.is_empty() && rows(&client, &query).await? == scanned,
            "{query}"
        );
        let plan = explain(&client, &query).await?;
        ensure!(read_by(&plan) < 30.0, "{query}: {plan:#}");
    }
    let constraint = rows(&client, "SELECT oid FROM pg_constraint WHERE conname = 't7_pkey'")
        .await?
        .concat();
    let comment = format!("SELECT description FROM pg_description WHERE objoid = {constraint}");
    assert_eq!(rows(&client, &comment).await?, ["b"]);
    for query in [
        "SELECT relname FROM pg_class WHERE relname ~ '^(t7)$'",
        "SELECT relname FROM pg_class WHERE relname IN ('t7', 't8')",
        "SELECT attname, typname FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid
            JOIN pg_type t ON t.oid = atttypid WHERE relname = 't8' AND attnum > 0",
        "SELECT (SELECT adnum FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum)
            FROM pg_attribute WHERE attrelid = 't8'::regclass AND attnum > 0",
    ] {
        let plan = explain(&client, query).await?;
        ensure!(
            rows(&client, query).await?.len() == 2 + usize::from(query.contains(" IN ")),
            "{query}"
        );
        ensure!(read_by(&plan) < 30.0, "{query}: {plan:#}");
    }
    Ok(())
}

/// A catalog is made by changing the last one. That must give what reading all of it gives.
#[tokio::test(flavor = "multi_thread")]
async fn a_changed_catalog_is_the_one_that_a_restart_reads() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(directory.path())?;
    let client = server.connect().await?;
    let state = "SELECT relname, relhastriggers, relhassubclass, to_regclass(relname::text)::oid = oid FROM pg_class
        WHERE oid >= 16384 UNION ALL SELECT name, NULL, NULL, to_regclass(name) IS NULL
        FROM unnest('{a,b,c,d,e,f,swap,a_pkey,i}'::text[]) name ORDER BY 1, 2";
    for statement in [
        "CREATE TABLE a (id int PRIMARY KEY)",
        "CREATE TABLE b (id int REFERENCES a)",
        "CREATE TABLE c () INHERITS (a)",
        "BEGIN",
        "ALTER TABLE a RENAME TO swap",
        "ALTER TABLE b RENAME TO a",
        "ALTER TABLE swap RENAME TO b",
        "SAVEPOINT s",
        "CREATE TABLE d (id serial)",
        "DROP TABLE a",
        "ROLLBACK TO s",
        "CREATE TABLE e ()",
        "CREATE TABLE f (id int REFERENCES b)",
        "DROP TABLE c, f",
        "ALTER INDEX a_pkey RENAME TO i",
        "ALTER TABLE a DROP CONSTRAINT b_id_fkey",
    ] {
        client.batch_execute(statement).await?;
    }
    let own = rows(&client, state).await?;
    client.batch_execute("COMMIT").await?;
    assert_eq!(rows(&client, state).await?, own);
    server.stop()?;
    let server = Server::start(directory.path())?;
    assert_eq!(rows(&server.connect().await?, state).await?, own);
    Ok(())
}
