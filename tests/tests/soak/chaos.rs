//! Chaos: a cluster of real processes under load, with things going wrong at random; and nothing acknowledged is lost.
//!
//! Nodes are killed with SIGKILL (the leader of the meta group among them), stopped for seconds, cut off from others in one
//! direction or both, reached slowly, or over connections that break again and again (`tests::wires`), one after the other;
//! shards are split. Beside all that a node joins and another is decommissioned, so that replicas move while nodes die, from
//! and to those as well. Clients work on all nodes meanwhile (`tests::workload`). In the end the history is checked.
//!
//! The cluster begins with one shard, as it does where nobody asks for more, or with eight. Its logs are purged soon, so that who
//! was away for a while is sent a snapshot.
//!
//! Faults come in rounds that have each kind once, in an order that follows from a seed. The short form is one round, the long
//! form `CAMBIUM_CHAOS_ROUNDS`. A seed repeats the faults and the clients' transactions, but not their interleaving.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};
use rand::{Rng, SeedableRng};
use serde_json::{Value, json};
use tests::cluster::{Cluster, PATIENCE, SHORT_LOG};
use tests::wires::{Link, Wires};
use tests::workload::{self, Clients, Endpoints, Load};

/// How long a node is stopped at most.
const STOPPED_MAX: Duration = Duration::from_secs(10);
/// After so many faults in a row every client has to succeed: a hang would be ended by the next kill otherwise, and go unnoticed.
const FAULTS_IN_A_ROW: usize = 3;
/// From so many shards on none is split any more.
const SHARDS_MAX: usize = 24;
/// A node is exchanged once in so many rounds.
const ROUNDS_PER_EXCHANGE: usize = 3;

/// What can go wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Kill,
    KillMetaLeader,
    Stop,
    Split,
    Partition,
    OneWayPartition,
    SlowLinks,
    LossyLinks,
}

impl Fault {
    const ALL: [Fault; 8] = [
        Fault::Kill,
        Fault::KillMetaLeader,
        Fault::Stop,
        Fault::Split,
        Fault::Partition,
        Fault::OneWayPartition,
        Fault::SlowLinks,
        Fault::LossyLinks,
    ];
}

/// A node takes the place of another.
#[derive(Clone, Copy, Debug)]
struct Exchange {
    new: usize,
    /// Whether the new one has joined, so that the other one can go.
    has_joined: bool,
    leaving: usize,
}

/// A cluster and what goes wrong with it.
struct Chaos {
    cluster: Cluster,
    wires: Wires,
    /// Where clients go, once there are some.
    endpoints: Arc<Endpoints>,
    began: Instant,
    dice: StdRng,
    faults: BTreeMap<&'static str, u32>,
    /// The exchange that is going on.
    exchange: Option<Exchange>,
}

impl Chaos {
    async fn begin(nodes: usize, shards: &str, dice: StdRng) -> Result<Chaos> {
        let mut chaos = Chaos {
            cluster: Cluster::empty()?,
            wires: Wires::default(),
            endpoints: Arc::default(),
            began: Instant::now(),
            dice,
            faults: BTreeMap::new(),
            exchange: None,
        };
        let options = ["--shards", shards].into_iter().chain(SHORT_LOG);
        chaos.cluster.options = options.map(str::to_owned).collect();
        for _ in 0..nodes {
            chaos.cluster.join_over(&chaos.wires).await?;
        }
        chaos.cluster.settle().await?;
        Ok(chaos)
    }

    /// Clients go to the nodes that run, but not to one that has not joined yet, or is to leave.
    fn lead_clients(&self) {
        let away = self.exchange.map(|exchange| match exchange.has_joined {
            true => exchange.leaving,
            false => exchange.new,
        });
        self.endpoints.follow(&self.cluster, away.as_slice());
    }

    fn note(&mut self, fault: &'static str, what: &str) {
        println!("{:6.1} s  {fault} {what}", self.began.elapsed().as_secs_f64());
        *self.faults.entry(fault).or_default() += 1;
    }

    fn any(&mut self) -> Result<usize> {
        self.cluster
            .running()
            .choose(&mut self.dice)
            .copied()
            .context("no node runs")
    }

    /// What the leader of the meta group says of the cluster; nothing if nobody reaches one.
    async fn overview(&self) -> Value {
        for asked in self.cluster.running() {
            if let Ok((200, overview)) = self.cluster.get(asked, "/admin/cluster").await
                && overview["is_complete"] == true
            {
                return overview;
            }
        }
        Value::Null
    }

    async fn meta_leader(&mut self) -> Result<usize> {
        match self.overview().await["by"].as_u64() {
            Some(leader) => Ok(leader as usize),
            None => self.any(),
        }
    }

    /// Something goes wrong, and is mended.
    async fn happen(&mut self, fault: Fault) -> Result<()> {
        let lasts = Duration::from_millis(self.dice.random_range(200..4000));
        let node = self.any()?;
        let (name, link) = match fault {
            Fault::Kill => return self.kill(node, lasts).await,
            Fault::KillMetaLeader => {
                let leader = self.meta_leader().await?;
                return self.kill(leader, lasts).await;
            }
            Fault::Stop => return self.stop(node, (lasts * 4).min(STOPPED_MAX)).await,
            Fault::Split => return self.split().await,
            Fault::Partition => ("partition", Link::Silent),
            Fault::OneWayPartition => ("one-way partition", Link::Silent),
            Fault::SlowLinks => (
                "slow links",
                Link::Slow(Duration::from_millis(self.dice.random_range(5..100))),
            ),
            Fault::LossyLinks => ("lossy links", Link::Lossy(self.dice.random_range(0.01..0.2))),
        };
        let others = self.cluster.running().into_iter().filter(|other| *other != node);
        let links: Vec<(usize, usize)> = if fault == Fault::OneWayPartition {
            vec![(node, others.choose(&mut self.dice).context("a cluster has two nodes")?)]
        } else {
            others.flat_map(|other| [(node, other), (other, node)]).collect()
        };
        self.note(name, &format!("{links:?}, {link:?}, {lasts:?}"));
        links.iter().for_each(|(from, to)| self.wires.set(*from, *to, link));
        tokio::time::sleep(lasts).await;
        self.wires.heal();
        Ok(())
    }

    async fn stop(&mut self, node: usize, lasts: Duration) -> Result<()> {
        self.note("SIGSTOP", &format!("node {node}, {lasts:?}"));
        self.cluster.pause(node)?;
        tokio::time::sleep(lasts).await;
        self.cluster.resume(node)
    }

    async fn kill(&mut self, node: usize, lasts: Duration) -> Result<()> {
        self.note("kill -9", &format!("node {node}, {lasts:?}"));
        self.cluster.kill(node)?;
        self.lead_clients();
        tokio::time::sleep(lasts).await;
        let is_leaving = self
            .exchange
            .is_some_and(|exchange| exchange.has_joined && exchange.leaving == node);
        match self.cluster.restart(node).await {
            // It finds that it has left.
            Err(_) if is_leaving && self.cluster.ended(node)?.is_some() => self.finish_exchange().await?,
            restarted => restarted?,
        }
        self.lead_clients();
        Ok(())
    }

    /// Gives an order to the first node that takes it. `false` if nobody does: it is refused, or the meta group has no leader.
    async fn order(&self, method: &str, path: &str) -> bool {
        for asked in self.cluster.running() {
            if matches!(self.cluster.ask(asked, method, path, "").await, Ok((200, _))) {
                return true;
            }
        }
        false
    }

    /// A shard begins to be split.
    async fn split(&mut self) -> Result<()> {
        let overview = self.overview().await;
        let owns = |shard: &&Value| shard["shard"] != 0 && shard["split_into"] == json!([]);
        let shards = overview["shards"].as_array().into_iter().flatten();
        let own: Vec<&Value> = shards.filter(owns).collect();
        let chosen = own.choose(&mut self.dice).filter(|_| own.len() < SHARDS_MAX);
        if let Some(shard) = chosen.map(|shard| &shard["shard"])
            && self.order("POST", &format!("/admin/shards/{shard}/split")).await
        {
            self.note("split", &format!("shard {shard}"));
        }
        Ok(())
    }

    /// A node is started that takes the place of another; [`go_on`](Self::go_on) does the rest, between faults.
    async fn begin_exchange(&mut self) -> Result<()> {
        let leaving = self.any()?;
        let new = self.cluster.add_over(&self.wires).await?;
        self.cluster.spawn(new)?;
        self.note("exchange", &format!("node {new} for node {leaving}"));
        self.exchange = Some(Exchange {
            new,
            has_joined: false,
            leaving,
        });
        Ok(())
    }

    /// Makes sure that no node has ended by itself, but one that has left.
    fn check_processes(&mut self) -> Result<()> {
        let leaving = self.exchange.filter(|exchange| exchange.has_joined);
        for node in self.cluster.running() {
            let may_end = leaving.is_some_and(|exchange| exchange.leaving == node);
            if let Some(status) = self.cluster.ended(node)?.filter(|_| !may_end) {
                bail!("node {node} ended with {status}");
            }
        }
        Ok(())
    }

    /// Takes the next step of an exchange, if there is one and it can be taken now.
    async fn go_on(&mut self) -> Result<()> {
        self.check_processes()?;
        let Some(exchange) = self.exchange else {
            return Ok(());
        };
        let Exchange { new, leaving, .. } = exchange;
        let overview = self.overview().await;
        let is = |node: usize, state: &str| {
            let mut nodes = overview["nodes"].as_array().into_iter().flatten();
            nodes.any(|known| known["id"] == node && known["state"] == state)
        };
        if is(leaving, "decommissioned") {
            self.note("left", &format!("node {leaving}"));
            self.cluster.kill(leaving)?;
            self.exchange = None;
        } else if is(new, "active") && is(leaving, "active") {
            self.exchange = Some(Exchange {
                has_joined: true,
                ..exchange
            });
            // Given again until it is recorded: whoever was asked may have died over it.
            if self.order("DELETE", &format!("/admin/nodes/{leaving}")).await {
                self.split().await?;
            }
        }
        self.lead_clients();
        Ok(())
    }

    /// Waits until an exchange that is going on is over.
    async fn finish_exchange(&mut self) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        while let Some(exchange) = self.exchange {
            self.go_on().await?;
            ensure!(Instant::now() < deadline, "it does not end: {exchange:?}");
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_acknowledged_is_lost_whatever_happens_to_nodes() -> Result<()> {
    campaign(1, Clients::paced()).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "long: make soak"]
async fn long_chaos() -> Result<()> {
    campaign(tests::amount("CAMBIUM_CHAOS_ROUNDS", 45), Clients::busy())
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_recovery_from_faults() -> Result<()> {
    let recovery = campaign(3, Clients::busy()).await?;
    tests::within("every client succeeds after faults", recovery, Duration::from_secs(30));
    Ok(())
}

/// Runs so many rounds of faults and checks the history. Returns the longest time until all clients succeeded after faults.
async fn campaign(rounds: usize, clients: Clients) -> Result<Duration> {
    let mut dice = StdRng::seed_from_u64(clients.seed);
    let shards = if dice.random() { "1" } else { "8" };
    // Every other time in shards that were founded for one database.
    let database = if dice.random() { "kept" } else { "cambium" };
    let mut chaos = Chaos::begin(3, shards, dice).await?;
    println!("in database {database}, founded with {shards} shards");
    if database == "kept" {
        let client = chaos.cluster.connect(1).await?;
        client.batch_execute("CREATE DATABASE kept WITH replicas = 3").await?;
    }
    let load = Load::within(&chaos.cluster, database, clients).await?;
    chaos.endpoints = load.endpoints.clone();
    load.history.await_recovery(0, clients.count).await?;
    let mut recovery = Duration::ZERO;
    for round in 0..rounds {
        if round % ROUNDS_PER_EXCHANGE == 0 && chaos.exchange.is_none() {
            chaos.begin_exchange().await?;
        }
        let mut faults = Fault::ALL;
        faults.shuffle(&mut chaos.dice);
        for in_a_row in faults.chunks(FAULTS_IN_A_ROW) {
            for fault in in_a_row {
                tokio::time::sleep(Duration::from_millis(chaos.dice.random_range(500..3000))).await;
                chaos.happen(*fault).await?;
                chaos.go_on().await?;
            }
            recovery = recovery.max(load.history.await_everybody().await?);
        }
    }
    chaos.finish_exchange().await?;
    recovery = recovery.max(load.history.await_everybody().await?);
    load.history.await_each_kind().await?;
    let history = load.stop().await?;
    chaos.cluster.settle().await?;
    let mut tally = None;
    for node in chaos.cluster.running() {
        let client = chaos.cluster.connect_to(node, database).await?;
        let judged = workload::judge(&client, &history).await;
        tally = Some(judged.with_context(|| format!("as node {node} sees it"))?);
    }
    let tally = tally.context("nobody was asked")?;
    chaos.cluster.compare_replicas().await?;
    let pause = history.longest_pause(clients.count, 0..history.now());
    println!("{:?}\n{tally}longest pause of a client: {pause:.1?}", chaos.faults);
    chaos.cluster.finish().await?;
    Ok(recovery)
}
