//! Seeded disk faults on one node. Each case ends with all acknowledged rows, or with a refusal that names the file and changes
//! nothing; after a refusal, accepting the loss gives a node that works. A power cut always ends with all rows.
//!
//! `CAMBIUM_DISK_FAULTS` is the number of cases in the long form.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use tests::disk_faults::{Fault, Harm, PowerCut, Target, content, copy};
use tests::{PATIENCE, SEED, Server};
use tokio_postgres::Client;

use crate::damage::{OPTIONS, code_in, refusal};

/// A directory to be damaged, in copies.
struct Prepared {
    data: PathBuf,
    /// The same directory when it had a third of the rows.
    older: PathBuf,
    /// Rows 1 to this were acknowledged.
    row_count: i32,
    /// What its server has synced, if it was killed.
    power_cut: Option<PowerCut>,
}

/// How a directory is prepared.
#[derive(Clone, Copy)]
struct Recipe {
    /// With a small log, shards are flushed and their logs purged, so there are many table files and write-ahead logs.
    log_bytes: &'static str,
    is_split: bool,
    is_killed: bool,
}

const ROWS_PER_STEP: i32 = 40;

async fn insert(client: &Client, step: i32) -> Result<()> {
    for id in step * ROWS_PER_STEP + 1..=(step + 1) * ROWS_PER_STEP {
        let statement = format!("INSERT INTO t VALUES ({id}, md5('{id}'), repeat(md5('{id}'), 10))");
        client.batch_execute(&statement).await?;
    }
    Ok(())
}

async fn split(client: &Client) -> Result<()> {
    client.batch_execute("SELECT cambium.split_shard(1)").await?;
    let started = Instant::now();
    let is_done = "SELECT count(*) FROM cambium.shards WHERE shard_id = 1 AND split_into IS NULL";
    while client.query_one(is_done, &[]).await?.get::<_, i64>(0) > 0 {
        ensure!(started.elapsed() < PATIENCE, "the split does not end");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

/// Kills a server while a commit waits for its sync.
async fn kill_during_commit(server: Server, data: &Path, power_cut: &PowerCut) -> Result<()> {
    let client = server.connect().await?;
    client
        .batch_execute("BEGIN; INSERT INTO t VALUES (0, 'in doubt', repeat('x', 50000))")
        .await?;
    power_cut.hold_log()?;
    let commit = tokio::spawn(async move { client.batch_execute("COMMIT").await });
    let started = Instant::now();
    while !power_cut.has_held_bytes(data)? {
        ensure!(started.elapsed() < PATIENCE, "the commit is not written");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    server.kill()?;
    ensure!(commit.await?.is_err(), "a commit was acknowledged without a sync");
    Ok(())
}

/// `None` without a C compiler.
async fn prepare(folder: &Path, recipe: Recipe) -> Result<Option<Prepared>> {
    std::fs::create_dir(folder)?;
    let Some(power_cut) = PowerCut::prepare(folder) else {
        return Ok(None);
    };
    let (data, older) = (folder.join("data"), folder.join("older"));
    let start = || {
        let mut command = Command::new(tests::binary()?);
        command.envs(power_cut.environment());
        Server::start_by(
            command,
            &data,
            &[&OPTIONS[..], &["--log-bytes", recipe.log_bytes]].concat(),
        )
    };
    let server = start()?;
    let client = server.connect().await?;
    client
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, body text)")
        .await?;
    insert(&client, 0).await?;
    server.kill()?;
    copy(&data, &older)?;
    let server = start()?;
    let client = server.connect().await?;
    insert(&client, 1).await?;
    if recipe.is_split {
        split(&client).await?;
    }
    insert(&client, 2).await?;
    match recipe.is_killed {
        true => kill_during_commit(server, &data, &power_cut).await?,
        false => server.stop()?,
    }
    Ok(Some(Prepared {
        data,
        older,
        row_count: 3 * ROWS_PER_STEP,
        power_cut: recipe.is_killed.then_some(power_cut),
    }))
}

async fn assert_whole(server: Server, prepared: &Prepared) -> Result<()> {
    let sound = "SELECT count(*) FROM t WHERE id > 0 AND name = md5(id::text) AND body = repeat(name, 10)";
    let found: i64 = server.connect().await?.query_one(sound, &[]).await?.get(0);
    ensure!(
        found == i64::from(prepared.row_count),
        "{found} rows of {}",
        prepared.row_count
    );
    server.kill()
}

/// Runs one case; returns whether the node refused to start.
async fn harm(prepared: &Prepared, fault: Fault, random: &mut StdRng) -> Result<bool> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    copy(&prepared.data, &data)?;
    let file = fault.inject(&data, &prepared.older, random)?;
    let before = content(&data)?;
    let said = match Server::start_with(&data, &OPTIONS) {
        Ok(server) => return assert_whole(server, prepared).await.map(|()| false),
        Err(error) => error.to_string(),
    };
    ensure!(
        refusal(&data, &[])?.lines().all(|line| said.contains(line)),
        "the second start differs"
    );
    let checked = tests::check(&data).err().context("the check passes")?.to_string();
    ensure!(content(&data)? == before, "the directory was changed: {said}");
    if fault == Fault(Target::Version, Harm::Flip) && said.contains("of a newer version") {
        return Ok(true);
    }
    let name = file.file_name().context("a file has a name")?.to_string_lossy();
    ensure!(
        said.contains(&*name) && checked.contains(&*name),
        "{name} is not named: {said}{checked}"
    );

    let accept = format!("--accept-data-loss={}", code_in(&said)?);
    let server = Server::start_with(&data, &[&OPTIONS[..], &[accept.as_str()]].concat())?;
    let client = server.connect().await?;
    let works = "CREATE TABLE later (id int PRIMARY KEY); INSERT INTO later SELECT generate_series(1001, 1020)";
    let started = Instant::now();
    // A split whose end was lost is finished again, which fails transactions meanwhile.
    while let Err(error) = client.batch_execute(works).await {
        let is_passing = error.code().is_some_and(|code| code.code() == "40001");
        ensure!(
            is_passing && started.elapsed() < PATIENCE / 2,
            "after the loss was accepted: {error:?}"
        );
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    match fault.0 {
        Target::Version | Target::Watermark | Target::Current | Target::Identity => {
            assert_whole(server, prepared).await?
        }
        Target::Manifest | Target::Wal | Target::Table | Target::Options | Target::Database => server.kill()?,
    }
    Ok(true)
}

/// Runs one power cut; returns how many bytes were not synced.
async fn cut_power(prepared: &Prepared, random: &mut StdRng) -> Result<u64> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    copy(&prepared.data, &data)?;
    let power_cut = prepared.power_cut.as_ref().context("the server was killed")?;
    let unsynced = power_cut.inject(&data, &prepared.data, &prepared.older, random)?;
    assert_whole(Server::start_with(&data, &OPTIONS)?, prepared).await?;
    tests::check(&data)?;
    Ok(unsynced)
}

async fn campaign(seed: u64, recipes: &[Recipe], faults: &[Fault], power_cut_count: usize) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut directories = Vec::new();
    for (index, recipe) in recipes.iter().enumerate() {
        let Some(prepared) = prepare(&folder.path().join(index.to_string()), *recipe).await? else {
            return Ok(());
        };
        directories.push(prepared);
    }
    let mut random = StdRng::seed_from_u64(seed);
    let mut outcomes = BTreeMap::<Fault, [usize; 2]>::new();
    for (number, fault) in faults.iter().enumerate() {
        let has_file = |prepared: &&Prepared| fault.0.files(&prepared.data).is_ok_and(|files| !files.is_empty());
        let fitting: Vec<&Prepared> = directories.iter().filter(has_file).collect();
        let prepared = fitting.choose(&mut random).context("a directory has such a file")?;
        let case = tokio::time::timeout(PATIENCE, harm(prepared, *fault, &mut random)).await?;
        let is_refused = case.with_context(|| format!("case {number}: {fault:?} in {}", prepared.data.display()))?;
        outcomes.entry(*fault).or_default()[usize::from(is_refused)] += 1;
    }
    for (fault, [whole, refused]) in &outcomes {
        println!("{fault:?}: {refused} refused, {whole} started with all rows");
    }
    let killed = directories.iter().filter(|prepared| prepared.power_cut.is_some());
    let mut unsynced = 0;
    for (number, prepared) in killed.cycle().take(power_cut_count).enumerate() {
        let case = cut_power(prepared, &mut random).await;
        unsynced += case.with_context(|| format!("power cut {number} in {}", prepared.data.display()))?;
    }
    println!("{power_cut_count} power cuts started with all rows; {unsynced} bytes were not synced");
    ensure!(unsynced > 0, "the power cuts took nothing away");
    Ok(())
}

const BUSY: Recipe = Recipe {
    log_bytes: "8192",
    is_split: false,
    is_killed: true,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_sample_of_disk_faults() -> Result<()> {
    let faults = [
        Fault(Target::Manifest, Harm::Truncate),
        Fault(Target::Wal, Harm::Remove),
        Fault(Target::Table, Harm::Flip),
        Fault(Target::Database, Harm::RollBack),
    ];
    campaign(SEED, &[BUSY], &faults, 2).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn long_disk_faults() -> Result<()> {
    let (seed, count) = (tests::fresh_seed(), tests::amount("CAMBIUM_DISK_FAULTS", 200usize));
    let recipes = [
        BUSY,
        Recipe { is_split: true, ..BUSY },
        Recipe {
            is_killed: false,
            ..BUSY
        },
        Recipe {
            log_bytes: "67108864",
            ..BUSY
        },
    ];
    // The large files get twice the cases.
    let mut faults = Fault::all();
    let is_large = |fault: &Fault| matches!(fault.0, Target::Manifest | Target::Wal | Target::Table);
    faults.extend(Fault::all().into_iter().filter(is_large));
    faults.shuffle(&mut StdRng::seed_from_u64(seed));
    let power_cut_count = count.div_ceil(8);
    let faults: Vec<Fault> = faults.into_iter().cycle().take(count - power_cut_count).collect();
    campaign(seed, &recipes, &faults, power_cut_count).await
}
