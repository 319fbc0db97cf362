//! Workload: clients of a cluster whose nodes die, and what they were told.
//!
//! ```text
//!   transfer   money between documents of different shards, and a row in a ledger       nothing lost or doubled, the sum stays
//!   append     lists at paths of documents, read and appended to, serializable          one order a path, no cycle
//!   count      one added to a path others add to                                        each counts once
//!   withdraw   from one of two accounts, if both together have enough, serializable     never below zero: no write skew
//!   define     tables made, altered and dropped in between                              seen on every node at once
//! ```
//! Every client holds one connection, and goes to another node when it breaks or does not answer. [`History`] has what each
//! was told and when; [`judge`] compares it with what is there in the end.

mod cargo;
mod client;
mod definitions;
mod history;
mod judge;
mod works;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use parking_lot::RwLock;
use tokio::task::JoinHandle;
use tokio_postgres::Client;

pub use cargo::Cargo;
pub use history::{Done, Event, History};
pub use judge::{Tally, judge};

use crate::cluster::Cluster;

/// Accounts that money moves between.
pub const ACCOUNTS: i32 = 24;
/// What each has at first.
pub const BALANCE: i64 = 1000;
/// Documents with lists and counters.
const DOCUMENTS: i32 = 4;
/// Paths of a document.
const PATHS: [&str; 3] = ["a", "b", "c"];
/// Pairs of accounts that may only be emptied together.
const PAIRS: i32 = 4;

/// How long a cluster may take to settle before its clients pause.
const SETTLING_UNDER_LOAD: Duration = Duration::from_secs(30);

/// The database that every cluster has.
const DATABASE: &str = "cambium";

/// Where nodes serve clients now, and the database they go to.
pub struct Endpoints {
    nodes: RwLock<Vec<(String, u16)>>,
    database: &'static str,
    /// Clients begin nothing while it is locked for writing.
    gate: tokio::sync::RwLock<()>,
}

impl Default for Endpoints {
    fn default() -> Endpoints {
        Endpoints {
            nodes: RwLock::default(),
            database: DATABASE,
            gate: tokio::sync::RwLock::default(),
        }
    }
}

impl Endpoints {
    /// Nodes at these addresses.
    pub fn new(nodes: impl IntoIterator<Item = (String, u16)>) -> Arc<Endpoints> {
        let endpoints = Endpoints::default();
        endpoints.set(nodes);
        Arc::new(endpoints)
    }

    /// Others from now on.
    pub fn set(&self, nodes: impl IntoIterator<Item = (String, u16)>) {
        *self.nodes.write() = nodes.into_iter().collect();
    }

    /// The nodes of a cluster that run, but for some that are about to leave.
    pub fn follow(&self, cluster: &Cluster, leaving: &[usize]) {
        let staying = cluster.running().into_iter().filter(|node| !leaving.contains(node));
        self.set(staying.map(|node| ("127.0.0.1".to_owned(), cluster.sql_port(node))));
    }

    fn any(&self) -> Option<(String, u16)> {
        use rand::seq::IndexedRandom;
        self.nodes.read().choose(&mut rand::rng()).cloned()
    }
}

/// Makes the tables.
///
/// # Errors
/// What the server reports.
pub async fn prepare(client: &Client) -> Result<()> {
    let lists = PATHS.map(|path| format!(r#""{path}": []"#)).join(", ");
    let counters = PATHS.map(|path| format!(r#""{path}": 0"#)).join(", ");
    let statements = format!(
        r#"CREATE TABLE account (id int PRIMARY KEY, doc jsonb NOT NULL);
           CREATE INDEX ON account ((doc->>'balance'));
           CREATE TABLE ledger (id bigint PRIMARY KEY, note text UNIQUE, account int REFERENCES account);
           CREATE TABLE list (id int PRIMARY KEY, doc jsonb NOT NULL);
           CREATE TABLE counter (id int PRIMARY KEY, doc jsonb NOT NULL);
           CREATE TABLE pair (id int, side int, amount int NOT NULL, PRIMARY KEY (id, side));
           INSERT INTO account SELECT i, '{{"balance": {BALANCE}}}' FROM generate_series(1, {ACCOUNTS}) AS g(i);
           INSERT INTO list SELECT i, '{{{lists}}}' FROM generate_series(1, {DOCUMENTS}) AS g(i);
           INSERT INTO counter SELECT i, '{{{counters}}}' FROM generate_series(1, {DOCUMENTS}) AS g(i);
           INSERT INTO pair SELECT i, s, 50 FROM generate_series(1, {PAIRS}) AS g(i), generate_series(0, 1) AS h(s)"#
    );
    Ok(client.batch_execute(&statements).await?)
}

/// How many clients there are, and how they work.
#[derive(Clone, Copy, Debug)]
pub struct Clients {
    /// Number of connections.
    pub count: usize,
    /// Longest pause of a client between two transactions.
    pub pause_max: Duration,
    /// Decides which transactions each client runs.
    pub seed: u64,
}

impl Clients {
    /// For short forms: a fixed seed, and pauses that leave the processors to other tests.
    pub fn paced() -> Clients {
        Clients {
            count: 8,
            pause_max: Duration::from_millis(600),
            seed: crate::SEED,
        }
    }

    /// For long forms and measurements: a fresh seed, and no pauses.
    pub fn busy() -> Clients {
        Clients {
            count: 12,
            pause_max: Duration::ZERO,
            seed: crate::fresh_seed(),
        }
    }
}

/// Clients at work.
pub struct Load {
    /// What they were told.
    pub history: Arc<History>,
    /// Where they go.
    pub endpoints: Arc<Endpoints>,
    stop: Arc<AtomicBool>,
    workers: Vec<JoinHandle<()>>,
}

impl Load {
    /// Makes the tables in a cluster, and lets so many clients begin on all its nodes.
    ///
    /// # Errors
    /// What the server reports.
    pub async fn on(cluster: &Cluster, clients: Clients) -> Result<Load> {
        Load::within(cluster, DATABASE, clients).await
    }

    /// As [`on`](Self::on), in another database.
    ///
    /// # Errors
    /// What the server reports.
    pub async fn within(cluster: &Cluster, database: &'static str, clients: Clients) -> Result<Load> {
        let first = cluster.running().first().copied().context("no node runs")?;
        prepare(&cluster.connect_to(first, database).await?).await?;
        let endpoints = Endpoints {
            database,
            ..Endpoints::default()
        };
        endpoints.follow(cluster, &[]);
        Ok(Load::start(&Arc::new(endpoints), &Arc::default(), clients))
    }

    /// Lets so many clients begin, and one more that changes definitions.
    pub fn start(endpoints: &Arc<Endpoints>, history: &Arc<History>, clients: Clients) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        let mut workers: Vec<JoinHandle<()>> = (0..clients.count)
            .map(|number| {
                tokio::spawn(client::work(
                    number,
                    clients,
                    endpoints.clone(),
                    history.clone(),
                    stop.clone(),
                ))
            })
            .collect();
        workers.push(tokio::spawn(definitions::work(
            endpoints.clone(),
            history.clone(),
            stop.clone(),
        )));
        Load {
            history: history.clone(),
            endpoints: endpoints.clone(),
            stop,
            workers,
        }
    }

    /// Waits until the cluster has settled. Leader balancing waits for as long as transactions take over two seconds, which they
    /// may do for ever on a starved machine, so the clients pause if it takes long.
    ///
    /// # Errors
    /// If it does not settle without them either.
    pub async fn settle(&self, cluster: &Cluster) -> Result<()> {
        if let Ok(settled) = tokio::time::timeout(SETTLING_UNDER_LOAD, cluster.settle()).await {
            return settled;
        }
        println!("the clients pause until the cluster has settled");
        let _closed = self.endpoints.gate.write().await;
        cluster.settle().await
    }

    /// Lets them finish what they are at.
    ///
    /// # Errors
    /// If one has panicked.
    pub async fn stop(self) -> Result<Arc<History>> {
        self.stop.store(true, Ordering::Relaxed);
        for worker in self.workers {
            worker.await?;
        }
        Ok(self.history)
    }
}
