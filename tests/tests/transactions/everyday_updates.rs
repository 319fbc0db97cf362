//! Updates of a large document as drivers and ORMs spell them: which run side by side, what they log, and that the results are
//! PostgreSQL's.

use anyhow::{Context, Result, ensure};
use tests::cluster::Cluster;
use tests::postgres::Postgres;
use tokio_postgres::Client;

const LOGGED_BYTES_MAX: f64 = 5000.0;

const TABLE: &str = r#"DROP TABLE IF EXISTS trip; CREATE TABLE trip (id int PRIMARY KEY, doc jsonb);
    INSERT INTO trip SELECT 1, '{"state": "open", "visits": 0, "seats": {"x": 0, "y": 0}, "legs": [{"km": 1}, {"km": 2}]}'
        || jsonb_build_object('notes', jsonb_agg(jsonb_build_object('n', n, 'text', md5(n::text)) ORDER BY n))
    FROM generate_series(1, 2000) n"#;

/// Statements that two transactions can run at once, with `x` and `y` for KEY, and 0 and 1 for POSITION.
const SIDE_BY_SIDE: [&str; 17] = [
    "UPDATE trip SET doc['legs'][POSITION::smallint]['km'] = '9'",
    r#"UPDATE trip SET doc = doc || '{"KEY": 1}'::varchar::jsonb"#,
    r#"UPDATE trip SET doc = doc || '{"KEY": 1}'::json::jsonb"#,
    "UPDATE trip SET doc = jsonb_set(doc, '{seats,KEY}'::varchar::text[], '1')",
    "UPDATE trip SET doc = jsonb_set(doc, string_to_array('seats/KEY', '/'), '1')",
    "UPDATE trip SET doc = doc || jsonb_build_object('KEY', doc->'state')",
    "UPDATE trip SET doc = jsonb_set(coalesce(doc, '{}'), '{KEY}', '1')",
    "UPDATE trip SET doc = jsonb_set_lax(doc, '{seats,KEY}', NULL, true, 'delete_key')",
    r#"UPDATE trip SET doc = jsonb_set(doc, '{seats}', doc->'seats' || '{"KEY": 1}')"#,
    r#"UPDATE trip SET doc['seats']['KEY'] = '1' WHERE doc @> '{"state": "open"}'"#,
    "UPDATE trip SET doc['seats']['KEY'] = '1' WHERE doc ? 'seats' AND doc IS NOT NULL",
    "UPDATE trip SET doc['KEY'] = '1' WHERE jsonb_typeof(doc) = 'object'",
    r#"INSERT INTO trip VALUES (1, '{"KEY": 1}') ON CONFLICT (id) DO UPDATE SET doc = trip.doc || excluded.doc"#,
    r#"UPDATE trip SET doc = doc || s.more FROM (VALUES (1, '{"KEY": 1}'::jsonb), (2, '{}')) s (n, more) WHERE id = n"#,
    r#"MERGE INTO trip USING (VALUES (1, '{"KEY": 1}'::jsonb), (2, '{}')) s (n, more) ON id = n
        WHEN MATCHED THEN UPDATE SET doc = doc || more"#,
    "UPDATE trip SET doc['visits'] = to_jsonb(coalesce((doc->>'visits')::int, 0) + 1)",
    "UPDATE trip SET doc['visits'] = ((doc->>'visits')::int + 1)::text::jsonb",
];

/// Statements that wait for each other, but log only what they change.
const IN_TURN: [&str; 6] = [
    r#"UPDATE trip SET doc['notes'] = doc->'notes' || '["KEY"]'"#,
    r#"UPDATE trip SET doc = jsonb_insert(doc, '{notes,0}', '"KEY"')"#,
    "UPDATE trip SET doc = doc #- '{notes,700}'",
    "UPDATE trip SET doc = jsonb_set(doc, ARRAY['notes', (SELECT '4POSITION'), 'n'], '0')",
    r#"UPDATE trip SET doc = replace(doc::text, '"KEY": 0', '"KEY": 1.50')::jsonb"#,
    "UPDATE trip SET doc = doc::text::jsonb",
];

fn spelled(statement: &str) -> [String; 2] {
    [("x", "0"), ("y", "1")].map(|(key, position)| statement.replace("KEY", key).replace("POSITION", position))
}

async fn logged_bytes(cluster: &Cluster) -> Result<f64> {
    let (_, page) = cluster.page(1, "GET", "/metrics", "").await?;
    let prefix = "cambium_rocksdb_written_bytes_total{to=\"log\"} ";
    let value = page.lines().find_map(|line| line.strip_prefix(prefix));
    Ok(value.context("the metric is missing")?.parse()?)
}

async fn digest(client: &Client) -> Result<String> {
    Ok(client.query_one("SELECT md5(doc::text) FROM trip", &[]).await?.get(0))
}

#[tokio::test]
async fn they_run_side_by_side_and_log_their_change() -> Result<()> {
    let cluster = Cluster::alone(&["--shards", "1"]).await?;
    let (one, two) = (cluster.connect(1).await?, cluster.connect(1).await?);
    two.batch_execute("SET lock_timeout = 1").await?;
    let postgres = Postgres::start().await?;
    for statement in SIDE_BY_SIDE.iter().chain(&IN_TURN) {
        let [first, second] = spelled(statement);
        one.batch_execute(TABLE).await?;
        // The known paths of a new table are recorded in the background, in a few hundred bytes.
        let before = logged_bytes(&cluster).await?;
        one.batch_execute(&format!("BEGIN; {first}")).await?;
        let beside = two.batch_execute(&second).await;
        one.batch_execute("COMMIT").await?;
        match beside {
            Err(error) if IN_TURN.contains(statement) => {
                ensure!(
                    error.code().is_some_and(|code| code.code() == "55P03"),
                    "{statement}: {error:?}"
                );
                one.batch_execute(&second).await?;
            }
            beside => {
                beside.context(*statement)?;
                ensure!(SIDE_BY_SIDE.contains(statement), "{statement} did not wait");
            }
        }
        let logged = logged_bytes(&cluster).await? - before;
        ensure!(
            0.0 < logged && logged < LOGGED_BYTES_MAX,
            "{statement} logs {logged} bytes"
        );
        if let Some(postgres) = &postgres {
            let judge = postgres.connect().await?;
            judge.batch_execute(&format!("{TABLE}; {first}; {second}")).await?;
            assert_eq!(digest(&one).await?, digest(&judge).await?, "{statement}");
        }
    }
    cluster.finish().await
}

#[tokio::test]
async fn a_narrowed_read_still_keeps_out_who_would_change_its_answer() -> Result<()> {
    let cluster = Cluster::alone(&[]).await?;
    let (one, two) = (cluster.connect(1).await?, cluster.connect(1).await?);
    one.batch_execute(TABLE).await?;
    one.batch_execute(r#"UPDATE trip SET doc['tags'] = '["red", "tall"]'"#)
        .await?;
    two.batch_execute("SET lock_timeout = 1").await?;
    for (condition, change) in [
        ("doc->'tags' ? 'red'", "doc['tags'][0] = '0'"),
        ("doc ? 'state'", "doc = doc - 'state'"),
        ("NOT doc ? 'gate'", "doc['gate'] = '1'"),
        (r#"doc @> '{"seats": {"x": 0}}'"#, "doc['seats']['x'] = '1'"),
        ("jsonb_typeof(doc->'seats') = 'object'", "doc['seats'] = '1'"),
        ("doc->'legs'->1 IS NOT NULL", "doc = doc #- '{legs,0}'"),
    ] {
        let guarded = format!("BEGIN; UPDATE trip SET doc['visits'] = '1' WHERE id = 1 AND {condition}");
        one.batch_execute(&guarded).await?;
        let error = two.batch_execute(&format!("UPDATE trip SET {change}")).await.err();
        let code = error.as_ref().and_then(|error| Some(error.code()?.code()));
        assert_eq!(code, Some("55P03"), "{condition}");
        one.batch_execute("ROLLBACK").await?;
    }
    cluster.finish().await
}

#[tokio::test]
async fn repeatable_read_fails_only_on_a_change_to_its_own_paths() -> Result<()> {
    let cluster = Cluster::alone(&[]).await?;
    let (one, two) = (cluster.connect(1).await?, cluster.connect(1).await?);
    let written_back = r#"doc = replace(doc::text, '"x": 0', '"x": 1')::jsonb"#;
    for (committed, own, conflicts) in [
        ("doc['seats']['x'] = '1'", "doc['seats']['y'] = '2'", false),
        ("doc['seats']['x'] = '1'", "doc['seats']['x'] = '2'", true),
        (written_back, "doc['seats']['x'] = '2'", true),
        ("doc = doc::text::jsonb", "doc = '{}'", true),
        ("doc = doc #- '{notes,0}'", "doc['notes'][5]['n'] = '0'", true),
    ] {
        one.batch_execute(TABLE).await?;
        let begin = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM trip";
        one.batch_execute(begin).await?;
        two.batch_execute(&format!("UPDATE trip SET {committed}")).await?;
        let error = one.batch_execute(&format!("UPDATE trip SET {own}")).await.err();
        let code = error.as_ref().and_then(|error| Some(error.code()?.code()));
        assert_eq!(code, conflicts.then_some("40001"), "{own} after {committed}");
        one.batch_execute("ROLLBACK").await?;
    }
    cluster.finish().await
}

#[tokio::test]
async fn explain_says_why_a_lock_is_wider() -> Result<()> {
    let cluster = Cluster::alone(&[]).await?;
    let client = cluster.connect(1).await?;
    client.batch_execute(TABLE).await?;
    let more = "ALTER TABLE trip ADD seen date, ADD CONSTRAINT fair CHECK (doc->'seats'->'x' = doc->'seats'->'y')";
    client.batch_execute(more).await?;
    for (assignment, reason) in [
        ("doc['visits'] = '1'", ""),
        ("doc['a']['b'] = '1'", "doc/a does not exist"),
        ("doc['legs'][-1] = '1'", "doc/legs is an array whose elements may move"),
        ("doc['seats']['x'] = '0'", "constraint fair reads a written path"),
        ("doc['a'] = '1', seen = NULL", "seen is not a jsonb column"),
        ("doc = jsonb_strip_nulls(doc)", "doc is assigned whole"),
        (
            "doc['a'] = '1', id = 2",
            "the statement assigns a column of the primary key",
        ),
    ] {
        let rows = client
            .query(&format!("EXPLAIN (LOCKS) UPDATE trip SET {assignment}"), &[])
            .await?;
        let reasons = rows
            .iter()
            .filter_map(|row| row.get::<_, &str>(0).strip_prefix("Wider: "));
        let reasons: Vec<&str> = reasons.collect();
        assert_eq!(
            reasons.len(),
            usize::from(!reason.is_empty()),
            "{assignment}: {reasons:?}"
        );
        assert!(reasons.iter().all(|found| found.starts_with(reason)), "{reasons:?}");
    }
    cluster.finish().await
}

#[tokio::test]
async fn a_gin_index_adds_no_wait_and_logs_the_entries_of_the_change() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "1"]).await?;
    let (one, two) = (cluster.connect(1).await?, cluster.connect(1).await?);
    two.batch_execute("SET lock_timeout = 1").await?;
    one.batch_execute(&format!("{TABLE}; CREATE INDEX ON trip USING gin (doc)"))
        .await?;
    // An increment is left out: the index must know the sum, so it locks the number.
    for statement in SIDE_BY_SIDE.iter().filter(|statement| !statement.contains("visits")) {
        let [first, second] = spelled(statement);
        let before = logged_bytes(&cluster).await?;
        one.batch_execute(&format!("BEGIN; {first}")).await?;
        two.batch_execute(&second).await.context(*statement)?;
        one.batch_execute("COMMIT").await?;
        let logged = logged_bytes(&cluster).await? - before;
        ensure!(logged < LOGGED_BYTES_MAX, "{statement} logs {logged} bytes");
    }
    for statement in IN_TURN {
        one.batch_execute(&spelled(statement).join(";")).await?;
    }
    cluster.stop(1).await?;
    tests::check(&cluster.data(1)).map(drop)
}

#[tokio::test]
async fn appends_keep_the_elements_that_they_do_not_read() -> Result<()> {
    let Some(postgres) = Postgres::start().await? else {
        return Ok(());
    };
    let mut cluster = Cluster::alone(&[]).await?;
    let (client, judge) = (cluster.connect(1).await?, postgres.connect().await?);
    let more = "ALTER TABLE trip ADD other jsonb DEFAULT '{}', ADD list jsonb; UPDATE trip SET list = doc->'notes'";
    let digests = "SELECT md5(trip::text) FROM trip";
    for statement in [
        TABLE,
        more,
        "UPDATE trip SET doc = jsonb_set(doc, '{notes}', doc->'notes' || '{\"n\": 0}')",
        "UPDATE trip SET doc['notes'] = coalesce(doc['notes'], '[]') || '[1, [2]]'",
        "UPDATE trip SET doc['notes'] = doc->'notes' || '[]'",
        "UPDATE trip SET doc = jsonb_insert(doc, '{notes,-1}', '[3]', true), list = list || '4'",
        "UPDATE trip SET doc['notes'] = doc->'notes' || (doc->'notes'->0)",
        "UPDATE trip SET doc['notes'] = doc->'notes' || '5' WHERE jsonb_array_length(doc->'notes') > 2000",
        "UPDATE trip SET doc['notes'] = doc->'notes' || '6', doc['count'] = to_jsonb(jsonb_array_length(doc->'notes'))",
        "UPDATE trip SET doc['notes'] = doc->'notes' || '7', other = jsonb_set(other, '{a}', NULL)",
        "BEGIN; UPDATE trip SET list = list || '8'; UPDATE trip SET list = list - 0; SAVEPOINT s;
         UPDATE trip SET list = list || '9'; ROLLBACK TO s; UPDATE trip SET list = list || '10'; COMMIT",
        "UPDATE trip SET doc['seats'] = doc->'seats' || '[1]'",
        "UPDATE trip SET doc['none'] = coalesce(doc->'none', '[]') || '1'",
        "UPDATE trip SET doc['notes'] = doc->'notes' || NULL::jsonb",
    ] {
        client.batch_execute(statement).await.context(statement)?;
        judge.batch_execute(statement).await?;
        let found: String = client.query_one(digests, &[]).await?.get(0);
        assert_eq!(
            found,
            judge.query_one(digests, &[]).await?.get::<_, &str>(0),
            "{statement}"
        );
    }
    cluster.kill(1)?;
    cluster.restart(1).await?;
    let found: String = cluster.connect(1).await?.query_one(digests, &[]).await?.get(0);
    assert_eq!(found, judge.query_one(digests, &[]).await?.get::<_, &str>(0));
    cluster.finish().await
}

#[tokio::test]
async fn under_column_locks_the_time_stamp_of_the_last_commit_stays() -> Result<()> {
    let cluster = Cluster::alone(&[]).await?;
    let (one, two) = (cluster.connect(1).await?, cluster.connect(1).await?);
    two.batch_execute("SET lock_timeout = 1").await?;
    let more = "ALTER TABLE trip ADD at timestamptz, ADD local timestamp(3), SET (lock_granularity = column)";
    one.batch_execute(&format!("{TABLE}; {more}")).await?;
    for level in ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] {
        let [first, second] = spelled(&format!(
            "BEGIN ISOLATION LEVEL {level};
             UPDATE trip SET doc['seats']['KEY'] = to_jsonb(now()), at = now(), local = CURRENT_TIMESTAMP WHERE id = 1"
        ));
        one.batch_execute(&first).await?;
        two.batch_execute(&format!("{second}; COMMIT")).await.context(level)?;
        one.batch_execute("COMMIT").await?;
        let is_last = "SELECT to_jsonb(at) = doc#>'{seats,x}' AND local = at::timestamp(3) FROM trip";
        ensure!(two.query_one(is_last, &[]).await?.get::<_, bool>(0), "{level}");
    }
    one.batch_execute("BEGIN; UPDATE trip SET at = now()").await?;
    for reader in [
        "at = now() WHERE at IS NOT NULL",
        "at = now() RETURNING at",
        "at = '2030-01-01'",
    ] {
        let error = two.batch_execute(&format!("UPDATE trip SET {reader}")).await.err();
        assert_eq!(
            error.as_ref().and_then(|error| Some(error.code()?.code())),
            Some("55P03"),
            "{reader}"
        );
    }
    one.batch_execute("COMMIT").await?;
    cluster.finish().await
}
