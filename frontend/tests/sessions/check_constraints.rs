//! `cambium check` on rows that were written below the planner, and violate their constraints.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use storage::Datum;
use tests::Server;
use tokio::runtime::Runtime;
use txn::{KeyRange, LockName, LockRequest, LockWait, Mode, Node, NodeConfig, RowWrite, TransactionOptions};

const SCHEMA: &str = "
    CREATE DOMAIN positive AS int CHECK (VALUE > 0);
    CREATE TYPE parcel AS (weight positive);
    CREATE TABLE site (id bigint PRIMARY KEY) PARTITION BY HASH (id);
    CREATE TABLE site_0 PARTITION OF site FOR VALUES WITH (MODULUS 2, REMAINDER 0);
    CREATE TABLE site_1 PARTITION OF site FOR VALUES WITH (MODULUS 2, REMAINDER 1);
    CREATE TABLE stock (
        region int, label int NOT NULL, amount int CONSTRAINT few CHECK (amount < 10), size positive,
        twice int GENERATED ALWAYS AS (amount * 2) STORED, site int REFERENCES site, packed parcel
    ) PARTITION BY RANGE (region);
    CREATE TABLE stock_low PARTITION OF stock FOR VALUES FROM (0) TO (10) PARTITION BY LIST (label);
    CREATE TABLE stock_rest PARTITION OF stock_low DEFAULT;
    INSERT INTO site SELECT generate_series(1, 20);
    INSERT INTO stock VALUES (1, 1, 1, 1, DEFAULT, 1, ROW(1));
    CREATE TABLE legacy (site int, at timestamptz CONSTRAINT recent CHECK (at >= now()));
    INSERT INTO legacy VALUES (-1, now());
    ALTER TABLE legacy ADD CHECK (site > 0) NOT VALID, ADD FOREIGN KEY (site) REFERENCES site NOT VALID;
";

/// Stores a value in the only row of a table, in a directory that no server uses. Returns the value that was there.
fn overwrite(data: &Path, table: u32, column: usize, value: Datum) -> Result<Datum> {
    // The node holds the directory until its tasks end, which they do with their runtime.
    Runtime::new()?.block_on(write_value(data, table, column, value))
}

async fn write_value(data: &Path, table: u32, column: usize, value: Datum) -> Result<Datum> {
    let config = NodeConfig {
        data: data.to_owned(),
        ..NodeConfig::default()
    };
    let node = Node::open(config).await?;
    let transaction = node.begin(TransactionOptions::default());
    transaction.begin_statement(true).await?;
    let lock = LockRequest::new(LockName::Table(table), Mode::AccessExclusive);
    transaction.lock(vec![lock], LockWait::Wait(None)).await?;
    let batches: Vec<_> = transaction.scan(table, KeyRange::default(), false).collect().await;
    let batches = batches.into_iter().collect::<Result<Vec<_>, _>>()?;
    let (key, mut row) = batches.into_iter().flatten().next().context("the table has a row")?;
    let old = std::mem::replace(&mut row[column], value);
    transaction.write(table, &key, RowWrite::Put(row))?;
    transaction.commit().await?;
    node.shutdown().await;
    Ok(old)
}

#[test]
fn check_names_the_constraint_that_a_row_violates() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start_with(&data, &["--shards", "1"])?;
    let table: u32 = Runtime::new()?.block_on(async {
        let client = server.connect().await?;
        client.batch_execute(SCHEMA).await?;
        anyhow::Ok(
            client
                .query_one("SELECT 'stock_rest'::regclass::oid", &[])
                .await?
                .get(0),
        )
    })?;
    server.stop()?;

    // The row of `legacy` violates only what is NOT VALID, or was true when it was written.
    let said = tests::check(&data)?;
    ensure!(
        said.contains("\"recent\" of table \"legacy\" is not verified"),
        "{said}"
    );

    for (column, value, expected) in [
        (0, Datum::Int4(10), "outside the bounds of its partition"),
        (1, Datum::Null, "NULL in column \"label\""),
        (2, Datum::Int4(10), "check constraint \"few\""),
        (3, Datum::Int4(0), "wrong value in column \"size\""),
        (4, Datum::Int4(3), "generated column \"twice\""),
        (5, Datum::Int4(21), "foreign key constraint \"stock_site_fkey\""),
        (
            6,
            Datum::Record([Datum::Int4(0)].into()),
            "wrong value in column \"packed\"",
        ),
    ] {
        let good = overwrite(&data, table, column, value)?;
        let found = tests::check(&data).map_err(|error| error.to_string());
        ensure!(
            matches!(&found, Err(error) if error.contains(expected)),
            "{expected}: {found:?}"
        );
        overwrite(&data, table, column, good)?;
    }
    tests::check(&data).map(drop)
}
