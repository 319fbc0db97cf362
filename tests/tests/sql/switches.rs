//! The settings that choose how a statement runs. The differential tester relies on each of them to act.

use anyhow::Result;
use tests::Server;
use tokio_postgres::Client;

async fn plan(client: &Client, setting: &str, query: &str) -> Result<String> {
    client.batch_execute(&format!("RESET ALL; SET {setting}")).await?;
    let rows = client.query(&format!("EXPLAIN ANALYZE {query}"), &[]).await?;
    Ok(rows.iter().map(|row| row.get::<_, &str>(0)).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_engine_the_indexes_and_the_plan_cache_can_be_switched() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (client, watcher) = (server.connect().await?, server.connect().await?);
    let setup = "CREATE TABLE small (n int PRIMARY KEY); INSERT INTO small VALUES (1), (2);
        CREATE TABLE large AS SELECT generate_series(1, 10000) AS n";
    client.batch_execute(setup).await?;

    for (engine, table, is_columnar) in [
        ("auto", "small", false),
        ("columnar", "small", true),
        ("auto", "large", true),
        ("'row'", "large", false),
    ] {
        let (setting, query) = (
            format!("cambium.engine = {engine}"),
            format!("SELECT sum(n) FROM {table}"),
        );
        let plan = plan(&client, &setting, &query).await?;
        assert_eq!(plan.contains("columnar"), is_columnar, "{engine}: {plan}");
    }

    let lookup = "SELECT * FROM small WHERE n = 1";
    for is_on in [true, false] {
        let plan = plan(&client, &format!("cambium.index_scans = {is_on}"), lookup).await?;
        assert_eq!(plan.contains("small_pkey"), is_on, "{plan}");
    }

    watcher.batch_execute("SET cambium.plan_cache = off").await?;
    let hits = "SELECT hits FROM cambium.plan_cache";
    for is_on in [true, false] {
        client
            .batch_execute(&format!("SET cambium.plan_cache = {is_on}"))
            .await?;
        let before: i64 = watcher.query_one(hits, &[]).await?.get(0);
        for _ in 0..5 {
            client.batch_execute(lookup).await?;
            client.query(lookup, &[]).await?;
        }
        let after: i64 = watcher.query_one(hits, &[]).await?.get(0);
        assert_eq!(after > before, is_on);
    }
    Ok(())
}
