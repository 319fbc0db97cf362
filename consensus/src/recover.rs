//! Offline edits of a replica's log, for recovery after a quorum is lost for good (PROTOCOL.md R5). The group must not be open.

use std::collections::BTreeSet;

use openraft::entry::RaftEntry;
use openraft::impls::leader_id_std::LeaderId;
use openraft::vote::RaftVote;
use storage::engine::{Batch, Durability};
use storage::{Engine, EngineError};

use crate::catch_up;
use crate::log::codec;
use crate::machine::{found_with, read_applied};
use crate::types::{Entry, GroupId, LogId, NodeId, Payload, Vote, log_id};

/// Whether a replica has received anything.
///
/// # Errors
/// Storage failed.
pub fn has_state(engine: &Engine, group: GroupId) -> Result<bool, EngineError> {
    Ok(applied(engine, group)?.is_some() || last_entry(engine, group)?.is_some())
}

/// Whether a replica was still being copied: it lacks entries that were committed before it was added.
///
/// # Errors
/// Storage failed.
pub fn is_incomplete(engine: &Engine, group: GroupId) -> Result<bool, EngineError> {
    let last = applied(engine, group)?.max(last_entry(engine, group)?);
    Ok(last.map_or(0, |last| last.index) < catch_up::load(engine, group)?)
}

/// Appends a membership with `node` as the only voter. When the group is opened, the node elects itself and so commits the
/// whole log: entries that it never saw committed may have been acknowledged to clients. Returns the index of the last
/// entry that the replica had.
///
/// # Errors
/// Storage failed, or the replica has no state.
pub fn make_sole_voter(engine: &Engine, group: GroupId, node: NodeId) -> Result<u64, EngineError> {
    let (applied, logged) = (applied(engine, group)?, last_entry(engine, group)?);
    let no_state = || EngineError::Corrupted(format!("the replica of group {group} is empty"));
    let last = applied.max(logged).ok_or_else(no_state)?;
    let mut batch = Batch::new();
    if logged < applied {
        // The state came as a snapshot, or from a split.
        purge(engine, group, last, &mut batch);
    }
    let view = engine.log().newest();
    let vote = view.get(&codec::vote_key(group))?;
    let vote = vote.map(|bytes| codec::decode_vote(&bytes)).transpose()?;
    let term = vote.map_or(0, |vote| vote.leader_id.term).max(last.leader_id.term) + 1;
    let vote = Vote::from_leader_id(LeaderId { term, voted_for: node }, false);
    batch.put(engine.log(), &codec::vote_key(group), &codec::encode_vote(&vote));
    let entry = Entry::new(log_id(term, last.index + 1), Payload::Membership(alone(node)));
    let mut bytes = Vec::new();
    codec::encode_entry(&entry, &mut bytes)?;
    batch.put(engine.log(), &codec::entry_key(group, entry.index()), &bytes);
    engine.write(batch, Durability::Synced)?;
    catch_up::save(engine, group, 0)?;
    Ok(last.index)
}

/// Creates an empty replica with `node` as the only voter. It is durable after [`purge_log`].
///
/// # Errors
/// Storage failed.
pub fn create_empty(engine: &Engine, group: GroupId, node: NodeId) -> Result<(), EngineError> {
    catch_up::save(engine, group, 0)?;
    let mut batch = Batch::new();
    found_with(alone(node), &engine.family(group.0)?, &mut batch)?;
    engine.write(batch, Durability::Replayed)
}

/// Flushes a replica whose log is applied, and deletes the log. New replicas are then sent a snapshot, which includes what
/// was written to the column family directly.
///
/// # Errors
/// Storage failed.
pub fn purge_log(engine: &Engine, group: GroupId) -> Result<(), EngineError> {
    engine.flush(&engine.family(group.0)?)?;
    let Some(applied) = applied(engine, group)? else {
        return Ok(());
    };
    assert!(last_entry(engine, group)? <= Some(applied), "the whole log is applied");
    let mut batch = Batch::new();
    purge(engine, group, applied, &mut batch);
    engine.write(batch, Durability::Synced)
}

fn purge(engine: &Engine, group: GroupId, upto: LogId, batch: &mut Batch) {
    batch.delete_range(engine.log(), &codec::entry_key(group, 0), &codec::entries_end(group));
    batch.put(engine.log(), &codec::purged_key(group), &codec::encode_log_id(&upto));
}

fn alone(node: NodeId) -> openraft::Membership<NodeId, openraft::EmptyNode> {
    openraft::Membership::new_with_defaults(vec![BTreeSet::from([node])], [node])
}

fn applied(engine: &Engine, group: GroupId) -> Result<Option<LogId>, EngineError> {
    match engine.has_family(group.0)? {
        true => read_applied(&engine.family(group.0)?.newest()),
        false => Ok(None),
    }
}

fn last_entry(engine: &Engine, group: GroupId) -> Result<Option<LogId>, EngineError> {
    let (from, to) = (codec::entry_key(group, 0), codec::entries_end(group));
    let mut cursor = engine.log().newest().cursor(Some(&from), Some(&to))?;
    cursor.seek_to_last();
    let last = match cursor.item() {
        Some((key, value)) => Some(codec::decode_entry(codec::entry_index(key)?, value)?.log_id()),
        None => None,
    };
    cursor.status()?;
    Ok(last)
}
