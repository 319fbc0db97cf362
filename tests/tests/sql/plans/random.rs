//! Random queries over indexed tables that are large enough for costs to matter, beside PostgreSQL.
//!
//! Each shape runs with several sets of values, so that cached plans and their variants are used. `CAMBIUM_SEED` repeats a long
//! run, and `CAMBIUM_QUERIES` sizes it.

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tests::postgres::Postgres;
use tests::{Server, amount};

use super::rows;

/// Three tables of one shape. Every column but the key has NULLs, and `k` is skewed. The times cross changes of daylight saving.
fn tables(sizes: [u32; 3]) -> String {
    let table = |(name, size): (&str, u32)| {
        format!(
            "CREATE TABLE {name} (id int PRIMARY KEY, a int, b int8, k int2, s text COLLATE \"C\", u int, d date, ts timestamp, tz timestamptz);
             INSERT INTO {name} SELECT g, nullif(g * 7 % 300, 5), nullif(g * 13 % 41, 0),
                 CASE WHEN g % 97 = 0 THEN NULL WHEN g % 50 = 0 THEN g / 50 % 8 ELSE 1 END,
                 CASE WHEN g % 89 <> 0 THEN (ARRAY['a', 'ab', 'b_', 'b%', 'é'])[1 + g % 5] || g % 211 END, CASE WHEN g % 61 <> 0 THEN g * 2 END,
                 date '2024-03-01' + nullif(g % 260, 9), timestamp '2024-03-30' + nullif(g % 500, 7) * interval '10 min' + g % 2 * interval '210 days',
                 timestamptz '2024-03-30 00:00+00' + nullif(g % 450, 3) * interval '10 min' + g % 3 / 2 * interval '210 days'
             FROM generate_series(1, {size}) g;
             CREATE INDEX ON {name} (a, b); CREATE INDEX ON {name} (b DESC, a DESC); CREATE INDEX ON {name} (k NULLS FIRST, a DESC);
             CREATE INDEX ON {name} (s); CREATE UNIQUE INDEX ON {name} (u); CREATE INDEX ON {name} (d DESC);
             CREATE INDEX ON {name} (ts); CREATE INDEX ON {name} (tz);
             CREATE INDEX ON {name} (id) WHERE k = 3; CREATE INDEX ON {name} (d) WHERE a > 280; CREATE INDEX ON {name} (b) WHERE k IN (2, 4);"
        )
    };
    ["p", "q", "r"].into_iter().zip(sizes).map(table).collect()
}

/// Draws the shape of a query from one stream of numbers, and its values from another.
struct Draw {
    shape: StdRng,
    values: StdRng,
}

impl Draw {
    fn pick<'a>(&mut self, items: &[&'a str]) -> &'a str {
        items[self.shape.random_range(0..items.len())]
    }

    fn table(&mut self) -> &'static str {
        self.pick(&["p", "q", "r"])
    }

    fn number_column(&mut self) -> &'static str {
        self.pick(&["id", "a", "b", "k", "u"])
    }

    fn number(&mut self, column: &str) -> String {
        let end = match column {
            "a" => 302,
            "b" => 43,
            "k" => 9,
            _ => 1500,
        };
        match self.values.random_range(0..40) {
            0 => "NULL".into(),
            1 => "5000000000".into(),
            _ => self.values.random_range(0..end).to_string(),
        }
    }

    fn time(&mut self) -> String {
        let day = ["03-30", "03-31", "04-01", "10-26", "10-27", "10-28"][self.values.random_range(0..6)];
        let (hour, minute) = (self.values.random_range(0..5), self.values.random_range(0..6));
        format!(
            "{} '2024-{day} 0{hour}:{minute}0'",
            self.pick(&["date", "timestamp", "timestamptz"])
        )
    }

    fn test(&mut self, alias: &str) -> String {
        let (column, operator) = (
            self.number_column(),
            self.pick(&["=", "=", "=", "<", "<=", ">", ">=", "<>"]),
        );
        let (first, second) = (self.number(column), self.number(column));
        match self.shape.random_range(0..13) {
            0 => format!(
                "{alias}.{} IS {}NULL",
                self.pick(&["a", "b", "k", "s", "u", "d"]),
                self.pick(&["", "", "NOT "])
            ),
            1 => format!("{alias}.{column} IN ({first}, {second})"),
            2 => format!("{alias}.{column} BETWEEN {first} AND {second}"),
            3 => {
                let prefix =
                    ["a", "ab", "ab1", r"b\_", r"b\%2", "b_1", "é", "é20", "", "z"][self.values.random_range(0..10)];
                format!("{alias}.s LIKE '{prefix}{}'", self.pick(&["%", "%", "_", "%7"]))
            }
            4 | 5 => {
                let (x, y) = (self.pick(&["a", "b", "k"]), self.pick(&["a", "b", "id"]));
                let (own, known) = (
                    format!("({alias}.{x}, {alias}.{y})"),
                    format!("({}, {})", self.number(x), self.number(y)),
                );
                match self.pick(&["left", "right"]) {
                    "left" => format!("{own} {operator} {known}"),
                    _ => format!("{known} {operator} {own}"),
                }
            }
            6 | 7 => format!("{alias}.{} {operator} {}", self.pick(&["d", "ts", "tz"]), self.time()),
            8 => {
                let (of, table, aggregate) = (self.number_column(), self.table(), self.pick(&["min", "max"]));
                format!(
                    "{alias}.{column} {operator} (SELECT {aggregate}({of}) FROM {table} WHERE a = {})",
                    self.number("a")
                )
            }
            _ => format!("{alias}.{column} {operator} {first}"),
        }
    }

    fn condition(&mut self, alias: &str) -> String {
        let [a, b, c] = [(); 3].map(|()| self.test(alias));
        match self.shape.random_range(0..8) {
            0 | 1 => format!("{a} AND {b}"),
            2 | 3 => format!("({a} OR {b})"),
            4 => format!("({a} AND {b} OR {c})"),
            5 => format!("({a} AND {b} OR {c} AND {a})"),
            _ => a,
        }
    }

    /// An equality between two tables that gives each row few partners.
    fn link(&mut self, left: &str, right: &str) -> String {
        let (any, unique) = (self.number_column(), self.pick(&["id", "u"]));
        match self.shape.random_range(0..5) {
            0 => format!("{left}.{unique} = {right}.{any}"),
            1 => format!("({left}.a, {left}.b) = ({right}.a, {right}.b)"),
            _ => format!("{left}.{any} = {right}.{unique}"),
        }
    }

    /// A FROM clause with a table `x`, and its WHERE.
    fn source(&mut self) -> String {
        let (x, y, z, not) = (self.table(), self.table(), self.table(), self.pick(&["", "", "NOT "]));
        let (own, other, link) = (self.condition("x"), self.condition("y"), self.link("x", "y"));
        let (own, other) = (self.pick(&[&own, &own, "true"]), self.pick(&[&other, &other, "true"]));
        let (left, right, join) = (
            self.number_column(),
            self.number_column(),
            self.pick(&["JOIN", "JOIN", "LEFT JOIN"]),
        );
        match self.shape.random_range(0..12) {
            0 => format!("{x} x {join} {y} y ON {link} AND {other} WHERE {own}"),
            1 => format!(
                "{y} y JOIN {x} x ON {link} {join} {z} z ON {} WHERE {own} AND {other}",
                self.link("y", "z")
            ),
            2 => format!(
                "{x} x, {y} y WHERE {link} AND {own} OR {link} AND {other} AND {}",
                self.test("x")
            ),
            3 => format!("{x} x WHERE x.{left} {not}IN (SELECT {right} FROM {y} y WHERE {other}) AND {own}"),
            4 => format!("{x} x WHERE {not}EXISTS (SELECT FROM {y} y WHERE {link} AND {other}) AND {own}"),
            5 => format!(
                "{x} x {join} (SELECT {right} AS g, count(*) AS n FROM {y} y WHERE {other} GROUP BY 1) v ON g = x.{left}
                 WHERE {own} AND coalesce(n, 1) % 2 = 1"
            ),
            6 => format!("{x} x WHERE x.id < 40 AND x.b < (SELECT avg(y.b) FROM {y} y WHERE y.a = x.{left}) AND {own}"),
            7 => format!(
                "{x} x WHERE x.id < 40 AND (SELECT count(*) FROM {y} y WHERE coalesce(y.{right}, 1) = x.{left} AND {other}) % 2 = 0"
            ),
            _ => format!("{x} x WHERE {}", self.condition("x")),
        }
    }

    /// A statement whose answer is determined, in its order too.
    fn statement(&mut self) -> String {
        let source = self.source();
        let columns = ["id", "a", "b", "k", "s", "u", "d", "ts", "tz"];
        let (first, second) = (self.pick(&columns), self.pick(&columns));
        let directions = ["", "", "DESC", "DESC", "NULLS FIRST", "DESC NULLS LAST"];
        let (one, two) = (self.pick(&directions), self.pick(&directions));
        let limit = [0, 1, 3, 20, 300][self.values.random_range(0..5)];
        let limit = format!("LIMIT {limit}{}", self.pick(&["", "", " OFFSET 2"]));
        match self.shape.random_range(0..11) {
            0 | 1 => format!("SELECT x.{first} FROM {source} ORDER BY 1 {one} {limit}"),
            2 | 3 => format!("SELECT x.{first}, x.{second} FROM {source} ORDER BY 1 {one}, 2 {two} {limit}"),
            6 => {
                let (x, y, join) = (self.table(), self.table(), self.pick(&["JOIN", "LEFT JOIN"]));
                let (link, condition, key) = (self.link("x", "y"), self.test("x"), self.pick(&["id", first]));
                let source = format!("{x} x {join} {y} y ON {link} WHERE {condition}");
                format!("SELECT x.{key}, y.{second} FROM {source} ORDER BY 1 {one}, 2 {two} {limit}")
            }
            4 => format!("SELECT min(x.{first}), max(x.{second}) FROM {source}"),
            5 => {
                let (table, condition, a) = (self.table(), self.condition("x"), self.number("b"));
                let chosen = format!(
                    "SELECT x.id FROM {table} x WHERE {condition} ORDER BY x.{first} {one}, x.id LIMIT 3 FOR UPDATE"
                );
                format!(
                    "WITH changed AS (UPDATE {table} SET b = {a}, k = (k + 1) % 8 WHERE id IN ({chosen}) RETURNING id)
                     SELECT sum(id) FROM changed"
                )
            }
            _ => format!("SELECT count(*), sum(x.id) FROM {source}"),
        }
    }
}

/// PostgreSQL does not sort by a column that equals a constant. But two local times equal one `timestamptz` when one of them lies
/// in the skipped hour, so it is given an expression to sort by.
fn with_sorted_times(statement: &str) -> String {
    let (select_list, rest) = statement.split_once(" FROM ").unwrap_or((statement, ""));
    let rest = rest.replace("ORDER BY x.ts", "ORDER BY x.ts + interval '0'");
    format!("{} FROM {rest}", select_list.replace(".ts", ".ts + interval '0'"))
}

async fn compare(seed: u64, sizes: [u32; 3], shape_count: u64) -> Result<()> {
    let Some(postgres) = Postgres::start().await? else {
        return Ok(());
    };
    let directory = tempfile::tempdir()?;
    let server = Server::start_with(&directory.path().join("data"), &["--shards", "2"])?;
    let (ours, theirs) = (server.connect().await?, postgres.connect().await?);
    let set_up = format!("{} SET TimeZone = 'Europe/Berlin'", tables(sizes));
    tokio::try_join!(ours.batch_execute(&set_up), theirs.batch_execute(&set_up))?;
    // Its indexes assume that local times keep their order in a time zone, which they do not in the hour that is skipped.
    theirs
        .batch_execute("SET jit = off; SET enable_indexscan = off; SET enable_bitmapscan = off; ANALYZE")
        .await?;
    let mut random = StdRng::seed_from_u64(seed);
    for number in 0..shape_count {
        if number == shape_count / 4 {
            ours.batch_execute("ANALYZE").await?;
        }
        // Half of the shapes run in transactions, where they meet uncommitted writes.
        let begin = [
            "",
            "BEGIN",
            "",
            "COMMIT",
            "BEGIN ISOLATION LEVEL SERIALIZABLE",
            "",
            "COMMIT",
            "",
        ][number as usize % 8];
        tokio::try_join!(ours.batch_execute(begin), theirs.batch_execute(begin))?;
        let shape: u64 = random.random();
        for _ in 0..4 {
            let mut draw = Draw {
                shape: StdRng::seed_from_u64(shape),
                values: StdRng::seed_from_u64(random.random()),
            };
            let statement = draw.statement();
            let context = || format!("CAMBIUM_SEED={seed}, shape {number}: {statement}");
            let sorted = with_sorted_times(&statement);
            let (found, expected) =
                tokio::try_join!(rows(&ours, &statement), rows(&theirs, &sorted)).with_context(context)?;
            ensure!(
                found == expected,
                "{}\nCambium: {found:?}\nPostgreSQL: {expected:?}",
                context()
            );
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn random_queries_give_the_answers_of_postgresql() -> Result<()> {
    compare(18, [200, 1100, 1500], 160).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: make soak"]
async fn long_random_queries() -> Result<()> {
    compare(
        tests::fresh_seed(),
        [300, 2000, 12_000],
        amount("CAMBIUM_QUERIES", 20_000) / 4,
    )
    .await
}
