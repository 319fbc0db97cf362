//! Vectorised expressions and cached columns give what the row engine gives, whatever is written between the scans.

use anyhow::Result;
use tests::Server;
use tokio_postgres::Client;

use crate::plans::rows;

/// `plain` is never analyzed, so the row engine reads it without the column cache.
const TABLES: &str = "
    CREATE TABLE cached (id int PRIMARY KEY, small int2, big int8, price numeric(12, 2), rate numeric(4, 3), free numeric,
        name text, padded char(6), day date, stamp timestamp, flag bool, doc jsonb);
    INSERT INTO cached SELECT g, nullif(g % 7, 3), g * 1000003::int8 * (1 - g % 3), nullif(g % 501, 9) * 1.37 - 200, g % 11 / 10.0,
        g % 13 / 7.0, nullif('n_%é' || g % 97, 'n_%é5'), 'p' || g % 5, date '2020-01-01' + nullif(g % 400, 1),
        timestamp '2020-06-01' + g % 50 * interval '12 hours', nullif(g % 3, 2) = 1,
        CASE WHEN g % 9 > 0 THEN jsonb_build_object('n', g % 40, 's', 's' || g % 6) END
    FROM generate_series(1, 12000) g;
    CREATE TABLE plain (LIKE cached INCLUDING ALL);
    INSERT INTO plain SELECT * FROM cached;
    CREATE TABLE kinds AS SELECT g::int2 AS small, 'k' || g AS label FROM generate_series(0, 8) g;
    ANALYZE cached, kinds";

const NUMBERS: [&str; 14] = [
    "price",
    "price * (1 - rate)",
    "price * (1 - rate) * (1 + rate) - small",
    "price * price * price * price * price * price * price * price * price",
    "price + free",
    "price * big * big",
    "-price + 0.00001",
    "CASE WHEN flag THEN price ELSE 0 END",
    "CASE WHEN small > 0 THEN id / small WHEN small IS NULL THEN -1 END",
    "coalesce(price, rate, 1)",
    "coalesce(small, id / (small - small))",
    "(doc->>'n')::int + small",
    "extract(year FROM day)",
    "big * big * big",
];

const CONDITIONS: [&str; 14] = [
    "price BETWEEN -0.005 AND 74",
    "price < rate * 100 OR NOT flag",
    "price = free OR price IN (74, -200.00, NULL)",
    "small <> 0 AND id / small > 2000",
    "small = 0 OR 100 / small > 30",
    "small NOT IN (1, 2) AND small <> ALL ('{4}')",
    "name LIKE 'n\\_\\%_1%'",
    "name NOT LIKE '%é%7'",
    "padded = 'p1' OR padded IN ('p2  ', 'p9')",
    "padded > 'p2 ' AND padded LIKE 'p_'",
    "day < timestamp '2020-03-01 00:00:01'",
    "stamp >= day + 100 AND day <> 'infinity'",
    "doc->>'s' = 's2' OR doc IS NULL",
    "id / (small - 6) > 0",
];

fn queries() -> Vec<String> {
    let sums = NUMBERS.map(|n| {
        format!("SELECT flag, sum({n}), avg({n}), min({n}), max({n}), count({n}) FROM @ GROUP BY 1 ORDER BY 1")
    });
    let counts = CONDITIONS.map(|condition| format!("SELECT count(*), sum(id) FROM @ WHERE {condition}"));
    let joins = ["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"].map(|join| {
        format!(
            "SELECT a.label, b.label, count(*), sum(price) FROM kinds a {join} @ t ON a.small = t.small AND t.id > a.small * 99 \
             {join} kinds b ON b.small = t.id % 20 GROUP BY 1, 2 ORDER BY 1, 2"
        )
    });
    let others = [
        "SELECT min(big), max(day), max(name) FROM @ WHERE small > 0",
        "SELECT max(big) FROM @ a WHERE EXISTS (SELECT FROM @ b WHERE b.small = a.id)",
        "SELECT price, count(*) FROM @ GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 9",
        "SELECT * FROM @ WHERE price > 484 ORDER BY id",
        "SELECT count(*) FROM @ a JOIN @ b ON a.price = b.rate * 100 AND b.id < 100",
        "SELECT count(*) FROM kinds k WHERE NOT EXISTS (SELECT FROM @ t WHERE t.small = k.small)",
    ];
    sums.into_iter()
        .chain(counts)
        .chain(joins)
        .chain(others.map(String::from))
        .collect()
}

async fn answer(client: &Client, engine: &str, table: &str, query: &str) -> Result<Result<Vec<String>, String>> {
    client
        .batch_execute(&format!("SET cambium.engine = '{engine}'"))
        .await?;
    let state = |error: tokio_postgres::Error| error.code().map_or(error.to_string(), |code| code.code().to_owned());
    Ok(rows(client, &query.replace('@', table)).await.map_err(state))
}

async fn compare(client: &Client, queries: &[String]) -> Result<()> {
    for query in queries {
        let expected = answer(client, "row", "plain", query).await?;
        assert!(
            expected.as_ref().err().is_none_or(|code| code.starts_with("22")),
            "{query}: {expected:?}"
        );
        for engine in ["columnar", "row", "auto"] {
            assert_eq!(
                answer(client, engine, "cached", query).await?,
                expected,
                "{engine}: {query}"
            );
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn both_engines_agree_over_cached_columns() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(directory.path(), &["--shards", "1", tests::NO_AUTO_ANALYZE])?;
    let client = server.connect().await?;
    client.batch_execute(TABLES).await?;
    compare(&client, &queries()).await?;
    server.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn cached_columns_follow_writes_and_definitions() -> Result<()> {
    let queries = ["SELECT count(*), sum(price), sum((doc->>'n')::int), max(name) FROM @ WHERE rate < 1".to_owned()];
    let changes = [
        "UPDATE @ SET price = price + 1 WHERE id = 7000",
        "UPDATE @ SET doc = jsonb_set(doc, '{n}', '1000') WHERE id % 1000 = 1",
        "DELETE FROM @ WHERE id BETWEEN 3000 AND 3100",
        "INSERT INTO @ (id, price, rate) VALUES (3050, 5, 0), (0, 1, 0), (99999, 2, 0)",
        "INSERT INTO @ (id, price, rate) SELECT g, 3, 0 FROM generate_series(20000, 24000) g",
        "ALTER TABLE @ ALTER price TYPE numeric(14, 4)",
        "ALTER TABLE @ DROP name; ALTER TABLE @ ADD name text DEFAULT 'added'",
        "UPDATE @ SET price = 'NaN' WHERE id = 2",
        "TRUNCATE @",
    ];
    for shards in ["1", "3"] {
        let directory = tempfile::tempdir()?;
        let server = Server::start_with(directory.path(), &["--shards", shards, tests::NO_AUTO_ANALYZE])?;
        let (client, past) = (server.connect().await?, server.connect().await?);
        client.batch_execute(TABLES).await?;
        compare(&client, &queries).await?;
        for change in changes {
            let is_dml = !change.starts_with("ALTER") && !change.starts_with("TRUNCATE");
            if is_dml {
                past.batch_execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 FROM kinds")
                    .await?;
            }
            for table in ["cached", "plain"] {
                client.batch_execute(&change.replace('@', table)).await?;
            }
            compare(&client, &queries).await?;
            if is_dml {
                compare(&past, &queries).await?;
                past.batch_execute("COMMIT").await?;
                compare(&client, &queries).await?;
            }
        }
        server.stop()?;
    }
    Ok(())
}
