//! The table option `shard_key`: a tenant's rows lie on one shard, and no answer changes.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use tests::Server;
use tests::cluster::Cluster;
use tokio_postgres::{Client, SimpleQueryMessage};

/// `@` stands for the option, or for nothing.
const TABLES: &str = "
    CREATE TABLE account (tenant bigint, id int, email text, doc jsonb, PRIMARY KEY (tenant, id), UNIQUE (tenant, email)) @;
    CREATE TABLE invoice (tenant int, id int, account int, code text UNIQUE, PRIMARY KEY (tenant, id),
        FOREIGN KEY (tenant, account) REFERENCES account ON DELETE CASCADE ON UPDATE CASCADE) @;
    CREATE INDEX ON invoice (tenant DESC, account); CREATE INDEX ON invoice (account);
    INSERT INTO account SELECT t, i, 'a' || i, '{}' FROM generate_series(1, 12) t, generate_series(1, 20) i;
    INSERT INTO invoice SELECT t, i, i % 20 + 1, t || '/' || i FROM generate_series(1, 12) t, generate_series(1, 200) i";

const CHANGES: &[&str] = &[
    "INSERT INTO account VALUES (3, 99, 'a1')",
    "INSERT INTO account VALUES (3, 1, 'b') ON CONFLICT (tenant, id) DO UPDATE SET doc['seen'] = 'true' RETURNING doc",
    "INSERT INTO invoice VALUES (3, 999, 77)",
    "UPDATE account SET tenant = 13 WHERE tenant = 4 AND id < 5",
    "DELETE FROM account WHERE tenant = 5 AND email = 'a7'",
    "BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE invoice SET account = 1 WHERE tenant = 6 AND account = 2; COMMIT",
    "ALTER TABLE invoice ALTER tenant TYPE bigint",
    "ALTER TABLE invoice DROP CONSTRAINT invoice_pkey",
    "ALTER TABLE invoice ADD PRIMARY KEY (tenant, code)",
    "CREATE UNIQUE INDEX other ON invoice (tenant, id); ALTER TABLE invoice DROP CONSTRAINT invoice_pkey, ADD PRIMARY KEY USING INDEX other",
    "CREATE TABLE copy (LIKE invoice INCLUDING ALL); INSERT INTO copy TABLE invoice; SELECT count(*) FROM copy WHERE tenant = 2",
];

const QUERIES: &str = "
    SELECT * FROM account WHERE tenant = 3 ORDER BY id DESC;
    SELECT * FROM account WHERE tenant = 7 AND email = 'a2';
    SELECT id FROM invoice WHERE tenant = 6 AND account < 3 ORDER BY id;
    SELECT tenant, count(*) FROM invoice WHERE account = 2 GROUP BY 1 ORDER BY 1;
    SELECT tenant, count(*) FROM invoice WHERE tenant BETWEEN 3 AND 5 OR tenant IN (13, 8) GROUP BY 1 ORDER BY 1;
    SELECT count(*), sum(i.id) FROM invoice i JOIN account a ON (a.tenant, a.id) = (i.tenant, i.account) WHERE a.tenant = 13";

/// The rows, or the SQLSTATE.
async fn answer(client: &Client, sql: &str) -> String {
    let text = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => Some(format!(
            "{:?}\n",
            (0..row.len()).map(|at| row.get(at)).collect::<Vec<_>>()
        )),
        _ => None,
    };
    match client.simple_query(sql).await {
        Ok(messages) => messages.iter().filter_map(text).collect(),
        Err(error) => error
            .code()
            .map_or_else(|| error.to_string(), |code| code.code().to_owned()),
    }
}

/// The shard of a tenant, if one statement changes both tables and their indexes in one phase.
async fn shard_of(client: &Client, tenant: i32) -> Result<String> {
    let explain =
        format!("EXPLAIN (LOCKS) UPDATE account SET id = id + 100, email = email || 'x' WHERE tenant = {tenant}");
    let plan = answer(client, &explain).await;
    let (_, rest) = plan.split_once("one phase on shard ").with_context(|| plan.clone())?;
    Ok(rest.chars().take_while(char::is_ascii_digit).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn tenants_stay_together_through_changes_a_split_and_a_restart() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "4"]).await?;
    let (keyed, plain) = (cluster.connect(1).await?, cluster.connect(1).await?);
    keyed
        .batch_execute(&TABLES.replace('@', "WITH (shard_key = tenant)"))
        .await?;
    plain
        .batch_execute("CREATE SCHEMA plain; SET search_path = plain")
        .await?;
    plain.batch_execute(&TABLES.replace('@', "")).await?;
    let mut shards = std::collections::BTreeSet::new();
    for tenant in 1..=12 {
        shards.insert(shard_of(&keyed, tenant).await?);
    }
    ensure!(shards.len() > 2, "{shards:?}");
    ensure!(shard_of(&plain, 1).await.is_err());

    for change in CHANGES {
        assert_eq!(answer(&keyed, change).await, answer(&plain, change).await, "{change}");
        assert_eq!(
            answer(&keyed, QUERIES).await,
            answer(&plain, QUERIES).await,
            "after {change}"
        );
    }
    let expected = answer(&plain, QUERIES).await;
    ensure!(expected.lines().count() > 50, "{expected}");
    let set = "ALTER TABLE account SET (shard_key = 'tenant'); ALTER TABLE invoice SET (shard_key = 'tenant')";
    plain.batch_execute(set).await?;
    assert_eq!(shard_of(&plain, 2).await?, shard_of(&keyed, 2).await?);
    assert_eq!(answer(&plain, QUERIES).await, expected);
    plain.batch_execute("ALTER TABLE account RESET (shard_key)").await?;
    ensure!(shard_of(&plain, 2).await.is_err());
    assert_eq!(answer(&plain, QUERIES).await, expected);

    let before = shard_of(&keyed, 3).await?;
    keyed
        .batch_execute(&format!("SELECT cambium.split_shard({before})"))
        .await?;
    crate::ledger::eventually(async || {
        ensure!(shard_of(&keyed, 3).await? != before);
        Ok(())
    })
    .await?;
    cluster.kill(1)?;
    cluster.restart(1).await?;
    assert_eq!(answer(&cluster.connect(1).await?, QUERIES).await, expected);
    survives_a_backup(&cluster, &expected).await?;
    cluster.stop(1).await?;
    tests::check(&cluster.data(1)).map(drop)
}

/// A restore places the rows anew, here on another number of shards.
async fn survives_a_backup(cluster: &Cluster, expected: &str) -> Result<()> {
    let run = |arguments: &str| {
        let mut command = Command::new(tests::binary()?);
        let output = command
            .args(arguments.split(' '))
            .current_dir(cluster.directory())
            .output()?;
        ensure!(output.status.success(), "{output:?}");
        Ok(())
    };
    run(&format!(
        "backup --http 127.0.0.1:{} --to backups",
        cluster.http_port(1)
    ))?;
    run("restore --from backups --data restored --shards 3")?;
    let data = cluster.directory().join("restored");
    assert_eq!(std::fs::read_to_string(data.join("VERSION"))?, "cambium 14\n");
    let server = Server::start_with(&data, &["--shards", "3"])?;
    assert_eq!(answer(&server.connect().await?, QUERIES).await, expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_serializable_reader_of_one_tenant_keeps_out_its_phantoms_only() -> Result<()> {
    let cluster = Cluster::alone(&["--shards", "4"]).await?;
    let (reader, writer) = (cluster.connect(1).await?, cluster.connect(1).await?);
    reader
        .batch_execute(&TABLES.replace('@', "WITH (shard_key = tenant)"))
        .await?;
    writer.batch_execute("SET lock_timeout = '50ms'").await?;
    for tenant in 1..=6 {
        let read = format!(
            "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM account WHERE tenant = {tenant} AND id > 50;
             SELECT FROM invoice WHERE tenant = {tenant} AND account = 3"
        );
        reader.batch_execute(&read).await?;
        for insert in [
            "INSERT INTO account VALUES (#, 60 + @)",
            "INSERT INTO invoice VALUES (#, 900 + @, 3)",
        ] {
            let of = |own: i32| insert.replace('#', &own.to_string()).replace('@', &tenant.to_string());
            assert_eq!(answer(&writer, &of(tenant)).await, "55P03", "{insert}");
            assert_eq!(answer(&writer, &of(12)).await, "", "{insert}");
        }
        reader.batch_execute("COMMIT").await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_option_is_checked_shown_and_dumped() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &["--shards", "4"])?;
    let client = server.connect().await?;
    for (definition, code) in [
        ("(a int, b int, PRIMARY KEY (a, b)) WITH (shard_key = b)", "42P16"),
        ("(a int PRIMARY KEY, b int) WITH (shard_key = 'a, b')", "42P16"),
        ("(a int PRIMARY KEY) WITH (shard_key = c)", "42703"),
        ("(a int PRIMARY KEY) WITH (shard_key = 'a, a')", "42701"),
        ("(a int PRIMARY KEY) WITH (shard_key = '')", "22023"),
        ("(a int PRIMARY KEY) WITH (shard_key = a, shard_key = a)", "22023"),
        ("(a int PRIMARY KEY DEFERRABLE) WITH (shard_key = a)", "0A000"),
        (
            "(a int PRIMARY KEY) PARTITION BY HASH (a) WITH (shard_key = a)",
            "0A000",
        ),
        (
            "(a int, b int) WITH (shard_key = a); ALTER TABLE t ADD PRIMARY KEY (b)",
            "42P16",
        ),
    ] {
        assert_eq!(
            answer(&client, &format!("CREATE TABLE t {definition}")).await,
            code,
            "{definition}"
        );
    }
    let options = "SELECT reloptions FROM pg_class WHERE relname = 't'";
    let table = r#"CREATE TABLE t (a text, b int, c int, PRIMARY KEY (a, b, c)) WITH (shard_key = 'a,b');
        INSERT INTO t VALUES ('x', 1, 2); ALTER TABLE t RENAME b TO "B b""#;
    client.batch_execute(table).await?;
    let shown = answer(&client, options).await;
    ensure!(shown.contains("shard_key=a, ") && shown.contains("B b"), "{shown}");
    client
        .batch_execute(&TABLES.replace('@', "WITH (shard_key = tenant)"))
        .await?;

    if !tests::is_client_missing("pg_dump") {
        client.batch_execute("CREATE DATABASE restored").await?;
        let mut dump = server.command("pg_dump").stdout(Stdio::piped()).spawn()?;
        let mut restore: Command = server.command("psql");
        restore.args(["-Xq", "-v", "ON_ERROR_STOP=1", "restored"]);
        let restored = restore.stdin(dump.stdout.take().unwrap()).output()?;
        ensure!(dump.wait()?.success() && restored.status.success(), "{restored:?}");
        let address = format!("host=127.0.0.1 port={} user=cambium dbname=restored", server.port());
        let (copy, connection) = tokio_postgres::connect(&address, tokio_postgres::NoTls).await?;
        tokio::spawn(connection);
        assert_eq!(answer(&copy, options).await, shown);
        assert_eq!(answer(&copy, QUERIES).await, answer(&client, QUERIES).await);
        assert_eq!(shard_of(&copy, 2).await?, shard_of(&client, 2).await?);
    }

    client.batch_execute("ALTER TABLE t DROP a").await?;
    assert_eq!(answer(&client, options).await, "[None]\n");
    assert_eq!(answer(&client, "SELECT c FROM t").await, "[Some(\"2\")]\n");
    Ok(())
}
