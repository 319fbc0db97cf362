//! Storage parameters of tables, indexes and columns.
//!
//! They tune PostgreSQL's heap, vacuum and statistics, none of which exists here, and never change a result. Programs and dumps
//! use them, so they are validated as PostgreSQL 15 validates them. Only those of indexes are stored, to be shown.

use sqlparser::ast::Ident;

use crate::catalog::{DeclaredMethod, IndexMethod};
use crate::parse::ddl::Parameter;
use crate::{SqlError, SqlResult, SqlState};

/// The values that a parameter admits.
#[derive(Clone, Copy)]
enum Values {
    Boolean,
    /// `auto`, or a boolean that is written in full.
    Automatic,
    Integer(i32, i32),
    Real(f64, f64),
}

type Known = [(&'static str, Values)];

const FILLFACTOR: (&str, Values) = ("fillfactor", Values::Integer(10, 100));

/// Parameters of a table that its TOAST table lacks.
const HEAP: &Known = &[
    ("autovacuum_analyze_scale_factor", Values::Real(0.0, 100.0)),
    ("autovacuum_analyze_threshold", Values::Integer(0, i32::MAX)),
    FILLFACTOR,
    ("parallel_workers", Values::Integer(0, 1024)),
    ("toast_tuple_target", Values::Integer(128, 8160)),
    ("user_catalog_table", Values::Boolean),
];

/// Parameters of a table that may also have the prefix `toast.`.
const VACUUM: &Known = &[
    ("autovacuum_enabled", Values::Boolean),
    ("autovacuum_freeze_max_age", Values::Integer(100_000, 2_000_000_000)),
    ("autovacuum_freeze_min_age", Values::Integer(0, 1_000_000_000)),
    ("autovacuum_freeze_table_age", Values::Integer(0, 2_000_000_000)),
    (
        "autovacuum_multixact_freeze_max_age",
        Values::Integer(10_000, 2_000_000_000),
    ),
    ("autovacuum_multixact_freeze_min_age", Values::Integer(0, 1_000_000_000)),
    (
        "autovacuum_multixact_freeze_table_age",
        Values::Integer(0, 2_000_000_000),
    ),
    ("autovacuum_vacuum_cost_delay", Values::Real(0.0, 100.0)),
    ("autovacuum_vacuum_cost_limit", Values::Integer(1, 10_000)),
    ("autovacuum_vacuum_insert_scale_factor", Values::Real(0.0, 100.0)),
    ("autovacuum_vacuum_insert_threshold", Values::Integer(-1, i32::MAX)),
    ("autovacuum_vacuum_scale_factor", Values::Real(0.0, 100.0)),
    ("autovacuum_vacuum_threshold", Values::Integer(0, i32::MAX)),
    ("log_autovacuum_min_duration", Values::Integer(-1, i32::MAX)),
    ("vacuum_index_cleanup", Values::Automatic),
    ("vacuum_truncate", Values::Boolean),
];

const BTREE: &Known = &[
    ("deduplicate_items", Values::Boolean),
    FILLFACTOR,
    ("vacuum_cleanup_index_scale_factor", Values::Real(0.0, 1e10)),
];

/// These tune a list of pending entries, which a GIN index here does not have.
const GIN: &Known = &[
    ("fastupdate", Values::Boolean),
    ("gin_pending_list_limit", Values::Integer(64, i32::MAX)),
];

const GIST: &Known = &[("buffering", Values::Automatic), FILLFACTOR];

const BRIN: &Known = &[
    ("autosummarize", Values::Boolean),
    ("pages_per_range", Values::Integer(1, 131_072)),
];

const HNSW: &Known = &[
    ("ef_construction", Values::Integer(4, 1000)),
    ("m", Values::Integer(2, 100)),
];

/// Cambium's own option of a column, which refuses new paths in its documents.
const CLOSED: &str = "closed";

const COLUMN: &Known = &[
    (CLOSED, Values::Boolean),
    ("n_distinct", Values::Real(-1.0, f64::MAX)),
    ("n_distinct_inherited", Values::Real(-1.0, f64::MAX)),
];

/// The kind of object that has the parameters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Holder {
    Table,
    PartitionedTable,
    BtreeIndex,
    HashIndex,
    GistIndex,
    SpgistIndex,
    BrinIndex,
    GinIndex,
    HnswIndex,
    Column,
}

impl Holder {
    pub(super) fn index(method: IndexMethod, declared: Option<DeclaredMethod>) -> Self {
        match (declared, method) {
            (Some(DeclaredMethod::Hash), _) => Holder::HashIndex,
            (Some(DeclaredMethod::Gist), _) => Holder::GistIndex,
            (Some(DeclaredMethod::Spgist), _) => Holder::SpgistIndex,
            (Some(DeclaredMethod::Brin), _) => Holder::BrinIndex,
            (None, IndexMethod::Btree) => Holder::BtreeIndex,
            (None, IndexMethod::Gin) => Holder::GinIndex,
            (None, IndexMethod::Hnsw { .. }) => Holder::HnswIndex,
        }
    }

    pub(super) fn table(is_partitioned: bool) -> Self {
        if is_partitioned {
            Holder::PartitionedTable
        } else {
            Holder::Table
        }
    }

    fn known(self, namespace: Option<&str>) -> SqlResult<&'static [&'static Known]> {
        Ok(match (self, namespace) {
            (Holder::Table, None) => &[HEAP, VACUUM],
            (Holder::Table | Holder::PartitionedTable, Some("toast")) => &[VACUUM],
            (Holder::PartitionedTable, None) => &[],
            (Holder::BtreeIndex, None) => &[BTREE],
            (Holder::HashIndex | Holder::SpgistIndex, None) => &[&[FILLFACTOR]],
            (Holder::GistIndex, None) => &[GIST],
            (Holder::BrinIndex, None) => &[BRIN],
            (Holder::GinIndex, None) => &[GIN],
            (Holder::HnswIndex, None) => &[HNSW],
            (Holder::Column, None) => &[COLUMN],
            (_, Some(other)) => return Err(invalid(format!("unrecognized parameter namespace \"{other}\""))),
        })
    }
}

/// 22023 for a parameter that is unknown, repeated or out of range.
pub(super) fn check(holder: Holder, parameters: &[Parameter]) -> SqlResult<()> {
    for (at, parameter) in parameters.iter().enumerate() {
        let name = &parameter.name;
        let mut known = holder.known(parameter.namespace.as_deref())?.iter().copied().flatten();
        let Some((_, values)) = known.find(|(known, _)| known == name) else {
            return Err(invalid(format!("unrecognized parameter \"{name}\"")));
        };
        check_once(&parameters[..at], parameter)?;
        check_value(name, parameter.text(), *values)?;
    }
    Ok(())
}

/// 22023 if one of the earlier parameters has the same name.
pub(super) fn check_once(earlier: &[Parameter], parameter: &Parameter) -> SqlResult<()> {
    let is_same = |other: &Parameter| (&other.namespace, &other.name) == (&parameter.namespace, &parameter.name);
    match earlier.iter().any(is_same) {
        true => Err(invalid(format!(
            "parameter \"{}\" specified more than once",
            parameter.name
        ))),
        false => Ok(()),
    }
}

/// As [`check`], for a new table, which may also say `oids = false`.
pub(super) fn check_new_table(holder: Holder, parameters: &[Parameter]) -> SqlResult<()> {
    let is_oids = |parameter: &Parameter| parameter.namespace.is_none() && parameter.name == "oids";
    let (oids, others): (Vec<_>, Vec<_>) = parameters.iter().cloned().partition(is_oids);
    for parameter in oids {
        let (code, message) = match boolean(parameter.text()) {
            Some(false) => continue,
            Some(true) => (
                SqlState::FEATURE_NOT_SUPPORTED,
                "tables declared WITH OIDS are not supported",
            ),
            None => (SqlState::SYNTAX_ERROR, "oids requires a Boolean value"),
        };
        return Err(SqlError::new(code, message));
    }
    check(holder, &others)
}

/// 42601 for a value in RESET. Any name may be reset.
pub(super) fn check_reset(parameters: &[Parameter]) -> SqlResult<()> {
    match parameters.iter().any(|parameter| parameter.value.is_some()) {
        true => Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            "RESET must not include values for parameters",
        )),
        false => Ok(()),
    }
}

/// The value of `closed`, if it is among the checked options of a column.
pub(super) fn closed(options: &[Parameter]) -> Option<bool> {
    let option = options.iter().find(|option| option.name == CLOSED)?;
    boolean(option.text())
}

/// SET STATISTICS; -1 asks for the default.
pub(super) fn check_statistics(target: i32) -> SqlResult<()> {
    match target {
        -1.. => Ok(()),
        _ => Err(invalid(format!("statistics target {target} is too low"))),
    }
}

/// SET STORAGE
pub(super) fn check_storage(mode: &Ident) -> SqlResult<()> {
    match mode.value.to_ascii_lowercase().as_str() {
        "plain" | "external" | "extended" | "main" => Ok(()),
        _ => Err(invalid(format!("invalid storage type \"{}\"", mode.value))),
    }
}

/// COMPRESSION
pub(super) fn check_compression(method: &Ident) -> SqlResult<()> {
    match method.value.as_str() {
        "default" | "pglz" | "lz4" => Ok(()),
        other => Err(invalid(format!("invalid compression method \"{other}\""))),
    }
}

/// The value of an integer parameter, if it is given.
pub(super) fn number(parameters: &[Parameter], name: &str) -> Option<i32> {
    integer(parameters.iter().find(|parameter| parameter.name == name)?.text())
}

fn check_value(name: &str, text: &str, values: Values) -> SqlResult<()> {
    let malformed = |kind: &str| invalid(format!("invalid value for {kind} option \"{name}\": {text}"));
    let out_of_bounds = |min: String, max: String| {
        invalid(format!("value {text} out of bounds for option \"{name}\""))
            .detail(format!("Valid values are between \"{min}\" and \"{max}\"."))
    };
    match values {
        Values::Boolean => boolean(text).map(drop).ok_or_else(|| malformed("boolean")),
        Values::Automatic => match text.to_ascii_lowercase().as_str() {
            "auto" | "on" | "off" | "true" | "false" | "yes" | "no" | "1" | "0" => Ok(()),
            _ => Err(malformed("enum").detail("Valid values are \"on\", \"off\", and \"auto\".")),
        },
        Values::Integer(min, max) => match integer(text).ok_or_else(|| malformed("integer"))? {
            value if (min..=max).contains(&value) => Ok(()),
            _ => Err(out_of_bounds(min.to_string(), max.to_string())),
        },
        Values::Real(min, max) => match real(text).ok_or_else(|| malformed("floating point"))? {
            value if (min..=max).contains(&value) => Ok(()),
            _ => Err(out_of_bounds(format!("{min:.6}"), format!("{max:.6}"))),
        },
    }
}

/// A boolean, which may be abbreviated as long as it is unambiguous.
fn boolean(text: &str) -> Option<bool> {
    let text = text.to_ascii_lowercase();
    let abbreviates = |words: [&str; 4]| words.iter().any(|word| word.starts_with(&text));
    let is_true = abbreviates(["true", "yes", "on", "1"]);
    (is_true != abbreviates(["false", "no", "off", "0"])).then_some(is_true)
}

/// A decimal or hexadecimal integer; a fraction is rounded.
fn integer(text: &str) -> Option<i32> {
    if let Some(digits) = text.trim().strip_prefix("0x") {
        return i32::from_str_radix(digits, 16).ok();
    }
    i32::try_from(real(text)?.round_ties_even() as i64).ok()
}

fn real(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|value: &f64| !value.is_nan())
}

fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}
