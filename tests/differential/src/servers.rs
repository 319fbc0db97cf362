//! The servers of a run: PostgreSQL, and Cambium in the variants that must all give the same answers.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail};
use tempfile::TempDir;
use tests::Server;

use crate::template::Dialect;
use crate::wire::Connection;

/// Roles that every server has, beside the superuser `cambium`.
pub const ROLES: [&str; 2] = ["clerk", "auditor"];

/// A way to run Cambium.
#[derive(Clone, Copy, Debug)]
pub struct Variant {
    pub shards: u32,
    pub settings: &'static [(&'static str, &'static str)],
}

/// What Cambium does by default.
pub const PLAIN: Variant = variant(1, &[]);

const NO_CACHE: (&str, &str) = ("cambium.plan_cache", "off");
const COLUMNAR: (&str, &str) = ("cambium.engine", "columnar");
const NO_INDEX: (&str, &str) = ("cambium.index_scans", "off");

const fn variant(shards: u32, settings: &'static [(&'static str, &'static str)]) -> Variant {
    Variant { shards, settings }
}

/// The subject and the reference of a seed. A reference in Cambium's dialect is the [`PLAIN`] variant.
pub fn pairing(seed: u64) -> (Variant, Dialect) {
    match seed % 16 {
        2 | 10 => (variant(1, &[COLUMNAR]), Dialect::Postgres),
        4 => (variant(8, &[]), Dialect::Postgres),
        6 => (variant(1, &[NO_INDEX]), Dialect::Postgres),
        12 => (variant(8, &[COLUMNAR, NO_CACHE]), Dialect::Postgres),
        3 => (variant(1, &[NO_CACHE]), Dialect::Cambium),
        7 => (variant(1, &[COLUMNAR]), Dialect::Cambium),
        11 => (variant(1, &[NO_INDEX]), Dialect::Cambium),
        15 => (variant(8, &[]), Dialect::Cambium),
        _ => (PLAIN, Dialect::Postgres),
    }
}

/// A server, and the database on it that the current history uses.
pub struct Node {
    process: Process,
    database_count: u32,
}

enum Process {
    Postgres {
        port: u16,
    },
    /// The server is started when it is needed, and is killed before its directory is removed.
    Cambium {
        server: Option<Server>,
        variant: Variant,
        directory: TempDir,
    },
}

impl Node {
    /// Prepares a running PostgreSQL.
    pub fn postgres(port: u16) -> Result<Node> {
        let mut admin = Connection::open(port, &[("user", "postgres")])?;
        // Statistics would change plans at times that no seed decides.
        admin.execute("ALTER SYSTEM SET autovacuum = off")?;
        // PostgreSQL 15.18 wrongly prunes a default partition for `id IS NOT NULL AND id IN (1, 2)`.
        admin.execute("ALTER SYSTEM SET enable_partition_pruning = off")?;
        admin.execute("SELECT pg_reload_conf()")?;
        admin.execute("CREATE ROLE cambium SUPERUSER LOGIN")?;
        Self::with_roles(Process::Postgres { port })
    }

    /// Starts Cambium on a new data directory.
    pub fn cambium(variant: Variant) -> Result<Node> {
        // The flush of each commit would take most of the time. A killed process loses nothing in memory either.
        let directory = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir())?;
        Self::with_roles(Process::Cambium {
            server: None,
            variant,
            directory,
        })
    }

    fn with_roles(process: Process) -> Result<Node> {
        let mut node = Node {
            process,
            database_count: 0,
        };
        let mut admin = node.connect_to("postgres")?;
        for role in ROLES {
            admin.execute(&format!("CREATE ROLE {role}"))?;
        }
        Ok(node)
    }

    pub fn dialect(&self) -> Dialect {
        match self.process {
            Process::Postgres { .. } => Dialect::Postgres,
            Process::Cambium { .. } => Dialect::Cambium,
        }
    }

    fn port(&mut self) -> Result<u16> {
        match &mut self.process {
            Process::Postgres { port } => Ok(*port),
            Process::Cambium {
                server: Some(server), ..
            } => Ok(server.port()),
            Process::Cambium {
                server,
                variant,
                directory,
            } => {
                let shards = variant.shards.to_string();
                let options = [
                    "--shards",
                    &shards,
                    "--node",
                    "127.0.0.1:0",
                    "--free-space-reserve-mib",
                    "1",
                ];
                Ok(server.insert(Server::start_with(&data(directory), &options)?).port())
            }
        }
    }

    fn database(&self) -> String {
        format!("history{}", self.database_count)
    }

    /// Opens a session in the current database.
    pub fn connect(&mut self) -> Result<Connection> {
        self.connect_to(&self.database())
    }

    fn connect_to(&mut self, database: &str) -> Result<Connection> {
        let mut parameters = vec![("user", "cambium"), ("database", database), ("TimeZone", "UTC")];
        match &self.process {
            Process::Postgres { .. } => parameters.push(("jit", "off")),
            Process::Cambium { variant, .. } => parameters.extend(variant.settings),
        }
        Connection::open(self.port()?, &parameters)
    }

    /// Replaces the current database by an empty one.
    pub fn reset(&mut self) -> Result<()> {
        let mut admin = self.connect_to("postgres")?;
        admin.execute(&format!("DROP DATABASE IF EXISTS {} WITH (FORCE)", self.database()))?;
        self.database_count += 1;
        admin.execute(&format!("CREATE DATABASE {}", self.database()))?;
        Ok(())
    }

    /// Kills Cambium. The next connection starts it again.
    pub fn kill(&mut self) {
        if let Process::Cambium { server, .. } = &mut self.process {
            *server = None;
        }
    }

    /// Stops Cambium and runs `cambium check`. The next connection starts it again.
    pub fn check(&mut self) -> Result<()> {
        if let Process::Cambium { server, directory, .. } = &mut self.process {
            server.take().map(Server::stop).transpose()?;
            tests::check(&data(directory))?;
        }
        Ok(())
    }

    /// Replaces the current database by one that is restored from its dump.
    pub fn dump_and_restore(&mut self) -> Result<()> {
        let dump = tempfile::NamedTempFile::new()?;
        let file = dump.path().to_str().context("a temporary file has a plain name")?;
        self.client("pg_dump", &["-f", file])?;
        self.reset()?;
        self.client("psql", &["-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", file])
    }

    /// Fills the materialized views anew, as a restore does.
    pub fn refresh_views(&mut self) -> Result<()> {
        let mut connection = self.connect()?;
        let views =
            connection.execute("SELECT oid::regclass FROM pg_class WHERE relkind = 'm' ORDER BY pg_class.oid")?;
        for name in views.rows.iter().flatten().flatten() {
            connection.execute(&format!("REFRESH MATERIALIZED VIEW {name}"))?;
        }
        Ok(())
    }

    fn client(&mut self, program: &str, arguments: &[&str]) -> Result<()> {
        let target = format!(
            "host=127.0.0.1 port={} user=cambium dbname={}",
            self.port()?,
            self.database()
        );
        let mut command = Command::new(program);
        command.args(arguments).arg(target);
        let output = command.env("PGTZ", "UTC").env_remove("PGOPTIONS").output()?;
        if !output.status.success() {
            bail!("{program}: {}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(())
    }

    /// The first panic in Cambium's log.
    pub fn panic(&self) -> Option<String> {
        let Process::Cambium { directory, .. } = &self.process else {
            return None;
        };
        let log = std::fs::read_to_string(data(directory).with_extension("log")).ok()?;
        let lines = log[log.find("panicked")?..].lines();
        Some(lines.take(2).collect::<Vec<_>>().join(" "))
    }
}

fn data(directory: &TempDir) -> PathBuf {
    directory.path().join("data")
}
