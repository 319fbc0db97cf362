//! Options of EXPLAIN, with PostgreSQL's checks.

use crate::parse::command::ExplainOption;
use crate::{SqlError, SqlResult, SqlState};

/// How the plan is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Json,
}

/// What is shown.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    /// The statement is run, and what it did is shown.
    pub(crate) analyze: bool,
    /// Output columns and schemas.
    pub(crate) verbose: bool,
    /// Estimates.
    pub(crate) costs: bool,
    /// Buffer counters (Cambium has no shared buffers: all are zero).
    pub(crate) buffers: bool,
    /// Actual times beside actual rows.
    pub(crate) timing: bool,
    /// Planning and execution time.
    pub(crate) summary: bool,
    /// The locks the statement would take, instead of its plan.
    pub(crate) locks: bool,
    /// Form.
    pub(crate) format: Format,
}

impl Options {
    /// Reads the options of a statement that begins `offset` characters into its text.
    ///
    /// # Errors
    /// 42601 and 22023, as PostgreSQL raises them.
    pub(crate) fn of(options: &[ExplainOption], offset: u32) -> SqlResult<Options> {
        let mut chosen = Options {
            analyze: false,
            verbose: false,
            costs: true,
            buffers: false,
            timing: true,
            summary: false,
            locks: false,
            format: Format::Text,
        };
        let (mut timing, mut summary, mut wal) = (None, None, false);
        for option in options {
            let name = &option.name;
            let position = option.position.map(|position| position + offset);
            match name.as_str() {
                "analyze" => chosen.analyze = boolean(option)?,
                "verbose" => chosen.verbose = boolean(option)?,
                "costs" => chosen.costs = boolean(option)?,
                "buffers" => chosen.buffers = boolean(option)?,
                "locks" => chosen.locks = boolean(option)?,
                "wal" => wal = boolean(option)?,
                "settings" => {
                    if boolean(option)? {
                        return Err(SqlError::unsupported("EXPLAIN option SETTINGS")
                            .hint("SHOW prints a setting, and pg_settings all of them."));
                    }
                }
                "timing" => timing = Some(boolean(option)?),
                "summary" => summary = Some(boolean(option)?),
                "format" => chosen.format = format(option, position)?,
                _ => {
                    return Err(SqlError::new(
                        SqlState::SYNTAX_ERROR,
                        format!("unrecognized EXPLAIN option \"{name}\""),
                    )
                    .at(position));
                }
            }
        }
        if wal && !chosen.analyze {
            return Err(requires_analyze("WAL"));
        }
        if wal {
            return Err(
                SqlError::unsupported("EXPLAIN option WAL").hint("Cambium counts no log records per statement.")
            );
        }
        if timing == Some(true) && !chosen.analyze {
            return Err(requires_analyze("TIMING"));
        }
        chosen.timing = timing.unwrap_or(chosen.analyze);
        chosen.summary = summary.unwrap_or(chosen.analyze);
        Ok(chosen)
    }
}

fn requires_analyze(option: &str) -> SqlError {
    SqlError::new(
        SqlState::INVALID_PARAMETER_VALUE,
        format!("EXPLAIN option {option} requires ANALYZE"),
    )
}

fn format(option: &ExplainOption, position: Option<u32>) -> SqlResult<Format> {
    let Some(text) = &option.value else {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "format requires a parameter"));
    };
    match text.as_str() {
        "text" => Ok(Format::Text),
        "json" => Ok(Format::Json),
        "xml" | "yaml" => Err(
            SqlError::unsupported(format_args!("EXPLAIN (FORMAT {})", text.to_ascii_uppercase()))
                .hint("Use FORMAT TEXT or FORMAT JSON."),
        ),
        _ => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("unrecognized value for EXPLAIN option \"format\": \"{text}\""),
        )
        .at(position)),
    }
}

fn boolean(option: &ExplainOption) -> SqlResult<bool> {
    let message = || format!("{} requires a Boolean value", option.name);
    option
        .boolean()
        .ok_or_else(|| SqlError::new(SqlState::SYNTAX_ERROR, message()))
}
