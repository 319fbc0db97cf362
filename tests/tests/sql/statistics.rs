//! `pg_stat_statements`, the counters of databases and tables, and the metrics of statements and storage.

use anyhow::{Context, Result, ensure};
use tests::Server;
use tests::cluster::Cluster;
use tokio_postgres::Client;

use crate::roles::{connect, ensure_denied, failure, lines, until};

/// The entries of the statements that name `item`, which is also in this query only as a constant.
const ENTRIES: &str =
    "SELECT concat_ws(' | ', query, calls, rows) FROM pg_stat_statements WHERE query LIKE '%item%' ORDER BY query";

/// Sends each statement by itself.
async fn run(client: &Client, statements: &[&str]) -> Result<()> {
    for statement in statements {
        client
            .batch_execute(statement)
            .await
            .with_context(|| statement.to_string())?;
    }
    Ok(())
}

/// The texts are those of PostgreSQL 15.
#[tokio::test]
async fn constants_become_parameters() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    run(
        &client,
        &[
            "CREATE EXTENSION pg_stat_statements",
            "CREATE TABLE item (a int, b text)",
        ],
    )
    .await?;
    for (statement, text) in [
        (
            "SELECT a - 1, -2, 3 * -4.5 FROM item;",
            "SELECT a - $1, $2, $3 * $4 FROM item",
        ),
        (
            "INSERT INTO item VALUES (NULL, E'\\'')",
            "INSERT INTO item VALUES ($1, $2)",
        ),
        (
            "SELECT true, $x$;$x$ FROM item WHERE b IS NOT NULL AND (a > 0) IS TRUE",
            "SELECT $1, $2 FROM item WHERE b IS NOT NULL AND (a > $3) IS TRUE",
        ),
        (
            "SELECT a, b FROM item GROUP BY 1, 2 ORDER BY 2 DESC, 1 + a LIMIT 5",
            "SELECT a, b FROM item GROUP BY 1, 2 ORDER BY 2 DESC, $1 + a LIMIT $2",
        ),
        (
            "SELECT 1::numeric(4, 2), interval '1 day' /* é */ FROM item WHERE a IN (1, 2)",
            "SELECT $1::numeric(4, 2), interval $2 /* é */ FROM item WHERE a IN ($3, $4)",
        ),
    ] {
        run(&client, &["SELECT pg_stat_statements_reset()", statement]).await?;
        let found = lines(
            &client,
            "SELECT query FROM pg_stat_statements WHERE query LIKE '%item%'",
        )
        .await?;
        assert_eq!(found, text);
    }
    server.stop()
}

#[tokio::test]
async fn every_way_to_run_a_statement_is_counted_once() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (mut client, watcher) = (server.connect().await?, server.connect().await?);
    run(
        &client,
        &[
            "CREATE TABLE item (id int PRIMARY KEY)",
            "SELECT pg_stat_statements_reset()",
        ],
    )
    .await?;
    // Often enough for the plan cache.
    for id in 1..=5 {
        run(&client, &[&format!("INSERT INTO item VALUES ({id})")]).await?;
    }
    run(
        &client,
        &["insert  into ITEM values (6); INSERT INTO item VALUES (-7);"],
    )
    .await?;
    failure(&client, "INSERT INTO item VALUES (1)").await?;
    for id in [1, 2, 99] {
        client.query("SELECT id, 'x' FROM item WHERE id = $1", &[&id]).await?;
    }
    run(
        &client,
        &[
            "PREPARE p AS DELETE FROM item WHERE id < $1",
            "EXECUTE p (0)",
            "EXECUTE p (-9)",
        ],
    )
    .await?;
    let transaction = client.transaction().await?;
    for limits in [&[4, 4, 4][..], &[1]] {
        let portal = transaction.bind("TABLE item", &[]).await?;
        for limit in limits {
            transaction.query_portal(&portal, *limit).await?;
        }
    }
    transaction.commit().await?;
    run(&client, &["SET pg_stat_statements.track = none", "TABLE item"]).await?;
    let expected = "DELETE FROM item WHERE id < $1 | 2 | 1\nINSERT INTO item VALUES ($1) | 7 | 7\n\
                    SELECT id, $2 FROM item WHERE id = $1 | 3 | 2\nTABLE item | 2 | 7";
    assert_eq!(lines(&watcher, ENTRIES).await?, expected);
    drop(client);
    until(&watcher, "SELECT count(*) FROM pg_stat_activity", "1").await?;
    assert_eq!(lines(&watcher, ENTRIES).await?, expected);

    // Of two calls, the deviation is half their distance, whether or not a reader came between them.
    run(&watcher, &["SELECT pg_sleep(0.02)", ENTRIES, "SELECT pg_sleep(0)"]).await?;
    let times = "SELECT concat(calls, max_exec_time >= 20, abs(total_exec_time - 2 * mean_exec_time) < 1e-6, \
                 abs(max_exec_time - min_exec_time - 2 * stddev_exec_time) < 1e-6) \
                 FROM pg_stat_statements WHERE query = 'SELECT pg_sleep($1)'";
    assert_eq!(lines(&watcher, times).await?, "2ttt");

    let reset = "SELECT pg_stat_statements_reset(0, 0, queryid) FROM pg_stat_statements WHERE query LIKE '%$1%'";
    run(&watcher, &[reset]).await?;
    assert_eq!(lines(&watcher, ENTRIES).await?, "TABLE item | 2 | 7");
    server.stop()
}

#[tokio::test]
async fn statements_are_shown_to_their_role_and_to_monitors_without_secrets() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    let statements = [
        "CREATE USER clerk",
        "CREATE USER watch IN ROLE pg_monitor",
        "CREATE ROLE ann PASSWORD 'sesame'",
        "ALTER ROLE ann PASSWORD $$sesame$$",
        "ALTER ROLE ann PASSWORD E'ses'\n'ame'",
        "SET app.token = 'sesame'",
    ];
    run(&admin, &statements).await?;
    let (clerk, watch) = (
        connect(&server, "user=clerk").await?,
        connect(&server, "user=watch").await?,
    );
    run(&clerk, &["SELECT 1 AS item"]).await?;
    assert_eq!(lines(&clerk, ENTRIES).await?, "SELECT $1 AS item | 1 | 1");
    let others = "SELECT DISTINCT concat(query, queryid) FROM pg_stat_statements WHERE userid = 10";
    assert_eq!(lines(&clerk, others).await?, "<insufficient privilege>");
    let secrets = "SELECT query FROM pg_stat_statements WHERE query ~ 'PASSWORD|token' ORDER BY 1";
    assert_eq!(
        lines(&watch, secrets).await?,
        "ALTER ROLE ann PASSWORD $1\nCREATE ROLE ann PASSWORD $1\nSET app.token = $1"
    );
    let sessions = "SELECT count(state) || ' ' || count(*) FILTER (WHERE NOT ssl) \
                    FROM pg_stat_activity LEFT JOIN pg_stat_ssl USING (pid)";
    assert_eq!(lines(&clerk, sessions).await?, "1 1");
    assert_eq!(lines(&watch, sessions).await?, "3 3");
    for reset in [
        "pg_stat_statements_reset()",
        "pg_stat_reset()",
        "pg_stat_reset_single_table_counters(1)",
    ] {
        ensure_denied(&watch, &format!("SELECT {reset}")).await?;
    }
    server.stop()
}

#[tokio::test]
async fn unique_statements_are_evicted_before_a_frequent_one() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let long = format!("SELECT 1 /* {} */ AS long", "é".repeat(9000));
    run(&client, &[&long]).await?;
    let longest = "SELECT max(octet_length(query)) FROM pg_stat_statements";
    // The limit falls into a character.
    assert_eq!(lines(&client, longest).await?, "8191");
    run(&client, &[&"SELECT 1 AS item;".repeat(10)]).await?;
    let unique: String = (0..5200).map(|n| format!("UNLISTEN c{n};")).collect();
    run(&client, &[&unique]).await?;
    let bounds = "SELECT concat(count(*) BETWEEN 4500 AND pg_catalog.current_setting('pg_stat_statements.max')::int, \
                  max(dealloc)) FROM pg_stat_statements, pg_stat_statements_info";
    assert_eq!(lines(&client, bounds).await?, "t1");
    assert_eq!(lines(&client, ENTRIES).await?, "SELECT $1 AS item | 10 | 10");
    server.stop()
}

#[tokio::test]
async fn transactions_and_sessions_are_counted_in_their_database() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let admin = server.connect().await?;
    run(&admin, &["CREATE DATABASE shop"]).await?;
    let counts = "SELECT concat_ws(' ', xact_commit, xact_rollback, sessions, sessions_killed, numbackends) \
                  FROM pg_stat_database WHERE datname = 'shop'";
    let client = connect(&server, "user=cambium dbname=shop").await?;
    run(
        &client,
        &[
            "SELECT 1",
            "SELECT 1; SELECT 2",
            "BEGIN",
            "SELECT 1",
            "COMMIT",
            "BEGIN",
            "ROLLBACK",
        ],
    )
    .await?;
    assert_eq!(lines(&admin, counts).await?, "3 1 1 0 1");
    // One transaction prepares, and one executes.
    let prepared = client.prepare("SELECT 1").await?;
    client.query(&prepared, &[]).await?;
    failure(&client, "SELECT 1 / 0").await?;
    failure(&client, "BEGIN; SELECT 1 / 0").await?;
    run(&client, &["COMMIT", "BEGIN"]).await?;
    assert_eq!(lines(&admin, counts).await?, "5 3 1 0 1");
    let end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'shop'";
    run(&admin, &[end, "SELECT pg_stat_reset()"]).await?;
    until(&admin, counts, "5 4 1 1 0").await?;
    let times = "SELECT active_time > 0 AND idle_in_transaction_time > 0 AND session_time > 0 \
                 FROM pg_stat_database WHERE datname = 'shop'";
    assert_eq!(lines(&admin, times).await?, "t");
    run(&admin, &["DROP DATABASE shop", "CREATE DATABASE shop"]).await?;
    assert_eq!(lines(&admin, counts).await?, "0 0 0 0 0");
    server.stop()
}

#[tokio::test]
async fn both_engines_count_a_scan_once() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    run(&client, &["CREATE TABLE item AS SELECT generate_series(1, 9000) AS n"]).await?;
    for (before, engine) in ["auto", "row", "columnar"].into_iter().enumerate() {
        run(
            &client,
            &[&format!("SET cambium.engine = '{engine}'"), "SELECT sum(n) FROM item"],
        )
        .await?;
        let scans = lines(&client, "SELECT seq_scan FROM pg_stat_user_tables").await?;
        assert_eq!(scans, (before + 1).to_string(), "{engine}");
    }
    server.stop()
}

#[test]
fn an_encrypted_session_shows_its_cipher() -> Result<()> {
    if tests::is_client_missing("psql") {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let write = |pem: &str| {
        // A temporary file is private, as a key has to be.
        let file = tempfile::NamedTempFile::new_in(&directory)?.into_temp_path().keep()?;
        std::fs::write(&file, pem)?;
        anyhow::Ok(file.display().to_string())
    };
    let certificate = write(include_str!("../../../frontend/tests/sessions/tls/cert.pem"))?;
    let key = write(include_str!("../../../frontend/tests/sessions/tls/key.pem"))?;
    let options = ["--tls-cert", &certificate, "--tls-key", &key];
    let server = Server::start_with(&directory.path().join("data"), &options)?;
    let query = "SELECT current_setting('ssl'), ssl, version, cipher ~ '^TLS_(AES|CHACHA20)_', bits >= 128 \
                 FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    for (mode, expected) in [("require", "on|t|TLSv1.3|t|t"), ("disable", "on|f|||")] {
        let mut psql = server.command("psql");
        let output = psql.env("PGSSLMODE", mode).args(["-XAtc", query]).output()?;
        assert_eq!(String::from_utf8(output.stdout)?.trim(), expected);
    }
    server.stop()
}

/// The value of the line of a metrics page with this name and labels.
fn metric(page: &str, name: &str) -> Result<f64> {
    let value = page
        .lines()
        .find_map(|line| line.strip_prefix("cambium_")?.strip_prefix(name)?.strip_prefix(' '));
    Ok(value.with_context(|| format!("no {name} in {page}"))?.parse()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_node_counts_its_own_clients_since_its_start() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "2"]).await?;
    cluster.join(1).await?;
    cluster.join(1).await?;
    cluster.settle().await?;
    let (first, second) = (cluster.connect(1).await?, cluster.connect(2).await?);
    run(
        &first,
        &[
            "CREATE TABLE item (id int PRIMARY KEY)",
            "CREATE USER lone CONNECTION LIMIT 1",
        ],
    )
    .await?;
    run(
        &second,
        &[
            "INSERT INTO item SELECT generate_series(1, 40)",
            "SELECT pg_stat_statements_reset()",
        ],
    )
    .await?;
    failure(&second, "SELECT 1 / 0").await?;
    let inserted = "SELECT n_tup_ins FROM pg_stat_user_tables";
    assert_eq!(lines(&first, inserted).await?, "0");
    assert_eq!(lines(&second, inserted).await?, "40");

    // Sessions are those of the whole cluster.
    assert_eq!(
        lines(&first, "SELECT count(*) >= 2 AND bool_and(NOT ssl) FROM pg_stat_ssl").await?,
        "t"
    );
    let lone = |node| {
        format!(
            "host=127.0.0.1 port={} user=lone dbname=cambium",
            cluster.sql_port(node)
        )
    };
    let _admitted = tokio_postgres::connect(&lone(1), tokio_postgres::NoTls).await?;
    ensure!(tokio_postgres::connect(&lone(2), tokio_postgres::NoTls).await.is_err());

    let (_, page) = cluster.page(2, "GET", "/metrics", "").await?;
    for (name, value) in [
        ("statements_total{kind=\"insert\"}", 1.0),
        ("statement_errors_total{class=\"22\"}", 1.0),
        ("logins_refused_total{code=\"53300\"}", 1.0),
        ("rocksdb_background_errors", 0.0),
    ] {
        assert_eq!(metric(&page, name)?, value, "{name}");
    }
    for name in [
        "statement_seconds_sum",
        "statement_seconds_bucket{le=\"+Inf\"}",
        "transactions_total{outcome=\"rollback\"}",
        "disk_free_bytes",
        "rocksdb_memtables_bytes",
        "rocksdb_written_bytes_total{to=\"log\"}",
    ] {
        ensure!(metric(&page, name)? > 0.0, "{name}");
    }
    metric(&page, "rocksdb_level0_files")?;

    cluster.kill(2)?;
    cluster.restart(2).await?;
    assert_eq!(lines(&cluster.connect(2).await?, inserted).await?, "0");
    Ok(())
}
