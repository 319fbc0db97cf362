//! The command lines of `cambium backup` and `cambium restore`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use tokio::task::block_in_place;

use super::archive::Archive;
use super::manifest::Number;
use super::store::Store;
use super::take::{self, Kind};
use super::time::Time;
use super::{inspect, restore};
use crate::tools::http_client::Asked;

/// Options of `cambium backup`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Backup {
    #[command(subcommand)]
    command: Option<Inspect>,
    /// Where the backups of this cluster are kept: a directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION", required = true)]
    to: Option<String>,
    /// Stores only what has changed since the newest backup there; without one, takes a full backup.
    #[arg(long)]
    incremental: bool,
    /// Keeps running after the first backup, and takes an incremental one so often. Every moment between two of them can be restored.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    every: Option<u32>,
    /// Without S3 credentials in the environment, asks the EC2 instance metadata service for them.
    #[arg(long)]
    instance_credentials: bool,
    #[command(flatten)]
    node: Asked,
}

#[derive(Debug, Subcommand)]
enum Inspect {
    /// Lists the backups in a location, and the times that they can restore.
    List(Source),
    /// Reads all backups in a location, and names every file that is damaged or missing.
    Verify(Source),
}

/// Where backups are read.
#[derive(Debug, Args)]
struct Source {
    /// Where the backups are: a directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    /// Without S3 credentials in the environment, asks the EC2 instance metadata service for them.
    #[arg(long)]
    instance_credentials: bool,
}

/// Options of `cambium restore`.
#[derive(Debug, Args)]
pub struct Restore {
    #[command(flatten)]
    source: Source,
    /// The data directory to create; it must be missing or empty.
    #[arg(long, value_name = "DIR", default_value = "./cambium-data")]
    pub(super) data: PathBuf,
    /// Restores what was committed by this time, such as '2026-03-01 14:30:00+01' [default: the newest backup]
    #[arg(long, value_name = "TIME", value_parser = Time::parse)]
    pub(super) at: Option<Time>,
    /// Restores the backup with this number.
    #[arg(long, value_name = "NUMBER", conflicts_with = "at")]
    backup: Option<u32>,
    /// Shards of the new cluster [default: as many as the old one had, up to 256]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=256))]
    pub(super) shards: Option<u32>,
}

impl Source {
    fn open(&self) -> Result<Archive> {
        let archive = Archive::open(Store::open(&self.from, self.instance_credentials)?)?;
        archive
            .newest()
            .with_context(|| format!("there is no backup in {}", self.from))?;
        Ok(archive)
    }
}

impl Backup {
    /// Runs the command, on a multi-threaded runtime.
    ///
    /// # Errors
    /// With a sentence for the operator.
    pub fn run(self) -> Result<()> {
        block_in_place(|| match &self.command {
            Some(Inspect::List(source)) => inspect::list(&mut source.open()?),
            Some(Inspect::Verify(source)) => inspect::verify(&mut source.open()?),
            None => {
                let location = self.to.as_deref().context("--to is required")?;
                let archive = Archive::open(Store::open(location, self.instance_credentials)?)?;
                let kind = if self.incremental {
                    Kind::Incremental
                } else {
                    Kind::Full
                };
                let every = self.every.map(|seconds| Duration::from_secs(seconds.into()));
                take::run(archive, self.node, kind, every)
            }
        })
    }
}

impl Restore {
    /// Runs the command, on a multi-threaded runtime.
    ///
    /// # Errors
    /// With a sentence for the operator.
    pub fn run(&self) -> Result<()> {
        crate::server::memory::configure(None);
        block_in_place(|| restore::run(&mut self.source.open()?, self))
    }

    pub(super) fn number(&self) -> Option<Number> {
        self.backup.map(Number)
    }
}
