//! `scripts/cluster`, which `make cluster` runs: one command starts three nodes, and stopping it stops them.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;

use anyhow::{Context, Result, ensure};
use tests::binary;
use tests::cluster::PATIENCE;
use tests::ports::Ports;
use tokio_postgres::NoTls;

/// The script and its nodes, a process group of their own.
struct Script(Child);

impl Drop for Script {
    fn drop(&mut self) {
        if matches!(self.0.try_wait(), Ok(None)) {
            // SAFETY: kills our own process group, whose first process has not been waited for.
            unsafe { libc::kill(-(self.0.id() as i32), libc::SIGKILL) };
            let _ = self.0.wait();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_starts_three_nodes_and_stops_them() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let ports = Ports::reserve(9)?;
    let port = |place: u16| (ports.first() + place).to_string();
    let data = directory.path().join("data");
    std::fs::create_dir(&data)?;
    std::fs::write(data.join("1.log"), "it is ready on another port, and ended")?;
    let mut child = Command::new("bash")
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/cluster"))
        .arg(binary()?)
        .arg(&data)
        .envs([("SQL_PORT", port(0)), ("HTTP_PORT", port(3)), ("NODE_PORT", port(6))])
        .stdout(Stdio::piped())
        .process_group(0)
        .spawn()?;
    let output = child.stdout.take().context("standard output is piped")?;
    let mut script = Script(child);
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        let lines = BufReader::new(output).lines().map_while(Result::ok);
        lines.for_each(|line| drop(sender.send(line)));
    });
    let wait_for = |words: &str| -> Result<()> {
        let said = |line: String| line.contains(words);
        while !said(lines.recv_timeout(PATIENCE).with_context(|| format!("no {words:?}"))?) {}
        Ok(())
    };

    wait_for("Ctrl-C stops all")?;
    for place in 0..3 {
        let parameters = format!("host=127.0.0.1 port={} user=cambium dbname=cambium", port(place));
        let (client, connection) = tokio_postgres::connect(&parameters, NoTls).await?;
        tokio::spawn(connection);
        let nodes = "SELECT node_id, sql_address FROM cambium.nodes ORDER BY node_id";
        let rows = client.query(nodes, &[]).await?;
        let nodes: Vec<(i64, String)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        let as_printed = |place: u16| (i64::from(place) + 1, format!("127.0.0.1:{}", port(place)));
        ensure!(nodes == [0, 1, 2].map(as_printed), "{nodes:?}");
    }
    let before = std::fs::read_to_string(data.join("1.before.log"))?;
    ensure!(before.ends_with("and ended"), "why a node ended is kept: {before}");

    // SAFETY: sends a signal to our own child, which has not been waited for.
    unsafe { libc::kill(script.0.id() as i32, libc::SIGTERM) };
    wait_for("All nodes have stopped")?;
    ensure!(script.0.wait()?.success());
    Ok(())
}
