//! The options of ANALYZE and VACUUM.

use crate::parse::ddl::{Maintain, Parameter};
use crate::types::number::parse_bool;
use crate::{SqlError, SqlResult, SqlState};

/// Most workers of a parallel VACUUM in PostgreSQL.
const WORKERS_MAX: u32 = 1024;

/// What the options ask for.
pub(super) struct Options {
    /// Whether statistics are collected.
    pub analyzes: bool,
    /// VERBOSE
    pub is_verbose: bool,
    /// SKIP_LOCKED
    pub skips_locked: bool,
}

impl Options {
    pub(super) fn of(maintain: &Maintain) -> SqlResult<Options> {
        let mut options = Options {
            analyzes: !maintain.is_vacuum,
            is_verbose: false,
            skips_locked: false,
        };
        for option in &maintain.options {
            match (option.name.as_str(), maintain.is_vacuum) {
                ("verbose", _) => options.is_verbose = flag(option)?,
                ("skip_locked", _) => options.skips_locked = flag(option)?,
                ("analyze", true) => options.analyzes = flag(option)?,
                // These say how to clean up, which VACUUM does not do here.
                ("parallel", true) => check_workers(option)?,
                ("index_cleanup", true) if option.text().eq_ignore_ascii_case("auto") => {}
                (
                    "full" | "freeze" | "index_cleanup" | "disable_page_skipping" | "process_toast" | "truncate",
                    true,
                ) => {
                    flag(option)?;
                }
                (name, is_vacuum) => {
                    let command = if is_vacuum { "VACUUM" } else { "ANALYZE" };
                    let message = format!("unrecognized {command} option \"{name}\"");
                    return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
                }
            }
        }
        if !options.analyzes && maintain.tables.iter().any(|table| !table.columns.is_empty()) {
            let message = "ANALYZE option must be specified when a column list is provided";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        Ok(options)
    }
}

fn flag(option: &Parameter) -> SqlResult<bool> {
    let message = || format!("{} requires a Boolean value", option.name);
    parse_bool(option.text()).ok_or_else(|| SqlError::new(SqlState::SYNTAX_ERROR, message()))
}

fn check_workers(option: &Parameter) -> SqlResult<()> {
    match option.text().parse() {
        Ok(0..=WORKERS_MAX) => Ok(()),
        _ => {
            let message = format!("parallel workers for vacuum must be between 0 and {WORKERS_MAX}");
            Err(SqlError::new(SqlState::SYNTAX_ERROR, message))
        }
    }
}
