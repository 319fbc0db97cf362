//! What a foreign key demands of its columns, and the validation of the rows that exist.

use std::sync::Arc;

use planner_binder::foreign_key::KeyPair;
use txn::Mode;

use super::Ddl;
use super::dependents::Dependent;
use crate::catalog::{Catalog, ConstraintKind, Relation};
use crate::modify::writer::Writer;
use crate::parse::ddl::{ForeignKeyConstraint, ReferentialAction};
use crate::types::format_type;
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    /// Validates foreign keys, given by table and constraint, against the tables as the statement leaves them.
    pub(super) async fn validate_references(&self, references: &[(u32, u32)]) -> SqlResult<()> {
        if references.is_empty() {
            return Ok(());
        }
        let catalog = self.catalog_so_far();
        self.context.transaction.next_command();
        for (table, id) in references {
            let Some(table) = self.so_far(*table) else { continue };
            let Some(at) = table.constraints.iter().position(|known| known.id == *id) else {
                continue;
            };
            let constraint = &table.constraints[at];
            if let ConstraintKind::Foreign { table: parent, .. } = &constraint.kind
                && let Some(parent) = catalog.relations.get(parent)
            {
                check_comparable(&constraint.name, &constraint.kind, &table, parent)?;
            }
            if !constraint.is_unproven {
                self.check_references(&table, at, catalog.clone()).await?;
            }
        }
        Ok(())
    }

    /// Has the foreign keys validated again that reference these columns of a table, which have new values.
    pub(super) async fn revalidate_referring(&self, table: &Relation, columns: &[u16]) -> SqlResult<()> {
        for dependent in self.referring(table, |referenced| referenced.iter().any(|at| columns.contains(at))) {
            let Dependent::Constraint(child, constraint) = dependent else {
                continue;
            };
            // The foreign key and its copies in partitions, which come after their parents.
            let mut copies = vec![constraint.id];
            for member in self.catalog().family_of(child.id) {
                let member = self.relation_by_id(member)?;
                let mut own = member.constraints.iter();
                let copy =
                    own.find(|own| own.id == constraint.id || own.origin.parent.is_some_and(|id| copies.contains(&id)));
                if let Some(copy) = copy {
                    self.lock_table(member, Mode::ShareRowExclusive).await?;
                    self.validate_later(member.id, copy.id);
                    copies.push(copy.id);
                }
            }
        }
        Ok(())
    }

    /// Whether what all rows of a table refer to is there, by the definitions of a catalog.
    pub(super) async fn check_references(&self, table: &Relation, at: usize, catalog: Arc<Catalog>) -> SqlResult<()> {
        if table.is_partitioned() {
            return Ok(());
        }
        let mut only = table.clone();
        only.constraints = vec![table.constraints[at].clone()];
        only.indexes.clear();
        only.triggers = Default::default();
        let program = Arc::new(self.program_of(&only)?);
        let mut context = self.context.clone();
        context.catalog = catalog;
        let mut writer = Writer::new(self.planner, &context);
        self.for_each_row(table, |_, row| writer.queue_inserted(&program, &row))
            .await?;
        writer.finish().await
    }
}

/// 42804 unless the columns of a foreign key can be compared with those that it refers to.
pub(super) fn check_comparable(
    name: &str,
    kind: &ConstraintKind,
    table: &Relation,
    parent: &Relation,
) -> SqlResult<()> {
    let ConstraintKind::Foreign {
        columns,
        key_paths,
        referenced,
        ..
    } = kind
    else {
        return Ok(());
    };
    let mut documents = columns
        .iter()
        .zip(key_paths)
        .filter(|(_, path)| path.is_some())
        .map(|(at, _)| &table.columns[usize::from(*at)]);
    if let Some(column) = documents.find(|column| column.ty.oid != crate::types::oid::JSONB) {
        return Err(SqlError::new(
            SqlState::DATATYPE_MISMATCH,
            format!("foreign key constraint \"{name}\" cannot be implemented"),
        )
        .detail(format!("Column \"{}\" is not of type jsonb.", column.name)));
    }
    let pairs = KeyPair::of(kind, table, parent);
    let Some(at) = pairs.iter().position(|pair| !pair.is_comparable()) else {
        return Ok(());
    };
    Err(SqlError::new(
        SqlState::DATATYPE_MISMATCH,
        format!("foreign key constraint \"{name}\" cannot be implemented"),
    )
    .detail(format!(
        "Key columns \"{}\" and \"{}\" are of incompatible types: {} and {}.",
        table.columns[usize::from(columns[at])].name,
        parent.columns[usize::from(referenced[at])].name,
        format_type(pairs[at].child),
        format_type(pairs[at].parent)
    )))
}

/// 42601 for an action that would assign a generated column.
pub(super) fn check_actions(table: &Relation, columns: &[u16], key: &ForeignKeyConstraint) -> SqlResult<()> {
    use ReferentialAction::{Cascade, SetDefault, SetNull};
    if !columns.iter().any(|at| table.columns[usize::from(*at)].generated) {
        return Ok(());
    }
    let event = match (key.on_update, key.on_delete) {
        (Cascade | SetNull | SetDefault, _) => "UPDATE",
        (_, SetNull | SetDefault) => "DELETE",
        _ => return Ok(()),
    };
    let message = format!("invalid ON {event} action for foreign key constraint containing generated column");
    Err(SqlError::new(SqlState::SYNTAX_ERROR, message))
}
