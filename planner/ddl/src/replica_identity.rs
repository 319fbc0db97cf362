//! ALTER TABLE … REPLICA IDENTITY.

use super::constraint::column_positions;
use super::names::fold;
use crate::catalog::{Relation, ReplicaIdentity};
use crate::parse::ddl;
use crate::{SqlError, SqlResult, SqlState};

pub(super) fn set(table: &mut Relation, written: &ddl::ReplicaIdentity) -> SqlResult<()> {
    table.replica_identity = match written {
        ddl::ReplicaIdentity::Default => None,
        ddl::ReplicaIdentity::Full => Some(ReplicaIdentity::Full),
        ddl::ReplicaIdentity::Nothing => Some(ReplicaIdentity::Nothing),
        ddl::ReplicaIdentity::UsingIndex(name) => Some(ReplicaIdentity::Index(identifying_index(table, &fold(name))?)),
    };
    Ok(())
}

/// The id of an index whose values tell all rows apart at all times.
fn identifying_index(table: &Relation, name: &str) -> SqlResult<u32> {
    let Some(index) = table.indexes.iter().find(|index| index.name == name) else {
        let message = format!("index \"{name}\" for table \"{}\" does not exist", table.name);
        return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
    };
    let unfit = [
        (!index.unique, "non-unique", SqlState::WRONG_OBJECT_TYPE),
        (index.deferrable, "non-immediate", SqlState::FEATURE_NOT_SUPPORTED),
        (index.has_expressions(), "expression", SqlState::FEATURE_NOT_SUPPORTED),
        (index.predicate.is_some(), "partial", SqlState::FEATURE_NOT_SUPPORTED),
    ];
    if let Some((_, kind, code)) = unfit.into_iter().find(|(is_so, ..)| *is_so) {
        return Err(SqlError::new(
            code,
            format!("cannot use {kind} index \"{name}\" as replica identity"),
        ));
    }
    let mut columns = column_positions(index)
        .into_iter()
        .map(|at| &table.columns[usize::from(at)]);
    match columns.find(|column| !column.not_null) {
        Some(column) => Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!(
                "index \"{name}\" cannot be used as replica identity because column \"{}\" is nullable",
                column.name
            ),
        )),
        None => Ok(index.id),
    }
}
