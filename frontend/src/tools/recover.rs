//! `cambium init` and `cambium recover`: the two ways in which a stopped data directory begins a cluster.

use std::path::PathBuf;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use txn::cluster::recover::{Recovery, recover};

/// Transactions of one kind that the report names.
const TRANSACTIONS_MAX: usize = 20;

/// Options of both commands.
#[derive(Clone, Debug, Args)]
pub struct DataDirectory {
    /// Data directory.
    #[arg(long, value_name = "DIR", default_value = "./cambium-data")]
    pub data: PathBuf,
}

/// Options of `cambium recover`.
#[derive(Clone, Debug, Args)]
pub struct Recover {
    /// The survivor's directory.
    #[command(flatten)]
    pub directory: DataDirectory,
    /// Recovers a damaged survivor with what can be read of its data. The refusal gives the code.
    #[arg(long, value_name = "CODE", num_args = 0..=1, default_missing_value = "")]
    pub accept_data_loss: Option<String>,
}

/// Runs `cambium init`.
///
/// # Errors
/// The directory belongs to a cluster already, or cannot be written.
pub fn init(DataDirectory { data }: &DataDirectory) -> Result<()> {
    txn::network::init(data)?;
    println!(
        "{}: the first start founds a new cluster; other nodes join it with --join",
        data.display()
    );
    Ok(())
}

/// Runs `cambium recover`.
///
/// # Errors
/// The directory is in use, is damaged, or is not that of a member of a cluster.
pub async fn run(options: &Recover) -> Result<()> {
    let data = &options.directory.data;
    // Opening it would create one.
    if !storage::Engine::is_initialised(data) {
        bail!("{} is not a data directory", data.display());
    }
    crate::server::memory::configure(None);
    crate::server::damage::maybe_accept_survivors_loss(data, options.accept_data_loss.as_deref())?;
    let recovery = (recover(data).await).map_err(|error| anyhow!("{}: {error}", data.display()))?;
    println!("{}: node {} is now a cluster of one.", data.display(), recovery.node);
    report(&recovery).iter().for_each(|line| println!("{line}"));
    Ok(())
}

fn report(recovery: &Recovery) -> Vec<String> {
    let mut lines = vec![
        format!("Removed nodes: {}. Empty their data directories before they join.", list(&recovery.removed_nodes)),
        "What may be missing:".to_owned(),
        match recovery.lost_shards.as_slice() {
            [] => "- Shards without a replica here: none.".to_owned(),
            lost => format!("- Shards without a replica here: {}. They are empty now: their rows are lost.", list(lost)),
        },
        format!("- Shards that were still being copied, and hold an early state: {}.", list(&recovery.incomplete_shards)),
        transactions("Undecided transactions, which may have committed on the other nodes", &recovery.undecided),
        transactions("Committed transactions that may lack writes on some shards", &recovery.unconfirmed),
        "- Commits that this node had not received, which may include schema changes and sequence values. Its logs end at:".to_owned(),
    ];
    let entries = recovery.last_entries.iter();
    lines.extend(entries.map(|(shard, index)| format!("    shard {shard}: entry {index}")));
    if let Some(age) = recovery.complete_until.and_then(|time| time.elapsed().ok()) {
        let seconds = age.as_secs() + 1;
        lines.push(format!(
            "  The rows of these shards include every commit older than {seconds} s."
        ));
    }
    lines.push("Run `cambium check` on the directory, and then start the node.".to_owned());
    lines
}

fn transactions(what: &str, ids: &[u64]) -> String {
    match ids.split_at_checked(TRANSACTIONS_MAX) {
        Some((first, rest @ [_, ..])) => format!("- {what}: {} and {} more.", list(first), rest.len()),
        Some(_) | None => format!("- {what}: {}.", list(ids)),
    }
}

fn list<T: ToString>(items: &[T]) -> String {
    match items {
        [] => "none".to_owned(),
        _ => items.iter().map(T::to_string).collect::<Vec<_>>().join(", "),
    }
}
