//! Seeds: the addresses of `--join`, and how a node gets its place from them.
//!
//! A node with seeds founds a cluster only in a directory that [`init`] has prepared. So one command line, with the addresses of
//! all nodes, is safe for each of them, also after it has lost its disk.

use std::path::Path;
use std::time::Duration;

use consensus::rpc::{ClusterId, Directory};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use storage::Engine;

use super::admission::{self, Admitted, Application};
use super::{Identity, NetworkConfig, NetworkError, Place};
use crate::{Node, NodeConfig, TxnError};

/// Key in local metadata that allows a directory without a place to found a cluster although it has seeds.
pub(crate) const MAY_FOUND: &[u8] = b"may-found";

/// How long a new node asks its only seed.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// With a list it waits for the cluster to be founded: the nodes may start in any order.
const LIST_TIMEOUT: Duration = Duration::from_secs(u32::MAX as u64);
/// How long a node waits for its seeds if it can start without them.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

/// Prepares an empty data directory to found a cluster at its first start.
///
/// # Errors
/// The directory belongs to a cluster already, or cannot be written.
pub fn init(data: &Path) -> Result<(), TxnError> {
    let engine = Node::open_engine(&NodeConfig {
        data: data.to_path_buf(),
        ..NodeConfig::default()
    })?;
    if let Some(Place { cluster, node, .. }) = Identity::load(&engine)?.place {
        let data = data.display();
        return Err(TxnError::Limit(format!(
            "{data} is already node {node} of cluster {cluster}"
        )));
    }
    Ok(engine.local_put(MAY_FOUND, &[])?)
}

/// Finds a place for a new directory. Returns it with the shard count of the cluster that was joined, if one was.
pub(super) async fn find_place(
    engine: &Engine,
    network: &NetworkConfig,
    application: &Application,
    directory: &Directory,
) -> Result<(Place, Option<u32>), NetworkError> {
    let may_found = network.join.is_empty() || engine.local_get(MAY_FOUND).map_err(TxnError::from)?.is_some();
    let patience = match network.join.len() {
        _ if may_found => CONFIRM_TIMEOUT,
        1 => JOIN_TIMEOUT,
        _ => LIST_TIMEOUT,
    };
    if patience == LIST_TIMEOUT {
        tracing::info!(
            "this node waits for a cluster to join; a new cluster is founded with `cambium init` on one node"
        );
    }
    let mut answers = apply_to_all(network, application, patience);
    let mut silence = NetworkError::Silent {
        address: network.addresses.node.clone(),
        reason: "it is that of this node itself".to_owned(),
    };
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(admitted) => {
                admitted.tell(directory);
                let place = Place {
                    cluster: admitted.cluster,
                    node: admitted.node,
                    is_founder: false,
                };
                return Ok((place, Some(admitted.shard_count)));
            }
            Err(error @ NetworkError::Silent { .. }) => silence = error,
            Err(refusal) => return Err(refusal),
        }
    }
    let place = Place {
        cluster: ClusterId::random(),
        node: application.wanted.unwrap_or(1),
        is_founder: true,
    };
    may_found.then_some((place, None)).ok_or(silence)
}

/// Asks the seeds of a node that has its place where the others are now.
///
/// # Errors
/// A seed refuses it and none admits it, unless `is_lenient`.
pub(super) async fn confirm(
    network: &NetworkConfig,
    application: &Application,
    directory: &Directory,
    is_lenient: bool,
) -> Result<(), NetworkError> {
    let mut answers = apply_to_all(network, application, CONFIRM_TIMEOUT);
    let mut refusal = None;
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(admitted) => {
                admitted.tell(directory);
                return Ok(());
            }
            Err(NetworkError::Silent { address, reason }) => {
                tracing::info!(address, reason, "nobody answers there now")
            }
            Err(error) if is_lenient => tracing::warn!(%error, "an address of --join is passed over"),
            Err(error) => refusal = Some(error),
        }
    }
    refusal.map_or(Ok(()), Err)
}

/// Asks all seeds at once: one that waits for a cluster itself accepts connections and does not answer.
fn apply_to_all<'a>(
    network: &'a NetworkConfig,
    application: &'a Application,
    patience: Duration,
) -> FuturesUnordered<impl Future<Output = Result<Admitted, NetworkError>> + 'a> {
    let others = network.join.iter().filter(|seed| **seed != network.addresses.node);
    others
        .map(|seed| admission::apply(seed, network, application, patience))
        .collect()
}
