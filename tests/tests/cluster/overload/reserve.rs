//! Below the free-space reserve, what makes room goes through and frees space. The reserve here is larger than any disk;
//! `durability::devices` fills a real one.

use anyhow::Result;
use tests::cluster::Cluster;

use super::{code, connect_as, metric, until};

const TABLES: [&str; 3] = ["deleted", "truncated", "dropped"];

/// Bytes of a node's table files and write-ahead logs.
fn stored_bytes(cluster: &Cluster, node: usize) -> Result<u64> {
    let files = std::fs::read_dir(cluster.data(node).join("db"))?.flatten();
    let is_data = |file: &std::fs::DirEntry| file.path().extension().is_some_and(|end| end == "sst" || end == "log");
    // A file may go meanwhile.
    let sizes = files.filter(is_data).filter_map(|file| file.metadata().ok());
    Ok(sizes.map(|file| file.len()).sum())
}

#[tokio::test(flavor = "multi_thread")]
async fn three_full_nodes_can_be_emptied_in_sql() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "2"]).await?;
    for _ in 0..2 {
        cluster.join(1).await?;
    }
    cluster.settle().await?;
    let setup = "CREATE USER bob; GRANT ALL ON SCHEMA public TO bob";
    cluster.connect(1).await?.batch_execute(setup).await?;
    let bob = connect_as(&cluster, 1, "bob").await?;
    // Some 2 MB each, which do not compress.
    let noise = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 3000) g)";
    for table in TABLES {
        let columns = "id serial PRIMARY KEY, name text UNIQUE, doc jsonb, x text";
        bob.batch_execute(&format!("CREATE TABLE {table} ({columns})")).await?;
        let rows = format!("SELECT g, '{{\"a\": 1}}', g || {noise} FROM generate_series(1, 20) g");
        bob.batch_execute(&format!("INSERT INTO {table} (name, doc, x) {rows}"))
            .await?;
    }
    assert_eq!(metric(&cluster, 1, "disk_low").await?, Some(0));
    assert!(cluster.get(1, "/health").await?.1["disk"].is_null());
    for node in 1..=3 {
        assert!(stored_bytes(&cluster, node)? > 3 << 20);
        cluster.set_options(node, &["--free-space-reserve-mib", "1000000000"]);
    }
    cluster.restart_all().await?;

    cluster.log_says(2, &["the disk is nearly full"]).await?;
    assert_eq!(metric(&cluster, 2, "disk_low").await?, Some(1));
    for path in ["/health", "/ready"] {
        assert_eq!(cluster.get(2, path).await?.1["disk"]["low"], true, "{path}");
    }
    assert_eq!(cluster.get(2, "/health").await?.0, 200);
    let bob = connect_as(&cluster, 2, "bob").await?;
    for (statement, wanted) in [
        ("INSERT INTO deleted (name) VALUES ('new')", "53100"),
        ("UPDATE deleted SET x = ''", "53100"),
        ("CREATE TABLE more (id int)", "53100"),
        ("CREATE INDEX ON deleted (name, id)", "53100"),
        ("TRUNCATE deleted; INSERT INTO deleted (name) VALUES ('new')", "53100"),
        ("DELETE FROM deleted WHERE id > 1", ""),
        ("TRUNCATE truncated RESTART IDENTITY", ""),
        ("ALTER TABLE dropped DROP CONSTRAINT dropped_name_key", ""),
        ("DROP TABLE dropped", ""),
    ] {
        // Leaders still move after the restart.
        let mut found = String::new();
        until("no leader moves", async || {
            found = code(&bob, statement).await?;
            Ok(found != "40001")
        })
        .await?;
        assert_eq!(found, wanted, "{statement}");
    }
    for node in 1..=3 {
        until(
            "the space is free",
            async || Ok(stored_bytes(&cluster, node)? < 1 << 20),
        )
        .await?;
    }
    let counts = "SELECT (SELECT count(*) FROM deleted), (SELECT count(*) FROM truncated)";
    let row = bob.query_one(counts, &[]).await?;
    assert_eq!((row.get::<_, i64>(0), row.get::<_, i64>(1)), (1, 0));
    cluster.compare_replicas().await?;
    cluster.finish().await
}
