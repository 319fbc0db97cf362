//! `cambium check` on the data directory of one node of a cluster, intact and with an index entry removed.

use std::path::Path;

use anyhow::{Result, bail, ensure};
use storage::engine::{Batch, Durability};
use storage::key::SPACE_INDEX;
use storage::{Engine, EngineOptions};
use tests::PATIENCE;
use tests::cluster::Cluster;

/// Removes an index entry from the directory of a node that does not run.
fn lose_entry(data: &Path) -> Result<()> {
    let engine = Engine::open(data, EngineOptions::default())?;
    for shard in engine.shards()? {
        let family = engine.family(shard)?;
        let mut entries = family.newest().cursor(Some(&[SPACE_INDEX]), Some(&[SPACE_INDEX + 1]))?;
        entries.seek_to_first();
        if let Some(entry) = entries.key() {
            let mut batch = Batch::new();
            batch.delete(&family, entry);
            engine.write(batch, Durability::Replayed)?;
            return Ok(engine.flush(&family)?);
        }
    }
    bail!("no shard has an index entry")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nodes_directory_is_checked_by_itself() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let client = cluster.connect(1).await?;
    for statement in [
        "CREATE TABLE item (id int PRIMARY KEY, name text NOT NULL UNIQUE, size int NOT NULL)",
        "CREATE INDEX ON item (size)",
        "INSERT INTO item SELECT i, 'item ' || i, i % 10 FROM generate_series(1, 300) AS g(i)",
        "UPDATE item SET size = 11 WHERE id % 3 = 0",
    ] {
        // Leaders may have just changed.
        while let Err(error) = client.batch_execute(statement).await {
            ensure!(error.code().is_some_and(|code| code.code() == "40001"), error);
        }
    }
    // What was committed just before a node stops is not compared.
    for node in 1..=3 {
        let client = cluster.connect(node).await?;
        client.batch_execute("SET cambium.read_staleness = '1h'").await?;
        let until_complete = async {
            loop {
                let changed = "SELECT count(*) FROM item WHERE size = 11";
                let changed: i64 = client.query_one(changed, &[]).await?.get(0);
                let moment = client.query_one("SHOW cambium.read_timestamp", &[]).await?;
                if changed == 100 && !moment.get::<_, String>(0).is_empty() {
                    return anyhow::Ok(());
                }
            }
        };
        tokio::time::timeout(PATIENCE, until_complete).await??;
    }
    cluster.stop_all().await?;
    for node in 1..=3 {
        let said = tests::check(&cluster.data(node))?;
        ensure!(
            said.contains("300 rows, 600 index entries") && !said.contains("not compared"),
            "{said}"
        );
    }
    lose_entry(&cluster.data(2))?;
    let found = tests::check(&cluster.data(2)).map_err(|error| error.to_string());
    ensure!(
        matches!(&found, Err(error) if error.contains("entries where its rows have")),
        "{found:?}"
    );
    cluster.finish().await
}
