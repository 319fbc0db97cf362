//! Nearest neighbours among 100,000 vectors of 384 dimensions, beside pgvector. Both build their graphs with default parameters.

use std::io::{BufWriter, Write};

use anyhow::{Result, bail};

use super::{Pair, Plan};
use crate::pgbench::{self, Load, Script};
use crate::report::Report;
use crate::server::{Server, Side};

const COUNT: usize = 100_000;
const DIMENSIONS: usize = 384;
/// Embeddings vary in far fewer directions than they have dimensions. Among uniform points no index finds neighbours.
const DIRECTIONS: usize = 24;
const QUERY_COUNT: usize = 100;
const NEIGHBOURS: usize = 10;
const RECALL_MIN: f64 = 0.95;

/// Reports the build, the rate of searches at the least `ef_search` that has the recall, and Cambium's memory.
///
/// # Errors
/// What a server or pgbench reports, or a recall that stays too low.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let data = super::directory(plan)?;
    let pair = Pair {
        postgres: Server::start_with_pgvector(data.path())?,
        cambium: Server::start(Side::Cambium, data.path(), &plan.binary, None)?,
        data,
    };
    let mut points = generate(COUNT + QUERY_COUNT);
    let queries = points.split_off(COUNT);
    load(&pair, &points)?;
    let before = pair.cambium.held_mebibytes()?;
    let create = "SET maintenance_work_mem = '2GB'; CREATE INDEX ON items USING hnsw (e vector_l2_ops)";
    pair.time("beside pgvector: CREATE INDEX", report, |server| {
        server.sql(create).map(drop)
    })?;
    let grown = pair.cambium.held_mebibytes()?.saturating_sub(before) << 20;
    report.single(
        "… growth of memory",
        "× the vectors",
        grown as f64 / (4 * DIMENSIONS * COUNT) as f64,
    );

    let texts: Vec<String> = queries
        .iter()
        .map(|query| {
            format!(
                "SELECT id FROM items ORDER BY e <-> '{}' LIMIT {NEIGHBOURS};",
                text(query)
            )
        })
        .collect();
    let truths: Vec<Vec<usize>> = queries.iter().map(|query| nearest(&points, query)).collect();
    let (theirs, ours) = (
        tune(&pair.postgres, &texts, &truths)?,
        tune(&pair.cambium, &texts, &truths)?,
    );
    report.pairs("… ef_search", "", vec![(theirs.0, ours.0)], false, None);
    report.pairs("… recall@10", "%", vec![(100.0 * theirs.1, 100.0 * ours.1)], true, None);
    let load: Load = plan.load(
        4,
        "simple",
        Script::Mix(texts.into_iter().map(|text| (1, text)).collect()),
    );
    // Neither side is measured with cold caches.
    pair.both()
        .into_iter()
        .try_for_each(|server| pgbench::run(server, &load).map(drop))?;
    pair.compare(plan, &load, "beside pgvector: 10 nearest, 4 clients", None, report)
}

/// Random sums of a few fixed directions, with a little noise.
fn generate(count: usize) -> Vec<Vec<f32>> {
    let mut state = 1u64;
    let mut random = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 40) as f32 / (1 << 23) as f32 - 1.0
    };
    let directions: Vec<Vec<f32>> = (0..DIRECTIONS)
        .map(|_| (0..DIMENSIONS).map(|_| random()).collect())
        .collect();
    let point = |_| {
        let mut point: Vec<f32> = (0..DIMENSIONS).map(|_| 0.1 * random()).collect();
        for direction in &directions {
            let weight = random();
            point
                .iter_mut()
                .zip(direction)
                .for_each(|(element, along)| *element += weight * along);
        }
        point
    };
    (0..count).map(point).collect()
}

fn text(point: &[f32]) -> String {
    format!("{point:?}").replace(' ', "")
}

fn load(pair: &Pair, points: &[Vec<f32>]) -> Result<()> {
    let path = pair.data.path().join("vectors.tsv");
    let mut file = BufWriter::new(std::fs::File::create(&path)?);
    for (id, point) in points.iter().enumerate() {
        writeln!(file, "{id}\t{}", text(point))?;
    }
    file.flush()?;
    pair.sql(&format!(
        "CREATE EXTENSION vector; CREATE TABLE items (id int PRIMARY KEY, e vector({DIMENSIONS}))"
    ))?;
    pair.sql(&format!("\\copy items FROM '{}'", path.display()))?;
    pair.sql("VACUUM ANALYZE items")
}

fn nearest(points: &[Vec<f32>], query: &[f32]) -> Vec<usize> {
    let distance = |point: &Vec<f32>| point.iter().zip(query).map(|(a, b)| (a - b) * (a - b)).sum::<f32>();
    let mut all: Vec<(f32, usize)> = points.iter().map(distance).zip(0..).collect();
    all.select_nth_unstable_by(NEIGHBOURS, |a, b| a.0.total_cmp(&b.0));
    all[..NEIGHBOURS].iter().map(|(_, id)| *id).collect()
}

/// Raises the database's `hnsw.ef_search` until the recall is enough, and returns both.
fn tune(server: &Server, texts: &[String], truths: &[Vec<usize>]) -> Result<(f64, f64)> {
    for candidates in (20..=400).step_by(10) {
        server.sql(&format!(
            "ALTER DATABASE {} SET hnsw.ef_search = {candidates}",
            server.user
        ))?;
        let mut found = 0;
        // As many as fit into one argument of psql.
        for (texts, truths) in texts.chunks(20).zip(truths.chunks(20)) {
            let ids = server
                .sql(&texts.concat())?
                .lines()
                .map(str::parse)
                .collect::<Result<Vec<usize>, _>>()?;
            found += ids
                .chunks(NEIGHBOURS)
                .zip(truths)
                .map(|(ids, truth)| ids.iter().filter(|id| truth.contains(id)).count())
                .sum::<usize>();
        }
        let recall = found as f64 / (NEIGHBOURS * texts.len()) as f64;
        if recall >= RECALL_MIN {
            return Ok((candidates.into(), recall));
        }
    }
    bail!("{:?} does not reach a recall of {RECALL_MIN}", server.side)
}
