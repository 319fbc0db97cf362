//! Groups: the Raft groups of a node, over one engine, one log writer and one transport.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use openraft::raft::AppendEntriesResponse;
use openraft::type_config::TypeConfigExt;
use openraft::{Config, SnapshotPolicy};
use parking_lot::RwLock;
use storage::{Engine, EngineError};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::ConsensusError;
use crate::group::{Group, GroupRaft};
use crate::leadership::Shared;
use crate::log::{GroupLog, LogStore, LogWriter};
use crate::machine::{Machine, StateMachine, elsewhere};
use crate::network::{ELECTIONS, Network, TRANSFERS};
use crate::snapshot::SnapshotData;
use crate::threads::{self, Placement};
use crate::transport::{Request, Response, Service, ServiceId, SnapshotPiece, Transport, TransportError};
use crate::types::{Copied, GroupId, NodeId, TypeConfig};

/// Key in the engine's local metadata of the node's number.
const NODE_KEY: &[u8] = b"node";

/// How few entries a new replica may lack for [`Group::add_learner`] to return.
const LACKING_MAX: u64 = 64;

/// Batches of committed entries that may wait to be applied. When they are so many, openraft's core waits too, and sends no
/// heartbeats. A batch is a few words, and the queue takes memory only as it fills.
const UNAPPLIED_BATCHES_MAX: u64 = 1 << 24;

/// Called once when storage fails: the node should stop.
pub type FatalHandler = Arc<dyn Fn(ConsensusError) + Send + Sync>;

/// How the groups of a node run.
#[derive(Clone)]
pub struct GroupsOptions {
    /// This node. Written into the data directory on first start; another number is refused later.
    pub node: NodeId,
    /// Time between heartbeats.
    pub heartbeat: Duration,
    /// Least time without a heartbeat after which a follower looks for a new leader.
    pub election_min: Duration,
    /// Greatest such time; also the length of openraft's leader lease.
    pub election_max: Duration,
    /// The least `election_max` that another node may have, where nodes can differ.
    pub peer_election_max: Option<Duration>,
    /// Bytes of log of a group after which a snapshot is taken; they stay until the next one is.
    pub snapshot_bytes: usize,
    /// Told when storage fails.
    pub on_fatal: FatalHandler,
    /// Says which messages and records may be used.
    pub version: Arc<crate::ClusterVersion>,
}

impl Default for GroupsOptions {
    fn default() -> Self {
        Self {
            node: 1,
            heartbeat: Duration::from_millis(150),
            election_min: Duration::from_millis(400),
            election_max: Duration::from_millis(800),
            peer_election_max: None,
            snapshot_bytes: 64 << 20,
            on_fatal: Arc::new(|error| tracing::error!(%error, "storage failed")),
            version: crate::ClusterVersion::newest(),
        }
    }
}

impl GroupsOptions {
    /// How long every voter refuses votes after it has answered this node: what a lease is cut from (C4).
    pub(crate) fn lease(&self) -> Duration {
        self.election_max.min(self.peer_election_max.unwrap_or(Duration::MAX))
    }
}

/// Who is in a group that does not exist yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Members {
    /// This node alone votes; it is initialised on first start.
    Alone,
    /// These nodes vote; every one of them may say so on first start.
    Voters(BTreeSet<NodeId>),
    /// Others decide: this node waits to be added.
    Unknown,
}

/// A group that is open here.
struct Open {
    group: Arc<Group>,
    placement: Arc<Placement>,
    /// Held by an append until it has its place in openraft's queue, so that none overtakes one that waits for storage (C6).
    append_order: tokio::sync::Mutex<()>,
}

/// The Raft groups of a node.
pub struct Groups {
    engine: Arc<Engine>,
    writer: Arc<LogWriter>,
    transport: Arc<dyn Transport>,
    options: GroupsOptions,
    groups: RwLock<HashMap<GroupId, Arc<Open>>>,
    /// The session threads, where services answer.
    sessions: Option<Handle>,
    /// Who answers other nodes' questions that are not about a group.
    services: RwLock<HashMap<ServiceId, Arc<dyn Service>>>,
}

impl Groups {
    /// Starts a node's log writer. Groups are opened one by one.
    ///
    /// # Errors
    /// The directory belongs to another node, or cannot be written.
    pub fn open(
        engine: Arc<Engine>,
        transport: Arc<dyn Transport>,
        options: GroupsOptions,
    ) -> Result<Arc<Groups>, ConsensusError> {
        match engine.local_get(NODE_KEY)? {
            None => engine.local_put(NODE_KEY, &options.node.to_be_bytes())?,
            Some(bytes) if bytes == options.node.to_be_bytes() => {}
            Some(_) => {
                let text = format!("the data directory belongs to another node than {}", options.node);
                return Err(ConsensusError::Configuration(text));
            }
        }
        let on_fatal = options.on_fatal.clone();
        let on_log_fatal: crate::log::writer::FatalHandler = Arc::new(move |error| on_fatal(error.into()));
        let writer = LogWriter::start(engine.clone(), on_log_fatal)?;
        let groups = RwLock::new(HashMap::new());
        for counter in [ELECTIONS, TRANSFERS] {
            metrics::counter!(counter).increment(0);
        }
        Ok(Arc::new(Groups {
            engine,
            writer,
            transport,
            options,
            groups,
            sessions: Handle::try_current().ok(),
            services: RwLock::default(),
        }))
    }

    /// The number of the node a data directory belongs to; none while it is new.
    ///
    /// # Errors
    /// Local metadata cannot be read.
    pub fn recorded_node(engine: &Engine) -> Result<Option<NodeId>, ConsensusError> {
        let bytes = engine.local_get(NODE_KEY)?;
        let number = bytes.map(|bytes| <[u8; 8]>::try_from(bytes.as_slice()).map(NodeId::from_be_bytes));
        number
            .transpose()
            .map_err(|_| ConsensusError::Configuration("the node's number in local metadata is damaged".into()))
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.options.node
    }

    /// The cluster version.
    pub fn version(&self) -> &Arc<crate::ClusterVersion> {
        &self.options.version
    }

    /// The engine below.
    pub fn engine(&self) -> &Arc<Engine> {
        &self.engine
    }

    /// An open group.
    pub fn group(&self, id: GroupId) -> Option<Arc<Group>> {
        self.groups.read().get(&id).map(|open| open.group.clone())
    }

    /// The way to other nodes.
    pub fn transport(&self) -> &Arc<dyn Transport> {
        &self.transport
    }

    /// Makes a service answer from now on, until the node is shut down (it may own what owns these groups).
    pub fn serve(&self, id: ServiceId, service: Arc<dyn Service>) {
        self.services.write().insert(id, service);
    }

    /// Answers a question of a node to a service, which a [`Transport`] has received.
    ///
    /// # Errors
    /// The service does not answer here yet, or any more; or what it says.
    pub async fn answer(&self, from: NodeId, id: ServiceId, body: Bytes) -> Result<Bytes, TransportError> {
        let service = self.services.read().get(&id).cloned();
        let service = service.ok_or_else(|| TransportError::no_service(id))?;
        match &self.sessions {
            Some(sessions) if threads::is_raft_thread() && !service.is_nonblocking() => {
                let answered = threads::run_on(sessions, async move { service.answer(from, body).await }).await;
                answered.map_err(|error| TransportError::Unreachable(error.to_string()))?
            }
            Some(_) | None => service.answer(from, body).await,
        }
    }

    fn config(&self, may_elect: bool) -> Result<Arc<Config>, ConsensusError> {
        let config = Config {
            cluster_name: "cambium".into(),
            heartbeat_interval: self.options.heartbeat.as_millis() as u64,
            election_timeout_min: self.options.election_min.as_millis() as u64,
            election_timeout_max: self.options.election_max.as_millis() as u64,
            // C4: a restarted leader that led again in the same term would do so without its locks.
            enable_leader_restore: Some(false),
            enable_pre_vote: Some(true),
            enable_elect: may_elect,
            // C5: by bytes of log, which we count.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            replication_lag_threshold: LACKING_MAX,
            state_machine_channel_size: Some(UNAPPLIED_BATCHES_MAX),
            ..Config::default()
        };
        let config = config
            .validate()
            .map_err(|error| ConsensusError::Configuration(error.to_string()))?;
        Ok(Arc::new(config))
    }

    /// Opens a group: replays what its family lacks, and joins. With one voter it is led from here as soon as its first
    /// entry is applied, without waiting for an election timeout.
    ///
    /// # Errors
    /// Its log or family cannot be read.
    pub async fn open_group(
        &self,
        id: GroupId,
        machine: Arc<dyn Machine>,
        members: Members,
    ) -> Result<Arc<Group>, ConsensusError> {
        let node = self.options.node;
        let shared = Arc::new(Shared::new(node, self.options.lease()));
        let (alive, released) = mpsc::channel(1);
        let log = GroupLog::open(id, self.writer.clone(), self.options.snapshot_bytes)?;
        let state = StateMachine::open(id, self.engine.clone(), machine, shared.clone(), Some(alive.clone()))?;
        // C4: a vote that was saved may have been for a leader that counts on its lease.
        let refuse_votes_until = log.vote().map(|_| Instant::now() + self.options.election_max);
        let network = Network::new(id, self.engine.clone(), self.transport.clone(), shared.clone());
        let store = LogStore::new(log.clone(), Some(alive));
        let catch_up = crate::catch_up::load(&self.engine, id)?;
        let is_behind = log.ends().1.map_or(0, |last| last.index) < catch_up;
        let config = self.config(refuse_votes_until.is_none() && !is_behind)?;
        let placement = Placement::new();
        let raft: GroupRaft = match placement
            .scope(GroupRaft::new(node, config, network, store, state))
            .await
        {
            Ok(raft) => raft,
            Err(error) => return Err(open_error(&shared, error)),
        };
        initialize(&raft, node, &members).await?;
        let group = {
            // Its tasks open and close the lease.
            let _entered = threads::enter();
            Group::new(id, raft, shared, log, self.engine.clone(), refuse_votes_until, released)
        };
        *group.catch_up.lock() = catch_up;
        if group.voters() == BTreeSet::from([node]) && !group.is_catching_up() {
            // Nobody else can be elected: there is nothing to wait for.
            group.raft.runtime_config().elect(true);
            group
                .raft
                .trigger()
                .elect(false)
                .await
                .map_err(|_| ConsensusError::Stopped)?;
        } else if let Some(until) = refuse_votes_until {
            self.elect_after(&group, until);
        } else if is_behind {
            group.elect_when_caught_up(Instant::now());
        }
        self.watch_failure(&group);
        let open = Open {
            group: group.clone(),
            placement,
            append_order: tokio::sync::Mutex::default(),
        };
        self.groups.write().insert(id, Arc::new(open));
        Ok(group)
    }

    /// Lets a restarted voter look for a leader, which begins with its own vote, once it owes nobody a lease (C4). Nodes that were
    /// started together do so at different moments: who asks in the same one gets no votes.
    fn elect_after(&self, group: &Group, until: Instant) {
        let spread = self.options.election_max.saturating_sub(self.options.election_min);
        group.elect_when_caught_up(until + spread.mul_f64(rand::random()));
    }

    /// Tells the fatal handler if applying fails, or the group stops without having been asked to (openraft has panicked): the
    /// others would go on, and whoever needs this one would wait for ever. A failure of the log is told by its writer.
    fn watch_failure(&self, group: &Arc<Group>) {
        let (mut leadership, shared, id) = (group.leadership(), group.shared.clone(), group.id());
        let on_fatal = self.options.on_fatal.clone();
        group.own(tokio::spawn(async move {
            let stopped = leadership
                .wait_for(|now| now.role == crate::leadership::Role::Stopped)
                .await
                .is_ok();
            match shared.failure() {
                Some(error) if stopped => on_fatal(error.into()),
                None if stopped && !shared.is_closing() => {
                    tracing::error!(group = %id, "the group has stopped by itself: the node cannot go on without it");
                    on_fatal(ConsensusError::Stopped);
                }
                Some(_) | None => {}
            }
        }));
    }

    /// Answers a request of another node, which a [`Transport`] has received.
    ///
    /// # Errors
    /// The group is not open here, or has stopped.
    pub async fn handle(&self, id: GroupId, request: Request) -> Result<Response, TransportError> {
        let open = self.groups.read().get(&id).cloned();
        let open = open.ok_or_else(|| TransportError::Unreachable(format!("no group {id} here")))?;
        let group = &open.group;
        open.placement.isolate();
        let stopped = |error: &dyn std::fmt::Display| TransportError::Unreachable(error.to_string());
        if let Request::Append(append) | Request::Heartbeat(append) = &request
            && group.has_diverged_from(append)
        {
            let error = ConsensusError::Diverged(id.0);
            (self.options.on_fatal)(error.clone());
            return Err(stopped(&error));
        }
        match request {
            Request::Append(request) => {
                // Unconstrained: tokio's budget would make either step look as if it waited.
                let in_order = tokio::task::unconstrained(open.append_order.lock()).await;
                let begun = group.maybe_begin_catch_up(&request).await;
                begun.map_err(|error| stopped(&error))?;
                let mut append = std::pin::pin!(group.raft.append_entries(request));
                let at_once = tokio::task::unconstrained(append.as_mut()).now_or_never();
                drop(in_order);
                let response = match at_once {
                    Some(response) => response,
                    None => append.await,
                };
                Ok(Response::Append(response.map_err(|error| stopped(&error))?))
            }
            Request::Heartbeat(request) => {
                let (vote, arrived) = (request.vote, TypeConfig::now());
                let mut append = std::pin::pin!(group.raft.append_entries(request));
                // Polled once: it takes its place in openraft's queue.
                let at_once = append.as_mut().now_or_never();
                // openraft answers when all that came before is on the disk, which says nothing of who leads and may take as long as
                // a lease. What counts is that it has taken note.
                let has_noted = group.raft.with_raft_state(move |state| {
                    *state.vote_ref() == vote && state.vote_last_modified().is_some_and(|noted| noted >= arrived)
                });
                let response = match at_once {
                    Some(response) => response,
                    None => match (has_noted.await, append.as_mut().now_or_never()) {
                        (_, Some(response)) => response,
                        // Not at a shutdown: `append` may be joining openraft's core task, and must not be dropped then.
                        (Ok(true), None) if !group.shared.is_closing() => {
                            return Ok(Response::Append(AppendEntriesResponse::Success));
                        }
                        (_, None) => append.await,
                    },
                };
                Ok(Response::Append(response.map_err(|error| stopped(&error))?))
            }
            Request::Vote(request) => {
                if let Some(refusal) = group.refuse_vote(&request) {
                    return Ok(Response::Vote(refusal));
                }
                Ok(Response::Vote(
                    group.raft.vote(request).await.map_err(|error| stopped(&error))?,
                ))
            }
            Request::PreVote(request) => {
                if let Some(refusal) = group.refuse_vote(&request) {
                    return Ok(Response::Vote(refusal));
                }
                Ok(Response::Vote(
                    group.raft.pre_vote(request).await.map_err(|error| stopped(&error))?,
                ))
            }
            Request::TransferLeader(request) => {
                let response = group
                    .raft
                    .handle_transfer_leader(request)
                    .await
                    .map_err(|error| stopped(&error))?;
                Ok(Response::TransferLeader(response))
            }
            Request::Snapshot(piece) => group.receive(piece).await,
        }
    }

    /// Removes a replica from this node: stops it, and deletes its log and its family. To be called only when the group's
    /// members no longer include this node; a voter that forgot its vote could vote twice.
    ///
    /// # Errors
    /// Storage failed; calling it again finishes.
    pub async fn remove_group(&self, id: GroupId) -> Result<(), ConsensusError> {
        let open = self.groups.write().remove(&id);
        if let Some(open) = open {
            open.group.shutdown().await;
        }
        let (done, receiver) = oneshot::channel();
        // Through the writer: whatever it still has queued of the group comes first.
        self.writer
            .submit(crate::log::writer::Request::Forget { group: id, done })?;
        receiver.await.map_err(|_| ConsensusError::Stopped)??;
        let engine = self.engine.clone();
        let dropped = elsewhere(move || engine.drop_family(id.0)).await;
        Ok(dropped.map_err(|error| EngineError::Io(error.to_string()))??)
    }

    /// Blocks the thread until the log writer has nothing to do and everybody was called back. For simulations, whose clock
    /// stands still while a disk works.
    pub fn settle_log(&self) {
        self.writer.settle();
    }

    /// From now on only [`settle_log`](Self::settle_log) writes the log, on the thread that calls it: in a simulation everything is to
    /// come in the same order each time.
    pub fn write_log_in_settle(&self) {
        self.writer.write_in_settle();
    }

    /// Stops all groups and writes what is queued. Must be called before the node is dropped, or the groups run on. With `flush`, everything is made durable, so that the next start has
    /// nothing to replay.
    ///
    /// # Errors
    /// Flushing failed; the log is durable all the same.
    pub async fn shutdown(&self, flush: bool) -> Result<(), ConsensusError> {
        drop(std::mem::take(&mut *self.services.write()));
        let groups: Vec<Arc<Group>> = self
            .groups
            .write()
            .drain()
            .map(|(_, open)| open.group.clone())
            .collect();
        for group in &groups {
            group.shutdown().await;
        }
        if flush {
            let engine = self.engine.clone();
            let flushed = elsewhere(move || engine.flush_all()).await;
            flushed.map_err(|error| EngineError::Io(error.to_string()))??;
        }
        Ok(())
    }
}

fn open_error(shared: &Shared, error: openraft::errors::Fatal<TypeConfig>) -> ConsensusError {
    match shared.failure() {
        Some(error) => error.into(),
        None => EngineError::Io(error.to_string()).into(),
    }
}

/// Writes the first membership of a group that has none.
async fn initialize(raft: &GroupRaft, node: NodeId, members: &Members) -> Result<(), ConsensusError> {
    // Asked in any case: once it has answered, the members that the log names are known.
    let is_initialized = raft.is_initialized().await.map_err(|_| ConsensusError::Stopped)?;
    let voters = match members {
        Members::Alone => BTreeSet::from([node]),
        Members::Voters(voters) => voters.clone(),
        Members::Unknown => return Ok(()),
    };
    if is_initialized {
        return Ok(());
    }
    let nodes: std::collections::BTreeMap<NodeId, openraft::EmptyNode> = voters
        .into_iter()
        .map(|node| (node, openraft::EmptyNode::new()))
        .collect();
    match raft.initialize(nodes).await {
        Ok(()) => Ok(()),
        // Another voter was first, and its log has arrived meanwhile.
        Err(openraft::errors::RaftError::APIError(openraft::errors::InitializeError::NotAllowed(_))) => Ok(()),
        Err(error) => Err(ConsensusError::Membership(error.to_string())),
    }
}

impl Group {
    /// Names the first voters of a group that has none yet. Every one of them may do so, as often as they like; whoever
    /// `leads` looks for votes. Must not be called on a node that has been a member before: it may have forgotten its votes.
    ///
    /// # Errors
    /// The group has stopped, or this node is not among the voters.
    pub async fn found(&self, voters: BTreeSet<NodeId>, leads: bool) -> Result<(), ConsensusError> {
        initialize(&self.raft, self.shared.node(), &Members::Voters(voters)).await?;
        if leads && self.current_leadership().leader.is_none() {
            self.campaign().await?;
        }
        Ok(())
    }

    /// The refusal a restarted voter owes the leader it may have promised a lease (C4). A transfer is the leader's own wish.
    fn refuse_vote(
        &self,
        request: &openraft::raft::VoteRequest<TypeConfig>,
    ) -> Option<openraft::raft::VoteResponse<TypeConfig>> {
        if !self.owes_lease() || request.leadership_transfer {
            return None;
        }
        let vote = self.log.vote()?;
        // Refusing a vote of a node we voted for is harmless: it will ask again.
        tracing::debug!(group = %self.id(), candidate = request.vote.leader_id().voted_for, "vote refused after restart");
        Some(openraft::raft::VoteResponse::new(vote, self.log.ends().1, false))
    }

    /// Takes a piece of a snapshot, and installs it with the last.
    async fn receive(&self, piece: SnapshotPiece) -> Result<Response, TransportError> {
        let mut incoming = self.incoming.lock().await;
        match piece {
            SnapshotPiece::Bytes {
                transfer,
                file,
                offset,
                bytes,
                total_bytes,
            } => {
                let written = incoming.write(transfer, (file, offset), bytes).await;
                let bytes = incoming.received_bytes();
                *self.received.lock() = written.is_ok().then_some(Copied { bytes, total_bytes });
                written.map(|()| Response::SnapshotPiece)
            }
            SnapshotPiece::Install {
                transfer,
                file_count,
                vote,
                meta,
            } => {
                let files = incoming.finish(transfer, file_count).await?;
                let snapshot = openraft::Snapshot {
                    meta,
                    snapshot: SnapshotData::Received(files),
                };
                let installed = self.raft.install_full_snapshot(vote, snapshot).await;
                let response = installed.map_err(|error| TransportError::Unreachable(error.to_string()))?;
                Ok(Response::Snapshot(response))
            }
        }
    }
}
