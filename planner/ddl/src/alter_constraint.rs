//! The actions of ALTER TABLE on constraints: ADD, ADD … USING INDEX, ALTER, RENAME, VALIDATE and DROP.

use planner_binder::deparse::objects as deparse;

use super::Ddl;
use super::alter_table::find_column;
use super::constraint::{check_no_primary_key, column_positions, deferral_of};
use super::inherit_rules::check_mergeable;
use super::known_paths::closed_by;
use super::names::{fold, ident_position};
use super::partition_keys::constraint_of;
use crate::catalog::{Constraint, ConstraintKind, Deferral, Origin, Relation};
use crate::parse::ddl::{self, KeyUsingIndex, TableConstraint};
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) fn rename_constraint(&self, table: &mut Relation, old: &str, new: &str) -> SqlResult<()> {
        if table.constraints.iter().any(|constraint| constraint.name == new) {
            let message = format!("constraint \"{new}\" for relation \"{}\" already exists", table.name);
            return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
        }
        let constraint = table.constraints.iter_mut().find(|constraint| constraint.name == old);
        let constraint = constraint.ok_or_else(|| missing_constraint(old, &table.name))?;
        new.clone_into(&mut constraint.name);
        let (ConstraintKind::PrimaryKey { index: id }
        | ConstraintKind::Unique { index: id }
        | ConstraintKind::Exclusion { index: id }) = constraint.kind
        else {
            return Ok(());
        };
        for index in table.indexes.iter_mut().filter(|index| index.id == id) {
            self.check_free(table.schema, new, false)?;
            new.clone_into(&mut index.name);
        }
        Ok(())
    }

    pub(super) async fn alter_add_constraint(
        &self,
        table: &mut Relation,
        constraint: &TableConstraint,
        not_valid: bool,
    ) -> SqlResult<()> {
        if let Some(column) = closed_by(constraint) {
            let name = fold(column);
            let at = find_column(table, &name).ok_or_else(|| {
                let message = format!("column \"{name}\" does not exist");
                SqlError::new(SqlState::UNDEFINED_COLUMN, message)
            })?;
            return self.alter_closed(table, at, true).await;
        }
        if self.merge_check(table, constraint, not_valid)? {
            return Ok(());
        }
        let before = table.constraints.len();
        let added = self.add_constraints(table, vec![constraint.clone()]).await;
        added.map_err(|error| match constraint {
            // The columns of a primary key are made NOT NULL first.
            TableConstraint::PrimaryKey(_) => {
                let of = format!("of relation \"{}\"", table.name);
                error.with_message(|message| message.replace("named in key", &of))
            }
            _ => error,
        })?;
        self.check_expressions(table)?;
        if !not_valid {
            return self.validate_added(table, before).await;
        }
        let unproven = table.constraints.iter_mut().skip(before);
        unproven.for_each(|constraint| constraint.is_unproven = true);
        Ok(())
    }

    pub(super) async fn alter_validate(&self, table: &mut Relation, name: &str) -> SqlResult<()> {
        let at = table.constraints.iter().position(|constraint| constraint.name == name);
        let at = at.ok_or_else(|| missing_constraint(name, &table.name))?;
        if matches!(
            table.constraints[at].kind,
            ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. } | ConstraintKind::Exclusion { .. }
        ) {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!(
                    "constraint \"{name}\" of relation \"{}\" is not a foreign key or check constraint",
                    table.name
                ),
            ));
        }
        self.prove(table, at).await
    }

    pub(super) async fn alter_drop_constraint(
        &self,
        table: &mut Relation,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let Some(at) = table.constraints.iter().position(|constraint| constraint.name == name) else {
            if if_exists {
                let message = format!(
                    "constraint \"{name}\" of relation \"{}\" does not exist, skipping",
                    table.name
                );
                self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
                return Ok(());
            }
            return Err(missing_constraint(name, &table.name));
        };
        let constraint = table.constraints.remove(at);
        let (ConstraintKind::PrimaryKey { index }
        | ConstraintKind::Unique { index }
        | ConstraintKind::Exclusion { index }) = constraint.kind
        else {
            return Ok(());
        };
        let name = deparse::quote_ident(name);
        let what = format!("constraint {name} on {}", self.describe_relation(table));
        self.lose_index(table, index, &what, cascade).await
    }

    /// Makes an inherited check the table's own as well, if `constraint` repeats it. Says whether it does.
    fn merge_check(&self, table: &mut Relation, constraint: &TableConstraint, not_valid: bool) -> SqlResult<bool> {
        let TableConstraint::Check(check) = constraint else {
            return Ok(false);
        };
        let name = check.name.as_ref().map(fold);
        let is_it = |own: &Constraint| Some(&own.name) == name.as_ref() && own.origin.is_only_inherited;
        let Some(at) = table
            .constraints
            .iter()
            .position(is_it)
            .filter(|_| !table.is_partition())
        else {
            return Ok(false);
        };
        let text = self.text_over(table, &check.expr);
        if check.no_inherit || !self.is_same_check(table, at, (&*table, text.as_str())) {
            return Ok(false);
        }
        let own = &mut table.constraints[at];
        check_mergeable(own, not_valid, &format!("relation \"{}\"", table.name))?;
        own.origin.is_only_inherited = false;
        let message = format!("merging constraint \"{}\" with inherited definition", own.name);
        self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
        Ok(true)
    }

    /// ALTER CONSTRAINT, which says when a foreign key is checked.
    pub(super) fn alter_deferral(table: &mut Relation, name: &str, deferral: ddl::Deferral) -> SqlResult<()> {
        let found = table.constraints.iter_mut().find(|constraint| constraint.name == name);
        let constraint = found.ok_or_else(|| missing_constraint(name, &table.name))?;
        if !matches!(constraint.kind, ConstraintKind::Foreign { .. }) {
            let message = format!(
                "constraint \"{name}\" of relation \"{}\" is not a foreign key constraint",
                table.name
            );
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
        }
        if constraint.origin.parent.is_some() {
            let message = format!("cannot alter constraint \"{name}\" on relation \"{}\"", table.name);
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .hint("You may alter the constraint it derives from instead."));
        }
        constraint.deferral = deferral_of(deferral);
        Ok(())
    }

    /// ADD PRIMARY KEY USING INDEX and ADD UNIQUE USING INDEX. Rows are stored under their primary key, so the first rewrites the
    /// table.
    pub(super) async fn add_key_using_index(&self, table: &mut Relation, key: &KeyUsingIndex) -> SqlResult<()> {
        let old_name = fold(&key.index);
        let found = self.index_for_key(table, &old_name);
        let at = found.map_err(|error| error.at(ident_position(&key.index)))?;
        if table.is_partitioned() {
            let message = "ALTER TABLE / ADD CONSTRAINT USING INDEX is not supported on partitioned tables";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let name = key.name.as_ref().map_or_else(|| old_name.clone(), fold);
        if name != old_name {
            self.check_free(table.schema, &name, false)?;
            self.free_name(table.schema, &old_name);
            let message =
                format!("ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"{old_name}\" to \"{name}\"");
            self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
        }
        if key.is_primary {
            check_no_primary_key(table)?;
            for column in column_positions(&table.indexes[at]) {
                table.columns[usize::from(column)].not_null = true;
                self.validate_not_null(table, column).await?;
            }
        }
        let name = self.constraint_name(table, Some(name), "", "")?;
        let deferral = deferral_of(key.deferral);
        let index = &mut table.indexes[at];
        index.name.clone_from(&name);
        index.deferrable = deferral != Deferral::Never;
        index.primary = key.is_primary && !index.deferrable;
        let (index, is_row_key) = (index.id, index.primary);
        table.constraints.push(Constraint {
            id: self.allocate_oid().await?,
            name,
            kind: match key.is_primary {
                true => ConstraintKind::PrimaryKey { index },
                false => ConstraintKind::Unique { index },
            },
            deferral,
            is_unproven: false,
            comment: None,
            origin: Origin::default(),
        });
        super::shard_key::follow(table)?;
        if is_row_key {
            self.context.transaction.clear_index(table.id, index)?;
            self.rekey_rows(table).await?;
        }
        Ok(())
    }

    /// Position of an index that is what a key over its columns would have built.
    fn index_for_key(&self, table: &Relation, name: &str) -> SqlResult<usize> {
        let Some(at) = table.indexes.iter().position(|index| index.name == name) else {
            let key = (table.schema, name.to_owned());
            let is_elsewhere = self.catalog().index_names.contains_key(&key) && !self.is_freed(&key);
            return Err(if is_elsewhere {
                let message = format!("index \"{name}\" does not belong to table \"{}\"", table.name);
                SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            } else if self.catalog().names.contains_key(&key) {
                SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not an index"))
            } else {
                SqlError::new(SqlState::UNDEFINED_OBJECT, format!("index \"{name}\" does not exist"))
            });
        };
        let index = &table.indexes[at];
        if constraint_of(table, index.id).is_some() {
            let message = format!("index \"{name}\" is already associated with a constraint");
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        if index.is_building {
            let message = format!("index \"{name}\" is not valid");
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        let message = if !index.unique {
            format!("\"{name}\" is not a unique index")
        } else if column_positions(index).len() < index.keys.len() {
            format!("index \"{name}\" contains expressions")
        } else if index.predicate.is_some() {
            format!("\"{name}\" is a partial index")
        } else if let Some(key) = index.keys.iter().position(|key| key.descending || key.nulls_first) {
            format!(
                "index \"{name}\" column number {} does not have default sorting behavior",
                key + 1
            )
        } else {
            return Ok(at);
        };
        Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
            .detail("Cannot create a primary key or unique constraint using such an index."))
    }
}

fn missing_constraint(name: &str, table: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("constraint \"{name}\" of relation \"{table}\" does not exist"),
    )
}
