//! Three nodes beside PostgreSQL with two synchronous replicas, and what a transaction costs for each shard it touches.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::{Pair, Plan, documents, measure};
use crate::pgbench::{self, Length, Load, Script};
use crate::report::Report;
use crate::server::{Role, Server};

const MESSAGES: &str = "cambium_messages_sent_total";
/// What Cambium counts, its unit, and how much of it a transaction may cost for each shard: about twice what was measured.
const COSTS: [(&str, &str, f64); 4] = [
    (MESSAGES, "messages", 32.0),
    ("cambium_message_bytes_sent_total", "bytes sent", 2200.0),
    ("cambium_log_flushes_total", "flushes", 9.0),
    ("cambium_log_bytes_total", "bytes logged", 1600.0),
];
/// How many shards a transaction changes.
const SHARDS: [usize; 4] = [1, 2, 4, SHARDS_MAX];
/// Shards of a cluster that has several.
const SHARDS_MAX: usize = 8;
/// Transactions of each of them: one after the other, so that nothing is shared.
const TRANSACTIONS: u64 = 200;
/// How long is looked at what nodes say when nobody asks them for anything.
const IDLE: Duration = Duration::from_secs(2);

/// Compares a cluster as it begins, with one shard: through the node that leads it, and through another one.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let mut pair = Pair::start_replicated(plan, 1)?;
    each_load(plan, &mut pair, |pair, load, name, least| {
        pair.cambium.turn_to(Role::Leader)?;
        compare(plan, pair, load, &format!("three replicas: {name}"), least, report)?;
        pair.cambium.turn_to(Role::Follower)?;
        compare(plan, pair, load, "the same through a follower", None, report)
    })
}

/// Compares a cluster whose tables are spread over shards that all three nodes lead.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run_sharded(plan: &Plan, report: &mut Report) -> Result<()> {
    let mut pair = Pair::start_replicated(plan, SHARDS_MAX)?;
    each_load(plan, &mut pair, |pair, load, name, _| {
        compare(plan, pair, load, &format!("{SHARDS_MAX} shards: {name}"), None, report)
    })
}

/// TPC-B-like on eight shards over the same on one, each through the leader of its first shard.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run_scale_out(plan: &Plan, report: &mut Report) -> Result<()> {
    let directories = [super::directory(plan)?, super::directory(plan)?];
    let one = Server::start_cluster(directories[0].path(), &plan.binary, 1)?;
    let eight = Server::start_cluster(directories[1].path(), &plan.binary, SHARDS_MAX)?;
    [&one, &eight]
        .into_iter()
        .try_for_each(|cluster| pgbench::initialise(cluster, 10))?;
    let load = plan.load(16, "simple", Script::Builtin("tpcb-like"));
    let ratio = |_| Ok(measure(&eight, &load)?.rate / measure(&one, &load)?.rate);
    let mut ratios = (0..plan.rounds).map(ratio).collect::<Result<Vec<f64>>>()?;
    ratios.sort_by(f64::total_cmp);
    report.single(
        "TPC-B-like, scale 10: eight shards over one",
        "",
        ratios[ratios.len() / 2],
    );
    Ok(())
}

/// Makes the tables of one load after the other, and has it run: with its name, and the ratio that is asked for.
fn each_load(
    plan: &Plan,
    pair: &mut Pair,
    mut run: impl FnMut(&mut Pair, &Load, &str, Option<f64>) -> Result<()>,
) -> Result<()> {
    for (scale, least) in [(1, 1.0), (10, 0.5)] {
        pair.both()
            .into_iter()
            .try_for_each(|server| pgbench::initialise(server, scale))?;
        if scale == 1 {
            let load = plan.load(8, "simple", Script::Builtin("select-only"));
            run(pair, &load, "select-only, 8 clients", None)?;
        }
        let load = plan.load(16, "simple", Script::Builtin("tpcb-like"));
        run(
            pair,
            &load,
            &format!("TPC-B-like, scale {scale}, 16 clients"),
            Some(least),
        )?;
    }
    pair.sql(documents::SHARED_DOCUMENT)?;
    let load = plan.load(16, "simple", Script::Text(documents::SHARED_PATHS.into()));
    run(pair, &load, "16 clients, 16 paths of one document", Some(1.0))
}

/// As [`Pair::compare`], with the messages between nodes.
pub(super) fn compare(
    plan: &Plan,
    pair: &Pair,
    load: &Load,
    name: &str,
    least: Option<f64>,
    report: &mut Report,
) -> Result<()> {
    let (mut rates, mut costs) = (Vec::new(), Vec::new());
    let (mut messages, mut transactions, mut cpu) = (0.0, 0.0, 0.0);
    for _ in 0..plan.rounds {
        let postgres = measure(&pair.postgres, load)?;
        let before = pair.cambium.counter(MESSAGES)?;
        let cambium = measure(&pair.cambium, load)?;
        messages += pair.cambium.counter(MESSAGES)? - before;
        transactions += cambium.transactions;
        cpu += cambium.cpu * cambium.transactions;
        rates.push((postgres.rate, cambium.rate));
        costs.push((postgres.cpu, cambium.cpu));
    }
    report.pairs(name, "/s", rates, true, least);
    report.pairs("… CPU of all servers for one", "µs", costs, false, None);
    report.single("… messages between nodes for one", "", messages / transactions);
    report.single("… CPU for a message", "µs", cpu / messages);
    Ok(())
}

/// Transactions that change one document on each of so many shards.
///
/// # Errors
/// What a server or pgbench reports; a cost that is not counted, or too high for the number of shards.
pub fn run_costs(plan: &Plan, report: &mut Report) -> Result<()> {
    let data = super::directory(plan)?;
    let cluster = &Server::start_cluster(data.path(), &plan.binary, SHARDS_MAX)?;
    let documents = one_on_each_shard(cluster)?;
    let idle = {
        let before = counters(cluster)?;
        std::thread::sleep(IDLE);
        let after = counters(cluster)?;
        std::array::from_fn::<_, { COSTS.len() }, _>(|at| (after[at] - before[at]) / IDLE.as_secs_f64())
    };
    for shards in SHARDS {
        let chosen = documents.get(..shards).context("the cluster has too few shards")?;
        let updates: String = chosen
            .iter()
            .map(|id| format!("UPDATE spread SET doc['n'] = ':value' WHERE id = {id};\n"))
            .collect();
        let script = format!("\\set value random(1, 1000000)\nBEGIN;\n{updates}COMMIT;\n");
        let load = Load {
            length: Length::Transactions(TRANSACTIONS),
            ..plan.load(1, "simple", Script::Text(script))
        };
        let (before, began) = (counters(cluster)?, Instant::now());
        let run = pgbench::run(cluster, &load)?;
        let (seconds, after) = (began.elapsed().as_secs_f64(), counters(cluster)?);
        let name = format!("a transaction over {shards} shards");
        report.single(&name, "ms", 1000.0 / run.rate);
        for (at, (_, unit, per_shard_max)) in COSTS.iter().enumerate() {
            let spent = (after[at] - before[at] - idle[at] * seconds) / TRANSACTIONS as f64;
            report.single(&format!("… {unit}"), "", spent);
            let allowed = 1.0..=per_shard_max * shards as f64;
            ensure!(allowed.contains(&spent), "{name}: {spent:.1} {unit}, not {allowed:?}");
        }
    }
    Ok(())
}

fn counters(cluster: &Server) -> Result<[f64; COSTS.len()]> {
    let mut values = [0.0; COSTS.len()];
    for (value, (name, ..)) in values.iter_mut().zip(COSTS) {
        *value = cluster.counter(name)?;
    }
    Ok(values)
}

/// Documents of which no two are on one shard.
fn one_on_each_shard(cluster: &Server) -> Result<Vec<i32>> {
    cluster.sql(
        "CREATE TABLE spread (id int PRIMARY KEY, doc jsonb NOT NULL);
         INSERT INTO spread SELECT n, '{\"n\": 0}' FROM generate_series(1, 100) AS n",
    )?;
    let (mut documents, mut seen) = (Vec::new(), Vec::new());
    for id in 1..=100 {
        let plan = cluster.sql(&format!(
            "EXPLAIN (LOCKS) UPDATE spread SET doc['n'] = '1' WHERE id = {id}"
        ))?;
        let shard = plan
            .lines()
            .find_map(|line| line.split("one phase on shard ").nth(1))
            .with_context(|| format!("no shard is named by {plan}"))?
            .to_owned();
        if !seen.contains(&shard) {
            seen.push(shard);
            documents.push(id);
        }
    }
    Ok(documents)
}
