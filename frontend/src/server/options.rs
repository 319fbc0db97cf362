//! Options: the command line of `cambium`, and the same words in a configuration file.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::{Args, Parser, Subcommand, ValueEnum};

use super::access::Access;
use super::log::LogFormat;
use crate::backup::{Backup, Restore};
use crate::tools::cert::Cert;
use crate::tools::node::NodeTool;
use crate::tools::recover::{DataDirectory, Recover};
use crate::tools::shard::ShardTool;
use crate::transfer::{Export, Import};

/// Command line of `cambium`.
#[derive(Debug, Parser)]
#[command(
    name = "cambium",
    version,
    about = "A distributed SQL/JSON database that speaks the PostgreSQL protocol"
)]
pub struct Options {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Starts a node.
    Start(Box<Start>),
    /// Prepares an empty data directory to found a new cluster, for a first node that is started with --join like the others.
    Init(DataDirectory),
    /// Makes a stopped node a cluster of one, after a majority of the nodes is lost for good. Cannot be undone.
    Recover(Recover),
    /// Backs up a running cluster to a directory or to S3-compatible storage; lists and verifies backups.
    Backup(Backup),
    /// Makes the data directory of a new cluster from backups.
    Restore(Restore),
    /// Creates or fills a table from a JSON, JSON Lines or CSV file, in one transaction.
    Import(Import),
    /// Writes a table to a JSON, JSON Lines or CSV file.
    Export(Export),
    /// Lists the nodes of a cluster, and tells them what to be.
    #[command(subcommand)]
    Node(NodeTool),
    /// Lists the shards of a cluster, splits them, and moves their replicas.
    #[command(subcommand)]
    Shard(ShardTool),
    /// Makes certificates for connections between nodes.
    #[command(subcommand)]
    Cert(Cert),
    /// Checks a data directory that no server uses: recovers it, and compares rows, index entries and records.
    Check(Check),
    /// Prints the script by which a shell completes the commands and options of `cambium`.
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
}

/// Options of `cambium check`.
#[derive(Clone, Debug, Args)]
pub struct Check {
    /// Data directory.
    #[arg(long, value_name = "DIR", default_value = "./cambium-data")]
    pub data: PathBuf,
}

/// Options of `cambium start`.
#[derive(Clone, Debug, Args)]
pub struct Start {
    /// Data directory; created if missing.
    #[arg(long, value_name = "DIR", default_value = "./cambium-data")]
    pub data: PathBuf,
    /// Where PostgreSQL clients connect.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:5432")]
    pub sql: String,
    /// Where health, readiness and metrics are served; `off` for nowhere.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:8080")]
    pub http: String,
    /// Where other nodes connect; `off` for nowhere [default: 127.0.0.1:7070; a single node goes on without it where that port is taken]
    #[arg(long, value_name = "HOST:PORT")]
    pub node: Option<String>,
    /// Where other nodes are told to connect, if that is another address; port 0 stands for the one of --node.
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// Joins the cluster of these nodes, which may include this one. With it, only `cambium init` founds a cluster.
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub join: Vec<String>,
    /// Certificates for connections between nodes: a directory with ca.crt, node.crt and node.key.
    #[arg(long, value_name = "DIR")]
    pub certs: Option<PathBuf>,
    /// Speaks plain text with other nodes beyond loopback too: only where nobody else can reach the port.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_value_t = false, default_missing_value = "true",
          action = clap::ArgAction::Set)]
    pub insecure_node_port: bool,
    /// Nodes of one domain (a rack, a zone) fail together: replicas are spread over domains.
    #[arg(long, value_name = "NAME")]
    pub domain: Option<String>,
    /// Runs no newer cluster version than this, so that the previous binary can be put back; restart without it to finish.
    #[arg(long, value_name = "VERSION", value_parser = clap::value_parser!(u32)
          .range(i64::from(txn::Version::OLDEST.0)..=i64::from(txn::Version::NEWEST.0)))]
    pub hold_version: Option<u32>,
    /// Reads options from a file: one `name = value` a line, the names as above; the command line has precedence.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Shards of a new data directory; one that grows is split.
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub shards: u32,
    /// Most connections at a time.
    #[arg(long, value_name = "COUNT", default_value_t = 500)]
    pub max_connections: usize,
    /// How clients without a password are treated on loopback; beyond it, passwords are always demanded.
    #[arg(long, value_enum, default_value_t = Auth::Trust)]
    pub auth: Auth,
    /// Certificate chain for TLS (PEM).
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    pub tls_cert: Option<PathBuf>,
    /// Private key for TLS (PEM).
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    pub tls_key: Option<PathBuf>,
    /// Credentials, TLS and bounds on connections.
    #[command(flatten)]
    pub access: Access,
    /// Admission control, and the timers of Raft.
    #[command(flatten)]
    pub overload: super::overload::OverloadOptions,
    /// What is done about deadlocks.
    #[arg(long, value_enum, default_value_t = Deadlock::Detect)]
    pub deadlock: Deadlock,
    /// Seconds old versions of rows are kept for readers.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    pub retention_seconds: u64,
    /// Seconds between two looks for tables that have changed enough to be analyzed; 0 turns automatic ANALYZE off.
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    pub analyze_interval_seconds: u32,
    /// Commits per second at which a shard of a cluster is split, if that spreads them; 0 turns splitting by load off.
    #[arg(long, value_name = "COUNT", default_value_t = txn::cluster::SplitLoad::default().commit_rate)]
    pub split_commit_rate: u32,
    /// Seconds over which that rate is measured.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    pub split_window_seconds: u32,
    /// Free space on the device of the data directory, in MiB, below which writes are refused (53100) unless they make room.
    #[arg(long, value_name = "MIB", default_value_t = 256)]
    pub free_space_reserve_mib: u64,
    /// Memory for the whole node, such as 2GiB [default: 3/4 of the machine's, or the limit of its cgroup or rlimit]
    #[arg(long, value_name = "SIZE", value_parser = super::memory::parse_size)]
    pub memory: Option<usize>,
    /// Memory for the locks of one shard, in MiB, beyond which more of them are refused (53200) and those held stay.
    #[arg(long, value_name = "MIB", default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..))]
    pub lock_memory_mib: u32,
    /// Takes a snapshot of a shard after so many bytes of its log. A node that missed less is sent the log, and not the shard.
    #[arg(long, value_name = "BYTES", default_value_t = 64 << 20, value_parser = clap::value_parser!(u32).range(4096..))]
    pub log_bytes: u32,
    /// The scrub, and what is done about damage.
    #[command(flatten)]
    pub damage: super::damage::DamageOptions,
    /// How events are logged on standard error, a line each; the environment variable RUST_LOG says which.
    #[arg(long, value_enum, default_value_t = LogFormat::Text)]
    pub log_format: LogFormat,
}

/// Values of `--auth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Auth {
    /// Trusts clients on loopback whose role has no password.
    Trust,
    /// Demands a password on the SQL and HTTP ports, and certificates or a secret on the node port.
    Scram,
}

/// Values of `--deadlock`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Deadlock {
    /// Cycles are found and broken.
    Detect,
    /// The older wounds the younger.
    WoundWait,
    /// The younger gives up.
    WaitDie,
}

impl Options {
    /// Reads the command line, and the configuration file it names.
    ///
    /// # Errors
    /// When the file cannot be read or holds something else.
    pub fn read() -> Result<Options> {
        let arguments: Vec<String> = std::env::args().collect();
        let options = Options::parse_from(&arguments);
        let config = match &options.command {
            Command::Start(start) => start.config.as_ref(),
            Command::Check(_)
            | Command::Init(_)
            | Command::Recover(_)
            | Command::Backup(_)
            | Command::Restore(_)
            | Command::Import(_)
            | Command::Export(_)
            | Command::Node(_)
            | Command::Shard(_)
            | Command::Cert(_)
            | Command::Completions { .. } => None,
        };
        match config {
            None => Ok(options),
            Some(path) => {
                let mut all: Vec<String> = arguments.iter().take(2).cloned().collect();
                all.extend(file_arguments(path, &arguments)?);
                all.extend(arguments.into_iter().skip(2));
                Ok(Options::parse_from(all))
            }
        }
    }
}

/// Lines of a configuration file as arguments; those the command line gives itself are left out.
fn file_arguments(path: &Path, given: &[String]) -> Result<Vec<String>> {
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let mut arguments = Vec::new();
    for (number, line) in text.lines().enumerate() {
        let line = without_comment(line).trim();
        if line.is_empty() {
            continue;
        }
        let Some((name, value)) = line.split_once('=') else {
            bail!("{}:{}: expected name = value", path.display(), number + 1);
        };
        let name = format!("--{}", name.trim().replace('_', "-"));
        let is_given = given
            .iter()
            .any(|argument| *argument == name || argument.starts_with(&format!("{name}=")));
        if !is_given {
            arguments.push(name);
            arguments.push(value.trim().trim_matches(['"', '\'']).to_owned());
        }
    }
    Ok(arguments)
}

/// Cuts a line at its `#`, unless that is inside quotes which enclose the whole value.
fn without_comment(line: &str) -> &str {
    let before_hash = line.split('#').next().unwrap_or("");
    let Some(equals) = before_hash.find('=') else {
        return before_hash;
    };
    let value = line[equals + 1..].trim_start();
    let Some(quote) = value.chars().next().filter(|first| matches!(first, '"' | '\'')) else {
        return before_hash;
    };
    let mut tails = value.match_indices(quote).skip(1).map(|(at, _)| &value[at + 1..]);
    let comment = tails.find(|tail| matches!(tail.trim_start().chars().next(), None | Some('#')));
    comment.map_or(before_hash, |comment| &line[..line.len() - comment.len()])
}

/// Addresses of `HOST:PORT`.
///
/// # Errors
/// When it is not one, or the host is unknown.
pub fn addresses(option: &str, text: &str) -> Result<Vec<SocketAddr>> {
    let addresses: Vec<SocketAddr> = text
        .to_socket_addrs()
        .with_context(|| format!("--{option} {text}: expected HOST:PORT"))?
        .collect();
    if addresses.is_empty() {
        bail!("--{option} {text}: the host has no address");
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_complete() {
        use clap::CommandFactory;
        Options::command().debug_assert();
    }

    #[test]
    fn a_hash_inside_quotes_is_no_comment() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cambium.conf");
        for (line, value) in [
            (r#"domain = "rack#1""#, "rack#1"),
            ("domain='rack # 1'# it's ours", "rack # 1"),
            (r#"domain = "rack" # the "first""#, "rack"),
            ("domain = rack#1", "rack"),
            ("domain = ann's # not bob's", "ann's"),
            (r#"domain = "rack # never closed"#, "rack"),
        ] {
            std::fs::write(&path, format!("# sql = \"#\"\n{line}\n")).unwrap();
            assert_eq!(file_arguments(&path, &[]).unwrap(), ["--domain", value], "{line}");
        }
    }

    #[test]
    fn zero_shards_are_refused() {
        assert!(Options::try_parse_from(["cambium", "start", "--shards", "1"]).is_ok());
        assert!(Options::try_parse_from(["cambium", "start", "--shards", "0"]).is_err());
    }

    #[test]
    fn files_give_way_to_the_command_line() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cambium.conf");
        std::fs::write(
            &path,
            "# a node\nshards = 4\nmax_connections = 7 # few\nsql = \"127.0.0.1:1\"\n",
        )
        .unwrap();
        let given = ["cambium", "start", "--shards", "2"].map(String::from);
        assert_eq!(
            file_arguments(&path, &given).unwrap(),
            ["--max-connections", "7", "--sql", "127.0.0.1:1"]
        );
        std::fs::write(&path, "shards 4\n").unwrap();
        assert!(file_arguments(&path, &given).is_err());
    }
}
