//! What ALTER TABLE changed of a parent reaches its children: columns, checks, indexes and foreign keys.
//!
//! The parent before and after is compared, so that it does not matter how an operation came to change what it changed.

use std::sync::Arc;

use sqlparser::ast::Ident;
use txn::Mode;

use super::Ddl;
use super::alter_table::{find_column, in_passes};
use super::column_type::NewType;
use super::inherit::{inherited, is_same_type};
use super::inherit_rules::check_mergeable;
use super::names::fold;
use crate::catalog::{Column, Constraint, ConstraintKind, IndexSource, PartitionKeyPart, Relation};
use crate::modify::deferred::check_unused;
use crate::parse::ddl::{AlterTable, AlterTableAction, ColumnChange, IdentityChange};
use crate::{SqlError, SqlResult, SqlState};
use planner_binder::deparse::objects as deparse;

impl Ddl<'_> {
    /// Refuses to `drop` or `alter` a column that a table is partitioned by.
    pub(super) fn check_not_partitioned_by(&self, table: &Relation, at: u16, verb: &str) -> SqlResult<()> {
        let is_part = |part: &PartitionKeyPart| match &part.source {
            IndexSource::Column(column) => *column == at,
            IndexSource::Expression(text) => self.expression_uses(table, text, at),
        };
        let key = table.family.key.as_ref();
        if !key.is_some_and(|key| key.parts.iter().any(is_part)) {
            return Ok(());
        }
        let (column, table) = (&table.columns[usize::from(at)].name, &table.name);
        Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            format!(
                "cannot {verb} column \"{column}\" because it is part of the partition key of relation \"{table}\""
            ),
        ))
    }

    /// Changes the children of a table that was altered, and theirs. Who inherits from several is `done` with new types once.
    pub(super) async fn propagate(
        &self,
        old: &Arc<Relation>,
        new: &Relation,
        alter: &AlterTable,
        done: &mut Vec<u32>,
    ) -> SqlResult<()> {
        let is_own_matter = |operation: &AlterTableAction| {
            matches!(
                operation,
                AlterTableAction::RenameTo(_) | AlterTableAction::SetSchema(_) | AlterTableAction::OwnerTo(_)
            )
        };
        for child in self.catalog().children_of(old.id).to_vec() {
            // It may be a child of several.
            let Some(before) = self.so_far(child) else { continue };
            // What reaches a child is for its owner to change, too.
            if !alter.actions.iter().all(is_own_matter) {
                self.check_owner(&before)?;
            }
            self.lock_table(&before, Mode::AccessExclusive).await?;
            check_unused(self.context, &before, "ALTER TABLE")?;
            let mut table = Relation::clone(&before);
            self.lose_constraints(&mut table, old, new);
            self.lose_columns(&mut table, old, new, alter).await?;
            if !done.contains(&child) {
                done.push(child);
                let types = inherited_types(&table, new, alter);
                Box::pin(self.alter_types(&mut table, &before, &types)).await?;
            }
            self.change_columns(&mut table, old, new).await?;
            if !alter.only {
                self.repeat_column_changes(&mut table, alter).await?;
            }
            self.add_constraints_of(&mut table, old, new).await?;
            if new.is_partitioned() {
                self.change_indexes(&mut table, old, &Arc::new(new.clone()), alter)
                    .await?;
            }
            self.put_relation(&table)?;
            Box::pin(self.propagate(&before, &table, alter, done)).await?;
        }
        Ok(())
    }

    /// ALTER TABLE ONLY: what the parent has no more is the children's own from here on.
    pub(super) async fn leave_to_children(&self, old: &Arc<Relation>, new: &Relation) -> SqlResult<()> {
        let columns = old.columns.iter().zip(&new.columns);
        let columns: Vec<&Column> = columns
            .filter(|(before, after)| !before.dropped && after.dropped)
            .map(|(before, _)| before)
            .collect();
        let is_left = |constraint: &&Constraint| new.constraints.iter().all(|known| known.id != constraint.id);
        let constraints: Vec<&Constraint> = old.constraints.iter().filter(is_left).collect();
        if columns.is_empty() && constraints.is_empty() {
            return Ok(());
        }
        for child in self.catalog().children_of(old.id).to_vec() {
            let Some(mut table) = self.lock_so_far(child).await? else {
                continue;
            };
            let own = table.columns.iter_mut().filter(|own| !own.dropped);
            let own = own.filter(|own| columns.iter().any(|column| column.name == own.name));
            let origins = own.map(|own| &mut own.origin);
            let own = table.constraints.iter_mut().filter(|own| own.origin.inherited > 0);
            let own = own.filter(|own| constraints.iter().any(|constraint| constraint.name == own.name));
            for origin in origins.chain(own.map(|own| &mut own.origin)) {
                origin.inherited = origin.inherited.saturating_sub(1);
                origin.is_only_inherited = false;
            }
            self.put_relation(&table)?;
        }
        Ok(())
    }

    /// Drops the columns that a parent has no more, unless the child has them of itself or of another.
    async fn lose_columns(
        &self,
        table: &mut Relation,
        old: &Relation,
        new: &Relation,
        alter: &AlterTable,
    ) -> SqlResult<()> {
        let lost = old.columns.iter().zip(&new.columns);
        let mut lost: Vec<&str> = lost
            .filter(|(before, after)| !before.dropped && after.dropped)
            .map(|(before, _)| before.name.as_str())
            .collect();
        // In the order of the statement; what went with them goes with them here.
        let dropped = dropped_columns(alter);
        lost.sort_by_key(|name| {
            dropped
                .iter()
                .position(|(dropped, _)| dropped == name)
                .unwrap_or(usize::MAX)
        });
        for name in lost {
            let Some(at) = find_column(table, name) else {
                continue;
            };
            let origin = &mut table.columns[usize::from(at)].origin;
            origin.inherited = origin.inherited.saturating_sub(1);
            if origin.inherited == 0 && (origin.is_only_inherited || new.is_partitioned()) {
                let named = dropped.iter().find(|(dropped, _)| dropped == name);
                let cascade = named.is_none_or(|(_, cascade)| *cascade);
                self.drop_column(table, at, cascade).await?;
            } else {
                origin.is_only_inherited &= origin.inherited > 0;
            }
        }
        Ok(())
    }

    async fn change_columns(&self, table: &mut Relation, old: &Relation, new: &Relation) -> SqlResult<()> {
        for (before, after) in old.columns.iter().zip(&new.columns) {
            let Some(at) = find_column(table, &before.name).filter(|_| !before.dropped && !after.dropped) else {
                continue;
            };
            if before.name != after.name {
                let (from, to) = (&before.name, &after.name);
                self.alter_rename_column(table, &Ident::with_quote('"', from), &Ident::with_quote('"', to))?;
            }
            let column = &mut table.columns[usize::from(at)];
            // A new primary key does this without naming it.
            if after.not_null && !before.not_null && !column.not_null {
                column.not_null = true;
                self.validate_not_null(table, at).await?;
            }
        }
        for column in new
            .columns
            .iter()
            .skip(old.columns.len())
            .filter(|column| !column.dropped)
        {
            self.add_inherited_column(table, column, new.is_partitioned()).await?;
        }
        Ok(())
    }

    /// Applies the statement's changes of defaults and NOT NULL, which a child needs even if they left the parent as it was.
    async fn repeat_column_changes(&self, table: &mut Relation, alter: &AlterTable) -> SqlResult<()> {
        for action in in_passes(&alter.actions) {
            let AlterTableAction::AlterColumn { name, change } = action else {
                continue;
            };
            let is_repeated = matches!(
                change,
                ColumnChange::SetDefault(_)
                    | ColumnChange::DropDefault
                    | ColumnChange::SetNotNull
                    | ColumnChange::DropNotNull
            );
            let Some(at) = find_column(table, &fold(name)) else {
                continue;
            };
            let column = &table.columns[usize::from(at)];
            let is_done = column.not_null && matches!(change, ColumnChange::SetNotNull);
            let drops_expression = matches!(change, ColumnChange::Identity(IdentityChange::DropExpression { .. }));
            if (is_repeated && !is_done) || (drops_expression && column.generated) {
                Box::pin(self.alter_column(table, name, change)).await?;
            }
        }
        Ok(())
    }

    async fn add_inherited_column(&self, table: &mut Relation, column: &Column, is_partition: bool) -> SqlResult<()> {
        if column.identity.is_some() {
            let message = "cannot recursively add identity column to table that has child tables";
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
        }
        if let Some(at) = find_column(table, &column.name) {
            let known = &mut table.columns[usize::from(at)];
            if !is_same_type(known, column) {
                return Err(SqlError::new(
                    SqlState::DATATYPE_MISMATCH,
                    format!(
                        "child table \"{}\" has different type for column \"{}\"",
                        table.name, column.name
                    ),
                ));
            }
            known.origin.inherited += 1;
            let message = format!(
                "merging definition of column \"{}\" for child \"{}\"",
                column.name, table.name
            );
            self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
            return Ok(());
        }
        if self.catalog().default_of(column).is_some() {
            self.check_row_type_unused(table)?;
        }
        let at = table.columns.len() as u16;
        table.columns.push(inherited(column, is_partition));
        let is_stable = self.fill_missing(table, at)?;
        if !is_stable {
            self.rewrite_column(table, at).await?;
        }
        if column.not_null && table.columns[usize::from(at)].missing.is_none() {
            self.validate_not_null(table, at).await?;
        }
        self.validate_domain(table, at).await
    }

    /// Drops the constraints that a parent has no more, and renames those that have another name there.
    fn lose_constraints(&self, table: &mut Relation, old: &Relation, new: &Relation) {
        for before in &old.constraints {
            let after = new.constraints.iter().find(|known| known.id == before.id);
            let is_check = matches!(before.kind, ConstraintKind::Check { .. });
            let is_own = |own: &Constraint| match is_check {
                true => own.name == before.name && own.origin.inherited > 0,
                false => own.origin.parent == Some(before.id),
            };
            let Some(at) = table.constraints.iter().position(is_own) else {
                continue;
            };
            match after {
                Some(after) => {
                    // A renamed check is renamed everywhere; other constraints of partitions have names of their own.
                    if is_check {
                        table.constraints[at].name.clone_from(&after.name);
                    } else if before.deferral != after.deferral {
                        table.constraints[at].deferral = after.deferral;
                    }
                }
                None => {
                    let own = &mut table.constraints[at].origin;
                    own.inherited = own.inherited.saturating_sub(1);
                    if own.inherited == 0 && (own.is_only_inherited || (new.is_partitioned() && !is_check)) {
                        table.constraints.remove(at);
                    } else {
                        own.is_only_inherited &= own.inherited > 0;
                        own.parent = None;
                    }
                }
            }
        }
    }

    /// Adds the constraints that a parent has got.
    async fn add_constraints_of(&self, table: &mut Relation, old: &Relation, new: &Relation) -> SqlResult<()> {
        let is_new = |constraint: &&Constraint| old.constraints.iter().all(|known| known.id != constraint.id);
        for constraint in new.constraints.iter().filter(is_new) {
            match &constraint.kind {
                ConstraintKind::Check { expression } if !constraint.origin.no_inherit => {
                    let known = table.constraints.iter().position(|known| known.name == constraint.name);
                    if let Some(at) = known {
                        if !self.is_same_check(table, at, (new, expression)) {
                            return Err(SqlError::new(
                                SqlState::DUPLICATE_OBJECT,
                                format!(
                                    "constraint \"{}\" for relation \"{}\" already exists",
                                    constraint.name, table.name
                                ),
                            ));
                        }
                        let place = format!("relation \"{}\"", table.name);
                        check_mergeable(&table.constraints[at], constraint.is_unproven, &place)?;
                        let origin = &mut table.constraints[at].origin;
                        origin.inherited += 1;
                        origin.is_only_inherited |= new.is_partitioned();
                        let message = format!("merging constraint \"{}\" with inherited definition", constraint.name);
                        self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
                        continue;
                    }
                    table.constraints.push(constraint.inherited(self.allocate_oid().await?));
                    if !constraint.is_unproven {
                        self.validate_constraint(table, table.constraints.len() - 1).await?;
                    }
                }
                ConstraintKind::Foreign { .. } if new.is_partitioned() => {
                    let added = self.inherit_foreign_key(table, new, constraint).await?;
                    if let Some(at) = added.filter(|_| !constraint.is_unproven) {
                        self.validate_constraint(table, at).await?;
                    }
                }
                // These are their indexes'.
                ConstraintKind::PrimaryKey { .. }
                | ConstraintKind::Unique { .. }
                | ConstraintKind::Exclusion { .. } => {}
                ConstraintKind::Check { .. } | ConstraintKind::Foreign { .. } => {}
            }
        }
        Ok(())
    }

    async fn change_indexes(
        &self,
        table: &mut Relation,
        old: &Relation,
        new: &Arc<Relation>,
        alter: &AlterTable,
    ) -> SqlResult<()> {
        let has = |relation: &Relation, id: u32| relation.indexes.iter().any(|index| index.id == id);
        for before in old.indexes.iter().filter(|index| !has(new, index.id)) {
            self.drop_index_of(table, before.id, is_cascade(alter)).await?;
        }
        // With ONLY, ALTER INDEX attaches the partitions' indexes later.
        for index in new.indexes.iter().filter(|index| !alter.only && !has(old, index.id)) {
            self.extend_index(table, new, index).await?;
        }
        Ok(())
    }

    /// Drops the index of a partition that belongs to an index of its parent.
    async fn drop_index_of(&self, table: &mut Relation, parent: u32, cascade: bool) -> SqlResult<()> {
        let Some(own) = table.indexes.iter().find(|index| index.origin.parent == Some(parent)) else {
            return Ok(());
        };
        let (id, what) = (own.id, format!("index {}", deparse::quote_ident(&own.name)));
        table.constraints.retain(|constraint| {
            !matches!(constraint.kind,
                ConstraintKind::PrimaryKey { index } | ConstraintKind::Unique { index } | ConstraintKind::Exclusion { index } if index == id)
        });
        self.lose_index(table, id, &what, cascade).await
    }

    /// Drops the indexes of a table's partitions that belong to an index of it.
    pub(super) async fn drop_partition_indexes(&self, table: &Relation, index: u32, cascade: bool) -> SqlResult<()> {
        for child in self.catalog().children_of(table.id).to_vec() {
            let Some(before) = self.so_far(child) else { continue };
            let Some(own) = before.indexes.iter().find(|own| own.origin.parent == Some(index)) else {
                continue;
            };
            self.lock_table(&before, Mode::AccessExclusive).await?;
            let mut changed = Relation::clone(&before);
            self.drop_index_of(&mut changed, index, cascade).await?;
            self.put_relation(&changed)?;
            Box::pin(self.drop_partition_indexes(&before, own.id, cascade)).await?;
        }
        Ok(())
    }
}

/// Whether a statement drops anything with CASCADE.
fn is_cascade(alter: &AlterTable) -> bool {
    alter.actions.iter().any(|operation| match operation {
        AlterTableAction::DropColumn { cascade, .. } | AlterTableAction::DropConstraint { cascade, .. } => *cascade,
        _ => false,
    })
}

/// The columns that a statement drops by name, and whether CASCADE.
fn dropped_columns(alter: &AlterTable) -> Vec<(String, bool)> {
    let named = alter.actions.iter().filter_map(|operation| match operation {
        AlterTableAction::DropColumn { name, cascade, .. } => Some((fold(name), *cascade)),
        _ => None,
    });
    named.collect()
}

/// What the ALTER COLUMN TYPE of a parent, which has the new types already, makes of a child's columns.
fn inherited_types(table: &Relation, parent: &Relation, alter: &AlterTable) -> Vec<NewType> {
    let of_operation = |operation: &AlterTableAction| {
        let AlterTableAction::AlterColumn {
            name,
            change: ColumnChange::SetType { using, .. },
        } = operation
        else {
            return None;
        };
        let name = fold(name);
        let column = &parent.columns[usize::from(find_column(parent, &name)?)];
        Some(NewType {
            at: find_column(table, &name)?,
            ty: column.ty,
            domain: column.domain,
            using: using.as_ref().map(ToString::to_string),
        })
    };
    alter.actions.iter().filter_map(of_operation).collect()
}
