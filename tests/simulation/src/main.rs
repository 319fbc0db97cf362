//! A whole cluster in one process, on a clock of its own, with faults from a seed.
//!
//! ```text
//!   seed ─► nodes 3..5 ─► clients ═ transfers, appends, counts, sums ═► history ─► checkers
//!              └─► faults: killed, stopped, cut off, deaf on one side, slow, losing, repeating; leaders moved, nodes exchanged,
//!                          shards split
//! ```
//! Real nodes of the crate `txn`, with their Raft groups, logs and families on disk, over a network that the seed spoils.
//! Time passes only when nobody has anything to do ([`clock`]), so a run takes as long as the processor needs for it, and what it
//! finds does not depend on how busy the machine is.
//!
//! **A seed does the same again:** all happens on one thread, logs and snapshots are written where tasks run, and what a process
//! draws follows from the seed ([`chance`]). Each seed has a process of its own, in which everything that is counted begins anew.
//! `CAMBIUM_SEED=7` runs one; logs of two runs can be compared line by line.
//!
//! `cargo test --workspace --test simulation` runs the first few seeds, one on each core. The long form runs `CAMBIUM_SEED_COUNT`
//! seeds from `CAMBIUM_SEED_FROM` on, or from a random one.
//! For many seeds, `CARGO_PROFILE_DEV_OPT_LEVEL=1` optimises the nodes' code too; its assertions stay.

mod chance;
mod clients;
mod clock;
mod cluster;
mod faults;
mod judge;
mod network;
mod table;
mod tally;

use std::cell::Cell;
use std::ops::Range;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use clients::Clients;
use cluster::Cluster;
use faults::Diary;
use network::Network;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tally::Tally;
use tokio::time::Instant;

/// The test that runs seeds.
const TEST: &str = "a_cluster_keeps_its_promises_whatever_the_seed";
/// What the line begins with in which a process says what it has done.
const TALLY: &str = "tally ";
/// A seed of three nodes, one of which is killed.
const SHORT: u64 = 111;
/// Seeds of the short form.
const FIRST_SEEDS: Range<u64> = 1..7;
/// Simulated time in which every client must succeed once all is well.
const RECOVERY: Duration = Duration::from_secs(40);
/// Simulated time in which all is over, whatever the seed.
const WHOLE: Duration = Duration::from_secs(1200);

thread_local! {
    /// How far the simulation is.
    static STAGE: Cell<&str> = const { Cell::new("") };
}

/// Ends the process with the first panic: whoever needs the task that has panicked would wait for ever.
fn end_with_panics() {
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        hook(panic);
        if let Some(seed) = number("CAMBIUM_SEED") {
            eprintln!("run it again with CAMBIUM_SEED={seed}");
        }
        std::process::exit(101);
    }));
}

/// Runs a seed, as the first thing that its thread and its process do.
fn simulate(seed: u64) -> Result<Tally, String> {
    chance::begin(seed);
    let network = Network::new(seed);
    let whole = async {
        let over = tokio::time::timeout(WHOLE, run(network.clone(), seed)).await;
        over.unwrap_or_else(|_| Err(format!("seed {seed}: {} does not end", STAGE.get())))
    };
    clock::run(&network, whole)
}

async fn run(network: Arc<Network>, seed: u64) -> Result<Tally, String> {
    let mut dice = StdRng::seed_from_u64(seed);
    let node_count = if dice.random_bool(0.7) { 3 } else { 5 };
    let fault_count = dice.random_range(1..12);
    STAGE.set("the start");
    let cluster = Cluster::start(network, node_count).await;
    let diary = Arc::new(Diary::new());
    let (clients, working) = Clients::start(&cluster, seed).await;
    STAGE.set("a fault");
    faults::happen(&cluster, &diary, seed, fault_count).await;
    let told = |what: String| format!("seed {seed}, {node_count} nodes: {what}\n{}", diary.text());
    let starving = everybody_succeeds(&clients).await;
    starving.map_err(|text| told(text + &judge::held(&cluster)))?;
    STAGE.set("the work of a client");
    clients.stop();
    futures::future::join_all(working).await;
    STAGE.set("the judgement");
    let judged = judge::judge(&cluster, &clients.history).await;
    judged.map_err(|text| told(text + &judge::held(&cluster)))?;
    let mut tally = clients.history.tally.lock().clone();
    (tally.seeds, tally.faults) = (1, diary.faults());
    tally.follow(&format!("{}{}", diary.text(), clock::time_of_day()));
    Ok(tally)
}

/// Nobody is blocked for ever.
async fn everybody_succeeds(clients: &Clients) -> Result<(), String> {
    let healed = Instant::now();
    while !clients.starving(healed).is_empty() {
        if healed.elapsed() > RECOVERY {
            return Err(format!(
                "clients do not succeed any more: {:?}",
                clients.starving(healed)
            ));
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// Runs a seed in a process of its own.
fn start(seed: u64) -> Tally {
    let program = std::env::current_exe().expect("this program is a file");
    let run = Command::new(program)
        .args([TEST, "--exact", "--nocapture"])
        .env("CAMBIUM_SEED", seed.to_string())
        .stderr(Stdio::inherit())
        .output();
    let run = run.expect("it can be started again");
    let said = String::from_utf8_lossy(&run.stdout);
    let tally = said.lines().find_map(|line| line.strip_prefix(TALLY));
    let tally = tally.unwrap_or_else(|| panic!("seed {seed} has failed, {}\n{said}", run.status));
    serde_json::from_str(tally).expect("it was written by this program")
}

/// Runs one seed after the other on each core, and prints what they did.
fn simulate_all(seeds: Range<u64>) {
    end_with_panics();
    println!("seeds {seeds:?}");
    let seeds = Mutex::new(seeds);
    let next = || seeds.lock().next();
    let work = || {
        let mut tally = Tally::default();
        while let Some(seed) = next() {
            tally.add(&start(seed));
        }
        tally
    };
    let threads = std::thread::available_parallelism().map_or(2, usize::from);
    let mut tally = Tally::default();
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        for worker in workers {
            match worker.join() {
                Ok(of_worker) => tally.add(&of_worker),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
    });
    println!("{tally}");
    assert!(tally.seeds > 0 && tally.acknowledged > 0, "nothing was tested");
}

/// Runs a seed in this process, and says what it has done.
fn simulate_one(seed: u64) {
    end_with_panics();
    if std::env::var("RUST_LOG").is_ok() {
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        let log = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_timer(clock::Stamp);
        log.with_ansi(false).init();
    }
    // The thread of a test may be any, and may have drawn something.
    let run = std::thread::spawn(move || simulate(seed)).join();
    match run.expect("a panic ends the process") {
        Ok(tally) => {
            println!("seed {seed}: {tally}");
            let tally = serde_json::to_string(&tally).expect("all of it has names");
            println!("{TALLY}{tally}");
        }
        Err(text) => panic!("{text}"),
    }
}

#[test]
fn a_seed_does_the_same_again() {
    let runs = [(); 2].map(|()| std::thread::spawn(|| start(SHORT)));
    let [one, other] = runs.map(|run| run.join().expect("it keeps its promises"));
    assert_eq!(one, other);
}

#[test]
fn a_cluster_keeps_its_promises_whatever_the_seed() {
    match number("CAMBIUM_SEED") {
        Some(seed) => simulate_one(seed),
        None => simulate_all(FIRST_SEEDS),
    }
}

#[test]
#[ignore = "long: make soak"]
fn long_series_of_seeds() {
    let from = number("CAMBIUM_SEED_FROM").unwrap_or_else(|| rand::random::<u32>().into());
    simulate_all(from..from + number("CAMBIUM_SEED_COUNT").unwrap_or(300));
}
