//! Foreign keys between sessions: who waits for whom, and who fails. PostgreSQL is asked the same where it is installed.

use anyhow::Result;
use tests::Server;
use tests::interleaving::run;
use tests::postgres::Postgres;
use tokio_postgres::Client;

const SETUP: &str = "
    DROP TABLE IF EXISTS deferred, plain, indexed, parent;
    CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE, note text);
    CREATE TABLE deferred (parent int REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE plain (parent int REFERENCES parent, n int);
    CREATE TABLE indexed (id int PRIMARY KEY, code int REFERENCES parent (code) ON DELETE CASCADE);
    CREATE INDEX ON indexed (code);
    INSERT INTO parent VALUES (1, 10), (2, 20), (3, 30);
    INSERT INTO plain VALUES (3, 0);
    INSERT INTO indexed VALUES (2, 20);
";

struct Case {
    name: &'static str,
    /// Session and statement; then what each comes to: `ok`, `waits` and then ok, or an SQLSTATE, with `waits` in front if it had to.
    steps: &'static [(usize, &'static str, &'static str)],
    left: &'static str,
}

const CASES: &[Case] = &[
    Case {
        name: "a parent is deleted under a deferred child, whose commit fails",
        steps: &[
            (0, "BEGIN; INSERT INTO deferred VALUES (1)", "ok"),
            (1, "DELETE FROM parent WHERE id = 1", "ok"),
            (0, "COMMIT", "23503"),
        ],
        left: "2 3",
    },
    Case {
        name: "a deferred child that commits first keeps its parent",
        steps: &[
            (0, "BEGIN; INSERT INTO deferred VALUES (1)", "ok"),
            (0, "COMMIT", "ok"),
            (1, "DELETE FROM parent WHERE id = 1", "23503"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "the commit of a deferred child waits for the deletion of its parent",
        steps: &[
            (0, "BEGIN; INSERT INTO deferred VALUES (1)", "ok"),
            (1, "BEGIN; DELETE FROM parent WHERE id = 1", "ok"),
            (0, "COMMIT", "waits 23503"),
            (1, "COMMIT", "ok"),
        ],
        left: "2 3",
    },
    Case {
        name: "a deletion that is undone leaves the deferred child its parent",
        steps: &[
            (0, "BEGIN; INSERT INTO deferred VALUES (1)", "ok"),
            (1, "BEGIN; DELETE FROM parent WHERE id = 1", "ok"),
            (0, "COMMIT", "waits ok"),
            (1, "ROLLBACK", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "a parent waits for a child that has locked it",
        steps: &[
            (0, "BEGIN; INSERT INTO plain VALUES (1, 1)", "ok"),
            (1, "DELETE FROM parent WHERE id = 1", "waits 23503"),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "a child waits for the deletion of its parent",
        steps: &[
            (0, "BEGIN; DELETE FROM parent WHERE id = 1", "ok"),
            (1, "INSERT INTO plain VALUES (1, 1)", "waits 23503"),
            (0, "COMMIT", "ok"),
        ],
        left: "2 3",
    },
    Case {
        name: "children of other parents are written while a parent is deleted, without an index and with one",
        steps: &[
            (0, "BEGIN; DELETE FROM parent WHERE id = 1", "ok"),
            (1, "INSERT INTO plain VALUES (2, 1)", "ok"),
            (1, "UPDATE plain SET parent = 2 WHERE parent = 3", "ok"),
            (1, "INSERT INTO indexed VALUES (3, 30)", "ok"),
            (0, "COMMIT", "ok"),
        ],
        left: "2 3",
    },
    Case {
        name: "a child that is about to go to another parent is still there",
        steps: &[
            (0, "BEGIN; UPDATE plain SET parent = 2 WHERE parent = 3", "ok"),
            (1, "DELETE FROM parent WHERE id = 3", "23503"),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "a child that is being deleted is waited for",
        steps: &[
            (0, "BEGIN; DELETE FROM plain WHERE parent = 3", "ok"),
            (1, "DELETE FROM parent WHERE id = 3", "waits ok"),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2",
    },
    Case {
        name: "a cascade takes the child that was committed while it waited",
        steps: &[
            (0, "BEGIN; INSERT INTO indexed VALUES (1, 10)", "ok"),
            (1, "DELETE FROM parent WHERE id = 1", "waits ok"),
            (0, "COMMIT", "ok"),
            (0, "INSERT INTO indexed VALUES (1, 20)", "ok"),
        ],
        left: "2 3",
    },
    Case {
        name: "ON CONFLICT does not wait for new children of the row that is there",
        steps: &[
            (0, "BEGIN; INSERT INTO plain VALUES (1, 1)", "ok"),
            (1, "INSERT INTO parent VALUES (1) ON CONFLICT DO NOTHING", "ok"),
            (
                1,
                "INSERT INTO parent VALUES (1) ON CONFLICT (id) DO UPDATE SET note = 'seen'",
                "ok",
            ),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "children do not wait for ON CONFLICT DO UPDATE of their parent",
        steps: &[
            (
                0,
                "BEGIN; INSERT INTO parent VALUES (1) ON CONFLICT (id) DO UPDATE SET note = 'seen'",
                "ok",
            ),
            (1, "INSERT INTO plain VALUES (1, 1)", "ok"),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "a row that goes while ON CONFLICT DO UPDATE waits for it is inserted anew",
        steps: &[
            (0, "BEGIN; DELETE FROM parent WHERE id = 1", "ok"),
            (
                1,
                "INSERT INTO parent VALUES (1) ON CONFLICT (id) DO UPDATE SET note = 'seen'",
                "waits ok",
            ),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "a row that goes while ON CONFLICT DO NOTHING waits for it is inserted anew",
        steps: &[
            (0, "BEGIN; DELETE FROM parent WHERE id = 1", "ok"),
            (1, "INSERT INTO parent VALUES (1) ON CONFLICT DO NOTHING", "waits ok"),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "a row that gets another key while ON CONFLICT waits for it is inserted anew",
        steps: &[
            (0, "BEGIN; UPDATE parent SET id = 4 WHERE id = 1", "ok"),
            (
                1,
                "INSERT INTO parent VALUES (1) ON CONFLICT (id) DO UPDATE SET note = 'seen'",
                "waits ok",
            ),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3 4",
    },
    Case {
        name: "a row that goes to another partition while ON CONFLICT waits for it is inserted anew",
        steps: &[
            (
                0,
                "CREATE TABLE part (id int, n int, note text, PRIMARY KEY (id, n)) PARTITION BY LIST (n);
                 CREATE TABLE part_1 PARTITION OF part FOR VALUES IN (1);
                 CREATE TABLE part_2 PARTITION OF part FOR VALUES IN (2);
                 INSERT INTO part VALUES (1, 1)",
                "ok",
            ),
            (0, "BEGIN; UPDATE part SET n = 2 WHERE id = 1", "ok"),
            (
                1,
                "INSERT INTO part VALUES (1, 1) ON CONFLICT (id, n) DO UPDATE SET note = 'seen'",
                "waits ok",
            ),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
    Case {
        name: "two columns of one key are not changed to what no parent has together",
        steps: &[
            (
                0,
                "CREATE TABLE place (x int, y int, PRIMARY KEY (x, y));
                 CREATE TABLE placed (id int PRIMARY KEY, x int, y int, FOREIGN KEY (x, y) REFERENCES place);
                 INSERT INTO place VALUES (1, 1), (1, 2), (2, 1);
                 INSERT INTO placed VALUES (1, 1, 1)",
                "ok",
            ),
            (0, "BEGIN; UPDATE placed SET x = 2 WHERE id = 1", "ok"),
            (1, "UPDATE placed SET y = 2 WHERE id = 1", "waits 23503"),
            (0, "COMMIT", "ok"),
        ],
        left: "1 2 3",
    },
];

async fn differences(connect: &impl AsyncFn() -> Result<Client>) -> Result<Vec<String>> {
    let mut wrong = Vec::new();
    for case in CASES {
        let watcher = connect().await?;
        watcher.batch_execute(SETUP).await?;
        let mut steps: Vec<(usize, String)> = case.steps.iter().map(|(at, sql, _)| (*at, (*sql).into())).collect();
        steps.push((0, "SELECT id FROM parent ORDER BY id".into()));
        let found = run(vec![connect().await?, connect().await?], &watcher, &steps).await?;
        for ((_, sql, expected), step) in case.steps.iter().zip(&found) {
            let waits = if step.has_waited { "waits " } else { "" };
            let came_to = format!("{waits}{}", step.error.as_deref().unwrap_or("ok"));
            if came_to != *expected {
                wrong.push(format!("{}: {sql}: {came_to}, not {expected}", case.name));
            }
        }
        let left = found.last().map(|step| step.rows.join(" ")).unwrap_or_default();
        if left != case.left {
            wrong.push(format!("{}: left {left}, not {}", case.name, case.left));
        }
    }
    Ok(wrong)
}

#[tokio::test(flavor = "multi_thread")]
async fn parents_and_children_wait_and_fail_as_in_postgresql() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let wrong = differences(&async || server.connect().await).await?;
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn postgresql_does_the_same() -> Result<()> {
    let Some(postgres) = Postgres::start().await? else {
        return Ok(());
    };
    let wrong = differences(&async || postgres.connect().await).await?;
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}
