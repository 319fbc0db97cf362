//! Three nodes of one cluster in this process, each with a port for clients; each leads one of three shards.
#![allow(
    dead_code,
    missing_docs,
    clippy::unwrap_used,
    reason = "every test file uses a part of it"
)]

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use consensus::{GroupId, LocalTransport, Members};
use frontend::server::{Authentication, Server};
use frontend::session::Services;
use frontend::session::registry::Registry;
use planner::SqlState;
use planner::statement::Planner;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use txn::network::lobby::Lobby;
use txn::node::ClusterConfig;
use txn::{NodeConfig, Timing};

use crate::client::Client;

/// A node with its sessions.
pub struct Served {
    pub services: Arc<Services>,
    pub sql: SocketAddr,
    accepting: JoinHandle<()>,
    _directory: tempfile::TempDir,
}

pub struct Nodes {
    pub nodes: Vec<Served>,
    pub network: Arc<LocalTransport>,
}

impl Nodes {
    pub async fn start() -> Nodes {
        Nodes::start_with(Timing::default()).await
    }

    /// For bulk work. Unlike a server, these nodes run Raft on the test's few threads, where such work delays heartbeats.
    pub async fn start_patient() -> Nodes {
        let [heartbeat, min, max] = [150, 1000, 8000].map(Duration::from_millis);
        Nodes::start_with(Timing::new(heartbeat, min, max).unwrap()).await
    }

    async fn start_with(timing: Timing) -> Nodes {
        let network = LocalTransport::new();
        let voters: BTreeSet<u64> = [1, 2, 3].into();
        let opened = voters
            .iter()
            .map(|node| open(*node, voters.clone(), network.clone(), timing));
        let nodes = Nodes {
            nodes: futures::future::join_all(opened).await,
            network,
        };
        nodes.spread_leaders().await;
        nodes
    }

    /// Every shard gets a leader of its own, and the meta group one of them.
    async fn spread_leaders(&self) {
        for shard in 1..=3 {
            while !self.nodes[shard - 1].services.planner.node.leads(shard as u32) {
                let leader = self
                    .nodes
                    .iter()
                    .find(|node| node.services.planner.node.leads(shard as u32));
                if let Some(leader) = leader {
                    let group = leader
                        .services
                        .planner
                        .node
                        .groups()
                        .group(GroupId(shard as u64))
                        .unwrap();
                    let _ = group.transfer_leader(shard as u64, Duration::from_secs(5)).await;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
    }

    /// Position of the node that leads the meta group.
    pub async fn home(&self) -> usize {
        loop {
            let is_home = |node: &Served| node.services.planner.node.home_term().is_some();
            if let Some(home) = self.nodes.iter().position(is_home) {
                return home;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Connects to a node, by its position.
    pub async fn connect(&self, node: usize) -> Client {
        self.connect_as(node, "cambium", "cambium").await
    }

    pub async fn connect_as(&self, node: usize, user: &str, database: &str) -> Client {
        let mut client = Client::open(self.nodes[node].sql).await;
        client.startup(3 << 16, &[("user", user), ("database", database)]).await;
        client.until(b'Z').await;
        client
    }

    /// A session on each node.
    pub async fn connect_all(&self) -> [Client; 3] {
        [self.connect(0).await, self.connect(1).await, self.connect(2).await]
    }
}

async fn open(node: u64, voters: BTreeSet<u64>, network: Arc<LocalTransport>, timing: Timing) -> Served {
    let directory = tempfile::tempdir().unwrap();
    let connected = network.clone();
    let cluster = ClusterConfig {
        node,
        transport: network.end(node),
        connect: Arc::new(move |groups| connected.connect(groups)),
        members: Members::Voters(voters),
    };
    let config = NodeConfig {
        data: directory.path().join("data"),
        shard_count: 3,
        timing,
        cluster: Some(cluster),
        ..NodeConfig::default()
    };
    let node = txn::Node::open(config).await.unwrap();
    let planner = loop {
        // All found the cluster at once: the first one writes what is in every registry.
        match Planner::open(node.clone()).await {
            Ok(planner) => break planner,
            Err(error) => assert_eq!(error.code(), SqlState::SERIALIZATION_FAILURE, "{error}"),
        }
    };
    let services = Services::open(planner, Arc::new(Registry::new(100)));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let sql = listener.local_addr().unwrap();
    let server = Arc::new(Server {
        authentication_timeout: tests::PATIENCE,
        services: services.clone(),
        authentication: Authentication::Trust,
        tls: None,
    });
    let accepting = tokio::spawn(async move {
        let lobby = Lobby::new(listener, 100, tests::PATIENCE, tests::PATIENCE);
        loop {
            let (stream, peer, seat) = lobby.accept().await;
            stream.set_nodelay(true).unwrap();
            tokio::spawn(frontend::connection::serve(stream, (peer, sql), seat, server.clone()));
        }
    });
    Served {
        services,
        sql,
        accepting,
        _directory: directory,
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}
