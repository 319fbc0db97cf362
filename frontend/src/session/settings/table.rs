//! Table: every setting of the server, with PostgreSQL's name, kind, bounds and default.
//!
//! Each has an [`Effect`]: it acts, is a tuning hint, or takes only the values that are true here. `docs/settings.md` lists
//! them by effect. Names of parts Cambium does not have (write-ahead log, archiving, replication slots) are unknown.

use std::collections::HashMap;
use std::sync::LazyLock;

pub use super::setting::{Context, Effect, Kind, Setting, Unit};
use super::setting::{fixed, hint, start, superuser, user};

/// Locales whose messages, numbers and names of days and months are those of `C`.
const ENGLISH: &[&str] = &["C", "", "POSIX", "C.*", "en_US*"];

/// Position of a setting in [`SETTINGS`]; settings are looked up by name once and by position afterwards.
pub type Position = usize;

/// Finds a setting by name in any case; `TIME ZONE` and friends are resolved by the parser.
pub fn find(name: &str) -> Option<Position> {
    static BY_NAME: LazyLock<HashMap<String, Position>> = LazyLock::new(|| {
        SETTINGS
            .iter()
            .enumerate()
            .map(|(position, s)| (s.name.to_lowercase(), position))
            .collect()
    });
    BY_NAME
        .get(name)
        .copied()
        .or_else(|| BY_NAME.get(&name.to_lowercase()).copied())
}

/// All settings, sorted by name as SHOW ALL lists them.
pub static SETTINGS: &[Setting] = &[
    user("application_name", Kind::Text, "").reported(),
    user("array_nulls", Kind::Bool, "on").only(&["on"]),
    start("authentication_timeout", Kind::Integer(1, 600, Unit::Seconds), "60"),
    user(
        "backslash_quote",
        Kind::Enum(&["safe_encoding", "on", "off"]),
        "safe_encoding",
    )
    .only(&["safe_encoding", "on"]),
    fixed("block_size", Kind::Integer(8192, 8192, Unit::None), "8192"),
    user("bytea_output", Kind::Enum(&["escape", "hex"]), "hex"),
    user("cambium.engine", Kind::Enum(&["auto", "row", "columnar"]), "auto"),
    user("cambium.index_scans", Kind::Bool, "on"),
    user("cambium.plan_cache", Kind::Bool, "on"),
    user(
        "cambium.read_staleness",
        Kind::Integer(0, 2147483647, Unit::Milliseconds),
        "0",
    ),
    fixed("cambium.read_timestamp", Kind::Text, ""),
    user("check_function_bodies", Kind::Bool, "on"),
    hint(
        "client_connection_check_interval",
        Kind::Integer(0, 2147483647, Unit::Milliseconds),
        "0",
    ),
    user("client_encoding", Kind::Text, "UTF8").reported(),
    user(
        "client_min_messages",
        Kind::Enum(&[
            "debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error",
        ]),
        "notice",
    ),
    superuser(
        "compute_query_id",
        Kind::Enum(&["auto", "regress", "on", "off"]),
        "auto",
    )
    .only(&["auto", "regress", "off"]),
    hint(
        "constraint_exclusion",
        Kind::Enum(&["partition", "on", "off"]),
        "partition",
    ),
    hint("cpu_index_tuple_cost", Kind::Real(0.0, f64::MAX, Unit::None), "0.005"),
    hint("cpu_operator_cost", Kind::Real(0.0, f64::MAX, Unit::None), "0.0025"),
    hint("cpu_tuple_cost", Kind::Real(0.0, f64::MAX, Unit::None), "0.01"),
    hint("cursor_tuple_fraction", Kind::Real(0.0, 1.0, Unit::None), "0.1"),
    fixed("data_checksums", Kind::Bool, "on"),
    user("DateStyle", Kind::List, "ISO, MDY").reported(),
    superuser(
        "deadlock_timeout",
        Kind::Integer(1, 2147483647, Unit::Milliseconds),
        "1000",
    )
    .hint(),
    hint("debug_pretty_print", Kind::Bool, "on"),
    user("debug_print_parse", Kind::Bool, "off").only(&["off"]),
    user("debug_print_plan", Kind::Bool, "off").only(&["off"]),
    user("debug_print_rewritten", Kind::Bool, "off").only(&["off"]),
    hint("default_statistics_target", Kind::Integer(1, 10000, Unit::None), "100"),
    user("default_table_access_method", Kind::Text, "heap").only(&["heap"]),
    user("default_tablespace", Kind::Text, "").only(&["", "pg_default"]),
    user("default_text_search_config", Kind::Text, "pg_catalog.english"),
    hint("default_toast_compression", Kind::Enum(&["pglz", "lz4"]), "pglz"),
    hint("default_transaction_deferrable", Kind::Bool, "off"),
    user(
        "default_transaction_isolation",
        Kind::Enum(&["serializable", "repeatable read", "read committed", "read uncommitted"]),
        "read committed",
    ),
    user("default_transaction_read_only", Kind::Bool, "off").reported(),
    user("default_with_oids", Kind::Bool, "off").only(&["off"]).unlisted(),
    hint(
        "effective_cache_size",
        Kind::Integer(1, 2147483647, Unit::Blocks),
        "524288",
    ),
    hint("effective_io_concurrency", Kind::Integer(0, 1000, Unit::None), "1"),
    hint("enable_async_append", Kind::Bool, "on"),
    hint("enable_bitmapscan", Kind::Bool, "on"),
    hint("enable_gathermerge", Kind::Bool, "on"),
    hint("enable_hashagg", Kind::Bool, "on"),
    hint("enable_hashjoin", Kind::Bool, "on"),
    hint("enable_incremental_sort", Kind::Bool, "on"),
    hint("enable_indexonlyscan", Kind::Bool, "on"),
    hint("enable_indexscan", Kind::Bool, "on"),
    hint("enable_material", Kind::Bool, "on"),
    hint("enable_memoize", Kind::Bool, "on"),
    hint("enable_mergejoin", Kind::Bool, "on"),
    hint("enable_nestloop", Kind::Bool, "on"),
    hint("enable_parallel_append", Kind::Bool, "on"),
    hint("enable_parallel_hash", Kind::Bool, "on"),
    hint("enable_partition_pruning", Kind::Bool, "on"),
    hint("enable_partitionwise_aggregate", Kind::Bool, "off"),
    hint("enable_partitionwise_join", Kind::Bool, "off"),
    hint("enable_seqscan", Kind::Bool, "on"),
    hint("enable_sort", Kind::Bool, "on"),
    hint("enable_tidscan", Kind::Bool, "on"),
    hint("escape_string_warning", Kind::Bool, "on"),
    user("extra_float_digits", Kind::Integer(-15, 3, Unit::None), "1"),
    hint("force_parallel_mode", Kind::Enum(&["off", "on", "regress"]), "off"),
    hint("from_collapse_limit", Kind::Integer(1, 2147483647, Unit::None), "8"),
    hint("geqo", Kind::Bool, "on"),
    hint("geqo_effort", Kind::Integer(1, 10, Unit::None), "5"),
    hint("geqo_generations", Kind::Integer(0, 2147483647, Unit::None), "0"),
    hint("geqo_pool_size", Kind::Integer(0, 2147483647, Unit::None), "0"),
    hint("geqo_seed", Kind::Real(0.0, 1.0, Unit::None), "0"),
    hint("geqo_selection_bias", Kind::Real(1.5, 2.0, Unit::None), "2"),
    hint("geqo_threshold", Kind::Integer(2, 2147483647, Unit::None), "12"),
    hint(
        "gin_pending_list_limit",
        Kind::Integer(64, 2147483647, Unit::Kilobytes),
        "4096",
    ),
    user("hash_mem_multiplier", Kind::Real(1.0, 1000.0, Unit::None), "2"),
    user("hnsw.ef_search", Kind::Integer(1, 1000, Unit::None), "40"),
    user(
        "hnsw.max_scan_tuples",
        Kind::Integer(1, 2147483647, Unit::None),
        "20000",
    ),
    user(
        "idle_in_transaction_session_timeout",
        Kind::Integer(0, 2147483647, Unit::Milliseconds),
        "0",
    ),
    user(
        "idle_session_timeout",
        Kind::Integer(0, 2147483647, Unit::Milliseconds),
        "0",
    ),
    fixed("in_hot_standby", Kind::Bool, "off").reported(),
    fixed("integer_datetimes", Kind::Bool, "on").reported(),
    user(
        "IntervalStyle",
        Kind::Enum(&["postgres", "postgres_verbose", "sql_standard", "iso_8601"]),
        "postgres",
    )
    .reported(),
    fixed("is_superuser", Kind::Bool, "on").reported().unlisted(),
    hint("jit", Kind::Bool, "on"),
    hint("jit_above_cost", Kind::Real(-1.0, f64::MAX, Unit::None), "100000"),
    hint("jit_expressions", Kind::Bool, "on"),
    hint(
        "jit_inline_above_cost",
        Kind::Real(-1.0, f64::MAX, Unit::None),
        "500000",
    ),
    hint(
        "jit_optimize_above_cost",
        Kind::Real(-1.0, f64::MAX, Unit::None),
        "500000",
    ),
    hint("jit_tuple_deforming", Kind::Bool, "on"),
    hint("join_collapse_limit", Kind::Integer(1, 2147483647, Unit::None), "8"),
    fixed("lc_collate", Kind::Text, "C"),
    fixed("lc_ctype", Kind::Text, "C.UTF-8"),
    superuser("lc_messages", Kind::Text, "C").only(ENGLISH),
    user("lc_monetary", Kind::Text, "C").only(&["C", "", "POSIX", "C.*"]),
    user("lc_numeric", Kind::Text, "C").only(ENGLISH),
    user("lc_time", Kind::Text, "C").only(ENGLISH),
    user("local_preload_libraries", Kind::Names, "").only(&["", "\"\""]),
    user("lock_timeout", Kind::Integer(0, 2147483647, Unit::Milliseconds), "0"),
    superuser("log_duration", Kind::Bool, "off"),
    superuser(
        "log_error_verbosity",
        Kind::Enum(&["terse", "default", "verbose"]),
        "default",
    ),
    superuser("log_lock_waits", Kind::Bool, "off").only(&["off"]),
    superuser(
        "log_min_duration_statement",
        Kind::Integer(-1, 2147483647, Unit::Milliseconds),
        "-1",
    ),
    superuser(
        "log_min_error_statement",
        Kind::Enum(&[
            "debug5", "debug4", "debug3", "debug2", "debug1", "info", "notice", "warning", "error", "log", "fatal",
            "panic",
        ]),
        "error",
    ),
    superuser(
        "log_min_messages",
        Kind::Enum(&[
            "debug5", "debug4", "debug3", "debug2", "debug1", "info", "notice", "warning", "error", "log", "fatal",
            "panic",
        ]),
        "warning",
    ),
    superuser(
        "log_parameter_max_length",
        Kind::Integer(-1, 1073741823, Unit::Bytes),
        "0",
    )
    .only(&["0"]),
    user(
        "log_parameter_max_length_on_error",
        Kind::Integer(-1, 1073741823, Unit::Bytes),
        "0",
    )
    .only(&["0"]),
    superuser("log_statement", Kind::Enum(&["none", "ddl", "mod", "all"]), "none"),
    hint("maintenance_io_concurrency", Kind::Integer(0, 1000, Unit::None), "10"),
    hint(
        "maintenance_work_mem",
        Kind::Integer(1024, 2147483647, Unit::Kilobytes),
        "65536",
    ),
    start("max_connections", Kind::Integer(1, 262143, Unit::None), "100"),
    fixed("max_function_args", Kind::Integer(100, 100, Unit::None), "100"),
    fixed("max_identifier_length", Kind::Integer(63, 63, Unit::None), "63"),
    fixed("max_index_keys", Kind::Integer(32, 32, Unit::None), "32"),
    hint(
        "max_parallel_maintenance_workers",
        Kind::Integer(0, 1024, Unit::None),
        "2",
    ),
    hint("max_parallel_workers", Kind::Integer(0, 1024, Unit::None), "8"),
    user(
        "max_parallel_workers_per_gather",
        Kind::Integer(0, 1024, Unit::None),
        "2",
    ),
    start("max_prepared_transactions", Kind::Integer(0, 262143, Unit::None), "0"),
    superuser(
        "max_stack_depth",
        Kind::Integer(100, 2147483647, Unit::Kilobytes),
        "2048",
    )
    .hint(),
    hint(
        "min_parallel_index_scan_size",
        Kind::Integer(0, 715827882, Unit::Blocks),
        "64",
    ),
    hint(
        "min_parallel_table_scan_size",
        Kind::Integer(0, 715827882, Unit::Blocks),
        "1024",
    ),
    hint("parallel_leader_participation", Kind::Bool, "on"),
    hint("parallel_setup_cost", Kind::Real(0.0, f64::MAX, Unit::None), "1000"),
    hint("parallel_tuple_cost", Kind::Real(0.0, f64::MAX, Unit::None), "0.1"),
    user(
        "password_encryption",
        Kind::Enum(&["md5", "scram-sha-256"]),
        "scram-sha-256",
    )
    .only(&["scram-sha-256"]),
    start(
        "pg_stat_statements.max",
        Kind::Integer(100, 1073741823, Unit::None),
        "5000",
    ),
    start("pg_stat_statements.save", Kind::Bool, "off"),
    superuser("pg_stat_statements.track", Kind::Enum(&["none", "top", "all"]), "top").only(&["none", "top"]),
    superuser("pg_stat_statements.track_planning", Kind::Bool, "off").only(&["off"]),
    superuser("pg_stat_statements.track_utility", Kind::Bool, "on"),
    hint(
        "plan_cache_mode",
        Kind::Enum(&["auto", "force_generic_plan", "force_custom_plan"]),
        "auto",
    ),
    user("plpgsql.check_asserts", Kind::Bool, "on"),
    user("plpgsql.print_strict_params", Kind::Bool, "off"),
    superuser(
        "plpgsql.variable_conflict",
        Kind::Enum(&["error", "use_variable", "use_column"]),
        "error",
    ),
    user("quote_all_identifiers", Kind::Bool, "off"),
    hint("random_page_cost", Kind::Real(0.0, f64::MAX, Unit::None), "4"),
    user("role", Kind::Text, "none").unlisted(),
    user("row_security", Kind::Bool, "on"),
    user("search_path", Kind::Names, "\"$user\", public"),
    user("seed", Kind::Real(-1.0, 1.0, Unit::None), "0").unlisted(),
    hint("seq_page_cost", Kind::Real(0.0, f64::MAX, Unit::None), "1"),
    fixed("server_encoding", Kind::Text, "UTF8").reported(),
    fixed("server_version", Kind::Text, "15.18").reported(),
    fixed(
        "server_version_num",
        Kind::Integer(150018, 150018, Unit::None),
        "150018",
    ),
    user("session_authorization", Kind::Text, "").reported().unlisted(),
    superuser("session_preload_libraries", Kind::Names, "").only(&["", "\"\""]),
    superuser(
        "session_replication_role",
        Kind::Enum(&["origin", "replica", "local"]),
        "origin",
    ),
    start("shared_preload_libraries", Kind::Names, "pg_stat_statements"),
    start("ssl", Kind::Bool, "off"),
    user("ssl_renegotiation_limit", Kind::Integer(0, 0, Unit::None), "0").unlisted(),
    user("standard_conforming_strings", Kind::Bool, "on")
        .reported()
        .only(&["on"]),
    user(
        "statement_timeout",
        Kind::Integer(0, 2147483647, Unit::Milliseconds),
        "0",
    ),
    start(
        "superuser_reserved_connections",
        Kind::Integer(0, 262143, Unit::None),
        "3",
    ),
    hint("synchronize_seqscans", Kind::Bool, "on"),
    hint(
        "synchronous_commit",
        Kind::Enum(&["local", "remote_write", "remote_apply", "on", "off"]),
        "on",
    ),
    user("tcp_keepalives_count", Kind::Integer(0, 2147483647, Unit::None), "0"),
    user("tcp_keepalives_idle", Kind::Integer(0, 2147483647, Unit::Seconds), "0"),
    user(
        "tcp_keepalives_interval",
        Kind::Integer(0, 2147483647, Unit::Seconds),
        "0",
    ),
    user(
        "tcp_user_timeout",
        Kind::Integer(0, 2147483647, Unit::Milliseconds),
        "0",
    ),
    hint("temp_buffers", Kind::Integer(100, 1073741823, Unit::Blocks), "1024"),
    superuser("temp_file_limit", Kind::Integer(-1, 2147483647, Unit::Kilobytes), "-1"),
    user("temp_tablespaces", Kind::Names, "").only(&["", "\"\"", "pg_default"]),
    user("TimeZone", Kind::Text, "UTC").reported(),
    user("timezone_abbreviations", Kind::Text, "Default").only(&["Default"]),
    superuser("track_activities", Kind::Bool, "on"),
    superuser("track_counts", Kind::Bool, "on"),
    superuser("track_functions", Kind::Enum(&["none", "pl", "all"]), "none").only(&["none"]),
    superuser("track_io_timing", Kind::Bool, "off").only(&["off"]),
    hint("transaction_deferrable", Kind::Bool, "off"),
    user(
        "transaction_isolation",
        Kind::Enum(&["serializable", "repeatable read", "read committed", "read uncommitted"]),
        "read committed",
    ),
    user("transaction_read_only", Kind::Bool, "off"),
    // Dumps of PostgreSQL 17 and later set it.
    user(
        "transaction_timeout",
        Kind::Integer(0, 2147483647, Unit::Milliseconds),
        "0",
    )
    .only(&["0"])
    .unlisted(),
    user("transform_null_equals", Kind::Bool, "off").only(&["off"]),
    hint("vacuum_cost_delay", Kind::Real(0.0, 100.0, Unit::Milliseconds), "0"),
    hint("vacuum_cost_limit", Kind::Integer(1, 10000, Unit::None), "200"),
    hint("vacuum_cost_page_dirty", Kind::Integer(0, 10000, Unit::None), "20"),
    hint("vacuum_cost_page_hit", Kind::Integer(0, 10000, Unit::None), "1"),
    hint("vacuum_cost_page_miss", Kind::Integer(0, 10000, Unit::None), "2"),
    hint(
        "vacuum_freeze_min_age",
        Kind::Integer(0, 1000000000, Unit::None),
        "50000000",
    ),
    hint(
        "vacuum_freeze_table_age",
        Kind::Integer(0, 2000000000, Unit::None),
        "150000000",
    ),
    user("work_mem", Kind::Integer(64, 2147483647, Unit::Kilobytes), "4096"),
    hint("xmlbinary", Kind::Enum(&["base64", "hex"]), "base64"),
    hint("xmloption", Kind::Enum(&["content", "document"]), "content"),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::settings::value;

    #[test]
    fn names_are_sorted_unique_and_found_in_any_case() {
        for pair in SETTINGS.windows(2) {
            assert!(
                pair[0].name.to_lowercase() < pair[1].name.to_lowercase(),
                "{} before {}",
                pair[0].name,
                pair[1].name
            );
        }
        assert_eq!(
            find("timezone").map(|position| SETTINGS[position].name),
            Some("TimeZone")
        );
        assert_eq!(find("no_such_setting"), None);
    }

    #[test]
    fn every_default_is_a_valid_value() {
        for setting in SETTINGS {
            assert_eq!(
                value::canonical(setting, setting.default).as_deref().ok(),
                Some(setting.default),
                "{}",
                setting.name
            );
        }
    }
}
