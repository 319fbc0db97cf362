//! DROP: objects, what hangs on them, and who objects (2BP01) unless CASCADE.

use std::sync::Arc;

use sqlparser::ast::ObjectName;
use txn::Mode;

use super::Ddl;
use super::dependents::Dependent;
use super::known_paths::forget_column;
use super::names::{fold, parts};
use crate::catalog::acl::ObjectClass;
use crate::catalog::registry::{Kind, Object};
use crate::catalog::{Claim, ConstraintKind, Guarded, Relation, RelationKind, Schema, acl};
use crate::modify::deferred::check_unused;
use crate::parse::ddl::{DropClass, DropDatabase, DropIndex, DropObjects, DropRole};
use crate::{SqlError, SqlResult, SqlState};
use planner_binder::deparse::objects as deparse;

impl Ddl<'_> {
    pub(super) async fn drop_objects(&self, drop: &DropObjects) -> SqlResult<()> {
        let (names, if_exists, cascade) = (&drop.names, drop.if_exists, drop.cascade);
        match drop.class {
            DropClass::Table => self.drop_relations(names, "table", if_exists, cascade).await,
            DropClass::View => self.drop_relations(names, "view", if_exists, cascade).await,
            DropClass::MaterializedView => {
                self.drop_relations(names, "materialized view", if_exists, cascade)
                    .await
            }
            DropClass::Sequence => self.drop_relations(names, "sequence", if_exists, cascade).await,
            DropClass::Schema => self.drop_schemas(names, if_exists, cascade).await,
            DropClass::Type => self.drop_types(names, "type", if_exists, cascade).await,
            DropClass::Domain => self.drop_types(names, "domain", if_exists, cascade).await,
            DropClass::Extension => self.drop_extensions(names, if_exists, cascade).await,
        }
    }

    async fn drop_relations(&self, names: &[ObjectName], word: &str, if_exists: bool, cascade: bool) -> SqlResult<()> {
        let mut doomed: Vec<Dependent> = Vec::new();
        for name in names {
            let (schema, relation) = self.split(name)?;
            if let Some(schema) = &schema
                && self.catalog().schema_of(&*self.context.session, schema).is_none()
            {
                let message = format!("schema \"{schema}\" does not exist");
                if !if_exists {
                    return Err(SqlError::new(SqlState::INVALID_SCHEMA_NAME, message));
                }
                self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                continue;
            }
            match self
                .catalog()
                .relation(&*self.context.session, schema.as_deref(), &relation)
            {
                Some(found) if found.kind == RelationKind::System => self.check_not_system(found)?,
                Some(found) if found.word() != word => {
                    let is = found.word().to_uppercase();
                    return Err(
                        SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{relation}\" is not a {word}"))
                            .hint(format!("Use DROP {is} to remove a {}.", is.to_lowercase())),
                    );
                }
                Some(found) => {
                    if !self.owns_schema(found.schema) {
                        self.check_owner(found)?;
                    }
                    doomed.push(Dependent::Content(found.clone()));
                }
                None if if_exists => {
                    self.notice(
                        SqlState::SUCCESSFUL_COMPLETION,
                        format!("{word} \"{relation}\" does not exist, skipping"),
                    );
                }
                None => {
                    return Err(SqlError::new(
                        SqlState::UNDEFINED_TABLE,
                        format!("{word} \"{relation}\" does not exist"),
                    ));
                }
            }
        }
        self.drop_all(doomed, cascade).await
    }

    /// Removes a relation, unless the statement has done so already.
    pub(super) async fn remove_relation(&self, relation: &Arc<Relation>) -> SqlResult<()> {
        if self.so_far(relation.id).is_none() {
            return Ok(());
        }
        if matches!(relation.kind, RelationKind::Table | RelationKind::View) {
            self.lock_table(relation, Mode::AccessExclusive).await?;
        }
        if relation.kind == RelationKind::Table {
            check_unused(self.context, relation, "DROP TABLE")?;
            self.context.transaction.clear_table(relation.id)?;
            // Other nodes may know the table a moment longer: what they plan for it is refused.
            let over = relation.version + 1;
            self.context.transaction.change_table(relation.id, over)?;
            for (at, _) in relation.live_columns() {
                forget_column(&self.context.transaction, relation, at);
            }
            for index in relation.indexes.iter().filter(|index| !index.primary) {
                self.context.transaction.clear_index(relation.id, index.id)?;
            }
            for sequence in self.owned_sequences(relation.id, None) {
                self.remove(Object::Relation(Box::new(Relation::clone(&sequence))))?;
            }
        }
        self.remove(Object::Relation(Box::new(Relation::clone(relation))))
    }

    /// Sequences owned by a table, or by one of its columns.
    pub(super) fn owned_sequences(&self, table: u32, column: Option<u16>) -> Vec<Arc<Relation>> {
        self.relations_so_far(|relation| {
            let owner = relation.sequence.as_ref().and_then(|sequence| sequence.owned_by);
            owner.is_some_and(|(owner, position)| owner == table && column.is_none_or(|column| column == position))
        })
    }

    pub(super) async fn drop_indexes(&self, drop: &DropIndex) -> SqlResult<()> {
        let (if_exists, cascade) = (drop.if_exists, drop.cascade);
        for name in &drop.names {
            let (schema, index_name) = self.split(name)?;
            let Some((table, index)) = self
                .catalog()
                .index(&*self.context.session, schema.as_deref(), &index_name)
            else {
                let session = &*self.context.session;
                if let Some(found) = self.catalog().relation(session, schema.as_deref(), &index_name) {
                    let is = found.word();
                    let message = format!("\"{index_name}\" is not an index");
                    return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
                        .hint(format!("Use DROP {} to remove a {is}.", is.to_uppercase())));
                }
                let message = format!("index \"{index_name}\" does not exist");
                if if_exists {
                    self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                    continue;
                }
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
            };
            if !self.owns_schema(table.schema) {
                self.check_owned(table.owner, "index", &index_name)?;
            }
            let owner = table.constraints.iter().find(|constraint| match constraint.kind {
                ConstraintKind::PrimaryKey { index: owned }
                | ConstraintKind::Unique { index: owned }
                | ConstraintKind::Exclusion { index: owned } => owned == index.id,
                ConstraintKind::Check { .. } | ConstraintKind::Foreign { .. } => false,
            });
            if let Some(constraint) = owner {
                let (constraint, table) = (&constraint.name, &table.name);
                return Err(SqlError::new(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!(
                        "cannot drop index {index_name} because constraint {constraint} on table {table} requires it"
                    ),
                )
                .hint(format!(
                    "You can drop constraint {constraint} on table {table} instead."
                )));
            }
            if let Some(parent) = index.origin.parent {
                let named = self
                    .catalog()
                    .relations
                    .values()
                    .flat_map(|relation| &relation.indexes)
                    .find(|index| index.id == parent)
                    .map_or("", |index| index.name.as_str());
                return Err(SqlError::new(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!("cannot drop index {index_name} because index {named} requires it"),
                )
                .hint(format!("You can drop index {named} instead.")));
            }
            self.lock_table(table, Mode::AccessExclusive).await?;
            self.drop_partition_indexes(table, index.id, cascade).await?;
            if let Some(changed) = self.so_far(table.id) {
                let mut changed = Relation::clone(&changed);
                let what = format!("index {}", deparse::quote_ident(&index_name));
                self.lose_index(&mut changed, index.id, &what, cascade).await?;
                self.put_relation(&changed)?;
            }
        }
        Ok(())
    }

    async fn drop_schemas(&self, names: &[ObjectName], if_exists: bool, cascade: bool) -> SqlResult<()> {
        let database = self.catalog().session_database(&*self.context.session);
        let mut schemas: Vec<&Schema> = Vec::new();
        for name in names {
            let name = parts(name)?.pop().unwrap_or_default();
            let Some(schema) = self.catalog().schema(database, &name) else {
                let message = format!("schema \"{name}\" does not exist");
                if if_exists {
                    self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                    continue;
                }
                return Err(SqlError::new(SqlState::INVALID_SCHEMA_NAME, message));
            };
            if schema.database == 0 {
                return Err(SqlError::new(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!("cannot drop schema {name} because it is required by the database system"),
                ));
            }
            if !self.has_role(schema.owner) {
                return Err(acl::not_owner("schema", &name));
            }
            if !schemas.iter().any(|known| known.id == schema.id) {
                schemas.push(schema);
            }
        }
        // Whoever makes something in a schema may want to write to its tables next: that is waited for before they are locked.
        let claim = |schema: &&Schema| Claim::Removed(Kind::Schema, schema.id);
        let claims: Vec<Claim> = schemas.iter().map(claim).collect();
        self.claim(&claims).await?;
        let doomed = schemas.into_iter().cloned().map(Dependent::Schema);
        self.drop_all(doomed.collect(), cascade).await
    }

    pub(super) async fn drop_database(&self, drop: &DropDatabase) -> SqlResult<()> {
        let name = fold(&drop.name);
        let Some(database) = self.catalog().database(&name) else {
            let message = format!("database \"{name}\" does not exist");
            if drop.if_exists {
                self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                return Ok(());
            }
            return Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, message));
        };
        if !self.has_role(database.owner) {
            return Err(acl::not_owner("database", &name));
        }
        if name == self.context.session.current_database() {
            return Err(SqlError::new(
                SqlState::OBJECT_IN_USE,
                "cannot drop the currently open database",
            ));
        }
        self.await_unused(&name, drop.force).await?;
        for schema in self
            .catalog()
            .schemas
            .values()
            .filter(|schema| schema.database == database.id)
        {
            for relation in self
                .catalog()
                .relations
                .values()
                .filter(|relation| relation.schema == schema.id)
            {
                self.remove_relation(relation).await?;
            }
            for user in self.catalog().types.values().filter(|user| user.schema == schema.id) {
                self.remove(Object::Type(crate::catalog::UserType::clone(user)))?;
            }
            let routines = self
                .catalog()
                .routines
                .values()
                .filter(|routine| routine.schema == schema.id);
            for routine in routines {
                self.remove(Object::Routine(crate::catalog::Routine::clone(routine)))?;
            }
            self.remove(Object::Schema(schema.clone()))?;
        }
        self.remove(Object::Database(database.clone()))
    }

    pub(super) fn drop_roles(&self, drop: &DropRole) -> SqlResult<()> {
        self.check_may_change_roles("permission denied to drop role")?;
        for name in drop.names.iter().map(fold) {
            let Some(role) = self.catalog().role(&name) else {
                let message = format!("role \"{name}\" does not exist");
                if drop.if_exists {
                    self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                    continue;
                }
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
            };
            if name == self.context.session.current_user() {
                return Err(SqlError::new(SqlState::OBJECT_IN_USE, "current user cannot be dropped"));
            }
            if name == self.context.session.session_user() {
                return Err(SqlError::new(SqlState::OBJECT_IN_USE, "session user cannot be dropped"));
            }
            if role.superuser {
                self.check_superuser("must be superuser to drop superusers")?;
            }
            if role.is_predefined() {
                let message = format!("cannot drop role {name} because it is required by the database system");
                return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message));
            }
            let held = self.held_by(role.id);
            if !held.is_empty() {
                return Err(SqlError::new(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!("role \"{name}\" cannot be dropped because some objects depend on it"),
                )
                .detail(held.join("\n")));
            }
            self.remove(Object::Role(role.clone()))?;
        }
        Ok(())
    }

    /// What a role owns or has privileges for, a line each, in the order of their ids.
    fn held_by(&self, role: u32) -> Vec<String> {
        let catalog = self.catalog();
        let mut held = Vec::new();
        let mut look = |id: u32, object: Guarded<'_>, describe: &dyn Fn() -> String| {
            let mut items = object.acl.iter().flat_map(|acl| &acl.0);
            if object.owner == role {
                held.push((id, format!("owner of {}", describe())));
            } else if items.any(|item| item.grantee == role || item.grantor == role) {
                held.push((id, format!("privileges for {}", describe())));
            }
        };
        for database in catalog.databases.values() {
            look(database.id, database.guarded(), &|| {
                format!("database {}", database.name)
            });
        }
        for schema in catalog.schemas.values() {
            look(schema.id, schema.guarded(), &|| format!("schema {}", schema.name));
        }
        for relation in catalog.relations.values() {
            look(relation.id, relation.guarded(), &|| self.describe_relation(relation));
        }
        for routine in catalog.routines.values() {
            look(routine.id, routine.guarded(), &|| self.describe_routine(routine));
        }
        for table in catalog.relations.values() {
            for policy in table
                .row_security
                .policies
                .iter()
                .filter(|policy| policy.roles.contains(&role))
            {
                held.push((
                    policy.id,
                    format!("target of policy {} on {}", policy.name, self.describe_relation(table)),
                ));
            }
            for (_, column) in table.live_columns().filter(|_| table.owner != role) {
                let mut items = column.column_acl.iter().flat_map(|acl| &acl.0);
                if items.any(|item| item.grantee == role || item.grantor == role) {
                    held.push((
                        table.id,
                        format!(
                            "privileges for column {} of {}",
                            column.name,
                            self.describe_relation(table)
                        ),
                    ));
                }
            }
        }
        for user in catalog.types.values().filter(|user| user.owner == role) {
            held.push((user.id, format!("owner of type {}", user.name)));
        }
        for owner in catalog.roles.values() {
            // Those of a schema or database that was dropped are nobody's.
            let is_there = |known: &&acl::DefaultAcl| {
                catalog.databases.contains_key(&known.database)
                    && (known.schema == 0 || catalog.schemas.contains_key(&known.schema))
            };
            for known in owner.default_acls.iter().filter(is_there) {
                let mut items = known.acl.0.iter();
                let what = match known.class {
                    ObjectClass::Table => "relations",
                    ObjectClass::Sequence => "sequences",
                    _ => "functions",
                };
                let schema = catalog.schemas.get(&known.schema);
                let place = schema.map_or_else(String::new, |schema| format!(" in schema {}", schema.name));
                let rest = format!(
                    "default privileges on new {what} belonging to role {}{place}",
                    owner.name
                );
                if owner.id == role {
                    held.push((u32::MAX, format!("owner of {rest}")));
                } else if items.any(|item| item.grantee == role) {
                    held.push((u32::MAX, format!("privileges for {rest}")));
                }
            }
        }
        held.sort();
        held.into_iter().map(|(_, line)| line).collect()
    }
}
