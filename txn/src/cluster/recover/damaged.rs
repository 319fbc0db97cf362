//! Recovery of a survivor that is damaged itself: a salvage comes first.

use std::path::Path;

use consensus::rpc::Directory;
use consensus::{GroupId, recover as raft};
use storage::EngineOptions;
use storage::engine::Salvage;

use super::{RECOVERED, UNFINISHED};
use crate::TxnError;
use crate::cluster::join::Identity;
use crate::cluster::repair::MemberFile;
use crate::node::salvage::{SalvageError, Salvaged, mend_replicas};
use crate::replica::from_consensus;

/// Whether a directory that is not open, and may be damaged, is known to belong to a cluster of several nodes.
pub fn is_member(data: &Path) -> bool {
    Salvage::has_peers(data) || MemberFile::read(data).is_some_and(|file| !file.peers.is_empty())
}

/// Replaces the damaged database of a member with what can be read of it. It has forgotten entries and votes then, so it does not
/// start until [`recover`](super::recover) has taken it out of its cluster.
///
/// # Errors
/// What can be read is not that of a member with a catalog, or cannot be written. The directory is then as it was.
pub fn salvage_survivor(data: &Path) -> Result<Salvaged, SalvageError> {
    let salvage = Salvage::begin(data, EngineOptions::default())?;
    let engine = salvage.engine();
    let has_peers = Directory::load(engine.clone()).map_err(from_consensus)?.has_peers();
    if !has_peers || Identity::load(engine)?.place.is_none() {
        let reason = "what can be read names no peers: recover another node, or accept the loss with `cambium start`";
        return Err(TxnError::Limit(reason.into()).into());
    }
    if !raft::has_state(engine, GroupId::META)? {
        let reason = "no copy of the catalog can be read: recover another node";
        return Err(TxnError::Limit(reason.into()).into());
    }
    let notes = mend_replicas(&salvage)?;
    engine.local_put(RECOVERED, UNFINISHED)?;
    let aside = salvage.finish()?;
    Ok(Salvaged { notes, aside })
}
