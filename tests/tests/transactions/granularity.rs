//! The table option `lock_granularity`: idioms that rely on PostgreSQL's row lock, run beside PostgreSQL 15, and what holds at
//! every granularity.

use anyhow::Result;
use futures::TryStreamExt;
use tests::Server;
use tests::interleaving::{Step, run};
use tests::postgres::Postgres;
use tokio_postgres::Client;

const COMMITTED: &str = "READ COMMITTED";
const REPEATABLE: &str = "REPEATABLE READ";
const SERIALIZABLE: &str = "SERIALIZABLE";
const GRANULARITIES: [&str; 3] = ["path", "row", "column"];

/// `OPTIONS` stands for the WITH clause.
const SETUP: &str = r#"
    DROP TABLE IF EXISTS t, item; DROP DOMAIN IF EXISTS stock, span;
    CREATE DOMAIN stock AS int CHECK (VALUE >= 0);
    CREATE DOMAIN span AS jsonb CHECK (VALUE->'lo' <= VALUE->'hi');
    CREATE TABLE t (id int PRIMARY KEY, n int, a int, b int, s text, at timestamptz, code int UNIQUE, left_over stock,
        bounds span, doc jsonb, town text GENERATED ALWAYS AS (doc->>'town') STORED) OPTIONS;
    CREATE INDEX ON t ((doc->>'state'));
    CREATE TABLE item (owner int);
    INSERT INTO t SELECT g, 100, 0, 0, '', NULL, g, 1, '{"lo": 1, "hi": 9}', '{"n": 0, "state": "new", "town": "Bath"}'
        FROM generate_series(1, 2) g;
"#;

/// Two open transactions. A step is `session: statement`; `SET …` updates row 1.
struct Idiom {
    name: &'static str,
    level: &'static str,
    steps: &'static [&'static str],
    /// Granularities under which every step has PostgreSQL's rows and errors.
    as_postgres: &'static [&'static str],
}

const PLAIN: &[&str] = &["path", "row"];
const SEAT: &str = "INSERT INTO item SELECT 1 WHERE NOT EXISTS (SELECT FROM item)";

#[rustfmt::skip]
const IDIOMS: &[Idiom] = &[
    Idiom { name: "check a balance, then subtract", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "A: SELECT n FROM t WHERE id = 1", "B: SELECT n FROM t WHERE id = 1",
        "A: SET n = n - 100", "A: COMMIT", "B: SET n = n - 100", "B: COMMIT"] },
    Idiom { name: "check a balance in a document, then subtract", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "A: SELECT 1", "B: SELECT doc FROM t WHERE id = 1",
        "A: SET doc['n'] = to_jsonb((doc->>'n')::int - 1)", "A: COMMIT",
        "B: SET doc['n'] = to_jsonb((doc->>'n')::int - 1)", "B: COMMIT"] },
    Idiom { name: "an increment as a mutex", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET n = n + 0", "B: SET n = n + 0", "A: SEAT", "B: SEAT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "an increment as a mutex, with one snapshot", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "A: SET n = n + 1", "B: SET n = n + 1", "A: SEAT", "B: SEAT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "different columns as a mutex", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET s = s", "B: SET a = 7", "A: SEAT", "B: SEAT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "NULL over NULL as a mutex", level: REPEATABLE, as_postgres: &GRANULARITIES, steps: &[
        "A: SET at = at", "B: SET at = at", "A: SEAT", "B: SEAT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "the second flag completes the row", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET a = 1", "B: SET b = 1",
        "A: UPDATE t SET s = 'ready' WHERE id = 1 AND a = 1 AND b = 1",
        "B: UPDATE t SET s = 'ready' WHERE id = 1 AND a = 1 AND b = 1", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "one column protects another", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET s = 'mine'", "A: SELECT n FROM t WHERE id = 1", "B: SET n = n + 50", "B: COMMIT",
        "A: SET n = 90", "A: COMMIT"] },
    Idiom { name: "flags that exclude each other", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "A: TABLE item", "B: TABLE item", "A: SET a = 1", "B: SET b = 1", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "a whole document beside a column", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "A: TABLE item", "B: TABLE item", "A: SET doc = '{}'", "B: SET b = 1", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "columns in opposite orders", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET a = 1", "B: SET b = 2", "A: SET b = 1", "B: SET a = 2", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "paths in opposite orders", level: COMMITTED, as_postgres: &["row"], steps: &[
        "A: SET doc['a'] = '1'", "B: SET doc['b'] = '2'", "A: SET doc['b'] = '1'", "B: SET doc['a'] = '2'",
        "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "a column, then the whole row", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET a = 1", "B: SET b = 2", "A: SELECT a, b FROM t WHERE id = 1 FOR UPDATE",
        "B: UPDATE t SET b = 3 WHERE id = 1 RETURNING *", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "increment, assign, read", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET n = n + 1", "B: SET n = n + 1", "A: SET s = 'a'", "B: SET s = 'b'",
        "A: SELECT n FROM t WHERE id = 1", "B: SELECT n FROM t WHERE id = 1", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "increment under a condition, then change it", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: UPDATE t SET a = a + 1 WHERE id = 1 AND s = ''", "B: UPDATE t SET a = a + 1 WHERE id = 1 AND s = ''",
        "A: SET s = 'x'", "B: SET s = 'x'", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "other paths, then an indexed one", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: SET doc['a'] = '1'", r#"B: SET doc = doc || '{"b": 1}'"#,
        r#"A: SET doc['state'] = '"a"'"#, r#"B: SET doc['state'] = '"b"'"#, "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "increments of two rows, then reads", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET n = n + 1", "B: SET n = n + 1",
        "A: UPDATE t SET n = n + 1 WHERE id = 2", "B: UPDATE t SET n = n + 1 WHERE id = 2",
        "A: SELECT n FROM t WHERE id = 1", "B: SELECT n FROM t WHERE id = 2", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "count down and delete", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET a = a - 1", "B: SET a = a - 1", "A: DELETE FROM t WHERE id = 1 AND a < 0",
        "B: DELETE FROM t WHERE id = 1 AND a < 0", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "a unique column is part of the key", level: COMMITTED, as_postgres: PLAIN, steps: &[
        "A: SET code = 7", "B: SELECT id FROM t WHERE id = 1 FOR KEY SHARE NOWAIT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "other columns are not", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: SET code = code, a = 1", "B: SELECT id FROM t WHERE id = 1 FOR KEY SHARE NOWAIT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "MERGE beside another column", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "B: TABLE item", "A: SET a = 1", "A: COMMIT",
        "B: MERGE INTO t USING (SELECT 1 AS id) v ON t.id = v.id WHEN MATCHED THEN UPDATE SET b = 1", "B: COMMIT"] },
    Idiom { name: "DO NOTHING on a row that was updated since", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "B: TABLE item", "A: SET a = 1", "A: COMMIT", "B: INSERT INTO t (id) VALUES (1) ON CONFLICT DO NOTHING", "B: COMMIT"] },
    Idiom { name: "DO NOTHING beside a reference", level: REPEATABLE, as_postgres: &GRANULARITIES, steps: &[
        "A: SELECT id FROM t WHERE id = 1 FOR SHARE", "B: INSERT INTO t (id) VALUES (1) ON CONFLICT DO NOTHING", "B: COMMIT",
        "A: COMMIT"] },
    Idiom { name: "DO NOTHING behind an update", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "B: TABLE item", "A: SET a = 1", "B: INSERT INTO t (id) VALUES (1) ON CONFLICT DO NOTHING", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "DO NOTHING by a unique column on a row that was updated since", level: REPEATABLE, as_postgres: PLAIN, steps: &[
        "B: TABLE item", "A: SET a = 1", "A: COMMIT",
        "B: INSERT INTO t (id, code) VALUES (9, 1) ON CONFLICT DO NOTHING", "B: COMMIT"] },
    Idiom { name: "an upsert leaves the key alone", level: REPEATABLE, as_postgres: &GRANULARITIES, steps: &[
        "A: UPSERT", "B: SELECT id FROM t WHERE id = 1 FOR KEY SHARE NOWAIT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "an upsert by a unique column beside a reference to it", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: ALTER TABLE item ADD FOREIGN KEY (owner) REFERENCES t (code)", "A: COMMIT", "A: BEGIN",
        "A: INSERT INTO t (id, code) VALUES (9, 1) ON CONFLICT (code) DO UPDATE SET a = 5", "B: INSERT INTO item VALUES (1)",
        "A: COMMIT", "A: INSERT INTO t (id, code) VALUES (9, 1) ON CONFLICT (code) DO UPDATE SET a = 6",
        "A: INSERT INTO t (id, code) VALUES (9, 1) ON CONFLICT DO NOTHING", "B: COMMIT"] },
    Idiom { name: "an upsert behind a change of its unique column", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: SET code = 7", "B: INSERT INTO t (id, code) VALUES (9, 1) ON CONFLICT (code) DO UPDATE SET doc['n'] = '5'",
        "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "DO NOTHING behind a change of its unique column", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: SET code = 7", "B: INSERT INTO t (id, code) VALUES (9, 1) ON CONFLICT DO NOTHING", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "an upsert behind a delete", level: REPEATABLE, as_postgres: &GRANULARITIES, steps: &[
        "B: TABLE item", "A: DELETE FROM t WHERE id = 1", "B: UPSERT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "an upsert behind an upsert", level: REPEATABLE, as_postgres: &GRANULARITIES, steps: &[
        "A: UPSERT", "B: UPSERT", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "the check of a domain over a number", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: SET left_over = left_over - 1", "B: SET left_over = left_over - 1", "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "the check of a domain over a document", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: SET bounds = jsonb_set(bounds, '{lo}', '6')", "B: SET bounds = jsonb_set(bounds, '{hi}', '4')",
        "A: COMMIT", "B: COMMIT"] },
    Idiom { name: "a document becomes NULL while an indexed path changes", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        r#"A: SET doc['state'] = '"paid"'"#, "B: SET doc = jsonb_set(doc, '{b}', NULL)", "A: COMMIT", "B: COMMIT",
        "A: SELECT id FROM t WHERE doc->>'state' = 'paid'", "A: SELECT id FROM t WHERE doc->>'state' = 'new'"] },
    Idiom { name: "one element under two spellings", level: COMMITTED, as_postgres: &GRANULARITIES, steps: &[
        "A: SET doc['l'] = '[1, 2]'", "A: COMMIT", "A: BEGIN", "A: SET doc['l'][1] = '5'",
        "B: SET doc['copy'] = doc #> '{l,01}'", "A: COMMIT", "B: COMMIT"] },
];

fn statement(text: &str) -> String {
    match text {
        "SEAT" => SEAT.to_owned(),
        "UPSERT" => "INSERT INTO t (id, a) VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET a = t.a + 1".to_owned(),
        _ if text.starts_with("SET ") => format!("UPDATE t {text} WHERE id = 1"),
        _ => text.to_owned(),
    }
}

/// Runs the steps in two new transactions, and then reads both tables. The BEGINs are left out of the result.
async fn interleave(clients: [Client; 3], options: &str, level: &str, steps: &[&str]) -> Result<Vec<Step>> {
    let [a, b, watcher] = clients;
    watcher.batch_execute(&SETUP.replace("OPTIONS", options)).await?;
    let begin = format!("BEGIN ISOLATION LEVEL {level}");
    let mut all = vec![(0, begin.clone()), (1, begin)];
    all.extend(
        steps
            .iter()
            .map(|step| (usize::from(step.starts_with('B')), statement(&step[3..]))),
    );
    let mut done = run(vec![a, b], &watcher, &all).await?.split_off(2);
    let state = "SELECT t::text FROM t UNION ALL SELECT count(*)::text FROM item ORDER BY 1";
    let rows = watcher.query(state, &[]).await?;
    done.push(Step {
        rows: rows.iter().map(|row| row.get(0)).collect(),
        error: None,
        has_waited: false,
    });
    Ok(done)
}

async fn on_cambium(server: &Server, granularity: &str, level: &str, steps: &[&str]) -> Result<Vec<Step>> {
    let clients = [
        server.connect().await?,
        server.connect().await?,
        server.connect().await?,
    ];
    let options = match granularity {
        "path" => String::new(),
        other => format!("WITH (lock_granularity = {other})"),
    };
    interleave(clients, &options, level, steps).await
}

fn answers(steps: &[Step]) -> Vec<(&[String], Option<&str>)> {
    steps
        .iter()
        .map(|step| (&step.rows[..], step.error.as_deref()))
        .collect()
}

fn errors(steps: &[Step]) -> Vec<&str> {
    steps.iter().filter_map(|step| step.error.as_deref()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn idioms_of_row_locks_end_as_in_postgresql() -> Result<()> {
    let Some(postgres) = Postgres::start().await? else {
        return Ok(());
    };
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &["--shards", "2"])?;
    for idiom in IDIOMS {
        let clients = [
            postgres.connect().await?,
            postgres.connect().await?,
            postgres.connect().await?,
        ];
        let expected = interleave(clients, "", idiom.level, idiom.steps).await?;
        for granularity in GRANULARITIES {
            let found = on_cambium(&server, granularity, idiom.level, idiom.steps).await?;
            let name = format!("{} under {granularity}", idiom.name);
            if granularity == "row" {
                assert_eq!(found, expected, "{name}");
            } else if idiom.as_postgres.contains(&granularity) {
                assert_eq!(answers(&found), answers(&expected), "{name}");
            } else {
                assert_ne!(answers(&found), answers(&expected), "{name} is documented to differ");
            }
            let is_retryable = |code: &&str| code.starts_with("40") || *code == "25P02";
            let mut unexpected = errors(&found)
                .into_iter()
                .filter(|code| !errors(&expected).contains(code));
            assert!(unexpected.all(|code| is_retryable(&code)), "{name}: {found:?}");
        }
    }
    server.stop()?;
    tests::check(&directory.path().join("data"))?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_statement_sees_half_of_a_transaction() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &["--shards", "2"])?;
    let counters = [
        ("SET n = n + 1", "n - 100"),
        ("SET doc['n'] = to_jsonb((doc->>'n')::int + 1)", "(doc->>'n')::int"),
    ];
    for granularity in GRANULARITIES {
        for (increment, counter) in counters {
            let read = format!("(SELECT {counter} FROM t WHERE id = 1)");
            let reads = [
                format!("SELECT {counter} - (SELECT count(*) FROM item) FROM t WHERE id = 1"),
                format!("SELECT count(*) - {read} FROM item"),
                // The counter is met only after many rows.
                format!("SELECT 0 FROM generate_series(1, 3000) UNION ALL SELECT {read} - (SELECT count(*) FROM item)"),
            ];
            for read in reads {
                let steps = [
                    &format!("A: {increment}"),
                    &format!("B: {increment}"),
                    "A: INSERT INTO item VALUES (1)",
                    "B: INSERT INTO item VALUES (2)",
                    &format!("A: {read}"),
                    "B: COMMIT",
                    "A: COMMIT",
                ];
                let found = on_cambium(&server, granularity, COMMITTED, &steps).await?;
                assert_eq!(errors(&found), [""; 0], "{granularity}: {read}");
                let differences = &found[4].rows;
                assert!(
                    !differences.is_empty() && differences.iter().all(|row| row == "0"),
                    "{granularity}: {read}"
                );
            }
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_increment_of_an_absent_row_is_serializable() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    for granularity in GRANULARITIES {
        for increment in ["n = n + 1", "doc['n'] = to_jsonb((doc->>'n')::int + 1)"] {
            let steps = [
                &format!("A: UPDATE t SET {increment} WHERE id = 8"),
                &format!("B: UPDATE t SET {increment} WHERE id = 9"),
                "A: INSERT INTO t (id, n) VALUES (9, 0)",
                "B: INSERT INTO t (id, n) VALUES (8, 0)",
                "A: COMMIT",
                "B: COMMIT",
            ];
            let found = on_cambium(&server, granularity, SERIALIZABLE, &steps).await?;
            assert_eq!(errors(&found), ["40001"], "{granularity}: {increment}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wounded_transaction_loses_its_locks_while_it_is_idle() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let options = ["--deadlock", "wound-wait", "--shards", "2"];
    let server = Server::start_with(&directory.path().join("data"), &options)?;
    let (older, younger) = (server.connect().await?, server.connect().await?);
    older.batch_execute(&SETUP.replace("OPTIONS", "")).await?;
    older
        .batch_execute("BEGIN; UPDATE t SET doc['a'] = '1' WHERE id = 1")
        .await?;
    younger
        .batch_execute("BEGIN; UPDATE t SET doc['b'] = '2'; SAVEPOINT kept")
        .await?;
    let take = older.batch_execute("UPDATE t SET doc['b'] = '1'; COMMIT");
    tokio::time::timeout(tests::PATIENCE, take).await??;
    let refused = younger.batch_execute("COMMIT").await.unwrap_err();
    assert_eq!(refused.code().map(|code| code.code()), Some("40001"));
    let row = younger
        .query_one("SELECT count(*) FROM t WHERE doc['b'] = '1'", &[])
        .await?;
    assert_eq!(row.get::<_, i64>(0), 2);
    Ok(())
}

/// The locks of an UPDATE within the row.
async fn row_locks(client: &Client, table: &str) -> Result<String> {
    let update = format!("BEGIN; UPDATE {table} SET a = 1, doc['k'] = '1' WHERE id = 1");
    client.batch_execute(&update).await?;
    let held = "SELECT string_agg(split_part(path, '/1/', 2), ' ' ORDER BY path) FROM pg_locks \
        WHERE path LIKE '%/1/%' AND mode IN ('X', 'ExclusiveLock')";
    let locks = client.query_one(held, &[]).await?.get(0);
    client.batch_execute("ROLLBACK").await?;
    Ok(locks)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_option_is_altered_inherited_by_partitions_and_dumped() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let setup = "CREATE TABLE whole (id int PRIMARY KEY, a int, doc jsonb) PARTITION BY LIST (id)
            WITH (lock_granularity = 'COLUMN');
        CREATE TABLE part PARTITION OF whole DEFAULT;
        CREATE TABLE copied WITH (fillfactor = 50, lock_granularity = row) AS SELECT 1 AS n;
        INSERT INTO whole VALUES (1, 0, '{}')";
    client.batch_execute(setup).await?;
    for _ in 0..3 {
        assert_eq!(row_locks(&client, "whole").await?, "a doc/k");
    }
    client
        .batch_execute("ALTER TABLE part SET (lock_granularity = path)")
        .await?;
    assert_eq!(row_locks(&client, "whole").await?, "#data");
    client
        .batch_execute("ALTER TABLE part RESET (lock_granularity)")
        .await?;
    assert_eq!(row_locks(&client, "part").await?, "a doc/k");
    for wrong in [
        "ALTER TABLE part SET (lock_granularity = page)",
        "ALTER TABLE part SET (lock_granularity)",
        "ALTER TABLE part SET (lock_granularity = row, lock_granularity = path)",
        "CREATE MATERIALIZED VIEW kept WITH (lock_granularity = row) AS SELECT 1",
        "CREATE INDEX ON part (a) WITH (lock_granularity = row)",
    ] {
        let error = client.batch_execute(wrong).await.unwrap_err();
        assert_eq!(error.code().map(|code| code.code()), Some("22023"), "{wrong}");
    }
    drop(client);
    server.stop()?;

    let server = Server::start(&directory.path().join("data"))?;
    let dump = server.command("pg_dump").arg("--inserts").output()?;
    assert!(dump.status.success(), "{}", String::from_utf8_lossy(&dump.stderr));
    let restored = Server::start(&directory.path().join("restored"))?;
    let dump = String::from_utf8(dump.stdout)?;
    let statements: Vec<&str> = dump.lines().filter(|line| !line.starts_with('\\')).collect();
    restored.connect().await?.batch_execute(&statements.join("\n")).await?;
    let client = restored.connect().await?;
    assert_eq!(row_locks(&client, "whole").await?, "a doc/k");
    let options = "SELECT reloptions FROM pg_class WHERE relname = 'copied'";
    let options: Vec<String> = client.query_one(options, &[]).await?.get(0);
    assert_eq!(options, ["lock_granularity=row"]);
    Ok(())
}

/// The rows go to the client as they come: all of them would not fit into the budget.
#[tokio::test(flavor = "multi_thread")]
async fn a_query_after_an_increment_under_a_row_lock_is_not_buffered() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &["--memory", "256MiB"])?;
    let client = server.connect().await?;
    client.batch_execute(&SETUP.replace("OPTIONS", "")).await?;
    client
        .batch_execute("BEGIN; UPDATE t SET n = n + 1 WHERE id = 1")
        .await?;
    let wide = "SELECT repeat('x', 100000 + g % 2) FROM generate_series(1, 3000) g";
    let rows = client.query_raw(wide, [0_i32; 0]).await?;
    assert_eq!(rows.try_fold(0, async |count, _| Ok(count + 1)).await?, 3000);
    Ok(())
}
