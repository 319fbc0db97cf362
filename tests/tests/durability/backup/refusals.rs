//! Damaged backups, failed attempts, wrong options and missing rights.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use tests::cluster::Cluster;
use tokio_postgres::NoTls;

use super::{Location, refused, run, single_node};

/// A full backup and an incremental one.
async fn two_backups() -> Result<(Cluster, Location)> {
    let (cluster, client, location) = single_node(&[]).await?;
    (client.batch_execute("CREATE TABLE t AS SELECT generate_series(1, 50) n")).await?;
    location.backup(cluster.http_port(1), &[])?;
    (client.batch_execute("DELETE FROM t WHERE n > 9; CREATE ROLE late")).await?;
    location.backup(cluster.http_port(1), &["--incremental"])?;
    Ok((cluster, location))
}

fn mode(path: &Path) -> Result<u32> {
    Ok(path.metadata()?.permissions().mode() & 0o777)
}

#[tokio::test]
async fn a_flipped_truncated_missing_or_swapped_file_is_refused_by_name() -> Result<()> {
    let (cluster, location) = two_backups().await?;
    let data = cluster.directory().join("restored");
    let manifests = [1, 2].map(|number| location.0.join(format!("{number:06}.manifest")));
    let pair = |prefix| anyhow::Ok([location.file(1, prefix)?, location.file(2, prefix)?]);
    for [first, second] in [manifests, pair("catalog")?, pair("data")?] {
        for (path, other) in [(&first, &second), (&second, &first)] {
            assert_eq!(
                (mode(path)?, mode(path.parent().context("it has one")?)?),
                (0o600, 0o700)
            );
            let (name, intact) = (path.display().to_string(), fs::read(path)?);
            let mut flipped = intact.clone();
            flipped[intact.len() / 2] ^= 1;
            let truncated = intact[..intact.len() - 1].to_vec();
            for damaged in [Some(flipped), Some(truncated), Some(fs::read(other)?), None] {
                match damaged {
                    Some(bytes) => fs::write(path, bytes)?,
                    None => fs::remove_file(path)?,
                }
                refused(location.restore(&data, &[]), &name)?;
                ensure!(!data.exists(), "a failed restore has left its directory");
            }
            refused(location.inspect("verify"), &name)?;
            refused(location.inspect("list"), &name)?;
            refused(location.backup(cluster.http_port(1), &["--incremental"]), &name)?;
            fs::write(path, intact)?;
        }
    }
    assert_eq!(location.inspect("verify")?, "Backup 1 is intact\nBackup 2 is intact\n");
    ensure!(location.restore(&data, &[])?.contains("; 9 rows"));
    assert_eq!(mode(&data)?, 0o700);

    // Damage to a later backup costs neither the earlier one, nor the next full one.
    fs::write(location.0.join("000002.manifest"), "{}")?;
    let earlier = location.restore(&cluster.directory().join("earlier"), &["--backup", "1"])?;
    ensure!(earlier.contains("; 50 rows"), "{earlier}");
    let port = cluster.http_port(1);
    refused(location.backup(port, &["--incremental"]), "000002.manifest")?;
    ensure!(location.backup(port, &[])?.contains("Backup 3 (full"));
    cluster.finish().await
}

#[tokio::test]
async fn nothing_is_overwritten_and_wrong_options_are_explained() -> Result<()> {
    let (mut cluster, location) = two_backups().await?;
    refused(location.restore(&cluster.data(1), &[]), "never overwrites")?;
    let data = cluster.directory().join("restored");
    for (options, words) in [
        (["--at", "2001-01-01 00:00:00+00"], "no backup covers"),
        (["--at", "2999-01-01T00:00:00Z"], "no backup covers"),
        (["--at", "2030-01-01 00:00:00"], "an offset from UTC"),
        (["--backup", "7"], "there is no backup 7"),
        (["--shards", "0"], "--shards"),
    ] {
        refused(location.restore(&data, &options), words)?;
    }
    refused(Location(data.clone()).restore(&data, &[]), "there is no backup in")?;
    refused(Location("ftp://x/y".into()).inspect("list"), "expected a directory")?;
    ensure!(!data.exists());

    // What a killed restore leaves.
    let second = cluster.add(&[])?;
    fs::create_dir_all(cluster.data(second).join("restore.tmp"))?;
    refused(location.restore(&cluster.data(second), &[]), "was interrupted")?;
    let said = cluster.refused(second).await?;
    ensure!(said.contains("data directory"), "{said}");

    fs::remove_dir(cluster.data(second).join("restore.tmp"))?;
    location.restore(&cluster.data(second), &[])?;
    cluster.restart(second).await?;
    let port = cluster.http_port(second);
    refused(location.backup(port, &["--incremental"]), "another cluster")?;
    cluster.finish().await
}

/// Plays a node that takes a snapshot and then fails. Ends with the request that releases the snapshot.
fn fail_after_the_snapshot(listener: &TcpListener) -> Result<()> {
    let opened = r#"{"id": 1, "description":
        {"cluster": "c", "timestamp": 9, "time_us": 9, "shard_count": 1, "row_format": 8}}"#;
    for stream in listener.incoming() {
        let stream = stream?;
        let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
        let head: Vec<String> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
        let (status, body) = match head[0].starts_with("POST /admin/snapshots ") {
            true => (200, opened),
            false => (503, r#"{"error": "shard 1 has no leader"}"#),
        };
        write!(
            &stream,
            "HTTP/1.1 {status} \r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )?;
        // Until the client has read the answer and closed.
        lines.for_each(drop);
        if head[0].starts_with("DELETE") {
            break;
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_failed_or_killed_backup_leaves_nothing_that_looks_whole() -> Result<()> {
    let (cluster, _, location) = single_node(&[]).await?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let port = listener.local_addr()?.port();
    let node = std::thread::spawn(move || fail_after_the_snapshot(&listener));
    refused(location.backup(port, &[]), "shard 1 has no leader")?;
    node.join().ok().context("the mock has panicked")??;
    assert_eq!(fs::read_dir(&location.0)?.count(), 0);

    let killed = location.0.join("000001-0123456789abcdef");
    fs::create_dir(&killed)?;
    for name in ["UNFINISHED", "data-000000.lz4"] {
        fs::write(killed.join(name), "")?;
    }
    refused(location.inspect("list"), "there is no backup in")?;
    ensure!((location.backup(cluster.http_port(1), &["--incremental"])?).contains("Backup 1 (full"));
    let listed = location.inspect("list")?;
    ensure!(
        listed.contains(&format!("Unfinished: {}", killed.display())),
        "{listed}"
    );
    assert_eq!(listed.matches("Unfinished").count(), 1);
    cluster.finish().await
}

#[tokio::test]
async fn a_node_that_demands_passwords_is_backed_up_by_a_superuser_only() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    cluster.add(&["--shards", "1", "--auth", "scram"])?;
    cluster.set_environment(1, "CAMBIUM_INITIAL_PASSWORD", "heartwood");
    cluster.set_environment(
        1,
        "CAMBIUM_CLUSTER_SECRET",
        "a secret of more than thirty-two characters",
    );
    cluster.restart(1).await?;
    let login = format!(
        "host=127.0.0.1 port={} user=cambium password=heartwood",
        cluster.sql_port(1)
    );
    let (client, connection) = tokio_postgres::connect(&login, NoTls).await?;
    tokio::spawn(connection);
    (client.batch_execute("CREATE ROLE reader LOGIN PASSWORD 'sapwood' IN ROLE pg_read_all_data")).await?;

    let (location, port) = (Location(cluster.directory().join("backups")), cluster.http_port(1));
    let backup =
        |user, password| run((location.backup_command(port, &["--user", user])?).env("CAMBIUM_PASSWORD", password));
    refused(location.backup(port, &[]), "--password-file")?;
    refused(backup("cambium", "sapwood"), "password authentication failed")?;
    refused(backup("reader", "sapwood"), "must be superuser")?;
    for path in ["1/scan", "1/next", "1/renew"] {
        assert_eq!(
            cluster.ask(1, "POST", &format!("/admin/snapshots/{path}"), "").await?.0,
            401
        );
    }
    ensure!(!location.0.exists());
    ensure!(backup("cambium", "heartwood")?.contains("Backup 1 (full"));
    cluster.finish().await
}
