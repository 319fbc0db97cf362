//! Server: answers what other nodes ask of the shards this node leads, and of the transactions it coordinates.
//!
//! Every question is answered by a task of its own, which is dropped when the asker has given up: a lock wait leaves the
//! queue then.

use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use consensus::{NodeId, Service, TransportError};
use futures::future::BoxFuture;
use storage::mvcc::Wanted;
use tokio::time::Instant;

use super::client::SERVICE;
use super::message::{
    Answer, Ask, Envelope, LockAsk, LockEntryWire, LookWire, NewestAsk, NewestWire, NodeAsk, PageAsk, ReplicaAsk,
    RowAsk, ShardAsk, WaitWire, own_from_wire, row_to_wire,
};
use super::orders::Begin;
use crate::commit::{Decision, Message, Reply};
use crate::coordinator::interrupt::Interrupt;
use crate::locks::{AbortReason, TxnId};
use crate::node::NodeInner;
use crate::replica::command::{Epoch, TransactionId, Writes};
use crate::replica::from_consensus;
use crate::replica::shard::Shard;
use crate::replica::shard::asker::Asker;
use crate::replica::shard::lock::Batch;
use crate::replica::shard::read::{Look, Question};
use crate::replica::shard::steps::Payload;
use crate::routing::placement::ShardId;
use crate::{Key, LockRequest, LockWait, TableId, TransactionOutcome, TxnError};

/// How long a message of a commit waits to take the shard's answer back.
const TAKE_ALONG: Duration = Duration::from_secs(2);

/// How long a commit that is on its way is waited for.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

/// The answering side of a node.
struct Server {
    node: Weak<NodeInner>,
}

/// Begins to answer other nodes, and to look after their transactions.
pub(crate) fn start(node: &Arc<NodeInner>) {
    node.remote.begin(node);
    let server = Server {
        node: Arc::downgrade(node),
    };
    node.groups.serve(SERVICE, Arc::new(server));
    super::watch::start(node);
}

#[async_trait]
impl Service for Server {
    async fn answer(&self, _from: NodeId, body: Bytes) -> Result<Bytes, TransportError> {
        let Some(node) = self.node.upgrade() else {
            return Err(TransportError::Unreachable("the node is shutting down".into()));
        };
        let failed = |error: TxnError| TransportError::Failed(error.to_string());
        let Envelope { attempt, ask } = Envelope::decode(&body).map_err(failed)?;
        answer(&node, attempt, ask).await.encode().map_err(failed)
    }
}

/// Answers a question. Boxed, because what is asked here may be what a question to another node comes back as.
pub(super) fn answer(node: &Arc<NodeInner>, attempt: u32, ask: Ask) -> BoxFuture<'_, Answer> {
    Box::pin(answer_either(node, attempt, ask))
}

async fn answer_either(node: &Arc<NodeInner>, attempt: u32, ask: Ask) -> Answer {
    match ask {
        Ask::Node(ask) => answer_for_node(node, ask).await.unwrap_or_else(Answer::Refused),
        Ask::Replica(id, ask) => answer_for_replica(node, id, *ask).await.unwrap_or_else(Answer::Refused),
        Ask::Shard(id, ask) => {
            let Some(shard) = node.local_leader(id) else {
                return Answer::NotLeader(node.leader_hint(id));
            };
            let mark = shard.transfer_mark();
            let is_commit = matches!(*ask, ShardAsk::CommitOnePhase { .. } | ShardAsk::Resolve { .. });
            let answer = answer_for_shard(node, &shard, attempt, *ask).await;
            node.crash_point("answer").await;
            match answer.unwrap_or_else(Answer::Refused) {
                // It cannot tell whether another one does.
                Answer::Refused(TxnError::NoLeader { shard }) if shard == id => Answer::NotLeader(None),
                // Nothing it said is worth anything (N3): the next leader is asked.
                Answer::Refused(error)
                    if (error.is_retryable() || error.is_unavailable())
                        && node.local_leader(id).is_none_or(|leader| leader.has_stopped()) =>
                {
                    Answer::NotLeader(node.leader_hint(id))
                }
                Answer::Refused(error) if !is_commit && shard.is_superseded(mark, &error) => {
                    Answer::NotLeader(node.leader_hint(id))
                }
                answer => answer,
            }
        }
    }
}

/// Answers from this node's replica, if that is known to have everything at the snapshot (O2); who leads does not matter.
async fn answer_for_replica(node: &NodeInner, id: ShardId, ask: ReplicaAsk) -> Result<Answer, TxnError> {
    let at = match &ask {
        ReplicaAsk::Row(ask) => ask.at,
        ReplicaAsk::Page(ask) => ask.at,
    };
    let Some(stored) = node.replica_at(id, at) else {
        return Ok(Answer::NotLeader(None));
    };
    match ask {
        ReplicaAsk::Row(ask) => {
            let own = own_from_wire(ask.own.as_ref())?;
            let wanted = Wanted {
                parts: ask.parts.as_ref(),
                own: &own,
            };
            let row = stored.read_row((ask.table, ask.planned, &ask.key), at, wanted)?;
            Ok(Answer::Row(row.as_ref().map(row_to_wire)))
        }
        ReplicaAsk::Page(ask) => {
            stored.check_version(ask.table, ask.planned)?;
            super::page::read(node, &stored, ask).await
        }
    }
}

async fn answer_for_shard(
    node: &Arc<NodeInner>,
    shard: &Arc<Shard>,
    attempt: u32,
    ask: ShardAsk,
) -> Result<Answer, TxnError> {
    let orders = &node.remote.orders;
    Ok(match ask {
        ShardAsk::Lock(ask) => return lock(node, shard, attempt, ask).await,
        ShardAsk::RollBack {
            transaction,
            order,
            step,
        } => match orders.begin((shard.id, transaction), order, attempt).await {
            Begin::Late | Begin::Answered(_) => Answer::Done,
            Begin::Run { run, .. } => {
                shard.roll_back_locks(transaction, step);
                // A lock that waits to be asked for again would be asked for anew.
                run.answer(Answer::Done)
            }
        },
        ShardAsk::Release { transaction } => {
            shard.release_for_good(transaction);
            orders.forget((shard.id, transaction));
            Answer::Done
        }
        ShardAsk::Row(ask) => row(shard, ask).await?,
        ShardAsk::Newest(ask) => Answer::Newest(newest(shard, ask).await?),
        ShardAsk::Entries {
            held,
            table,
            index,
            value,
        } => {
            let read = |shard: &Shard| shard.newest_entries(held, (table, index), &value);
            let (rows, (epoch, dependency)) = shard.surely(read).await?;
            Answer::Entries {
                rows,
                epoch,
                dependency,
            }
        }
        ShardAsk::Page(ask) => page(node, shard, ask).await?,
        ShardAsk::Reach(owner, reach) => {
            let interrupt = Interrupt::default();
            let asker = Asker {
                owner,
                interrupt: &interrupt,
            };
            shard.reach(asker, &reach).await?;
            // Not that of applied entries: this task may have been woken before it is moved.
            Answer::Reached(shard.group.readable_index().map_err(from_consensus)?)
        }
        ShardAsk::WaitApplied { epoch, sequence } => done(shard.wait_applied(epoch, sequence).await)?,
        ShardAsk::Confirm { transaction, epoch } => done(shard.confirm(transaction, epoch).await)?,
        ShardAsk::Stage {
            transaction,
            started_ms,
            part,
            epoch,
            versions,
        } => {
            shard.await_lease().await;
            let staged = shard.stage((transaction, started_ms, part), epoch, versions)?;
            done(staged.applied().await)?
        }
        ShardAsk::Unstage { transaction } => {
            shard.unstage(transaction);
            Answer::Done
        }
        ShardAsk::CommitOnePhase {
            transaction,
            epoch,
            writes,
        } => commit_one_phase(node, shard, transaction, epoch, writes).await?,
        ShardAsk::Resolve { transaction } => resolve(shard, transaction).await?,
        ShardAsk::Deliver { message, writes, epoch } => deliver(node, shard, message, Payload { writes, epoch }).await,
        ShardAsk::Outcome { transaction } => {
            let (outcome, horizon_ms) = shard.last_outcome(transaction).await?;
            Answer::Outcome {
                outcome: outcome.map(Into::into),
                horizon_ms,
            }
        }
        ShardAsk::Sequence { sequence } => Answer::Sequence(node.sequence_here(shard, sequence)?),
        ShardAsk::MoveSequence {
            sequence,
            expected,
            state,
        } => {
            let advance = move |current: Option<Vec<u8>>| match current == expected {
                true => Ok(state.clone()),
                // Somebody else was first: it is read again.
                false => Err(TxnError::serialization("the sequence has moved on")),
            };
            done(node.move_sequence_here(shard, sequence, &advance).await.map(drop))?
        }
        ShardAsk::Draw { count } => Answer::Drawn(node.timestamps.draw_here(node, shard, count).await?),
        ShardAsk::Registry { everywhere } => Answer::Registry(node.registry_here(shard, everywhere).await?),
        ShardAsk::Learn(news) => Answer::Learned(crate::node::paths::Paths::learn_here(node, news).await?),
        ShardAsk::Overtake { waiter, passed } => {
            let mut core = shard.core();
            let (_, wakeups) = shard.with_table(&mut core, |table, values| table.overtake(waiter, passed, values));
            drop(core);
            wakeups.wake(&node.live);
            Answer::Done
        }
        ShardAsk::EndWait {
            transaction,
            ticket,
            cycle,
        } => {
            shard.end_wait(transaction, ticket, AbortReason::Deadlock(cycle));
            Answer::Done
        }
        ShardAsk::Lead => done(shard.confirm_lease().await)?,
        ShardAsk::Backup(request) => Answer::Backup(crate::backup::page::answer(node, shard, request).await?),
    })
}

fn done(result: Result<(), TxnError>) -> Result<Answer, TxnError> {
    result.map(|()| Answer::Done)
}

async fn lock(node: &Arc<NodeInner>, shard: &Arc<Shard>, attempt: u32, ask: LockAsk) -> Result<Answer, TxnError> {
    let LockAsk {
        owner,
        epoch,
        step,
        requests,
        written,
        wait,
        is_first,
        planned,
        then,
    } = ask;
    let (received, mark) = (Instant::now(), shard.transfer_mark());
    // A leader that has just handed over may still be asked. Who holds nothing here loses nothing by asking the next one.
    if epoch.is_none() && shard.confirm_lease().await.is_err_and(|error| error.is_retryable()) {
        return Ok(Answer::NotLeader(None));
    }
    let transaction = owner.txn.0;
    let requests: Vec<LockRequest> = requests
        .into_iter()
        .map(super::message::LockWire::into_request)
        .collect::<Result<_, _>>()?;
    let (run, again) = match node.remote.orders.begin((shard.id, transaction), step, attempt).await {
        Begin::Late => return Ok(Answer::Late),
        Begin::Answered(answer) => return Ok(answer),
        Begin::Run { run, again } => (run, again),
    };
    if again {
        // It may have been granted, and the answer lost.
        shard.roll_back_locks(transaction, step.saturating_sub(1));
    }
    let (wait, deadline) = match wait {
        WaitWire::Wait(timeout_ms) => {
            let timeout = timeout_ms.map(Duration::from_millis);
            (
                LockWait::Wait(timeout),
                timeout.and_then(|timeout| received.checked_add(timeout)),
            )
        }
        WaitWire::NoWait => (LockWait::NoWait, None),
        WaitWire::Skip => (LockWait::Skip, None),
    };
    let has_written = |table: TableId, key: &Key| {
        let names = |at: &u32| match requests.get(*at as usize).map(|request| &request.name) {
            Some(crate::LockName::Row {
                table: of, key: row, ..
            }) => *of == table && row == key,
            Some(_) | None => false,
        };
        Ok(written.iter().any(names))
    };
    let batch = Batch {
        requests: &requests,
        step,
        wait,
        is_first,
        deadline,
        has_written: &has_written,
        planned: &planned,
    };
    let interrupt = run.interrupt.clone();
    let asker = Asker {
        owner,
        interrupt: &interrupt,
    };
    let is_new_here = epoch.is_none();
    let entered = shard.enter(asker, is_first, deadline).await;
    let epoch = epoch.unwrap_or_else(|| entered.clone().unwrap_or_else(|_| shard.core().epoch));
    let (granted, seen) = match entered {
        Ok(_) => shard.lock(asker, epoch, batch).await,
        Err(error) => (Err(error), 0),
    };
    if is_new_here && granted.as_ref().is_err_and(|error| shard.is_superseded(mark, error)) {
        // Not remembered as the answer: this node may lead on, and be asked again.
        return Ok(Answer::NotLeader(node.leader_hint(shard.id)));
    }
    if granted == Err(TxnError::Cancelled) {
        // Stopped for a repetition or for something later; dropping the run says so.
        return Ok(Answer::Late);
    }
    let has_all = granted == Ok(true);
    let answer = run.answer(Answer::Locked {
        epoch,
        granted,
        seen,
        newest: None,
    });
    let Some(ask) = then.filter(|_| has_all) else {
        return Ok(answer);
    };
    // Not remembered with the answer: whoever has to ask again for that reads by itself. So does who is refused here.
    let read = newest(
        shard,
        NewestAsk {
            epoch: Some(epoch),
            ..ask
        },
    )
    .await;
    Ok(Answer::Locked {
        epoch,
        granted: Ok(true),
        seen,
        newest: read.ok().map(Box::new),
    })
}

async fn row(shard: &Arc<Shard>, ask: RowAsk) -> Result<Answer, TxnError> {
    let own = own_from_wire(ask.own.as_ref())?;
    let interrupt = Interrupt::default();
    let asker = Asker {
        owner: ask.owner,
        interrupt: &interrupt,
    };
    let wanted = Wanted {
        parts: ask.parts.as_ref(),
        own: &own,
    };
    let row = shard
        .read_row(asker, (ask.table, ask.planned, &ask.key), ask.at, wanted)
        .await?;
    Ok(Answer::Row(row.as_ref().map(row_to_wire)))
}

async fn newest(shard: &Arc<Shard>, ask: NewestAsk) -> Result<NewestWire, TxnError> {
    let own = own_from_wire(ask.own.as_ref())?;
    let look = match &ask.look {
        LookWire::Whole => Look::Whole,
        LookWire::Existence => Look::Existence,
        LookWire::Paths { read, added } => Look::Paths { read, added },
    };
    let question = Question {
        table: ask.table,
        key: &ask.key,
        wanted: Wanted {
            parts: ask.parts.as_ref(),
            own: &own,
        },
        look,
        epoch: ask.epoch,
        since: ask.since,
    };
    Ok(shard.surely(|shard| shard.newest(question)).await?.into())
}

async fn page(node: &NodeInner, shard: &Arc<Shard>, ask: PageAsk) -> Result<Answer, TxnError> {
    let interrupt = Interrupt::default();
    let asker = Asker {
        owner: ask.owner,
        interrupt: &interrupt,
    };
    let range: (&[u8], &[u8]) = (&ask.from, &ask.to);
    // Each page: another leader may answer the next one, and does not know what this one has waited for.
    shard
        .wait_to_scan(asker, (ask.table, ask.planned), ask.index, range, ask.at)
        .await?;
    super::page::read(node, shard, ask).await
}

/// Commits in one phase. A task of its own: once it is proposed it runs to its end, whether or not the asker waits.
async fn commit_one_phase(
    node: &Arc<NodeInner>,
    shard: &Arc<Shard>,
    transaction: TransactionId,
    epoch: Option<Epoch>,
    writes: Writes,
) -> Result<Answer, TxnError> {
    let (node, shard) = (node.clone(), shard.clone());
    let commit = tokio::spawn(async move {
        let who = (transaction, epoch);
        let committed = match shard.commit_one_phase(&node, who, writes, || Ok(())).await {
            Ok(proposed) => proposed.awaited.applied().await.map(|()| proposed.timestamp),
            Err(error) => Err(error),
        };
        shard.release_for_good(transaction);
        node.remote.orders.forget((shard.id, transaction));
        committed
    });
    match commit.await {
        Ok(committed) => committed.map(Answer::Committed),
        Err(_) => Err(TxnError::OutcomeUnknown),
    }
}

/// What became of a commit in one phase, whoever led when it was asked for. Whatever of it still comes is refused.
async fn resolve(shard: &Arc<Shard>, transaction: TransactionId) -> Result<Answer, TxnError> {
    shard.end_for_good(transaction);
    let signal = shard.core().pending.wait_for(transaction);
    if let Some(signal) = signal
        && tokio::time::timeout(RESOLVE_TIMEOUT, signal).await.is_err()
    {
        return Err(TxnError::OutcomeUnknown);
    }
    shard.release_for_good(transaction);
    match shard.last_outcome(transaction).await?.0 {
        Some(TransactionOutcome::Committed) => Ok(Answer::Committed(shard.timestamps.newest())),
        Some(TransactionOutcome::Aborted) | None => Err(TxnError::locks_lost()),
        Some(TransactionOutcome::InProgress) => Err(TxnError::OutcomeUnknown),
    }
}

/// Takes a message of a commit, and its answer back if it comes soon.
async fn deliver(node: &Arc<NodeInner>, shard: &Arc<Shard>, message: Message, payload: Payload) -> Answer {
    let txn = message.attempt().txn;
    if let Message::Finish(..) = &message {
        return finish(node, shard, message).await;
    }
    let wants_reply = match &message {
        Message::Prepare(..)
        | Message::Mark(..)
        | Message::Confirm(..)
        | Message::Decide(..)
        | Message::Conclude(_, Decision::Abort, _) => node.remote.is_elsewhere(txn.0),
        Message::Finish(..)
        | Message::Ask(..)
        | Message::Acknowledge(..)
        | Message::Release(..)
        | Message::Conclude(_, Decision::Commit(_), _)
        | Message::Poll(..)
        | Message::Polled(..) => false,
    };
    if !wants_reply {
        let refused = shard.deliver(message, payload).err();
        return Answer::Delivered {
            replies: Vec::new(),
            refused,
        };
    }
    if !matches!(message, Message::Decide(..) | Message::Conclude(..)) {
        // Without a lease the vote would be no. A decision that is refused is sent again.
        shard.await_lease().await;
    }
    let (_slot, mut replies) = node.remote.take_along(txn);
    let refused = shard.deliver(message, payload).err();
    let mut taken: Vec<Reply> = Vec::new();
    if let Ok(Some(reply)) = tokio::time::timeout(TAKE_ALONG, replies.recv()).await {
        taken.push(reply);
    }
    replies.close();
    while let Ok(reply) = replies.try_recv() {
        taken.push(reply);
    }
    Answer::Delivered {
        replies: taken,
        refused,
    }
}

/// Takes a decision, and its acknowledgement back if it comes soon.
async fn finish(node: &Arc<NodeInner>, shard: &Arc<Shard>, message: Message) -> Answer {
    let acknowledged = node.remote.take_acknowledgement(message.attempt().txn, shard.id);
    let refused = shard.deliver(message, Payload::default()).err();
    if refused.is_none() && matches!(tokio::time::timeout(TAKE_ALONG, acknowledged).await, Ok(Ok(()))) {
        return Answer::Finished;
    }
    Answer::Delivered {
        replies: Vec::new(),
        refused,
    }
}

async fn answer_for_node(node: &Arc<NodeInner>, ask: NodeAsk) -> Result<Answer, TxnError> {
    Ok(match ask {
        NodeAsk::Reply(txn, reply) => {
            node.live.reply(txn, reply);
            Answer::Done
        }
        NodeAsk::Doom(id, error) => {
            if let Some(inner) = node.live.get(id) {
                inner.wound(error);
            }
            Answer::Done
        }
        NodeAsk::Alive(ids) => {
            let is_coming = |id: &TransactionId| node.live.is_coordinating(TxnId(*id));
            let is_gone = |id: &TransactionId| node.live.get(*id).is_none() && !is_coming(id);
            Answer::Alive {
                gone: ids.iter().copied().filter(is_gone).collect(),
                coming: ids.iter().copied().filter(is_coming).collect(),
                oldest_attempt_ms: node.live.oldest_attempt_ms(),
            }
        }
        NodeAsk::Edges => Answer::Edges(crate::node::detection::edges_here(node)),
        NodeAsk::Locks => {
            let wire = |entry: crate::node::LockEntry| LockEntryWire {
                session: entry.session,
                transaction: entry.transaction,
                shard: entry.shard,
                name: entry.name,
                mode: entry.mode,
                granted: entry.granted,
            };
            Answer::Locks(node.locks().into_iter().map(wire).collect())
        }
        NodeAsk::Closed(told) => {
            node.hear_closed(told);
            Answer::Done
        }
        NodeAsk::Bytes(range) => Answer::Bytes(node.led_bytes(range.as_ref())),
        NodeAsk::SettlePaths | NodeAsk::Checkpoint | NodeAsk::AwaitRegistry(_) => {
            super::everywhere::answer(node, ask).await?
        }
    })
}
