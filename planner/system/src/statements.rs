//! `pg_stat_statements` and `pg_stat_statements_info`, of this node.

use storage::Datum;

use super::SystemContext;
use super::builder::{Builder, id, text};
use super::monitoring::count;
use crate::catalog::role::READ_ALL_STATS;

/// Counters of what never happens here: planning is not timed apart, and nothing is compiled to machine code.
const ZERO_COUNTS: [&str; 5] = [
    "plans",
    "jit_functions",
    "jit_inlining_count",
    "jit_optimization_count",
    "jit_emission_count",
];
/// The times of those.
const ZERO_TIMES: [&str; 9] = [
    "total_plan_time",
    "min_plan_time",
    "max_plan_time",
    "mean_plan_time",
    "stddev_plan_time",
    "jit_generation_time",
    "jit_inlining_time",
    "jit_optimization_time",
    "jit_emission_time",
];

/// `pg_stat_statements`
pub(super) fn entries(rows: &mut Builder, context: &SystemContext<'_>) {
    let me = context.session.current_user_oid();
    let sees_all = context.catalog.has_role(me, READ_ALL_STATS);
    for (key, counts) in context.session.statement_statistics().entries {
        let (query_id, query) = match sees_all || key.role == me {
            true => (Datum::Int8(key.query), Datum::Text(counts.fingerprint.text.clone())),
            false => (Datum::Null, text("<insufficient privilege>")),
        };
        let values = [
            ("userid", id(key.role)),
            ("dbid", id(key.database)),
            ("toplevel", Datum::Bool(true)),
            ("queryid", query_id),
            ("query", query),
            ("calls", count(counts.calls)),
            ("total_exec_time", Datum::Float8(counts.total_ms)),
            ("min_exec_time", Datum::Float8(counts.min_ms)),
            ("max_exec_time", Datum::Float8(counts.max_ms)),
            ("mean_exec_time", Datum::Float8(counts.mean_ms())),
            ("stddev_exec_time", Datum::Float8(counts.deviation_ms())),
            ("rows", count(counts.rows)),
        ];
        let zero_counts = ZERO_COUNTS.map(|name| (name, count(0)));
        let zero_times = ZERO_TIMES.map(|name| (name, Datum::Float8(0.0)));
        rows.row(values.into_iter().chain(zero_counts).chain(zero_times));
    }
}

/// `pg_stat_statements_info`
pub(super) fn info(rows: &mut Builder, context: &SystemContext<'_>) {
    let statistics = context.session.statement_statistics();
    rows.row([
        ("dealloc", count(statistics.evictions)),
        ("stats_reset", Datum::TimestampTz(statistics.since)),
    ]);
}
