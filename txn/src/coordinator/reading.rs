//! Reading one row or one index value: at the snapshot, or newest under a lock.

use smallvec::SmallVec;
use storage::mvcc::Wanted;
use storage::path::Parts;
use storage::version::CHAIN_DELTAS_MIN;
use storage::{Path, PathOp, Row};

use crate::coordinator::buffer::Overlay;
use crate::coordinator::pin::pin;
use crate::coordinator::state::ShardUse;
use crate::coordinator::transaction::Inner;
use crate::replica::command::Epoch;
use crate::replica::shard::read::{Look, Newest, Question};
use crate::routing::placement::ShardId;
use crate::timestamp::closed::Reader;
use crate::{IndexId, Isolation, Key, LockedRow, TableId, TxnError};

/// Reads a row at the statement's snapshot, own writes on top.
pub(crate) async fn get(
    inner: &Inner,
    table: TableId,
    key: &Key,
    parts: Option<&Parts>,
) -> Result<Option<Row>, TxnError> {
    let (snapshot, overlay, planned, is_past) = {
        let mut state = inner.usable()?;
        let overlay = state.buffer.row(state.read_command(), table, key)?;
        if overlay.as_ref().is_some_and(|overlay| overlay.hides_base) {
            return overlay.map_or(Ok(None), |overlay| overlay.over(None));
        }
        let snapshot = inner.snapshot_at_once(&mut state);
        (snapshot, overlay, state.planned_for(table), state.past_ms.is_some())
    };
    let snapshot = match snapshot {
        Some(snapshot) => snapshot,
        None => inner.snapshot().await?,
    };
    // Nothing below waits while the row lies in memory: other tasks of this thread must have their turn.
    tokio::task::consume_budget().await;
    let own = overlay.map(Overlay::into_operations);
    let wanted = Wanted {
        parts,
        own: own.as_deref().unwrap_or_default(),
    };
    let asked = (table, planned, key);
    let row = loop {
        let id = inner.node.placement.row(table, key);
        let read = match inner.node.reader(id, snapshot, is_past) {
            Reader::Leader(shard) => shard.read_row(inner.asker(), asked, snapshot, wanted).await,
            Reader::Replica(stored) => stored.read_row(asked, snapshot, wanted),
        };
        match read {
            Err(TxnError::Moved { shard }) => drop(inner.owners_after(shard).await?),
            read => break read?,
        }
    };
    if row.is_some() || own.is_none() {
        return Ok(row);
    }
    // A row younger than the snapshot was changed (ON CONFLICT DO UPDATE does that): what was changed is its newest state.
    let question = Question {
        table,
        key,
        wanted,
        look: Look::Whole,
        epoch: None,
        since: None,
    };
    loop {
        let (id, newest) = newest(inner, question).await?;
        if depend(inner, id, newest.epoch, newest.dependency).await? {
            return Ok(newest.state.row);
        }
    }
}

/// The newest state of a row that is not read under a lock, and its shard.
async fn newest(inner: &Inner, question: Question<'_>) -> Result<(ShardId, Newest), TxnError> {
    loop {
        let id = inner.node.placement.row(question.table, question.key);
        match inner.node.leader(id).newest(inner.asker(), question).await {
            Err(TxnError::Moved { shard }) => drop(inner.owners_after(shard).await?),
            newest => return Ok((id, newest?)),
        }
    }
}

/// Notes what an answer rests on that looked at a row (PROTOCOL.md T4).
fn note(inner: &Inner, shard: ShardId, newest: &Newest) -> Result<(), TxnError> {
    if newest.dependency > 0 {
        inner.usable()?.note_dependency(shard, newest.epoch, newest.dependency);
    }
    Ok(())
}

/// As [`note`], for a shard where the transaction may hold no lock. `false` if the epoch has ended before the shard could be
/// pinned: nobody can tell any more what became of the proposal, so the read is to be repeated.
async fn depend(inner: &Inner, shard: ShardId, epoch: Epoch, sequence: u64) -> Result<bool, TxnError> {
    if sequence == 0 {
        return Ok(true);
    }
    let is_used = inner.usable()?.shard_use(shard).is_some();
    if !is_used && pin(inner, shard).await?.is_none_or(|used| used.epoch != epoch) {
        return Ok(false);
    }
    inner.usable()?.note_dependency(shard, epoch, sequence);
    Ok(true)
}

/// A row that is read under its lock.
#[derive(Clone, Copy)]
pub struct LockedRead<'a> {
    /// Its table.
    pub table: TableId,
    /// Its key.
    pub key: &'a Key,
    /// Paths that are looked at; empty together with `added`: all.
    pub paths: &'a [Path],
    /// Paths that are only added to: additions of others are no change there.
    pub added: &'a [Path],
    /// The parts of large documents that have to be there; `None`: all.
    pub parts: Option<&'a Parts>,
}

impl<'a> LockedRead<'a> {
    /// What is asked of the row's shard, `own` being the transaction's own changes.
    pub(crate) fn question(self, own: &'a [PathOp]) -> Question<'a> {
        let look = match (self.paths, self.added) {
            ([], []) => Look::Whole,
            (read, added) => Look::Paths { read, added },
        };
        let parts = self.parts;
        Question {
            table: self.table,
            key: self.key,
            wanted: Wanted { parts, own },
            look,
            epoch: None,
            since: None,
        }
    }
}

/// The transaction's own changes of a row that is to be read under its lock; `None` if that cannot be asked for together with the
/// lock: there is nothing to ask, or what changed since the snapshot is asked too.
pub(crate) fn own_changes(inner: &Inner, read: &LockedRead<'_>) -> Result<Option<Vec<PathOp>>, TxnError> {
    if inner.options.isolation != Isolation::ReadCommitted {
        return Ok(None);
    }
    let state = inner.usable()?;
    let overlay = state.buffer.row(state.command, read.table, read.key)?;
    Ok(match overlay {
        Some(overlay) if overlay.hides_base => None,
        overlay => Some(overlay.map(Overlay::into_operations).unwrap_or_default()),
    })
}

/// Reads the newest state of a row under its lock (PROTOCOL.md L4), unless its shard has `answered` already.
pub(crate) async fn read_locked(
    inner: &Inner,
    read: LockedRead<'_>,
    answered: Option<Newest>,
) -> Result<LockedRow, TxnError> {
    let (table, key) = (read.table, read.key);
    let is_read_committed = inner.options.isolation == Isolation::ReadCommitted;
    let id = inner.node.placement.row(table, key);
    let (mut snapshot, overlay, epoch) = {
        let mut state = inner.usable()?;
        let snapshot = match is_read_committed {
            // Without a snapshot nothing was read that could have changed.
            true => state.snapshot,
            false => inner.snapshot_at_once(&mut state),
        };
        let overlay = state.buffer.row(state.command, table, key)?;
        (snapshot, overlay, state.shard_use(id).map(|used| used.epoch))
    };
    if snapshot.is_none() && !is_read_committed {
        snapshot = Some(inner.snapshot().await?);
    }
    if overlay.as_ref().is_some_and(|overlay| overlay.hides_base) {
        let row = overlay.map_or(Ok(None), |overlay| overlay.over(None))?;
        return Ok(LockedRow {
            row,
            ..LockedRow::default()
        });
    }
    let newest = match answered {
        Some(newest) => newest,
        None => {
            let own = overlay.map(Overlay::into_operations).unwrap_or_default();
            let question = Question {
                epoch,
                since: snapshot.filter(|_| !is_read_committed),
                ..read.question(&own)
            };
            inner.node.leader(id).newest(inner.asker(), question).await?
        }
    };
    // Before anything else: that something changed is an answer as well.
    note(inner, id, &newest)?;
    let changed = snapshot.is_some_and(|snapshot| newest.state.newest > snapshot);
    if newest.has_conflict {
        if newest.state.row.is_none() && newest.state.moved_to.is_none() {
            return Err(TxnError::Deleted);
        }
        return Err(TxnError::serialization(
            "a path this statement reads or writes changed since its snapshot",
        ));
    }
    let chain = newest.state.chain;
    // A shorter one is not consolidated after one delta more, and a transaction may read very many rows.
    if chain.deltas + 1 >= CHAIN_DELTAS_MIN {
        inner.usable()?.chains.insert((table, key.clone()), chain);
    }
    let moved = newest.state.moved_to.filter(|_| changed);
    Ok(LockedRow {
        row: newest.state.row,
        changed,
        moved: moved.map(|key| (key, newest.state.newest)),
        put_at: newest.state.put_at,
    })
}

/// Reads the newest state of a row, whatever the snapshot, for constraint checks. Whoever only asks whether the row is
/// there does not depend on changes to it.
pub(crate) async fn read_newest(
    inner: &Inner,
    table: TableId,
    key: &Key,
    look: Look<'_>,
    parts: Option<&Parts>,
) -> Result<Option<Row>, TxnError> {
    loop {
        let (row, newest) = look_newest(inner, table, key, look, parts).await?;
        let Some((id, newest)) = newest else { return Ok(row) };
        if depend(inner, id, newest.epoch, newest.dependency).await? {
            return Ok(row);
        }
    }
}

/// As [`read_newest`], but leaves it to the caller to note what the answer rests on: what a shard said, if one was asked.
pub(crate) async fn look_newest(
    inner: &Inner,
    table: TableId,
    key: &Key,
    look: Look<'_>,
    parts: Option<&Parts>,
) -> Result<(Option<Row>, Option<(ShardId, Newest)>), TxnError> {
    let overlay = {
        let state = inner.usable()?;
        state.buffer.row(state.command, table, key)?
    };
    if overlay.as_ref().is_some_and(|overlay| overlay.hides_base) {
        let row = overlay.map_or(Ok(None), |overlay| overlay.over(None))?;
        return Ok((row, None));
    }
    let own = overlay.map(Overlay::into_operations).unwrap_or_default();
    let question = Question {
        table,
        key,
        wanted: Wanted { parts, own: &own },
        look,
        epoch: None,
        since: None,
    };
    let (id, mut newest) = newest(inner, question).await?;
    Ok((newest.state.row.take(), Some((id, newest))))
}

/// Rows that an index value leads to in the newest state, under the value's lock.
pub(crate) async fn read_index_locked(
    inner: &Inner,
    table: TableId,
    index: IndexId,
    global: bool,
    value: &Key,
) -> Result<Vec<Key>, TxnError> {
    let (own, hides_entries) = {
        let state = inner.usable()?;
        let own = state.buffer.entries_of(state.command, index, value)?;
        (own, state.buffer.hides_entries(state.command, table, index))
    };
    let mut rows = Vec::new();
    if !hides_entries {
        let mut shards = match global {
            true => smallvec::smallvec![inner.node.placement.entry(table, index, true, value, &[])],
            false => inner.node.placement.value(table, value),
        };
        while let Some(id) = shards.pop() {
            let shard = inner.node.leader(id);
            let held = inner.usable()?.shard_use(id).map(|used| used.epoch);
            let found = shard.newest_entries(inner.asker(), held, (table, index), value).await;
            if let Err(TxnError::Moved { shard }) = found {
                // Those that have nothing of the value say so.
                shards.extend(inner.owners_after(shard).await?);
                continue;
            }
            let (found, (epoch, dependency)) = found?;
            match depend(inner, id, epoch, dependency).await? {
                true => rows.extend(found),
                false => shards.push(id),
            }
        }
    }
    for (row, present) in own {
        rows.retain(|found| found != &row);
        if present {
            rows.push(row);
        }
    }
    rows.sort_unstable();
    Ok(rows)
}

/// Waits until every proposal this transaction has seen the effects of cannot be lost without what it logs from now on. It
/// may commit then; an answer that is not that of a logged command still has to [`settle`]. If another node logs the commit
/// (`commits_elsewhere`), only what is applied cannot be lost without it.
pub(crate) async fn settle_queued(inner: &Inner, commits_elsewhere: bool) -> Result<(), TxnError> {
    if commits_elsewhere {
        return settle(inner).await;
    }
    let seen: SmallVec<[ShardUse; 2]> = {
        let state = inner.state.lock();
        state
            .shards
            .iter()
            .filter(|used| used.dependency > 0)
            .cloned()
            .collect()
    };
    for used in seen {
        let shard = inner.node.leader(used.shard);
        shard.wait_queued(used.epoch, used.dependency).await?;
    }
    Ok(())
}

/// Waits until every proposal this transaction has seen the effects of is applied (PROTOCOL.md T4).
pub(crate) async fn settle(inner: &Inner) -> Result<(), TxnError> {
    loop {
        let dependency = {
            let state = inner.state.lock();
            let seen = state.shards.iter().find(|used| used.dependency > 0);
            seen.map(|used| (used.shard, used.epoch, used.dependency))
        };
        let Some((shard, epoch, sequence)) = dependency else {
            return Ok(());
        };
        inner.node.leader(shard).wait_applied(epoch, sequence).await?;
        // Only now: who gives up waiting (a cancelled statement) waits at the next answer.
        let mut state = inner.state.lock();
        if let Some(used) = state.shard_use(shard)
            && used.dependency == sequence
        {
            used.dependency = 0;
        }
    }
}
