//! Changes inside JSON documents: many clients on one document, and one leaf of, or an append to, a large one.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicI32, Ordering};

use anyhow::Result;

use super::{Pair, Plan};
use crate::pgbench::{self, Load, Script};
use crate::report::Report;
use crate::server::mongodb::{Bson, MongoDb};

/// Sixteen members, one for each client.
pub(super) const SHARED_DOCUMENT: &str = "CREATE TABLE shared (id int PRIMARY KEY, doc jsonb NOT NULL);
INSERT INTO shared SELECT 1, jsonb_object_agg('p' || n, jsonb_build_object('n', 0, 'name', 'client ' || n)) FROM generate_series(0, 15) AS n";

/// Each client changes its own.
pub(super) const SHARED_PATHS: &str = "\\set value random(1, 1000000)\nUPDATE shared SET doc = jsonb_set(doc, '{p:client_id,n}', ':value') WHERE id = 1;\n";

/// Four documents of about 1 MB: a thousand members that do not compress.
const LARGE_DOCUMENTS: &str = "CREATE TABLE large (id int PRIMARY KEY, doc jsonb NOT NULL);
INSERT INTO large SELECT id, (SELECT jsonb_object_agg('k' || n, jsonb_build_object('v', '0', 'text',
  (SELECT string_agg(md5((id * 1000000 + n * 100 + part)::text), '') FROM generate_series(1, 30) AS part))) FROM generate_series(1, 1000) AS n)
FROM generate_series(1, 4) AS id";

/// Four more, each with one array of 8,000 events.
const LOGS: &str = "CREATE TABLE logs (id int PRIMARY KEY, doc jsonb NOT NULL);
INSERT INTO logs SELECT id, jsonb_build_object('log', (SELECT jsonb_agg(jsonb_build_object('n', n, 'text',
  md5(id || 'a' || n) || md5(id || 'b' || n) || md5(id || 'c' || n) || left(md5(id || 'd' || n), 16))) FROM generate_series(1, 8000) AS n))
FROM generate_series(1, 4) AS id";

const LEAF: &str = "\\set leaf random(1, 1000)\n\\set value random(1, 1000000)\n\\set id :client_id + 1\n\
    UPDATE large SET doc = jsonb_set(doc, '{k:leaf,v}', '\":value\"') WHERE id = :id;\n";

const APPEND: &str = "\\set value random(1, 1000000)\n\\set id :client_id + 1\n\
    UPDATE logs SET doc = jsonb_set(doc, '{log}', doc->'log' || '{\"n\": :value}') WHERE id = :id;\n";

fn one_document(plan: &Plan, pair: &Pair, name: &str, least: f64, report: &mut Report) -> Result<()> {
    pair.sql(SHARED_DOCUMENT)?;
    let load = plan.load(16, "simple", Script::Text(SHARED_PATHS.into()));
    pair.compare(plan, &load, name, Some(least), report)?;
    Ok(())
}

/// 16 clients on 16 paths of one document; 4 clients on 1 MB documents, with the bytes that reach the disk.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    one_document(plan, &pair, "16 clients, 16 paths of one document", 2.0, report)?;

    pair.sql(LARGE_DOCUMENTS)?;
    let load = plan.load(4, "simple", Script::Text(LEAF.into()));
    let mut rates = Vec::new();
    let mut bytes = Vec::new();
    for _ in 0..plan.rounds {
        let mut measured = Vec::new();
        for server in pair.both() {
            let before = server.written();
            let run = pgbench::run(server, &load)?;
            // What is still in memory belongs to the run as well.
            server.sql("CHECKPOINT")?;
            measured.push((
                run.rate,
                (server.written() - before) as f64 / run.transactions.max(1) as f64,
            ));
        }
        rates.push((measured[0].0, measured[1].0));
        bytes.push((measured[0].1, measured[1].1));
    }
    report.pairs("one leaf of a 1 MB document, 4 clients", "/s", rates, true, Some(20.0));
    report.pairs("the same: written to disk for a change", "bytes", bytes, false, None);

    pair.sql(LOGS)?;
    let load = plan.load(4, "simple", Script::Text(APPEND.into()));
    pair.compare(
        plan,
        &load,
        "an append to a 1 MB document, 4 clients",
        Some(20.0),
        report,
    )?;

    let beside = beside_mongodb(plan, &pair, report);
    pair.sql("CREATE INDEX ON shared USING gin (doc)")?;
    let load = plan.load(16, "simple", Script::Text(SHARED_PATHS.into()));
    pair.compare(
        plan,
        &load,
        "16 paths of one document with a GIN index",
        Some(2.0),
        report,
    )?;
    beside
}

/// The same three workloads, on the same documents.
fn beside_mongodb(plan: &Plan, pair: &Pair, report: &mut Report) -> Result<()> {
    let mongodb = MongoDb::start(pair.data.path())?;
    let with_id = |id: i32, members: Vec<(String, Bson)>| {
        Bson::object([("_id".into(), Bson::Int(id))].into_iter().chain(members))
    };
    let text = |seed: i32, size: usize| {
        let words = (0..size / 16).map(|at| {
            format!(
                "{:016x}",
                BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, at))
            )
        });
        Bson::Text(words.collect())
    };
    let client = |n: i32| {
        (
            format!("p{n}"),
            Bson::object([("n", Bson::Int(0)), ("name", Bson::Text(format!("client {n}")))]),
        )
    };
    mongodb.insert("shared", with_id(1, (0..16).map(client).collect()))?;
    for id in 1..=4 {
        let member = |n: i32| {
            (
                format!("k{n}"),
                Bson::object([("v", Bson::Text("0".into())), ("text", text(id * 1000 + n, 960))]),
            )
        };
        mongodb.insert("large", with_id(id, (1..=1000).map(member).collect()))?;
        let event = |n: i32| Bson::object([("n", Bson::Int(n)), ("text", text(id * 8000 + n, 112))]);
        mongodb.insert(
            "logs",
            with_id(id, vec![("log".into(), Bson::Array((1..=8000).map(event).collect()))]),
        )?;
    }
    // An update to the value that is there would write nothing.
    let counter = AtomicI32::new(1);
    let fresh = || counter.fetch_add(1, Ordering::Relaxed);
    let change = |operator: &str, path: String, value: Bson| Bson::object([(operator, Bson::object([(path, value)]))]);
    let path = |client: i32, _: i32| (1, change("$set", format!("p{client}.n"), Bson::Int(fresh())));
    let leaf = |client: i32, count: i32| {
        (
            client + 1,
            change(
                "$set",
                format!("k{}.v", count * 7 % 1000 + 1),
                Bson::Text(fresh().to_string()),
            ),
        )
    };
    let append = |client: i32, _: i32| {
        (
            client + 1,
            change("$push", "log".into(), Bson::object([("n", Bson::Int(fresh()))])),
        )
    };
    let workloads: [(&str, &str, i32, &str, &(dyn Fn(i32, i32) -> (i32, Bson) + Sync)); 3] = [
        ("16 paths of one document", "shared", 16, SHARED_PATHS, &path),
        ("one leaf of a 1 MB document", "large", 4, LEAF, &leaf),
        ("an append to a 1 MB document", "logs", 4, APPEND, &append),
    ];
    for (name, collection, clients, script, update) in workloads {
        let load: Load = plan.load(clients as usize, "simple", Script::Text(script.into()));
        let round = |_| {
            Ok((
                mongodb.rate(collection, clients, plan.seconds, update)?,
                pgbench::run(&pair.cambium, &load)?.rate,
            ))
        };
        let rates = (0..plan.rounds).map(round).collect::<Result<_>>()?;
        report.pairs(&format!("beside MongoDB: {name}"), "/s", rates, true, None);
    }
    Ok(())
}

/// The shared document and TPC-B-like where every flush takes 2 ms longer on both sides.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run_slow(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, Some(2_000))?;
    one_document(plan, &pair, "16 paths of one document, flush + 2 ms", 5.0, report)?;
    pair.both()
        .into_iter()
        .try_for_each(|server| pgbench::initialise(server, 1))?;
    let load = plan.load(16, "simple", Script::Builtin("tpcb-like"));
    pair.compare(plan, &load, "TPC-B-like, scale 1, flush + 2 ms", None, report)?;
    Ok(())
}
