//! REASSIGN OWNED and DROP OWNED: what a role has is handed on, or taken from it, before it is dropped.

use sqlparser::ast::{AlterRoleOperation, Expr, SetConfigValue};

use super::Ddl;
use super::names::parts;
use crate::catalog::acl::{self, Acl};
use crate::catalog::registry::Object;
use crate::catalog::{Database, Relation, RelationKind, Routine, Schema, UserType};
use crate::parse::roles::REASSIGN;
use crate::statement::Tag;
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    /// Both are read as a setting: `ALTER ROLE owned SET reassign.a.b TO 'c'` (see `parse::roles`).
    pub(super) fn change_owned(&self, operation: &AlterRoleOperation) -> SqlResult<Tag> {
        let AlterRoleOperation::Set {
            config_name,
            config_value: SetConfigValue::Value(Expr::Value(target)),
            ..
        } = operation
        else {
            return Err(SqlError::unsupported("this form of DROP OWNED"));
        };
        let names = parts(config_name)?;
        let (what, names) = names.split_first().ok_or_else(|| SqlError::unsupported("DROP OWNED"))?;
        let is_reassigned = what == REASSIGN;
        let mut old = Vec::with_capacity(names.len());
        for name in names {
            let role = self.role_meant(name)?;
            if !self.has_role(role) {
                let what = if is_reassigned { "reassign" } else { "drop" };
                let message = format!("permission denied to {what} objects");
                return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
            }
            old.push(role);
        }
        if !is_reassigned {
            self.revoke_all(&old)?;
            return Ok(Tag::Text("DROP OWNED"));
        }
        let new = self.role_meant(&target.value.clone().into_string().unwrap_or_default())?;
        if !self.has_role(new) {
            return Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                "permission denied to reassign objects",
            ));
        }
        self.for_each_guarded(|_, owner, acl| {
            let is_theirs = old.contains(owner);
            if is_theirs {
                acl::give(owner, acl, new);
            }
            Ok(is_theirs)
        })?;
        Ok(Tag::Text("REASSIGN OWNED"))
    }

    /// Takes away what roles were granted here, and what they make others begin with.
    fn revoke_all(&self, roles: &[u32]) -> SqlResult<()> {
        let database = self.catalog().session_database(&*self.context.session);
        self.for_each_guarded(|object, owner, acl| {
            if roles.contains(owner) {
                return Err(
                    SqlError::unsupported(format!("DROP OWNED of a role that owns {object}"))
                        .hint("Drop what it owns, or hand it on with REASSIGN OWNED, first."),
                );
            }
            let Some(acl) = acl else { return Ok(false) };
            let before = acl.0.len();
            acl.0
                .retain(|item| !roles.contains(&item.grantee) && !roles.contains(&item.grantor));
            Ok(acl.0.len() != before)
        })?;
        for role in self.catalog().roles.values() {
            let mut role = role.clone();
            let before = role.default_acls.clone();
            let is_own = roles.contains(&role.id);
            role.default_acls.retain(|known| !is_own || known.database != database);
            for known in role.default_acls.iter_mut().filter(|known| known.database == database) {
                known.acl.0.retain(|item| !roles.contains(&item.grantee));
            }
            // Lists that say nothing go.
            let owner = role.id;
            role.default_acls.retain(|known| match known.schema {
                0 => !known.acl.is_same(&Acl::default_of(known.class, owner)),
                _ => !known.acl.0.is_empty(),
            });
            if role.default_acls != before {
                self.put(Object::Role(role))?;
            }
        }
        Ok(())
    }

    /// Shows everything of this database that has an owner, and the databases; what `change` changes is kept.
    fn for_each_guarded(
        &self,
        mut change: impl FnMut(&str, &mut u32, Option<&mut Acl>) -> SqlResult<bool>,
    ) -> SqlResult<()> {
        let catalog = self.catalog();
        let here = catalog.session_database(&*self.context.session);
        let is_here = |schema: u32| {
            catalog
                .schemas
                .get(&schema)
                .is_some_and(|schema| schema.database == here)
        };
        for known in catalog.databases.values() {
            let mut known = Database::clone(known);
            if change(
                &format!("database {}", known.name),
                &mut known.owner,
                known.acl.as_mut(),
            )? {
                self.put(Object::Database(known))?;
            }
        }
        for known in catalog.schemas.values().filter(|schema| schema.database == here) {
            let mut known = Schema::clone(known);
            if change(&format!("schema {}", known.name), &mut known.owner, known.acl.as_mut())? {
                self.put(Object::Schema(known))?;
            }
        }
        for known in catalog.relations.values().filter(|relation| is_here(relation.schema)) {
            let mut known = Relation::clone(known);
            if change(&self.describe_relation(&known), &mut known.owner, known.acl.as_mut())? {
                match known.kind {
                    RelationKind::Table => self.put_remark(&known)?,
                    // Whoever reads a view does so with its owner's rights.
                    _ => self.put_relation(&known)?,
                }
            }
        }
        for known in catalog.routines.values().filter(|routine| is_here(routine.schema)) {
            let mut known = Routine::clone(known);
            if change(&self.describe_routine(&known), &mut known.owner, known.acl.as_mut())? {
                self.put(Object::Routine(known))?;
            }
        }
        for known in catalog.types.values().filter(|user| is_here(user.schema)) {
            let mut known = UserType::clone(known);
            if change(&format!("type {}", known.name), &mut known.owner, None)? {
                self.put(Object::Type(known))?;
            }
        }
        Ok(())
    }

    fn role_meant(&self, name: &str) -> SqlResult<u32> {
        match name {
            "current_user" | "current_role" | "session_user" => Ok(self.owner()),
            name => self.role_id(name),
        }
    }
}
