//! The data and the 22 queries of TPC-H, from the crate `tpchgen`. This is no audited run of that benchmark.

use std::fmt::Display;
use std::io::{BufWriter, Write};
use std::path::Path;

use anyhow::{Context, Result};
use tpchgen::{csv, generators};

use super::{Pair, Plan, summary};
use crate::report::Report;

const SCHEMA: &str = include_str!("../../sql/tpch_schema.sql");
const INDEX: &str = "CREATE INDEX ON lineitem (l_partkey, l_suppkey)";

/// For each query, the values that the specification validates it with, and its row limit. Q11's share depends on the scale.
const PARAMETERS: [(&str, Option<u32>); 22] = [
    ("90", None),
    ("15|BRASS|EUROPE", Some(100)),
    ("BUILDING|1995-03-15", Some(10)),
    ("1993-07-01", None),
    ("ASIA|1994-01-01", None),
    ("1994-01-01|0.06|24", None),
    ("FRANCE|GERMANY", None),
    ("BRAZIL|AMERICA|ECONOMY ANODIZED STEEL", None),
    ("green", None),
    ("1993-10-01", Some(20)),
    ("GERMANY|SHARE", None),
    ("MAIL|SHIP|1994-01-01", None),
    ("special|requests", None),
    ("1995-09-01", None),
    ("1996-01-01", None),
    ("Brand#45|MEDIUM POLISHED|49|14|23|45|19|3|36|9", None),
    ("Brand#23|MED BOX", None),
    ("300", Some(100)),
    ("Brand#12|Brand#23|Brand#34|1|10|20", None),
    ("forest|1994-01-01|CANADA", None),
    ("SAUDI ARABIA", Some(100)),
    ("13|31|23|29|30|18|17", None),
];

/// The load of the largest table, an index build, and each query.
///
/// # Errors
/// What a server or pgbench reports, or a result that differs between the two.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let (pair, scale) = (Pair::start(plan, None)?, plan.tpch_scale);
    let files = super::directory(plan)?;
    let file = files.path().join("table.csv");
    let copy = |table: &str| format!("\\copy {table} FROM '{}' CSV", file.display());
    pair.sql(SCHEMA)?;
    macro_rules! generate {
        ($generator:ident, $line:ident) => {
            write_lines(
                &file,
                generators::$generator::new(scale, 1, 1)
                    .iter()
                    .map(csv::$line::new),
            )
        };
    }
    generate!(RegionGenerator, RegionCsv).and_then(|()| pair.sql(&copy("region")))?;
    generate!(NationGenerator, NationCsv).and_then(|()| pair.sql(&copy("nation")))?;
    generate!(PartGenerator, PartCsv).and_then(|()| pair.sql(&copy("part")))?;
    generate!(SupplierGenerator, SupplierCsv).and_then(|()| pair.sql(&copy("supplier")))?;
    generate!(PartSuppGenerator, PartSuppCsv).and_then(|()| pair.sql(&copy("partsupp")))?;
    generate!(CustomerGenerator, CustomerCsv).and_then(|()| pair.sql(&copy("customer")))?;
    generate!(OrderGenerator, OrderCsv).and_then(|()| pair.sql(&copy("orders")))?;
    generate!(LineItemGenerator, LineItemCsv)?;
    pair.time("COPY of lineitem", report, |server| {
        server.sql(&copy("lineitem")).map(drop)
    })?;
    pair.time("CREATE INDEX on lineitem", report, |server| server.sql(INDEX).map(drop))?;
    pair.sql("VACUUM ANALYZE")?;

    let mut queries = Vec::new();
    for (number, (values, limit)) in (1..).zip(PARAMETERS) {
        let text = text_of(number, &values.replace("SHARE", &(0.0001 / scale).to_string()))?;
        // Q15 creates a view, reads it and drops it.
        let mut statements = text.split(';').map(str::trim).filter(|text| !text.is_empty());
        let mut query = statements.next().context("a query is not empty")?;
        if let Some(second) = statements.next() {
            pair.sql(query)?;
            query = second;
        }
        let limit = limit.map(|limit| format!(" LIMIT {limit}")).unwrap_or_default();
        queries.push((format!("Q{number}"), format!("{query}{limit};")));
    }
    summary::compare(plan, &pair, &format!("TPC-H, scale {scale}"), &queries, report)
}

fn write_lines(file: &Path, mut lines: impl Iterator<Item = impl Display>) -> Result<()> {
    let mut file = BufWriter::new(std::fs::File::create(file)?);
    lines.try_for_each(|line| writeln!(file, "{line}"))?;
    Ok(file.flush()?)
}

/// Fills in a query's template.
fn text_of(number: i32, values: &str) -> Result<String> {
    let template = tpchgen::q_and_a::queries::query(number).context("TPC-H has 22 queries")?;
    let mut text = template.replace("day (3)", "day").replace(":s", "0");
    let values: Vec<&str> = values.split('|').collect();
    // `:10` comes before `:1`.
    for (position, value) in values.iter().enumerate().rev() {
        text = text.replace(&format!(":{}", position + 1), value);
    }
    Ok(text)
}
