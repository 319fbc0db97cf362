//! The everyday queries of a shop.

use anyhow::{Context, Result};

use super::{Pair, Plan, summary};
use crate::report::Report;

const SCHEMA: &str = include_str!("../../sql/shop_schema.sql");
const QUERIES: &str = include_str!("../../sql/shop_queries.sql");

/// Reports each query, the geometric mean and the worst.
///
/// # Errors
/// What a server or pgbench reports, or a result that differs between the two.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    SCHEMA
        .split_terminator(";\n")
        .try_for_each(|statement| pair.sql(statement))?;
    let mut queries = Vec::new();
    for line in QUERIES.lines().filter(|line| !line.starts_with("--")) {
        let (query, name) = line.split_once(" -- ").context("a query has a name")?;
        queries.push((name.to_owned(), query.to_owned()));
    }
    summary::compare(plan, &pair, "shop", &queries, report)
}
