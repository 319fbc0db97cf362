//! Overload slows a node and does not stop it.
//!
//! No test here relies on a load being heavy enough: the library `shims/stall.c` blocks threads and devices until the test lets
//! them go.

mod admission;
mod load;
mod reserve;
mod threads;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::PATIENCE;
use tests::cluster::Cluster;
use tokio_postgres::{Client, NoTls};

/// Waits until a condition holds.
async fn until(what: &str, mut holds: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    while !holds().await? {
        ensure!(Instant::now() < deadline, "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// A metric of a node that has no labels; `None` before it appears.
async fn metric(cluster: &Cluster, node: usize, name: &str) -> Result<Option<u64>> {
    let (_, page) = cluster.page(node, "GET", "/metrics", "").await?;
    let prefix = format!("cambium_{name} ");
    let value = page.lines().find_map(|line| line.strip_prefix(&prefix));
    Ok(value.map(str::parse).transpose()?)
}

/// The sum of a metric that all nodes have.
async fn total(cluster: &Cluster, name: &str) -> Result<u64> {
    let mut sum = 0;
    for node in cluster.running() {
        sum += metric(cluster, node, name)
            .await?
            .context(format!("no metric {name}"))?;
    }
    Ok(sum)
}

async fn connect_as(cluster: &Cluster, node: usize, role: &str) -> Result<Client> {
    let parameters = format!(
        "host=127.0.0.1 port={} user={role} dbname=cambium",
        cluster.sql_port(node)
    );
    let (client, connection) = tokio_postgres::connect(&parameters, NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// The SQLSTATE of statements; empty if they succeed.
async fn code(client: &Client, statements: &str) -> Result<String> {
    match client.batch_execute(statements).await {
        Ok(()) => Ok(String::new()),
        Err(error) => Ok(error
            .code()
            .context(format!("{statements}: {error}"))?
            .code()
            .to_owned()),
    }
}

/// The flags of `shims/stall.c` for the nodes of a cluster.
struct Stalls {
    library: PathBuf,
    folder: PathBuf,
}

impl Stalls {
    /// `None` without a C compiler.
    fn new(cluster: &Cluster) -> Option<Stalls> {
        let folder = cluster.directory().to_owned();
        let library = tests::shim("stall", &folder)?;
        Some(Stalls { library, folder })
    }

    /// Starts another node that obeys the flags. It has one session thread, so that one blocked call takes them all.
    async fn start_node(&self, cluster: &mut Cluster, options: &[&str]) -> Result<()> {
        let first = cluster.running().first().map(|node| cluster.node_address(*node));
        let join = first.iter().flat_map(|first| ["--join", first.as_str()]);
        let node = cluster.add(&join.chain(options.iter().copied()).collect::<Vec<_>>())?;
        cluster.set_environment(node, "LD_PRELOAD", &self.library);
        cluster.set_environment(node, "CAMBIUM_STALL", &self.folder);
        cluster.set_environment(node, "TOKIO_WORKER_THREADS", "1");
        cluster.restart(node).await
    }

    fn begin(&self, flag: &str) -> Result<()> {
        Ok(std::fs::write(self.folder.join(flag), "")?)
    }

    /// Waits until a call is blocked by a flag.
    async fn blocked(&self, flag: &str) -> Result<()> {
        let mark = self.folder.join(format!("{flag}.blocked"));
        until(&format!("{flag} blocks"), async || Ok(mark.exists())).await
    }

    fn end(&self, flag: &str) -> Result<()> {
        Ok(std::fs::remove_file(self.folder.join(flag))?)
    }
}
