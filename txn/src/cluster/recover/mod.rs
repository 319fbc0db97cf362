//! Recovery from the loss of a quorum: makes the data directory of one surviving node a cluster of one (PROTOCOL.md R5).
//!
//! 1. The directory gets a new cluster id and forgets its peers, so that the old nodes can no longer talk to it.
//! 2. Each replica becomes the only voter of its group and applies its whole log.
//! 3. Shards without a replica here are created empty, and the shard map is aligned with the replicas (`splits`).
//! 4. The records of the other nodes are deleted, and the logs are purged.
//!
//! The node does not start between steps 1 and 4, and an interrupted recovery is simply run again. Prepared transactions are
//! resolved at the next start, as after any crash.

mod damaged;
mod splits;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use consensus::reconcile::NodeState;
use consensus::rpc::{ClusterId, Directory};
use consensus::{GroupId, Groups, GroupsOptions, LocalTransport, Members, NodeId, Role, recover as raft};
use futures::FutureExt;
use futures::future::BoxFuture;
use storage::Engine;
use storage::engine::{Batch, Durability};
use tokio::sync::{mpsc, watch};

use super::join::{Identity, Place};
use super::records::{ClusterChange, ClusterRecord, NodeRecord, Recorded};
use super::repair::{MemberFile, forget_peers};
use crate::commit::Decision;
use crate::node::at_rest::{COMPLETE, Complete};
use crate::node::{FOUNDED, shard_count};
use crate::replica::command::{DecisionRecord, PreparedRecord, decode, encode};
use crate::replica::machine::records::{self, Record};
use crate::replica::machine::{Machine, Outlet};
use crate::replica::{REPLICAS, from_consensus, joined};
use crate::routing::placement::{META, Placement, ShardId};
use crate::timestamp::oracle::COUNTER_BITS;
use crate::{Node, NodeConfig, TxnError};

pub use damaged::{is_member, salvage_survivor};

/// Key in local metadata that says that a recovery has begun or is finished, and its two values.
pub(crate) const RECOVERED: &[u8] = b"recovered";
pub(crate) const UNFINISHED: &[u8] = &[0];
pub(crate) const FINISHED: &[u8] = &[1];

/// What a recovery did, and what may be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The id of the surviving node, which stays.
    pub node: NodeId,
    /// The other nodes, which are no longer members.
    pub removed_nodes: Vec<NodeId>,
    /// The shards that had a replica here, with the last log entry that each had received.
    pub last_entries: BTreeMap<u32, u64>,
    /// Shards with rows that had no replica here, and are now empty.
    pub lost_shards: Vec<u32>,
    /// Shards whose replica here was still being copied, and so holds an early state.
    pub incomplete_shards: Vec<u32>,
    /// Prepared transactions whose decision is not here. They may have committed on the lost nodes.
    pub undecided: Vec<u64>,
    /// Committed transactions that not all of their shards had confirmed. Part of their writes may be missing.
    pub unconfirmed: Vec<u64>,
    /// The time up to which the replicas are known to have every commit, if the node recorded one when it stopped.
    pub complete_until: Option<SystemTime>,
}

/// Whether a directory was recovered.
///
/// # Errors
/// Its recovery was interrupted.
pub(crate) fn was_recovered(engine: &Engine) -> Result<bool, TxnError> {
    match engine.local_get(RECOVERED)?.as_deref() {
        None => Ok(false),
        Some(FINISHED) => Ok(true),
        Some(_) => Err(TxnError::Limit(
            "`cambium recover` was interrupted: run it again".into(),
        )),
    }
}

/// Recovers the data directory of a stopped node.
///
/// # Errors
/// The directory is in use, is damaged, or is not that of a member of a cluster of several nodes.
pub fn recover(data: &Path) -> BoxFuture<'_, Result<Recovery, TxnError>> {
    run(data).boxed()
}

async fn run(data: &Path) -> Result<Recovery, TxnError> {
    let engine = Node::open_engine(&NodeConfig {
        data: data.to_path_buf(),
        ..NodeConfig::default()
    })?;
    let place = leave_cluster(&engine)?;
    let placement = Arc::new(Placement::new(shard_count(&engine, 1)?));
    let mut incomplete_shards = Vec::new();
    for id in engine.shards()? {
        if raft::has_state(&engine, GroupId(id))? && raft::is_incomplete(&engine, GroupId(id))? {
            incomplete_shards.push(id as ShardId);
        }
    }
    let mut recovery = Recovery {
        node: place.node,
        incomplete_shards,
        last_entries: apply_logs(&engine, place.node, &placement).await?,
        ..Recovery::default()
    };
    let recorded = Recorded::read(&engine.family(META.into())?.newest())?;
    recovery.removed_nodes = recorded.nodes.keys().copied().filter(|id| *id != place.node).collect();
    let mut shards = recorded.shards(&placement);
    let cuts = splits::align(&engine, &mut shards.map, &recovery.last_entries)?;
    let unfounded: Vec<ShardId> = shards.map.unfounded().map(|founding| founding.shard).collect();
    unfounded
        .into_iter()
        .for_each(|shard| shards.map.replace(shard, vec![place.node]));
    let (owners, all) = (shards.map.shards(), shards.map.all());
    let is_missing = |shard: &ShardId| !recovery.last_entries.contains_key(shard);
    let missing: Vec<ShardId> = all.iter().copied().filter(is_missing).collect();
    recovery.lost_shards = owners.iter().copied().filter(is_missing).collect();
    recovery.complete_until = complete_until(&engine, &owners, &recovery)?;
    find_open_transactions(&engine, &mut recovery)?;

    rewrite_records(&engine, place, &recorded, ClusterChange::Shards(shards))?;
    forget_peers(&engine, recovery.removed_nodes.iter().copied())?;
    for shard in missing {
        raft::create_empty(&engine, GroupId(shard.into()), place.node)?;
    }
    splits::mark_cut(&engine, cuts)?;
    let replicas: Vec<ShardId> = std::iter::once(META).chain(all).collect();
    for shard in &replicas {
        raft::purge_log(&engine, GroupId((*shard).into()))?;
    }
    engine.local_put(REPLICAS, &encode(&replicas)?)?;
    engine.local_put(FOUNDED, &[])?;
    engine.local_put(RECOVERED, FINISHED)?;
    Ok(recovery)
}

/// Checks that there is something to recover, and then cuts the directory off from its cluster for good.
fn leave_cluster(engine: &Arc<Engine>) -> Result<Place, TxnError> {
    let mut identity = Identity::load(engine)?;
    let directory = Directory::load(engine.clone()).map_err(from_consensus)?;
    let is_interrupted = engine.local_get(RECOVERED)?.is_some_and(|state| state != FINISHED);
    let is_member = |place: &Place| is_interrupted || directory.all().keys().any(|node| *node != place.node);
    let Some(old) = identity.place.filter(is_member) else {
        return Err(TxnError::Limit(
            "the node has no peers: there is nothing to recover".into(),
        ));
    };
    if !raft::has_state(engine, GroupId::META)? {
        return Err(TxnError::Limit(
            "the node has no copy of the catalog: recover another node".into(),
        ));
    }
    engine.raise_format(consensus::Version::OLDEST.format())?;
    engine.local_put(RECOVERED, UNFINISHED)?;
    let place = Place {
        cluster: old.cluster.successor(),
        ..old
    };
    MemberFile::new(place.cluster, place.node).write(engine.path())?;
    identity.settle(engine, place)?;
    directory.all().into_keys().for_each(|node| directory.remove(node));
    Ok(place)
}

/// Makes this node the only voter of each of its replicas, and applies their logs. Returns the last entry that each had.
async fn apply_logs(
    engine: &Arc<Engine>,
    node: NodeId,
    placement: &Arc<Placement>,
) -> Result<BTreeMap<ShardId, u64>, TxnError> {
    let options = GroupsOptions {
        node,
        ..GroupsOptions::default()
    };
    let groups = Groups::open(engine.clone(), LocalTransport::new().end(node), options).map_err(from_consensus)?;
    let outlet = Outlet {
        registry: watch::Sender::new(0),
        placement: placement.clone(),
        births: mpsc::unbounded_channel().0,
    };
    let applied = apply_each(&groups, &outlet).await;
    groups.shutdown(true).await.map_err(from_consensus)?;
    applied
}

async fn apply_each(groups: &Groups, outlet: &Outlet) -> Result<BTreeMap<ShardId, u64>, TxnError> {
    let engine = groups.engine();
    let recorded: Vec<ShardId> = engine
        .local_get(REPLICAS)?
        .map_or(Ok(Vec::new()), |bytes| decode(&bytes))?;
    let mut last_entries = BTreeMap::new();
    let mut next = 0;
    // Listed anew each time: a log may end with a split, whose children have higher numbers.
    while let Some(id) = engine.shards()?.into_iter().find(|id| *id >= next) {
        next = id + 1;
        let (shard, id) = (id as ShardId, GroupId(id));
        let has_left = engine.local_get(&joined(shard))?.is_some() && !recorded.contains(&shard);
        if has_left || !raft::has_state(engine, id)? {
            groups.remove_group(id).await.map_err(from_consensus)?;
            continue;
        }
        last_entries.insert(shard, raft::make_sole_voter(engine, id, groups.node())?);
        let machine = Arc::new(Machine::new(shard, engine.clone(), Arc::default(), outlet.clone()));
        let group = (groups.open_group(id, machine, Members::Unknown).await).map_err(from_consensus)?;
        let mut leadership = group.leadership();
        let settled = leadership.wait_for(|now| matches!(now.role, Role::Serving | Role::Stopped));
        if !settled.await.is_ok_and(|now| now.role == Role::Serving) {
            return Err(TxnError::Io(format!("the log of shard {shard} cannot be applied")));
        }
    }
    Ok(last_entries)
}

fn complete_until(engine: &Engine, owners: &[ShardId], recovery: &Recovery) -> Result<Option<SystemTime>, TxnError> {
    let complete: Complete = engine
        .local_get(COMPLETE)?
        .map_or(Ok(Complete::new()), |bytes| decode(&bytes))?;
    let here = owners.iter().filter(|shard| recovery.last_entries.contains_key(shard));
    // `None` is least: one shard of which nothing is known makes the whole unknown.
    let timestamp = here.map(|shard| complete.get(shard).map(|(_, at)| *at)).min().flatten();
    Ok(timestamp.map(|at| SystemTime::UNIX_EPOCH + Duration::from_millis(at >> COUNTER_BITS)))
}

fn find_open_transactions(engine: &Engine, recovery: &mut Recovery) -> Result<(), TxnError> {
    let mut decided = Vec::new();
    for shard in recovery.last_entries.keys() {
        let view = engine.family((*shard).into())?.newest();
        for (_, bytes) in records::all(&view, Record::Prepared)? {
            recovery.undecided.push(decode::<PreparedRecord>(&bytes)?.attempt.txn.0);
        }
        for (_, bytes) in records::all(&view, Record::Decision)? {
            let record: DecisionRecord = decode(&bytes)?;
            decided.push(record.attempt.txn.0);
            if record.decision != Decision::Abort {
                recovery.unconfirmed.push(record.attempt.txn.0);
            }
        }
    }
    decided.sort_unstable();
    recovery.undecided.retain(|id| decided.binary_search(id).is_err());
    recovery.undecided.sort_unstable();
    recovery.undecided.dedup();
    Ok(())
}

/// Leaves this node as the only one in the records. The ids of the others, and so their certificates, can be used again.
fn rewrite_records(engine: &Engine, place: Place, recorded: &Recorded, shards: ClusterChange) -> Result<(), TxnError> {
    let family = engine.family(META.into())?;
    let mut batch = Batch::new();
    for kind in [Record::Node, Record::Wanted, Record::Move] {
        batch.delete_range(&family, &records::single(kind), &records::end(kind));
    }
    let ClusterId(id) = place.cluster;
    let cluster = (recorded.cluster.clone()).map(|record| ClusterChange::Cluster(ClusterRecord { id, ..record }));
    let uuid = Identity::load(engine)?.uuid;
    let own = recorded.nodes.get(&place.node).cloned().map(|mut record: NodeRecord| {
        record.state = NodeState::Active;
        record.description.uuid = uuid;
        ClusterChange::Node(record)
    });
    for change in [cluster, own, Some(shards)].into_iter().flatten() {
        for (key, value) in change.writes()? {
            match value {
                Some(value) => batch.put(&family, &key, &value),
                None => batch.delete(&family, &key),
            }
        }
    }
    Ok(engine.write(batch, Durability::Replayed)?)
}
