//! REASSIGN OWNED and DROP OWNED: what a role has is handed on, or taken from it, before it is dropped.

use super::Ddl;
use super::dependents::Dependent;
use crate::catalog::acl::{self, Acl};
use crate::catalog::registry::{Kind, Object};
use crate::catalog::{BOOTSTRAP_ROLE, Claim, Database, Relation, RelationKind, Routine, Schema, UserType};
use crate::parse::ddl::{DropOwned, ReassignOwned, RoleSpec};
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) async fn drop_owned(&self, drop: &DropOwned) -> SqlResult<()> {
        let roles = drop
            .roles
            .iter()
            .map(|role| self.held_role(role, "drop"))
            .collect::<SqlResult<Vec<_>>>()?;
        if roles.contains(&BOOTSTRAP_ROLE) {
            let name = self.catalog().roles.get(&BOOTSTRAP_ROLE).map_or("", |role| &role.name);
            let message =
                format!("cannot drop objects owned by role {name} because they are required by the database system");
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message));
        }
        // First, because it writes objects that may go afterwards.
        self.revoke_all(&roles)?;
        let catalog = self.catalog();
        let here = catalog.session_database(&*self.context.session);
        let is_theirs = |owner: u32, schema: u32| {
            roles.contains(&owner)
                && catalog
                    .schemas
                    .get(&schema)
                    .is_some_and(|schema| schema.database == here)
        };
        // The schema `public` stands for one that belongs to whoever owns the database.
        let is_open = |schema: &Schema| {
            schema.name == "public"
                && catalog
                    .databases
                    .get(&here)
                    .is_some_and(|database| database.owner == schema.owner)
        };
        let schemas = catalog
            .schemas
            .values()
            .filter(|schema| is_theirs(schema.owner, schema.id) && !schema.is_temporary() && !is_open(schema));
        let claims: Vec<Claim> = schemas
            .clone()
            .map(|schema| Claim::Removed(Kind::Schema, schema.id))
            .collect();
        let mut doomed: Vec<Dependent> = schemas.cloned().map(Dependent::Schema).collect();
        doomed.extend(
            catalog
                .relations
                .values()
                .filter(|own| is_theirs(own.owner, own.schema))
                .cloned()
                .map(Dependent::Content),
        );
        doomed.extend(
            catalog
                .types
                .values()
                .filter(|own| is_theirs(own.owner, own.schema))
                .cloned()
                .map(Dependent::Type),
        );
        doomed.extend(
            catalog
                .routines
                .values()
                .filter(|own| is_theirs(own.owner, own.schema))
                .cloned()
                .map(Dependent::Routine),
        );
        self.claim(&claims).await?;
        self.drop_all(doomed, drop.cascade).await
    }

    pub(super) fn reassign_owned(&self, reassign: &ReassignOwned) -> SqlResult<()> {
        let old = reassign.old.iter().map(|role| self.held_role(role, "reassign"));
        let old = old.collect::<SqlResult<Vec<_>>>()?;
        let new = self.held_role(&reassign.new, "reassign")?;
        self.for_each_guarded(|owner, acl| {
            let is_theirs = old.contains(owner);
            if is_theirs {
                acl::give(owner, acl, new);
            }
            Ok(is_theirs)
        })?;
        Ok(())
    }

    /// Takes away what roles were granted here, and what they make others begin with.
    fn revoke_all(&self, roles: &[u32]) -> SqlResult<()> {
        let database = self.catalog().session_database(&*self.context.session);
        self.for_each_guarded(|owner, acl| {
            let Some(acl) = acl.filter(|_| !roles.contains(owner)) else {
                return Ok(false);
            };
            let before = acl.0.len();
            acl.0
                .retain(|item| !roles.contains(&item.grantee) && !roles.contains(&item.grantor));
            Ok(acl.0.len() != before)
        })?;
        let is_here = |table: &Relation| {
            self.catalog()
                .schemas
                .get(&table.schema)
                .is_some_and(|schema| schema.database == database)
        };
        for table in self.relations_so_far(is_here) {
            let mut table = Relation::clone(&table);
            if super::column_grant::forget_roles(&mut table, roles) {
                self.put_remark(&table)?;
            }
        }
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
    fn for_each_guarded(&self, mut change: impl FnMut(&mut u32, Option<&mut Acl>) -> SqlResult<bool>) -> SqlResult<()> {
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
            if change(&mut known.owner, known.acl.as_mut())? {
                self.put(Object::Database(known))?;
            }
        }
        for known in catalog.schemas.values().filter(|schema| schema.database == here) {
            let mut known = Schema::clone(known);
            if change(&mut known.owner, known.acl.as_mut())? {
                self.put(Object::Schema(known))?;
            }
        }
        for known in catalog.relations.values().filter(|relation| is_here(relation.schema)) {
            let (old, mut known) = (known.owner, Relation::clone(known));
            if change(&mut known.owner, known.acl.as_mut())? {
                super::column_grant::give_columns(&mut known, old);
                match known.kind {
                    RelationKind::Table => self.put_remark(&known)?,
                    // Whoever reads a view does so with its owner's rights.
                    _ => self.put_relation(&known)?,
                }
            }
        }
        for known in catalog.routines.values().filter(|routine| is_here(routine.schema)) {
            let mut known = Routine::clone(known);
            if change(&mut known.owner, known.acl.as_mut())? {
                self.put(Object::Routine(known))?;
            }
        }
        for known in catalog.types.values().filter(|user| is_here(user.schema)) {
            let mut known = UserType::clone(known);
            if change(&mut known.owner, None)? {
                self.put(Object::Type(known))?;
            }
        }
        Ok(())
    }

    /// A role whose rights the current one needs to `drop` or `reassign` objects.
    fn held_role(&self, role: &RoleSpec, verb: &str) -> SqlResult<u32> {
        let role = self.role_id(&self.role_name(role))?;
        if !self.has_role(role) {
            let message = format!("permission denied to {verb} objects");
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        Ok(role)
    }
}
