//! Index-only scans give what the table has.

use anyhow::{Result, ensure};
use tests::Server;

use super::rows;

#[tokio::test(flavor = "multi_thread")]
async fn entries_stand_in_for_rows_where_they_are_exact() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &["--shards", "3"])?;
    let (client, other) = (server.connect().await?, server.connect().await?);
    let table = "CREATE TABLE t (id int PRIMARY KEY, a int, s text, n numeric, c char(4), rest int);
        CREATE INDEX ON t (a, s DESC); CREATE UNIQUE INDEX ON t (s); CREATE INDEX ON t (n); CREATE INDEX ON t (c);
        INSERT INTO t SELECT g, g % 10, nullif('s' || g, 's13'), g % 4 * 0.50, 'c', g FROM generate_series(1, 200) g;
        ALTER TABLE t ADD late int DEFAULT 4; CREATE INDEX ON t (late)";
    client.batch_execute(table).await?;
    for (change, elsewhere) in [
        (
            "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1",
            "UPDATE t SET a = a + 1, s = s || 'x' WHERE id < 40",
        ),
        (
            "UPDATE t SET a = a + 1 WHERE id > 150; DELETE FROM t WHERE id = 143",
            "DELETE FROM t WHERE id = 53",
        ),
        ("COMMIT; BEGIN ISOLATION LEVEL SERIALIZABLE", "SELECT 1"),
    ] {
        client.batch_execute(change).await?;
        other.batch_execute(elsewhere).await?;
        for (query, is_index_only) in [
            ("SELECT id, a, s FROM t WHERE a = 3 ORDER BY id", true),
            ("SELECT count(*) FROM t WHERE a > 7", true),
            ("SELECT s, id FROM t WHERE s LIKE 's1%' ORDER BY s", true),
            ("SELECT sum(late) FROM t WHERE late = 4", true),
            ("SELECT rest FROM t WHERE a = 3 ORDER BY 1", false),
            ("SELECT n FROM t WHERE n = 1.5", false),
            ("SELECT c FROM t WHERE c = 'c'", false),
        ] {
            let plan = rows(&client, &format!("SET cambium.index_scans = on; EXPLAIN {query}"))
                .await?
                .concat();
            ensure!(plan.contains("Index Only Scan") == is_index_only, "{query}: {plan}");
            let found = rows(&client, query).await?;
            let scanned = rows(&client, &format!("SET cambium.index_scans = off; {query}")).await?;
            ensure!(!found.is_empty() && found == scanned, "{change}: {query}");
        }
    }
    Ok(())
}
