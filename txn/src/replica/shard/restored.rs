//! Restored: what a leader knows of transactions that began before it, read back from its family.
//!
//! Prepared transactions keep their locks and marks until they are decided; decisions are kept until all have acknowledged.
//! Everything else of an epoch (unprepared locks, marks of anchors, what was on its way) is gone with it.

use ahash::HashMap;
use storage::engine::View;

use super::Core;
use super::lock::Locks;
use super::outbox::Outbox;
use super::pending::Pending;
use crate::TxnError;
use crate::commit::{Anchor, Participant};
use crate::coordinator::live::Live;
use crate::locks::LockConfig;
use crate::replica::command::{DecisionRecord, Divided, Epoch, PreparedRecord, decode};
use crate::replica::machine::records::{self, Record};
use crate::routing::placement::ShardId;
use crate::timestamp::oracle::clock_ms;

/// Makes the guarded part of a shard at the beginning of an epoch. Everything of earlier epochs must be applied, or lost.
pub(super) fn core(
    id: ShardId,
    view: &View,
    (config, epoch): (LockConfig, Epoch),
    live: &Live,
) -> Result<Core, TxnError> {
    let (now_ms, mut prepared, mut decisions) = (clock_ms(), Vec::new(), Vec::new());
    for (_, record) in records::all(view, Record::Prepared)? {
        prepared.push(PreparedRecord::decode_at(&record)?);
    }
    for (_, record) in records::all(view, Record::Decision)? {
        let DecisionRecord {
            attempt,
            decision,
            parties,
        } = decode(&record)?;
        decisions.push((attempt, decision, parties));
    }
    let mut locks = Locks::new(config, epoch);
    let mut pending = Pending::default();
    for (record, _) in &prepared {
        // Its timestamp may be any: every snapshot waits for it.
        pending.mark(record.attempt.txn.0, 0, &record.writes);
        locks.restore(record.attempt, &record.locks, live)?;
    }
    let divided: Option<Divided> = records::get(view, &records::single(Record::Divided))?;
    let parties = prepared
        .into_iter()
        .map(|(record, at)| (record.attempt, record.parties, at));
    Ok(Core {
        locks,
        pending,
        epoch,
        over: None,
        moved: matches!(divided, Some(Divided::Cut(_))).then_some(id),
        is_settling: false,
        outbox: Outbox::default(),
        participant: Participant::new(id, parties, now_ms),
        anchor: Anchor::new(id, decisions, now_ms),
        finishing: HashMap::default(),
        // Whatever was left by earlier leaders, it began before now.
        newest_step_ms: now_ms,
    })
}

impl Core {
    /// The guarded part of a shard that leads no more.
    pub(super) fn empty(id: ShardId, (config, epoch): (LockConfig, Epoch)) -> Core {
        Core {
            locks: Locks::new(config, epoch),
            pending: Pending::default(),
            epoch,
            over: None,
            moved: None,
            is_settling: false,
            outbox: Outbox::default(),
            participant: Participant::new(id, [], 0),
            anchor: Anchor::new(id, [], 0),
            finishing: HashMap::default(),
            newest_step_ms: 0,
        }
    }
}
