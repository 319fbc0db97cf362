//! Grown: the only shard of a cluster gets so many rows that it is split by itself, while clients move money. They see nothing worse
//! than an error they may retry, and each half has half of the rows. Prints how long the split took, and how long a client waited.
//!
//! `CAMBIUM_GROWN_MB` is how much is copied into it at most, which takes ten times as much of the disk. Only
//! a long form exists, because the size at which a shard splits is not an option.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tests::cluster::Cluster;
use tests::workload::{self, Cargo, Clients, History, Load};
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

const CLIENTS: usize = 2;
const ROWS_PER_MB: usize = 250;
/// Rows of a transaction.
const ROWS_AT_ONCE: usize = 1000;
/// Guards against a split that never ends.
const PATIENCE: Duration = Duration::from_secs(1200);
/// Time between two looks at the split.
const LOOK: Duration = Duration::from_millis(100);

/// A split as clients see it, with times of their history.
struct Split {
    began: u64,
    ended: u64,
    halves: Vec<i64>,
}

/// Waits until the first shard was split.
async fn await_split(client: Client, history: Arc<History>) -> Result<Split> {
    let look = "SELECT split_into, (SELECT count(*) FROM cambium.moves WHERE shard_id = 1)
                FROM cambium.shards WHERE shard_id = 1";
    let mut began = None;
    loop {
        let row = client.query_one(look, &[]).await?;
        let (halves, split_count): (Option<Vec<i64>>, i64) = (row.get(0), row.get(1));
        if split_count > 0 || halves.is_some() {
            began.get_or_insert_with(|| history.now());
        }
        if let (Some(began), Some(halves)) = (began, halves) {
            let ended = history.now();
            return Ok(Split { began, ended, halves });
        }
        tokio::time::sleep(LOOK).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "long: make soak"]
async fn long_growth_of_a_shard_until_it_splits() -> Result<()> {
    let megabytes: usize = tests::amount("CAMBIUM_GROWN_MB", 650);
    let mut cluster = Cluster::alone(&["--shards", "1"]).await?;
    for _ in 0..2 {
        cluster.join(1).await?;
    }
    cluster.settle().await?;
    let load = Load::on(
        &cluster,
        Clients {
            count: CLIENTS,
            ..Clients::busy()
        },
    )
    .await?;
    let history = load.history.clone();
    let client = cluster.connect(1).await?;
    let cargo = Cargo::prepare(&client).await?;
    let split = tokio::spawn(await_split(cluster.connect(2).await?, history.clone()));

    let started = history.now();
    let (mut rows, mut repeated_count) = (0, 0);
    // With much more in it, a half would soon be split as well.
    while rows < megabytes * ROWS_PER_MB && !split.is_finished() {
        match cargo.load(&client, rows..rows + ROWS_AT_ONCE).await {
            Ok(()) => rows += ROWS_AT_ONCE,
            // Who holds locks when the halves take over may lose them.
            Err(error) if error.code() == Some(&SqlState::T_R_SERIALIZATION_FAILURE) => repeated_count += 1,
            Err(error) => return Err(error.into()),
        }
    }
    let copied = history.now();
    let split = tokio::time::timeout(PATIENCE, split).await;
    let split = split.context("the shard is not split")???;
    cluster.settle().await?;
    load.stop().await?;
    println!("{}", workload::judge(&client, &history).await?);
    let worse = history.worse_errors();
    ensure!(worse.is_empty(), "clients saw {worse:?}");

    let seconds = |from: u64, to: u64| Duration::from_nanos(to.saturating_sub(from)).as_secs_f64();
    println!(
        "{} MB copied in {:.1} s, {repeated_count} transactions of it repeated; the split began after {:.1} s and took {:.1} s",
        rows / ROWS_PER_MB,
        seconds(started, copied),
        seconds(started, split.began),
        seconds(split.began, split.ended),
    );
    println!(
        "longest pause of a client: {:.2} s before the split, {:.2} s in it",
        history.longest_pause(CLIENTS, started..split.began).as_secs_f64(),
        history.longest_pause(CLIENTS, split.began..split.ended).as_secs_f64(),
    );

    let sums = "SELECT count(*), sum((doc->>'number')::bigint)::bigint FROM cargo";
    let sums = client.query_one(sums, &[]).await?;
    let found: (i64, i64) = (sums.get(0), sums.get(1));
    let count = rows as i64;
    ensure!(found == (count, count * (count - 1) / 2), "{found:?} of {count} rows");

    // All rows are equally large.
    let leaders =
        "SELECT shard_id, bytes FROM cambium.replicas WHERE role = 'leader' AND shard_id > 1 ORDER BY shard_id";
    let leaders = client.query(leaders, &[]).await?;
    let led: Vec<(i64, i64)> = leaders.iter().map(|row| (row.get(0), row.get(1))).collect();
    let [(first, bytes), (second, other_bytes)] = led[..] else {
        bail!("these shards are led, with so many bytes: {led:?}");
    };
    ensure!(split.halves == [first, second], "{:?}, {led:?}", split.halves);
    println!("halves of {} and {} MB", bytes / 1_000_000, other_bytes / 1_000_000);
    let share = bytes as f64 / (bytes + other_bytes) as f64;
    ensure!(
        (0.4..0.6).contains(&share),
        "the first half has {share:.2} of the bytes"
    );
    cluster.finish().await
}
