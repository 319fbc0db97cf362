//! Mending a group after a salvage, so that its log and its state fit together again and its one voter can lead.
//!
//! A salvage copies what it can read of each column family, so a group's log may have gaps, end before what was applied, or
//! begin after it. What is given up here was acknowledged: only a node without peers may do this.

use openraft::entry::RaftEntry;
use openraft::{EmptyNode, Membership};
use storage::engine::{Batch, Durability, View};
use storage::{Engine, EngineError};

use super::codec;
use crate::machine::{APPLIED_KEY, MEMBERSHIP_KEY, read_applied};
use crate::types::{Entry, GroupId, LogId, NodeId, Payload, StoredMembership, Vote, log_id};

/// What a mended group holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mended {
    /// The effect of its log up to this index, and of nothing later.
    UpTo(u64),
    /// Its state may lack any key.
    Incomplete,
    /// Nothing.
    Empty,
}

/// Mends a group that is not open, and whose only voter is `node`. `has_lost_files` says that its family may lack any key.
///
/// # Errors
/// Storage failed.
pub fn mend(engine: &Engine, group: GroupId, node: NodeId, has_lost_files: bool) -> Result<Mended, EngineError> {
    let log = engine.log().newest();
    let mut purged = read(&log, codec::purged_key(group), codec::decode_log_id)?;
    let mut last = end_of_run(&log, group, purged)?;
    let mut applied = read_applied(&engine.family(group.0)?.newest())?;
    let can_replay = purged.is_none() && last >= applied;
    if has_lost_files && can_replay {
        engine.switch_family(&engine.stage_family(group.0)?)?;
        applied = None;
    }
    let is_incomplete = (has_lost_files && !can_replay) || applied < purged;
    if applied > last {
        // As after a snapshot: the log goes on where the state ends.
        purged = applied;
        last = end_of_run(&log, group, purged)?;
    }
    if let Some(applied) = applied.max(purged) {
        mend_state(engine, group, node, applied)?;
    }
    mend_log(engine, group, node, (purged, last))?;
    Ok(match last {
        _ if is_incomplete => Mended::Incomplete,
        Some(last) => Mended::UpTo(last.index),
        None => Mended::Empty,
    })
}

fn read<T>(log: &View, key: [u8; 9], decode: fn(&[u8]) -> Result<T, EngineError>) -> Result<Option<T>, EngineError> {
    log.get(&key)?.map(|bytes| decode(&bytes)).transpose()
}

fn index_after(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

/// The last entry that follows `start` without a gap; `start` if there is none.
fn end_of_run(log: &View, group: GroupId, start: Option<LogId>) -> Result<Option<LogId>, EngineError> {
    let (from, to) = (codec::entry_key(group, index_after(start)), codec::entries_end(group));
    let mut cursor = log.bulk_cursor(Some(&from), Some(&to))?;
    cursor.seek_to_first();
    let mut last = start;
    while let Some((key, value)) = cursor.item() {
        let index = codec::entry_index(key)?;
        if index != index_after(last) {
            break;
        }
        last = Some(codec::decode_entry(index, value)?.log_id());
        cursor.next();
    }
    cursor.status()?;
    Ok(last)
}

fn alone(node: NodeId) -> Membership<NodeId, EmptyNode> {
    Membership::new_with_defaults(vec![[node].into()], [])
}

/// Makes the family say that it is the state after `applied`, and who the members are.
fn mend_state(engine: &Engine, group: GroupId, node: NodeId, applied: LogId) -> Result<(), EngineError> {
    let (family, mut batch) = (engine.family(group.0)?, Batch::new());
    batch.put(&family, APPLIED_KEY, &codec::encode_log_id(&applied));
    if family.newest().get(MEMBERSHIP_KEY)?.is_none() {
        let encoded = postcard::to_stdvec(&StoredMembership::new(Some(applied), alone(node)))
            .map_err(|error| EngineError::Corrupted(format!("membership cannot be encoded: {error}")))?;
        batch.put(&family, MEMBERSHIP_KEY, &encoded);
    }
    engine.write(batch, Durability::Replayed)?;
    engine.flush(&family)
}

/// Leaves the entries after `purged` up to `last`, with a vote and a committed id that agree with them.
fn mend_log(
    engine: &Engine,
    group: GroupId,
    node: NodeId,
    (purged, last): (Option<LogId>, Option<LogId>),
) -> Result<(), EngineError> {
    let (family, log, mut batch) = (engine.log(), engine.log().newest(), Batch::new());
    let entry = |index| codec::entry_key(group, index);
    batch.delete_range(family, &entry(index_after(last)), &codec::entries_end(group));
    if let Some(purged) = purged {
        batch.put(family, &codec::purged_key(group), &codec::encode_log_id(&purged));
        batch.delete_range(family, &entry(0), &entry(purged.index + 1));
    }
    if last.is_none() {
        let mut first = Vec::new();
        codec::encode_entry(&Entry::new(log_id(0, 0), Payload::Membership(alone(node))), &mut first)?;
        batch.put(family, &entry(0), &first);
    }
    if read(&log, codec::committed_key(group), codec::decode_log_id)? > last {
        batch.delete(family, &codec::committed_key(group));
    }
    let voted = read(&log, codec::vote_key(group), codec::decode_vote)?.map_or(0, |vote| vote.leader_id.term);
    let term = last.map_or(0, |last| last.leader_id.term).max(voted);
    batch.put(
        family,
        &codec::vote_key(group),
        &codec::encode_vote(&Vote::new(term, node)),
    );
    engine.write(batch, Durability::Logged)?;
    engine.sync_log()
}
