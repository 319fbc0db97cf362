//! The table option `shard_key` in `WITH (…)`, `SET (…)` and `RESET (…)`.

use txn::Version;

use super::Ddl;
use super::alter_table::find_column;
use super::storage_parameters::check_once;
use crate::catalog::{Relation, split_identifiers};
use crate::parse::ddl::Parameter;
use crate::{SqlError, SqlResult, SqlState};

/// Whether a parameter is this option.
pub(super) fn is_option(parameter: &Parameter) -> bool {
    parameter.namespace.is_none() && parameter.name == Relation::SHARD_KEY_OPTION
}

/// The option's text if it is among the parameters, and the others.
pub(super) fn take(parameters: &[Parameter]) -> SqlResult<(Option<String>, Vec<Parameter>)> {
    let (own, others): (Vec<_>, Vec<_>) = parameters.iter().cloned().partition(is_option);
    if let [first, second, ..] = own.as_slice() {
        check_once(std::slice::from_ref(first), second)?;
    }
    Ok((own.first().map(|option| option.text().to_owned()), others))
}

/// Brings the marks of a table's indexes up to date, after it has got or lost one.
///
/// # Errors
/// The primary key cannot place rows by the shard key.
pub(super) fn follow(table: &mut Relation) -> SqlResult<()> {
    let key = table.indexes.iter().find(|index| table.is_primary(index));
    if let Some(key) = key.filter(|_| !table.shard_key.is_empty()) {
        if key.deferrable {
            return Err(SqlError::unsupported("a shard key with a deferrable primary key"));
        }
        if !key.begins_with(&table.shard_key) {
            let message = format!("primary key of table \"{}\" must begin with its shard key", table.name);
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
        }
    }
    table.mark_shard_key();
    Ok(())
}

impl Ddl<'_> {
    /// Gives a table that has all its columns and keys the shard key that the option names. Its rows are left as they are.
    pub(super) fn set_shard_key(&self, table: &mut Relation, text: &str) -> SqlResult<()> {
        if !self.planner.node.allows(Version::V15) {
            let message = "shard keys need cluster version 15";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint("Finish the upgrade."));
        }
        if table.is_partitioned() {
            return Err(SqlError::unsupported("a shard key of a partitioned table").hint("Set it on each partition."));
        }
        if table.is_materialized() {
            return Err(SqlError::unsupported("a shard key of a materialized view"));
        }
        table.shard_key = columns(table, text)?;
        if table.indexes.iter().all(|index| !table.is_primary(index)) {
            // A dump adds the primary key after the rows.
            let message = format!(
                "shard key of table \"{}\" takes effect with its primary key",
                table.name
            );
            self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
        }
        follow(table)
    }

    /// Sets or removes the shard key, and moves the rows.
    pub(super) async fn alter_shard_key(&self, table: &mut Relation, text: Option<&str>) -> SqlResult<()> {
        let before = std::mem::take(&mut table.shard_key);
        match text {
            Some(text) => self.set_shard_key(table, text)?,
            None => table.mark_shard_key(),
        }
        match table.shard_key != before && table.primary_key().is_some() {
            true => self.rekey_rows(table).await,
            false => Ok(()),
        }
    }
}

fn columns(table: &Relation, text: &str) -> SqlResult<Vec<u16>> {
    let mut columns = Vec::new();
    for name in split_identifiers(text) {
        let named = |code, what: &str| SqlError::new(code, format!("column \"{name}\" named in shard key {what}"));
        let at = find_column(table, &name).ok_or_else(|| named(SqlState::UNDEFINED_COLUMN, "does not exist"))?;
        if columns.contains(&at) {
            return Err(named(SqlState::DUPLICATE_COLUMN, "appears twice"));
        }
        columns.push(at);
    }
    match columns.is_empty() {
        true => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "a shard key must name a column",
        )),
        false => Ok(columns),
    }
}
