//! The two servers under test: real processes with data directories of their own, started and stopped by the harness.
//! Each runs alone, or as three that replicate.

mod cambium;
pub mod mongodb;
mod postgres;

use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use self::cambium::Ports;

/// How long a server, or what it waits for, is given.
const PATIENCE: Duration = Duration::from_secs(60);

/// Which of the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// PostgreSQL 15.
    Postgres,
    /// The `cambium` binary.
    Cambium,
}

/// What a node is in a shard.
#[derive(Clone, Copy, Debug)]
pub enum Role {
    /// It locks and commits by itself.
    Leader,
    /// It asks the leader.
    Follower,
}

/// A running server, or several of which clients see one.
pub struct Server {
    /// Which of the two it is.
    pub side: Side,
    /// Port on 127.0.0.1.
    pub port: u16,
    /// Superuser, and the name of the database.
    pub user: &'static str,
    processes: Vec<Child>,
    nodes: Vec<Ports>,
}

/// Added to the environment of a server: the library that slows flushes down.
pub struct Shim {
    /// The compiled library.
    pub library: PathBuf,
    /// Microseconds added to each flush.
    pub microseconds: u64,
}

impl Server {
    /// Starts one side on an empty directory below `data`.
    ///
    /// # Errors
    /// If it does not become ready.
    pub fn start(side: Side, data: &Path, binary: &Path, shim: Option<&Shim>) -> Result<Server> {
        match side {
            Side::Postgres => postgres::start(data, shim),
            Side::Cambium => cambium::start(data, binary, shim),
        }
    }

    /// Starts PostgreSQL 17 with pgvector.
    ///
    /// # Errors
    /// If it is not installed or does not become ready.
    pub fn start_with_pgvector(data: &Path) -> Result<Server> {
        postgres::start_with_pgvector(data)
    }

    /// Starts Cambium with a memory budget.
    ///
    /// # Errors
    /// If it does not become ready.
    pub fn start_within(data: &Path, binary: &Path, mebibytes: u64) -> Result<Server> {
        cambium::start_within(data, binary, mebibytes)
    }

    /// Starts PostgreSQL with two replicas: a commit is answered when a second one has it on disk.
    ///
    /// # Errors
    /// If they do not become ready.
    pub fn start_primary(data: &Path) -> Result<Server> {
        postgres::start_replicated(data)
    }

    /// Starts three nodes of Cambium with so many shards, of which clients use the one that leads the first.
    ///
    /// # Errors
    /// If they do not become ready.
    pub fn start_cluster(data: &Path, binary: &Path, shards: usize) -> Result<Server> {
        cambium::start_replicated(data, binary, shards)
    }

    /// From now on clients use a node of Cambium that has this role in the first shard.
    ///
    /// # Errors
    /// If nobody leads it.
    pub fn turn_to(&mut self, role: Role) -> Result<()> {
        let leader: usize = self
            .sql("SELECT leader FROM cambium.shards WHERE shard_id = 1")?
            .parse()?;
        self.port = match role {
            Role::Leader => self.nodes[leader - 1].sql,
            Role::Follower => self.nodes[leader % self.nodes.len()].sql,
        };
        Ok(())
    }

    /// The HTTP port of Cambium's first node.
    pub fn http_address(&self) -> String {
        format!("127.0.0.1:{}", self.nodes[0].http)
    }

    /// Bytes the processes have caused to be written to disk since they started (`write_bytes` of /proc/PID/io).
    pub fn written(&self) -> u64 {
        self.family().map(written_by).sum()
    }

    /// Seconds of CPU the processes have used.
    pub fn cpu_seconds(&self) -> f64 {
        self.family().map(cpu_of).sum()
    }

    /// The most memory that the first process has held, in MiB.
    ///
    /// # Errors
    /// If it has ended.
    pub fn peak_mebibytes(&self) -> Result<u64> {
        self.mebibytes("VmHWM:")
    }

    /// The memory that the first process holds, without files, in MiB.
    ///
    /// # Errors
    /// If it has ended.
    pub fn held_mebibytes(&self) -> Result<u64> {
        self.mebibytes("RssAnon:")
    }

    fn mebibytes(&self, label: &str) -> Result<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.processes[0].id()))?;
        let size = |line: &str| line.strip_prefix(label)?.split_whitespace().next()?.parse::<u64>().ok();
        Ok(status.lines().find_map(size).context("the server has ended")? >> 10)
    }

    /// The sum of one of Cambium's counters over all nodes.
    ///
    /// # Errors
    /// If a node does not answer.
    pub fn counter(&self, name: &str) -> Result<f64> {
        self.nodes.iter().map(|node| node.counter(name)).sum()
    }

    /// All processes with their children, which is as deep as PostgreSQL's tree goes.
    fn family(&self) -> impl Iterator<Item = u32> {
        self.processes.iter().flat_map(|process| family(process.id()))
    }

    /// Waits until a query returns this.
    fn wait_for(&self, query: &str, wanted: &str) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let answer = self.sql(query);
            if matches!(&answer, Ok(answer) if answer == wanted) {
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!("{:?}: {query} does not become {wanted}: {answer:?}", self.side);
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Runs SQL text with psql and returns what it prints, unaligned and without headers.
    ///
    /// # Errors
    /// At the first error of the text.
    pub fn sql(&self, text: &str) -> Result<String> {
        let output = Command::new(postgres_program("psql")?)
            .args(["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1"])
            .args([
                "-p",
                &self.port.to_string(),
                "-U",
                self.user,
                "-d",
                self.user,
                "-c",
                text,
            ])
            .output()?;
        if !output.status.success() {
            bail!("{:?}: {text}: {}", self.side, String::from_utf8_lossy(&output.stderr));
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let signal = match self.side {
            // A fast shutdown: sessions are ended, the data is written.
            Side::Postgres => libc::SIGINT,
            Side::Cambium => libc::SIGTERM,
        };
        for process in &self.processes {
            // SAFETY: a signal to our own child, which has not been waited for.
            unsafe { libc::kill(process.id() as i32, signal) };
        }
        for process in &mut self.processes {
            let _ = process.wait();
        }
    }
}

/// The path of one of PostgreSQL's programs.
///
/// # Errors
/// If PostgreSQL 15 is not installed.
pub fn postgres_program(name: &str) -> Result<PathBuf> {
    let mut folders = vec![PathBuf::from("/usr/lib/postgresql/15/bin")];
    if let Ok(output) = Command::new("pg_config").arg("--bindir").output() {
        folders.push(String::from_utf8_lossy(&output.stdout).trim().into());
    }
    folders
        .into_iter()
        .map(|folder| folder.join(name))
        .find(|path| path.exists())
        .with_context(|| format!("{name} of PostgreSQL 15 is not installed"))
}

/// A program of a peer that `scripts/bench` installs.
fn peer_program(peer: &str, name: &str) -> Result<PathBuf> {
    let peers = std::env::var_os("CAMBIUM_PEERS").context("CAMBIUM_PEERS is not set: run scripts/bench")?;
    let path = Path::new(&peers).join(peer).join("bin").join(name);
    path.canonicalize()
        .with_context(|| format!("{} is not installed", path.display()))
}

fn slow_down(command: &mut Command, shim: Option<&Shim>) {
    if let Some(shim) = shim {
        command
            .env("LD_PRELOAD", &shim.library)
            .env("FLUSH_DELAY_US", shim.microseconds.to_string());
    }
}

fn free_port() -> Result<u16> {
    Ok(std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?.port())
}

fn family(process: u32) -> Vec<u32> {
    let children = std::fs::read_to_string(format!("/proc/{process}/task/{process}/children")).unwrap_or_default();
    let children = children.split_whitespace().filter_map(|child| child.parse().ok());
    std::iter::once(process).chain(children).collect()
}

fn written_by(process: u32) -> u64 {
    let counters = std::fs::read_to_string(format!("/proc/{process}/io")).unwrap_or_default();
    counters
        .lines()
        .find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok())
        .unwrap_or(0)
}

/// User and system time, those of finished children included.
fn cpu_of(process: u32) -> f64 {
    let text = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    // The name of the program may hold spaces; the numbers follow its closing parenthesis.
    let numbers = text.rsplit(')').next().unwrap_or_default();
    let ticks: u64 = numbers
        .split_whitespace()
        .skip(11)
        .take(4)
        .filter_map(|number| number.parse::<u64>().ok())
        .sum();
    // SAFETY: asks for a constant of the system.
    ticks as f64 / unsafe { libc::sysconf(libc::_SC_CLK_TCK) } as f64
}
