//! Locking: one request per shard, in order of shards, with everything taken back if one fails.
//!
//! A weak table mode (ACCESS SHARE, ROW SHARE, ROW EXCLUSIVE) conflicts with strong ones only, and those are taken on every
//! shard; so a weak one is taken on one shard, where the statement locks rows if it does. That keeps a statement on one
//! row on one shard. SHARE UPDATE EXCLUSIVE conflicts with itself too: it is taken on one shard, always the table's home.

use std::time::Duration;

use futures::FutureExt;
use futures::future::join_all;
use smallvec::SmallVec;
use storage::Row;
use tokio::time::Instant;

use crate::coordinator::reading::{self, LockedRead};
use crate::coordinator::rehearsal;
use crate::coordinator::state::Phase;
use crate::coordinator::transaction::Inner;
use crate::node::paths;
use crate::remote::{Locked, RemoteShard};
use crate::replica::shard::Shard;
use crate::replica::shard::lock::Batch;
use crate::replica::shard::read::{Newest, Question};
use crate::routing::placement::ShardId;
use crate::{Key, LockName, LockRequest, LockWait, LockedRow, Mode, SavepointMark, TableId, TxnError};

/// The requests of one shard.
type Group = (ShardId, Vec<LockRequest>);

/// How long other nodes are waited for to take locks back.
const ROLL_BACK_TIMEOUT: Duration = Duration::from_secs(1);

/// Locks that were granted together.
struct Granted {
    shards: Asked,
    step: u64,
    /// The row that was to be read under them, if its shard was asked elsewhere.
    newest: Option<Newest>,
}

/// Shards that were asked for locks.
type Asked = SmallVec<[ShardId; 2]>;

/// Takes locks; see [`crate::Transaction::lock`].
pub(crate) async fn lock(inner: &Inner, requests: Vec<LockRequest>, wait: LockWait) -> Result<bool, TxnError> {
    Ok(take(inner, requests, wait, None).await?.is_some())
}

/// Takes locks that are free, and reads their row; see [`crate::Transaction::try_lock_and_read`].
pub(crate) async fn try_lock_and_read(
    inner: &Inner,
    requests: Vec<LockRequest>,
    read: LockedRead<'_>,
    suits: &mut (dyn FnMut(&mut Row) -> bool + Send),
) -> Result<Option<LockedRow>, TxnError> {
    // A rehearsal is to note what is locked in the end.
    if rehearsal::is_on(inner) {
        return Ok(None);
    }
    let own = reading::own_changes(inner, &read)?;
    let question = own.as_deref().map(|own| read.question(own));
    let Some(granted) = take(inner, requests, LockWait::Skip, question).await? else {
        return Ok(None);
    };
    let Granted { shards, step, newest } = granted;
    let mut locked = reading::read_locked(inner, read, newest).await?;
    if locked.row.as_mut().is_some_and(suits) {
        return Ok(Some(locked));
    }
    give_back(inner, &shards, step).await;
    Ok(None)
}

/// Gives back the locks of a step.
async fn give_back(inner: &Inner, shards: &[ShardId], step: u64) {
    let order = {
        let mut state = inner.state.lock();
        state.clock += 1;
        state.clock
    };
    roll_back_locks(inner, shards, order, step - 1).await;
}

/// Gives back the locks taken after a step, everywhere at once.
async fn roll_back_locks(inner: &Inner, shards: &[ShardId], order: u64, step: u64) {
    let transaction = inner.id;
    let told = shards.iter().map(|id| {
        let shard = inner.node.leader(*id);
        async move { shard.roll_back_locks(transaction, order, step).await }
    });
    // A leader that does not answer keeps them longer; nobody waits for that here.
    let _ = tokio::time::timeout(ROLL_BACK_TIMEOUT, join_all(told)).await;
}

/// Takes locks, all or none; `None` if they are not to be waited for. Where another node leads a row that is to be read `then`, it
/// is asked for both.
async fn take(
    inner: &Inner,
    requests: Vec<LockRequest>,
    wait: LockWait,
    then: Option<Question<'_>>,
) -> Result<Option<Granted>, TxnError> {
    paths::register_before_lock(inner, &requests).await?;
    let _one_at_a_time = inner.locking.lock().await;
    let adds = requests.iter().any(|request| request.mode == Mode::Add);
    let mut groups = by_shard(inner, requests);
    if rehearsal::note(inner, &groups) {
        return Ok(Some(Granted {
            shards: Asked::new(),
            step: 0,
            newest: None,
        }));
    }
    let (step, is_first, planned) = {
        let mut state = inner.usable()?;
        state.clock += 1;
        state.has_asked_to_add |= adds;
        let planned = state.writes_as_planned.then(|| state.planned.clone());
        (state.clock, state.shards.is_empty(), planned)
    };
    let deadline = match wait {
        LockWait::Wait(Some(timeout)) => Instant::now().checked_add(timeout),
        LockWait::Wait(None) | LockWait::NoWait | LockWait::Skip => None,
    };
    let has_written = |table: TableId, key: &Key| inner.state.lock().buffer.has_row(table, key);
    let (mut asked, mut newest) = (Asked::new(), None);
    // A shard is asked once under each number (`remote::orders`), and after a split it may have to be asked again.
    let mut order = step;
    // From behind.
    groups.reverse();
    while let Some((id, requests)) = groups.pop() {
        asked.push(id);
        let batch = Batch {
            requests: &requests,
            step: order,
            wait,
            is_first: is_first && asked.len() == 1,
            deadline,
            has_written: &has_written,
            planned: planned.as_deref().unwrap_or_default(),
        };
        let here = match inner.node.local_leader(id) {
            Some(shard) => lock_here(inner, &shard, batch).await.transpose(),
            None => None,
        };
        let granted = match here {
            Some(granted) => granted,
            None => {
                let shard = RemoteShard::new(&inner.node, id);
                let is_there = |question: &Question<'_>| inner.node.placement.row(question.table, question.key) == id;
                let locked = lock_elsewhere(inner, &shard, batch, then.filter(is_there));
                locked.boxed().await.map(|(granted, read)| {
                    newest = read.or(newest.take());
                    granted
                })
            }
        };
        let granted = match granted {
            Err(TxnError::Moved { shard }) => match inner.owners_after(shard).await {
                Ok(owners) => {
                    redistribute(inner, requests, &owners, &mut groups);
                    let mut state = inner.state.lock();
                    state.clock += 1;
                    order = state.clock;
                    continue;
                }
                Err(error) => Err(error),
            },
            granted => granted,
        };
        if !matches!(granted, Ok(true)) {
            give_back(inner, &asked, step).await;
            return granted.map(|_| None);
        }
    }
    inner.usable()?.note_grant();
    Ok(Some(Granted {
        shards: asked,
        step,
        newest,
    }))
}

/// Takes a batch of locks of a shard this node leads. `None` if the next leader is to be asked.
async fn lock_here(inner: &Inner, shard: &Shard, batch: Batch<'_>) -> Result<Option<bool>, TxnError> {
    let held = inner.usable()?.shard_use(shard.id).map(|used| used.epoch);
    let mark = shard.transfer_mark();
    let granted = match shard.enter(inner.asker(), batch.is_first, batch.deadline).await {
        // Locks of an older epoch are lost (PROTOCOL.md L9).
        Ok(epoch) if held.is_some_and(|held| held != epoch) => {
            inner.interrupt.doom(TxnError::locks_lost());
            return Err(TxnError::locks_lost());
        }
        Ok(epoch) => {
            inner.usable()?.use_shard(shard.id, epoch);
            let (granted, seen) = shard.lock(inner.asker(), epoch, batch).await;
            inner.state.lock().note_dependency(shard.id, epoch, seen);
            granted
        }
        Err(error) => Err(error),
    };
    match granted {
        Err(TxnError::Moved { .. }) if held.is_some() => Err(TxnError::locks_lost()),
        Err(error @ TxnError::Moved { .. }) => {
            inner.state.lock().forget_shard(shard.id);
            Err(error)
        }
        Err(error) if held.is_none() && shard.is_superseded(mark, &error) => {
            let mut state = inner.state.lock();
            state.forget_shard(shard.id);
            state.note_asked(shard.id);
            Ok(None)
        }
        granted => granted.map(Some),
    }
}

/// Takes a batch of locks of a shard another node leads, and then reads a row.
async fn lock_elsewhere(
    inner: &Inner,
    shard: &RemoteShard,
    batch: Batch<'_>,
    then: Option<Question<'_>>,
) -> Result<(bool, Option<Newest>), TxnError> {
    let id = shard.id;
    let epoch = {
        let mut state = inner.usable()?;
        let epoch = state.shard_use(id).map(|used| used.epoch);
        // Whatever becomes of the answer, the locks are given back in the end.
        if epoch.is_none() {
            state.note_asked(id);
        }
        epoch
    };
    let Locked {
        epoch: granted_in,
        granted,
        seen,
        newest,
    } = shard.lock(inner.asker(), epoch, batch, then).await?;
    let mut state = inner.usable()?;
    if epoch.is_none() && granted == Ok(true) && state.use_shard(id, granted_in).epoch != granted_in {
        // What it has seen there was of an earlier leadership.
        return Err(TxnError::locks_lost());
    }
    state.note_dependency(id, granted_in, seen);
    match granted {
        Err(TxnError::Moved { .. }) if epoch.is_some() => Err(TxnError::locks_lost()),
        granted => Ok((granted?, newest)),
    }
}

/// Adds the requests of a shard that was split to those of the shards that own by now what it owned.
fn redistribute(inner: &Inner, requests: Vec<LockRequest>, owners: &[ShardId], groups: &mut Vec<Group>) {
    let is_weak_table = |request: &LockRequest| matches!(request.name, LockName::Table(_)) && is_weak(request.mode);
    let (weak, others): (Vec<_>, Vec<_>) = requests.into_iter().partition(is_weak_table);
    let mut used = owners[0];
    for request in others {
        match inner.node.placement.lock(&request.name).as_slice() {
            [shard] => {
                used = *shard;
                push(groups, *shard, request);
            }
            // Of the whole table; its other shards are asked by themselves.
            _ => owners.iter().for_each(|shard| push(groups, *shard, request.clone())),
        }
    }
    weak.into_iter().for_each(|request| push(groups, used, request));
}

/// Sorts requests by shard.
fn by_shard(inner: &Inner, requests: Vec<LockRequest>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::with_capacity(1);
    let mut weak: SmallVec<[LockRequest; 1]> = SmallVec::new();
    let mut home = None;
    for request in requests {
        if matches!(request.name, LockName::Table(_)) {
            if is_weak(request.mode) {
                weak.push(request);
                continue;
            }
            let place = home_shard(inner, request.name.table());
            if request.mode == Mode::ShareUpdateExclusive {
                push(&mut groups, place, request);
                continue;
            }
            home = home.or(Some(place));
        }
        let shards = inner.node.placement.lock(&request.name);
        if let [shard] = shards.as_slice() {
            push(&mut groups, *shard, request);
        } else {
            for shard in shards {
                push(&mut groups, shard, request.clone());
            }
        }
    }
    for request in weak {
        let shard = weak_shard(inner, &groups, request.name.table());
        push(&mut groups, shard, request);
    }
    groups.sort_unstable_by_key(|(shard, _)| (Some(*shard) != home, *shard));
    groups
}

fn push(groups: &mut Vec<Group>, shard: ShardId, request: LockRequest) {
    match groups.iter_mut().find(|(id, _)| *id == shard) {
        Some((_, requests)) => requests.push(request),
        None => groups.push((shard, vec![request])),
    }
}

fn is_weak(mode: Mode) -> bool {
    matches!(
        mode,
        Mode::AccessShare | Mode::RowShare | Mode::RowExclusive | Mode::IntentionShared | Mode::IntentionExclusive
    )
}

/// Where the modes of a table meet first: LOCK TABLE waits there, and holds nothing on other shards meanwhile that would make
/// a deadlock of what is only an order of arrival. It stays the same when other shards are split.
fn home_shard(inner: &Inner, table: TableId) -> ShardId {
    inner.node.placement.row(table, &[])
}

/// The shard a weak table mode is taken on: one where this request locks something of the table anyway, otherwise its home.
fn weak_shard(inner: &Inner, groups: &[Group], table: TableId) -> ShardId {
    let of_table = |(_, requests): &&Group| requests.iter().any(|request| request.name.table() == table);
    if let Some((shard, _)) = groups.iter().find(of_table) {
        return *shard;
    }
    home_shard(inner, table)
}

/// Undoes writes and restores the locks of a mark (PROTOCOL.md L7).
pub(crate) async fn roll_back_to(inner: &Inner, mark: SavepointMark) -> Result<(), TxnError> {
    let (shards, order) = {
        let mut state = inner.state.lock();
        if state.phase != Phase::Active {
            return Err(TxnError::serialization("the transaction has ended"));
        }
        state.roll_back_to(mark)?;
        state.clock += 1;
        (state.all_shards(), state.clock)
    };
    roll_back_locks(inner, &shards, order, mark.0).await;
    Ok(())
}
