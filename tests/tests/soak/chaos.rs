//! Chaos: a cluster of real processes under load, with things going wrong at random; and nothing acknowledged is lost.
//!
//! Nodes are killed with SIGKILL (the leader of the meta group among them), stopped for seconds, cut off from others in one
//! direction or both, reached slowly, or over connections that break again and again (`tests::wires`), one after the other;
//! shards are split. Beside all that a node joins and another is decommissioned, so that replicas move while nodes die, from
//! and to those as well. 12 clients work on all nodes meanwhile (`tests::workload`). In the end the history is checked.
//!
//! The cluster begins with one shard, as it does where nobody asks for more, or with eight. Its logs are purged soon, so that who
//! was away for a while is sent a snapshot.
//!
//! `CAMBIUM_CHAOS_SECONDS` is how long it lasts; without it nothing is run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rand::seq::{IndexedRandom, IteratorRandom};
use serde_json::{Value, json};
use tests::cluster::{Cluster, SHORT_LOG};
use tests::wires::{Link, Wires};
use tests::workload::{self, Endpoints, History, Load};

const CLIENTS: usize = 12;
/// Time in which every client succeeds again once all is well.
const RECOVERY: Duration = Duration::from_secs(30);
/// How long a node is stopped at most, as it is four times of ten.
const STOPPED_MAX: Duration = Duration::from_secs(10);
/// After so many faults in a row every client has to succeed: a hang would be ended by the next kill otherwise, and go unnoticed.
const FAULTS_IN_A_ROW: u32 = 3;
/// Time in which a node gets away from the others once all is well.
const FAREWELL: Duration = Duration::from_secs(180);
/// From so many shards on none is split any more.
const SHARDS_MAX: usize = 24;
/// Nodes are exchanged as often as this goes into the whole time, and twice at least.
const EXCHANGE_EVERY: Duration = Duration::from_secs(120);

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
    faults: BTreeMap<&'static str, u32>,
    /// The exchange that is going on.
    exchange: Option<Exchange>,
}

impl Chaos {
    async fn begin(nodes: usize, shards: &str) -> Result<Chaos> {
        let mut chaos = Chaos {
            cluster: Cluster::empty()?,
            wires: Wires::default(),
            endpoints: Arc::default(),
            began: Instant::now(),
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

    fn any(&self) -> Result<usize> {
        self.cluster
            .running()
            .choose(&mut rand::rng())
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

    async fn meta_leader(&self) -> Result<usize> {
        match self.overview().await["by"].as_u64() {
            Some(leader) => Ok(leader as usize),
            None => self.any(),
        }
    }

    /// Something goes wrong, and is mended.
    async fn happen(&mut self) -> Result<()> {
        let (dice, lasts) = (
            rand::random_range(0..15),
            Duration::from_millis(rand::random_range(200..4000)),
        );
        match dice {
            0..3 => {
                let node = self.any()?;
                self.kill(node, lasts).await
            }
            3..5 => {
                let node = self.meta_leader().await?;
                self.kill(node, lasts).await
            }
            5..7 => {
                let node = self.any()?;
                let lasts = (lasts * 4).min(STOPPED_MAX);
                self.note("SIGSTOP", &format!("node {node}, {lasts:?}"));
                self.cluster.pause(node)?;
                tokio::time::sleep(lasts).await;
                self.cluster.resume(node)
            }
            7 => self.split().await,
            _ => {
                let running = self.cluster.running();
                let one = self.any()?;
                let others = running.iter().copied().filter(|node| *node != one);
                let (fault, link) = match dice {
                    8..10 => ("partition", Link::Silent),
                    10 => ("one-way partition", Link::Silent),
                    11..13 => (
                        "slow links",
                        Link::Slow(Duration::from_millis(rand::random_range(5..100))),
                    ),
                    _ => ("lossy links", Link::Lossy(rand::random_range(0.01..0.2))),
                };
                let links: Vec<(usize, usize)> = match dice {
                    10 => {
                        let other = others.choose(&mut rand::rng()).context("a cluster has two nodes")?;
                        vec![(one, other)]
                    }
                    _ => others.flat_map(|node| [(one, node), (node, one)]).collect(),
                };
                self.note(fault, &format!("{links:?}, {link:?}, {lasts:?}"));
                links.iter().for_each(|(from, to)| self.wires.set(*from, *to, link));
                tokio::time::sleep(lasts).await;
                self.wires.heal();
                Ok(())
            }
        }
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
        let chosen = own.choose(&mut rand::rng()).filter(|_| own.len() < SHARDS_MAX);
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
        let deadline = Instant::now() + FAREWELL;
        while let Some(exchange) = self.exchange {
            self.go_on().await?;
            ensure!(Instant::now() < deadline, "it does not end: {exchange:?}");
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        Ok(())
    }
}

/// Waits until every client has succeeded with something it began from now on.
async fn everybody_succeeds(history: &History) -> Result<()> {
    let (now, deadline) = (history.now(), Instant::now() + RECOVERY);
    loop {
        let gaps = history.gaps_after(now);
        if gaps.values().all(Option::is_some) {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "clients do not succeed any more: {gaps:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn nothing_acknowledged_is_lost_whatever_happens_to_nodes() -> Result<()> {
    let Some(seconds) = tests::asked("CAMBIUM_CHAOS_SECONDS", "chaos among real processes runs") else {
        return Ok(());
    };
    let lasts = Duration::from_secs(seconds);
    let shards = if rand::random_bool(0.5) { "1" } else { "8" };
    let mut chaos = Chaos::begin(3, shards).await?;
    // Every other time in shards that were founded for one database.
    let database = match rand::random_bool(0.5) {
        true => "kept",
        false => "cambium",
    };
    println!("in database {database}, founded with {shards} shards");
    if database == "kept" {
        let client = chaos.cluster.connect(1).await?;
        client.batch_execute("CREATE DATABASE kept WITH replicas = 3").await?;
    }
    let load = Load::within(&chaos.cluster, database, CLIENTS).await?;
    chaos.endpoints = load.endpoints.clone();
    let began = Instant::now();
    let exchange_count = (lasts.div_duration_f64(EXCHANGE_EVERY) as u32).max(2);
    let mut exchanges: Vec<Duration> = (0..exchange_count).map(|at| lasts * at / exchange_count).collect();
    exchanges.reverse();
    for round in (1..).take_while(|_| began.elapsed() < lasts) {
        if chaos.exchange.is_none() && exchanges.pop_if(|at| began.elapsed() >= *at).is_some() {
            chaos.begin_exchange().await?;
        }
        chaos.happen().await?;
        chaos.go_on().await?;
        let pause = tokio::time::sleep(Duration::from_millis(rand::random_range(500..3000)));
        if round % FAULTS_IN_A_ROW == 0 {
            everybody_succeeds(&load.history).await?;
        }
        pause.await;
    }
    chaos.finish_exchange().await?;
    everybody_succeeds(&load.history).await?;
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
    let pause = history.longest_pause(CLIENTS, 0..history.now());
    println!("{:?}\n{tally}longest pause of a client: {pause:.1?}", chaos.faults);
    for kind in ["transfer", "append", "count", "withdraw", "define"] {
        ensure!(
            tally.committed(kind) > 0,
            "nothing was tested: no {kind} was acknowledged"
        );
    }
    chaos.cluster.finish().await
}
