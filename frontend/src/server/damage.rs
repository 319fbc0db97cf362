//! What an operator sees of damage, and decides about it: the scrub's options, the refusal to start, and accepting the loss.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use storage::engine::{Salvage, Scrub, ScrubOptions};
use storage::{Engine, EngineError, EngineOptions};
use txn::Node;
use txn::cluster::recover::{is_member, salvage_survivor};
use txn::network::NetworkError;
use txn::node::salvage::{SalvageError, Salvaged, salvage};

const REFUSED: &str = "--accept-data-loss is refused";

/// Options of `cambium start` about damaged files.
#[derive(Clone, Debug, Args)]
pub struct DamageOptions {
    /// Starts a damaged single node with what can be read of its data. The refusal to start gives the code, which is good for
    /// that damage only.
    #[arg(long, value_name = "CODE", num_args = 0..=1, default_missing_value = "")]
    pub accept_data_loss: Option<String>,
    /// Pause between two passes of the scrub, which verifies the checksums of all table files; 0 turns it off.
    #[arg(long, value_name = "SECONDS", default_value_t = 86_400)]
    pub scrub_interval_seconds: u64,
    /// Most MiB that the scrub reads in a second.
    #[arg(long, value_name = "MIB", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..))]
    pub scrub_mib_per_second: u32,
}

impl DamageOptions {
    /// Salvages the data directory if it is damaged and the operator has accepted that loss.
    pub(super) async fn maybe_accept_loss(&self, data: &Path) -> Result<()> {
        let Some(code) = self.accept_data_loss.clone() else {
            return Ok(());
        };
        let data = data.to_path_buf();
        tokio::task::spawn_blocking(move || accept_loss(&data, &code)).await?
    }

    /// Starts the scrub of a node.
    pub(super) fn scrub(&self, node: &Node) -> Result<Scrub> {
        let seconds = self.scrub_interval_seconds;
        Ok(node.groups().engine().scrub(ScrubOptions {
            interval: (seconds > 0).then(|| Duration::from_secs(seconds)),
            bytes_per_second: u64::from(self.scrub_mib_per_second) << 20,
        })?)
    }
}

fn accept_loss(data: &Path, code: &str) -> Result<()> {
    let Some(damage) = damage_to_accept(data) else {
        return Ok(());
    };
    if is_member(data) {
        let refused = format!("{REFUSED}, because {}", SalvageError::HasPeers);
        return Err(refusal(data, damage).context(refused));
    }
    salvage_with(data, (&damage, code), salvage)
}

/// Salvages the data directory of a cluster's survivor, if it is damaged and the operator has accepted that loss.
pub(crate) fn maybe_accept_survivors_loss(data: &Path, code: Option<&str>) -> Result<()> {
    let Some(code) = code else { return verify(data) };
    match damage_to_accept(data) {
        Some(damage) => salvage_with(data, (&damage, code), salvage_survivor),
        None => Ok(()),
    }
}

fn damage_to_accept(data: &Path) -> Option<EngineError> {
    match Engine::verify(data, u64::MAX) {
        Err(damage @ EngineError::Damaged { .. }) => Some(damage),
        // Opening the directory says what else is wrong with it.
        Ok(()) | Err(_) => {
            tracing::warn!("--accept-data-loss has no effect, because no damage was found: remove it");
            None
        }
    }
}

fn salvage_with(
    data: &Path,
    (damage, code): (&EngineError, &str),
    salvage: fn(&Path) -> Result<Salvaged, SalvageError>,
) -> Result<()> {
    if code != Salvage::code(data)? {
        return Err(refusal(data, damage.clone()).context("--accept-data-loss needs the code of this damage"));
    }
    let salvaged = salvage(data).context(REFUSED)?;
    // Not through the log, which RUST_LOG may silence.
    eprintln!("cambium: accepting the loss of data: {damage}");
    for note in &salvaged.notes {
        eprintln!("cambium: {note}");
    }
    eprintln!("cambium: the damaged files are kept in {}", salvaged.aside.display());
    eprintln!("cambium: transactions may be kept in part: dump the data, and restore it into a new directory");
    Ok(())
}

/// The error for damage, with what the operator can do.
fn refusal(data: &Path, damage: EngineError) -> anyhow::Error {
    let Ok(code) = Salvage::code(data) else {
        return damage.into();
    };
    let mut text = damage.to_string();
    // A fault that costs nothing must not hide one that does.
    if let EngineError::Damaged { file: first, .. } = &damage
        && ["VERSION", "SYNCED", "CURRENT", "IDENTITY"]
            .iter()
            .any(|name| first.ends_with(name))
        && let Err(EngineError::Damaged { file, reason }) = Salvage::verify_data(data, u64::MAX)
    {
        text += &format!("\nAlso damaged: {}: {reason}", file.display());
    }
    match is_member(data) {
        true => anyhow!(
            "{text}\nNothing was changed. If the other nodes have a quorum, empty the directory and start with --join: the \
             node is copied anew. If they are lost, `cambium recover --accept-data-loss={code} --data {}` goes on with what \
             can be read.",
            data.display()
        ),
        false => anyhow!(
            "{text}\nNothing was changed. Restore a backup, or start with --accept-data-loss={code} to go on with what can be \
             read."
        ),
    }
}

/// Adds advice to the error of a node that did not open, if damage is the cause.
pub(super) fn explain(data: &Path, error: impl Into<anyhow::Error>) -> anyhow::Error {
    let error = error.into();
    if let Some(NetworkError::Restart | NetworkError::Superseded(_)) = error.downcast_ref() {
        return error;
    }
    match Engine::verify(data, EngineOptions::default().verify_bytes_max) {
        Err(damage @ EngineError::Damaged { .. }) => refusal(data, damage),
        Ok(()) | Err(_) => error,
    }
}

/// Verifies every file of a data directory that no server uses.
pub(super) fn verify(data: &Path) -> Result<()> {
    Engine::verify(data, u64::MAX).map_err(|error| match error {
        EngineError::Damaged { .. } => refusal(data, error),
        _ => error.into(),
    })
}

/// The page of `/health` of a node that has found damage while it runs.
pub(super) fn health(node: &Node) -> Option<serde_json::Value> {
    let damage = node.groups().engine().damage().borrow().clone()?;
    Some(serde_json::json!({
        "status": "damaged",
        "version": env!("CARGO_PKG_VERSION"),
        "file": damage.file.to_string_lossy(),
        "shard": damage.shard(),
        "error": damage.reason,
    }))
}
