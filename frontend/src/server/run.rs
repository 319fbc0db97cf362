//! Run: a node from its first line to its last.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use planner::statement::Planner;
use planner::{Checked, SqlState};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;
use txn::network::lobby::{Lobby, Seat};
use txn::network::{self, Network, NetworkError};
use txn::{DeadlockPolicy, Node, NodeConfig};

use super::access::OFF;
use super::auto_analyze::AutoAnalyze;
use super::bounds::Bounds;
use super::http_port::HttpPort;
use super::initial_password::{InitialPassword, warn_if_locked_out};
use super::node_port::NodePort;
use super::options::{Auth, Check, Deadlock, Start, addresses};
use super::tls::Tls;
use super::{Authentication, Server, http, node_credentials, reload, repair};
use crate::connection;
use crate::session::Services;
use crate::session::admission::Admission;
use crate::session::registry::Registry;

/// How long sessions have to end at shutdown before the node closes under them.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a waiting transaction waits before other nodes are asked about deadlocks.
const DEADLOCK_TIMEOUT: Duration = Duration::from_millis(250);
/// How long a node goes on that has left its cluster.
const FAREWELL: Duration = Duration::from_secs(3);
/// How long clients wait for a node that starts, before they are told that it does.
const START_PATIENCE: Duration = Duration::from_secs(2);
/// How long a silent SQL client keeps its seat when others wait for one.
const SILENT_GRACE: Duration = Duration::from_secs(1);
/// Pause before a cluster that could not be read from is asked again.
const RETRY: Duration = Duration::from_millis(200);
/// How long old versions are kept in a directory that is being checked: longer than any has been there.
const FOR_EVER: Duration = Duration::from_secs(u32::MAX as u64);

/// Runs a node until it is told to stop.
///
/// # Errors
/// With a sentence for the operator when it cannot start.
pub async fn run(start: Start) -> Result<()> {
    super::memory::configure(start.memory);
    let mut stop = StopSignals::new()?;
    // A node of a cluster may wait for others for a long time.
    let running = tokio::select! {
        running = Running::start(&start) => running?,
        () = stop.wait() => return Ok(()),
    };
    announce(running.sql, &start);
    let node = running.services().planner.node.clone();
    tokio::select! {
        () = stop.wait() => {
            tracing::info!("shutting down");
            running.stop().await;
            Ok(())
        }
        () = dismissed(running.network.as_ref()) => {
            running.refuse_clients();
            tokio::select! {
                () = super::leaving::finish_transactions(running.services()) => {}
                () = stop.wait() => {}
            }
            running.end_sessions().await;
            // Whoever waits for that at this node's HTTP port still sees it.
            tokio::time::sleep(FAREWELL).await;
            running.stop().await;
            println!("The node was decommissioned and has stopped; {} can be deleted", start.data.display());
            Ok(())
        }
        error = repair::halted(running.network.as_ref()) => {
            running.end_sessions().await;
            node.hand_over().await;
            Err(error)
        }
        // Nothing is flushed: who has heard of a commit finds it in the log, and more cannot be promised.
        error = failed(&node) => Err(repair::or_rebuild(error, &node, running.network.as_ref())),
    }
}

/// Waits until a node has left its cluster for ever.
async fn dismissed(network: Option<&Network>) {
    match network {
        Some(network) => network.dismissed().await,
        None => std::future::pending().await,
    }
}

/// Waits until the storage of a node fails; what its operator is told.
async fn failed(node: &Node) -> anyhow::Error {
    let error = node.failed().await;
    anyhow!("storage failed, the node stops (58030): {error}")
}

/// Opens a data directory that no server uses, recovers it, and checks every invariant that can be checked at rest. Of a node
/// of a cluster that is what its own replicas hold: nobody else is asked.
///
/// # Errors
/// With the first invariant that is broken.
pub async fn check(check: Check) -> Result<()> {
    // Opening it would make one, and find it clean.
    if !storage::Engine::is_initialised(&check.data) {
        bail!("{} is not a data directory", check.data.display());
    }
    super::memory::configure(None);
    super::damage::verify(&check.data)?;
    let config = NodeConfig {
        data: check.data.clone(),
        retention: FOR_EVER,
        // Below a reserve the retention would be cut short.
        free_space_reserve_bytes: 0,
        ..NodeConfig::default()
    };
    let (node, _) = network::open(config, NodePort::closed()).await?;
    let checked = match node.peers().is_empty() {
        true => check_alone(&node).await,
        false => check_replicas(&node).await,
    };
    node.shutdown().await;
    let data = check.data.display();
    let checked = checked.map_err(|error| anyhow!("{data}: {error}"))?;
    for left_out in &checked.left_out {
        println!("{data}: {left_out}");
    }
    println!(
        "{data}: clean; {} tables, {} rows, {} index entries",
        checked.tables, checked.rows, checked.entries
    );
    Ok(())
}

async fn check_alone(node: &Arc<Node>) -> Result<Checked> {
    let planner = Planner::open(node.clone()).await.map_err(|error| anyhow!("{error}"))?;
    node.check_invariants().await.map_err(|error| anyhow!("{error}"))?;
    planner.check_tables().await.map_err(|error| anyhow!("{error}"))
}

async fn check_replicas(node: &Node) -> Result<Checked> {
    node.check_replicas().map_err(|error| anyhow!("{error}"))?;
    planner::check_replicas(node).await.map_err(|error| anyhow!("{error}"))
}

/// A node that serves clients.
pub struct Running {
    /// Where PostgreSQL clients connect.
    pub sql: SocketAddr,
    /// Where pages are served, if they are.
    pub http: Option<SocketAddr>,
    server: Arc<Server>,
    network: Option<Network>,
    is_ready: Arc<AtomicBool>,
    accepting: JoinHandle<()>,
    paging: JoinHandle<()>,
    _scrub: storage::engine::Scrub,
    reloading: JoinHandle<()>,
    analyzing: Option<AutoAnalyze>,
}

impl Running {
    /// Starts a node.
    ///
    /// # Errors
    /// With a sentence for the operator when it cannot start.
    pub async fn start(start: &Start) -> Result<Running> {
        crate::session::calls::started();
        let timing = start.overload.timing()?;
        // Ports first: a second server on the same machine fails before it touches the data directory.
        let sql = bind("sql", &start.sql).await?;
        let http = match start.http.as_str() {
            OFF => None,
            address => Some(bind("http", address).await?),
        };
        let sql_address = sql.local_addr()?;
        let http_address = http.as_ref().map(TcpListener::local_addr).transpose()?;
        let authentication = authentication(start, sql_address);
        let (security, certificates) = node_credentials::read(start)?;
        let node_port = NodePort::bind(start, security, authentication).await?;
        let (tls, password) = (Tls::of(start)?, InitialPassword::read(&start.access)?);
        let bounds = Bounds::of_process(start.max_connections)?;
        let sql = Lobby::new(sql, bounds.logins, SILENT_GRACE, start.access.timeout());
        let http = http
            .map(|listener| HttpPort::new(listener, bounds.http, start, tls.clone()))
            .transpose()?;
        let reserved_count = start.access.reserved_count(bounds.sessions)?;
        let mut registry = Registry::new(bounds.sessions).reserving(reserved_count);
        registry.admission = Admission::new(start.overload.max_long_statements.map(usize::from));
        let registry = Arc::new(registry);
        let is_ready = Arc::new(AtomicBool::new(false));
        let explain = node_port.explainer();
        let others = node_port.config(start, sql_address, http_address)?;
        let pages = http::Pages {
            repairs: others.repairs.clone(),
            is_ready: is_ready.clone(),
            metrics: http::metrics()?,
            registry: registry.clone(),
            node: Arc::default(),
            server: Arc::default(),
            authentication,
            has_public_metrics: start.access.public_metrics,
        };
        let reloading = reload::watch(tls.clone(), certificates)?;
        let (served, published) = (pages.node.clone(), pages.server.clone());
        let paging = http::start(http, pages)?;
        let opening = async {
            start.damage.maybe_accept_loss(&start.data).await?;
            let opened = network::open(
                NodeConfig {
                    timing,
                    ..config(start)
                },
                others,
            )
            .await
            .map_err(explain);
            let (node, network) = opened.map_err(|error| super::damage::explain(&start.data, error))?;
            super::log::name_node(node.id());
            // The pages do not keep the node alive.
            let _ = served.set(Arc::downgrade(&node));
            let planner = tokio::select! {
                planner = open_planner(&node) => planner.map_err(|error| repair::or_rebuild(error, &node, network.as_ref()))?,
                error = repair::halted(network.as_ref()) => return Err(error),
                // In both cases it would wait for the catalog for ever.
                () = dismissed(network.as_ref()) => {
                    node.shutdown().await;
                    bail!(NetworkError::Dismissed(node.id()));
                }
                error = failed(&node) => return Err(repair::or_rebuild(error, &node, network.as_ref())),
            };
            let services = Services::open(planner, registry);
            match &password {
                Some(password) => password.apply(&services).await?,
                None if authentication == Authentication::Scram => warn_if_locked_out(&services),
                None => {}
            }
            anyhow::Ok((services, network))
        };
        let (services, network) = tokio::select! {
            opened = Box::pin(opening) => opened?,
            never = turn_away(&sql, tls.as_ref()) => match never {},
        };
        let server = Arc::new(Server {
            services,
            authentication,
            authentication_timeout: start.access.timeout(),
            tls,
        });
        let _ = published.set(Arc::downgrade(&server));
        server.services.planner.node.set_serving(true);
        server.services.planner.node.maybe_upgrade_alone().await;
        let accepting = tokio::spawn(accept(sql, server.clone()));
        is_ready.store(true, Ordering::Release);
        let interval = Duration::from_secs(start.analyze_interval_seconds.into());
        Ok(Running {
            analyzing: (!interval.is_zero()).then(|| AutoAnalyze::start(&server.services, interval)),
            _scrub: start.damage.scrub(&server.services.planner.node)?,
            sql: sql_address,
            http: http_address,
            server,
            network,
            is_ready,
            accepting,
            paging,
            reloading,
        })
    }

    /// What the node's sessions share.
    pub fn services(&self) -> &Arc<Services> {
        &self.server.services
    }

    /// Takes no more clients.
    fn refuse_clients(&self) {
        self.is_ready.store(false, Ordering::Release);
        self.accepting.abort();
        self.analyzing.iter().for_each(AutoAnalyze::stop);
    }

    /// Takes no more clients, and ends all sessions.
    async fn end_sessions(&self) {
        self.refuse_clients();
        let registry = &self.server.services.registry;
        if tokio::time::timeout(DRAIN_TIMEOUT, registry.close()).await.is_err() {
            tracing::warn!(count = registry.count(), "sessions did not end in time");
        }
        self.server.services.planner.node.set_serving(false);
    }

    /// Ends all sessions and closes the data directory; everything committed is durable.
    pub async fn stop(self) {
        self.end_sessions().await;
        let node = &self.server.services.planner.node;
        node.hand_over().await;
        node.shutdown().await;
        if let Some(network) = &self.network {
            network.shutdown();
        }
        self.paging.abort();
        self.reloading.abort();
    }
}

/// Reads the catalog, in a cluster as soon as there is a leader to read it from.
async fn open_planner(node: &Arc<Node>) -> Result<Arc<Planner>> {
    loop {
        node.catch_up().await;
        match Planner::open(node.clone()).await {
            Ok(planner) => return Ok(planner),
            // The leader may go while it is asked.
            Err(error) if is_passing(error.code()) && !node.is_alone()? => {
                tracing::warn!(%error, "the catalog cannot be read yet");
                tokio::time::sleep(RETRY).await;
            }
            Err(error) => bail!("{error}"),
        }
    }
}

/// Whether an error is about who leads, and not about what was asked.
pub(super) fn is_passing(SqlState(code): SqlState) -> bool {
    ["40", "57"].iter().any(|class| code.starts_with(class))
}

fn config(start: &Start) -> NodeConfig {
    NodeConfig {
        data: start.data.clone(),
        shard_count: start.shards,
        deadlock: match start.deadlock {
            Deadlock::Detect => DeadlockPolicy::Detect,
            Deadlock::WoundWait => DeadlockPolicy::WoundWait,
            Deadlock::WaitDie => DeadlockPolicy::WaitDie,
        },
        deadlock_timeout: DEADLOCK_TIMEOUT,
        retention: Duration::from_secs(start.retention_seconds),
        split_load: txn::cluster::SplitLoad {
            commit_rate: start.split_commit_rate,
            window: Duration::from_secs(start.split_window_seconds.into()),
        },
        free_space_reserve_bytes: start.free_space_reserve_mib << 20,
        lock_memory_bytes_max: (start.lock_memory_mib as usize) << 20,
        log_bytes: start.log_bytes as usize,
        ..NodeConfig::default()
    }
}

pub(super) async fn bind(option: &str, text: &str) -> Result<TcpListener> {
    let candidates = addresses(option, text)?;
    TcpListener::bind(&candidates[..]).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::AddrInUse => {
            anyhow!("--{option} {text}: the port is in use; is another server running? Choose another with --{option} HOST:PORT")
        }
        std::io::ErrorKind::PermissionDenied => anyhow!("--{option} {text}: no permission to listen there"),
        _ => anyhow!("--{option} {text}: {error}"),
    })
}

/// A server that is reached from elsewhere demands passwords of everybody: behind a proxy every client looks local.
fn authentication(start: &Start, address: SocketAddr) -> Authentication {
    if start.auth == Auth::Scram || !address.ip().is_loopback() {
        Authentication::Scram
    } else {
        Authentication::Trust
    }
}

fn announce(address: SocketAddr, start: &Start) {
    let host = if address.ip().is_unspecified() {
        "127.0.0.1".to_owned()
    } else {
        address.ip().to_string()
    };
    println!(
        "Cambium {} is ready on {address}, data in {}: psql -h {host} -p {} -U cambium cambium",
        env!("CARGO_PKG_VERSION"),
        start.data.display(),
        address.port(),
    );
}

async fn accept(lobby: Lobby, server: Arc<Server>) {
    loop {
        let (stream, addresses, seat) = next_client(&lobby).await;
        tokio::spawn(connection::serve(stream, addresses, seat, server.clone()));
    }
}

/// Answers clients of a node that takes long to start: one of a cluster may have to wait for others. Who comes a moment too early
/// is served.
async fn turn_away(lobby: &Lobby, tls: Option<&Arc<Tls>>) -> Infallible {
    tokio::time::sleep(START_PATIENCE).await;
    loop {
        let (stream, addresses, seat) = next_client(lobby).await;
        tokio::spawn(connection::turn_away(stream, addresses, seat, tls.cloned()));
    }
}

async fn next_client(lobby: &Lobby) -> (TcpStream, (SocketAddr, SocketAddr), Seat) {
    loop {
        let (stream, peer, seat) = lobby.accept().await;
        if let Some(addresses) = prepare(&stream, peer) {
            return (stream, addresses, seat);
        }
    }
}

fn prepare(stream: &TcpStream, peer: SocketAddr) -> Option<(SocketAddr, SocketAddr)> {
    stream.set_nodelay(true).ok()?;
    Some((peer, stream.local_addr().ok()?))
}

/// SIGTERM and SIGINT.
struct StopSignals {
    terminate: tokio::signal::unix::Signal,
    interrupt: tokio::signal::unix::Signal,
}

impl StopSignals {
    fn new() -> Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    async fn wait(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
