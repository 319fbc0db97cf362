//! This build opens the data directories that released versions wrote: every folder `tests/fixtures/format-N`.
//!
//! `tests/fixtures/make.py` makes a folder, and describes its files.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::Server;
use tests::cluster::{Cluster, PATIENCE};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

pub fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures")
}

fn formats() -> Result<Vec<PathBuf>> {
    let mut folders = Vec::new();
    for entry in std::fs::read_dir(fixtures())? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("format-") {
            folders.push(entry.path());
        }
    }
    folders.sort();
    ensure!(
        folders.contains(&fixtures().join("format-5")),
        "the first release is missing"
    );
    Ok(folders)
}

/// The rows of a statement as `psql -At` prints them, or its SQLSTATE.
pub async fn answer(client: &Client, statement: &str) -> Result<String> {
    let messages = match client.simple_query(statement).await {
        Ok(messages) => messages,
        Err(error) => {
            let code = error.code().with_context(|| format!("{statement}: {error}"))?;
            // Shown if the test fails: the transcript has no messages.
            eprintln!("{statement}: {:?}", error.as_db_error().map(|error| error.message()));
            return Ok(format!("ERROR {}\n", code.code()));
        }
    };
    let mut text = String::new();
    for message in messages {
        if let SimpleQueryMessage::Row(row) = message {
            let values: Vec<&str> = (0..row.len()).map(|at| row.get(at).unwrap_or("NULL")).collect();
            text += &(values.join("|") + "\n");
        }
    }
    Ok(text)
}

/// The statements of a transcript, each with its answer.
pub fn read_transcript(path: &Path) -> Result<Vec<(String, String)>> {
    let mut transcript: Vec<(String, String)> = Vec::new();
    for line in std::fs::read_to_string(path)?.lines() {
        match line.strip_prefix("> ") {
            Some(statement) => transcript.push((statement.to_owned(), String::new())),
            None => transcript.last_mut().context("a statement comes first")?.1 += &format!("{line}\n"),
        }
    }
    ensure!(!transcript.is_empty(), "{} is empty", path.display());
    Ok(transcript)
}

/// Runs the statements of a transcript on a node, and reports every answer that differs.
pub async fn replay(cluster: &Cluster, node: usize, transcript: &[(String, String)]) -> Result<()> {
    let mut client = cluster.connect(node).await?;
    let mut differences = String::new();
    for (statement, expected) in transcript {
        if let Some(database) = statement.strip_prefix("\\connect ") {
            client = cluster.connect_to(node, database).await?;
            continue;
        }
        let found = answer(&client, statement).await?;
        if found != *expected {
            let only_in = |text: &str, other: &str, sign: char| -> String {
                let lines = text.lines().filter(|line| !other.lines().any(|other| other == *line));
                lines.map(|line| format!("{sign} {line}\n")).collect()
            };
            let (lost, new) = (only_in(expected, &found, '-'), only_in(&found, expected, '+'));
            differences += &format!("> {statement}\n{lost}{new}");
        }
    }
    ensure!(differences.is_empty(), "answers differ:\n{differences}");
    Ok(())
}

/// Starts all nodes at once, on new ports. The stored addresses are stale, so the nodes meet at the first one.
async fn open(archive: &Path, node_count: usize) -> Result<Cluster> {
    let mut cluster = Cluster::empty()?;
    let mut tar = Command::new("tar");
    tar.arg("-xJf").arg(archive).arg("-C").arg(cluster.directory());
    ensure!(tar.status()?.success(), "{} cannot be unpacked", archive.display());
    cluster.add(&[])?;
    for _ in 1..node_count {
        cluster.add(&["--join", &cluster.node_address(1)])?;
    }
    for node in 1..=node_count {
        cluster.spawn(node)?;
    }
    let deadline = Instant::now() + PATIENCE;
    let mut starting: Vec<usize> = (1..=node_count).collect();
    while !starting.is_empty() {
        ensure!(Instant::now() < deadline, "nodes {starting:?} do not become ready");
        tokio::time::sleep(Duration::from_millis(50)).await;
        for node in std::mem::take(&mut starting) {
            ensure!(cluster.ended(node)?.is_none(), "node {node} has ended");
            if matches!(cluster.get(node, "/ready").await, Ok((200, _))) {
                continue;
            }
            starting.push(node);
            // A member tries --join for only a second, and the first node may take longer to start.
            if std::fs::read_to_string(cluster.log(node))?.contains("nobody answers there now") {
                cluster.kill(node)?;
                std::fs::remove_file(cluster.log(node))?;
                cluster.spawn(node)?;
            }
        }
    }
    // A change of leader would abort the transcript's transactions.
    cluster.settle().await?;
    Ok(cluster)
}

/// On the single node, a transaction that changed every account and added sixteen was prepared, and never decided.
async fn the_transaction_in_doubt_left_nothing(client: &Client) -> Result<()> {
    let accounts = "SELECT count(*), sum(balance), count(*) FILTER (WHERE doc ->> 'state' = 'before') FROM accounts";
    assert_eq!(answer(client, accounts).await?, "16|1600|16\n");
    let locked = "SELECT count(*) FROM (SELECT FROM accounts FOR UPDATE NOWAIT) locked";
    assert_eq!(answer(client, locked).await?, "16\n");
    let insert = "INSERT INTO accounts SELECT n, 0, '{}' FROM generate_series(17, 32) n";
    assert_eq!(answer(client, insert).await?, "");
    Ok(())
}

/// Not in the transcript, because format 5 lost the defaults here.
async fn short_rows_keep_their_defaults(client: &Client) -> Result<()> {
    let update = "UPDATE widened SET last = 'new' WHERE id = 3; UPDATE widened SET doc['j'] = '2' WHERE id = 4";
    client.batch_execute(update).await?;
    assert_eq!(
        answer(client, "SELECT * FROM widened WHERE id IN (3, 4) ORDER BY 1").await?,
        "3|3|3|7|{\"k\": 1}|NULL|new\n4|4|4|7|{\"j\": 2, \"k\": 1}|NULL|end\n"
    );
    Ok(())
}

async fn the_password_is_checked(port: u16) -> Result<()> {
    let parameters = |password| format!("host=127.0.0.1 port={port} user=forester dbname=cambium password={password}");
    let refused = tokio_postgres::connect(&parameters("sapwood"), NoTls).await.err();
    assert_eq!(
        refused.as_ref().and_then(|error| error.code()),
        Some(&SqlState::INVALID_PASSWORD)
    );
    let (client, connection) = tokio_postgres::connect(&parameters("heartwood"), NoTls).await?;
    tokio::spawn(connection);
    assert_eq!(answer(&client, "SHOW search_path").await?, "\"Odd Schema\", public\n");
    Ok(())
}

/// Reads, writes, restarts and checks one archive of a format.
async fn exercise(format: &Path, archive: &str, node_count: usize) -> Result<()> {
    let reads = read_transcript(&format.join("reads.txt"))?;
    let mut cluster = open(&format.join(archive), node_count).await?;
    replay(&cluster, node_count, &reads).await?;
    replay(&cluster, 1, &read_transcript(&format.join("writes.txt"))?).await?;
    let client = cluster.connect(1).await?;
    the_transaction_in_doubt_left_nothing(&client).await?;
    short_rows_keep_their_defaults(&client).await?;
    the_password_is_checked(cluster.sql_port(1)).await?;

    // Tables now hold old and new bytes side by side.
    let mut written = Vec::new();
    for table in ["accounts", "documents", "groves", "links", "made_8", "trees", "widened"] {
        let query = format!("SELECT * FROM {table} ORDER BY 1");
        let rows = answer(&client, &query).await?;
        ensure!(!rows.starts_with("ERROR"), "{query}: {rows}");
        written.push((query, rows));
    }
    drop(client);
    cluster.restart_all().await?;
    replay(&cluster, node_count, &written).await?;
    cluster.compare_replicas().await?;
    cluster.stop_all().await?;
    for node in 1..=node_count {
        tests::check(&cluster.data(node))?;
    }
    cluster.finish().await
}

async fn exercise_every_format(archive: &str, node_count: usize) -> Result<()> {
    for format in formats()? {
        let exercised = exercise(&format, archive, node_count).await;
        exercised.with_context(|| format.join(archive).display().to_string())?;
    }
    Ok(())
}

#[tokio::test]
async fn a_killed_node_of_every_format_recovers() -> Result<()> {
    exercise_every_format("node.tar.xz", 1).await
}

#[tokio::test]
async fn a_cluster_of_every_format_starts() -> Result<()> {
    exercise_every_format("cluster.tar.xz", 3).await
}

/// See `tests/fixtures/unresolved/definitions.sql`.
#[tokio::test]
async fn old_definitions_are_bound_once_when_a_node_starts() -> Result<()> {
    let mut cluster = open(&fixtures().join("unresolved/node.tar.xz"), 1).await?;
    let shadows = "
        CREATE FUNCTION md5(varchar) RETURNS text LANGUAGE sql IMMUTABLE RETURN $1;
        CREATE FUNCTION length(varchar) RETURNS int LANGUAGE sql IMMUTABLE RETURN 0;
        CREATE FUNCTION lower(varchar) RETURNS text LANGUAGE sql IMMUTABLE RETURN 'other';
        CREATE FUNCTION unnest(int[]) RETURNS SETOF int LANGUAGE sql AS 'SELECT 0';
        CREATE FUNCTION aside.fee(int) RETURNS int LANGUAGE sql IMMUTABLE RETURN 100;
        ALTER TABLE visit RENAME TO stay;
        ALTER DATABASE cambium SET TimeZone = 'UTC'";
    cluster.connect(1).await?.batch_execute(shadows).await?;
    // A second start changes nothing.
    cluster.restart_all().await?;
    let transcript = [
        ("SELECT * FROM hidden", "82e335f7ac0e0e412b2ae15abe662110|7|stay\n"),
        ("INSERT INTO stay (id, name) VALUES (2, 'too long')", "ERROR 23514\n"),
        ("INSERT INTO stay (id, name) VALUES (2, 'ANN')", "ERROR 23505\n"),
        // 'now' goes on running, as it did for those who wrote it.
        (
            "INSERT INTO stay (id, name) VALUES (2, 'Bo') RETURNING at, made = now(), fee, day",
            "2024-12-31 15:00:00+00|t|1|2024\n",
        ),
        // The index has this row under the day that it was in Tokyo, and is not read.
        ("SELECT id FROM stay WHERE at::date = '2025-03-01'", "1\n"),
        ("ALTER TABLE stay ADD note text CHECK (note <> '')", ""),
        ("DROP FUNCTION aside.fee(bigint)", "ERROR 2BP01\n"),
        ("DROP INDEX visit_day", ""),
        ("SELECT * FROM unreadable", "4\n"),
    ];
    let transcript = transcript.map(|(statement, answer)| (statement.to_owned(), answer.to_owned()));
    replay(&cluster, 1, &transcript).await?;
    cluster.finish().await
}

#[test]
fn the_current_format_has_a_fixture() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    Server::start_with(&data, &["--shards", "1", "--node", "127.0.0.1:0"])?.stop()?;
    let version = std::fs::read_to_string(data.join("VERSION"))?;
    let number = version.split_whitespace().nth(1).context("VERSION has a number")?;
    ensure!(
        formats()?.contains(&fixtures().join(format!("format-{number}"))),
        "format {number} has no fixture: run tests/fixtures/make.py with this build"
    );
    Ok(())
}
