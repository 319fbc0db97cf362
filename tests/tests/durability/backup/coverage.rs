//! Which moments backups restore: around garbage collection, idle time and restarts.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::{Location, answers, eventually, now, refused, single_node};

const TABLES: &str = r#"
    CREATE TABLE items (id int PRIMARY KEY, code text UNIQUE, doc jsonb);
    INSERT INTO items SELECT n, md5(n::text), '{"n": 0}' FROM generate_series(1, 600) n;
    CREATE TABLE emptied AS SELECT generate_series(1, 9) n;
    CREATE TABLE dropped AS SELECT 1 AS n"#;
const CHANGES: &str = "
    DELETE FROM items WHERE id IN (1, 300, 600);
    UPDATE items SET code = 'new' WHERE id = 2;
    UPDATE items SET doc['n'] = '1' WHERE id = 3;
    INSERT INTO items VALUES (0, md5('1'), '{}');
    TRUNCATE emptied;
    INSERT INTO emptied VALUES (50);
    DROP TABLE dropped";
const READS: [&str; 3] = [
    "SELECT count(*), md5(string_agg(items::text, '' ORDER BY id)) FROM items",
    "TABLE emptied",
    "TABLE dropped",
];

#[tokio::test]
async fn an_incremental_backup_after_garbage_collection_has_the_deletions_and_admits_the_gap() -> Result<()> {
    let (cluster, client, location) = single_node(&["--retention-seconds", "0"]).await?;
    let port = cluster.http_port(1);
    client.batch_execute(TABLES).await?;
    ensure!(location.backup(port, &["--incremental"])?.contains("Backup 1 (full"));
    let in_the_gap = now(&client).await?;
    client.batch_execute(CHANGES).await?;
    // Each try builds on the full backup, in a copy of the location.
    let copy = Location(cluster.directory().join("copy"));
    eventually(async || {
        let _ = std::fs::remove_dir_all(&copy.0);
        ensure!(
            Command::new("cp")
                .arg("-r")
                .args([&location.0, &copy.0])
                .status()?
                .success()
        );
        let output = copy.backup(port, &["--incremental"])?;
        ensure!(output.contains("is not covered"), "{output}");
        Ok(())
    })
    .await?;
    let size = |number| anyhow::Ok(copy.file(number, "data")?.metadata()?.len());
    ensure!(size(2)? * 20 < size(1)?, "{} and {} bytes", size(1)?, size(2)?);

    (client.batch_execute("UPDATE items SET doc['m'] = '2' WHERE id IN (2, 3)")).await?;
    copy.backup(port, &["--incremental"])?;
    assert_eq!(copy.answers(&[], &READS).await?, answers(&client, &READS).await?);
    let data = cluster.directory().join("restored");
    refused(copy.restore(&data, &["--at", &in_the_gap]), "no backup covers")?;
    let listed = copy.inspect("list")?;
    let ranges = listed.split("Restorable:").nth(1).context("a list ends with ranges")?;
    ensure!(ranges.lines().count() >= 2, "{listed}");
    cluster.finish().await
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Garbage is collected every four seconds, so at least once between two of these backups.
#[tokio::test]
async fn a_running_schedule_keeps_its_snapshot_and_leaves_no_gap_without_any_retention() -> Result<()> {
    let (cluster, client, location) = single_node(&["--retention-seconds", "0"]).await?;
    (client.batch_execute("CREATE TABLE t (id serial, n int); INSERT INTO t (n) VALUES (1)")).await?;
    let mut command = location.backup_command(cluster.http_port(1), &["--every", "6"])?;
    let mut running = Running(command.stdout(Stdio::piped()).spawn()?);
    let mut lines = BufReader::new(running.0.stdout.take().context("it is piped")?).lines();
    let mut next_line = || anyhow::Ok(lines.next().context("the schedule has ended")??);
    ensure!(next_line()?.contains("Backup 1 (full"));
    client.batch_execute("UPDATE t SET n = 2").await?;
    let moment = now(&client).await?;
    (client.batch_execute("DELETE FROM t; SELECT setval('t_id_seq', 1, false)")).await?;
    let data = cluster.directory().join("restored");
    loop {
        let line = next_line()?;
        ensure!(line.contains("(incremental"), "{line}");
        // On a slow machine a backup may have come before that moment.
        if location.restore(&data, &["--at", &moment]).is_ok() {
            break;
        }
    }
    drop(running);
    let found = super::answers_of(&data, &["SELECT n FROM t", "SELECT nextval('t_id_seq') > 1"]).await?;
    assert_eq!(found, ["2", "t"]);
    cluster.finish().await
}

#[tokio::test]
async fn a_time_means_the_time_of_day_after_idling_and_after_a_restart() -> Result<()> {
    let (mut cluster, client, location) = single_node(&[]).await?;
    let port = cluster.http_port(1);
    (client.batch_execute("CREATE TABLE t (n int); INSERT INTO t VALUES (1)")).await?;
    location.backup(port, &[])?;
    // Longer than the oracle's bound is ahead. The time is not read from the node, which would wake it.
    tokio::time::sleep(Duration::from_secs(11)).await;
    let date = Command::new("date").arg("--rfc-3339=ns").output()?;
    let while_idle = String::from_utf8(date.stdout)?;
    client.batch_execute("INSERT INTO t VALUES (2)").await?;

    // Timestamps now run ahead of the clock.
    cluster.restart_all().await?;
    let client = cluster.connect(1).await?;
    client.batch_execute("INSERT INTO t VALUES (3)").await?;
    tokio::time::sleep(Duration::from_millis(1)).await;
    let after_restart = now(&client).await?;
    client.batch_execute("INSERT INTO t VALUES (4)").await?;
    // A full backup covers the time since the previous one too.
    location.backup(port, &[])?;

    for (time, expected) in [(&while_idle, "{1}"), (&after_restart, "{1,2,3}")] {
        let read = ["SELECT array_agg(n ORDER BY n) FROM t"];
        assert_eq!(location.answers(&["--at", time], &read).await?, [expected], "at {time}");
    }
    cluster.finish().await
}
