//! GIN indexes are chosen where they read few rows.

use anyhow::{Result, ensure};
use tests::{NO_AUTO_ANALYZE, Server};

use super::rows;
use super::rows_read::{explain, read_by};

#[tokio::test]
async fn every_operator_reads_few_rows_and_a_common_value_the_table() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &[NO_AUTO_ANALYZE])?;
    let client = server.connect().await?;
    let table = "CREATE TABLE t (id int PRIMARY KEY, doc jsonb, tags int[]);
        INSERT INTO t SELECT n, jsonb_build_object('all', true, 'k' || n, 0, 'in', jsonb_build_array(jsonb_build_object('n', n))),
            ARRAY[n, -n] FROM generate_series(1, 10000) n;
        CREATE INDEX ON t USING gin (doc); CREATE INDEX ON t USING gin (tags)";
    client.batch_execute(table).await?;
    for prepare in ["", "ANALYZE t"] {
        client.batch_execute(prepare).await?;
        for condition in [
            r#"doc @> '{"all": true, "in": [{"n": 7}]}'"#,
            "doc ? 'k7'",
            "doc ?| '{k7,none}'",
            "doc ?& '{all,k7}'",
            "doc @? '$.in[*] ? (@.n == 7)'",
            "doc @@ '$.in.n == 7'",
            "tags && '{7,0}'",
            "tags @> '{-7}'",
            "tags <@ '{7,-7}'",
        ] {
            let query = format!("SELECT id FROM t WHERE {condition}");
            assert_eq!(rows(&client, &query).await?, ["7"], "{condition}");
            let plan = explain(&client, &query).await?;
            ensure!(read_by(&plan) < 10.0, "{condition}: {plan}");
        }
    }
    let common = explain(&client, r#"SELECT id FROM t WHERE doc @> '{"all": true}'"#).await?;
    ensure!(!common.to_string().contains("t_doc_idx"), "{common}");
    server.stop()
}
