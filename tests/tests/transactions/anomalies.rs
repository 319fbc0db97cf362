//! The anomalies of concurrent transactions by name, per isolation level, at row and at path level, and what PostgreSQL 15
//! does with the same statements beside it.
//!
//! ```text
//!   Happens        the anomaly is there: the level allows it
//!   Unseen         it is not, and nobody waited: each read its snapshot
//!   Waits          it is not, because somebody waited; all committed
//!   Fails          it is not, because a transaction was told to run again (40001; 40P01 below SERIALIZABLE)
//! ```
//! Read the last column with care: SERIALIZABLE here is strict two-phase locking. Where PostgreSQL lets both run and aborts
//! one at the end, Cambium lets one wait; where both would wait for each other, one fails. No anomaly commits.

use anyhow::Result;
use tests::Server;
use tests::interleaving::{Step, run};
use tests::postgres::Postgres;
use tokio_postgres::Client;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Happens,
    Unseen,
    Waits,
    Fails,
}

use Outcome::{Fails, Happens, Unseen, Waits};

const LEVELS: [&str; 3] = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];

/// One anomaly. Session 0 is `a`, session 1 is `b`, both in a transaction block; the last step looks at what is left.
struct Anomaly {
    name: &'static str,
    steps: &'static [(usize, &'static str)],
    /// Whether it happened, given what each step came to (the two BEGINs are not counted).
    happened: fn(&[Step]) -> bool,
    /// At each level.
    cambium: [Outcome; 3],
    /// The same of PostgreSQL 15, checked live where it is installed.
    postgres: [Outcome; 3],
}

const SETUP: &str = r#"
    DROP TABLE IF EXISTS t;
    CREATE TABLE t (id int PRIMARY KEY, n int, doc jsonb);
    INSERT INTO t VALUES (1, 10, '{"a": 10, "b": 20, "list": [1, 2]}'), (2, 20, '{"a": 20, "b": 10}');
"#;

fn all_committed(steps: &[Step]) -> bool {
    steps.iter().all(|step| step.error.is_none())
}

const ANOMALIES: &[Anomaly] = &[
    Anomaly {
        name: "dirty write, row",
        steps: &[
            (0, "UPDATE t SET n = 1 WHERE id = 1"),
            (1, "UPDATE t SET n = 2 WHERE id = 1"),
            (0, "UPDATE t SET n = 1 WHERE id = 2"),
            (0, "COMMIT"),
            (1, "UPDATE t SET n = 2 WHERE id = 2"),
            (1, "COMMIT"),
            (0, "SELECT count(DISTINCT n) FROM t"),
        ],
        happened: |steps| steps[6].number() != 1,
        cambium: [Waits, Fails, Waits],
        postgres: [Waits, Fails, Fails],
    },
    Anomaly {
        name: "dirty write, path",
        steps: &[
            (0, "UPDATE t SET doc['a'] = '1' WHERE id = 1"),
            (1, "UPDATE t SET doc['a'] = '2' WHERE id = 1"),
            (0, "UPDATE t SET doc['a'] = '1' WHERE id = 2"),
            (0, "COMMIT"),
            (1, "UPDATE t SET doc['a'] = '2' WHERE id = 2"),
            (1, "COMMIT"),
            (0, "SELECT count(DISTINCT doc->'a') FROM t"),
        ],
        happened: |steps| steps[6].number() != 1,
        cambium: [Waits, Fails, Waits],
        postgres: [Waits, Fails, Fails],
    },
    Anomaly {
        name: "dirty read, row",
        steps: &[
            (0, "UPDATE t SET n = 99 WHERE id = 1"),
            (1, "SELECT n FROM t WHERE id = 1"),
            (0, "ROLLBACK"),
            (1, "COMMIT"),
        ],
        happened: |steps| steps[1].number() == 99,
        cambium: [Unseen, Unseen, Waits],
        postgres: [Unseen, Unseen, Unseen],
    },
    Anomaly {
        name: "dirty read, path",
        steps: &[
            (0, "UPDATE t SET doc['a'] = '99' WHERE id = 1"),
            (1, "SELECT doc->>'a' FROM t WHERE id = 1"),
            (0, "ROLLBACK"),
            (1, "COMMIT"),
        ],
        happened: |steps| steps[1].number() == 99,
        cambium: [Unseen, Unseen, Waits],
        postgres: [Unseen, Unseen, Unseen],
    },
    Anomaly {
        name: "lost update, row",
        steps: &[
            (0, "SELECT n FROM t WHERE id = 1"),
            (1, "SELECT n FROM t WHERE id = 1"),
            (0, "UPDATE t SET n = 11 WHERE id = 1"),
            (1, "UPDATE t SET n = 12 WHERE id = 1"),
            (0, "COMMIT"),
            (1, "COMMIT"),
        ],
        happened: all_committed,
        cambium: [Happens, Fails, Fails],
        postgres: [Happens, Fails, Fails],
    },
    Anomaly {
        name: "lost update, path",
        steps: &[
            (0, "SELECT doc->>'a' FROM t WHERE id = 1"),
            (1, "SELECT doc->>'a' FROM t WHERE id = 1"),
            (0, "UPDATE t SET doc['a'] = '11' WHERE id = 1"),
            (1, "UPDATE t SET doc['a'] = '12' WHERE id = 1"),
            (0, "COMMIT"),
            (1, "COMMIT"),
        ],
        happened: all_committed,
        cambium: [Happens, Fails, Fails],
        postgres: [Happens, Fails, Fails],
    },
    Anomaly {
        name: "fuzzy read, row",
        steps: &[
            (0, "SELECT n FROM t WHERE id = 1"),
            (1, "UPDATE t SET n = 99 WHERE id = 1"),
            (1, "COMMIT"),
            (0, "SELECT n FROM t WHERE id = 1"),
            (0, "COMMIT"),
        ],
        happened: |steps| steps[0].rows != steps[3].rows,
        cambium: [Happens, Unseen, Waits],
        postgres: [Happens, Unseen, Unseen],
    },
    Anomaly {
        name: "fuzzy read, path",
        steps: &[
            (0, "SELECT doc->>'a' FROM t WHERE id = 1"),
            (1, "UPDATE t SET doc['a'] = '99' WHERE id = 1"),
            (1, "COMMIT"),
            (0, "SELECT doc->>'a' FROM t WHERE id = 1"),
            (0, "COMMIT"),
        ],
        happened: |steps| steps[0].rows != steps[3].rows,
        cambium: [Happens, Unseen, Waits],
        postgres: [Happens, Unseen, Unseen],
    },
    Anomaly {
        name: "phantom, row",
        steps: &[
            (0, "SELECT count(*) FROM t WHERE n >= 10"),
            (1, "INSERT INTO t VALUES (3, 30, '{}')"),
            (1, "COMMIT"),
            (0, "SELECT count(*) FROM t WHERE n >= 10"),
            (0, "COMMIT"),
        ],
        happened: |steps| steps[0].rows != steps[3].rows,
        cambium: [Happens, Unseen, Waits],
        postgres: [Happens, Unseen, Unseen],
    },
    Anomaly {
        name: "phantom, range of the primary key",
        steps: &[
            (0, "SELECT count(*) FROM t WHERE id BETWEEN 2 AND 9"),
            (1, "INSERT INTO t VALUES (3, 30, '{}')"),
            (1, "COMMIT"),
            (0, "SELECT count(*) FROM t WHERE id BETWEEN 2 AND 9"),
            (0, "COMMIT"),
        ],
        happened: |steps| steps[0].rows != steps[3].rows,
        cambium: [Happens, Unseen, Waits],
        postgres: [Happens, Unseen, Unseen],
    },
    Anomaly {
        name: "phantom, path",
        steps: &[
            (0, "SELECT count(*) FROM t WHERE doc->>'a' = '20'"),
            (1, "UPDATE t SET doc['a'] = '20' WHERE id = 1"),
            (1, "COMMIT"),
            (0, "SELECT count(*) FROM t WHERE doc->>'a' = '20'"),
            (0, "COMMIT"),
        ],
        happened: |steps| steps[0].rows != steps[3].rows,
        cambium: [Happens, Unseen, Waits],
        postgres: [Happens, Unseen, Unseen],
    },
    Anomaly {
        name: "read skew, row",
        steps: &[
            (0, "SELECT n FROM t WHERE id = 1"),
            (1, "UPDATE t SET n = n - 5 WHERE id = 1"),
            (1, "UPDATE t SET n = n + 5 WHERE id = 2"),
            (1, "COMMIT"),
            (0, "SELECT n FROM t WHERE id = 2"),
            (0, "COMMIT"),
        ],
        happened: |steps| steps[0].number() + steps[4].number() != 30,
        cambium: [Happens, Unseen, Waits],
        postgres: [Happens, Unseen, Unseen],
    },
    Anomaly {
        name: "read skew, path",
        steps: &[
            (0, "SELECT doc->>'a' FROM t WHERE id = 1"),
            (1, "UPDATE t SET doc['a'] = '5' WHERE id = 1"),
            (1, "UPDATE t SET doc['b'] = '25' WHERE id = 1"),
            (1, "COMMIT"),
            (0, "SELECT doc->>'b' FROM t WHERE id = 1"),
            (0, "COMMIT"),
        ],
        happened: |steps| steps[0].number() + steps[4].number() != 30,
        cambium: [Happens, Unseen, Waits],
        postgres: [Happens, Unseen, Unseen],
    },
    Anomaly {
        name: "write skew, row",
        steps: &[
            (0, "SELECT sum(n) FROM t"),
            (1, "SELECT sum(n) FROM t"),
            (0, "UPDATE t SET n = -10 WHERE id = 1"),
            (1, "UPDATE t SET n = -10 WHERE id = 2"),
            (0, "COMMIT"),
            (1, "COMMIT"),
        ],
        happened: all_committed,
        cambium: [Happens, Happens, Fails],
        postgres: [Happens, Happens, Fails],
    },
    Anomaly {
        // Two paths of one document. PostgreSQL's REPEATABLE READ fails because it keeps versions of rows, not because it
        // looks for write skew; here the paths are versions of their own, and write skew is allowed at that level.
        name: "write skew, path",
        steps: &[
            (0, "SELECT doc->>'a', doc->>'b' FROM t WHERE id = 1"),
            (1, "SELECT doc->>'a', doc->>'b' FROM t WHERE id = 1"),
            (0, "UPDATE t SET doc['a'] = '-30' WHERE id = 1"),
            (1, "UPDATE t SET doc['b'] = '-30' WHERE id = 1"),
            (0, "COMMIT"),
            (1, "COMMIT"),
        ],
        happened: all_committed,
        cambium: [Happens, Happens, Fails],
        postgres: [Happens, Fails, Fails],
    },
];

fn outcome(anomaly: &Anomaly, steps: &[Step]) -> Outcome {
    if (anomaly.happened)(steps) {
        Happens
    } else if steps.iter().any(|step| step.error.is_some()) {
        Fails
    } else if steps.iter().any(|step| step.has_waited) {
        Waits
    } else {
        Unseen
    }
}

async fn outcomes(connect: &impl AsyncFn() -> Result<Client>, anomaly: &Anomaly) -> Result<[Outcome; 3]> {
    let mut found = [Happens; 3];
    for (level, found) in LEVELS.iter().zip(&mut found) {
        let watcher = connect().await?;
        watcher.batch_execute(SETUP).await?;
        let begin = format!("BEGIN ISOLATION LEVEL {level}");
        let mut steps = vec![(0, begin.clone()), (1, begin)];
        steps.extend(anomaly.steps.iter().map(|(session, sql)| (*session, (*sql).to_owned())));
        let clients = vec![connect().await?, connect().await?];
        let transcript = run(clients, &watcher, &steps).await?;
        *found = outcome(anomaly, &transcript[2..]);
    }
    Ok(found)
}

#[tokio::test(flavor = "multi_thread")]
async fn anomalies_happen_only_where_their_level_allows_them() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let connect = async || server.connect().await;
    let mut wrong = Vec::new();
    for anomaly in ANOMALIES {
        let found = outcomes(&connect, anomaly).await?;
        if found != anomaly.cambium {
            wrong.push(format!("{}: {found:?}, not {:?}", anomaly.name, anomaly.cambium));
        }
        assert_ne!(found[2], Happens, "{} committed in SERIALIZABLE", anomaly.name);
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn postgresql_does_what_the_table_says_of_it() -> Result<()> {
    let Some(postgres) = Postgres::start().await? else {
        return Ok(());
    };
    let connect = async || postgres.connect().await;
    let mut wrong = Vec::new();
    for anomaly in ANOMALIES {
        let found = outcomes(&connect, anomaly).await?;
        if found != anomaly.postgres {
            wrong.push(format!("{}: {found:?}, not {:?}", anomaly.name, anomaly.postgres));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

/// A scan over one path of all documents stands in nobody's way who writes another.
#[tokio::test(flavor = "multi_thread")]
async fn a_serializable_scan_of_a_path_blocks_writers_of_that_path_only() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let watcher = server.connect().await?;
    watcher.batch_execute(SETUP).await?;
    let by_column = "ALTER TABLE t SET (lock_granularity = column)";
    watcher.batch_execute(by_column).await?;
    let steps = [
        (0, "BEGIN ISOLATION LEVEL SERIALIZABLE"),
        (0, "SELECT count(*) FROM t WHERE doc->>'a' = '10'"),
        (1, "UPDATE t SET doc['b'] = '1' WHERE id = 1"),
        (1, "UPDATE t SET doc['list'][0] = '9' WHERE id = 1"),
        (1, "UPDATE t SET n = 5 WHERE id = 2"),
        (1, "UPDATE t SET doc['a'] = '1' WHERE id = 1"),
        (0, "COMMIT"),
    ];
    let steps = steps.map(|(session, sql)| (session, sql.to_owned()));
    let clients = vec![server.connect().await?, server.connect().await?];
    let transcript = tokio::time::timeout(tests::PATIENCE, run(clients, &watcher, &steps)).await??;
    let waited: Vec<bool> = transcript.iter().map(|step| step.has_waited).collect();
    assert_eq!(waited, [false, false, false, false, false, true, false]);
    assert!(all_committed(&transcript));
    Ok(())
}

/// READ ONLY transactions lock nothing, at any level, and still see one state.
#[tokio::test(flavor = "multi_thread")]
async fn a_serializable_read_only_transaction_locks_nothing() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let watcher = server.connect().await?;
    watcher.batch_execute(SETUP).await?;
    let steps = [
        (0, "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY"),
        (0, "SELECT n FROM t WHERE id = 1"),
        (1, "UPDATE t SET n = n - 5 WHERE id = 1"),
        (1, "UPDATE t SET n = n + 5 WHERE id = 2"),
        (0, "SELECT n FROM t WHERE id = 2"),
        (0, "SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid()"),
        (0, "COMMIT"),
    ];
    let steps = steps.map(|(session, sql)| (session, sql.to_owned()));
    let clients = vec![server.connect().await?, server.connect().await?];
    let transcript = run(clients, &watcher, &steps).await?;
    assert!(transcript.iter().all(|step| !step.has_waited && step.error.is_none()));
    assert_eq!(transcript[1].number() + transcript[4].number(), 30);
    assert_eq!(transcript[5].number(), 0);
    Ok(())
}
