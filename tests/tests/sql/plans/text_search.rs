//! GIN indexes of lexemes and trigrams read few rows, and find what a scan finds.

use anyhow::{Result, ensure};
use tests::Server;

use super::rows;
use super::rows_read::{explain, read_by};

#[tokio::test(flavor = "multi_thread")]
async fn a_search_reads_few_rows() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(directory.path())?;
    let client = server.connect().await?;
    let setup = "CREATE EXTENSION pg_trgm;
        CREATE TABLE post (id int PRIMARY KEY, body text, words tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED);
        INSERT INTO post SELECT n, 'common word' || n FROM generate_series(1, 1000) n;
        CREATE INDEX ON post USING gin (words); CREATE INDEX ON post USING gin (body gin_trgm_ops);
        UPDATE post SET body = 'Running foxes' WHERE id IN (7, 8); DELETE FROM post WHERE id = 8; ANALYZE post";
    client.batch_execute(setup).await?;
    for condition in [
        "words @@ to_tsquery('english', 'fox | word9')",
        "websearch_to_tsquery('english', '\"runs fox\" -common') @@ words",
        "body LIKE '%word777%'",
        "body ILIKE 'RUNN%xes'",
    ] {
        let query = format!("SELECT id FROM post WHERE {condition} ORDER BY id + 0");
        let scanned = rows(
            &client,
            &format!("SELECT id FROM post WHERE ({condition})::int = 1 ORDER BY id"),
        )
        .await?;
        ensure!(
            !scanned.is_empty() && rows(&client, &query).await? == scanned,
            "{query}"
        );
        let plan = explain(&client, &query).await?;
        ensure!(read_by(&plan) < 30.0, "{query}: {plan:#}");
    }
    server.stop()
}
