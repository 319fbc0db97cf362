//! PostgreSQL 15: one server, or a primary with two synchronous replicas.

use std::os::unix::fs::{DirBuilderExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};

use super::{Server, Shim, Side, free_port, peer_program, postgres_program, slow_down};

/// Who PostgreSQL runs as, and the peer whose programs it runs if not those of version 15. It refuses to run as root; the account
/// of the Debian package is used then.
#[derive(Clone, Copy)]
struct Account(Option<(u32, u32)>, Option<&'static str>);

impl Account {
    fn find(peer: Option<&'static str>) -> Result<Account> {
        // SAFETY: reads the process's own identity.
        if unsafe { libc::geteuid() } != 0 {
            return Ok(Account(None, peer));
        }
        let accounts = std::fs::read_to_string("/etc/passwd")?;
        let fields = accounts
            .lines()
            .map(|line| line.split(':').collect::<Vec<_>>())
            .find(|fields| fields.first() == Some(&"postgres") && fields.len() > 3)
            .context("there is no account postgres")?;
        Ok(Account(Some((fields[2].parse()?, fields[3].parse()?)), peer))
    }

    /// One of PostgreSQL's programs, to be run by it.
    fn program(self, name: &str) -> Result<Command> {
        let mut command = Command::new(
            self.1
                .map_or_else(|| postgres_program(name), |peer| peer_program(peer, name))?,
        );
        if let Some((user, group)) = self.0 {
            command.uid(user).gid(group);
        }
        command.current_dir("/");
        Ok(command)
    }

    /// An empty directory for nobody else, as PostgreSQL demands.
    fn directory(self, path: &Path) -> Result<()> {
        std::fs::DirBuilder::new().mode(0o700).create(path)?;
        if let Some((user, group)) = self.0 {
            chown(path, Some(user), Some(group))?;
        }
        Ok(())
    }
}

pub(super) fn start(data: &Path, shim: Option<&Shim>) -> Result<Server> {
    start_as(Account::find(None)?, data, shim)
}

pub(super) fn start_with_pgvector(data: &Path) -> Result<Server> {
    start_as(Account::find(Some("pgvector"))?, data, None)
}

fn start_as(account: Account, data: &Path, shim: Option<&Shim>) -> Result<Server> {
    let directory = data.join("postgres");
    account.directory(&directory)?;
    let mut initdb = account.program("initdb")?;
    let made = initdb
        .args(["-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C", "-D"])
        .arg(&directory)
        .output()?;
    if !made.status.success() {
        bail!("initdb: {}", String::from_utf8_lossy(&made.stderr));
    }
    let port = free_port()?;
    let server = Server {
        side: Side::Postgres,
        port,
        user: "postgres",
        processes: vec![run(account, &directory, port, shim)?],
        nodes: Vec::new(),
    };
    server.wait_for("SELECT 1", "1")?;
    Ok(server)
}

/// A commit waits until one of the two replicas has applied it, as one of Raft's two followers is waited for.
pub(super) fn start_replicated(data: &Path) -> Result<Server> {
    let account = Account::find(None)?;
    let mut server = start(data, None)?;
    for replica in ["replica1", "replica2"] {
        let directory = data.join(replica);
        account.directory(&directory)?;
        let primary = format!(
            "host=127.0.0.1 port={} user=postgres application_name={replica}",
            server.port
        );
        let copied = account
            .program("pg_basebackup")?
            .args(["-d", &primary, "-R", "-X", "stream", "-c", "fast", "-D"])
            .arg(&directory)
            .output()?;
        if !copied.status.success() {
            bail!("pg_basebackup: {}", String::from_utf8_lossy(&copied.stderr));
        }
        server.processes.push(run(account, &directory, free_port()?, None)?);
    }
    server.wait_for(
        "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'",
        "2",
    )?;
    for setting in [
        "synchronous_standby_names = 'ANY 1 (replica1, replica2)'",
        "synchronous_commit = remote_apply",
    ] {
        server.sql(&format!("ALTER SYSTEM SET {setting}"))?;
    }
    server.sql("SELECT pg_reload_conf()")?;
    server.wait_for(
        "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'",
        "2",
    )?;
    Ok(server)
}

fn run(account: Account, directory: &Path, port: u16, shim: Option<&Shim>) -> Result<Child> {
    let mut command = account.program("postgres")?;
    command
        .arg("-D")
        .arg(directory)
        .args(["-h", "127.0.0.1", "-k", "", "-p", &port.to_string()])
        .args(["-c", "shared_buffers=1GB"])
        .stdout(Stdio::null())
        .stderr(std::fs::File::create(directory.with_extension("log"))?);
    slow_down(&mut command, shim);
    Ok(command.spawn()?)
}
