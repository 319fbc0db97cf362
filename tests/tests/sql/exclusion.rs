//! Exclusion constraints under concurrent writers.

use anyhow::{Result, ensure};
use tests::Server;
use tokio_postgres::error::SqlState;

use crate::roles::lines;

const OVERLAPS: &str =
    "SELECT count(*) FROM stays a JOIN stays b ON a.id < b.id AND a.room = b.room AND a.nights && b.nights";

#[tokio::test(flavor = "multi_thread")]
async fn of_concurrent_writers_of_overlapping_rows_exactly_one_commits() -> Result<()> {
    const ROUNDS: i32 = 8;
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &["--shards", "4"])?;
    let owner = server.connect().await?;
    owner.batch_execute("CREATE EXTENSION btree_gist").await?;
    for deferral in ["NOT DEFERRABLE", "DEFERRABLE INITIALLY DEFERRED"] {
        let constraint = format!("EXCLUDE USING gist (room WITH =, nights WITH &&) {deferral}");
        owner
            .batch_execute(&format!(
                "CREATE TABLE stays (id serial PRIMARY KEY, room int, nights int4range, {constraint})"
            ))
            .await?;
        let mut writers = Vec::new();
        for (number, level) in (0..).zip(["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"].repeat(2)) {
            let client = server.connect().await?;
            writers.push(tokio::spawn(async move {
                for round in 0..ROUNDS {
                    // All writers of a round want its tenth night, and each has another first one.
                    let row = format!(
                        "({}, int4range({}, {}))",
                        round % 2,
                        round * 20 + number,
                        round * 20 + 11
                    );
                    let work = format!(
                        "BEGIN ISOLATION LEVEL {level}; SELECT 1; INSERT INTO stays (room, nights) VALUES {row}; COMMIT"
                    );
                    if let Err(error) = client.batch_execute(&work).await {
                        ensure!(error.code() == Some(&SqlState::EXCLUSION_VIOLATION), "{error:?}");
                        client.batch_execute("ROLLBACK").await?;
                    }
                }
                Ok(())
            }));
        }
        for writer in writers {
            writer.await??;
        }
        assert_eq!(lines(&owner, OVERLAPS).await?, "0");
        assert_eq!(lines(&owner, "SELECT count(*) FROM stays").await?, ROUNDS.to_string());
        owner.batch_execute("DROP TABLE stays").await?;
    }
    Ok(())
}
