//! A TPC-C-like mix, without think times and with a tenth of its rows per warehouse. This is no audited run of that benchmark.

use anyhow::{Context, Result, ensure};

use super::{Pair, Plan, cluster};
use crate::pgbench::Script;
use crate::report::Report;

const SCHEMA: &str = include_str!("../../sql/orders_schema.sql");
/// The tables whose keys begin with the warehouse.
const BY_WAREHOUSE: [&str; 8] = [
    "warehouse",
    "district",
    "customer",
    "history",
    "stock",
    "orders",
    "new_order",
    "order_line",
];

const CHOOSE: &str = r"\set w random(1, 8)
\set d random(1, 10)
\set c random(1, 300)
";

const NEW_ORDER: &str = r"BEGIN;
SELECT tax FROM warehouse WHERE w_id = :w;
SELECT discount, name FROM customer WHERE w_id = :w AND d_id = :d AND c_id = :c;
UPDATE district SET next_o_id = next_o_id + 1 WHERE w_id = :w AND d_id = :d RETURNING next_o_id - 1 AS o, tax \gset
INSERT INTO orders VALUES (:w, :d, :o, :c, now(), NULL);
INSERT INTO new_order VALUES (:w, :d, :o);
";

/// Items ascend from line to line, so orders cannot deadlock. One line in a hundred comes from another warehouse.
const LINE: &str = r"\set i :n * 1000 + random(1, 1000)
\set s CASE WHEN random(1, 100) = 1 THEN :w % 8 + 1 ELSE :w END
SELECT price FROM item WHERE i_id = :i \gset
UPDATE stock SET quantity = CASE WHEN quantity >= 15 THEN quantity - 5 ELSE quantity + 86 END, ytd = ytd + 5
    WHERE w_id = :s AND i_id = :i RETURNING data;
INSERT INTO order_line VALUES (:w, :d, :o, :n + 1, :i, :s, NULL, 5, 5 * :price);
";

/// Three customers in twenty belong to another warehouse.
const PAYMENT: &str = r"\set amount random(1, 5000)
\set home CASE WHEN random(1, 100) <= 15 THEN :w % 8 + 1 ELSE :w END
BEGIN;
UPDATE warehouse SET ytd = ytd + :amount WHERE w_id = :w;
UPDATE district SET ytd = ytd + :amount WHERE w_id = :w AND d_id = :d;
UPDATE customer SET balance = balance - :amount, payment_count = payment_count + 1
    WHERE w_id = :home AND d_id = :d AND c_id = :c RETURNING name, balance;
INSERT INTO history (w_id, d_id, c_id, paid, amount) VALUES (:w, :d, :c, now(), :amount);
COMMIT;
";

const STATUS: &str = r"BEGIN;
SELECT name, balance FROM customer WHERE w_id = :w AND d_id = :d AND c_id = :c;
SELECT o_id AS o FROM orders WHERE w_id = :w AND d_id = :d AND c_id = :c ORDER BY o_id DESC LIMIT 1 \gset
SELECT i_id, quantity, amount, delivered FROM order_line WHERE w_id = :w AND d_id = :d AND o_id = :o;
COMMIT;
";

/// For one district.
const DELIVERY: &str = r"\set o 0
DELETE FROM new_order WHERE w_id = :w AND d_id = :d AND o_id = (SELECT o_id FROM new_order WHERE w_id = :w AND d_id = :d
    ORDER BY o_id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING o_id AS o \aset
\if :o > 0
UPDATE orders SET carrier = 2 WHERE w_id = :w AND d_id = :d AND o_id = :o RETURNING c_id AS c \gset
UPDATE order_line SET delivered = now() WHERE w_id = :w AND d_id = :d AND o_id = :o;
SELECT sum(amount) AS total FROM order_line WHERE w_id = :w AND d_id = :d AND o_id = :o \gset
UPDATE customer SET balance = balance + :total WHERE w_id = :w AND d_id = :d AND c_id = :c;
\endif
";

const STOCK_LEVEL: &str = r"SELECT next_o_id AS o FROM district WHERE w_id = :w AND d_id = :d \gset
SELECT count(DISTINCT s.i_id) FROM order_line l JOIN stock s ON s.w_id = l.w_id AND s.i_id = l.i_id
    WHERE l.w_id = :w AND l.d_id = :d AND l.o_id >= :o - 20 AND l.o_id < :o AND s.quantity < 15;
";

/// All of these are zero if no update was lost.
const IMBALANCES: &str = "SELECT
    (SELECT sum(ytd) FROM warehouse) - (SELECT sum(ytd) FROM district) <> 0 OR
    (SELECT sum(ytd) FROM warehouse) - (SELECT coalesce(sum(amount), 0) FROM history) <> 0 OR
    (SELECT sum(next_o_id - 1) FROM district) - (SELECT count(*) FROM orders) <> 0 OR
    (SELECT count(*) FROM order_line) - (SELECT 10 * count(*) FROM orders) <> 0 OR
    (SELECT count(*) FROM new_order) - (SELECT count(*) FROM orders WHERE carrier IS NULL) <> 0";

/// On one node.
///
/// # Errors
/// What a server or pgbench reports, or totals that do not agree afterwards.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    fill(&pair, &[])?;
    pair.compare(
        plan,
        &plan.load(8, "simple", mix()),
        "TPC-C-like, 8 clients",
        None,
        report,
    )?;
    check(&pair)
}

/// On three nodes: with one shard, with eight, and with eight and the warehouse as the shard key.
///
/// # Errors
/// As [`run`].
pub fn run_replicated(plan: &Plan, report: &mut Report) -> Result<()> {
    for (shards, keyed, name) in [
        (1, &[][..], "one shard"),
        (8, &[], "8 shards"),
        (8, &BY_WAREHOUSE, "8 shards by warehouse"),
    ] {
        let pair = Pair::start_replicated(plan, shards)?;
        fill(&pair, keyed)?;
        let name = format!("three replicas, {name}: TPC-C-like, 8 clients");
        cluster::compare(plan, &pair, &plan.load(8, "simple", mix()), &name, None, report)?;
        check(&pair)?;
    }
    Ok(())
}

fn fill(pair: &Pair, keyed: &[&str]) -> Result<()> {
    let (tables, rows) = SCHEMA.split_once("-- rows\n").context("the schema has two parts")?;
    pair.sql(tables)?;
    for table in keyed {
        pair.cambium
            .sql(&format!("ALTER TABLE {table} SET (shard_key = w_id)"))?;
    }
    rows.split_terminator(";\n")
        .try_for_each(|statement| pair.sql(statement))
}

fn mix() -> Script {
    let repeated = |variable: &str, numbers: std::ops::Range<u32>, part: &str| -> String {
        numbers
            .map(|number| format!("\\set {variable} {number}\n{part}"))
            .collect()
    };
    let new_order = format!("{NEW_ORDER}{}COMMIT;\n", repeated("n", 0..10, LINE));
    let delivery = format!("BEGIN;\n{}COMMIT;\n", repeated("d", 1..11, DELIVERY));
    let weighted = [
        (45, &*new_order),
        (43, PAYMENT),
        (4, STATUS),
        (4, &delivery),
        (4, STOCK_LEVEL),
    ];
    Script::Mix(
        weighted
            .map(|(weight, script)| (weight, format!("{CHOOSE}{script}")))
            .into(),
    )
}

fn check(pair: &Pair) -> Result<()> {
    for server in pair.both() {
        ensure!(server.sql(IMBALANCES)? == "f", "{:?}: the totals disagree", server.side);
    }
    Ok(())
}
