//! Cambium: one node, or a cluster of three.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};

use super::{Role, Server, Shim, Side, free_port, slow_down};

/// Where a node listens.
pub(super) struct Ports {
    pub(super) sql: u16,
    pub(super) http: u16,
}

impl Ports {
    /// One of the node's counters; zero if it has not counted yet.
    pub(super) fn counter(&self, name: &str) -> Result<f64> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.http))?;
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
        let mut page = String::new();
        stream.read_to_string(&mut page)?;
        let value = page
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
        Ok(value.unwrap_or(0.0))
    }
}

pub(super) fn start(data: &Path, binary: &Path, shim: Option<&Shim>) -> Result<Server> {
    let (process, ports) = run(&data.join("cambium"), binary, &[], shim)?;
    Ok(server(process, ports))
}

pub(super) fn start_within(data: &Path, binary: &Path, mebibytes: u64) -> Result<Server> {
    let budget = format!("{mebibytes}MiB");
    let (process, ports) = run(&data.join("cambium"), binary, &["--memory", &budget], None)?;
    Ok(server(process, ports))
}

pub(super) fn start_replicated(data: &Path, binary: &Path, shards: usize) -> Result<Server> {
    let first = format!("127.0.0.1:{}", free_port()?);
    let founding = ["--node", &first, "--shards", &shards.to_string()];
    let (process, ports) = run(&data.join("node-1"), binary, &founding, None)?;
    let mut cluster = server(process, ports);
    for node in ["node-2", "node-3"] {
        let address = format!("127.0.0.1:{}", free_port()?);
        let (process, ports) = run(&data.join(node), binary, &["--node", &address, "--join", &first], None)?;
        cluster.processes.push(process);
        cluster.nodes.push(ports);
    }
    let unsettled = "SELECT (SELECT count(*) FROM cambium.moves) + (SELECT count(*) FROM cambium.shards
        WHERE cardinality(voters) < 3 OR healthy < 3 OR leader IS DISTINCT FROM coalesce(wanted_leader, leader))";
    cluster.wait_for(unsettled, "0")?;
    cluster.turn_to(Role::Leader)?;
    Ok(cluster)
}

fn server(process: Child, ports: Ports) -> Server {
    Server {
        side: Side::Cambium,
        port: ports.sql,
        user: "cambium",
        processes: vec![process],
        nodes: vec![ports],
    }
}

/// Starts a node, and waits until it serves.
fn run(data: &Path, binary: &Path, options: &[&str], shim: Option<&Shim>) -> Result<(Child, Ports)> {
    let http = free_port()?;
    let log = data.with_extension("log");
    let mut command = Command::new(binary);
    command
        .args([
            "start",
            "--sql",
            "127.0.0.1:0",
            "--http",
            &format!("127.0.0.1:{http}"),
            "--data",
        ])
        .arg(data)
        .args(options)
        .stdout(Stdio::piped())
        .stderr(std::fs::File::create(&log)?);
    slow_down(&mut command, shim);
    let mut process = command
        .spawn()
        .with_context(|| format!("{} does not start: build with --release first", binary.display()))?;
    let output = process.stdout.take().context("standard output is piped")?;
    for line in BufReader::new(output).lines() {
        let line = line?;
        let port = line
            .split(" -p ")
            .nth(1)
            .and_then(|rest| rest.split_whitespace().next());
        if let Some(port) = port {
            let sql = port.parse()?;
            return Ok((process, Ports { sql, http }));
        }
    }
    bail!("Cambium did not become ready: {}", std::fs::read_to_string(log)?)
}
