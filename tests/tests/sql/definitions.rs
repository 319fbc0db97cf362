//! What users define besides tables: composite types, domains, enums, sequences that are altered, tables made from
//! others. And what becomes of definitions that several change at a time. Expected values are PostgreSQL 15's.

use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::Result;
use bytes::Bytes;
use futures::SinkExt;
use futures::future::{try_join, try_join_all};
use tests::Server;
use tests::cluster::Cluster;
use tests::interleaving::{Step, run};
use tests::postgres::Postgres;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

/// Rows of a query as text, fields separated by `|`; or the SQLSTATE.
async fn text(client: &Client, sql: &str) -> String {
    match client.simple_query(sql).await {
        Err(error) => error.code().map_or_else(String::new, |code| code.code().into()),
        Ok(messages) => {
            let rows = messages.iter().filter_map(|message| match message {
                SimpleQueryMessage::Row(row) => {
                    let fields: Vec<&str> = (0..row.len()).map(|at| row.get(at).unwrap_or("NULL")).collect();
                    Some(fields.join("|"))
                }
                _ => None,
            });
            rows.collect::<Vec<_>>().join("\n")
        }
    }
}

async fn check(client: &Client, steps: &[(&str, &str)]) {
    for (sql, expected) in steps {
        assert_eq!(text(client, sql).await, *expected, "{sql}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn types_domains_and_enums() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    check(
        &client,
        &[
            ("CREATE TYPE pair AS (x int, y text)", ""),
            ("SELECT (ROW(1, 'a')::pair).y", "a"),
            ("SELECT '(7,b)'::pair", "(7,b)"),
            (
                "SELECT ARRAY[ROW(1, 'a')::pair, ROW(2, 'b')::pair]",
                "{\"(1,a)\",\"(2,b)\"}",
            ),
            (
                "SELECT * FROM jsonb_populate_record(NULL::pair, '{\"x\": 3, \"y\": \"c\"}')",
                "3|c",
            ),
            ("SELECT to_jsonb(ROW(1, 'a')::pair)", "{\"x\": 1, \"y\": \"a\"}"),
            ("CREATE TABLE uses_pair (p pair)", ""),
            ("INSERT INTO uses_pair VALUES (ROW(5, 'e')), ('(6,f)')", ""),
            ("SELECT (p).x FROM uses_pair ORDER BY 1", "5\n6"),
            ("DROP TYPE pair", "2BP01"),
            ("CREATE TYPE pair AS (z int)", "42710"),
            (
                "SELECT * FROM json_to_record('{\"a\": [1, 2]}') AS r (a int[])",
                "{1,2}",
            ),
            ("CREATE DOMAIN positive AS int CHECK (value > 0)", ""),
            ("CREATE DOMAIN known AS positive NOT NULL DEFAULT 9", ""),
            ("SELECT 5::positive + 1", "6"),
            ("SELECT 0::positive", "23514"),
            ("SELECT NULL::known", "23502"),
            ("CREATE TABLE uses_domain (a positive, b known)", ""),
            ("INSERT INTO uses_domain VALUES (0, 1)", "23514"),
            ("INSERT INTO uses_domain VALUES (1, NULL)", "23502"),
            ("INSERT INTO uses_domain (a) VALUES (NULL)", ""),
            ("SELECT * FROM uses_domain", "NULL|9"),
            ("DROP DOMAIN positive", "2BP01"),
            ("CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy')", ""),
            ("SELECT 'happy'::mood > 'ok'", "t"),
            ("SELECT 'glad'::mood", "22P02"),
            ("ALTER TYPE mood ADD VALUE 'fine' BEFORE 'happy'", ""),
            ("SELECT enum_range(NULL::mood)", "{sad,ok,fine,happy}"),
            ("CREATE TABLE uses_mood (id int PRIMARY KEY, m mood)", ""),
            ("CREATE INDEX ON uses_mood (m)", ""),
            ("INSERT INTO uses_mood VALUES (1, 'happy'), (2, 'sad'), (3, 'fine')", ""),
            ("SELECT m FROM uses_mood ORDER BY m", "sad\nfine\nhappy"),
            ("SELECT min(m), max(m), count(DISTINCT m) FROM uses_mood", "sad|happy|3"),
            ("SELECT id FROM uses_mood WHERE m = 'fine'", "3"),
            ("SELECT to_jsonb(m) FROM uses_mood WHERE id = 1", "\"happy\""),
            ("ALTER TYPE mood RENAME VALUE 'sad' TO 'low'", ""),
            ("SELECT m::text FROM uses_mood WHERE id = 2", "low"),
        ],
    )
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn sequences_and_tables_from_others() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    check(
        &client,
        &[
            ("CREATE SEQUENCE s START 10", ""),
            ("SELECT last_value, is_called FROM s", "10|f"),
            ("SELECT nextval('s'), nextval('s')", "10|11"),
            ("SELECT last_value, is_called FROM s", "11|t"),
            ("ALTER SEQUENCE s INCREMENT BY 5", ""),
            ("SELECT nextval('s')", "16"),
            ("ALTER SEQUENCE s RESTART", ""),
            ("SELECT nextval('s')", "10"),
            ("ALTER SEQUENCE s MAXVALUE 5", "22023"),
            ("ALTER SEQUENCE IF EXISTS nothing RESTART WITH 3", ""),
            (
                "CREATE TABLE source (id int PRIMARY KEY DEFAULT 7, n int UNIQUE CHECK (n > 0))",
                "",
            ),
            ("CREATE TABLE plain (a text, LIKE source)", ""),
            ("INSERT INTO plain VALUES ('x', 1, -1)", ""),
            ("INSERT INTO plain (a, n) VALUES ('x', 1)", "23502"),
            ("CREATE TABLE whole (LIKE source INCLUDING ALL, extra int)", ""),
            ("INSERT INTO whole (n) VALUES (1)", ""),
            ("INSERT INTO whole (n) VALUES (2)", "23505"),
            ("INSERT INTO whole (id, n) VALUES (1, -2)", "23514"),
            ("SELECT id, n INTO made FROM whole", ""),
            ("SELECT * FROM made", "7|1"),
            ("CREATE TABLE empty AS SELECT * FROM whole WITH NO DATA", ""),
            ("SELECT count(*) FROM empty", "0"),
            (
                "SELECT concat_ws('-', VARIADIC ARRAY['a', 'b']), format('%s %s', VARIADIC ARRAY[1, 2])",
                "a-b|1 2",
            ),
        ],
    )
    .await;
    Ok(())
}

const SETUP: &str = "
    DROP VIEW IF EXISTS v, w;
    DROP TABLE IF EXISTS t, u;
    DROP TABLE IF EXISTS p;
    DROP SCHEMA IF EXISTS s CASCADE;
    DROP ROLE IF EXISTS r;
    CREATE ROLE r;
    CREATE SCHEMA s;
    CREATE TABLE p (id int PRIMARY KEY);
    INSERT INTO p VALUES (1);
    CREATE TABLE t (a int, n int, CONSTRAINT positive CHECK (n > 0));
    INSERT INTO t VALUES (1, 1);
    CREATE VIEW w AS SELECT id FROM p;
";

/// Session 0 has done something and commits after session 1 has begun its own.
struct Race {
    first: &'static str,
    second: &'static str,
    /// SQLSTATE that the second comes to; empty if it succeeds.
    comes_to: &'static str,
    /// What is there afterwards.
    query: &'static str,
    left: &'static str,
}

const COLUMNS: &str = "
    SELECT string_agg(column_name, ',' ORDER BY ordinal_position)
    FROM information_schema.columns WHERE table_name = 't'";

const RACES: &[Race] = &[
    // Rows that are committed while a definition waits.
    Race {
        first: "INSERT INTO t VALUES (7, 7)",
        second: "CREATE UNIQUE INDEX ON t (a)",
        comes_to: "",
        query: "INSERT INTO t VALUES (7, 8)",
        left: "23505",
    },
    Race {
        first: "INSERT INTO t VALUES (1, 7)",
        second: "CREATE UNIQUE INDEX ON t (a)",
        comes_to: "23505",
        query: "SELECT count(*) FROM t",
        left: "2",
    },
    Race {
        first: "INSERT INTO t VALUES (-1, 7)",
        second: "ALTER TABLE t ADD CHECK (a > 0)",
        comes_to: "23514",
        query: "SELECT count(*) FROM t",
        left: "2",
    },
    Race {
        first: "INSERT INTO t VALUES (NULL, 7)",
        second: "ALTER TABLE t ALTER COLUMN a SET NOT NULL",
        comes_to: "23502",
        query: "SELECT count(*) FROM t",
        left: "2",
    },
    Race {
        first: "INSERT INTO t VALUES (7, 7)",
        second: "ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES p",
        comes_to: "23503",
        query: "SELECT count(*) FROM t",
        left: "2",
    },
    Race {
        first: "UPDATE t SET a = 2",
        second: "ALTER TABLE t ALTER COLUMN a TYPE text",
        comes_to: "",
        query: "SELECT a, n FROM t",
        left: "2|1",
    },
    Race {
        first: "UPDATE t SET a = 2",
        second: "ALTER TABLE t ADD COLUMN r float8 DEFAULT random()",
        comes_to: "",
        query: "SELECT a, n, r IS NULL FROM t",
        left: "2|1|f",
    },
    // Definitions that are.
    Race {
        first: "ALTER TABLE t ADD COLUMN b int",
        second: "ALTER TABLE t ADD COLUMN c int",
        comes_to: "",
        query: COLUMNS,
        left: "a,n,b,c",
    },
    Race {
        first: "ALTER TABLE t ADD COLUMN b int",
        second: "ALTER TABLE t ADD COLUMN b int",
        comes_to: "42701",
        query: COLUMNS,
        left: "a,n,b",
    },
    Race {
        first: "CREATE INDEX ON t (a)",
        second: "CREATE INDEX ON t (n)",
        comes_to: "",
        query: "SELECT count(*) FROM pg_index WHERE indrelid = 't'::regclass",
        left: "2",
    },
    Race {
        first: "COMMENT ON TABLE t IS 'ours'",
        second: "GRANT SELECT ON t TO PUBLIC",
        comes_to: "",
        query: "SELECT obj_description('t'::regclass), relacl IS NULL FROM pg_class WHERE relname = 't'",
        left: "ours|f",
    },
    Race {
        first: "DROP TABLE t",
        second: "ALTER TABLE t ADD COLUMN c int",
        comes_to: "42P01",
        query: "SELECT count(*) FROM pg_class WHERE relname = 't'",
        left: "0",
    },
    Race {
        first: "ALTER TABLE t RENAME TO u",
        second: "CREATE INDEX ON t (a)",
        comes_to: "42P01",
        query: "SELECT count(*) FROM pg_index WHERE indrelid = 'u'::regclass",
        left: "0",
    },
    Race {
        first: "CREATE TABLE s.inside (a int)",
        second: "DROP SCHEMA s",
        comes_to: "2BP01",
        query: "SELECT count(*) FROM s.inside",
        left: "0",
    },
    // Roles that have something stay.
    Race {
        first: "GRANT SELECT ON t TO r",
        second: "DROP ROLE r",
        comes_to: "2BP01",
        query: "SELECT count(*) FROM pg_roles WHERE rolname = 'r'",
        left: "1",
    },
    Race {
        first: "ALTER TABLE t OWNER TO r",
        second: "DROP ROLE r",
        comes_to: "2BP01",
        query: "SELECT tableowner FROM pg_tables WHERE tablename = 't'",
        left: "r",
    },
    Race {
        first: "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO r",
        second: "DROP ROLE r",
        comes_to: "2BP01",
        query: "ALTER DEFAULT PRIVILEGES REVOKE SELECT ON TABLES FROM r",
        left: "",
    },
    Race {
        first: "DROP ROLE r",
        second: "GRANT SELECT ON t TO r",
        comes_to: "42704",
        query: "SELECT relacl IS NULL FROM pg_class WHERE relname = 't'",
        left: "t",
    },
    // Views hold on to what they read.
    Race {
        first: "CREATE VIEW v AS SELECT a FROM t",
        second: "DROP TABLE t",
        comes_to: "2BP01",
        query: "SELECT a FROM v",
        left: "1",
    },
    Race {
        first: "CREATE VIEW v AS SELECT a FROM t",
        second: "ALTER TABLE t RENAME TO u",
        comes_to: "",
        query: "SELECT a FROM v",
        left: "1",
    },
    Race {
        first: "CREATE VIEW v AS SELECT id FROM w",
        second: "DROP VIEW w",
        comes_to: "2BP01",
        query: "SELECT id FROM v",
        left: "1",
    },
    // Rows that wait for a definition are written by it.
    Race {
        first: "CREATE INDEX ON t (a)",
        second: "INSERT INTO t SELECT i, i FROM generate_series(2, 41) AS g (i)",
        comes_to: "",
        query: "SELECT n FROM t WHERE a = 17",
        left: "17",
    },
];

/// Those where other nodes may have what is read or written.
const RACES_ELSEWHERE: &[Race] = &[
    Race {
        first: "CREATE INDEX ON t (a)",
        second: "INSERT INTO t SELECT i, i FROM generate_series(2, 41) AS g (i)",
        comes_to: "",
        query: "SELECT n FROM t WHERE a = 17",
        left: "17",
    },
    Race {
        first: "ALTER TABLE t ADD COLUMN b int DEFAULT 9",
        second: "SELECT * FROM t",
        comes_to: "",
        query: "SELECT * FROM t",
        left: "1|1|9",
    },
];

/// Those that only Cambium waits for, or that PostgreSQL reports as duplicates in its own catalogs.
const OWN_RACES: &[Race] = &[
    Race {
        first: "CREATE TABLE u (a int)",
        second: "CREATE TABLE u (b int)",
        comes_to: "42P07",
        query: "SELECT count(*) FROM pg_class WHERE relname = 'u'",
        left: "1",
    },
    Race {
        first: "CREATE TABLE u (a int)",
        second: "CREATE TABLE IF NOT EXISTS u (b int)",
        comes_to: "",
        query: "SELECT count(*) FROM pg_class WHERE relname = 'u'",
        left: "1",
    },
    Race {
        first: "CREATE TABLE u AS SELECT a FROM t",
        second: "CREATE TABLE u AS SELECT n FROM t",
        comes_to: "42P07",
        query: "SELECT * FROM u",
        left: "1",
    },
    Race {
        first: "GRANT SELECT ON t TO PUBLIC",
        second: "GRANT INSERT ON t TO PUBLIC",
        comes_to: "",
        query: "SELECT relacl FROM pg_class WHERE relname = 't'",
        left: "{cambium=arwdDxt/cambium,=ar/cambium}",
    },
];

/// What each race comes to that is not what its table says, at two levels: definitions are never as old as a snapshot.
async fn differences(connect: &impl AsyncFn() -> Result<Client>, races: &[Race]) -> Result<Vec<String>> {
    let watcher = connect().await?;
    let mut wrong = Vec::new();
    for level in ["READ COMMITTED", "REPEATABLE READ"] {
        for race in races {
            watcher.batch_execute(SETUP).await?;
            let steps = [
                (1, format!("BEGIN ISOLATION LEVEL {level}; SELECT count(*) FROM p")),
                (0, format!("BEGIN; {}", race.first)),
                (1, race.second.to_owned()),
                (0, "COMMIT".to_owned()),
                (1, "COMMIT".to_owned()),
            ];
            let found = run(vec![connect().await?, connect().await?], &watcher, &steps).await?;
            let came_to = found[2].error.clone().unwrap_or_default();
            let left = text(&watcher, race.query).await;
            if (came_to.as_str(), left.as_str()) != (race.comes_to, race.left) {
                let (first, second) = (race.first, race.second);
                wrong.push(format!("{level}: {first} | {second}: \"{came_to}\", left \"{left}\""));
            }
        }
    }
    Ok(wrong)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_definition_that_waits_is_made_of_what_is_there_then() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let connect = async || server.connect().await;
    let mut wrong = differences(&connect, RACES).await?;
    wrong.extend(differences(&connect, OWN_RACES).await?);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_of_a_block_goes_by_what_another_node_has_changed() -> Result<()> {
    let cluster = Cluster::start(3).await?;
    let count = AtomicUsize::new(0);
    let connect = async || cluster.connect(1 + count.fetch_add(1, Ordering::Relaxed) % 3).await;
    let wrong = differences(&connect, RACES_ELSEWHERE).await?;
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn postgresql_makes_the_same_of_it() -> Result<()> {
    let Some(postgres) = Postgres::start().await? else {
        return Ok(());
    };
    let wrong = differences(&async || postgres.connect().await, RACES).await?;
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_many_define_at_a_time_is_all_there() -> Result<()> {
    const CLIENTS: usize = 16;
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let define = |at: usize| {
        let server = &server;
        async move {
            let client = server.connect().await?;
            for sql in [
                "CREATE TABLE IF NOT EXISTS shared (id serial PRIMARY KEY)".to_owned(),
                "INSERT INTO shared DEFAULT VALUES".to_owned(),
                format!("ALTER TABLE shared ADD COLUMN c{at} int"),
                format!("CREATE INDEX ON shared (c{at})"),
            ] {
                client.batch_execute(&sql).await?;
            }
            anyhow::Ok(())
        }
    };
    try_join_all((0..CLIENTS).map(define)).await?;
    let client = server.connect().await?;
    check(
        &client,
        &[
            ("SELECT count(*) FROM pg_class WHERE relname = 'shared'", "1"),
            ("SELECT count(*) FROM shared", "16"),
            (
                "SELECT count(*) FROM information_schema.columns WHERE table_name = 'shared'",
                "17",
            ),
            (
                "SELECT count(*) FROM pg_index WHERE indrelid = 'shared'::regclass",
                "17",
            ),
        ],
    )
    .await;
    Ok(())
}

/// Runs steps of as many sessions as they name.
async fn play(server: &Server, steps: &[(usize, &str)]) -> Result<Vec<Step>> {
    let watcher = server.connect().await?;
    let count = steps.iter().map(|(session, _)| session + 1).max().unwrap_or(0);
    let clients = try_join_all((0..count).map(|_| server.connect())).await?;
    let steps: Vec<_> = steps
        .iter()
        .map(|(session, sql)| (*session, (*sql).to_owned()))
        .collect();
    run(clients, &watcher, &steps).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_are_written_while_a_check_is_validated() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    server.connect().await?.batch_execute(SETUP).await?;
    let steps = [
        (0, "BEGIN; ALTER TABLE t VALIDATE CONSTRAINT positive"),
        (1, "INSERT INTO t VALUES (2, 2)"),
        (1, "ALTER TABLE t ADD COLUMN b int"),
        (0, "COMMIT"),
    ];
    let found = play(&server, &steps).await?;
    assert!(found.iter().all(|step| step.error.is_none()), "{found:?}");
    let waited: Vec<bool> = found.iter().map(|step| step.has_waited).collect();
    assert_eq!(waited, [false, false, true, false]);
    Ok(())
}

const GROUND: &str = "
    DROP TABLE IF EXISTS t, parent;
    DROP TYPE IF EXISTS mood;
    DROP FUNCTION IF EXISTS is_fine(int);
    DROP SCHEMA IF EXISTS s, z CASCADE;
    CREATE SCHEMA s;
    CREATE TABLE s.inside (a int);
    CREATE TYPE mood AS ENUM ('good');
    CREATE FUNCTION is_fine(int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT $1 > 0';
    CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE);
    CREATE TABLE t (
        a int CHECK (is_fine(a)),
        parent int REFERENCES parent,
        code int REFERENCES parent (code),
        feels mood
    );
    CREATE INDEX i ON t (a);
";

/// Who has done something goes on and commits, whether the definition of another session has to wait for that or not.
#[tokio::test(flavor = "multi_thread")]
async fn a_definition_undoes_nothing_of_others() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let write = "INSERT INTO t (a) VALUES (1)";
    let write_inside = "INSERT INTO s.inside VALUES (1)";
    let alter = "ALTER TABLE t ADD COLUMN b int";
    let nothing = "SELECT 1";
    let cases = [
        (write, "ALTER INDEX i RENAME TO j", false, write),
        (
            write,
            "CREATE OR REPLACE FUNCTION is_fine(int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT $1 > -1'",
            false,
            write,
        ),
        (write_inside, "ALTER SCHEMA s RENAME TO z", false, write),
        (write, "DROP TABLE parent CASCADE", true, nothing),
        (
            write,
            "ALTER TABLE parent DROP CONSTRAINT parent_code_key CASCADE",
            true,
            nothing,
        ),
        (write, "DROP TYPE mood CASCADE", true, nothing),
        ("COMMENT ON TABLE t IS 'ours'", alter, true, write),
        ("GRANT SELECT ON t TO PUBLIC", alter, true, write),
        ("ALTER INDEX i RENAME TO j", alter, true, write),
        (
            "CREATE TABLE s.other (a int)",
            "DROP SCHEMA s CASCADE",
            true,
            write_inside,
        ),
    ];
    for (first, definition, waits, next) in cases {
        client.batch_execute(GROUND).await?;
        let first = format!("BEGIN; {first}");
        // Of two that wait for each other, the one that began later would have to give up.
        let (begin, end) = match waits {
            true => ("BEGIN; SELECT 1", "COMMIT"),
            false => (nothing, nothing),
        };
        let steps = [
            (1, begin),
            (0, first.as_str()),
            (1, definition),
            (0, next),
            (0, "COMMIT"),
            (1, end),
        ];
        let found = play(&server, &steps).await?;
        assert!(
            found.iter().all(|step| step.error.is_none()),
            "{first} | {definition}: {found:?}"
        );
        assert_eq!(found[2].has_waited, waits, "{first} | {definition}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sequence_that_is_about_to_change_gives_no_value_twice() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    for (change, next) in [("RESTART", "1"), ("INCREMENT BY 10", "15"), ("START 50", "6")] {
        client
            .batch_execute("DROP SEQUENCE IF EXISTS q; CREATE SEQUENCE q")
            .await?;
        assert_eq!(
            text(&client, "SELECT nextval('q'), nextval('q'), nextval('q')").await,
            "1|2|3"
        );
        let change = format!("ALTER SEQUENCE q {change}");
        let steps = [
            (0, "BEGIN; GRANT USAGE ON SEQUENCE q TO PUBLIC"),
            (1, change.as_str()),
            (2, "SELECT nextval('q'), nextval('q')"),
            (0, "COMMIT"),
            (2, "SELECT nextval('q')"),
        ];
        let found = play(&server, &steps).await?;
        assert!(found[1].has_waited && found[1].error.is_none(), "{change}: {found:?}");
        assert_eq!(
            (&found[2].rows, &found[4].rows),
            (&vec!["4|5".to_owned()], &vec![next.to_owned()]),
            "{change}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_are_copied_wait_for_a_definition() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (client, other, watcher) = (
        server.connect().await?,
        server.connect().await?,
        server.connect().await?,
    );
    watcher.batch_execute(SETUP).await?;
    client.batch_execute("BEGIN; SELECT count(*) FROM p").await?;
    other.batch_execute("BEGIN; CREATE INDEX ON t (a)").await?;
    let copies = async {
        let sink = client.copy_in::<_, Bytes>("COPY t FROM STDIN").await?;
        let mut sink = std::pin::pin!(sink);
        sink.send(Bytes::from_static(b"2\t3\n")).await?;
        sink.finish().await?;
        anyhow::Ok(())
    };
    let commits = async {
        while text(&watcher, "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted").await != "t" {}
        other.batch_execute("COMMIT").await?;
        anyhow::Ok(())
    };
    try_join(copies, commits).await?;
    client.batch_execute("COMMIT").await?;
    assert_eq!(text(&watcher, "SELECT n FROM t WHERE a = 2").await, "3");
    Ok(())
}

/// A block that defines something has a catalog of its own: what it has changed, and what others commit meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn a_block_sees_its_own_definitions_and_those_of_others() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (client, other) = (server.connect().await?, server.connect().await?);
    let is_there =
        "SELECT to_regclass('one') IS NOT NULL, to_regclass('two') IS NOT NULL, to_regclass('three') IS NOT NULL";
    check(&client, &[("BEGIN; CREATE TABLE one (a int)", ""), (is_there, "t|f|f")]).await;
    check(&other, &[(is_there, "f|f|f"), ("CREATE TABLE two (a int)", "")]).await;
    check(
        &client,
        &[
            (is_there, "t|t|f"),
            ("SAVEPOINT here", ""),
            ("CREATE TABLE three (a int)", ""),
            (is_there, "t|t|t"),
            ("ROLLBACK TO here", ""),
            (is_there, "t|t|f"),
            ("ALTER TABLE one ADD COLUMN b int", ""),
            ("INSERT INTO one VALUES (1, 2)", ""),
            ("ALTER TABLE two ADD COLUMN b int", ""),
            ("INSERT INTO two VALUES (3, 4)", ""),
            ("COMMIT", ""),
            ("SELECT * FROM one, two", "1|2|3|4"),
        ],
    )
    .await;
    check(&other, &[(is_there, "t|t|f")]).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_defines_nothing_new_finds_cached_plans() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let (client, watcher) = (server.connect().await?, server.connect().await?);
    client.batch_execute("CREATE TABLE t (a int)").await?;
    let hits = async || {
        text(&watcher, "SELECT hits FROM cambium.plan_cache")
            .await
            .parse::<i64>()
    };
    let before = hits().await?;
    client
        .batch_execute("BEGIN; TRUNCATE t; CREATE TABLE IF NOT EXISTS t (a int)")
        .await?;
    for a in 0..20 {
        client.batch_execute(&format!("INSERT INTO t VALUES ({a})")).await?;
    }
    client.batch_execute("COMMIT").await?;
    let found = hits().await? - before;
    assert!(found >= 15, "{found} plans of 20 were found");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_under_other_keys_are_found_by_their_indexes() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    check(
        &client,
        &[
            ("CREATE TABLE t (id bigint, v int)", ""),
            // Rows without a key are numbered from 1: the new key of many is the old one of others.
            (
                "INSERT INTO t SELECT i * 20, 5 FROM generate_series(1, 2000) AS g (i)",
                "",
            ),
            ("CREATE INDEX ON t (v)", ""),
            ("ALTER TABLE t ADD PRIMARY KEY (id)", ""),
            ("SELECT count(*) FROM t WHERE v = 5", "2000"),
            ("ALTER TABLE t DROP CONSTRAINT t_pkey", ""),
            ("SELECT count(*) FROM t WHERE v = 5", "2000"),
        ],
    )
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_others_use_is_dropped_by_force_only() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let enter = format!("host=127.0.0.1 port={} user=cambium dbname=busy", server.port());
    client.batch_execute("CREATE DATABASE busy").await?;
    let (other, connection) = tokio_postgres::connect(&enter, NoTls).await?;
    tokio::spawn(connection);
    let refused = client.batch_execute("DROP DATABASE busy").await.err();
    let refused = refused.as_ref().and_then(tokio_postgres::Error::as_db_error);
    let refused = refused.map(|error| (error.code().code(), error.message(), error.detail()));
    let expected = (
        "55006",
        "database \"busy\" is being accessed by other users",
        Some("There is 1 other session using the database."),
    );
    assert_eq!(refused, Some(expected));
    client.batch_execute("DROP DATABASE busy WITH (FORCE)").await?;
    assert!(other.simple_query("SELECT 1").await.is_err());
    // Who is about to leave is waited for.
    client.batch_execute("CREATE DATABASE busy").await?;
    let (other, connection) = tokio_postgres::connect(&enter, NoTls).await?;
    tokio::spawn(connection);
    drop(other);
    client.batch_execute("DROP DATABASE busy").await?;
    Ok(())
}
