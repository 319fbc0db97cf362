//! Searches through HNSW graphs.

use std::time::Instant;

use anyhow::{Result, ensure};
use tests::cluster::PATIENCE;
use tests::{NO_AUTO_ANALYZE, Server};

use super::rows;
use super::rows_read::{explain, read_by};

#[tokio::test]
async fn vectors_of_many_dimensions_are_found_through_a_graph_whether_or_not_they_can_be_rounded() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &[NO_AUTO_ANALYZE])?;
    let client = server.connect().await?;
    client.batch_execute("CREATE EXTENSION vector").await?;
    for offset in [0, 1000] {
        let table = format!(
            "CREATE TABLE t (id int PRIMARY KEY, e vector(128)); SELECT setseed(0.5);
             INSERT INTO t SELECT n, ARRAY(SELECT {offset} + random() - 0.5 FROM generate_series(n, n + 127))
             FROM generate_series(1, 1500) n; ANALYZE t; CREATE INDEX ON t USING hnsw (e vector_l2_ops);
             SET hnsw.ef_search = 300"
        );
        client.batch_execute(&table).await?;
        for id in [7, 700, 1499] {
            let query = format!("SELECT id FROM t ORDER BY e <-> (SELECT e FROM t WHERE id = {id}) LIMIT 1");
            // The table is read while a graph is compared with it after DDL.
            let deadline = Instant::now() + PATIENCE;
            loop {
                let plan = explain(&client, &query).await?;
                if read_by(&plan) < 100.0 {
                    break;
                }
                ensure!(Instant::now() < deadline, "{plan}");
            }
            assert_eq!(
                rows(&client, &query).await?,
                rows(&client, &format!("SELECT {id}")).await?
            );
        }
        client.batch_execute("DROP TABLE t").await?;
    }
    server.stop()
}
