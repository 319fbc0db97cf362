//! What the operator of a damaged node sees: the refusal, accepting the loss, and the scrub.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tests::cluster::Cluster;
use tests::disk_faults::{Target, content, flip};
use tests::{PATIENCE, Server};

pub const OPTIONS: [&str; 4] = ["--shards", "2", "--node", "127.0.0.1:0"];

/// What a node says that does not start.
pub fn refusal(data: &Path, options: &[&str]) -> Result<String> {
    let log = data.with_extension("log");
    std::fs::write(&log, "")?;
    match Server::start_with(data, &[&OPTIONS[..], options].concat()) {
        Ok(_) => bail!("the node starts"),
        Err(_) => Ok(std::fs::read_to_string(log)?),
    }
}

/// The code that a refusal offers for `--accept-data-loss`.
pub fn code_in(refusal: &str) -> Result<&str> {
    let offer = refusal.split("--accept-data-loss=").nth(1);
    let code = offer.and_then(|rest| rest.split(' ').next());
    code.with_context(|| format!("no code is offered: {refusal}"))
}

/// Flips a bit in the middle of the largest file of a kind, and returns the file's name.
fn flip_largest(data: &Path, target: Target) -> Result<String> {
    let size = |name: &Path| data.join(name).metadata().map_or(0, |file| file.len());
    let name = target.files(data)?.into_iter().max_by_key(|name| size(name));
    let name = name.context("there is such a file")?;
    flip(&data.join(&name), size(&name) / 2, 0)?;
    Ok(name.to_string_lossy().into_owned())
}

async fn count_and_max(server: &Server) -> Result<(i64, i32)> {
    let row = server
        .connect()
        .await?
        .query_one("SELECT count(*), max(id) FROM t", &[])
        .await?;
    Ok((row.get(0), row.get(1)))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_in_the_log_is_refused_until_that_loss_is_accepted() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start_with(&data, &OPTIONS)?;
    let client = server.connect().await?;
    client
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY, body text)")
        .await?;
    for id in 1..=100 {
        client
            .batch_execute(&format!("INSERT INTO t VALUES ({id}, repeat('x', 2000))"))
            .await?;
    }
    server.kill()?;
    let (current, aside) = (data.join("db/CURRENT"), directory.path().join("CURRENT"));
    std::fs::rename(&current, &aside)?;
    let harmless = refusal(&data, &[])?;
    ensure!(!harmless.contains("Also damaged"), "{harmless}");

    // Consent to a fault that costs nothing does not cover another, and the first does not hide it.
    let wal = flip_largest(&data, Target::Wal)?;
    let said = refusal(&data, &[&format!("--accept-data-loss={}", code_in(&harmless)?)])?;
    ensure!(
        said.contains("db/CURRENT: it is missing") && said.contains(&wal),
        "{said}"
    );
    std::fs::rename(&aside, &current)?;

    let before = content(&data)?;
    let said = refusal(&data, &[])?;
    ensure!(said.contains(&wal), "{said}");
    for without_code in ["--accept-data-loss", "--accept-data-loss=yes"] {
        assert_eq!(code_in(&refusal(&data, &[without_code])?)?, code_in(&said)?);
    }
    ensure!(content(&data)? == before, "a refusal has changed the directory");

    let accept = format!("--accept-data-loss={}", code_in(&said)?);
    let accepting = [&OPTIONS[..], &[accept.as_str()]].concat();
    let server = Server::start_with(&data, &accepting)?;
    let (count, max) = count_and_max(&server).await?;
    ensure!(
        (20..80).contains(&count) && count == i64::from(max),
        "{count} rows up to {max}"
    );
    let log = std::fs::read_to_string(data.with_extension("log"))?;
    ensure!(log.contains("dropped the last") && log.contains("damaged-1"), "{log}");
    assert!(std::fs::read(data.join("damaged-1").join(&wal))? == before[Path::new(&wal)]);
    server
        .connect()
        .await?
        .batch_execute("INSERT INTO t VALUES (1000)")
        .await?;
    server.kill()?;

    // The option is forgotten in a service's command line: it does no harm, and does not cover the next damage.
    let server = Server::start_with(&data, &accepting)?;
    assert_eq!(count_and_max(&server).await?, (count + 1, 1000));
    server.stop()?;
    tests::check(&data)?;
    std::fs::remove_file(data.join("db/CURRENT"))?;
    let said = refusal(&data, &[&accept])?;
    ensure!(said.contains("db/CURRENT: it is missing"), "{said}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_of_a_cluster_cannot_accept_a_loss() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "1"]).await?;
    cluster.join(1).await?;
    for node in [1, 2] {
        cluster.kill(node)?;
    }
    let (first, second) = (cluster.data(1), cluster.data(2));
    std::fs::remove_dir_all(first.join("db"))?;
    let said = refusal(&first, &["--accept-data-loss"])?;
    ensure!(said.contains("cluster of several nodes"), "{said}");

    // Without its watermark and its member file, the node finds out from what it has salvaged.
    std::fs::remove_file(second.join("SYNCED"))?;
    std::fs::remove_file(second.join("CLUSTER"))?;
    let before = content(&second)?;
    let accept = format!(
        "--accept-data-loss={}",
        code_in(&refusal(&second, &["--accept-data-loss"])?)?
    );
    let said = refusal(&second, &[&accept])?;
    ensure!(said.contains("cluster of several nodes"), "{said}");
    ensure!(content(&second)? == before, "a refusal has changed the directory");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scrub_shows_damage_in_health_log_and_metrics() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "1", "--scrub-interval-seconds", "1"]).await?;
    let fill = "CREATE TABLE t AS SELECT id, md5(id::text) FROM generate_series(1, 2000) id";
    cluster.connect(1).await?.batch_execute(fill).await?;
    cluster.stop(1).await?;
    cluster.restart(1).await?;
    assert_eq!(cluster.get(1, "/health").await?.0, 200);
    let table = flip_largest(&cluster.data(1), Target::Table)?;
    let started = Instant::now();
    let page = loop {
        if let (503, page) = cluster.get(1, "/health").await? {
            break page;
        }
        ensure!(started.elapsed() < PATIENCE, "the damage is not found");
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    assert_eq!(page["status"], "damaged");
    ensure!(page.to_string().contains(&table), "{page}");
    cluster.log_says(1, &[&table]).await?;
    let (_, metrics) = cluster.page(1, "GET", "/metrics", "").await?;
    ensure!(
        metrics.contains("cambium_damaged_files_total{found_by=\"scrub\"} 1"),
        "{metrics}"
    );

    // The Raft log is still whole, or else the damaged file was a part of it: the rows are kept either way.
    cluster.kill(1)?;
    let data = cluster.data(1);
    let accept = format!("--accept-data-loss={}", code_in(&refusal(&data, &[])?)?);
    let server = Server::start_with(&data, &[&OPTIONS[..], &[accept.as_str()]].concat())?;
    assert_eq!(count_and_max(&server).await?, (2000, 2000));
    server.stop()
}
