//! Network: openraft's requests to one replica, over the [`Transport`].
//!
//! All requests are real: the defaults of openraft for `pre_vote` and `transfer_leader` grant, and do nothing (**C4**).
//! Appends are pipelined: the next is sent before the last is answered (**C6**). When an answered one was sent is what leases are
//! made of ([`crate::leadership`]).

use std::fs::File;
use std::future::Future;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt, stream};
use openraft::entry::RaftEntry;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::storage::Snapshot;
use openraft::{EmptyNode, OptionalSend};
use storage::Engine;
use tokio::time::Instant;

use crate::leadership::Shared;
use crate::log::codec;
use crate::machine::elsewhere;
use crate::snapshot::{SnapshotData, SnapshotFiles};
use crate::transport::{Request, Response, SnapshotPiece, Transport, TransportError};
use crate::types::{CommittedLeaderId, GroupId, NodeId, TypeConfig, Vote};

/// Appends to one replica that are sent and not yet answered, at most.
const APPENDS_IN_FLIGHT_MAX: usize = 16;

/// How long a replica may take for entries, beside a second for each megabyte of them. One that is slow is not sent them again,
/// which would make it slower; that it is gone, its connection says.
const APPEND_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the news that something is committed waits for entries to go with: by itself it costs as much as they do.
const COMMIT_PATIENCE: Duration = Duration::from_millis(5);
/// The same in a shard whose last entries followed each other within this time, so that more will probably come. A long scan of
/// a follower may wait that long.
const BUSY_COMMIT_PATIENCE: Duration = Duration::from_millis(30);

/// Bytes of a snapshot in one request.
const PIECE_BYTES: usize = 1 << 20;

/// How long the receiver may take for a piece, and for installing the whole.
const PIECE_TIMEOUT: Duration = Duration::from_secs(10);
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a transfer outlives a break, and how often the receiver is tried meanwhile. Its files take space here.
const BREAK_MAX: Duration = Duration::from_secs(60);
const BREAK_PAUSE: Duration = Duration::from_millis(250);

/// Counters of the campaigns of this node: because no leader was heard, and because the leader asked for it.
pub(crate) const ELECTIONS: &str = "cambium_elections_total";
pub(crate) const TRANSFERS: &str = "cambium_leader_transfers_total";

type RpcResult<T> = Result<T, RPCError<TypeConfig>>;
type Append = AppendEntriesRequest<TypeConfig>;

/// Makes the connections of one group's replica on this node.
#[derive(Clone)]
pub struct Network {
    node: NodeId,
    group: GroupId,
    engine: Arc<Engine>,
    transport: Arc<dyn Transport>,
    shared: Arc<Shared>,
    /// The newest term in which this replica has asked for votes.
    campaign_term: Arc<AtomicU64>,
}

impl Network {
    pub(crate) fn new(group: GroupId, engine: Arc<Engine>, transport: Arc<dyn Transport>, shared: Arc<Shared>) -> Self {
        Self {
            node: shared.node(),
            group,
            engine,
            transport,
            shared,
            campaign_term: Arc::default(),
        }
    }

    /// Counts a campaign of this replica, once however many voters are asked.
    fn count_campaign(&self, request: &VoteRequest<TypeConfig>) {
        let term = request.vote.leader_id().term;
        if self.campaign_term.fetch_max(term, Ordering::Relaxed) >= term {
            return;
        }
        // The first leader of a new group replaces nobody.
        let had_leader = request.last_log_id.is_some_and(|last| last.index > 0);
        if request.leadership_transfer {
            metrics::counter!(TRANSFERS).increment(1);
        } else if had_leader {
            metrics::counter!(ELECTIONS).increment(1);
            tracing::warn!(
                shard = self.group.0,
                term,
                "no leader is heard: this node stands for election"
            );
        }
    }
}

/// The way to one replica of a group.
pub struct Connection {
    network: Network,
    target: NodeId,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: NodeId, _node: &EmptyNode) -> Connection {
        crate::threads::isolate_this_group();
        Connection {
            network: self.clone(),
            target,
        }
    }
}

/// A future for one call, which owns what it needs so that several can be in flight.
async fn call(
    network: Network,
    target: NodeId,
    request: Request,
    kind: RPCTypes,
    timeout: Duration,
) -> RpcResult<Response> {
    let call = network.transport.call(target, network.group, request);
    match tokio::time::timeout(timeout, call).await {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(error @ TransportError::Unreachable(_))) => Err(Unreachable::new(&error).into()),
        Ok(Err(error @ TransportError::Failed(_))) => Err(NetworkError::new(&error).into()),
        Err(_) => Err(Timeout {
            action: kind,
            id: network.node,
            target,
            timeout,
        }
        .into()),
    }
}

fn unexpected<T>() -> RpcResult<T> {
    let error = TransportError::Failed("the answer is not to what was asked".into());
    Err(NetworkError::new(&error).into())
}

impl Connection {
    fn call(
        &self,
        request: Request,
        kind: RPCTypes,
        timeout: Duration,
    ) -> impl Future<Output = RpcResult<Response>> + use<> {
        call(self.network.clone(), self.target, request, kind, timeout)
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: Snapshot<CommittedLeaderId, NodeId, EmptyNode, SnapshotData>,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        // By chance, because no later process may choose it again either: the receiver keeps what it has of a transfer.
        let transfer: u64 = rand::random();
        let files = match snapshot.snapshot {
            SnapshotData::Received(files) => files,
            SnapshotData::Here(view) => {
                let (engine, group) = (self.network.engine.clone(), self.network.group);
                let export = move || SnapshotFiles::export(&engine, group, &view);
                let exported = elsewhere(export).await.map_err(|error| NetworkError::new(&error))?;
                exported.map_err(|error| NetworkError::new(&error))?
            }
        };
        let paths = files.files.clone();
        let size = |path: &PathBuf| path.metadata().map(|metadata| metadata.len());
        let total_bytes = from_files(move || paths.iter().map(size).sum::<io::Result<u64>>()).await?;
        for (number, path) in files.files.iter().enumerate() {
            let mut offset = 0;
            loop {
                let path = path.clone();
                let bytes = from_files(move || read_piece(&path, offset)).await?;
                if bytes.is_empty() {
                    break;
                }
                let length = bytes.len() as u64;
                self.send_piece(SnapshotPiece::Bytes {
                    transfer,
                    file: number as u32,
                    offset,
                    bytes,
                    total_bytes,
                })
                .await?;
                offset += length;
            }
        }
        let file_count = files.files.len() as u32;
        let install = SnapshotPiece::Install {
            transfer,
            file_count,
            vote,
            meta: snapshot.meta,
        };
        match self
            .call(Request::Snapshot(install), RPCTypes::InstallSnapshot, INSTALL_TIMEOUT)
            .await?
        {
            Response::Snapshot(response) => Ok(response),
            _ => Ok(unexpected()?),
        }
    }

    /// Sends a piece until it has arrived: after a break a transfer goes on where it was.
    async fn send_piece(&self, piece: SnapshotPiece) -> Result<(), StreamingError<TypeConfig>> {
        let given_up = Instant::now() + BREAK_MAX;
        loop {
            let request = Request::Snapshot(piece.clone());
            match self.call(request, RPCTypes::InstallSnapshot, PIECE_TIMEOUT).await {
                Ok(Response::SnapshotPiece) => return Ok(()),
                Ok(_) => return Ok(unexpected()?),
                Err(RPCError::Unreachable(_) | RPCError::Timeout(_)) if Instant::now() < given_up => {
                    tokio::time::sleep(BREAK_PAUSE).await;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// Reads files where that keeps nobody waiting.
async fn from_files<T: Send + 'static>(
    read: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, NetworkError<TypeConfig>> {
    let done = elsewhere(read).await.map_err(io::Error::other).flatten();
    done.map_err(|error| NetworkError::new(&error))
}

/// What goes with one request of a file, from a place on; nothing at its end.
fn read_piece(path: &Path, offset: u64) -> io::Result<Bytes> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    let mut bytes = Vec::with_capacity(PIECE_BYTES);
    file.take(PIECE_BYTES as u64).read_to_end(&mut bytes)?;
    Ok(bytes.into())
}

/// Leaves out news of commits that the next request brings too. The first request of a stream waits for nothing.
fn sparing<S>(input: S, busy_patience: Duration) -> impl Stream<Item = Append>
where
    S: Stream<Item = Append> + Unpin,
{
    // When entries were sent last, and how long news waits.
    let pace = (None::<Instant>, COMMIT_PATIENCE);
    let state = (input, pace, true);
    stream::unfold(
        state,
        move |(mut input, (mut sent, mut patience), is_first)| async move {
            let mut news = None::<(Append, Instant)>;
            loop {
                let next = match &news {
                    Some((_, until)) => tokio::time::timeout_at(*until, input.next()).await,
                    None => Ok(input.next().await),
                };
                match (next, news.take()) {
                    (Ok(Some(append)), before) if append.entries.is_empty() && !is_first => {
                        let until = before.map_or_else(|| Instant::now() + patience, |(_, until)| until);
                        news = Some((append, until));
                    }
                    (Ok(Some(append)), _) | (Ok(None) | Err(_), Some((append, _))) => {
                        if !append.entries.is_empty() {
                            let is_busy = sent.is_some_and(|sent| sent.elapsed() < busy_patience);
                            patience = if is_busy { busy_patience } else { COMMIT_PATIENCE };
                            sent = Some(Instant::now());
                        }
                        return Some((append, (input, (sent, patience), false)));
                    }
                    (Ok(None) | Err(_), None) => return None,
                }
            }
        },
    )
}

/// A heartbeat. openraft gives it up after a moment, and takes no more commands from a leader whose heartbeats it has given up for
/// a lease's time; where entries wait for a busy disk, answers take longer than that. So the call goes on, its answer counts
/// whenever it comes, and openraft is told that the replica is there as long as it was lately. Leases and reads of
/// ours are not made of this.
async fn beat(
    call: impl Future<Output = RpcResult<Response>> + Send + 'static,
    patience: Duration,
    shared: Arc<Shared>,
    (target, term): (NodeId, u64),
) -> RpcResult<Response> {
    let mut called = tokio::spawn(call);
    if let Ok(answer) = tokio::time::timeout(patience, &mut called).await {
        return answer.unwrap_or_else(|error| Err(NetworkError::new(&error).into()));
    }
    match shared.has_heard(target, term) {
        true => Ok(Response::Append(AppendEntriesResponse::Success)),
        false => called
            .await
            .unwrap_or_else(|error| Err(NetworkError::new(&error).into())),
    }
}

/// Answers of appends in order; ends after the first that was not a full success, because what was sent behind it is void.
async fn append_result(
    call: impl Future<Output = RpcResult<Response>>,
    previous: Option<crate::types::LogId>,
    last: Option<crate::types::LogId>,
) -> (RpcResult<StreamAppendResult<TypeConfig>>, bool) {
    match call.await {
        Ok(Response::Append(response)) => {
            let is_full = match &response {
                AppendEntriesResponse::Success => true,
                AppendEntriesResponse::PartialSuccess(upto) => *upto == last,
                AppendEntriesResponse::Conflict | AppendEntriesResponse::HigherVote(_) => false,
            };
            (Ok(response.into_stream_result(previous, last)), is_full)
        }
        Ok(_) => (unexpected(), false),
        Err(error) => (Err(error), false),
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<TypeConfig>> {
        match self
            .call(Request::Append(request), RPCTypes::AppendEntries, option.soft_ttl())
            .await?
        {
            Response::Append(response) => Ok(response),
            _ => unexpected(),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, RpcResult<BoxStream<'s, RpcResult<StreamAppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let network = self.network.clone();
        let target = self.target;
        let mut is_first = true;
        // DDL waits until every node has applied it.
        let busy_patience = match network.group.0 == 0 {
            true => COMMIT_PATIENCE,
            false => BUSY_COMMIT_PATIENCE,
        };
        // The futures are first polled in order, which is when a transport takes their place in line.
        let calls = sparing(input, busy_patience).map(move |request| {
            // openraft sends heartbeats through streams of their own. Behind entries of the same stream nothing may overtake them:
            // a replica that has not got them yet would contradict what it answers next, which openraft does not forgive.
            let is_heartbeat = std::mem::take(&mut is_first) && request.entries.is_empty();
            let previous = request.prev_log_id;
            let last = request.entries.last().map(RaftEntry::log_id).or(previous);
            let term = request.vote.leader_id().term;
            let bytes: usize = request.entries.iter().map(codec::size_of_command).sum();
            let request = match is_heartbeat {
                true => Request::Heartbeat(request),
                false => Request::Append(request),
            };
            let (shared, sent) = (network.shared.clone(), Instant::now());
            let call = call(
                network.clone(),
                target,
                request,
                RPCTypes::AppendEntries,
                APPEND_TIMEOUT + Duration::from_micros(bytes as u64),
            );
            let call = call.inspect(move |answer| match answer {
                Ok(Response::Append(AppendEntriesResponse::HigherVote(_))) | Err(_) => {}
                Ok(_) => shared.set_heard(target, term, sent),
            });
            let call = match is_heartbeat {
                true => beat(call, option.soft_ttl(), network.shared.clone(), (target, term)).left_future(),
                false => call.right_future(),
            };
            append_result(call, previous, last)
        });
        let results = calls
            .buffered(APPENDS_IN_FLIGHT_MAX)
            .scan(false, |is_over, (result, is_full)| {
                let item = if *is_over { None } else { Some(result) };
                *is_over = !is_full;
                futures::future::ready(item)
            });
        let results: BoxStream<'s, _> = results.boxed();
        async move { Ok(results) }.boxed()
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        self.network.count_campaign(&request);
        // All the time there is: the voter syncs its log before it answers.
        match self
            .call(Request::Vote(request), RPCTypes::Vote, option.hard_ttl())
            .await?
        {
            Response::Vote(response) => Ok(response),
            _ => unexpected(),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        match self
            .call(Request::PreVote(request), RPCTypes::Vote, option.soft_ttl())
            .await?
        {
            Response::Vote(response) => Ok(response),
            _ => unexpected(),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<CommittedLeaderId, NodeId, EmptyNode, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            result = self.send_snapshot(vote, snapshot) => result,
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<TypeConfig>> {
        match self
            .call(
                Request::TransferLeader(request),
                RPCTypes::TransferLeader,
                option.soft_ttl(),
            )
            .await?
        {
            Response::TransferLeader(response) => Ok(response),
            _ => unexpected(),
        }
    }
}
