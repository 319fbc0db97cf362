//! Writers on three nodes race against constraints on JSON paths while nodes are killed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::{Result, ensure};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tests::cluster::Cluster;
use tokio_postgres::{Client, NoTls};

use crate::ledger::eventually;

const TABLES: &str = "
    CREATE TABLE product (sku int PRIMARY KEY);
    CREATE TABLE customer (id int PRIMARY KEY, doc jsonb, UNIQUE ((doc->>'email')));
    CREATE TABLE cart (id int PRIMARY KEY, doc jsonb,
        FOREIGN KEY ((doc->>'customer')) REFERENCES customer ON DELETE CASCADE ON UPDATE CASCADE,
        FOREIGN KEY (doc '$.items[*].sku') REFERENCES product ON UPDATE CASCADE);
    CREATE INDEX ON cart USING gin (doc)";

/// `#` and `@` stand for random numbers.
const WRITES: [&str; 14] = [
    "INSERT INTO product VALUES (#)",
    "DELETE FROM product WHERE sku = #",
    "UPDATE product SET sku = @ WHERE sku = #",
    r#"INSERT INTO customer VALUES (#, '{"email": "@"}')"#,
    r#"INSERT INTO customer VALUES (#, '{}')"#,
    r#"UPDATE customer SET doc['email'] = '"@"' WHERE id = #"#,
    "UPDATE customer SET id = @ WHERE id = #",
    "DELETE FROM customer WHERE id = #",
    r#"INSERT INTO cart VALUES (#, '{"customer": @, "items": []}')"#,
    r#"INSERT INTO cart VALUES (#, '{"items": [{"sku": @}]}')"#,
    "UPDATE cart SET doc['customer'] = '@' WHERE id = #",
    r#"UPDATE cart SET doc['items'] = doc->'items' || '{"sku": @}' WHERE id = #"#,
    "UPDATE cart SET doc['items'][0]['sku'] = '@' WHERE id = #",
    "UPDATE cart SET doc = doc #- '{items,0}' WHERE id = #",
];

const VIOLATIONS: &str = "SET cambium.index_scans = off; SELECT
    (SELECT count(doc->>'email') - count(DISTINCT doc->>'email') FROM customer)
    + (SELECT count(*) FROM cart WHERE (doc->>'customer')::int NOT IN (SELECT id FROM customer) AND doc ? 'customer')
    + (SELECT count(*) FROM cart, jsonb_path_query(doc, '$.items[*].sku') s WHERE s::int NOT IN (TABLE product))";

#[derive(Default)]
struct Race {
    is_over: AtomicBool,
    committed: AtomicUsize,
    refused: AtomicUsize,
}

async fn write(port: u16, seed: u64, race: Arc<Race>) -> Result<()> {
    let mut random = StdRng::seed_from_u64(seed);
    while !race.is_over.load(Ordering::Relaxed) {
        let address = format!("host=127.0.0.1 port={port} user=cambium");
        let (client, connection) = eventually(async || Ok(tokio_postgres::connect(&address, NoTls).await?)).await?;
        let work = async {
            while !race.is_over.load(Ordering::Relaxed) && !client.is_closed() {
                let level = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"][random.random_range(0..3)];
                let mut draw = || {
                    let [one, other] = [0; 2].map(|_| random.random_range(0..6).to_string());
                    let write = WRITES[random.random_range(0..WRITES.len())];
                    write
                        .replace("#-", "~")
                        .replace('#', &one)
                        .replace('@', &other)
                        .replace('~', "#-")
                };
                let text = format!(
                    "ROLLBACK; BEGIN ISOLATION LEVEL {level}; {}; {}; COMMIT",
                    draw(),
                    draw()
                );
                match client
                    .batch_execute(&text)
                    .await
                    .map_err(|error| error.as_db_error().cloned())
                {
                    Ok(()) => _ = race.committed.fetch_add(1, Ordering::Relaxed),
                    Err(Some(error)) if error.code().code().starts_with("23") => {
                        _ = race.refused.fetch_add(1, Ordering::Relaxed)
                    }
                    Err(Some(error)) => ensure!(
                        matches!(&error.code().code()[..2], "40" | "57" | "08"),
                        "{text}: {error}"
                    ),
                    Err(None) => break,
                }
            }
            Ok(())
        };
        tokio::select! {
            worked = work => worked?,
            _ = connection => {}
        }
    }
    Ok(())
}

async fn violations(client: &Client) -> Result<String> {
    let messages = client.simple_query(VIOLATIONS).await?;
    let count = messages.iter().find_map(|message| match message {
        tokio_postgres::SimpleQueryMessage::Row(row) => row.get(0),
        _ => None,
    });
    Ok(count.unwrap_or_default().to_owned())
}

async fn race(seed: u64, commits_between_kills: usize) -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    cluster.connect(1).await?.batch_execute(TABLES).await?;
    let race = Arc::new(Race::default());
    let writers = tokio::task::LocalSet::new();
    let tasks: Vec<_> = (0..6)
        .map(|at| {
            writers.spawn_local(write(
                cluster.sql_port(at % 3 + 1),
                seed.wrapping_add(at as u64),
                race.clone(),
            ))
        })
        .collect();
    let watch = async {
        for node in 1..=3 {
            let wanted = race.committed.load(Ordering::Relaxed) + commits_between_kills;
            let client = cluster.connect(node).await?;
            while race.committed.load(Ordering::Relaxed) < wanted && !tasks.iter().any(|task| task.is_finished()) {
                assert_eq!(eventually(async || violations(&client).await).await?, "0");
            }
            cluster.kill(node)?;
            cluster.restart(node).await?;
        }
        race.is_over.store(true, Ordering::Relaxed);
        futures::future::try_join_all(tasks)
            .await?
            .into_iter()
            .collect::<Result<()>>()
    };
    writers.run_until(watch).await?;
    ensure!(race.refused.load(Ordering::Relaxed) > 0);
    let client = cluster.connect(1).await?;
    assert_eq!(eventually(async || violations(&client).await).await?, "0");
    cluster.settle().await?;
    cluster.compare_replicas().await?;
    cluster.stop_all().await?;
    tests::check(&cluster.data(1)).map(drop)
}

#[tokio::test]
async fn there_is_no_duplicate_and_no_orphan() -> Result<()> {
    race(tests::SEED, 60).await
}

#[tokio::test]
#[ignore = "long"]
async fn long_there_is_no_duplicate_and_no_orphan() -> Result<()> {
    race(tests::fresh_seed(), tests::amount("CAMBIUM_COMMITS", 3000)).await
}
