//! The everyday queries of a shop.

use anyhow::{Context, Result};

use super::{Pair, Plan, summary};
use crate::report::Report;
use crate::server::Server;

const SCHEMA: &str = include_str!("../../sql/shop_schema.sql");
const QUERIES: &str = include_str!("../../sql/shop_queries.sql");

/// Reports each query, the geometric mean and the worst.
///
/// # Errors
/// What a server or pgbench reports, or a result that differs between the two.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    pair.both().into_iter().try_for_each(|server| fill(server, 1))?;
    summary::compare(plan, &pair, "shop", &queries()?, report)
}

/// Creates the tables, with `scale` times the customers and orders.
pub(super) fn fill(server: &Server, scale: usize) -> Result<()> {
    SCHEMA
        .replace(":scale", &scale.to_string())
        .split_terminator(";\n")
        .try_for_each(|statement| server.sql(statement).map(drop))
}

/// The names and texts of the queries.
pub(super) fn queries() -> Result<Vec<(String, String)>> {
    let named = |line: &str| {
        let (query, name) = line.split_once(" -- ").context("a query has a name")?;
        Ok((name.to_owned(), query.to_owned()))
    };
    QUERIES
        .lines()
        .filter(|line| !line.starts_with("--"))
        .map(named)
        .collect()
}
