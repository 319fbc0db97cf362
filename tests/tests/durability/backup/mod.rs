//! `cambium backup` and `cambium restore`, and what their tests share.

mod bank;
mod coverage;
mod kept;
mod refusals;
mod s3;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tests::cluster::Cluster;
use tests::{PATIENCE, Server, binary};
use tokio_postgres::Client;

use crate::released::answer;

/// The binary with arguments, and without any credentials or proxies of whoever runs the tests.
fn cambium(arguments: &[&str]) -> Result<Command> {
    let mut command = Command::new(binary()?);
    let kept = std::env::vars_os().filter(|(name, _)| name == "LD_LIBRARY_PATH");
    command.args(arguments).env_clear().envs(kept);
    Ok(command)
}

/// Returns a command's output, or fails with its message. A success prints nothing else: there is no terminal for a bar.
fn run(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    let message = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{message}");
    ensure!(message.is_empty(), "it succeeded, and said: {message}");
    Ok(String::from_utf8(output.stdout)?)
}

/// Checks that a command failed, and with these words.
fn refused(outcome: Result<String>, words: &str) -> Result<()> {
    match outcome {
        Ok(output) => bail!("expected a refusal with {words:?}, got: {output}"),
        Err(error) if error.to_string().starts_with("it succeeded") => Err(error),
        Err(error) if error.to_string().contains(words) => Ok(()),
        Err(error) => bail!("expected {words:?} in: {error}"),
    }
}

/// A directory or URL with backups.
struct Location(PathBuf);

impl Location {
    fn backup_command(&self, http_port: u16, options: &[&str]) -> Result<Command> {
        let mut command = cambium(&["backup", "--http", &format!("127.0.0.1:{http_port}"), "--to"])?;
        command.arg(&self.0).args(options);
        Ok(command)
    }

    fn backup(&self, http_port: u16, options: &[&str]) -> Result<String> {
        run(&mut self.backup_command(http_port, options)?)
    }

    fn restore_command(&self, data: &Path, options: &[&str]) -> Result<Command> {
        let mut command = cambium(&["restore", "--from"])?;
        command.arg(&self.0).arg("--data").arg(data).args(options);
        Ok(command)
    }

    fn restore(&self, data: &Path, options: &[&str]) -> Result<String> {
        run(&mut self.restore_command(data, options)?)
    }

    /// Runs `list` or `verify`.
    fn inspect(&self, command: &str) -> Result<String> {
        run(cambium(&["backup", command, "--from"])?.arg(&self.0))
    }

    /// Restores into a new directory, and returns what statements answer there. `cambium check` must find it clean afterwards.
    async fn answers(&self, options: &[&str], statements: &[&str]) -> Result<Vec<String>> {
        let directory = tempfile::tempdir()?;
        let data = directory.path().join("data");
        self.restore(&data, options)?;
        answers_of(&data, statements).await
    }

    /// The file of a backup whose name begins like this.
    fn file(&self, number: u32, prefix: &str) -> Result<PathBuf> {
        let find = |folder: &Path, prefix: &str| -> Result<PathBuf> {
            let mut entries = std::fs::read_dir(folder)?.flatten();
            let entry = entries.find(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
            Ok(entry
                .with_context(|| format!("no {prefix} in {}", folder.display()))?
                .path())
        };
        find(&find(&self.0, &format!("{number:06}-"))?, prefix)
    }
}

async fn answers_of(data: &Path, statements: &[&str]) -> Result<Vec<String>> {
    let server = Server::start_with(data, &["--node", "off"])?;
    let answers = answers(&server.connect().await?, statements).await?;
    server.stop()?;
    tests::check(data)?;
    Ok(answers)
}

async fn answers(client: &Client, statements: &[&str]) -> Result<Vec<String>> {
    let mut answers = Vec::new();
    for statement in statements {
        answers.push(answer(client, statement).await?.trim_end().to_owned());
    }
    Ok(answers)
}

/// The server's time, as an operator would copy it.
async fn now(client: &Client) -> Result<String> {
    Ok(answer(client, "SELECT clock_timestamp()").await?.trim_end().to_owned())
}

async fn eventually<T>(mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match attempt().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(Duration::from_millis(500)).await,
            result => return result,
        }
    }
}

/// One node with one shard, and a location beside its data.
async fn single_node(options: &[&str]) -> Result<(Cluster, Client, Location)> {
    let cluster = Cluster::alone(&[&["--shards", "1"], options].concat()).await?;
    let (client, location) = (cluster.connect(1).await?, cluster.directory().join("backups"));
    Ok((cluster, client, Location(location)))
}
