//! Cluster: real processes on this machine, each with a data directory and ports of its own.
//!
//! ```no_run
//! # async fn example() -> anyhow::Result<()> {
//! use tests::cluster::Cluster;
//!
//! let mut cluster = Cluster::start(3).await?; // node 1 founds it, the others join; returns when all replicas are in place
//! let client = cluster.connect(2).await?;     // nodes are counted from 1, as the cluster counts them
//! cluster.kill(3)?;                           // SIGKILL
//! cluster.restart(3).await?;                  // same directory, same ports; waits until it serves
//! cluster.settle().await?;                    // waits until everything has its replicas again
//! cluster.finish().await                      // stops all; whoever is dropped before prints the nodes' logs
//! # }
//! ```
//!
//! A node's log is `node-N.log` in [`Cluster::directory`]. `RUST_LOG` of the test goes to the nodes. Where `CAMBIUM_KEEP` is
//! set, a test that fails leaves that directory behind.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use checkers::replicas::Replicas;
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_postgres::{Client, NoTls};

pub use crate::PATIENCE;
use crate::binary;
use crate::ports::Ports;
use crate::wires::Wires;

/// Options of nodes that purge their logs after a few thousand transactions: who lacks more than that is sent a snapshot.
pub const SHORT_LOG: [&str; 2] = ["--log-bytes", "262144"];

/// Time between two looks at something that is waited for.
const LOOK: Duration = Duration::from_millis(50);
/// Lines of each log that are printed when a test fails.
const LOG_LINES: usize = 60;

/// Processes that are, or were, nodes of one cluster.
pub struct Cluster {
    directory: TempDir,
    nodes: Vec<Process>,
    /// Options of `cambium start` for all nodes that are added from now on.
    pub options: Vec<String>,
    is_finished: bool,
}

/// One of them.
struct Process {
    sql: u16,
    http: u16,
    node: u16,
    _reserved: Ports,
    options: Vec<String>,
    environment: Vec<(&'static str, OsString)>,
    /// Another server than the one built beside the test.
    binary: Option<PathBuf>,
    child: Option<Child>,
}

impl Cluster {
    /// Starts so many nodes, and waits until every shard has its replicas.
    ///
    /// # Errors
    /// If one does not start.
    pub async fn start(count: usize) -> Result<Cluster> {
        let mut cluster = Cluster::alone(&[]).await?;
        for _ in 1..count {
            cluster.join(1).await?;
        }
        cluster.settle().await?;
        Ok(cluster)
    }

    /// Without nodes.
    ///
    /// # Errors
    /// If no directory can be made.
    pub fn empty() -> Result<Cluster> {
        Ok(Cluster {
            directory: tempfile::tempdir()?,
            nodes: Vec::new(),
            options: Vec::new(),
            is_finished: false,
        })
    }

    /// Starts one node that others can join. All nodes get these options of `cambium start`.
    ///
    /// # Errors
    /// If it does not start.
    pub async fn alone(options: &[&str]) -> Result<Cluster> {
        let mut cluster = Cluster::empty()?;
        cluster.options = options.iter().map(ToString::to_string).collect();
        let first = cluster.add(&[])?;
        cluster.restart(first).await?;
        Ok(cluster)
    }

    /// Starts another node, which asks this one to let it join, and waits until it serves. Its number.
    ///
    /// # Errors
    /// If it does not start.
    pub async fn join(&mut self, asked: usize) -> Result<usize> {
        let address = self.node_address(asked);
        let node = self.add(&["--join", &address])?;
        self.restart(node).await?;
        Ok(node)
    }

    /// As [`Self::join`], if there are nodes; the others reach the new one over a wire.
    ///
    /// # Errors
    /// If it does not start.
    pub async fn join_over(&mut self, wires: &Wires) -> Result<usize> {
        let node = self.add_over(wires).await?;
        self.restart(node).await?;
        Ok(node)
    }

    /// Another node that joins like that once it is started.
    ///
    /// # Errors
    /// If no port is free.
    pub async fn add_over(&mut self, wires: &Wires) -> Result<usize> {
        let asked = self.running().first().map(|node| self.node_address(*node));
        let node = self.add(&[])?;
        let wire = wires.lay(node, self.node_port(node)).await?;
        let options = &mut self.nodes[node - 1].options;
        options.extend(["--advertise".to_owned(), format!("127.0.0.1:{wire}")]);
        options.extend(asked.into_iter().flat_map(|asked| ["--join".to_owned(), asked]));
        Ok(node)
    }

    /// Another node, with more options, that is not started yet. Its number here, which is the one it has in the cluster only
    /// if nodes join in the order in which they are added.
    ///
    /// # Errors
    /// If no port is free.
    pub fn add(&mut self, options: &[&str]) -> Result<usize> {
        let mut all = self.options.clone();
        all.extend(options.iter().map(ToString::to_string));
        let ports = Ports::reserve(3)?;
        self.nodes.push(Process {
            sql: ports.first(),
            http: ports.first() + 1,
            node: ports.first() + 2,
            _reserved: ports,
            options: all,
            environment: Vec::new(),
            binary: None,
            child: None,
        });
        Ok(self.nodes.len())
    }

    /// Changes a node's options from its next start on.
    pub fn set_options(&mut self, node: usize, options: &[&str]) {
        self.nodes[node - 1].options = options.iter().map(ToString::to_string).collect();
    }

    /// Changes a node's server from its next start on; `None` is the one built beside the test.
    pub fn set_binary(&mut self, node: usize, binary: Option<&Path>) {
        self.nodes[node - 1].binary = binary.map(Path::to_path_buf);
    }

    /// Sets a variable of a node's environment from its next start on.
    pub fn set_environment(&mut self, node: usize, name: &'static str, value: impl Into<OsString>) {
        self.nodes[node - 1].environment.push((name, value.into()));
    }

    /// Starts the process of a node that does not run, and does not wait for it.
    ///
    /// # Errors
    /// If it runs, or cannot be started.
    pub fn spawn(&mut self, node: usize) -> Result<()> {
        let (data, log) = (self.data(node), self.log(node));
        let process = &mut self.nodes[node - 1];
        ensure!(process.child.is_none(), "node {node} runs");
        let log = File::options().create(true).append(true).open(log)?;
        let address = |port: u16| format!("127.0.0.1:{port}");
        let child = Command::new(process.binary.clone().map_or_else(binary, Ok)?)
            .arg("start")
            .arg("--data")
            .arg(data)
            .args(["--sql", &address(process.sql), "--http", &address(process.http)])
            .args(["--node", &address(process.node)])
            .args(&process.options)
            .args(super::several_shards(&process.options))
            .envs(process.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()?;
        process.child = Some(child);
        Ok(())
    }

    /// Starts the process of a node that does not run, on its own ports and directory, and waits until it serves.
    ///
    /// # Errors
    /// If it does not start.
    pub async fn restart(&mut self, node: usize) -> Result<()> {
        self.spawn(node)?;
        self.ready(node).await
    }

    /// Waits until a node takes connections and can read what was committed.
    ///
    /// # Errors
    /// If it ends instead, or takes too long.
    pub async fn ready(&mut self, node: usize) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(status) = self.ended(node)? {
                bail!("node {node} ended with {status}");
            }
            if matches!(self.get(node, "/ready").await, Ok((200, _))) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "node {node} is not ready in time");
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Starts a node that is to be refused, and waits until its process has ended. What it said.
    ///
    /// # Errors
    /// If it serves instead.
    pub async fn refused(&mut self, node: usize) -> Result<String> {
        let before = std::fs::read_to_string(self.log(node)).unwrap_or_default().len();
        self.spawn(node)?;
        let deadline = Instant::now() + PATIENCE;
        let status = loop {
            if let Some(status) = self.ended(node)? {
                break status;
            }
            ensure!(
                !matches!(self.get(node, "/ready").await, Ok((200, _))),
                "node {node} serves"
            );
            ensure!(Instant::now() < deadline, "node {node} neither serves nor ends");
            tokio::time::sleep(LOOK).await;
        };
        ensure!(!status.success(), "node {node} ended with {status}");
        self.take(node)?;
        Ok(std::fs::read_to_string(self.log(node))?.split_off(before))
    }

    /// How a process ended; `None` while it runs.
    ///
    /// # Errors
    /// If it was not started.
    pub fn ended(&mut self, node: usize) -> Result<Option<std::process::ExitStatus>> {
        let child = self.nodes[node - 1].child.as_mut();
        Ok(child.with_context(|| format!("node {node} does not run"))?.try_wait()?)
    }

    /// Stops all nodes and starts them at the same time: none serves before there are enough of them.
    ///
    /// # Errors
    /// If one does not stop in order or does not start.
    pub async fn restart_all(&mut self) -> Result<()> {
        let running = self.running();
        for node in &running {
            self.stop(*node).await?;
        }
        for node in &running {
            self.spawn(*node)?;
        }
        for node in &running {
            self.ready(*node).await?;
        }
        Ok(())
    }

    /// Waits until one of these words is in a node's log, and returns the log.
    ///
    /// # Errors
    /// If none of them comes.
    pub async fn log_says(&self, node: usize, words: &[&str]) -> Result<String> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let log = std::fs::read_to_string(self.log(node)).unwrap_or_default();
            if words.iter().any(|word| log.contains(word)) {
                return Ok(log);
            }
            ensure!(
                Instant::now() < deadline,
                "node {node} says nothing of {words:?}: {log}"
            );
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Waits until all nodes that run are alive, every shard has all its replicas, healthy and led by whom it should be, and
    /// nothing moves.
    ///
    /// # Errors
    /// If it takes too long; with what is missing.
    pub async fn settle(&self) -> Result<()> {
        let running = self.running();
        let asked = *running.first().context("no node runs")?;
        let deadline = Instant::now() + PATIENCE;
        loop {
            let missing = match self.get(asked, "/admin/cluster").await {
                Ok((200, overview)) => unsettled(&overview, running.len()),
                Ok((status, body)) => Some(format!("{status}: {body}")),
                Err(error) => Some(error.to_string()),
            };
            let Some(missing) = missing else { return Ok(()) };
            ensure!(Instant::now() < deadline, "the cluster does not settle: {missing}");
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Makes sure that the replicas of each shard are the same where they have applied the same. Waits until all of a shard were
    /// seen at the same place of its log.
    ///
    /// # Errors
    /// Two differ; or they do not come to the same place in time.
    pub async fn compare_replicas(&self) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        let mut seen = Replicas::default();
        loop {
            let mut holders: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
            for node in self.running() {
                let (status, digests) = self.get(node, "/admin/digests").await?;
                let digests = digests
                    .as_array()
                    .with_context(|| format!("{status}: no digests of node {node}"))?;
                for digest in digests {
                    let shard = digest["shard"].as_u64().context("a shard")?;
                    let applied = digest["applied"].as_u64().context("an index")?;
                    let hash = u64::from_str_radix(digest["hash"].as_str().context("a hash")?, 16)?;
                    holders.entry(shard).or_default().insert(node as u64);
                    if let Err(difference) = seen.see(node as u64, (shard, applied), hash) {
                        bail!("replicas differ: {difference:x?}");
                    }
                }
            }
            let Some(shard) = seen.uncompared(&holders) else {
                return Ok(());
            };
            ensure!(
                Instant::now() < deadline,
                "replicas of shard {shard} on {:?} are never equally far",
                holders[&shard]
            );
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Connects to a node as the superuser.
    ///
    /// # Errors
    /// What connecting reports.
    pub async fn connect(&self, node: usize) -> Result<Client> {
        self.connect_to(node, "cambium").await
    }

    /// As [`connect`](Self::connect), to another database.
    ///
    /// # Errors
    /// What connecting reports.
    pub async fn connect_to(&self, node: usize, database: &str) -> Result<Client> {
        let port = self.nodes[node - 1].sql;
        let parameters = format!("host=127.0.0.1 port={port} user=cambium dbname={database}");
        let (client, connection) = tokio_postgres::connect(&parameters, NoTls).await?;
        // An error of the connection reaches the statement that waits for its answer.
        tokio::spawn(connection);
        Ok(client)
    }

    /// Asks a node's HTTP port for a page; its status and what it says (null where that is no JSON).
    ///
    /// # Errors
    /// If the node does not answer.
    pub async fn get(&self, node: usize, path: &str) -> Result<(u16, Value)> {
        self.ask(node, "GET", path, "").await
    }

    /// As [`get`](Self::get), with another method and a body of JSON.
    ///
    /// # Errors
    /// If the node does not answer.
    pub async fn ask(&self, node: usize, method: &str, path: &str, body: &str) -> Result<(u16, Value)> {
        let (status, text) = self.page(node, method, path, body).await?;
        Ok((status, serde_json::from_str(&text).unwrap_or(Value::Null)))
    }

    /// As [`ask`](Self::ask), with the text of the page.
    ///
    /// # Errors
    /// If the node does not answer.
    pub async fn page(&self, node: usize, method: &str, path: &str, body: &str) -> Result<(u16, String)> {
        self.page_with(node, method, path, "", body).await
    }

    /// As [`page`](Self::page), with more headers, each of which ends with a line break.
    ///
    /// # Errors
    /// If the node does not answer.
    pub async fn page_with(
        &self,
        node: usize,
        method: &str,
        path: &str,
        headers: &str,
        body: &str,
    ) -> Result<(u16, String)> {
        let asked = async {
            let mut stream = TcpStream::connect(("127.0.0.1", self.nodes[node - 1].http)).await?;
            let size = body.len();
            let request = format!(
                "{method} {path} HTTP/1.0\r\ncontent-type: application/json\r\ncontent-length: {size}\r\n{headers}\r\n{body}"
            );
            stream.write_all(request.as_bytes()).await?;
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await?;
            let (head, body) = answer.split_once("\r\n\r\n").context("an answer has a head")?;
            let status = head.split(' ').nth(1).context("an answer has a status")?.parse()?;
            Ok((status, body.to_owned()))
        };
        tokio::time::timeout(PATIENCE, asked).await?
    }

    /// Kills a node with SIGKILL, and waits until it is gone.
    ///
    /// # Errors
    /// If it does not run.
    pub fn kill(&mut self, node: usize) -> Result<()> {
        let mut child = self.take(node)?;
        child.kill()?;
        child.wait()?;
        Ok(())
    }

    /// Stops a node's process in the middle of whatever it does (SIGSTOP), and waits until all its threads have stopped.
    ///
    /// # Errors
    /// If it does not run.
    pub fn pause(&self, node: usize) -> Result<()> {
        self.signal(node, libc::SIGSTOP)?;
        // The signal is asynchronous: on a busy machine the other threads go on until the one that takes it is scheduled.
        let pid = self.nodes[node - 1]
            .child
            .as_ref()
            .context("it was just signalled")?
            .id();
        let events = libc::WSTOPPED | libc::WEXITED | libc::WNOWAIT;
        let mut status = std::mem::MaybeUninit::<libc::siginfo_t>::zeroed();
        // SAFETY: waits for our own child without reaping it, and `status` outlives the call.
        while unsafe { libc::waitid(libc::P_PID, pid, status.as_mut_ptr(), events) } != 0 {
            let error = std::io::Error::last_os_error();
            ensure!(error.kind() == std::io::ErrorKind::Interrupted, "node {node}: {error}");
        }
        Ok(())
    }

    /// Lets a paused process go on (SIGCONT).
    ///
    /// # Errors
    /// If it does not run.
    pub fn resume(&self, node: usize) -> Result<()> {
        self.signal(node, libc::SIGCONT)
    }

    /// Asks a node to read its certificates again (SIGHUP).
    ///
    /// # Errors
    /// If it does not run.
    pub fn hang_up(&self, node: usize) -> Result<()> {
        self.signal(node, libc::SIGHUP)
    }

    /// Asks a node to stop (SIGTERM), and waits until it has.
    ///
    /// # Errors
    /// If it does not end in order.
    pub async fn stop(&mut self, node: usize) -> Result<()> {
        self.signal(node, libc::SIGTERM)?;
        self.wait(node).await
    }

    /// Waits until a node's process has ended by itself.
    ///
    /// # Errors
    /// If it does not end in order, or not in time.
    pub async fn wait(&mut self, node: usize) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        let status = loop {
            if let Some(status) = self.ended(node)? {
                break status;
            }
            ensure!(Instant::now() < deadline, "node {node} does not end");
            tokio::time::sleep(LOOK).await;
        };
        self.take(node)?;
        ensure!(status.success(), "node {node} ended with {status}");
        Ok(())
    }

    /// Asks all nodes to stop at the same time, and waits until they have.
    ///
    /// # Errors
    /// If one does not end in order.
    pub async fn stop_all(&mut self) -> Result<()> {
        for node in self.running() {
            self.signal(node, libc::SIGTERM)?;
        }
        for node in self.running() {
            self.wait(node).await?;
        }
        Ok(())
    }

    /// Stops all nodes; the test has succeeded.
    ///
    /// # Errors
    /// If one does not end in order.
    pub async fn finish(mut self) -> Result<()> {
        self.stop_all().await?;
        self.is_finished = true;
        Ok(())
    }

    /// Numbers of the nodes whose process was started and neither killed nor stopped.
    pub fn running(&self) -> Vec<usize> {
        let nodes = self.nodes.iter().enumerate();
        let running = nodes.filter(|(_, process)| process.child.is_some());
        running.map(|(at, _)| at + 1).collect()
    }

    /// Where everything of the nodes is.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// A node's data directory.
    pub fn data(&self, node: usize) -> PathBuf {
        self.directory().join(format!("node-{node}"))
    }

    /// What a node wrote to its standard output and error.
    pub fn log(&self, node: usize) -> PathBuf {
        self.directory().join(format!("node-{node}.log"))
    }

    /// Where other nodes reach a node.
    pub fn node_address(&self, node: usize) -> String {
        format!("127.0.0.1:{}", self.nodes[node - 1].node)
    }

    /// A node's port for other nodes.
    pub fn node_port(&self, node: usize) -> u16 {
        self.nodes[node - 1].node
    }

    /// A node's port for SQL.
    pub fn sql_port(&self, node: usize) -> u16 {
        self.nodes[node - 1].sql
    }

    /// A node's port for HTTP.
    pub fn http_port(&self, node: usize) -> u16 {
        self.nodes[node - 1].http
    }

    fn take(&mut self, node: usize) -> Result<Child> {
        let child = self.nodes[node - 1].child.take();
        child.with_context(|| format!("node {node} does not run"))
    }

    fn signal(&self, node: usize, signal: i32) -> Result<()> {
        let child = self.nodes[node - 1].child.as_ref();
        let pid = i32::try_from(child.with_context(|| format!("node {node} does not run"))?.id())?;
        // SAFETY: sends a signal to our own child, which has not been waited for.
        ensure!(unsafe { libc::kill(pid, signal) } == 0, "node {node} gets no signal");
        Ok(())
    }
}

/// What is not yet as it should be, in what a node says of its cluster.
fn unsettled(overview: &Value, running: usize) -> Option<String> {
    let list = |name: &str| overview[name].as_array().cloned().unwrap_or_default();
    let moves = list("moves");
    if overview["is_complete"] != true || !moves.is_empty() {
        return Some(format!("moves {moves:?}, answered by {}", overview["by"]));
    }
    let (nodes, shards) = (list("nodes"), list("shards"));
    let alive = nodes.iter().filter(|node| node["is_alive"] == true).count();
    if alive < running {
        return Some(format!("{alive} nodes of {running} are alive"));
    }
    // Its replicas have yet to begin their move.
    if let Some(node) = nodes
        .iter()
        .find(|node| node["state"] == "joining" && node["is_alive"] == true)
    {
        return Some(format!("still joining: {node}"));
    }
    let members = nodes.iter().filter(|node| node["state"] == "active").count() as u64;
    let replicas = overview["settings"]["replicas"].as_u64().unwrap_or(0);
    let is_settled = |shard: &&Value| {
        let wanted = shard["replicas"].as_u64().unwrap_or(replicas).min(members);
        // An even number of replicas would need a majority as large as one more does.
        let wanted = if wanted.is_multiple_of(2) {
            wanted.saturating_sub(1)
        } else {
            wanted
        } as usize;
        let voting = shard["voters"].as_array().cloned().unwrap_or_default();
        let voters = voting.len();
        // Of an even number of nodes one is wanted as a learner.
        let placed = shard["wanted"].as_array().cloned().unwrap_or_default();
        let is_placed = placed.len().is_multiple_of(2) || voting == placed;
        let can_lead = shard["shard"] != 0 && voting.contains(&shard["wanted_leader"]);
        let is_led = !shard["leader"].is_null() && (!can_lead || shard["leader"] == shard["wanted_leader"]);
        // Of two nodes one votes and one learns, which is less than is wanted.
        let is_healthy = shard["health"] == "ok" || (members == 2 && shard["healthy_count"] == voters);
        voters >= wanted && is_placed && is_healthy && is_led
    };
    shards.iter().find(|shard| !is_settled(shard)).map(Value::to_string)
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.nodes.iter_mut().filter_map(|process| process.child.as_mut()) {
            // Killing works on paused processes too.
            let _ = child.kill();
            let _ = child.wait();
        }
        if self.is_finished {
            return;
        }
        for node in 1..=self.nodes.len() {
            let log = std::fs::read_to_string(self.log(node)).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            eprintln!("== log of node {node}, {} lines", lines.len());
            for line in &lines[lines.len().saturating_sub(LOG_LINES)..] {
                eprintln!("{line}");
            }
        }
        if std::env::var_os("CAMBIUM_KEEP").is_some() {
            self.directory.disable_cleanup(true);
            eprintln!("== logs and data are kept in {}", self.directory().display());
        }
    }
}

/// Makes a client content with old rows, and waits until its node can answer it without the leaders of shards.
///
/// # Errors
/// If it takes too long, or the node does not answer.
pub async fn read_past(client: &Client) -> Result<()> {
    client.batch_execute("SET cambium.read_staleness = '1h'").await?;
    let deadline = Instant::now() + PATIENCE;
    loop {
        client.batch_execute("SELECT 1").await?;
        let moment: String = client.query_one("SHOW cambium.read_timestamp", &[]).await?.get(0);
        if !moment.is_empty() {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "nothing that is over can be read");
        tokio::time::sleep(LOOK).await;
    }
}
