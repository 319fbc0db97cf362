//! Finish: COMMIT and ROLLBACK.
//!
//! All writes on one shard: one command there. Otherwise two phases ([`crate::commit`]): the shards written to vote by
//! logging Prepare, and the *anchor*, one of them, logs the decision together with its own writes. The client has its
//! answer when the decision is applied, or in a [`parallel`] commit when the votes are; after a crash the participants
//! ask the anchor ([`crate::node::recovery`]).

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use ahash::HashMap;
use futures::FutureExt;
use smallvec::SmallVec;
use storage::version::Chain;

use crate::commit::{Answer, Coordinator, Decision, Message, Plan, Task};
use crate::coordinator::buffer::Buffer;
use crate::coordinator::laps::Laps;
use crate::coordinator::live::Heard;
use crate::coordinator::staging::{self, Gathered, Guard, Parts};
use crate::coordinator::state::{Phase, ShardUse};
use crate::coordinator::transaction::Inner;
use crate::coordinator::{parallel, reading};
use crate::locks::TxnId;
use crate::node::NodeInner;
use crate::node::paths::Paths;
use crate::remote::{RemoteShard, ShardRef};
use crate::replica::command::{Epoch, Timestamp, TransactionId, Writes};
use crate::replica::shard::Shard;
use crate::replica::shard::steps::Payload;
use crate::routing::placement::{META, ShardId};
use crate::{Isolation, Key, ShardSet, TableId, TxnError};

/// How long a coordinator waits for an answer before it asks again.
const REMIND: Duration = Duration::from_secs(2);
/// How long it waits, the first time, when a leader refused: leadership is being handed over, or a quorum has to be heard of.
const RETRY: Duration = Duration::from_millis(100);

/// Commits; see [`crate::Transaction::commit`].
pub(crate) async fn commit(inner: &Arc<Inner>) -> Result<Timestamp, TxnError> {
    let writes = match take_writes(inner) {
        Ok(writes) => writes,
        Err(error) => {
            roll_back(inner);
            return Err(error);
        }
    };
    let ending = Ending(inner.clone());
    let has_writes = writes.is_some();
    let gathered = match writes {
        Some((buffer, chains)) => staging::gather(inner, buffer, chains).await,
        None => Ok(Gathered::default()),
    };
    let gathered = gathered?;
    if has_writes {
        inner.node.follow_clock().await;
    }
    let committed = run(inner, gathered, ending).await;
    if committed.is_ok() {
        let news = std::mem::take(&mut inner.state.lock().news);
        if !news.is_empty() {
            Paths::tell_later(&inner.node, news);
        }
    }
    committed
}

/// Gives back what a transaction holds when its commit is over, also when nobody waits for that any more.
struct Ending(Arc<Inner>);

impl Drop for Ending {
    fn drop(&mut self) {
        end(&self.0);
    }
}

/// Rolls back; see [`crate::Transaction::rollback`].
pub(crate) fn roll_back(inner: &Inner) {
    {
        let mut state = inner.state.lock();
        if state.phase != Phase::Active {
            return;
        }
        state.phase = Phase::Ended;
    }
    end(inner);
}

/// Gives back what the transaction holds. Idempotent.
fn end(inner: &Inner) {
    let shards = {
        let mut state = inner.state.lock();
        state.phase = Phase::Ended;
        state.buffer = Default::default();
        state.chains = Default::default();
        let shards = state.all_shards();
        state.shards.clear();
        state.asked.clear();
        shards
    };
    for id in shards {
        inner.node.leader(id).release(inner.id);
    }
    inner.node.live.remove(inner.id);
}

/// Takes what is to be committed out of the transaction; from here on it can do nothing else.
fn take_writes(inner: &Inner) -> Result<Option<(Buffer, Chains)>, TxnError> {
    let mut state = inner.usable()?;
    if state.buffer.is_empty() && state.changes.is_empty() {
        state.phase = Phase::Committing;
        return Ok(None);
    }
    if inner.options.read_only {
        return Err(TxnError::Limit("a read-only transaction has writes".into()));
    }
    state.phase = Phase::Committing;
    Ok(Some((
        std::mem::take(&mut state.buffer),
        std::mem::take(&mut state.chains),
    )))
}

/// How the rows that were read under locks are kept.
type Chains = HashMap<(TableId, Key), Chain>;

async fn run(inner: &Arc<Inner>, gathered: Gathered, ending: Ending) -> Result<Timestamp, TxnError> {
    let Gathered { mut parts, mut guard } = gathered;
    inner.node.check_space_to_commit(&parts)?;
    let (shards, has_locked) = {
        let state = inner.state.lock();
        let has_locked = state.grant_count > 0 || inner.options.isolation == Isolation::Serializable;
        (state.shards.clone(), has_locked)
    };
    if parts.is_empty() {
        // What it did elsewhere under these locks (FOR UPDATE) it did alone only if they stood until now (PROTOCOL.md L9).
        if has_locked {
            let confirm = async |used: &ShardUse| inner.node.leader(used.shard).confirm(inner.id, used.epoch).await;
            futures::future::try_join_all(shards.iter().map(confirm)).await?;
        }
        reading::settle(inner).await?;
        return Ok(0);
    }
    if let [(id, _)] = parts.as_slice()
        && let Some(way) = one_phase(inner, *id, &shards)
    {
        let (id, writes) = parts.pop().expect("there is one");
        let mut laps = Laps::begin();
        // What it has seen of this shard lies before the commit in the same log: if that is lost, so is the commit (T4).
        if let Some(used) = inner.state.lock().shard_use(id) {
            used.dependency = 0;
        }
        reading::settle_queued(inner, is_logged_elsewhere(&way)).await?;
        inner.state.lock().phase = Phase::Deciding;
        let committed = match way {
            ShardRef::Local(shard) => commit_here(inner, &shard, writes, &shards, guard).await,
            ShardRef::Remote(shard) => {
                let epoch = epoch_of(&shards, id);
                let committed = shard.commit_one_phase(inner.id, epoch, writes).boxed().await;
                if committed.is_ok() {
                    // The leader gave its locks back by itself, and remembers that the transaction is over.
                    inner.state.lock().forget_shard(id);
                }
                if let (Some(guard), Ok(_) | Err(TxnError::OutcomeUnknown)) = (&mut guard, &committed) {
                    guard.take_over();
                }
                committed
            }
        };
        laps.lap(id, "one_phase");
        return match committed {
            // Leadership was lost with the commit on its way: whoever leads now knows.
            Err(TxnError::OutcomeUnknown) if !inner.node.peers().is_empty() => {
                let node = inner.node.clone();
                RemoteShard::new(&node, id).resolve(inner.id).boxed().await
            }
            committed => committed,
        };
    }
    // A decision must not outlive what it depends on.
    let is_elsewhere = |(shard, _): &(ShardId, Writes)| is_logged_elsewhere(&inner.node.leader(*shard));
    reading::settle_queued(inner, parts.iter().any(is_elsewhere)).await?;
    // From here on the written shards give back their locks by themselves: whoever voted keeps them until it is decided.
    {
        let mut state = inner.state.lock();
        state.phase = Phase::Deciding;
        parts.iter().for_each(|(shard, _)| state.forget_shard(*shard));
    }
    // A task of its own: once the first Prepare is proposed the protocol runs to its end, whether or not the session waits.
    let coordinator = two_phases(inner.node.clone(), inner.id, (parts, guard), shards);
    let coordinated = tokio::spawn(async move {
        let committed = coordinator.await;
        drop(ending);
        committed
    });
    coordinated.await.unwrap_or(Err(TxnError::OutcomeUnknown))
}

/// The shard on which everything can be committed by one command. On another node that is one that holds all of the
/// transaction's locks: whether those elsewhere stand is asked after the timestamp is drawn, and only here that takes no time.
fn one_phase(inner: &Inner, id: ShardId, shards: &[ShardUse]) -> Option<ShardRef> {
    let mut others = shards.iter().filter(|used| used.shard != id);
    let shard = inner.node.leader(id);
    let is_possible = match &shard {
        ShardRef::Local(_) => others.all(|used| inner.node.local_leader(used.shard).is_some()),
        ShardRef::Remote(_) => others.next().is_none(),
    };
    is_possible.then_some(shard)
}

/// Whether what is committed on a shard can outlive what this node has logged before, because others have it in their logs.
fn is_logged_elsewhere(shard: &ShardRef) -> bool {
    match shard {
        ShardRef::Local(shard) => !shard.group.is_alone(),
        ShardRef::Remote(_) => true,
    }
}

/// Commits on a shard this node leads, where everything was written.
async fn commit_here(
    inner: &Inner,
    shard: &Arc<Shard>,
    writes: Writes,
    shards: &[ShardUse],
    mut guard: Option<Guard>,
) -> Result<Timestamp, TxnError> {
    let others = || check_epochs(&inner.node, shards.iter().filter(|used| used.shard != shard.id));
    let who = (inner.id, epoch_of(shards, shard.id));
    let proposed = shard.commit_one_phase(&inner.node, who, writes, others).await?;
    match &mut guard {
        // Its locks go when what it staged can be read.
        Some(guard) => guard.take_over(),
        None => inner.state.lock().forget_shard(shard.id),
    }
    for used in std::mem::take(&mut inner.state.lock().shards) {
        if used.shard != shard.id {
            inner.node.leader(used.shard).release(inner.id);
        }
    }
    let applied = proposed.awaited.applied();
    if shard.group.is_alone() {
        applied.await?;
        return Ok(proposed.timestamp);
    }
    tokio::select! {
        biased;
        applied = applied => applied.map(|()| proposed.timestamp),
        () = shard.is_cut_off() => Err(TxnError::OutcomeUnknown),
    }
}

fn epoch_of(shards: &[ShardUse], id: ShardId) -> Option<Epoch> {
    shards.iter().find(|used| used.shard == id).map(|used| used.epoch)
}

/// Whether locks on shards that this node leads stand.
fn check_epochs<'a>(node: &NodeInner, shards: impl IntoIterator<Item = &'a ShardUse>) -> Result<(), TxnError> {
    shards
        .into_iter()
        .try_for_each(|used| match node.local_leader(used.shard) {
            Some(shard) => shard.check_epoch(used.epoch),
            None => Err(TxnError::locks_lost()),
        })
}

/// While it lives, a transaction is coordinated here, and no shard's horizon passes it.
struct Coordinating(Arc<NodeInner>, TxnId);

impl Drop for Coordinating {
    fn drop(&mut self) {
        self.0.live.coordinated(self.1);
    }
}

/// Commit over several shards: does what [`Coordinator`] says, and tells it what is answered.
async fn two_phases(
    node: Arc<NodeInner>,
    id: TransactionId,
    (mut parts, mut guard): (Parts, Option<Guard>),
    shards: SmallVec<[ShardUse; 2]>,
) -> Result<Timestamp, TxnError> {
    let anchor = anchor_of(&node, &parts);
    parts.swap(0, anchor);
    let written: Vec<ShardId> = parts.iter().map(|(shard, _)| *shard).collect();
    let is_parallel = parallel::is_worthwhile(&node, id, &parts, &shards);
    let readers = shards
        .iter()
        .map(|used| used.shard)
        .filter(|shard| !written.contains(shard))
        .collect();
    // What was staged belongs to the attempt that staged it. Whoever hears of that knows what to do with it from here on.
    let attempt = guard
        .as_ref()
        .map_or_else(|| super::staging::begin_attempt(&node, id), Guard::attempt);
    if let Some(guard) = &mut guard {
        guard.take_over();
    }
    // A leader whose lease has just lapsed would vote no.
    let leaders: Vec<ShardRef> = shards.iter().map(|used| node.leader(used.shard)).collect();
    futures::future::join_all(leaders.iter().map(ShardRef::await_lease)).await;
    // Between nodes messages are lost, and leaders change. One that was elsewhere may be here when its answer is missed.
    let mut may_be_lost = may_miss_answers(&node, &shards, &written);
    let (mut pause, mut retry) = (REMIND, RETRY);
    let mut replies = node.live.coordinate(attempt);
    let coordinating = Coordinating(node.clone(), attempt.txn);
    let (mut coordinator, tasks) = Coordinator::begin(
        attempt,
        Plan {
            written: written.clone(),
            readers,
            // What stands only while its locks do (what was read under S, a parent that a foreign key names) is there.
            confirm: true,
            is_parallel,
        },
    );
    let mut tasks = VecDeque::from(tasks);
    let mut refused = None;
    let (mut laps, mut deciding) = (Laps::begin(), None);
    let answer = loop {
        let Some(task) = tasks.pop_front() else {
            match tokio::time::timeout(pause, replies.recv()).await {
                Ok(Some(Heard::Reply(reply))) => {
                    laps.hear(&reply);
                    tasks.extend(coordinator.on_reply(reply));
                }
                Ok(Some(Heard::Refused(error))) => refused = Some(error),
                Ok(Some(Heard::Lost)) => tasks.extend(coordinator.on_timeout()),
                Ok(None) => break Answer::Unknown,
                Err(_) => {
                    may_be_lost |= may_miss_answers(&node, &shards, &written);
                    let was_refused = std::mem::replace(&mut pause, REMIND) < REMIND;
                    tasks.extend(match may_be_lost && !was_refused {
                        true => coordinator.on_timeout(),
                        // Within a node nothing is lost, only slow: that is waited for to the end.
                        false => coordinator.outstanding(),
                    });
                }
            }
            continue;
        };
        match task {
            Task::Send(shard, message) => {
                if matches!(message, Message::Decide(..)) {
                    node.crash_point("prepared").await;
                    // It may be sent again.
                    deciding.get_or_insert_with(Laps::begin);
                } else if matches!(message, Message::Conclude(_, Decision::Commit(_), _)) {
                    metrics::counter!("cambium_parallel_commits_total").increment(1);
                    node.crash_point("voted").await;
                }
                let carries = matches!(message, Message::Prepare(..) | Message::Mark(..) | Message::Decide(..));
                let writes = parts
                    .iter()
                    .find(|(part, _)| *part == shard && carries)
                    .map(|(_, writes)| writes.clone());
                let payload = Payload {
                    writes: writes.unwrap_or_default(),
                    epoch: epoch_of(&shards, shard),
                };
                if let Err(error) = node.leader(shard).deliver(message, payload) {
                    (refused, may_be_lost) = (Some(error), true);
                    (pause, retry) = (retry, (retry * 2).min(REMIND));
                }
            }
            Task::Draw => {
                laps = Laps::begin();
                let timestamp = match node.draw().await {
                    Ok(timestamp) => timestamp,
                    Err(error) => {
                        refused = Some(error);
                        tasks.extend(coordinator.on_cancel());
                        continue;
                    }
                };
                laps.lap(META, "draw");
                for shard in &written[1..] {
                    node.leader(*shard).date(id, timestamp);
                }
                tasks.extend(coordinator.on_drawn(timestamp));
            }
            Task::CommitOnePhase(shard, _) => {
                // Not asked for with more than one part; it would have been committed before it came here.
                tracing::error!(shard, "a commit over several shards became one of a single shard");
                break Answer::Aborted;
            }
            Task::Answer(answer) => {
                node.crash_point("decided").await;
                break answer;
            }
        }
    };
    if let Some(mut laps) = deciding {
        laps.lap(written[0], "decide");
    }
    drop((coordinating, guard));
    match answer {
        Answer::Committed(timestamp) => Ok(timestamp),
        Answer::Aborted => Err(refused.unwrap_or_else(TxnError::locks_lost)),
        Answer::Unknown => Err(TxnError::OutcomeUnknown),
    }
}

/// Whether any shard of a commit is led by another node by now, or by this one without a quorum.
fn may_miss_answers(node: &NodeInner, shards: &[ShardUse], written: &[ShardId]) -> bool {
    let mut all = shards.iter().map(|used| used.shard).chain(written.iter().copied());
    all.any(|shard| node.local_leader(shard).is_none_or(|leader| !leader.has_lease()))
}

/// The part whose shard decides. The meta group if it takes part, so that a registry change is applied, and its version
/// announced, when the client hears of the commit. Otherwise one that does not go with its node: the others would have to wait for
/// it. Of those the one where most wait: there the locks pass on when the decision is proposed, elsewhere when it is known.
/// Otherwise one that this node leads, which need not be sent a message. Otherwise the largest: its writes travel with the
/// decision and are logged once.
fn anchor_of(node: &Arc<NodeInner>, parts: &Parts) -> usize {
    let (map, waiters) = (node.placement.map(), |id| node.leader(id).waiter_count());
    let is_better = |index: &usize| {
        let (id, writes) = &parts[*index];
        let (is_kept, is_here) = (map.set_of(*id) != ShardSet::One, node.local_leader(*id).is_some());
        (*id == META, is_kept, waiters(*id), is_here, size(writes))
    };
    (0..parts.len())
        .max_by_key(is_better)
        .expect("there are at least two parts")
}

fn size(writes: &Writes) -> usize {
    writes
        .versions
        .iter()
        .map(|write| write.key.len() + write.version.len())
        .sum()
}
