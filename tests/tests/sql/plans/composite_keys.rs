//! Joins of tables whose keys have several columns, the first with few values.

use anyhow::{Result, ensure};
use tests::Server;

use super::rows;
use super::rows_read::{explain, read_by};

#[tokio::test(flavor = "multi_thread")]
async fn a_join_begins_with_the_rows_that_a_key_prefix_finds() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(directory.path())?;
    let client = server.connect().await?;
    let tables = "
        CREATE TABLE stock (site int, item int, quantity int, PRIMARY KEY (site, item));
        CREATE TABLE sale (site int, till int, number int, item int, PRIMARY KEY (site, till, number));
        INSERT INTO stock SELECT s, i, i % 20 FROM generate_series(1, 4) s, generate_series(1, 1000) i;
        INSERT INTO sale SELECT s, t, n, n FROM generate_series(1, 4) s, generate_series(1, 10) t, generate_series(1, 300) n;
        ANALYZE stock, sale";
    client.batch_execute(tables).await?;
    let query = "SELECT k.item FROM sale s JOIN stock k ON k.site = s.site AND k.item = s.item
                 WHERE s.site = 3 AND s.till = 4 AND s.number >= 271 AND s.number < 291 AND k.quantity < 1";
    assert_eq!(rows(&client, query).await?, ["280"]);
    let plan = explain(&client, query).await?;
    ensure!(read_by(&plan) < 100.0, "{plan:#}");
    Ok(())
}
