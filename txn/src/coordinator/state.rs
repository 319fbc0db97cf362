//! State: what a coordinator remembers about its transaction.

use std::sync::Arc;

use ahash::HashMap;
use smallvec::SmallVec;
use storage::version::Chain;

use crate::coordinator::buffer::{Buffer, CommandNumber};
use crate::node::paths::News;
use crate::replica::command::{Epoch, TableVersions, Timestamp};
use crate::routing::placement::ShardId;
use crate::{Key, SavepointMark, TableId, TxnError};

/// Where a transaction is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Active,
    Committing,
    /// The commit is on its way: it can be waited for, and not be taken back.
    Deciding,
    Ended,
}

/// A shard this transaction holds locks on, writes to, or has seen unapplied commits of.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShardUse {
    pub(crate) shard: ShardId,
    /// Epoch its locks belong to (PROTOCOL.md L9).
    pub(crate) epoch: Epoch,
    /// Newest proposal it has seen the effects of; answers wait until that is applied (PROTOCOL.md T4). 0 if none.
    pub(crate) dependency: u64,
}

/// A point to roll back to.
struct Savepoint {
    id: u64,
    journal: u64,
    expects: TableVersions,
    changes: TableVersions,
    news: Vec<News>,
}

/// What a coordinator remembers about its transaction.
pub(crate) struct State {
    pub(crate) phase: Phase,
    pub(crate) command: CommandNumber,
    /// The command that the running statement reads its snapshot at, once nested statements have moved `command` on.
    pub(crate) pinned_command: Option<CommandNumber>,
    /// The tables of the statements that wait for nested ones.
    pub(crate) suspended: Vec<Arc<[(TableId, u64)]>>,
    pub(crate) buffer: Buffer,
    pub(crate) snapshot: Option<Timestamp>,
    /// Locks were granted since the snapshot was drawn; SERIALIZABLE draws another one before it reads.
    pub(crate) snapshot_is_stale: bool,
    /// Whether it has asked for an A lock. Additions under a row lock do not count: nobody else adds beside them.
    pub(crate) has_asked_to_add: bool,
    /// The running statement was refused because its snapshot is too old; see [`crate::Transaction::take_restart`].
    pub(crate) needs_restart: bool,
    /// If the snapshot was chosen among those that are over ([`crate::coordinator::past`]): the moment it shows, in milliseconds since 1970.
    pub(crate) past_ms: Option<u64>,
    /// Snapshots that other transactions may import ([`crate::Transaction::export_snapshot`]).
    pub(crate) exported: Vec<Timestamp>,
    /// How often locks were granted: a snapshot that was asked for before does not show what they protect.
    pub(crate) grant_count: u64,
    /// Streams that still read at an older snapshot.
    pub(crate) open_scans: u32,
    pub(crate) shards: SmallVec<[ShardUse; 2]>,
    /// Shards on other nodes that were asked for locks; those whose answers were lost are in no other list.
    pub(crate) asked: SmallVec<[ShardId; 1]>,
    /// How those of the rows read under locks are kept that a commit may have to consolidate.
    pub(crate) chains: HashMap<(TableId, Key), Chain>,
    /// Versions of the tables written to, as the planner knew them, and of those changed (PROTOCOL.md C8).
    pub(crate) expects: TableVersions,
    pub(crate) changes: TableVersions,
    /// What becomes known about documents at commit (PROTOCOL.md C7).
    pub(crate) news: Vec<News>,
    /// Versions of the tables that the running statement was planned for.
    pub(crate) planned: Arc<[(TableId, u64)]>,
    /// Whether that statement writes rows: see [`crate::Transaction::write_as_planned`].
    pub(crate) writes_as_planned: bool,
    savepoints: Vec<Savepoint>,
    /// Grows with every savepoint and lock request; the lock table's marks are these numbers.
    pub(crate) clock: u64,
    /// What a rehearsed statement asked for; `None` outside of rehearsals.
    pub(crate) rehearsal: Option<crate::Rehearsal>,
}

impl State {
    pub(crate) fn new() -> State {
        State {
            phase: Phase::Active,
            command: 1,
            pinned_command: None,
            suspended: Vec::new(),
            buffer: Buffer::default(),
            snapshot: None,
            snapshot_is_stale: false,
            has_asked_to_add: false,
            needs_restart: false,
            past_ms: None,
            exported: Vec::new(),
            grant_count: 0,
            open_scans: 0,
            shards: SmallVec::new(),
            asked: SmallVec::new(),
            chains: HashMap::default(),
            expects: TableVersions::new(),
            changes: TableVersions::new(),
            news: Vec::new(),
            planned: [].into(),
            writes_as_planned: false,
            savepoints: Vec::new(),
            clock: 0,
            rehearsal: None,
        }
    }

    /// The command whose earlier writes a read at the snapshot sees.
    pub(crate) fn read_command(&self) -> CommandNumber {
        self.pinned_command.unwrap_or(self.command)
    }

    /// Makes all writes so far visible.
    pub(crate) fn next_command(&mut self) {
        self.command += 1;
        self.pinned_command = None;
    }

    /// The version of a table that the running statement was planned for.
    pub(crate) fn planned_for(&self, table: TableId) -> Option<u64> {
        let planned = self.planned.iter().find(|(planned, _)| *planned == table);
        planned.map(|(_, version)| *version)
    }

    /// Locks were granted: in SERIALIZABLE what is read from now on is read anew.
    pub(crate) fn note_grant(&mut self) {
        self.snapshot_is_stale = true;
        self.grant_count += 1;
    }

    /// Notes that the transaction has seen the effects of a shard's proposal (0: of none). If it holds locks of an older epoch
    /// it keeps that one: they are lost, and whoever waits for the dependency is told so.
    pub(crate) fn note_dependency(&mut self, shard: ShardId, epoch: Epoch, sequence: u64) {
        if sequence == 0 {
            return;
        }
        match self.shard_use(shard) {
            Some(used) => used.dependency = used.dependency.max(sequence),
            None => self.shards.push(ShardUse {
                shard,
                epoch,
                dependency: sequence,
            }),
        }
    }

    /// Notes that it uses a shard in an epoch, unless it has used it before. Returns what is noted.
    pub(crate) fn use_shard(&mut self, shard: ShardId, epoch: Epoch) -> ShardUse {
        if let Some(used) = self.shard_use(shard) {
            return *used;
        }
        let used = ShardUse {
            shard,
            epoch,
            dependency: 0,
        };
        self.shards.push(used);
        used
    }

    /// Notes that a shard is to be released in the end, whatever becomes of a request.
    pub(crate) fn note_asked(&mut self, shard: ShardId) {
        if !self.asked.contains(&shard) {
            self.asked.push(shard);
        }
    }

    /// Whether it has seen the effects of a proposal that may yet be lost.
    pub(crate) fn has_dependency(&self) -> bool {
        self.shards.iter().any(|used| used.dependency > 0)
    }

    /// A shard gives back the transaction's locks by itself.
    pub(crate) fn forget_shard(&mut self, shard: ShardId) {
        self.shards.retain(|used| used.shard != shard);
        self.asked.retain(|asked| *asked != shard);
    }

    /// All shards where it may hold locks.
    pub(crate) fn all_shards(&self) -> SmallVec<[ShardId; 2]> {
        let mut shards: SmallVec<[ShardId; 2]> = self.shards.iter().map(|used| used.shard).collect();
        let unanswered = |id: &&ShardId| !self.shards.iter().any(|used| used.shard == **id);
        shards.extend(self.asked.iter().filter(unanswered).copied());
        shards
    }

    pub(crate) fn shard_use(&mut self, shard: ShardId) -> Option<&mut ShardUse> {
        self.shards.iter_mut().find(|used| used.shard == shard)
    }
}

impl State {
    /// Marks a point.
    pub(crate) fn savepoint(&mut self) -> SavepointMark {
        self.clock += 1;
        let id = self.clock;
        self.savepoints.push(Savepoint {
            id,
            journal: self.buffer.mark(),
            expects: self.expects.clone(),
            changes: self.changes.clone(),
            news: self.news.clone(),
        });
        SavepointMark(id)
    }

    /// Forgets a mark and those behind it; what was done since stays.
    pub(crate) fn forget(&mut self, mark: SavepointMark) {
        let place = self.savepoints.partition_point(|savepoint| savepoint.id < mark.0);
        self.savepoints.truncate(place);
    }

    /// Undoes the writes since a mark; the caller restores the locks.
    pub(crate) fn roll_back_to(&mut self, mark: SavepointMark) -> Result<(), TxnError> {
        let place = self.savepoints.partition_point(|savepoint| savepoint.id < mark.0);
        if let Some(savepoint) = self.savepoints.get(place) {
            self.buffer.roll_back_to(savepoint.journal)?;
            self.expects.clone_from(&savepoint.expects);
            self.changes.clone_from(&savepoint.changes);
            self.news.clone_from(&savepoint.news);
            self.savepoints.truncate(place + 1);
        }
        Ok(())
    }
}

/// Notes a table's version; of several the newest counts.
pub(crate) fn note_version(versions: &mut TableVersions, table: TableId, version: u64) {
    match versions.iter_mut().find(|(noted, _)| *noted == table) {
        Some((_, noted)) => *noted = version.max(*noted),
        None => versions.push((table, version)),
    }
}
