//! Rolling upgrades: nodes change their version one by one while clients work on all of them.
//!
//! The short form stands in for the previous release with `--hold-version`. The long form runs its real binary.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use tests::binary;
use tests::cluster::{Cluster, SHORT_LOG};
use tests::workload::{Clients, Load, judge};

use crate::ledger::eventually;

/// A cluster version, and the format of its directories.
type Level = (i32, u32);

const OLD: Level = (13, 8);
const PREVIOUS: Level = (18, 13);
const NEW: Level = (19, 14);

/// What a node is started as.
#[derive(Clone, Copy)]
enum Release<'a> {
    Current,
    /// This build, held at the oldest version.
    Held,
    Binary(&'a Path),
}

/// Sets what a node runs from its next start on, and the node that it joins.
fn install(cluster: &mut Cluster, node: usize, release: Release<'_>, seed: Option<usize>) {
    let (held, seed) = (OLD.0.to_string(), seed.map(|seed| cluster.node_address(seed)));
    let common = cluster.options.clone();
    let mut options: Vec<&str> = common.iter().map(String::as_str).collect();
    options.extend(seed.iter().flat_map(|seed| ["--join", seed]));
    cluster.set_binary(node, None);
    match release {
        Release::Current => {}
        Release::Held => options.extend(["--hold-version", &held]),
        Release::Binary(path) => cluster.set_binary(node, Some(path)),
    }
    cluster.set_options(node, &options);
}

async fn add(cluster: &mut Cluster, release: Release<'_>, seed: Option<usize>) -> Result<usize> {
    let node = cluster.add(&[])?;
    install(cluster, node, release, seed);
    cluster.restart(node).await?;
    Ok(node)
}

/// Stops a node under its clients, and waits until all of them commit on the others.
async fn stop(cluster: &mut Cluster, load: &Load, node: usize) -> Result<()> {
    cluster.stop(node).await?;
    load.history.await_everybody().await.map(drop)
}

/// Starts a node, and waits until its replicas have caught up.
async fn start(cluster: &mut Cluster, node: usize, release: Release<'_>) -> Result<()> {
    install(cluster, node, release, None);
    cluster.restart(node).await?;
    cluster.settle().await
}

fn format_of(data: &Path) -> Result<u32> {
    let text = std::fs::read_to_string(data.join("VERSION"))?;
    Ok(text.trim().trim_start_matches("cambium ").parse()?)
}

/// The protocols of each node, as one node shows them: `cluster version/oldest/newest`.
async fn versions(cluster: &Cluster, node: usize) -> Result<Vec<String>> {
    let query =
        "SELECT concat_ws('/', cluster_version, protocol_min, protocol_max) FROM cambium.nodes ORDER BY node_id";
    let rows = cluster.connect(node).await?.query(query, &[]).await?;
    Ok(rows.iter().map(|row| row.get(0)).collect())
}

/// Checks the cluster version that one node reports, and the directories of all three.
async fn is_at(cluster: &Cluster, node: usize, (version, format): Level) -> Result<()> {
    let metrics = cluster.page(node, "GET", "/metrics", "").await?.1;
    let line = metrics.lines().find(|line| line.starts_with("cambium_cluster_version"));
    ensure!(
        line == Some(&format!("cambium_cluster_version {version}")),
        "node {node}: {line:?}"
    );
    for node in 1..=3 {
        let found = format_of(&cluster.data(node))?;
        ensure!(found == format, "node {node} has format {found}");
    }
    Ok(())
}

async fn upgrade(previous: Release<'_>, shards: &str, clients: Clients) -> Result<()> {
    let mut cluster = Cluster::empty()?;
    cluster.options = vec!["--shards".into(), shards.into()];
    let (old, last) = match previous {
        Release::Binary(_) => (PREVIOUS, "18/13/18"),
        Release::Current | Release::Held => (OLD, "13/13/19"),
    };
    // Each version admits the other.
    add(&mut cluster, previous, None).await?;
    add(&mut cluster, Release::Current, Some(1)).await?;
    add(&mut cluster, previous, Some(2)).await?;
    cluster.settle().await?;
    let load = Load::on(&cluster, clients).await?;
    load.history.await_each_kind().await?;

    // The new binary has worked in this directory, and is rolled back.
    stop(&mut cluster, &load, 2).await?;
    start(&mut cluster, 2, previous).await?;

    for node in [1, 2] {
        stop(&mut cluster, &load, node).await?;
        start(&mut cluster, node, Release::Current).await?;
        is_at(&cluster, node, old).await?;
    }
    eventually(async || {
        let found = versions(&cluster, 1).await?;
        let new = format!("{}/13/19", old.0);
        ensure!(found == [&new, &new, last], "{found:?}");
        Ok(())
    })
    .await?;
    if old == OLD {
        refuses_a_backup(&cluster, 1)?;
        stores_nothing_new(&cluster, 1).await?;
    }
    // All nodes that run are new, and the one that is down still counts.
    stop(&mut cluster, &load, 3).await?;
    load.history.await_everybody().await?;
    is_at(&cluster, 1, old).await?;
    start(&mut cluster, 3, Release::Current).await?;
    for node in 1..=3 {
        eventually(async || {
            let found = versions(&cluster, node).await?;
            ensure!(found == ["19/13/19"; 3], "{found:?}");
            is_at(&cluster, node, NEW).await
        })
        .await?;
    }
    load.history.await_everybody().await?;

    let history = load.stop().await?;
    println!("{}", judge(&cluster.connect(3).await?, &history).await?);
    ensure!(history.worse_errors().is_empty(), "{:?}", history.worse_errors());
    cluster.compare_replicas().await?;
    refuses_the_previous_release(&mut cluster, previous).await?;
    cluster.finish().await
}

/// An older node would misplace the rows of a shard key, drop the statistics of paths, and misread the newer definitions.
async fn stores_nothing_new(cluster: &Cluster, node: usize) -> Result<()> {
    let client = cluster.connect(node).await?;
    let table = r#"CREATE TABLE gated AS SELECT 1 AS id, '{"a": 1}'::jsonb AS doc; ANALYZE gated"#;
    client.batch_execute(table).await?;
    ensure!(
        client
            .query("SELECT FROM pg_stats WHERE tablename = 'gated'", &[])
            .await?
            .len()
            == 2
    );
    client.batch_execute("CREATE INDEX CONCURRENTLY ON gated (id)").await?;
    for statement in [
        "ALTER TABLE gated SET (shard_key = id)",
        "CREATE INDEX ON gated USING gin (doc)",
        "ALTER TABLE gated ADD UNIQUE ((doc->>'a'))",
        "CREATE TABLE child (id int UNIQUE, doc jsonb, FOREIGN KEY ((doc->>'a')) REFERENCES child (id))",
        "ALTER TABLE gated ADD CHECK (doc IS JSON)",
        "ALTER TABLE gated ADD CHECK (jsonb_matches_schema('{}', doc))",
        "CREATE VIEW shown AS SELECT JSON_VALUE(doc, '$.a') FROM gated",
        "CREATE VIEW shown AS SELECT JSON_OBJECT('a': 1)",
        "CREATE EXTENSION vector",
        "CREATE EXTENSION pgcrypto",
        "CREATE VIEW shown AS SELECT X'1f'::int",
        "ALTER TABLE gated ADD addr inet",
        "ALTER TABLE gated ENABLE ROW LEVEL SECURITY",
        "CREATE VIEW shown AS SELECT '::1'::inet::text",
        "CREATE VIEW shown AS SELECT to_tsvector('a')::text",
        "CREATE FUNCTION one() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'",
    ] {
        let refused = client.batch_execute(statement).await;
        ensure!(
            refused.is_err_and(|error| error.code().is_some_and(|code| code.code() == "55000")),
            "{statement}"
        );
    }
    Ok(())
}

/// An older node could not answer its requests.
fn refuses_a_backup(cluster: &Cluster, node: usize) -> Result<()> {
    let (directory, http) = (tempfile::tempdir()?, format!("127.0.0.1:{}", cluster.http_port(node)));
    let mut backup = Command::new(binary()?);
    let output = backup
        .args(["backup", "--http", &http, "--to"])
        .arg(directory.path())
        .output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(
        !output.status.success() && said.contains("needs cluster version 14"),
        "{said}"
    );
    Ok(())
}

async fn refuses_the_previous_release(cluster: &mut Cluster, previous: Release<'_>) -> Result<()> {
    let (at_joining, at_restart) = match previous {
        Release::Binary(_) => ("upgraded to version 19", "of a newer version"),
        Release::Current | Release::Held => ("upgraded to version 19", "cannot go back to version 13"),
    };
    let late = cluster.add(&[])?;
    install(cluster, late, previous, Some(1));
    let said = cluster.refused(late).await?;
    ensure!(said.contains(at_joining), "{said}");
    ensure!(versions(cluster, 1).await?.len() == 3, "the refused node is registered");

    // No other node is there to tell it, or to remind it of the version.
    cluster.stop_all().await?;
    install(cluster, 3, previous, None);
    let said = cluster.refused(3).await?;
    ensure!(said.contains(at_restart), "{said}");
    install(cluster, 3, Release::Current, None);
    cluster.spawn(3)?;
    eventually(async || is_at(cluster, 3, NEW).await).await?;
    cluster.kill(3)
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_are_upgraded_one_by_one_under_load() -> Result<()> {
    let clients = Clients {
        count: 4,
        ..Clients::paced()
    };
    upgrade(Release::Held, "2", clients).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_upgrades_by_itself_unless_it_is_held() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    cluster.options = vec!["--shards".into(), "1".into()];
    let node = add(&mut cluster, Release::Held, None).await?;
    ensure!(format_of(&cluster.data(node))? == OLD.1);
    let http = format!("127.0.0.1:{}", cluster.http_port(node));
    let listed = Command::new(binary()?)
        .args(["node", "list", "--http", &http])
        .output()?;
    let listed = String::from_utf8(listed.stdout)?;
    let words: Vec<&str> = listed.split_whitespace().collect();
    ensure!(words.ends_with(&["13", "19", "13"]), "{listed}");
    let query = "SELECT held_version FROM cambium.nodes";
    ensure!(
        cluster
            .connect(node)
            .await?
            .query_one(query, &[])
            .await?
            .get::<_, i32>(0)
            == OLD.0
    );
    cluster.stop(node).await?;

    start(&mut cluster, node, Release::Current).await?;
    eventually(async || {
        ensure!(versions(&cluster, node).await? == ["19/13/19"]);
        Ok(())
    })
    .await?;
    ensure!(format_of(&cluster.data(node))? == NEW.1);
    cluster.stop(node).await?;
    for version in ["12", "20"] {
        cluster.set_options(node, &["--hold-version", version]);
        let said = cluster.refused(node).await?;
        ensure!(said.contains("13..=19"), "{said}");
    }
    cluster.finish().await
}

#[test]
fn a_start_that_fails_leaves_the_format() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/format-5/cluster.tar.xz");
    let mut tar = Command::new("tar");
    ensure!(
        tar.arg("-xJf")
            .arg(archive)
            .arg("-C")
            .arg(directory.path())
            .status()?
            .success()
    );
    let data = directory.path().join("node-1");
    let started = Command::new(binary()?)
        .args([
            "start",
            "--sql",
            "127.0.0.1:0",
            "--http",
            "off",
            "--node",
            "off",
            "--data",
        ])
        .arg(&data)
        .output()?;
    let said = String::from_utf8_lossy(&started.stderr);
    ensure!(said.contains("needs a port for the other nodes"), "{said}");
    ensure!(format_of(&data)? == 5);
    Ok(())
}

fn previous_binary() -> Result<PathBuf> {
    let path = std::env::var_os("CAMBIUM_PREVIOUS_BINARY").filter(|path| !path.is_empty());
    Ok(path.context("CAMBIUM_PREVIOUS_BINARY is not set")?.into())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: scripts/soak upgrade"]
async fn long_upgrade_from_the_previous_release() -> Result<()> {
    let clients = Clients {
        seed: tests::fresh_seed(),
        ..Clients::paced()
    };
    upgrade(Release::Binary(&previous_binary()?), "8", clients).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: scripts/soak upgrade"]
async fn long_snapshots_and_shared_queries_between_releases() -> Result<()> {
    let path = previous_binary()?;
    let (old, new) = (Release::Binary(&path), Release::Current);
    for (first, second) in [(old, new), (Release::Held, old)] {
        let mut cluster = Cluster::empty()?;
        cluster.options = SHORT_LOG.map(String::from).to_vec();
        add(&mut cluster, first, None).await?;
        let client = cluster.connect(1).await?;
        client
            .batch_execute("CREATE TABLE t (id int PRIMARY KEY, other int, note text)")
            .await?;
        // Several times the log that a shard keeps, so that new replicas are sent snapshots.
        for part in 0..20 {
            let rows = format!("generate_series({part} * 2000 + 1, {part} * 2000 + 2000) i");
            let insert = format!("INSERT INTO t SELECT i, i * 2, repeat(md5(i::text), 8) FROM {rows}");
            client.batch_execute(&insert).await?;
        }
        add(&mut cluster, second, Some(1)).await?;
        add(&mut cluster, first, Some(2)).await?;
        cluster.settle().await?;
        cluster.compare_replicas().await?;
        let join = "SELECT count(*), sum(a.id) FROM t a JOIN t b ON a.other = b.id WHERE length(b.note) > 1";
        for node in 1..=3 {
            let client = cluster.connect(node).await?;
            let row = client.query_one(join, &[]).await?;
            ensure!((row.get(0), row.get(1)) == (20_000i64, 200_010_000i64));
            let plan = client
                .query(&format!("EXPLAIN (ANALYZE, COSTS OFF) {join}"), &[])
                .await?;
            let plan: Vec<String> = plan.iter().map(|line| line.get(0)).collect();
            ensure!(plan.concat().contains("Shared by Nodes: 1, 2, 3"), "{plan:#?}");
        }
        cluster.finish().await?;
    }
    Ok(())
}
