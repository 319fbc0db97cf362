//! Shards are split while connections move money between rows of all of them, and the process is killed with SIGKILL again and
//! again meanwhile. Clients see no error but those that say to try again; every acknowledged transfer is there once, the sum is
//! constant, and `cambium check` finds rows and index entries in order after every kill.
//!
//! `CAMBIUM_SPLIT_CYCLES` is the number of kills in the long form.

use std::collections::HashSet;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tests::{PATIENCE, Server};
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

const ACCOUNTS: i32 = 64;
const CLIENTS: usize = 6;

async fn prepare(client: &Client) -> Result<()> {
    let statements = format!(
        "CREATE TABLE account (id int PRIMARY KEY, balance int, code text UNIQUE);
         CREATE INDEX ON account (balance);
         CREATE TABLE ledger (id bigint PRIMARY KEY, note text UNIQUE, account int REFERENCES account);
         CREATE INDEX ON ledger (account);
         INSERT INTO account SELECT i, 1000, 'code ' || i || ':0' FROM generate_series(1, {ACCOUNTS}) AS g(i)"
    );
    Ok(client.batch_execute(&statements).await?)
}

/// One transfer, which changes an entry of each index, with a row of its own in `ledger`.
async fn transfer(client: &Client, id: i64) -> Result<(), tokio_postgres::Error> {
    let (from, to, amount) = {
        let mut random = StdRng::seed_from_u64(id as u64);
        let from = random.random_range(1..=ACCOUNTS);
        let to = 1 + (from + random.random_range(0..ACCOUNTS - 1)) % ACCOUNTS;
        (from, to, random.random_range(1..10))
    };
    client
        .batch_execute(&format!(
            "BEGIN;
             UPDATE account SET balance = balance - {amount}, code = 'code {from}:{id}' WHERE id = {from};
             UPDATE account SET balance = balance + {amount}, code = 'code {to}:{id}' WHERE id = {to};
             INSERT INTO ledger VALUES ({id}, 'transfer {id}', {from});
             COMMIT"
        ))
        .await
}

/// Works until the server is gone or it is told to stop; the transfers that were acknowledged.
async fn work(client: Client, next: Arc<AtomicU64>, stop: Arc<AtomicBool>) -> Vec<i64> {
    let mut done = Vec::new();
    while !stop.load(Ordering::Relaxed) && !client.is_closed() {
        let id = next.fetch_add(1, Ordering::Relaxed) as i64;
        match transfer(&client, id).await {
            Ok(()) => done.push(id),
            Err(error) => {
                if let Some(code) = error.code() {
                    let is_retryable =
                        [SqlState::T_R_SERIALIZATION_FAILURE, SqlState::T_R_DEADLOCK_DETECTED].contains(code);
                    assert!(is_retryable, "{error:?}");
                }
                drop(client.batch_execute("ROLLBACK").await);
            }
        }
    }
    done
}

/// Shards that own something and are not being split, and how many are.
async fn shards(client: &Client) -> Result<(Vec<i64>, i64)> {
    let moving = client.query("SELECT shard_id FROM cambium.moves", &[]).await?;
    let moving: HashSet<i64> = moving.iter().map(|row| row.get(0)).collect();
    let own = "SELECT shard_id FROM cambium.shards WHERE shard_id > 0 AND split_into IS NULL";
    let own = client.query(own, &[]).await?;
    let still = own.iter().map(|row| row.get(0)).filter(|shard| !moving.contains(shard));
    Ok((still.collect(), moving.len() as i64))
}

/// Has a shard split.
async fn split(client: &Client, dice: &mut StdRng) -> Result<()> {
    let (own, _) = shards(client).await?;
    if own.is_empty() {
        return Ok(());
    }
    let shard = own[dice.random_range(0..own.len())];
    client.execute("SELECT cambium.split_shard($1)", &[&shard]).await?;
    Ok(())
}

async fn verify(client: &Client, acknowledged: &[i64]) -> Result<()> {
    let sum: i64 = client.query_one("SELECT sum(balance) FROM account", &[]).await?.get(0);
    ensure!(sum == i64::from(ACCOUNTS) * 1000, "a transfer is half there: {sum}");
    let rows = client.query("SELECT id FROM ledger", &[]).await?;
    let present: HashSet<i64> = rows.iter().map(|row| row.get(0)).collect();
    ensure!(present.len() == rows.len(), "a row comes twice");
    let lost: Vec<&i64> = acknowledged.iter().filter(|id| !present.contains(id)).collect();
    ensure!(lost.is_empty(), "acknowledged transfers are lost: {lost:?}");
    Ok(())
}

/// A start that is killed before it gets far.
async fn start_in_vain(data: &Path, dice: &mut StdRng) -> Result<()> {
    let mut process = Command::new(tests::binary()?)
        .args(["start", "--sql", "127.0.0.1:0", "--http", "127.0.0.1:0", "--data"])
        .arg(data)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    let run = dice.random_range(50..500);
    tokio::time::sleep(Duration::from_millis(run)).await;
    process.kill()?;
    process.wait()?;
    Ok(())
}

/// One run of the server, from its start to its violent end in the middle of a split.
async fn cycle(data: &Path, dice: &mut StdRng, next: &Arc<AtomicU64>, acknowledged: &mut Vec<i64>) -> Result<()> {
    let server = Server::start(data)?;
    let client = server.connect().await?;
    let stop = Arc::new(AtomicBool::new(false));
    let mut workers = Vec::new();
    for _ in 0..CLIENTS {
        workers.push(tokio::spawn(work(server.connect().await?, next.clone(), stop.clone())));
    }
    split(&client, dice).await?;
    let run = dice.random_range(50..1000);
    tokio::time::sleep(Duration::from_millis(run)).await;
    server.kill()?;
    for worker in workers {
        acknowledged.extend(worker.await?);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_are_split_under_load_and_across_kills() -> Result<()> {
    split_and_kill(3, tests::SEED).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: make soak"]
async fn long_series_of_splits_and_kills() -> Result<()> {
    split_and_kill(tests::amount("CAMBIUM_SPLIT_CYCLES", 15), tests::fresh_seed()).await
}

async fn split_and_kill(cycles: u32, seed: u64) -> Result<()> {
    let dice = &mut StdRng::seed_from_u64(seed);
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start_with(&data, &["--shards", "2"])?;
    prepare(&server.connect().await?).await?;
    server.stop()?;
    let (next, mut acknowledged) = (Arc::new(AtomicU64::new(1)), Vec::new());
    for _ in 0..cycles {
        cycle(&data, dice, &next, &mut acknowledged).await?;
        start_in_vain(&data, dice).await?;
        tests::check(&data)?;
    }
    // What was begun is finished, with clients at work that see nothing of it.
    let server = Server::start(&data)?;
    let client = server.connect().await?;
    let stop = Arc::new(AtomicBool::new(false));
    let worker = tokio::spawn(work(server.connect().await?, next.clone(), stop.clone()));
    split(&client, dice).await?;
    let (deadline, last) = (Instant::now() + PATIENCE, next.load(Ordering::Relaxed) + 20);
    let own = loop {
        let (own, moving_count) = shards(&client).await?;
        if moving_count == 0 && next.load(Ordering::Relaxed) >= last {
            break own;
        }
        ensure!(Instant::now() < deadline, "a split does not end: {own:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    stop.store(true, Ordering::Relaxed);
    acknowledged.extend(worker.await?);
    ensure!(own.len() > 3 && !acknowledged.is_empty(), "{own:?}");
    verify(&client, &acknowledged).await?;
    server.stop()?;
    println!(
        "{} shards, {} transfers; {}",
        own.len(),
        acknowledged.len(),
        tests::check(&data)?.trim()
    );
    Ok(())
}
