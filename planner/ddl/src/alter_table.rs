//! ALTER TABLE (and VIEW, SEQUENCE, INDEX RENAME, which share its syntax).

use sqlparser::ast::{
    AlterColumnOperation, AlterTable, AlterTableOperation, Ident, RenameTableNameKind, TableConstraint,
};
use storage::Datum;
use txn::Mode;

use super::Ddl;
use super::create_table::from_table_constraint;
use super::identity::refuse_default;
use super::known_paths::{closed_by, forget_column};
use super::names::fold;
use super::propagate::check_only;
use crate::bind::Renaming;
use crate::catalog::registry::Object;
use crate::catalog::{Column, Constraint, ConstraintKind, Index, Relation, RelationKind, acl};
use crate::modify::deferred::check_unused;
use crate::parse::identity::Change;
use crate::parse::{self, alter};
use crate::statement::Tag;
use crate::{SqlError, SqlResult, SqlState, stored};
use planner_binder::deparse::objects as deparse;

impl Ddl<'_> {
    pub(super) async fn alter_table(&self, alter: &AlterTable) -> SqlResult<Tag> {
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
                return Ok(Tag::Text("ALTER TABLE"));
            }
            Err(error) => return Err(error),
        };
        self.check_owner(&found)?;
        let mode = lock_for(&found, &alter.operations);
        if matches!(found.kind, RelationKind::Table | RelationKind::View) {
            self.lock_table(&found, mode).await?;
        }
        if found.kind == RelationKind::Table {
            check_unused(&*self.context.session, &found, "ALTER TABLE")?;
        }
        let is_alone = alter.only && !found.is_partitioned();
        if is_alone && !self.catalog().children_of(found.id).is_empty() {
            let mut operations = alter.operations.iter();
            operations.try_for_each(|operation| check_only(&found, operation))?;
        }
        let mut table = Relation::clone(&found);
        let mut operations: Vec<&AlterTableOperation> = alter.operations.iter().collect();
        operations.sort_by_key(|operation| pass(operation));
        let first = operations.partition_point(|operation| pass(operation) < Pass::Type);
        let last = operations.partition_point(|operation| pass(operation) <= Pass::Type);
        self.alter_each(&mut table, &operations[..first]).await?;
        let types = self.new_types(&table, &operations[first..last])?;
        Box::pin(self.alter_types(&mut table, &found, &types)).await?;
        self.alter_each(&mut table, &operations[last..]).await?;
        if mode != Mode::AccessExclusive {
            // Rows were looked at, nothing else was changed.
            if found.constraints.iter().any(|constraint| constraint.is_unproven) {
                self.put_remark(&table)?;
            }
            return Ok(Tag::Text("ALTER TABLE"));
        }
        self.check_partition_keys(&table)?;
        self.put_relation(&table)?;
        match is_alone {
            true => self.leave_to_children(&found, &table).await?,
            false => self.propagate(&found, &table, alter, &mut Vec::new()).await?,
        }
        Ok(Tag::Text(match found.kind {
            RelationKind::View => "ALTER VIEW",
            RelationKind::Sequence => "ALTER SEQUENCE",
            RelationKind::Table | RelationKind::System | RelationKind::Composite => "ALTER TABLE",
        }))
    }

    async fn alter_each(&self, table: &mut Relation, operations: &[&AlterTableOperation]) -> SqlResult<()> {
        for operation in operations {
            self.check_inherited(table, operation)?;
            self.alter_one(table, operation).await?;
        }
        Ok(())
    }

    async fn alter_one(&self, table: &mut Relation, operation: &AlterTableOperation) -> SqlResult<()> {
        match operation {
            AlterTableOperation::AddColumn {
                if_not_exists,
                column_def,
                ..
            } => {
                let name = fold(&column_def.name);
                if *if_not_exists && find_column(table, &name).is_some() {
                    let message = format!(
                        "column \"{name}\" of relation \"{}\" already exists, skipping",
                        table.name
                    );
                    self.notice(SqlState::DUPLICATE_COLUMN, message);
                    return Ok(());
                }
                if find_column(table, &name).is_some() {
                    return Err(SqlError::new(
                        SqlState::DUPLICATE_COLUMN,
                        format!("column \"{name}\" of relation \"{}\" already exists", table.name),
                    ));
                }
                self.alter_add_column(table, column_def).await
            }
            AlterTableOperation::DropColumn {
                column_names,
                if_exists,
                drop_behavior,
                ..
            } => {
                let cascade = matches!(drop_behavior, Some(sqlparser::ast::DropBehavior::Cascade));
                for name in column_names {
                    self.alter_drop_column(table, name, *if_exists, cascade).await?;
                }
                Ok(())
            }
            AlterTableOperation::RenameColumn {
                old_column_name,
                new_column_name,
            } => {
                self.alter_rename_column(table, old_column_name, new_column_name)?;
                self.rename_in_views(&Renaming::Column {
                    of: &self.catalog().family_of(table.id),
                    old: &fold(old_column_name),
                    new: &fold(new_column_name),
                })
            }
            AlterTableOperation::RenameTable { table_name } => {
                let (RenameTableNameKind::To(name) | RenameTableNameKind::As(name)) = table_name;
                if let Some(schema) = alter::new_schema(name) {
                    return self.move_to_schema(table, &fold(&schema));
                }
                self.check_in_schema(table.schema)?;
                let name = self.split(name)?.1;
                self.check_free(table.schema, &name, false)?;
                table.name = name;
                let schema = self.catalog().schemas.get(&table.schema);
                self.rename_in_views(&Renaming::Relation {
                    id: table.id,
                    schema: schema.map_or("", |schema| &schema.name),
                    name: &table.name,
                })
            }
            AlterTableOperation::RenameConstraint { old_name, new_name } => {
                let (old, new) = (fold(old_name), fold(new_name));
                let table_name = table.name.clone();
                if table.constraints.iter().any(|constraint| constraint.name == new) {
                    let message = format!("constraint \"{new}\" for relation \"{table_name}\" already exists");
                    return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
                }
                let schema = table.schema;
                let constraint = table.constraints.iter_mut().find(|constraint| constraint.name == old);
                let constraint = constraint.ok_or_else(|| missing_constraint(&old, &table_name))?;
                constraint.name.clone_from(&new);
                for index in table.indexes.iter_mut().filter(|index| index.name == old) {
                    self.check_free(schema, &new, false)?;
                    index.name.clone_from(&new);
                }
                Ok(())
            }
            AlterTableOperation::AddConstraint { constraint, not_valid } => {
                if let Some(column) = closed_by(constraint) {
                    let name = fold(column);
                    let at = find_column(table, &name).ok_or_else(|| {
                        let message = format!("column \"{name}\" does not exist");
                        SqlError::new(SqlState::UNDEFINED_COLUMN, message)
                    })?;
                    return self.alter_closed(table, at, true).await;
                }
                let kept_by_index = match constraint {
                    TableConstraint::PrimaryKey(_) => Some("PRIMARY KEY"),
                    TableConstraint::Unique(_) => Some("UNIQUE"),
                    _ => None,
                };
                if let Some(kind) = kept_by_index.filter(|_| *not_valid) {
                    let message = format!("{kind} constraints cannot be marked NOT VALID");
                    return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
                }
                let before = table.constraints.len();
                let added = vec![from_table_constraint(constraint)?];
                let added = self.add_constraints(table, added).await;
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
            AlterTableOperation::DropConstraint {
                if_exists,
                name,
                drop_behavior,
            } => {
                let cascade = matches!(drop_behavior, Some(sqlparser::ast::DropBehavior::Cascade));
                self.alter_drop_constraint(table, &fold(name), *if_exists, cascade)
                    .await
            }
            AlterTableOperation::AlterColumn { column_name, op } => self.alter_column(table, column_name, op).await,
            AlterTableOperation::OwnerTo { new_owner } => {
                let owner = match new_owner {
                    sqlparser::ast::Owner::Ident(role) => self.new_owner(&fold(role))?,
                    _ => self.owner(),
                };
                if owner != table.owner {
                    self.check_unlinked(table)?;
                }
                self.check_taker((table.owner, owner), table.schema)?;
                for sequence in self.owned_sequences(table.id, None) {
                    let mut sequence = Relation::clone(&sequence);
                    acl::give(&mut sequence.owner, sequence.acl.as_mut(), owner);
                    self.put_relation(&sequence)?;
                }
                acl::give(&mut table.owner, table.acl.as_mut(), owner);
                Ok(())
            }
            AlterTableOperation::ValidateConstraint { name } => {
                let name = fold(name);
                let at = table.constraints.iter().position(|constraint| constraint.name == name);
                let at = at.ok_or_else(|| missing_constraint(&name, &table.name))?;
                if matches!(
                    table.constraints[at].kind,
                    ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. }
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
            other => Err(SqlError::unsupported(format!("ALTER TABLE {other}"))),
        }
    }

    async fn alter_add_column(&self, table: &mut Relation, definition: &sqlparser::ast::ColumnDef) -> SqlResult<()> {
        let constraints = table.constraints.len();
        let attribute = table.columns.len() as u16;
        let mut pending = Vec::new();
        self.add_column(table, definition, &mut pending).await?;
        let is_stable = self.fill_missing(table, attribute)?;
        self.learn_missing(table, attribute);
        self.add_constraints(table, pending).await?;
        self.check_expressions(table)?;
        if !is_stable {
            self.rewrite_column(table, attribute).await?;
        }
        self.validate_domain(table, attribute).await?;
        let column = &table.columns[attribute as usize];
        if column.not_null && column.missing.is_none() && is_stable {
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
        self.check_row_type_unused(table)?;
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
                ConstraintKind::PrimaryKey { index } | ConstraintKind::Unique { index } => gone.contains(index),
                ConstraintKind::Check { expression } => self.expression_uses(table, expression, at),
                ConstraintKind::Foreign { .. } => false,
            })
            .map(|constraint| constraint.id)
            .collect();
        table.constraints.retain(|constraint| !lost.contains(&constraint.id));
        for index in gone {
            self.lose_index(table, index, &what, cascade).await?;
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
        for text in table.row_texts_mut() {
            *text = stored::rename_column(text, &old_name, &new_name)?;
        }
        table.columns[at as usize].name = new_name;
        Ok(())
    }

    async fn alter_drop_constraint(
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
        let (ConstraintKind::PrimaryKey { index } | ConstraintKind::Unique { index }) = constraint.kind else {
            return Ok(());
        };
        let name = deparse::quote_ident(name);
        let what = format!("constraint {name} on {}", self.describe_relation(table));
        self.lose_index(table, index, &what, cascade).await
    }

    async fn alter_column(
        &self,
        table: &mut Relation,
        name: &Ident,
        operation: &AlterColumnOperation,
    ) -> SqlResult<()> {
        let (folded, at) = (fold(name), column_at(table, name)?);
        if let AlterColumnOperation::SetDefault { value } = operation
            && let Some(closed) = alter::closed(value)
        {
            return self.alter_closed(table, at, closed).await;
        }
        if let AlterColumnOperation::SetDefault { value } = operation
            && let Some(change) = parse::identity::change_of(value)?
        {
            return self.alter_identity(table, at, change).await;
        }
        let column = &mut table.columns[at as usize];
        match operation {
            AlterColumnOperation::SetNotNull => {
                column.not_null = true;
                self.validate_not_null(table, at).await
            }
            AlterColumnOperation::DropNotNull => {
                if column.identity.is_some() {
                    return Err(SqlError::new(
                        SqlState::SYNTAX_ERROR,
                        format!(
                            "column \"{folded}\" of relation \"{}\" is an identity column",
                            table.name
                        ),
                    ));
                }
                check_not_in_key(table, at)?;
                table.columns[at as usize].not_null = false;
                Ok(())
            }
            AlterColumnOperation::SetDefault { value } if alter::is_storage(value) => Ok(()),
            AlterColumnOperation::SetDefault { value } => {
                refuse_default(column, &table.name, true)?;
                column.default = Some(self.default_text(value));
                self.check_expressions(table)
            }
            AlterColumnOperation::DropDefault => {
                refuse_default(column, &table.name, false)?;
                column.default = None;
                Ok(())
            }
            // All of a statement are changed together.
            AlterColumnOperation::SetDataType { .. } => Ok(()),
            AlterColumnOperation::AddGenerated {
                generated_as,
                sequence_options,
            } => {
                let options = sequence_options.as_deref().unwrap_or_default();
                self.add_identity(table, at, *generated_as, options).await
            }
        }
    }
}

/// The lock on a table that operations need. Who changes its definition needs the table alone, also to add a foreign key, where
/// PostgreSQL lets readers go on: whoever waits for ACCESS EXCLUSIVE is planned anew afterwards (PROTOCOL.md C8).
fn lock_for(table: &Relation, operations: &[AlterTableOperation]) -> Mode {
    let mut mode = Mode::ShareUpdateExclusive;
    for operation in operations {
        let AlterTableOperation::ValidateConstraint { name } = operation else {
            return Mode::AccessExclusive;
        };
        let name = fold(name);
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

fn pass(operation: &AlterTableOperation) -> Pass {
    match operation {
        AlterTableOperation::DropColumn { .. } | AlterTableOperation::DropConstraint { .. } => Pass::Drop,
        AlterTableOperation::AddColumn { .. } => Pass::Column,
        AlterTableOperation::AddConstraint { constraint, .. } => match constraint {
            TableConstraint::PrimaryKey(_) | TableConstraint::Unique(_) => Pass::Key,
            _ => Pass::Constraint,
        },
        AlterTableOperation::AlterColumn { op, .. } => match op {
            AlterColumnOperation::DropNotNull | AlterColumnOperation::DropDefault => Pass::Drop,
            AlterColumnOperation::SetDefault { value } => match parse::identity::change_of(value) {
                Ok(Some(Change::DropIdentity { .. } | Change::DropExpression { .. })) => Pass::Drop,
                Ok(Some(Change::Set { .. })) => Pass::Other,
                _ => Pass::Constraint,
            },
            AlterColumnOperation::SetDataType { .. } => Pass::Type,
            AlterColumnOperation::SetNotNull => Pass::NotNull,
            AlterColumnOperation::AddGenerated { .. } => Pass::Constraint,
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

fn missing_constraint(name: &str, table: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("constraint \"{name}\" of relation \"{table}\" does not exist"),
    )
}

/// A row's value at a position; a row written before the column was added is shorter.
pub(super) fn value_at(row: &[Datum], at: u16) -> Datum {
    row.get(at as usize).cloned().unwrap_or(Datum::Null)
}
