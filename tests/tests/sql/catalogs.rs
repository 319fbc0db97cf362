//! Catalogs: what needs several sessions, the binary format or a restart, and where Cambium differs from PostgreSQL.

use anyhow::Result;
use tests::Server;
use tokio_postgres::Client;

async fn text(client: &Client, sql: &str) -> Result<String> {
    Ok(client.query_one(sql, &[]).await?.get(0))
}

async fn code(client: &Client, sql: &str) -> String {
    match client.batch_execute(sql).await {
        Ok(()) => "ok".into(),
        Err(error) => error.code().map_or_else(String::new, |code| code.code().into()),
    }
}

/// The outcome of importing a snapshot in a new transaction, which stays open.
async fn import(client: &Client, modes: &str, name: &str) -> String {
    code(
        client,
        &format!("ROLLBACK; BEGIN {modes}; SET TRANSACTION SNAPSHOT '{name}'"),
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_snapshot_shows_what_its_exporter_saw() -> Result<()> {
    const REPEATABLE: &str = "ISOLATION LEVEL REPEATABLE READ";
    const BY_KEY: &str = "SELECT v FROM t WHERE id = 1";
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (exporter, importer, writer) = (
        server.connect().await?,
        server.connect().await?,
        server.connect().await?,
    );
    writer
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'old')")
        .await?;
    exporter.batch_execute("BEGIN").await?;
    let name = text(&exporter, "SELECT pg_export_snapshot()").await?;
    writer
        .batch_execute("UPDATE t SET v = 'new'; INSERT INTO t VALUES (2, 'added')")
        .await?;
    assert_eq!(text(&exporter, BY_KEY).await?, "new");

    assert_eq!(import(&importer, "", &name).await, "0A000");
    assert_eq!(import(&importer, "ISOLATION LEVEL SERIALIZABLE", &name).await, "0A000");
    let (session, _) = name.split_once('-').expect("a name has three parts");
    assert_eq!(import(&importer, REPEATABLE, &format!("{session}-1-1")).await, "22023");
    assert_eq!(import(&importer, REPEATABLE, "nonsense").await, "22023");
    assert_eq!(
        import(&importer, "ISOLATION LEVEL SERIALIZABLE READ ONLY", &name).await,
        "ok"
    );
    assert_eq!(text(&importer, BY_KEY).await?, "old");
    assert_eq!(
        code(&importer, &format!("SET TRANSACTION SNAPSHOT '{name}'")).await,
        "25001"
    );

    assert_eq!(import(&importer, REPEATABLE, &name).await, "ok");
    exporter.batch_execute("COMMIT").await?;
    assert_eq!(text(&importer, BY_KEY).await?, "old");
    assert_eq!(text(&importer, "SELECT string_agg(v, ',') FROM t").await?, "old");
    assert_eq!(code(&importer, "UPDATE t SET v = 'lost' WHERE id = 1").await, "40001");
    assert_eq!(import(&importer, REPEATABLE, &name).await, "22023");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn analyze_admits_writers_and_its_statistics_survive_a_restart() -> Result<()> {
    const FOUND: &str = "SELECT concat_ws(' ', reltuples, n_live_tup, most_common_vals, n_dead_tup IS NULL) \
        FROM pg_class c JOIN pg_stat_user_tables ON relid = c.oid JOIN pg_stats ON tablename = c.relname";
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start(&data)?;
    let (analyzer, writer) = (server.connect().await?, server.connect().await?);
    writer
        .batch_execute("CREATE TABLE t (v text); INSERT INTO t VALUES ('a'), ('a'), ('b')")
        .await?;
    writer.batch_execute("BEGIN; INSERT INTO t VALUES ('c')").await?;
    analyzer.batch_execute("ANALYZE t").await?;
    writer.batch_execute("INSERT INTO t VALUES ('d'); COMMIT").await?;
    assert_eq!(text(&writer, FOUND).await?, "3 3 {a} t");

    writer.batch_execute("BEGIN; LOCK t").await?;
    analyzer.batch_execute("ANALYZE (SKIP_LOCKED) t").await?;
    writer.batch_execute("COMMIT").await?;
    drop(server);
    let server = Server::start(&data)?;
    assert_eq!(text(&server.connect().await?, FOUND).await?, "3 3 {a} t");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn vectors_count_from_zero_in_the_binary_format() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    client
        .batch_execute("CREATE TABLE t (a int, b int, PRIMARY KEY (b, a))")
        .await?;
    let row = client
        .query_one("SELECT indkey FROM pg_index WHERE indrelid = 't'::regclass", &[])
        .await?;
    let key: Vec<i16> = row.get(0);
    assert_eq!(key, [2, 1]);
    let row = client.query_one("SELECT ($1::int2vector)[0]", &[&key]).await?;
    assert_eq!(row.get::<_, i16>(0), 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_shows_the_locale_that_it_really_has() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    assert_eq!(code(&client, "CREATE DATABASE d LC_CTYPE 'en_US.UTF-8'").await, "0A000");
    assert_eq!(code(&client, "CREATE DATABASE d LC_CTYPE 'C.UTF-8'").await, "ok");
    let locales = "SELECT string_agg(DISTINCT datcollate || '/' || datctype, ',') || upper('é') FROM pg_database";
    assert_eq!(text(&client, locales).await?, "C/Cé");
    Ok(())
}
