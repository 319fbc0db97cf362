//! Queries that several nodes share give what a single node gives, say who took part, and outlive one that dies in the middle.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result, ensure};
use futures::{Stream, TryStreamExt};
use tests::cluster::{Cluster, read_past};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Error, NoTls, Row, SimpleQueryMessage};

/// So many rows that the nodes share a scan of them.
const ROWS: u32 = 40_000;

const TABLES: &str = "
    SET TimeZone = 'Europe/Zurich';
    CREATE TABLE shop (id int PRIMARY KEY, town text);
    INSERT INTO shop SELECT i, 'town ' || i % 5 FROM generate_series(0, 16) AS g(i);
    CREATE TABLE sale (
      id int PRIMARY KEY, shop int, price numeric, weight float8, note varchar(20), at timestamptz, doc jsonb);
    CREATE TABLE receipt (number bigint PRIMARY KEY, amount numeric, clerk int, code char(8), ratio float8)";

/// Rows with NULLs, numerics of different scales, and documents.
const FILL: &str = "
    INSERT INTO sale
    SELECT i, CASE WHEN i % 101 > 0 THEN i % 17 END, round(i * 1.25 / (1 + i % 9), i % 4), i % 64 / 4.0, 'n' || i % 700,
      timestamptz '2026-01-01 00:00+00' + i * interval '7 minutes',
      jsonb_build_object('colour', (ARRAY['red', 'green', 'blue'])[1 + i % 3], 'n', i % 1000, 'deep', jsonb_build_object('x', i % 7))
    FROM generate_series($FROM, $TO) AS g(i);
    INSERT INTO receipt
    SELECT i, round(i::numeric, i % 4), CASE WHEN i % 3 > 0 THEN i END, 'c' || i,
      CASE i WHEN 1 THEN float8 'NaN' WHEN 2 THEN float8 '-0' WHEN 3 THEN 0 ELSE i / 8.0 END
    FROM generate_series($FROM, $TO) AS g(i)";

/// Queries for which nodes send each other rows: joins of two large tables, and aggregations with many groups.
const EXCHANGES: [&str; 25] = [
    "SELECT count(*), sum(id), max(number) FROM sale JOIN receipt ON number = id",
    "SELECT count(*), sum(id), sum(number) FROM sale JOIN receipt ON amount = id::numeric",
    "SELECT count(*), count(number), sum(id) FROM sale LEFT JOIN receipt ON clerk = id",
    "SELECT count(*), count(id), sum(number) FROM receipt LEFT JOIN sale ON id = clerk",
    "SELECT count(*), count(id), count(number) FROM sale FULL JOIN receipt ON clerk = id + 100",
    "SELECT count(*), sum(id) FROM sale WHERE EXISTS (SELECT 1 FROM receipt WHERE clerk = id)",
    "SELECT count(*), sum(number) FROM receipt WHERE NOT EXISTS (SELECT 1 FROM sale WHERE id = clerk)",
    "SELECT count(*), min(a.code), max(b.number) FROM receipt AS a JOIN receipt AS b ON a.code = b.code",
    "SELECT count(*), sum(a.number) FROM receipt AS a JOIN receipt AS b ON a.ratio = b.ratio",
    "SELECT count(*), sum(id) FROM sale JOIN receipt ON number = id AND amount > price AND doc->>'colour' = 'red'",
    "SELECT shop, count(*), sum(amount), max(code) FROM sale JOIN receipt ON number = id GROUP BY shop ORDER BY shop",
    "SELECT town, count(*), sum(amount) FROM sale JOIN receipt ON number = id JOIN shop ON shop.id = sale.shop GROUP BY town ORDER BY town",
    "SELECT town, count(*), count(sale.id) FROM shop LEFT JOIN sale ON sale.shop = shop.id AND price < 0 GROUP BY town ORDER BY town",
    "SELECT id, code, amount + 0.0000 FROM sale JOIN receipt ON number = id WHERE shop = 4 ORDER BY price DESC, id LIMIT 9",
    "SELECT count(*), sum(n), max(n) FROM (SELECT at, count(*) AS n FROM sale GROUP BY at) AS g",
    "SELECT price + 0.0000, count(*), sum(id) FROM sale GROUP BY price HAVING count(*) > 2 ORDER BY 3 DESC, 1 LIMIT 12",
    "SELECT count(*), sum(total) FROM (SELECT clerk, sum(amount) AS total FROM receipt GROUP BY clerk) AS g JOIN sale ON id = clerk",
    "SELECT count(*), sum(total) FROM (SELECT shop, sum(price) AS total FROM sale GROUP BY shop) AS g JOIN receipt ON number = shop",
    "SELECT count(*), sum(id) FROM sale JOIN receipt ON number = id WHERE amount < 0",
    "SELECT count(*), count(number) FROM sale LEFT JOIN receipt ON number = id AND amount < 0",
    "SELECT count(*) FROM sale JOIN receipt ON number = id WHERE price < 0",
    "SELECT sum(1 / (number - 20000)) FROM sale JOIN receipt ON number = id",
    "SELECT count(*) FROM sale JOIN receipt ON number = id WHERE 1 / (id - 777) < 5",
    "SELECT at, sum(1 / (id - 30000)) FROM sale GROUP BY at ORDER BY at LIMIT 1",
    "SELECT min(id), max(number) FROM sale JOIN receipt ON number = id",
];

/// Queries whose rows are in a defined order.
const QUERIES: [&str; 19] = [
    "SELECT count(*), count(shop), sum(id), sum(price), avg(price), avg(id), sum(weight) FROM sale",
    "SELECT shop, count(*), sum(price), min(note), max(at), bool_or(id = 7), bit_xor(id) FROM sale GROUP BY shop ORDER BY shop",
    "SELECT price, count(*) FROM sale WHERE id % 50 = 0 GROUP BY price ORDER BY count(*) DESC, price LIMIT 20",
    "SELECT doc->>'colour', sum((doc->>'n')::numeric), avg((doc #>> '{deep,x}')::int) FROM sale GROUP BY 1 ORDER BY 1",
    "SELECT count(*) FROM sale WHERE doc @> '{\"deep\": {\"x\": 3}}' AND doc->>'colour' <> 'red'",
    "SELECT id, price, doc->'deep' FROM sale WHERE shop = 3 ORDER BY price DESC, id LIMIT 12 OFFSET 3",
    "SELECT date_trunc('month', at), to_char(min(at), 'YYYY-MM-DD HH24:MI TZH'), count(*) FROM sale GROUP BY 1 ORDER BY 1",
    "SELECT town, count(*), sum(price) FROM sale JOIN shop ON shop.id = sale.shop GROUP BY town ORDER BY town",
    "SELECT count(*), sum(a.id) FROM sale AS a JOIN sale AS b ON b.id = a.id * 2 WHERE b.doc->>'colour' = 'blue'",
    "SELECT shop, count(*) FILTER (WHERE price > 5000), sum(price) FILTER (WHERE note LIKE 'n1%') FROM sale GROUP BY shop ORDER BY 1",
    "SELECT count(DISTINCT note), string_agg(DISTINCT (doc->>'colour'), ',') FROM sale",
    "SELECT shop FROM sale GROUP BY shop HAVING sum(price) > 18500000 ORDER BY shop",
    "SELECT avg(total), max(total) FROM (SELECT shop, sum(price) AS total FROM sale GROUP BY shop) AS s",
    "SELECT count(*) FROM sale WHERE shop IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11) AND id NOT IN (SELECT id FROM shop)",
    "SELECT count(*) FROM sale WHERE at < now() + interval '100 years' AND id BETWEEN 100 AND 30000",
    "SELECT count(*), sum(id), max(note) FROM sale WHERE id < 0",
    "SELECT stddev(price), avg(weight), percentile_disc(0.5) WITHIN GROUP (ORDER BY id) FROM sale",
    "SELECT sum(1 / (id - 20000)) FROM sale",
    "SELECT count(*) FROM sale WHERE sqrt((-id)::float8) > 1",
];

/// Some 200 MB, in groups that each node has a third of: more than fits between there and a client who does not read on.
const LARGE: &str = "
    SELECT sale.id, shop.id, count(*), repeat('x', 300)
    FROM sale JOIN shop ON shop.id / 100 = sale.id / 100000
    GROUP BY sale.id, shop.id";

async fn fill(client: &Client) -> Result<()> {
    client.batch_execute(TABLES).await?;
    for from in (1..ROWS).step_by(10_000) {
        let (from, to) = (from.to_string(), (from + 9_999).to_string());
        let fill = FILL.replace("$FROM", &from).replace("$TO", &to);
        client.batch_execute(&fill).await?;
    }
    Ok(())
}

fn refusal(error: &Error) -> Result<String> {
    let error = error.as_db_error().context("the server's answer")?;
    Ok(format!("{} {}", error.code().code(), error.message()))
}

/// The rows of a query as text, or its SQLSTATE and message.
async fn answer(client: &Client, query: &str) -> Result<Vec<String>> {
    let messages = match client.simple_query(query).await {
        Ok(messages) => messages,
        Err(error) => return Ok(vec![refusal(&error)?]),
    };
    let row = |message| match message {
        SimpleQueryMessage::Row(row) => {
            let values = (0..row.len()).map(|at| row.get(at).unwrap_or("∅").to_owned());
            Some(values.collect::<Vec<_>>().join(" | "))
        }
        _ => None,
    };
    Ok(messages.into_iter().filter_map(row).collect())
}

/// The same over the extended protocol, for a query whose columns are of type bigint.
async fn answer_extended(client: &Client, query: &str) -> Result<Vec<String>> {
    let rows = match client.query(query, &[]).await {
        Ok(rows) => rows,
        Err(error) => return Ok(vec![refusal(&error)?]),
    };
    let row = |row: &Row| {
        let values = (0..row.len()).map(|at| row.get::<_, i64>(at).to_string());
        values.collect::<Vec<_>>().join(" | ")
    };
    Ok(rows.iter().map(row).collect())
}

/// Takes all there is: how much, and the error that it ends with, if it does.
async fn drain<T>(mut rows: impl Stream<Item = Result<T, Error>> + Unpin) -> (usize, Option<Error>) {
    let mut count = 0;
    loop {
        match rows.try_next().await {
            Ok(Some(_)) => count += 1,
            Ok(None) => return (count, None),
            Err(error) => return (count, Some(error)),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn shared_queries_give_what_one_node_gives() -> Result<()> {
    let mut cluster = Cluster::alone(&[tests::NO_AUTO_ANALYZE]).await?;
    let first = cluster.connect(1).await?;
    fill(&first).await?;
    let mut expected = Vec::new();
    for query in QUERIES.iter().chain(&EXCHANGES) {
        expected.push(answer(&first, query).await?);
    }
    for _ in [2, 3] {
        cluster.join(1).await?;
    }
    cluster.settle().await?;
    let second = cluster.connect(2).await?;
    second.batch_execute("SET TimeZone = 'Europe/Zurich'").await?;
    for (query, rows) in QUERIES.iter().chain(&EXCHANGES).zip(&expected) {
        for client in [&first, &second] {
            let found = answer(client, query).await?;
            ensure!(found == *rows, "{query}: {found:#?} instead of {rows:#?}");
        }
    }

    // Who takes part is said, and can be ruled out.
    let grouped = "EXPLAIN (ANALYZE, COSTS OFF) SELECT shop, sum(price) FROM sale WHERE price > 5000 GROUP BY shop";
    let plan = answer(&first, grouped).await?.join("\n");
    ensure!(plan.contains("Shared by Nodes: 1, 2, 3"), "{plan}");
    ensure!(plan.contains("Nodes: 1, 2, 3"), "{plan}");
    let counted = answer(&first, "SELECT count(*) FROM sale WHERE price > 5000").await?;
    ensure!(plan.contains(&format!("rows={} loops=1", counted[0])), "{plan}");
    let exchanges = [
        (EXCHANGES[0], "Exchange: both sides by key"),
        (QUERIES[7], "Exchange: copies of the"),
        (EXCHANGES[14], "Exchange: groups by key"),
        // Nobody knows how many groups there are.
        (EXCHANGES[17], "Exchange: both sides by key"),
    ];
    for (query, exchange) in exchanges {
        let plan = answer(&first, &format!("EXPLAIN (ANALYZE, COSTS OFF) {query}")).await?;
        let plan = plan.join("\n");
        ensure!(
            plan.contains(exchange) && plan.contains("Shared by Nodes: 1, 2, 3"),
            "{plan}"
        );
        ensure!(plan.contains("rows=40000 loops=1"), "{plan}");
    }
    // Rows are exchanged for two parts of a plan: each counts its own.
    let groups = "(SELECT shop FROM sale JOIN receipt ON amount = id::numeric GROUP BY shop)";
    let twice = format!("SELECT count(*) FROM {groups} AS a JOIN {groups} AS b ON a.shop = b.shop");
    let plan = answer(&first, &format!("EXPLAIN (ANALYZE, COSTS OFF) {twice}")).await?;
    let is_whole = |line: &&String| line.contains("Scan on") && line.contains("rows=40000 loops=1");
    ensure!(plan.iter().filter(is_whole).count() == 4, "{plan:#?}");
    first.batch_execute("SET max_parallel_workers_per_gather = 0").await?;
    for query in [
        grouped.to_owned(),
        format!("EXPLAIN (ANALYZE, COSTS OFF) {}", EXCHANGES[0]),
    ] {
        let plan = answer(&first, &query).await?.join("\n");
        ensure!(!plan.contains("Shared by Nodes"), "{plan}");
    }
    first.batch_execute("RESET max_parallel_workers_per_gather").await?;

    // What the nodes compute together ends when the client wants no more of it.
    let endless = "SELECT count(*) FROM sale AS a JOIN sale AS b ON a.shop = b.shop WHERE a.price < b.weight";
    let cancelling = async {
        let is_running = "SELECT count(*) > 0 FROM pg_stat_activity
            WHERE state = 'active' AND query LIKE '%a.price < b.weight' AND pid <> pg_backend_pid()";
        while answer(&second, is_running).await? != ["t"] {}
        first.cancel_token().cancel_query(NoTls).await?;
        anyhow::Ok(())
    };
    let (found, ()) = tokio::try_join!(answer(&first, endless), cancelling)?;
    ensure!(found == ["57014 canceling statement due to user request"], "{found:?}");
    ensure!(answer(&first, EXCHANGES[0]).await? == expected[QUERIES.len()]);

    // What only this transaction knows is in what it reads.
    let count = "SELECT count(*), sum(id) FROM sale";
    first.batch_execute("BEGIN; DELETE FROM sale WHERE id <= 10").await?;
    ensure!(answer(&first, count).await? == ["39990 | 800019945"]);
    ensure!(answer(&second, count).await? == ["40000 | 800020000"]);
    first
        .batch_execute("ROLLBACK; BEGIN ISOLATION LEVEL SERIALIZABLE")
        .await?;
    ensure!(answer(&first, count).await? == ["40000 | 800020000"]);
    first.batch_execute("ROLLBACK").await?;
    // A snapshot is one, whoever reads it.
    first.batch_execute("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
    ensure!(answer(&first, count).await? == ["40000 | 800020000"]);
    second.batch_execute("DELETE FROM sale WHERE id <= 10").await?;
    ensure!(answer(&first, count).await? == ["40000 | 800020000"]);
    first.batch_execute("COMMIT").await?;
    ensure!(answer(&first, count).await? == ["39990 | 800019945"]);

    // A node dies while queries run: outside of a transaction nobody notices, inside of one the client is told to try again.
    // Nodes answer the first of them at once, and the other bit by bit.
    let slow = [
        QUERIES[3],
        "SELECT count(DISTINCT doc) FROM sale",
        EXCHANGES[10],
        EXCHANGES[0],
    ];
    let mut rows = Vec::new();
    for query in slow {
        rows.push(answer(&first, query).await?);
    }
    let is_over = AtomicBool::new(false);
    let mut clients = Vec::new();
    for _ in 0..6 {
        clients.push(cluster.connect(1).await?);
    }
    let asking = clients.iter().enumerate().map(|(number, client)| {
        let (in_transaction, is_over, rows) = (number % 2 == 0, &is_over, &rows);
        let is_extended = number >= 3;
        // Every other one gives nothing but bigint.
        let (skipped, step) = if is_extended { (1, 2) } else { (0, 1) };
        async move {
            while !is_over.load(Ordering::Acquire) {
                for (query, rows) in slow.iter().zip(rows).skip(skipped).step_by(step) {
                    if in_transaction {
                        client.batch_execute("BEGIN").await?;
                    }
                    let found = match is_extended {
                        true => answer_extended(client, query).await?,
                        false => answer(client, query).await?,
                    };
                    let is_refused = in_transaction && found[0].starts_with("40001");
                    ensure!(is_refused || found == *rows, "{query}: {found:#?}");
                    if in_transaction {
                        client.batch_execute("ROLLBACK").await?;
                    }
                }
            }
            anyhow::Ok(())
        }
    });
    let killing = async {
        // It stops in the middle of what it does, and is killed when somebody waits for it.
        answer(&second, slow[1]).await?;
        cluster.pause(3)?;
        let waiting = "SELECT count(*) > 0 FROM pg_stat_activity
            WHERE state = 'active' AND query LIKE '%FROM sale%' AND clock_timestamp() - query_start > interval '2 seconds'";
        while answer(&second, waiting).await? != ["t"] {}
        cluster.kill(3)?;
        for _ in 0..3 {
            let found = answer(&second, slow[1]).await?;
            ensure!(found == rows[1], "{found:#?}");
        }
        is_over.store(true, Ordering::Release);
        anyhow::Ok(())
    };
    tokio::try_join!(futures::future::try_join_all(asking), killing)?;

    // Who has seen the first rows is told that others are lost, outside of a transaction too: run again, the query would give
    // them in another order.
    // A node that has just come back may be given no share of a query. That one must then be complete, and it is tried again.
    let mut is_told = [false; 2];
    for attempt in 1.. {
        cluster.restart(3).await?;
        cluster.settle().await?;
        let (simple, extended) = (cluster.connect(1).await?, cluster.connect(1).await?);
        let mut simple = pin!(simple.simple_query_raw(LARGE).await?);
        let mut extended = pin!(extended.query_raw(LARGE, std::iter::empty::<i32>()).await?);
        ensure!(simple.try_next().await?.is_some() && extended.try_next().await?.is_some());
        cluster.kill(3)?;
        // The simple protocol has a description and a tag among its messages; one message of each was read above.
        let ends = [(drain(simple).await, 1), (drain(extended).await, -1)];
        for (((count, end), surplus), is_told) in ends.into_iter().zip(&mut is_told) {
            if let Some(error) = end {
                ensure!(error.code() == Some(&SqlState::T_R_SERIALIZATION_FAILURE), "{error:?}");
                *is_told = true;
            } else {
                let total = answer(&first, &format!("SELECT count(*) FROM ({LARGE}) AS large")).await?;
                let rows = i64::try_from(count)? - surplus;
                ensure!(total == [rows.to_string()], "{rows} rows of {total:?}, and no error");
            }
        }
        if is_told == [true; 2] {
            break;
        }
        ensure!(attempt < 6, "the node never had a share of both queries: {is_told:?}");
    }
    cluster.finish().await
}

/// Rows of some 300 bytes, the last of which has a 0 to divide by.
const EVENTS: &str = "
    CREATE TABLE event (id int PRIMARY KEY, kind text, n int, at timestamptz, doc jsonb);
    INSERT INTO event
    SELECT i, CASE WHEN i % 7 > 0 THEN 'kind ' || i % 5 END, CASE WHEN i % 11 > 0 THEN 10000 - i END,
      timestamptz '2026-01-01 00:00+00' + i * interval '7 minutes',
      jsonb_build_object('colour', (ARRAY['red', 'green', 'blue'])[1 + i % 3], 'deep', jsonb_build_object('x', i % 1000),
        'text', md5(i::text) || md5(i::text || 'a') || md5(i::text || 'b') || md5(i::text || 'c') || md5(i::text || 'd'))
    FROM generate_series(1, 10000) AS g(i);
    ALTER TABLE event ADD COLUMN late int DEFAULT 5;
    CREATE TABLE few (id int PRIMARY KEY);
    INSERT INTO few VALUES (7), (9000)";

/// Queries for which few rows pass.
const SELECTIVE: [&str; 21] = [
    "SELECT * FROM event WHERE doc #>> '{deep,x}' = '777'",
    "SELECT id, doc->'colour' FROM event WHERE doc @> '{\"deep\": {\"x\": 3}, \"colour\": \"blue\"}'",
    "SELECT id FROM event WHERE doc['deep']['x'] = '12' AND kind IS NULL",
    "SELECT id, n FROM event WHERE n IS NULL AND NOT kind > 'kind 0' ORDER BY id DESC LIMIT 7",
    "SELECT id FROM event WHERE NOT (n > 100 OR kind IS NULL)",
    "SELECT id, late FROM event WHERE late = 5 AND id % 5000 = 1",
    "SELECT id FROM event WHERE late IS NULL OR kind IN ('kind 9', 'kind 4') AND id < 40",
    "SELECT id FROM event WHERE at::text LIKE '2026-02-03 04:%'",
    "SELECT id FROM event WHERE id % 6000 = 5 AND current_user = 'cambium'",
    "SELECT id FROM event WHERE id % 100 = 7 AND id IN (SELECT id FROM few)",
    "SELECT event.id, few.id FROM event JOIN few ON few.id = n WHERE doc->'deep'->>'x' IN ('0', '993')",
    "SELECT id, (SELECT max(event.id) FROM event WHERE n = few.id + 5) FROM few ORDER BY id",
    "SELECT kind, count(*), sum(n) FROM event WHERE doc->'deep'->>'x' = '5' GROUP BY kind ORDER BY kind",
    "SELECT id FROM event WHERE id >= 9990 AND n > 0 ORDER BY doc->>'text' LIMIT 3",
    "SELECT tableoid::regclass, id FROM event WHERE tableoid = 'event'::regclass AND id % 7000 = 0",
    // An error is one wherever it is raised, and none where nobody came so far.
    "SELECT id FROM event WHERE 100 / n > 30",
    "SELECT id FROM event WHERE n <> 0 AND 100 / n > 30",
    "SELECT id FROM event WHERE 100 / n > 30 AND n <> 0",
    "SELECT id FROM event WHERE 100 / (id - 7500) = 1 LIMIT 1",
    "SELECT id FROM event WHERE 100 / (id - 7500) = -1 LIMIT 1",
    "SELECT id FROM event WHERE (doc->>'colour')::int = 1",
];

/// A condition that needs the session, so it stays at home.
const AT_HOME: &str = "SELECT id FROM event WHERE doc->'deep'->>'x' = left('5' || current_user, 1)";

/// What a transaction has changed it finds, whatever its conditions.
const OWN: [&str; 11] = [
    "BEGIN",
    "UPDATE event SET doc['deep']['x'] = '5000' WHERE doc->'deep'->>'x' = '7'",
    "UPDATE event SET n = 42 WHERE id = 10",
    "SELECT id, n FROM event WHERE doc->'deep'->>'x' IN ('7', '5000')",
    "SELECT id FROM event WHERE n = 42",
    "DELETE FROM event WHERE n = 42 AND id > 10",
    "SELECT id FROM event WHERE n = 42",
    "ROLLBACK",
    "BEGIN ISOLATION LEVEL SERIALIZABLE",
    "SELECT id, n FROM event WHERE doc->'deep'->>'x' = '7'",
    "ROLLBACK",
];

/// More than is sent for a query of [`SELECTIVE`]; the documents have some two million.
const BYTES_FEW: u64 = 300_000;

/// Bytes that the nodes have sent each other.
async fn sent(cluster: &Cluster) -> Result<u64> {
    let mut sum = 0;
    for node in cluster.running() {
        let (_, metrics) = cluster.page(node, "GET", "/metrics", "").await?;
        let mut lines = metrics.lines();
        let sent = lines.find_map(|line| line.strip_prefix("cambium_message_bytes_sent_total "));
        sum += sent.context("bytes sent")?.parse::<u64>()?;
    }
    Ok(sum)
}

#[tokio::test(flavor = "multi_thread")]
async fn conditions_go_to_rows_that_the_node_of_the_session_has_no_replica_of() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "1", tests::NO_AUTO_ANALYZE]).await?;
    for _ in [2, 3] {
        cluster.join(1).await?;
    }
    cluster.settle().await?;
    let first = cluster.connect(1).await?;
    first.batch_execute("CREATE DATABASE lone WITH replicas = 1").await?;
    cluster.settle().await?;
    let holders = "SELECT leader::int, cardinality(voters) FROM cambium.shards WHERE replicas = 1 AND NOT is_shared";
    let holders = first.query(holders, &[]).await?;
    ensure!(holders.len() == 1 && holders[0].get::<_, i32>(1) == 1, "{holders:?}");
    let holder = usize::try_from(holders[0].get::<_, i32>(0))?;
    let near = cluster.connect_to(holder, "lone").await?;
    let far = cluster.connect_to(holder % 3 + 1, "lone").await?;
    near.batch_execute(EVENTS).await?;
    for client in [&near, &far] {
        client.batch_execute("SET TimeZone = 'Europe/Zurich'").await?;
    }

    for query in SELECTIVE.iter().chain([&AT_HOME]) {
        let expected = answer(&near, query).await?;
        let before = sent(&cluster).await?;
        let found = answer(&far, query).await?;
        let bytes = sent(&cluster).await? - before;
        ensure!(found == expected, "{query}: {found:#?} instead of {expected:#?}");
        ensure!((bytes > BYTES_FEW) == (*query == AT_HOME), "{query}: {bytes} bytes");
    }
    let explain = format!("EXPLAIN (ANALYZE, COSTS OFF) {}", SELECTIVE[0]);
    for client in [&near, &far] {
        let plan = answer(client, &explain).await?;
        ensure!(
            plan.iter().any(|line| line.contains("Removed by Filter: 9990")),
            "{plan:#?}"
        );
    }
    let mut expected = Vec::new();
    for statement in OWN {
        expected.push(answer(&near, statement).await?);
    }
    ensure!(
        expected[3].len() == 10 && expected[4].len() == 2 && expected[6] == ["10"],
        "{expected:?}"
    );
    for (statement, rows) in OWN.iter().zip(&expected) {
        let found = answer(&far, statement).await?;
        ensure!(found == *rows, "{statement}: {found:?} instead of {rows:?}");
    }
    // Old rows are asked for in another way.
    let expected = answer(&near, SELECTIVE[0]).await?;
    read_past(&far).await?;
    ensure!(answer(&far, SELECTIVE[0]).await? == expected);
    cluster.finish().await
}
