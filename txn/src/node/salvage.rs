//! Accepting the loss of data: replaces the damaged database of a single node with what can be read of it.

use std::path::{Path, PathBuf};

use consensus::log::{Mended, mend};
use consensus::rpc::Directory;
use consensus::{GroupId, Groups, NodeId};
use storage::engine::{Batch, Durability, Salvage};
use storage::{Engine, EngineError, EngineOptions};

use super::{FOUNDED, shard_count};
use crate::TxnError;
use crate::cluster::recover::is_member;
use crate::replica::command::{decode, encode};
use crate::replica::{REPLICAS, from_consensus, joined};
use crate::routing::placement::{META, ShardId};

/// What a salvage did.
#[derive(Debug)]
pub struct Salvaged {
    /// What was dropped and what was kept, in sentences for the operator.
    pub notes: Vec<String>,
    /// The directory that keeps the damaged files.
    pub aside: PathBuf,
}

/// Why a directory was not salvaged.
#[derive(Debug, thiserror::Error)]
pub enum SalvageError {
    /// It is a member of a cluster. A replica that has forgotten entries or votes could make the others lose them too.
    #[error("this node belongs to a cluster of several nodes, and must get its data from the others")]
    HasPeers,
    /// The directory cannot be used, or the copy cannot be written.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The copy cannot be mended.
    #[error(transparent)]
    Node(#[from] TxnError),
}

/// Salvages a data directory that is not open.
///
/// # Errors
/// See [`SalvageError`]. The directory is then as it was.
pub fn salvage(data: &Path) -> Result<Salvaged, SalvageError> {
    if is_member(data) {
        return Err(SalvageError::HasPeers);
    }
    let salvage = Salvage::begin(data, EngineOptions::default())?;
    let engine = salvage.engine();
    // The watermark and the member file may be what is damaged.
    if Directory::load(engine.clone()).map_err(from_consensus)?.has_peers() {
        return Err(SalvageError::HasPeers);
    }
    let notes = mend_replicas(&salvage)?;
    let aside = salvage.finish()?;
    Ok(Salvaged { notes, aside })
}

/// Makes the logs and the states of a salvage fit together. Returns what was dropped and what was kept.
pub(crate) fn mend_replicas(salvage: &Salvage) -> Result<Vec<String>, SalvageError> {
    let engine = salvage.engine();
    let node = Groups::recorded_node(engine).map_err(from_consensus)?.unwrap_or(1);
    let mut notes = salvage.losses().notes.clone();
    for shard in mend_local_metadata(engine)? {
        let group = GroupId(u64::from(shard));
        let name = match shard {
            META => "the catalog (shard 0)".to_owned(),
            _ => format!("shard {shard}"),
        };
        match mend(engine, group, node, salvage.losses().shards.contains(&group.0))? {
            Mended::Empty if shard == META => {
                notes.push("the catalog is lost, and all tables with it: the database is empty".into());
                clear_shards(engine, node)?;
                break;
            }
            Mended::UpTo(index) => notes.push(format!("{name} keeps all changes up to log entry {index}")),
            Mended::Incomplete => notes.push(format!("{name} may lack rows of any age")),
            Mended::Empty => notes.push(format!("{name} is empty")),
        }
    }
    Ok(notes)
}

/// Writes anew what local metadata says about the replicas, where it was lost. Returns the replicas.
fn mend_local_metadata(engine: &Engine) -> Result<Vec<ShardId>, TxnError> {
    let mut shards: Vec<ShardId> = match engine.local_get(REPLICAS)? {
        Some(bytes) => decode(&bytes)?,
        None => Vec::new(),
    };
    for shard in engine
        .shards()?
        .into_iter()
        .filter_map(|shard| ShardId::try_from(shard).ok())
    {
        // A replica that was removed may have left its family behind.
        if engine.local_get(&joined(shard))?.is_none() {
            shards.push(shard);
        }
    }
    if shards.is_empty() {
        return Ok(shards);
    }
    shards.push(META);
    shards.sort_unstable();
    shards.dedup();
    engine.local_put(REPLICAS, &encode(&shards)?)?;
    // Until a shard is split, this is the number that rows are routed by. After that the meta group has the shard map.
    let count = shard_count(engine, shards.len() as u32 - 1)?;
    if shards.iter().any(|shard| *shard > count) {
        // Founding opens only the initial shards.
        engine.local_put(FOUNDED, &[])?;
    }
    Ok(shards)
}

/// Replaces all shards with the empty ones of a new directory. A new catalog would give their rows to its own tables, and
/// would not know of their splits.
fn clear_shards(engine: &Engine, node: NodeId) -> Result<(), TxnError> {
    let meta = u64::from(META);
    for shard in engine.shards()?.into_iter().filter(|shard| *shard != meta) {
        engine.drop_family(shard)?;
    }
    // A key of the log begins with its group.
    let mut batch = Batch::new();
    batch.delete_range(engine.log(), &(meta + 1).to_be_bytes(), &u64::MAX.to_be_bytes());
    engine.write(batch, Durability::Logged)?;
    let shards: Vec<ShardId> = (META..=shard_count(engine, 1)?).collect();
    for shard in &shards {
        mend(engine, GroupId(u64::from(*shard)), node, false)?;
    }
    Ok(engine.local_put(REPLICAS, &encode(&shards)?)?)
}
