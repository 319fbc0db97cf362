//! GRANT and REVOKE: privileges on objects, and roles as members of roles.

use sqlparser::ast::{Ident, ObjectName};

use super::Ddl;
use super::names::fold;
use crate::catalog::acl::{self, Acl, Guarded, ObjectClass, PUBLIC_ROLE, Privileges};
use crate::catalog::registry::Object;
use crate::catalog::{Relation, RelationKind, Role, Routine, Schema};
use crate::parse::ddl::{
    DefaultClass, Grant, GrantAction, GrantRole, GrantTarget, PrivilegeList, RoleSpec, RoutineClass,
};
use crate::{Severity, SqlError, SqlResult, SqlState};

/// Changes what a grantee has from a grantor.
pub(super) fn apply(action: GrantAction, acl: &mut Acl, grantee: u32, grantor: u32, changed: Privileges) {
    match action {
        GrantAction::Grant { with_option } => {
            acl.grant(grantee, grantor, changed, if with_option { changed } else { 0 })
        }
        GrantAction::Revoke { option_only } => acl.revoke(grantee, grantor, changed, option_only),
    }
}

/// Something with a list of its own.
enum Target {
    Relation(Box<Relation>),
    Schema(Schema),
    Database(crate::catalog::Database),
    Routine(Box<Routine>),
}

impl Target {
    fn guarded(&self) -> Guarded<'_> {
        match self {
            Target::Relation(relation) => relation.guarded(),
            Target::Schema(schema) => schema.guarded(),
            Target::Database(database) => database.guarded(),
            Target::Routine(routine) => routine.guarded(),
        }
    }

    fn name(&self) -> &str {
        match self {
            Target::Relation(relation) => &relation.name,
            Target::Schema(schema) => &schema.name,
            Target::Database(database) => &database.name,
            Target::Routine(routine) => &routine.name,
        }
    }

    fn with(self, acl: Acl) -> Object {
        let acl = Some(acl);
        match self {
            Target::Relation(relation) => Object::Relation(Box::new(Relation { acl, ..*relation })),
            Target::Schema(schema) => Object::Schema(Schema { acl, ..schema }),
            Target::Database(database) => Object::Database(crate::catalog::Database { acl, ..database }),
            Target::Routine(routine) => Object::Routine(Routine { acl, ..*routine }),
        }
    }
}

impl Ddl<'_> {
    pub(super) fn grantees(&self, written: &[RoleSpec]) -> SqlResult<Vec<u32>> {
        let find = |grantee: &RoleSpec| match grantee {
            RoleSpec::Named(name) if fold(name) == "public" => Ok(PUBLIC_ROLE),
            role => self.role_id(&self.role_name(role)),
        };
        written.iter().map(find).collect()
    }

    /// The grantees of privileges; 0LP01 if PUBLIC would get a grant option.
    pub(super) fn privilege_grantees(&self, written: &[RoleSpec], action: GrantAction) -> SqlResult<Vec<u32>> {
        let grantees = self.grantees(written)?;
        if action == (GrantAction::Grant { with_option: true }) && grantees.contains(&PUBLIC_ROLE) {
            return Err(SqlError::new(
                SqlState::INVALID_GRANT_OPERATION,
                "grant options can only be granted to roles",
            ));
        }
        Ok(grantees)
    }

    /// `GRANT a TO b` makes b a member of a.
    pub(super) fn change_members(&self, grant: &GrantRole) -> SqlResult<()> {
        let (members, change) = (self.grantees(&grant.members)?, grant.action);
        let catalog = self.catalog();
        let grantor = grant.grantor.as_ref().map(|role| self.role_id(&self.role_name(role)));
        let grantor = grantor.transpose()?.unwrap_or_else(|| self.owner());
        if grantor != self.owner() && change.is_grant() {
            self.check_superuser("must be superuser to set grantor")?;
        }
        let mut changed: Vec<Role> = Vec::new();
        for role in &grant.roles {
            let group = self.role_named(&fold(role))?;
            self.check_may_admin(group)?;
            let group = group.id;
            let named = |id: u32| catalog.roles.get(&id).map_or("", |role| role.name.as_str());
            for member in &members {
                let known = catalog.roles.get(member).ok_or_else(|| {
                    SqlError::new(SqlState::SYNTAX_ERROR, "role \"public\" cannot be a member of any role")
                })?;
                if catalog.memberships_of(group).contains(member) && change.is_grant() {
                    return Err(SqlError::new(
                        SqlState::INVALID_GRANT_OPERATION,
                        format!("role \"{}\" is a member of role \"{}\"", named(group), named(*member)),
                    ));
                }
                let place = changed.iter().position(|role| role.id == *member).unwrap_or_else(|| {
                    changed.push(known.clone());
                    changed.len() - 1
                });
                change_member(
                    &mut changed[place],
                    (group, grantor),
                    change,
                    |message| {
                        let notice = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message);
                        self.tell(Severity::Notice, notice);
                    },
                    named(group),
                );
            }
        }
        changed.into_iter().try_for_each(|role| self.put(Object::Role(role)))
    }

    /// GRANT and REVOKE of privileges.
    pub(super) fn grant(&self, grant: &Grant) -> SqlResult<()> {
        let (catalog, me, change) = (self.catalog(), self.owner(), grant.action);
        let grantees = self.privilege_grantees(&grant.grantees, change)?;
        for mut target in self.targets(&grant.target)? {
            match &mut target {
                Target::Relation(table) => {
                    self.grant_on_columns(table, grant, &grantees)?;
                    if grant.privileges == PrivilegeList::Named(Vec::new()) {
                        self.put(Object::Relation(table.clone()))?;
                        continue;
                    }
                }
                _ if grant.on_columns.is_empty() => {}
                _ => {
                    return Err(SqlError::new(
                        SqlState::INVALID_GRANT_OPERATION,
                        "column privileges are only valid for relations",
                    ));
                }
            }
            let object = target.guarded();
            let (class, owner) = (object.class, object.owner);
            let asked = privileges(&grant.privileges, class)?;
            let (_, grantable) = catalog.privileges(me, object);
            let has_any = catalog.privileges(me, object).0 != 0;
            if grantable & asked == 0 {
                if !has_any {
                    return Err(acl::denied(class.word(), target.name()));
                }
                let (what, code) = match change {
                    GrantAction::Grant { .. } => ("were granted", SqlState::PRIVILEGE_NOT_GRANTED),
                    GrantAction::Revoke { .. } => ("could be revoked", SqlState::PRIVILEGE_NOT_REVOKED),
                };
                let message = format!("no privileges {what} for \"{}\"", target.name());
                self.tell(Severity::Warning, SqlError::new(code, message));
                continue;
            }
            let changed = asked & grantable;
            // Who acts with the owner's rights grants in its name.
            let grantor = if catalog.has_role(me, owner) { owner } else { me };
            let mut acl = object.acl.cloned().unwrap_or_else(|| Acl::default_of(class, owner));
            for grantee in &grantees {
                let before = self.grant_options(&acl, *grantee, owner);
                apply(change, &mut acl, *grantee, grantor, changed);
                self.revoke_dependents(&mut acl, (*grantee, before), owner, grant.cascade)?;
            }
            self.put(target.with(acl))?;
        }
        Ok(())
    }

    /// The privileges that a role may grant on an object with this list and owner.
    pub(super) fn grant_options(&self, acl: &Acl, role: u32, owner: u32) -> Privileges {
        let roles = self.catalog().roles_of(role);
        if roles.contains(&owner) {
            return Privileges::MAX;
        }
        let held = acl.0.iter().filter(|item| roles.contains(&item.grantee));
        held.fold(0, |options, item| options | item.grantable)
    }

    /// Revokes what a role granted with the options that it had `before` and has lost; 2BP01 without CASCADE.
    pub(super) fn revoke_dependents(
        &self,
        acl: &mut Acl,
        (role, before): (u32, Privileges),
        owner: u32,
        cascade: bool,
    ) -> SqlResult<()> {
        let lost = before & !self.grant_options(acl, role, owner);
        while let Some(item) = acl
            .0
            .iter()
            .find(|item| item.grantor == role && item.privileges & lost != 0)
        {
            if !cascade {
                return Err(
                    SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, "dependent privileges exist")
                        .hint("Use CASCADE to revoke them too."),
                );
            }
            let grantee = item.grantee;
            let before = self.grant_options(acl, grantee, owner);
            acl.revoke(grantee, role, lost, false);
            self.revoke_dependents(acl, (grantee, before), owner, cascade)?;
        }
        Ok(())
    }

    fn targets(&self, objects: &GrantTarget) -> SqlResult<Vec<Target>> {
        let relation = |name: &ObjectName| {
            let found = self.find(name)?;
            self.check_not_system(found)?;
            Ok(Target::Relation(Box::new(Relation::clone(found))))
        };
        match objects {
            GrantTarget::Tables(names) => names.iter().map(relation).collect(),
            GrantTarget::Sequences(names) => {
                let sequence = |name: &ObjectName| match relation(name)? {
                    Target::Relation(found) if found.kind != RelationKind::Sequence => Err(SqlError::new(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{}\" is not a sequence", found.name),
                    )),
                    target => Ok(target),
                };
                names.iter().map(sequence).collect()
            }
            GrantTarget::Schemas(names) => names
                .iter()
                .map(|name| Ok(Target::Schema(self.schema_named(name)?)))
                .collect(),
            GrantTarget::Databases(names) => names
                .iter()
                .map(|name| Ok(Target::Database(self.database_named(name)?.clone())))
                .collect(),
            GrantTarget::AllInSchemas(DefaultClass::Tables, schemas) => self.inside(schemas, |relation| {
                matches!(relation.kind, RelationKind::Table | RelationKind::View)
            }),
            GrantTarget::AllInSchemas(DefaultClass::Sequences, schemas) => {
                self.inside(schemas, |relation| relation.kind == RelationKind::Sequence)
            }
            GrantTarget::AllInSchemas(DefaultClass::Functions, schemas) => {
                self.routines_inside(schemas, RoutineClass::Routine)
            }
            GrantTarget::RoutinesInSchemas(class, schemas) => self.routines_inside(schemas, *class),
            GrantTarget::Functions(functions) => {
                let routine = |function| {
                    Ok(Target::Routine(Box::new(Routine::clone(
                        &*self.find_routine(function)?,
                    ))))
                };
                functions.iter().map(routine).collect()
            }
        }
    }

    fn routines_inside(&self, schemas: &[Ident], class: RoutineClass) -> SqlResult<Vec<Target>> {
        let schemas: Vec<u32> = schemas
            .iter()
            .map(|name| Ok(self.schema_named(name)?.id))
            .collect::<SqlResult<_>>()?;
        let is_wanted = |routine: &Routine| {
            schemas.contains(&routine.schema)
                && (class == RoutineClass::Routine || routine.traits.is_procedure == (class == RoutineClass::Procedure))
        };
        Ok(self
            .catalog()
            .routines
            .values()
            .filter(|routine| is_wanted(routine))
            .map(|routine| Target::Routine(Box::new(Routine::clone(routine))))
            .collect())
    }

    fn inside(&self, schemas: &[Ident], is_wanted: impl Fn(&Relation) -> bool) -> SqlResult<Vec<Target>> {
        let mut found = Vec::new();
        for schema in schemas {
            let schema = self.schema_named(schema)?.id;
            let relations = self.catalog().relations.values();
            let relations = relations.filter(|relation| relation.schema == schema && is_wanted(relation));
            found.extend(relations.map(|relation| Target::Relation(Box::new(Relation::clone(relation)))));
        }
        Ok(found)
    }

    pub(super) fn schema_named(&self, name: &Ident) -> SqlResult<Schema> {
        let name = fold(name);
        let found = self.catalog().schema_of(&*self.context.session, &name).cloned();
        let missing = || {
            let message = format!("schema \"{name}\" does not exist");
            SqlError::new(SqlState::INVALID_SCHEMA_NAME, message)
        };
        found.filter(|schema| schema.database != 0).ok_or_else(missing)
    }
}

fn change_member(
    role: &mut Role,
    (group, grantor): (u32, u32),
    change: GrantAction,
    notice: impl Fn(String),
    group_name: &str,
) {
    let is_member = role.member_of.contains(&group);
    match change {
        GrantAction::Grant { with_option } => {
            if is_member && (!with_option || role.admin_of.contains(&group)) {
                notice(format!(
                    "role \"{}\" is already a member of role \"{group_name}\"",
                    role.name
                ));
                return;
            }
            super::role::note_grantor(role, group, grantor);
            if !is_member {
                role.member_of.push(group);
            }
            if with_option && !role.admin_of.contains(&group) {
                role.admin_of.push(group);
            }
        }
        GrantAction::Revoke { option_only } => {
            if !is_member {
                notice(format!(
                    "role \"{}\" is not a member of role \"{group_name}\"",
                    role.name
                ));
            }
            role.admin_of.retain(|known| *known != group);
            if !option_only {
                role.member_of.retain(|known| *known != group);
                role.grantors.remove(&group);
            }
        }
    }
}

/// The privileges a statement names, all of which an object of the class must have.
pub(super) fn privileges(written: &PrivilegeList, class: ObjectClass) -> SqlResult<Privileges> {
    let PrivilegeList::Named(names) = written else {
        return Ok(class.all());
    };
    let mut found = 0;
    for name in names {
        let name = name.value.to_uppercase();
        let bit = acl::privilege(&name).ok_or_else(|| {
            let name = name.to_lowercase();
            SqlError::new(
                SqlState::SYNTAX_ERROR,
                format!("unrecognized privilege type \"{name}\""),
            )
        })?;
        if class.all() & bit == 0 {
            return Err(SqlError::new(
                SqlState::INVALID_GRANT_OPERATION,
                format!(
                    "invalid privilege type {name} for {}",
                    match class {
                        ObjectClass::Table => "relation",
                        other => other.word(),
                    }
                ),
            ));
        }
        found |= bit;
    }
    Ok(found)
}
