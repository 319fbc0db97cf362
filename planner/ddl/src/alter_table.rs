//! ALTER TABLE, and the forms of ALTER VIEW, MATERIALIZED VIEW and SEQUENCE that share its actions.

use sqlparser::ast::Ident;
use storage::Datum;
use txn::Mode;

use super::Ddl;

use super::create_table::check_not_system_column;
use super::inherit_rules::{check_only, check_partitioned_foreign_key};
use super::known_paths::{closed_by, forget_column};
use super::names::fold;
use super::storage_parameters::{self, Holder};
use crate::bind::Renaming;
use crate::catalog::registry::Object;
use crate::catalog::{Column, Constraint, ConstraintKind, Index, Relation, RelationKind, acl};
use crate::modify::deferred::check_unused;
use crate::parse::ddl::{
    AlterTable, AlterTableAction, ColumnChange, ColumnDef, IdentityChange, RelationClass, TableConstraint,
};
use crate::{SqlError, SqlResult, SqlState, stored};

impl Ddl<'_> {
    pub(super) async fn alter_table(&self, alter: &AlterTable) -> SqlResult<()> {
        if let ([AlterTableAction::RenameTo(name)], RelationClass::Table) = (alter.actions.as_slice(), alter.class)
            && self.find(&alter.name).is_err()
            && let Ok((table, index)) = self.find_index(&alter.name)
        {
            return self.rename_index(table, index, &fold(name));
        }
        let found = match self.find(&alter.name) {
            Ok(found) => found.clone(),
            Err(error)
                if alter.if_exists
                    && matches!(error.code(), SqlState::UNDEFINED_TABLE | SqlState::INVALID_SCHEMA_NAME) =>
            {
                let name = self.split(&alter.name)?.1;
                self.notice(
                    SqlState::SUCCESSFUL_COMPLETION,
                    format!("relation \"{name}\" does not exist, skipping"),
                );
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        if let [AlterTableAction::Hierarchy(change)] = alter.actions.as_slice() {
            return self.change_hierarchy(&alter.name, change).await;
        }
        self.check_owner(&found)?;
        check_class(&found, alter.class)?;
        alter.actions.iter().try_for_each(|action| check_kind(&found, action))?;
        let mode = lock_for(&found, &alter.actions);
        if matches!(found.kind, RelationKind::Table | RelationKind::View) {
            self.lock_table(&found, mode).await?;
        }
        if found.kind == RelationKind::Table {
            check_unused(self.context, &found, "ALTER TABLE")?;
        }
        for operation in &alter.actions {
            check_partitioned_foreign_key(&found, operation, alter.only)?;
            match alter.only && !self.catalog().children_of(found.id).is_empty() {
                true => check_only(&found, operation)?,
                false => self.check_other_parents(&found, operation)?,
            }
        }
        let mut table = Relation::clone(&found);
        let operations = in_passes(&alter.actions);
        let first = operations.partition_point(|operation| pass(operation) < Pass::Type);
        let last = operations.partition_point(|operation| pass(operation) <= Pass::Type);
        self.alter_each(&mut table, &operations[..first]).await?;
        let types = self.new_types(&table, &operations[first..last])?;
        Box::pin(self.alter_types(&mut table, &found, &types)).await?;
        self.alter_each(&mut table, &operations[last..]).await?;
        if mode != Mode::AccessExclusive
            && !alter
                .actions
                .iter()
                .any(|action| matches!(action, AlterTableAction::SetTriggers(..)))
        {
            // Rows were looked at, nothing else was changed.
            if found.constraints.iter().any(|constraint| constraint.is_unproven) {
                self.put_remark(&table)?;
            }
            return Ok(());
        }
        self.check_partition_keys(&table)?;
        self.put_relation(&table)?;
        if alter.only && table.is_partitioned() {
            self.check_partitions_not_null(&table)?;
        }
        // Partitions lose their keys with their parent's, also under ONLY.
        match alter.only && !table.is_partitioned() {
            true => self.leave_to_children(&found, &table).await?,
            false
                if alter
                    .actions
                    .iter()
                    .all(|action| matches!(action, AlterTableAction::SetTriggers(..))) => {}
            false => self.propagate(&found, &table, alter, &mut Vec::new()).await?,
        }
        alter
            .actions
            .iter()
            .try_for_each(|action| self.rename_in_policies(&table, action))
    }

    async fn alter_each(&self, table: &mut Relation, operations: &[&AlterTableAction]) -> SqlResult<()> {
        for operation in operations {
            self.check_inherited(table, operation)?;
            self.alter_one(table, operation).await?;
        }
        Ok(())
    }

    async fn alter_one(&self, table: &mut Relation, action: &AlterTableAction) -> SqlResult<()> {
        match action {
            AlterTableAction::AddColumn { column, if_not_exists } => {
                let name = fold(&column.name);
                if find_column(table, &name).is_none() {
                    return self.alter_add_column(table, column).await;
                }
                let message = format!("column \"{name}\" of relation \"{}\" already exists", table.name);
                if !if_not_exists {
                    return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message));
                }
                self.notice(SqlState::DUPLICATE_COLUMN, format!("{message}, skipping"));
                Ok(())
            }
            AlterTableAction::DropColumn {
                name,
                if_exists,
                cascade,
            } => self.alter_drop_column(table, name, *if_exists, *cascade).await,
            AlterTableAction::AlterColumn { name, change } => self.alter_column(table, name, change).await,
            AlterTableAction::RenameColumn { old, new } => {
                self.alter_rename_column(table, old, new)?;
                self.rename_in_views(&Renaming::Column {
                    of: &self.catalog().family_of(table.id),
                    old: &fold(old),
                    new: &fold(new),
                })
            }
            AlterTableAction::AddConstraint { constraint, not_valid } => {
                self.alter_add_constraint(table, constraint, *not_valid).await
            }
            AlterTableAction::AddKeyUsingIndex(key) => self.add_key_using_index(table, key).await,
            AlterTableAction::AlterConstraint { name, deferral } => Self::alter_deferral(table, &fold(name), *deferral),
            AlterTableAction::DropConstraint {
                name,
                if_exists,
                cascade,
            } => {
                self.alter_drop_constraint(table, &fold(name), *if_exists, *cascade)
                    .await
            }
            AlterTableAction::RenameConstraint { old, new } => self.rename_constraint(table, &fold(old), &fold(new)),
            AlterTableAction::ValidateConstraint(name) => self.alter_validate(table, &fold(name)).await,
            AlterTableAction::RenameTo(name) => self.rename_relation(table, fold(name)),
            AlterTableAction::SetSchema(schema) => self.move_to_schema(table, &fold(schema)),
            AlterTableAction::OwnerTo(role) => self.alter_owner(table, self.new_owner_of(role)?),
            AlterTableAction::SetParameters(options) if table.kind == RelationKind::View => {
                self.alter_view_options(table, options, true)
            }
            AlterTableAction::ResetParameters(options) if table.kind == RelationKind::View => {
                self.alter_view_options(table, options, false)
            }
            AlterTableAction::SetParameters(parameters) => {
                let holder = holder_of(table, "SET")?;
                let (shard_key, parameters) = super::shard_key::take(parameters)?;
                storage_parameters::check(holder, &super::granularity::set(table, &parameters)?)?;
                match shard_key {
                    Some(text) => self.alter_shard_key(table, Some(&text)).await,
                    None => Ok(()),
                }
            }
            AlterTableAction::ResetParameters(parameters) => {
                holder_of(table, "RESET")?;
                super::granularity::reset(table, parameters);
                storage_parameters::check_reset(parameters)?;
                match parameters.iter().any(super::shard_key::is_option) {
                    true => self.alter_shard_key(table, None).await,
                    false => Ok(()),
                }
            }
            AlterTableAction::ClusterOn(index) => check_cluster_index(table, &fold(index)),
            AlterTableAction::SetWithout => Ok(()),
            AlterTableAction::ReplicaIdentity(identity) => super::replica_identity::set(table, identity),
            AlterTableAction::SetTriggers(choice, mode) => {
                let only = matches!(self.command, super::Command::AlterTable(alter) if alter.only);
                self.set_triggers(table, (choice, *mode), only).await
            }
            AlterTableAction::EnableRowSecurity(is_on) => {
                table.row_security.is_enabled = *is_on;
                Ok(())
            }
            AlterTableAction::ForceRowSecurity(is_on) => {
                table.row_security.is_forced = *is_on;
                Ok(())
            }
            AlterTableAction::Hierarchy(_) => Err(SqlError::unsupported(
                "INHERIT or NO INHERIT together with other actions",
            )),
            AlterTableAction::Unsupported(action) => Err(SqlError::unsupported(format!("ALTER TABLE {action}"))),
        }
    }

    fn rename_relation(&self, table: &mut Relation, name: String) -> SqlResult<()> {
        self.check_in_schema(table.schema)?;
        self.check_free(table.schema, &name, false)?;
        table.name = name;
        let schema = self.catalog().schemas.get(&table.schema);
        self.rename_in_views(&Renaming::Relation {
            id: table.id,
            schema: schema.map_or("", |schema| &schema.name),
            name: &table.name,
        })
    }

    fn alter_owner(&self, table: &mut Relation, owner: u32) -> SqlResult<()> {
        if owner != table.owner {
            self.check_unlinked(table)?;
        }
        self.check_taker((table.owner, owner), table.schema)?;
        for sequence in self.owned_sequences(table.id, None) {
            let mut sequence = Relation::clone(&sequence);
            acl::give(&mut sequence.owner, sequence.acl.as_mut(), owner);
            self.put_relation(&sequence)?;
        }
        let old = table.owner;
        acl::give(&mut table.owner, table.acl.as_mut(), owner);
        super::column_grant::give_columns(table, old);
        Ok(())
    }

    async fn alter_add_column(&self, table: &mut Relation, definition: &ColumnDef) -> SqlResult<()> {
        let constraints = table.constraints.len();
        let attribute = table.columns.len() as u16;
        let mut pending = Vec::new();
        self.add_column(table, definition, &mut pending).await?;
        if self
            .catalog()
            .default_of(&table.columns[usize::from(attribute)])
            .is_some()
        {
            self.check_row_type_unused(table)?;
        }
        self.resolve_generated(table, usize::from(attribute))?;
        let is_stable = self.fill_missing(table, attribute)?;
        self.learn_missing(table, attribute);
        self.add_constraints(table, pending).await?;
        self.check_expressions(table)?;
        if !is_stable {
            self.rewrite_column(table, attribute).await?;
        }
        self.validate_domain(table, attribute).await?;
        let column = &table.columns[attribute as usize];
        if column.not_null && column.missing.is_none() {
            self.validate_not_null(table, attribute).await?;
        }
        self.validate_added(table, constraints).await
    }

    pub(super) async fn alter_drop_column(
        &self,
        table: &mut Relation,
        name: &Ident,
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let folded = fold(name);
        let Some(at) = find_column(table, &folded) else {
            let message = format!("column \"{folded}\" of relation \"{}\" does not exist", table.name);
            if if_exists {
                self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                return Ok(());
            }
            return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message));
        };
        self.drop_column(table, at, cascade).await
    }

    /// Drops a column, unless it is gone already, and what is made of it.
    pub(super) async fn drop_column(&self, table: &mut Relation, at: u16, cascade: bool) -> SqlResult<()> {
        if table.columns[usize::from(at)].dropped {
            return Ok(());
        }
        self.check_not_partitioned_by(table, at, "drop")?;
        let what = self.describe_column(table, at);
        // What refers to others by it goes without a word.
        table.constraints.retain(|constraint| {
            !matches!(&constraint.kind,
                ConstraintKind::Foreign { columns, .. } if columns.contains(&at))
        });
        self.lose_column(table, at, &what, cascade).await?;
        for sequence in self.owned_sequences(table.id, Some(at)) {
            self.remove(Object::Relation(Box::new(Relation::clone(&sequence))))?;
        }
        let is_gone = |index: &&Index| index.include.contains(&at) || self.reads_column(table, index, at);
        let gone: Vec<u32> = table.indexes.iter().filter(is_gone).map(|index| index.id).collect();
        let lost: Vec<u32> = table
            .constraints
            .iter()
            .filter(|constraint| match &constraint.kind {
                ConstraintKind::PrimaryKey { index }
                | ConstraintKind::Unique { index }
                | ConstraintKind::Exclusion { index } => gone.contains(index),
                ConstraintKind::Check { expression } => self.expression_uses(table, expression, at),
                ConstraintKind::Foreign { .. } => false,
            })
            .map(|constraint| constraint.id)
            .collect();
        table.constraints.retain(|constraint| !lost.contains(&constraint.id));
        for index in gone {
            self.lose_index(table, index, &what, cascade).await?;
        }
        if table.shard_key.contains(&at) {
            table.shard_key.clear();
        }
        forget_column(&self.context.transaction, table, at);
        let column = &mut table.columns[at as usize];
        *column = Column {
            dropped: true,
            ..Column::new(format!("........pg.dropped.{}........", at + 1), column.ty)
        };
        Ok(())
    }

    /// SET SCHEMA: the relation, its indexes and the sequences it owns.
    fn move_to_schema(&self, table: &mut Relation, name: &str) -> SqlResult<()> {
        let session = &*self.context.session;
        let missing = || {
            SqlError::new(
                SqlState::INVALID_SCHEMA_NAME,
                format!("schema \"{name}\" does not exist"),
            )
        };
        let target = self.catalog().schema_of(session, name).ok_or_else(missing)?;
        if target.id == table.schema {
            return Ok(());
        }
        let is_temporary = self
            .catalog()
            .schemas
            .get(&table.schema)
            .is_some_and(crate::catalog::Schema::is_temporary);
        if is_temporary || target.is_temporary() {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot move objects into or out of temporary schemas",
            ));
        }
        if target.database == 0 {
            return Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for schema {name}"),
            ));
        }
        self.check_in_schema(target.id)?;
        let mut names = table.indexes.iter().map(|index| &index.name).chain([&table.name]);
        if let Some(taken) = names.find(|taken| self.is_taken(target.id, taken)) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_TABLE,
                format!("relation \"{taken}\" already exists in schema \"{name}\""),
            ));
        }
        for sequence in self.owned_sequences(table.id, None) {
            self.put_relation(&Relation {
                schema: target.id,
                ..Relation::clone(&sequence)
            })?;
        }
        table.schema = target.id;
        self.rename_in_views(&Renaming::Relation {
            id: table.id,
            schema: &target.name,
            name: &table.name,
        })
    }

    pub(super) fn alter_rename_column(&self, table: &mut Relation, old: &Ident, new: &Ident) -> SqlResult<()> {
        let (old_name, new_name) = (fold(old), fold(new));
        let at = find_column(table, &old_name).ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{old_name}\" does not exist"),
            )
        })?;
        if find_column(table, &new_name).is_some() {
            return Err(SqlError::new(
                SqlState::DUPLICATE_COLUMN,
                format!("column \"{new_name}\" of relation \"{}\" already exists", table.name),
            ));
        }
        if table.kind == RelationKind::Table {
            check_not_system_column(&new_name)?;
        }
        for text in table.row_texts_mut() {
            *text = stored::rename_column(text, &old_name, &new_name)?;
        }
        table.columns[at as usize].name = new_name;
        Ok(())
    }
}

/// 42809 if the statement names another kind of relation.
fn check_class(relation: &Relation, class: RelationClass) -> SqlResult<()> {
    let word = match class {
        RelationClass::Table => return Ok(()),
        RelationClass::View => "view",
        RelationClass::MaterializedView => "materialized view",
        RelationClass::Sequence => "sequence",
    };
    if relation.word() == word {
        return Ok(());
    }
    let message = format!("\"{}\" is not a {word}", relation.name);
    Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message))
}

/// 42809 for an action on columns or constraints of a relation that is no table.
fn check_kind(relation: &Relation, action: &AlterTableAction) -> SqlResult<()> {
    let name = match action {
        AlterTableAction::AddColumn { .. } => "ADD COLUMN",
        AlterTableAction::DropColumn { .. } => "DROP COLUMN",
        AlterTableAction::AddConstraint { .. } | AlterTableAction::AddKeyUsingIndex(_) => "ADD CONSTRAINT",
        AlterTableAction::AlterConstraint { .. } => "ALTER CONSTRAINT",
        AlterTableAction::DropConstraint { .. } => "DROP CONSTRAINT",
        AlterTableAction::ValidateConstraint(_) => "VALIDATE CONSTRAINT",
        AlterTableAction::SetTriggers(..) => "ENABLE/DISABLE TRIGGER",
        AlterTableAction::ReplicaIdentity(_) => "REPLICA IDENTITY",
        AlterTableAction::EnableRowSecurity(_) | AlterTableAction::ForceRowSecurity(_) => "ENABLE ROW SECURITY",
        AlterTableAction::AlterColumn { change, .. } => match change {
            ColumnChange::SetType { .. } => "ALTER COLUMN ... SET DATA TYPE",
            ColumnChange::SetNotNull => "ALTER COLUMN ... SET NOT NULL",
            ColumnChange::DropNotNull => "ALTER COLUMN ... DROP NOT NULL",
            ColumnChange::SetDefault(_) | ColumnChange::DropDefault if relation.kind != RelationKind::View => {
                "ALTER COLUMN ... SET DEFAULT"
            }
            _ => return Ok(()),
        },
        _ => return Ok(()),
    };
    // A dump closes the columns of a materialized view by this constraint too.
    let closes =
        matches!(action, AlterTableAction::AddConstraint { constraint, .. } if closed_by(constraint).is_some());
    if relation.kind == RelationKind::Table && (closes || !relation.is_materialized()) {
        return Ok(());
    }
    let error = |message: String| SqlError::new(SqlState::WRONG_OBJECT_TYPE, message);
    Err(match relation.kind == RelationKind::Composite {
        true => error(format!("\"{}\" is a composite type", relation.name)).hint("Use ALTER TYPE instead."),
        false => error(format!(
            "ALTER action {name} cannot be performed on relation \"{}\"",
            relation.name
        ))
        .detail(format!("This operation is not supported for {}s.", relation.word())),
    })
}

/// The storage parameters that a relation has for `SET (…)` or `RESET (…)`.
fn holder_of(relation: &Relation, action: &str) -> SqlResult<Holder> {
    let kinds = match relation.kind {
        RelationKind::Table | RelationKind::System => return Ok(Holder::table(relation.is_partitioned())),
        RelationKind::View => "views",
        RelationKind::Sequence => "sequences",
        RelationKind::Composite => "composite types",
    };
    let message = format!(
        "ALTER action {action} cannot be performed on relation \"{}\"",
        relation.name
    );
    Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
        .detail(format!("This operation is not supported for {kinds}.")))
}

/// CLUSTER ON only picks the index for a later CLUSTER, which is not supported: the choice is checked and not stored.
fn check_cluster_index(table: &Relation, name: &str) -> SqlResult<()> {
    if table.indexes.iter().any(|index| index.name == name) {
        return Ok(());
    }
    let message = format!("index \"{name}\" for table \"{}\" does not exist", table.name);
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message))
}

/// The lock on a table that operations need. Who changes its definition needs the table alone, also to add a foreign key, where
/// PostgreSQL lets readers go on: whoever waits for ACCESS EXCLUSIVE is planned anew afterwards (PROTOCOL.md C8).
fn lock_for(table: &Relation, operations: &[AlterTableAction]) -> Mode {
    let mut mode = Mode::ShareUpdateExclusive;
    for operation in operations {
        let name = match operation {
            AlterTableAction::ValidateConstraint(name) => fold(name),
            AlterTableAction::SetTriggers(..) => {
                mode = Mode::ShareRowExclusive;
                continue;
            }
            AlterTableAction::SetParameters(parameters) | AlterTableAction::ResetParameters(parameters)
                if table.kind == RelationKind::View
                    || parameters
                        .iter()
                        .any(|one| super::granularity::is_option(one) || super::shard_key::is_option(one)) =>
            {
                return Mode::AccessExclusive;
            }
            AlterTableAction::SetParameters(_)
            | AlterTableAction::ResetParameters(_)
            | AlterTableAction::ClusterOn(_)
            | AlterTableAction::SetWithout => continue,
            _ => return Mode::AccessExclusive,
        };
        let is_foreign = |constraint: &Constraint| {
            constraint.name == name && matches!(constraint.kind, ConstraintKind::Foreign { .. })
        };
        if table.constraints.iter().any(is_foreign) {
            // Otherwise a row that was read could go, and its parent after it, before the parent is looked for.
            mode = Mode::ShareRowExclusive;
        }
    }
    mode
}

/// When an operation of an ALTER TABLE has its turn. As in PostgreSQL that is no matter of where it stands: what goes makes room
/// for what comes, and constraints find all columns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Pass {
    Drop,
    Type,
    Column,
    NotNull,
    Key,
    Constraint,
    Other,
}

/// The operations of a statement in the order in which they are applied.
pub(super) fn in_passes(operations: &[AlterTableAction]) -> Vec<&AlterTableAction> {
    let mut operations: Vec<&AlterTableAction> = operations.iter().collect();
    operations.sort_by_key(|operation| pass(operation));
    operations
}

fn pass(operation: &AlterTableAction) -> Pass {
    match operation {
        AlterTableAction::DropColumn { .. } | AlterTableAction::DropConstraint { .. } => Pass::Drop,
        AlterTableAction::AddColumn { .. } => Pass::Column,
        AlterTableAction::AddKeyUsingIndex(_) => Pass::Key,
        AlterTableAction::AddConstraint { constraint, .. } => match constraint {
            TableConstraint::PrimaryKey(_) | TableConstraint::Unique(_) | TableConstraint::Exclusion(_) => Pass::Key,
            _ => Pass::Constraint,
        },
        AlterTableAction::AlterColumn { change, .. } => match change {
            ColumnChange::DropNotNull
            | ColumnChange::DropDefault
            | ColumnChange::Identity(IdentityChange::DropIdentity { .. } | IdentityChange::DropExpression { .. }) => {
                Pass::Drop
            }
            ColumnChange::SetType { .. } => Pass::Type,
            ColumnChange::SetNotNull => Pass::NotNull,
            ColumnChange::SetDefault(_)
            | ColumnChange::AddIdentity(..)
            | ColumnChange::SetStatistics(_)
            | ColumnChange::SetStorage(_)
            | ColumnChange::SetCompression(_)
            | ColumnChange::SetOptions(_)
            | ColumnChange::ResetOptions(_) => Pass::Constraint,
            ColumnChange::Identity(IdentityChange::Set { .. }) => Pass::Other,
        },
        _ => Pass::Other,
    }
}

/// Refuses to let a column be NULL that is in the primary key.
pub(super) fn check_not_in_key(table: &Relation, at: u16) -> SqlResult<()> {
    let mut keys = table.indexes.iter().filter(|index| table.is_primary(index));
    if keys.any(|key| key.uses_column(at)) {
        let column = &table.columns[usize::from(at)].name;
        return Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("column \"{column}\" is in a primary key"),
        ));
    }
    Ok(())
}

/// Position of a live column, or 42703.
pub(super) fn column_at(table: &Relation, name: &Ident) -> SqlResult<u16> {
    let name = fold(name);
    find_column(table, &name).ok_or_else(|| {
        SqlError::new(
            SqlState::UNDEFINED_COLUMN,
            format!("column \"{name}\" of relation \"{}\" does not exist", table.name),
        )
    })
}

/// Position of a live column.
pub(super) fn find_column(table: &Relation, name: &str) -> Option<u16> {
    table
        .live_columns()
        .find(|(_, column)| column.name == name)
        .map(|(position, _)| position)
}

/// A row's value at a position; a row written before the column was added is shorter.
pub(super) fn value_at(row: &[Datum], at: u16) -> Datum {
    row.get(at as usize).cloned().unwrap_or(Datum::Null)
}
