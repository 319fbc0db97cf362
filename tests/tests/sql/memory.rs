//! The memory budget as a client meets it: a statement spills or is refused, and the server lives.
//!
//! The quick forms run with the smallest budget. The long form has the full sizes, under a limit that the kernel enforces.

use std::process::Command;

use anyhow::Result;
use futures::future::join_all;
use tests::Server;
use tokio_postgres::{Client, SimpleQueryMessage};

/// The first value that a statement gives, or its SQLSTATE.
async fn outcome(client: &Client, sql: &str) -> String {
    match client.simple_query(sql).await {
        Ok(messages) => {
            let value = messages.iter().find_map(|message| match message {
                SimpleQueryMessage::Row(row) => row.get(0),
                _ => None,
            });
            value.unwrap_or("done").to_owned()
        }
        Err(error) => error
            .code()
            .map_or_else(|| error.to_string(), |code| code.code().into()),
    }
}

async fn expect(client: &Client, cases: &[(&str, &str)]) {
    for (sql, expected) in cases {
        assert_eq!(outcome(client, sql).await, *expected, "{sql}");
    }
}

async fn small_server() -> Result<(tempfile::TempDir, Server, Client)> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &["--memory", "128MiB", "--shards", "2"])?;
    let client = server.connect().await?;
    Ok((directory, server, client))
}

async fn create_readings(client: &Client, count: usize) -> Result<()> {
    let sql = format!(
        "CREATE TABLE reading (id int PRIMARY KEY, value int, name text);
         INSERT INTO reading SELECT g, g, 'r' || g FROM generate_series(1, {count}) g"
    );
    Ok(client.batch_execute(&sql).await?)
}

/// One large document meets every row of a table that is large enough for the columnar engine.
async fn join_large_documents(client: &Client, count: usize) -> Result<()> {
    create_readings(client, count).await?;
    let tables = "
        CREATE TABLE tariff AS SELECT 0 zone, jsonb_build_object('rate', 2, 'terms', repeat('x', 300000)) doc;
        CREATE TABLE invoice AS
        SELECT jsonb_build_object('payer', 'x', 'lines', jsonb_agg(jsonb_build_object('reading', id))) doc FROM reading";
    client.batch_execute(tables).await?;
    let priced = "SELECT sum((doc->>'rate')::int) FROM reading JOIN tariff ON zone = value * 0";
    let unfolded = "SELECT count(doc->>'payer') FROM invoice, jsonb_array_elements(doc->'lines') line
                    JOIN reading ON reading.value = (line->>'reading')::int";
    let sorted = "SELECT count(doc) FROM (SELECT doc FROM reading JOIN tariff ON zone = value * 0 ORDER BY name) s";
    let (once, twice) = (count.to_string(), (2 * count).to_string());
    expect(client, &[(priced, &twice), (unfolded, &once), (sorted, &once)]).await;
    Ok(())
}

/// Several sessions remove duplicates from rows of 10 kB at once.
async fn deduplicate_at_once(server: &Server, sessions: usize, rows: usize) -> Result<()> {
    let sql = format!(
        "SELECT count(*) FROM (SELECT DISTINCT repeat('x', 10000) || g FROM generate_series(1, {rows}) g) wide"
    );
    let session = async || anyhow::Ok(outcome(&server.connect().await?, &sql).await);
    for count in join_all((0..sessions).map(|_| session())).await {
        assert_eq!(count?, rows.to_string());
    }
    Ok(())
}

async fn build_impossible_values(client: &Client) -> Result<()> {
    let table = "CREATE TABLE visit (doc jsonb, days int[]); INSERT INTO visit VALUES ('{}', '{1}')";
    client.batch_execute(table).await?;
    let columns = ["t"; 1100].join(", ");
    let wide_row = format!("SELECT {columns} FROM (SELECT repeat('a', 1000000 * days[1]) t FROM visit OFFSET 0) v");
    let cases = [
        ("UPDATE visit SET doc['seen'][1700000000] = 'true'", "54000"),
        ("UPDATE visit SET doc['seen'][50000000] = 'true'", "53200"),
        ("UPDATE visit SET days[1700000000] = 1", "54000"),
        ("UPDATE visit SET days[100000000] = 1", "53200"),
        ("SELECT replace(repeat('a', 100000), 'a', repeat('b', 100000))", "54000"),
        (
            "SELECT regexp_replace(repeat('a', 5000), 'a', repeat('b', 1000000), 'g')",
            "54000",
        ),
        (
            "SELECT regexp_replace(repeat('a', 500000), '.+', repeat('\\&', 2000))",
            "53200",
        ),
        ("SELECT repeat('a', 1000000000)", "53200"),
        ("SELECT format('%1000000000s', 'a')", "53200"),
        ("SELECT format(repeat('%1$s', 1000), repeat('a', 1000000))", "53200"),
        ("SELECT array_fill(0, ARRAY[100000000])", "53200"),
        ("SELECT array_fill(repeat('a', 1000000), ARRAY[1000])::text", "53200"),
        (
            "SELECT to_jsonb(array_fill(repeat('a', 1000000), ARRAY[1000]))",
            "53200",
        ),
        (
            "SELECT array_to_string(array_fill(0, ARRAY[1000]), repeat('a', 1000000))",
            "53200",
        ),
        ("SELECT string_to_array(repeat('a', 10000000), NULL)", "53200"),
        (
            "SELECT string_agg(repeat('a', 1000000), '') FROM generate_series(1, 1000)",
            "53200",
        ),
        (
            "WITH RECURSIVE d(t) AS (SELECT 'a' UNION ALL SELECT t || t FROM d) SELECT count(*) FROM d",
            "53200",
        ),
        (wide_row.as_str(), "54000"),
        ("SELECT doc || to_jsonb(days) FROM visit", "[{}, 1]"),
    ];
    expect(client, &cases).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_document_is_joined_to_many_rows() -> Result<()> {
    let (_directory, _server, client) = small_server().await?;
    join_large_documents(&client, 9000).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_without_room_is_refused() -> Result<()> {
    let (_directory, _server, client) = small_server().await?;
    build_impossible_values(&client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_that_need_more_than_the_budget_spill_and_leave_nothing() -> Result<()> {
    let (directory, server, client) = small_server().await?;
    // With a work_mem that the node cannot honour, the budget makes them spill.
    client.batch_execute("ALTER ROLE cambium SET work_mem = '1GB'").await?;
    deduplicate_at_once(&server, 4, 4000).await?;
    let held = "SELECT used_bytes FROM cambium.memory WHERE part = 'queries'";
    let total = "SELECT limit_bytes >> 20 FROM cambium.memory WHERE part = 'total'";
    expect(&client, &[(held, "0"), (total, "128")]).await;
    let temporary = directory.path().join("data/tmp");
    assert_eq!(std::fs::read_dir(&temporary)?.count(), 0);
    for descriptor in std::fs::read_dir(format!("/proc/{}/fd", server.pid()))? {
        let target = std::fs::read_link(descriptor?.path()).unwrap_or_default();
        assert!(!target.starts_with(&temporary), "{} is open", target.display());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn work_mem_decides_whether_an_operator_spills() -> Result<()> {
    let (_directory, _server, client) = small_server().await?;
    create_readings(&client, 3000).await?;
    for rows in [
        "SELECT name FROM reading ORDER BY name",
        "SELECT DISTINCT name FROM reading",
        "SELECT name FROM reading GROUP BY name",
        "SELECT generate_series(1, count(DISTINCT name)) AS name FROM reading",
        "SELECT name FROM reading INTERSECT SELECT name FROM reading",
        "SELECT a.name FROM reading a JOIN reading b USING (name)",
        "WITH m AS MATERIALIZED (SELECT * FROM reading) SELECT name FROM m",
    ] {
        let sql = format!("SELECT count(name) FROM ({rows}) r");
        for (settings, expected) in [
            ("SET work_mem = '4MB'; SET temp_file_limit = 0", "3000"),
            ("SET work_mem = '64kB'", "53400"),
            ("RESET temp_file_limit", "3000"),
        ] {
            client.batch_execute(settings).await?;
            assert_eq!(outcome(&client, &sql).await, expected, "{settings}: {sql}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_row_engine_takes_over_what_outgrows_the_columnar_one() -> Result<()> {
    let (_directory, _server, client) = small_server().await?;
    create_readings(&client, 9000).await?;
    client.batch_execute("CREATE SEQUENCE calls").await?;
    for (width, is_columnar) in [(10, true), (5000, false)] {
        let sql = format!("SELECT count(*) FROM (SELECT FROM reading GROUP BY repeat('x', {width}) || value / 2) g");
        assert_eq!(outcome(&client, &sql).await, "4501");
        let plan = outcome(&client, &format!("EXPLAIN (ANALYZE, FORMAT JSON) {sql}")).await;
        assert_eq!(plan.contains("columnar"), is_columnar, "{plan}");
    }
    // What has effects is not run twice.
    let sql = "SELECT count(*) FROM (SELECT FROM reading GROUP BY repeat('x', 5000) || value, nextval('calls')) g";
    let narrow = "SELECT count(*) FROM (SELECT FROM reading GROUP BY 'x' || value, nextval('calls')) g";
    expect(&client, &[(narrow, "9000")]).await;
    let calls = outcome(&client, "SELECT currval('calls') * 2").await;
    expect(&client, &[(sql, "9000"), ("SELECT currval('calls')", &calls)]).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_spill_is_refused() -> Result<()> {
    let (_directory, _server, client) = small_server().await?;
    let wide = "(SELECT g, repeat('x', 50000) || g t FROM generate_series(1, 4000) g) wide";
    for sql in [
        format!("SELECT cardinality(array_agg(t)) FROM {wide}"),
        format!("SELECT jsonb_array_length(jsonb_agg(t)) FROM {wide}"),
        format!("SELECT length(percentile_disc(0.5) WITHIN GROUP (ORDER BY t)) FROM {wide}"),
        format!("SELECT count(l) FROM (SELECT lag(t) OVER (ORDER BY g) l FROM {wide}) w"),
        format!("SELECT cardinality(ARRAY(SELECT t FROM {wide}))"),
        format!("CREATE TABLE sink (g int); INSERT INTO sink SELECT g FROM {wide} RETURNING repeat('x', 50000) || g"),
        format!("BEGIN; DECLARE kept CURSOR WITH HOLD FOR SELECT * FROM {wide}; COMMIT; MOVE ALL IN kept"),
    ] {
        assert_eq!(outcome(&client, &sql).await, "53200", "{sql}");
        client.batch_execute("ROLLBACK; CLOSE ALL").await?;
    }
    let fits = format!("SELECT cardinality(array_agg(t)) FROM {wide} WHERE g <= 100");
    expect(&client, &[(&fits, "100")]).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_too_long_for_the_budget_is_refused() -> Result<()> {
    let (_directory, server, client) = small_server().await?;
    let list = "1,".repeat(200_000);
    assert_eq!(outcome(&client, &format!("SELECT 0 IN ({list}1)")).await, "53200");
    // Within quotes or a comment the same characters cost no tokens.
    for text in [
        format!("'{list}'"),
        format!("$x${list}$x$"),
        format!(r"substr(E'\'{list}', 2)"),
        format!("repeat('1,', 200000) /* {list} */"),
    ] {
        assert_eq!(outcome(&client, &format!("SELECT length({text})")).await, "400000");
    }
    // A message that cannot even be received ends its session.
    let huge = format!("SELECT '{}'", "a".repeat(100 << 20));
    assert!(client.simple_query(&huge).await.is_err());
    assert_eq!(outcome(&server.connect().await?, "SELECT 1").await, "1");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_larger_than_the_pool_commits() -> Result<()> {
    let (_directory, _server, client) = small_server().await?;
    let insert = "CREATE TABLE page (id int PRIMARY KEY, body text);
                  INSERT INTO page SELECT g, repeat('x', 100000) FROM generate_series(1, 500) g";
    let total = "SELECT sum(octet_length(body)) FROM page";
    let keys: Vec<String> = (1..=500).map(|id| id.to_string()).collect();
    let by_key = format!("{total} WHERE id IN ({})", keys.join(", "));
    expect(&client, &[(insert, "done"), (total, "50000000"), (&by_key, "50000000")]).await;
    // Giving the rows other keys sorts them on disk.
    let rekey = "ALTER TABLE page DROP CONSTRAINT page_pkey";
    expect(&client, &[(rekey, "done"), (total, "50000000")]).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: make soak"]
async fn long_statements_finish_or_are_refused_under_a_cap_of_2_gib() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let mut capped = Command::new("prlimit");
    capped.arg("--data=2147483648").arg(tests::binary()?);
    let server = Server::start_by(capped, &directory.path().join("data"), &["--memory", "2GiB"])?;
    let client = server.connect().await?;
    join_large_documents(&client, 20_000).await?;
    build_impossible_values(&client).await?;
    deduplicate_at_once(&server, 10, 80_000).await?;
    client.batch_execute("ALTER ROLE cambium SET work_mem = '4GB'").await?;
    deduplicate_at_once(&server, 10, 20_000).await?;
    println!(
        "peak of the server's memory: {} MB",
        server.measure("status", "VmHWM")? >> 20
    );
    server.stop()
}
