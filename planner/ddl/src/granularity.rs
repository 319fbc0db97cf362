//! The table option `lock_granularity` in `WITH (…)`, `SET (…)` and `RESET (…)`.

use super::storage_parameters::check_once;
use crate::catalog::{LockGranularity, Relation};
use crate::parse::ddl::Parameter;
use crate::{SqlError, SqlResult, SqlState};

/// Whether a parameter is this option.
pub(super) fn is_option(parameter: &Parameter) -> bool {
    parameter.namespace.is_none() && parameter.name == LockGranularity::OPTION
}

/// Stores the option if it is among the parameters, and returns the others.
pub(super) fn set(table: &mut Relation, parameters: &[Parameter]) -> SqlResult<Vec<Parameter>> {
    // Nothing updates a materialized view, so the option is as unknown there as any other.
    if table.view.is_some() {
        return Ok(parameters.to_vec());
    }
    let (own, others): (Vec<_>, Vec<_>) = parameters.iter().cloned().partition(is_option);
    for (at, parameter) in own.iter().enumerate() {
        check_once(&own[..at], parameter)?;
        let text = parameter.text();
        table.lock_granularity = Some(LockGranularity::from_name(text).ok_or_else(|| invalid(text))?);
    }
    Ok(others)
}

/// Forgets the option if it is among the parameters.
pub(super) fn reset(table: &mut Relation, parameters: &[Parameter]) {
    if parameters.iter().any(is_option) {
        table.lock_granularity = None;
    }
}

fn invalid(text: &str) -> SqlError {
    let message = format!("invalid value for enum option \"{}\": {text}", LockGranularity::OPTION);
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
        .detail("Valid values are \"path\", \"row\", and \"column\".")
}
