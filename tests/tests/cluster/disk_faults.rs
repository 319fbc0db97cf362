//! Disk faults on one node of three: a file is flipped, truncated, removed or rolled back, or the whole directory is rolled back
//! or wiped. The node is started again with its usual command, and nobody does anything else. Each case must end with three
//! equal replicas of every shard and all acknowledged rows.
//!
//! `CAMBIUM_CLUSTER_FAULTS` is the number of cases in the long form. The seed decides the node, the fault and the file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{Rng, SeedableRng};
use tests::cluster::Cluster;

use crate::ledger::{Ledger, copy_over, offline, page_where, rebuilt, split, with_one_command_line};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Flip,
    Truncate,
    Remove,
    RollBackFile,
    /// To a copy of the stopped node.
    RollBackDirectory,
    /// To a copy that was taken while the node ran, as by a snapshot of the file system.
    RollBackSnapshot,
    Wipe,
}

/// Faults of one file come twice as often as the others.
const FAULTS: [Fault; 11] = [
    Fault::Flip,
    Fault::RollBackSnapshot,
    Fault::Truncate,
    Fault::Remove,
    Fault::RollBackFile,
    Fault::RollBackDirectory,
    Fault::Flip,
    Fault::Truncate,
    Fault::Remove,
    Fault::RollBackFile,
    Fault::Wipe,
];

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_heal() -> Result<()> {
    campaign(tests::SEED, 2).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: make soak"]
async fn long_series_of_disk_faults() -> Result<()> {
    campaign(tests::fresh_seed(), tests::amount("CAMBIUM_CLUSTER_FAULTS", 50)).await
}

async fn campaign(seed: u64, cases: usize) -> Result<()> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut cluster = with_one_command_line("1")?;
    offline("init", &cluster.data(1))?;
    cluster.restart(1).await?;
    let mut ledger = Ledger::create(&cluster, 1).await?;
    split(&cluster, 1).await?;
    cluster.restart(2).await?;
    cluster.restart(3).await?;
    cluster.settle().await?;
    let mut rebuild_count = 0;
    for (case, fault) in FAULTS.into_iter().cycle().take(cases).enumerate() {
        let node = random.random_range(1..=3);
        let outcome = run_case(&mut cluster, &mut ledger, (node, fault), &mut random).await;
        let (target, is_rebuilt) = outcome.with_context(|| format!("case {case}: {fault:?} on node {node}"))?;
        println!("case {case}: {fault:?} of {target} on node {node}, rebuilt: {is_rebuilt}");
        rebuild_count += usize::from(is_rebuilt);
    }
    println!("{cases} cases healed, {rebuild_count} of them by a rebuild");
    cluster.stop_all().await?;
    for node in 1..=3 {
        tests::check(&cluster.data(node))?;
    }
    cluster.finish().await
}

/// Returns what was damaged, and whether the node was rebuilt: some files are not needed.
async fn run_case(
    cluster: &mut Cluster,
    ledger: &mut Ledger,
    (node, fault): (usize, Fault),
    random: &mut StdRng,
) -> Result<(String, bool)> {
    let (data, copy, other) = (cluster.data(node), cluster.directory().join("copy"), node % 3 + 1);
    let before = rebuild_count(cluster, node).await?;
    match fault {
        Fault::RollBackFile | Fault::RollBackSnapshot => {
            cluster.pause(node)?;
            copy_over(&data, &copy)?;
            cluster.resume(node)?;
        }
        Fault::RollBackDirectory => {
            cluster.stop(node).await?;
            copy_over(&data, &copy)?;
            ledger.write(cluster, other, 1).await?;
            cluster.restart(node).await?;
            cluster.settle().await?;
        }
        Fault::Flip | Fault::Truncate | Fault::Remove | Fault::Wipe => {}
    }
    ledger.write(cluster, node, random.random_range(1..10)).await?;
    match random.random_bool(0.7) {
        true => cluster.kill(node)?,
        false => cluster.stop(node).await?,
    }
    let target = inflict(fault, &data, &copy, random)?;
    ledger.write(cluster, other, random.random_range(0..3)).await?;
    cluster.restart(node).await?;
    if fault == Fault::RollBackDirectory {
        rebuilt(cluster, node, before + 1).await?;
    }
    let has_three_members = |nodes: &serde_json::Value| {
        let states = nodes.as_array().into_iter().flatten().map(|node| &node["state"]);
        states.filter(|state| *state != "decommissioned").count() == 3
    };
    page_where(cluster, other, "/admin/nodes", has_three_members).await?;
    ledger.write(cluster, node, 1).await?;
    ledger.verify_healed(cluster, node).await?;
    Ok((
        target,
        fault == Fault::Wipe || rebuild_count(cluster, node).await? > before,
    ))
}

async fn rebuild_count(cluster: &Cluster, node: usize) -> Result<u64> {
    let (_, health) = cluster.get(node, "/health").await?;
    Ok(health["rebuilds"]["count"].as_u64().unwrap_or(0))
}

/// Damages a stopped node's directory, and returns the name of what was hit.
fn inflict(fault: Fault, data: &Path, copy: &Path, random: &mut StdRng) -> Result<String> {
    let file = match fault {
        Fault::RollBackFile => {
            let differs = |file: &PathBuf| std::fs::read(copy.join(file)).ok() != std::fs::read(data.join(file)).ok();
            choose(files(copy)?.into_iter().filter(differs), random)?
        }
        _ => choose(files(data)?.into_iter(), random)?,
    };
    let path = data.join(&file);
    match fault {
        Fault::Flip | Fault::Truncate => {
            let mut bytes = std::fs::read(&path)?;
            let at = random.random_range(0..bytes.len());
            match fault {
                Fault::Flip => bytes[at] ^= 1 << random.random_range(0..8),
                _ => bytes.truncate(at),
            }
            // Another digit names another format, which a node cannot tell from the truth: see docs/damage.md.
            if file.ends_with("VERSION") && bytes.get(at).is_some_and(u8::is_ascii_digit) {
                bytes[at] ^= 0x80;
            }
            std::fs::write(&path, bytes)?;
        }
        Fault::Remove => std::fs::remove_file(&path)?,
        Fault::RollBackFile => drop(std::fs::copy(copy.join(&file), &path)?),
        Fault::RollBackDirectory | Fault::RollBackSnapshot => {
            return copy_over(copy, data).map(|()| "everything".into());
        }
        Fault::Wipe => return Ok(std::fs::remove_dir_all(data).map(|()| "everything".into())?),
    }
    Ok(file.display().to_string())
}

/// The files of a data directory that are not empty, relative to it. RocksDB's diagnostic logs are left out.
fn files(data: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for folder in ["", "db"] {
        for entry in std::fs::read_dir(data.join(folder))? {
            let entry = entry?;
            let (metadata, name) = (entry.metadata()?, entry.file_name());
            if metadata.is_file() && metadata.len() > 0 && !name.to_string_lossy().starts_with("LOG") {
                files.push(Path::new(folder).join(name));
            }
        }
    }
    files.sort();
    Ok(files)
}

/// Chooses a kind of file first, so that rare kinds are hit as well. Write-ahead logs and table files count three times.
fn choose(files: impl Iterator<Item = PathBuf>, random: &mut StdRng) -> Result<PathBuf> {
    let mut kinds: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for file in files {
        let kind = file
            .to_string_lossy()
            .replace(|letter: char| letter.is_ascii_digit(), "");
        kinds.entry(kind).or_default().push(file);
    }
    let weight = |kind: &str| if kind.starts_with("db/.") { 3 } else { 1 };
    let weighted = (kinds.iter()).flat_map(|(kind, files)| std::iter::repeat_n(files, weight(kind)));
    let file = weighted.choose(random).and_then(|files| files.choose(random));
    file.cloned().context("there is no such file")
}
