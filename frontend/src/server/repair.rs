//! The server's part in the rebuild of a damaged node: restarting the process, and showing the state in health and metrics.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::anyhow;
use serde_json::{Value, json};
use txn::Node;
use txn::cluster::RepairStatus;
use txn::network::{Network, NetworkError};

/// Waits until a node must stop because its data is damaged or outdated.
pub(super) async fn halted(network: Option<&Network>) -> anyhow::Error {
    match network {
        Some(network) => network.halted().await.into(),
        None => std::future::pending().await,
    }
}

/// Turns the failure of a node into a restart if a rebuild cures it.
pub(super) fn or_rebuild(failure: anyhow::Error, node: &Node, network: Option<&Network>) -> anyhow::Error {
    match network.is_some_and(|network| network.rebuild_if_damaged(node)) {
        true => NetworkError::Restart.into(),
        false => failure,
    }
}

/// If the error asks for a restart, replaces the process with a new one that has the same id and arguments, so that no
/// supervisor is needed. Otherwise, or if that fails, returns the error.
pub fn maybe_restart(error: anyhow::Error) -> anyhow::Error {
    if !matches!(error.downcast_ref(), Some(NetworkError::Restart)) {
        return error;
    }
    tracing::warn!("the node restarts to go on with its rebuild");
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    // The file may have been replaced by an upgrade.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let mut command = Command::new(program.unwrap_or_else(|| PathBuf::from(&name)));
    let failure = command.arg0(name).args(arguments).exec();
    anyhow!("{error}, and cannot do so itself: {failure}")
}

/// Adds the repairs to the page of `/health`. Returns whether the node is damaged.
pub(super) fn add_to_health(status: RepairStatus, page: &mut Value) -> bool {
    if status.rebuild_count > 0 {
        page["rebuilds"] = json!({ "count": status.rebuild_count, "last_damage": status.last_damage });
    }
    let Some(damage) = status.damage else { return false };
    page["status"] = "damaged".into();
    page["error"] = damage.into();
    page["waiting_for"] = status.waiting_for.into();
    true
}

/// Records the metrics of repairs.
pub(super) fn gauges(status: &RepairStatus) {
    metrics::gauge!("cambium_rebuild_pending").set(f64::from(u8::from(status.damage.is_some())));
    metrics::counter!("cambium_rebuilds_total").absolute(status.rebuild_count);
}
