//! A snapshot on a node, as the client of [`super::routes`] holds it.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use hyper::Method;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use txn::backup::{Batch, Description};

use super::routes::{LEASE, Opened, ROUTE, ScanRequest};
use crate::tools::http_client::Asked;

/// A node gives up on a shard before this.
const TIMEOUT: Duration = Duration::from_secs(600);
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// Renews the snapshot's lease until it is dropped.
pub(super) struct Remote {
    pub(super) description: Description,
    node: Arc<Asked>,
    path: String,
    runtime: Handle,
    renewing: JoinHandle<()>,
}

/// The batches of a scan. The next one is fetched while the caller handles the last.
pub(super) struct Batches<'a> {
    remote: &'a Remote,
    fetch: Option<JoinHandle<Result<Bytes>>>,
}

impl Remote {
    pub(super) fn open(node: &Arc<Asked>) -> Result<Remote> {
        let runtime = Handle::current();
        let answer = runtime.block_on(node.fetch(Method::POST, ROUTE, "", TIMEOUT));
        let Opened { id, description } = serde_json::from_slice(&answer.context("cannot begin a backup")?)?;
        let path = format!("{ROUTE}/{}", id.0);
        Ok(Remote {
            description,
            node: node.clone(),
            renewing: runtime.spawn(renew(node.clone(), format!("{path}/renew"))),
            path,
            runtime,
        })
    }

    pub(super) fn scan(&self, request: &ScanRequest) -> Result<Batches<'_>> {
        let (path, body) = (format!("{}/scan", self.path), serde_json::to_string(request)?);
        (self.runtime).block_on(self.node.fetch(Method::POST, &path, &body, TIMEOUT))?;
        Ok(Batches {
            remote: self,
            fetch: Some(self.fetch_next()),
        })
    }

    fn fetch_next(&self) -> JoinHandle<Result<Bytes>> {
        let (node, path) = (self.node.clone(), format!("{}/next", self.path));
        (self.runtime).spawn(async move { node.fetch(Method::POST, &path, "", TIMEOUT).await })
    }
}

async fn renew(node: Arc<Asked>, path: String) {
    loop {
        tokio::time::sleep(LEASE / 12).await;
        // If the snapshot is lost, the next scan of it says so.
        let _ = node.fetch(Method::POST, &path, "", LEASE / 4).await;
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        self.renewing.abort();
        // Otherwise its lease ends.
        let _ = (self.runtime).block_on(self.node.fetch(Method::DELETE, &self.path, "", RELEASE_TIMEOUT));
    }
}

impl Batches<'_> {
    pub(super) fn next_batch(&mut self) -> Result<Option<Batch>> {
        let Some(fetch) = self.fetch.take() else {
            return Ok(None);
        };
        let batch = Batch::decode(&self.remote.runtime.block_on(fetch)??)?;
        self.fetch = (!batch.is_last).then(|| self.remote.fetch_next());
        Ok(Some(batch))
    }
}

impl Drop for Batches<'_> {
    /// A request that is still on its way would take a batch from the next scan.
    fn drop(&mut self) {
        if let Some(fetch) = self.fetch.take() {
            let _ = self.remote.runtime.block_on(fetch);
        }
    }
}
