//! What the tests of access share: files with secrets, certificates, and clients that log in.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tests::cluster::Cluster;
use tests::{PATIENCE, binary};
use tokio_postgres::{Client, NoTls};

/// The superuser's; with what needs quoting in SQL, and separates fields in HTTP.
pub const PASSWORD: &str = "it's: sécret";
pub const CLUSTER_SECRET: &str = "0123456789abcdef0123456789abcdef";

/// Writes a file with a mode, and returns its path.
pub fn file(folder: &Path, name: &str, text: &str, mode: u32) -> Result<String> {
    let path = folder.join(name);
    fs::write(&path, text)?;
    fs::set_permissions(&path, Permissions::from_mode(mode))?;
    Ok(path.display().to_string())
}

/// No nodes yet; those that are added have one shard and demand passwords.
pub fn demanding_passwords() -> Result<Cluster> {
    let mut cluster = Cluster::empty()?;
    let password = file(cluster.directory(), "password", &format!("{PASSWORD}\n"), 0o444)?;
    let options = ["--shards", "1", "--auth", "scram", "--initial-password-file", &password];
    cluster.options = options.map(String::from).into();
    Ok(cluster)
}

/// Adds a node, and waits until it serves.
pub async fn start(cluster: &mut Cluster, options: &[&str]) -> Result<usize> {
    let node = cluster.add(options)?;
    cluster.restart(node).await?;
    Ok(node)
}

/// Adds a node that must refuse to start, with these words.
pub async fn refuses(cluster: &mut Cluster, options: &[&str], words: &str) -> Result<()> {
    let node = cluster.add(options)?;
    let said = cluster.refused(node).await?;
    ensure!(said.contains(words), "{options:?}: {said}");
    Ok(())
}

pub async fn log_in(port: u16, user: &str, password: &str) -> Result<Client, tokio_postgres::Error> {
    let mut config = tokio_postgres::Config::new();
    config.host("127.0.0.1").port(port).dbname("cambium");
    let (client, connection) = config.user(user).password(password).connect(NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// The header line of HTTP Basic authentication.
pub fn basic(user: &str, password: &str) -> String {
    format!(
        "authorization: Basic {}\r\n",
        STANDARD.encode(format!("{user}:{password}"))
    )
}

/// Runs a tool of `cambium`; returns its output, or its complaint as the error.
pub fn tool(arguments: &[&str], password: Option<&str>) -> Result<String> {
    let mut command = Command::new(binary()?);
    command.args(arguments).env_remove("CAMBIUM_PASSWORD");
    let output = command.envs(password.map(|text| ("CAMBIUM_PASSWORD", text))).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Waits until a condition holds.
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    while !holds().await? {
        ensure!(Instant::now() < deadline, "it does not happen: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

/// The value of the metric whose line begins so, on a node whose metrics need no password.
pub async fn metric(cluster: &Cluster, node: usize, name: &str) -> Result<Option<f64>> {
    let (status, page) = cluster.page(node, "GET", "/metrics", "").await?;
    ensure!(status == 200, "{page}");
    let line = page.lines().find(|line| line.starts_with(&format!("cambium_{name}")));
    Ok(line.and_then(|line| line.rsplit(' ').next()?.parse().ok()))
}
