//! Rebuild: replaces the content of a damaged data directory with an empty one that has the node's identity (PROTOCOL.md R3).
//!
//! `CLUSTER` stays in place and names the fault until the last step, so a crash at any point repeats the rebuild.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use consensus::rpc::{ClusterId, Directory, Rpc};
use storage::Engine;

use super::member_file::{Fault, MemberFile};
use super::{Repairs, evict_self};
use crate::cluster::join::{Identity, NetworkError, Place};
use crate::replica::from_consensus;
use crate::{Node, NodeConfig, TxnError};

/// Folder of the data directory that keeps what the last rebuild replaced.
const ASIDE: &str = "damaged";
/// Folder in which the new content is prepared.
const STAGING: &str = "rebuild";
/// The engine's lock file.
const LOCK: &str = "LOCK";

/// Has the node evicted, and then replaces its data. Nothing is changed before the others have shown that they can do without it.
pub(crate) async fn rebuild(
    config: &NodeConfig,
    rpc: &Rpc,
    (mut file, damage): (MemberFile, String),
    repairs: &Repairs,
) -> Result<(), NetworkError> {
    let lock = lock(&config.data)?;
    tracing::error!(
        damage,
        "this node does not vote: it is rebuilt from the others once they have a quorum without it"
    );
    repairs.set_damage(Some(damage.clone()));
    let uuid = ClusterId::random().0;
    let evicted = evict_self(rpc, file.node, (uuid, true), repairs).await?;
    repairs.set_damage(Some(damage.clone()));
    file.peers = rpc.directory().all();
    file.peers.remove(&file.node);
    file.fault = Some(Fault::Damaged(damage.clone()));
    file.write(&config.data)?;
    drop(lock);
    replace_data(config, |engine| {
        let place = Place {
            cluster: file.cluster,
            node: file.node,
            is_founder: false,
        };
        let place = Some(place);
        Identity { uuid, place }.save(engine)?;
        evicted.store(engine)?;
        let directory = Directory::load(engine.clone()).map_err(from_consensus)?;
        file.peers
            .iter()
            .for_each(|(node, address)| directory.set(*node, address));
        Ok(())
    })?;
    file.fault = None;
    file.rebuild_count += 1;
    file.last_damage = Some(damage);
    Ok(file.write(&config.data)?)
}

/// Sets the content of a data directory aside, and puts that of a new one in its place, which `fill` has written to.
pub(crate) fn replace_data(
    config: &NodeConfig,
    fill: impl FnOnce(&std::sync::Arc<Engine>) -> Result<(), TxnError>,
) -> Result<(), TxnError> {
    let data = &config.data;
    let failed = |error: io::Error| TxnError::Io(format!("{}: {error}", data.display()));
    let _lock = lock(data)?;
    let (aside, staging) = (data.join(ASIDE), data.join(STAGING));
    for folder in [&aside, &staging] {
        if folder.exists() {
            fs::remove_dir_all(folder).map_err(failed)?;
        }
    }
    fs::create_dir(&aside).map_err(failed)?;
    move_entries(data, &aside).map_err(failed)?;
    let engine = Node::open_engine(&NodeConfig {
        data: staging.clone(),
        ..config.clone()
    })?;
    fill(&engine)?;
    let free_bytes = engine.free_bytes()?;
    drop(engine);
    move_entries(&staging, data).map_err(failed)?;
    fs::remove_dir_all(&staging).map_err(failed)?;
    if free_bytes
        < size(&aside)
            .map_err(failed)?
            .saturating_add(config.free_space_reserve_bytes)
    {
        tracing::warn!("the old data is deleted: there is no room for a second copy");
        return fs::remove_dir_all(&aside).map_err(failed);
    }
    tracing::warn!(folder = %aside.display(), "the old data is set aside, and can be deleted");
    Ok(())
}

/// Takes the lock that an open engine holds.
fn lock(data: &Path) -> Result<File, TxnError> {
    let failed = |error: io::Error| TxnError::Io(format!("data directory {data:?} cannot be locked: {error}"));
    let file = File::options().append(true).create(true).open(data.join(LOCK));
    let file = file.map_err(failed)?;
    file.try_lock().map_err(|error| failed(error.into()))?;
    Ok(file)
}

/// Moves the engine's files to another folder, durably. What else an operator keeps in a data directory, such as certificates,
/// stays.
fn move_entries(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        if name.to_str().is_some_and(is_of_engine) {
            fs::rename(from.join(&name), to.join(&name))?;
        }
    }
    File::open(to)?.sync_all()?;
    File::open(from)?.sync_all()
}

/// Whether an entry of a data directory is the engine's, apart from its lock (FORMAT.md §4).
fn is_of_engine(name: &str) -> bool {
    matches!(name, "VERSION" | "CREATING" | "SYNCED" | "db" | "tmp")
}

fn size(path: &Path) -> io::Result<u64> {
    let metadata = path.symlink_metadata()?;
    match metadata.is_dir() {
        true => fs::read_dir(path)?.map(|entry| size(&entry?.path())).sum(),
        false => Ok(metadata.len()),
    }
}
