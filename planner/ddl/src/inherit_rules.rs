//! The changes that would make a child disagree with its parents, and the errors that refuse them.

use std::sync::Arc;

use sqlparser::ast::Ident;

use super::Ddl;
use super::alter_table::{check_not_in_key, find_column};
use super::names::fold;
use crate::catalog::{Column, Constraint, ConstraintKind, Relation};
use crate::parse::ddl::{
    AlterTableAction, ColumnChange, ColumnDef, ColumnOption, CreateTable, IdentityChange, TableConstraint, TableElement,
};
use crate::{SqlError, SqlResult, SqlState};

const REMOVED_FROM_ONLY: &str = "cannot remove constraint from only the partitioned table when partitions exist";

impl Ddl<'_> {
    /// Refuses what may be done to the parent only.
    pub(super) fn check_inherited(&self, table: &Relation, operation: &AlterTableAction) -> SqlResult<()> {
        let refuse = |message: String| Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
        let is_inherited = |name: &Ident| {
            let name = fold(name);
            let column = table.live_columns().find(|(_, column)| column.name == name);
            column.is_some_and(|(_, column)| column.origin.inherited > 0)
        };
        match operation {
            AlterTableAction::AddColumn { .. } if table.is_partition() => Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                "cannot add column to a partition",
            )),
            AlterTableAction::DropColumn { name, .. } if is_inherited(name) => {
                refuse(format!("cannot drop inherited column \"{}\"", fold(name)))
            }
            AlterTableAction::RenameColumn { old, .. } if is_inherited(old) => {
                refuse(format!("cannot rename inherited column \"{}\"", fold(old)))
            }
            AlterTableAction::RenameConstraint { old, .. } => {
                let name = fold(old);
                let mut checks = table.constraints.iter().filter(|known| is_check(known));
                match checks.any(|known| known.name == name && known.origin.inherited > 0) {
                    true => refuse(format!("cannot rename inherited constraint \"{name}\"")),
                    false => Ok(()),
                }
            }
            AlterTableAction::DropConstraint { name, .. } => {
                let name = fold(name);
                let found = table.constraints.iter().find(|constraint| constraint.name == name);
                match found.is_some_and(|constraint| constraint.origin.inherited > 0) {
                    true => refuse(format!(
                        "cannot drop inherited constraint \"{name}\" of relation \"{}\"",
                        table.name
                    )),
                    false => Ok(()),
                }
            }
            AlterTableAction::AlterColumn { name, change } => match change {
                ColumnChange::SetType { .. } if is_inherited(name) => {
                    refuse(format!("cannot alter inherited column \"{}\"", fold(name)))
                }
                ColumnChange::Identity(IdentityChange::DropExpression { .. }) if is_inherited(name) => {
                    refuse("cannot drop generation expression from inherited column".to_owned())
                }
                ColumnChange::DropNotNull if table.is_partition() => {
                    find_column(table, &fold(name)).map_or(Ok(()), |at| check_not_in_key(table, at))?;
                    let parent = table
                        .family
                        .parents
                        .first()
                        .and_then(|id| self.catalog().relations.get(id));
                    let name = fold(name);
                    let demanded = parent.and_then(|parent| {
                        let column = parent.live_columns().find(|(_, column)| column.name == name);
                        column.map(|(_, column)| column.not_null)
                    });
                    match demanded {
                        Some(true) => refuse(format!("column \"{name}\" is marked NOT NULL in parent table")),
                        _ => Ok(()),
                    }
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    /// Refuses to rename a column, or to change its type, if a descendant also has it from a table that is not changed.
    pub(super) fn check_other_parents(&self, table: &Relation, operation: &AlterTableAction) -> SqlResult<()> {
        let name = match operation {
            AlterTableAction::RenameColumn { old: name, .. }
            | AlterTableAction::AlterColumn {
                name,
                change: ColumnChange::SetType { .. },
            } => fold(name),
            _ => return Ok(()),
        };
        let family = self.catalog().family_of(table.id);
        for child in &family[1..] {
            let child = self.relation_by_id(*child)?;
            let changed_count = child.family.parents.iter().filter(|id| family.contains(id)).count();
            let is_shared = |(_, column): (u16, &Column)| {
                column.name == name && usize::from(column.origin.inherited) > changed_count
            };
            if child.live_columns().any(is_shared) {
                let message = match operation {
                    AlterTableAction::RenameColumn { .. } => format!("cannot rename inherited column \"{name}\""),
                    _ => format!(
                        "cannot alter inherited column \"{name}\" of relation \"{}\"",
                        child.name
                    ),
                };
                return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
            }
        }
        Ok(())
    }

    /// After ALTER TABLE ONLY: the partitions must have the NOT NULL of their parent already.
    pub(super) fn check_partitions_not_null(&self, table: &Relation) -> SqlResult<()> {
        for partition in self.catalog().children_of(table.id) {
            let partition = self.relation_by_id(*partition)?;
            let is_demanded = |name: &str| table.live_columns().any(|(_, own)| own.name == name && own.not_null);
            let mut columns = partition.live_columns();
            if let Some((_, column)) = columns.find(|(_, column)| !column.not_null && is_demanded(&column.name)) {
                let (column, partition) = (&column.name, &partition.name);
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    "constraint must be added to child tables too",
                )
                .detail(format!(
                    "Column \"{column}\" of relation \"{partition}\" is not already NOT NULL."
                ))
                .hint("Do not specify the ONLY keyword."));
            }
        }
        Ok(())
    }

    /// 42611 if two parents of a new table give a column different defaults, and the table does not choose its own.
    pub(super) fn check_inherited_defaults(
        &self,
        table: &Relation,
        parents: &[Arc<Relation>],
        create: &CreateTable,
    ) -> SqlResult<()> {
        let has_own = |name: &str| {
            create.elements.iter().any(|element| {
                matches!(element, TableElement::Column(own)
                    if fold(&own.name) == name && own.options.iter().any(|option| matches!(option, ColumnOption::Default(_))))
            })
        };
        for (_, column) in table.live_columns().filter(|(_, column)| column.origin.inherited > 1) {
            let given = parents.iter().flat_map(|parent| parent.live_columns());
            let given = given.filter(|(_, other)| other.name == column.name && other.identity.is_none());
            let given: Vec<&str> = given.filter_map(|(_, other)| other.default.as_deref()).collect();
            let agree = |pair: &[&str]| self.is_same_expression((table, pair[0]), (table, pair[1]));
            if !given.windows(2).all(agree) && !has_own(&column.name) {
                let what = if column.generated {
                    "generation expressions"
                } else {
                    "default values"
                };
                let message = format!("column \"{}\" inherits conflicting {what}", column.name);
                let error = SqlError::new(SqlState::INVALID_COLUMN_DEFINITION, message);
                return Err(match column.generated {
                    true => error,
                    false => error.hint("To resolve the conflict, specify a default explicitly."),
                });
            }
        }
        Ok(())
    }

    /// 42809 if a child would outlive its parent, or a partition not live as long. `verb` is `create` or `attach`.
    pub(super) fn check_parent_persistence(&self, table: &Relation, parent: &Relation, verb: &str) -> SqlResult<()> {
        let (is_temporary, name) = (self.is_temporary(table), &parent.name);
        if is_temporary == self.is_temporary(parent) {
            return Ok(());
        }
        let message = match (parent.is_partitioned(), is_temporary) {
            (true, true) => format!("cannot {verb} a temporary relation as partition of permanent relation \"{name}\""),
            (true, false) => {
                format!("cannot {verb} a permanent relation as partition of temporary relation \"{name}\"")
            }
            (false, true) => return Ok(()),
            (false, false) => format!("cannot inherit from temporary relation \"{name}\""),
        };
        Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message))
    }
}

/// Refuses to do to a parent only what its children have to follow.
pub(super) fn check_only(table: &Relation, operation: &AlterTableAction) -> SqlResult<()> {
    let is_inherited = |name: &Ident| {
        let name = fold(name);
        let mut checks = table.constraints.iter().filter(|known| is_check(known));
        checks.any(|known| known.name == name && !known.origin.no_inherit)
    };
    let message = match operation {
        AlterTableAction::AddColumn { .. } => "column must be added to child tables too".to_owned(),
        AlterTableAction::AddConstraint {
            constraint: TableConstraint::Check(check),
            ..
        } if !check.no_inherit => "constraint must be added to child tables too".to_owned(),
        AlterTableAction::RenameColumn { old, .. } => {
            format!("inherited column \"{}\" must be renamed in child tables too", fold(old))
        }
        AlterTableAction::RenameConstraint { old, .. } if is_inherited(old) => format!(
            "inherited constraint \"{}\" must be renamed in child tables too",
            fold(old)
        ),
        AlterTableAction::AlterColumn {
            name,
            change: ColumnChange::SetType { .. },
        } => format!(
            "type of inherited column \"{}\" must be changed in child tables too",
            fold(name)
        ),
        AlterTableAction::AlterColumn {
            change: ColumnChange::Identity(IdentityChange::DropExpression { .. }),
            ..
        } => {
            let message = "ALTER TABLE / DROP EXPRESSION must be applied to child tables too";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        _ if !table.is_partitioned() => return Ok(()),
        AlterTableAction::DropColumn { .. } => {
            "cannot drop column from only the partitioned table when partitions exist".to_owned()
        }
        AlterTableAction::DropConstraint { name, .. } if is_inherited(name) => REMOVED_FROM_ONLY.to_owned(),
        AlterTableAction::AlterColumn {
            change: ColumnChange::DropNotNull,
            ..
        } => REMOVED_FROM_ONLY.to_owned(),
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message))
}

/// 42809 for a foreign key that would not cover the rows of a table's partitions.
pub(super) fn check_partitioned_foreign_key(
    table: &Relation,
    operation: &AlterTableAction,
    is_only: bool,
) -> SqlResult<()> {
    let AlterTableAction::AddConstraint {
        constraint: TableConstraint::ForeignKey(key),
        ..
    } = operation
    else {
        return Ok(());
    };
    if !(table.is_partitioned() && is_only) {
        return Ok(());
    }
    let (table, parent) = (&table.name, super::names::parts(&key.table)?.pop().unwrap_or_default());
    let message =
        format!("cannot use ONLY for foreign key on partitioned table \"{table}\" referencing relation \"{parent}\"");
    Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message))
}

/// 42P17 if a child's check cannot stand for the equal one of a parent. `place` names the child.
pub(super) fn check_mergeable(own: &Constraint, is_parent_unproven: bool, place: &str) -> SqlResult<()> {
    let kind = match (own.origin.no_inherit, own.is_unproven && !is_parent_unproven) {
        (true, _) => "non-inherited",
        (_, true) => "NOT VALID",
        (false, false) => return Ok(()),
    };
    let message = format!(
        "constraint \"{}\" conflicts with {kind} constraint on {place}",
        own.name
    );
    Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message))
}

/// 42611 if a child would take the values of an inherited generated column from elsewhere.
pub(super) fn check_merged_generation(inherited: &Column, own: &Column) -> SqlResult<()> {
    if !inherited.generated || own.default.is_none() {
        return Ok(());
    }
    let name = &own.name;
    let message = match (own.generated, own.identity) {
        (true, _) => format!("child column \"{name}\" specifies generation expression"),
        (_, Some(_)) => format!("column \"{name}\" inherits from generated column but specifies identity"),
        (false, None) => format!("column \"{name}\" inherits from generated column but specifies default"),
    };
    Err(SqlError::new(SqlState::INVALID_COLUMN_DEFINITION, message))
}

/// 0A000 if a partition would compute a column that its parent does not.
pub(super) fn check_partition_column(definition: &ColumnDef) -> SqlResult<()> {
    let kind = definition.options.iter().find_map(|option| match option {
        ColumnOption::Identity(..) => Some("identity"),
        ColumnOption::Stored(_) => Some("generated"),
        _ => None,
    });
    kind.map_or(Ok(()), |kind| {
        let message = format!("{kind} columns are not supported on partitions");
        Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message))
    })
}

/// 42P16 for a NO INHERIT check of a partitioned table, where it would apply to no row.
pub(super) fn check_no_inherit(table: &Relation, no_inherit: bool) -> SqlResult<()> {
    if !no_inherit || !table.is_partitioned() {
        return Ok(());
    }
    let message = format!(
        "cannot add NO INHERIT constraint to partitioned table \"{}\"",
        table.name
    );
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message))
}

fn is_check(constraint: &Constraint) -> bool {
    matches!(constraint.kind, ConstraintKind::Check { .. })
}
