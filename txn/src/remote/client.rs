//! Client: asks leaders on other nodes.
//!
//! It asks whoever led last, follows what it is told, and tries again until [`PATIENCE`] is over. Everything may be sent
//! again: what may not be done twice is numbered, and a commit in one phase is not repeated but asked about. So a leader that
//! does not answer in time ([`answer_timeout`]) is treated like one that cannot be reached.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use consensus::{GroupId, Leadership, NodeId, ServiceId, TransportError};
use futures::FutureExt;
use futures::future::BoxFuture;
use storage::Row;
use storage::mvcc::{Chunk, Wanted};
use tokio::time::Instant;

use super::message::{
    Answer, Ask, Envelope, LockAsk, LockWire, NodeAsk, PageAsk, Reach, ReplicaAsk, RowAsk, ShardAsk, WaitWire,
    own_to_wire, row_from_wire,
};
use super::tell::is_once;
use crate::commit::Message;
use crate::locks::Owner;
use crate::node::NodeInner;
use crate::replica::command::{Epoch, Timestamp, TransactionId, Write, Writes};
use crate::replica::shard::asker::Asker;
use crate::replica::shard::lock::{Batch, sleep_until};
use crate::replica::shard::read::{Newest, Question};
use crate::replica::shard::steps::Payload;
use crate::replica::shard::stored::Stored;
use crate::routing::placement::{META, ShardId};
use crate::{IndexId, Key, LockWait, TableId, TransactionOutcome, TxnError};

/// The service that answers for shards and coordinators.
pub(crate) const SERVICE: ServiceId = ServiceId(20);

/// How long a leader is looked for: elections are over by then, or there is no quorum.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);
/// How long a leader may take for what it does at once. It may have to find out first whether it still leads.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(6);
/// How long it may take for what is logged or looked for, or may be large: to be asked again would only make it slower.
const LARGE_TIMEOUT: Duration = Duration::from_secs(60);
/// Pause before a request is sent again, growing from the first to the second.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// How long a replica of this node may need to catch up before rows are fetched from the leader instead.
pub(crate) const LAG_MAX: Duration = Duration::from_millis(100);
/// How long a node is given to answer what never waits.
pub(super) const NODE_TIMEOUT: Duration = Duration::from_secs(3);

impl NodeInner {
    /// The other nodes, as far as this one knows: the meta group is on every node.
    pub(crate) fn peers(&self) -> Vec<NodeId> {
        let me = self.groups.node();
        let meta = self.groups.group(GroupId(u64::from(META)));
        let mut peers: Vec<NodeId> = meta.map_or_else(Vec::new, |meta| meta.membership().nodes().collect());
        peers.extend(self.remote.hints.read().values());
        peers.retain(|peer| *peer != me);
        peers.sort_unstable();
        peers.dedup();
        peers
    }

    /// Whom to ask for a shard's leader, the `tries`th time.
    fn whom(&self, shard: ShardId, tries: usize) -> Option<NodeId> {
        let hint = self.remote.hints.read().get(&shard).copied();
        if let Some(leader) = hint.or_else(|| self.leader_hint(shard)) {
            return Some(leader);
        }
        let peers = self.peers();
        (!peers.is_empty()).then(|| peers[tries % peers.len()])
    }

    /// Asks a shard's leader.
    ///
    /// # Errors
    /// [`TxnError::NoLeader`] when none is found in time; for what is asked only once, [`TxnError::OutcomeUnknown`] when no
    /// answer came.
    pub(crate) fn ask_shard(
        self: &Arc<Self>,
        shard: ShardId,
        ask: ShardAsk,
    ) -> BoxFuture<'_, Result<Answer, TxnError>> {
        self.ask_leader(shard, ask).boxed()
    }

    async fn ask_leader(self: &Arc<Self>, shard: ShardId, ask: ShardAsk) -> Result<Answer, TxnError> {
        let timeout = self.answer_timeout(&ask);
        let ask = Ask::Shard(shard, Box::new(ask));
        let mut began = Instant::now();
        let (mut pause, mut attempt, mut tries) = (PAUSE_MIN, 0, 0);
        while began.elapsed() < PATIENCE {
            let Some(target) = self.whom(shard, tries) else {
                pause = self.rest(shard, pause).await;
                tries += 1;
                continue;
            };
            let sent = Instant::now();
            let deadline = timeout.map(|timeout| sent + timeout);
            let asked = tokio::select! {
                biased;
                answer = self.ask_once(target, attempt, &ask) => answer,
                () = self.is_succeeded(shard, target) => Err(TransportError::Unreachable("another node leads by now".into())),
                () = sleep_until(deadline) => Err(TransportError::Unreachable("it does not answer in time".into())),
            };
            if timeout.is_none() && sent.elapsed() > PROMPT_TIMEOUT {
                // It has waited for other transactions, and not for a leader: the search for the next one begins only now.
                began = Instant::now();
            }
            match asked {
                Ok(Answer::NotLeader(leader)) => {
                    let is_news = leader.is_some_and(|leader| leader != target);
                    self.hint(shard, leader.filter(|_| is_news));
                    // A hint is followed at once, but two nodes may point at each other.
                    if is_news && tries < 2 {
                        tries += 1;
                        continue;
                    }
                }
                Ok(answer) => {
                    self.hint(shard, Some(target));
                    return Ok(answer);
                }
                Err(error) => {
                    tracing::debug!(shard, target, %error, "a leader does not answer");
                    self.hint(shard, None);
                    attempt += 1;
                    if is_once(&ask) {
                        return Err(TxnError::OutcomeUnknown);
                    }
                }
            }
            if self.is_stopping.load(std::sync::atomic::Ordering::Acquire) {
                return Err(TxnError::Unavailable);
            }
            tries += 1;
            pause = self.rest(shard, pause).await;
        }
        Err(TxnError::NoLeader { shard })
    }

    /// See [`answer_timeout`]; tests have less time.
    fn answer_timeout(&self, ask: &ShardAsk) -> Option<Duration> {
        #[cfg(test)]
        if let Some(timeout) = *self.remote.answer_timeout.lock() {
            return answer_timeout(ask).and(Some(timeout));
        }
        answer_timeout(ask)
    }

    /// Waits before a shard is asked again; the next pause. What its replica here hears of a leader ends the pause.
    async fn rest(&self, shard: ShardId, pause: Duration) -> Duration {
        let heard = async {
            let leadership = self.replicas.get(shard).map(|replica| replica.group.leadership());
            if let Some(mut leadership) = leadership
                && leadership.changed().await.is_ok()
            {
                return;
            }
            std::future::pending().await
        };
        match tokio::time::timeout(pause, heard).await {
            Ok(()) => PAUSE_MIN,
            Err(_) => (pause * 2).min(PAUSE_MAX),
        }
    }

    /// Waits until the shard's replica here hears of a newer leader than this one. A process that is stopped, or cut off, is
    /// silent for seconds before its connection counts as lost; by then others have long elected another leader.
    pub(crate) async fn is_succeeded(&self, shard: ShardId, leader: NodeId) {
        if let Some(replica) = self.replicas.get(shard) {
            let mut leadership = replica.group.leadership();
            // This replica may itself be behind whoever named the leader: only what it hears from now on counts.
            let term = leadership.borrow_and_update().term;
            let is_newer = |now: &Leadership| now.term > term && now.leader.is_some_and(|other| other != leader);
            if leadership.wait_for(is_newer).await.is_ok() {
                return;
            }
        }
        std::future::pending().await
    }

    fn hint(&self, shard: ShardId, leader: Option<NodeId>) {
        if self.remote.hints.read().get(&shard).copied() == leader {
            return;
        }
        let mut hints = self.remote.hints.write();
        match leader {
            Some(leader) => hints.insert(shard, leader),
            None => hints.remove(&shard),
        };
    }

    async fn ask_once(self: &Arc<Self>, target: NodeId, attempt: u32, ask: &Ask) -> Result<Answer, TransportError> {
        if target == self.groups.node() {
            // It leads since this was asked for.
            return Ok(super::server::answer(self, attempt, ask.clone()).await);
        }
        let body = Envelope::encode(attempt, ask).map_err(|error| TransportError::Failed(error.to_string()))?;
        let answer: Bytes = self.groups.transport().ask(target, SERVICE, body).await?;
        Answer::decode(&answer).map_err(|error| TransportError::Failed(error.to_string()))
    }

    /// Asks a node something it answers at once.
    ///
    /// # Errors
    /// [`TxnError::Unavailable`] if it does not.
    pub(crate) async fn ask_node(self: &Arc<Self>, target: NodeId, ask: NodeAsk) -> Result<Answer, TxnError> {
        self.ask_node_for(target, ask, NODE_TIMEOUT).await
    }

    /// As [`Self::ask_node`], for what takes another time.
    pub(crate) async fn ask_node_for(
        self: &Arc<Self>,
        target: NodeId,
        ask: NodeAsk,
        timeout: Duration,
    ) -> Result<Answer, TxnError> {
        let ask = Ask::Node(ask);
        match tokio::time::timeout(timeout, self.ask_once(target, 0, &ask)).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(_)) | Err(_) => Err(TxnError::Unavailable),
        }
    }
}

/// How long an answer is waited for; `None` where other transactions may be in the way, for as long as they take.
fn answer_timeout(ask: &ShardAsk) -> Option<Duration> {
    match ask {
        ShardAsk::Lock(LockAsk {
            wait: WaitWire::Wait(_),
            ..
        })
        | ShardAsk::Row(_)
        | ShardAsk::Page(_)
        | ShardAsk::Reach(..) => None,
        // Without waiting for locks it may still wait until the shard is split.
        ShardAsk::Lock(_)
        | ShardAsk::Newest(_)
        | ShardAsk::Entries { .. }
        | ShardAsk::WaitApplied { .. }
        | ShardAsk::Stage { .. }
        | ShardAsk::CommitOnePhase { .. }
        | ShardAsk::Resolve { .. }
        | ShardAsk::Deliver { .. }
        | ShardAsk::Outcome { .. }
        | ShardAsk::MoveSequence { .. }
        | ShardAsk::Backup(_)
        | ShardAsk::Learn(_) => Some(LARGE_TIMEOUT),
        ShardAsk::RollBack { .. }
        | ShardAsk::Release { .. }
        | ShardAsk::Confirm { .. }
        | ShardAsk::Unstage { .. }
        | ShardAsk::Sequence { .. }
        | ShardAsk::Draw { .. }
        | ShardAsk::Registry { .. }
        | ShardAsk::Overtake { .. }
        | ShardAsk::EndWait { .. }
        | ShardAsk::Lead => Some(PROMPT_TIMEOUT),
    }
}

/// A shard that another node leads, or nobody at the moment.
#[derive(Clone)]
pub(crate) struct RemoteShard {
    pub(crate) node: Arc<NodeInner>,
    pub(crate) id: ShardId,
    /// Whether any replica will do that has all there is at the snapshot asked for.
    may_be_nearer: bool,
}

/// What became of a batch of locks.
pub(crate) struct Locked {
    /// The epoch they are granted in.
    pub(crate) epoch: Epoch,
    /// As [`Shard::lock`](crate::replica::shard::Shard::lock) says.
    pub(crate) granted: Result<bool, TxnError>,
    /// Newest proposal an error rests on.
    pub(crate) seen: u64,
    /// The row that was to be read; it may be missing.
    pub(crate) newest: Option<Newest>,
}

/// Entries of an index value, and what they rest on.
pub(crate) type FoundEntries = (Vec<Key>, (Epoch, u64));

impl RemoteShard {
    /// A shard's leader, or whoever is it next.
    pub(crate) fn new(node: &Arc<NodeInner>, id: ShardId) -> RemoteShard {
        RemoteShard {
            node: node.clone(),
            id,
            may_be_nearer: false,
        }
    }

    /// For snapshots that are over: any replica will do that has all there is.
    pub(crate) fn or_nearer(self) -> RemoteShard {
        RemoteShard {
            may_be_nearer: true,
            ..self
        }
    }

    pub(super) async fn ask(&self, ask: ShardAsk) -> Result<Answer, TxnError> {
        self.node.ask_shard(self.id, ask).await
    }

    /// As [`Self::ask`], until the asker is interrupted.
    async fn ask_for(&self, asker: Asker<'_>, ask: ShardAsk) -> Result<Answer, TxnError> {
        tokio::select! {
            answer = self.ask(ask) => answer,
            error = asker.interrupt.interrupted() => Err(error),
        }
    }

    /// Asks for something at a snapshot: the leader, or whoever is nearer if that will do.
    async fn ask_at(&self, asker: Asker<'_>, at: Timestamp, ask: ReplicaAsk) -> Result<Answer, TxnError> {
        let near = match self.may_be_nearer {
            true => self.node.closed.near(self.id, at),
            false => Vec::new(),
        };
        for node in near {
            let ask = Ask::Replica(self.id, Box::new(ask.clone()));
            let answer = tokio::select! {
                answer = tokio::time::timeout(NODE_TIMEOUT, self.node.ask_once(node, 0, &ask)) => answer,
                error = asker.interrupt.interrupted() => return Err(error),
            };
            match answer {
                // It lags, or is gone.
                Ok(Ok(Answer::NotLeader(_)) | Err(_)) | Err(_) => {}
                Ok(Ok(answer)) => return Ok(answer),
            }
        }
        let ask = match ask {
            ReplicaAsk::Row(ask) => ShardAsk::Row(ask),
            ReplicaAsk::Page(ask) => ShardAsk::Page(ask),
        };
        self.ask_for(asker, ask).await
    }

    /// Takes a batch of locks, and then reads a row under them. The epoch is that of earlier locks there.
    pub(crate) async fn lock(
        &self,
        asker: Asker<'_>,
        epoch: Option<Epoch>,
        batch: Batch<'_>,
        then: Option<Question<'_>>,
    ) -> Result<Locked, TxnError> {
        let mut written = Vec::new();
        for (at, request) in batch.requests.iter().enumerate() {
            if let (Some(_), crate::LockName::Row { table, key, .. }) = (&request.add, &request.name)
                && (batch.has_written)(*table, key)?
            {
                written.push(at as u32);
            }
        }
        let left = |deadline: Instant| deadline.saturating_duration_since(Instant::now()).as_millis() as u64;
        let ask = ShardAsk::Lock(LockAsk {
            owner: asker.owner,
            epoch,
            step: batch.step,
            requests: batch.requests.iter().map(LockWire::from).collect(),
            written,
            wait: match batch.wait {
                LockWait::Wait(_) => WaitWire::Wait(batch.deadline.map(left)),
                LockWait::NoWait => WaitWire::NoWait,
                LockWait::Skip => WaitWire::Skip,
            },
            is_first: batch.is_first,
            planned: batch.planned.to_vec(),
            then: then.map(Into::into),
        });
        match self.ask_for(asker, ask).await? {
            Answer::Locked {
                epoch,
                granted,
                seen,
                newest,
            } => Ok(Locked {
                epoch,
                granted,
                seen,
                newest: newest.map(|newest| newest.into_newest()).transpose()?,
            }),
            other => Err(other.unexpected()),
        }
    }

    /// Gives back the locks taken after a step, unless it is too late for that.
    pub(crate) async fn roll_back_locks(&self, transaction: TransactionId, order: u64, step: u64) {
        let ask = ShardAsk::RollBack {
            transaction,
            order,
            step,
        };
        if let Err(error) = self.ask(ask).await {
            // They are held longer than they need be.
            tracing::debug!(shard = self.id, transaction, %error, "locks are not given back");
        }
    }

    /// Reads a row at a snapshot.
    pub(crate) async fn read_row(
        &self,
        asker: Asker<'_>,
        (table, planned, key): (TableId, Option<u64>, &Key),
        at: Timestamp,
        wanted: Wanted<'_>,
    ) -> Result<Option<Row>, TxnError> {
        let ask = ReplicaAsk::Row(RowAsk {
            owner: asker.owner,
            table,
            planned,
            key: key.clone(),
            at,
            parts: wanted.parts.cloned(),
            own: own_to_wire(wanted.own),
        });
        match self.ask_at(asker, at, ask).await? {
            Answer::Row(row) => row.as_ref().map(row_from_wire).transpose(),
            other => Err(other.unexpected()),
        }
    }

    /// The newest state of a row.
    pub(crate) async fn newest(&self, asker: Asker<'_>, question: Question<'_>) -> Result<Newest, TxnError> {
        match self.ask_for(asker, ShardAsk::Newest(question.into())).await? {
            Answer::Newest(newest) => newest.into_newest(),
            other => Err(other.unexpected()),
        }
    }

    /// Rows of an index value in the newest state.
    pub(crate) async fn newest_entries(
        &self,
        asker: Asker<'_>,
        held: Option<Epoch>,
        (table, index): (TableId, IndexId),
        value: &Key,
    ) -> Result<FoundEntries, TxnError> {
        let value = value.clone();
        let ask = ShardAsk::Entries {
            held,
            table,
            index,
            value,
        };
        match self.ask_for(asker, ask).await? {
            Answer::Entries {
                rows,
                epoch,
                dependency,
            } => Ok((rows, (epoch, dependency))),
            other => Err(other.unexpected()),
        }
    }

    /// The replica of this node, once it has applied what the leader says lies below a snapshot; `None` if that takes longer
    /// than `lag_max`.
    pub(crate) async fn stored_at(
        &self,
        asker: Asker<'_>,
        reach: Reach,
        lag_max: Duration,
    ) -> Result<Option<Stored>, TxnError> {
        let Some(replica) = self.node.replicas.get(self.id) else {
            return Ok(None);
        };
        let applied = match self.ask_for(asker, ShardAsk::Reach(asker.owner, reach)).await? {
            Answer::Reached(applied) => applied,
            other => return Err(other.unexpected()),
        };
        let has_applied = replica.group.wait_applied(applied, lag_max).await;
        Ok(has_applied.then(|| replica.stored()))
    }

    /// Rows of part of a range at a snapshot, and how many others failed the page's filter.
    pub(crate) async fn scan_rows(
        &self,
        asker: Asker<'_>,
        page: PageAsk,
    ) -> Result<(Chunk<(Key, Row)>, u64), TxnError> {
        match self.ask_at(asker, page.at, ReplicaAsk::Page(page)).await? {
            Answer::Rows { items, next, removed } => {
                let item = |(key, row): (Key, Bytes)| Ok((key, row_from_wire(&row)?));
                let items = items.into_iter().map(item).collect::<Result<_, TxnError>>()?;
                Ok((Chunk { items, next }, removed))
            }
            other => Err(other.unexpected()),
        }
    }

    /// Index entries of part of a range at a snapshot.
    pub(crate) async fn scan_entries(&self, asker: Asker<'_>, page: PageAsk) -> Result<Chunk<(Key, Key)>, TxnError> {
        match self.ask_at(asker, page.at, ReplicaAsk::Page(page)).await? {
            Answer::IndexEntries { items, next } => Ok(Chunk { items, next }),
            other => Err(other.unexpected()),
        }
    }

    /// Something that is only done or refused.
    async fn order(&self, ask: ShardAsk) -> Result<(), TxnError> {
        match self.ask(ask).await? {
            Answer::Done => Ok(()),
            other => Err(other.unexpected()),
        }
    }

    /// Waits until a proposal of an epoch is applied.
    pub(crate) async fn wait_applied(&self, epoch: Epoch, sequence: u64) -> Result<(), TxnError> {
        self.order(ShardAsk::WaitApplied { epoch, sequence }).await
    }

    /// Whether a transaction's locks have stood.
    pub(crate) async fn confirm(&self, transaction: TransactionId, epoch: Epoch) -> Result<(), TxnError> {
        self.order(ShardAsk::Confirm { transaction, epoch }).await
    }

    /// Stages part of a transaction's writes; on return they are applied.
    pub(crate) async fn stage(
        &self,
        (transaction, started_ms, part): (TransactionId, u64, u32),
        epoch: Option<Epoch>,
        versions: Vec<Write>,
    ) -> Result<(), TxnError> {
        let ask = ShardAsk::Stage {
            transaction,
            started_ms,
            part,
            epoch,
            versions,
        };
        self.order(ask).await
    }

    /// Commits what is all on this shard. If no answer comes, finds out.
    pub(crate) async fn commit_one_phase(
        &self,
        transaction: TransactionId,
        epoch: Option<Epoch>,
        writes: Writes,
    ) -> Result<Timestamp, TxnError> {
        let ask = ShardAsk::CommitOnePhase {
            transaction,
            epoch,
            writes,
        };
        match self.ask(ask).await {
            Ok(Answer::Committed(timestamp)) => Ok(timestamp),
            Ok(other) => Err(other.unexpected()),
            Err(error) => Err(error),
        }
    }

    /// What became of a commit in one phase.
    pub(crate) async fn resolve(&self, transaction: TransactionId) -> Result<Timestamp, TxnError> {
        match self.ask(ShardAsk::Resolve { transaction }).await {
            Ok(Answer::Committed(timestamp)) => Ok(timestamp),
            Ok(Answer::Refused(error)) => Err(error),
            Ok(_) | Err(_) => Err(TxnError::OutcomeUnknown),
        }
    }

    /// What the shard remembers of a transaction, and its horizon.
    pub(crate) async fn outcome(
        &self,
        transaction: TransactionId,
    ) -> Result<(Option<TransactionOutcome>, u64), TxnError> {
        match self.ask(ShardAsk::Outcome { transaction }).await? {
            Answer::Outcome { outcome, horizon_ms } => Ok((outcome.map(Into::into), horizon_ms)),
            other => Err(other.unexpected()),
        }
    }

    /// Makes paths known (meta group); the entry of its log by which they are. Repeating it changes nothing.
    pub(crate) async fn learn(&self, news: Vec<super::message::NewsWire>) -> Result<u64, TxnError> {
        match self.ask(ShardAsk::Learn(news)).await? {
            Answer::Learned(index) => Ok(index),
            other => Err(other.unexpected()),
        }
    }

    /// Sends a coordinator's message; what is answered at once, and why it was refused, reaches the coordinator.
    pub(crate) fn deliver(&self, message: Message, payload: Payload) {
        let shard = self.clone();
        tokio::spawn(async move {
            let txn = message.attempt().txn;
            let ask = ShardAsk::Deliver {
                message,
                writes: payload.writes,
                epoch: payload.epoch,
            };
            match shard.ask(ask).await {
                Ok(Answer::Delivered { replies, refused }) => {
                    let live = &shard.node.live;
                    refused.into_iter().for_each(|error| live.refused(txn, error));
                    replies.into_iter().for_each(|reply| live.reply(txn, reply));
                }
                // It was told that nothing is committed, and has let go.
                Ok(Answer::Finished) => {}
                // The coordinator reminds whoever does not answer.
                Ok(other) => tracing::warn!(shard = shard.id, ?other, "a message of a commit was not understood"),
                Err(error) => tracing::debug!(shard = shard.id, %error, "a message of a commit was lost"),
            }
        });
    }

    /// Gives back everything of a transaction.
    pub(crate) fn release(&self, transaction: TransactionId) {
        self.node.remote.release(self.id, transaction);
    }

    /// What was staged will not be committed.
    pub(crate) fn unstage(&self, transaction: TransactionId) {
        self.node.remote.unstage(self.id, transaction);
    }
}

/// What a scan wants of a shard, without the range.
pub(crate) fn page(owner: Owner, (table, planned): (TableId, Option<u64>), index: Option<IndexId>) -> PageAsk {
    PageAsk {
        owner,
        table,
        planned,
        index,
        from: Bytes::new(),
        to: Bytes::new(),
        is_reverse: false,
        at: 0,
        columns: None,
        filter: None,
        count_max: 0,
    }
}
