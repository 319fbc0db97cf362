//! Concurrent writers of a row that was stored before columns with defaults were added to its table.

use anyhow::Result;
use tests::Server;
use tests::interleaving::{Step, run};

const SETUP: &str = r#"
    CREATE TABLE t (id int PRIMARY KEY) WITH (lock_granularity = column);
    INSERT INTO t VALUES (1);
    ALTER TABLE t ADD a int NOT NULL DEFAULT 10, ADD doc jsonb NOT NULL DEFAULT '{"x": 1, "y": 2}',
        ADD b int NOT NULL DEFAULT 20, ADD note text"#;

/// Runs two overlapping transactions, commits them in the given order, and returns all steps; the last reads the row.
async fn overlap(server: &Server, level: &str, sets: [&str; 2], first_to_commit: usize) -> Result<Vec<Step>> {
    let watcher = server.connect().await?;
    watcher.batch_execute("DROP TABLE IF EXISTS t").await?;
    watcher.batch_execute(SETUP).await?;
    let mut steps = Vec::new();
    for (session, set) in sets.iter().enumerate() {
        steps.push((session, format!("BEGIN ISOLATION LEVEL {level}")));
        steps.push((session, format!("UPDATE t SET {set} WHERE id = 1")));
    }
    steps.extend([first_to_commit, 1 - first_to_commit].map(|session| (session, "COMMIT".to_owned())));
    let clients = vec![server.connect().await?, server.connect().await?];
    let mut steps = run(clients, &watcher, &steps).await?;
    steps.extend(
        run(
            vec![server.connect().await?],
            &watcher,
            &[(0, "SELECT * FROM t".into())],
        )
        .await?,
    );
    Ok(steps)
}

#[tokio::test]
async fn writers_of_different_columns_or_paths_keep_each_others_values_without_waiting() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    for (sets, row) in [
        (["a = a + 1", "b = b + 1"], r#"1|11|{"x": 1, "y": 2}|21|NULL"#),
        (["a = 5", "note = 'n'"], r#"1|5|{"x": 1, "y": 2}|20|n"#),
        (
            ["doc['x'] = '7'", "doc['z'] = '8'"],
            r#"1|10|{"x": 7, "y": 2, "z": 8}|20|NULL"#,
        ),
        (["doc = doc - 'y'", "b = 0"], r#"1|10|{"x": 1}|0|NULL"#),
    ] {
        for level in ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] {
            for first_to_commit in [0, 1] {
                let steps = overlap(&server, level, sets, first_to_commit).await?;
                let is_smooth = steps.iter().all(|step| step.error.is_none() && !step.has_waited);
                assert!(is_smooth, "{level} {sets:?}: {steps:?}");
                assert_eq!(steps.last().unwrap().rows, [row], "{level} {sets:?}");
            }
        }
    }
    Ok(())
}

#[tokio::test]
async fn two_increments_of_a_default_both_count_and_survive_a_crash() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start(&data)?;
    let steps = overlap(&server, "READ COMMITTED", ["b = b + 1", "b = b + 2"], 0).await?;
    let expected = [r#"1|10|{"x": 1, "y": 2}|23|NULL"#];
    assert_eq!(steps.last().unwrap().rows, expected);
    server.kill()?;

    let server = Server::start(&data)?;
    let (client, watcher) = (server.connect().await?, server.connect().await?);
    let steps = run(vec![client], &watcher, &[(0, "SELECT * FROM t".into())]).await?;
    assert_eq!(steps[0].rows, expected);
    server.stop()?;
    tests::check(&data)?;
    Ok(())
}

#[tokio::test]
async fn a_snapshot_does_not_conflict_with_defaults_that_another_writer_stored() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let watcher = server.connect().await?;
    watcher.batch_execute(SETUP).await?;
    let steps = [
        (0, "BEGIN ISOLATION LEVEL REPEATABLE READ"),
        (0, "SELECT a FROM t"),
        (1, "UPDATE t SET note = 'n' WHERE id = 1"),
        (0, "UPDATE t SET a = a * 2 WHERE id = 1"),
        (0, "COMMIT"),
        (0, "SELECT a, b, note FROM t"),
    ];
    let steps = steps.map(|(session, sql)| (session, sql.to_owned()));
    let steps = run(vec![server.connect().await?, server.connect().await?], &watcher, &steps).await?;
    assert_eq!(steps[5].rows, ["20|20|n"], "{steps:?}");
    Ok(())
}
